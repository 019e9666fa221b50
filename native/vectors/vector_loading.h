/* Creates indexes from the results of their methods `stored` and `links`; part of vectors.c. */

#include "vector_forms.h"

static int
by_number(const void *one, const void *other)
{
    uint32_t a = *(const uint32_t *)one, b = *(const uint32_t *)other;
    return a < b ? -1 : a > b;
}

/* Find the longest lists of links, at level 0 and above; -1 if the nodes are invalid. */
static int
measure_links(PyObject *nodes, Py_ssize_t *longest)
{
    Py_ssize_t at, level;
    longest[0] = longest[1] = 0;
    for (at = 0; at < PyList_GET_SIZE(nodes); at++) {
        PyObject *node = PyList_GET_ITEM(nodes, at), *levels;
        if (!PyTuple_Check(node) || PyTuple_GET_SIZE(node) != 4 || !PyBytes_Check(PyTuple_GET_ITEM(node, 0))
            || !PyList_Check(levels = PyTuple_GET_ITEM(node, 3)) || PyList_GET_SIZE(levels) < 1
            || PyList_GET_SIZE(levels) > HIGHEST_LEVEL + 1)
            return -1;
        for (level = 0; level < PyList_GET_SIZE(levels); level++) {
            PyObject *links = PyList_GET_ITEM(levels, level);
            if (!PyList_Check(links))
                return -1;
            if (PyList_GET_SIZE(links) > longest[level > 0])
                longest[level > 0] = PyList_GET_SIZE(links);
        }
    }
    return 0;
}

/* Whether the links are sorted and unique, and lead to other nodes that exist at this level. */
static int
load_links(Graph *graph, uint32_t label, PyObject *levels)
{
    int level;
    Py_ssize_t at;
    for (level = 0; level < (int)PyList_GET_SIZE(levels); level++) {
        uint32_t *links = links_at(graph, node_at(graph, label), level);
        PyObject *list = PyList_GET_ITEM(levels, level);
        for (at = 0; at < PyList_GET_SIZE(list); at++) {
            Py_ssize_t other = PyNumber_AsSsize_t(PyList_GET_ITEM(list, at), NULL);
            const Node *node = other < 0 ? NULL : find_node(graph, (size_t)other);
            if (node == NULL || node->level < level || other == label)
                return -1;
            links[at + 1] = (uint32_t)other;
        }
        links[0] = (uint32_t)at;
        qsort(links + 1, links[0], sizeof(uint32_t), by_number);
        for (at = 2; at <= links[0]; at++)
            if (links[at] == links[at - 1])
                return -1;
    }
    return 0;
}

static int
go_both_ways(Graph *graph)
{
    size_t label;
    for (label = 0; label < graph->count; label++) {
        Node *node = node_at(graph, label);
        uint32_t at, number = (uint32_t)label;
        int level;
        for (level = 0; level <= node->level; level++) {
            const uint32_t *links = links_at(graph, node, level);
            for (at = 1; at <= links[0]; at++) {
                const uint32_t *back = links_at(graph, node_at(graph, links[at]), level);
                if (bsearch(&number, back + 1, back[0], sizeof(uint32_t), by_number) == NULL)
                    return 0;
            }
        }
    }
    return 1;
}

/* Load a new index.  After a ValueError it is unusable. */
static PyObject *
load_nodes(Graph *graph, PyObject *nodes)
{
    Py_ssize_t longest[2], at;
    if (!PyList_Check(nodes) || graph->end > 0 || !graph->has_graph || measure_links(nodes, longest) < 0
        || longest[0] > 3 * (Py_ssize_t)graph->m || longest[1] > 2 * (Py_ssize_t)graph->m)
        goto refuse;
    if (longest[0] > graph->room)
        graph->room = (uint32_t)longest[0];
    if (longest[1] > graph->upper_room)
        graph->upper_room = (uint32_t)longest[1];
    lay_out(graph);
    for (at = 0; at < PyList_GET_SIZE(nodes); at++) {
        PyObject *node = PyList_GET_ITEM(nodes, at);
        PyObject *vector = PyTuple_GET_ITEM(node, 0);
        int level = (int)PyList_GET_SIZE(PyTuple_GET_ITEM(node, 3)) - 1;
        Point point = {PyBytes_AS_STRING(vector), PyFloat_AsDouble(PyTuple_GET_ITEM(node, 1)),
                       (float)PyFloat_AsDouble(PyTuple_GET_ITEM(node, 2))};
        if (PyErr_Occurred() || (size_t)PyBytes_GET_SIZE(vector) != graph->vector_bytes)
            goto refuse;
        if (add_node(graph, (uint32_t)at, &point, level) < 0)
            return PyErr_NoMemory();
        if (graph->entry == NOBODY || level > node_at(graph, graph->entry)->level)
            graph->entry = (uint32_t)at;
    }
    for (at = 0; at < PyList_GET_SIZE(nodes); at++)
        if (load_links(graph, (uint32_t)at, PyTuple_GET_ITEM(PyList_GET_ITEM(nodes, at), 3)) < 0)
            goto refuse;
    if (!go_both_ways(graph))
        goto refuse;
    graph->draws = graph->count;
    Py_RETURN_NONE;
refuse:
    PyErr_SetString(PyExc_ValueError, "the vectors or their links are corrupt");
    return NULL;
}

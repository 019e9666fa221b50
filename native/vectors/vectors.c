/* Indexes of vectors in C.  miniredis/datatypes/vectors/vector_index.py documents them; flat_index.py and hnsw.py
 * beside it are the same classes in Python.  The tests compare both.
 *
 * All functions hold the interpreter's lock and keep no references to mutable arguments, so that no other thread can see
 * an index in the middle of a change.  One call adds one vector, runs one search, or runs one step of a long search;
 * callers with much to do pause between calls.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "vector_set_nodes.h"

#define MAX_DIMENSIONS 65536
#define MAX_LABELS 0x7fffffff

typedef struct {
    PyObject_HEAD
    Graph graph;
    int is_asking; /* a filter in Python is running: the index must not change */
} Index;

static const char *const KIND_NAMES[KINDS] = {"f32", "f64", "f16", "bf16", "q8", "bin"};
static const char *const METRIC_NAMES[] = {"COSINE", "L2", "IP"};

static int
find_name(const char *const *names, int count, const char *name)
{
    int at;
    for (at = 0; at < count; at++)
        if (strcmp(names[at], name) == 0)
            return at;
    return -1;
}

static PyObject *
new_index(PyTypeObject *type, Py_ssize_t dimension, const char *metric, const char *storage, long m, long effort,
          int shares)
{
    Index *index;
    Graph *graph;
    int metric_at = find_name(METRIC_NAMES, 3, metric), kind = find_name(KIND_NAMES, KINDS, storage);
    if (dimension < 1 || dimension > MAX_DIMENSIONS || metric_at < 0 || kind < 0 || m < 0 || m > 4096 || effort < 0) {
        PyErr_SetString(PyExc_ValueError, "the dimension, metric, storage, m or ef_construction of the index is invalid");
        return NULL;
    }
    index = (Index *)type->tp_alloc(type, 0);
    if (index == NULL)
        return NULL;
    graph = &index->graph;
    graph->dimension = (size_t)dimension;
    graph->metric = metric_at;
    graph->kind = kind;
    graph->vector_bytes = kind == KIND_Q8    ? (size_t)dimension
                          : kind == KIND_BIN ? ((size_t)dimension + 63) / 64 * 8
                                             : (size_t)dimension * number_bytes(graph);
    graph->shares = shares && kind != KIND_Q8 && kind != KIND_BIN;
    graph->has_graph = m > 0;
    graph->m = (uint32_t)m;
    graph->room = 2 * graph->m;
    graph->upper_room = graph->m;
    graph->effort = (uint32_t)effort;
    graph->entry = graph->hidden = NOBODY;
    lay_out(graph);
    graph->query.vector = PyMem_RawCalloc(1, graph->vector_bytes + 8);
    graph->numbers = PyMem_RawMalloc(graph->dimension * sizeof(float));
    if (graph->query.vector == NULL || graph->numbers == NULL) {
        Py_DECREF(index);
        return PyErr_NoMemory();
    }
    graph->bytes = sizeof(Index) + graph->vector_bytes + graph->dimension * sizeof(float);
    return (PyObject *)index;
}

static PyObject *
new_vector_index(PyTypeObject *type, PyObject *args, PyObject *keywords)
{
    static char *names[] = {"dimension", "metric", "storage", "m", "ef_construction", "shares", NULL};
    Py_ssize_t dimension;
    const char *metric, *storage;
    long m = 16, effort = 200;
    int shares = 0;
    if (!PyArg_ParseTupleAndKeywords(args, keywords, "nyy|llp", names, &dimension, &metric, &storage, &m, &effort, &shares))
        return NULL;
    return new_index(type, dimension, metric, storage, m < 2 ? -1 : m, effort < 1 ? -1 : effort, shares);
}

static PyObject *
new_flat_index(PyTypeObject *type, PyObject *args, PyObject *keywords)
{
    static char *names[] = {"dimension", "metric", "storage", "shares", NULL};
    Py_ssize_t dimension;
    const char *metric, *storage;
    int shares = 0;
    if (!PyArg_ParseTupleAndKeywords(args, keywords, "nyy|p", names, &dimension, &metric, &storage, &shares))
        return NULL;
    return new_index(type, dimension, metric, storage, 0, 0, shares);
}

static void
free_index(Index *index)
{
    free_nodes(&index->graph);
    Py_TYPE(index)->tp_free((PyObject *)index);
}

/* -- methods */

static int
may_change(Index *index)
{
    if (index->is_asking)
        PyErr_SetString(PyExc_RuntimeError, "an index cannot change while a filter runs");
    else if (index->graph.is_loading)
        PyErr_SetString(PyExc_RuntimeError, "the index is not loaded completely");
    return !index->is_asking && !index->graph.is_loading;
}

/* A converter for "O&": takes bytes, or a view of a part of them. */
static int
parse_given(PyObject *vector, void *into)
{
    Given *given = into;
    Py_buffer view;
    int is_valid;
    if (PyObject_GetBuffer(vector, &view, PyBUF_SIMPLE) < 0)
        return 0;
    given->bytes = PyMemoryView_Check(vector) ? PyMemoryView_GET_BASE(vector) : vector;
    given->size = (size_t)view.len;
    is_valid = given->bytes != NULL && PyBytes_Check(given->bytes);
    if (is_valid)
        given->offset = (size_t)((char *)view.buf - PyBytes_AS_STRING(given->bytes));
    PyBuffer_Release(&view);
    if (is_valid && given->offset <= UINT16_MAX)
        return 1;
    PyErr_SetString(PyExc_TypeError, "a vector must be bytes, or a view that begins in their first 64 kB");
    return 0;
}

/* Read the vector for a label into `graph->query`.  -1 with an exception. */
static int
read_new_vector(Graph *graph, Py_ssize_t label, const Given *vector)
{
    Py_buffer view = {0};
    if (label < 0 || label >= MAX_LABELS) {
        PyErr_SetString(PyExc_ValueError, "a label must be from 0 to 2147483646");
        return -1;
    }
    view.buf = PyBytes_AS_STRING(vector->bytes) + vector->offset;
    view.len = (Py_ssize_t)vector->size;
    return read_vector(graph, &view);
}

static PyObject *
index_add(Index *index, PyObject *args)
{
    Graph *graph = &index->graph;
    Given vector;
    Py_ssize_t label, effort = 0;
    if (!may_change(index) || !PyArg_ParseTuple(args, "nO&|n", &label, parse_given, &vector, &effort)
        || read_new_vector(graph, label, &vector) < 0)
        return NULL;
    if (find_node(graph, (size_t)label) != NULL)
        take_out(graph, (uint32_t)label);
    if (insert(graph, (uint32_t)label, &graph->query, &vector, effort > 0 ? (size_t)effort : graph->effort) < 0)
        return PyErr_NoMemory();
    Py_RETURN_NONE;
}

static PyObject *
index_refer_to(Index *index, PyObject *args)
{
    Graph *graph = &index->graph;
    Given vector;
    Py_ssize_t label;
    Node *node;
    if (!may_change(index) || !PyArg_ParseTuple(args, "nO&", &label, parse_given, &vector))
        return NULL;
    node = label < 0 ? NULL : find_node(graph, (size_t)label);
    if (node != NULL && graph->shares && vector.size == graph->vector_bytes
        && memcmp(vector_of(graph, node), PyBytes_AS_STRING(vector.bytes) + vector.offset, vector.size) == 0) {
        node->offset = (uint16_t)vector.offset;
        Py_XSETREF(node->shared, Py_NewRef(vector.bytes));
    }
    Py_RETURN_NONE;
}

static PyObject *
index_remove(Index *index, PyObject *argument)
{
    Py_ssize_t label = PyNumber_AsSsize_t(argument, PyExc_OverflowError);
    if ((label == -1 && PyErr_Occurred()) || !may_change(index))
        return NULL;
    if (label < 0 || find_node(&index->graph, (size_t)label) == NULL)
        Py_RETURN_FALSE;
    take_out(&index->graph, (uint32_t)label);
    Py_RETURN_TRUE;
}

static PyObject *
found_list(Heap *found, size_t most)
{
    PyObject *list;
    size_t at;
    sort(found);
    if (found->count < most)
        most = found->count;
    list = PyList_New((Py_ssize_t)most);
    for (at = 0; list != NULL && at < most; at++) {
        PyObject *pair = Py_BuildValue("(dn)", found->items[at].distance, (Py_ssize_t)found->items[at].label);
        if (pair == NULL)
            Py_CLEAR(list);
        else
            PyList_SET_ITEM(list, (Py_ssize_t)at, pair);
    }
    return list;
}

static int
ask_python(Filter *filter, uint32_t label)
{
    PyObject *answer = PyObject_CallFunction(filter->asked, "n", (Py_ssize_t)label);
    int is_true = answer == NULL ? -1 : PyObject_IsTrue(answer);
    Py_XDECREF(answer);
    return is_true;
}

/* Whether measuring all nodes is faster than the graph: if most nodes are wanted, or few are allowed. */
static int
is_scan_faster(const Graph *graph, const Filter *filter, size_t width)
{
    const size_t bytes = filter == NULL ? 0 : filter->labels / 8;
    const double limit = 10.0 * (double)width * (double)graph->count;
    double allowed = 0;
    if (width >= graph->count / 8)
        return 1;
    if (filter == NULL)
        return 0;
    for (size_t at = 0; at < bytes && allowed * allowed <= limit; at += 8)
        allowed += __builtin_popcountll(allowed_from(filter, 8 * at));
    return allowed * allowed <= limit;
}

/* search(query, count, ef, allowed, known=None, ask=None, effort=0) */
static PyObject *
index_search(Index *index, PyObject *args)
{
    Graph *graph = &index->graph;
    Py_buffer query = {0}, allowed = {0}, known = {0};
    PyObject *allowed_object = Py_None, *known_object = Py_None, *ask = Py_None, *list = NULL;
    Py_ssize_t count, ef, effort = 0;
    Filter filter = {0}, *used = NULL;
    size_t width;
    if (!PyArg_ParseTuple(args, "y*nn|OOOn", &query, &count, &ef, &allowed_object, &known_object, &ask, &effort))
        return NULL;
    if (!may_change(index)) /* the buffer for results is in use */
        goto done;
    if (allowed_object != Py_None) {
        if (PyObject_GetBuffer(allowed_object, &allowed, PyBUF_WRITABLE) < 0)
            goto done;
        filter.allowed = allowed.buf;
        filter.labels = (size_t)allowed.len * 8;
        used = &filter;
    }
    if (known_object != Py_None) {
        if (PyObject_GetBuffer(known_object, &known, PyBUF_WRITABLE) < 0)
            goto done;
        if (used == NULL || known.len != allowed.len || !PyCallable_Check(ask)) {
            PyErr_SetString(PyExc_TypeError, "`known` must be as long as `allowed`, and needs the function `ask`");
            goto done;
        }
        filter.known = known.buf;
        filter.ask = ask_python;
        filter.asked = ask;
        filter.effort = effort > 0 ? (size_t)effort : 0;
    }
    if (read_vector(graph, &query) < 0)
        goto done;
    graph->found.count = 0;
    width = count < 1 ? 0 : (size_t)(ef > count ? ef : count);
    if (width > graph->count)
        width = graph->count;
    index->is_asking = 1;
    if (width > 0) {
        if (!graph->has_graph || ef < 0 || (known_object == Py_None && is_scan_faster(graph, used, width)))
            scan(graph, &graph->query, (size_t)count, INFINITY, used, 0, graph->end);
        else
            search_graph(graph, &graph->query, width, used);
    }
    index->is_asking = 0;
    while (count > 0 && graph->found.count > (size_t)count) /* faster than sorting all */
        pop(&graph->found, 1);
    if (!filter.failed)
        list = found_list(&graph->found, (size_t)(count > 0 ? count : 0));
done:
    PyBuffer_Release(&query);
    PyBuffer_Release(&allowed);
    PyBuffer_Release(&known);
    return list;
}

/* within(query, radius, epsilon, allowed) */
static PyObject *
index_within(Index *index, PyObject *args)
{
    Graph *graph = &index->graph;
    Py_buffer query = {0}, allowed = {0};
    PyObject *allowed_object = Py_None, *list = NULL;
    double radius, epsilon;
    Filter filter = {0}, *used = NULL;
    if (!PyArg_ParseTuple(args, "y*dd|O", &query, &radius, &epsilon, &allowed_object))
        return NULL;
    if (!may_change(index))
        goto done;
    if (allowed_object != Py_None) {
        if (PyObject_GetBuffer(allowed_object, &allowed, PyBUF_WRITABLE) < 0)
            goto done;
        filter.allowed = allowed.buf;
        filter.labels = (size_t)allowed.len * 8;
        used = &filter;
    }
    if (read_vector(graph, &query) < 0)
        goto done;
    graph->found.count = 0;
    if (graph->count > 0 && (!graph->has_graph || is_scan_faster(graph, used, 100))) {
        scan(graph, &graph->query, graph->count, radius, used, 0, graph->end);
    } else if (graph->count > 0) {
        begin_within(graph, &graph->query, radius, used);
        continue_within(graph, &graph->query, radius, radius + fabs(radius) * epsilon, used, SIZE_MAX);
    }
    list = found_list(&graph->found, graph->found.count);
done:
    PyBuffer_Release(&query);
    PyBuffer_Release(&allowed);
    return list;
}

/* scan(query, count, radius, allowed, first, end); count 0: no limit */
static PyObject *
index_scan(Index *index, PyObject *args)
{
    Graph *graph = &index->graph;
    Py_buffer query = {0}, allowed = {0};
    PyObject *allowed_object = Py_None, *list = NULL;
    double radius;
    Py_ssize_t count, first, end;
    Filter filter = {0}, *used = NULL;
    if (!PyArg_ParseTuple(args, "y*ndOnn", &query, &count, &radius, &allowed_object, &first, &end))
        return NULL;
    if (!may_change(index))
        goto done;
    if (count < 0 || first < 0 || end < first) {
        PyErr_SetString(PyExc_ValueError, "no such part of an index: `count` or `first` is negative, or `end` is below `first`");
        goto done;
    }
    if (allowed_object != Py_None) {
        if (PyObject_GetBuffer(allowed_object, &allowed, PyBUF_WRITABLE) < 0)
            goto done;
        filter.allowed = allowed.buf;
        filter.labels = (size_t)allowed.len * 8;
        used = &filter;
    }
    if (read_vector(graph, &query) < 0)
        goto done;
    scan(graph, &graph->query, count > 0 ? (size_t)count : graph->count, radius, used, (size_t)first, (size_t)end);
    list = found_list(&graph->found, graph->found.count);
done:
    PyBuffer_Release(&query);
    PyBuffer_Release(&allowed);
    return list;
}

static PyObject *
index_end(Index *index, PyObject *unused)
{
    (void)unused;
    return PyLong_FromSize_t(index->graph.end);
}

static Node *
node_of(Index *index, PyObject *argument)
{
    Py_ssize_t label = PyNumber_AsSsize_t(argument, NULL);
    return label < 0 ? NULL : find_node(&index->graph, (size_t)label);
}

static PyObject *
index_vector(Index *index, PyObject *argument)
{
    Node *node = node_of(index, argument);
    if (node == NULL && !PyErr_Occurred())
        Py_RETURN_NONE;
    if (node != NULL && node->shared != NULL)
        return PyBytes_FromStringAndSize(vector_of(&index->graph, node), (Py_ssize_t)index->graph.vector_bytes);
    return node == NULL ? NULL : write_vector(&index->graph, node);
}

/* stored(label) -> (bytes, norm, range) | None */
static PyObject *
index_stored(Index *index, PyObject *argument)
{
    Node *node = node_of(index, argument);
    if (node == NULL && !PyErr_Occurred())
        Py_RETURN_NONE;
    return node == NULL ? NULL
                        : Py_BuildValue("(y#dd)", vector_of(&index->graph, node), (Py_ssize_t)index->graph.vector_bytes,
                                        node->norm, (double)node->range);
}

/* links(label) -> a list of links for each level, starting with level 0 */
static PyObject *
index_links(Index *index, PyObject *argument)
{
    Graph *graph = &index->graph;
    Node *node = node_of(index, argument);
    PyObject *levels;
    int level;
    if (node == NULL || !graph->has_graph)
        return PyErr_Occurred() ? NULL : PyList_New(0);
    levels = PyList_New(node->level + 1);
    for (level = 0; levels != NULL && level <= node->level; level++) {
        const uint32_t *links = links_at(graph, node, level);
        PyObject *list = PyList_New(links[0]);
        uint32_t at;
        for (at = 1; list != NULL && at <= links[0]; at++) {
            PyObject *label = PyLong_FromUnsignedLong(links[at]);
            if (label == NULL)
                Py_CLEAR(list);
            else
                PyList_SET_ITEM(list, at - 1, label);
        }
        if (list == NULL)
            Py_CLEAR(levels);
        else
            PyList_SET_ITEM(levels, level, list);
    }
    return levels;
}

static PyObject *
index_distance(Index *index, PyObject *args)
{
    Py_ssize_t one, other;
    if (!PyArg_ParseTuple(args, "nn", &one, &other))
        return NULL;
    if (one < 0 || other < 0 || find_node(&index->graph, (size_t)one) == NULL
        || find_node(&index->graph, (size_t)other) == NULL) {
        PyErr_SetString(PyExc_KeyError, "no vector has this label");
        return NULL;
    }
    return PyFloat_FromDouble(between(&index->graph, (uint32_t)one, (uint32_t)other));
}

static PyObject *
index_memory(Index *index, PyObject *unused)
{
    const Graph *graph = &index->graph;
    return PyLong_FromSize_t(graph->bytes + (graph->open.room + graph->found.room + graph->spare.room) * sizeof(Near));
}

static PyObject *
index_highest_level(Index *index, PyObject *unused)
{
    const Graph *graph = &index->graph;
    return PyLong_FromLong(graph->entry == NOBODY ? 0 : node_at(graph, graph->entry)->level);
}

static Py_ssize_t
index_length(Index *index)
{
    return (Py_ssize_t)index->graph.count;
}

#include "vector_steps.h"

/* load(vectors, nodes) */
static PyObject *
index_load(Index *index, PyObject *args)
{
    Py_buffer vectors, nodes;
    PyObject *result;
    if (!may_change(index) || !PyArg_ParseTuple(args, "y*y*", &vectors, &nodes))
        return NULL;
    result = load_nodes(&index->graph, &vectors, &nodes);
    PyBuffer_Release(&vectors);
    PyBuffer_Release(&nodes);
    return result;
}

/* save_links(first, end) -> bytes */
static PyObject *
index_save_links(Index *index, PyObject *args)
{
    Py_ssize_t first, end;
    if (!may_change(index) || !PyArg_ParseTuple(args, "nn", &first, &end))
        return NULL;
    if (!index->graph.has_graph || first < 0 || end < first) {
        PyErr_SetString(PyExc_ValueError, "no such part of a graph");
        return NULL;
    }
    return save_links(&index->graph, (size_t)first, (size_t)end);
}

static int
begin_loading(Graph *graph)
{
    if (!graph->has_graph || (graph->end > 0 && !graph->is_loading)) {
        PyErr_SetString(PyExc_ValueError, "only a new graph can be loaded");
        return 0;
    }
    return graph->is_loading = 1;
}

/* load_vector(label, holder, offset=0, size=-1) */
static PyObject *
index_load_vector(Index *index, PyObject *args)
{
    Graph *graph = &index->graph;
    Given vector;
    Py_ssize_t label, offset = 0, size = -1;
    Node *node;
    if (!PyArg_ParseTuple(args, "nO&|nn", &label, parse_given, &vector, &offset, &size))
        return NULL;
    if (offset < 0 || (size_t)offset > vector.size || vector.offset + (size_t)offset > UINT16_MAX)
        return PyErr_Format(PyExc_ValueError, "a vector must begin in the first 64 kB of its holder");
    vector.offset += (size_t)offset;
    vector.size -= (size_t)offset;
    if (size >= 0 && (size_t)size < vector.size)
        vector.size = (size_t)size;
    if (!begin_loading(graph) || read_new_vector(graph, label, &vector) < 0)
        return NULL;
    if ((node = find_node(graph, (size_t)label)) != NULL)
        set_vector(graph, node, &graph->query, &vector);
    else if (add_node(graph, (uint32_t)label, &graph->query, &vector, 0) < 0)
        return PyErr_NoMemory();
    Py_RETURN_NONE;
}

/* load_links(records, labels) */
static PyObject *
index_load_links(Index *index, PyObject *args)
{
    Py_buffer records, labels;
    PyObject *result = NULL;
    if (!PyArg_ParseTuple(args, "y*y*", &records, &labels))
        return NULL;
    if (begin_loading(&index->graph)) {
        Numbers saved = {records.buf, (size_t)records.len / 4}, present = {labels.buf, (size_t)labels.len / 4};
        result = records.len % 4 ? refuse_links() : load_links(&index->graph, saved, present);
    }
    PyBuffer_Release(&records);
    PyBuffer_Release(&labels);
    return result;
}

static PyObject *
index_finish_loading(Index *index, PyObject *unused)
{
    return begin_loading(&index->graph) ? finish_loading(&index->graph) : NULL;
}

#include "vector_bytes.h"

/* project(matrix, vector) -> bytes: multiply each row of the matrix with the vector; all are 32-bit floats */
static PyObject *
project(PyObject *module, PyObject *args)
{
    Py_buffer matrix, vector;
    PyObject *made = NULL;
    Py_ssize_t rows, row, columns, column;
    if (!PyArg_ParseTuple(args, "y*y*", &matrix, &vector))
        return NULL;
    columns = vector.len / 4;
    if (columns == 0 || vector.len % 4 || matrix.len % vector.len) {
        PyErr_SetString(PyExc_ValueError, "the length of the vector is not that of a row of the matrix");
    } else {
        rows = matrix.len / vector.len;
        made = PyBytes_FromStringAndSize(NULL, rows * 4);
        for (row = 0; made != NULL && row < rows; row++) {
            const float *weights = (const float *)matrix.buf + row * columns, *numbers = vector.buf;
            float sum = 0;
            for (column = 0; column < columns; column++)
                sum += weights[column] * numbers[column];
            memcpy(PyBytes_AS_STRING(made) + 4 * row, &sum, 4);
        }
    }
    PyBuffer_Release(&matrix);
    PyBuffer_Release(&vector);
    return made;
}

#define METHOD(name, code, flags) {name, (PyCFunction)(void (*)(void))code, flags, NULL}

static PyMethodDef index_methods[] = {
    METHOD("add", index_add, METH_VARARGS),
    METHOD("refer_to", index_refer_to, METH_VARARGS),
    METHOD("remove", index_remove, METH_O),
    METHOD("search", index_search, METH_VARARGS),
    METHOD("within", index_within, METH_VARARGS),
    METHOD("scan", index_scan, METH_VARARGS),
    METHOD("begin", index_begin, METH_VARARGS),
    METHOD("end", index_end, METH_NOARGS),
    METHOD("vector", index_vector, METH_O),
    METHOD("stored", index_stored, METH_O),
    METHOD("links", index_links, METH_O),
    METHOD("distance", index_distance, METH_VARARGS),
    METHOD("load", index_load, METH_VARARGS),
    METHOD("save_links", index_save_links, METH_VARARGS),
    METHOD("load_vector", index_load_vector, METH_VARARGS),
    METHOD("load_links", index_load_links, METH_VARARGS),
    METHOD("finish_loading", index_finish_loading, METH_NOARGS),
    METHOD("memory", index_memory, METH_NOARGS),
    METHOD("highest_level", index_highest_level, METH_NOARGS),
    {NULL, NULL, 0, NULL},
};

static PySequenceMethods index_sequence = {.sq_length = (lenfunc)index_length};

/* See common/parts.h.  The cursor is a label, and a piece is its node. */
static size_t
visit_node(PyObject *self, size_t label, Visitor *visitor)
{
    Graph *graph = &((Index *)self)->graph;
    const size_t block = label >> graph->block_bits, full = (size_t)1 << graph->block_bits;
    Node *node;
    if (label == 0) {
        VISIT_BLOCK(visitor, graph->blocks, graph->block_count * sizeof(char *), RAW);
        VISIT_BLOCK(visitor, graph->visited, graph->visited_room * sizeof(uint16_t), RAW);
        VISIT_BLOCK(visitor, graph->changed, graph->visited_room / 8, RAW);
        VISIT_BLOCK(visitor, graph->open.items, graph->open.room * sizeof(Near), RAW);
        VISIT_BLOCK(visitor, graph->found.items, graph->found.room * sizeof(Near), RAW);
        VISIT_BLOCK(visitor, graph->spare.items, graph->spare.room * sizeof(Near), RAW);
        VISIT_BLOCK(visitor, graph->query.vector, graph->vector_bytes + 8, RAW);
        VISIT_BLOCK(visitor, graph->numbers, graph->dimension * sizeof(float), RAW);
    }
    if (label >= graph->end)
        return 0;
    if (label % full == 0)
        VISIT_BLOCK(visitor, graph->blocks[block], (block == 0 ? graph->first : full) * graph->record_bytes, RAW);
    if ((node = find_node(graph, label)) != NULL) {
        VISIT_BLOCK(visitor, node->upper, node->level * (graph->upper_room + 1) * sizeof(uint32_t), RAW);
        visit_reference(visitor, &node->shared);
    }
    return label + 1;
}

static PyTypeObject VectorIndexType = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "miniredis.native._vectors.VectorIndex",
    .tp_basicsize = sizeof(Index),
    .tp_dealloc = (destructor)free_index,
    .tp_as_sequence = &index_sequence,
    .tp_flags = Py_TPFLAGS_DEFAULT,
    .tp_methods = index_methods,
    .tp_new = new_vector_index,
};

static PyTypeObject FlatIndexType = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "miniredis.native._vectors.FlatIndex",
    .tp_basicsize = sizeof(Index),
    .tp_dealloc = (destructor)free_index,
    .tp_as_sequence = &index_sequence,
    .tp_flags = Py_TPFLAGS_DEFAULT,
    .tp_methods = index_methods,
    .tp_new = new_flat_index,
};

static PyMethodDef methods[] = {
    METHOD("match_digests", match_digests, METH_VARARGS),
    METHOD("offset_of_part", offset_of_part, METH_FASTCALL),
    METHOD("packed_floats", packed_floats, METH_O),
    METHOD("project", project, METH_VARARGS),
    METHOD("read_node", read_node, METH_VARARGS),
    METHOD("vector_digest", vector_digest, METH_O),
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_vectors", "Indexes of vectors in C; see miniredis/datatypes/vectors/vector_index.py.",
    -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__vectors(void)
{
    PyObject *created;
    kernels = choose_kernels();
    if (ready_container(&VectorIndexType, visit_node) < 0 || ready_container(&FlatIndexType, visit_node) < 0
        || PyType_Ready(&GraphSearchType) < 0)
        return NULL;
    created = PyModule_Create(&module);
    if (created == NULL)
        return NULL;
    if (PyModule_AddObjectRef(created, "VectorIndex", (PyObject *)&VectorIndexType) < 0
        || PyModule_AddObjectRef(created, "FlatIndex", (PyObject *)&FlatIndexType) < 0) {
        Py_DECREF(created);
        return NULL;
    }
    return created;
}

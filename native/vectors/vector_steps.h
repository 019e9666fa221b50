/* Long searches of a graph, which run in steps; part of vectors.c.
 *
 * The index may change between two steps.  The links of a removed node stay readable, and the search follows them to its
 * former neighbours; removed nodes are not returned.
 */

typedef struct {
    PyObject_HEAD
    Index *index;
    Py_buffer allowed;
    Filter filter;
    Point query;
    size_t width; /* 0: find everything within the radius */
    double radius, border;
    int has_begun;
    /* The state of the search, which the functions of the graph use while a step runs. */
    Heap open, found;
    ChainState chains;
    uint16_t *visited, epoch;
    size_t visited_room;
} GraphSearch;

#define SWAP(type, one, other) do { type kept = one; one = other; other = kept; } while (0)

static void
swap_states(GraphSearch *search)
{
    Graph *graph = &search->index->graph;
    SWAP(Heap, graph->open, search->open);
    SWAP(Heap, graph->found, search->found);
    SWAP(ChainState, graph->chains, search->chains);
    SWAP(uint16_t *, graph->visited, search->visited);
    SWAP(uint16_t, graph->epoch, search->epoch);
    SWAP(size_t, graph->visited_room, search->visited_room);
}

/* step(nodes) -> bool: visit up to `nodes` nodes; True if there are more */
static PyObject *
search_step(GraphSearch *search, PyObject *argument)
{
    Graph *graph = &search->index->graph;
    Filter *filter = search->allowed.obj == NULL ? NULL : &search->filter;
    Py_ssize_t most = PyNumber_AsSsize_t(argument, PyExc_OverflowError);
    int has_more;
    if ((most == -1 && PyErr_Occurred()) || !may_change(search->index))
        return NULL;
    if (most < 1) {
        PyErr_SetString(PyExc_ValueError, "the number of nodes must be at least one");
        return NULL;
    }
    if (graph->count == 0)
        Py_RETURN_FALSE;
    if (search->visited_room < graph->visited_room) { /* nodes were added */
        uint16_t *visited = PyMem_RawRealloc(search->visited, graph->visited_room * sizeof(uint16_t));
        if (visited == NULL)
            return PyErr_NoMemory();
        memset(visited + search->visited_room, 0, (graph->visited_room - search->visited_room) * sizeof(uint16_t));
        search->visited = visited;
        search->visited_room = graph->visited_room;
    }
    swap_states(search);
    if (!search->has_begun) {
        search->has_begun = 1;
        if (search->width > 0)
            begin_level(graph, enter(graph, &search->query, graph->entry, 0), filter);
        else
            begin_within(graph, &search->query, search->radius, filter);
    }
    has_more = search->width > 0
                   ? continue_nearest(graph, &search->query, search->width, filter, (size_t)most)
                   : continue_within(graph, &search->query, search->radius, search->border, filter, (size_t)most);
    swap_states(search);
    return PyBool_FromLong(has_more);
}

/* found(count) -> the nearest (distance, label); 0: all */
static PyObject *
search_found(GraphSearch *search, PyObject *argument)
{
    Heap *found = &search->found;
    Py_ssize_t count = PyNumber_AsSsize_t(argument, PyExc_OverflowError);
    size_t at, left;
    if (count == -1 && PyErr_Occurred())
        return NULL;
    for (at = left = 0; at < found->count; at++)
        if (find_node(&search->index->graph, found->items[at].label) != NULL)
            found->items[left++] = found->items[at];
    found->count = left;
    return found_list(found, count > 0 ? (size_t)count : left);
}

static void
free_search(GraphSearch *search)
{
    PyBuffer_Release(&search->allowed);
    PyMem_RawFree(search->query.vector);
    PyMem_RawFree(search->open.items);
    PyMem_RawFree(search->found.items);
    PyMem_RawFree(search->visited);
    Py_XDECREF(search->index);
    Py_TYPE(search)->tp_free((PyObject *)search);
}

static PyMethodDef search_methods[] = {
    {"step", (PyCFunction)(void (*)(void))search_step, METH_O, NULL},
    {"found", (PyCFunction)(void (*)(void))search_found, METH_O, NULL},
    {NULL, NULL, 0, NULL},
};

static PyTypeObject GraphSearchType = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "miniredis.native._vectors.GraphSearch",
    .tp_basicsize = sizeof(GraphSearch),
    .tp_dealloc = (destructor)free_search,
    .tp_flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION,
    .tp_methods = search_methods,
};

/* begin(query, width, radius, epsilon, allowed) -> GraphSearch */
static PyObject *
index_begin(Index *index, PyObject *args)
{
    Graph *graph = &index->graph;
    GraphSearch *search = NULL;
    Py_buffer query;
    PyObject *allowed;
    Py_ssize_t width;
    double radius, epsilon;
    if (!PyArg_ParseTuple(args, "y*nddO", &query, &width, &radius, &epsilon, &allowed))
        return NULL;
    if (!may_change(index))
        goto done;
    if (!graph->has_graph || width < 0) {
        PyErr_SetString(PyExc_ValueError, "only graphs are searched in steps");
        goto done;
    }
    if (read_vector(graph, &query) < 0 || (search = (GraphSearch *)GraphSearchType.tp_alloc(&GraphSearchType, 0)) == NULL)
        goto done;
    search->index = (Index *)Py_NewRef((PyObject *)index);
    search->width = (size_t)width;
    search->radius = radius;
    search->border = radius + fabs(radius) * epsilon;
    search->query = graph->query;
    if ((search->query.vector = PyMem_RawMalloc(graph->vector_bytes + 8)) == NULL) {
        Py_CLEAR(search);
        PyErr_NoMemory();
        goto done;
    }
    memcpy(search->query.vector, graph->query.vector, graph->vector_bytes);
    if (allowed != Py_None) {
        if (PyObject_GetBuffer(allowed, &search->allowed, PyBUF_WRITABLE) < 0) {
            Py_CLEAR(search);
            goto done;
        }
        search->filter.allowed = search->allowed.buf;
        search->filter.labels = (size_t)search->allowed.len * 8;
    }
done:
    PyBuffer_Release(&query);
    return (PyObject *)search;
}

/* The nodes of a document are dicts, lists, strings, integers, floats, booleans and None. */

/* Iterate over an array or object from `*at` = 0, with borrowed references.  `*name` is NULL for an element, whose
 * index is `*at` - 1.  Other nodes have no children.
 */
static inline int
next_child(PyObject *node, Py_ssize_t *at, PyObject **name, PyObject **child)
{
    if (PyDict_Check(node))
        return PyDict_Next(node, at, name, child);
    if (!PyList_Check(node) || *at >= PyList_GET_SIZE(node))
        return 0;
    *name = NULL;
    *child = PyList_GET_ITEM(node, (*at)++);
    return 1;
}

static inline int
is_container(PyObject *node)
{
    return PyDict_Check(node) || PyList_Check(node);
}

/* Convert a negative index, which counts from the end; one before the start becomes 0. */
static inline Py_ssize_t
absolute(Py_ssize_t index, Py_ssize_t count)
{
    return index >= 0 ? index : index + count > 0 ? index + count : 0;
}

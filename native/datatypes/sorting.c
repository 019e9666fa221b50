/* Sorts texts by their numbers, in C.  miniredis/datatypes/sorted_sets/sorting.py has the same functions in Python,
 * documents them, and uses those if this file was not compiled.  The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stdlib.h>
#include <string.h>

/* Numbers with more digits are sorted as doubles, elsewhere. */
#define MAX_DIGITS 15

typedef struct {
    long long number;
    PyObject *text; /* borrowed */
} Item;

static int
compare_texts(PyObject *one, PyObject *other)
{
    const Py_ssize_t here = PyBytes_GET_SIZE(one), there = PyBytes_GET_SIZE(other);
    const int order = memcmp(PyBytes_AS_STRING(one), PyBytes_AS_STRING(other), (size_t)(here < there ? here : there));
    return order ? order : (here > there) - (here < there);
}

static int
compare(const void *first, const void *second)
{
    const Item *one = first, *other = second;
    if (one->number != other->number)
        return one->number < other->number ? -1 : 1;
    return compare_texts(one->text, other->text);
}

static int
read_integer(PyObject *text, long long *number)
{
    const char *at = PyBytes_AS_STRING(text), *end = at + PyBytes_GET_SIZE(text);
    const int is_negative = at < end && *at == '-';
    at += is_negative;
    if (at == end || end - at > MAX_DIGITS)
        return 0;
    for (*number = 0; at < end; at++) {
        if (*at < '0' || *at > '9')
            return 0;
        *number = *number * 10 + (*at - '0');
    }
    if (is_negative)
        *number = -*number;
    return 1;
}

/* sort_integers(texts: list[bytes], descending: bool) -> list[bytes] | None */
static PyObject *
sort_integers(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t at, count;
    PyObject *sorted;
    Item *items;
    int descending;
    if (nargs != 2 || !PyList_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "sort_integers(list of bytes, bool)");
        return NULL;
    }
    descending = args[1] == Py_True;
    count = PyList_GET_SIZE(args[0]);
    items = PyMem_Malloc(sizeof(Item) * (size_t)(count + 1));
    if (items == NULL)
        return PyErr_NoMemory();
    for (at = 0; at < count; at++) {
        items[at].text = PyList_GET_ITEM(args[0], at);
        if (!PyBytes_CheckExact(items[at].text) || !read_integer(items[at].text, &items[at].number)) {
            PyMem_Free(items);
            Py_RETURN_NONE;
        }
    }
    qsort(items, (size_t)count, sizeof(Item), compare);
    sorted = PyList_New(count);
    for (at = 0; sorted != NULL && at < count; at++)
        PyList_SET_ITEM(sorted, descending ? count - 1 - at : at, Py_NewRef(items[at].text));
    PyMem_Free(items);
    return sorted;
}

typedef struct {
    double score;
    PyObject *member, *object; /* borrowed */
} Scored;

static int
compare_scored(const void *first, const void *second)
{
    const Scored *one = first, *other = second;
    Py_ssize_t here, there;
    int order;
    if (one->score != other->score)
        return one->score < other->score ? -1 : 1;
    here = PyBytes_GET_SIZE(one->member);
    there = PyBytes_GET_SIZE(other->member);
    order = memcmp(PyBytes_AS_STRING(one->member), PyBytes_AS_STRING(other->member), (size_t)(here < there ? here : there));
    return order ? order : (here > there) - (here < there);
}

/* sort_pairs(members: list[bytes], scores: list[float]) -> (members, scores) */
static PyObject *
sort_pairs(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t at, count;
    PyObject *members, *scores;
    Scored *pairs;
    if (nargs != 2 || !PyList_CheckExact(args[0]) || !PyList_CheckExact(args[1])
        || PyList_GET_SIZE(args[0]) != PyList_GET_SIZE(args[1])) {
        PyErr_SetString(PyExc_TypeError, "sort_pairs(list of bytes, list of as many floats)");
        return NULL;
    }
    count = PyList_GET_SIZE(args[0]);
    pairs = PyMem_Malloc(sizeof(Scored) * (size_t)(count + 1));
    if (pairs == NULL)
        return PyErr_NoMemory();
    for (at = 0; at < count; at++) {
        pairs[at].member = PyList_GET_ITEM(args[0], at);
        pairs[at].object = PyList_GET_ITEM(args[1], at);
        if (!PyBytes_CheckExact(pairs[at].member) || !PyFloat_CheckExact(pairs[at].object)) {
            PyMem_Free(pairs);
            PyErr_SetString(PyExc_TypeError, "members must be bytes and scores must be floats");
            return NULL;
        }
        pairs[at].score = PyFloat_AS_DOUBLE(pairs[at].object);
    }
    qsort(pairs, (size_t)count, sizeof(Scored), compare_scored);
    members = PyList_New(count);
    scores = PyList_New(count);
    for (at = 0; members != NULL && scores != NULL && at < count; at++) {
        PyList_SET_ITEM(members, at, Py_NewRef(pairs[at].member));
        PyList_SET_ITEM(scores, at, Py_NewRef(pairs[at].object));
    }
    PyMem_Free(pairs);
    if (members == NULL || scores == NULL) {
        Py_XDECREF(members);
        Py_XDECREF(scores);
        return NULL;
    }
    return Py_BuildValue("NN", members, scores);
}

static PyMethodDef methods[] = {
    {"sort_pairs", (PyCFunction)(void (*)(void))sort_pairs, METH_FASTCALL, NULL},
    {"sort_integers", (PyCFunction)(void (*)(void))sort_integers, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_sorting", "Sorting in C; see miniredis/datatypes/sorted_sets/sorting.py.",
    -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__sorting(void)
{
    return PyModule_Create(&module);
}

/* Changes and encodes the blobs of small collections, in which each item is one byte of length and its text.
 * miniredis/datatypes/packed.py has the same functions in Python, documents them, and is used if this file was not
 * compiled.  The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <string.h>

#include "../common/digits.h"

#define ITEM_LIMIT 255

/* packed_splice(blob, start, end, item[, second]) -> bytes */
static PyObject *
packed_splice(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t start, end, size, at, added = 0;
    PyObject *spliced;
    char *to;
    if (nargs < 3 || !PyBytes_Check(args[0])) {
        PyErr_SetString(PyExc_TypeError, "packed_splice(blob, start, end, *items)");
        return NULL;
    }
    size = PyBytes_GET_SIZE(args[0]);
    start = PyLong_AsSsize_t(args[1]);
    end = PyLong_AsSsize_t(args[2]);
    if (start < 0 || start > end || end > size) {
        if (!PyErr_Occurred())
            PyErr_SetString(PyExc_IndexError, "the blob has no such place");
        return NULL;
    }
    for (at = 3; at < nargs; at++) {
        if (!PyBytes_Check(args[at]) || PyBytes_GET_SIZE(args[at]) > ITEM_LIMIT) {
            PyErr_SetString(PyExc_IndexError, "an item is at most 255 bytes");
            return NULL;
        }
        added += 1 + PyBytes_GET_SIZE(args[at]);
    }
    spliced = PyBytes_FromStringAndSize(NULL, size - (end - start) + added);
    if (spliced == NULL)
        return NULL;
    to = PyBytes_AS_STRING(spliced);
    memcpy(to, PyBytes_AS_STRING(args[0]), (size_t)start);
    for (to += start, at = 3; at < nargs; to += PyBytes_GET_SIZE(args[at++])) {
        *to++ = (char)PyBytes_GET_SIZE(args[at]);
        memcpy(to, PyBytes_AS_STRING(args[at]), (size_t)PyBytes_GET_SIZE(args[at]));
    }
    memcpy(to, PyBytes_AS_STRING(args[0]) + end, (size_t)(size - end));
    return spliced;
}

/* The size of a blob's items as bulk strings; -1 with an exception if the last one is incomplete. */
static Py_ssize_t
encoded_size(PyObject *blob)
{
    const unsigned char *items = (const unsigned char *)PyBytes_AS_STRING(blob);
    Py_ssize_t at, size = 0;
    for (at = 0; at < PyBytes_GET_SIZE(blob); at += 1 + items[at])
        size += items[at] + count_digits(items[at]) + 5;
    if (at > PyBytes_GET_SIZE(blob)) {
        PyErr_SetString(PyExc_IndexError, "the blob ends within an item");
        return -1;
    }
    return size;
}

/* Encode the item at `*at`, if the blob has one more, and move `*at` after it. */
static inline char *
put_item(char *to, PyObject *blob, Py_ssize_t *at)
{
    const unsigned char *item = (const unsigned char *)PyBytes_AS_STRING(blob) + *at;
    if (*at == PyBytes_GET_SIZE(blob))
        return to;
    to = put_header(to, '$', *item);
    memcpy(to, item + 1, *item);
    to += *item;
    *to++ = '\r';
    *to++ = '\n';
    *at += 1 + *item;
    return to;
}

/* packed_reply(first, second) -> bytes */
static PyObject *
packed_reply(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t first_size, second_size, first_at = 0, second_at = 0;
    PyObject *reply;
    char *to;
    if (nargs != 2 || !PyBytes_Check(args[0]) || !PyBytes_Check(args[1])) {
        PyErr_SetString(PyExc_TypeError, "packed_reply(first: bytes, second: bytes)");
        return NULL;
    }
    if ((first_size = encoded_size(args[0])) < 0 || (second_size = encoded_size(args[1])) < 0)
        return NULL;
    reply = PyBytes_FromStringAndSize(NULL, first_size + second_size);
    if (reply == NULL)
        return NULL;
    for (to = PyBytes_AS_STRING(reply); to < PyBytes_AS_STRING(reply) + first_size + second_size;)
        to = put_item(put_item(to, args[0], &first_at), args[1], &second_at);
    return reply;
}

static PyMethodDef methods[] = {
    {"packed_splice", (PyCFunction)(void (*)(void))packed_splice, METH_FASTCALL, NULL},
    {"packed_reply", (PyCFunction)(void (*)(void))packed_reply, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_packed", "Small collections in C; see miniredis/datatypes/packed.py.", -1, methods, NULL,
    NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__packed(void)
{
    return PyModule_Create(&module);
}

/* LZF for Python.  miniredis/formats/lzf.py has the same functions in Python, documents them, and is used if this file
 * was not compiled.  The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "lzf.h"

/* compress(data, limit) -> bytes | None */
static PyObject *
compress(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t limit;
    size_t size;
    PyObject *packed;
    if (nargs != 2 || !PyBytes_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "compress(bytes, limit)");
        return NULL;
    }
    limit = PyLong_AsSsize_t(args[1]);
    if (limit == -1 && PyErr_Occurred())
        return NULL;
    if (limit <= 0)
        Py_RETURN_NONE;
    /* The compressed data cannot be longer than all bytes as literals, with one more byte for each 32 of them. */
    if (limit > PyBytes_GET_SIZE(args[0]) + PyBytes_GET_SIZE(args[0]) / LZF_MAX_LITERALS + 8)
        limit = PyBytes_GET_SIZE(args[0]) + PyBytes_GET_SIZE(args[0]) / LZF_MAX_LITERALS + 8;
    packed = PyBytes_FromStringAndSize(NULL, limit + 1); /* the length of an unused last run */
    if (packed == NULL)
        return NULL;
    size = lzf_pack((const unsigned char *)PyBytes_AS_STRING(args[0]), PyBytes_GET_SIZE(args[0]),
        (unsigned char *)PyBytes_AS_STRING(packed), limit);
    if (size == 0) {
        Py_DECREF(packed);
        Py_RETURN_NONE;
    }
    _PyBytes_Resize(&packed, size);
    return packed;
}

/* decompress(data, size) -> bytes | None */
static PyObject *
decompress(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t size;
    PyObject *plain;
    if (nargs != 2 || !PyBytes_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "decompress(bytes, size)");
        return NULL;
    }
    size = PyLong_AsSsize_t(args[1]);
    if (size == -1 && PyErr_Occurred())
        return NULL;
    if (size < 0)
        Py_RETURN_NONE;
    plain = PyBytes_FromStringAndSize(NULL, size);
    if (plain == NULL)
        return NULL;
    if (!lzf_unpack((const unsigned char *)PyBytes_AS_STRING(args[0]), PyBytes_GET_SIZE(args[0]),
            (unsigned char *)PyBytes_AS_STRING(plain), size)) {
        Py_DECREF(plain);
        Py_RETURN_NONE;
    }
    return plain;
}

static PyMethodDef methods[] = {
    {"compress", (PyCFunction)(void (*)(void))compress, METH_FASTCALL, NULL},
    {"decompress", (PyCFunction)(void (*)(void))decompress, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_lzf", "LZF in C; see miniredis/formats/lzf.py.", -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__lzf(void)
{
    return PyModule_Create(&module);
}

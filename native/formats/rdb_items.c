/* Encodes and decodes the contents of collections in RDB files, in C.  miniredis/formats/rdb_items.py documents the
 * functions and names the equivalent Python code.  The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "crc64.h"
#include "rdb_reading.h"
#include "stream_loading.h"

#define SHORT_STRING 2048

/* encode_strings(strings, compress) -> bytes */
static PyObject *
encode_strings(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Records records;
    Py_ssize_t index;
    int compress;
    if (nargs != 2 || !PyList_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "encode_strings(a list of bytes, compress)");
        return NULL;
    }
    compress = PyObject_IsTrue(args[1]);
    if (begin_records(&records, 16 * PyList_GET_SIZE(args[0]) + 64) < 0)
        return NULL;
    for (index = 0; index < PyList_GET_SIZE(args[0]); index++) {
        PyObject *text = PyList_GET_ITEM(args[0], index);
        unsigned char *start;
        if (!PyBytes_Check(text)) {
            PyErr_SetString(PyExc_TypeError, "a string must be bytes");
            goto failed;
        }
        if (make_room(&records, PyBytes_GET_SIZE(text) + RDB_MOST_HEAD) < 0)
            return NULL;
        start = (unsigned char *)PyBytes_AS_STRING(records.bytes);
        records.size =
            put_string(start + records.size, PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text), compress) - start;
    }
    return end_records(&records);
failed:
    Py_DECREF(records.bytes);
    return NULL;
}

/* decode_strings(data, position, most, width) -> (list[bytes], position) */
static PyObject *
decode_strings(PyObject *module, PyObject *args)
{
    char buffer[SHORT_STRING];
    PyObject *data, *strings;
    Py_ssize_t position, most, width, whole = 0;
    const unsigned char *start;
    Input input;
    Text text;
    if (!PyArg_ParseTuple(args, "Snnn", &data, &position, &most, &width))
        return NULL;
    if (position < 0 || position > PyBytes_GET_SIZE(data) || width < 1)
        return PyErr_Format(PyExc_ValueError, "the position or width is out of range");
    if ((strings = PyList_New(0)) == NULL)
        return NULL;
    start = (const unsigned char *)PyBytes_AS_STRING(data);
    input = (Input){start + position, start + PyBytes_GET_SIZE(data)};
    while (most > 0 && read_string(&input, &text, buffer, sizeof buffer)) {
        PyObject *string = PyBytes_FromStringAndSize(text.text, text.size);
        const int status = string == NULL ? -1 : PyList_Append(strings, string);
        Py_XDECREF(string);
        if (status < 0)
            goto failed;
        if (PyList_GET_SIZE(strings) == whole + width) {
            whole += width;
            position = input.at - start;
            most--;
        }
    }
    if (PyList_SetSlice(strings, whole, PY_SSIZE_T_MAX, NULL) == 0)
        return Py_BuildValue("Nn", strings, position);
failed:
    Py_DECREF(strings);
    return NULL;
}

/* Return the complete listpack, or None if it is too large. */
static PyObject *
end_listpack(Records *records, Py_ssize_t count)
{
    const int closed = count < 0 ? -1 : close_listpack(records, count);
    if (closed > 0)
        return end_records(records);
    Py_XDECREF(records->bytes);
    if (closed < 0)
        return NULL;
    Py_RETURN_NONE;
}

/* encode_listpack(elements) -> bytes | None */
static PyObject *
encode_listpack(PyObject *module, PyObject *elements)
{
    Records records;
    if (!PyList_CheckExact(elements)) {
        PyErr_SetString(PyExc_TypeError, "elements must be a list");
        return NULL;
    }
    if (begin_records(&records, 16 * PyList_GET_SIZE(elements) + 64) < 0)
        return NULL;
    records.size = LISTPACK_HEADER;
    return end_listpack(&records, add_elements(&records, elements) < 0 ? -1 : PyList_GET_SIZE(elements));
}

/* encode_node(data, fields, master_seq, living, deleted) -> bytes | None */
static PyObject *
encode_node(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    unsigned long long master_seq, living, deleted;
    Records records;
    if (nargs != 5 || !PyByteArray_CheckExact(args[0]) || !PyList_CheckExact(args[1])) {
        PyErr_SetString(PyExc_TypeError, "encode_node(data, fields, master_seq, living, deleted)");
        return NULL;
    }
    master_seq = PyLong_AsUnsignedLongLong(args[2]);
    living = PyLong_AsUnsignedLongLong(args[3]);
    deleted = PyLong_AsUnsignedLongLong(args[4]);
    if (PyErr_Occurred())
        return NULL;
    if (begin_records(&records, 2 * PyByteArray_GET_SIZE(args[0]) + 256) < 0)
        return NULL;
    records.size = LISTPACK_HEADER;
    return end_listpack(&records, add_node(&records, args[0], args[1], master_seq, living, deleted));
}

/* crc64(data, crc) -> int; see miniredis/formats/crc64.py */
static PyObject *
crc64(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    uint64_t crc;
    if (nargs != 2 || !PyBytes_CheckExact(args[0]) || !PyLong_CheckExact(args[1])) {
        PyErr_SetString(PyExc_TypeError, "crc64(bytes, int)");
        return NULL;
    }
    crc = PyLong_AsUnsignedLongLongMask(args[1]);
    return PyLong_FromUnsignedLongLong(crc64_of(PyBytes_AS_STRING(args[0]), (size_t)PyBytes_GET_SIZE(args[0]), crc));
}

static PyMethodDef methods[] = {
    {"encode_strings", (PyCFunction)(void (*)(void))encode_strings, METH_FASTCALL, NULL},
    {"decode_strings", decode_strings, METH_VARARGS, NULL},
    {"encode_listpack", encode_listpack, METH_O, NULL},
    {"check_short_stream", check_short_stream, METH_O, NULL},
    {"decode_node", (PyCFunction)(void (*)(void))decode_node, METH_FASTCALL, NULL},
    {"encode_node", (PyCFunction)(void (*)(void))encode_node, METH_FASTCALL, NULL},
    {"crc64", (PyCFunction)(void (*)(void))crc64, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_rdb_items", "The inside of collections in C; see miniredis/formats/rdb_items.py.", -1, methods,
    NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__rdb_items(void)
{
    crc64_prepare();
    return PyModule_Create(&module);
}

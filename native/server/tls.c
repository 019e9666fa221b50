/* Reads and writes TLS records in C.  miniredis/server/tls_socket.py does the same through pyOpenSSL, which is used if
 * this file was not compiled, and whenever a call does not succeed.  The functions are those of the OpenSSL library in
 * the cryptography package; Python passes their addresses and that of a connection.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#define RECORD_BYTES 16384

typedef int (*Read)(void *connection, void *to, int most);
typedef int (*Write)(void *connection, const void *from, int count);

/* Read both pointers from the arguments; 0 with an exception. */
static int
pointers(PyObject *const *args, Py_ssize_t nargs, Py_ssize_t expected, void **function, void **connection)
{
    if (nargs != expected) {
        PyErr_SetString(PyExc_TypeError, "read_record(function, connection), write_record(function, connection, record)");
        return 0;
    }
    *function = PyLong_AsVoidPtr(args[0]);
    *connection = PyLong_AsVoidPtr(args[1]);
    if (*function == NULL || *connection == NULL) {
        if (!PyErr_Occurred())
            PyErr_SetString(PyExc_ValueError, "the addresses of the function and the connection must not be 0");
        return 0;
    }
    return 1;
}

/* read_record(function: int, connection: int) -> bytes; empty if OpenSSL returns no data */
static PyObject *
read_record(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    char record[RECORD_BYTES];
    void *function, *connection;
    int count;
    if (!pointers(args, nargs, 2, &function, &connection))
        return NULL;
    count = ((Read)function)(connection, record, RECORD_BYTES);
    return PyBytes_FromStringAndSize(record, count > 0 ? count : 0);
}

/* write_record(function: int, connection: int, record: bytes | memoryview) -> bool */
static PyObject *
write_record(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    void *function, *connection;
    Py_buffer record;
    int count = 0;
    if (!pointers(args, nargs, 3, &function, &connection) || PyObject_GetBuffer(args[2], &record, PyBUF_SIMPLE) < 0)
        return NULL;
    if (record.len > 0 && record.len <= RECORD_BYTES)
        count = ((Write)function)(connection, record.buf, (int)record.len);
    PyBuffer_Release(&record);
    return PyBool_FromLong(count > 0);
}

static PyMethodDef methods[] = {
    {"read_record", (PyCFunction)(void (*)(void))read_record, METH_FASTCALL, NULL},
    {"write_record", (PyCFunction)(void (*)(void))write_record, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_tls", "Records of TLS in C; see miniredis/server/tls_socket.py.", -1, methods, NULL, NULL, NULL,
    NULL,
};

PyMODINIT_FUNC
PyInit__tls(void)
{
    return PyModule_Create(&module);
}

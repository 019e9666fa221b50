/* Python's monotonic clock, without a new object for each reading: the engine reads it for every command.
 *
 * Its twin is time.monotonic_ns; see miniredis/server/clock.py.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "../common/private_names.h"

/* monotonic_ns() -> int */
static PyObject *
monotonic_ns(PyObject *module, PyObject *unused)
{
    static PyObject *last; /* nobody can see it change while this is the only reference */
    PyTime_t now_ns;
    if (PyTime_Monotonic(&now_ns) < 0)
        return NULL;
    if (last == NULL || Py_REFCNT(last) > 1 || !overwrite_integer(last, now_ns))
        Py_XSETREF(last, PyLong_FromLongLong(now_ns));
    return Py_XNewRef(last);
}

static PyMethodDef methods[] = {
    {"monotonic_ns", monotonic_ns, METH_NOARGS, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_clock", "The monotonic clock; see miniredis/server/clock.py.", -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__clock(void)
{
    return PyModule_Create(&module);
}

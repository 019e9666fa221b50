/* Marks documents in a bitmap, in C.  mark_in_python in miniredis/modules/search/base/doc_sets.py does the same,
 * documents it, and is used if this file was not compiled.  The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stdint.h>

static void
store(const Py_buffer *marks, size_t number, uint32_t value)
{
    if (marks->itemsize == 1 && number < (size_t)marks->len)
        ((uint8_t *)marks->buf)[number] = (uint8_t)value;
    else if (marks->itemsize == 4 && number < (size_t)marks->len / 4)
        ((uint32_t *)marks->buf)[number] = value;
}

static int
mark_list(const Py_buffer *marks, PyObject *numbers, uint32_t value)
{
    Py_ssize_t at;
    for (at = 0; at < PyList_GET_SIZE(numbers); at++) {
        const size_t number = PyLong_AsSize_t(PyList_GET_ITEM(numbers, at));
        if (number == (size_t)-1 && PyErr_Occurred())
            return -1;
        store(marks, number, value);
    }
    return 0;
}

static int
mark_array(const Py_buffer *marks, PyObject *numbers, uint32_t value)
{
    /* Local copies: otherwise the compiler reads them again after each byte that is stored. */
    const Py_buffer target = *marks;
    const uint32_t *number, *end;
    Py_buffer items;
    if (PyObject_GetBuffer(numbers, &items, PyBUF_FORMAT) < 0)
        return -1;
    if (items.itemsize != 4) {
        PyBuffer_Release(&items);
        PyErr_SetString(PyExc_TypeError, "numbers must be a list or an array of 32-bit integers");
        return -1;
    }
    for (number = items.buf, end = number + items.len / 4; number < end; number++)
        store(&target, *number, value);
    PyBuffer_Release(&items);
    return 0;
}

/* mark(marks, numbers, value) */
static PyObject *
mark(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_buffer marks;
    unsigned long value;
    int result;
    if (nargs != 3) {
        PyErr_SetString(PyExc_TypeError, "mark(marks, numbers, value)");
        return NULL;
    }
    value = PyLong_AsUnsignedLong(args[2]);
    if (PyErr_Occurred() || PyObject_GetBuffer(args[0], &marks, PyBUF_WRITABLE | PyBUF_FORMAT) < 0)
        return NULL;
    result = PyList_CheckExact(args[1]) ? mark_list(&marks, args[1], (uint32_t)value)
                                        : mark_array(&marks, args[1], (uint32_t)value);
    PyBuffer_Release(&marks);
    if (result < 0)
        return NULL;
    Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    {"mark", (PyCFunction)(void (*)(void))mark, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_doc_sets", "Marks documents in C; see miniredis/modules/search/base/doc_sets.py.",
    -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__doc_sets(void)
{
    return PyModule_Create(&module);
}

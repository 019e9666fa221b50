/* Sets of document numbers, in C.  The functions in miniredis/modules/search/base/doc_sets.py do the same, document
 * them, and are used if this file was not compiled.  The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stdint.h>
#include <string.h>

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
open_numbers(PyObject *numbers, Py_buffer *items)
{
    if (PyObject_GetBuffer(numbers, items, PyBUF_FORMAT) < 0)
        return -1;
    if (items->itemsize == 4)
        return 0;
    PyBuffer_Release(items);
    PyErr_SetString(PyExc_TypeError, "numbers must be a list or an array of 32-bit integers");
    return -1;
}

static int
mark_array(const Py_buffer *marks, PyObject *numbers, uint32_t value)
{
    /* Local copies: otherwise the compiler reads them again after each byte that is stored. */
    const Py_buffer target = *marks;
    const uint32_t *number, *end;
    Py_buffer items;
    if (open_numbers(numbers, &items) < 0)
        return -1;
#pragma GCC unroll 4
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

/* pick_bits(bits, numbers) */
static PyObject *
pick_bits(PyObject *module, PyObject *args)
{
    PyObject *given, *array, *picked;
    Py_buffer items;
    if (!PyArg_ParseTuple(args, "YO", &given, &array) || open_numbers(array, &items) < 0)
        return NULL;
    if ((picked = PyBytes_FromStringAndSize(NULL, (items.len / 4 + 7) / 8)) != NULL) {
        const uint8_t *const bits = (const uint8_t *)PyByteArray_AS_STRING(given);
        const uint32_t *const numbers = items.buf;
        const size_t size = (size_t)PyByteArray_GET_SIZE(given), count = (size_t)items.len / 4;
        for (size_t first = 0; first < count; first += 8) {
            unsigned eight = 0;
            for (size_t at = 0; at < 8 && first + at < count; at++)
                if (numbers[first + at] / 8 < size)
                    eight |= (bits[numbers[first + at] / 8] >> numbers[first + at] % 8 & 1u) << at;
            PyBytes_AS_STRING(picked)[first / 8] = (char)eight;
        }
    }
    PyBuffer_Release(&items);
    return picked;
}

/* Appends the numbers of a list or an array to a bytearray, in 32 bits each. */
static int
gather(PyObject *all, PyObject *numbers)
{
    const Py_ssize_t size = PyByteArray_GET_SIZE(all);
    Py_buffer items;
    int result;
    if (PyList_CheckExact(numbers)) {
        const Py_ssize_t count = PyList_GET_SIZE(numbers);
        if (PyByteArray_Resize(all, size + 4 * count) < 0)
            return -1;
        for (Py_ssize_t at = 0; at < count; at++)
            ((uint32_t *)(PyByteArray_AS_STRING(all) + size))[at] = (uint32_t)PyLong_AsSize_t(PyList_GET_ITEM(numbers, at));
        return PyErr_Occurred() ? -1 : 0;
    }
    if (open_numbers(numbers, &items) < 0)
        return -1;
    if ((result = PyByteArray_Resize(all, size + items.len)) == 0 && items.len > 0)
        memcpy(PyByteArray_AS_STRING(all) + size, items.buf, (size_t)items.len);
    PyBuffer_Release(&items);
    return result;
}

/* Sorts by one byte after the other (Knuth, "The Art of Computer Programming", 5.2.5).  `spare` is as large. */
static void
sort_numbers(uint32_t *numbers, uint32_t *spare, size_t count)
{
    for (int shift = 0; shift < 32; shift += 8) {
        uint32_t *const sorted = spare;
        size_t starts[257] = {0}, at;
        for (at = 0; at < count; at++)
            starts[(numbers[at] >> shift & 255) + 1]++;
        for (at = 1; at < 256; at++)
            starts[at] += starts[at - 1];
        for (at = 0; at < count; at++)
            sorted[starts[numbers[at] >> shift & 255]++] = numbers[at];
        spare = numbers;
        numbers = sorted;
    }
}

static PyObject *
distinct(PyObject *module, PyObject *lists)
{
    PyObject *all, *found = NULL;
    Py_ssize_t at, count, kept = 0;
    uint32_t *numbers;
    if (!PyList_Check(lists)) {
        PyErr_SetString(PyExc_TypeError, "distinct(lists)");
        return NULL;
    }
    if ((all = PyByteArray_FromStringAndSize(NULL, 0)) == NULL)
        return NULL;
    for (at = 0; at < PyList_GET_SIZE(lists); at++)
        if (gather(all, PyList_GET_ITEM(lists, at)) < 0)
            goto done;
    count = PyByteArray_GET_SIZE(all) / 4;
    if (PyByteArray_Resize(all, 8 * count + 4) < 0)
        goto done;
    numbers = (uint32_t *)PyByteArray_AS_STRING(all);
    sort_numbers(numbers, numbers + count, (size_t)count);
    for (at = 0; at < count; at++)
        if (kept == 0 || numbers[at] != numbers[kept - 1])
            numbers[kept++] = numbers[at];
    found = PyList_New(kept);
    for (at = 0; found != NULL && at < kept; at++) {
        PyObject *number = PyLong_FromSize_t(numbers[at]);
        if (number == NULL)
            Py_CLEAR(found);
        else
            PyList_SET_ITEM(found, at, number);
    }
done:
    Py_DECREF(all);
    return found;
}

static PyMethodDef methods[] = {
    {"mark", (PyCFunction)(void (*)(void))mark, METH_FASTCALL, NULL},
    {"pick_bits", pick_bits, METH_VARARGS, NULL},
    {"distinct", distinct, METH_O, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_doc_sets", "Sets of documents in C; see miniredis/modules/search/base/doc_sets.py.",
    -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__doc_sets(void)
{
    return PyModule_Create(&module);
}

/* Compresses samples of time series, in C.  miniredis/modules/timeseries/gorilla.py has the same functions in Python,
 * documents them, and is used if this file was not compiled.  The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stdint.h>
#include <string.h>

#include "unpacking.h"

#define WORD WORD_BITS
#define MAX_LEADING 31
#define UNSET 32
#define INFINITE 0x7ff0000000000000ULL
#define NAN_BITS 0x7ff8000000000000ULL

/* -- packing */

typedef struct {
    unsigned char *data;
    uint64_t word;
    size_t used, limit;
} Writer;

static void
put_word(Writer *to, size_t place, uint64_t word)
{
    for (int i = 0; i < 8; i++)
        to->data[place + i] = (unsigned char)(word >> (8 * i));
}

/* Append bits; the caller has checked that there is room for them. */
static void
put(Writer *to, uint64_t bits, int length)
{
    int filled = (int)(to->used % WORD);
    bits = low_bits(bits, length);
    to->word |= bits << filled;
    if (filled + length >= WORD) {
        put_word(to, to->used / WORD * 8, to->word);
        to->word = filled ? bits >> (WORD - filled) : 0;
    }
    to->used += (size_t)length;
}

static int
has_room(const Writer *to, int length)
{
    return to->used + (size_t)length <= to->limit;
}

static uint64_t
plain(uint64_t value)
{
    return (value & ~(1ULL << 63)) > INFINITE ? NAN_BITS : value;
}

static PyObject *
pack_samples(PyObject *self, PyObject *args)
{
    Py_buffer times, values;
    Py_ssize_t start, size, count, at;
    PyObject *data, *result = NULL;
    if (!PyArg_ParseTuple(args, "y*y*nn", &times, &values, &start, &size))
        return NULL;
    count = times.len / 8;
    if (values.len != times.len || start < 0 || start >= count || size < 8 || size % 8 || size > 1 << 30) {
        PyErr_SetString(PyExc_ValueError, "`start` or the size of the chunk is invalid, or times and values differ in number");
        goto done;
    }
    data = PyBytes_FromStringAndSize(NULL, size);
    if (data == NULL)
        goto done;
    const uint64_t *all_times = times.buf, *all_values = values.buf;
    Writer to = {(unsigned char *)PyBytes_AS_STRING(data), 0, 0, (size_t)size * 8};
    memset(to.data, 0, (size_t)size);
    uint64_t last_ms = all_times[start], last = plain(all_values[start]), distance = 0;
    int leading = UNSET, trailing = UNSET;
    for (at = start + 1; at < count; at++) {
        Writer before = to;
        uint64_t value = plain(all_values[at]), new_distance = all_times[at] - last_ms, changed = value ^ last;
        int64_t change = (int64_t)(new_distance - distance);
        int kind = 0, width;
        if (change == 0) {
            if (!has_room(&to, 2))
                break;
            put(&to, 0, 1);
        }
        else {
            while (kind < 5 && (change < -(1LL << (WIDTHS[kind] - 1)) || change >= 1LL << (WIDTHS[kind] - 1)))
                kind++;
            width = kind < 5 ? WIDTHS[kind] : WORD;
            int marked = kind < 5 ? kind + 2 : 6;
            if (!has_room(&to, marked + width + 1))
                break;
            put(&to, kind < 5 ? (1ULL << (kind + 1)) - 1 : 63, marked);
            put(&to, (uint64_t)change, width);
        }
        if (changed == 0)
            put(&to, 0, 1);
        else {
            int ahead = __builtin_clzll(changed), behind = __builtin_ctzll(changed);
            if (ahead > MAX_LEADING)
                ahead = MAX_LEADING;
            int block = WORD - ahead - behind, known = WORD - leading - trailing;
            int reuses = ahead >= leading && behind >= trailing && 11 + block > known;
            if (!has_room(&to, 2 + (reuses ? known : 11 + block))) {
                /* Undo the incomplete sample: only words after `before` were changed. */
                size_t from = before.used / WORD * 8;
                memset(to.data + from, 0, (size_t)size - from);
                to = before;
                break;
            }
            put(&to, 1, 1);
            if (reuses) {
                put(&to, 0, 1);
                put(&to, changed >> trailing, known);
            }
            else {
                put(&to, 1 | (uint64_t)ahead << 1 | (uint64_t)(block - 1) << 6, 12);
                put(&to, changed >> behind, block);
                leading = ahead;
                trailing = behind;
            }
        }
        last_ms = all_times[at];
        last = value;
        distance = new_distance;
    }
    if (to.used % WORD)
        put_word(&to, to.used / WORD * 8, to.word);
    result = Py_BuildValue("(nnKKKiiN)", at - start, (Py_ssize_t)to.used, (unsigned long long)last_ms,
                           (unsigned long long)distance, (unsigned long long)last, leading, trailing, data);
done:
    PyBuffer_Release(&times);
    PyBuffer_Release(&values);
    return result;
}

/* -- unpacking */

static PyObject *
unpack_samples(PyObject *self, PyObject *args)
{
    Py_buffer data;
    Py_ssize_t count;
    unsigned long long time_ms, value;
    PyObject *times = NULL, *values = NULL, *result = NULL;
    if (!PyArg_ParseTuple(args, "y*nKK", &data, &count, &time_ms, &value))
        return NULL;
    if (count < 1 || count - 1 > data.len * 4) {
        PyErr_SetString(PyExc_ValueError, "a chunk claims more samples than it can have");
        goto done;
    }
    times = PyBytes_FromStringAndSize(NULL, count * 8);
    values = PyBytes_FromStringAndSize(NULL, count * 8);
    if (times == NULL || values == NULL)
        goto done;
    if (unpack_into((BitReader){data.buf, (size_t)data.len, 0}, count, time_ms, value, PyBytes_AS_STRING(times),
                    PyBytes_AS_STRING(values)))
        result = PyTuple_Pack(2, times, values);
done:
    Py_XDECREF(times);
    Py_XDECREF(values);
    PyBuffer_Release(&data);
    return result;
}

static PyMethodDef methods[] = {
    {"pack_samples", pack_samples, METH_VARARGS, NULL},
    {"unpack_samples", unpack_samples, METH_VARARGS, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_samples", "Chunks of samples in C; see gorilla.py.", -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__samples(void)
{
    return PyModule_Create(&module);
}

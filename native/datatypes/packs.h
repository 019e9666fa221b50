/* A pack: the flat form (miniredis/datatypes/flat_forms.py) of a small list, hash or set.
 *
 *     +------+-------------+-------+---------+-----+---------+-----+
 *     | form | size (4)    | count | element | ... | element | 255 |
 *     | (1)  | without form| (2)   |         |     |         |     |
 *     +------+-------------+-------+---------+-----+---------+-----+
 *            `------------------ a listpack of Redis -------------'
 *
 * Invariants:
 *  - A pack is a `bytes` object and never changes; an edit returns a new one.
 *  - `count` is the true number of elements, so it is below LISTPACK_UNKNOWN.
 *  - Each element has its shortest encoding, so two elements are equal if their bytes are.
 *
 * `pack_of_listpack` verifies all of this.  The other functions check only that they stay within the pack.
 * Errors: NULL or -1 with a Python exception set.
 */

#ifndef MINIREDIS_PACKS_H
#define MINIREDIS_PACKS_H

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <assert.h>
#include <stdint.h>

#include "../formats/listpack_reading.h"

#define PACK_HEADER (1 + LISTPACK_HEADER)

typedef const unsigned char *Place;

typedef struct {
    Place first; /* the first element */
    Place end;   /* the end mark */
    Py_ssize_t count;
    int form;
} Pack;

static inline void *
pack_damaged(void)
{
    PyErr_SetString(PyExc_ValueError, "the pack is damaged");
    return NULL;
}

/* Open the first of `expected` arguments. */
static inline int
pack_open(Pack *pack, PyObject *const *args, Py_ssize_t nargs, Py_ssize_t expected)
{
    Place start;
    if (nargs != expected || !PyBytes_Check(args[0]) || PyBytes_GET_SIZE(args[0]) <= PACK_HEADER) {
        PyErr_Format(PyExc_TypeError, "expected %zd arguments, the first of them a pack", expected);
        return -1;
    }
    start = (Place)PyBytes_AS_STRING(args[0]);
    pack->form = start[0];
    pack->first = start + PACK_HEADER;
    pack->end = start + PyBytes_GET_SIZE(args[0]) - 1;
    pack->count = start[5] | start[6] << 8;
    return 0;
}

static inline int
pack_expect_element(PyObject *element)
{
    if (PyBytes_Check(element))
        return 0;
    PyErr_SetString(PyExc_TypeError, "an element must be bytes");
    return -1;
}

/* The element after the one at `at`. */
static inline Place
pack_next(const Pack *pack, Place at)
{
    const Py_ssize_t left = pack->end - at;
    uint64_t size;
    if (left < 2)
        return pack_damaged();
    if (at[0] < 0x80)
        size = 2;
    else if (at[0] < 0xC0)
        size = 2 + (at[0] & 0x3F);
    else if (at[0] < 0xE0)
        size = 3;
    else if (at[0] > 0xF0)
        size = at[0] == 0xF4 ? 10 : at[0] - 0xED;
    else {
        unsigned char back[8];
        if (at[0] < 0xF0)
            size = 2 + ((at[0] & 0x0F) << 8 | at[1]);
        else if (left < 5)
            return pack_damaged();
        else
            size = 5 + (at[1] | at[2] << 8 | at[3] << 16 | (uint64_t)at[4] << 24);
        size += put_back_length(back, size) - back;
    }
    return size <= (uint64_t)left ? at + size : pack_damaged();
}

/* The bytes of `count` elements. */
typedef struct {
    Place from, to;
    Py_ssize_t count;
} Span;

/* A pack with room for `size` bytes of elements, which the caller writes from PACK_HEADER on. */
static inline PyObject *
pack_new(int form, uint64_t size, Py_ssize_t count)
{
    PyObject *made;
    unsigned char *start;
    if (count >= LISTPACK_UNKNOWN || size > UINT32_MAX - PACK_HEADER)
        return PyErr_Format(PyExc_OverflowError, "too much for one pack");
    made = PyBytes_FromStringAndSize(NULL, (Py_ssize_t)size + PACK_HEADER + 1);
    if (made == NULL)
        return NULL;
    start = (unsigned char *)PyBytes_AS_STRING(made);
    start[0] = (unsigned char)form;
    put_number(put_number(start + 1, size + PACK_HEADER, 4), count, 2);
    start[PACK_HEADER + size] = LISTPACK_END;
    return made;
}

static inline uint64_t
pack_encoded_size(const char *text, Py_ssize_t length)
{
    unsigned char scratch[MAX_ELEMENT_HEAD];
    long long number;
    uint64_t size;
    if (is_number(text, length, &number))
        return put_element_number(scratch, number) - scratch;
    size = (uint64_t)length + (length < 64 ? 1 : length < 4096 ? 2 : 5);
    return size + (put_back_length(scratch, size) - scratch);
}

/* A copy of the pack with these elements in place of the span. */
static inline PyObject *
pack_edit(const Pack *pack, const Span *span, PyObject *const *elements, Py_ssize_t count)
{
    const size_t before = span->from - pack->first, after = pack->end - span->to;
    uint64_t size = before + after;
    unsigned char *at;
    PyObject *made;
    Py_ssize_t index;
    for (index = 0; index < count; index++) {
        if (pack_expect_element(elements[index]) < 0)
            return NULL;
        size += pack_encoded_size(PyBytes_AS_STRING(elements[index]), PyBytes_GET_SIZE(elements[index]));
    }
    made = pack_new(pack->form, size, pack->count - span->count + count);
    if (made == NULL)
        return NULL;
    at = (unsigned char *)PyBytes_AS_STRING(made) + PACK_HEADER;
    memcpy(at, pack->first, before);
    at += before;
    for (index = 0; index < count; index++)
        at = put_element(at, PyBytes_AS_STRING(elements[index]), PyBytes_GET_SIZE(elements[index]));
    assert(at + after == (unsigned char *)PyBytes_AS_STRING(made) + PACK_HEADER + size);
    memcpy(at, span->to, after);
    return made;
}

static inline PyObject *
pack_next_text(Elements *elements)
{
    return next_element(elements) ? PyBytes_FromStringAndSize(elements->text, elements->size) : pack_damaged();
}

/* The pack for a listpack from outside; None unless it keeps the invariants. */
static inline PyObject *
pack_of_listpack(int form, PyObject *listpack)
{
    Elements elements;
    Place start, first;
    PyObject *made;
    Py_ssize_t count = 0;
    if (!begin_elements(&elements, listpack))
        Py_RETURN_NONE;
    for (start = first = elements.at; start < elements.last; start = elements.at, count++)
        if (!decode_element(&elements) || !is_shortest_element(&elements, start))
            Py_RETURN_NONE;
    if (count >= LISTPACK_UNKNOWN || count != (first[-2] | first[-1] << 8))
        Py_RETURN_NONE;
    made = pack_new(form, elements.last - first, count);
    if (made != NULL)
        memcpy(PyBytes_AS_STRING(made) + PACK_HEADER, first, elements.last - first);
    return made;
}

#define PACK_METHOD(name) {#name, (PyCFunction)(void (*)(void))name, METH_FASTCALL, NULL}

#endif

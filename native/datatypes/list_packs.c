/* Reads and edits the packs of lists.  miniredis/datatypes/lists/list_packs.py has the same functions in Python.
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
 * Only `pack_adopt` takes bytes from outside, and it verifies all of this.  The other functions check only that they
 * stay within the pack.  Errors: NULL or -1 with a Python exception set.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <assert.h>
#include <stdint.h>

#include "../formats/listpack_reading.h"

#define PACK_FORM 18
#define PACK_HEADER (1 + LISTPACK_HEADER)
#define PACK_SHORT_NEEDLE 256

typedef const unsigned char *Place;

typedef struct {
    Place first; /* the first element */
    Place end;   /* the end mark */
    Py_ssize_t count;
} Pack;

static void *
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

/* The element before `at`. */
static inline Place
pack_previous(const Pack *pack, Place at)
{
    uint64_t size = 0;
    int shift = 0;
    do {
        if (at == pack->first || shift > 28)
            return pack_damaged();
        size |= (uint64_t)(*--at & 127) << shift;
        shift += 7;
    } while (*at & 128);
    return size <= (uint64_t)(at - pack->first) ? at - size : pack_damaged();
}

/* Element `wanted`, reached from element `index` at `at` or from the end, whichever is nearer. */
static inline Place
pack_seek(const Pack *pack, Place at, Py_ssize_t index, Py_ssize_t wanted)
{
    assert(0 <= index && index <= wanted && wanted <= pack->count);
    if (wanted - index <= pack->count - wanted)
        for (; at != NULL && index < wanted; index++)
            at = pack_next(pack, at);
    else
        for (at = pack->end, index = pack->count; at != NULL && index > wanted; index--)
            at = pack_previous(pack, at);
    return at;
}

/* The bytes of `count` elements. */
typedef struct {
    Place from, to;
    Py_ssize_t count;
} Span;

static inline int
pack_span(const Pack *pack, PyObject *first, Py_ssize_t count, Span *span)
{
    const Py_ssize_t index = count == -1 && PyErr_Occurred() ? -1 : PyLong_AsSsize_t(first);
    if (index < 0 || count < 0 || index > pack->count || count > pack->count - index) {
        if (!PyErr_Occurred())
            PyErr_SetString(PyExc_IndexError, "the pack has no such elements");
        return -1;
    }
    span->count = count;
    span->from = pack_seek(pack, pack->first, 0, index);
    span->to = span->from == NULL ? NULL : pack_seek(pack, span->from, index, index + count);
    if (span->to != NULL && span->to < span->from)
        span->to = pack_damaged();
    return span->to == NULL ? -1 : 0;
}

/* A pack with room for `size` bytes of elements, which the caller writes from PACK_HEADER on. */
static inline PyObject *
pack_new(uint64_t size, Py_ssize_t count)
{
    PyObject *made;
    unsigned char *start;
    if (count >= LISTPACK_UNKNOWN || size > UINT32_MAX - PACK_HEADER)
        return PyErr_Format(PyExc_OverflowError, "too much for one pack");
    made = PyBytes_FromStringAndSize(NULL, (Py_ssize_t)size + PACK_HEADER + 1);
    if (made == NULL)
        return NULL;
    start = (unsigned char *)PyBytes_AS_STRING(made);
    start[0] = PACK_FORM;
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
    made = pack_new(size, pack->count - span->count + count);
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

/* pack_insert(pack, index, element) -> bytes */
static PyObject *
pack_insert(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Span span;
    if (pack_open(&pack, args, nargs, 3) < 0 || pack_span(&pack, args[1], 0, &span) < 0)
        return NULL;
    return pack_edit(&pack, &span, args + 2, 1);
}

/* pack_delete(pack, index, count) -> bytes */
static PyObject *
pack_delete(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Span span;
    if (pack_open(&pack, args, nargs, 3) < 0 || pack_span(&pack, args[1], PyLong_AsSsize_t(args[2]), &span) < 0)
        return NULL;
    return pack_edit(&pack, &span, NULL, 0);
}

/* pack_splice(pack, index, count, elements) -> bytes */
static PyObject *
pack_splice(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Span span;
    if (pack_open(&pack, args, nargs, 4) < 0 || pack_span(&pack, args[1], PyLong_AsSsize_t(args[2]), &span) < 0)
        return NULL;
    if (!PyList_Check(args[3]))
        return PyErr_Format(PyExc_TypeError, "the elements must be a list");
    return pack_edit(&pack, &span, PySequence_Fast_ITEMS(args[3]), PyList_GET_SIZE(args[3]));
}

static inline PyObject *
pack_next_text(Elements *elements)
{
    return next_element(elements) ? PyBytes_FromStringAndSize(elements->text, elements->size) : pack_damaged();
}

/* pack_get(pack, index) -> bytes */
static PyObject *
pack_get(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Span span;
    Elements elements;
    if (pack_open(&pack, args, nargs, 2) < 0 || pack_span(&pack, args[1], 1, &span) < 0)
        return NULL;
    elements.at = span.from, elements.last = span.to;
    return pack_next_text(&elements);
}

/* pack_read(pack, index, count) -> list[bytes] */
static PyObject *
pack_read(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Span span;
    Elements elements;
    PyObject *found;
    Py_ssize_t index;
    if (pack_open(&pack, args, nargs, 3) < 0 || pack_span(&pack, args[1], PyLong_AsSsize_t(args[2]), &span) < 0)
        return NULL;
    elements.at = span.from, elements.last = span.to;
    found = PyList_New(span.count);
    for (index = 0; found != NULL && index < span.count; index++) {
        PyObject *text = pack_next_text(&elements);
        if (text == NULL)
            Py_CLEAR(found);
        else
            PyList_SET_ITEM(found, index, text);
    }
    return found;
}

/* pack_reply(pack, index, count) -> bytes */
static PyObject *
pack_reply(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    static char usual[1 << 15]; /* the GIL protects it */
    Pack pack;
    Span span;
    Elements elements;
    PyObject *reply;
    char *start, *to;
    size_t most;
    Py_ssize_t left;
    if (pack_open(&pack, args, nargs, 3) < 0 || pack_span(&pack, args[1], PyLong_AsSsize_t(args[2]), &span) < 0)
        return NULL;
    /* The longest integer grows the most, from 10 bytes to 27. */
    most = (size_t)(span.to - span.from) + 17 * (size_t)span.count;
    to = start = most <= sizeof(usual) ? usual : PyMem_Malloc(most);
    if (start == NULL)
        return PyErr_NoMemory();
    elements.at = span.from, elements.last = span.to;
    for (left = span.count; left > 0 && next_element(&elements); left--) {
        to = put_header(to, '$', elements.size);
        memcpy(to, elements.text, elements.size);
        to += elements.size;
        *to++ = '\r';
        *to++ = '\n';
    }
    assert((size_t)(to - start) <= most);
    reply = left > 0 ? pack_damaged() : PyBytes_FromStringAndSize(start, to - start);
    if (start != usual)
        PyMem_Free(start);
    return reply;
}

/* A search for one element, from either end. */
typedef struct {
    Pack pack;
    unsigned char *needle; /* the element, encoded */
    Py_ssize_t size;
    Py_ssize_t left; /* matches still wanted */
    int is_backwards;
    Place at; /* the border of the part that was searched */
    Py_ssize_t passed;
    unsigned char short_needle[PACK_SHORT_NEEDLE];
} Search;

/* The arguments are (pack, element, most); a negative `most` searches from the end.  Call `search_end` after success. */
static int
search_begin(Search *search, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t most, length;
    if (pack_open(&search->pack, args, nargs, 3) < 0 || pack_expect_element(args[1]) < 0)
        return -1;
    most = PyLong_AsSsize_t(args[2]);
    if (most == -1 && PyErr_Occurred())
        return -1;
    search->is_backwards = most < 0;
    search->left = most < -LISTPACK_UNKNOWN ? LISTPACK_UNKNOWN : most < 0 ? -most : most;
    search->at = search->is_backwards ? search->pack.end : search->pack.first;
    search->passed = 0;
    search->needle = search->short_needle;
    length = PyBytes_GET_SIZE(args[1]);
    if (length > search->pack.end - search->pack.first + INTEGER_TEXT) {
        search->left = search->size = 0;
        return 0;
    }
    if (length + MAX_ELEMENT_HEAD > PACK_SHORT_NEEDLE && !(search->needle = PyMem_Malloc(length + MAX_ELEMENT_HEAD))) {
        PyErr_NoMemory();
        return -1;
    }
    search->size = put_element(search->needle, PyBytes_AS_STRING(args[1]), length) - search->needle;
    return 0;
}

static void
search_end(Search *search)
{
    if (search->needle != search->short_needle)
        PyMem_Free(search->needle);
}

/* 1 and the next match, 0 if there is none, or -1. */
static inline int
search_next(Search *search, Place *match)
{
    const Pack pack = search->pack;
    const Py_ssize_t size = search->size;
    Py_ssize_t passed = search->passed;
    Place at = search->at;
    if (search->left == 0)
        return 0;
    while (passed++ < pack.count) {
        const Place other = search->is_backwards ? pack_previous(&pack, at) : pack_next(&pack, at);
        const Place from = search->is_backwards ? other : at, to = search->is_backwards ? at : other;
        if (other == NULL)
            return -1;
        at = other;
        /* Similar elements, such as names with a counter, mostly differ in their last byte. */
        if (to - from == size && to[-2] == search->needle[size - 2] && memcmp(from, search->needle, size) == 0) {
            search->at = at, search->passed = passed, search->left--;
            *match = from;
            return 1;
        }
    }
    return 0;
}

/* pack_find(pack, element, most) -> list[int] */
static PyObject *
pack_find(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Search search;
    Place match;
    PyObject *found;
    int status;
    if (search_begin(&search, args, nargs) < 0)
        return NULL;
    found = PyList_New(0);
    while (found != NULL && (status = search_next(&search, &match)) != 0) {
        const Py_ssize_t index = search.is_backwards ? search.pack.count - search.passed : search.passed - 1;
        PyObject *number = status < 0 ? NULL : PyLong_FromSsize_t(index);
        if (number == NULL || PyList_Append(found, number) < 0)
            Py_CLEAR(found);
        Py_XDECREF(number);
    }
    search_end(&search);
    return found;
}

/* Copy the pack to `made` without the `count` matches that the search, which is at its start, will find. */
static void
search_copy_others(Search *search, Py_ssize_t count, PyObject *made)
{
    unsigned char *low = (unsigned char *)PyBytes_AS_STRING(made) + PACK_HEADER;
    unsigned char *high = (unsigned char *)PyBytes_AS_STRING(made) + PyBytes_GET_SIZE(made) - 1;
    Place from = search->pack.first, to = search->pack.end, match; /* not copied yet */
    while (count-- > 0 && search_next(search, &match) > 0) {
        const Place after = match + search->size;
        if (search->is_backwards) {
            high -= to - after;
            memcpy(high, after, to - after);
            to = match;
        }
        else {
            memcpy(low, from, match - from);
            low += match - from;
            from = after;
        }
    }
    assert(high - low == to - from);
    memcpy(low, from, to - from);
}

/* pack_remove(pack, element, most) -> bytes */
static PyObject *
pack_remove(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Search search;
    Place match, start;
    PyObject *made = NULL;
    Py_ssize_t count = 0;
    int status;
    if (search_begin(&search, args, nargs) < 0)
        return NULL;
    start = search.at;
    while ((status = search_next(&search, &match)) > 0)
        count++;
    if (status == 0 && count == 0)
        made = Py_NewRef(args[0]);
    else if (status == 0) {
        made = pack_new(search.pack.end - search.pack.first - count * search.size, search.pack.count - count);
        search.at = start, search.passed = 0, search.left = count;
        if (made != NULL)
            search_copy_others(&search, count, made);
    }
    search_end(&search);
    return made;
}

/* pack_adopt(listpack) -> bytes | None */
static PyObject *
pack_adopt(PyObject *module, PyObject *listpack)
{
    Elements elements;
    Place start, first;
    PyObject *made;
    Py_ssize_t count = 0;
    if (!PyBytes_Check(listpack))
        return PyErr_Format(PyExc_TypeError, "a listpack must be bytes");
    if (!begin_elements(&elements, listpack))
        Py_RETURN_NONE;
    for (start = first = elements.at; start < elements.last; start = elements.at, count++) {
        unsigned char scratch[MAX_ELEMENT_HEAD];
        long long number;
        if (!decode_element(&elements))
            Py_RETURN_NONE;
        if (elements.was_number ? put_element_number(scratch, elements.number) - scratch != elements.at - start
                                : is_number(elements.text, elements.size, &number)
                    || (Place)elements.text - start != (elements.size < 64 ? 1 : elements.size < 4096 ? 2 : 5))
            Py_RETURN_NONE;
    }
    if (count >= LISTPACK_UNKNOWN || count != (first[-2] | first[-1] << 8))
        Py_RETURN_NONE;
    made = pack_new(elements.last - first, count);
    if (made != NULL)
        memcpy(PyBytes_AS_STRING(made) + PACK_HEADER, first, elements.last - first);
    return made;
}

#define PACK_METHOD(name) {#name, (PyCFunction)(void (*)(void))name, METH_FASTCALL, NULL}

static PyMethodDef methods[] = {
    {"pack_adopt", pack_adopt, METH_O, NULL},
    PACK_METHOD(pack_delete),
    PACK_METHOD(pack_find),
    PACK_METHOD(pack_get),
    PACK_METHOD(pack_insert),
    PACK_METHOD(pack_read),
    PACK_METHOD(pack_remove),
    PACK_METHOD(pack_reply),
    PACK_METHOD(pack_splice),
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_list_packs", "Packs of lists in C; see miniredis/datatypes/lists/list_packs.py.", -1, methods,
    NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__list_packs(void)
{
    return PyModule_Create(&module);
}

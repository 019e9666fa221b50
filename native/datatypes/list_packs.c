/* Reads and edits the packs of lists.  miniredis/datatypes/lists/list_packs.py has the same functions in Python.
 *
 * packs.h draws the layout.  Only `pack_adopt` takes bytes from outside.
 */

#include "packs.h"

#define LIST_FORM 18
#define PACK_SHORT_NEEDLE 256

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
        made = pack_new(LIST_FORM, search.pack.end - search.pack.first - count * search.size, search.pack.count - count);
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
    if (!PyBytes_Check(listpack))
        return PyErr_Format(PyExc_TypeError, "a listpack must be bytes");
    return pack_of_listpack(LIST_FORM, listpack);
}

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

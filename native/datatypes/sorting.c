/* Sorts texts by their numbers and encodes ranges of sorted sets for replies, in C.  sorting.py and packed_scores.py
 * in miniredis/datatypes have the same functions in Python, document them, and use those if this file was not compiled.
 * The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stdlib.h>
#include <string.h>

#include "../common/double_text.h"

/* Numbers with more digits are sorted as doubles, elsewhere. */
#define MAX_DIGITS 15

typedef struct {
    long long number;
    PyObject *text; /* borrowed */
} Item;

static int
compare_texts(PyObject *one, PyObject *other)
{
    const Py_ssize_t here = PyBytes_GET_SIZE(one), there = PyBytes_GET_SIZE(other);
    const int order = memcmp(PyBytes_AS_STRING(one), PyBytes_AS_STRING(other), (size_t)(here < there ? here : there));
    return order ? order : (here > there) - (here < there);
}

#include "score_search.h"

static int
compare(const void *first, const void *second)
{
    const Item *one = first, *other = second;
    if (one->number != other->number)
        return one->number < other->number ? -1 : 1;
    return compare_texts(one->text, other->text);
}

static int
read_integer(PyObject *text, long long *number)
{
    const char *at = PyBytes_AS_STRING(text), *end = at + PyBytes_GET_SIZE(text);
    const int is_negative = at < end && *at == '-';
    at += is_negative;
    if (at == end || end - at > MAX_DIGITS)
        return 0;
    for (*number = 0; at < end; at++) {
        if (*at < '0' || *at > '9')
            return 0;
        *number = *number * 10 + (*at - '0');
    }
    if (is_negative)
        *number = -*number;
    return 1;
}

/* sort_integers(texts: list[bytes], descending: bool) -> list[bytes] | None */
static PyObject *
sort_integers(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t at, count;
    PyObject *sorted;
    Item *items;
    int descending;
    if (nargs != 2 || !PyList_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "sort_integers(list of bytes, bool)");
        return NULL;
    }
    descending = args[1] == Py_True;
    count = PyList_GET_SIZE(args[0]);
    items = PyMem_Malloc(sizeof(Item) * (size_t)(count + 1));
    if (items == NULL)
        return PyErr_NoMemory();
    for (at = 0; at < count; at++) {
        items[at].text = PyList_GET_ITEM(args[0], at);
        if (!PyBytes_CheckExact(items[at].text) || !read_integer(items[at].text, &items[at].number)) {
            PyMem_Free(items);
            Py_RETURN_NONE;
        }
    }
    qsort(items, (size_t)count, sizeof(Item), compare);
    sorted = PyList_New(count);
    for (at = 0; sorted != NULL && at < count; at++)
        PyList_SET_ITEM(sorted, descending ? count - 1 - at : at, Py_NewRef(items[at].text));
    PyMem_Free(items);
    return sorted;
}

typedef struct {
    double score;
    PyObject *member, *object; /* borrowed */
} Scored;

static int
compare_scored(const void *first, const void *second)
{
    const Scored *one = first, *other = second;
    Py_ssize_t here, there;
    int order;
    if (one->score != other->score)
        return one->score < other->score ? -1 : 1;
    here = PyBytes_GET_SIZE(one->member);
    there = PyBytes_GET_SIZE(other->member);
    order = memcmp(PyBytes_AS_STRING(one->member), PyBytes_AS_STRING(other->member), (size_t)(here < there ? here : there));
    return order ? order : (here > there) - (here < there);
}

/* sort_pairs(members: list[bytes], scores: list[float]) -> (members, scores) */
static PyObject *
sort_pairs(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t at, count;
    PyObject *members, *scores;
    Scored *pairs;
    if (nargs != 2 || !PyList_CheckExact(args[0]) || !PyList_CheckExact(args[1])
        || PyList_GET_SIZE(args[0]) != PyList_GET_SIZE(args[1])) {
        PyErr_SetString(PyExc_TypeError, "sort_pairs(list of bytes, list of as many floats)");
        return NULL;
    }
    count = PyList_GET_SIZE(args[0]);
    pairs = PyMem_Malloc(sizeof(Scored) * (size_t)(count + 1));
    if (pairs == NULL)
        return PyErr_NoMemory();
    for (at = 0; at < count; at++) {
        pairs[at].member = PyList_GET_ITEM(args[0], at);
        pairs[at].object = PyList_GET_ITEM(args[1], at);
        if (!PyBytes_CheckExact(pairs[at].member) || !PyFloat_CheckExact(pairs[at].object)) {
            PyMem_Free(pairs);
            PyErr_SetString(PyExc_TypeError, "members must be bytes and scores must be floats");
            return NULL;
        }
        pairs[at].score = PyFloat_AS_DOUBLE(pairs[at].object);
    }
    qsort(pairs, (size_t)count, sizeof(Scored), compare_scored);
    members = PyList_New(count);
    scores = PyList_New(count);
    for (at = 0; members != NULL && scores != NULL && at < count; at++) {
        PyList_SET_ITEM(members, at, Py_NewRef(pairs[at].member));
        PyList_SET_ITEM(scores, at, Py_NewRef(pairs[at].object));
    }
    PyMem_Free(pairs);
    if (members == NULL || scores == NULL) {
        Py_XDECREF(members);
        Py_XDECREF(scores);
        return NULL;
    }
    return Py_BuildValue("NN", members, scores);
}

/* -- ranges as replies */

#if defined(__GNUC__)
#define FETCH(address) __builtin_prefetch(address)
#else
#define FETCH(address) ((void)(address))
#endif
/* Number of members to prefetch ahead. */
#define AHEAD 12
/* The most bytes that a member needs beside its text, and a score with the header of a pair. */
#define MEMBER_ROOM 26
#define SCORE_ROOM (DOUBLE_TEXT + 16)

static inline char *
put_bulk(char *to, const char *text, size_t length)
{
    to = put_header(to, '$', length);
    memcpy(to, text, length);
    to += length;
    *to++ = '\r';
    *to++ = '\n';
    return to;
}

/* NULL with an exception. */
static inline char *
put_score(char *to, double score, int is_resp3)
{
    char text[DOUBLE_TEXT];
    const int length = double_text(score, text);
    if (length < 0)
        return NULL;
    if (!is_resp3)
        return put_bulk(to, text, (size_t)length);
    *to++ = ',';
    memcpy(to, text, (size_t)length);
    to += length;
    *to++ = '\r';
    *to++ = '\n';
    return to;
}

/* The text of a reply whose size is known only afterwards.  A short one is written to the stack and then copied. */
typedef struct {
    PyObject *large;
    char small[4096];
} Output;

/* Where to write at most `room` bytes; NULL with an exception. */
static char *
begin_output(Output *output, Py_ssize_t room)
{
    output->large = NULL;
    if (room <= (Py_ssize_t)sizeof(output->small))
        return output->small;
    output->large = PyBytes_FromStringAndSize(NULL, room);
    return output->large == NULL ? NULL : PyBytes_AS_STRING(output->large);
}

/* The bytes up to `end`, which is NULL after an exception. */
static PyObject *
end_output(Output *output, const char *end)
{
    if (end == NULL)
        Py_CLEAR(output->large);
    else if (output->large == NULL)
        return PyBytes_FromStringAndSize(output->small, end - output->small);
    else
        _PyBytes_Resize(&output->large, end - PyBytes_AS_STRING(output->large));
    return output->large;
}

/* Read the arguments (start, stop, backwards, resp) of both functions below. */
static int
read_range(PyObject *const *args, Py_ssize_t size, Py_ssize_t *start, Py_ssize_t *stop, int *backwards, int *is_resp3)
{
    *start = PyLong_AsSsize_t(args[0]);
    *stop = PyLong_AsSsize_t(args[1]);
    *backwards = args[2] == Py_True;
    *is_resp3 = PyLong_AsLong(args[3]) == 3;
    if (PyErr_Occurred())
        return 0;
    if (*start < 0 || *start > *stop || *stop > size) {
        PyErr_SetString(PyExc_IndexError, "the ranks are out of range");
        return 0;
    }
    return 1;
}

/* encode_range(members, scores, start, stop, backwards, resp) -> bytes */
static PyObject *
encode_range(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t at, start, stop, room = 0;
    PyObject *members, *scores;
    Output output;
    int backwards, is_resp3;
    char *to;
    if (nargs != 6 || !PyList_CheckExact(args[0]) || !(args[1] == Py_None || PyList_CheckExact(args[1]))) {
        PyErr_SetString(PyExc_TypeError, "encode_range(members, scores or None, start, stop, backwards, resp)");
        return NULL;
    }
    members = args[0];
    scores = args[1] == Py_None ? NULL : args[1];
    if (!read_range(args + 2, PyList_GET_SIZE(members), &start, &stop, &backwards, &is_resp3))
        return NULL;
    if (scores != NULL && PyList_GET_SIZE(scores) < stop) {
        PyErr_SetString(PyExc_IndexError, "a score is missing");
        return NULL;
    }
    for (at = start; at < stop; at++) {
        PyObject *member = PyList_GET_ITEM(members, at);
        if (at + AHEAD < stop) {
            FETCH(PyList_GET_ITEM(members, at + AHEAD));
            FETCH(PyBytes_AS_STRING(PyList_GET_ITEM(members, at + AHEAD)) + 16);
            if (scores != NULL)
                FETCH(PyList_GET_ITEM(scores, at + AHEAD));
        }
        if (!PyBytes_CheckExact(member) || (scores != NULL && !PyFloat_CheckExact(PyList_GET_ITEM(scores, at)))) {
            PyErr_SetString(PyExc_TypeError, "members must be bytes and scores must be floats");
            return NULL;
        }
        room += PyBytes_GET_SIZE(member) + MEMBER_ROOM;
    }
    to = begin_output(&output, room + (scores == NULL ? 0 : (stop - start) * SCORE_ROOM));
    for (at = start; to != NULL && at < stop; at++) {
        const Py_ssize_t rank = backwards ? start + stop - 1 - at : at;
        PyObject *member = PyList_GET_ITEM(members, rank);
        if (scores != NULL && is_resp3) {
            memcpy(to, "*2\r\n", 4);
            to += 4;
        }
        to = put_bulk(to, PyBytes_AS_STRING(member), (size_t)PyBytes_GET_SIZE(member));
        if (scores != NULL)
            to = put_score(to, PyFloat_AS_DOUBLE(PyList_GET_ITEM(scores, rank)), is_resp3);
    }
    return end_output(&output, to);
}

/* encode_packed_range(names, scores, with_scores, start, stop, backwards, resp) -> bytes */
static PyObject *
encode_packed_range(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    const unsigned char *names, *end, *places[256];
    Py_ssize_t at, start, stop, count, room = 0;
    int backwards, is_resp3, with_scores;
    const double *scores;
    Py_buffer view;
    PyObject *data = NULL;
    Output output;
    char *to;
    if (nargs != 7 || !PyBytes_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "encode_packed_range(names, scores, with_scores, start, stop, backwards, resp)");
        return NULL;
    }
    if (PyObject_GetBuffer(args[1], &view, PyBUF_CONTIG_RO) < 0)
        return NULL;
    scores = view.buf;
    count = view.len / (Py_ssize_t)sizeof(double);
    with_scores = args[2] == Py_True;
    if (!read_range(args + 3, count < 256 ? count : 256, &start, &stop, &backwards, &is_resp3))
        goto done;
    names = (const unsigned char *)PyBytes_AS_STRING(args[0]);
    end = names + PyBytes_GET_SIZE(args[0]);
    for (at = 0; at < stop; at++) {
        if (names >= end || names + *names >= end) {
            PyErr_SetString(PyExc_IndexError, "a member is missing");
            goto done;
        }
        places[at] = names;
        if (at >= start)
            room += *names + MEMBER_ROOM + (with_scores ? SCORE_ROOM : 0);
        names += *names + 1;
    }
    to = begin_output(&output, room);
    for (at = start; to != NULL && at < stop; at++) {
        const Py_ssize_t rank = backwards ? start + stop - 1 - at : at;
        if (with_scores && is_resp3) {
            memcpy(to, "*2\r\n", 4);
            to += 4;
        }
        to = put_bulk(to, (const char *)places[rank] + 1, *places[rank]);
        if (with_scores)
            to = put_score(to, scores[rank], is_resp3);
    }
    data = end_output(&output, to);
done:
    PyBuffer_Release(&view);
    return data;
}

static PyMethodDef methods[] = {
    {"encode_range", (PyCFunction)(void (*)(void))encode_range, METH_FASTCALL, NULL},
    {"encode_packed_range", (PyCFunction)(void (*)(void))encode_packed_range, METH_FASTCALL, NULL},
    {"count_below", (PyCFunction)(void (*)(void))count_below, METH_FASTCALL, NULL},
    {"find_pair", (PyCFunction)(void (*)(void))find_pair, METH_FASTCALL, NULL},
    {"insert_pair", (PyCFunction)(void (*)(void))insert_pair, METH_FASTCALL, NULL},
    {"sort_pairs", (PyCFunction)(void (*)(void))sort_pairs, METH_FASTCALL, NULL},
    {"sort_integers", (PyCFunction)(void (*)(void))sort_integers, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_sorting", "Sorting in C; see miniredis/datatypes/sorted_sets/sorting.py.",
    -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__sorting(void)
{
    return PyModule_Create(&module);
}

/* Converts nodes of streams in a file to blocks.  miniredis/formats/codecs/stream_codec.py does the same, and handles
 * everything that is not supported here: unusual nodes and errors.
 */

#ifndef MINIREDIS_STREAM_LOADING_H
#define MINIREDIS_STREAM_LOADING_H

#include "listpack_reading.h"
#include "short_streams.h"
#include "stream_nodes.h"

#define DELETED 1
#define MAX_ENTRY_HEAD 31 /* one byte of flags and three varints */

typedef struct {
    unsigned long long ms;
    unsigned long long seq;
} StreamId;

static inline int
next_number(Elements *elements, long long *number)
{
    if (!decode_element(elements) || !elements->was_number)
        return 0;
    *number = elements->number;
    return 1;
}

static unsigned char *
put_varint(unsigned char *at, unsigned long long number)
{
    for (; number >= 128; number >>= 7)
        *at++ = (unsigned char)((number & 127) | 128);
    *at++ = (unsigned char)number;
    return at;
}

/* Write a text after its length; 0 for a number that is stored as text, -1 with an exception. */
static int
add_text(Records *body, const Elements *element)
{
    unsigned char *start, *at;
    long long number;
    if (!element->was_number && is_number(element->text, element->size, &number))
        return 0;
    if (make_room(body, element->size + 10) < 0)
        return -1;
    start = (unsigned char *)PyBytes_AS_STRING(body->bytes);
    at = put_varint(start + body->size, element->size);
    copy_text(at, (const unsigned char *)element->text, element->size);
    body->size = at + element->size - start;
    return 1;
}

/* Convert the texts of one entry: 1, or 0 if Python must read the node, or -1 with an exception. */
static int
add_body(Records *body, Elements *elements, PyObject *fields, int is_same)
{
    long long count = PyList_GET_SIZE(fields), at, length;
    int is_alike, done = 1;
    if (!is_same && (!next_number(elements, &count) || count < 0 || count > NODE_FIELDS_LIMIT))
        return 0;
    is_alike = !is_same && count == PyList_GET_SIZE(fields);
    if (!is_same) {
        if (make_room(body, 10) < 0)
            return -1;
        body->size = put_varint((unsigned char *)PyBytes_AS_STRING(body->bytes) + body->size, count)
            - (unsigned char *)PyBytes_AS_STRING(body->bytes);
    }
    for (at = 0; done > 0 && at < (is_same ? count : 2 * count); at++) {
        done = next_element(elements) ? add_text(body, elements) : 0;
        if (done > 0 && is_alike && at % 2 == 0) {
            PyObject *field = PyList_GET_ITEM(fields, at / 2);
            is_alike = PyBytes_GET_SIZE(field) == elements->size
                && memcmp(PyBytes_AS_STRING(field), elements->text, elements->size) == 0;
        }
    }
    if (done <= 0)
        return done;
    return !is_alike && next_number(elements, &length) && length == ENTRY_HEAD + (is_same ? count : 2 * count + 1);
}

/* Convert the entries after the head of a node: 1, or 0 if Python must read the node, or -1 with an exception. */
static int
add_entries(Records *data, Elements *elements, PyObject *fields, StreamId master, StreamId *last, long long counts[2])
{
    StreamId before = {0, 0};
    int is_first = 1;
    while (elements->at < elements->last) {
        const Py_ssize_t start = data->size;
        long long flags, ms, seq;
        unsigned char *at, head[MAX_ENTRY_HEAD], *head_end;
        StreamId id;
        int done;
        if (!next_number(elements, &flags) || flags < 0 || flags > (SAME_FIELDS | DELETED) || !next_number(elements, &ms)
            || !next_number(elements, &seq))
            return 0;
        id.ms = master.ms + (unsigned long long)ms;
        id.seq = master.seq + (unsigned long long)seq;
        if (id.ms < master.ms || (id.ms == master.ms && id.seq < master.seq)
            || (!is_first && (id.ms < before.ms || (id.ms == before.ms && id.seq <= before.seq))))
            return 0;
        if (make_room(data, MAX_ENTRY_HEAD) < 0)
            return -1;
        data->size += MAX_ENTRY_HEAD;
        done = add_body(data, elements, fields, (flags & SAME_FIELDS) != 0);
        if (done <= 0)
            return done;
        head[0] = (unsigned char)flags;
        head_end = put_varint(head + 1, id.ms - master.ms);
        head_end = put_varint(head_end, id.ms == master.ms ? id.seq - master.seq : id.seq);
        head_end = put_varint(head_end, data->size - start - MAX_ENTRY_HEAD);
        at = (unsigned char *)PyBytes_AS_STRING(data->bytes) + start;
        memmove(at + (head_end - head), at + MAX_ENTRY_HEAD, data->size - start - MAX_ENTRY_HEAD);
        memcpy(at, head, head_end - head);
        data->size -= MAX_ENTRY_HEAD - (head_end - head);
        counts[flags & DELETED]--;
        before = id;
        is_first = 0;
    }
    *last = before;
    return !is_first && counts[0] == 0 && counts[1] == 0;
}

static PyObject *
decoded_node(PyObject *listpack, StreamId master)
{
    Records data = {NULL, 0};
    Elements elements;
    StreamId last = {0, 0};
    long long counts[2], left[2], count, zero;
    PyObject *fields = NULL, *found = NULL;
    int done;
    if (!begin_elements(&elements, listpack) || !next_number(&elements, &counts[0]) || !next_number(&elements, &counts[1])
        || !next_number(&elements, &count) || counts[0] <= 0 || counts[1] < 0 || counts[0] + counts[1] > NODE_ENTRIES_LIMIT
        || count < 0 || count > NODE_FIELDS_LIMIT)
        Py_RETURN_NONE;
    fields = PyList_New(0);
    for (; fields != NULL && count > 0; count--) {
        long long number;
        PyObject *field;
        if (!next_element(&elements) || (!elements.was_number && is_number(elements.text, elements.size, &number))) {
            Py_DECREF(fields);
            Py_RETURN_NONE;
        }
        field = PyBytes_FromStringAndSize(elements.text, elements.size);
        if (field == NULL || PyList_Append(fields, field) < 0)
            Py_CLEAR(fields);
        Py_XDECREF(field);
    }
    if (fields == NULL || begin_records(&data, PyBytes_GET_SIZE(listpack) + 64) < 0) {
        Py_XDECREF(fields);
        return NULL;
    }
    memcpy(left, counts, sizeof(left));
    done = next_number(&elements, &zero) && zero == 0 ? add_entries(&data, &elements, fields, master, &last, left) : 0;
    if (done > 0) {
        PyObject *entries = PyByteArray_FromStringAndSize(PyBytes_AS_STRING(data.bytes), data.size);
        if (entries != NULL)
            found = Py_BuildValue("ONLLKK", fields, entries, counts[0], counts[1], last.ms, last.seq);
    }
    else if (done == 0)
        found = Py_NewRef(Py_None);
    Py_DECREF(fields);
    Py_XDECREF(data.bytes);
    return found;
}

/* decode_node(listpack, master_ms, master_seq) -> (fields, data, living, deleted, last_ms, last_seq) | None */
static PyObject *
decode_node(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    StreamId master;
    if (nargs != 3 || !PyBytes_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "decode_node(listpack, master_ms, master_seq)");
        return NULL;
    }
    master.ms = PyLong_AsUnsignedLongLong(args[1]);
    master.seq = PyLong_AsUnsignedLongLong(args[2]);
    return PyErr_Occurred() ? NULL : decoded_node(args[0], master);
}

/* check_short_stream(flat) -> flat | None */
static PyObject *
check_short_stream(PyObject *module, PyObject *flat)
{
    uint64_t counters[STREAM_COUNTERS];
    unsigned long long living;
    StreamId master = {0, 0}, last;
    PyObject *node;
    Input input;
    Text text;
    if (!PyBytes_CheckExact(flat))
        return PyErr_Format(PyExc_TypeError, "a flat form is bytes");
    text = short_stream_node((Text){PyBytes_AS_STRING(flat), (size_t)PyBytes_GET_SIZE(flat)});
    input = (Input){(const unsigned char *)text.text + text.size, (unsigned char *)PyBytes_AS_STRING(flat) + PyBytes_GET_SIZE(flat)};
    if (text.size == 0 || !short_stream_counters(&input, counters) || input.at != input.end || counters[STREAM_ADDED] >> 63)
        Py_RETURN_NONE;
    for (int at = 1; at <= 8; at++) {
        master.ms = master.ms << 8 | (unsigned char)PyBytes_AS_STRING(flat)[at];
        master.seq = master.seq << 8 | (unsigned char)PyBytes_AS_STRING(flat)[8 + at];
    }
    if ((node = PyBytes_FromStringAndSize(text.text, (Py_ssize_t)text.size)) != NULL)
        Py_SETREF(node, decoded_node(node, master));
    if (node == NULL || node == Py_None)
        return node;
    living = PyLong_AsUnsignedLongLong(PyTuple_GET_ITEM(node, 2));
    last = (StreamId){PyLong_AsUnsignedLongLong(PyTuple_GET_ITEM(node, 4)), PyLong_AsUnsignedLongLong(PyTuple_GET_ITEM(node, 5))};
    Py_DECREF(node);
    if (living != counters[STREAM_LENGTH] || last.ms > counters[STREAM_LAST_MS]
        || (last.ms == counters[STREAM_LAST_MS] && last.seq > counters[STREAM_LAST_SEQ]))
        Py_RETURN_NONE;
    return Py_NewRef(flat);
}

#endif

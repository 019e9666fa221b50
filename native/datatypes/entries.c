/* Entries of streams in C: encodes them for a block, as append_entry_in_python does, and decodes them, as objects or for
 * a reply.  miniredis/datatypes/streams/stream_entries.py documents the format, and is used if this file was not
 * compiled.  The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stdint.h>
#include <string.h>

#include "../common/digits.h"
#include "../common/stream_ids.h"

#define DELETED 1
#define SAME_FIELDS 2

static int
varint_size(unsigned long long number)
{
    int size = 1;
    while (number >= 128) {
        number >>= 7;
        size++;
    }
    return size;
}

static char *
put_varint(char *at, unsigned long long number)
{
    while (number >= 128) {
        *at++ = (char)((number & 127) | 128);
        number >>= 7;
    }
    *at++ = (char)number;
    return at;
}

static Py_ssize_t
integer_size(long long number)
{
    if (number >= 0 && number <= 127)
        return 2;
    if (number >= -4096 && number <= 4095)
        return 3;
    if (number >= -32768 && number <= 32767)
        return 4;
    if (number >= -8388608 && number <= 8388607)
        return 5;
    if (number >= -2147483648LL && number <= 2147483647LL)
        return 6;
    return 10;
}

/* Whether the text is a 64-bit integer in canonical decimal form. */
static int
is_integer(const char *data, Py_ssize_t length, long long *number)
{
    int is_negative = data[0] == '-';
    unsigned long long value = 0;
    Py_ssize_t at = is_negative;
    if (length > 20 || at == length || data[at] < '0' || data[at] > '9' || (data[at] == '0' && length > 1))
        return 0;
    if (length - at > 19)
        return 0; /* a signed 64-bit number cannot be longer */
    for (; at < length; at++) {
        if (data[at] < '0' || data[at] > '9')
            return 0;
        value = value * 10 + (unsigned long long)(data[at] - '0'); /* 19 digits cannot overflow */
    }
    if (value > 9223372036854775807ULL + is_negative)
        return 0;
    *number = is_negative ? (long long)(0 - value) : (long long)value;
    return 1;
}

/* The size of an element in a listpack, with its length at the end. */
static Py_ssize_t
element_size(PyObject *element)
{
    Py_ssize_t length = PyBytes_GET_SIZE(element), size;
    long long number;
    if (length == 0)
        return 2;
    if (is_integer(PyBytes_AS_STRING(element), length, &number))
        return integer_size(number);
    if (length < 64)
        return length + 2;
    size = length < 4096 ? length + 2 : length + 5;
    if (size <= 127)
        return size + 1;
    if (size < 16384)
        return size + 2;
    if (size < 2097152)
        return size + 3;
    return size < 268435456 ? size + 4 : size + 5;
}

static int
has_fields(PyObject *items, PyObject *fields)
{
    Py_ssize_t count = PyList_GET_SIZE(fields), at;
    if (PyList_GET_SIZE(items) != 2 * count)
        return 0;
    for (at = 0; at < count; at++) {
        PyObject *field = PyList_GET_ITEM(fields, at), *item = PyList_GET_ITEM(items, 2 * at);
        Py_ssize_t length = PyBytes_GET_SIZE(field);
        if (field != item && (PyBytes_GET_SIZE(item) != length ||
                              memcmp(PyBytes_AS_STRING(field), PyBytes_AS_STRING(item), (size_t)length) != 0))
            return 0;
    }
    return 1;
}

static int
are_bytes(PyObject *list)
{
    Py_ssize_t at;
    if (!PyList_CheckExact(list))
        return 0;
    for (at = 0; at < PyList_GET_SIZE(list); at++)
        if (!PyBytes_CheckExact(PyList_GET_ITEM(list, at)))
            return 0;
    return 1;
}

/* append_entry(data, master_id, entry_id, fields, items) */
static PyObject *
append_entry(PyObject *module, PyObject *const *args, Py_ssize_t count)
{
    PyObject *data, *fields, *items;
    uint64_t ms, seq, master_ms, master_seq;
    Py_ssize_t at, length, before, body = 0, size, words, step;
    int same;
    char *to;
    if (count != 5 || !PyByteArray_CheckExact(args[0]) || !are_bytes(args[3]) || !are_bytes(args[4])) {
        PyErr_SetString(PyExc_TypeError, "append_entry takes a bytearray, two IDs and two lists of bytes");
        return NULL;
    }
    data = args[0];
    fields = args[3];
    items = args[4];
    if (!read_id(args[1], &master_ms, &master_seq) || !read_id(args[2], &ms, &seq))
        return NULL;
    /* In a listpack the sequence number is also relative, and wraps around. */
    size = 2 + integer_size((long long)(ms - master_ms)) + integer_size((long long)(seq - master_seq));
    ms -= master_ms;
    if (ms == 0)
        seq -= master_seq;
    words = PyList_GET_SIZE(items);
    same = has_fields(items, fields);
    step = same ? 2 : 1;
    for (at = same; at < words; at += step) {
        PyObject *item = PyList_GET_ITEM(items, at);
        length = PyBytes_GET_SIZE(item);
        body += varint_size((unsigned long long)length) + length;
        size += element_size(item);
    }
    if (same)
        size += integer_size(words / 2 + 3);
    else {
        body += varint_size((unsigned long long)(words / 2));
        size += integer_size(words / 2) + integer_size(words / 2 * 2 + 4);
    }
    before = PyByteArray_GET_SIZE(data);
    length = 1 + varint_size(ms) + varint_size(seq) + varint_size((unsigned long long)body) + body;
    if (PyByteArray_Resize(data, before + length) < 0)
        return NULL;
    to = PyByteArray_AS_STRING(data) + before;
    *to++ = same ? SAME_FIELDS : 0;
    to = put_varint(to, ms);
    to = put_varint(to, seq);
    to = put_varint(to, (unsigned long long)body);
    if (!same)
        to = put_varint(to, (unsigned long long)(words / 2));
    for (at = same; at < words; at += step) {
        PyObject *item = PyList_GET_ITEM(items, at);
        length = PyBytes_GET_SIZE(item);
        to = put_varint(to, (unsigned long long)length);
        memcpy(to, PyBytes_AS_STRING(item), (size_t)length);
        to += length;
    }
    return PyLong_FromSsize_t(size);
}

/* -- encoding entries for a reply */

typedef struct {
    uint64_t ms, seq;
} Id;

typedef struct {
    Id id;
    const char *body, *end;
    int flags;
} Entry;

static int
is_before(Id one, Id other)
{
    return one.ms < other.ms || (one.ms == other.ms && one.seq < other.seq);
}

/* Decode the number at `*at` and move `*at` after it; 0 if it exceeds `end`. */
static inline int
get_varint(const char **at, const char *end, uint64_t *number)
{
    int shift = 0;
    if (*at < end && (unsigned char)**at < 128) {
        *number = (unsigned char)*(*at)++;
        return 1;
    }
    *number = 0;
    while (*at < end && shift < 64) {
        const unsigned char byte = (unsigned char)*(*at)++;
        *number |= (uint64_t)(byte & 127) << shift;
        if (byte < 128)
            return 1;
        shift += 7;
    }
    return 0;
}

/* Decode the entry at `*at` and move `*at` after it; 0 if the block ends within the entry. */
static inline int
read_entry(const char **at, const char *end, Id master, Entry *entry)
{
    uint64_t ms, seq, length;
    entry->flags = *(*at)++;
    if (!get_varint(at, end, &ms) || !get_varint(at, end, &seq) || !get_varint(at, end, &length)
        || length > (uint64_t)(end - *at))
        return 0;
    entry->id.ms = master.ms + ms;
    entry->id.seq = ms ? seq : master.seq + seq;
    entry->body = *at;
    entry->end = *at += length;
    return 1;
}

typedef struct {
    char *data;
    size_t size, room;
} Text;

/* Return a pointer to `count` writable bytes; NULL if there is no memory. */
static char *
make_room(Text *text, size_t count)
{
    if (text->room - text->size < count) {
        size_t room = 2 * text->room + count;
        char *data = PyMem_Realloc(text->data, room);
        if (data == NULL)
            return NULL;
        text->data = data;
        text->room = room;
    }
    return text->data + text->size;
}

static int
put_bulk(Text *text, const char *data, size_t length)
{
    char *to = make_room(text, length + 26);
    if (to == NULL)
        return 0;
    to = put_header(to, '$', length);
    memcpy(to, data, length);
    to += length;
    *to++ = '\r';
    *to++ = '\n';
    text->size = (size_t)(to - text->data);
    return 1;
}

/* Encode an entry as an array of its ID and an array of fields and values; 0 without memory, -1 if it is incomplete. */
static int
put_entry(Text *text, const Entry *entry, PyObject *fields)
{
    char id[48], *to;
    const char *at = entry->body;
    const int same = entry->flags & SAME_FIELDS;
    uint64_t count = (uint64_t)PyList_GET_SIZE(fields), index, length;
    if (!same && !get_varint(&at, entry->end, &count))
        return -1;
    to = put_digits(id, entry->id.ms);
    *to++ = '-';
    to = put_digits(to, entry->id.seq);
    if (make_room(text, 4) == NULL)
        return 0;
    memcpy(text->data + text->size, "*2\r\n", 4);
    text->size += 4;
    if (!put_bulk(text, id, (size_t)(to - id)) || (to = make_room(text, 24)) == NULL)
        return 0;
    text->size = (size_t)(put_header(to, '*', 2 * count) - text->data);
    for (index = 0; index < (same ? count : 2 * count); index++) {
        if (same) {
            PyObject *field = PyList_GET_ITEM(fields, (Py_ssize_t)index);
            if (!put_bulk(text, PyBytes_AS_STRING(field), (size_t)PyBytes_GET_SIZE(field)))
                return 0;
        }
        if (!get_varint(&at, entry->end, &length) || length > (uint64_t)(entry->end - at))
            return -1;
        if (!put_bulk(text, at, (size_t)length))
            return 0;
        at += length;
    }
    return 1;
}

/* encode_entries(data, skipped, master, fields, start, end, limit, backwards); IDs are pairs of numbers */
static PyObject *
encode_entries(PyObject *module, PyObject *args)
{
    PyObject *data, *fields, *encoded = NULL;
    Py_ssize_t skipped, limit, found = 0, index;
    unsigned long long master_ms, master_seq, start_ms, start_seq, end_ms, end_seq;
    int backwards, put = 1;
    const char *at, *end;
    Id master, first, last;
    Entry entry, *chosen = NULL;
    Text text = {NULL, 0, 0};
    if (!PyArg_ParseTuple(args, "O!n(KK)O!(KK)(KK)np", &PyByteArray_Type, &data, &skipped, &master_ms, &master_seq,
                          &PyList_Type, &fields, &start_ms, &start_seq, &end_ms, &end_seq, &limit, &backwards))
        return NULL;
    if (!are_bytes(fields) || skipped < 0 || skipped > PyByteArray_GET_SIZE(data)) {
        PyErr_SetString(PyExc_ValueError, "fields must be bytes, and `skipped` at most the length of the data");
        return NULL;
    }
    master.ms = master_ms, master.seq = master_seq;
    first.ms = start_ms, first.seq = start_seq;
    last.ms = end_ms, last.seq = end_seq;
    at = PyByteArray_AS_STRING(data) + skipped;
    end = PyByteArray_AS_STRING(data) + PyByteArray_GET_SIZE(data);
    if (backwards) /* an entry has at least four bytes */
        chosen = PyMem_Malloc(sizeof(Entry) * (size_t)((end - at) / 4 + 1));
    if ((backwards && chosen == NULL) || make_room(&text, (size_t)(end - at) * 2 + 64) == NULL)
        put = 0;
    while (put > 0 && at < end && (backwards || found < limit)) {
        if (!read_entry(&at, end, master, &entry))
            put = -1;
        else if (is_before(last, entry.id))
            break;
        else if (!is_before(entry.id, first) && !(entry.flags & DELETED)) {
            if (backwards)
                chosen[found] = entry;
            else
                put = put_entry(&text, &entry, fields);
            found++;
        }
    }
    if (backwards && put > 0) {
        for (index = found - 1; index >= 0 && found - index <= limit && put > 0; index--)
            put = put_entry(&text, &chosen[index], fields);
        if (found > limit)
            found = limit;
    }
    if (put > 0)
        encoded = Py_BuildValue("(y#n)", text.data, (Py_ssize_t)text.size, found);
    else if (put == 0)
        PyErr_NoMemory();
    else
        PyErr_SetString(PyExc_IndexError, "an entry goes beyond its block");
    PyMem_Free(chosen);
    PyMem_Free(text.data);
    return encoded;
}

/* -- decoding entries as objects */

/* The fields and values of an entry, alternating; NULL with an exception. */
static PyObject *
items_of(const Entry *entry, PyObject *fields)
{
    const char *at = entry->body;
    const int same = entry->flags & SAME_FIELDS;
    uint64_t count = (uint64_t)PyList_GET_SIZE(fields), index, length;
    PyObject *items = NULL;
    if (!same && (!get_varint(&at, entry->end, &count) || count > (uint64_t)(entry->end - at)))
        goto torn;
    items = PyList_New((Py_ssize_t)(2 * count));
    for (index = 0; items != NULL && index < 2 * count; index++) {
        PyObject *item;
        if (same && index % 2 == 0)
            item = Py_NewRef(PyList_GET_ITEM(fields, (Py_ssize_t)(index / 2)));
        else if (!get_varint(&at, entry->end, &length) || length > (uint64_t)(entry->end - at))
            goto torn;
        else {
            item = PyBytes_FromStringAndSize(at, (Py_ssize_t)length);
            at += length;
        }
        if (item == NULL)
            Py_CLEAR(items);
        else
            PyList_SET_ITEM(items, (Py_ssize_t)index, item);
    }
    return items;
torn:
    Py_XDECREF(items);
    PyErr_SetString(PyExc_IndexError, "an entry goes beyond its block");
    return NULL;
}

/* Append a new reference, which is NULL after an exception; 0 with an exception. */
static int
append_new(PyObject *list, PyObject *item)
{
    const int is_added = item != NULL && PyList_Append(list, item) == 0;
    Py_XDECREF(item);
    return is_added;
}

/* decode_entries(data, skipped, master_id, fields, start, end, limit) -> list of IDs, each followed by its items */
static PyObject *
decode_entries(PyObject *module, PyObject *const *args, Py_ssize_t count)
{
    Py_ssize_t skipped, limit;
    const char *at, *end;
    Id master, first, last;
    Entry entry;
    Py_buffer view;
    PyObject *found;
    if (count != 7 || !are_bytes(args[3])) {
        PyErr_SetString(PyExc_TypeError, "decode_entries(data, skipped, master_id, fields, start, end, limit)");
        return NULL;
    }
    skipped = PyLong_AsSsize_t(args[1]);
    limit = PyLong_AsSsize_t(args[6]);
    if (PyErr_Occurred() || !read_id(args[2], &master.ms, &master.seq) || !read_id(args[4], &first.ms, &first.seq)
        || !read_id(args[5], &last.ms, &last.seq) || PyObject_GetBuffer(args[0], &view, PyBUF_SIMPLE) < 0)
        return NULL;
    end = (const char *)view.buf + view.len;
    at = skipped >= 0 && skipped < view.len ? (const char *)view.buf + skipped : end;
    for (found = PyList_New(0); found != NULL && at < end && limit > 0;) {
        if (!read_entry(&at, end, master, &entry)) {
            PyErr_SetString(PyExc_IndexError, "an entry goes beyond its block");
            Py_CLEAR(found);
        }
        else if (is_before(entry.id, first) || entry.flags & DELETED)
            continue;
        else if (is_before(last, entry.id))
            break;
        else if (append_new(found, new_id(entry.id.ms, entry.id.seq)) && append_new(found, items_of(&entry, args[3])))
            limit--;
        else
            Py_CLEAR(found);
    }
    PyBuffer_Release(&view);
    return found;
}

/* -- IDs as text */

/* Parse 1 to 19 digits, which cannot overflow; return the position after them, or NULL. */
static const char *
read_half(const char *at, const char *end, uint64_t *half)
{
    const char *const start = at;
    for (*half = 0; at < end && at - start < 19 && *at >= '0' && *at <= '9'; at++)
        *half = *half * 10 + (uint64_t)(*at - '0');
    return at == start ? NULL : at;
}

/* parse_plain_id(text: bytes) -> int */
static PyObject *
parse_plain_id(PyObject *module, PyObject *text)
{
    const char *at, *end;
    uint64_t ms, seq;
    if (!PyBytes_Check(text)) {
        PyErr_SetString(PyExc_TypeError, "parse_plain_id(text: bytes)");
        return NULL;
    }
    end = PyBytes_AS_STRING(text) + PyBytes_GET_SIZE(text);
    at = read_half(PyBytes_AS_STRING(text), end, &ms);
    if (at == NULL || at == end || *at != '-' || read_half(at + 1, end, &seq) != end)
        return PyLong_FromLong(-1);
    return new_id(ms, seq);
}

/* format_id(entry_id: int) -> bytes */
static PyObject *
format_id(PyObject *module, PyObject *number)
{
    uint64_t ms, seq;
    char text[48], *to;
    if (!read_id(number, &ms, &seq))
        return NULL;
    to = put_digits(text, ms);
    *to++ = '-';
    to = put_digits(to, seq);
    return PyBytes_FromStringAndSize(text, to - text);
}

static PyMethodDef methods[] = {
    {"format_id", format_id, METH_O, NULL},
    {"parse_plain_id", parse_plain_id, METH_O, NULL},
    {"decode_entries", (PyCFunction)(void (*)(void))decode_entries, METH_FASTCALL, NULL},
    {"encode_entries", encode_entries, METH_VARARGS, NULL},
    {"append_entry", (PyCFunction)(void (*)(void))append_entry, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_entries", "Entries of streams in C; see miniredis/datatypes/streams/stream_entries.py.",
    -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__entries(void)
{
    return PyModule_Create(&module);
}

/* Encodes keys and strings as records of an RDB file without changing reference counts: otherwise a forked child would
 * copy the memory of the server page by page.  miniredis/formats/rdb_file.py writes the same records.
 */

#ifndef MINIREDIS_RDB_RECORDS_H
#define MINIREDIS_RDB_RECORDS_H

#include "rdb_collections.h"

#define RDB_IDLE 248
#define RDB_FREQUENCY 249
#define RDB_EXPIRY_MS 252
#define RDB_TYPE_STRING 0
#define LFU_START 5 /* as in miniredis/keyspace/usage.py */

/* Access records of keys, in the format of miniredis/keyspace/usage.py. */
typedef struct {
    PyObject *directory; /* of the table key -> time in ms, or minute * 256 + counter */
    long shift;
    int counts;
    long long now_ms, since_ms, decay_minutes;
} Access;

/* The number that a table contains for a key, or -1. */
static long long
number_of(PyObject *directory, long shift, Key key)
{
    const Py_hash_t hash = hash_of(key);
    const unsigned long long place = ((unsigned long long)hash & POSITION_MASK) >> shift;
    Bucket *bucket;
    Py_ssize_t at;
    if (place >= (unsigned long long)PyList_GET_SIZE(directory))
        return -1;
    bucket = (Bucket *)PyList_GET_ITEM(directory, place);
    at = IS_BUCKET(bucket) ? find(bucket, text_of(key), TAG_OF(hash)) : -1;
    return at < 0 || is_joined(bucket->pairs[at]) ? -1 : PyLong_AsLongLong(held_object(bucket->pairs[at]));
}

static unsigned char *
put_access(unsigned char *at, const Access *access, Key key)
{
    const long long found = number_of(access->directory, access->shift, key), now_ms = access->now_ms;
    long long counter = found < 0 ? LFU_START : found % 256, idle_ms = now_ms - (found < 0 ? access->since_ms : found);
    if (!access->counts) {
        *at++ = RDB_IDLE;
        return put_length(at, idle_ms < 0 ? 0 : idle_ms / 1000);
    }
    if (found >= 0 && access->decay_minutes > 0)
        counter -= (now_ms / 60000 - found / 256) / access->decay_minutes;
    *at++ = RDB_FREQUENCY;
    *at++ = (unsigned char)(counter < 0 ? 0 : counter);
    return at;
}

/* Write what precedes the value of a key. */
static int
write_key(Writer *writer, Key name, int type, long long expiry_ms, const Access *access)
{
    const Text key = text_of(name);
    Records *out = &writer->out;
    unsigned char *start, *at;
    if (make_room(out, key.size + 2 * RDB_MOST_HEAD) < 0)
        return -1;
    start = (unsigned char *)PyBytes_AS_STRING(out->bytes);
    at = start + out->size;
    if (expiry_ms >= 0) {
        *at++ = RDB_EXPIRY_MS;
        at = put_number(at, (unsigned long long)expiry_ms, 8);
    }
    if (access != NULL)
        at = put_access(at, access, name);
    *at++ = (unsigned char)type;
    out->size = put_string(at, key.text, key.size, writer->compress) - start;
    return 0;
}

/* Write a whole key: 1, or 0 if Python must write it, or -1 with an exception. */
static int
write_record(Writer *writer, Pair pair, long long expiry_ms, const Access *access, Py_ssize_t most)
{
    const Py_ssize_t before = writer->out.size;
    PyObject *value = held_object(pair);
    Py_ssize_t ended;
    int kind, type;
    if (has_bytes(pair) || PyByteArray_CheckExact(value)) {
        const Text text = has_bytes(pair) ? value_text(pair) : (Text){PyByteArray_AS_STRING(value), Py_SIZE(value)};
        if (write_key(writer, pair.key, RDB_TYPE_STRING, expiry_ms, access) < 0)
            return -1;
        if (write_text(writer, text.text, text.size) == 0)
            return 1;
        writer->out.size = before;
        return PyErr_Occurred() ? -1 : 0;
    }
    kind = kind_of(value);
    type = type_of(writer, value, kind);
    if (type < 0)
        return PyErr_Occurred() ? -1 : 0;
    if (write_key(writer, pair.key, type, expiry_ms, access) < 0)
        return -1;
    ended = write_value(writer, value, kind, 0, writer->out.size + most);
    if (ended == ENDED)
        return 1;
    if (ended == FAILED && PyErr_Occurred())
        return -1;
    writer->out.size = before; /* too large: Python requests it in parts */
    return 0;
}

/* bucket_records(directory, place, expires, shift, compress, most, others, stream_type, access[, limit])
 * -> (bytes, next place, keys) */
static PyObject *
bucket_records(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t place, places, most, at, keys = 0;
    long shift;
    int some_expire;
    Writer writer = {.out = {NULL, 0}, .pack = {NULL, 0}};
    Access access;
    const Access *used;
    if (nargs < 9 || nargs > 10 || !PyList_CheckExact(args[0]) || !PyList_CheckExact(args[2]) || !PyList_CheckExact(args[6])) {
        PyErr_SetString(
            PyExc_TypeError, "bucket_records(directory, place, expires, shift, compress, most, others, stream_type, access)");
        return NULL;
    }
    place = PyLong_AsSsize_t(args[1]);
    shift = PyLong_AsLong(args[3]);
    writer.compress = PyObject_IsTrue(args[4]);
    most = PyLong_AsSsize_t(args[5]);
    writer.stream_type = (int)PyLong_AsLong(args[7]);
    writer.room = nargs > 9 ? PyLong_AsSsize_t(args[9]) : 0;
    writer.has_limit = writer.room > 0;
    if (PyErr_Occurred())
        return NULL;
    if (args[8] != Py_None
        && !PyArg_ParseTuple(args[8], "O!lpLLL", &PyList_Type, &access.directory, &access.shift, &access.counts, &access.now_ms,
                             &access.since_ms, &access.decay_minutes))
        return NULL;
    places = PyList_GET_SIZE(args[0]);
    if (place < 0 || place >= places || shift < 0 || shift > 48 || most < 0) {
        PyErr_SetString(PyExc_ValueError, "there is no such place, or `shift` or `most` is out of range");
        return NULL;
    }
    some_expire = PyList_GET_SIZE(args[2]) > 1
        || (PyList_GET_SIZE(args[2]) == 1 && IS_BUCKET(PyList_GET_ITEM(args[2], 0))
            && ((Bucket *)PyList_GET_ITEM(args[2], 0))->count > 0);
    if (begin_records(&writer.out, most + most / 4 + 1024) < 0)
        return NULL;
    used = args[8] == Py_None ? NULL : &access;
    while (place < places && writer.out.size < most && PyList_GET_SIZE(args[6]) < TAGS) {
        Bucket *bucket = (Bucket *)PyList_GET_ITEM(args[0], place); /* borrowed, like all objects that are read here */
        if (!IS_BUCKET(bucket)) {
            PyErr_SetString(PyExc_TypeError, "a directory must be a list of buckets");
            goto failed;
        }
        for (at = 0; at < bucket->count; at++) {
            const Pair pair = bucket->pairs[at];
            const long long expiry_ms = some_expire ? number_of(args[2], shift, pair.key) : -1;
            const int written = expiry_ms == -1 && PyErr_Occurred() ? -1 : write_record(&writer, pair, expiry_ms, used, most);
            PyObject *item;
            if (written < 0)
                goto failed;
            keys += written;
            if (written)
                continue;
            item = pair_object(pair);
            if (item == NULL || PyList_Append(args[6], item) < 0) {
                Py_XDECREF(item);
                goto failed;
            }
            Py_DECREF(item);
        }
        while (++place < places && PyList_GET_ITEM(args[0], place) == (PyObject *)bucket)
            ;
    }
    Py_XDECREF(writer.pack.bytes);
    return Py_BuildValue("Nnn", end_records(&writer.out), place, keys);
failed:
    Py_XDECREF(writer.pack.bytes);
    Py_XDECREF(writer.out.bytes);
    return NULL;
}

/* value_records(value, part, compress, most) -> (bytes, next part) | None */
static PyObject *
value_records(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Writer writer = {.out = {NULL, 0}, .pack = {NULL, 0}};
    Py_ssize_t part, most, next;
    int kind;
    if (nargs != 4) {
        PyErr_SetString(PyExc_TypeError, "value_records(value, part, compress, most)");
        return NULL;
    }
    part = PyLong_AsSsize_t(args[1]);
    writer.compress = PyObject_IsTrue(args[2]);
    most = PyLong_AsSsize_t(args[3]);
    if (PyErr_Occurred())
        return NULL;
    kind = kind_of(args[0]);
    if (part < 0 || most < 0 || (part == 0 && type_of(&writer, args[0], kind) < 0)) {
        if (PyErr_Occurred())
            return NULL;
        Py_RETURN_NONE;
    }
    if (begin_records(&writer.out, most + most / 4 + 1024) < 0)
        return NULL;
    next = write_value(&writer, args[0], kind, part, most);
    Py_XDECREF(writer.pack.bytes);
    if (next == UNKNOWN) {
        Py_DECREF(writer.out.bytes);
        Py_RETURN_NONE;
    }
    if (next == FAILED) {
        Py_XDECREF(writer.out.bytes);
        return NULL;
    }
    return Py_BuildValue("Nn", end_records(&writer.out), next);
}

/* bucket_collections(directory, place, most) -> (values, next place) */
static PyObject *
bucket_collections(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t place, most, at;
    PyObject *found;
    if (nargs != 3 || !PyList_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "bucket_collections(directory, place, most)");
        return NULL;
    }
    place = PyLong_AsSsize_t(args[1]);
    most = PyLong_AsSsize_t(args[2]);
    if (PyErr_Occurred())
        return NULL;
    if (place < 0) {
        PyErr_SetString(PyExc_ValueError, "there is no such place");
        return NULL;
    }
    found = PyList_New(0);
    if (found == NULL)
        return NULL;
    for (; place < PyList_GET_SIZE(args[0]) && PyList_GET_SIZE(found) < most; place++) {
        Bucket *bucket = (Bucket *)PyList_GET_ITEM(args[0], place);
        if (!IS_BUCKET(bucket) || (place > 0 && PyList_GET_ITEM(args[0], place - 1) == (PyObject *)bucket))
            continue;
        for (at = 0; at < bucket->count; at++) {
            PyObject *value = held_object(bucket->pairs[at]);
            if (value != NULL && !is_usual(value) && PyList_Append(found, value) < 0) {
                Py_DECREF(found);
                return NULL;
            }
        }
    }
    return Py_BuildValue("Nn", found, place);
}

#endif

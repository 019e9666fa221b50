/* Copies records to and from RDB files, whose format miniredis/formats/rdb_file.py describes.
 *
 * Only strings and standard flat forms are handled here: their bytes are those of the file.  What a type's bytes mean is
 * known to its codec alone, which checks them (`FlatLoader`) and gets every other value.  Writing touches no object of
 * these records, so a forked child keeps sharing their memory with the server.
 */

#ifndef MINIREDIS_RECORD_FILES_H
#define MINIREDIS_RECORD_FILES_H

#include "../formats/listpack_reading.h"
#include "../formats/rdb_reading.h"
#include "../formats/short_streams.h"
#include "record_table.h"

enum {
    RDB_STRING = 0, RDB_SET = 2, RDB_HASH = 4, RDB_MODULE = 7, RDB_INTSET = 11, RDB_HASH_LISTPACK = 16,
    RDB_ZSET_LISTPACK = 17, RDB_QUICKLIST = 18, RDB_SET_LISTPACK = 20, RDB_STREAM = STREAM_FORM, RDB_STREAM_3 = 21,
    RDB_HASH_EXPIRY = 24, RDB_IDLE = 248, RDB_FREQUENCY = 249, RDB_EXPIRY_MS = 252,
};

#define FORM_CONVERTED 64
#define SET_LISTPACK_VERSION 11
#define STREAM_3_VERSION 11
#define QUICKLIST_PACKED 2
#define MOST_ENTRIES 128 /* of a plain set or hash that may have a flat form: CONVERTED_ENTRY_LIMIT of item_packs.py */
#define KEYS_AHEAD 16    /* whose slots are prefetched together */
#define LFU_START 5      /* as in miniredis/keyspace/usage.py */

/* The meaning of stamps: `StampRules` of records.py. */
typedef struct {
    int is_used, counts;
    long long now_ms, since_ms, decay_minutes;
} StampRules;

static int
parse_stamp_rules(PyObject *tuple, StampRules *rules)
{
    *rules = (StampRules){.is_used = tuple != Py_None};
    if (!rules->is_used || PyArg_Parse(tuple, "(pLLL)", &rules->counts, &rules->now_ms, &rules->since_ms, &rules->decay_minutes))
        return 0;
    return -1;
}

/* -- writing */

static unsigned char *
put_stamp(unsigned char *at, const StampRules *rules, int64_t stamp)
{
    const long long idle_ms = rules->now_ms - (stamp < 0 ? rules->since_ms : stamp);
    long long counter = stamp < 0 ? LFU_START : stamp % 256;
    if (!rules->counts) {
        *at++ = RDB_IDLE;
        return put_length(at, idle_ms < 0 ? 0 : idle_ms / 1000);
    }
    if (stamp >= 0 && rules->decay_minutes > 0 && rules->now_ms / 60000 > stamp / 256)
        counter -= (rules->now_ms / 60000 - stamp / 256) / rules->decay_minutes;
    *at++ = RDB_FREQUENCY;
    *at++ = (unsigned char)(counter < 0 ? 0 : counter);
    return at;
}

/* The type code with which a record is written, or -1 if it is left to Python. */
static int
type_code_of(const Record *record, int version)
{
    int form;
    if (record->kind != KIND_FLAT)
        return record->kind == KIND_BYTES ? RDB_STRING : -1;
    form = (unsigned char)*record_value_at(record);
    if (form == FORM_CONVERTED + RDB_HASH_LISTPACK)
        return RDB_HASH;
    if (form == FORM_CONVERTED + RDB_SET_LISTPACK || (form == RDB_SET_LISTPACK && version < SET_LISTPACK_VERSION))
        return RDB_SET;
    if (form == RDB_STREAM && version >= STREAM_3_VERSION)
        return RDB_STREAM_3; /* the same bytes, without groups */
    return form < FORM_CONVERTED ? form : -1;
}

/* Write the elements of a listpack as strings; each takes at most four times the bytes that it has there. */
static unsigned char *
put_elements(unsigned char *at, Text pack, int width, int compress)
{
    const unsigned char *start = (const unsigned char *)pack.text;
    Elements elements = {.at = start + LISTPACK_HEADER, .last = start + pack.size - 1};
    assert(pack.size > LISTPACK_HEADER);
    at = put_length(at, (unsigned)(start[4] | start[5] << 8) / width);
    while (next_element(&elements))
        at = put_string(at, elements.text, elements.size, compress);
    return at;
}

static int
write_record(Records *out, const Record *record, int code, int compress, const StampRules *rules)
{
    const Text key = record_key(record);
    const int has_form = record->kind == KIND_FLAT;
    const Text value = {record_value_at(record) + has_form, record->value_size - has_form};
    unsigned char *start, *at;
    if (make_room(out, key.size + 4 * value.size + 3 * RDB_MOST_HEAD) < 0)
        return -1;
    start = (unsigned char *)PyBytes_AS_STRING(out->bytes);
    at = start + out->size;
    if (record->has_expiry) {
        *at++ = RDB_EXPIRY_MS;
        at = put_number(at, (unsigned long long)record_expiry(record), 8);
    }
    if (rules->is_used)
        at = put_stamp(at, rules, record_stamp(record));
    *at++ = (unsigned char)code;
    at = put_string(at, key.text, key.size, compress);
    if (code == RDB_QUICKLIST)
        at = put_length(put_length(at, 1), QUICKLIST_PACKED);
    if (code == RDB_SET || code == RDB_HASH)
        at = put_elements(at, value, code == RDB_HASH ? 2 : 1, compress);
    else if (code == RDB_STREAM || code == RDB_STREAM_3)
        at = short_stream_write(at, (Text){value.text - 1, value.size + 1}, compress);
    else
        at = put_string(at, value.text, value.size, compress);
    out->size = at - start;
    return 0;
}

/* -- reading.  These functions return 0 at whatever is cut off, damaged or too long; Python then reads that key. */

/* The ID of a module's type and the only item of its value, if that is a string; else None. */
static PyObject *
read_module_string(Input *input)
{
    enum { LENGTH_OF_64_BITS = 0x81, ITEM_END = 0, ITEM_STRING = 5 };
    char buffer[RECORD_VALUE_LIMIT];
    uint64_t mark, id, kind;
    Text text;
    if (!read_number(input, 1, &mark) || mark != LENGTH_OF_64_BITS || !read_number(input, 8, &id)
        || !read_length(input, &kind) || kind != ITEM_STRING || !read_string(input, &text, buffer, sizeof buffer)
        || !read_length(input, &kind) || kind != ITEM_END)
        Py_RETURN_NONE;
    return Py_BuildValue("Ky#", (unsigned long long)__builtin_bswap64(id), text.text, (Py_ssize_t)text.size);
}

/* The members of a plain set. */
static PyObject *
read_members(Input *input)
{
    char buffer[RECORD_VALUE_LIMIT];
    uint64_t count, at;
    size_t total = 0;
    PyObject *members;
    Text text;
    if (!read_length(input, &count) || count > MOST_ENTRIES)
        Py_RETURN_NONE;
    if ((members = PyList_New((Py_ssize_t)count)) == NULL)
        return NULL;
    for (at = 0; at < count; at++) {
        PyObject *member;
        if (!read_string(input, &text, buffer, sizeof buffer) || (total += text.size) > 2 * RECORD_VALUE_LIMIT) {
            Py_DECREF(members);
            Py_RETURN_NONE;
        }
        if ((member = PyBytes_FromStringAndSize(text.text, text.size)) == NULL) {
            Py_DECREF(members);
            return NULL;
        }
        PyList_SET_ITEM(members, (Py_ssize_t)at, member);
    }
    return members;
}

/* The fields and values of a plain hash as a listpack.  With `earliest_ms` the hash has expiries, at least one: each value
 * is then followed by its time or -1, and the first of the times is stored there. */
static PyObject *
read_fields(Input *input, int64_t *earliest_ms)
{
    unsigned char listpack[RECORD_VALUE_LIMIT + 2 * MAX_ELEMENT_HEAD], *at = listpack + LISTPACK_HEADER;
    char buffer[RECORD_VALUE_LIMIT];
    uint64_t base_ms = 0, count, offset = 0;
    Text text;
    if ((earliest_ms != NULL && (!read_number(input, 8, &base_ms) || base_ms > INT64_MAX / 2)) || !read_length(input, &count)
        || count > MOST_ENTRIES)
        Py_RETURN_NONE;
    for (uint64_t left = count; left > 0; left--) {
        if (earliest_ms != NULL && !read_length(input, &offset))
            Py_RETURN_NONE;
        for (int part = 0; part < 2; part++) {
            if (!read_string(input, &text, buffer, sizeof buffer) || (size_t)(at - listpack) + text.size > RECORD_VALUE_LIMIT)
                Py_RETURN_NONE;
            at = put_element(at, text.text, (Py_ssize_t)text.size);
        }
        if (earliest_ms != NULL) {
            const int64_t at_ms = offset == 0 ? -1 : (int64_t)(base_ms + offset - 1);
            if (at_ms >= 0 && (*earliest_ms < 0 || at_ms < *earliest_ms))
                *earliest_ms = at_ms;
            at = put_element_number(at, at_ms);
        }
    }
    if (earliest_ms != NULL && *earliest_ms < 0)
        Py_RETURN_NONE;
    assert(at < listpack + sizeof listpack);
    *at++ = LISTPACK_END;
    put_number(put_number(listpack, (size_t)(at - listpack), 4), count * (earliest_ms == NULL ? 2 : 3), 2);
    return PyBytes_FromStringAndSize((const char *)listpack, at - listpack);
}

/* The argument for the `FlatLoader` of this type code; None where the others return 0. */
static PyObject *
read_small_value(Input *input, int code, int64_t *earliest_ms)
{
    char buffer[RECORD_VALUE_LIMIT];
    uint64_t count, container;
    Text text;
    if (code == RDB_STREAM || code == RDB_STREAM_3)
        return short_stream_read(input);
    if (code == RDB_MODULE)
        return read_module_string(input);
    if (code == RDB_SET)
        return read_members(input);
    if (code == RDB_HASH || code == RDB_HASH_EXPIRY)
        return read_fields(input, code == RDB_HASH ? NULL : earliest_ms);
    if (code == RDB_QUICKLIST && !(read_length(input, &count) && count == 1 && read_length(input, &container) && container == QUICKLIST_PACKED))
        Py_RETURN_NONE;
    return read_string(input, &text, buffer, sizeof buffer) ? PyBytes_FromStringAndSize(text.text, text.size) : Py_NewRef(Py_None);
}

/* Read what precedes a key into `contents`, and return the type code, or -1. */
static int
read_prefixes(Input *input, const StampRules *rules, Contents *contents)
{
    const int64_t minute = rules->now_ms / 60000 * 256;
    uint64_t code, number;
    contents->expiry_ms = -1;
    contents->stamp = !rules->is_used ? -1 : rules->counts ? minute + LFU_START : rules->now_ms;
    while (read_number(input, 1, &code)) {
        if (code == RDB_EXPIRY_MS && read_number(input, 8, &number) && number <= INT64_MAX)
            contents->expiry_ms = (int64_t)number;
        else if (code == RDB_IDLE && read_length(input, &number)) {
            if (rules->is_used && !rules->counts)
                contents->stamp = (long long)number * 1000 < rules->now_ms ? rules->now_ms - (long long)number * 1000 : 0;
        }
        else if (code == RDB_FREQUENCY && read_number(input, 1, &number)) {
            if (rules->counts)
                contents->stamp = minute + (int64_t)number;
        }
        else
            return code < FORM_CONVERTED ? (int)code : -1;
    }
    return -1;
}

/* Prefetch the slots of the next keys, as long as their values are single strings.  Keys come in a random order, so a
 * large table would otherwise wait for memory during a third of its loading. */
static void
prefetch_keys_ahead(const Table *table, Input input, const StampRules *rules)
{
    char buffer[RECORD_KEY_LIMIT];
    uint32_t positions[KEYS_AHEAD];
    size_t count = 0;
    Contents contents;
    Text key;
    while (count < KEYS_AHEAD) {
        const int code = read_prefixes(&input, rules, &contents);
        const int is_one_string = code == RDB_STRING || code == RDB_INTSET || code == RDB_HASH_LISTPACK
                                  || code == RDB_ZSET_LISTPACK || code == RDB_SET_LISTPACK;
        if (!is_one_string || !read_string(&input, &key, buffer, sizeof buffer) || !skip_string(&input))
            break;
        positions[count++] = table_position(key);
    }
    table_prefetch(table, positions, count);
}

/* Load the next key: 1, or 0 if it is left to Python, or -1.  `volatile_keys` may be NULL. */
static int
load_record(Table *table, Table *volatile_keys, Input *input, PyObject *loaders, int64_t least_ms, const StampRules *rules)
{
    char key_buffer[RECORD_KEY_LIMIT], value_buffer[RECORD_VALUE_LIMIT];
    Contents contents = {KIND_BYTES}, schedule = {KIND_BYTES, {"", 0}, -1, -1};
    const int code = read_prefixes(input, rules, &contents);
    PyObject *flat = NULL;
    uint32_t position;
    Text key;
    int outcome = 0;
    if (code < 0 || (code != RDB_STRING && PyList_GET_ITEM(loaders, code) == Py_None)
        || (contents.expiry_ms >= 0 && contents.expiry_ms < least_ms) || !read_string(input, &key, key_buffer, sizeof key_buffer))
        return 0;
    position = table_position(key);
    if (code == RDB_HASH_EXPIRY && (volatile_keys == NULL || table_find(volatile_keys, position, key) != NULL))
        return 0;
    if (code == RDB_STRING) {
        if (!read_string(input, &contents.value, value_buffer, sizeof value_buffer))
            return 0;
    }
    else {
        flat = read_small_value(input, code, &schedule.expiry_ms);
        if (flat != NULL && flat != Py_None) {
            table->is_busy = 1;
            Py_SETREF(flat, PyObject_CallOneArg(PyList_GET_ITEM(loaders, code), flat));
            table->is_busy = 0;
        }
        if (flat == NULL)
            return -1;
        if (!PyBytes_CheckExact(flat) || Py_SIZE(flat) == 0 || Py_SIZE(flat) > RECORD_VALUE_LIMIT) {
            Py_DECREF(flat);
            return 0;
        }
        contents.kind = KIND_FLAT;
        contents.value = text_of(flat);
    }
    if (table_find(table, position, key) == NULL) {
        const int has_failed = schedule.expiry_ms >= 0 && table_add(volatile_keys, position, key, NULL, &schedule) < 0;
        outcome = has_failed || table_add(table, position, key, NULL, &contents) < 0 ? -1 : 1;
    }
    Py_XDECREF(flat);
    return outcome;
}

#endif

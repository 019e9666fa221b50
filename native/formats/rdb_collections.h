/* Encodes hashes, sets, sorted sets, lists and streams for an RDB file without changing reference counts; the codecs in
 * miniredis/formats write the same bytes.
 *
 * A value is written in parts, so that a large one does not need the same amount of memory again.  A part consists of
 * one or more buckets or blocks, as many as there is room for.  Rare cases are left to the codecs: fields with an
 * expiry, and consumer groups.
 */

#ifndef MINIREDIS_RDB_COLLECTIONS_H
#define MINIREDIS_RDB_COLLECTIONS_H

#include "../datatypes/attributes.h"
#include "../common/double_text.h"
#include "stream_nodes.h"

#define TYPE_SET 2
#define TYPE_HASH 4
#define TYPE_ZSET 5
#define TYPE_INTSET 11
#define TYPE_HASH_LISTPACK 16
#define TYPE_ZSET_LISTPACK 17
#define TYPE_QUICKLIST 18
#define PLAIN_NODE 1
#define PACKED_NODE 2
#define LONG_ENTRY 255
#define ENDED -1   /* returned instead of the next part after the last one */
#define FAILED -2  /* an exception is set */
#define UNKNOWN -3 /* a codec must write this value */

typedef struct {
    Records out;
    Records pack; /* a listpack before it is copied to `out` */
    int compress;
    int stream_type; /* type code for streams without groups */
    int has_limit;
    Py_ssize_t room; /* with a limit: the bytes of text that may still be written */
} Writer;

static long long
integer_of(const Array *array, Py_ssize_t at)
{
    const int size = array->form->itemsize;
    return size == 2 ? ((int16_t *)array->items)[at] : size == 4 ? ((int32_t *)array->items)[at] : ((int64_t *)array->items)[at];
}

/* -1 without an exception if the text exceeds the limit. */
static int
write_text(Writer *writer, const char *text, Py_ssize_t size)
{
    unsigned char *start;
    if (writer->has_limit && size > writer->room)
        return -1;
    writer->room -= size;
    if (make_room(&writer->out, size + RDB_MOST_HEAD) < 0)
        return -1;
    start = (unsigned char *)PyBytes_AS_STRING(writer->out.bytes);
    writer->out.size = put_string(start + writer->out.size, text, size, writer->compress) - start;
    return 0;
}

static int
write_length(Writer *writer, unsigned long long length)
{
    unsigned char *start;
    if (make_room(&writer->out, RDB_MOST_HEAD) < 0)
        return -1;
    start = (unsigned char *)PyBytes_AS_STRING(writer->out.bytes);
    writer->out.size = put_length(start + writer->out.size, length) - start;
    return 0;
}

/* -- listpacks: `begin_pack`, elements, `write_pack` */

static int
begin_pack(Writer *writer)
{
    if (writer->pack.bytes == NULL && begin_records(&writer->pack, 4096) < 0)
        return -1;
    writer->pack.size = LISTPACK_HEADER;
    return 0;
}

static Py_ssize_t
write_pack(Writer *writer, Py_ssize_t count)
{
    const int closed = close_listpack(&writer->pack, count);
    if (closed <= 0)
        return closed < 0 ? FAILED : UNKNOWN;
    return write_text(writer, PyBytes_AS_STRING(writer->pack.bytes), writer->pack.size) < 0 ? FAILED : ENDED;
}

/* -- tables */

/* Whether the buckets of a table are those implemented in C. */
static int
is_table_known(PyObject *table)
{
    PyObject *directory = object_at(table, TABLE_DIRECTORY);
    return directory != NULL && IS_BUCKET(PyList_GET_ITEM(directory, 0));
}

/* Write keys of a table from a place on, with their values if there are any; return the next place, or ENDED. */
static Py_ssize_t
write_buckets(Writer *writer, PyObject *table, Py_ssize_t place, Py_ssize_t most, int has_values)
{
    PyObject *directory = object_at(table, TABLE_DIRECTORY);
    const Py_ssize_t places = PyList_GET_SIZE(directory);
    while (place < places) {
        const Bucket *bucket = (Bucket *)PyList_GET_ITEM(directory, place);
        Py_ssize_t at;
        for (at = 0; at < bucket->count; at++) {
            const Pair pair = bucket->pairs[at];
            const Text key = text_of(pair.key);
            if (write_text(writer, key.text, key.size) < 0
                || (has_values && write_text(writer, value_text(pair).text, value_text(pair).size) < 0))
                return FAILED;
        }
        while (++place < places && PyList_GET_ITEM(directory, place) == (PyObject *)bucket)
            ;
        if (writer->out.size >= most)
            break;
    }
    return place == places ? ENDED : place;
}

static Py_ssize_t
pack_table(Writer *writer, PyObject *table)
{
    PyObject *directory = object_at(table, TABLE_DIRECTORY);
    Py_ssize_t place, at;
    for (place = 0; place < PyList_GET_SIZE(directory); place++) {
        const Bucket *bucket = (Bucket *)PyList_GET_ITEM(directory, place);
        if (place > 0 && PyList_GET_ITEM(directory, place - 1) == (PyObject *)bucket)
            continue;
        for (at = 0; at < bucket->count; at++) {
            const Pair pair = bucket->pairs[at];
            const Text key = text_of(pair.key);
            if (add_element(&writer->pack, key.text, key.size) < 0
                || add_element(&writer->pack, value_text(pair).text, value_text(pair).size) < 0)
                return -1;
        }
    }
    return 0;
}

/* -- hashes and sets */

static Py_ssize_t
write_blob(Writer *writer, PyObject *blob)
{
    const char *at = PyBytes_AS_STRING(blob), *end = at + PyBytes_GET_SIZE(blob);
    while (at < end) {
        const Py_ssize_t size = (unsigned char)*at++;
        if (size > end - at || write_text(writer, at, size) < 0)
            return FAILED;
        at += size;
    }
    return ENDED;
}

static int
hash_type(PyObject *hash)
{
    PyObject *table = object_at(hash, HASH_TABLE);
    if (object_at(hash, HASH_EXPIRY) != Py_None || (table != Py_None && !is_table_known(table)))
        return UNKNOWN;
    return number_at(hash, HASH_CONVERTED) || number_at(hash, HASH_HAD_EXPIRY) ? TYPE_HASH : TYPE_HASH_LISTPACK;
}

/* Write the fields and values of a small hash, alternating, to `pack` or as strings.  Shared names are in their own
 * blob.
 */
static int
write_pairs(Writer *writer, PyObject *names, PyObject *blob, int is_listpack)
{
    const char *at[2] = {PyBytes_AS_STRING(names), PyBytes_AS_STRING(blob)};
    const char *end = at[1] + PyBytes_GET_SIZE(blob);
    const int has_names = PyBytes_GET_SIZE(names) > 0;
    int turn = !has_names;
    while (at[1] < end) {
        const Py_ssize_t size = (unsigned char)*at[turn]++;
        if ((is_listpack ? add_element(&writer->pack, at[turn], size) : write_text(writer, at[turn], size)) < 0)
            return -1;
        at[turn] += size;
        turn ^= has_names;
    }
    return 0;
}

static Py_ssize_t
write_hash(Writer *writer, PyObject *hash, Py_ssize_t part, Py_ssize_t most)
{
    PyObject *table = object_at(hash, HASH_TABLE), *names = object_at(hash, HASH_NAMES), *blob = object_at(hash, HASH_BLOB);
    const Py_ssize_t size = table == Py_None ? number_at(hash, HASH_COUNT) : number_at(table, TABLE_SIZE);
    if (hash_type(hash) == TYPE_HASH_LISTPACK) {
        if (begin_pack(writer) < 0
            || (table == Py_None ? write_pairs(writer, names, blob, 1) : pack_table(writer, table)) < 0)
            return FAILED;
        return write_pack(writer, 2 * size);
    }
    if (part == 0 && write_length(writer, size) < 0)
        return FAILED;
    if (table == Py_None)
        return write_pairs(writer, names, blob, 0) < 0 ? FAILED : ENDED;
    return write_buckets(writer, table, part, most, 1);
}

static int
set_type(PyObject *set)
{
    PyObject *table = object_at(set, SET_TABLE), *integers = object_at(set, SET_INTEGERS);
    if ((table != Py_None && !is_table_known(table)) || (integers != Py_None && !knows_arrays))
        return UNKNOWN;
    return integers == Py_None ? TYPE_SET : TYPE_INTSET;
}

static Py_ssize_t
write_intset(Writer *writer, const Array *integers)
{
    const Py_ssize_t count = Py_SIZE(integers);
    const long long first = count ? integer_of(integers, 0) : 0, last = count ? integer_of(integers, count - 1) : 0;
    const int width = first >= INT16_MIN && last <= INT16_MAX ? 2 : first >= INT32_MIN && last <= INT32_MAX ? 4 : 8;
    unsigned char *at;
    Py_ssize_t index;
    if (begin_pack(writer) < 0 || make_room(&writer->pack, 8 + count * width) < 0)
        return FAILED;
    at = (unsigned char *)PyBytes_AS_STRING(writer->pack.bytes);
    at = put_number(put_number(at, width, 4), count, 4);
    for (index = 0; index < count; index++)
        at = put_number(at, (unsigned long long)integer_of(integers, index), width);
    return write_text(writer, PyBytes_AS_STRING(writer->pack.bytes), 8 + count * width) < 0 ? FAILED : ENDED;
}

static Py_ssize_t
write_set(Writer *writer, PyObject *set, Py_ssize_t part, Py_ssize_t most)
{
    PyObject *table = object_at(set, SET_TABLE), *integers = object_at(set, SET_INTEGERS);
    if (integers != Py_None)
        return write_intset(writer, (Array *)integers);
    if (part == 0 && write_length(writer, table == Py_None ? number_at(set, SET_COUNT) : number_at(table, TABLE_SIZE)) < 0)
        return FAILED;
    return table == Py_None ? write_blob(writer, object_at(set, SET_BLOB)) : write_buckets(writer, table, part, most, 0);
}

/* -- sorted sets */

static int
zset_type(PyObject *zset)
{
    if (object_at(zset, ZSET_PACKED) != Py_None && !knows_arrays)
        return UNKNOWN;
    return number_at(zset, ZSET_IS_SKIPLIST) ? TYPE_ZSET : TYPE_ZSET_LISTPACK;
}

static int
pack_pair(Writer *writer, const char *member, Py_ssize_t size, double score)
{
    char text[DOUBLE_TEXT];
    const int length = double_text(score, text);
    if (length < 0 || add_element(&writer->pack, member, size) < 0)
        return -1;
    return add_element(&writer->pack, text, length);
}

static Py_ssize_t
write_packed_scores(Writer *writer, PyObject *packed)
{
    PyObject *names = object_at(packed, PACKED_NAMES);
    const Array *scores = (Array *)object_at(packed, PACKED_SCORES);
    const char *at = PyBytes_AS_STRING(names);
    Py_ssize_t rank;
    for (rank = 0; rank < Py_SIZE(scores); rank++) {
        const Py_ssize_t size = (unsigned char)*at++;
        if (pack_pair(writer, at, size, ((double *)scores->items)[rank]) < 0)
            return FAILED;
        at += size;
    }
    return write_pack(writer, 2 * Py_SIZE(scores));
}

static Py_ssize_t
write_zset(Writer *writer, PyObject *zset, Py_ssize_t part, Py_ssize_t most)
{
    const int is_listpack = !number_at(zset, ZSET_IS_SKIPLIST);
    PyObject *packed = object_at(zset, ZSET_PACKED), *index, *blocks;
    Py_ssize_t size, at;
    if (is_listpack && begin_pack(writer) < 0)
        return FAILED;
    if (packed != Py_None)
        return write_packed_scores(writer, packed);
    index = object_at(zset, ZSET_INDEX);
    blocks = object_at(index, INDEX_BLOCKS);
    size = number_at(index, INDEX_SIZE);
    if (!is_listpack && part == 0 && write_length(writer, size) < 0)
        return FAILED;
    while (part < PyList_GET_SIZE(blocks)) {
        PyObject *block = PyList_GET_ITEM(blocks, part++);
        PyObject *members = object_at(block, SCORES_MEMBERS), *scores = object_at(block, SCORES_SCORES);
        for (at = 0; at < PyList_GET_SIZE(members); at++) {
            PyObject *member = PyList_GET_ITEM(members, at);
            const double score = PyFloat_AS_DOUBLE(PyList_GET_ITEM(scores, at));
            if (is_listpack) {
                if (pack_pair(writer, PyBytes_AS_STRING(member), PyBytes_GET_SIZE(member), score) < 0)
                    return FAILED;
                continue;
            }
            if (write_text(writer, PyBytes_AS_STRING(member), PyBytes_GET_SIZE(member)) < 0 || make_room(&writer->out, 8) < 0)
                return FAILED;
            memcpy(PyBytes_AS_STRING(writer->out.bytes) + writer->out.size, &score, 8);
            writer->out.size += 8;
        }
        if (!is_listpack && writer->out.size >= most)
            break;
    }
    if (is_listpack)
        return write_pack(writer, 2 * size);
    return part == PyList_GET_SIZE(blocks) ? ENDED : part;
}

/* -- lists */

/* Write entries packed by datatypes/packed_entries.py: length, text, length. */
static int
pack_entries(Writer *writer, const char *at, Py_ssize_t size)
{
    const char *end = at + size;
    while (at < end) {
        Py_ssize_t length = (unsigned char)*at++;
        int edge = 1;
        if (length == LONG_ENTRY) {
            uint32_t wide;
            memcpy(&wide, at, 4);
            length = wide;
            at += 4;
            edge = 5;
        }
        if (length + edge > end - at || add_element(&writer->pack, at, length) < 0)
            return -1;
        at += length + edge;
    }
    return 0;
}

/* Write entries compressed with LZF. */
static int
pack_compressed(Writer *writer, PyObject *compressed, Py_ssize_t size)
{
    unsigned char *entries = PyMem_Malloc(size);
    int done;
    if (entries == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    done = lzf_unpack((const unsigned char *)PyBytes_AS_STRING(compressed), PyBytes_GET_SIZE(compressed), entries, size)
        ? pack_entries(writer, (char *)entries, size)
        : -1;
    PyMem_Free(entries);
    return done;
}

static Py_ssize_t
write_list_block(Writer *writer, PyObject *block)
{
    PyObject *large = object_at(block, BLOCK_LARGE), *compressed = object_at(block, BLOCK_COMPRESSED);
    PyObject *front = object_at(block, BLOCK_FRONT), *back = object_at(block, BLOCK_BACK), *data;
    Py_ssize_t at;
    if (large != Py_None) {
        if (write_length(writer, PLAIN_NODE) < 0
            || write_text(writer, PyBytes_AS_STRING(large), PyBytes_GET_SIZE(large)) < 0)
            return FAILED;
        return ENDED;
    }
    if (write_length(writer, PACKED_NODE) < 0 || begin_pack(writer) < 0)
        return FAILED;
    for (at = front == Py_None ? 0 : PyList_GET_SIZE(front); at > 0; at--) {
        PyObject *element = PyList_GET_ITEM(front, at - 1); /* in reverse order */
        if (add_element(&writer->pack, PyBytes_AS_STRING(element), PyBytes_GET_SIZE(element)) < 0)
            return FAILED;
    }
    data = object_at(block, BLOCK_DATA);
    if (compressed != Py_None ? pack_compressed(writer, compressed, number_at(block, BLOCK_RAW_LENGTH)) < 0
                              : pack_entries(writer, PyByteArray_AS_STRING(data), PyByteArray_GET_SIZE(data)) < 0)
        return FAILED;
    if (back != Py_None && add_elements(&writer->pack, back) < 0)
        return FAILED;
    return write_pack(writer, number_at(block, BLOCK_COUNT));
}

static Py_ssize_t
write_list(Writer *writer, PyObject *list, Py_ssize_t part, Py_ssize_t most)
{
    PyObject *blocks = object_at(list, LIST_BLOCKS);
    if (part == 0 && write_length(writer, PyList_GET_SIZE(blocks)) < 0)
        return FAILED;
    while (part < PyList_GET_SIZE(blocks)) {
        const Py_ssize_t done = write_list_block(writer, PyList_GET_ITEM(blocks, part++));
        if (done != ENDED)
            return done;
        if (writer->out.size >= most)
            break;
    }
    return part == PyList_GET_SIZE(blocks) ? ENDED : part;
}

/* -- streams */

static int
write_id(Writer *writer, PyObject *stream, int which)
{
    unsigned char id[16];
    unsigned long long half[2] = {0, 0};
    int at;
    if (id_at(stream, which, id) < 0)
        return -1;
    for (at = 0; at < 16; at++)
        half[at / 8] = half[at / 8] << 8 | id[at];
    return write_length(writer, half[0]) < 0 ? -1 : write_length(writer, half[1]);
}

static Py_ssize_t
write_stream_block(Writer *writer, PyObject *block)
{
    unsigned char id[16];
    unsigned long long master_seq = 0;
    Py_ssize_t count;
    int at;
    if (id_at(block, NODE_MASTER_ID, id) < 0 || write_text(writer, (char *)id, 16) < 0 || begin_pack(writer) < 0)
        return FAILED;
    for (at = 8; at < 16; at++)
        master_seq = master_seq << 8 | id[at];
    count = add_node(&writer->pack, object_at(block, NODE_DATA), object_at(block, NODE_FIELDS), master_seq,
                     number_at(block, NODE_COUNT), number_at(block, NODE_DELETED));
    return count < 0 ? FAILED : write_pack(writer, count);
}

/* Write nodes from a part on; after the last one, the data that precedes the groups. */
static Py_ssize_t
write_stream(Writer *writer, PyObject *stream, Py_ssize_t part, Py_ssize_t most)
{
    PyObject *blocks = object_at(stream, STREAM_BLOCKS);
    if (part == 0 && write_length(writer, PyList_GET_SIZE(blocks)) < 0)
        return FAILED;
    while (part < PyList_GET_SIZE(blocks)) {
        const Py_ssize_t done = write_stream_block(writer, PyList_GET_ITEM(blocks, part++));
        if (done != ENDED)
            return done;
        if (writer->out.size >= most)
            break;
    }
    if (part < PyList_GET_SIZE(blocks))
        return part;
    if (write_length(writer, number_at(stream, STREAM_LENGTH)) < 0 || write_id(writer, stream, STREAM_LAST_ID) < 0
        || write_id(writer, stream, STREAM_FIRST_ID) < 0 || write_id(writer, stream, STREAM_MAX_DELETED_ID) < 0
        || write_length(writer, number_at(stream, STREAM_ENTRIES_ADDED)) < 0)
        return FAILED;
    return ENDED;
}

static int
has_groups(PyObject *stream)
{
    return PyDict_GET_SIZE(object_at(stream, STREAM_GROUPS)) > 0 || object_at(stream, STREAM_PRODUCERS) != Py_None;
}

/* -- any type */

/* Whether every RDB version supports this value. */
static int
is_usual(PyObject *value)
{
    const int kind = kind_of(value);
    return PyBytes_CheckExact(value) || PyByteArray_CheckExact(value)
        || (kind >= 0 && (kind != STREAM || !has_groups(value)));
}

/* The RDB type code of a value, or UNKNOWN. */
static int
type_of(const Writer *writer, PyObject *value, int kind)
{
    switch (kind) {
    case HASH:
        return hash_type(value);
    case SET:
        return set_type(value);
    case ZSET:
        return zset_type(value);
    case LIST:
        return TYPE_QUICKLIST;
    case STREAM:
        return has_groups(value) ? UNKNOWN : writer->stream_type;
    }
    return UNKNOWN;
}

/* Write parts of a value from `part` on until `out` has `most` bytes; return the next part, ENDED, FAILED or UNKNOWN.
 */
static Py_ssize_t
write_value(Writer *writer, PyObject *value, int kind, Py_ssize_t part, Py_ssize_t most)
{
    Py_ssize_t next;
    switch (kind) {
    case HASH:
        return write_hash(writer, value, part, most);
    case SET:
        return write_set(writer, value, part, most);
    case ZSET:
        return write_zset(writer, value, part, most);
    case LIST:
        return write_list(writer, value, part, most);
    default:
        next = write_stream(writer, value, part, most);
        return next == ENDED && write_length(writer, 0) < 0 ? FAILED : next; /* number of groups */
    }
}

#endif

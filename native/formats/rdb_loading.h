/* Loads keys of an RDB file directly into a table.  miniredis/formats/rdb_file.py does the same, and handles everything
 * that is not supported here: large collections, rare types, incomplete records, and errors.
 */

#ifndef MINIREDIS_RDB_LOADING_H
#define MINIREDIS_RDB_LOADING_H

#include "listpack_reading.h"
#include "rdb_records.h"

#define TYPE_SET_LISTPACK 20
#define BLOB_LIMIT 4096 /* this and the next two: as in miniredis/datatypes/packed.py */
#define ENTRY_LIMIT 128
#define ITEM_LIMIT 255
#define SCORES_LIMIT 256 /* as PACKED_ENTRIES in miniredis/datatypes/sorted_sets/packed_scores.py */
#define SHARED_FROM 4 /* as in miniredis/datatypes/shared_names.py */
#define MAX_SHARED 1024 /* the largest blob for which HashValue.share_names looks for shared names */
#define NODE_LIMIT (1 << 17)
#define LZF_RATIO 88

/* Functions that read return 0 or NULL, without an exception, if Python must read the value. */
typedef struct {
    const unsigned char *at;
    const unsigned char *end;
} Source;

/* Thresholds of the configuration, limited to the sizes that this code can pack. */
typedef struct {
    Py_ssize_t hash_entries, hash_value, set_entries, set_value, zset_entries, zset_value, compress_depth;
} Limits;

static int
read_length(Source *source, unsigned long long *length)
{
    const Py_ssize_t left = source->end - source->at;
    const unsigned char *at = source->at;
    int more;
    if (left < 1)
        return 0;
    if (at[0] < 0x40) {
        *length = at[0];
        source->at++;
        return 1;
    }
    more = at[0] < 0x80 ? 1 : at[0] == 0x80 ? 4 : at[0] == 0x81 ? 8 : 0;
    if (more == 0 || left < 1 + more)
        return 0;
    *length = more == 1 ? at[0] & 0x3F : 0;
    for (source->at++; more > 0; more--)
        *length = *length << 8 | *source->at++;
    return 1;
}

static PyObject *
read_packed_text(Source *source)
{
    unsigned long long packed, size;
    PyObject *text;
    source->at++;
    if (!read_length(source, &packed) || !read_length(source, &size)
        || packed > (unsigned long long)(source->end - source->at) || size < 1 || size > packed * LZF_RATIO)
        return NULL;
    text = PyBytes_FromStringAndSize(NULL, size);
    if (text != NULL && !lzf_unpack(source->at, packed, (unsigned char *)PyBytes_AS_STRING(text), size))
        Py_CLEAR(text);
    source->at += packed;
    return text;
}

static PyObject *
read_text(Source *source)
{
    unsigned long long length;
    PyObject *text;
    if (source->at < source->end && *source->at == 0xC3)
        return read_packed_text(source);
    if (source->at < source->end && *source->at >= 0xC0 && *source->at < 0xC3) {
        const int size = 1 << (*source->at & 3);
        const unsigned char *at = source->at + 1;
        char digits[INTEGER_TEXT];
        int32_t number;
        if (source->end - at < size)
            return NULL;
        number = size == 1 ? (signed char)at[0]
            : size == 2    ? (int16_t)(at[0] | at[1] << 8)
                           : (int32_t)(at[0] | at[1] << 8 | at[2] << 16 | (uint32_t)at[3] << 24);
        source->at = at + size;
        return PyBytes_FromStringAndSize(digits, put_signed(digits, number) - digits);
    }
    if (!read_length(source, &length) || length > (unsigned long long)(source->end - source->at))
        return NULL;
    text = PyBytes_FromStringAndSize((const char *)source->at, length);
    source->at += length;
    return text;
}

/* -- blobs in the format of datatypes/packed.py */

typedef struct {
    unsigned char data[BLOB_LIMIT];
    Py_ssize_t size;
    Py_ssize_t count; /* number of texts */
    uint64_t seen[4]; /* a bit for each 8-bit hash of a text */
} Blob;

/* Whether the blob contains this text at an index that is a multiple of `width`. */
static int
is_in_blob(Blob *blob, const char *text, Py_ssize_t size, int width)
{
    const unsigned char *at = blob->data, *end = at + blob->size, *letters = (const unsigned char *)text;
    const unsigned hash = size == 0 ? 0 : (size * 37 + letters[size - 1] + letters[size / 2] * 5 + letters[0] * 11) & 255;
    const uint64_t bit = 1ULL << (hash & 63);
    Py_ssize_t rank;
    if (!(blob->seen[hash >> 6] & bit)) {
        blob->seen[hash >> 6] |= bit;
        return 0;
    }
    for (rank = 0; at < end; at += 1 + *at, rank++)
        if (rank % width == 0 && *at == size && memcmp(at + 1, text, size) == 0)
            return 1;
    return 0;
}

/* Add a text; 0 if it is too large, or if it must be unique but exists already. */
static int
add_to_blob(Blob *blob, const char *text, Py_ssize_t size, Py_ssize_t longest, int width)
{
    if (size > longest || blob->size + 1 + size > BLOB_LIMIT)
        return 0;
    if (blob->count % width == 0 && is_in_blob(blob, text, size, width))
        return 0;
    blob->data[blob->size] = (unsigned char)size;
    memcpy(blob->data + blob->size + 1, text, size);
    blob->size += 1 + size;
    blob->count++;
    return 1;
}

/* Add the texts of a listpack, or those after a count of entries; 0 if one does not fit. */
static int
read_blob(Source *source, Blob *blob, int is_listpack, Py_ssize_t most, Py_ssize_t longest, int width)
{
    unsigned long long entries;
    int fits = 1;
    PyObject *text;
    blob->size = blob->count = 0;
    memset(blob->seen, 0, sizeof(blob->seen));
    if (!is_listpack) {
        if (!read_length(source, &entries) || entries > (unsigned long long)most)
            return 0;
        while (fits && blob->count < (Py_ssize_t)entries * width) {
            text = read_text(source);
            fits = text != NULL && add_to_blob(blob, PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text), longest, width);
            Py_XDECREF(text);
        }
    }
    else {
        Elements elements;
        text = read_text(source);
        fits = text != NULL && begin_elements(&elements, text);
        while (fits && elements.at < elements.last)
            fits = next_element(&elements) && add_to_blob(blob, elements.text, elements.size, longest, width);
        if (text != NULL && fits) {
            const unsigned char *start = (const unsigned char *)PyBytes_AS_STRING(text);
            fits = blob->count == (start[4] | start[5] << 8);
        }
        Py_XDECREF(text);
    }
    return fits && blob->count > 0 && blob->count % width == 0 && blob->count <= most * width;
}

static PyObject *share_names; /* the name of the method */

/* The shared names of the last hash that has some, or NULL: the next hash usually has the same fields. */
static PyObject *last_names;

/* If the fields of a blob are `last_names`, move its values to `values` and return their size; otherwise -1. */
static Py_ssize_t
separate_values(const Blob *blob, unsigned char *values)
{
    const unsigned char *at = blob->data, *end = at + blob->size, *name, *names_end;
    Py_ssize_t size = 0;
    if (last_names == NULL || blob->size > MAX_SHARED)
        return -1;
    name = (const unsigned char *)PyBytes_AS_STRING(last_names);
    names_end = name + PyBytes_GET_SIZE(last_names);
    while (at < end) {
        const Py_ssize_t length = 1 + *at;
        if (length > names_end - name || memcmp(at, name, length) != 0)
            return -1;
        name += length;
        at += length;
        memcpy(values + size, at, 1 + *at);
        size += 1 + *at;
        at += 1 + *at;
    }
    return name == names_end ? size : -1;
}

static PyObject *
read_hash(Source *source, int type, PyObject *limits, const Limits *known)
{
    unsigned char values[MAX_SHARED];
    Py_ssize_t size = -1;
    Blob blob;
    PyObject *hash;
    if (!read_blob(source, &blob, type == TYPE_HASH_LISTPACK, known->hash_entries, known->hash_value, 2))
        return NULL;
    if (blob.count >= 2 * SHARED_FROM)
        size = separate_values(&blob, values);
    hash = PyObject_CallOneArg((PyObject *)classes[HASH], limits);
    if (hash == NULL || set_number_at(hash, HASH_COUNT, blob.count / 2) < 0)
        Py_CLEAR(hash);
    else if (size >= 0) {
        if (set_at(hash, HASH_NAMES, last_names) < 0 || set_bytes_at(hash, HASH_BLOB, (char *)values, size) < 0)
            Py_CLEAR(hash);
    }
    else if (set_bytes_at(hash, HASH_BLOB, (char *)blob.data, blob.size) < 0)
        Py_CLEAR(hash);
    else if (blob.count >= 2 * SHARED_FROM) {
        PyObject *done = PyObject_CallMethodNoArgs(hash, share_names), *names = NULL;
        if (done != NULL)
            names = PyObject_GetAttr(hash, attributes[HASH_NAMES].name_object);
        if (names == NULL)
            Py_CLEAR(hash);
        else if (PyBytes_CheckExact(names) && PyBytes_GET_SIZE(names) > 0)
            Py_XSETREF(last_names, Py_NewRef(names));
        Py_XDECREF(names);
        Py_XDECREF(done);
    }
    return hash;
}

static PyObject *
read_set(Source *source, int type, PyObject *limits, const Limits *known)
{
    Blob blob;
    PyObject *set, *first;
    long long number;
    if (!read_blob(source, &blob, type == TYPE_SET_LISTPACK, known->set_entries, known->set_value, 1))
        return NULL;
    if (type == TYPE_SET && is_number((char *)blob.data + 1, blob.data[0], &number))
        return NULL; /* Python starts it as an intset */
    first = PyBytes_FromStringAndSize(NULL, 0);
    if (first == NULL)
        return NULL;
    set = PyObject_CallFunctionObjArgs((PyObject *)classes[SET], limits, first, NULL);
    Py_DECREF(first);
    if (set == NULL || set_bytes_at(set, SET_BLOB, (char *)blob.data, blob.size) < 0
        || set_number_at(set, SET_COUNT, blob.count) < 0)
        Py_CLEAR(set);
    return set;
}

/* -- sorted sets and lists */

/* Read a score from a listpack; 0 if it is not a number. */
static int
score_of(const Elements *element, double *score)
{
    char text[64], *end;
    Py_ssize_t at;
    if (element->was_number) {
        *score = (double)element->number;
        return 1;
    }
    for (at = 0; at < element->size; at++)
        if (!strchr("0123456789+-.e", element->text[at]) || element->text[at] == '\0')
            return 0;
    if (element->size == 0 || element->size >= (Py_ssize_t)sizeof(text))
        return 0;
    memcpy(text, element->text, element->size);
    text[element->size] = '\0';
    *score = PyOS_string_to_double(text, &end, NULL) + 0.0;
    if (PyErr_Occurred())
        PyErr_Clear();
    else
        return *end == '\0' && isfinite(*score);
    return 0;
}

static PyObject *
new_packed_scores(const Blob *blob, const double *scores)
{
    PyObject *packed = PyObject_CallNoArgs((PyObject *)classes[PACKED]);
    PyObject *array = PyObject_CallFunction(
        (PyObject *)array_type, "sy#", "d", (const char *)scores, (Py_ssize_t)(blob->count * sizeof(double)));
    if (packed == NULL || array == NULL || set_bytes_at(packed, PACKED_NAMES, (char *)blob->data, blob->size) < 0
        || set_at(packed, PACKED_SCORES, array) < 0)
        Py_CLEAR(packed);
    if (array != NULL)
        PyObject_GC_UnTrack(array); /* as miniredis/datatypes/collector.py */
    Py_XDECREF(array);
    return packed;
}

static PyObject *
read_zset(Source *source, PyObject *limits, const Limits *known)
{
    double scores[SCORES_LIMIT], score = 0;
    const char *before = NULL;
    Elements elements;
    Blob blob = {.size = 0, .count = 0, .seen = {0}};
    PyObject *pack = read_text(source), *zset, *packed;
    int fits = pack != NULL && begin_elements(&elements, pack);
    while (fits && elements.at < elements.last) {
        const char *here = (const char *)blob.data + blob.size;
        fits = blob.count < known->zset_entries && next_element(&elements)
            && add_to_blob(&blob, elements.text, elements.size, known->zset_value, 1) && decode_element(&elements)
            && score_of(&elements, &score);
        if (!fits)
            break;
        if (before != NULL && scores[blob.count - 2] >= score) {
            const Py_ssize_t earlier = (unsigned char)before[0], size = (unsigned char)here[0];
            const int order = memcmp(before + 1, here + 1, earlier < size ? earlier : size);
            fits = scores[blob.count - 2] == score && (order < 0 || (order == 0 && earlier < size));
        }
        scores[blob.count - 1] = score;
        before = here;
    }
    Py_XDECREF(pack);
    if (!fits || blob.count == 0)
        return NULL;
    zset = PyObject_CallOneArg((PyObject *)classes[ZSET], limits);
    packed = new_packed_scores(&blob, scores);
    if (zset == NULL || packed == NULL || set_at(zset, ZSET_PACKED, packed) < 0)
        Py_CLEAR(zset);
    Py_XDECREF(packed);
    return zset;
}

/* Pack elements in the format of datatypes/packed_entries.py to `to`, or only compute the size if it is NULL.  Returns
 * the size, or 0 if Python must read them.
 */
static Py_ssize_t
pack_elements(PyObject *pack, unsigned char *to, Py_ssize_t *count)
{
    Elements elements;
    Py_ssize_t size = 0;
    long long number;
    if (!begin_elements(&elements, pack))
        return 0;
    for (*count = 0; elements.at < elements.last; ++*count) {
        /* Python counts a number in text form as an integer, so the size of the listpack would differ. */
        if (!next_element(&elements) || elements.size >= LONG_ENTRY
            || (!elements.was_number && is_number(elements.text, elements.size, &number)))
            return 0;
        if (to != NULL) {
            to[size] = to[size + 1 + elements.size] = (unsigned char)elements.size;
            memcpy(to + size + 1, elements.text, elements.size);
        }
        size += elements.size + 2;
    }
    return size;
}

static PyObject *
read_list_block(Source *source, Py_ssize_t *count)
{
    unsigned long long container;
    PyObject *pack, *data = NULL, *block = NULL;
    Py_ssize_t size;
    if (!read_length(source, &container) || container != PACKED_NODE || (pack = read_text(source)) == NULL)
        return NULL;
    size = PyBytes_GET_SIZE(pack) > NODE_LIMIT ? 0 : pack_elements(pack, NULL, count);
    if (size > 0)
        data = PyByteArray_FromStringAndSize(NULL, size);
    if (data != NULL) {
        pack_elements(pack, (unsigned char *)PyByteArray_AS_STRING(data), count);
        block = PyObject_CallNoArgs((PyObject *)classes[LIST_BLOCK]);
    }
    if (block != NULL
        && (set_at(block, BLOCK_DATA, data) < 0
            || set_number_at(block, BLOCK_COUNT, *count) < 0
            || set_number_at(block, BLOCK_SIZE, PyBytes_GET_SIZE(pack)) < 0))
        Py_CLEAR(block);
    Py_XDECREF(data);
    Py_DECREF(pack);
    return block;
}

static PyObject *
read_list(Source *source, PyObject *limits, const Limits *known)
{
    unsigned long long nodes;
    Py_ssize_t size = 0, count = 0;
    PyObject *list, *blocks, *settled;
    if (known->compress_depth > 0 || !read_length(source, &nodes) || nodes == 0
        || nodes > (unsigned long long)(source->end - source->at))
        return NULL;
    blocks = PyList_New(0);
    for (; blocks != NULL && nodes > 0; nodes--) {
        PyObject *block = read_list_block(source, &count);
        if (block == NULL || PyList_Append(blocks, block) < 0)
            Py_CLEAR(blocks);
        Py_XDECREF(block);
        size += count;
    }
    if (blocks == NULL)
        return NULL;
    PyObject_GC_UnTrack(blocks);
    list = PyObject_CallOneArg((PyObject *)classes[LIST], limits);
    if (list != NULL
        && (set_at(list, LIST_BLOCKS, blocks) < 0
            || set_number_at(list, LIST_SIZE, size) < 0
            || set_at(list, LIST_IS_LISTPACK, Py_False) < 0))
        Py_CLEAR(list);
    Py_DECREF(blocks);
    if (list == NULL)
        return NULL;
    settled = PyObject_CallMethod(list, "settle", NULL);
    if (settled == NULL)
        Py_CLEAR(list);
    Py_XDECREF(settled);
    return list;
}

/* -- keys */

static int
read_limits(PyObject *limits, Limits *known)
{
    static const char *const names[] = {"hash_max_listpack_entries", "hash_max_listpack_value", "set_max_listpack_entries",
                                        "set_max_listpack_value",    "zset_max_listpack_entries", "zset_max_listpack_value",
                                        "list_compress_depth"};
    static const Py_ssize_t most[] = {ENTRY_LIMIT, ITEM_LIMIT, ENTRY_LIMIT, ITEM_LIMIT, SCORES_LIMIT, ITEM_LIMIT, ITEM_LIMIT};
    Py_ssize_t *to = &known->hash_entries;
    int at;
    for (at = 0; at < 7; at++) {
        PyObject *number = PyObject_GetAttrString(limits, names[at]);
        to[at] = number == NULL ? -1 : PyLong_AsSsize_t(number);
        Py_XDECREF(number);
        if (PyErr_Occurred())
            return -1;
        if (to[at] > most[at])
            to[at] = most[at];
    }
    return 0;
}

static PyObject *
read_value(Source *source, int type, PyObject *limits, const Limits *known)
{
    if (type == RDB_TYPE_STRING)
        return read_text(source);
    if (classes[STREAM] == NULL || !knows_arrays) /* learned last, so all others are known */
        return NULL;
    switch (type) {
    case TYPE_HASH:
    case TYPE_HASH_LISTPACK:
        return read_hash(source, type, limits, known);
    case TYPE_SET:
    case TYPE_SET_LISTPACK:
        return read_set(source, type, limits, known);
    case TYPE_ZSET_LISTPACK:
        return read_zset(source, limits, known);
    case TYPE_QUICKLIST:
        return read_list(source, limits, known);
    }
    return NULL;
}

/* Read what precedes the type of a value; 0 if Python must read the key. */
static int
read_prefixes(Source *source, long long least_ms, long long *expiry_ms)
{
    unsigned long long idle;
    *expiry_ms = -1;
    while (source->at < source->end) {
        if (*source->at == RDB_EXPIRY_MS && source->end - source->at > 9) {
            memcpy(expiry_ms, source->at + 1, 8);
            source->at += 9;
            if (*expiry_ms < least_ms || *expiry_ms < 0)
                return 0;
        }
        else if (*source->at == RDB_FREQUENCY && source->end - source->at > 2)
            source->at += 2;
        else if (*source->at == RDB_IDLE) {
            source->at++;
            if (!read_length(source, &idle))
                return 0;
        }
        else
            return *source->at < RDB_IDLE;
    }
    return 0;
}

static int
note_expiry(PyObject *expiring, PyObject *key, long long expiry_ms)
{
    PyObject *time = PyLong_FromLongLong(expiry_ms);
    const int failed = time == NULL || PyList_Append(expiring, key) < 0 || PyList_Append(expiring, time) < 0;
    Py_XDECREF(time);
    return failed ? -1 : 0;
}

/* load_records(data, position, directory, shift, crowded, most, limits, least_ms, expiring)
 *     -> (next position, number of keys, a key in a crowded bucket | None)
 */
static PyObject *
load_records(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Source source, start;
    Py_ssize_t position, crowded, most, keys = 0, before = 0;
    long long least_ms, expiry_ms;
    Limits known;
    PyObject *key = NULL;
    if (nargs != 9 || !PyBytes_CheckExact(args[0]) || !PyList_CheckExact(args[2]) || !PyList_CheckExact(args[8])) {
        PyErr_SetString(PyExc_TypeError,
                        "load_records(data, position, directory, shift, crowded, most, limits, least_ms, expiring)");
        return NULL;
    }
    position = PyLong_AsSsize_t(args[1]);
    crowded = PyLong_AsSsize_t(args[4]);
    most = PyLong_AsSsize_t(args[5]);
    least_ms = PyLong_AsLongLong(args[7]);
    if (share_names == NULL)
        share_names = PyUnicode_InternFromString("share_names");
    if (PyErr_Occurred() || read_limits(args[6], &known) < 0)
        return NULL;
    if (position < 0 || position > PyBytes_GET_SIZE(args[0])) {
        PyErr_SetString(PyExc_ValueError, "there is no such position");
        return NULL;
    }
    source.end = (const unsigned char *)PyBytes_AS_STRING(args[0]) + PyBytes_GET_SIZE(args[0]);
    source.at = (const unsigned char *)PyBytes_AS_STRING(args[0]) + position;
    start = source;
    while (keys < most && before < crowded) {
        PyObject *value = NULL;
        Bucket *bucket;
        Py_hash_t hash;
        int type, stored = 0;
        start = source;
        if (!read_prefixes(&source, least_ms, &expiry_ms))
            break;
        type = *source.at++;
        key = read_text(&source);
        if (key != NULL)
            value = read_value(&source, type, args[6], &known);
        if (value != NULL && (bucket = bucket_of(args[2], args[3], key, &hash)) != NULL && find(bucket, text_of_bytes(key), TAG_OF(hash)) < 0) {
            before = bucket->count;
            stored = insert(bucket, key, hash, value, joins_values(args[2])) == 0
                && (expiry_ms < 0 || note_expiry(args[8], key, expiry_ms) == 0);
        }
        Py_XDECREF(value);
        if (!stored)
            break;
        keys++;
        start = source;
        if (before < crowded)
            Py_CLEAR(key);
    }
    if (PyErr_Occurred()) {
        Py_XDECREF(key);
        return NULL;
    }
    if (before < crowded)
        Py_CLEAR(key);
    position = start.at - (const unsigned char *)PyBytes_AS_STRING(args[0]);
    return Py_BuildValue("nnN", position, keys, key == NULL ? Py_NewRef(Py_None) : key);
}

#endif

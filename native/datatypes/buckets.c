/* Buckets of a hash table, in C.  miniredis/datatypes/buckets.py has the same class and functions in Python, documents
 * them, and is used if this file was not compiled.  The tests compare both.
 *
 * A bucket holds dozens of pairs, without an order.  It contains one byte of each key's hash (the tag), so that a
 * look-up only reads the bucket, the pair and the key, each in one or two cache lines.  A dict reads more cache lines
 * and needs twice the memory.  The array of pairs grows in small steps.  A bucket with more than TAGS pairs, which is
 * only possible if keys have almost equal hashes, is searched without tags.  pairs.h says how a value is stored.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <string.h>

#include "../common/digits.h"
#include "pairs.h"

#define TAGS 64
#define STEP 8
#define JOINED_PLACES 512 /* tables with a smaller directory join no values to their keys */

typedef struct {
    PyObject_HEAD
    Pair *pairs;
    Py_ssize_t count;
    Py_ssize_t capacity;
    unsigned char tags[TAGS];
} Bucket;

static PyTypeObject BucketType;

#define IS_BUCKET(object) Py_IS_TYPE(object, &BucketType)

static Bucket *
new_bucket(void)
{
    Bucket *bucket = PyObject_GC_New(Bucket, &BucketType);
    if (bucket == NULL)
        return NULL;
    bucket->pairs = NULL;
    bucket->count = 0;
    bucket->capacity = 0;
    return bucket; /* not tracked by the garbage collector until a value may be part of a cycle */
}

static inline int
is_key(PyObject *key, Py_hash_t *hash)
{
    if (!PyBytes_CheckExact(key)) {
        PyErr_SetString(PyExc_TypeError, "a key must be bytes");
        return 0;
    }
    *hash = PyBytes_Type.tp_hash(key); /* bytes objects cache their hash */
    return *hash != -1 || !PyErr_Occurred();
}

static inline int
is_same(Key held, Text text)
{
    const Text other = text_of(held);
    return other.size == text.size && memcmp(other.text, text.text, text.size) == 0;
}

/* The index of the key, or -1. */
static inline Py_ssize_t
find(Bucket *bucket, Text text, unsigned char tag)
{
    Py_ssize_t at;
    if (bucket->count <= TAGS) {
        const unsigned char *from = bucket->tags, *end = bucket->tags + bucket->count;
        while (from < end && (from = memchr(from, tag, end - from)) != NULL) {
            if (is_same(bucket->pairs[from - bucket->tags].key, text))
                return from - bucket->tags;
            from++;
        }
        return -1;
    }
    for (at = 0; at < bucket->count; at++)
        if (is_same(bucket->pairs[at].key, text))
            return at;
    return -1;
}

/* Make room for `count` more pairs. */
static int
grow(Bucket *bucket, Py_ssize_t more)
{
    Py_ssize_t capacity = bucket->count + more;
    Pair *pairs;
    if (capacity <= bucket->capacity)
        return 0;
    capacity += STEP - 1 - (capacity - 1) % STEP + (capacity > TAGS ? capacity / 8 : 0);
    pairs = PyMem_Realloc(bucket->pairs, capacity * sizeof(Pair));
    if (pairs == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    bucket->pairs = pairs;
    bucket->capacity = capacity;
    return 0;
}

/* Add a new pair; there must be room for it, and the bucket takes ownership. */
static void
add_pair(Bucket *bucket, Pair pair, unsigned char tag)
{
    if (bucket->count < TAGS)
        bucket->tags[bucket->count] = tag;
    bucket->pairs[bucket->count++] = pair;
}

/* Let the garbage collector examine a bucket if the value of this pair may be part of a cycle. */
static inline void
track_for(Bucket *bucket, Pair pair)
{
    if (!is_joined(pair) && PyObject_IS_GC(held_object(pair)) && !PyObject_GC_IsTracked((PyObject *)bucket))
        PyObject_GC_Track(bucket);
}

/* Add a pair that was just created, or whose creation failed; -1 with an exception. */
static int
append(Bucket *bucket, Pair pair, Py_hash_t hash)
{
    if (pair.key == 0)
        return -1;
    if (grow(bucket, 1) < 0) {
        free_pair(pair);
        return -1;
    }
    add_pair(bucket, pair, TAG_OF(hash));
    track_for(bucket, pair);
    return 0;
}

/* Add a new key; -1 with an exception. */
static inline int
insert(Bucket *bucket, PyObject *key, Py_hash_t hash, PyObject *value, int may_join)
{
    if (may_join && is_joinable(value))
        return append(bucket, new_joined_pair(text_of_bytes(key), hash, text_of_bytes(value)), hash);
    return append(bucket, new_pair(text_of_bytes(key), key, hash, value), hash);
}

/* Replace the value at an index; -1 with an exception. */
static inline int
replace(Bucket *bucket, Py_ssize_t at, PyObject *value, int may_join)
{
    PyObject *old = held_object(bucket->pairs[at]);
    if (replace_value(&bucket->pairs[at], value, may_join) < 0)
        return -1;
    track_for(bucket, bucket->pairs[at]);
    Py_XDECREF(old); /* last, because this may run any code */
    return 0;
}

/* What `store` did; buckets.py has the same numbers for replaced values.  NOT_STORED comes with an exception. */
enum { ADDED = 0, REPLACED_BYTES = -1, REPLACED_OBJECT = -2, NOT_STORED = -3 };

static int
store(Bucket *bucket, PyObject *key, Py_hash_t hash, PyObject *value, int may_join)
{
    const Py_ssize_t at = find(bucket, text_of_bytes(key), TAG_OF(hash));
    int outcome;
    if (at < 0)
        return insert(bucket, key, hash, value, may_join) < 0 ? NOT_STORED : ADDED;
    outcome = has_bytes(bucket->pairs[at]) ? REPLACED_BYTES : REPLACED_OBJECT;
    return replace(bucket, at, value, may_join) < 0 ? NOT_STORED : outcome;
}

/* -- the Bucket class */

static PyObject *
bucket_new(PyTypeObject *type, PyObject *args, PyObject *kwargs)
{
    if (!PyArg_ParseTuple(args, ":Bucket"))
        return NULL;
    return (PyObject *)new_bucket();
}

static int
bucket_traverse(Bucket *bucket, visitproc visit, void *arg)
{
    Py_ssize_t at;
    for (at = 0; at < bucket->count; at++)
        Py_VISIT(held_object(bucket->pairs[at]));
    return 0;
}

static int
bucket_clear(Bucket *bucket)
{
    Pair *pairs = bucket->pairs;
    Py_ssize_t at, count = bucket->count;
    bucket->pairs = NULL;
    bucket->count = 0;
    bucket->capacity = 0;
    for (at = 0; at < count; at++)
        free_pair(pairs[at]);
    PyMem_Free(pairs);
    return 0;
}

static void
bucket_dealloc(Bucket *bucket)
{
    PyObject_GC_UnTrack(bucket);
    bucket_clear(bucket);
    PyObject_GC_Del(bucket);
}

static Py_ssize_t
bucket_length(Bucket *bucket)
{
    return bucket->count;
}

static PyObject *
keys_of(Bucket *bucket)
{
    Py_ssize_t at;
    PyObject *keys = PyList_New(bucket->count);
    for (at = 0; at < bucket->count; at++)
        __builtin_prefetch((const char *)bucket->pairs[at].key);
    for (at = 0; keys != NULL && at < bucket->count; at++) {
        PyObject *key = key_object(bucket->pairs[at].key);
        if (key == NULL)
            Py_CLEAR(keys);
        else
            PyList_SET_ITEM(keys, at, key);
    }
    return keys;
}

static PyObject *
bucket_iter(Bucket *bucket)
{
    PyObject *keys = keys_of(bucket), *iterator;
    if (keys == NULL)
        return NULL;
    iterator = PyObject_GetIter(keys);
    Py_DECREF(keys);
    return iterator;
}

static PyObject *
bucket_pairs(Bucket *bucket, PyObject *unused)
{
    /* Creating objects may start a garbage collection, whose finalizers may change the bucket, so list a copy. */
    Py_ssize_t at;
    PyObject *items = PyList_New(0);
    if (items == NULL)
        return NULL;
    for (at = 0; at < bucket->count; at++) {
        PyObject *item = pair_object(bucket->pairs[at]);
        if (item == NULL || PyList_Append(items, item) < 0) {
            Py_XDECREF(item);
            Py_DECREF(items);
            return NULL;
        }
        Py_DECREF(item);
    }
    return items;
}

/* Remove a key and return its value, or None. */
static PyObject *
take(Bucket *bucket, PyObject *name, Py_hash_t hash)
{
    Py_ssize_t at, last;
    Pair pair;
    PyObject *value;
    at = find(bucket, text_of_bytes(name), TAG_OF(hash));
    if (at < 0)
        Py_RETURN_NONE;
    pair = bucket->pairs[at];
    value = value_object(pair);
    if (value == NULL)
        return NULL;
    last = --bucket->count;
    bucket->pairs[at] = bucket->pairs[last];
    if (last < TAGS)
        bucket->tags[at] = bucket->tags[last];
    else if (at < TAGS)
        bucket->tags[at] = TAG_OF(hash_of(bucket->pairs[at].key));
    if (bucket->capacity - last > 2 * STEP) {
        /* Shrinking practically never fails; if it does, the old memory stays in use. */
        Py_ssize_t capacity = last + STEP;
        Pair *pairs = PyMem_Realloc(bucket->pairs, capacity * sizeof(Pair));
        if (pairs != NULL) {
            bucket->pairs = pairs;
            bucket->capacity = capacity;
        }
    }
    free_pair(pair);
    return value;
}

static PyObject *
bucket_take(Bucket *bucket, PyObject *name)
{
    Py_hash_t hash;
    return is_key(name, &hash) ? take(bucket, name, hash) : NULL;
}

/* Add the key and the value of a pair in another bucket. */
static int
append_copy(Bucket *bucket, Pair pair)
{
    PyObject *object = pair.key & 1 ? NULL : (PyObject *)pair.key;
    const Text key = text_of(pair.key);
    const Py_hash_t hash = hash_of(pair.key);
    if (is_joined(pair))
        return append(bucket, new_joined_pair(key, hash, value_text(pair)), hash);
    return append(bucket, new_pair(key, object, hash, held_object(pair)), hash);
}

static PyObject *
bucket_clone(Bucket *bucket, PyObject *unused)
{
    Py_ssize_t at;
    Bucket *copy = new_bucket();
    for (at = 0; copy != NULL && at < bucket->count; at++)
        if (append_copy(copy, bucket->pairs[at]) < 0)
            Py_CLEAR(copy);
    return (PyObject *)copy;
}

static PyObject *
bucket_absorb(Bucket *bucket, PyObject *other)
{
    Py_ssize_t at;
    if (!IS_BUCKET(other) || other == (PyObject *)bucket) {
        PyErr_SetString(PyExc_TypeError, "absorb(another bucket)");
        return NULL;
    }
    for (at = 0; at < ((Bucket *)other)->count; at++) {
        const Pair pair = ((Bucket *)other)->pairs[at];
        const Py_ssize_t place = find(bucket, text_of(pair.key), TAG_OF(hash_of(pair.key)));
        PyObject *value = place < 0 ? NULL : value_object(pair);
        const int failed = place < 0 ? append_copy(bucket, pair) : value == NULL || replace(bucket, place, value, 0);
        Py_XDECREF(value);
        if (failed)
            return NULL;
    }
    Py_RETURN_NONE;
}

static PyObject *
bucket_key_at(Bucket *bucket, PyObject *rank)
{
    Py_ssize_t at = PyLong_AsSsize_t(rank);
    if (at == -1 && PyErr_Occurred())
        return NULL;
    if (at < 0 || at >= bucket->count) {
        PyErr_SetString(PyExc_IndexError, "the bucket has no such rank");
        return NULL;
    }
    return key_object(bucket->pairs[at].key);
}

static PyMethodDef bucket_methods[] = {
    {"pairs", (PyCFunction)bucket_pairs, METH_NOARGS, NULL},
    {"take", (PyCFunction)bucket_take, METH_O, NULL},
    {"clone", (PyCFunction)bucket_clone, METH_NOARGS, NULL},
    {"absorb", (PyCFunction)bucket_absorb, METH_O, NULL},
    {"key_at", (PyCFunction)bucket_key_at, METH_O, NULL},
    {NULL, NULL, 0, NULL},
};

static PySequenceMethods bucket_as_sequence = {.sq_length = (lenfunc)bucket_length};

static PyTypeObject BucketType = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "miniredis.native._buckets.Bucket",
    .tp_basicsize = sizeof(Bucket),
    .tp_flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC,
    .tp_new = bucket_new,
    .tp_dealloc = (destructor)bucket_dealloc,
    .tp_traverse = (traverseproc)bucket_traverse,
    .tp_clear = (inquiry)bucket_clear,
    .tp_iter = (getiterfunc)bucket_iter,
    .tp_methods = bucket_methods,
    .tp_as_sequence = &bucket_as_sequence,
};

/* -- functions for a directory of buckets */

static inline int
joins_values(PyObject *directory)
{
    return PyList_GET_SIZE(directory) >= JOINED_PLACES;
}

/* As PyLong_AsLong, without a call for a number of one digit. */
static inline long
small_integer(PyObject *number)
{
    Py_ssize_t count = 0;
    const digit *digits = PyLong_CheckExact(number) ? digits_of(number, &count) : NULL;
    return count == 1 ? (long)digits[0] : PyLong_AsLong(number);
}

/* The bucket of a key, as a borrowed reference; NULL with an exception. */
static inline Bucket *
bucket_of(PyObject *directory, PyObject *shift, PyObject *key, Py_hash_t *hash)
{
    Py_ssize_t place;
    long bits;
    PyObject *bucket;
    if (!PyList_CheckExact(directory)) {
        PyErr_SetString(PyExc_TypeError, "a directory must be a list");
        return NULL;
    }
    bits = small_integer(shift);
    if (bits == -1 && PyErr_Occurred())
        return NULL;
    if (!is_key(key, hash))
        return NULL;
    if (bits < 0 || bits > 48) {
        PyErr_SetString(PyExc_ValueError, "a shift must be from 0 to 48");
        return NULL;
    }
    place = (Py_ssize_t)(((unsigned long long)*hash & POSITION_MASK) >> bits);
    if (place >= PyList_GET_SIZE(directory)) {
        PyErr_SetString(PyExc_IndexError, "the directory is too short");
        return NULL;
    }
    bucket = PyList_GET_ITEM(directory, place);
    if (!IS_BUCKET(bucket)) {
        PyErr_SetString(PyExc_TypeError, "a directory must be a list of buckets");
        return NULL;
    }
    return (Bucket *)bucket;
}

/* bucket_get(directory, shift, key) -> object */
static PyObject *
bucket_get(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Bucket *bucket;
    Py_hash_t hash;
    Py_ssize_t at;
    if (nargs != 3) {
        PyErr_SetString(PyExc_TypeError, "bucket_get(directory, shift, key)");
        return NULL;
    }
    bucket = bucket_of(args[0], args[1], args[2], &hash);
    if (bucket == NULL)
        return NULL;
    at = find(bucket, text_of_bytes(args[2]), TAG_OF(hash));
    return at < 0 ? Py_NewRef(Py_None) : value_object(bucket->pairs[at]);
}

/* bucket_pop(directory, shift, key) -> object */
static PyObject *
bucket_pop(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Bucket *bucket;
    Py_hash_t hash;
    if (nargs != 3) {
        PyErr_SetString(PyExc_TypeError, "bucket_pop(directory, shift, key)");
        return NULL;
    }
    bucket = bucket_of(args[0], args[1], args[2], &hash);
    return bucket == NULL ? NULL : take(bucket, args[2], hash);
}

/* bucket_set(directory, shift, key, value) -> int */
static PyObject *
bucket_set(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Bucket *bucket;
    Py_hash_t hash;
    Py_ssize_t before;
    int outcome;
    if (nargs != 4) {
        PyErr_SetString(PyExc_TypeError, "bucket_set(directory, shift, key, value)");
        return NULL;
    }
    bucket = bucket_of(args[0], args[1], args[2], &hash);
    if (bucket == NULL)
        return NULL;
    before = bucket->count;
    outcome = store(bucket, args[2], hash, args[3], joins_values(args[0]));
    return outcome == NOT_STORED ? NULL : PyLong_FromSsize_t(outcome == ADDED ? before : outcome);
}

static unsigned long long
position_of(Key key, unsigned long long border)
{
    if (border & ((1 << LOW_BITS) - 1))
        return (unsigned long long)hash_of(key) & POSITION_MASK;
    return (unsigned long long)high_position(key) << LOW_BITS;
}

/* bucket_divide(bucket, border, lower, upper) -> None */
static PyObject *
bucket_divide(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    unsigned long long border;
    Py_ssize_t at, below = 0;
    Bucket *bucket, *lower, *upper;
    int is_tracked;
    if (nargs != 4 || !IS_BUCKET(args[0]) || !IS_BUCKET(args[2]) || !IS_BUCKET(args[3]) || args[0] == args[2]
        || args[0] == args[3]) {
        PyErr_SetString(PyExc_TypeError, "bucket_divide(bucket, border, lower, upper)");
        return NULL;
    }
    border = PyLong_AsUnsignedLongLong(args[1]);
    if (PyErr_Occurred())
        return NULL;
    bucket = (Bucket *)args[0];
    lower = (Bucket *)args[2];
    upper = (Bucket *)args[3];
    is_tracked = PyObject_GC_IsTracked(args[0]);
    for (at = 0; at < bucket->count; at++)
        below += position_of(bucket->pairs[at].key, border) < border;
    if (grow(lower, below) < 0 || grow(upper, bucket->count - below) < 0)
        return NULL;
    for (at = 0; at < bucket->count; at++) {
        const Pair pair = bucket->pairs[at];
        const unsigned char tag = at < TAGS ? bucket->tags[at] : TAG_OF(hash_of(pair.key));
        Bucket *half = position_of(pair.key, border) < border ? lower : upper;
        add_pair(half, pair, tag);
        if (is_tracked) /* otherwise no value needs it, and reading each one would wait for memory */
            track_for(half, pair);
    }
    bucket->count = 0;
    Py_RETURN_NONE;
}

/* append_pairs(directory, found, has_values) -> None */
static PyObject *
append_pairs(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t place, at;
    int has_values;
    if (nargs != 3 || !PyList_CheckExact(args[0]) || !PyList_CheckExact(args[1])) {
        PyErr_SetString(PyExc_TypeError, "append_pairs(directory, found, has_values)");
        return NULL;
    }
    has_values = PyObject_IsTrue(args[2]);
    for (place = 0; place < PyList_GET_SIZE(args[0]); place++) {
        const Bucket *bucket = (Bucket *)PyList_GET_ITEM(args[0], place);
        if (!IS_BUCKET(bucket) || (place > 0 && PyList_GET_ITEM(args[0], place - 1) == (PyObject *)bucket))
            continue;
        for (at = 0; at < bucket->count; at++)
            if (list_pair(args[1], bucket->pairs[at], has_values) < 0)
                return NULL;
    }
    Py_RETURN_NONE;
}

/* untrack(container) -> None */
static PyObject *
untrack(PyObject *module, PyObject *container)
{
    if (!PyObject_IS_GC(container)) {
        PyErr_SetString(PyExc_TypeError, "untrack(list or array)");
        return NULL;
    }
    PyObject_GC_UnTrack(container);
    Py_RETURN_NONE;
}

#include "../formats/rdb_records.h"
#include "bucket_keys.h"
#include "bucket_bulk.h"
#include "bucket_scan.h"
#include "../formats/rdb_loading.h"

static PyMethodDef methods[] = {
    {"bucket_get", (PyCFunction)(void (*)(void))bucket_get, METH_FASTCALL, NULL},
    {"bucket_pop", (PyCFunction)(void (*)(void))bucket_pop, METH_FASTCALL, NULL},
    {"bucket_scan", (PyCFunction)(void (*)(void))bucket_scan, METH_FASTCALL, NULL},
    {"bucket_lengths", (PyCFunction)(void (*)(void))bucket_lengths, METH_FASTCALL, NULL},
    {"bucket_set", (PyCFunction)(void (*)(void))bucket_set, METH_FASTCALL, NULL},
    {"bucket_divide", (PyCFunction)(void (*)(void))bucket_divide, METH_FASTCALL, NULL},
    {"append_pairs", (PyCFunction)(void (*)(void))append_pairs, METH_FASTCALL, NULL},
    {"bucket_collections", (PyCFunction)(void (*)(void))bucket_collections, METH_FASTCALL, NULL},
    {"bucket_prefixed", (PyCFunction)(void (*)(void))bucket_prefixed, METH_FASTCALL, NULL},
    {"bucket_find", (PyCFunction)(void (*)(void))bucket_find, METH_FASTCALL, NULL},
    {"bucket_store", (PyCFunction)(void (*)(void))bucket_store, METH_FASTCALL, NULL},
    {"bucket_fetch", (PyCFunction)(void (*)(void))bucket_fetch, METH_FASTCALL, NULL},
    {"bucket_sample", (PyCFunction)(void (*)(void))bucket_sample, METH_FASTCALL, NULL},
    {"bucket_compare", (PyCFunction)(void (*)(void))bucket_compare, METH_FASTCALL, NULL},
    {"bucket_choose", (PyCFunction)(void (*)(void))bucket_choose, METH_FASTCALL, NULL},
    {"bucket_replies", (PyCFunction)(void (*)(void))bucket_replies, METH_FASTCALL, NULL},
    {"bucket_records", (PyCFunction)(void (*)(void))bucket_records, METH_FASTCALL, NULL},
    {"load_records", (PyCFunction)(void (*)(void))load_records, METH_FASTCALL, NULL},
    {"value_records", (PyCFunction)(void (*)(void))value_records, METH_FASTCALL, NULL},
    {"untrack", untrack, METH_O, NULL},
    {"learn", (PyCFunction)(void (*)(void))learn, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_buckets", "Buckets of tables in C; see miniredis/datatypes/buckets.py.", -1, methods, NULL, NULL,
    NULL, NULL,
};

PyMODINIT_FUNC
PyInit__buckets(void)
{
    PyObject *created;
    if (PyType_Ready(&BucketType) < 0)
        return NULL;
    created = PyModule_Create(&module);
    if (created == NULL)
        return NULL;
    if (PyModule_AddObjectRef(created, "Bucket", (PyObject *)&BucketType) < 0) {
        Py_DECREF(created);
        return NULL;
    }
    return created;
}

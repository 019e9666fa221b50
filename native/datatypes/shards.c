/* Shards of a hash table, in C.  miniredis/datatypes/shards.py has the same class and functions in Python, documents
 * them, and is used if this file was not compiled.  The tests compare both.
 *
 * A shard holds dozens of pairs, without an order.  It contains one byte of each key's hash (the tag), so that a
 * look-up only reads the shard, the pair and the key, each in one or two cache lines.  A dict reads more cache lines
 * and needs twice the memory.  The array of pairs grows in small steps.  A shard with more than TAGS pairs, which is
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
} Shard;

static PyTypeObject ShardType;

#define IS_SHARD(object) Py_IS_TYPE(object, &ShardType)

static Shard *
new_shard(void)
{
    Shard *shard = PyObject_GC_New(Shard, &ShardType);
    if (shard == NULL)
        return NULL;
    shard->pairs = NULL;
    shard->count = 0;
    shard->capacity = 0;
    return shard; /* not tracked by the garbage collector until a value may be part of a cycle */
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
find(Shard *shard, Text text, unsigned char tag)
{
    Py_ssize_t at;
    if (shard->count <= TAGS) {
        const unsigned char *from = shard->tags, *end = shard->tags + shard->count;
        while (from < end && (from = memchr(from, tag, end - from)) != NULL) {
            if (is_same(shard->pairs[from - shard->tags].key, text))
                return from - shard->tags;
            from++;
        }
        return -1;
    }
    for (at = 0; at < shard->count; at++)
        if (is_same(shard->pairs[at].key, text))
            return at;
    return -1;
}

/* Make room for `count` more pairs. */
static int
grow(Shard *shard, Py_ssize_t more)
{
    Py_ssize_t capacity = shard->count + more;
    Pair *pairs;
    if (capacity <= shard->capacity)
        return 0;
    capacity += STEP - 1 - (capacity - 1) % STEP + (capacity > TAGS ? capacity / 8 : 0);
    pairs = PyMem_Realloc(shard->pairs, capacity * sizeof(Pair));
    if (pairs == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    shard->pairs = pairs;
    shard->capacity = capacity;
    return 0;
}

/* Add a new pair; there must be room for it, and the shard takes ownership. */
static void
add_pair(Shard *shard, Pair pair, unsigned char tag)
{
    if (shard->count < TAGS)
        shard->tags[shard->count] = tag;
    shard->pairs[shard->count++] = pair;
}

/* Let the garbage collector examine a shard if the value of this pair may be part of a cycle. */
static inline void
track_for(Shard *shard, Pair pair)
{
    if (!is_joined(pair) && PyObject_IS_GC(held_object(pair)) && !PyObject_GC_IsTracked((PyObject *)shard))
        PyObject_GC_Track(shard);
}

/* Add a pair that was just created, or whose creation failed; -1 with an exception. */
static int
append(Shard *shard, Pair pair, Py_hash_t hash)
{
    if (pair.key == 0)
        return -1;
    if (grow(shard, 1) < 0) {
        free_pair(pair);
        return -1;
    }
    add_pair(shard, pair, TAG_OF(hash));
    track_for(shard, pair);
    return 0;
}

/* Add a new key; -1 with an exception. */
static inline int
insert(Shard *shard, PyObject *key, Py_hash_t hash, PyObject *value, int may_join)
{
    if (may_join && is_joinable(value))
        return append(shard, new_joined_pair(text_of_bytes(key), hash, text_of_bytes(value)), hash);
    return append(shard, new_pair(text_of_bytes(key), key, hash, value), hash);
}

/* Replace the value at an index; -1 with an exception. */
static inline int
replace(Shard *shard, Py_ssize_t at, PyObject *value, int may_join)
{
    PyObject *old = held_object(shard->pairs[at]);
    if (replace_value(&shard->pairs[at], value, may_join) < 0)
        return -1;
    track_for(shard, shard->pairs[at]);
    Py_XDECREF(old); /* last, because this may run any code */
    return 0;
}

/* What `store` did; shards.py has the same numbers for replaced values.  NOT_STORED comes with an exception. */
enum { ADDED = 0, REPLACED_BYTES = -1, REPLACED_OBJECT = -2, NOT_STORED = -3 };

static int
store(Shard *shard, PyObject *key, Py_hash_t hash, PyObject *value, int may_join)
{
    const Py_ssize_t at = find(shard, text_of_bytes(key), TAG_OF(hash));
    int outcome;
    if (at < 0)
        return insert(shard, key, hash, value, may_join) < 0 ? NOT_STORED : ADDED;
    outcome = has_bytes(shard->pairs[at]) ? REPLACED_BYTES : REPLACED_OBJECT;
    return replace(shard, at, value, may_join) < 0 ? NOT_STORED : outcome;
}

/* -- the Shard class */

static PyObject *
shard_new(PyTypeObject *type, PyObject *args, PyObject *kwargs)
{
    if (!PyArg_ParseTuple(args, ":Shard"))
        return NULL;
    return (PyObject *)new_shard();
}

static int
shard_traverse(Shard *shard, visitproc visit, void *arg)
{
    Py_ssize_t at;
    for (at = 0; at < shard->count; at++)
        Py_VISIT(held_object(shard->pairs[at]));
    return 0;
}

static int
shard_clear(Shard *shard)
{
    Pair *pairs = shard->pairs;
    Py_ssize_t at, count = shard->count;
    shard->pairs = NULL;
    shard->count = 0;
    shard->capacity = 0;
    for (at = 0; at < count; at++)
        free_pair(pairs[at]);
    PyMem_Free(pairs);
    return 0;
}

static void
shard_dealloc(Shard *shard)
{
    PyObject_GC_UnTrack(shard);
    shard_clear(shard);
    PyObject_GC_Del(shard);
}

static Py_ssize_t
shard_length(Shard *shard)
{
    return shard->count;
}

static PyObject *
keys_of(Shard *shard)
{
    Py_ssize_t at;
    PyObject *keys = PyList_New(shard->count);
    for (at = 0; at < shard->count; at++)
        __builtin_prefetch((const char *)shard->pairs[at].key);
    for (at = 0; keys != NULL && at < shard->count; at++) {
        PyObject *key = key_object(shard->pairs[at].key);
        if (key == NULL)
            Py_CLEAR(keys);
        else
            PyList_SET_ITEM(keys, at, key);
    }
    return keys;
}

static PyObject *
shard_iter(Shard *shard)
{
    PyObject *keys = keys_of(shard), *iterator;
    if (keys == NULL)
        return NULL;
    iterator = PyObject_GetIter(keys);
    Py_DECREF(keys);
    return iterator;
}

static PyObject *
shard_pairs(Shard *shard, PyObject *unused)
{
    /* Creating objects may start a garbage collection, whose finalizers may change the shard, so list a copy. */
    Py_ssize_t at;
    PyObject *items = PyList_New(0);
    if (items == NULL)
        return NULL;
    for (at = 0; at < shard->count; at++) {
        PyObject *item = pair_object(shard->pairs[at]);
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
take(Shard *shard, PyObject *name, Py_hash_t hash)
{
    Py_ssize_t at, last;
    Pair pair;
    PyObject *value;
    at = find(shard, text_of_bytes(name), TAG_OF(hash));
    if (at < 0)
        Py_RETURN_NONE;
    pair = shard->pairs[at];
    value = value_object(pair);
    if (value == NULL)
        return NULL;
    last = --shard->count;
    shard->pairs[at] = shard->pairs[last];
    if (last < TAGS)
        shard->tags[at] = shard->tags[last];
    else if (at < TAGS)
        shard->tags[at] = TAG_OF(hash_of(shard->pairs[at].key));
    if (shard->capacity - last > 2 * STEP) {
        /* Shrinking practically never fails; if it does, the old memory stays in use. */
        Py_ssize_t capacity = last + STEP;
        Pair *pairs = PyMem_Realloc(shard->pairs, capacity * sizeof(Pair));
        if (pairs != NULL) {
            shard->pairs = pairs;
            shard->capacity = capacity;
        }
    }
    free_pair(pair);
    return value;
}

static PyObject *
shard_take(Shard *shard, PyObject *name)
{
    Py_hash_t hash;
    return is_key(name, &hash) ? take(shard, name, hash) : NULL;
}

/* Add the key and the value of a pair in another shard. */
static int
append_copy(Shard *shard, Pair pair)
{
    PyObject *object = pair.key & 1 ? NULL : (PyObject *)pair.key;
    const Text key = text_of(pair.key);
    const Py_hash_t hash = hash_of(pair.key);
    if (is_joined(pair))
        return append(shard, new_joined_pair(key, hash, value_text(pair)), hash);
    return append(shard, new_pair(key, object, hash, held_object(pair)), hash);
}

static PyObject *
shard_clone(Shard *shard, PyObject *unused)
{
    Py_ssize_t at;
    Shard *copy = new_shard();
    for (at = 0; copy != NULL && at < shard->count; at++)
        if (append_copy(copy, shard->pairs[at]) < 0)
            Py_CLEAR(copy);
    return (PyObject *)copy;
}

static PyObject *
shard_absorb(Shard *shard, PyObject *other)
{
    Py_ssize_t at;
    if (!IS_SHARD(other) || other == (PyObject *)shard) {
        PyErr_SetString(PyExc_TypeError, "absorb(another shard)");
        return NULL;
    }
    for (at = 0; at < ((Shard *)other)->count; at++) {
        const Pair pair = ((Shard *)other)->pairs[at];
        const Py_ssize_t place = find(shard, text_of(pair.key), TAG_OF(hash_of(pair.key)));
        PyObject *value = place < 0 ? NULL : value_object(pair);
        const int failed = place < 0 ? append_copy(shard, pair) : value == NULL || replace(shard, place, value, 0);
        Py_XDECREF(value);
        if (failed)
            return NULL;
    }
    Py_RETURN_NONE;
}

static PyObject *
shard_key_at(Shard *shard, PyObject *rank)
{
    Py_ssize_t at = PyLong_AsSsize_t(rank);
    if (at == -1 && PyErr_Occurred())
        return NULL;
    if (at < 0 || at >= shard->count) {
        PyErr_SetString(PyExc_IndexError, "the shard has no such rank");
        return NULL;
    }
    return key_object(shard->pairs[at].key);
}

static PyMethodDef shard_methods[] = {
    {"pairs", (PyCFunction)shard_pairs, METH_NOARGS, NULL},
    {"take", (PyCFunction)shard_take, METH_O, NULL},
    {"clone", (PyCFunction)shard_clone, METH_NOARGS, NULL},
    {"absorb", (PyCFunction)shard_absorb, METH_O, NULL},
    {"key_at", (PyCFunction)shard_key_at, METH_O, NULL},
    {NULL, NULL, 0, NULL},
};

static PySequenceMethods shard_as_sequence = {.sq_length = (lenfunc)shard_length};

static PyTypeObject ShardType = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "miniredis.native._shards.Shard",
    .tp_basicsize = sizeof(Shard),
    .tp_flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC,
    .tp_new = shard_new,
    .tp_dealloc = (destructor)shard_dealloc,
    .tp_traverse = (traverseproc)shard_traverse,
    .tp_clear = (inquiry)shard_clear,
    .tp_iter = (getiterfunc)shard_iter,
    .tp_methods = shard_methods,
    .tp_as_sequence = &shard_as_sequence,
};

/* -- functions for a directory of shards */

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

/* The shard of a key, as a borrowed reference; NULL with an exception. */
static inline Shard *
shard_of(PyObject *directory, PyObject *shift, PyObject *key, Py_hash_t *hash)
{
    Py_ssize_t place;
    long bits;
    PyObject *shard;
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
    shard = PyList_GET_ITEM(directory, place);
    if (!IS_SHARD(shard)) {
        PyErr_SetString(PyExc_TypeError, "a directory must be a list of shards");
        return NULL;
    }
    return (Shard *)shard;
}

/* shard_get(directory, shift, key) -> object */
static PyObject *
shard_get(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Shard *shard;
    Py_hash_t hash;
    Py_ssize_t at;
    if (nargs != 3) {
        PyErr_SetString(PyExc_TypeError, "shard_get(directory, shift, key)");
        return NULL;
    }
    shard = shard_of(args[0], args[1], args[2], &hash);
    if (shard == NULL)
        return NULL;
    at = find(shard, text_of_bytes(args[2]), TAG_OF(hash));
    return at < 0 ? Py_NewRef(Py_None) : value_object(shard->pairs[at]);
}

/* shard_pop(directory, shift, key) -> object */
static PyObject *
shard_pop(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Shard *shard;
    Py_hash_t hash;
    if (nargs != 3) {
        PyErr_SetString(PyExc_TypeError, "shard_pop(directory, shift, key)");
        return NULL;
    }
    shard = shard_of(args[0], args[1], args[2], &hash);
    return shard == NULL ? NULL : take(shard, args[2], hash);
}

/* shard_set(directory, shift, key, value) -> int */
static PyObject *
shard_set(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Shard *shard;
    Py_hash_t hash;
    Py_ssize_t before;
    int outcome;
    if (nargs != 4) {
        PyErr_SetString(PyExc_TypeError, "shard_set(directory, shift, key, value)");
        return NULL;
    }
    shard = shard_of(args[0], args[1], args[2], &hash);
    if (shard == NULL)
        return NULL;
    before = shard->count;
    outcome = store(shard, args[2], hash, args[3], joins_values(args[0]));
    return outcome == NOT_STORED ? NULL : PyLong_FromSsize_t(outcome == ADDED ? before : outcome);
}

static unsigned long long
position_of(Key key, unsigned long long border)
{
    if (border & ((1 << LOW_BITS) - 1))
        return (unsigned long long)hash_of(key) & POSITION_MASK;
    return (unsigned long long)high_position(key) << LOW_BITS;
}

/* shard_divide(shard, border, lower, upper) -> None */
static PyObject *
shard_divide(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    unsigned long long border;
    Py_ssize_t at, below = 0;
    Shard *shard, *lower, *upper;
    int is_tracked;
    if (nargs != 4 || !IS_SHARD(args[0]) || !IS_SHARD(args[2]) || !IS_SHARD(args[3]) || args[0] == args[2]
        || args[0] == args[3]) {
        PyErr_SetString(PyExc_TypeError, "shard_divide(shard, border, lower, upper)");
        return NULL;
    }
    border = PyLong_AsUnsignedLongLong(args[1]);
    if (PyErr_Occurred())
        return NULL;
    shard = (Shard *)args[0];
    lower = (Shard *)args[2];
    upper = (Shard *)args[3];
    is_tracked = PyObject_GC_IsTracked(args[0]);
    for (at = 0; at < shard->count; at++)
        below += position_of(shard->pairs[at].key, border) < border;
    if (grow(lower, below) < 0 || grow(upper, shard->count - below) < 0)
        return NULL;
    for (at = 0; at < shard->count; at++) {
        const Pair pair = shard->pairs[at];
        const unsigned char tag = at < TAGS ? shard->tags[at] : TAG_OF(hash_of(pair.key));
        Shard *half = position_of(pair.key, border) < border ? lower : upper;
        add_pair(half, pair, tag);
        if (is_tracked) /* otherwise no value needs it, and reading each one would wait for memory */
            track_for(half, pair);
    }
    shard->count = 0;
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
        const Shard *shard = (Shard *)PyList_GET_ITEM(args[0], place);
        if (!IS_SHARD(shard) || (place > 0 && PyList_GET_ITEM(args[0], place - 1) == (PyObject *)shard))
            continue;
        for (at = 0; at < shard->count; at++)
            if (list_pair(args[1], shard->pairs[at], has_values) < 0)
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
#include "shard_keys.h"
#include "shard_bulk.h"
#include "shard_scan.h"
#include "../formats/rdb_loading.h"

static PyMethodDef methods[] = {
    {"shard_get", (PyCFunction)(void (*)(void))shard_get, METH_FASTCALL, NULL},
    {"shard_pop", (PyCFunction)(void (*)(void))shard_pop, METH_FASTCALL, NULL},
    {"shard_scan", (PyCFunction)(void (*)(void))shard_scan, METH_FASTCALL, NULL},
    {"shard_lengths", (PyCFunction)(void (*)(void))shard_lengths, METH_FASTCALL, NULL},
    {"shard_set", (PyCFunction)(void (*)(void))shard_set, METH_FASTCALL, NULL},
    {"shard_divide", (PyCFunction)(void (*)(void))shard_divide, METH_FASTCALL, NULL},
    {"append_pairs", (PyCFunction)(void (*)(void))append_pairs, METH_FASTCALL, NULL},
    {"shard_collections", (PyCFunction)(void (*)(void))shard_collections, METH_FASTCALL, NULL},
    {"shard_prefixed", (PyCFunction)(void (*)(void))shard_prefixed, METH_FASTCALL, NULL},
    {"shard_find", (PyCFunction)(void (*)(void))shard_find, METH_FASTCALL, NULL},
    {"shard_store", (PyCFunction)(void (*)(void))shard_store, METH_FASTCALL, NULL},
    {"shard_fetch", (PyCFunction)(void (*)(void))shard_fetch, METH_FASTCALL, NULL},
    {"shard_sample", (PyCFunction)(void (*)(void))shard_sample, METH_FASTCALL, NULL},
    {"shard_compare", (PyCFunction)(void (*)(void))shard_compare, METH_FASTCALL, NULL},
    {"shard_choose", (PyCFunction)(void (*)(void))shard_choose, METH_FASTCALL, NULL},
    {"shard_replies", (PyCFunction)(void (*)(void))shard_replies, METH_FASTCALL, NULL},
    {"shard_records", (PyCFunction)(void (*)(void))shard_records, METH_FASTCALL, NULL},
    {"load_records", (PyCFunction)(void (*)(void))load_records, METH_FASTCALL, NULL},
    {"value_records", (PyCFunction)(void (*)(void))value_records, METH_FASTCALL, NULL},
    {"untrack", untrack, METH_O, NULL},
    {"learn", (PyCFunction)(void (*)(void))learn, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_shards", "Shards of tables in C; see miniredis/datatypes/shards.py.", -1, methods, NULL, NULL,
    NULL, NULL,
};

PyMODINIT_FUNC
PyInit__shards(void)
{
    PyObject *created;
    if (PyType_Ready(&ShardType) < 0)
        return NULL;
    created = PyModule_Create(&module);
    if (created == NULL)
        return NULL;
    if (PyModule_AddObjectRef(created, "Shard", (PyObject *)&ShardType) < 0) {
        Py_DECREF(created);
        return NULL;
    }
    return created;
}

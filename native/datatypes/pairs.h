/* A key of a bucket with its value; part of buckets.c.
 *
 * The value is a Python object, or a short string whose bytes are *joined* to those of the key, in one allocation.  That
 * saves the header of an object and one wait for memory in each look-up, and reading it changes no reference count, so
 * it copies no page while a forked child runs.  But each look-up must create an object.  Only tables that are too large
 * for the processor's cache gain by that.
 *
 * The lowest bit of `held` distinguishes both cases; the other bits of a joined value are its length.
 */

#ifndef MINIREDIS_PAIRS_H
#define MINIREDIS_PAIRS_H

#include "keys.h"

#define JOINED_BYTES 256

typedef struct {
    Key key;
    size_t held;
} Pair;

static inline int
is_joined(Pair pair)
{
    return pair.held & 1;
}

static inline int
is_joinable(PyObject *value)
{
    return PyBytes_CheckExact(value) && PyBytes_GET_SIZE(value) <= JOINED_BYTES;
}

/* The value as a borrowed reference; NULL if it is joined. */
static inline PyObject *
held_object(Pair pair)
{
    return is_joined(pair) ? NULL : (PyObject *)pair.held;
}

static inline int
has_bytes(Pair pair)
{
    return is_joined(pair) || PyBytes_CheckExact(held_object(pair));
}

/* The value of a pair that `has_bytes`. */
static inline Text
value_text(Pair pair)
{
    Text text;
    if (!is_joined(pair))
        return text_of_bytes(held_object(pair));
    text = text_of(pair.key);
    text.text += text.size;
    text.size = (Py_ssize_t)(pair.held >> 1);
    return text;
}

/* The value as a new reference, or NULL with an exception. */
static inline PyObject *
value_object(Pair pair)
{
    Text text;
    if (!is_joined(pair))
        return Py_NewRef(held_object(pair));
    text = value_text(pair);
    return PyBytes_FromStringAndSize(text.text, text.size);
}

/* Copy a value to the room after the key of a pair. */
static inline void
join(Pair *pair, Text value)
{
    pair->held = (size_t)value.size << 1 | 1;
    memcpy((char *)value_text(*pair).text, value.text, value.size);
}

/* Create a pair with a joined value; its key is 0 after an exception. */
static inline Pair
new_joined_pair(Text key, Py_hash_t hash, Text value)
{
    Pair pair = {new_key(key, hash, value.size), 0};
    if (pair.key != 0)
        join(&pair, value);
    return pair;
}

/* Create a pair that refers to its value; `object` is the key as an object, or NULL.  Its key is 0 after an exception. */
static inline Pair
new_pair(Text key, PyObject *object, Py_hash_t hash, PyObject *value)
{
    Pair pair = {object != NULL && PyFloat_CheckExact(value) ? (Key)Py_NewRef(object) : new_key(key, hash, 0), 0};
    if (pair.key != 0)
        pair.held = (size_t)Py_NewRef(value);
    return pair;
}

/* Replace the value of a pair; -1 with an exception.  The caller releases `held_object` of the old pair. */
static inline int
replace_value(Pair *pair, PyObject *value, int may_join)
{
    const int joins = may_join && pair->key & 1 && is_joinable(value);
    const size_t room = joins ? (size_t)PyBytes_GET_SIZE(value) : 0;
    if (room != (is_joined(*pair) ? pair->held >> 1 : 0) && resize_key(&pair->key, room) < 0)
        return -1;
    if (joins)
        join(pair, text_of_bytes(value));
    else
        pair->held = (size_t)Py_NewRef(value);
    return 0;
}

static inline void
free_pair(Pair pair)
{
    free_key(pair.key);
    Py_XDECREF(held_object(pair));
}

/* The tuple (key, value) as a new reference, or NULL with an exception. */
static PyObject *
pair_object(Pair pair)
{
    PyObject *key = key_object(pair.key), *value = key == NULL ? NULL : value_object(pair);
    PyObject *item = value == NULL ? NULL : PyTuple_Pack(2, key, value);
    Py_XDECREF(key);
    Py_XDECREF(value);
    return item;
}

/* Append the key of a pair to a list, and its value if `has_value`; -1 with an exception. */
static inline int
list_pair(PyObject *list, Pair pair, int has_value)
{
    PyObject *item = key_object(pair.key);
    int failed = item == NULL || PyList_Append(list, item) < 0;
    if (!failed && has_value) {
        Py_SETREF(item, value_object(pair));
        failed = item == NULL || PyList_Append(list, item) < 0;
    }
    Py_XDECREF(item);
    return -failed;
}

#endif

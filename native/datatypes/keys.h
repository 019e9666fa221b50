/* Keys of a bucket, stored as text without the 33 bytes that a Python object adds.
 *
 * If the value is a float, the key is a member of a sorted set, which needs the Python object too; the key is then a
 * pointer to that object.  The lowest bit of the key distinguishes both cases.  Before the text are four bytes of its
 * position and one byte of its length; if that is 255, the length is in the next eight bytes.
 */

#ifndef MINIREDIS_KEYS_H
#define MINIREDIS_KEYS_H

#include <stdint.h>
#include <string.h>
#include "../common/private_names.h"

#define POSITION_MASK ((1ULL << 48) - 1)
#define TAG_OF(hash) ((unsigned char)((unsigned long long)(hash) >> 56))
#define LONG_KEY 255
#define LOW_BITS 16 /* lowest bits of a position, which are not stored */

typedef size_t Key;

typedef struct {
    const char *text;
    Py_ssize_t size;
} Text;

static inline Text
text_of(Key key)
{
    Text found;
    if (key & 1) {
        const unsigned char *at = (const unsigned char *)(key - 1) + 4;
        found.size = *at++;
        if (found.size == LONG_KEY) {
            memcpy(&found.size, at, 8);
            at += 8;
        }
        found.text = (const char *)at;
    }
    else {
        found.text = PyBytes_AS_STRING((PyObject *)key);
        found.size = PyBytes_GET_SIZE((PyObject *)key);
    }
    return found;
}

static inline Text
text_of_bytes(PyObject *bytes)
{
    const Text text = {PyBytes_AS_STRING(bytes), PyBytes_GET_SIZE(bytes)};
    return text;
}

/* The same value as Python's hash() of these bytes. */
static inline Py_hash_t
hash_of_text(Text text)
{
#ifdef HASH_OF_BYTES
    return HASH_OF_BYTES(text.text, text.size);
#else
    PyObject *bytes = PyBytes_FromStringAndSize(text.text, text.size);
    const Py_hash_t hash = bytes == NULL ? -1 : PyObject_Hash(bytes);
    Py_XDECREF(bytes);
    return hash;
#endif
}

static inline Py_hash_t
hash_of(Key key)
{
    return key & 1 ? hash_of_text(text_of(key)) : PyObject_Hash((PyObject *)key);
}

/* The position in the table without its lowest bits. */
static inline uint32_t
high_position(Key key)
{
    uint32_t high;
    if (!(key & 1))
        return (uint32_t)(((unsigned long long)PyObject_Hash((PyObject *)key) & POSITION_MASK) >> LOW_BITS);
    memcpy(&high, (const char *)(key - 1), 4);
    return high;
}

/* Create a key with `room` bytes after it; 0 with an exception. */
static Key
new_key(Text text, Py_hash_t hash, size_t room)
{
    const uint32_t high = (uint32_t)(((unsigned long long)hash & POSITION_MASK) >> LOW_BITS);
    const int head = text.size < LONG_KEY ? 5 : 13;
    char *key = PyMem_Malloc(head + text.size + room);
    if (key == NULL) {
        PyErr_NoMemory();
        return 0;
    }
    memcpy(key, &high, 4);
    key[4] = (char)(text.size < LONG_KEY ? text.size : LONG_KEY);
    if (text.size >= LONG_KEY)
        memcpy(key + 5, &text.size, 8);
    memcpy(key + head, text.text, text.size);
    return (Key)key + 1;
}

/* Change the room after a key that is stored as text; -1 with an exception. */
static int
resize_key(Key *key, size_t room)
{
    char *start = (char *)(*key - 1);
    const Text text = text_of(*key);
    start = PyMem_Realloc(start, text.text - start + text.size + room);
    if (start == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    *key = (Key)start + 1;
    return 0;
}

static inline void
free_key(Key key)
{
    if (key & 1)
        PyMem_Free((void *)(key - 1));
    else
        Py_DECREF((PyObject *)key);
}

/* Return the key as an object: a new reference, or NULL with an exception. */
static inline PyObject *
key_object(Key key)
{
    Text text;
    if (!(key & 1))
        return Py_NewRef((PyObject *)key);
    text = text_of(key);
    return PyBytes_FromStringAndSize(text.text, text.size);
}

#endif

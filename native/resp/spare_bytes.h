/* Reuses the objects of short arguments and replies: to allocate and free one takes several times as long as to fill it.
 *
 *   spare_bytes[length] --> object --> object --> NULL
 *
 * Invariants:
 * - Each list has `bytes` objects of exactly that length, so nothing is assumed about the allocator.
 * - The list has the only reference to each, so nobody sees it change.  The place of its hash points to the next one.
 * - All lists together have `spare_bytes_count` objects, at most SPARE_BYTES.
 */

#ifndef MINIREDIS_SPARE_BYTES_H
#define MINIREDIS_SPARE_BYTES_H

#include <assert.h>

#include "../common/private_names.h"

#define SPARE_BYTES 1024
#define SHORTEST_SPARE 2 /* Python shares the shorter ones */
#define LONGEST_SPARE 127

static PyObject *spare_bytes[LONGEST_SPARE + 1];
static int spare_bytes_count;

/* A new reference to `length` bytes that the caller must fill; NULL with an exception. */
static inline PyObject *
spare_take(Py_ssize_t length)
{
    PyObject *bytes = (size_t)length <= LONGEST_SPARE ? spare_bytes[length] : NULL;
    if (bytes == NULL)
        return PyBytes_FromStringAndSize(NULL, length);
    assert(Py_REFCNT(bytes) == 1 && PyBytes_GET_SIZE(bytes) == length && spare_bytes_count > 0);
    spare_bytes[length] = (PyObject *)*stored_hash_of(bytes);
    spare_bytes_count--;
    *stored_hash_of(bytes) = -1;
    return bytes;
}

/* As PyBytes_FromStringAndSize. */
static inline PyObject *
spare_copy(const char *text, Py_ssize_t length)
{
    PyObject *bytes;
    if ((size_t)length > LONGEST_SPARE || spare_bytes[length] == NULL)
        return PyBytes_FromStringAndSize(text, length);
    bytes = spare_take(length);
    memcpy(PyBytes_AS_STRING(bytes), text, (size_t)length);
    return bytes;
}

static void
spare_free_all(void)
{
    for (Py_ssize_t length = SHORTEST_SPARE; length <= LONGEST_SPARE; length++)
        while (spare_bytes[length] != NULL) {
            PyObject *bytes = spare_take(length);
            Py_DECREF(bytes);
        }
    assert(spare_bytes_count == 0);
}

/* As Py_DECREF.  If the lists are full, they are emptied: they may have only lengths that nobody needs any more. */
static inline void
spare_drop(PyObject *object)
{
    if (Py_REFCNT(object) > 1 || !PyBytes_CheckExact(object) || Py_SIZE(object) < SHORTEST_SPARE || Py_SIZE(object) > LONGEST_SPARE) {
        Py_DECREF(object);
        return;
    }
    if (spare_bytes_count == SPARE_BYTES)
        spare_free_all();
    *stored_hash_of(object) = (Py_hash_t)spare_bytes[Py_SIZE(object)];
    spare_bytes[Py_SIZE(object)] = object;
    spare_bytes_count++;
}

#endif

/* Converts IDs of streams, which are integers of 128 bits in Python (miniredis/datatypes/streams/stream_ids.py). */

#ifndef MINIREDIS_STREAM_IDS_H
#define MINIREDIS_STREAM_IDS_H

#include <stdint.h>

#include "private_names.h"

/* Split an ID, an integer of 128 bits, into its halves; 0 with an exception. */
static inline int
read_id(PyObject *number, uint64_t *ms, uint64_t *seq)
{
    const int rest = 64 - PyLong_SHIFT;
    const digit *digits;
    Py_ssize_t count;
    if (!PyLong_CheckExact(number)) {
        PyErr_SetString(PyExc_TypeError, "an ID must be an integer");
        return 0;
    }
    digits = digits_of(number, &count);
    *ms = *seq = 0;
    while (count > 0 && *ms >> rest == 0) {
        *ms = *ms << PyLong_SHIFT | *seq >> rest;
        *seq = *seq << PyLong_SHIFT | digits[--count];
    }
    if (count != 0) {
        PyErr_SetString(PyExc_OverflowError, "an ID has 128 bits and no sign");
        return 0;
    }
    return 1;
}

/* The ID with these halves; NULL with an exception. */
static inline PyObject *
new_id(uint64_t ms, uint64_t seq)
{
    unsigned char bytes[16];
    int at;
    for (at = 0; at < 8; at++) {
        bytes[at] = (unsigned char)(seq >> 8 * at);
        bytes[8 + at] = (unsigned char)(ms >> 8 * at);
    }
    return PyLong_FromUnsignedNativeBytes(bytes, sizeof(bytes), Py_ASNATIVEBYTES_LITTLE_ENDIAN);
}

#endif

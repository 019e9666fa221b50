/* Encodes blocks of streams (written by native/datatypes/entries.c) as listpacks, like the nodes of Redis. */

#ifndef MINIREDIS_STREAM_NODES_H
#define MINIREDIS_STREAM_NODES_H

#include "listpack.h"

#define SAME_FIELDS 2
#define ENTRY_HEAD 3 /* flags and both halves of an ID */
#define NODE_ENTRIES_LIMIT 1024 /* larger nodes are split by Python */
#define NODE_FIELDS_LIMIT 4096

/* Decode the number at `*at` and move `*at` after it.  If the data ends within it, return 0 and set `*at` beyond `end`.
 */
static inline unsigned long long
read_varint(const unsigned char **at, const unsigned char *end)
{
    unsigned long long number = 0;
    int shift = 0;
    if (*at < end && **at < 128)
        return *(*at)++;
    while (*at < end) {
        const unsigned char byte = *(*at)++;
        if (shift < 64)
            number |= (unsigned long long)(byte & 127) << shift;
        if (byte < 128)
            return number;
        shift += 7;
    }
    *at = end + 1;
    return 0;
}

/* Copy a text of any size.  Most are short, and two copies of a fixed size that overlap are faster than a loop. */
static inline void
copy_text(unsigned char *to, const unsigned char *text, size_t size)
{
    if (size > 16)
        memcpy(to, text, size);
    else if (size >= 8) {
        uint64_t first, last;
        memcpy(&first, text, 8);
        memcpy(&last, text + size - 8, 8);
        memcpy(to, &first, 8);
        memcpy(to + size - 8, &last, 8);
    }
    else if (size >= 4) {
        uint32_t first, last;
        memcpy(&first, text, 4);
        memcpy(&last, text + size - 4, 4);
        memcpy(to, &first, 4);
        memcpy(to + size - 4, &last, 4);
    }
    else
        while (size-- > 0)
            *to++ = *text++;
}

/* Write an element as `put_element` does; short texts that cannot be numbers take a shorter way. */
static inline unsigned char *
put_value(unsigned char *at, const unsigned char *text, size_t size)
{
    if (size == 0 || size >= 64 || *text <= '9')
        return put_element(at, (const char *)text, (Py_ssize_t)size);
    *at++ = (unsigned char)(0x80 | size);
    copy_text(at, text, size);
    at[size] = (unsigned char)(size + 1);
    return at + size + 1;
}

static inline unsigned char *
put_small_number(unsigned char *at, unsigned long long number)
{
    if (number > 127)
        return put_element_number(at, (long long)number);
    *at++ = (unsigned char)number;
    *at++ = 1;
    return at;
}

/* Write the elements of a node after the header of its listpack; return their number, or -1 with an exception. */
static Py_ssize_t
add_node(Records *records, PyObject *data, PyObject *fields, unsigned long long master_seq, unsigned long long living,
         unsigned long long deleted)
{
    const unsigned char *at = (const unsigned char *)PyByteArray_AS_STRING(data), *end = at + PyByteArray_GET_SIZE(data);
    const unsigned long long usual = (unsigned long long)PyList_GET_SIZE(fields);
    Py_ssize_t count = 4 + PyList_GET_SIZE(fields);
    if (add_number(records, living) < 0 || add_number(records, deleted) < 0
        || add_number(records, PyList_GET_SIZE(fields)) < 0 || add_elements(records, fields) < 0
        || add_number(records, 0) < 0)
        return -1;
    while (at < end) {
        const int flags = *at++;
        const unsigned long long ms = read_varint(&at, end), seq = read_varint(&at, end), size = read_varint(&at, end);
        const unsigned char *body_end;
        unsigned char *start, *to;
        unsigned long long pairs = usual, values = usual, left;
        if (at > end || size > (unsigned long long)(end - at))
            goto cut_off;
        body_end = at + size;
        if (!(flags & SAME_FIELDS)) {
            pairs = read_varint(&at, body_end);
            values = 2 * pairs;
        }
        /* Each value has at least one byte in the body. */
        if (at > body_end || pairs > size || values > size)
            goto cut_off;
        if (make_room(records, (Py_ssize_t)(size + (values + 5) * MAX_ELEMENT_HEAD)) < 0)
            return -1;
        start = (unsigned char *)PyBytes_AS_STRING(records->bytes);
        to = put_small_number(start + records->size, flags);
        to = put_small_number(to, ms);
        to = put_small_number(to, ms == 0 ? seq : seq - master_seq);
        if (!(flags & SAME_FIELDS))
            to = put_small_number(to, pairs);
        for (left = values; left > 0; left--) {
            const unsigned long long length = read_varint(&at, body_end);
            if (at > body_end || length > (unsigned long long)(body_end - at))
                goto cut_off;
            to = put_value(to, at, length);
            at += length;
        }
        if (at != body_end)
            goto cut_off;
        values += flags & SAME_FIELDS ? ENTRY_HEAD : ENTRY_HEAD + 1;
        to = put_small_number(to, values);
        records->size = to - start;
        count += (Py_ssize_t)values + 1;
    }
    return count;
cut_off:
    PyErr_SetString(PyExc_IndexError, "an entry ends in the middle");
    return -1;
}

#endif

/* Writes strings and lengths for RDB files to a growing buffer; miniredis/formats/rdb_primitives.py writes the same. */

#ifndef MINIREDIS_RDB_STRINGS_H
#define MINIREDIS_RDB_STRINGS_H

#include "lzf.h"

#define RDB_MOST_HEAD 32 /* maximum size of a record without its two strings */
#define INTEGER_TEXT_LIMIT 11
#define COMPRESS_FROM 21

typedef struct {
    PyObject *bytes; /* allocated with more than `size` bytes, the number written */
    Py_ssize_t size;
} Records;

static inline int
make_room(Records *records, Py_ssize_t more)
{
    Py_ssize_t capacity = PyBytes_GET_SIZE(records->bytes);
    if (more <= capacity - records->size)
        return 0;
    return _PyBytes_Resize(&records->bytes, capacity + capacity / 2 + more);
}

static inline unsigned char *
put_number(unsigned char *at, unsigned long long number, int bytes)
{
    while (bytes-- > 0) {
        *at++ = (unsigned char)number;
        number >>= 8;
    }
    return at;
}

static inline unsigned char *
put_length(unsigned char *at, unsigned long long length)
{
    int shift;
    if (length < 0x40) {
        *at++ = (unsigned char)length;
        return at;
    }
    if (length < 0x4000) {
        *at++ = (unsigned char)(length >> 8 | 0x40);
        *at++ = (unsigned char)length;
        return at;
    }
    *at++ = length <= 0xFFFFFFFF ? 0x80 : 0x81;
    for (shift = length <= 0xFFFFFFFF ? 24 : 56; shift >= 0; shift -= 8)
        *at++ = (unsigned char)(length >> shift);
    return at;
}

/* Write the text as an integer of 8, 16 or 32 bits if it is one in canonical form; else return NULL. */
static inline unsigned char *
put_integer(unsigned char *at, const char *text, Py_ssize_t size)
{
    const int is_negative = size > 0 && text[0] == '-';
    Py_ssize_t digit = is_negative;
    long long number = 0;
    int width;
    if (digit == size || (text[digit] == '0' && size > 1))
        return NULL;
    for (; digit < size; digit++) {
        if (text[digit] < '0' || text[digit] > '9')
            return NULL;
        number = number * 10 + (text[digit] - '0');
    }
    if (is_negative)
        number = -number;
    if (number < INT32_MIN || number > INT32_MAX)
        return NULL;
    width = number == (signed char)number ? 0 : number == (short)number ? 1 : 2;
    *at++ = (unsigned char)(0xC0 | width);
    return put_number(at, (unsigned long long)number, 1 << width);
}

/* The buffer must have room for the text and RDB_MOST_HEAD / 2 bytes. */
static inline unsigned char *
put_string(unsigned char *at, const char *text, Py_ssize_t size, int compress)
{
    if (size <= INTEGER_TEXT_LIMIT) {
        unsigned char *end = put_integer(at, text, size);
        if (end != NULL)
            return end;
    }
    else if (size >= COMPRESS_FROM && compress) {
        /* The compressed data is written first, after room for its two lengths, whose sizes depend on it. */
        unsigned char *stream = at + RDB_MOST_HEAD / 2 - 1, *end;
        size_t packed = lzf_pack((const unsigned char *)text, size, stream, size - 4);
        if (packed > 0) {
            *at++ = 0xC3;
            end = put_length(put_length(at, packed), size);
            memmove(end, stream, packed);
            return end + packed;
        }
    }
    at = put_length(at, size);
    memcpy(at, text, size);
    return at + size;
}

#endif

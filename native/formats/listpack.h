/* Writes listpacks, element by element; miniredis/formats/compact/listpack.py documents the format and writes the same
 * bytes.
 */

#ifndef MINIREDIS_LISTPACK_H
#define MINIREDIS_LISTPACK_H

#include "rdb_strings.h"

#define LISTPACK_HEADER 6
#define LISTPACK_UNKNOWN 65535
#define LISTPACK_END 255
#define MAX_ELEMENT_HEAD 16 /* maximum size of an element without its text */

static inline int
begin_records(Records *records, Py_ssize_t expected)
{
    records->size = 0;
    records->bytes = PyBytes_FromStringAndSize(NULL, expected);
    return records->bytes == NULL ? -1 : 0;
}

static inline PyObject *
end_records(Records *records)
{
    _PyBytes_Resize(&records->bytes, records->size);
    return records->bytes;
}

/* Write the size of an element after it, in the form that is read backwards. */
static inline unsigned char *
put_back_length(unsigned char *at, unsigned long long length)
{
    int groups = length <= 127 ? 1 : length < 16383 ? 2 : length < 2097151 ? 3 : length < 268435455 ? 4 : 5, group;
    for (group = groups - 1; group >= 0; group--)
        *at++ = (unsigned char)((length >> (7 * group) & 127) | (group == groups - 1 ? 0 : 128));
    return at;
}

static inline unsigned char *
put_element_number(unsigned char *at, long long number)
{
    unsigned char *start = at;
    if (number >= 0 && number <= 127)
        *at++ = (unsigned char)number;
    else if (number >= -4096 && number <= 4095) {
        *at++ = (unsigned char)(0xC0 | (number >> 8 & 31));
        *at++ = (unsigned char)number;
    }
    else {
        const int size = number == (short)number ? 2
            : number >= -8388608 && number <= 8388607 ? 3
            : number == (int32_t)number               ? 4
                                                      : 8;
        *at++ = (unsigned char)(size == 8 ? 0xF4 : 0xEF + size);
        at = put_number(at, (unsigned long long)number, size);
    }
    return put_back_length(at, at - start);
}

/* Whether the text is a 64-bit integer in canonical form. */
static inline int
is_number(const char *text, Py_ssize_t size, long long *number)
{
    const int is_negative = size > 0 && text[0] == '-';
    unsigned long long found = 0;
    Py_ssize_t at = is_negative;
    if (at == size || size - at > 19 || (text[at] == '0' && size > 1))
        return 0;
    for (; at < size; at++) {
        if (text[at] < '0' || text[at] > '9')
            return 0;
        found = found * 10 + (unsigned long long)(text[at] - '0');
    }
    if (found > 9223372036854775807ULL + is_negative)
        return 0;
    *number = (long long)(is_negative ? 0 - found : found);
    return 1;
}

static inline unsigned char *
put_element(unsigned char *at, const char *text, Py_ssize_t size)
{
    unsigned char *start = at;
    long long number;
    if (is_number(text, size, &number))
        return put_element_number(at, number);
    if (size < 64)
        *at++ = (unsigned char)(0x80 | size);
    else if (size < 4096) {
        *at++ = (unsigned char)(0xE0 | size >> 8);
        *at++ = (unsigned char)size;
    }
    else {
        *at++ = 0xF0;
        at = put_number(at, size, 4);
    }
    memcpy(at, text, size);
    return put_back_length(at + size, at + size - start);
}

static inline int
add_element(Records *records, const char *text, Py_ssize_t size)
{
    unsigned char *start;
    if (make_room(records, size + MAX_ELEMENT_HEAD) < 0)
        return -1;
    start = (unsigned char *)PyBytes_AS_STRING(records->bytes);
    records->size = put_element(start + records->size, text, size) - start;
    return 0;
}

static inline int
add_number(Records *records, unsigned long long number)
{
    unsigned char *start;
    if (make_room(records, MAX_ELEMENT_HEAD) < 0)
        return -1;
    start = (unsigned char *)PyBytes_AS_STRING(records->bytes);
    records->size = put_element_number(start + records->size, (long long)number) - start;
    return 0;
}

/* Write the end mark and the header; 0 if the listpack is too large, -1 with an exception. */
static inline int
close_listpack(Records *records, Py_ssize_t count)
{
    unsigned char *start;
    if (make_room(records, 1) < 0)
        return -1;
    start = (unsigned char *)PyBytes_AS_STRING(records->bytes);
    start[records->size++] = LISTPACK_END;
    if (records->size > UINT32_MAX)
        return 0;
    put_number(start, records->size, 4);
    put_number(start + 4, count < LISTPACK_UNKNOWN ? count : LISTPACK_UNKNOWN, 2);
    return 1;
}

static inline int
add_elements(Records *records, PyObject *elements)
{
    Py_ssize_t index;
    for (index = 0; index < PyList_GET_SIZE(elements); index++) {
        PyObject *text = PyList_GET_ITEM(elements, index);
        if (!PyBytes_Check(text)) {
            PyErr_SetString(PyExc_TypeError, "an element must be bytes");
            return -1;
        }
        if (add_element(records, PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text)) < 0)
            return -1;
    }
    return 0;
}

#endif

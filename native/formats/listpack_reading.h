/* Reads listpacks, element by element.  miniredis/formats/compact/listpack.py does the same and reports errors in
 * detail. */

#ifndef MINIREDIS_LISTPACK_READING_H
#define MINIREDIS_LISTPACK_READING_H

#include "../common/digits.h"
#include "listpack.h"

typedef struct {
    const unsigned char *at;
    const unsigned char *last; /* the end mark */
    const char *text;          /* the current element */
    Py_ssize_t size;
    int was_number;
    long long number; /* valid if `was_number` */
    char digits[INTEGER_TEXT];
} Elements;

static inline int
begin_elements(Elements *elements, PyObject *pack)
{
    const unsigned char *start = (const unsigned char *)PyBytes_AS_STRING(pack);
    const Py_ssize_t size = PyBytes_GET_SIZE(pack);
    uint32_t stored;
    if (size <= LISTPACK_HEADER)
        return 0;
    memcpy(&stored, start, 4);
    elements->at = start + LISTPACK_HEADER;
    elements->last = start + size - 1;
    return stored == size && *elements->last == LISTPACK_END;
}

/* Read the next element; 0 at the end or if it is invalid.  A number gets no text. */
static inline int
decode_element(Elements *elements)
{
    const unsigned char *start = elements->at;
    const Py_ssize_t left = elements->last - start;
    unsigned char back[8];
    long long number = 0;
    Py_ssize_t head = 1, size = 0, whole;
    if (left < 2)
        return 0;
    elements->was_number = 1;
    if (start[0] < 0x80)
        number = start[0];
    else if (start[0] < 0xC0) {
        elements->was_number = 0;
        size = start[0] & 0x3F;
    }
    else if (start[0] < 0xE0) {
        head = 2;
        number = (start[0] & 0x1F) << 8 | start[1];
        number = number >= 4096 ? number - 8192 : number;
    }
    else if (start[0] < 0xF0) {
        elements->was_number = 0;
        head = 2;
        size = (start[0] & 0x0F) << 8 | start[1];
    }
    else if (start[0] == 0xF0) {
        uint32_t length;
        if (left < 5)
            return 0;
        elements->was_number = 0;
        head = 5;
        memcpy(&length, start + 1, 4);
        size = length;
    }
    else if (start[0] >= 0xF1 && start[0] <= 0xF4) {
        const int bytes = start[0] == 0xF4 ? 8 : start[0] - 0xEF;
        unsigned long long bits = 0;
        int at;
        if (left < 1 + bytes)
            return 0;
        for (at = bytes; at > 0; at--)
            bits = bits << 8 | start[at];
        number = (long long)(bits << (64 - 8 * bytes)) >> (64 - 8 * bytes);
        head = 1 + bytes;
    }
    else
        return 0;
    whole = head + size;
    head = put_back_length(back, whole) - back;
    if (left < whole + head || (head == 1 ? start[whole] != back[0] : memcmp(start + whole, back, head) != 0))
        return 0;
    elements->at = start + whole + head;
    elements->number = number;
    elements->size = size;
    elements->text = (const char *)start + whole - size;
    return 1;
}

/* Whether the element that was just decoded, from `start` on, has the bytes that `put_element` writes for its text. */
static inline int
is_shortest_element(const Elements *elements, const unsigned char *start)
{
    const long long number = elements->number;
    long long spelled;
    if (!elements->was_number)
        return (const unsigned char *)elements->text - start == (elements->size < 64 ? 1 : elements->size < 4096 ? 2 : 5)
            && !is_number(elements->text, elements->size, &spelled);
    return elements->at - start
        == (number >= 0 && number <= 127 ? 2 : number >= -4096 && number <= 4095 ? 3 : number == (short)number ? 4
            : number >= -8388608 && number <= 8388607 ? 5 : number == (int32_t)number ? 6 : 10);
}

/* Read the next element as text; 0 at the end or if it is invalid. */
static inline int
next_element(Elements *elements)
{
    if (!decode_element(elements))
        return 0;
    if (elements->was_number) {
        elements->size = put_signed(elements->digits, elements->number) - elements->digits;
        elements->text = elements->digits;
    }
    return 1;
}

#endif

/* Unpacks samples in the format that miniredis/modules/timeseries/gorilla.py describes. */

#ifndef MINIREDIS_UNPACKING_H
#define MINIREDIS_UNPACKING_H

#include <stdint.h>
#include <string.h>

#define WORD_BITS 64

static const int WIDTHS[] = {5, 8, 11, 15, 32};

static inline uint64_t
low_bits(uint64_t bits, int length)
{
    return length == WORD_BITS ? bits : bits & ((1ULL << length) - 1);
}

/* `at` counts bits.  Those after the end of the data read as zeros. */
typedef struct {
    const unsigned char *data;
    size_t size, at;
} BitReader;

/* At least the next 57 bits. */
static inline uint64_t
peek_bits(const BitReader *from)
{
    const size_t first = from->at / 8;
    uint64_t word = 0;
    if (PY_LITTLE_ENDIAN && first + 8 <= from->size)
        memcpy(&word, from->data + first, 8);
    else
        for (size_t at = first; at < first + 8 && at < from->size; at++)
            word |= (uint64_t)from->data[at] << (8 * (at - first));
    return word >> (from->at % 8);
}

static inline uint64_t
take_bits(BitReader *from, int length)
{
    uint64_t found = peek_bits(from);
    if (length > 56) {
        from->at += 32;
        found = low_bits(found, 32) | peek_bits(from) << 32;
        from->at -= 32;
    }
    from->at += (size_t)length;
    return low_bits(found, length);
}

static inline uint64_t
take_change(BitReader *from)
{
    const uint64_t marks = peek_bits(from);
    for (int kind = 0; kind < 5; kind++)
        if (!(marks >> kind & 1)) {
            uint64_t change, edge = 1ULL << (WIDTHS[kind] - 1);
            from->at += (size_t)kind + 1;
            change = take_bits(from, WIDTHS[kind]);
            return change & edge ? change - 2 * edge : change;
        }
    from->at += 5;
    return take_bits(from, WORD_BITS);
}

/* Write `count` times and values, at least one; the first are given.  Returns 0 with an exception. */
static int
unpack_into(BitReader from, int64_t count, uint64_t time_ms, uint64_t value, char *times, char *values)
{
    uint64_t distance = 0, all = time_ms;
    int block = 0, trailing = 0;
    int64_t at;
    for (at = 0; at < count; at++) {
        if (at > 0) {
            uint64_t marks = peek_bits(&from);
            from.at++;
            if (marks & 1) {
                distance += take_change(&from);
                marks = peek_bits(&from);
            }
            else
                marks >>= 1;
            time_ms += distance;
            from.at += 1 + (marks & 1);
            if (marks & 1) {
                if (marks & 2) {
                    block = (int)(marks >> 7 & 63) + 1;
                    trailing = WORD_BITS - (int)(marks >> 2 & 31) - block;
                    from.at += 11;
                }
                if (!block || trailing < 0)
                    break;
                value ^= take_bits(&from, block) << trailing;
            }
            all |= time_ms;
        }
        memcpy(times + at * 8, &time_ms, 8);
        memcpy(values + at * 8, &value, 8);
    }
    if (at == count && (from.at + 7) / 8 <= from.size && !(all >> 63))
        return 1;
    PyErr_SetString(PyExc_ValueError, "a chunk of samples is damaged");
    return 0;
}

#endif

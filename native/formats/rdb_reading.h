/* Reads numbers, lengths and strings of RDB files; miniredis/formats/rdb_primitives.py reads the same.
 *
 * These functions return 0 at whatever is cut off, damaged or too long.  Python then reads that item, and reports it.
 */

#ifndef MINIREDIS_RDB_READING_H
#define MINIREDIS_RDB_READING_H

#include "../common/digits.h"
#include "../common/text.h"
#include "lzf.h"

typedef struct {
    const unsigned char *at, *end;
} Input;

static inline int
read_number(Input *input, int bytes, uint64_t *number)
{
    int at;
    if (input->end - input->at < bytes)
        return 0;
    for (*number = 0, at = bytes; at-- > 0;)
        *number = *number << 8 | input->at[at];
    input->at += bytes;
    return 1;
}

static inline int
read_length(Input *input, uint64_t *length)
{
    int more;
    if (input->at == input->end || *input->at > 0x80)
        return 0;
    more = *input->at == 0x80 ? 4 : *input->at >> 6;
    if (input->end - input->at <= more)
        return 0;
    for (*length = *input->at++ & 0x3F; more > 0; more--)
        *length = *length << 8 | *input->at++;
    return 1;
}

/* As `read_length`, but the length may have 64 bits. */
static inline int
read_wide_length(Input *input, uint64_t *length)
{
    if (input->end - input->at < 9 || *input->at != 0x81)
        return read_length(input, length);
    input->at++;
    read_number(input, 8, length);
    *length = __builtin_bswap64(*length);
    return 1;
}

/* `buffer` has room for `most` bytes, at least INTEGER_TEXT, and gets a string that is not in the input as it is. */
static inline int
read_string(Input *input, Text *text, char *buffer, size_t most)
{
    uint64_t number, packed;
    const int first = input->at < input->end ? *input->at : 0;
    if (first >= 0xC0 && first <= 0xC2) {
        const int unused_bits = 64 - (8 << (first - 0xC0));
        input->at++;
        if (!read_number(input, 1 << (first - 0xC0), &number))
            return 0;
        *text = (Text){buffer, (size_t)(put_signed(buffer, (long long)(number << unused_bits) >> unused_bits) - buffer)};
        return 1;
    }
    input->at += first == 0xC3;
    if (!read_length(input, &packed))
        return 0;
    number = packed;
    if ((first == 0xC3 && !read_length(input, &number)) || number > most || packed > (uint64_t)(input->end - input->at))
        return 0;
    *text = (Text){first == 0xC3 ? buffer : (const char *)input->at, (size_t)number};
    input->at += packed;
    return first != 0xC3 || (number > 0 && lzf_unpack(input->at - packed, packed, (unsigned char *)buffer, number));
}

/* Pass over a string without decoding it. */
static inline int
skip_string(Input *input)
{
    uint64_t packed, size;
    const int first = input->at < input->end ? *input->at : 0;
    input->at += first >= 0xC0 && first <= 0xC3;
    if (first >= 0xC0 && first <= 0xC2)
        packed = 1 << (first - 0xC0);
    else if (!read_length(input, &packed) || (first == 0xC3 && !read_length(input, &size)))
        return 0;
    if (packed > (uint64_t)(input->end - input->at))
        return 0;
    input->at += packed;
    return 1;
}

#endif

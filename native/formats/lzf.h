/* LZF in C, for native/formats/lzf.c and rdb_strings.h; miniredis/formats/lzf.py documents the format.
 *
 * Matches are chosen as in liblzf's fast mode, so that compressed strings are identical to those in Redis's files: a
 * table of 65,536 positions by a hash of three bytes, where the newest position replaces older ones.  The table is not
 * cleared between strings.  Instead, positions continue to increase from one string to the next, so that lower ones are
 * recognized as belonging to earlier strings.
 */

#ifndef MINIREDIS_LZF_H
#define MINIREDIS_LZF_H

#include <stdint.h>
#include <string.h>

#define LZF_PLACES 65536
#define LZF_MAX_LITERALS 32
#define LZF_MAX_DISTANCE 8192
#define LZF_MAX_MATCH 264
#define LZF_MAX_INPUT 0x7FFFFFFF

static uint32_t lzf_positions[LZF_PLACES];
static uint32_t lzf_first = 1; /* the number for position 0 of the next string */

static inline uint32_t
lzf_triple(const unsigned char *at)
{
    return (uint32_t)at[0] << 16 | (uint32_t)at[1] << 8 | at[2];
}

/* The entry for three bytes; higher bits of `triple` are ignored. */
static inline uint32_t *
lzf_place(uint32_t triple)
{
    return &lzf_positions[((triple >> 8) - triple * 5) & (LZF_PLACES - 1)];
}

/* The length of the match between `at` and `earlier`; the first three bytes are known to be equal.  The last two bytes
 * of the input are part of a match only if liblzf's comparison of sixteen bytes at once would reach them.
 */
static inline size_t
lzf_match(const unsigned char *earlier, const unsigned char *at, size_t left)
{
    size_t length = 3, longest = left - 2;
    if (longest > LZF_MAX_MATCH)
        longest = LZF_MAX_MATCH;
    else if (longest == 17 || longest == 18)
        longest = 19;
#if defined(__GNUC__) && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
    for (; length + 8 <= longest; length += 8) {
        uint64_t one, other;
        memcpy(&one, earlier + length, 8);
        memcpy(&other, at + length, 8);
        if (one != other)
            return length + (size_t)__builtin_ctzll(one ^ other) / 8;
    }
#endif
    while (length < longest && earlier[length] == at[length])
        length++;
    return length;
}

/* Compress to `out` and return the size; 0 if it would exceed `room`. */
static inline size_t
lzf_pack(const unsigned char *data, size_t size, unsigned char *out, size_t room)
{
    size_t at = 0, literals = 0, written = 1; /* the first byte is for the length of a run */
    uint32_t first, triple;
    if (size == 0 || room == 0 || size > LZF_MAX_INPUT)
        return 0;
    if (lzf_first > UINT32_MAX - (uint32_t)size) {
        memset(lzf_positions, 0, sizeof(lzf_positions));
        lzf_first = 1;
    }
    first = lzf_first;
    lzf_first += (uint32_t)size;
    triple = size > 2 ? lzf_triple(data) >> 8 : 0; /* the loop adds the third byte */
    while (at + 2 < size) {
        uint32_t *place, found;
        size_t earlier, distance, length;
        triple = triple << 8 | data[at + 2];
        place = lzf_place(triple);
        found = *place;
        *place = first + (uint32_t)at;
        /* Position 0 is never matched, as in liblzf. */
        if (found > first && (distance = at - (earlier = found - first) - 1) < LZF_MAX_DISTANCE
            && memcmp(data + earlier, data + at, 3) == 0) {
            length = lzf_match(data + earlier, data + at, size - at);
            if (written - (literals == 0) + 4 >= room)
                return 0;
            if (literals > 0)
                out[written - literals - 1] = (unsigned char)(literals - 1);
            else
                written--;
            if (length < 9)
                out[written++] = (unsigned char)((length - 2) << 5 | distance >> 8);
            else {
                out[written++] = (unsigned char)(7 << 5 | distance >> 8);
                out[written++] = (unsigned char)(length - 9);
            }
            out[written++] = (unsigned char)distance;
            written++;
            literals = 0;
            at += length;
            if (at + 2 >= size)
                break;
            triple = lzf_triple(data + at - 2);
            *lzf_place(triple) = first + (uint32_t)at - 2;
            triple = triple << 8 | data[at + 1];
            *lzf_place(triple) = first + (uint32_t)at - 1;
            continue;
        }
        if (written >= room)
            return 0;
        out[written++] = data[at++];
        if (++literals == LZF_MAX_LITERALS) {
            out[written - literals - 1] = LZF_MAX_LITERALS - 1;
            literals = 0;
            written++;
        }
    }
    if (written + 3 > room)
        return 0;
    while (at < size) {
        out[written++] = data[at++];
        if (++literals == LZF_MAX_LITERALS) {
            out[written - literals - 1] = LZF_MAX_LITERALS - 1;
            literals = 0;
            written++;
        }
    }
    if (literals == 0)
        return written - 1;
    out[written - literals - 1] = (unsigned char)(literals - 1);
    return written;
}

/* Decompress to `out`; 0 if the data is invalid or does not have exactly `size` bytes. */
static inline int
lzf_unpack(const unsigned char *data, size_t packed, unsigned char *out, size_t size)
{
    size_t at = 0, written = 0;
    while (at < packed) {
        size_t control = data[at++], length, distance;
        if (control < LZF_MAX_LITERALS) {
            length = control + 1;
            if (length > packed - at || length > size - written)
                return 0;
            /* A copy of a fixed size needs no call; what it writes beyond `length` is overwritten later. */
            if (packed - at >= LZF_MAX_LITERALS && size - written >= LZF_MAX_LITERALS)
                memcpy(out + written, data + at, LZF_MAX_LITERALS);
            else
                memcpy(out + written, data + at, length);
            at += length;
            written += length;
            continue;
        }
        length = (control >> 5) + 2;
        if (length == 9 && at < packed)
            length += data[at++];
        if (at >= packed)
            return 0;
        distance = ((control & 31) << 8 | data[at++]) + 1;
        if (distance > written || length > size - written)
            return 0;
        if (distance >= 8 && size - written >= length + 8)
            for (size_t each = 0; each < length; each += 8)
                memcpy(out + written + each, out + written + each - distance, 8);
        else if (distance >= length)
            memcpy(out + written, out + written - distance, length);
        else if (distance == 1)
            memset(out + written, out[written - 1], length);
        else
            for (size_t each = 0; each < length; each++) /* byte by byte, because source and target may overlap */
                out[written + each] = out[written + each - distance];
        written += length;
    }
    return written == size;
}

#endif

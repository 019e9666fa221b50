/* The layout of a chunk of samples in memory, and the reading of its bits.  A chunk is a bytearray:
 *
 *     +-----------+--------+--------+-----+--------------------------------------+
 *     | ChunkHead | mark 0 | mark 1 | ... | bits, in little-endian 64-bit words  |
 *     +-----------+--------+--------+-----+--------------------------------------+
 *
 * The bits are those that RedisTimeSeries saves; miniredis/modules/timeseries/gorilla.py describes them.
 *
 * - Mark k is the ChunkState after the sample k * SEGMENT_SAMPLES, so reading can begin there.  Mark 0 is the first
 *   sample, which has no bits.  An empty chunk has no mark.
 * - There are just as many words as `last.bits` needs, and the unused bits of the last word are 0.
 * - `last.bits` is at most 8 * `size`.
 */

#ifndef MINIREDIS_SAMPLE_CHUNK_H
#define MINIREDIS_SAMPLE_CHUNK_H

#include <assert.h>
#include <stdint.h>
#include <string.h>

#include "../common/fields.h"

#define WORD_BITS 64
#define SEGMENT_SAMPLES 512
#define MAX_SAMPLE_BITS (6 + WORD_BITS + 13 + WORD_BITS)

/* What the encoder and the decoder know after a sample. */
typedef struct {
    uint64_t time_ms, distance, value;
    uint32_t bits; /* used up to here */
    uint16_t leading, trailing;
} ChunkState;

typedef struct {
    uint32_t count, size;
    ChunkState last;
    ChunkState previous; /* before the last sample, so that it is replaced quickly; equal to `last` if unknown */
} ChunkHead;

static inline size_t
chunk_mark_count(size_t count)
{
    return (count + SEGMENT_SAMPLES - 1) / SEGMENT_SAMPLES;
}

static inline size_t
chunk_bits_offset(size_t count)
{
    return sizeof(ChunkHead) + chunk_mark_count(count) * sizeof(ChunkState);
}

static inline size_t
chunk_length(size_t count, size_t bits)
{
    return chunk_bits_offset(count) + (bits + WORD_BITS - 1) / WORD_BITS * 8;
}

/* Returns 0 with an exception if the object is no chunk. */
static inline int
chunk_head(PyObject *chunk, ChunkHead *head)
{
    if (!demand(PyByteArray_CheckExact(chunk) && (size_t)PyByteArray_GET_SIZE(chunk) >= sizeof(ChunkHead), "a chunk has no head"))
        return 0;
    memcpy(head, PyByteArray_AS_STRING(chunk), sizeof(ChunkHead));
    return demand((size_t)PyByteArray_GET_SIZE(chunk) == chunk_length(head->count, head->last.bits), "a chunk has a wrong length");
}

static inline ChunkState
chunk_mark(PyObject *chunk, size_t segment)
{
    ChunkState mark;
    assert(sizeof(ChunkHead) + (segment + 1) * sizeof(mark) <= (size_t)PyByteArray_GET_SIZE(chunk));
    memcpy(&mark, PyByteArray_AS_STRING(chunk) + sizeof(ChunkHead) + segment * sizeof(mark), sizeof(mark));
    return mark;
}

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

/* Advance `state` by `count` samples of `data`, and write them to `times` and `values` unless these are NULL.  Returns 0
 * with an exception if the data is damaged or the times do not ascend.
 */
static inline int
chunk_decode(const void *data, size_t size, ChunkState *state, size_t count, int64_t *times, double *values)
{
    BitReader from = {data, size, state->bits};
    uint64_t time_ms = state->time_ms, distance = state->distance, value = state->value;
    int trailing = state->trailing, block = WORD_BITS - state->leading - trailing;
    size_t at;
    for (at = 0; at < count; at++) {
        uint64_t marks = peek_bits(&from);
        from.at++;
        if (marks & 1) {
            distance += take_change(&from);
            marks = peek_bits(&from);
        }
        else
            marks >>= 1;
        time_ms += distance;
        if ((time_ms | distance | (distance - 1)) >> 63)
            break;
        from.at += 1 + (marks & 1);
        if (marks & 1) {
            int head = 2;
            if (marks & 2) {
                block = (int)(marks >> 7 & 63) + 1;
                trailing = WORD_BITS - (int)(marks >> 2 & 31) - block;
                from.at += 11;
                head += 11;
            }
            if (block <= 0 || trailing < 0)
                break;
            if (head + block <= 56) { /* `marks` has these bits already */
                value ^= (marks >> head & ((1ULL << block) - 1)) << trailing;
                from.at += (size_t)block;
            }
            else
                value ^= take_bits(&from, block) << trailing;
        }
        if (times != NULL) {
            times[at] = (int64_t)time_ms;
            memcpy(values + at, &value, 8);
        }
    }
    if (at < count || (from.at + 7) / 8 > size) {
        PyErr_SetString(PyExc_ValueError, "a chunk of samples is damaged or out of order");
        return 0;
    }
    *state = (ChunkState){time_ms, distance, value, (uint32_t)from.at, (uint16_t)(WORD_BITS - block - trailing), (uint16_t)trailing};
    return 1;
}

/* The samples from one mark to before the next. */
typedef struct {
    ChunkState mark; /* its `bits` count from `data` */
    const char *data;
    size_t size, count;
} ChunkSegment;

static inline int
chunk_segment(PyObject *chunk, const ChunkHead *head, size_t index, ChunkSegment *segment)
{
    const int is_last = index + 1 == chunk_mark_count(head->count);
    const size_t end = is_last ? head->last.bits : chunk_mark(chunk, index + 1).bits;
    const ChunkState mark = chunk_mark(chunk, index);
    if (!demand(mark.bits <= end && end <= head->last.bits && end - mark.bits <= SEGMENT_SAMPLES * MAX_SAMPLE_BITS,
                "a chunk has a wrong mark"))
        return 0;
    *segment = (ChunkSegment){mark, PyByteArray_AS_STRING(chunk) + chunk_bits_offset(head->count) + mark.bits / 8,
                              (end + 7) / 8 - mark.bits / 8, is_last ? head->count - index * SEGMENT_SAMPLES : SEGMENT_SAMPLES};
    segment->mark.bits %= 8;
    return 1;
}

static inline int
chunk_decode_segment(const ChunkSegment *segment, int64_t *times, double *values)
{
    ChunkState state = segment->mark;
    times[0] = (int64_t)state.time_ms;
    memcpy(values, &state.value, 8);
    return chunk_decode(segment->data, segment->size, &state, segment->count - 1, times + 1, values + 1);
}

#endif

/* Reads the samples of a series by their places: from the chunks of miniredis/modules/timeseries/blocks.py, or from a
 * pair of plain arrays.
 */

#ifndef MINIREDIS_SAMPLE_VIEW_H
#define MINIREDIS_SAMPLE_VIEW_H

#include "sample_chunk.h"

FIELD(chunks); FIELD(count); FIELD(starts);

typedef struct {
    /* The present segment, which has the places from `first` to before `first + size`. */
    const int64_t *times;
    const double *values;
    int64_t first, size;
    /* Samples before `lowest` count as missing. */
    int64_t lowest, count;
    PyObject *chunks;
    Array starts;
} Samples;

static inline Samples
plain_samples(const int64_t *times, const double *values, int64_t count)
{
    return (Samples){times, values, 0, count, 0, count, NULL, {NULL, 0, 8}};
}

static int
open_samples(PyObject *blocks, Samples *samples)
{
    *samples = plain_samples(NULL, NULL, 0);
    return get_field(blocks, &chunks_field, &PyList_Type, &samples->chunks)
           && get_array(blocks, &starts_field, 8, &samples->starts)
           && get_integer(blocks, &count_field, &samples->count)
           && demand(samples->starts.count == PyList_GET_SIZE(samples->chunks)
                         && (samples->count > 0) == (PyList_GET_SIZE(samples->chunks) > 0),
                     "the lists of chunks have wrong lengths");
}

/* The segments that were decoded last, because an aggregation reads a bucket several times.  They are known by their
 * contents, since chunks change.  Decoding overwrites the oldest, so only one `Samples` may read from chunks at a time.
 */
#define RECENT_SEGMENTS 16
typedef struct {
    ChunkSegment segment;
    int64_t times[SEGMENT_SAMPLES];
    double values[SEGMENT_SAMPLES];
    char data[SEGMENT_SAMPLES * MAX_SAMPLE_BITS / 8 + 2];
} DecodedSegment;

static const DecodedSegment *
decoded_segment(const ChunkSegment *segment)
{
    static DecodedSegment recent[RECENT_SEGMENTS];
    static int oldest;
    DecodedSegment *slot;
    for (slot = recent; slot < recent + RECENT_SEGMENTS; slot++)
        if (slot->segment.count == segment->count && slot->segment.size == segment->size
            && memcmp(&slot->segment.mark, &segment->mark, sizeof(ChunkState)) == 0
            && memcmp(slot->data, segment->data, segment->size) == 0)
            return slot;
    slot = &recent[oldest];
    oldest = (oldest + 1) % RECENT_SEGMENTS;
    slot->segment.count = 0;
    if (!chunk_decode_segment(segment, slot->times, slot->values))
        return NULL;
    slot->segment = *segment;
    memcpy(slot->data, segment->data, segment->size);
    return slot;
}

/* A chunk, its head and the place of its first sample; NULL with an exception. */
static PyObject *
read_chunk(const Samples *samples, Py_ssize_t index, ChunkHead *head, int64_t *start)
{
    PyObject *chunk = PyList_GET_ITEM(samples->chunks, index);
    *start = ((const int64_t *)samples->starts.items)[index];
    return chunk_head(chunk, head) && demand(head->count > 0, "a chunk is empty") ? chunk : NULL;
}

/* Go to the segment of a place.  If the chunks are invalid, it sets an exception and the sample reads as zeros: callers
 * check for an exception when they are done.
 */
static void
enter_segment(Samples *samples, int64_t place)
{
    static const int64_t no_time = 0;
    static const double no_value = 0.0;
    const DecodedSegment *decoded;
    ChunkSegment segment;
    ChunkHead head;
    PyObject *chunk;
    int64_t start;
    Py_ssize_t index = 0, end = PyErr_Occurred() ? 0 : samples->starts.count;
    while (end - index > 1) {
        Py_ssize_t middle = (index + end) / 2;
        if (((const int64_t *)samples->starts.items)[middle] <= place)
            index = middle;
        else
            end = middle;
    }
    if (end > 0 && (chunk = read_chunk(samples, index, &head, &start)) != NULL
        && demand((uint64_t)(place - start) < head.count, "a chunk does not have its samples")
        && chunk_segment(chunk, &head, (size_t)(place - start) / SEGMENT_SAMPLES, &segment)
        && (decoded = decoded_segment(&segment)) != NULL) {
        samples->times = decoded->times;
        samples->values = decoded->values;
        samples->first = place - (place - start) % SEGMENT_SAMPLES;
        samples->size = (int64_t)segment.count;
        return;
    }
    samples->times = &no_time;
    samples->values = &no_value;
    samples->first = place;
    samples->size = 1;
}

static inline int64_t
index_in_segment(Samples *samples, int64_t place)
{
    if ((uint64_t)(place - samples->first) >= (uint64_t)samples->size)
        enter_segment(samples, place);
    return place - samples->first;
}

static inline int64_t
time_at(Samples *samples, int64_t place)
{
    int64_t index = index_in_segment(samples, place);
    return samples->times[index];
}

static inline double
value_at(Samples *samples, int64_t place)
{
    int64_t index = index_in_segment(samples, place);
    return samples->values[index];
}

/* Narrow the places among which the first sample after a time is to one segment, without decoding any. */
static void
find_segment(const Samples *samples, int64_t time_ms, int64_t *low, int64_t *high)
{
    Py_ssize_t index = 0, end = PyList_GET_SIZE(samples->chunks) - 1;
    size_t later = 0, marks;
    PyObject *chunk;
    ChunkHead head;
    int64_t start;
    *low = *high = 0;
    while (index < end) {
        Py_ssize_t middle = (index + end) / 2;
        if (read_chunk(samples, middle, &head, &start) == NULL)
            return;
        if ((int64_t)head.last.time_ms <= time_ms)
            index = middle + 1;
        else
            end = middle;
    }
    if ((chunk = read_chunk(samples, index, &head, &start)) == NULL)
        return;
    if ((int64_t)head.last.time_ms <= time_ms) {
        *low = *high = start + head.count;
        return;
    }
    for (marks = chunk_mark_count(head.count); later < marks;) {
        size_t middle = (later + marks) / 2;
        if ((int64_t)chunk_mark(chunk, middle).time_ms <= time_ms)
            later = middle + 1;
        else
            marks = middle;
    }
    *low = start + (int64_t)(later > 0 ? later - 1 : 0) * SEGMENT_SAMPLES;
    *high = start + (int64_t)Py_MIN(later * SEGMENT_SAMPLES, head.count);
}

/* The place of the first sample after a time. */
static int64_t
place_after(Samples *samples, int64_t time_ms)
{
    int64_t low = 0, high = samples->count;
    if (high == 0 || time_ms < 0)
        return 0;
    if (samples->chunks != NULL)
        find_segment(samples, time_ms, &low, &high);
    while (low < high) {
        int64_t middle = low + (high - low) / 2;
        if (time_at(samples, middle) <= time_ms)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

#endif

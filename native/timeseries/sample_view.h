/* Reads the samples of a series by their places: from the blocks of miniredis/modules/timeseries/blocks.py, or from a
 * pair of plain arrays.
 */

#ifndef MINIREDIS_SAMPLE_VIEW_H
#define MINIREDIS_SAMPLE_VIEW_H

#include "../common/fields.h"
#include "unpacking.h"

FIELD(count); FIELD(packed); FIELD(starts); FIELD(times); FIELD(values);

typedef struct {
    /* The present block, which has the places from `first` to before `first + size`. */
    const int64_t *times;
    const double *values;
    int64_t first, size;
    /* Samples before `lowest` count as missing. */
    int64_t lowest, count;
    PyObject *time_blocks, *value_blocks, *packed_blocks, *starts;
} Samples;

static inline Samples
plain_samples(const int64_t *times, const double *values, int64_t count)
{
    return (Samples){times, values, 0, count, 0, count, NULL, NULL, NULL, NULL};
}

static int
open_samples(PyObject *blocks, Samples *samples)
{
    *samples = plain_samples(NULL, NULL, 0);
    return get_field(blocks, &times_field, &PyList_Type, &samples->time_blocks)
           && get_field(blocks, &values_field, &PyList_Type, &samples->value_blocks)
           && get_field(blocks, &packed_field, &PyList_Type, &samples->packed_blocks)
           && get_field(blocks, &starts_field, &PyList_Type, &samples->starts)
           && get_integer(blocks, &count_field, &samples->count)
           && demand(PyList_GET_SIZE(samples->starts) > 0
                         && PyList_GET_SIZE(samples->starts) == PyList_GET_SIZE(samples->time_blocks)
                         && PyList_GET_SIZE(samples->starts) == PyList_GET_SIZE(samples->packed_blocks)
                         && PyList_GET_SIZE(samples->starts) == PyList_GET_SIZE(samples->value_blocks),
                     "the lists of blocks differ in length");
}

/* The beginning of a packed block: BLOCK_HEAD in gorilla.py. */
typedef struct {
    int64_t first_ms;
    uint64_t first_value;
    int64_t count;
} BlockHead;

static int
read_head(PyObject *packed, BlockHead *head)
{
    if (!demand(PyBytes_Check(packed) && PyBytes_GET_SIZE(packed) >= (Py_ssize_t)sizeof(BlockHead), "a block has no head"))
        return 0;
    memcpy(head, PyBytes_AS_STRING(packed), sizeof(BlockHead));
    return demand(head->count > 0 && head->count / 4 <= PyBytes_GET_SIZE(packed), "a block has too many samples");
}

/* The blocks that were unpacked last, because an aggregation reads a bucket several times.  Unpacking overwrites the
 * oldest, so only one `Samples` may read from blocks at a time.
 */
#define RECENT_BLOCKS 16
static struct {
    PyObject *packed;
    char *columns;
} recent_blocks[RECENT_BLOCKS];

static int
unpack_block(PyObject *packed, Array *times, Array *values)
{
    static int oldest;
    BlockHead head;
    int slot = 0;
    if (!read_head(packed, &head))
        return 0;
    while (slot < RECENT_BLOCKS && recent_blocks[slot].packed != packed)
        slot++;
    if (slot == RECENT_BLOCKS) {
        const BitReader from = {(const unsigned char *)PyBytes_AS_STRING(packed) + sizeof(BlockHead),
                                (size_t)PyBytes_GET_SIZE(packed) - sizeof(BlockHead), 0};
        char *columns = PyMem_Realloc(recent_blocks[oldest].columns, (size_t)head.count * 16);
        if (columns == NULL) {
            PyErr_NoMemory();
            return 0;
        }
        slot = oldest;
        oldest = (oldest + 1) % RECENT_BLOCKS;
        recent_blocks[slot].columns = columns;
        Py_CLEAR(recent_blocks[slot].packed);
        if (!unpack_into(from, head.count, (uint64_t)head.first_ms, head.first_value, columns, columns + head.count * 8))
            return 0;
        recent_blocks[slot].packed = Py_NewRef(packed);
    }
    *times = (Array){recent_blocks[slot].columns, (Py_ssize_t)head.count, 8};
    *values = (Array){recent_blocks[slot].columns + head.count * 8, (Py_ssize_t)head.count, 8};
    return 1;
}

static int
read_block(const Samples *samples, Py_ssize_t block, Array *times, Array *values)
{
    if (PyList_GET_ITEM(samples->packed_blocks, block) != Py_None)
        return unpack_block(PyList_GET_ITEM(samples->packed_blocks, block), times, values);
    return to_array(PyList_GET_ITEM(samples->time_blocks, block), 8, times)
           && to_array(PyList_GET_ITEM(samples->value_blocks, block), 8, values);
}

/* The first time of a block, without unpacking it; 0 with an exception. */
static int64_t
first_time_of(const Samples *samples, Py_ssize_t block)
{
    BlockHead head;
    Array times;
    if (PyList_GET_ITEM(samples->packed_blocks, block) != Py_None)
        return read_head(PyList_GET_ITEM(samples->packed_blocks, block), &head) ? head.first_ms : 0;
    if (!to_array(PyList_GET_ITEM(samples->time_blocks, block), 8, &times) || !demand(times.count > 0, "a block is empty"))
        return 0;
    return *(const int64_t *)times.items;
}

/* Go to the block of a place.  If the blocks are invalid, it sets an exception and the sample reads as zeros: callers
 * check for an exception when they are done.
 */
static void
enter_block(Samples *samples, int64_t place)
{
    static const int64_t no_time = 0;
    static const double no_value = 0.0;
    Array times, values;
    Py_ssize_t block = 0, end = samples->starts == NULL || PyErr_Occurred() ? 0 : PyList_GET_SIZE(samples->starts);
    while (end - block > 1) {
        Py_ssize_t middle = (block + end) / 2;
        if (PyLong_AsLongLong(PyList_GET_ITEM(samples->starts, middle)) <= place)
            block = middle;
        else
            end = middle;
    }
    if (end > 0 && to_integer(PyList_GET_ITEM(samples->starts, block), &samples->first)
        && read_block(samples, block, &times, &values)
        && demand(times.count == values.count && (uint64_t)(place - samples->first) < (uint64_t)times.count,
                  "a block does not have its samples")) {
        samples->times = times.items;
        samples->values = values.items;
        samples->size = times.count;
        return;
    }
    samples->times = &no_time;
    samples->values = &no_value;
    samples->first = place;
    samples->size = 1;
}

static inline int64_t
index_in_block(Samples *samples, int64_t place)
{
    if ((uint64_t)(place - samples->first) >= (uint64_t)samples->size)
        enter_block(samples, place);
    return place - samples->first;
}

static inline int64_t
time_at(Samples *samples, int64_t place)
{
    int64_t index = index_in_block(samples, place);
    return samples->times[index];
}

static inline double
value_at(Samples *samples, int64_t place)
{
    int64_t index = index_in_block(samples, place);
    return samples->values[index];
}

/* The place of the first sample after a time. */
static int64_t
place_after(Samples *samples, int64_t time_ms)
{
    int64_t low = 0, high = samples->count;
    if (high == 0 || time_ms < 0)
        return 0;
    if (time_at(samples, high - 1) <= time_ms)
        return high;
    if (samples->times[0] <= time_ms) /* most queries are about the last block */
        low = samples->first;
    else if (samples->starts != NULL) {
        /* Find the first block that begins later, so that only the one before it is unpacked. */
        Py_ssize_t later = 0, end = PyList_GET_SIZE(samples->starts) - 1;
        while (later < end && !PyErr_Occurred()) {
            Py_ssize_t middle = (later + end) / 2;
            if (first_time_of(samples, middle) <= time_ms)
                later = middle + 1;
            else
                end = middle;
        }
        if (later == 0 || PyErr_Occurred() || !to_integer(PyList_GET_ITEM(samples->starts, later - 1), &low)
            || !to_integer(PyList_GET_ITEM(samples->starts, later), &high))
            return 0;
    }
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

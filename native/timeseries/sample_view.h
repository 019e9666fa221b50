/* Reads the samples of a series by their places: from the blocks of miniredis/modules/timeseries/blocks.py, or from a
 * pair of plain arrays.
 */

#ifndef MINIREDIS_SAMPLE_VIEW_H
#define MINIREDIS_SAMPLE_VIEW_H

#include "../common/fields.h"

FIELD(count); FIELD(starts); FIELD(times); FIELD(values);

typedef struct {
    /* The present block, which has the places from `first` to before `first + size`. */
    const int64_t *times;
    const double *values;
    int64_t first, size;
    /* Samples before `lowest` count as missing. */
    int64_t lowest, count;
    PyObject *time_blocks, *value_blocks, *starts;
} Samples;

static inline Samples
plain_samples(const int64_t *times, const double *values, int64_t count)
{
    return (Samples){times, values, 0, count, 0, count, NULL, NULL, NULL};
}

static int
open_samples(PyObject *blocks, Samples *samples)
{
    *samples = plain_samples(NULL, NULL, 0);
    return get_field(blocks, &times_field, &PyList_Type, &samples->time_blocks)
           && get_field(blocks, &values_field, &PyList_Type, &samples->value_blocks)
           && get_field(blocks, &starts_field, &PyList_Type, &samples->starts)
           && get_integer(blocks, &count_field, &samples->count)
           && demand(PyList_GET_SIZE(samples->starts) > 0
                         && PyList_GET_SIZE(samples->starts) == PyList_GET_SIZE(samples->time_blocks)
                         && PyList_GET_SIZE(samples->starts) == PyList_GET_SIZE(samples->value_blocks),
                     "the lists of blocks differ in length");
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
        && to_array(PyList_GET_ITEM(samples->time_blocks, block), 8, &times)
        && to_array(PyList_GET_ITEM(samples->value_blocks, block), 8, &values)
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

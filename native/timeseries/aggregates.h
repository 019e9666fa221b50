/* Aggregates the samples of a time bucket.  The class Samples in miniredis/modules/timeseries/aggregates.py documents
 * this; each sum is formed in the same order as there, so that all digits are equal.
 */

#ifndef MINIREDIS_AGGREGATES_H
#define MINIREDIS_AGGREGATES_H

#include <math.h>
#include <string.h>

#include "sample_view.h"

typedef enum {
    A_MIN, A_MAX, A_SUM, A_AVG, A_COUNT, A_FIRST, A_LAST, A_RANGE, A_STD_P, A_STD_S, A_VAR_P, A_VAR_S, A_TWA, A_COUNT_NAN,
    A_COUNT_ALL, AGGREGATES
} Aggregate;

static int
to_aggregate(PyObject *name, Aggregate *found)
{
    static const char *const names[AGGREGATES] = {"min",   "max",   "sum",   "avg",   "count", "first",    "last",    "range",
                                                  "std.p", "std.s", "var.p", "var.s", "twa",   "countnan", "countall"};
    for (int number = 0; PyBytes_Check(name) && number < AGGREGATES; number++)
        if (PyBytes_AS_STRING(name)[0] == names[number][0] && strcmp(PyBytes_AS_STRING(name), names[number]) == 0) {
            *found = (Aggregate)number;
            return 1;
        }
    return demand(0, "there is no such aggregate");
}

/* The samples from `first` to before `end`, and what `summarize` finds out about those that are not NaN. */
typedef struct {
    int64_t first, end, begin_ms, end_ms;
    int is_backwards;
    int64_t numbers;
    double sum, squares, least, most;
} Bucket;

static inline int64_t
place_at_step(const Bucket *bucket, int64_t step)
{
    return bucket->is_backwards ? bucket->end - 1 - step : bucket->first + step;
}

static void
summarize(Samples *samples, Bucket *bucket)
{
    double sum = 0.0, squares = 0.0, least = INFINITY, most = -INFINITY;
    int64_t numbers = 0;
    for (int64_t step = 0; step < bucket->end - bucket->first; step++) {
        const double value = value_at(samples, place_at_step(bucket, step));
        if (isnan(value))
            continue;
        numbers++;
        sum += value;
        squares += value * value;
        least = value < least ? value : least;
        most = value > most ? value : most;
    }
    bucket->numbers = numbers;
    bucket->sum = sum;
    bucket->squares = squares;
    bucket->least = least;
    bucket->most = most;
}

static int
has_samples(const Bucket *bucket, Aggregate aggregate)
{
    const int64_t all = bucket->end - bucket->first;
    return aggregate == A_COUNT_ALL ? all > 0 : aggregate == A_COUNT_NAN ? all > bucket->numbers : bucket->numbers > 0;
}

/* The last sample before a place that is not NaN, or -1. */
static int64_t
number_before(Samples *samples, int64_t place)
{
    while (--place >= samples->lowest)
        if (!isnan(value_at(samples, place)))
            return place;
    return -1;
}

/* The first sample from a place on that is not NaN, or -1. */
static int64_t
number_from(Samples *samples, int64_t place)
{
    for (; place < samples->count; place++)
        if (!isnan(value_at(samples, place)))
            return place;
    return -1;
}

static double
between(Samples *samples, int64_t one, int64_t other, int64_t time_ms)
{
    const int64_t first_ms = time_at(samples, one), length_ms = time_at(samples, other) - first_ms;
    const double value = value_at(samples, one);
    return value + (double)(time_ms - first_ms) * (value_at(samples, other) - value) / (double)length_ms;
}

static double
trapezoid(double one, double other, int64_t length_ms)
{
    return (one + other) * (double)length_ms / 2.0;
}

static double
time_weighted(Samples *samples, const Bucket *bucket)
{
    const int64_t first = number_from(samples, bucket->first), last = number_before(samples, bucket->end);
    const int64_t before = number_before(samples, bucket->first), after = number_from(samples, bucket->end);
    int64_t from_ms = time_at(samples, first), to_ms = time_at(samples, last), previous_ms = -1;
    double head = 0.0, tail = 0.0, area = 0.0, previous = 0.0;
    if (before >= 0) {
        head = between(samples, before, first, bucket->begin_ms);
        head = trapezoid(head, value_at(samples, first), from_ms - bucket->begin_ms);
        from_ms = bucket->begin_ms;
    }
    if (after >= 0) {
        tail = between(samples, last, after, bucket->end_ms);
        tail = trapezoid(tail, value_at(samples, last), bucket->end_ms - to_ms);
        to_ms = bucket->end_ms;
    }
    if (from_ms == to_ms)
        return value_at(samples, bucket->is_backwards ? first : last);
    area += bucket->is_backwards ? tail : head;
    for (int64_t step = 0; step < bucket->end - bucket->first; step++) {
        const int64_t place = place_at_step(bucket, step), time_ms = time_at(samples, place);
        const double value = value_at(samples, place);
        if (isnan(value))
            continue;
        if (previous_ms >= 0)
            area += trapezoid(previous, value, bucket->is_backwards ? previous_ms - time_ms : time_ms - previous_ms);
        previous = value;
        previous_ms = time_ms;
    }
    area += bucket->is_backwards ? head : tail;
    return area / (double)(to_ms - from_ms);
}

static double
average(Samples *samples, const Bucket *bucket)
{
    const double count = (double)bucket->numbers;
    double sum = 0.0;
    if (!isinf(bucket->sum))
        return bucket->sum / count;
    for (int64_t step = 0; step < bucket->end - bucket->first; step++) {
        const double value = value_at(samples, place_at_step(bucket, step));
        if (!isnan(value))
            sum += value / count;
    }
    return sum;
}

static double
spread(const Bucket *bucket, Aggregate aggregate)
{
    const double count = (double)bucket->numbers, sum = bucket->sum, mean = sum / count;
    double variance = (bucket->squares - 2 * sum * sum / count + mean * mean * count) / count;
    if (aggregate == A_STD_S || aggregate == A_VAR_S)
        variance = count == 1 ? 0.0 : variance * count / (count - 1);
    if (aggregate == A_VAR_P || aggregate == A_VAR_S)
        return variance;
    return variance >= 0 ? sqrt(variance) : NAN;
}

/* Of a summarized bucket that has samples for this aggregate. */
static double
aggregate_of(Samples *samples, const Bucket *bucket, Aggregate aggregate)
{
    switch (aggregate) {
    case A_MIN: return bucket->least;
    case A_MAX: return bucket->most;
    case A_SUM: return bucket->sum;
    case A_AVG: return average(samples, bucket);
    case A_COUNT: return (double)bucket->numbers;
    case A_FIRST: return value_at(samples, number_from(samples, bucket->first));
    case A_LAST: return value_at(samples, number_before(samples, bucket->end));
    case A_RANGE: return bucket->most - bucket->least;
    case A_TWA: return time_weighted(samples, bucket);
    case A_COUNT_NAN: return (double)(bucket->end - bucket->first - bucket->numbers);
    case A_COUNT_ALL: return (double)(bucket->end - bucket->first);
    default: return spread(bucket, aggregate);
    }
}

/* Of a bucket without samples for this aggregate. */
static double
aggregate_of_none(Samples *samples, const Bucket *bucket, Aggregate aggregate)
{
    int64_t before, after;
    if (aggregate == A_SUM || aggregate == A_COUNT || aggregate == A_COUNT_NAN || aggregate == A_COUNT_ALL)
        return 0.0;
    if ((aggregate != A_LAST && aggregate != A_TWA) || (before = number_before(samples, bucket->first)) < 0)
        return NAN;
    if (aggregate == A_LAST)
        return value_at(samples, before);
    if ((after = number_from(samples, bucket->first)) < 0)
        return NAN;
    return (between(samples, before, after, bucket->begin_ms) + between(samples, before, after, bucket->end_ms)) / 2.0;
}

#endif

/* Selects, aggregates and encodes the samples of time series.  miniredis/modules/timeseries/ranges.py and replies.py do
 * the same in Python and document it; the tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "../common/decimal.h"
#include "../common/double_text.h"
#include "../common/output.h"
#include "aggregates.h"

FIELD(aggregates); FIELD(align_ms); FIELD(bounds); FIELD(bucket_ms); FIELD(fills); FIELD(first_ms); FIELD(last_ms);
FIELD(most); FIELD(times); FIELD(shown_after_ms);

#define MAX_AGGREGATES 16
/* No sum or difference of two times below this overflows. */
#define SAFE_MS ((int64_t)1 << 62)
/* Integers with more digits are written with an exponent. */
#define MAX_WHOLE_DIGITS 16
#define MAX_SAMPLE_TEXT (2 * (INTEGER_TEXT + 3) + MAX_AGGREGATES * (DOUBLE_TEXT + 3))

/* -- encoding */

static char *
put_text(char *to, const char *text)
{
    size_t size = strlen(text);
    memcpy(to, text, size);
    return to + size;
}

/* A value in the form of `shown` for RESP2, of `format_double` for RESP3.  NULL with an exception. */
static char *
put_value(char *to, double value, int is_resp3)
{
    char room[DECIMAL_DIGITS], *digits;
    Decimal decimal;
    int count, point;
    if (is_resp3 && !(fabs(value) >= 0.001 && fabs(value) < 10000)) {
        count = double_text(value, to);
        return count < 0 ? NULL : to + count;
    }
    if (isnan(value))
        return put_text(to, "NaN");
    if (signbit(value))
        *to++ = '-';
    if (value == 0 || isinf(value))
        return put_text(to, value == 0 ? "0" : "Infinity");
    decimal = shortest_decimal(value);
    digits = digits_before(room + DECIMAL_DIGITS, decimal.digits);
    count = (int)(room + DECIMAL_DIGITS - digits);
    point = count + decimal.exponent;
    if (is_resp3 || (point > 0 && (point <= count || point <= MAX_WHOLE_DIGITS)))
        return put_positional(to, digits, count, point);
    to = put_positional(to, digits, count, 1);
    *to++ = 'E';
    return put_signed(to, point - 1);
}

static char *
put_sample(char *to, uint64_t time_ms, const double *values, int count, int is_resp3)
{
    char room[DECIMAL_DIGITS], *digits = digits_before(room + DECIMAL_DIGITS, time_ms);
    size_t size = (size_t)(room + DECIMAL_DIGITS - digits);
    to = put_header(to, '*', (unsigned long long)count + 1);
    *to++ = ':';
    memcpy(to, digits, size);
    to += size;
    for (int at = 0; at < count && to != NULL; at++)
        to = put_value(put_text(to, is_resp3 ? "\r\n," : "\r\n+"), values[at], is_resp3);
    return to == NULL ? NULL : put_text(to, "\r\n");
}

/* encode_sample(time_ms, value, resp) -> bytes */
static PyObject *
encode_sample(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    char text[MAX_SAMPLE_TEXT], *end;
    int64_t time_ms, resp;
    double value;
    if (!demand(nargs == 3, "encode_sample(time_ms, value, resp)") || !to_integer(args[0], &time_ms)
        || !to_double(args[1], &value) || !to_integer(args[2], &resp))
        return NULL;
    end = put_sample(text, (uint64_t)time_ms, &value, 1, resp == 3);
    return end == NULL ? NULL : PyBytes_FromStringAndSize(text, end - text);
}

/* -- ranges */

/* RangeOptions */
typedef struct {
    int64_t first_ms, last_ms, most, bucket_ms, align_ms, shown_after_ms, max_buckets;
    Aggregate aggregates[MAX_AGGREGATES];
    int aggregate_count, fills, needs_neighbours, has_bounds;
    double low, high;
    PyObject *times; /* a list, or NULL without FILTER_BY_TS */
} Span;

/* A sample of one of the series that are reduced; `order` keeps those of the same time in the order of the series. */
typedef struct {
    int64_t time_ms, order;
    double value;
} Collected;

/* Receives the samples of a range, and encodes or collects them. */
typedef struct {
    Output out;
    int64_t count, most;
    int is_reverse, is_resp3, collects;
} Receiver;

typedef enum { FAILED, DONE, LEFT_TO_PYTHON } Outcome;

static int
open_aggregation(PyObject *options, PyObject *names, Span *span)
{
    int64_t fills;
    if (!get_integer(options, &bucket_ms_field, &span->bucket_ms) || !get_integer(options, &align_ms_field, &span->align_ms)
        || !get_integer(options, &shown_after_ms_field, &span->shown_after_ms) || !get_integer(options, &fills_field, &fills)
        || !demand(PyList_GET_SIZE(names) <= MAX_AGGREGATES && span->bucket_ms > 0 && span->align_ms >= 0, "invalid buckets"))
        return 0;
    span->needs_neighbours = span->fills = fills != 0;
    for (; span->aggregate_count < PyList_GET_SIZE(names); span->aggregate_count++) {
        if (!to_aggregate(PyList_GET_ITEM(names, span->aggregate_count), &span->aggregates[span->aggregate_count]))
            return 0;
        span->needs_neighbours |= span->aggregates[span->aggregate_count] == A_TWA;
    }
    return 1;
}

static int
open_span(PyObject *options, Span *span)
{
    PyObject *names, *bounds;
    int is_valid;
    if (!get_integer(options, &first_ms_field, &span->first_ms) || !get_integer(options, &last_ms_field, &span->last_ms)
        || !get_integer(options, &most_field, &span->most) || !get_field(options, &times_field, NULL, &span->times)
        || !demand(span->first_ms >= 0 && (span->times == Py_None || PyList_Check(span->times)), "invalid times")
        || !get_field(options, &aggregates_field, &PyList_Type, &names)
        || (PyList_GET_SIZE(names) > 0 && !open_aggregation(options, names, span))
        || (bounds = new_field(options, &bounds_field)) == NULL)
        return 0;
    if (span->times == Py_None)
        span->times = NULL;
    span->has_bounds = bounds != Py_None;
    is_valid = !span->has_bounds || PyArg_Parse(bounds, "(dd)", &span->low, &span->high);
    Py_DECREF(bounds);
    return is_valid;
}

static int
wants_more(const Receiver *receiver)
{
    return receiver->count != receiver->most;
}

static int
receive(Receiver *receiver, int64_t time_ms, const double *values, int count)
{
    char *end;
    if (!reserve(&receiver->out, MAX_SAMPLE_TEXT)) {
        PyErr_NoMemory();
        return 0;
    }
    receiver->count++;
    if (receiver->collects)
        return add_bytes(&receiver->out, (&(Collected){time_ms, receiver->count, values[0]}), sizeof(Collected));
    end = put_sample(receiver->out.at, (uint64_t)time_ms, values, count, receiver->is_resp3);
    if (end != NULL)
        receiver->out.at = end;
    return end != NULL;
}

/* Pass on the samples from `begin` to before `end` that the filters allow. */
static int
receive_filtered(Samples *samples, const Span *span, int64_t begin, int64_t end, Receiver *receiver)
{
    const int64_t steps = span->times == NULL ? end - begin : PyList_GET_SIZE(span->times);
    for (int64_t step = 0; step < steps && wants_more(receiver); step++) {
        int64_t index = receiver->is_reverse ? steps - 1 - step : step, place = begin + index, time_ms;
        double value;
        if (span->times != NULL) {
            if (!to_integer(PyList_GET_ITEM(span->times, (Py_ssize_t)index), &time_ms))
                return 0;
            place = place_after(samples, time_ms) - 1;
            if (place < begin || place >= end || time_at(samples, place) != time_ms)
                continue;
        }
        value = value_at(samples, place);
        if ((!span->has_bounds || (span->low <= value && value <= span->high))
            && !receive(receiver, time_at(samples, place), &value, 1))
            return 0;
    }
    return 1;
}

static int64_t
bucket_of(const Span *span, int64_t time_ms)
{
    int64_t rest = (time_ms - span->align_ms) % span->bucket_ms;
    return time_ms - (rest < 0 ? rest + span->bucket_ms : rest);
}

static int
receive_bucket(Samples *samples, const Span *span, Bucket *bucket, int64_t start_ms, Receiver *receiver)
{
    double values[MAX_AGGREGATES];
    int is_shown = span->fills;
    bucket->begin_ms = Py_MAX(start_ms, span->first_ms);
    bucket->end_ms = Py_MIN(start_ms + span->bucket_ms, span->last_ms);
    summarize(samples, bucket);
    for (int at = 0; at < span->aggregate_count; at++)
        is_shown |= has_samples(bucket, span->aggregates[at]);
    if (!is_shown)
        return 1;
    for (int at = 0; at < span->aggregate_count; at++)
        values[at] = (has_samples(bucket, span->aggregates[at]) ? aggregate_of : aggregate_of_none)(
            samples, bucket, span->aggregates[at]);
    return receive(receiver, Py_MAX(start_ms, 0) + span->shown_after_ms, values, span->aggregate_count);
}

/* Aggregate the samples from `begin` to before `end`. */
static Outcome
receive_buckets(Samples *samples, const Span *span, int64_t begin, int64_t end, Receiver *receiver)
{
    const int is_reverse = receiver->is_reverse;
    int64_t start_ms = 0, to_fill = 0, next = is_reverse ? Py_MAX(begin, end) : begin;
    if (span->fills) {
        int64_t first_ms, last_ms;
        if (begin == end && (begin <= samples->lowest || begin >= samples->count))
            return DONE;
        first_ms = Py_MAX(span->first_ms, time_at(samples, samples->lowest));
        last_ms = Py_MIN(span->last_ms, time_at(samples, samples->count - 1));
        if (first_ms >= SAFE_MS)
            return LEFT_TO_PYTHON;
        to_fill = (bucket_of(span, last_ms) - bucket_of(span, first_ms)) / span->bucket_ms + 1;
        if (to_fill > span->max_buckets)
            return LEFT_TO_PYTHON;
        start_ms = bucket_of(span, is_reverse ? last_ms : first_ms);
    }
    while (wants_more(receiver) && (span->fills ? to_fill-- > 0 : is_reverse ? next > begin : next < end)) {
        Bucket bucket = {.first = next, .end = next, .is_backwards = is_reverse};
        if (!span->fills)
            start_ms = bucket_of(span, time_at(samples, is_reverse ? next - 1 : next));
        if (is_reverse)
            while (bucket.first > begin && time_at(samples, bucket.first - 1) >= start_ms)
                next = --bucket.first;
        else
            while (bucket.end < end && time_at(samples, bucket.end) < start_ms + span->bucket_ms)
                next = ++bucket.end;
        if (!receive_bucket(samples, span, &bucket, start_ms, receiver))
            return FAILED;
        start_ms += is_reverse ? -span->bucket_ms : span->bucket_ms;
    }
    return DONE;
}

/* Put the collected samples into plain arrays, which the caller frees with PyMem_Free of `times`. */
static int
to_plain_samples(const Receiver *receiver, Samples *samples)
{
    const Collected *collected = (const Collected *)receiver->out.start;
    int64_t *times = PyMem_Malloc((size_t)receiver->count * (sizeof(int64_t) + sizeof(double)));
    double *values;
    if (times == NULL) {
        PyErr_NoMemory();
        return 0;
    }
    values = (double *)(times + receiver->count);
    for (int64_t at = 0; at < receiver->count; at++) {
        times[at] = collected[at].time_ms;
        values[at] = collected[at].value;
    }
    *samples = plain_samples(times, values, receiver->count);
    return 1;
}

static Receiver
new_collector(void)
{
    return (Receiver){.out = {.most = PY_SSIZE_T_MAX / 2}, .most = -1, .collects = 1};
}

/* `source` is a pair of blocks and a retention. */
static Outcome
receive_range(PyObject *source, const Span *span, Receiver *receiver)
{
    Samples samples, filtered;
    Receiver collector = new_collector();
    Outcome outcome = FAILED;
    int64_t retention_ms, last_ms, kept, begin, end;
    if (!demand(PyTuple_Check(source) && PyTuple_GET_SIZE(source) == 2, "a source is a pair")
        || !open_samples(PyTuple_GET_ITEM(source, 0), &samples) || !to_integer(PyTuple_GET_ITEM(source, 1), &retention_ms))
        return FAILED;
    if (samples.count <= 0)
        return DONE;
    if (!get_integer(PyTuple_GET_ITEM(source, 0), &last_ms_field, &last_ms))
        return FAILED;
    kept = retention_ms > 0 ? place_after(&samples, last_ms - retention_ms - 1) : 0;
    begin = place_after(&samples, span->first_ms - 1);
    begin = Py_MAX(begin, kept);
    end = place_after(&samples, span->last_ms);
    end = Py_MAX(end, begin);
    if (span->aggregate_count == 0)
        return receive_filtered(&samples, span, begin, end, receiver) ? DONE : FAILED;
    if (last_ms >= SAFE_MS || span->bucket_ms >= SAFE_MS || span->align_ms >= SAFE_MS)
        return LEFT_TO_PYTHON;
    if (span->times == NULL && !span->has_bounds) {
        samples.lowest = span->needs_neighbours ? kept : 0;
        return receive_buckets(&samples, span, begin, end, receiver);
    }
    if (span->needs_neighbours) {
        begin = kept;
        end = samples.count;
    }
    if (receive_filtered(&samples, span, begin, end, &collector) && to_plain_samples(&collector, &filtered)) {
        begin = place_after(&filtered, span->first_ms - 1);
        outcome = receive_buckets(&filtered, span, begin, place_after(&filtered, span->last_ms), receiver);
        PyMem_Free((void *)filtered.times);
    }
    free(collector.out.start);
    return outcome;
}

/* -- GROUPBY */

static int
compare_collected(const void *left, const void *right)
{
    const Collected *one = left, *other = right;
    if (one->time_ms != other->time_ms)
        return one->time_ms < other->time_ms ? -1 : 1;
    return one->order < other->order ? -1 : one->order > other->order;
}

static int
reduce_equal_times(Samples *samples, Aggregate reducer, Receiver *receiver)
{
    for (int64_t done = 0; done < samples->count && wants_more(receiver);) {
        const int64_t place = receiver->is_reverse ? samples->count - 1 - done : done, time_ms = samples->times[place];
        Bucket bucket = {.first = place, .end = place + 1};
        double value = reducer == A_COUNT || reducer == A_COUNT_NAN ? 0.0 : NAN;
        while (bucket.first > 0 && samples->times[bucket.first - 1] == time_ms)
            bucket.first--;
        while (bucket.end < samples->count && samples->times[bucket.end] == time_ms)
            bucket.end++;
        summarize(samples, &bucket);
        if (has_samples(&bucket, reducer))
            value = aggregate_of(samples, &bucket, reducer);
        if (!receive(receiver, time_ms, &value, 1))
            return 0;
        done += bucket.end - bucket.first;
    }
    return 1;
}

static Outcome
receive_reduced(PyObject *sources, const Span *span, PyObject *name, Receiver *receiver)
{
    Receiver collector = new_collector();
    Samples samples;
    Aggregate reducer = A_SUM;
    Outcome outcome = to_aggregate(name, &reducer) ? DONE : FAILED;
    for (Py_ssize_t at = 0; at < PyList_GET_SIZE(sources) && outcome == DONE; at++)
        outcome = receive_range(PyList_GET_ITEM(sources, at), span, &collector);
    if (outcome == DONE && collector.count > 0) {
        qsort(collector.out.start, (size_t)collector.count, sizeof(Collected), compare_collected);
        outcome = FAILED;
        if (to_plain_samples(&collector, &samples)) {
            outcome = reduce_equal_times(&samples, reducer, receiver) ? DONE : FAILED;
            PyMem_Free((void *)samples.times);
        }
    }
    free(collector.out.start);
    return outcome;
}

/* encode_range(sources, span, reducer, is_reverse, resp, max_buckets) -> (count, bytes) | None */
static PyObject *
encode_range(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    static Output kept = {.most = PY_SSIZE_T_MAX / 2};
    Span span = {0};
    Receiver receiver;
    Outcome outcome;
    PyObject *result = NULL;
    int64_t resp;
    if (!demand(nargs == 6 && PyList_Check(args[0]) && PyList_GET_SIZE(args[0]) > 0 && PyBytes_Check(args[2]),
                "encode_range(sources, span, reducer, is_reverse, resp, max_buckets)")
        || !open_span(args[1], &span) || !to_integer(args[4], &resp) || !to_integer(args[5], &span.max_buckets))
        return NULL;
    receiver = (Receiver){.out = kept, .most = span.most, .is_reverse = args[3] == Py_True, .is_resp3 = resp == 3};
    if (PyBytes_GET_SIZE(args[2]) > 0)
        outcome = receive_reduced(args[0], &span, args[2], &receiver);
    else
        outcome = receive_range(PyList_GET_ITEM(args[0], 0), &span, &receiver);
    if (!PyErr_Occurred())
        result = outcome == DONE ? PyBytes_FromStringAndSize(receiver.out.start, (Py_ssize_t)output_size(&receiver.out))
                                 : Py_NewRef(Py_None);
    clear_output(&receiver.out);
    kept = receiver.out;
    return result == NULL || result == Py_None ? result : Py_BuildValue("(LN)", (long long)receiver.count, result);
}

/* -- compaction rules and new samples */

/* aggregate_bucket(blocks, name, begin_ms, end_ms) -> float | None; its twin is in aggregates.py */
static PyObject *
aggregate_bucket(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Samples samples;
    Bucket bucket = {0};
    Aggregate aggregate = A_SUM;
    double value;
    if (!demand(nargs == 4, "aggregate_bucket(blocks, name, begin_ms, end_ms)") || !open_samples(args[0], &samples)
        || !to_aggregate(args[1], &aggregate) || !to_integer(args[2], &bucket.begin_ms)
        || !to_integer(args[3], &bucket.end_ms)
        || !demand(bucket.begin_ms >= 0 && bucket.end_ms >= 0, "times are not negative"))
        return NULL;
    bucket.first = place_after(&samples, bucket.begin_ms - 1);
    bucket.end = place_after(&samples, bucket.end_ms - 1);
    samples.lowest = 0;
    summarize(&samples, &bucket);
    if (!has_samples(&bucket, aggregate))
        return PyErr_Occurred() ? NULL : Py_NewRef(Py_None);
    value = aggregate_of(&samples, &bucket, aggregate);
    return PyErr_Occurred() ? NULL : PyFloat_FromDouble(value);
}

static PyMethodDef methods[] = {
    FAST_FUNCTION(encode_sample), FAST_FUNCTION(encode_range), FAST_FUNCTION(aggregate_bucket),
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_ranges", "Ranges of time series in C.", -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__ranges(void)
{
    prepare_decimals();
    return PyModule_Create(&module);
}

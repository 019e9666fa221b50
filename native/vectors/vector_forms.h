/* Converts vectors between the formats of callers and of storage; part of vectors.c. */

#include "vector_links.h"

/* The size of one number in the format of callers. */
static size_t
number_bytes(const Graph *graph)
{
    return graph->kind == KIND_F64 ? 8 : graph->kind == KIND_F16 || graph->kind == KIND_BF16 ? 2 : 4;
}

/* Divide a vector by its length and return the length; 1 for a vector of zeros.  The order of additions is that of
 * Redis, so that replies have the same digits.
 */
static double
normalize(float *numbers, size_t count)
{
    float sum = 0;
    size_t at;
    for (at = 0; at + 4 <= count; at += 4)
        sum += numbers[at] * numbers[at] + numbers[at + 1] * numbers[at + 1] + numbers[at + 2] * numbers[at + 2]
               + numbers[at + 3] * numbers[at + 3];
    for (; at < count; at++)
        sum += numbers[at] * numbers[at];
    if (sum == 0)
        return 1;
    sum = sqrtf(sum);
    for (at = 0; at < count; at++)
        numbers[at] /= sum;
    return sum;
}

static void
quantize(Graph *graph, const float *numbers, int8_t *into)
{
    float range = 0, scale;
    size_t at, count = graph->dimension;
    for (at = 0; at < count; at++)
        if (fabsf(numbers[at]) > range)
            range = fabsf(numbers[at]);
    graph->query.range = range;
    if (range == 0) {
        memset(into, 0, count);
        return;
    }
    scale = 127.0f / range;
    for (at = 0; at < count; at++) {
        float scaled = roundf(numbers[at] * scale);
        into[at] = scaled >= -127 && scaled <= 127 ? (int8_t)scaled : 0; /* 0 for NaN */
    }
}

/* Convert a vector from a caller to the storage format, in `graph->query`.  -1 with an exception. */
static int
read_vector(Graph *graph, const Py_buffer *given)
{
    size_t at, count = graph->dimension;
    float *numbers = graph->numbers;
    Point *point = &graph->query;
    if ((size_t)given->len != count * number_bytes(graph)) {
        PyErr_Format(PyExc_ValueError, "a vector of this index has %zu bytes", count * number_bytes(graph));
        return -1;
    }
    point->norm = 1;
    point->range = 0;
    if (graph->shares) {
        memcpy(point->vector, given->buf, graph->vector_bytes);
        if (graph->metric == COSINE) {
            double square = kernels->dot[graph->kind](point->vector, point->vector, count);
            point->norm = square == 0 ? 1 : sqrt(square);
        }
        return 0;
    }
    if (graph->kind == KIND_F64) {
        double *doubles = point->vector, sum = 0;
        memcpy(doubles, given->buf, count * 8);
        if (graph->metric == COSINE) {
            for (at = 0; at < count; at++)
                sum += doubles[at] * doubles[at];
            point->norm = sum == 0 ? 1 : sqrt(sum);
            for (at = 0; at < count; at++)
                doubles[at] /= point->norm;
        }
        return 0;
    }
    if (graph->kind == KIND_F16 || graph->kind == KIND_BF16) {
        uint16_t *halves = point->vector;
        memcpy(halves, given->buf, count * 2);
        if (graph->metric != COSINE)
            return 0;
        for (at = 0; at < count; at++)
            numbers[at] = graph->kind == KIND_F16 ? half_to_float(halves[at]) : brain_to_float(halves[at]);
        point->norm = normalize(numbers, count);
        for (at = 0; at < count; at++)
            halves[at] = graph->kind == KIND_F16 ? float_to_half(numbers[at]) : float_to_brain(numbers[at]);
        return 0;
    }
    memcpy(numbers, given->buf, count * 4);
    if (graph->metric == COSINE)
        point->norm = normalize(numbers, count);
    if (graph->kind == KIND_F32) {
        memcpy(point->vector, numbers, count * 4);
    } else if (graph->kind == KIND_Q8) {
        quantize(graph, numbers, point->vector);
        if (graph->metric == L2) {
            double scale = (double)point->range / 127;
            point->norm = kernels->dot[KIND_Q8](point->vector, point->vector, count) * scale * scale;
        }
    } else {
        uint64_t *words = point->vector;
        memset(words, 0, graph->vector_bytes);
        for (at = 0; at < count; at++)
            if (numbers[at] > 0)
                words[at / 64] |= (uint64_t)1 << (at & 63);
    }
    return 0;
}

/* Convert a stored vector to the format of callers, with the precision that was stored. */
static PyObject *
write_vector(Graph *graph, const Node *node)
{
    size_t at, count = graph->dimension;
    const void *stored = vector_of(graph, node);
    PyObject *made = PyBytes_FromStringAndSize(NULL, (Py_ssize_t)(count * number_bytes(graph)));
    char *into;
    float norm = graph->metric == COSINE ? (float)node->norm : 1.0f;
    if (made == NULL)
        return NULL;
    into = PyBytes_AS_STRING(made);
    for (at = 0; at < count; at++) {
        float number;
        if (graph->kind == KIND_F64) {
            double wide = ((const double *)stored)[at] * (graph->metric == COSINE ? node->norm : 1.0);
            memcpy(into + 8 * at, &wide, 8);
            continue;
        }
        if (graph->kind == KIND_F16 || graph->kind == KIND_BF16) {
            uint16_t half = ((const uint16_t *)stored)[at];
            if (graph->metric == COSINE)
                half = graph->kind == KIND_F16 ? float_to_half(half_to_float(half) * norm)
                                               : float_to_brain(brain_to_float(half) * norm);
            memcpy(into + 2 * at, &half, 2);
            continue;
        }
        if (graph->kind == KIND_BIN)
            number = ((const uint64_t *)stored)[at / 64] >> (at & 63) & 1 ? 1.0f : -1.0f;
        else if (graph->kind == KIND_Q8)
            number = ((const int8_t *)stored)[at] * node->range / 127 * norm;
        else
            number = ((const float *)stored)[at] * norm;
        memcpy(into + 4 * at, &number, 4);
    }
    return made;
}

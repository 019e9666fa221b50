/* Changes, reads and loads chunks of samples; sample_chunk.h has their layout.  miniredis/modules/timeseries/gorilla.py
 * has the same functions in Python and documents them.  The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "sample_chunk.h"

#define MAX_LEADING 31
#define UNSET 32
#define MAX_DATA_BYTES (1 << 28)

/* Add `length` bits at the bit `*used`, where there are only zeros. */
static inline void
put_bits(unsigned char *data, uint32_t *used, uint64_t bits, int length)
{
    const int filled = (int)(*used % WORD_BITS);
    unsigned char *word = data + *used / WORD_BITS * 8;
    uint64_t low, high;
    bits = low_bits(bits, length);
    memcpy(&low, word, 8);
    low |= PY_LITTLE_ENDIAN ? bits << filled : __builtin_bswap64(bits << filled);
    memcpy(word, &low, 8);
    if (filled + length > WORD_BITS) {
        high = PY_LITTLE_ENDIAN ? bits >> (WORD_BITS - filled) : __builtin_bswap64(bits >> (WORD_BITS - filled));
        memcpy(word + 8, &high, 8);
    }
    *used += (uint32_t)length;
}

/* The length of the chunk when it is full, if further samples take as many bits as those so far. */
static size_t
expected_length(const ChunkHead *head)
{
    const uint64_t bits = (uint64_t)head->size * 8;
    return chunk_length((size_t)(head->count * bits / (head->last.bits + 1)), (size_t)bits);
}

/* The memory to reserve for a chunk of this length: that of a usual full chunk, or a half of it, a quarter, ... */
static size_t
room_for(size_t length, size_t size)
{
    size_t room = sizeof(ChunkHead) + size / 8 + size;
    while (room / 2 >= length)
        room /= 2;
    return room;
}

/* Make room for one more sample that ends at the bit `bits`.
 *
 * By itself a bytearray grows by an eighth.  Many series that do so together leave holes of all sizes in the heap, nearly
 * a chunk each; with few sizes the holes are used again.  A bytearray keeps its memory while it is at least half full.
 * The last step reserves no more than the chunk is expected to need, so that the next full chunk fits its hole exactly.
 */
static int
grow(PyObject *chunk, const ChunkHead *head, size_t bits)
{
    const size_t old = (size_t)PyByteArray_GET_SIZE(chunk), length = chunk_length(head->count + 1, bits);
    const size_t from = chunk_bits_offset(head->count), to = chunk_bits_offset(head->count + 1);
    size_t room;
    char *start;
    if (length == old)
        return 1;
    room = room_for(length, head->size);
    if (old <= room / 2 && PyByteArray_Resize(chunk, (Py_ssize_t)Py_MIN(room, Py_MAX(expected_length(head), length))) < 0)
        return 0;
    if (PyByteArray_Resize(chunk, (Py_ssize_t)length) < 0)
        return 0;
    start = PyByteArray_AS_STRING(chunk);
    memset(start + old, 0, length - old);
    if (to != from)
        memmove(start + to, start + from, old - from);
    return 1;
}

/* 1, or 0 if the sample does not fit, or -1 with an exception.  The caller stores the head in the chunk. */
static inline int
add_sample(PyObject *chunk, ChunkHead *head, uint64_t time_ms, uint64_t value)
{
    ChunkState next = {time_ms, 0, value, 0, UNSET, UNSET};
    struct {
        uint64_t bits;
        int length;
    } parts[4] = {{0, 1}, {0, 0}, {0, 1}, {0, 0}}; /* the prefix and the rest of the time, then of the value */
    size_t end = 0;
    if (head->count > 0) {
        const uint64_t changed = value ^ head->last.value;
        const int64_t change = (int64_t)(time_ms - head->last.time_ms - head->last.distance);
        next = head->last;
        next.distance = time_ms - next.time_ms, next.time_ms = time_ms, next.value = value;
        if (change != 0) {
            int kind = 0;
            while (kind < 5 && (change < -(1LL << (WIDTHS[kind] - 1)) || change >= 1LL << (WIDTHS[kind] - 1)))
                kind++;
            parts[0].bits = (1ULL << (kind + 1)) - 1, parts[0].length = kind < 5 ? kind + 2 : 6;
            parts[1].bits = (uint64_t)change, parts[1].length = kind < 5 ? WIDTHS[kind] : WORD_BITS;
        }
        if (changed != 0) {
            const int zeros = __builtin_clzll(changed), behind = __builtin_ctzll(changed);
            const int ahead = zeros < MAX_LEADING ? zeros : MAX_LEADING, block = WORD_BITS - ahead - behind;
            parts[2].bits = 1, parts[2].length = 2;
            if (ahead < next.leading || behind < next.trailing || 11 + block <= WORD_BITS - next.leading - next.trailing) {
                parts[2].bits = 3 | (uint64_t)ahead << 2 | (uint64_t)(block - 1) << 7, parts[2].length = 13;
                next.leading = (uint16_t)ahead, next.trailing = (uint16_t)behind;
            }
            parts[3].bits = changed >> next.trailing, parts[3].length = WORD_BITS - next.leading - next.trailing;
        }
        end = (size_t)next.bits + (size_t)(parts[0].length + parts[1].length + parts[2].length + parts[3].length);
        if (end > (size_t)head->size * 8)
            return 0;
    }
    if (!grow(chunk, head, end))
        return -1;
    for (int part = 0; part < 4 && head->count > 0; part++)
        if (parts[part].bits == 0)
            next.bits += (uint32_t)parts[part].length;
        else
            put_bits((unsigned char *)PyByteArray_AS_STRING(chunk) + chunk_bits_offset(head->count + 1), &next.bits,
                     parts[part].bits, parts[part].length);
    assert(next.bits == end);
    if (head->count % SEGMENT_SAMPLES == 0)
        memcpy(PyByteArray_AS_STRING(chunk) + chunk_bits_offset(head->count), &next, sizeof(next));
    head->previous = head->count > 0 ? head->last : next;
    head->last = next;
    head->count++;
    return 1;
}

/* chunk_append(chunk, time_ms, value) -> bool */
static PyObject *
chunk_append(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    ChunkHead head;
    int64_t time_ms;
    double value;
    uint64_t bits;
    int added;
    if (!demand(nargs == 3, "chunk_append(chunk, time_ms, value)") || !to_integer(args[1], &time_ms)
        || !to_double(args[2], &value) || !chunk_head(args[0], &head))
        return NULL;
    memcpy(&bits, &value, 8);
    added = add_sample(args[0], &head, (uint64_t)time_ms, bits);
    memcpy(PyByteArray_AS_STRING(args[0]), &head, sizeof(head));
    return added < 0 ? NULL : PyBool_FromLong(added);
}

/* chunk_extend(chunk, times, values, start, end) -> int */
static PyObject *
chunk_extend(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    ChunkHead head;
    Array times, values;
    int64_t at, end;
    int added = 1;
    if (!demand(nargs == 5, "chunk_extend(chunk, times, values, start, end)") || !to_integer(args[3], &at)
        || !to_integer(args[4], &end) || !to_array(args[1], 8, &times) || !to_array(args[2], 8, &values)
        || !demand(at >= 0 && end <= times.count && end <= values.count, "there are no such samples") || !chunk_head(args[0], &head))
        return NULL;
    while (at < end && (added = add_sample(args[0], &head, ((uint64_t *)times.items)[at], ((uint64_t *)values.items)[at])) > 0)
        at++;
    memcpy(PyByteArray_AS_STRING(args[0]), &head, sizeof(head));
    return added < 0 ? NULL : PyLong_FromLongLong(at);
}

/* Give a chunk its head, the bits of `data` that the head counts, and its length. */
static int
finish(PyObject *chunk, const ChunkHead *head, const char *data)
{
    const size_t offset = chunk_bits_offset(head->count), length = chunk_length(head->count, head->last.bits);
    const size_t used = ((size_t)head->last.bits + 7) / 8;
    char *start = PyByteArray_AS_STRING(chunk);
    assert(length <= (size_t)PyByteArray_GET_SIZE(chunk));
    memcpy(start, head, sizeof(*head));
    if (start + offset != data)
        memmove(start + offset, data, used);
    memset(start + offset + used, 0, length - offset - used);
    if (head->last.bits % 8)
        start[offset + used - 1] &= (char)((1 << head->last.bits % 8) - 1);
    return PyByteArray_Resize(chunk, (Py_ssize_t)length) == 0;
}

/* chunk_cut(chunk, count) */
static PyObject *
chunk_cut(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    ChunkHead head;
    ChunkState state = {0};
    int64_t count;
    const char *data;
    if (!demand(nargs == 2, "chunk_cut(chunk, count)") || !to_integer(args[1], &count) || !chunk_head(args[0], &head)
        || !demand(count >= 0 && count <= head.count, "there are no such samples"))
        return NULL;
    if (count == head.count)
        Py_RETURN_NONE;
    data = PyByteArray_AS_STRING(args[0]) + chunk_bits_offset(head.count);
    if (count + 1 == head.count && head.previous.bits < head.last.bits)
        state = head.previous;
    else if (count > 0) {
        state = chunk_mark(args[0], (size_t)(count - 1) / SEGMENT_SAMPLES);
        if (!chunk_decode(data, ((size_t)head.last.bits + 7) / 8, &state, (size_t)(count - 1) % SEGMENT_SAMPLES, NULL, NULL))
            return NULL;
    }
    head = (ChunkHead){(uint32_t)count, head.size, state, state};
    return finish(args[0], &head, data) ? Py_NewRef(Py_None) : NULL;
}

/* chunk_samples(chunk, segment) -> (times, values) */
static PyObject *
chunk_samples(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    int64_t index, times[SEGMENT_SAMPLES];
    double values[SEGMENT_SAMPLES];
    ChunkHead head;
    ChunkSegment segment;
    if (!demand(nargs == 2, "chunk_samples(chunk, segment)") || !to_integer(args[1], &index) || !chunk_head(args[0], &head)
        || !demand((uint64_t)index < chunk_mark_count(head.count), "there are no such samples")
        || !chunk_segment(args[0], &head, (size_t)index, &segment) || !chunk_decode_segment(&segment, times, values))
        return NULL;
    return Py_BuildValue("y#y#", times, (Py_ssize_t)segment.count * 8, values, (Py_ssize_t)segment.count * 8);
}

/* chunk_load(data, count, time_ms, value) -> bytearray */
static PyObject *
chunk_load(PyObject *module, PyObject *args)
{
    const char *data;
    Py_ssize_t size, count;
    unsigned long long time_ms, value;
    ChunkState state;
    ChunkHead head;
    PyObject *chunk;
    if (!PyArg_ParseTuple(args, "y#nKK", &data, &size, &count, &time_ms, &value))
        return NULL;
    if (size > MAX_DATA_BYTES || count < 1 || count - 1 > size * 4 || time_ms >> 63) {
        PyErr_SetString(PyExc_ValueError, "a chunk of samples has an impossible size or time");
        return NULL;
    }
    chunk = PyByteArray_FromStringAndSize(NULL, (Py_ssize_t)chunk_length((size_t)count, (size_t)size * 8));
    state = (ChunkState){time_ms, 0, value, 0, UNSET, UNSET};
    for (Py_ssize_t at = 0; chunk != NULL && at < count; at += SEGMENT_SAMPLES) {
        memcpy(PyByteArray_AS_STRING(chunk) + chunk_bits_offset((size_t)at), &state, sizeof(state));
        if (!chunk_decode(data, (size_t)size, &state, (size_t)Py_MIN(SEGMENT_SAMPLES, count - 1 - at), NULL, NULL))
            Py_CLEAR(chunk);
    }
    head = (ChunkHead){(uint32_t)count, (uint32_t)Py_MAX((size + 7) / 8 * 8, 8), state, state};
    if (chunk != NULL && !finish(chunk, &head, data))
        Py_CLEAR(chunk);
    return chunk;
}

/* shift_starts(starts, first, added) */
static PyObject *
shift_starts(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Array starts;
    int64_t first, added;
    if (!demand(nargs == 3, "shift_starts(starts, first, added)") || !to_integer(args[1], &first)
        || !to_integer(args[2], &added) || !to_array(args[0], 8, &starts) || !demand(first >= 0, "there is no such chunk"))
        return NULL;
    for (int64_t at = first, end = added == 0 ? 0 : starts.count; at < end; at++)
        ((uint64_t *)starts.items)[at] += (uint64_t)added;
    Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    FAST_FUNCTION(chunk_append), FAST_FUNCTION(chunk_extend), FAST_FUNCTION(chunk_cut), FAST_FUNCTION(chunk_samples),
    FAST_FUNCTION(shift_starts), {"chunk_load", chunk_load, METH_VARARGS, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_samples", "Chunks of samples in C; see gorilla.py.", -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__samples(void)
{
    return PyModule_Create(&module);
}

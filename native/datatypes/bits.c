/* Bit operations on strings in C.  The same functions exist in Python, in miniredis/datatypes/strings/bitmaps.py,
 * murmur.py and hyperloglog.py, which document them and are used if this file was not compiled.  The tests compare
 * both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stdint.h>
#include <string.h>

#include "../common/murmur.h"

/* Functions that benefit are compiled a second time for AVX2, and used if the processor supports it. */
#if defined(__x86_64__) && defined(__GNUC__)
#include <immintrin.h>
#define HAS_AVX2_TWIN 1
#define FOR_AVX2 __attribute__((target("avx2")))
static int has_avx2;
#endif

/* The bytes of a bytes or bytearray object; NULL with an exception for any other type. */
static const unsigned char *
bytes_of(PyObject *value, Py_ssize_t *size)
{
    if (PyBytes_Check(value)) {
        *size = PyBytes_GET_SIZE(value);
        return (const unsigned char *)PyBytes_AS_STRING(value);
    }
    if (PyByteArray_Check(value)) {
        *size = PyByteArray_GET_SIZE(value);
        return (const unsigned char *)PyByteArray_AS_STRING(value);
    }
    PyErr_SetString(PyExc_TypeError, "a string must be bytes or a bytearray");
    return NULL;
}

/* Count the set bits in each byte, and store the count in that byte. */
static inline uint64_t
ones_by_byte(uint64_t word)
{
    word -= word >> 1 & 0x5555555555555555ULL;
    word = (word & 0x3333333333333333ULL) + (word >> 2 & 0x3333333333333333ULL);
    return (word + (word >> 4)) & 0x0F0F0F0F0F0F0F0FULL;
}

#ifdef HAS_AVX2_TWIN
/* Count the set bits in `count` blocks of 32 bytes; at most 31 blocks, because each adds up to 8 to a byte of the sum.
 */
FOR_AVX2 static uint64_t
count_in_avx2(const unsigned char *data, Py_ssize_t count)
{
    const __m256i ones = _mm256_setr_epi8(0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4,
                                          0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4);
    const __m256i low = _mm256_set1_epi8(15);
    __m256i total = _mm256_setzero_si256();
    while (count > 0) {
        Py_ssize_t some = count < 31 ? count : 31;
        __m256i sums = _mm256_setzero_si256();
        count -= some;
        for (; some > 0; some--, data += 32) {
            const __m256i piece = _mm256_loadu_si256((const __m256i *)data);
            const __m256i upper = _mm256_and_si256(_mm256_srli_epi16(piece, 4), low);
            sums = _mm256_add_epi8(sums, _mm256_shuffle_epi8(ones, _mm256_and_si256(piece, low)));
            sums = _mm256_add_epi8(sums, _mm256_shuffle_epi8(ones, upper));
        }
        total = _mm256_add_epi64(total, _mm256_sad_epu8(sums, _mm256_setzero_si256()));
    }
    return (uint64_t)_mm256_extract_epi64(total, 0) + (uint64_t)_mm256_extract_epi64(total, 1)
        + (uint64_t)_mm256_extract_epi64(total, 2) + (uint64_t)_mm256_extract_epi64(total, 3);
}
#endif

/* count_ones(value, start, end) -> int */
static PyObject *
count_ones(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    const unsigned char *data;
    Py_ssize_t size, start, end;
    uint64_t total = 0;
    if (nargs != 3) {
        PyErr_SetString(PyExc_TypeError, "count_ones(value, start, end)");
        return NULL;
    }
    data = bytes_of(args[0], &size);
    if (data == NULL)
        return NULL;
    start = PyLong_AsSsize_t(args[1]);
    end = PyLong_AsSsize_t(args[2]);
    if (PyErr_Occurred())
        return NULL;
    if (start < 0 || end > size) {
        PyErr_SetString(PyExc_IndexError, "the range exceeds the value");
        return NULL;
    }
#ifdef HAS_AVX2_TWIN
    if (has_avx2) {
        const Py_ssize_t pieces = (end - start) / 32;
        total = count_in_avx2(data + start, pieces);
        start += 32 * pieces;
    }
#endif
    while (end - start >= 8) {
        /* Each byte of the sum can hold the count of up to 31 bytes. */
        Py_ssize_t words = (end - start) / 8;
        uint64_t sum = 0, word;
        if (words > 31)
            words = 31;
        for (; words > 0; words--, start += 8) {
            memcpy(&word, data + start, 8);
            sum += ones_by_byte(word);
        }
        sum = (sum & 0x00FF00FF00FF00FFULL) + (sum >> 8 & 0x00FF00FF00FF00FFULL);
        total += (sum * 0x0001000100010001ULL) >> 48;
    }
    for (; start < end; start++)
        total += ones_by_byte(data[start]);
    return PyLong_FromUnsignedLongLong(total);
}

/* combine(values, operation) -> bytearray; 0: AND, 1: OR, 2: XOR */
static PyObject *
combine(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    PyObject *combined;
    unsigned char *out;
    Py_ssize_t longest = 0, size = 0, index, at;
    long operation;
    if (nargs != 2 || !PyList_CheckExact(args[0]) || PyList_GET_SIZE(args[0]) == 0) {
        PyErr_SetString(PyExc_TypeError, "combine(a list of values, operation)");
        return NULL;
    }
    operation = PyLong_AsLong(args[1]);
    if (operation == -1 && PyErr_Occurred())
        return NULL;
    for (index = 0; index < PyList_GET_SIZE(args[0]); index++) {
        if (bytes_of(PyList_GET_ITEM(args[0], index), &size) == NULL)
            return NULL;
        if (size > longest)
            longest = size;
    }
    combined = PyByteArray_FromStringAndSize(NULL, longest);
    if (combined == NULL)
        return NULL;
    out = (unsigned char *)PyByteArray_AS_STRING(combined);
    for (index = 0; index < PyList_GET_SIZE(args[0]); index++) {
        const unsigned char *data = bytes_of(PyList_GET_ITEM(args[0], index), &size);
        if (index == 0) {
            memcpy(out, data, size);
            memset(out + size, 0, longest - size);
            continue;
        }
        for (at = 0; at + 8 <= size; at += 8) {
            uint64_t one, other;
            memcpy(&one, out + at, 8);
            memcpy(&other, data + at, 8);
            one = operation == 0 ? one & other : operation == 1 ? one | other : one ^ other;
            memcpy(out + at, &one, 8);
        }
        for (; at < size; at++)
            out[at] = operation == 0 ? out[at] & data[at] : operation == 1 ? out[at] | data[at] : out[at] ^ data[at];
        if (operation == 0)
            memset(out + size, 0, longest - size);
    }
    return combined;
}

/* -- MurmurHash */

/* The data and the seed of a hash function's arguments; NULL with an exception if they are invalid. */
static const unsigned char *
data_and_seed(PyObject *const *args, Py_ssize_t nargs, Py_ssize_t *size, uint64_t *seed)
{
    if (nargs != 2) {
        PyErr_SetString(PyExc_TypeError, "a hash function takes data and a seed");
        return NULL;
    }
    *seed = PyLong_AsUnsignedLongLong(args[1]);
    return PyErr_Occurred() ? NULL : bytes_of(args[0], size);
}

/* hash64(data: bytes, seed: int) -> int */
static PyObject *
hash64(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t size;
    uint64_t seed;
    const unsigned char *data = data_and_seed(args, nargs, &size, &seed);
    return data == NULL ? NULL : PyLong_FromUnsignedLongLong(murmur64(data, size, seed));
}

/* hash32(data: bytes, seed: int) -> int */
static PyObject *
hash32(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t size;
    uint64_t seed;
    const unsigned char *data = data_and_seed(args, nargs, &size, &seed);
    return data == NULL ? NULL : PyLong_FromUnsignedLong(murmur32(data, size, (uint32_t)seed));
}

/* -- registers of HyperLogLogs: 16,384 registers of 6 bits, or unpacked, one byte each */

#define REGISTERS 16384
#define PACKED (REGISTERS / 4 * 3)
#define HEADER 16

/* The bytes of an argument that must have `size` bytes; NULL with an exception if not. */
static const unsigned char *
whole_of(PyObject *value, Py_ssize_t size)
{
    Py_ssize_t found;
    const unsigned char *data = bytes_of(value, &found);
    if (data != NULL && found != size) {
        PyErr_SetString(PyExc_ValueError, "the value must have 16,384 registers");
        return NULL;
    }
    return data;
}

/* count_registers(registers: bytes) -> list[int]; four tables, so that equal neighbours do not wait for one counter */
static PyObject *
count_registers(PyObject *module, PyObject *registers)
{
    const unsigned char *from = whole_of(registers, REGISTERS);
    static const unsigned char zeros[64];
    int counts[4][64] = {{0}};
    PyObject *found;
    int start, at;
    if (from == NULL || (found = PyList_New(64)) == NULL)
        return NULL;
    for (start = 0; start < REGISTERS; start += sizeof zeros) {
        if (memcmp(from + start, zeros, sizeof zeros) == 0) {
            counts[0][0] += sizeof zeros; /* most registers of a sparse value */
            continue;
        }
        for (at = start; at < start + (int)sizeof zeros; at += 4) {
            counts[0][from[at] & 63]++;
            counts[1][from[at + 1] & 63]++;
            counts[2][from[at + 2] & 63]++;
            counts[3][from[at + 3] & 63]++;
        }
    }
    for (at = 0; at < 64; at++) {
        PyObject *count = PyLong_FromLong(counts[0][at] + counts[1][at] + counts[2][at] + counts[3][at]);
        if (count == NULL) {
            Py_DECREF(found);
            return NULL;
        }
        PyList_SET_ITEM(found, at, count);
    }
    return found;
}

/* unpack_registers(packed: bytes) -> bytes */
static PyObject *
unpack_registers(PyObject *module, PyObject *packed)
{
    const unsigned char *from = whole_of(packed, PACKED);
    PyObject *registers;
    unsigned char *to;
    int group;
    if (from == NULL || (registers = PyBytes_FromStringAndSize(NULL, REGISTERS)) == NULL)
        return NULL;
    to = (unsigned char *)PyBytes_AS_STRING(registers);
    for (group = 0; group < REGISTERS / 4; group++) {
        const unsigned char *three = from + 3 * group;
        unsigned char *four = to + 4 * group;
        four[0] = three[0] & 63;
        four[1] = (unsigned char)((three[0] >> 6 | three[1] << 2) & 63);
        four[2] = (unsigned char)((three[1] >> 4 | three[2] << 4) & 63);
        four[3] = three[2] >> 2;
    }
    return registers;
}

/* pack_registers(registers: bytes) -> bytes */
static PyObject *
pack_registers(PyObject *module, PyObject *registers)
{
    const unsigned char *from = whole_of(registers, REGISTERS);
    PyObject *packed;
    unsigned char *to;
    int group;
    if (from == NULL || (packed = PyBytes_FromStringAndSize(NULL, PACKED)) == NULL)
        return NULL;
    to = (unsigned char *)PyBytes_AS_STRING(packed);
    for (group = 0; group < REGISTERS / 4; group++) {
        const unsigned char *four = from + 4 * group;
        unsigned char *three = to + 3 * group;
        three[0] = (unsigned char)(four[0] | four[1] << 6);
        three[1] = (unsigned char)(four[1] >> 2 | four[2] << 4);
        three[2] = (unsigned char)(four[2] >> 4 | four[3] << 2);
    }
    return packed;
}

/* Raise 4 registers to those of another value. */
static void
raise_four(unsigned char *to, const unsigned char *from)
{
    uint32_t here = to[0] | (uint32_t)to[1] << 8 | (uint32_t)to[2] << 16, result = 0;
    const uint32_t there = from[0] | (uint32_t)from[1] << 8 | (uint32_t)from[2] << 16;
    int shift;
    for (shift = 0; shift < 24; shift += 6) {
        const uint32_t mask = 63u << shift;
        result |= (here & mask) > (there & mask) ? here & mask : there & mask;
    }
    to[0] = (unsigned char)result;
    to[1] = (unsigned char)(result >> 8);
    to[2] = (unsigned char)(result >> 16);
}

#ifdef HAS_AVX2_TWIN
/* Unpack the 32 registers in the 24 bytes at `from` to one byte each; reads four bytes more. */
FOR_AVX2 static inline __m256i
unpack_32(const unsigned char *from)
{
    const __m256i spread = _mm256_setr_epi8(0, 1, 2, -1, 3, 4, 5, -1, 6, 7, 8, -1, 9, 10, 11, -1,
                                            0, 1, 2, -1, 3, 4, 5, -1, 6, 7, 8, -1, 9, 10, 11, -1);
    const __m128i lower = _mm_loadu_si128((const __m128i *)from), upper = _mm_loadu_si128((const __m128i *)(from + 12));
    const __m256i threes = _mm256_shuffle_epi8(_mm256_inserti128_si256(_mm256_castsi128_si256(lower), upper, 1), spread);
    const __m256i first = _mm256_and_si256(threes, _mm256_set1_epi32(0x3f));
    const __m256i second = _mm256_and_si256(_mm256_slli_epi32(threes, 2), _mm256_set1_epi32(0x3f00));
    const __m256i third = _mm256_and_si256(_mm256_slli_epi32(threes, 4), _mm256_set1_epi32(0x3f0000));
    const __m256i fourth = _mm256_and_si256(_mm256_slli_epi32(threes, 6), _mm256_set1_epi32(0x3f000000));
    return _mm256_or_si256(_mm256_or_si256(first, second), _mm256_or_si256(third, fourth));
}

/* Raise registers, 32 at a time; return the number of bytes processed. */
FOR_AVX2 static int
raise_in_avx2(unsigned char *to, const unsigned char *from)
{
    const __m256i pack = _mm256_setr_epi8(0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, -1, -1, -1, -1,
                                          0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, -1, -1, -1, -1);
    int at;
    for (at = 0; at + 28 <= PACKED; at += 24) {
        const __m256i most = _mm256_max_epu8(unpack_32(to + at), unpack_32(from + at));
        const __m256i pairs = _mm256_maddubs_epi16(most, _mm256_set1_epi16(0x4001)); /* low + 64 * high */
        const __m256i fours = _mm256_madd_epi16(pairs, _mm256_set1_epi32(0x10000001)); /* low + 4096 * high */
        const __m256i packed = _mm256_shuffle_epi8(fours, pack);
        const __m128i lower = _mm256_castsi256_si128(packed), upper = _mm256_extracti128_si256(packed, 1);
        memcpy(to + at, &lower, 12);
        memcpy(to + at + 12, &upper, 12);
    }
    return at;
}
#endif

/* raise_registers(value: bytearray, other: bytes | bytearray) -> None; both are dense and include their headers */
static PyObject *
raise_registers(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    const unsigned char *from;
    unsigned char *to;
    int at = 0;
    if (nargs != 2 || !PyByteArray_Check(args[0])) {
        PyErr_SetString(PyExc_TypeError, "raise_registers(value: bytearray, other)");
        return NULL;
    }
    to = (unsigned char *)whole_of(args[0], HEADER + PACKED);
    if (to == NULL || (from = whole_of(args[1], HEADER + PACKED)) == NULL)
        return NULL;
    to += HEADER;
    from += HEADER;
#ifdef HAS_AVX2_TWIN
    if (has_avx2)
        at = raise_in_avx2(to, from);
#endif
    for (; at < PACKED; at += 3)
        raise_four(to + at, from + at);
    Py_RETURN_NONE;
}

/* greatest_registers(all_registers: list[bytes]) -> bytes */
static PyObject *
greatest_registers(PyObject *module, PyObject *all)
{
    PyObject *greatest;
    unsigned char *out;
    Py_ssize_t index, at;
    if (!PyList_CheckExact(all) || PyList_GET_SIZE(all) == 0) {
        PyErr_SetString(PyExc_TypeError, "greatest_registers(a list of registers)");
        return NULL;
    }
    for (index = 0; index < PyList_GET_SIZE(all); index++)
        if (whole_of(PyList_GET_ITEM(all, index), REGISTERS) == NULL)
            return NULL;
    greatest = PyBytes_FromStringAndSize(NULL, REGISTERS);
    if (greatest == NULL)
        return NULL;
    out = (unsigned char *)PyBytes_AS_STRING(greatest);
    memcpy(out, whole_of(PyList_GET_ITEM(all, 0), REGISTERS), REGISTERS);
    for (index = 1; index < PyList_GET_SIZE(all); index++) {
        const unsigned char *data = whole_of(PyList_GET_ITEM(all, index), REGISTERS);
        for (at = 0; at < REGISTERS; at++)
            out[at] = data[at] > out[at] ? data[at] : out[at];
    }
    return greatest;
}

#define EACH_BYTE(byte) (0x0101010101010101ULL * (byte))

static inline Py_ssize_t
sum_of_bytes(uint64_t word)
{
    word = (word & 0x00FF00FF00FF00FFULL) + (word >> 8 & 0x00FF00FF00FF00FFULL); /* four sums, which the product adds */
    return (Py_ssize_t)(word * 0x0001000100010001ULL >> 48);
}

/* The number of registers in the runs that begin in eight of nine bytes.  Sets `size` to the bytes of these runs, and
 * `last` to the offset of the last one.
 */
static inline Py_ssize_t
length_of_eight(const unsigned char *runs, int *size, int *last)
{
    uint64_t word, alike, heads, tails, values;
    memcpy(&word, runs, 8);
    word = PY_LITTLE_ENDIAN ? word : __builtin_bswap64(word);
    /* Masks with a 1 in some bytes.  In a row of bytes that look like the head of a long run, every second is a tail. */
    alike = (~word & word << 1) >> 7 & EACH_BYTE(1);
    heads = alike & ~(alike << 8);
    for (int turn = 0; turn < 3; turn++)
        heads |= heads << 16 & alike;
    tails = heads << 8;
    values = word >> 7 & EACH_BYTE(1) & ~tails;
    *size = 8 + (int)(heads >> 56);
    *last = 7 - (int)(tails >> 56);
    return sum_of_bytes(word & ~(values * 0xFC | heads * 0xFF)) + 256 * sum_of_bytes(word & heads * 63) +
           (Py_ssize_t)(heads >> 56) * runs[8] + 8 - (Py_ssize_t)(tails * EACH_BYTE(1) >> 56);
}

/* The length of the run at the start of a text that ends with a zero byte. */
static inline Py_ssize_t
length_of_run(const unsigned char *run)
{
    return 1 + ((run[0] & 0xC0) == 0x40 ? (run[0] & 63) << 8 | run[1] : run[0] & 0x80 ? run[0] & 3 : run[0]);
}

#define RUN_BYTES(opcode) (((opcode) & 0xC0) == 0x40 ? 2 : 1)

/* Writes a run of `length` registers, which may be none, with the value of another run; returns its end. */
static unsigned char *
write_run(unsigned char *to, unsigned opcode, Py_ssize_t length)
{
    if (length > 64)
        *to++ = (unsigned char)(0x40 | (length - 1) >> 8);
    if (length > 0)
        *to++ = (unsigned char)((opcode & 0x80 ? opcode & 0xFC : 0) | (length - 1));
    return to;
}

/* `_merge_value_runs`; returns the new size. */
static Py_ssize_t
merge_value_runs(unsigned char *runs, Py_ssize_t size, Py_ssize_t at)
{
    for (int turn = 0; turn < 5 && at + 1 < size; turn++) {
        if (runs[at] & 0x80 && runs[at] >> 2 == runs[at + 1] >> 2 && (runs[at] & 3) + (runs[at + 1] & 3) <= 2) {
            runs[at + 1] += (runs[at] & 3) + 1;
            memmove(runs + at, runs + at + 1, (size_t)(--size - at));
        } else {
            at += RUN_BYTES(runs[at]);
        }
    }
    return size;
}

/* set_sparse(blob: bytearray, index: int, count: int, sparse_max_bytes: int) -> int */
static PyObject *
set_sparse(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    enum { KEPT, RAISED, NEEDS_DENSE, CORRUPT };
    Py_ssize_t size, index, count, most, at = 16, before = 16, run = 0, growth, kept;
    unsigned char *runs, split[5], *end;
    int bytes, last;
    if (nargs != 4 || !PyByteArray_Check(args[0]) || (index = PyLong_AsSsize_t(args[1])) < 0 ||
        (count = PyLong_AsSsize_t(args[2])) < 1 || ((most = PyNumber_AsSsize_t(args[3], NULL)) < 0 && PyErr_Occurred())) {
        PyErr_SetString(PyExc_TypeError, "set_sparse(bytearray, index, count, sparse_max_bytes)");
        return NULL;
    }
    if (count > 32)
        return PyLong_FromLong(NEEDS_DENSE);
    runs = (unsigned char *)PyByteArray_AS_STRING(args[0]); /* a zero byte follows the last */
    size = PyByteArray_GET_SIZE(args[0]);
    for (; size - at > 8 && (run = length_of_eight(runs + at, &bytes, &last)) <= index; at += bytes, index -= run)
        before = at + last;
    for (; at < size && (run = length_of_run(runs + at)) <= index; at += RUN_BYTES(runs[at]), index -= run)
        before = at;
    if (at >= size)
        return PyLong_FromLong(CORRUPT);
    if (runs[at] & 0x80 && (runs[at] >> 2 & 31) + 1 >= count)
        return PyLong_FromLong(KEPT);
    end = write_run(split, runs[at], index);
    *end++ = (unsigned char)(0x80 | (count - 1) << 2);
    end = write_run(end, runs[at], run - 1 - index);
    growth = end - split - RUN_BYTES(runs[at]);
    kept = size - at - RUN_BYTES(runs[at]); /* -1 if the last run is cut off */
    if (growth > 0 && size + growth > most)
        return PyLong_FromLong(NEEDS_DENSE);
    if (growth > 0 && PyByteArray_Resize(args[0], size + growth) < 0)
        return NULL;
    runs = (unsigned char *)PyByteArray_AS_STRING(args[0]);
    if (kept > 0)
        memmove(runs + size + growth - kept, runs + size - kept, (size_t)kept);
    memcpy(runs + at, split, (size_t)(end - split - (kept < 0)));
    runs[15] |= 0x80;
    size = merge_value_runs(runs, size + growth, before);
    return PyByteArray_Resize(args[0], size) < 0 ? NULL : PyLong_FromLong(RAISED);
}

/* unpack_runs(blob: bytes | bytearray) -> bytes | None */
static PyObject *
unpack_runs(PyObject *module, PyObject *blob)
{
    Py_ssize_t size, at, total = 0;
    const unsigned char *runs = bytes_of(blob, &size);
    char registers[REGISTERS] = {0};
    if (runs == NULL)
        return NULL;
    for (at = 16; at < size; at += RUN_BYTES(runs[at])) {
        const Py_ssize_t run = length_of_run(runs + at);
        if (run > REGISTERS - total)
            Py_RETURN_NONE;
        if (runs[at] & 0x80)
            memset(registers + total, (runs[at] >> 2 & 31) + 1, (size_t)run);
        total += run;
    }
    return total == REGISTERS ? PyBytes_FromStringAndSize(registers, REGISTERS) : Py_NewRef(Py_None);
}

/* register_of(element: bytes) -> int */
static PyObject *
register_of(PyObject *module, PyObject *element)
{
    Py_ssize_t size;
    const unsigned char *data = bytes_of(element, &size);
    uint64_t hash;
    if (data == NULL)
        return NULL;
    hash = murmur64(data, size, 0xADC83B19);
    return PyLong_FromLong((__builtin_ctzll(hash >> 14 | 1ULL << 50) + 1) << 14 | (int)(hash % REGISTERS));
}

static PyMethodDef methods[] = {
    {"set_sparse", (PyCFunction)(void (*)(void))set_sparse, METH_FASTCALL, NULL},
    {"unpack_runs", unpack_runs, METH_O, NULL},
    {"register_of", register_of, METH_O, NULL},
    {"raise_registers", (PyCFunction)(void (*)(void))raise_registers, METH_FASTCALL, NULL},
    {"hash64", (PyCFunction)(void (*)(void))hash64, METH_FASTCALL, NULL},
    {"hash32", (PyCFunction)(void (*)(void))hash32, METH_FASTCALL, NULL},
    {"count_registers", count_registers, METH_O, NULL},
    {"unpack_registers", unpack_registers, METH_O, NULL},
    {"pack_registers", pack_registers, METH_O, NULL},
    {"greatest_registers", greatest_registers, METH_O, NULL},
    {"count_ones", (PyCFunction)(void (*)(void))count_ones, METH_FASTCALL, NULL},
    {"combine", (PyCFunction)(void (*)(void))combine, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_bits", "Bits in C; see miniredis/datatypes/strings/bitmaps.py.",
    -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__bits(void)
{
#ifdef HAS_AVX2_TWIN
    has_avx2 = __builtin_cpu_supports("avx2");
#endif
    return PyModule_Create(&module);
}

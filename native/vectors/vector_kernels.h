/* Products and distances of two vectors, for each storage format; part of vectors.c.
 *
 * Each kernel is written once, with the vector types that GCC and clang support on every platform.  On x86 it is also
 * compiled for AVX2, and `choose_kernels` selects the fastest set that the processor supports.  This needs no build
 * flags and no linker features.
 */

#include <math.h>
#include <stdint.h>
#include <string.h>

#if defined(__x86_64__) && defined(__GNUC__)
#include <immintrin.h>
#define HAS_AVX2_TWIN 1
#define FOR_AVX2 __attribute__((target("avx2,fma,popcnt")))
#endif
#define INLINE static inline __attribute__((always_inline))

#define LANES 8
#define ROWS 4
#define BLOCK (LANES * ROWS)

typedef float Floats __attribute__((vector_size(4 * LANES)));
typedef double Doubles __attribute__((vector_size(4 * LANES)));
typedef uint32_t Words __attribute__((vector_size(4 * LANES)));
typedef uint16_t Halves __attribute__((vector_size(2 * LANES)));

/* (one vector, another vector, number of components); vectors of floats need not be aligned */
typedef double (*Kernel)(const void *, const void *, size_t);

enum { KIND_F32, KIND_F64, KIND_F16, KIND_BF16, KIND_Q8, KIND_BIN, KINDS };

typedef struct {
    Kernel dot[KINDS];     /* KIND_BIN: the number of different bits */
    Kernel squares[KINDS]; /* sum of squared differences; not available for KIND_Q8 and KIND_BIN */
} Kernels;

/* -- 16-bit floats */

static float
half_to_float(uint16_t half)
{
    uint32_t bits = (uint32_t)(half & 0x7fff) << 13;
    float value;
    memcpy(&value, &bits, 4);
    value *= 0x1p112f; /* adjusts the exponent, also of subnormal numbers */
    return half & 0x8000 ? -value : value;
}

static uint16_t
float_to_half(float value)
{
    uint32_t bits, sign, rest, half;
    int exponent;
    memcpy(&bits, &value, 4);
    sign = bits >> 16 & 0x8000;
    bits &= 0x7fffffff;
    if (bits >= 0x477ff000) /* would round to more than 65504 */
        return (uint16_t)(sign | 0x7bff);
    exponent = (int)(bits >> 23) - 112;
    if (exponent < -10)
        return (uint16_t)sign;
    if (exponent <= 0) {
        uint32_t mantissa = (bits & 0x7fffff) | 0x800000;
        int shift = 14 - exponent;
        half = mantissa >> shift;
        rest = mantissa & ((1u << shift) - 1);
        if (rest > 1u << (shift - 1) || (rest == 1u << (shift - 1) && (half & 1)))
            half++;
        return (uint16_t)(sign | half);
    }
    half = (bits - (112u << 23)) >> 13;
    rest = bits & 0x1fff;
    if (rest > 0x1000 || (rest == 0x1000 && (half & 1)))
        half++;
    return (uint16_t)(sign | half);
}

static float
brain_to_float(uint16_t brain)
{
    uint32_t bits = (uint32_t)brain << 16;
    float value;
    memcpy(&value, &bits, 4);
    return value;
}

static uint16_t
float_to_brain(float value)
{
    uint32_t bits;
    memcpy(&bits, &value, 4);
    return (uint16_t)((bits + 0x7fff + (bits >> 16 & 1)) >> 16);
}

/* -- kernels */

INLINE void
load_floats(Floats *into, const void *from, int kind)
{
    if (kind == KIND_F32) {
        memcpy(into, from, sizeof(Floats));
    } else {
        Halves halves;
        Words words;
        memcpy(&halves, from, sizeof(halves));
        words = __builtin_convertvector(halves, Words);
        if (kind == KIND_BF16) {
            *into = (Floats)(words << 16);
        } else {
            Floats sizes = (Floats)((words & 0x7fff) << 13) * 0x1p112f;
            *into = (Floats)((Words)sizes | (words & 0x8000) << 16);
        }
    }
}

INLINE float
one_float(const void *from, size_t at, int kind)
{
    float single;
    uint16_t half;
    if (kind == KIND_F32) {
        memcpy(&single, (const char *)from + 4 * at, 4);
        return single;
    }
    memcpy(&half, (const char *)from + 2 * at, 2);
    return kind == KIND_F16 ? half_to_float(half) : brain_to_float(half);
}

INLINE double
float_kernel(const void *one, const void *other, size_t count, int kind, int is_difference)
{
    Floats sums[ROWS] = {{0}}, all;
    size_t at = 0, row, width = kind == KIND_F32 ? 4 : 2;
    float sum = 0;
    for (; at + BLOCK <= count; at += BLOCK)
        for (row = 0; row < ROWS; row++) {
            Floats a, b;
            load_floats(&a, (const char *)one + (at + row * LANES) * width, kind);
            load_floats(&b, (const char *)other + (at + row * LANES) * width, kind);
            if (is_difference) {
                a -= b;
                sums[row] += a * a;
            } else {
                sums[row] += a * b;
            }
        }
    for (; at < count; at++) {
        float a = one_float(one, at, kind), b = one_float(other, at, kind);
        sum += is_difference ? (a - b) * (a - b) : a * b;
    }
    all = (sums[0] + sums[1]) + (sums[2] + sums[3]);
    return sum + (((all[0] + all[4]) + (all[1] + all[5])) + ((all[2] + all[6]) + (all[3] + all[7])));
}

INLINE double
double_kernel(const char *one, const char *other, size_t count, int is_difference)
{
    Doubles sums[ROWS] = {{0}}, all;
    size_t at = 0, row;
    double sum = 0;
    for (; at + BLOCK / 2 <= count; at += BLOCK / 2)
        for (row = 0; row < ROWS; row++) {
            Doubles a, b;
            memcpy(&a, one + 8 * (at + row * LANES / 2), sizeof(a));
            memcpy(&b, other + 8 * (at + row * LANES / 2), sizeof(b));
            if (is_difference) {
                a -= b;
                sums[row] += a * a;
            } else {
                sums[row] += a * b;
            }
        }
    for (; at < count; at++) {
        double a, b;
        memcpy(&a, one + 8 * at, 8);
        memcpy(&b, other + 8 * at, 8);
        sum += is_difference ? (a - b) * (a - b) : a * b;
    }
    all = (sums[0] + sums[1]) + (sums[2] + sums[3]);
    return sum + ((all[0] + all[2]) + (all[1] + all[3]));
}

/* At most 65,536 products of 16 bits: their sum fits in a signed 32-bit integer. */
INLINE double
byte_kernel(const int8_t *one, const int8_t *other, size_t count)
{
    int32_t sum = 0;
    size_t at;
    for (at = 0; at < count; at++)
        sum += (int32_t)one[at] * other[at];
    return sum;
}

INLINE double
bit_kernel(const uint64_t *one, const uint64_t *other, size_t count)
{
    uint64_t differ = 0;
    size_t at;
    for (at = 0; at < (count + 63) / 64; at++)
        differ += (uint64_t)__builtin_popcountll(one[at] ^ other[at]);
    return (double)differ;
}

#ifdef HAS_AVX2_TWIN
/* Four sums of 16 products each; for the plain loop, the compiler generates only half as many. */
FOR_AVX2 static double
dot_q8_avx2(const void *one, const void *other, size_t count)
{
    const int8_t *a = one, *b = other;
    __m256i sums[2] = {_mm256_setzero_si256(), _mm256_setzero_si256()};
    int32_t lanes[8], sum = 0;
    size_t at = 0, row;
    for (; at + 32 <= count; at += 32)
        for (row = 0; row < 2; row++) {
            __m256i x = _mm256_cvtepi8_epi16(_mm_loadu_si128((const __m128i *)(a + at + 16 * row)));
            __m256i y = _mm256_cvtepi8_epi16(_mm_loadu_si128((const __m128i *)(b + at + 16 * row)));
            sums[row] = _mm256_add_epi32(sums[row], _mm256_madd_epi16(x, y));
        }
    _mm256_storeu_si256((__m256i *)lanes, _mm256_add_epi32(sums[0], sums[1]));
    for (row = 0; row < 8; row++)
        sum += lanes[row];
    for (; at < count; at++)
        sum += (int32_t)a[at] * b[at];
    return sum;
}
#endif

#define KERNEL(target, name, call)                                                                                     \
    target static double name(const void *one, const void *other, size_t count) { return call; }
#define KERNEL_SET(target, suffix)                                                                                     \
    KERNEL(target, dot_f32##suffix, float_kernel(one, other, count, KIND_F32, 0))                                      \
    KERNEL(target, dot_f16##suffix, float_kernel(one, other, count, KIND_F16, 0))                                      \
    KERNEL(target, dot_bf16##suffix, float_kernel(one, other, count, KIND_BF16, 0))                                    \
    KERNEL(target, dot_f64##suffix, double_kernel(one, other, count, 0))                                               \
    KERNEL(target, differ##suffix, bit_kernel(one, other, count))                                                      \
    KERNEL(target, squares_f32##suffix, float_kernel(one, other, count, KIND_F32, 1))                                  \
    KERNEL(target, squares_f16##suffix, float_kernel(one, other, count, KIND_F16, 1))                                  \
    KERNEL(target, squares_bf16##suffix, float_kernel(one, other, count, KIND_BF16, 1))                                \
    KERNEL(target, squares_f64##suffix, double_kernel(one, other, count, 1))
#define KERNEL_TABLE(suffix, dot_q8)                                                                                   \
    {{dot_f32##suffix, dot_f64##suffix, dot_f16##suffix, dot_bf16##suffix, dot_q8, differ##suffix},                    \
     {squares_f32##suffix, squares_f64##suffix, squares_f16##suffix, squares_bf16##suffix, NULL, NULL}}

KERNEL_SET(, _plain)
KERNEL(, dot_q8_plain, byte_kernel(one, other, count))
static const Kernels plain_kernels = KERNEL_TABLE(_plain, dot_q8_plain);
#ifdef HAS_AVX2_TWIN
KERNEL_SET(FOR_AVX2, _avx2)
static const Kernels avx2_kernels = KERNEL_TABLE(_avx2, dot_q8_avx2);
#endif

static const Kernels *
choose_kernels(void)
{
#ifdef HAS_AVX2_TWIN
    if (getenv("MINIREDIS_PLAIN_KERNELS") != NULL) /* lets tests run the kernels that other processors use */
        return &plain_kernels;
    __builtin_cpu_init();
    if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma") && __builtin_cpu_supports("popcnt"))
        return &avx2_kernels;
#endif
    return &plain_kernels;
}

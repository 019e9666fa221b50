/* Converts between doubles and decimal digits, with the results of Python's float() and repr() but without big numbers.
 *
 * Reading: Clinger's exact case ("How to read floating point numbers accurately", 1990), then the algorithm of Eisel
 * and Lemire ("Number parsing at a gigabyte per second", 2021), which gives up in rare cases.  Writing: Schubfach
 * (Giulietti, "The Schubfach way to render doubles", 2020), without its minimum of two digits.  Both multiply by the
 * first 128 bits of a power of ten; `prepare_decimals` computes these once.
 */

#ifndef MINIREDIS_DECIMAL_H
#define MINIREDIS_DECIMAL_H

#include <stdint.h>
#include <string.h>

#define MIN_POWER (-342)
#define MAX_POWER 324
#define MAX_EXACT_POWER 55 /* 5^55 has 128 bits */
#define FRACTION_BITS 52
#define HIDDEN_BIT ((uint64_t)1 << FRACTION_BITS)
#define LIMBS 44 /* of 32 bits: enough for 10^324, and for 128 bits of 10^-342 */

typedef struct {
    uint64_t high, low;
} Wide;

/* digits * 10^exponent */
typedef struct {
    uint64_t digits;
    int exponent;
} Decimal;

static Wide powers_of_ten[MAX_POWER - MIN_POWER + 1]; /* rounded down */

static inline Wide
wide_product(uint64_t one, uint64_t other)
{
#ifdef __SIZEOF_INT128__
    __uint128_t product = (__uint128_t)one * other;
    return (Wide){(uint64_t)(product >> 64), (uint64_t)product};
#else
    uint64_t low = (one & UINT32_MAX) * (other & UINT32_MAX);
    uint64_t first = (one >> 32) * (other & UINT32_MAX) + (low >> 32);
    uint64_t second = (one & UINT32_MAX) * (other >> 32) + (first & UINT32_MAX);
    return (Wide){(one >> 32) * (other >> 32) + (first >> 32) + (second >> 32), one * other};
#endif
}

/* Of a number other than 0. */
static inline int
zeros_before(uint64_t number)
{
#ifdef __GNUC__
    return __builtin_clzll(number);
#else
    int count = 0, width;
    for (width = 32; width > 0; width /= 2)
        if (number >> (64 - width) == 0) {
            number <<= width;
            count += width;
        }
    return count;
#endif
}

/* The first 128 bits of a number that has more than four limbs. */
static inline Wide
first_bits(const uint32_t *limbs)
{
    uint64_t words[4];
    int top = LIMBS - 1, shift, at;
    while (limbs[top] == 0)
        top--;
    shift = zeros_before(limbs[top]) - 32;
    for (at = 0; at < 4; at++)
        words[at] = ((uint64_t)limbs[top - at] << 32 | limbs[top - at - 1]) << shift >> 32;
    return (Wide){words[0] << 32 | words[1], words[2] << 32 | words[3]};
}

/* Call this when the module is imported. */
static inline void
prepare_decimals(void)
{
    uint32_t growing[LIMBS] = {[4] = 1}, shrinking[LIMBS] = {[LIMBS - 1] = 1};
    int power, at;
    for (power = 0; power <= MAX_POWER; power++) {
        uint64_t carry = 0;
        powers_of_ten[power - MIN_POWER] = first_bits(growing);
        for (at = 0; at < LIMBS; at++, carry >>= 32) {
            carry += (uint64_t)growing[at] * 10;
            growing[at] = (uint32_t)carry;
        }
    }
    for (power = -1; power >= MIN_POWER; power--) {
        uint64_t rest = 0;
        for (at = LIMBS - 1; at >= 0; at--, rest %= 10) {
            rest = rest << 32 | shrinking[at];
            shrinking[at] = (uint32_t)(rest / 10);
        }
        powers_of_ten[power - MIN_POWER] = first_bits(shrinking);
    }
}

/* floor(number / 2^bits); C does not define the shift of a negative number. */
static inline int
shifted_down(int number, int bits)
{
    return number >= 0 ? number >> bits : ~(~number >> bits);
}

static inline int
log2_of_power(int power)
{
    return shifted_down(power * 1741647, 19);
}

/* Store the nearest double; 0 if that needs an exact computation, or if it is subnormal or infinite. */
static inline int
nearest_double(Decimal number, double *result)
{
    static const double exact[] = {1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8,  1e9,  1e10, 1e11,
                                   1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22};
    uint64_t digits = number.digits, bits;
    int power = number.exponent, shift, exponent, top;
    Wide scale, product;
    if (digits <= 2 * HIDDEN_BIT && power >= -22 && power <= 22) {
        *result = power < 0 ? (double)(int64_t)digits / exact[-power] : (double)(int64_t)digits * exact[power];
        return 1;
    }
    if (digits == 0 || power < MIN_POWER || power > MAX_POWER)
        return 0;
    shift = zeros_before(digits);
    digits <<= shift;
    scale = powers_of_ten[power - MIN_POWER];
    product = wide_product(digits, scale.high);
    if ((product.high & 0x1FF) == 0x1FF && product.low + digits < digits) { /* the rest of the power may carry */
        Wide rest = wide_product(digits, scale.low);
        product.low += rest.high;
        product.high += product.low < rest.high;
        if ((product.high & 0x1FF) == 0x1FF && product.low == UINT64_MAX && rest.low + digits < digits)
            return 0;
    }
    top = (int)(product.high >> 63);
    bits = product.high >> (top + 9);
    if (product.low == 0 && (product.high & 0x1FF) == 0 && (bits & 3) == 1) /* perhaps a tie */
        return 0;
    bits = (bits + (bits & 1)) >> 1;
    exponent = log2_of_power(power) + 1086 + top - shift + (bits == 2 * HIDDEN_BIT);
    if (exponent < 1 || exponent > 2046)
        return 0;
    bits = (uint64_t)exponent << FRACTION_BITS | (bits & (HIDDEN_BIT - 1));
    memcpy(result, &bits, sizeof(bits));
    return 1;
}

/* Of a number other than 0. */
static inline Decimal
without_zeros(Decimal number)
{
    for (; number.digits % 10000 == 0; number.exponent += 4)
        number.digits /= 10000;
    for (; number.digits % 10 == 0; number.exponent++)
        number.digits /= 10;
    return number;
}

/* scale * factor / 2^128, with the last bit set if that is no integer. */
static inline uint64_t
rounded_to_odd(Wide scale, uint64_t factor)
{
    Wide product = wide_product(scale.high, factor);
    uint64_t middle = product.low + wide_product(scale.low, factor).high;
    return (product.high + (middle < product.low)) | (middle > 1);
}

/* The fewest digits that are read as this double, and of those the nearest.  It is finite and not 0; its sign is
 * ignored.
 */
static inline Decimal
shortest_decimal(double value)
{
    uint64_t bits, fraction, lower, middle, upper, below, tens;
    int exponent, is_uneven, power, shift, fits_below, fits_above;
    Wide scale;
    memcpy(&bits, &value, sizeof(bits));
    fraction = bits & (HIDDEN_BIT - 1);
    exponent = (int)(bits >> FRACTION_BITS & 0x7FF);
    is_uneven = fraction == 0 && exponent > 1; /* the next smaller double is nearer than the next larger one */
    if (exponent > 0)
        fraction |= HIDDEN_BIT;
    exponent = (exponent > 0 ? exponent : 1) - 1075;
    power = shifted_down(exponent * 1262611 - (is_uneven ? 524031 : 0), 22); /* log10 of the interval's width */
    shift = exponent + log2_of_power(-power) + 1;
    scale = powers_of_ten[-power - MIN_POWER];
    scale.low += power > 0 || -power > MAX_EXACT_POWER;
    /* The value and the ends of the interval that is rounded to it, in quarters of 10^power. */
    lower = rounded_to_odd(scale, (4 * fraction - 2 + (uint64_t)is_uneven) << shift) + (fraction & 1);
    middle = rounded_to_odd(scale, 4 * fraction << shift);
    upper = rounded_to_odd(scale, (4 * fraction + 2) << shift) - (fraction & 1);
    below = middle / 4;
    tens = below / 10;
    fits_below = lower <= 40 * tens;
    fits_above = 40 * tens + 40 <= upper;
    if (tens > 0 && fits_below != fits_above)
        return without_zeros((Decimal){tens + (uint64_t)fits_above, power + 1});
    fits_below = lower <= 4 * below;
    fits_above = 4 * below + 4 <= upper;
    if (fits_below == fits_above)
        fits_above = middle > 4 * below + 2 || (middle == 4 * below + 2 && (below & 1));
    return without_zeros((Decimal){below + (uint64_t)fits_above, power});
}

#define DECIMAL_DIGITS 20

/* Write the digits of a number so that they end before `end`; return their start. */
static inline char *
digits_before(char *end, uint64_t number)
{
    for (; number >= 10000; number /= 10000) {
        unsigned four = (unsigned)(number % 10000), high = four / 100, low = four % 100;
        end -= 4;
        end[0] = (char)('0' + high / 10);
        end[1] = (char)('0' + high % 10);
        end[2] = (char)('0' + low / 10);
        end[3] = (char)('0' + low % 10);
    }
    do
        *--end = (char)('0' + number % 10);
    while ((number /= 10) > 0);
    return end;
}

/* Write `count` digits without an exponent; `point` of them, which may be more or negative, are before the point.  A
 * whole number gets no point.  Return the position after the text.
 */
static inline char *
put_positional(char *to, const char *digits, int count, int point)
{
    int at;
    if (point <= 0) {
        *to++ = '0';
        *to++ = '.';
        for (at = point; at < 0; at++)
            *to++ = '0';
        memcpy(to, digits, (size_t)count);
        return to + count;
    }
    for (at = 0; at < count || at < point; at++) {
        if (at == point)
            *to++ = '.';
        *to++ = at < count ? digits[at] : '0';
    }
    return to;
}

#endif

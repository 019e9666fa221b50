/* Formats a double as text; `format_double` in miniredis/resp/numbers.py documents the form. */

#ifndef MINIREDIS_DOUBLE_TEXT_H
#define MINIREDIS_DOUBLE_TEXT_H

#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "digits.h"

#define DOUBLE_TEXT 64 /* enough for any double */
#define LARGEST_WHOLE 4611686018427387904.0

/* Write these digits, of which the first is not 0, times ten to the power of `shift`, in the form of Redis. */
static int
text_of_digits(int is_negative, const char *digits, int count, int shift, char *text)
{
    char *to = text;
    int exponent;
    if (is_negative)
        *to++ = '-';
    while (digits[count - 1] == '0') {
        count--;
        shift++;
    }
    exponent = shift + count - 1;
    if (shift >= 0 && exponent < count + 7) {
        memcpy(to, digits, count);
        memset(to + count, '0', shift);
        return (int)(to - text) + count + shift;
    }
    if (shift < 0 && (shift > -7 || abs(exponent) < 4)) {
        if (count <= -shift) { /* zeros before the first digit */
            *to++ = '0';
            *to++ = '.';
            memset(to, '0', -shift - count);
            to += -shift - count;
            memcpy(to, digits, count);
            return (int)(to - text) + count;
        }
        memcpy(to, digits, count + shift);
        to += count + shift;
        *to++ = '.';
        memcpy(to, digits + count + shift, -shift);
        return (int)(to - text) - shift;
    }
    *to++ = digits[0];
    if (count > 1) {
        *to++ = '.';
        memcpy(to, digits + 1, count - 1);
        to += count - 1;
    }
    return (int)(to - text) + snprintf(to, 8, "e%+d", exponent);
}

/* Convert Python's text of a finite number other than 0 to the form of Redis. */
static int
text_with_exponent(const char *python, char *text)
{
    char digits[DOUBLE_TEXT];
    int count = 0, shift = 0, after_point = 0;
    const char *at = python + (*python == '-');
    for (; *at && *at != 'e'; at++) {
        if (*at == '.')
            after_point = 1;
        else {
            shift -= after_point;
            if (count > 0 || *at != '0')
                digits[count++] = *at;
        }
    }
    if (*at == 'e')
        shift += atoi(at + 1);
    return text_of_digits(*python == '-', digits, count, shift, text);
}

/* Write a number that is not whole and has at most six decimals and 15 digits; NULL for any other.  No two decimals of
 * 15 digits are the same double, so these digits are the shortest.
 */
static inline char *
put_short_decimal(char *to, double value)
{
    const double size = fabs(value);
    unsigned long long scaled;
    char *point;
    if (!(size < 1e9))
        return NULL;
    scaled = (unsigned long long)(size * 1e6 + 0.5);
    if ((double)scaled / 1e6 != size || scaled % 1000000 == 0)
        return NULL;
    if (value < 0)
        *to++ = '-';
    point = put_digits(to, scaled / 1000000);
    to = put_digits(point, 1000000 + scaled % 1000000); /* a 1 keeps the leading zeros, and the point replaces it */
    *point = '.';
    while (to[-1] == '0')
        to--;
    return to;
}

/* Write a number that is not whole as Python does; NULL unless its fraction fits 60 bits, which it does from 2**-7 on.
 *
 * This is the free-format algorithm of Steele and White: digits are generated until the text, or the text with a greater
 * last digit, is nearer to the value than `margin`, half the distance to the next double.  (Below a power of two that
 * distance is smaller, but such a value ends after seven digits.)  All numbers are multiples of 1 / `one`.
 */
static char *
put_long_decimal(char *to, double value)
{
    uint64_t scaled, one, rest, margin = 1;
    int exponent, bits, digit;
    if (!(fabs(value) >= 0x1p-7 && fabs(value) < 0x1p52))
        return NULL;
    scaled = (uint64_t)(frexp(fabs(value), &exponent) * 0x1p54);
    bits = 54 - exponent;
    one = (uint64_t)1 << bits;
    if (value < 0)
        *to++ = '-';
    to = put_digits(to, scaled >> bits);
    *to++ = '.';
    for (rest = scaled & (one - 1);; *to++ = (char)('0' + digit)) {
        digit = (int)(rest * 10 >> bits);
        rest = rest * 10 & (one - 1);
        margin *= 10;
        if (rest < margin || one - rest < margin)
            break;
    }
    *to++ = (char)('0' + digit + (2 * rest + (digit & 1) > one)); /* the nearer one; ties to even */
    return to;
}

/* Return the length of the text, which may not be zero-terminated; -1 with an exception. */
static int
double_text(double value, char *text)
{
    char python[DOUBLE_TEXT], *end;
    int length;
    if (value >= -LARGEST_WHOLE && value <= LARGEST_WHOLE && value == (double)(long long)value
        && (value != 0 || !signbit(value)))
        return (int)(put_signed(text, (long long)value) - text);
    end = put_short_decimal(text, value);
    if (end != NULL)
        return (int)(end - text);
    if (value == 0)
        return snprintf(text, DOUBLE_TEXT, "-0");
    if ((end = put_long_decimal(python, value)) != NULL)
        *end = '\0';
    else if ((end = PyOS_double_to_string(value, 'r', 0, Py_DTSF_ADD_DOT_0, NULL)) == NULL)
        return -1;
    else {
        strcpy(python, end);
        PyMem_Free(end);
    }
    length = (int)strlen(python);
    if (strchr(python, 'e')
        || (strchr(python, '.') && length - (strchr(python, '.') - python) > 7 && (fabs(value) < 0.001 || fabs(value) >= 10000)))
        return text_with_exponent(python, text);
    memcpy(text, python, length);
    return length;
}

#endif

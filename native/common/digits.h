/* Writes integers as decimal text, several times faster than snprintf.  The texts are not zero-terminated. */

#ifndef MINIREDIS_DIGITS_H
#define MINIREDIS_DIGITS_H

#include <string.h>

#define DIGIT_PAIRS \
    ("0001020304050607080910111213141516171819202122232425262728293031323334353637383940414243444546474849" \
     "5051525354555657585960616263646566676869707172737475767778798081828384858687888990919293949596979899")
#define INTEGER_TEXT 20 /* enough for any integer of 64 bits, with its sign */

static inline Py_ssize_t
count_digits(unsigned long long number)
{
    Py_ssize_t count = 1;
    for (; number >= 10000; number /= 10000)
        count += 4;
    return number < 10 ? count : count + 1 + (number >= 100) + (number >= 1000);
}

/* This and the following functions return the position after the text. */
static inline char *
put_digits(char *to, unsigned long long number)
{
    Py_ssize_t count;
    char *at;
    if (number < 10) {
        *to = (char)('0' + number);
        return to + 1;
    }
    count = count_digits(number);
    at = to + count;
    for (; number >= 10; number /= 100) {
        at -= 2;
        memcpy(at, &DIGIT_PAIRS[number % 100 * 2], 2);
    }
    if (at > to)
        *to = (char)('0' + number);
    return to + count;
}

static inline char *
put_signed(char *to, long long number)
{
    if (number >= 0)
        return put_digits(to, (unsigned long long)number);
    *to = '-';
    return put_digits(to + 1, 0ULL - (unsigned long long)number);
}

/* Write a line of RESP that consists of a type and a number. */
static inline char *
put_header(char *to, char kind, unsigned long long number)
{
    *to++ = kind;
    to = put_digits(to, number);
    *to++ = '\r';
    *to++ = '\n';
    return to;
}

#endif

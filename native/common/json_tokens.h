/* Reads and writes the strings and numbers of JSON (RFC 8259), for documents and for the cjson of scripts.
 *
 * A text must end with a zero byte, as those of Python and Lua do.  No token contains one, so nothing else marks the
 * end.  A function that reads returns the position after its token, or NULL if that is invalid.
 */

#ifndef MINIREDIS_JSON_TOKENS_H
#define MINIREDIS_JSON_TOKENS_H

#include "decimal.h"
#include "output.h"

#define LONGEST_CHARACTER 6 /* \u001f */
#define EXACT_DIGITS 19     /* so many always fit into 64 bits */

typedef struct {
    Decimal value; /* valid if `count` is at most EXACT_DIGITS */
    size_t count;  /* of the digits, without zeros before the first other one */
    int is_negative;
    int is_integer; /* written without a point and an exponent */
} Number;

static inline int
is_digit(char letter)
{
    return letter >= '0' && letter <= '9';
}

static inline const char *
after_blanks(const char *at)
{
    while (*at == ' ' || *at == '\n' || *at == '\r' || *at == '\t')
        at++;
    return at;
}

static inline const char *
after_word(const char *at, const char *word)
{
    for (; *word; at++, word++)
        if (*at != *word)
            return NULL;
    return at;
}

static inline const char *
read_digits(const char *at, Number *number)
{
    const char *first = at;
    uint64_t digits = number->value.digits;
    for (; is_digit(*at); at++)
        digits = digits * 10 + (uint64_t)(*at - '0');
    number->value.digits = digits;
    number->count += (size_t)(at - first);
    return at;
}

static inline const char *
read_number(const char *at, Number *number)
{
    enum { FAR = 100000 }; /* beyond all exponents of doubles */
    *number = (Number){{0, 0}, 0, *at == '-', 1};
    at += number->is_negative;
    if (!is_digit(*at) || (*at == '0' && is_digit(at[1])))
        return NULL;
    at = *at == '0' ? at + 1 : read_digits(at, number);
    if (*at == '.') {
        const char *first = ++at;
        while (number->count == 0 && *at == '0')
            at++;
        at = read_digits(at, number);
        if (at == first)
            return NULL;
        if (at - first < FAR)
            number->value.exponent = (int)(first - at);
        else
            number->count = FAR;
        number->is_integer = 0;
    }
    if (*at == 'e' || *at == 'E') {
        int sign = at[1] == '-' ? -1 : 1, exponent = 0;
        at += at[1] == '-' || at[1] == '+' ? 2 : 1;
        if (!is_digit(*at))
            return NULL;
        for (; is_digit(*at); at++)
            if (exponent < 10 * FAR)
                exponent = exponent * 10 + (*at - '0');
        number->value.exponent += sign * exponent;
        number->is_integer = 0;
    }
    return at;
}

/* Store the nearest double; 0 if that must be computed from the text. */
static inline int
double_of(const Number *number, double *value)
{
    if (number->count > EXACT_DIGITS || !nearest_double(number->value, value))
        return 0;
    if (number->is_negative)
        *value = -*value;
    return 1;
}

/* The value of four hexadecimal digits, or -1. */
static inline int32_t
read_code_unit(const char *at)
{
    int32_t unit = 0;
    int index;
    for (index = 0; index < 4; index++) {
        int lower = at[index] | 0x20;
        if (!is_digit(at[index]) && (lower < 'a' || lower > 'f'))
            return -1;
        unit = unit * 16 + (is_digit(at[index]) ? at[index] - '0' : lower - 'a' + 10);
    }
    return unit;
}

/* Read an escape from its backslash.  Half of a surrogate pair is invalid. */
static inline const char *
read_escape(const char *at, uint32_t *code)
{
    static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    int32_t first, second;
    if (at[1] != 'u') {
        const char *letter = memchr(letters, at[1], sizeof(letters) - 1);
        if (letter == NULL)
            return NULL;
        *code = (uint32_t)meanings[letter - letters];
        return at + 2;
    }
    first = read_code_unit(at + 2);
    *code = (uint32_t)first;
    if (first < 0xD800 || first >= 0xE000)
        return first < 0 ? NULL : at + 6;
    second = first < 0xDC00 && at[6] == '\\' && at[7] == 'u' ? read_code_unit(at + 8) : -1;
    if (second < 0xDC00 || second >= 0xE000)
        return NULL;
    *code = (uint32_t)(0x10000 + (first - 0xD800) * 0x400 + (second - 0xDC00));
    return at + 12;
}

/* This and the next function return the position after what they wrote. */
static inline char *
put_utf8(char *to, uint32_t code)
{
    static const unsigned char leads[] = {0, 0xC0, 0xE0, 0xF0};
    int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    *to++ = (char)(leads[more] | code >> 6 * more);
    while (more-- > 0)
        *to++ = (char)(0x80 | (code >> 6 * more & 0x3F));
    return to;
}

/* Write the shortest escape of an ASCII character. */
static inline char *
put_escape(char *to, uint32_t code)
{
    static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t", hexadecimal[] = "0123456789abcdef";
    const char *meaning = memchr(meanings, (int)code, sizeof(meanings) - 1);
    *to++ = '\\';
    if (meaning != NULL) {
        *to = letters[meaning - meanings];
        return to + 1;
    }
    memcpy(to, "u00", 3);
    to[3] = hexadecimal[code >> 4];
    to[4] = hexadecimal[code & 15];
    return to + 5;
}

/* The first quote, backslash, control character or byte outside ASCII; `end` if there is none.  It tests eight bytes at
 * a time (Anderson, "Bit twiddling hacks").
 */
static inline const char *
plain_end(const char *at, const char *end)
{
    const uint64_t ones = 0x0101010101010101;
    for (; end - at >= 8; at += 8) {
        uint64_t word;
        memcpy(&word, at, 8);
        if ((word | (word - 0x20 * ones) | ((word ^ '"' * ones) - ones) | ((word ^ '\\' * ones) - ones)) & 0x80 * ones)
            break;
    }
    while (at < end && (unsigned char)*at >= 0x20 && (unsigned char)*at < 0x80 && *at != '"' && *at != '\\')
        at++;
    return at;
}

/* Append the contents of a string, from after its opening quote, with escapes replaced.  Control characters are
 * invalid if they are below `least`.
 */
static inline const char *
read_unescaped(const char *at, const char *end, Output *out, unsigned char least)
{
    for (;;) {
        const char *stop = plain_end(at, end);
        uint32_t code;
        while ((unsigned char)*stop >= least && *stop != '"' && *stop != '\\')
            stop++;
        if (!add_bytes(out, at, (size_t)(stop - at)))
            return NULL;
        if (*stop == '"')
            return stop + 1;
        if (*stop != '\\' || (at = read_escape(stop, &code)) == NULL || !reserve(out, LONGEST_CHARACTER))
            return NULL;
        out->at = put_utf8(out->at, code);
    }
}

#endif

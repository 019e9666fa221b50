/* Parses and adds plain decimal numbers, such as -12.50, with integers of 128 bits.  miniredis/resp/numbers.py has the
 * general functions, documents the formats, and is used for every text for which these return None.  The tests compare
 * both.  `format_double` has a twin there.
 *
 * A decimal is digits / 10**places.  One division with a remainder gives more bits of the quotient than a double or a
 * long double has, so it can be rounded exactly, ties to even.  Without such integers, the functions return None.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <math.h>
#include <stdint.h>

#include "../common/double_text.h"

#define DOUBLE_BITS 53
#define LONG_DOUBLE_BITS 64
#define MAX_DIGITS 37
#define MAX_PLACES 18 /* 10**18 has 60 bits, which leaves 66 or more for the quotient */
#define SHOWN_PLACES 17
#define SHOWN_SCALE 100000000000000000ULL

#if defined(__SIZEOF_INT128__)

typedef unsigned __int128 Wide;

/* magnitude * 2**exponent */
typedef struct {
    Wide magnitude;
    int exponent, is_negative;
} Binary;

static int
bit_length(Wide number)
{
    const uint64_t high = (uint64_t)(number >> 64), low = (uint64_t)number;
    return high ? 128 - __builtin_clzll(high) : low ? 64 - __builtin_clzll(low) : 0;
}

/* number / 2**shift, rounded; `has_rest`: the exact number is a little greater.  The shift is from 1 to 127. */
static Wide
shifted_to_even(Wide number, int shift, int has_rest)
{
    const Wide half = (Wide)1 << (shift - 1), kept = number >> shift, lost = number - (kept << shift);
    return kept + (lost > half || (lost == half && (has_rest || kept & 1)));
}

static void
round_to(Binary *number, int bits, int has_rest)
{
    const int excess = bit_length(number->magnitude) - bits;
    if (excess > 0) {
        number->magnitude = shifted_to_even(number->magnitude, excess, has_rest);
        number->exponent += excess;
    }
}

/* Parse `[-]digits[.digits]` and round it to so many bits; 0 for any other text, and for too many digits. */
static int
read_decimal(PyObject *text, int bits, Binary *number)
{
    const char *at = PyBytes_AS_STRING(text), *const end = at + PyBytes_GET_SIZE(text), *point = NULL;
    uint64_t divisor = 1;
    Wide digits = 0;
    number->is_negative = at < end && *at == '-';
    at += number->is_negative;
    if (at == end || end - at > MAX_DIGITS || *at == '.')
        return 0;
    for (; at < end; at++) {
        if (*at == '.' && point == NULL && end - at - 1 <= MAX_PLACES)
            point = at;
        else if (*at < '0' || *at > '9')
            return 0;
        else {
            digits = digits * 10 + (unsigned)(*at - '0');
            divisor *= point == NULL ? 1 : 10;
        }
    }
    number->exponent = digits == 0 ? 0 : bit_length(digits) - 127;
    digits <<= -number->exponent;
    number->magnitude = digits / divisor;
    round_to(number, bits, number->magnitude * divisor != digits);
    return 1;
}

static int
decimal_to_double(PyObject *text, double *value)
{
    Binary number;
    if (!read_decimal(text, DOUBLE_BITS, &number))
        return 0;
    *value = ldexp((double)(uint64_t)number.magnitude, number.exponent);
    if (number.is_negative)
        *value = -*value;
    return 1;
}

/* Add two long doubles; 0 if their exponents are too far apart. */
static int
add(Binary one, Binary other, Binary *sum)
{
    if (one.magnitude == 0 || other.magnitude == 0) {
        *sum = one.magnitude == 0 ? other : one;
        return 1;
    }
    if (one.exponent < other.exponent)
        return add(other, one, sum);
    if (one.exponent - other.exponent > 62)
        return 0;
    one.magnitude <<= one.exponent - other.exponent;
    sum->exponent = other.exponent;
    sum->is_negative = one.magnitude > other.magnitude ? one.is_negative : other.is_negative;
    if (one.is_negative == other.is_negative)
        sum->magnitude = one.magnitude + other.magnitude;
    else
        sum->magnitude = one.magnitude > other.magnitude ? one.magnitude - other.magnitude
                                                         : other.magnitude - one.magnitude;
    round_to(sum, LONG_DOUBLE_BITS, 0);
    return 1;
}

/* Write the sum as LongDouble.format does; NULL if Python must do it. */
static char *
put_sum(char *to, PyObject *first, PyObject *second)
{
    Binary one, other, sum;
    Wide scaled;
    uint64_t whole, fraction;
    char *point;
    if (!read_decimal(first, LONG_DOUBLE_BITS, &one) || !read_decimal(second, LONG_DOUBLE_BITS, &other)
        || !add(one, other, &sum) || (sum.magnitude != 0 && (sum.exponent >= 0 || sum.exponent < -127)))
        return NULL;
    scaled = sum.magnitude == 0 ? 0 : shifted_to_even(sum.magnitude * SHOWN_SCALE, -sum.exponent, 0);
    whole = (uint64_t)(scaled / SHOWN_SCALE);
    fraction = (uint64_t)(scaled - (Wide)whole * SHOWN_SCALE);
    if (sum.is_negative && scaled != 0)
        *to++ = '-';
    point = put_digits(to, whole);
    if (fraction == 0)
        return point;
    to = put_digits(point, SHOWN_SCALE + fraction); /* a 1 keeps the leading zeros, and the point replaces it */
    *point = '.';
    while (to[-1] == '0')
        to--;
    return to;
}

#else
#define decimal_to_double(text, value) (*(value) = 0, 0)
#define put_sum(to, first, second) NULL
#endif

/* parse_decimal(text: bytes) -> float | None */
static PyObject *
parse_decimal(PyObject *module, PyObject *text)
{
    double value;
    if (!PyBytes_Check(text)) {
        PyErr_SetString(PyExc_TypeError, "parse_decimal(text: bytes)");
        return NULL;
    }
    return decimal_to_double(text, &value) ? PyFloat_FromDouble(value) : Py_NewRef(Py_None);
}

/* add_decimals(first: bytes, second: bytes) -> bytes | None */
static PyObject *
add_decimals(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    char text[INTEGER_TEXT + SHOWN_PLACES + 2], *end;
    if (nargs != 2 || !PyBytes_Check(args[0]) || !PyBytes_Check(args[1])) {
        PyErr_SetString(PyExc_TypeError, "add_decimals(first: bytes, second: bytes)");
        return NULL;
    }
    end = put_sum(text, args[0], args[1]);
    return end == NULL ? Py_NewRef(Py_None) : PyBytes_FromStringAndSize(text, end - text);
}

/* format_double(value: float) -> bytes */
static PyObject *
format_double(PyObject *module, PyObject *number)
{
    char text[DOUBLE_TEXT];
    const double value = PyFloat_AsDouble(number);
    const int length = value == -1 && PyErr_Occurred() ? -1 : double_text(value, text);
    return length < 0 ? NULL : PyBytes_FromStringAndSize(text, length);
}

static PyMethodDef methods[] = {
    {"format_double", format_double, METH_O, NULL},
    {"parse_decimal", parse_decimal, METH_O, NULL},
    {"add_decimals", (PyCFunction)(void (*)(void))add_decimals, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_decimals", "Decimal numbers in C; see miniredis/resp/numbers.py.", -1, methods, NULL, NULL,
    NULL, NULL,
};

PyMODINIT_FUNC
PyInit__decimals(void)
{
    return PyModule_Create(&module);
}

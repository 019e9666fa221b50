/* Every use of a private name of CPython's C API.
 *
 * A version without one of these names fails to compile this file, and tests/test_private_names.py checks that no other
 * file uses one.  _PyBytes_Resize is not private: the manual documents it.
 */

#ifndef MINIREDIS_PRIVATE_NAMES_H
#define MINIREDIS_PRIVATE_NAMES_H

#include <Python.h>

_Static_assert(_PyLong_NON_SIZE_BITS == 3 && _PyLong_SIGN_MASK == 3, "digits_of reads the tag of an integer");
_Static_assert(2 * PyLong_SHIFT < 63, "overwrite_integer shifts 64 bits by two digits");

/* The digits of a Python integer, the lowest first, and their number, which is negative if the integer is. */
static inline const digit *
digits_of(PyObject *number, Py_ssize_t *count)
{
    const uintptr_t tag = ((PyLongObject *)number)->long_value.lv_tag;
    *count = (Py_ssize_t)(tag >> 3) * (1 - (Py_ssize_t)(tag & 3)); /* the lowest bits: 0 positive, 1 zero, 2 negative */
    return ((PyLongObject *)number)->long_value.ob_digit;
}

/* Change an integer that nothing else refers to.  0 unless both it and `value` are positive and have two digits. */
static inline int
overwrite_integer(PyObject *number, int64_t value)
{
    Py_ssize_t count;
    digit *const digits = (digit *)digits_of(number, &count);
    if (count != 2 || value < (int64_t)PyLong_BASE || value >> 2 * PyLong_SHIFT != 0)
        return 0;
    digits[0] = (digit)(value & PyLong_MASK);
    digits[1] = (digit)(value >> PyLong_SHIFT);
    return 1;
}

/* Where a `bytes` object keeps its hash, or -1.  The name is deprecated, but Python has no other way to reset it. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
static inline Py_hash_t *
stored_hash_of(PyObject *bytes)
{
    return &((PyBytesObject *)bytes)->ob_shash;
}
#pragma GCC diagnostic pop

#endif

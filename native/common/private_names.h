/* Every use of a private name of CPython's C API.  Where a later version has a public function, that is used.
 *
 * A version without one of these names fails to compile this file, and tests/test_private_names.py checks that no other
 * file uses one.  _PyBytes_Resize is not private: the manual documents it.
 */

#ifndef MINIREDIS_PRIVATE_NAMES_H
#define MINIREDIS_PRIVATE_NAMES_H

#include <Python.h>

#if PY_VERSION_HEX >= 0x030C0000
_Static_assert(_PyLong_NON_SIZE_BITS == 3 && _PyLong_SIGN_MASK == 3, "digits_of reads the tag of an integer");
#endif
_Static_assert(2 * PyLong_SHIFT < 63, "overwrite_integer shifts 64 bits by two digits");

/* The digits of a Python integer, the lowest first, and their number, which is negative if the integer is. */
static inline const digit *
digits_of(PyObject *number, Py_ssize_t *count)
{
#if PY_VERSION_HEX >= 0x030C0000
    const uintptr_t tag = ((PyLongObject *)number)->long_value.lv_tag;
    *count = (Py_ssize_t)(tag >> 3) * (1 - (Py_ssize_t)(tag & 3)); /* the lowest bits: 0 positive, 1 zero, 2 negative */
    return ((PyLongObject *)number)->long_value.ob_digit;
#else
    *count = Py_SIZE(number);
    return ((PyLongObject *)number)->ob_digit;
#endif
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

/* The clock of time.monotonic_ns; 0, or -1 with an exception. */
static inline int
read_monotonic_ns(int64_t *now_ns)
{
#if PY_VERSION_HEX >= 0x030D0000
    return PyTime_Monotonic(now_ns);
#else
    *now_ns = _PyTime_GetMonotonicClock();
    return 0;
#endif
}

#if PY_VERSION_HEX >= 0x030D0000
#define UNSIGNED_FROM_LITTLE_ENDIAN(bytes, size) \
    PyLong_FromUnsignedNativeBytes(bytes, size, Py_ASNATIVEBYTES_LITTLE_ENDIAN)
/* 0, or -1 with an exception. */
#define UNSIGNED_TO_BIG_ENDIAN(number, bytes, size) \
    (PyLong_AsNativeBytes(number, bytes, size, Py_ASNATIVEBYTES_BIG_ENDIAN | Py_ASNATIVEBYTES_UNSIGNED_BUFFER) < 0 ? -1 : 0)
#else
#define UNSIGNED_FROM_LITTLE_ENDIAN(bytes, size) _PyLong_FromByteArray(bytes, size, 1, 0)
#define UNSIGNED_TO_BIG_ENDIAN(number, bytes, size) _PyLong_AsByteArray((PyLongObject *)(number), bytes, size, 0, 0)
#endif

/* The same value as Python's hash() of these bytes.  Python 3.13 has no such function. */
#if PY_VERSION_HEX >= 0x030E0000
#define HASH_OF_BYTES Py_HashBuffer
#elif PY_VERSION_HEX < 0x030D0000
#define HASH_OF_BYTES _Py_HashBytes
#endif

#endif

/* Every use of a private name of CPython's C API.  Where a later version has a public function, that is used.
 *
 * A version without one of these names fails to compile this file, and tests/test_private_names.py checks that no other
 * file uses one.  _PyBytes_Resize is not private: the manual documents it.
 */

#ifndef MINIREDIS_PRIVATE_NAMES_H
#define MINIREDIS_PRIVATE_NAMES_H

#include <Python.h>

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

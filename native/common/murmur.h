/* MurmurHash64A and MurmurHash2 (Austin Appleby, 2008), with the results of a little-endian machine on any. */

#ifndef MINIREDIS_MURMUR_H
#define MINIREDIS_MURMUR_H

#include <stdint.h>

#define MURMUR_MULTIPLIER_64 0xC6A4A7935BD1E995ULL
#define MURMUR_MULTIPLIER_32 0x5BD1E995u

static inline uint64_t
little_endian(const unsigned char *data, Py_ssize_t count)
{
    uint64_t number = 0;
    while (count-- > 0)
        number = number << 8 | data[count];
    return number;
}

/* Compilers make a single load of this. */
static inline uint32_t
little_endian_32(const unsigned char *data)
{
    return data[0] | (uint32_t)data[1] << 8 | (uint32_t)data[2] << 16 | (uint32_t)data[3] << 24;
}

static inline uint64_t
murmur64(const unsigned char *data, Py_ssize_t size, uint64_t seed)
{
    uint64_t result = seed ^ (uint64_t)size * MURMUR_MULTIPLIER_64;
    for (; size >= 8; size -= 8, data += 8) {
        uint64_t word = (little_endian_32(data) | (uint64_t)little_endian_32(data + 4) << 32) * MURMUR_MULTIPLIER_64;
        result = (result ^ (word ^ word >> 47) * MURMUR_MULTIPLIER_64) * MURMUR_MULTIPLIER_64;
    }
    if (size > 0)
        result = (result ^ little_endian(data, size)) * MURMUR_MULTIPLIER_64;
    result = (result ^ result >> 47) * MURMUR_MULTIPLIER_64;
    return result ^ result >> 47;
}

static inline uint32_t
murmur32(const unsigned char *data, Py_ssize_t size, uint32_t seed)
{
    uint32_t result = seed ^ (uint32_t)size;
    for (; size >= 4; size -= 4, data += 4) {
        uint32_t word = little_endian_32(data) * MURMUR_MULTIPLIER_32;
        result = result * MURMUR_MULTIPLIER_32 ^ (word ^ word >> 24) * MURMUR_MULTIPLIER_32;
    }
    if (size > 0)
        result = (result ^ (uint32_t)little_endian(data, size)) * MURMUR_MULTIPLIER_32;
    result = (result ^ result >> 13) * MURMUR_MULTIPLIER_32;
    return result ^ result >> 15;
}

/* The same for a bytes object. */
static inline uint64_t
murmur64_of(PyObject *item, uint64_t seed)
{
    return murmur64((const unsigned char *)PyBytes_AS_STRING(item), PyBytes_GET_SIZE(item), seed);
}

static inline uint32_t
murmur32_of(PyObject *item, uint32_t seed)
{
    return murmur32((const unsigned char *)PyBytes_AS_STRING(item), PyBytes_GET_SIZE(item), seed);
}

#endif

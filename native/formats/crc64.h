/* The CRC64 of miniredis/formats/crc64.py, for short data.  Call `crc64_prepare` first.
 *
 * It takes eight bytes in each step: Kounavis and Berry, "A systematic approach to building high performance
 * software-based CRC generators" (2005).
 */

#ifndef MINIREDIS_CRC64_H
#define MINIREDIS_CRC64_H

#include <stddef.h>
#include <stdint.h>

#define CRC64_REFLECTED 0x95AC9329AC4BC9B5u

/* crc64_tables[zeros][byte] is the checksum of that byte with so many zero bytes after it. */
static uint64_t crc64_tables[8][256];

static inline uint64_t
crc64_add_byte(uint64_t crc, unsigned char byte)
{
    return crc >> 8 ^ crc64_tables[0][(crc ^ byte) & 255];
}

static void
crc64_prepare(void)
{
    for (int byte = 0; byte < 256; byte++) {
        uint64_t crc = (uint64_t)byte;
        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? CRC64_REFLECTED : 0);
        crc64_tables[0][byte] = crc;
    }
    for (int zeros = 1; zeros < 8; zeros++)
        for (int byte = 0; byte < 256; byte++)
            crc64_tables[zeros][byte] = crc64_add_byte(crc64_tables[zeros - 1][byte], 0);
}

/* Little-endian; compilers make one load of it. */
static inline uint64_t
crc64_word(const unsigned char *at)
{
    return (uint64_t)at[0] | (uint64_t)at[1] << 8 | (uint64_t)at[2] << 16 | (uint64_t)at[3] << 24 | (uint64_t)at[4] << 32
        | (uint64_t)at[5] << 40 | (uint64_t)at[6] << 48 | (uint64_t)at[7] << 56;
}

static uint64_t
crc64_of(const void *data, size_t size, uint64_t crc)
{
    const unsigned char *at = data;
    for (; size >= 8; size -= 8, at += 8) {
        const uint64_t word = crc ^ crc64_word(at);
        crc = 0;
        for (int place = 0; place < 8; place++)
            crc ^= crc64_tables[7 - place][word >> 8 * place & 255];
    }
    while (size-- > 0)
        crc = crc64_add_byte(crc, *at++);
    return crc;
}

#endif

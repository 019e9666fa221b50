/* Asks the processor to load a cache line that is needed soon.
 *
 * GCC takes a function that only prefetches for one without effects, and removes its calls.  The empty `asm` prevents
 * that.
 */

#ifndef MINIREDIS_PREFETCH_H
#define MINIREDIS_PREFETCH_H

static inline void
prefetch_to_read(const void *address)
{
    __builtin_prefetch(address);
    __asm__ volatile("");
}

static inline void
prefetch_to_write(const void *address)
{
    __builtin_prefetch(address, 1);
    __asm__ volatile("");
}

#endif

/* A growing buffer for a result of unknown length.  Its owner keeps it for the next result, unless it became large. */

#ifndef MINIREDIS_OUTPUT_H
#define MINIREDIS_OUTPUT_H

#include <stdlib.h>
#include <string.h>

#define KEPT_OUTPUT (1 << 17)

typedef struct {
    char *start, *at;
    size_t capacity;
    size_t most; /* it does not grow beyond this size */
} Output;

static inline size_t
output_size(const Output *out)
{
    return (size_t)((uintptr_t)out->at - (uintptr_t)out->start);
}

static int
grow_output(Output *out, size_t more)
{
    size_t size = output_size(out), capacity;
    char *start;
    if (more > out->most || size > out->most - more)
        return 0;
    capacity = size + more + size / 2 + 1024;
    start = realloc(out->start, capacity);
    if (start == NULL)
        return 0;
    out->start = start;
    out->at = start + size;
    out->capacity = capacity;
    return 1;
}

/* Make room for `more` bytes at `out->at`.  This and the following functions return 0 if there is none. */
static inline int
reserve(Output *out, size_t more)
{
    return out->capacity - output_size(out) > more || grow_output(out, more);
}

static inline int
add_bytes(Output *out, const void *bytes, size_t size)
{
    if (!reserve(out, size))
        return 0;
    memcpy(out->at, bytes, size);
    out->at += size;
    return 1;
}

static inline int
add_byte(Output *out, int byte)
{
    if (!reserve(out, 1))
        return 0;
    *out->at++ = (char)byte;
    return 1;
}

#define ADD_TEXT(out, text) add_bytes(out, text, sizeof(text) - 1)

static inline void
clear_output(Output *out)
{
    if (out->capacity > KEPT_OUTPUT) {
        free(out->start);
        out->start = NULL;
        out->capacity = 0;
    }
    out->at = out->start;
}

#endif

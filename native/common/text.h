/* Bytes that belong to someone else. */

#ifndef MINIREDIS_TEXT_H
#define MINIREDIS_TEXT_H

#include <stddef.h>

typedef struct {
    const char *text;
    size_t size;
} Text;

#endif

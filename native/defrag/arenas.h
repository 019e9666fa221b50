/* Aligns the arenas of Python's allocator, and returns the pages of their free pools.
 *
 * An arena consists of 64 pools, each for blocks of one size.  Python returns only whole arenas, so one lasting object
 * keeps a megabyte.  But of a free pool it needs only the header, unless the pool is used for the same size again.
 * Callers hold the global interpreter lock.
 */

#ifndef MINIREDIS_ARENAS_H
#define MINIREDIS_ARENAS_H

#ifdef __linux__
#include <sys/mman.h>
#include <unistd.h>

#define ARENA_BYTES (1 << 20)
#define POOL_BYTES (16 << 10)
#define POOL_NO_SIZE 0xffff /* Python builds the list of free blocks anew for such a pool */
#define KNOWS_POOLS (PY_VERSION_HEX < 0x03100000 && SIZEOF_VOID_P == 8)

/* `pool_header` of CPython. */
typedef struct {
    unsigned used_blocks;
    void *links[3];
    unsigned arena, size_class, next_offset, last_offset;
} Pool;

_Static_assert(!KNOWS_POOLS || sizeof(Pool) == 48, "the first block of a pool follows a header of 48 bytes");

static char **arenas; /* those that were mapped here */
static size_t arena_count;

/* Maps an arena as Python does, but at a multiple of its size: else each would lie in two regions. */
static void *
map_aligned(size_t size)
{
    char *start = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    size_t before;
    if (start == MAP_FAILED || size != ARENA_BYTES || (uintptr_t)start % size == 0)
        return start == MAP_FAILED ? NULL : start;
    munmap(start, size);
    if ((start = mmap(NULL, 2 * size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)) == MAP_FAILED)
        return NULL;
    before = size - (uintptr_t)start % size; /* the upper part, which joins the previous arena in one mapping */
    munmap(start, before);
    if (before < size)
        munmap(start + before + size, size - before);
    return start + before;
}

static void *
map_arena(void *context, size_t size)
{
    char *start = map_aligned(size), **more;
    if (start != NULL && size == ARENA_BYTES && (more = realloc(arenas, ((arena_count | 255) + 1) * sizeof *arenas)) != NULL) {
        arenas = more;
        arenas[arena_count++] = start;
    }
    return start;
}

static void
unmap_arena(void *context, void *start, size_t size)
{
    size_t at = size == ARENA_BYTES ? arena_count : 0;
    while (at > 0 && arenas[at - 1] != start)
        at--;
    if (at > 0)
        arenas[at - 1] = arenas[--arena_count];
    munmap(start, size);
}

/* Returns the number of pools whose pages were released. */
static size_t
release_free_pools(char *arena)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    size_t released = 0, at;
    for (at = 0; KNOWS_POOLS && page < POOL_BYTES && at < ARENA_BYTES; at += POOL_BYTES) {
        Pool *pool = (Pool *)(arena + at);
        if (pool->size_class == POOL_NO_SIZE)
            continue;
        if (pool->size_class >= 32 || pool->last_offset != POOL_BYTES - 16 * (pool->size_class + 1))
            break; /* the rest was never used, or this is no arena of the known form */
        if (pool->used_blocks == 0) {
            pool->size_class = POOL_NO_SIZE;
            madvise(arena + at + page, POOL_BYTES - page, MADV_DONTNEED);
            released++;
        }
    }
    return released;
}
#endif

static PyObject *
align_arenas(PyObject *module, PyObject *unused)
{
#ifdef __linux__
    PyObject_SetArenaAllocator(&(PyObjectArenaAllocator){NULL, map_arena, unmap_arena});
#endif
    Py_RETURN_NONE;
}

/* release_pools(cursor: int) -> int: one short step; the first cursor is 0, and so is that after the last step. */
static PyObject *
release_pools(PyObject *module, PyObject *cursor)
{
    size_t at = PyLong_AsSize_t(cursor);
    if (at == (size_t)-1 && PyErr_Occurred())
        return NULL;
#ifdef __linux__
    for (size_t effort = 0; at < arena_count; effort += 2 + release_free_pools(arenas[at++]))
        if (effort >= 128)
            return PyLong_FromSize_t(at);
#endif
    return PyLong_FromLong(0);
}

#endif

/* Keeps small blocks that Lua has freed for its next allocations; part of lua_bridge.c.
 *
 * Each script creates some tables and strings, and Lua's collector frees hundreds of them at a time, more than the C
 * allocator keeps ready.  All blocks come from lupa's allocator, which enforces the memory limit and counts those kept
 * here as used.
 */

#include "../common/prefetch.h"

#define KEPT_SIZES 256         /* larger blocks are not kept */
#define KEPT_BYTES (1 << 20)   /* when so much is kept, all is freed: the sizes in use may have changed */

typedef struct Block {
    struct Block *next;
} Block;

typedef struct {
    lua_State *L;
    lua_Alloc allocate; /* lupa's */
    void *context;
    size_t bytes;
    Block *by_size[KEPT_SIZES];
} Kept;

static void
free_kept(Kept *kept)
{
    size_t size;
    for (size = 0; size < KEPT_SIZES; size++)
        while (kept->by_size[size] != NULL) {
            Block *block = kept->by_size[size];
            kept->by_size[size] = block->next;
            kept->allocate(kept->context, block, size, 0);
        }
    kept->bytes = 0;
}

/* A lua_Alloc.  Lua 5.1 passes the size that each block was allocated with, and 0 for a new one. */
static void *
allocate_kept(void *context, void *old, size_t old_size, size_t size)
{
    Kept *kept = context;
    Block *block;
    if (old == NULL && size == 0)
        return NULL;
    if (old == NULL && size < KEPT_SIZES && (block = kept->by_size[size]) != NULL) {
        kept->by_size[size] = block->next;
        prefetch_to_write(block->next);
        kept->bytes -= size;
        return block;
    }
    if (old == kept->L) { /* the last call of lua_close */
        free_kept(kept);
        kept->allocate(kept->context, old, old_size, 0);
        free(kept);
        return NULL;
    }
    if (size == 0 && old_size >= sizeof(Block) && old_size < KEPT_SIZES) {
        if (kept->bytes >= KEPT_BYTES)
            free_kept(kept);
        block = old;
        block->next = kept->by_size[old_size];
        kept->by_size[old_size] = block;
        kept->bytes += old_size;
        return NULL;
    }
    block = kept->allocate(kept->context, old, old_size, size);
    if (block == NULL && size > 0 && kept->bytes > 0) {
        free_kept(kept);
        block = kept->allocate(kept->context, old, old_size, size);
    }
    return block;
}

/* Keep freed blocks of a Lua state, given by its main thread, until it is closed. */
static void
keep_freed_blocks(lua_State *L)
{
    Kept *kept = calloc(1, sizeof(Kept));
    if (kept != NULL) {
        kept->L = L;
        kept->allocate = lua_getallocf(L, &kept->context);
        lua_setallocf(L, allocate_kept, kept);
    }
}

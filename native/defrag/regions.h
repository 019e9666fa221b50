/* Keeps new allocations out of the *sources*: the regions of the address space that are to be emptied.
 *
 *               kept                     source
 *          +--+--+--+--+--+--+      +--+--+--+--+--+--+
 *          |##|  |##|  |  |##|      |pl|##|pl|pl|##|  |      ## data     pl plug
 *          +--+^-+--+^-+--+--+      +--+|-+--+--+|-+--+
 *              '-----|------------------'        |
 *                    '---------------------------'
 *
 * Neither Python's allocator nor that of C can be asked for a place.  So a block that they take from a source is kept as
 * a *plug*, and they are asked again.  When the plugs are freed in the end, the sources are empty.
 */

#ifndef MINIREDIS_REGIONS_H
#define MINIREDIS_REGIONS_H

#define DOMAINS 3
#define SMALL_BYTES 512        /* Python's own allocator serves requests up to this size */
#define MOST_MOVED (256 << 10) /* a larger block has its pages to itself */
#define STEP_EFFORT (1 << 20)  /* bytes copied or plugged in one step */
#define BLOCK_EFFORT 64        /* what each allocation adds */
#define PAGE_EFFORT 4096       /* a plug touches one page */

typedef struct {
    uintptr_t number; /* 0 if the entry is free */
    size_t movable, fixed;
    int is_small, is_source;
    void *plugs[DOMAINS]; /* each begins with the address of the next one */
} Region;

typedef struct {
    Region *table; /* by open addressing, at most half full */
    size_t count, capacity;
    int bits;
    size_t effort, most_effort, plugged;
    size_t unplugged; /* no entry before this one is a source */
} Regions;

static inline size_t
scatter(uintptr_t number, size_t capacity)
{
    return (size_t)((uint64_t)number * 0x9E3779B97F4A7C15 >> 32) & (capacity - 1);
}

/* The entry of a region, or the free one where it belongs. */
static inline Region *
regions_find(const Regions *regions, uintptr_t number)
{
    size_t at = scatter(number, regions->capacity);
    while (regions->table[at].number != number && regions->table[at].number != 0)
        at = (at + 1) & (regions->capacity - 1);
    return &regions->table[at];
}

/* Returns 0 and changes nothing if memory is short. */
static int
regions_grow(Regions *regions)
{
    const Regions old = *regions;
    const size_t capacity = old.capacity == 0 ? 16 : 2 * old.capacity;
    Region *table = PyMem_RawCalloc(capacity, sizeof(Region));
    size_t at;
    if (table == NULL)
        return 0;
    regions->table = table;
    regions->capacity = capacity;
    for (at = 0; at < old.capacity; at++)
        if (old.table[at].number != 0)
            *regions_find(regions, old.table[at].number) = old.table[at];
    PyMem_RawFree(old.table);
    return 1;
}

/* Add a block to the regions that it lies in. */
static void
regions_count(Regions *regions, const void *start, size_t size, int is_small, int is_movable)
{
    const uintptr_t end = (uintptr_t)start + ((size + (is_small ? 15 : 23)) & ~(size_t)15); /* as allocators round */
    uintptr_t at, next;
    for (at = (uintptr_t)start; at < end && (2 * regions->count < regions->capacity || regions_grow(regions)); at = next) {
        const uintptr_t number = at >> regions->bits;
        Region *region = regions_find(regions, number);
        next = Py_MIN((number + 1) << regions->bits, end);
        regions->count += region->number == 0;
        region->number = number;
        region->is_small |= is_small;
        *(is_movable && size <= MOST_MOVED ? &region->movable : &region->fixed) += next - at;
    }
}

static inline int
is_in_source(const Regions *regions, const void *start)
{
    return regions_find(regions, (uintptr_t)start >> regions->bits)->is_source;
}

static inline int
is_exhausted(const Regions *regions)
{
    return regions->effort >= regions->most_effort;
}

/* -- allocating, between `begin_directing` and `end_directing`.  Callers hold the global interpreter lock. */

static Regions *directed;
static PyMemAllocatorEx usual[DOMAINS];

/* A block outside the sources; any block once the step is exhausted. */
static void *
directed_block(PyMemAllocatorDomain domain, size_t size)
{
    for (;;) {
        void *block = usual[domain].malloc(usual[domain].ctx, Py_MAX(size, sizeof(void *)));
        Region *region = regions_find(directed, (uintptr_t)block >> directed->bits);
        if (block == NULL || !region->is_source || is_exhausted(directed) || size > MOST_MOVED)
            return block;
        *(void **)block = region->plugs[domain];
        region->plugs[domain] = block;
        directed->plugged++;
        directed->effort += BLOCK_EFFORT + Py_MIN(size, PAGE_EFFORT);
    }
}

/* The context of these four functions is an item of `usual`. */
static void *
directed_malloc(void *context, size_t size)
{
    return directed_block((PyMemAllocatorEx *)context - usual, size);
}

static void
directed_free(void *context, void *block)
{
    const PyMemAllocatorEx *allocator = context;
    allocator->free(allocator->ctx, block);
}

/* Move a new small block out of the sources. */
static void *
redirected(void *context, void *block, size_t size)
{
    void *copy;
    if (block == NULL || size > SMALL_BYTES || !is_in_source(directed, block) || (copy = directed_malloc(context, size)) == NULL)
        return block;
    memcpy(copy, block, size);
    directed_free(context, block);
    return copy;
}

static void *
directed_calloc(void *context, size_t count, size_t size)
{
    const PyMemAllocatorEx *allocator = context;
    return redirected(context, allocator->calloc(allocator->ctx, count, size), count * size);
}

static void *
directed_realloc(void *context, void *block, size_t size)
{
    const PyMemAllocatorEx *allocator = context;
    return redirected(context, allocator->realloc(allocator->ctx, block, size), size);
}

static void
end_directing(void)
{
    if (directed == NULL)
        return;
    PyMem_SetAllocator(PYMEM_DOMAIN_MEM, &usual[PYMEM_DOMAIN_MEM]);
    PyMem_SetAllocator(PYMEM_DOMAIN_OBJ, &usual[PYMEM_DOMAIN_OBJ]);
    directed = NULL;
}

/* The raw domain stays as it is, because other threads use it without the lock. */
static void
begin_directing(Regions *regions, size_t effort)
{
    int domain;
    end_directing();
    directed = regions;
    regions->effort = 0;
    regions->most_effort = effort;
    for (domain = 0; domain < DOMAINS; domain++) {
        PyMem_GetAllocator(domain, &usual[domain]);
        if (domain != PYMEM_DOMAIN_RAW) {
            PyMemAllocatorEx allocator = {&usual[domain], directed_malloc, directed_calloc, directed_realloc, directed_free};
            PyMem_SetAllocator(domain, &allocator);
        }
    }
}

static void
free_block(PyMemAllocatorDomain domain, void *block)
{
    (domain == PYMEM_DOMAIN_RAW ? PyMem_RawFree : domain == PYMEM_DOMAIN_MEM ? PyMem_Free : PyObject_Free)(block);
}

/* Make the next source an ordinary region; returns 0 if there was none.  All its plugs are freed at once: an arena is
 * then returned before a client's command can put something into it. */
static int
regions_unplug(Regions *regions)
{
    Region *region;
    int domain;
    if (directed == regions)
        end_directing();
    while (regions->unplugged < regions->capacity && !regions->table[regions->unplugged].is_source)
        regions->unplugged++;
    if (regions->unplugged == regions->capacity)
        return 0;
    region = &regions->table[regions->unplugged];
    region->is_source = 0;
    for (domain = 0; domain < DOMAINS; domain++)
        while (region->plugs[domain] != NULL) {
            void *plug = region->plugs[domain];
            region->plugs[domain] = *(void **)plug;
            free_block(domain, plug);
        }
    PyMem_RawFree(PyMem_RawMalloc(PAGE_EFFORT)); /* glibc merges all small free blocks at the next large request */
    return 1;
}

#endif

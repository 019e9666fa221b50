/* Vectors by label, and the graph over them (HNSW); part of vectors.c.
 *
 * The search is that of Malkov and Yashunin (2016); miniredis/datatypes/vectors/hnsw.py gives the source in full.
 *
 * A node is one record, in which its links at level 0 and its vector are adjacent.  Records are in blocks, so growing
 * does not copy large amounts of data.  Links exist in both directions at all levels: a node can then be removed
 * without searching for the nodes that link to it, and the format of Redis requires it.
 *
 *     +------+-------+-----------------------+--------+
 *     | Node | count | room for `room` links | vector |     no vector if the graph `shares`
 *     +------+-------+-----------------------+--------+
 *
 * A graph that `shares` refers to the bytes objects of its callers instead.  It cannot divide those by their lengths, so
 * for COSINE it divides each product.
 */

#include <assert.h>
#include <stdlib.h>

#include "../common/parts.h"
#include "../common/prefetch.h"
#include "vector_kernels.h"

enum { COSINE, L2, IP };

/* What a search does with chains of copies: it skips them until it has the nearest different vectors. */
typedef enum { CHAINS_NOT_MET, CHAINS_SKIPPED, CHAINS_FOLLOWED } ChainState;

#define HIGHEST_LEVEL 16
#define BLOCK_BYTES (128 * 1024)
#define NOBODY UINT32_MAX

typedef struct {
    double norm;     /* COSINE: the original length; L2 and KIND_Q8: the length squared */
    uint32_t *upper; /* for each level above 0: the number of links, then room for `upper_room` */
    PyObject *shared; /* bytes with the vector at `offset`, if the graph `shares` and the node is used; else NULL */
    float range;     /* KIND_Q8: the largest component */
    uint16_t offset;
    uint8_t level, is_used;
    uint32_t links[]; /* the number of links, then room for `room` links, then the vector */
} Node;

typedef struct {
    double distance;
    uint32_t label;
} Near;

typedef struct {
    Near *items;
    size_t count, room;
} Heap;

typedef struct {
    void *vector;
    double norm;
    float range;
} Point;

/* A caller's vector, in a bytes object. */
typedef struct {
    PyObject *bytes;
    size_t offset, size;
} Given;

typedef struct {
    size_t dimension, vector_bytes, vector_at, record_bytes;
    int metric, kind, has_graph, shares, is_loading;
    uint32_t m, effort;         /* links of a new node; number of candidates in its search */
    uint32_t room, upper_room;  /* maximum number of links of a node, at level 0 and above */
    char **blocks;              /* NULL for blocks whose labels were never used */
    size_t block_count, first;  /* `first`: records in the first block, which grows to the size of the others */
    int block_bits;
    size_t count, end;          /* number of nodes; highest label ever used plus 1 */
    uint32_t entry, hidden;     /* where searches begin; a node that searches ignore while it is being linked */
    uint64_t draws;
    uint16_t *visited, epoch;
    size_t visited_room;
    uint64_t *changed;          /* a bit for each label up to `visited_room`: its links changed since they were saved */
    Heap open, found, spare;
    ChainState chains;
    Point query;
    float *numbers;             /* room for one vector */
    size_t bytes;
} Graph;

static const Kernels *kernels;

/* -- heaps of labels by distance, then by label, so that the same vectors always give the same graph */

INLINE int
is_nearer(Near one, Near other)
{
    /* Ties are rare, so this branch is predictable, and the result needs none. */
    return __builtin_expect(one.distance == other.distance, 0) ? one.label < other.label : one.distance < other.distance;
}

static int
reserve(Heap *heap, size_t room)
{
    if (room > heap->room) {
        Near *items = PyMem_RawRealloc(heap->items, room * sizeof(Near));
        if (items == NULL)
            return -1;
        heap->items = items;
        heap->room = room;
    }
    return 0;
}

/* If there is no memory, the item is omitted: a search then finds fewer nodes. */
INLINE void
push(Heap *heap, Near item, int farthest_first)
{
    size_t at = heap->count;
    if (at == heap->room && reserve(heap, at < 64 ? 64 : at * 2) < 0)
        return;
    heap->count++;
    while (at > 0) {
        size_t parent = (at - 1) / 2;
        if (farthest_first ? !is_nearer(heap->items[parent], item) : !is_nearer(item, heap->items[parent]))
            break;
        heap->items[at] = heap->items[parent];
        at = parent;
    }
    heap->items[at] = item;
}

/* Put an item in the place of the first one. */
INLINE void
replace_top(Heap *heap, Near item, int farthest_first)
{
    Near *const items = heap->items;
    size_t at = 0, child;
    while ((child = 2 * at + 1) < heap->count) {
        if (child + 1 < heap->count)
            child += farthest_first ? is_nearer(items[child], items[child + 1]) : is_nearer(items[child + 1], items[child]);
        if (farthest_first ? !is_nearer(item, items[child]) : !is_nearer(items[child], item))
            break;
        items[at] = items[child];
        at = child;
    }
    items[at] = item;
}

INLINE Near
pop(Heap *heap, int farthest_first)
{
    const Near top = heap->items[0];
    replace_top(heap, heap->items[--heap->count], farthest_first);
    return top;
}

/* Add an item to the `width` nearest; if there are so many, it must be nearer than the farthest. */
INLINE void
keep(Heap *found, Near item, size_t width)
{
    if (found->count < width)
        push(found, item, 1);
    else
        replace_top(found, item, 1);
}

static int
by_distance(const void *one, const void *other)
{
    Near a = *(const Near *)one, b = *(const Near *)other;
    return is_nearer(a, b) ? -1 : is_nearer(b, a);
}

static void
sort(Heap *heap)
{
    if (heap->count > 1)
        qsort(heap->items, heap->count, sizeof(Near), by_distance);
}

/* -- nodes */

INLINE Node *
node_at(const Graph *graph, size_t label)
{
    char *block = graph->blocks[label >> graph->block_bits];
    return (Node *)(block + (label & (((size_t)1 << graph->block_bits) - 1)) * graph->record_bytes);
}

/* The node of a label, or NULL. */
static Node *
find_node(const Graph *graph, size_t label)
{
    Node *node;
    if (label >= graph->end || graph->blocks[label >> graph->block_bits] == NULL)
        return NULL;
    node = node_at(graph, label);
    return node->is_used ? node : NULL;
}

INLINE void *
vector_of(const Graph *graph, const Node *node)
{
    if (!graph->shares)
        return (char *)node + graph->vector_at;
    /* A search in steps may still come to a removed node. */
    return node->shared == NULL ? graph->query.vector : PyBytes_AS_STRING(node->shared) + node->offset;
}

/* The number of links at a level, followed by the links. */
INLINE uint32_t *
links_at(const Graph *graph, Node *node, int level)
{
    return level == 0 ? node->links : node->upper + (size_t)(level - 1) * (graph->upper_room + 1);
}

INLINE void
mark_changed(Graph *graph, uint32_t label)
{
    assert(label < graph->visited_room);
    graph->changed[label / 64] |= (uint64_t)1 << (label & 63);
}

static void
lay_out(Graph *graph)
{
    size_t links = graph->has_graph ? sizeof(uint32_t) * (1 + (size_t)graph->room) : 0;
    graph->vector_at = (sizeof(Node) + links + 7) / 8 * 8;
    graph->record_bytes = (graph->vector_at + (graph->shares ? 0 : graph->vector_bytes) + 7) / 8 * 8;
    graph->block_bits = 0;
    while (graph->block_bits < 12 && (graph->record_bytes << graph->block_bits) < BLOCK_BYTES)
        graph->block_bits++;
}

/* Make room for the record of a label; -1 if there is no memory. */
static int
make_room(Graph *graph, size_t label)
{
    size_t block = label >> graph->block_bits, full = (size_t)1 << graph->block_bits;
    if (block >= graph->block_count) {
        size_t wanted = block + 1 + block / 2;
        char **blocks = PyMem_RawRealloc(graph->blocks, wanted * sizeof(char *));
        if (blocks == NULL)
            return -1;
        memset(blocks + graph->block_count, 0, (wanted - graph->block_count) * sizeof(char *));
        graph->bytes += (wanted - graph->block_count) * sizeof(char *);
        graph->blocks = blocks;
        graph->block_count = wanted;
    }
    if (block == 0 && label >= graph->first) {
        size_t wanted = label + 1 + label / 2;
        char *records;
        if (wanted > full)
            wanted = full;
        records = PyMem_RawRealloc(graph->blocks[0], wanted * graph->record_bytes);
        if (records == NULL)
            return -1;
        memset(records + graph->first * graph->record_bytes, 0, (wanted - graph->first) * graph->record_bytes);
        graph->bytes += (wanted - graph->first) * graph->record_bytes;
        graph->blocks[0] = records;
        graph->first = wanted;
    } else if (graph->blocks[block] == NULL) {
        if ((graph->blocks[block] = PyMem_RawCalloc(full, graph->record_bytes)) == NULL)
            return -1;
        graph->bytes += full * graph->record_bytes;
    }
    if (block > 0 && graph->first < full && make_room(graph, full - 1) < 0)
        return -1; /* every label below the end whose block exists has a record */
    if (graph->has_graph && label >= graph->visited_room) {
        size_t wanted = (label + label / 2 + 64) / 64 * 64, more = wanted - graph->visited_room;
        uint64_t *changed = PyMem_RawRealloc(graph->changed, wanted / 8);
        uint16_t *visited;
        if (changed == NULL)
            return -1;
        graph->changed = changed;
        if ((visited = PyMem_RawRealloc(graph->visited, wanted * sizeof(uint16_t))) == NULL)
            return -1;
        memset(changed + graph->visited_room / 64, 0, more / 8);
        memset(visited + graph->visited_room, 0, more * sizeof(uint16_t));
        graph->bytes += more * sizeof(uint16_t) + more / 8;
        graph->visited = visited;
        graph->visited_room = wanted;
    }
    if (label >= graph->end)
        graph->end = label + 1;
    return 0;
}

static void
free_nodes(Graph *graph)
{
    size_t label;
    for (label = 0; label < graph->end; label++) {
        Node *node = find_node(graph, label);
        if (node != NULL) {
            PyMem_RawFree(node->upper);
            Py_XDECREF(node->shared);
        }
    }
    for (label = 0; label < graph->block_count; label++)
        PyMem_RawFree(graph->blocks[label]);
    PyMem_RawFree(graph->blocks);
    PyMem_RawFree(graph->visited);
    PyMem_RawFree(graph->changed);
    PyMem_RawFree(graph->open.items);
    PyMem_RawFree(graph->found.items);
    PyMem_RawFree(graph->spare.items);
    PyMem_RawFree(graph->query.vector);
    PyMem_RawFree(graph->numbers);
}

/* -- distances */

static double
measure(const Graph *graph, const Point *point, const Node *node)
{
    const void *vector = vector_of(graph, node);
    double distance;
    if (graph->kind == KIND_Q8) {
        float product = (float)kernels->dot[KIND_Q8](point->vector, vector, graph->dimension);
        product *= point->range / 127 * (node->range / 127);
        distance = graph->metric == L2 ? point->norm + node->norm - 2 * (double)product : (double)(1.0f - product);
        if (graph->metric != IP && distance < 0)
            distance = 0; /* rounding can give a distance below 0 */
        if (graph->metric == COSINE && distance > 2)
            distance = 2;
    } else if (graph->kind == KIND_BIN) {
        double differ = kernels->dot[KIND_BIN](point->vector, vector, graph->dimension);
        if (graph->metric == COSINE)
            distance = (float)differ * 2 / (float)graph->dimension;
        else
            distance = graph->metric == L2 ? 4 * differ : 1 - ((double)graph->dimension - 2 * differ);
    } else if (graph->metric == L2) {
        distance = kernels->squares[graph->kind](point->vector, vector, graph->dimension);
    } else {
        distance = kernels->dot[graph->kind](point->vector, vector, graph->dimension);
        if (graph->shares && graph->metric == COSINE)
            distance /= point->norm * node->norm;
        distance = graph->kind == KIND_F64 ? 1 - distance : (double)(1.0f - (float)distance);
    }
    return distance == distance ? distance : INFINITY; /* NaN counts as infinitely far away */
}

INLINE Point
point_of(const Graph *graph, const Node *node)
{
    Point point = {vector_of(graph, node), node->norm, node->range};
    return point;
}

static double
between(const Graph *graph, uint32_t one, uint32_t other)
{
    Point point = point_of(graph, node_at(graph, one));
    return measure(graph, &point, node_at(graph, other));
}

/* -- chains of copies, which hnsw.py explains */

static int
are_equal(const Graph *graph, uint32_t one, uint32_t other)
{
    const Node *first = node_at(graph, one), *second = node_at(graph, other);
    return first->range == second->range
           && memcmp(vector_of(graph, first), vector_of(graph, second), graph->vector_bytes) == 0;
}

/* Whether a node has only one or two links, and these lead to copies of its vector. */
static int
is_chained(const Graph *graph, uint32_t label)
{
    const Node *node = node_at(graph, label);
    const uint32_t count = node->links[0];
    return (count == 1 || count == 2) && node->level == 0 && are_equal(graph, label, node->links[1])
           && are_equal(graph, label, node->links[count]);
}

/* -- searching */

/* Decides which labels a search may return: those with a bit in `allowed`.  If `known` is given and has no bit for a
 * label, `ask` decides.
 */
typedef struct Filter {
    uint8_t *allowed, *known;
    size_t labels;
    int (*ask)(struct Filter *, uint32_t); /* 1, 0, or -1 on an error, which ends the search */
    void *asked;
    size_t effort; /* maximum number of nodes to visit; 0: no limit */
    int failed;
} Filter;

static int
accepts(Filter *filter, uint32_t label)
{
    int answer;
    if (filter == NULL)
        return 1;
    if (label >= filter->labels)
        return 0;
    if (filter->known != NULL && !(filter->known[label >> 3] >> (label & 7) & 1)) {
        if (filter->failed || (answer = filter->ask(filter, label)) < 0) {
            filter->failed = 1;
            return 0;
        }
        filter->known[label >> 3] |= (uint8_t)(1 << (label & 7));
        if (answer)
            filter->allowed[label >> 3] |= (uint8_t)(1 << (label & 7));
        else
            filter->allowed[label >> 3] &= (uint8_t)~(1 << (label & 7));
    }
    return filter->allowed[label >> 3] >> (label & 7) & 1;
}

/* The bits from that of a label, which the filter must have, to the end of the eighth byte. */
INLINE uint64_t
allowed_from(const Filter *filter, size_t label)
{
    const size_t left = filter->labels / 8 - label / 8;
    uint64_t bits = 0;
    if (PY_LITTLE_ENDIAN && left >= 8)
        memcpy(&bits, filter->allowed + label / 8, 8);
    else
        for (size_t at = 0; at < left && at < 8; at++)
            bits |= (uint64_t)filter->allowed[label / 8 + at] << 8 * at;
    return bits >> label % 8;
}

INLINE void
prefetch(const Graph *graph, uint32_t label)
{
    const char *vector = vector_of(graph, node_at(graph, label));
    size_t at, bytes = graph->vector_bytes < 1024 ? graph->vector_bytes : 1024;
    for (at = 0; at < bytes; at += 64)
        prefetch_to_read(vector + at);
    prefetch_to_read(vector + bytes - 1); /* a vector may begin anywhere in a cache line */
}

/* Measure one of some nodes, which are taken in their order; the next vectors are loaded from memory meanwhile. */
INLINE Near
measure_in_turn(const Graph *graph, const Point *point, const uint32_t *labels, uint32_t count, uint32_t at)
{
    /* Each vector is in another page of memory: the processor translates all these addresses together. */
    for (uint32_t each = 0; at == 0 && each < count; each++)
        prefetch_to_read(vector_of(graph, node_at(graph, labels[each])));
    for (uint32_t ahead = at ? at + 4 : 0; ahead <= at + 4 && ahead < count; ahead++)
        prefetch(graph, labels[ahead]);
    return (Near){measure(graph, point, node_at(graph, labels[at])), labels[at]};
}

static void
begin_visit(Graph *graph)
{
    if (++graph->epoch == 0) {
        memset(graph->visited, 0, graph->visited_room * sizeof(uint16_t));
        graph->epoch = 1;
    }
}

/* Follow links at one level to the nearest node.  Here and in `continue_level` an equal distance is no progress: a search
 * would otherwise walk through all copies of a vector.
 */
static Near
descend(Graph *graph, const Point *point, Near from, int level)
{
    for (;;) {
        uint32_t *links = links_at(graph, node_at(graph, from.label), level), at;
        Near best = from;
        for (at = 1; at <= links[0]; at++)
            prefetch_to_read(&node_at(graph, links[at])->shared);
        for (at = 0; at < links[0]; at++) {
            Near next = measure_in_turn(graph, point, links + 1, links[0], at);
            if (next.distance < best.distance && next.label != graph->hidden)
                best = next;
        }
        if (best.label == from.label)
            return best;
        from = best;
    }
}

/* The node where the search of a level begins: the nearest one found in the levels above. */
static Near
enter(Graph *graph, const Point *point, uint32_t entry, int level)
{
    Near near = {measure(graph, point, node_at(graph, entry)), entry};
    int above;
    for (above = node_at(graph, entry)->level; above > level; above--)
        near = descend(graph, point, near, above);
    return near;
}

/* Begin a search for the nearest nodes of a level at `start`. */
static void
begin_level(Graph *graph, Near start, Filter *filter)
{
    Heap *open = &graph->open, *found = &graph->found;
    begin_visit(graph);
    open->count = found->count = 0;
    graph->chains = CHAINS_NOT_MET;
    graph->visited[start.label] = graph->epoch;
    if (graph->hidden != NOBODY)
        graph->visited[graph->hidden] = graph->epoch;
    push(open, start, 0);
    if (accepts(filter, start.label))
        push(found, start, 1);
}

/* Continue a search for the `width` nearest nodes of a level, but visit at most `most` nodes; 1 if there are more.  At
 * the end, `found` is a heap with the farthest first.
 */
static int
continue_level(Graph *graph, const Point *point, size_t width, int level, Filter *filter, size_t most)
{
    Heap *open = &graph->open, *found = &graph->found;
    size_t looked_at = 1;
    while (open->count > 0) {
        Near near = open->items[0];
        uint32_t *links, at, new_links = 0;
        uint32_t fresh[64];
        if (looked_at > most)
            return 1;
        if (found->count >= width && is_nearer(found->items[0], near))
            break;
        if (filter != NULL && (filter->failed || (filter->effort && looked_at >= filter->effort)))
            break;
        looked_at++;
        pop(open, 0);
        if (open->count > 0) { /* probably the next node */
            links = node_at(graph, open->items[0].label)->links;
            prefetch_to_read(links + graph->room / 2);
            prefetch_to_read(links + graph->room);
        }
        links = links_at(graph, node_at(graph, near.label), level);
        for (at = 1; at <= links[0] || new_links > 0;) {
            uint32_t each;
            /* Without a branch, which the processor could not predict. */
            for (; at <= links[0] && new_links < 64; at++) {
                fresh[new_links] = links[at];
                new_links += graph->visited[links[at]] != graph->epoch;
                graph->visited[links[at]] = graph->epoch;
            }
            for (each = 0; each < new_links; each++)
                prefetch_to_read(&node_at(graph, fresh[each])->shared);
            for (each = 0; each < new_links; each++) {
                Near next = measure_in_turn(graph, point, fresh, new_links, each);
                if (found->count >= width && next.distance >= found->items[0].distance)
                    continue;
                if (next.distance == near.distance && graph->chains != CHAINS_FOLLOWED && is_chained(graph, next.label)
                    && accepts(filter, near.label)) {
                    graph->chains = CHAINS_SKIPPED;
                    graph->visited[next.label] = 0;
                    continue;
                }
                push(open, next, 0);
                if (filter == NULL || accepts(filter, next.label))
                    keep(found, next, width);
            }
            new_links = 0;
        }
    }
    return 0;
}

/* Like `continue_level` at level 0, but at the end it goes on into the chains that it has skipped. */
static int
continue_nearest(Graph *graph, const Point *point, size_t width, Filter *filter, size_t most)
{
    if (continue_level(graph, point, width, 0, filter, most))
        return 1;
    if (graph->chains != CHAINS_SKIPPED)
        return 0;
    graph->chains = CHAINS_FOLLOWED;
    for (size_t at = 0; at < graph->found.count; at++)
        push(&graph->open, graph->found.items[at], 0);
    return continue_level(graph, point, width, 0, filter, most);
}

/* Find the `width` nearest nodes of a level, without their chains. */
static void
search_level(Graph *graph, const Point *point, Near start, size_t width, int level, Filter *filter)
{
    begin_level(graph, start, filter);
    continue_level(graph, point, width, level, filter, SIZE_MAX);
}

/* Find the `width` nearest nodes of the graph, with copies. */
static void
search_graph(Graph *graph, const Point *point, size_t width, Filter *filter)
{
    begin_level(graph, enter(graph, point, graph->entry, 0), filter);
    continue_nearest(graph, point, width, filter, SIZE_MAX);
}

/* Keep a node if it is within a radius and among the `width` nearest so far; only then the filter is asked. */
INLINE void
offer(Heap *found, Near next, size_t width, double radius, Filter *filter)
{
    if (next.distance > radius || (found->count >= width && !is_nearer(next, found->items[0])) || !accepts(filter, next.label))
        return;
    keep(found, next, width);
}

/* Find the nearest nodes (or allowed nodes) from `first` up to but not including `end`, within a radius.  The result is
 * in `found`, as after `search_level`.
 */
static void
scan(Graph *graph, const Point *point, size_t width, double radius, Filter *filter, size_t first, size_t end)
{
    size_t label = first;
    graph->found.count = 0;
    if (end > graph->end)
        end = graph->end;
    if (filter == NULL || filter->known != NULL) {
        for (Node *node; label < end; label++)
            if ((node = find_node(graph, label)) != NULL)
                offer(&graph->found, (Near){measure(graph, point, node), (uint32_t)label}, width, radius, filter);
        return;
    }
    /* The processor cannot foresee which vectors are allowed, so some are listed and loaded ahead. */
    for (end = Py_MIN(end, filter->labels); label < end;) {
        uint32_t labels[64], count = 0, used = 0, at;
        for (; label < end && count < 64; label++) {
            const uint64_t bits = allowed_from(filter, label);
            label += bits ? (size_t)__builtin_ctzll(bits) : 63 - label % 8;
            if (bits && label < end && graph->blocks[label >> graph->block_bits] != NULL) {
                prefetch_to_read(&node_at(graph, label)->shared);
                labels[count++] = (uint32_t)label;
            }
        }
        for (at = 0; at < count; at++)
            if (node_at(graph, labels[at])->is_used)
                labels[used++] = labels[at];
        for (at = 0; at < used; at++)
            offer(&graph->found, measure_in_turn(graph, point, labels, used, at), width, radius, NULL);
    }
}

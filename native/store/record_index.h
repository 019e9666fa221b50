/* The index of a table: finds the record of a key by the key's position, which is 32 bits of its hash.
 *
 *   places     0         1         2         3         4         5         6         7
 *          +---------+---------+---------+---------+---------+---------+---------+---------+
 *          | segment | segment | segment | segment | segment | (empty) | segment | (empty) |
 *          +----|----+---------+---------+---------+---------+---------+---------+---------+
 *               v                                  ^ border
 *          +------+------+------+-----            +----------+----------+
 *          | slot | slot | slot | ...      slot:  | position |   ref    |
 *          +------+------+------+-----            +----------+----------+
 *
 * This is linear hashing (Litwin, 1980) by the *highest* bits, so that all slots are in the order of their positions.
 * A cursor is therefore just a position, however the table changes.  The index grows by splitting the segment at the
 * border and shrinks by merging the two before it, so it never pauses to rehash.  A segment has no empty slots: a key
 * costs 8 bytes, and since positions are uniform, interpolation finds its slot in one or two cache lines.
 *
 * Invariants:
 * - `places` is a power of two, at least 2; `border` is even and below it.
 * - A place below the border has the positions whose highest bits are its number.  From the border on, an even place
 *   also has those of the next one, which is empty.
 * - The slots of a segment are sorted by position.  No segment has more than `longest`.
 */

#ifndef MINIREDIS_RECORD_INDEX_H
#define MINIREDIS_RECORD_INDEX_H

#include "../common/parts.h"
#include "../common/prefetch.h"

#define INDEX_END ((uint64_t)1 << 32) /* the position after the last */
#define INDEX_SPLIT_LOAD 64           /* the average length of segments at which one is split */
#define INDEX_MERGE_LOAD 24           /* and at which two are merged */
#define INDEX_STEP 8                  /* a segment grows by so many slots */
#define INDEX_NEAR 7                  /* nearly all slots are within so many of their guess */
#define INDEX_LINE 8                  /* the slots in a cache line */
#define INDEX_UNEVEN 256              /* a longer segment got its keys in order, so interpolation would mislead */

typedef struct {
    uint32_t position;
    uint32_t ref;
} Slot;

typedef struct {
    Slot *slots;
    uint32_t count, capacity;
} Segment;

typedef struct {
    Segment *segments;
    size_t places, border;
    int shift; /* from a position to its place */
    size_t count;
    uint32_t longest;
    uint32_t longest_in_round; /* since the border was at 0; replaces `longest` when it has passed all segments */
} Index;

static int
index_init(Index *index)
{
    *index = (Index){.segments = PyMem_RawCalloc(2, sizeof(Segment)), .places = 2, .shift = 31};
    if (index->segments != NULL)
        return 0;
    index->places = 0;
    PyErr_NoMemory();
    return -1;
}

static inline size_t
index_place(const Index *index, uint32_t position)
{
    const size_t place = position >> index->shift;
    return place < index->border ? place : place & ~(size_t)1;
}

/* The rank at which a position is expected in the segment of its place. */
static inline uint32_t
index_guess(const Index *index, size_t place, uint32_t position)
{
    const int bits = index->shift + (place >= index->border);
    return (uint32_t)((position & (((uint64_t)1 << bits) - 1)) * index->segments[place].count >> bits);
}

/* Prefetch the slots near the guess for a position.  A guess is off by a few, which is often another cache line. */
static inline void
index_prefetch(const Index *index, uint32_t position)
{
    const size_t place = index_place(index, position);
    const Segment *segment = &index->segments[place];
    const uint32_t rank = index_guess(index, place, position);
    if (segment->count == 0)
        return;
    prefetch_to_read(segment->slots + (rank < INDEX_NEAR ? 0 : rank - INDEX_NEAR));
    prefetch_to_read(segment->slots + rank);
    prefetch_to_read(segment->slots + (rank + INDEX_NEAR < segment->count ? rank + INDEX_NEAR : segment->count - 1));
}

/* Prefetch the slots that the insertion of a position compares or moves. */
static inline void
index_prefetch_insertion(const Index *index, uint32_t position)
{
    const size_t place = index_place(index, position);
    const Segment *segment = &index->segments[place];
    const uint32_t guess = index_guess(index, place, position);
    if (segment->count == 0 || segment->count > INDEX_UNEVEN)
        return;
    for (uint32_t rank = guess < INDEX_NEAR ? 0 : guess - INDEX_NEAR; rank < segment->count; rank += INDEX_LINE)
        prefetch_to_write(segment->slots + rank);
    prefetch_to_write(segment->slots + segment->count);
}

/* The rank of the first slot of a segment that has at least this position. */
static inline uint32_t
index_rank(const Index *index, size_t place, uint32_t position)
{
    const Segment *segment = &index->segments[place];
    const Slot *slots = segment->slots;
    uint32_t rank = 0, end = segment->count;
    if (end > INDEX_UNEVEN) {
        while (rank < end) {
            const uint32_t middle = rank + (end - rank) / 2;
            if (slots[middle].position < position)
                rank = middle + 1;
            else
                end = middle;
        }
        return rank;
    }
    rank = index_guess(index, place, position);
    while (rank < end && slots[rank].position < position)
        rank++;
    while (rank > 0 && slots[rank - 1].position >= position)
        rank--;
    return rank;
}

/* The slot of a record that is in the index. */
static Slot *
index_slot_of(const Index *index, uint32_t position, uint32_t ref)
{
    const size_t place = index_place(index, position);
    Slot *slot = &index->segments[place].slots[index_rank(index, place, position)];
    while (slot->ref != ref)
        slot++;
    assert(slot->position == position);
    return slot;
}

/* Give a segment room for `count` slots, and little more.  Returns 0 and leaves it as it was if memory is short. */
static int
segment_fit(Segment *segment, size_t count)
{
    const size_t capacity = count > INDEX_UNEVEN ? count + count / 8 : (count + INDEX_STEP - 1) / INDEX_STEP * INDEX_STEP;
    Slot *slots = NULL;
    if (capacity == 0)
        PyMem_RawFree(segment->slots);
    else if ((slots = PyMem_RawRealloc(segment->slots, capacity * sizeof(Slot))) == NULL)
        return 0;
    segment->slots = slots;
    segment->capacity = (uint32_t)capacity;
    return 1;
}

static inline void
index_note_length(Index *index, uint32_t count)
{
    if (count > index->longest_in_round) {
        index->longest_in_round = count;
        if (count > index->longest)
            index->longest = count;
    }
}

static inline size_t
index_segment_count(const Index *index)
{
    return (index->places + index->border) / 2;
}

/* Split the segment at the border.  Without the memory for that, it returns 0: segments just get longer. */
static int
index_split(Index *index)
{
    const int ends_round = index->border + 2 == index->places;
    Segment *lower, *upper;
    uint32_t rank;
    size_t place;
    if (ends_round) {
        Segment *more = index->shift == 0 ? NULL : PyMem_RawRealloc(index->segments, 2 * index->places * sizeof(Segment));
        if (more == NULL)
            return 0;
        index->segments = more;
    }
    lower = &index->segments[index->border];
    upper = lower + 1;
    rank = index_rank(index, index->border, (uint32_t)((index->border + 1) << index->shift));
    if (rank < lower->count) {
        if (!segment_fit(upper, lower->count - rank))
            return 0;
        upper->count = lower->count - rank;
        memcpy(upper->slots, lower->slots + rank, upper->count * sizeof(Slot));
        lower->count = rank;
        segment_fit(lower, rank);
    }
    index_note_length(index, lower->count > upper->count ? lower->count : upper->count);
    index->border += 2;
    if (ends_round) {
        for (place = index->places; place-- > 0;) {
            index->segments[2 * place] = index->segments[place];
            index->segments[2 * place + 1] = (Segment){NULL, 0, 0};
        }
        index->places *= 2;
        index->shift--;
        index->border = 0;
        index->longest = index->longest_in_round;
        index->longest_in_round = 0;
    }
    return 1;
}

/* Undo the last split. */
static void
index_merge(Index *index)
{
    const int begins_round = index->border == 0;
    Segment *lower = &index->segments[begins_round ? index->places - 4 : index->border - 2];
    Segment *upper = lower + (begins_round ? 2 : 1), *fewer;
    size_t place;
    if (upper->count > 0) {
        if (!segment_fit(lower, (size_t)lower->count + upper->count))
            return;
        memcpy(lower->slots + lower->count, upper->slots, upper->count * sizeof(Slot));
        lower->count += upper->count;
        upper->count = 0;
    }
    segment_fit(upper, 0);
    index_note_length(index, lower->count);
    if (begins_round) {
        index->places /= 2;
        index->shift++;
        index->border = index->places;
        index->longest_in_round = index->longest;
        for (place = 0; place < index->places; place++)
            index->segments[place] = index->segments[2 * place];
        if ((fewer = PyMem_RawRealloc(index->segments, index->places * sizeof(Segment))) != NULL)
            index->segments = fewer;
    }
    index->border -= 2;
}

/* Make sure that `index_insert` has room. */
static inline int
index_reserve(Index *index, uint32_t position)
{
    Segment *segment = &index->segments[index_place(index, position)];
    if (segment->count < segment->capacity || segment_fit(segment, (size_t)segment->count + 1))
        return 0;
    PyErr_NoMemory();
    return -1;
}

static inline void
index_insert(Index *index, uint32_t position, uint32_t ref)
{
    const size_t place = index_place(index, position);
    Segment *segment = &index->segments[place];
    const uint32_t rank = index_rank(index, place, position);
    assert(segment->count < segment->capacity);
    memmove(segment->slots + rank + 1, segment->slots + rank, (segment->count - rank) * sizeof(Slot));
    segment->slots[rank] = (Slot){position, ref};
    index_note_length(index, ++segment->count);
    if (++index->count > INDEX_SPLIT_LOAD * index_segment_count(index))
        index_split(index);
}

static void
index_remove(Index *index, Slot *slot)
{
    Segment *segment = &index->segments[index_place(index, slot->position)];
    assert(slot >= segment->slots && slot < segment->slots + segment->count);
    memmove(slot, slot + 1, (size_t)(segment->slots + --segment->count - slot) * sizeof(Slot));
    if (segment->capacity - segment->count >= 2 * INDEX_STEP + segment->count / 4)
        segment_fit(segment, segment->count);
    if (--index->count < INDEX_MERGE_LOAD * index_segment_count(index) && index->places > 2)
        index_merge(index);
}

/* Show the segment at a place to defragmentation. */
static void
index_visit(Index *index, size_t place, Visitor *visitor)
{
    if (place == 0)
        VISIT_BLOCK(visitor, index->segments, index->places * sizeof(Segment), RAW);
    if (place < index->places)
        VISIT_BLOCK(visitor, index->segments[place].slots, index->segments[place].capacity * sizeof(Slot), RAW);
}

/* A walk through the slots from one position to before another; the index must not change meanwhile. */
typedef struct {
    const Index *index;
    size_t place;
    uint32_t rank;
    uint64_t end;
} Walk;

static Walk
index_walk(const Index *index, uint64_t begin, uint64_t end)
{
    Walk walk = {index, index->places, 0, end};
    if (begin < end) {
        walk.place = index_place(index, (uint32_t)begin);
        walk.rank = index_rank(index, walk.place, (uint32_t)begin);
    }
    return walk;
}

/* The next slot, or NULL. */
static inline const Slot *
walk_next(Walk *walk)
{
    const Index *index = walk->index;
    for (; walk->place < index->places && (uint64_t)walk->place << index->shift < walk->end; walk->place++, walk->rank = 0) {
        const Segment *segment = &index->segments[walk->place];
        if (walk->rank < segment->count)
            return segment->slots[walk->rank].position < walk->end ? &segment->slots[walk->rank++] : NULL;
    }
    return NULL;
}

#endif

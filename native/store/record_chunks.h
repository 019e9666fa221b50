/* The records of a table, and the chunks in which they are stored.
 *
 *   record:  +---------+-------------+------------+-----+-------+---------+
 *            | head: 4 | [expiry: 8] | [stamp: 6] | key | value | padding |
 *            +---------+-------------+------------+-----+-------+---------+
 *
 * A long key is the address of a `bytes` object.  The head says what the value is:
 *
 *   KIND_BYTES    a string
 *   KIND_FLAT     the flat form of a small value (miniredis/datatypes/flat_forms.py); with FORM_COLD, the address
 *                 of a value on disk
 *   KIND_OBJECT   the address of an object, and the bytes that are counted for it
 *   KIND_OPEN     the number of an entry in the list of open values (records.c)
 *
 * Records are rounded up to *classes* of size; those with an expiry have classes of their own.  A chunk is an array of
 * at most 256 records of one class, and a *ref* is the number of a chunk with the rank of a record in it.  When a record
 * is removed, the last one of its class fills the hole.  So a record needs no allocation of its own, and memory does not
 * fragment: however keys come and go, only one chunk of a class is partly empty.
 *
 * Chunks with expiries form a heap by their earliest one, which finds the keys that are due without sampling.
 *
 * Invariants:
 * - `last[class]` is the newest chunk of a class, and the `previous` ones are full.  No chunk is empty.
 * - No record of a chunk expires before its `earliest`; with `is_exact`, one expires then.
 * - A chunk without `has_objects` has no address in any record.
 */

#ifndef MINIREDIS_RECORD_CHUNKS_H
#define MINIREDIS_RECORD_CHUNKS_H

#include "../common/text.h"

#define RECORD_VALUE_LIMIT 2048 /* FLAT_LIMIT of flat_forms.py */
#define RECORD_KEY_LIMIT 1024
#define RECORD_LONG_KEY 4095
#define RECORD_MOST 3136
#define FORM_COLD 127
#define ADDRESS_BYTES 22
#define STAMP_BYTES 6
#define STAMP_NONE (((int64_t)1 << 8 * STAMP_BYTES) - 1)
#define CHUNK_RECORDS 256
#define CHUNK_BYTES 32768
#define CHUNK_LIMIT ((uint32_t)1 << 24)
#define CHUNK_NONE UINT32_MAX
#define ALLOCATION_BYTES 16 /* the allocator's overhead for a block */

enum { KIND_BYTES, KIND_FLAT, KIND_OBJECT, KIND_OPEN };

typedef struct {
    uint32_t kind : 2, has_expiry : 1, has_stamp : 1, key_size : 12, value_size : 12;
} Record;

typedef struct {
    PyObject *object;
    int64_t counted;
} Held;

typedef struct {
    char *records; /* NULL while the number is free; `previous` is then the next free one */
    int64_t earliest;
    uint32_t previous, heap_place;
    uint16_t record_size, count, capacity;
    uint8_t class_number;
    uint8_t is_exact : 1, has_objects : 1;
} Chunk;

typedef struct {
    Chunk *chunks;
    uint32_t count, capacity, first_free;
    uint32_t *last;
    uint32_t classes;
    uint32_t *heap; /* has room for all chunks once there is an expiry */
    uint32_t heap_count, heap_capacity;
    size_t bytes, expiring;
    size_t room; /* the bytes of all chunks, used or not */
} Chunks;

/* -- one record */

static inline size_t
record_key_bytes(Record head)
{
    return head.key_size == RECORD_LONG_KEY ? sizeof(PyObject *) : head.key_size;
}

/* A flat form leaves room for the number that replaces its first bytes while it is open. */
static inline size_t
record_value_bytes(Record head)
{
    return head.kind != KIND_BYTES && head.value_size < sizeof(uint32_t) ? sizeof(uint32_t) : head.value_size;
}

static inline char *
record_stamp_at(const Record *record)
{
    return (char *)(record + 1) + record->has_expiry * sizeof(int64_t);
}

static inline char *
record_key_at(const Record *record)
{
    return record_stamp_at(record) + record->has_stamp * STAMP_BYTES;
}

static inline char *
record_value_at(const Record *record)
{
    return record_key_at(record) + record_key_bytes(*record);
}

static inline int
record_is_cold(const Record *record)
{
    return record->kind == KIND_FLAT && record->value_size == ADDRESS_BYTES && *record_value_at(record) == FORM_COLD;
}

/* The object of a long key, or NULL. */
static inline PyObject *
record_long_key(const Record *record)
{
    PyObject *key = NULL;
    if (record->key_size == RECORD_LONG_KEY)
        memcpy(&key, record_key_at(record), sizeof key);
    return key;
}

static inline Text
record_key(const Record *record)
{
    PyObject *key = record_long_key(record);
    return key == NULL ? (Text){record_key_at(record), record->key_size} : (Text){PyBytes_AS_STRING(key), Py_SIZE(key)};
}

static inline Held
record_held(const Record *record)
{
    Held held;
    assert(record->kind == KIND_OBJECT);
    memcpy(&held, record_value_at(record), sizeof held);
    return held;
}

static inline int
record_has_object(Record head)
{
    return head.kind == KIND_OBJECT || head.key_size == RECORD_LONG_KEY;
}

/* This and the stamp are -1 if the record has none. */
static inline int64_t
record_expiry(const Record *record)
{
    int64_t at_ms = -1;
    if (record->has_expiry)
        memcpy(&at_ms, record + 1, sizeof at_ms);
    return at_ms;
}

static inline int64_t
record_stamp(const Record *record)
{
    uint32_t low;
    uint16_t high;
    if (!record->has_stamp)
        return -1;
    memcpy(&low, record_stamp_at(record), sizeof low);
    memcpy(&high, record_stamp_at(record) + sizeof low, sizeof high);
    return low == UINT32_MAX && high == UINT16_MAX ? -1 : (int64_t)high << 32 | low;
}

static inline void
record_put_stamp(Record *record, int64_t stamp)
{
    const int64_t stored = stamp < 0 ? STAMP_NONE : stamp < STAMP_NONE ? stamp : STAMP_NONE - 1;
    const uint32_t low = (uint32_t)stored;
    const uint16_t high = (uint16_t)(stored >> 32);
    assert(record->has_stamp);
    memcpy(record_stamp_at(record), &low, sizeof low);
    memcpy(record_stamp_at(record) + sizeof low, &high, sizeof high);
}

/* Sizes grow in steps of 8 bytes up to 256, and then of at most a sixteenth. */
static inline int
record_class(Record head, size_t *size)
{
    const size_t bytes = sizeof(Record) + head.has_expiry * sizeof(int64_t) + head.has_stamp * STAMP_BYTES
        + record_key_bytes(head) + record_value_bytes(head);
    const int bits = bytes <= 256 ? 3 : bytes <= 512 ? 4 : bytes <= 1024 ? 5 : 6;
    const size_t steps = (bytes - 1) >> bits;
    *size = (steps + 1) << bits;
    assert(*size <= RECORD_MOST);
    return 2 * (16 * (bits - 3) + (int)steps) + head.has_expiry;
}

static inline Record *
chunk_record(const Chunk *chunk, size_t rank)
{
    assert(rank < chunk->count);
    return (Record *)(chunk->records + rank * chunk->record_size);
}

static inline Record *
chunks_record(const Chunks *all, uint32_t ref)
{
    return chunk_record(&all->chunks[ref / CHUNK_RECORDS], ref % CHUNK_RECORDS);
}

/* -- the heap of expiries */

/* Put a chunk into the heap, beginning the search for its place at one that is free. */
static void
heap_place(Chunks *all, uint32_t place, uint32_t number)
{
    Chunk *chunks = all->chunks;
    uint32_t *heap = all->heap, next;
    for (;; place = next) {
        next = (place - 1) / 2;
        if (place == 0 || chunks[heap[next]].earliest <= chunks[number].earliest) {
            next = 2 * place + 1;
            if (next + 1 < all->heap_count && chunks[heap[next + 1]].earliest < chunks[heap[next]].earliest)
                next++;
            if (next >= all->heap_count || chunks[heap[next]].earliest >= chunks[number].earliest)
                break;
        }
        heap[place] = heap[next];
        chunks[heap[place]].heap_place = place;
    }
    heap[place] = number;
    chunks[number].heap_place = place;
}

/* Take a chunk out of the heap; its number then stands right behind the heap's end. */
static void
heap_remove(Chunks *all, uint32_t number)
{
    const uint32_t moved = all->heap[--all->heap_count];
    if (moved != number)
        heap_place(all, all->chunks[number].heap_place, moved);
    all->heap[all->heap_count] = number;
}

/* A record of this chunk had the expiry `before` and has `after` now; -1 if it has come or gone. */
static inline void
heap_note(Chunks *all, uint32_t number, int64_t before, int64_t after)
{
    Chunk *chunk = &all->chunks[number];
    if (after >= 0 && after <= chunk->earliest) {
        chunk->is_exact = 1;
        if (after < chunk->earliest) {
            chunk->earliest = after;
            heap_place(all, chunk->heap_place, number);
        }
    }
    else if (before == chunk->earliest)
        chunk->is_exact = 0;
}

/* The chunk with the earliest expiry, unless that is after `until_ms`. */
static Chunk *
heap_first(Chunks *all, int64_t until_ms)
{
    while (all->heap_count > 0) {
        Chunk *chunk = &all->chunks[all->heap[0]];
        size_t rank;
        if (chunk->earliest > until_ms)
            break;
        if (chunk->is_exact)
            return chunk;
        chunk->earliest = INT64_MAX;
        for (rank = 0; rank < chunk->count; rank++) {
            const int64_t at_ms = record_expiry(chunk_record(chunk, rank));
            chunk->earliest = at_ms < chunk->earliest ? at_ms : chunk->earliest;
        }
        chunk->is_exact = 1;
        heap_place(all, 0, all->heap[0]);
    }
    return NULL;
}

/* -- adding and removing */

/* Resize an array whose address is at `array`; it stays as it was on failure. */
static int
resize_array(void *array, size_t bytes)
{
    void *start;
    memcpy(&start, array, sizeof start);
    if ((start = PyMem_RawRealloc(start, bytes)) == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    memcpy(array, &start, sizeof start);
    return 0;
}

static inline size_t
chunk_most(size_t record_size)
{
    return record_size * CHUNK_RECORDS <= CHUNK_BYTES ? CHUNK_RECORDS : CHUNK_BYTES / record_size;
}

/* Begin the next chunk of a class.  The first one starts small, for rare sizes, and so do the others of a small table. */
static int
chunks_begin(Chunks *all, int class_number, size_t size)
{
    const uint32_t previous = all->last[class_number];
    const size_t capacity = previous == CHUNK_NONE ? 1 + (size <= 64) : Py_MIN(chunk_most(size), all->bytes / size / 64 + 2);
    char *records = NULL;
    uint32_t number;
    if (all->first_free == CHUNK_NONE && all->count == all->capacity) {
        const uint32_t more = all->capacity + all->capacity / 2 + 2;
        if (all->count >= CHUNK_LIMIT) {
            PyErr_NoMemory();
            return -1;
        }
        if (resize_array(&all->chunks, more * sizeof(Chunk)) < 0)
            return -1;
        all->capacity = more;
    }
    if (class_number & 1 && all->heap_capacity < all->capacity) {
        if (resize_array(&all->heap, all->capacity * sizeof(uint32_t)) < 0)
            return -1;
        all->heap_capacity = all->capacity;
    }
    if (resize_array(&records, capacity * size) < 0)
        return -1;
    number = all->first_free == CHUNK_NONE ? all->count++ : all->first_free;
    if (number == all->first_free)
        all->first_free = all->chunks[number].previous;
    all->chunks[number] = (Chunk){records, INT64_MAX, previous, 0, (uint16_t)size, 0, (uint16_t)capacity, (uint8_t)class_number, 0, 0};
    all->last[class_number] = number;
    all->room += capacity * size + ALLOCATION_BYTES;
    if (class_number & 1)
        heap_place(all, all->heap_count++, number);
    return 0;
}

/* Add a record with this head and expiry, and return its ref, or -1.  Records of other classes stay where they are. */
static int64_t
chunks_add(Chunks *all, Record head, int64_t expiry_ms)
{
    size_t size;
    const int class_number = record_class(head, &size);
    uint32_t number;
    Chunk *chunk;
    Record *record;
    if ((uint32_t)class_number >= all->classes) {
        if (resize_array(&all->last, (class_number + 1) * sizeof(uint32_t)) < 0)
            return -1;
        while (all->classes <= (uint32_t)class_number)
            all->last[all->classes++] = CHUNK_NONE;
    }
    number = all->last[class_number];
    if (number == CHUNK_NONE || all->chunks[number].count == all->chunks[number].capacity) {
        const size_t most = chunk_most(size), count = number == CHUNK_NONE ? most : all->chunks[number].count;
        const size_t capacity = count + count / 4 + 1 < most ? count + count / 4 + 1 : most;
        if (count == most ? chunks_begin(all, class_number, size) : resize_array(&all->chunks[number].records, capacity * size))
            return -1;
        if (count < most) {
            all->chunks[number].capacity = (uint16_t)capacity;
            all->room += (capacity - count) * size;
        }
        number = all->last[class_number];
    }
    chunk = &all->chunks[number];
    record = chunk_record(chunk, chunk->count++);
    *record = head;
    chunk->has_objects |= record_has_object(head);
    all->bytes += size;
    if (head.has_expiry) {
        memcpy(record + 1, &expiry_ms, sizeof expiry_ms);
        heap_note(all, number, -1, expiry_ms);
        all->expiring++;
    }
    return (int64_t)number * CHUNK_RECORDS + chunk->count - 1;
}

/* Remove a record.  Returns the former ref of the record that has `ref` now; `ref` itself if none has. */
static uint32_t
chunks_remove(Chunks *all, uint32_t ref)
{
    Chunk *holed = &all->chunks[ref / CHUNK_RECORDS];
    const uint32_t number = all->last[holed->class_number];
    Chunk *last = &all->chunks[number];
    const uint32_t moved = number * CHUNK_RECORDS + last->count - 1;
    Record *hole = chunks_record(all, ref), *filler = chunks_record(all, moved);
    if (hole->has_expiry) {
        heap_note(all, number, record_expiry(filler), -1);
        if (moved != ref)
            heap_note(all, ref / CHUNK_RECORDS, record_expiry(hole), record_expiry(filler));
        all->expiring--;
    }
    if (moved != ref) {
        memcpy(hole, filler, last->record_size);
        holed->has_objects |= record_has_object(*hole);
    }
    all->bytes -= last->record_size;
    if (--last->count == 0) {
        if (last->class_number & 1)
            heap_remove(all, number);
        PyMem_RawFree(last->records);
        all->room -= (size_t)last->capacity * last->record_size + ALLOCATION_BYTES;
        all->last[last->class_number] = last->previous;
        *last = (Chunk){.previous = all->first_free};
        all->first_free = number;
    }
    else if (last->previous == CHUNK_NONE && last->capacity > 2 * last->count) {
        const size_t capacity = last->count + last->count / 4 + 1;
        char *fewer = PyMem_RawRealloc(last->records, capacity * last->record_size);
        if (fewer != NULL) {
            all->room -= (last->capacity - capacity) * last->record_size;
            last->records = fewer;
            last->capacity = (uint16_t)capacity;
        }
    }
    return moved;
}

#endif

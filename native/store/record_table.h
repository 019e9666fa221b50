/* A table of records: its index and its chunks together, and the values that are open.
 *
 * Commands work on objects, and a small value is stored as flat bytes.  So a lookup in a keyspace *opens* the value: it
 * makes the object if there is none, and lists it.  Later the table *settles* the list: a value that nobody else refers
 * to becomes flat again, and all others are measured.  That keeps `memory` exact without any help from commands.
 *
 * Invariants:
 * - Each record has one slot, with the position of its key and its ref.
 * - A record of KIND_OPEN has the number of the entry of `open` that has its ref and its position.
 * - `counted` is the sum of what is counted for objects: long keys, values of KIND_OBJECT and open values.
 * - `is_busy` is set while Python code runs in the middle of an operation; the table cannot be used then.
 *
 * A function that fails returns -1 or NULL with an exception, and leaves the table valid.  References are dropped last,
 * since that may run any code.
 */

#ifndef MINIREDIS_RECORD_TABLE_H
#define MINIREDIS_RECORD_TABLE_H

#include "../common/prefetch.h"
#include "record_chunks.h"
#include "record_index.h"

#if Py_HASH_CUTOFF > 0
#error "table_position needs one hash function for all lengths"
#endif

#define TABLE_OPEN_VALUES 32 /* so many values stay open, so that a key that is used again and again is opened once */
#define TABLE_FORMS 256
#define CACHE_LINE 64
#define PREFETCHED_RECORD 256 /* the bytes at the start of a record that are prefetched, beside its end */
#define SLOT_BYTES 10 /* a slot, with its share of its segment and of the chunks' headers */
#define BYTES_OVERHEAD 48 /* of a `bytes` object, with its allocation */

typedef struct {
    PyObject *object;
    PyObject *flat; /* what it was opened from, or NULL */
    int64_t counted;
    uint32_t ref, position;
} Open;

typedef struct {
    PyObject_HEAD
    Index index;
    Chunks chunks;
    int64_t counted;
    size_t unusual; /* records that `record_is_unusual` */
    size_t cold_bytes; /* the sum of `record_cold_bytes` */
    PyObject *openers, *stored_form; /* of `FlatForms`; NULL unless this is the table of a database */
    Open *open;
    uint32_t open_count, open_capacity, settles_at;
    int is_busy;
} Table;

/* What is to be stored in a record. */
typedef struct {
    int kind;
    Text value;
    int64_t expiry_ms, stamp; /* -1 for none */
} Contents;

static Py_hash_t (*hash_function)(const void *, Py_ssize_t);

/* The lowest bits of Python's hash of the key. */
static inline uint32_t
table_position(Text key)
{
    const Py_hash_t hash = key.size == 0 ? 0 : hash_function(key.text, (Py_ssize_t)key.size);
    return (uint32_t)(hash == -1 ? -2 : hash);
}

static inline Text
text_of(PyObject *bytes)
{
    return (Text){PyBytes_AS_STRING(bytes), (size_t)PyBytes_GET_SIZE(bytes)};
}

static inline Record *
table_record(const Table *table, const Slot *slot)
{
    return chunks_record(&table->chunks, slot->ref);
}

/* The slot of a key, or NULL. */
static inline Slot *
table_find(const Table *table, uint32_t position, Text key)
{
    const size_t place = index_place(&table->index, position);
    const Segment *segment = &table->index.segments[place];
    uint32_t rank = index_rank(&table->index, place, position);
    for (; rank < segment->count && segment->slots[rank].position == position; rank++) {
        const Text other = record_key(table_record(table, &segment->slots[rank]));
        if (other.size == key.size && memcmp(other.text, key.text, key.size) == 0)
            return &segment->slots[rank];
    }
    return NULL;
}

static inline Open *
table_open_entry(const Table *table, const Record *record)
{
    uint32_t number;
    assert(record->kind == KIND_OPEN);
    memcpy(&number, record_value_at(record), sizeof number);
    assert(number < table->open_count);
    return &table->open[number];
}

/* Whether the value is an object or has a private flat form: only Python code knows how to save it. */
static inline int
record_is_unusual(const Record *record)
{
    return record->kind > KIND_FLAT || (record->kind == KIND_FLAT && *record_value_at(record) & 0x80);
}

/* The memory of a key whose value is on disk; 0 for any other. */
static inline size_t
record_cold_bytes(const Record *record)
{
    size_t size;
    if (!record_is_cold(record))
        return 0;
    record_class(*record, &size);
    return size + SLOT_BYTES + (record->key_size == RECORD_LONG_KEY ? record_key(record).size + BYTES_OVERHEAD : 0);
}

/* Remove a record that no slot refers to, and tell the index where the record that fills its hole is now. */
static void
table_drop_record(Table *table, uint32_t ref)
{
    const uint32_t moved = chunks_remove(&table->chunks, ref);
    if (moved != ref) {
        const Record *record = chunks_record(&table->chunks, ref);
        Open *open = record->kind == KIND_OPEN ? table_open_entry(table, record) : NULL;
        index_slot_of(&table->index, open != NULL ? open->position : table_position(record_key(record)), moved)->ref = ref;
        if (open != NULL)
            open->ref = ref;
    }
}

static inline Record
head_for(size_t key_size, const Contents *contents)
{
    assert(contents->value.size <= RECORD_VALUE_LIMIT);
    return (Record){contents->kind, contents->expiry_ms >= 0, contents->stamp >= 0, key_size, contents->value.size};
}

static inline void
record_fill(Record *record, const char *key, const Contents *contents)
{
    if (record->has_stamp)
        record_put_stamp(record, contents->stamp);
    if (key != record_key_at(record))
        memcpy(record_key_at(record), key, record_key_bytes(*record));
    memmove(record_value_at(record), contents->value.text, contents->value.size);
}

/* Add a key that the table does not have; returns its ref.  `object` is the key, and may be NULL if that is short. */
static int64_t
table_add(Table *table, uint32_t position, Text key, PyObject *object, const Contents *contents)
{
    const int is_long = key.size > RECORD_KEY_LIMIT;
    int64_t ref;
    Record *record;
    if (index_reserve(&table->index, position) < 0
        || (ref = chunks_add(&table->chunks, head_for(is_long ? RECORD_LONG_KEY : key.size, contents), contents->expiry_ms)) < 0)
        return -1;
    record = chunks_record(&table->chunks, (uint32_t)ref);
    record_fill(record, is_long ? (const char *)&object : key.text, contents);
    if (is_long) {
        Py_INCREF(object);
        table->counted += key.size + BYTES_OVERHEAD;
    }
    table->unusual += record_is_unusual(record);
    table->cold_bytes += record_cold_bytes(record);
    index_insert(&table->index, position, (uint32_t)ref);
    return ref;
}

/* Replace the contents of a record, which may be taken from itself, and return its ref then.
 * The caller sees to the objects of the old and the new value. */
static int64_t
table_rewrite(Table *table, uint32_t ref, uint32_t position, const Contents *contents)
{
    Record *old = chunks_record(&table->chunks, ref);
    const Record head = head_for(old->key_size, contents);
    const int was_unusual = record_is_unusual(old);
    const size_t cold_bytes = record_cold_bytes(old);
    Chunk *chunk = &table->chunks.chunks[ref / CHUNK_RECORDS];
    Record *record = old;
    int64_t added = ref;
    size_t size;
    if (record_class(head, &size) == chunk->class_number) {
        const char *key = record_key_at(old);
        Contents moved = *contents;
        char copy[RECORD_MOST];
        if (head.has_stamp != old->has_stamp) { /* key and value shift */
            memcpy(copy, key, record_key_bytes(head));
            moved.value.text = memcpy(copy + record_key_bytes(head), contents->value.text, contents->value.size);
            key = copy;
        }
        if (head.has_expiry) {
            heap_note(&table->chunks, ref / CHUNK_RECORDS, record_expiry(old), contents->expiry_ms);
            memcpy(old + 1, &contents->expiry_ms, sizeof(int64_t));
        }
        *old = head;
        record_fill(old, key, &moved);
        chunk->has_objects |= record_has_object(head);
    }
    else {
        if ((added = chunks_add(&table->chunks, head, contents->expiry_ms)) < 0)
            return -1;
        record = chunks_record(&table->chunks, (uint32_t)added);
        record_fill(record, record_key_at(old), contents);
        index_slot_of(&table->index, position, ref)->ref = (uint32_t)added;
        table_drop_record(table, ref);
    }
    table->unusual += record_is_unusual(record) - was_unusual;
    table->cold_bytes += record_cold_bytes(record) - cold_bytes;
    return added;
}

static inline Contents
record_contents(const Record *record)
{
    const Text value = {record_value_at(record), record->kind == KIND_OPEN ? record_value_bytes(*record) : record->value_size};
    return (Contents){record->kind, value, record_expiry(record), record_stamp(record)};
}

/* Change the expiry and the stamp of a record. */
static int
table_relabel(Table *table, Slot *slot, int64_t expiry_ms, int64_t stamp)
{
    Record *record = table_record(table, slot);
    Contents contents = record_contents(record);
    if (contents.expiry_ms == expiry_ms && contents.stamp == stamp)
        return 0;
    contents.expiry_ms = expiry_ms;
    contents.stamp = stamp;
    if (table_rewrite(table, slot->ref, slot->position, &contents) < 0)
        return -1;
    if (contents.kind == KIND_OPEN)
        table_open_entry(table, table_record(table, slot))->ref = slot->ref;
    return 0;
}

static inline int
table_set_stamp(Table *table, Slot *slot, int64_t stamp)
{
    Record *record = table_record(table, slot);
    if (!record->has_stamp)
        return table_relabel(table, slot, record_expiry(record), stamp);
    record_put_stamp(record, stamp);
    return 0;
}

/* -- open values */

static int
table_reserve_open(Table *table)
{
    const uint32_t more = 2 * table->open_capacity + 4;
    if (table->open_count < table->open_capacity)
        return 0;
    if (resize_array(&table->open, more * sizeof(Open)) < 0)
        return -1;
    table->open_capacity = more;
    return 0;
}

/* Remove an entry from the list; no record may have its number any more. */
static void
table_unlist(Table *table, uint32_t number)
{
    if (number != --table->open_count) {
        table->open[number] = table->open[table->open_count];
        memcpy(record_value_at(chunks_record(&table->chunks, table->open[number].ref)), &number, sizeof number);
    }
}

/* Close the open value with this number, in its flat form if `may_flatten`. */
static int
table_close(Table *table, uint32_t number, int may_flatten)
{
    const Open open = table->open[number];
    PyObject *form, *arguments[] = {open.object, may_flatten ? Py_True : Py_False};
    Record *record = chunks_record(&table->chunks, open.ref);
    Contents contents = record_contents(record);
    Held held = {open.object, 0};
    table->is_busy = 1;
    form = PyObject_Vectorcall(table->stored_form, arguments, 2, NULL);
    table->is_busy = 0;
    if (form == NULL)
        return -1;
    if (PyBytes_CheckExact(form) && Py_SIZE(form) > 0 && Py_SIZE(form) <= RECORD_VALUE_LIMIT) {
        contents.kind = KIND_FLAT;
        contents.value = text_of(form);
    }
    else {
        held.counted = PyLong_AsLongLong(form);
        contents.kind = KIND_OBJECT;
        contents.value = (Text){(const char *)&held, sizeof held};
    }
    if (form == open.flat && (size_t)Py_SIZE(form) == record->value_size && Py_SIZE(form) >= (Py_ssize_t)sizeof number) {
        memcpy(record_value_at(record), PyBytes_AS_STRING(form), sizeof number); /* the rest is still there */
        record->kind = KIND_FLAT;
        table->unusual -= !record_is_unusual(record);
    }
    else if ((held.counted == -1 && PyErr_Occurred()) || table_rewrite(table, open.ref, open.position, &contents) < 0) {
        Py_DECREF(form);
        return -1;
    }
    table->counted += held.counted - open.counted;
    table_unlist(table, number);
    Py_DECREF(form);
    Py_XDECREF(open.flat);
    if (contents.kind == KIND_FLAT)
        Py_DECREF(open.object);
    return 0;
}

/* Close the open values.  Those that others refer to stay objects; while a command may run, they even stay open. */
static int
table_settle(Table *table, int is_within_command)
{
    uint32_t number = table->open_count;
    while (number-- > 0) {
        if (number < table->open_count) {
            const int is_alone = Py_REFCNT(table->open[number].object) == 1;
            if ((is_alone || !is_within_command) && table_close(table, number, is_alone) < 0)
                return -1;
        }
    }
    table->settles_at = 2 * table->open_count + TABLE_OPEN_VALUES;
    if (table->open_count == 0 && table->open_capacity > 4 * TABLE_OPEN_VALUES) {
        PyMem_RawFree(table->open);
        table->open = NULL;
        table->open_capacity = 0;
    }
    return 0;
}

/* Call this before looking for a key whose value may be opened: settling moves records. */
static inline int
table_limit_open(Table *table)
{
    return table->open_count < table->settles_at ? 0 : table_settle(table, 1);
}

static PyObject *
table_call_opener(Table *table, PyObject *flat)
{
    const int was_busy = table->is_busy;
    PyObject *object;
    table->is_busy = 1;
    object = PyObject_CallOneArg(PyList_GET_ITEM(table->openers, (unsigned char)PyBytes_AS_STRING(flat)[0]), flat);
    table->is_busy = was_busy;
    return object;
}

/* The value of a record, for a caller that does not change it: a flat one is opened, but not listed. */
static inline PyObject *
table_value(Table *table, const Record *record)
{
    PyObject *bytes;
    if (record->kind > KIND_FLAT)
        return Py_NewRef(record->kind == KIND_OPEN ? table_open_entry(table, record)->object : record_held(record).object);
    bytes = PyBytes_FromStringAndSize(record_value_at(record), record->value_size);
    if (bytes != NULL && record->kind == KIND_FLAT)
        Py_SETREF(bytes, table_call_opener(table, bytes));
    return bytes;
}

/* The value of a record, for a caller that may change it. */
static inline PyObject *
table_open(Table *table, const Slot *slot)
{
    Record *record = table_record(table, slot);
    Open open = {NULL, NULL, 0, slot->ref, slot->position};
    if (record->kind == KIND_BYTES || record->kind == KIND_OPEN || table->openers == NULL || record_is_cold(record)
        || (record->kind == KIND_OBJECT && PyBytes_CheckExact(record_held(record).object)))
        return table_value(table, record);
    if (table_reserve_open(table) < 0)
        return NULL;
    if (record->kind == KIND_OBJECT) {
        open.object = record_held(record).object;
        open.counted = record_held(record).counted;
    }
    else {
        open.flat = PyBytes_FromStringAndSize(record_value_at(record), record->value_size);
        if (open.flat == NULL || (open.object = table_call_opener(table, open.flat)) == NULL) {
            Py_XDECREF(open.flat);
            return NULL;
        }
    }
    table->unusual += !record_is_unusual(record);
    record->kind = KIND_OPEN;
    memcpy(record_value_at(record), &table->open_count, sizeof table->open_count);
    table->open[table->open_count++] = open;
    return Py_NewRef(open.object);
}

/* -- storing and removing */

/* The references and the count that a record has for its value; `number` is -1 unless that is open. */
typedef struct {
    Open open;
    int64_t number;
} Owned;

static inline Owned
table_owned(const Table *table, const Record *record)
{
    if (record->kind == KIND_OPEN)
        return (Owned){*table_open_entry(table, record), table_open_entry(table, record) - table->open};
    if (record->kind == KIND_OBJECT)
        return (Owned){{record_held(record).object, NULL, record_held(record).counted, 0, 0}, -1};
    return (Owned){{NULL, NULL, 0, 0, 0}, -1};
}

/* Give up a value that is in no record any more. */
static inline void
table_disown(Table *table, Owned owned)
{
    if (owned.open.object == NULL)
        return;
    if (owned.number >= 0)
        table_unlist(table, (uint32_t)owned.number);
    table->counted -= owned.open.counted;
    Py_XDECREF(owned.open.flat);
    Py_DECREF(owned.open.object);
}

/* Store a value in the record of `slot`, or if that is NULL, in a new one. */
static int
table_store(Table *table, Slot *slot, uint32_t position, PyObject *key, PyObject *value, int64_t expiry_ms, int64_t stamp)
{
    const Owned before = slot == NULL ? (Owned){{NULL, NULL, 0, 0, 0}, -1} : table_owned(table, table_record(table, slot));
    const int is_bytes = PyBytes_CheckExact(value);
    Contents contents = {KIND_BYTES, {NULL, 0}, expiry_ms, stamp};
    Held held = {value, is_bytes ? Py_SIZE(value) + BYTES_OVERHEAD : 0};
    const uint32_t number = table->open_count;
    int64_t ref;
    if (before.number >= 0 && before.open.object == value)
        return table_relabel(table, slot, expiry_ms, stamp);
    if (is_bytes && Py_SIZE(value) <= RECORD_VALUE_LIMIT)
        contents.value = text_of(value);
    else if (is_bytes || table->openers == NULL) {
        contents.kind = KIND_OBJECT;
        contents.value = (Text){(const char *)&held, sizeof held};
    }
    else {
        if (table_reserve_open(table) < 0)
            return -1;
        contents.kind = KIND_OPEN;
        contents.value = (Text){(const char *)&number, sizeof number};
    }
    ref = slot == NULL ? table_add(table, position, text_of(key), key, &contents) : table_rewrite(table, slot->ref, slot->position, &contents);
    if (ref < 0)
        return -1;
    if (contents.kind != KIND_BYTES) {
        Py_INCREF(value);
        table->counted += held.counted;
        if (contents.kind == KIND_OPEN)
            table->open[table->open_count++] = (Open){value, NULL, 0, (uint32_t)ref, position};
    }
    table_disown(table, before);
    return 0;
}

static void
table_remove(Table *table, Slot *slot)
{
    const uint32_t ref = slot->ref;
    const Record *record = table_record(table, slot);
    const Owned owned = table_owned(table, record);
    PyObject *long_key = record_long_key(record);
    table->unusual -= record_is_unusual(record);
    table->cold_bytes -= record_cold_bytes(record);
    index_remove(&table->index, slot);
    table_drop_record(table, ref);
    if (long_key != NULL) {
        table->counted -= Py_SIZE(long_key) + BYTES_OVERHEAD;
        Py_DECREF(long_key);
    }
    table_disown(table, owned);
}

/* Prefetch the slots of these positions, and then their records, so that the waits for memory overlap. */
static void
table_prefetch(const Table *table, const uint32_t *positions, size_t count)
{
    const Index *index = &table->index;
    size_t at;
    for (at = 0; at < count; at++)
        index_prefetch(index, positions[at]);
    for (at = 0; at < count; at++) {
        const size_t place = index_place(index, positions[at]);
        const Segment *segment = &index->segments[place];
        const uint32_t rank = index_rank(index, place, positions[at]);
        if (rank < segment->count && segment->slots[rank].position == positions[at]) {
            const char *record = (const char *)table_record(table, &segment->slots[rank]);
            const size_t size = table->chunks.chunks[segment->slots[rank].ref / CHUNK_RECORDS].record_size;
            prefetch_to_read(record);
            for (size_t offset = CACHE_LINE; offset < size && offset < PREFETCHED_RECORD; offset += CACHE_LINE)
                prefetch_to_read(record + offset);
            prefetch_to_read(record + size - 1);
        }
    }
}

/* The next slot of a walk, or NULL; prefetches a record that follows. */
static inline const Slot *
table_walk_next(const Table *table, Walk *walk)
{
    const Slot *slot = walk_next(walk);
    if (slot != NULL && walk->rank + 6 < walk->index->segments[walk->place].count)
        prefetch_to_read(table_record(table, slot + 7));
    return slot;
}

#endif

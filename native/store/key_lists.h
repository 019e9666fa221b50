/* Reads and writes the entries of key lists, whose format miniredis/keyspace/segments/key_list.py describes.
 *
 * A function that fails returns -1.  The bytes come from a file, so every length is checked.
 */

#ifndef MINIREDIS_KEY_LISTS_H
#define MINIREDIS_KEY_LISTS_H

#include "../formats/crc64.h"
#include "record_files.h"

enum { LISTED_EXPIRY = 1, LISTED_TIME = 2, LISTED_COUNTER = 4, LISTED_DUE = 8 };

#define LISTED_HEAD 5
#define LOCATION_BYTES 16
#define ADDRESS_PREFIX 4
#define STATE_FIRST_KIND 3
#define CODE_PLAIN 254
#define WEIGHT_BITS 11
#define SET_MOST_FRAME 128 /* the bytes of a SET beside its key and its value */

typedef struct {
    int flags;
    const unsigned char *location;
    int64_t expiry_ms, stamp;
    Text key;
} Listed;

static inline uint64_t
little_endian(const unsigned char *at, int size)
{
    uint64_t number = 0;
    while (size-- > 0)
        number = number << 8 | at[size];
    return number;
}

/* Read the next entry; sets no exception. */
static inline int
listed_read(Input *input, Listed *entry)
{
    const unsigned char *at = input->at;
    const size_t left = (size_t)(input->end - at);
    size_t head = LISTED_HEAD + LOCATION_BYTES;
    int has_expiry, has_stamp;
    if (left < head)
        return -1;
    entry->flags = at[0];
    entry->key.size = (size_t)little_endian(at + 1, 4);
    entry->location = at + LISTED_HEAD;
    has_expiry = (entry->flags & LISTED_EXPIRY) != 0;
    has_stamp = (entry->flags & (LISTED_TIME | LISTED_COUNTER)) != 0;
    at += head;
    head += 8 * (size_t)(has_expiry + has_stamp + ((entry->flags & LISTED_DUE) != 0));
    if (left < head || left - head < entry->key.size)
        return -1;
    entry->expiry_ms = has_expiry ? (int64_t)(little_endian(at, 8) & INT64_MAX) : -1;
    entry->stamp = has_stamp ? (int64_t)little_endian(at + 8 * has_expiry, STAMP_BYTES) : -1;
    entry->key.text = (const char *)input->at + head;
    input->at += head + entry->key.size;
    return 0;
}

static inline uint64_t
location_size(const unsigned char *location)
{
    return little_endian(location + 5, 5);
}

static inline uint64_t
location_weight(const unsigned char *location)
{
    const uint64_t packed = little_endian(location + 14, 2);
    return (packed & ((1 << WEIGHT_BITS) - 1)) << (packed >> WEIGHT_BITS);
}

/* Store a key as cold.  If the table has it, it must be cold, and its former address is appended to `replaced`. */
static int
listed_store(Table *table, const Listed *entry, uint32_t position, const char *address, int stamp_flag, Records *replaced)
{
    const Contents contents = {KIND_FLAT, {address, ADDRESS_BYTES}, entry->expiry_ms, entry->flags & stamp_flag ? entry->stamp : -1};
    const Slot *slot = table_find(table, position, entry->key);
    if (slot == NULL)
        return table_add(table, position, entry->key, NULL, &contents) < 0 ? -1 : 0;
    if (!record_is_cold(table_record(table, slot))) {
        PyErr_SetString(PyExc_ValueError, "a key list cannot replace a value in memory");
        return -1;
    }
    if (make_room(replaced, ADDRESS_BYTES) < 0)
        return -1;
    memcpy(PyBytes_AS_STRING(replaced->bytes) + replaced->size, record_value_at(table_record(table, slot)), ADDRESS_BYTES);
    replaced->size += ADDRESS_BYTES;
    return table_rewrite(table, slot->ref, position, &contents) < 0 ? -1 : 0;
}

/* Encode a key for an RDB file.  `data` begins at the offset `base` of the segment. */
static int
listed_write(Records *out, const Listed *entry, Text codes, Text data, uint64_t base, const StampRules *rules)
{
    const uint64_t offset = little_endian(entry->location + 1, 4), size = location_size(entry->location);
    unsigned char *start, *at, code;
    const char *value;
    if (entry->location[0] >= codes.size || offset < base || offset - base + size > data.size) {
        PyErr_SetString(PyExc_ValueError, "an entry does not belong to this block");
        return -1;
    }
    if (make_room(out, (Py_ssize_t)(entry->key.size + size) + 2 * RDB_MOST_HEAD) < 0)
        return -1;
    code = (unsigned char)codes.text[entry->location[0]];
    value = data.text + (offset - base);
    start = (unsigned char *)PyBytes_AS_STRING(out->bytes);
    at = start + out->size;
    if (entry->expiry_ms >= 0) {
        *at++ = RDB_EXPIRY_MS;
        at = put_number(at, (unsigned long long)entry->expiry_ms, 8);
    }
    if (rules->is_used && entry->flags & (rules->counts ? LISTED_COUNTER : LISTED_TIME))
        at = put_stamp(at, rules, entry->stamp);
    *at++ = code == CODE_PLAIN ? RDB_STRING : code;
    at = put_string(at, entry->key.text, (Py_ssize_t)entry->key.size, 0);
    if (code == CODE_PLAIN)
        at = put_string(at, value, (Py_ssize_t)size, 0);
    else
        at = (unsigned char *)memcpy(at, value, size) + size;
    out->size = at - start;
    return 0;
}

/* -- new segments */

/* Plain strings that are added to a segment.  Their text begins at `offset` there. */
typedef struct {
    Records text, entries;
    int64_t offset, kind, stamp_flag;
    uint64_t value_bytes, weight;
} NewStrings;

static inline char *
put_text(char *at, const char *text, size_t size)
{
    return (char *)memcpy(at, text, size) + size;
}

/* Add the SET of a record of KIND_BYTES as `SegmentText.add` does, and its entry as `KeyListWriter.add` does. */
static int
listed_add(NewStrings *out, const Record *record, uint64_t weight)
{
    const Text key = record_key(record), value = record_contents(record).value;
    const int64_t stamp = out->stamp_flag ? record_stamp(record) : -1;
    const int64_t expiry_ms = record_expiry(record) == 0 ? 1 : record_expiry(record);
    unsigned char *entry, *location;
    char *start, *at;
    uint64_t offset;
    int exponent = 0;
    if (make_room(&out->text, (Py_ssize_t)(key.size + value.size) + SET_MOST_FRAME) < 0
        || make_room(&out->entries, (Py_ssize_t)key.size + LISTED_HEAD + LOCATION_BYTES + 16) < 0)
        return -1;

    start = PyBytes_AS_STRING(out->text.bytes);
    at = put_text(put_header(start + out->text.size, '*', expiry_ms < 0 ? 3 : 5), "$3\r\nSET\r\n", 9);
    at = put_text(put_text(put_header(at, '$', key.size), key.text, key.size), "\r\n", 2);
    at = put_header(at, '$', value.size);
    offset = (uint64_t)(out->offset + (at - start));
    at = put_text(put_text(at, value.text, value.size), "\r\n", 2);
    if (expiry_ms >= 0) {
        at = put_header(put_text(at, "$4\r\nPXAT\r\n", 10), '$', (uint64_t)count_digits((uint64_t)expiry_ms));
        at = put_text(put_digits(at, (uint64_t)expiry_ms), "\r\n", 2);
    }
    out->text.size = at - start;

    while (weight >> exponent >> WEIGHT_BITS)
        exponent++;
    entry = (unsigned char *)PyBytes_AS_STRING(out->entries.bytes) + out->entries.size;
    *entry++ = (unsigned char)((expiry_ms < 0 ? 0 : LISTED_EXPIRY) | (stamp < 0 ? 0 : out->stamp_flag));
    location = put_number(entry, key.size, 4);
    *location = (unsigned char)out->kind;
    entry = put_number(put_number(location + 1, offset, 4), value.size, 5);
    entry = put_number(entry, crc64_of(value.text, value.size, 0), 4);
    entry = put_number(entry, weight >> exponent | (uint64_t)exponent << WEIGHT_BITS, 2);
    if (expiry_ms >= 0)
        entry = put_number(entry, (uint64_t)expiry_ms, 8);
    if (stamp >= 0)
        entry = put_number(entry, (uint64_t)stamp, 8);
    out->entries.size = put_text((char *)entry, key.text, key.size) - PyBytes_AS_STRING(out->entries.bytes);
    out->value_bytes += value.size;
    out->weight += location_weight(location);
    return 0;
}

/* Move a key from its slot in `changed` to `warm`.  Its former address, if it has one, is appended to `replaced`. */
static int
listed_move(Table *changed, Slot *slot, Table *warm, Text key, const char *address, Records *replaced)
{
    const Contents contents = {KIND_BYTES, {address, ADDRESS_BYTES}, -1, -1};
    const Text former = record_contents(table_record(changed, slot)).value;
    if (make_room(replaced, (Py_ssize_t)former.size) < 0 || table_add(warm, slot->position, key, NULL, &contents) < 0)
        return -1;
    memcpy(PyBytes_AS_STRING(replaced->bytes) + replaced->size, former.text, former.size);
    replaced->size += (Py_ssize_t)former.size;
    table_remove(changed, slot);
    return 0;
}

#endif

/* Reads the entries of key lists, whose format miniredis/keyspace/segments/key_list.py describes.
 *
 * A function that fails returns -1.  The bytes come from a file, so every length is checked.
 */

#ifndef MINIREDIS_KEY_LISTS_H
#define MINIREDIS_KEY_LISTS_H

#include "record_files.h"

enum { LISTED_EXPIRY = 1, LISTED_TIME = 2, LISTED_COUNTER = 4, LISTED_DUE = 8 };

#define LISTED_HEAD 5
#define LOCATION_BYTES 16
#define ADDRESS_PREFIX 4
#define STATE_FIRST_KIND 3
#define CODE_PLAIN 254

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
    const uint64_t offset = little_endian(entry->location + 1, 4), size = little_endian(entry->location + 5, 5);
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

#endif

/* The postings of one term, compressed: `Postings` in miniredis/modules/search/index/postings.py.
 *
 * Each posting is the difference from the document number before it, and its details; all numbers have seven bits in a
 * byte (Williams and Zobel, "Compressing integers for fast file access", 1999).  The three lowest bits of the difference
 * give the form of the details.  A list is divided into small blocks, whose last numbers are the skip pointers of Moffat
 * and Zobel, "Self-indexing inverted files for fast text retrieval" (1996).  The first posting of a block has its whole
 * number, so that blocks can be read and replaced one by one.
 *
 *     OF_TAG                   | head |                              frequency 1, mask 1, no position
 *     ONCE_NEAR, ONCE_FAR      | head | position: 1 or 2 bytes |     frequency 1, mask 1: most words of a text
 *     the same, plus SECOND    | head | position: 1 or 2 bytes |     frequency 1, mask 2: of a text after a title
 *     THREE_BYTES, FOUR_BYTES  | head | details |
 *     ANY_SIZE                 | head | size | details |
 */

#ifndef MINIREDIS_POSTING_LISTS_H
#define MINIREDIS_POSTING_LISTS_H

#include "../common/prefetch.h"

#define BLOCK_BYTES 192
#define MAX_NUMBER_BYTES 10
/* The blocks that one step of cleaning reads. */
#define CLEANED_AT_ONCE 32
/* A cursor that goes from block to block prefetches this many at once.  They lie in different pages of memory, and a
 * prefetch waits for the page table, but several that follow each other wait together.
 */
#define FETCHED_AT_ONCE 8

#define FORM_BITS 3
#define FORM_MASK 7
enum { OF_TAG, ONCE_NEAR, ONCE_FAR, SECOND = 2, THREE_BYTES = 5, FOUR_BYTES, ANY_SIZE };
/* The bytes that follow the head, for each form but the last: a table in the digits of a number. */
#define STORED_BYTES(form) (0x4321210u >> 4 * (form) & 15)

typedef struct {
    uint8_t *data;
    uint32_t size;
    uint32_t last;
} Block;

typedef struct {
    Block *blocks;
    /* The block that grows; it may be empty. */
    Block tail;
    uint32_t block_count, block_room, tail_room;
} PostingList;

typedef struct {
    const uint8_t *at, *end;
    /* The last posting: its form, the bytes of it that are stored before `at`, and the first byte of its frequency. */
    uint32_t form, stored, frequency;
    uint32_t number;
    /* The block that is being read, and its last number; 0 before the first one. */
    uint32_t block, last;
    /* The first block that was not prefetched. */
    uint32_t unfetched;
} Cursor;

/* Counts the changes of all lists: a cursor is valid only until the next one. */
static uint64_t list_changes;

static inline uint8_t *
write_number(uint8_t *at, uint64_t number)
{
    for (; number >= 128; number >>= 7)
        *at++ = (uint8_t)(number | 128);
    *at++ = (uint8_t)number;
    return at;
}

/* Reads the lowest 64 bits of a number, which ends at `end` at the latest. */
static inline uint64_t
read_number(const uint8_t **at, const uint8_t *end)
{
    uint64_t number = 0;
    unsigned shift = 0;
    while (*at < end) {
        const uint8_t code = *(*at)++;
        if (shift < 64) {
            number |= (uint64_t)(code & 127) << shift;
            shift += 7;
        }
        if (code < 128)
            break;
    }
    return number;
}

/* Makes room for `wanted` items in an array that grows by half.  This and similar functions return -1 with an error. */
static int
make_room(void *array, uint32_t *room, size_t wanted, size_t item_size)
{
    const size_t larger = Py_MIN(wanted + wanted / 2, UINT32_MAX);
    void *items;
    if (wanted <= *room)
        return 0;
    memcpy(&items, array, sizeof items);
    if (wanted > larger || larger > PY_SSIZE_T_MAX / item_size || !(items = PyMem_Realloc(items, larger * item_size))) {
        PyErr_NoMemory();
        return -1;
    }
    memcpy(array, &items, sizeof items);
    *room = (uint32_t)larger;
    return 0;
}

/* The tail counts as the last block. */
static inline Block *
block_at(PostingList *list, uint32_t place)
{
    return place < list->block_count ? &list->blocks[place] : &list->tail;
}

static inline uint32_t
last_number(const PostingList *list)
{
    return list->tail.size ? list->tail.last : list->block_count ? list->blocks[list->block_count - 1].last : 0;
}

static void
clear_list(PostingList *list)
{
    while (list->block_count)
        PyMem_Free(list->blocks[--list->block_count].data);
    PyMem_Free(list->blocks);
    PyMem_Free(list->tail.data);
    memset(list, 0, sizeof *list);
}

static int
close_tail(PostingList *list)
{
    uint8_t *smaller;
    if (make_room(&list->blocks, &list->block_room, (size_t)list->block_count + 1, sizeof(Block)) < 0)
        return -1;
    if ((smaller = PyMem_Realloc(list->tail.data, list->tail.size)) != NULL)
        list->tail.data = smaller;
    list->blocks[list->block_count++] = list->tail;
    memset(&list->tail, 0, sizeof list->tail);
    list->tail_room = 0;
    return 0;
}

static int
grow_tail(PostingList *list, size_t wanted)
{
    /* A term that has filled a block will probably fill the next one. */
    const size_t ample = list->block_count ? BLOCK_BYTES : Py_MIN((wanted + wanted / 8 + 15) & ~(size_t)15, BLOCK_BYTES);
    const size_t room = Py_MAX(wanted, ample);
    uint8_t *data = room <= UINT32_MAX ? PyMem_Realloc(list->tail.data, room) : NULL;
    if (data == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    list->tail.data = data;
    list->tail_room = (uint32_t)room;
    return 0;
}

static inline unsigned
form_of(const uint8_t *detail, size_t size)
{
    if (size < 2 || size > 4)
        return ANY_SIZE;
    if (size == 2)
        return detail[0] == 1 && detail[1] == 1 ? OF_TAG : ANY_SIZE;
    if (detail[0] == 1 && (detail[1] == 1 || detail[1] == 2))
        return (size == 3 ? ONCE_NEAR : ONCE_FAR) + (detail[1] == 2 ? SECOND : 0);
    return size == 3 ? THREE_BYTES : FOUR_BYTES;
}

/* `stored_bytes` in postings.py. */
static inline size_t
stored_bytes(unsigned form, size_t size)
{
    return form == ANY_SIZE ? size : STORED_BYTES(form);
}

/* Writes what precedes the details of a posting; returns its size. */
static inline size_t
write_head(uint8_t *head, uint32_t difference, unsigned form, size_t size)
{
    uint8_t *end = write_number(head, (uint64_t)difference << FORM_BITS | form);
    return (size_t)((form == ANY_SIZE ? write_number(end, size) : end) - head);
}

static int
append_posting(PostingList *list, uint32_t number, const uint8_t *detail, size_t size)
{
    const unsigned form = form_of(detail, size);
    const size_t stored = stored_bytes(form, size);
    Block *tail = &list->tail;
    uint8_t head[2 * MAX_NUMBER_BYTES];
    size_t head_size = write_head(head, number - tail->last, form, size);
    if (number <= last_number(list)) {
        PyErr_SetString(PyExc_ValueError, "the numbers of documents must ascend");
        return -1;
    }
    list_changes++;
    if (tail->size && tail->size + head_size + stored > BLOCK_BYTES) {
        if (close_tail(list) < 0)
            return -1;
        head_size = write_head(head, number, form, size);
    }
    if (tail->size + head_size + stored > list->tail_room && grow_tail(list, tail->size + head_size + stored) < 0)
        return -1;
    memcpy(tail->data + tail->size, head, head_size);
    memcpy(tail->data + tail->size + head_size, detail + size - stored, stored);
    tail->size += (uint32_t)(head_size + stored);
    tail->last = number;
    return 0;
}

/* Puts a cursor before the first posting of a block, which must not be empty. */
static inline void
open_block(Cursor *cursor, PostingList *list, uint32_t place)
{
    const Block *block = block_at(list, place);
    cursor->at = block->data;
    cursor->end = block->data + block->size;
    cursor->number = 0;
    cursor->block = place;
    cursor->last = block->last;
}

/* What the first byte says about a posting with a head of one or two bytes.  Heads and forms alternate unpredictably,
 * so these tables take the place of branches.
 */
static struct {
    /* The difference, minus what the last byte of the head would give as a second byte. */
    uint32_t difference[256];
    /* 128 for ANY_SIZE. */
    uint8_t size[256];
    /* The byte at `frequency_at`, with the bits of `flipped` flipped, is the first one of the frequency. */
    uint8_t frequency_at[256], flipped[256];
} heads;

static void
fill_heads(void)
{
    for (unsigned first = 0; first < 256; first++) {
        const unsigned form = first & FORM_MASK, head = first < 128 ? 1 : 2;
        heads.difference[first] = ((first & 127) >> FORM_BITS) - (head == 1 ? first << (7 - FORM_BITS) : 0);
        heads.size[first] = (uint8_t)(form == ANY_SIZE ? 128 : head + STORED_BYTES(form));
        heads.frequency_at[first] = (uint8_t)(form < THREE_BYTES ? 0 : head);
        heads.flipped[first] = (uint8_t)(form < THREE_BYTES ? first ^ 1 : 0);
    }
}

/* Reads the next posting of the cursor's block.  In a loop on a local cursor, only what is used is computed. */
static inline __attribute__((always_inline)) void
read_posting(Cursor *cursor)
{
    const uint8_t *at = cursor->at;
    const size_t first = *at, last = at[first >> 7], size = heads.size[first];
    cursor->form = first & FORM_MASK;
    if (__builtin_expect((last | size) < 128, 1)) {
        cursor->number += heads.difference[first] + (uint32_t)(last << (7 - FORM_BITS));
        cursor->frequency = at[heads.frequency_at[first]] ^ heads.flipped[first];
        cursor->at = at + size;
        cursor->stored = (uint32_t)(size - 1 - (first >> 7));
        return;
    }
    if ((first & (128 | FORM_MASK)) == ANY_SIZE && (uint8_t)(at[1] - 1) < 127) { /* a frequent word of a long text */
        cursor->number += (uint32_t)(first >> FORM_BITS);
        cursor->stored = at[1];
        cursor->frequency = at[2];
        cursor->at = at + 2 + at[1];
        return;
    }
    cursor->number += (uint32_t)(read_number(&at, cursor->end) >> FORM_BITS);
    cursor->stored = cursor->form == ANY_SIZE ? (uint32_t)read_number(&at, cursor->end) : STORED_BYTES(cursor->form);
    cursor->frequency = cursor->form < THREE_BYTES ? 1 : cursor->stored ? *at : 0;
    cursor->at = at + cursor->stored;
}

static inline uint64_t
posting_frequency(const Cursor *cursor)
{
    const uint8_t *at = cursor->at - cursor->stored;
    return cursor->frequency < 128 ? cursor->frequency : read_number(&at, cursor->at);
}

/* Returns the lowest 64 bits of the field mask, and sets `*positions` to where these begin; they end at `cursor->at`. */
static inline uint64_t
posting_mask(const Cursor *cursor, const uint8_t **positions)
{
    *positions = cursor->at - cursor->stored;
    if (cursor->form < THREE_BYTES)
        return cursor->form > ONCE_FAR ? 2 : 1;
    read_number(positions, cursor->at);
    return read_number(positions, cursor->at);
}

static inline uint32_t
detail_size(const Cursor *cursor)
{
    return cursor->stored + (cursor->form < THREE_BYTES ? 2 : 0);
}

/* The whole details; those of a short form are written to `room`. */
static inline const uint8_t *
whole_detail(const Cursor *cursor, uint8_t room[4])
{
    if (cursor->form >= THREE_BYTES)
        return cursor->at - cursor->stored;
    room[0] = 1;
    room[1] = cursor->form > ONCE_FAR ? 2 : 1;
    room[2] = cursor->at[cursor->stored == 2 ? -2 : -1];
    room[3] = cursor->at[-1];
    return room;
}

/* Appends the posting that a cursor of another list has read. */
static int
copy_posting(PostingList *list, const Cursor *cursor)
{
    uint8_t room[4];
    return append_posting(list, cursor->number, whole_detail(cursor, room), detail_size(cursor));
}

/* The first block from `low` on that reaches `target`, which must be at most the last number of the list. */
static uint32_t
block_reaching(const PostingList *list, uint32_t low, uint32_t target)
{
    uint32_t high = list->block_count;
    if (low < high && list->blocks[low].last >= target)
        return low;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (list->blocks[middle].last < target)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Prefetches the blocks from `first` to before `end`, as far as they exist. */
static void
prefetch_blocks(PostingList *list, uint32_t first, uint32_t end)
{
    end = Py_MIN(end, list->block_count + (list->tail.size > 0));
    for (size_t at = 0; at <= BLOCK_BYTES; at += 64)
        for (uint32_t place = first; place < end; place++) {
            const Block *block = block_at(list, place);
            prefetch_to_read(block->data + Py_MIN(at, block->size - 1));
        }
}

/* Moves to the first posting from `target` on, which is at least 1; returns whether there is one.  Adds the bytes that
 * it has read to `work`.
 */
static inline int
seek_posting(Cursor *cursor, PostingList *list, uint32_t target, int64_t *work)
{
    const uint8_t *start;
    if (target > cursor->last) {
        const uint32_t following = cursor->last ? cursor->block + 1 : 0;
        if (target > last_number(list))
            return 0;
        open_block(cursor, list, block_reaching(list, following, target));
        if (cursor->block + 1 >= cursor->unfetched) {
            const uint32_t first = Py_MAX(cursor->block, cursor->unfetched);
            cursor->unfetched = first + (cursor->block - following < FETCHED_AT_ONCE / 2 ? FETCHED_AT_ONCE : 1);
            prefetch_blocks(list, first, cursor->unfetched);
        }
    }
    start = cursor->at;
    if (cursor->number < target) {
        Cursor moved = *cursor; /* a local copy stays in registers */
        do
            read_posting(&moved);
        while (moved.number < target);
        *cursor = moved;
    }
    *work += Py_MIN(cursor->at - start, BLOCK_BYTES);
    return 1;
}

/* Puts the blocks of `kept` in the place of those from `first` to before `end`, and takes over its memory. */
static int
replace_blocks(PostingList *list, uint32_t first, uint32_t end, PostingList *kept)
{
    const int has_tail = end > list->block_count;
    uint32_t place, after;
    end = Py_MIN(end, list->block_count);
    after = list->block_count - end;
    if (!has_tail && kept->tail.size && close_tail(kept) < 0)
        return -1;
    if (make_room(&list->blocks, &list->block_room, (size_t)first + kept->block_count + after, sizeof(Block)) < 0)
        return -1;
    for (place = first; place < end; place++)
        PyMem_Free(list->blocks[place].data);
    if (after)
        memmove(list->blocks + first + kept->block_count, list->blocks + end, after * sizeof(Block));
    if (kept->block_count)
        memcpy(list->blocks + first, kept->blocks, kept->block_count * sizeof(Block));
    list->block_count = first + kept->block_count + after;
    kept->block_count = 0;
    if (has_tail) {
        PyMem_Free(list->tail.data);
        list->tail = kept->tail;
        list->tail_room = kept->tail_room;
        kept->tail.data = NULL;
    }
    list_changes++;
    return 0;
}

/* Removes the postings of deleted documents from some blocks, from the number `target` on.  Returns the number at which
 * to go on, or 0 at the end.
 */
static int64_t
clean_list(PostingList *list, const uint8_t *alive, size_t documents, uint32_t target)
{
    PostingList kept = {0};
    Cursor cursor = {0};
    uint32_t first, end;
    size_t deleted = 0;
    int failed = 0, is_last;
    if (target > last_number(list))
        return 0;
    first = block_reaching(list, 0, target);
    for (end = first; !failed && end - first < CLEANED_AT_ONCE && cursor.last < last_number(list); end++) {
        for (open_block(&cursor, list, end); !failed && cursor.at < cursor.end;) {
            read_posting(&cursor);
            if (cursor.number < documents && alive[cursor.number])
                failed = copy_posting(&kept, &cursor) < 0;
            else
                deleted++;
        }
    }
    is_last = cursor.last == last_number(list);
    failed = failed || (deleted && replace_blocks(list, first, end, &kept) < 0);
    clear_list(&kept);
    return failed ? -1 : is_last ? 0 : (int64_t)cursor.last + 1;
}

#endif

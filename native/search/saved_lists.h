/* Copies postings to and from the bytes of a file: `Postings.dump` and `Lexicon.load` in the Python twins.
 *
 *     +------+----------------------+------+----------------------+--
 *     | size | the bytes of a block | size | the bytes of a block | ...      a size has seven bits in a byte
 *     +------+----------------------+------+----------------------+--
 *
 * Blocks are as in posting_lists.h, whose readers trust them.  So every posting from a file is checked: it ends within
 * its block, its number is above the one before, and its details have a frequency and a mask and end with a number.
 */

#ifndef MINIREDIS_SAVED_LISTS_H
#define MINIREDIS_SAVED_LISTS_H

#include <assert.h>

#include "lexicon.h"

/* Returns (the blocks from the one that reaches `target` on, the number at which to go on or 0). */
static PyObject *
saved_dump(PostingList *list, uint32_t target, size_t most_bytes)
{
    uint8_t head[MAX_NUMBER_BYTES], *at;
    uint32_t place, end, last = 0;
    size_t size = 0;
    PyObject *data;
    if (target > last_number(list))
        return Py_BuildValue("(yi)", "", 0);
    place = end = block_reaching(list, 0, target);
    do {
        const Block *block = block_at(list, end++);
        assert(block->size > 0);
        size += (size_t)(write_number(head, block->size) - head) + block->size;
        last = block->last;
    } while (size < most_bytes && last < last_number(list));
    if ((data = PyBytes_FromStringAndSize(NULL, (Py_ssize_t)size)) == NULL)
        return NULL;
    for (at = (uint8_t *)PyBytes_AS_STRING(data); place < end; place++) {
        const Block *block = block_at(list, place);
        at = write_number(at, block->size);
        memcpy(at, block->data, block->size);
        at += block->size;
    }
    assert(at == (uint8_t *)PyBytes_AS_STRING(data) + size);
    return Py_BuildValue("(NI)", data, last < last_number(list) ? last + 1 : 0);
}

static int
saved_invalid(void)
{
    PyErr_SetString(PyExc_ValueError, "the postings are invalid");
    return -1;
}

/* The last number of a block; 0 if the block is invalid. */
static uint32_t
saved_check_block(const uint8_t *at, const uint8_t *end)
{
    uint64_t number = 0;
    while (at < end) {
        const uint64_t head = *at < 128 ? *at++ : read_number(&at, end);
        const uint8_t *frequency_end;
        const unsigned form = head & FORM_MASK;
        const uint64_t size = form == ANY_SIZE ? read_number(&at, end) : STORED_BYTES(form);
        number += head >> FORM_BITS;
        if (head >> FORM_BITS == 0 || number > UINT32_MAX || size > (uint64_t)(end - at))
            return 0;
        frequency_end = at;
        at += size;
        if (at[-1] >= 128)
            return 0;
        if (form < THREE_BYTES)
            continue;
        while (frequency_end < at && *frequency_end >= 128)
            frequency_end++;
        if (at - frequency_end < 2)
            return 0;
    }
    return (uint32_t)number;
}

/* Appends the postings of a valid block that the list lacks: blocks may have changed between two calls of `dump`. */
static int
saved_append_block(PostingList *list, const uint8_t *data, uint32_t size, uint32_t last)
{
    Cursor cursor = {.at = data, .end = data + size};
    read_posting(&cursor);
    if (cursor.number <= last_number(list)) {
        while (cursor.at < cursor.end) {
            read_posting(&cursor);
            if (cursor.number > last_number(list) && copy_posting(list, &cursor) < 0)
                return -1;
        }
        return 0;
    }
    list_changes++;
    if (list->tail.size && close_tail(list) < 0)
        return -1;
    PyMem_Free(list->tail.data);
    list->tail_room = 0;
    if ((list->tail.data = PyMem_Malloc(size)) == NULL)
        return PyErr_NoMemory(), -1;
    memcpy(list->tail.data, data, size);
    list->tail.size = list->tail_room = size;
    list->tail.last = last;
    return 0;
}

static int
saved_append(PostingList *list, const uint8_t *at, const uint8_t *end)
{
    while (at < end) {
        const uint64_t size = read_number(&at, end);
        uint32_t last;
        if (size > (uint64_t)(end - at) || size > UINT32_MAX || (last = saved_check_block(at, at + size)) == 0)
            return saved_invalid();
        if (saved_append_block(list, at, (uint32_t)size, last) < 0)
            return -1;
        at += size;
    }
    return 0;
}

/* Sets `*found` to the term with this ID, which is added if it is new; to NULL if one of the two belongs to another. */
static int
saved_open_term(Lexicon *lexicon, int32_t field, PyObject *term, uint32_t id, Postings **found)
{
    const uint32_t hash = hash_term(field, PyBytes_AS_STRING(term), PyBytes_GET_SIZE(term));
    assert(lexicon->free_count == 0 && id < UINT32_MAX);
    if (make_room(&lexicon->by_id, &lexicon->id_room, (size_t)id + 1, sizeof(Postings *)) < 0)
        return -1;
    while (lexicon->id_count <= id)
        lexicon->by_id[lexicon->id_count++] = NULL;
    *found = find_term(lexicon, field, PyBytes_AS_STRING(term), PyBytes_GET_SIZE(term), hash);
    if (*found != lexicon->by_id[id])
        *found = NULL;
    else if (*found == NULL && (*found = link_term(lexicon, field, term, hash, id)) == NULL)
        return -1;
    return 0;
}

/* Counts a document into the terms with these IDs. */
static int
saved_retain(Lexicon *lexicon, const uint8_t *at, const uint8_t *end)
{
    while (at < end) {
        const uint64_t id = read_number(&at, end);
        Postings *postings = id < lexicon->id_count ? lexicon->by_id[id] : NULL;
        if (postings == NULL || at[-1] >= 128)
            return saved_invalid();
        count_document(lexicon, postings);
    }
    return 0;
}

/* Collects the free IDs, and returns the terms that no document has, each with its field. */
static PyObject *
saved_finish(Lexicon *lexicon)
{
    PyObject *emptied = PyList_New(0);
    uint32_t id;
    lexicon->free_count = 0;
    for (id = lexicon->id_count; emptied != NULL && id-- > 0;) {
        Postings *each = lexicon->by_id[id];
        if (each == NULL) {
            if (make_room(&lexicon->free_ids, &lexicon->free_room, (size_t)lexicon->free_count + 1, sizeof id) < 0)
                Py_CLEAR(emptied);
            else
                lexicon->free_ids[lexicon->free_count++] = id;
        } else if (!each->living && append_new(emptied, Py_BuildValue("(iy#)", each->field, each->term, Py_SIZE(each))) < 0) {
            Py_CLEAR(emptied);
        }
    }
    return emptied;
}

#endif

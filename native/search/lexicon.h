/* The terms of an index, each with its postings: `Lexicon` in miniredis/modules/search/index/lexicon.py.
 *
 * The table grows by one bucket at a time, so that no write waits for all terms to move: Litwin, "Linear hashing: a new
 * tool for file and table addressing" (1980).  It uses Python's hash of bytes, whose key is secret.
 */

#ifndef MINIREDIS_LEXICON_H
#define MINIREDIS_LEXICON_H

#include "../common/parts.h"
#include "posting_lists.h"

/* The field of the terms of all texts. */
#define TEXTS (-1)

typedef struct Postings {
    PyObject_VAR_HEAD /* the size is that of the term */
    /* The next term of the bucket. */
    struct Postings *next;
    /* Once the term was a word of a text: the term of its stem in `language`; empty if it is its own stem. */
    PyObject *stem;
    PostingList list;
    uint32_t hash, id, living;
    /* While a document is inverted: the place of the term among those of the document. */
    uint32_t place;
    int32_t field;
    uint8_t language;
    /* Whether the term is known not to be a stop word. */
    uint8_t is_word;
    char term[];
} Postings;

typedef struct {
    PyObject_HEAD
    Postings **buckets;
    /* There are `round` + `split` buckets: `round` is a power of two, and those before `split` were divided. */
    uint32_t round, split, bucket_room;
    /* This array owns the terms; NULL where an ID is free. */
    Postings **by_id;
    uint32_t id_count, id_room;
    uint32_t *free_ids;
    uint32_t free_count, free_room;
    /* The terms that present documents have, and the sum of their sizes. */
    Py_ssize_t living, living_bytes;
} Lexicon;

static PyTypeObject PostingsType;

static inline uint32_t
hash_term(int32_t field, const char *term, Py_ssize_t size)
{
    return (uint32_t)Py_HashBuffer(term, size) + (uint32_t)field * 0x9E3779B1u;
}

/* Gives an empty lexicon its first bucket. */
static int
open_buckets(Lexicon *lexicon)
{
    if (lexicon->round)
        return 0;
    if (make_room(&lexicon->buckets, &lexicon->bucket_room, 1, sizeof(Postings *)) < 0)
        return -1;
    lexicon->buckets[0] = NULL;
    lexicon->round = 1;
    return 0;
}

static inline Postings **
bucket_of(const Lexicon *lexicon, uint32_t hash)
{
    const uint32_t place = hash & (lexicon->round - 1);
    return &lexicon->buckets[place < lexicon->split ? hash & (2 * lexicon->round - 1) : place];
}

static inline Postings *
find_term(const Lexicon *lexicon, int32_t field, const char *term, Py_ssize_t size, uint32_t hash)
{
    Postings *found = lexicon->round ? *bucket_of(lexicon, hash) : NULL;
    for (; found != NULL; found = found->next)
        if (found->hash == hash && found->field == field && Py_SIZE(found) == size &&
            memcmp(found->term, term, (size_t)size) == 0)
            break;
    return found;
}

static int
split_bucket(Lexicon *lexicon)
{
    const size_t added = (size_t)lexicon->round + lexicon->split;
    Postings *each, *next;
    if (make_room(&lexicon->buckets, &lexicon->bucket_room, added + 1, sizeof(Postings *)) < 0)
        return -1;
    each = lexicon->buckets[lexicon->split];
    lexicon->buckets[lexicon->split] = lexicon->buckets[added] = NULL;
    if (++lexicon->split == lexicon->round) {
        lexicon->round *= 2;
        lexicon->split = 0;
    }
    for (; each != NULL; each = next) {
        Postings **bucket = bucket_of(lexicon, each->hash);
        next = each->next;
        each->next = *bucket;
        *bucket = each;
    }
    return 0;
}

/* Adds a term that is not in the lexicon, with an unused ID for which `by_id` has room; NULL with an error. */
static Postings *
link_term(Lexicon *lexicon, int32_t field, PyObject *term, uint32_t hash, uint32_t id)
{
    const uint32_t count = lexicon->id_count - lexicon->free_count;
    Postings *added, **bucket;
    if (open_buckets(lexicon) < 0 || (count >= lexicon->round + lexicon->split && split_bucket(lexicon) < 0) ||
        (added = (Postings *)PyType_GenericAlloc(&PostingsType, PyBytes_GET_SIZE(term))) == NULL)
        return NULL;
    memcpy(added->term, PyBytes_AS_STRING(term), (size_t)PyBytes_GET_SIZE(term));
    added->hash = hash;
    added->field = field;
    added->id = id;
    lexicon->by_id[added->id] = added;
    bucket = bucket_of(lexicon, hash);
    added->next = *bucket;
    *bucket = added;
    return added;
}

/* Adds a term that is not in the lexicon, and calls `on_new` with it; NULL with an error. */
static Postings *
new_term(Lexicon *lexicon, int32_t field, PyObject *term, uint32_t hash, PyObject *on_new)
{
    Postings *added;
    uint32_t id;
    PyObject *result = PyObject_CallOneArg(on_new, term);
    if (result == NULL)
        return NULL;
    Py_DECREF(result);
    id = lexicon->free_count ? lexicon->free_ids[lexicon->free_count - 1] : lexicon->id_count;
    if (make_room(&lexicon->by_id, &lexicon->id_room, (size_t)id + 1, sizeof(Postings *)) < 0 ||
        (added = link_term(lexicon, field, term, hash, id)) == NULL)
        return NULL;
    if (lexicon->free_count)
        lexicon->free_count--;
    else
        lexicon->id_count++;
    return added;
}

/* Finds or adds a term, which is given as bytes. */
static Postings *
open_term(Lexicon *lexicon, int32_t field, PyObject *term, PyObject *on_new)
{
    uint32_t hash;
    Postings *found;
    if (!PyBytes_Check(term)) {
        PyErr_SetString(PyExc_TypeError, "a term must be bytes");
        return NULL;
    }
    hash = hash_term(field, PyBytes_AS_STRING(term), PyBytes_GET_SIZE(term));
    found = find_term(lexicon, field, PyBytes_AS_STRING(term), PyBytes_GET_SIZE(term), hash);
    return found != NULL ? found : new_term(lexicon, field, term, hash, on_new);
}

static inline void
count_document(Lexicon *lexicon, Postings *postings)
{
    if (postings->living++ == 0) {
        lexicon->living++;
        lexicon->living_bytes += Py_SIZE(postings);
    }
}

static int
add_posting(Lexicon *lexicon, Postings *postings, uint32_t number, const uint8_t *detail, size_t size)
{
    if (append_posting(&postings->list, number, detail, size) < 0)
        return -1;
    count_document(lexicon, postings);
    return 0;
}

static void
unlink_term(Lexicon *lexicon, Postings *postings)
{
    Postings **link = bucket_of(lexicon, postings->hash);
    while (*link != postings)
        link = &(*link)->next;
    *link = postings->next;
    lexicon->by_id[postings->id] = NULL;
    Py_DECREF(postings);
}

/* Frees the arrays of a lexicon that has no terms. */
static void
close_buckets(Lexicon *lexicon)
{
    PyMem_Free(lexicon->buckets);
    PyMem_Free(lexicon->by_id);
    PyMem_Free(lexicon->free_ids);
    memset((char *)lexicon + sizeof(PyObject), 0, sizeof(Lexicon) - sizeof(PyObject));
}

static int
drop_term(Lexicon *lexicon, Postings *postings)
{
    if (make_room(&lexicon->free_ids, &lexicon->free_room, (size_t)lexicon->free_count + 1, sizeof(uint32_t)) < 0)
        return -1;
    lexicon->free_ids[lexicon->free_count++] = postings->id;
    unlink_term(lexicon, postings);
    if (lexicon->free_count == lexicon->id_count)
        close_buckets(lexicon);
    return 0;
}

/* See common/parts.h.  A piece is a term with its blocks. */
static size_t
visit_term(PyObject *self, size_t id, Visitor *visitor)
{
    Lexicon *lexicon = (Lexicon *)self;
    Postings *postings;
    uint32_t at;
    if (id >= lexicon->id_count)
        return 0;
    if (id == 0) {
        VISIT_BLOCK(visitor, lexicon->buckets, lexicon->bucket_room * sizeof(Postings *), MEM);
        VISIT_BLOCK(visitor, lexicon->by_id, lexicon->id_room * sizeof(Postings *), MEM);
        VISIT_BLOCK(visitor, lexicon->free_ids, lexicon->free_room * sizeof(uint32_t), MEM);
    }
    if ((postings = lexicon->by_id[id]) == NULL)
        return id + 1;
    if (Py_REFCNT(postings) == 1) {
        Postings **link = bucket_of(lexicon, postings->hash);
        while (*link != postings)
            link = &(*link)->next;
        /* PyType_GenericAlloc has added one item. */
        postings = lexicon->by_id[id] = VISIT_BLOCK(visitor, *link, (size_t)(PostingsType.tp_basicsize + Py_SIZE(postings) + 1), OBJ);
    }
    list_changes++;
    visit_reference(visitor, &postings->stem);
    VISIT_BLOCK(visitor, postings->list.blocks, postings->list.block_room * sizeof(Block), MEM);
    VISIT_BLOCK(visitor, postings->list.tail.data, postings->list.tail_room, MEM);
    for (at = 0; at < postings->list.block_count; at++)
        VISIT_BLOCK(visitor, postings->list.blocks[at].data, postings->list.blocks[at].size, MEM);
    return id + 1;
}

/* Frees up to `most` terms and blocks, the newest first; returns whether more are left. */
static int
free_terms(Lexicon *lexicon, Py_ssize_t most)
{
    list_changes++;
    lexicon->free_count = 0;
    for (; most > 0 && lexicon->id_count; most--) {
        Postings *postings = lexicon->by_id[lexicon->id_count - 1];
        if (postings != NULL && postings->list.block_count && Py_REFCNT(postings) == 1) {
            PyMem_Free(postings->list.blocks[--postings->list.block_count].data);
            continue;
        }
        if (postings != NULL)
            unlink_term(lexicon, postings);
        lexicon->id_count--;
    }
    if (!lexicon->id_count)
        close_buckets(lexicon);
    return lexicon->id_count > 0;
}

#endif

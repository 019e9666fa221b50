/* The parts of a query, which find and score its matches one document after the other: Turtle and Flood, "Query
 * evaluation: strategies and optimizations" (1995).  The iterators in miniredis/modules/search/execution do the same.
 *
 * Departure: no part searches until it has a match, since a query must be able to pause.  `advance` only raises a
 * part's lower bound, and says whether that is known to be a match.
 *
 * The formulas are those of TfIdf and Bm25 in scoring.py, which gives their sources.  Scores must be equal to the last
 * digit, so each formula has the same order of operations as there.
 */

#ifndef MINIREDIS_MATCHING_H
#define MINIREDIS_MATCHING_H

#include "lexicon.h"

/* `Kind` and `Formula` in matcher.py. */
enum { WORD, LISTED, MARKED, EVERY, NOT, OPTIONAL, UNION, FIRST_OF, INTERSECTION, PHRASE, FORMS };
enum { NO_SCORES, TFIDF, BM25 };

#define B 0.75
#define K1 1.2000000476837158
/* The text fields that have a bit in a mask. */
#define MASK_BITS 64
#define PAST_END ((uint64_t)1 << 32)
/* What a move of a part counts as work, in which reading a byte counts 1. */
#define MOVE_WORK 8

typedef struct Part {
    /* Nothing matches before `next`; twice that, plus 1 if `next` is known to match. */
    uint64_t state;
    int kind;
    /* For windows.h: the number of its sheet, and whether it has matches in the current window. */
    int sheet, is_in_window;
    /* For windows.h: the BM25 that its words would add to the whole query with infinite frequencies. */
    float highest;
    /* For LISTED and MARKED, the weight is the score. */
    double weight, idf;
    /* The fields of a word, 0 for all; the slop of a phrase; the number of disjoint forms. */
    uint64_t detail;
    Postings *postings;
    /* For a form of a word: what an occurrence counts in each of MASK_BITS fields; NULL: as it is stored. */
    uint32_t *gains;
    Cursor cursor;
    /* The number of children, numbers or marks. */
    size_t count;
    /* The children in the order of the query, and those of a union as a heap. */
    struct Part *children, **heap;
    uint32_t *numbers;
    /* The place in `numbers`. */
    size_t at;
    /* For a word of a phrase: one of its positions, and the bytes of the later ones. */
    uint64_t position;
    const uint8_t *positions;
    Py_buffer marks;
} Part;

typedef struct {
    int formula;
    double average_length, length;
    int64_t work;
} Matching;

#define NEXT(part) ((part)->state >> 1)
#define MATCHES(part, number) ((part)->state == 2 * (uint64_t)(number) + 1)

static void move(Part *part, uint64_t target, Matching *matching);

/* Afterwards the part either matches `target`, or its next possible match is a later document. */
static inline void
advance(Part *part, uint64_t target, Matching *matching)
{
    if (part->state <= 2 * target)
        move(part, target, matching);
}

static void
rewind_part(Part *part)
{
    size_t at;
    part->state = 0;
    part->at = 0;
    memset(&part->cursor, 0, sizeof part->cursor);
    for (at = 0; part->children != NULL && at < part->count; at++) {
        rewind_part(&part->children[at]);
        part->heap[at] = &part->children[at];
    }
}

static inline uint64_t
move_word(Part *part, uint64_t target, Matching *matching)
{
    Cursor *cursor = &part->cursor;
    const uint8_t *positions;
    if (!seek_posting(cursor, &part->postings->list, (uint32_t)target, &matching->work))
        return 2 * PAST_END;
    if (part->detail && !(posting_mask(cursor, &positions) & part->detail))
        return 2 * ((uint64_t)cursor->number + 1);
    return 2 * (uint64_t)cursor->number + 1;
}

static uint64_t
move_listed(Part *part, uint64_t target)
{
    size_t high = part->at + 1 < part->count && part->numbers[part->at + 1] >= target ? part->at + 1 : part->count;
    while (part->at < high) {
        const size_t middle = part->at + (high - part->at) / 2;
        if (part->numbers[middle] < target)
            part->at = middle + 1;
        else
            high = middle;
    }
    return part->at < part->count ? 2 * (uint64_t)part->numbers[part->at] + 1 : 2 * PAST_END;
}

static uint64_t
move_marked(const Part *part, uint64_t target)
{
    const uint8_t *marks = part->marks.buf, *found;
    if (target >= part->count)
        return 2 * PAST_END;
    found = marks[target] == 1 ? marks + target : memchr(marks + target, 1, part->count - (size_t)target);
    return found == NULL ? 2 * PAST_END : 2 * (uint64_t)(found - marks) + 1;
}

/* Of the children at the same document, those that may not match come first, and then the first in the query. */
static inline int
precedes(const Part *one, const Part *other)
{
    return one->state < other->state || (one->state == other->state && one < other);
}

static uint64_t
move_union(Part *part, uint64_t target, Matching *matching)
{
    Part **heap = part->heap;
    while (heap[0]->state <= 2 * target) {
        Part *moved = heap[0];
        size_t at = 0, lower;
        move(moved, target, matching);
        while ((lower = 2 * at + 1) < part->count) {
            lower += lower + 1 < part->count && precedes(heap[lower + 1], heap[lower]);
            if (precedes(moved, heap[lower]))
                break;
            heap[at] = heap[lower];
            at = lower;
            matching->work += 2;
        }
        heap[at] = moved;
    }
    return heap[0]->state;
}

/* Moves a word of a phrase to its next position in the document; returns whether there is one. */
static inline int
next_position(Part *word)
{
    if (word->positions == word->cursor.at)
        return 0;
    word->position += read_number(&word->positions, word->cursor.at);
    return 1;
}

/* `in_order_within` in combined_iterators.py.  Positions that it has passed are of no use for later occurrences of the
 * first word, so each is read once.  Words without positions, which are tags, do not count.
 */
static int
is_in_order(Part *phrase, Matching *matching)
{
    Part **words = phrase->heap;
    size_t at, count = 0;
    for (at = 0; at < phrase->count; at++) {
        Part *word = &phrase->children[at];
        posting_mask(&word->cursor, &word->positions);
        word->position = 0;
        matching->work += detail_size(&word->cursor);
        if (next_position(word))
            words[count++] = word;
    }
    while (count > 1) {
        int64_t between = 0;
        for (at = 1; at < count && between <= (int64_t)phrase->detail; at++) {
            while (words[at]->position < words[at - 1]->position)
                if (!next_position(words[at]))
                    return 0;
            between += (int64_t)(words[at]->position - words[at - 1]->position) - 1;
        }
        if (between <= (int64_t)phrase->detail)
            break;
        if (!next_position(words[0]))
            return 0;
    }
    return 1;
}

static uint64_t
move_intersection(Part *part, uint64_t target, Matching *matching)
{
    size_t at;
    advance(part->children, target, matching);
    if (!(part->children->state & 1))
        return part->children->state;
    target = NEXT(part->children);
    for (at = 1; at < part->count; at++) {
        advance(&part->children[at], target, matching);
        if (NEXT(&part->children[at]) > target)
            return 2 * NEXT(&part->children[at]);
    }
    return part->kind == INTERSECTION || is_in_order(part, matching) ? 2 * target + 1 : 2 * (target + 1);
}

static void
move(Part *part, uint64_t target, Matching *matching)
{
    matching->work += MOVE_WORK;
    switch (part->kind) {
    case WORD:
        part->state = move_word(part, target, matching);
        break;
    case LISTED:
        part->state = move_listed(part, target);
        break;
    case MARKED:
        part->state = move_marked(part, target);
        break;
    case UNION:
    case FIRST_OF:
    case FORMS:
        part->state = move_union(part, target, matching);
        break;
    case INTERSECTION:
    case PHRASE:
        part->state = move_intersection(part, target, matching);
        break;
    default:
        if (part->kind != EVERY)
            advance(part->children, target, matching);
        part->state = part->kind == NOT && MATCHES(part->children, target) ? 2 * (target + 1) : 2 * target + 1;
    }
}

/* Similarity.word in scoring.py. */
static inline double
word_score(const Matching *matching, double weight, double idf, double frequency)
{
    if (matching->formula == BM25) {
        const double lengths = 1.0 - B + B * matching->length / matching->average_length;
        return weight * idf * frequency * (K1 + 1.0) / (frequency + K1 * lengths);
    }
    return weight * frequency * idf;
}

/* FormIterator.frequency in word_forms.py, for a form with gains. */
static __attribute__((noinline)) double
gained_frequency(const uint32_t *gains, const uint8_t *positions, const uint8_t *end, uint64_t fields)
{
    double total = 0.0, others = 0.0;
    uint32_t lightest = UINT32_MAX;
    for (; positions < end; positions++)
        others += *positions < 128;
    for (; fields; fields &= fields - 1, others--) {
        total += gains[__builtin_ctzll(fields)];
        lightest = Py_MIN(lightest, gains[__builtin_ctzll(fields)]);
    }
    return total + others * lightest;
}

static inline double
form_frequency(const Part *form, const Cursor *cursor)
{
    const uint8_t *positions;
    uint64_t fields;
    if (form->gains == NULL)
        return (double)posting_frequency(cursor);
    fields = posting_mask(cursor, &positions);
    return gained_frequency(form->gains, positions, cursor->at, fields);
}

/* FormsIterator.frequency in word_forms.py: the frequency of the forms before `at`, joined with that of this one. */
static inline double
join_frequency(const Part *forms, size_t at, double before, double its)
{
    return at < forms->detail ? before + its : Py_MAX(before, its);
}

/* The score of a part that matches a document. */
static double
score_of(const Part *part, uint64_t number, Matching *matching)
{
    double total = 0.0;
    size_t at;
    switch (part->kind) {
    case WORD:
        total = (double)posting_frequency(&part->cursor);
        return word_score(matching, part->weight, part->idf, total);
    case FORMS:
        for (at = 0; at < part->count; at++) {
            const Part *form = &part->children[at];
            if (MATCHES(form, number))
                total = join_frequency(part, at, total, form_frequency(form, &form->cursor));
        }
        return word_score(matching, part->weight, part->idf, total);
    case LISTED:
    case MARKED:
        return part->weight;
    case EVERY:
        return word_score(matching, part->weight, 1.0, 1.0);
    case NOT:
        return 0.0;
    case OPTIONAL:
        return MATCHES(part->children, number) ? score_of(part->children, number, matching) : 0.0;
    case FIRST_OF:
        return part->weight * score_of(part->heap[0], number, matching);
    }
    matching->work += (int64_t)part->count;
    for (at = 0; at < part->count; at++)
        if (MATCHES(&part->children[at], number))
            total += score_of(&part->children[at], number, matching);
    return part->weight * total;
}

#endif

/* Finds and scores the matches in a window of documents one part of the query after the other: "term at a time" in
 * Turtle and Flood (see matching.h).  Unions and intersections are operations on bits, so a posting costs no move in a
 * heap.  Only the matches of the whole query are scored; they get their sums in the order of `score_of`, and thereby the
 * same score.
 *
 * The exact total needs all postings decoded, but matches whose scores must be too low are only counted.
 *
 * Here the state of a part is only a lower bound, and heaps are not kept: rewind the parts before `advance`.
 */

#ifndef MINIREDIS_WINDOWS_H
#define MINIREDIS_WINDOWS_H

#include "matching.h"

/* PAGE in doc_table.py.  A window is a page, or a part of one. */
#define PAGE 1024
#define ROWS (PAGE / 64)
/* A window cannot pause, so larger and deeper queries have none. */
#define MAX_WINDOW_PARTS 256
#define MAX_WINDOW_DEPTH 8
/* What a byte of postings counts as work, with its share of the scores. */
#define BYTE_WORK 6

typedef struct {
    uint64_t rows[ROWS];
} Bits;

typedef struct {
    /* The first document of the page, and the one after the window. */
    uint64_t base, end;
    /* NULL if no scores are wanted. */
    const double *lengths;
    Matching *matching;
    Bits all;
} Window;

/* What one part has found in the window; a frequency of 128 or more is in `high_frequencies`. */
typedef struct {
    /* `repeated`: the documents in which a word has a frequency above 1. */
    Bits matched, repeated;
    uint8_t frequencies[PAGE];
} Sheet;

/* All queries share this memory, since no other code runs during a window.  Most of it is never touched. */
static Sheet sheets[MAX_WINDOW_PARTS];
static double high_frequencies[MAX_WINDOW_PARTS][PAGE];
/* A page of sums for each depth of a query; all are 0 between two windows. */
static double window_sums[(MAX_WINDOW_DEPTH + 1) * PAGE];

#define NO_BITS ((Bits){{0}})
#define MATCHED(part) (&sheets[(part)->sheet].matched)
#define SET_BIT(bits, place) ((bits)->rows[(place) / 64] |= (uint64_t)1 << (place) % 64)
#define EACH_ROW(row) for (size_t row = 0; row < ROWS; row++)
#define EACH_BIT(place, bits)                                                                                          \
    EACH_ROW(row_)                                                                                                     \
    for (uint64_t left_ = (bits)->rows[row_], place; left_ && (place = 64 * row_ + __builtin_ctzll(left_), 1);         \
         left_ &= left_ - 1)

/* Gives each part a sheet; returns whether the query can run in windows.  The work of a phrase has no limit, and a sum
 * would lose the sign of -0.
 */
static int
assign_sheets(Part *part, int depth, int *count)
{
    part->sheet = (*count)++;
    for (size_t at = 0; part->children != NULL && at < part->count; at++)
        if (!assign_sheets(&part->children[at], depth + 1, count))
            return 0;
    return *count <= MAX_WINDOW_PARTS && depth < MAX_WINDOW_DEPTH && part->kind != PHRASE && !signbit(part->weight);
}

/* At least the number of matches. */
static uint64_t
most_matches(const Part *part)
{
    uint64_t most = part->kind == INTERSECTION ? PAST_END : 0;
    if (part->kind == WORD || part->kind == LISTED)
        return part->kind == WORD ? part->postings->living : part->count;
    if (part->kind != UNION && part->kind != FIRST_OF && part->kind != INTERSECTION)
        return PAST_END;
    for (size_t at = 0; at < part->count; at++) {
        const uint64_t its = most_matches(&part->children[at]);
        most = part->kind == INTERSECTION ? Py_MIN(most, its) : most + its;
    }
    return most;
}

/* Windows are faster in an index with fewer document numbers than this: each must have a few matches, and one more for
 * each part.  0 if the query cannot run in windows.
 */
static uint64_t
plan_windows(Part *root)
{
    int parts = 0;
    return assign_sheets(root, 0, &parts) ? most_matches(root) * PAGE / (uint64_t)(8 + parts) : 0;
}

/* The window from `first` to the end of its page, or to `last`. */
static void
open_window(Window *window, uint64_t first, uint64_t last)
{
    const size_t low = first % PAGE, high = (size_t)Py_MIN(last - (first - low), PAGE - 1);
    window->base = first - low;
    window->end = window->base + high + 1;
    EACH_ROW(row)
        window->all.rows[row] = row >= low / 64 && row <= high / 64 ? UINT64_MAX : 0;
    window->all.rows[low / 64] &= UINT64_MAX << low % 64;
    window->all.rows[high / 64] &= UINT64_MAX >> (63 - high % 64);
    window->matching->work += 4 * ROWS;
}

/* The first bit from `place` on; there must be one. */
static inline uint64_t
next_bit(const Bits *bits, uint64_t place)
{
    size_t row = (size_t)place / 64;
    uint64_t left = bits->rows[row] & UINT64_MAX << place % 64;
    while (!left)
        left = bits->rows[++row];
    return 64 * row + __builtin_ctzll(left);
}

/* The last of at least one bit. */
static inline uint64_t
last_bit(const Bits *bits)
{
    size_t row = ROWS - 1;
    while (!bits->rows[row])
        row--;
    return 64 * row + 63 - __builtin_clzll(bits->rows[row]);
}

/* Clears the bits that are not `among` others; returns whether any are left. */
static inline int
keep_bits(Bits *restrict bits, const Bits *restrict among)
{
    uint64_t any = 0;
    EACH_ROW(row)
        any |= bits->rows[row] &= among->rows[row];
    return any != 0;
}

/* Sets those bits of `among` in `found` whose bytes are 1 and not 0; the first bit has the byte at `base`. */
static void
add_marks(const uint8_t *marks, uint64_t size, uint64_t base, const Bits *among, Bits *found)
{
    EACH_ROW(row) {
        const uint64_t first = base + 64 * row;
        uint64_t bits = 0, eight;
        if (!among->rows[row])
            continue;
        if (PY_LITTLE_ENDIAN && first + 64 <= size) {
            for (int at = 0; at < 64; at += 8) {
                memcpy(&eight, marks + first + at, 8);
                bits |= eight * 0x0102040810204080 >> 56 << at; /* the product has their lowest bits in its top byte */
            }
        } else {
            for (int at = 0; at < 64 && first + at < size; at++)
                bits |= (uint64_t)marks[first + at] << at;
        }
        found->rows[row] |= bits & among->rows[row];
    }
}

/* Reads the postings of a word `among` some documents, and others of their blocks.  The flags are constants. */
static inline __attribute__((always_inline)) void
read_word(Part *part, const Window *window, const Bits *among, int has_fields, int scores)
{
    /* Local copies stay in registers. */
    Sheet *const sheet = &sheets[part->sheet];
    const uint64_t base = window->base, last = last_bit(among);
    Cursor cursor = part->cursor;
    uint64_t place = 0;
    while (place <= last && seek_posting(&cursor, &part->postings->list, (uint32_t)(base + next_bit(among, place)),
                                         &window->matching->work)) {
        const uint8_t *const start = cursor.at, *positions;
        while ((place = cursor.number - base) <= last) {
            if (!has_fields || posting_mask(&cursor, &positions) & part->detail)
                SET_BIT(&sheet->matched, place);
            if (scores && cursor.form >= THREE_BYTES) {
                const uint64_t frequency = posting_frequency(&cursor);
                sheet->repeated.rows[place / 64] |= (uint64_t)(frequency > 1) << place % 64;
                if ((sheet->frequencies[place] = (uint8_t)Py_MIN(frequency, 128)) == 128)
                    high_frequencies[part->sheet][place] = (double)frequency;
            } else if (scores) {
                sheet->frequencies[place] = 1;
            }
            if (cursor.at == cursor.end)
                break;
            if (!scores && cursor.form == OF_TAG && (*cursor.at & (128 | FORM_MASK)) == OF_TAG)
                cursor.number += *cursor.at++ >> FORM_BITS; /* a frequent tag */
            else
                read_posting(&cursor);
        }
        window->matching->work += MOVE_WORK + BYTE_WORK * Py_MIN(cursor.at - start, BLOCK_BYTES);
        place++;
    }
    part->cursor = cursor;
}

/* This and the next function return a number before which the part has no more matches. */
static __attribute__((noinline)) uint64_t
match_word(Part *part, const Window *window, const Bits *among)
{
    sheets[part->sheet].repeated = NO_BITS;
    if (part->detail)
        read_word(part, window, among, 1, 1);
    else if (window->lengths != NULL)
        read_word(part, window, among, 0, 1);
    else
        read_word(part, window, among, 0, 0);
    return last_number(&part->postings->list) < window->end ? PAST_END : part->cursor.number;
}

static int match_window(Part *part, const Window *window, const Bits *among);

static uint64_t
match_children(Part *part, const Window *window, const Bits *among)
{
    Part *child = part->children, *const end = child + part->count;
    Bits *const matched = MATCHED(part);
    uint64_t next = part->kind == INTERSECTION ? 0 : PAST_END;
    window->matching->work += (int64_t)part->count;
    if (part->kind == INTERSECTION) {
        for (; child < end; among = MATCHED(child), child++) {
            match_window(child, window, among);
            next = Py_MAX(next, NEXT(child));
            if (!child->is_in_window)
                return next;
        }
        *matched = *among;
        return next;
    }
    for (; child < end; child++) {
        if (match_window(child, window, among))
            EACH_ROW(row)
                matched->rows[row] |= MATCHED(child)->rows[row];
        next = Py_MIN(next, NEXT(child));
    }
    if (part->kind != NOT && part->kind != OPTIONAL)
        return next;
    EACH_ROW(row)
        matched->rows[row] = part->kind == NOT ? ~matched->rows[row] : UINT64_MAX;
    return 0;
}

/* Finds the matches of a part `among` at least one document; returns whether there are any. */
static int
match_window(Part *part, const Window *window, const Bits *among)
{
    Bits *const matched = MATCHED(part);
    uint64_t next = 0;
    if (NEXT(part) >= window->end)
        return part->is_in_window = 0;
    *matched = NO_BITS;
    if (part->kind == WORD) {
        next = match_word(part, window, among);
    } else if (part->kind == EVERY) {
        *matched = *among;
    } else if (part->kind == MARKED) {
        add_marks(part->marks.buf, part->count, window->base, among, matched);
        window->matching->work += PAGE / 8;
    } else if (part->kind == LISTED) {
        for (next = window->base; (next = move_listed(part, next) / 2) < window->end; next++)
            SET_BIT(matched, next % PAGE);
    } else {
        next = match_children(part, window, among);
    }
    window->matching->work += 2 * ROWS;
    part->state = 2 * Py_MAX(next, window->end);
    return part->is_in_window = keep_bits(matched, among);
}

/* The test of WAND for a whole window: Broder and others, "Efficient query evaluation using a two-level retrieval
 * process" (2003).  Each document has a sum of upper bounds in binary digits, which overflows at the lowest wanted score.
 */
#define DIGITS 5
typedef struct {
    Bits digits[DIGITS], overflow;
} Bounds;

/* Adds a share of the lowest wanted score to the sums of some documents, rounded up; returns what it has added. */
static double
add_bound(Bounds *restrict bounds, const Bits *restrict documents, double share)
{
    const uint64_t units = share < 1.0 ? (uint64_t)(share * (1 << DIGITS)) + 1 : 1 << DIGITS;
    EACH_ROW(row) {
        uint64_t carry = 0;
        for (int digit = 0; digit < DIGITS; digit++) {
            const uint64_t before = bounds->digits[digit].rows[row], added = documents->rows[row] & -(units >> digit & 1);
            bounds->digits[digit].rows[row] = before ^ added ^ carry;
            carry = (before & added) | (carry & (before ^ added));
        }
        bounds->overflow.rows[row] |= carry | (documents->rows[row] & -(units >> DIGITS));
    }
    return (double)units / (1 << DIGITS);
}

/* After `match_window`: adds the highest BM25 that a part can give, which is that of a document of length 0, times `scale`. */
static void
add_bounds(const Part *part, double scale, Bounds *bounds)
{
    if (!part->is_in_window || part->kind == NOT)
        return;
    scale *= part->kind == OPTIONAL ? 1.0 : part->weight;
    if (part->children != NULL) {
        for (size_t at = 0; at < part->count; at++)
            add_bounds(&part->children[at], scale, bounds);
    } else if (part->kind == WORD) {
        const double most = scale * fabs(part->idf) * (K1 + 1.0);
        const double once = add_bound(bounds, MATCHED(part), most / (1.0 + K1 * (1.0 - B)));
        if (once < most)
            add_bound(bounds, &sheets[part->sheet].repeated, most - once);
    } else if (scale != 0.0) {
        add_bound(bounds, MATCHED(part), scale * (K1 + 1.0));
    }
}

static __attribute__((noinline)) void
score_word(const Part *part, const Window *window, double *sums)
{
    const Sheet *const sheet = &sheets[part->sheet];
    const double weight = part->weight, idf = part->idf, *const lengths = window->lengths;
    Matching matching = *window->matching;
    EACH_BIT(place, &sheet->matched) {
        const uint8_t frequency = sheet->frequencies[place];
        matching.length = lengths[place];
        sums[place] += word_score(&matching, weight, idf, frequency < 128 ? frequency : high_frequencies[part->sheet][place]);
    }
}

/* After `match_window`: keeps the matches of a part `among` some documents, and adds their scores to `sums`. */
static void
score_window(const Part *part, const Window *window, const Bits *among, double *sums)
{
    Bits *const matched = MATCHED(part);
    const double weight = part->weight;
    if (!part->is_in_window || !keep_bits(matched, among) || part->kind == NOT)
        return;
    if (part->kind == WORD) {
        score_word(part, window, sums);
    } else if (part->kind == OPTIONAL) {
        score_window(part->children, window, matched, sums);
    } else if (part->children != NULL) {
        /* The sums of the root are 0 so far. */
        double *const totals = part->sheet == 0 && weight == 1.0 ? sums : sums + PAGE;
        Bits rest = *matched;
        for (const Part *child = part->children; child < part->children + part->count; child++) {
            score_window(child, window, &rest, totals);
            if (part->kind == FIRST_OF && child->is_in_window)
                EACH_ROW(row)
                    rest.rows[row] &= ~MATCHED(child)->rows[row];
        }
        if (totals == sums)
            return;
        EACH_BIT(place, matched) {
            sums[place] += weight * totals[place];
            totals[place] = 0.0;
        }
    } else if (part->kind == EVERY || weight != 0.0) {
        EACH_BIT(place, matched) {
            window->matching->length = window->lengths[place];
            window->matching->work += 2;
            sums[place] += score_of(part, window->base + place, window->matching);
        }
    }
}

#endif

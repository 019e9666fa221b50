/* Finds and scores the matches in a window of documents one part of the query after the other: "term at a time" in
 * Turtle and Flood (see matching.h).  Unions and intersections are operations on bits, so a posting costs no move in a
 * heap.  Only the matches of the whole query are scored; they get their sums in the order of `score_of`, and thereby the
 * same score.
 *
 * The exact total needs all postings decoded, but matches whose scores must be too low are only counted.  This is the
 * test of WAND: Broder and others, "Efficient query evaluation using a two-level retrieval process" (2003).  The upper
 * bound of a posting is its BM25 at the rounded length of its document.  That is in a byte which is read anyway, whereas
 * the exact length would be a cache miss.  The words of a union that add least are read only for the documents that may
 * reach the top with their help, and for those that no other word has matched: MaxScore, also of Turtle and Flood.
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
/* Higher frequencies have the bound of an infinite one. */
#define LOW_FREQUENCIES 32
/* The minor children of a union have at most this share of the needed score; with more, too many documents promise.
 * Each matches at least one document in so many, since a rarer word has hardly a block that could be passed over.
 */
#define MINOR_SHARE 0.5f
#define MINOR_PERIOD 4
/* `living_mark` in doc_table.py: the byte of a document is 0, or 1 plus twice the class of its length. */
#define LENGTH_CLASSES 128
#define LEAST_LENGTH(class) ((class) < 16 ? (class) : (8 + (class) % 8) << ((class) / 8 - 1))

typedef struct {
    uint64_t rows[ROWS];
} Bits;

typedef struct {
    /* The first document of the page, the one after the window, and the last one of the query. */
    uint64_t base, end, last;
    int has_scores;
    /* The sum of bounds that makes a document `promising`. */
    float needed;
    /* Both begin with the page. */
    const uint8_t *alive;
    const double *lengths;
    Matching *matching;
    Bits all, promising;
} Window;

/* What one part has found in the window; frequencies from LOW_FREQUENCIES on are in `high_frequencies`. */
typedef struct {
    Bits matched;
    uint8_t frequencies[PAGE];
} Sheet;

/* All queries share this memory, since no other code runs during a window.  Most of it is never touched. */
static Sheet sheets[MAX_WINDOW_PARTS];
static double high_frequencies[MAX_WINDOW_PARTS][PAGE];
/* The sums of bounds; and the share of `highest` that a frequency has at most in each class of lengths. */
static float window_bounds[PAGE], saturations[LENGTH_CLASSES][LOW_FREQUENCIES];
/* A page of sums for each depth of a query; all are 0 between two windows. */
static double window_sums[(MAX_WINDOW_DEPTH + 1) * PAGE];

#define NO_BITS ((Bits){{0}})
#define MATCHED(part) (&sheets[(part)->sheet].matched)
#define SET_BIT(bits, place) ((bits)->rows[(place) / 64] |= (uint64_t)1 << (place) % 64)
#define EACH_ROW(row) for (size_t row = 0; row < ROWS; row++)
/* It passes empty rows without a branch for each, which the processor could not predict. */
#define EACH_BIT(place, bits)                                                                                          \
    for (uint64_t rows_ = used_rows(bits), row_; rows_ && (row_ = __builtin_ctzll(rows_), 1); rows_ &= rows_ - 1)      \
        for (uint64_t left_ = (bits)->rows[row_], place; left_ && (place = 64 * row_ + __builtin_ctzll(left_), 1);     \
             left_ &= left_ - 1)

static inline uint64_t
used_rows(const Bits *bits)
{
    uint64_t used = 0;
    EACH_ROW(row)
        used = 2 * used + (bits->rows[ROWS - 1 - row] != 0);
    return used;
}

/* Warren, "Hacker's Delight", 5-1.  This is vectorised, whereas the builtin is a call for each row on x86. */
static Py_ssize_t
count_bits(const Bits *bits)
{
    uint64_t sums = 0;
    EACH_ROW(row) {
        uint64_t some = bits->rows[row] - (bits->rows[row] >> 1 & 0x5555555555555555);
        some = (some & 0x3333333333333333) + (some >> 2 & 0x3333333333333333);
        sums += (some + (some >> 4)) & 0x0f0f0f0f0f0f0f0f;
    }
    return (Py_ssize_t)(((sums & 0x00ff00ff00ff00ff) + (sums >> 8 & 0x00ff00ff00ff00ff)) * 0x0001000100010001 >> 48);
}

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

/* Sets `highest` in and below a part whose score counts `scale` times; returns the most that all else adds. */
static double
weigh_words(Part *part, double scale)
{
    double others = 0.0;
    if (part->kind == NOT)
        return 0.0;
    scale *= part->kind == OPTIONAL ? 1.0 : part->weight;
    if (!(scale < 1e20 && part->weight >= 0.0 && part->weight < 1e20))
        return INFINITY;
    if (part->kind == WORD)
        part->highest = (float)(scale * part->idf * (K1 + 1.0));
    else if (part->children == NULL)
        return scale * (K1 + 1.0);
    for (size_t at = 0; at < part->count; at++) {
        others += weigh_words(&part->children[at], scale);
        part->highest += part->children[at].highest;
    }
    return others;
}

/* Fills `saturations` for an average length.  Those of a slightly higher one are bounds too, so they outlast writes. */
static void
fill_saturations(double average_length)
{
    static double filled_for;
    if (filled_for >= average_length && filled_for <= 1.02 * average_length)
        return;
    filled_for = 1.01 * average_length;
    for (int class = 0; class < LENGTH_CLASSES; class++) {
        const float damping = (float)(K1 * (1.0 - B + B * LEAST_LENGTH(class) / filled_for));
        for (int frequency = 0; frequency < LOW_FREQUENCIES; frequency++)
            saturations[class][frequency] = (float)frequency / ((float)frequency + damping);
    }
}

/* At least the number of matches. */
static uint64_t
most_matches(const Part *part)
{
    uint64_t most = part->kind == INTERSECTION ? PAST_END : 0;
    if (part->kind == WORD || part->kind == LISTED)
        return part->kind == WORD ? part->postings->living : part->count;
    if (part->kind != UNION && part->kind != FIRST_OF && part->kind != FORMS && part->kind != INTERSECTION)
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
open_window(Window *window, const uint8_t *alive, uint64_t first, uint64_t last)
{
    const size_t low = first % PAGE, high = (size_t)Py_MIN(last - (first - low), PAGE - 1);
    window->base = first - low;
    window->end = window->base + high + 1;
    window->last = last;
    window->alive = alive + window->base;
    window->all = window->promising = NO_BITS;
    memset(&window->all.rows[low / 64], 255, 8 * (high / 64 - low / 64 + 1));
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

/* The last bit up to `place`; there must be one. */
static inline uint64_t
previous_bit(const Bits *bits, uint64_t place)
{
    size_t row = (size_t)place / 64;
    uint64_t left = bits->rows[row] & UINT64_MAX >> (63 - place % 64);
    while (!left)
        left = bits->rows[--row];
    return 64 * row + 63 - __builtin_clzll(left);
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

/* Sets those bits of `among` in `found` whose bytes are odd; the first bit has the byte at `base`. */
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
                /* The product has their lowest bits in its top byte. */
                bits |= (eight & 0x0101010101010101) * 0x0102040810204080 >> 56 << at;
            }
        } else {
            for (int at = 0; at < 64 && first + at < size; at++)
                bits |= (uint64_t)(marks[first + at] & 1) << at;
        }
        found->rows[row] |= bits & among->rows[row];
    }
}

/* Notes the postings of a block from the cursor on, up to the place `last`.  The cursor stays at the last of them, but
 * without its details.  The flags are constants.
 */
static inline __attribute__((always_inline)) void
note_postings(Part *part, Window *window, uint32_t last, int has_fields, int scores, int has_gains)
{
    /* Local copies stay in registers. */
    Sheet *const sheet = &sheets[part->sheet];
    const uint8_t *const alive = window->alive, *positions;
    const float highest = part->highest, needed = window->needed;
    const uint64_t fields = part->detail ? part->detail : UINT64_MAX;
    Cursor ahead = part->cursor, cursor;
    ahead.number %= PAGE;
    do {
        const size_t place = ahead.number;
        cursor = ahead;
        if (!has_fields || posting_mask(&cursor, &positions) & fields) {
            SET_BIT(&sheet->matched, place);
            if (scores) {
                float bound = highest;
                const double gained = has_gains ? form_frequency(part, &cursor) : 0.0;
                const uint32_t frequency = has_gains ? (uint8_t)Py_MAX(0, Py_MIN(gained, 255)) : cursor.frequency;
                sheet->frequencies[place] = (uint8_t)frequency;
                if (__builtin_expect(frequency < LOW_FREQUENCIES, 1))
                    bound *= saturations[alive[place] / 2][frequency];
                else
                    high_frequencies[part->sheet][place] = has_gains ? gained : (double)posting_frequency(&cursor);
                if (__builtin_expect((window_bounds[place] += bound) >= needed, 0))
                    SET_BIT(&window->promising, place);
            }
        }
        if (ahead.at == ahead.end)
            break;
        if (!scores && (*ahead.at & (128 | FORM_MASK)) == OF_TAG)
            ahead.number += *ahead.at++ >> FORM_BITS; /* a frequent tag */
        else
            read_posting(&ahead);
    } while (ahead.number <= last);
    part->cursor.at = cursor.at;
    part->cursor.number = (uint32_t)window->base + cursor.number;
}

static __attribute__((noinline)) void
note_block(Part *part, Window *window, uint32_t last)
{
    if (part->gains != NULL)
        note_postings(part, window, last, 1, 1, 1);
    else if (part->detail)
        note_postings(part, window, last, 1, 1, 0);
    else if (window->has_scores)
        note_postings(part, window, last, 0, 1, 0);
    else
        note_postings(part, window, last, 0, 0, 0);
}

/* Reads the postings of a word `among` some documents, and others between them.  This and the next function return a
 * number before which the part has no more matches.
 */
static uint64_t
match_word(Part *part, Window *window, const Bits *among)
{
    Cursor *const cursor = &part->cursor;
    const uint64_t base = window->base, last = previous_bit(among, PAGE - 1);
    uint64_t place = 0;
    while (place <= last && seek_posting(cursor, &part->postings->list, (uint32_t)(base + next_bit(among, place)),
                                         &window->matching->work)) {
        const uint8_t *const start = cursor->at;
        if (cursor->number - base > last)
            break;
        place = previous_bit(among, Py_MIN(cursor->last - base, last));
        if (cursor->number - base <= place)
            note_block(part, window, (uint32_t)place);
        window->matching->work += MOVE_WORK + BYTE_WORK * Py_MIN(cursor->at - start, BLOCK_BYTES);
        place++;
    }
    return last_number(&part->postings->list) < window->end ? PAST_END : cursor->number;
}

static int match_window(Part *part, Window *window, const Bits *among);

/* Adds the matches of a child `among` at least one document to those of its parent; returns the child's NEXT. */
static inline uint64_t
add_child(Part *child, Window *window, const Bits *among, Bits *matched)
{
    if (match_window(child, window, among))
        EACH_ROW(row)
            matched->rows[row] |= MATCHED(child)->rows[row];
    return NEXT(child);
}

/* Sorts the heap of a union by `highest`.  Returns how many of its first children are minor, and what they add. */
static size_t
count_minor(Part *part, const Window *window, float *sum)
{
    Part **const sorted = part->heap;
    size_t count = 0;
    for (size_t at = 1; at < part->count; at++) {
        Part *const child = sorted[at];
        size_t place = at;
        for (; place > 0 && sorted[place - 1]->highest > child->highest; place--)
            sorted[place] = sorted[place - 1];
        sorted[place] = child;
    }
    for (*sum = 0.0f; count < part->count && most_matches(sorted[count]) >= window->last / MINOR_PERIOD; count++) {
        if (!(*sum + sorted[count]->highest <= MINOR_SHARE * window->needed))
            break;
        *sum += sorted[count]->highest;
    }
    return count;
}

/* Matches a union that is the whole query.  Its minor children may lack matches that are not promising. */
static uint64_t
match_by_bounds(Part *part, Window *window)
{
    Bits *const matched = MATCHED(part), wanted;
    const float needed = window->needed;
    float minor_sum;
    const size_t minors = count_minor(part, window, &minor_sum);
    uint64_t next = PAST_END;
    window->needed = needed - minor_sum;
    for (size_t at = minors; at < part->count; at++) {
        const uint64_t its = add_child(part->heap[at], window, &window->all, matched);
        next = Py_MIN(next, its);
    }
    window->needed = INFINITY;
    for (size_t at = 0; at < minors; at++) { /* the most frequent word first, since it leaves least to the others */
        uint64_t its = window->end;
        EACH_ROW(row)
            wanted.rows[row] = ~matched->rows[row] | window->promising.rows[row];
        if (keep_bits(&wanted, &window->all))
            its = add_child(part->heap[at], window, &wanted, matched);
        else
            part->heap[at]->is_in_window = 0;
        next = Py_MIN(next, its);
    }
    wanted = window->promising;
    window->promising = NO_BITS;
    EACH_BIT(place, &wanted)
        if (window_bounds[place] >= needed)
            SET_BIT(&window->promising, place);
    return next;
}

static uint64_t
match_children(Part *part, Window *window, const Bits *among)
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
    if (part->kind == UNION && part->sheet == 0 && window->needed < INFINITY)
        return match_by_bounds(part, window);
    for (; child < end; child++) {
        const uint64_t its = add_child(child, window, among, matched);
        next = Py_MIN(next, its);
    }
    if (part->kind != NOT && part->kind != OPTIONAL)
        return next;
    EACH_ROW(row)
        matched->rows[row] = part->kind == NOT ? ~matched->rows[row] : UINT64_MAX;
    return 0;
}

/* Finds the matches of a part `among` at least one document; returns whether there are any. */
static int
match_window(Part *part, Window *window, const Bits *among)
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

/* The frequency of a word in a document of the window that has it. */
static inline double
noted_frequency(const Part *word, uint64_t place)
{
    const uint8_t frequency = sheets[word->sheet].frequencies[place];
    return frequency < LOW_FREQUENCIES ? frequency : high_frequencies[word->sheet][place];
}

static __attribute__((noinline)) void
score_word(const Part *part, const Window *window, double *sums)
{
    const double weight = part->weight, idf = part->idf, *const lengths = window->lengths;
    Matching matching = *window->matching;
    EACH_BIT(place, MATCHED(part)) {
        matching.length = lengths[place];
        sums[place] += word_score(&matching, weight, idf, noted_frequency(part, place));
    }
}

/* After `match_window`: how often a document has any of the forms of a word. */
static inline double
forms_frequency(const Part *part, uint64_t place)
{
    double total = 0.0;
    for (size_t at = 0; at < part->count; at++) {
        const Part *form = &part->children[at];
        if (form->is_in_window && MATCHED(form)->rows[place / 64] >> place % 64 & 1)
            total = join_frequency(part, at, total, noted_frequency(form, place));
    }
    return total;
}

static __attribute__((noinline)) void
score_forms(const Part *part, const Window *window, double *sums)
{
    Matching matching = *window->matching;
    EACH_BIT(place, MATCHED(part)) {
        matching.length = window->lengths[place];
        sums[place] += word_score(&matching, part->weight, part->idf, forms_frequency(part, place));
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
    } else if (part->kind == FORMS) {
        score_forms(part, window, sums);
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

/* Reads and edits small sorted sets.  miniredis/datatypes/sorted_sets/score_packs.py has the same functions in Python.
 *
 *     +------+----------+-----------+--------+-------+--------+-------+-----+-----+
 *     | form | size (4) | count (2) | member | score | member | score | ... | 255 |
 *     +------+----------+-----------+--------+-------+--------+-------+-----+-----+
 *            `-------------------------- a listpack of Redis ---------------------'
 *
 * Invariants:
 *  - A pack is a `bytes` object and never changes; an edit returns a new one.
 *  - It has at most SCORES_MOST pairs, in order, with different members of at most SCORES_LONGEST bytes.
 *  - Each element has its shortest encoding, so two members are equal if their bytes are.
 *  - A score is the text that a reply has for it, or that integer, and never -0.
 *
 * Only `scores_adopt` takes bytes from outside, and it verifies all of this.  The other functions check only that they
 * stay within the pack.  Errors: NULL or -1 with a Python exception set.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "../common/murmur.h"
#include "../formats/listpack_reading.h"
#include "score_pairs.h"

#define SCORES_FORM 17
#define SCORES_HEADER (1 + LISTPACK_HEADER)
#define SCORES_MOST 256
#define SCORES_LONGEST 255
#define SCORES_PAIR_ROOM (SCORES_LONGEST + DOUBLE_TEXT + 2 * MAX_ELEMENT_HEAD)
#define SCORES_STRIDE 8 /* a search by score skips so many pairs at once, since skipping is cheaper than parsing */

typedef const unsigned char *Place;

typedef struct {
    Place first; /* the first element */
    Place end;   /* the end mark */
    size_t count; /* of pairs */
} Pack;

/* A pair of a pack, or its end. */
typedef struct {
    Place at;
    size_t rank;
} Cursor;

/* Open the first of `expected` arguments. */
static inline int
scores_open(Pack *pack, PyObject *const *args, Py_ssize_t nargs, Py_ssize_t expected)
{
    if (pair_expect(nargs, expected) < 0)
        return -1;
    if (PyBytes_Check(args[0]) && PyBytes_GET_SIZE(args[0]) > SCORES_HEADER) {
        const Place start = (Place)PyBytes_AS_STRING(args[0]);
        *pack = (Pack){start + SCORES_HEADER, start + PyBytes_GET_SIZE(args[0]) - 1, (size_t)(start[5] | start[6] << 8) / 2};
        if (pack->count <= SCORES_MOST)
            return 0;
    }
    PyErr_SetString(PyExc_ValueError, "the pack is damaged");
    return -1;
}

/* The element after the one at `at`, but never a place beyond the end. */
static inline Place
scores_next(const Pack *pack, Place at)
{
    Py_ssize_t size;
    if (at[0] < 0xC0)
        size = at[0] < 0x80 ? 2 : 2 + (at[0] & 0x3F);
    else if (at[0] >= 0xF0)
        size = at[0] == 0xF4 ? 10 : at[0] - 0xED;
    else if (at[0] < 0xE0)
        size = 3;
    else {
        size = 2 + ((at[0] & 0x0F) << 8 | at[1]); /* even after the last byte there is the zero of `bytes` */
        size += size <= 127 ? 1 : 2;
    }
    return size < pack->end - at ? at + size : pack->end;
}

/* The element before `at`, but never a place before the first. */
static inline Place
scores_previous(const Pack *pack, Place at)
{
    const Py_ssize_t size = at[-1] & 128 ? 2 + (at[-2] << 7 | (at[-1] & 127)) : 1 + at[-1];
    return size < at - pack->first ? at - size : pack->first;
}

static inline Place
scores_skip(const Pack *pack, Place at, size_t pairs)
{
    for (; pairs > 0; pairs--)
        at = scores_next(pack, scores_next(pack, at));
    return at;
}

/* The pair of a rank, searched from a pair before it or from the end. */
static inline Place
scores_seek(const Pack *pack, Cursor from, size_t rank)
{
    Place at = pack->end;
    size_t left = pack->count - rank;
    if (rank - from.rank <= left)
        return scores_skip(pack, from.at, rank - from.rank);
    for (; left > 0; left--)
        at = scores_previous(pack, scores_previous(pack, at));
    return at < from.at ? from.at : at;
}

/* The number that a text spells; NaN if none. */
static double
scores_parse(const char *text, Py_ssize_t size)
{
    const int is_negative = size > 0 && text[0] == '-';
    Py_ssize_t at = is_negative, point = size - 1;
    char terminated[DOUBLE_TEXT + 1];
    uint64_t digits = 0;
    double score;
    for (; at < size && size <= 20 + is_negative; at++) {
        if (text[at] >= '0' && text[at] <= '9')
            digits = digits * 10 + (unsigned)(text[at] - '0');
        else if (text[at] == '.')
            point = at;
        else
            break;
    }
    if (at == size && point < size - 1 && digits > 0 && nearest_double((Decimal){digits, (int)(point + 1 - size)}, &score))
        return is_negative ? -score : score;
    if (size > DOUBLE_TEXT)
        return NAN;
    memcpy(terminated, text, (size_t)size);
    terminated[size] = '\0';
    score = PyOS_string_to_double(terminated, NULL, NULL);
    if (score != -1 || !PyErr_Occurred())
        return score;
    PyErr_Clear();
    return NAN;
}

/* The score in the element at `at`; NaN if it is damaged. */
static inline double
scores_number(const Pack *pack, Place at)
{
    Elements element;
    if (at[0] == 0xF4 && pack->end - at >= 10) { /* 64 bits, as positions and times in milliseconds have */
        int64_t whole;
        memcpy(&whole, at + 1, sizeof whole);
        return (double)whole;
    }
    element.at = at;
    element.last = pack->end;
    if (!decode_element(&element))
        return NAN;
    return element.was_number ? (double)element.number : scores_parse(element.text, element.size);
}

/* The text of the element at `at`, which is valid as long as `element`; empty if it is damaged. */
static inline Text
scores_text(const Pack *pack, Place at, Elements *element)
{
    element->at = at;
    element->last = pack->end;
    return next_element(element) ? (Text){element->text, (size_t)element->size} : (Text){"", 0};
}

/* The pair of a member, or the end. */
static inline Cursor
scores_find(const Pack *pack, Text member)
{
    unsigned char wanted[SCORES_PAIR_ROOM];
    Cursor cursor = {pack->first, 0};
    Py_ssize_t size;
    if (member.size > SCORES_LONGEST)
        return (Cursor){pack->end, pack->count};
    size = put_element(wanted, member.text, (Py_ssize_t)member.size) - wanted;
    for (; cursor.at < pack->end; cursor.rank++) {
        const Place score = scores_next(pack, cursor.at);
        /* Members differ most often in their last byte, and integers in their first. */
        if (score - cursor.at == size && score[-2] == wanted[size - 2] && cursor.at[1] == wanted[1]
            && memcmp(cursor.at, wanted, (size_t)size) == 0)
            break;
        cursor.at = scores_next(pack, score);
    }
    return cursor;
}

/* Whether the pair at `at` has a lower score; with an equal one, a lower `member`, or without one, `inclusive`. */
static inline int
scores_is_before(const Pack *pack, Place at, double score, const Text *member, int inclusive)
{
    const double here = scores_number(pack, scores_next(pack, at));
    Elements element;
    if (here != score)
        return here < score;
    return member == NULL ? inclusive : pair_compare_members(scores_text(pack, at, &element), *member) < 0;
}

/* The first pair that is not before this bound.  The end comes first, since scores are often times. */
static Cursor
scores_search(const Pack *pack, double score, const Text *member, int inclusive)
{
    Cursor cursor = {pack->first, 0};
    if (pack->count == 0 || !scores_is_before(pack, pack->first, score, member, inclusive))
        return cursor;
    if (scores_is_before(pack, scores_seek(pack, cursor, pack->count - 1), score, member, inclusive))
        return (Cursor){pack->end, pack->count};
    while (cursor.rank + SCORES_STRIDE < pack->count) {
        const Place ahead = scores_skip(pack, cursor.at, SCORES_STRIDE);
        if (!scores_is_before(pack, ahead, score, member, inclusive))
            break;
        cursor = (Cursor){ahead, cursor.rank + SCORES_STRIDE};
    }
    do
        cursor = (Cursor){scores_skip(pack, cursor.at, 1), cursor.rank + 1};
    while (scores_is_before(pack, cursor.at, score, member, inclusive));
    return cursor;
}

/* Encode a pair, and return its size, or -1. */
static inline Py_ssize_t
scores_encode(unsigned char *to, Text member, double score)
{
    unsigned char *at = put_element(to, member.text, (Py_ssize_t)member.size);
    char text[DOUBLE_TEXT];
    int size;
    if (fabs(score) <= LARGEST_WHOLE && score == (double)(long long)score)
        return put_element_number(at, (long long)score) - to;
    size = pair_score_text(score, text);
    return size < 0 ? -1 : put_element(at, text, size) - to;
}

static inline Text
scores_between(Place start, Place end)
{
    assert(start <= end);
    return (Text){(const char *)start, (size_t)(end - start)};
}

/* A new pack of `count` pairs, which are in these parts. */
static PyObject *
scores_join(const Text *parts, int part_count, size_t count)
{
    size_t size = SCORES_HEADER + 1;
    unsigned char *at;
    PyObject *made;
    int part;
    for (part = 0; part < part_count; part++)
        size += parts[part].size;
    if ((made = PyBytes_FromStringAndSize(NULL, (Py_ssize_t)size)) == NULL)
        return NULL;
    at = (unsigned char *)PyBytes_AS_STRING(made);
    *at++ = SCORES_FORM;
    at = put_number(put_number(at, size - 1, 4), 2 * count, 2);
    for (part = 0; part < part_count; at += parts[part++].size)
        memcpy(at, parts[part].text, parts[part].size);
    *at = LISTPACK_END;
    return made;
}

static PyObject *
scores_without(const Pack *pack, Place start, Place end, size_t count)
{
    const Text parts[] = {scores_between(pack->first, start), scores_between(end, pack->end)};
    return scores_join(parts, 2, pack->count - count);
}

/* -- the functions of the module */

static PyObject *
scores_get(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Text member;
    Place at;
    if (scores_open(&pack, args, nargs, 2) < 0 || pair_parse_member(args[1], &member) < 0)
        return NULL;
    at = scores_find(&pack, member).at;
    return at == pack.end ? Py_NewRef(Py_None) : PyFloat_FromDouble(scores_number(&pack, scores_next(&pack, at)));
}

static PyObject *
scores_rank(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Text member;
    Cursor found;
    if (scores_open(&pack, args, nargs, 2) < 0 || pair_parse_member(args[1], &member) < 0)
        return NULL;
    found = scores_find(&pack, member);
    return PyLong_FromLong(found.at == pack.end ? -1 : (long)found.rank);
}

static PyObject *
scores_put(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    unsigned char encoded[SCORES_PAIR_ROOM];
    Place old, after, place;
    Text member, pair, parts[4];
    Py_ssize_t size;
    double score;
    Pack pack;
    if (scores_open(&pack, args, nargs, 3) < 0 || pair_parse_member(args[1], &member) < 0
        || pair_parse_score(args[2], &score) < 0)
        return NULL;
    old = scores_find(&pack, member).at;
    if (member.size > SCORES_LONGEST || (old == pack.end && pack.count == SCORES_MOST)) {
        PyErr_SetString(PyExc_OverflowError, "the member does not fit into the pack");
        return NULL;
    }
    if (old != pack.end && scores_number(&pack, scores_next(&pack, old)) == score)
        return Py_NewRef(args[0]);
    if ((size = scores_encode(encoded, member, score)) < 0)
        return NULL;
    pair = scores_between(encoded, encoded + size);
    after = scores_skip(&pack, old, 1);
    place = scores_search(&pack, score, &member, 0).at;
    if (place <= old) {
        parts[0] = scores_between(pack.first, place);
        parts[1] = pair;
        parts[2] = scores_between(place, old);
        parts[3] = scores_between(after, pack.end);
    }
    else {
        place = place < after ? after : place; /* only in a damaged pack */
        parts[0] = scores_between(pack.first, old);
        parts[1] = scores_between(after, place);
        parts[2] = pair;
        parts[3] = scores_between(place, pack.end);
    }
    return scores_join(parts, 4, pack.count + (old == pack.end));
}

static PyObject *
scores_remove(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Text member;
    Place at;
    if (scores_open(&pack, args, nargs, 2) < 0 || pair_parse_member(args[1], &member) < 0)
        return NULL;
    at = scores_find(&pack, member).at;
    return at == pack.end ? Py_NewRef(args[0]) : scores_without(&pack, at, scores_skip(&pack, at, 1), 1);
}

static PyObject *
scores_delete(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    size_t start, stop;
    Pack pack;
    Place at;
    if (scores_open(&pack, args, nargs, 3) < 0 || pair_parse_range(args + 1, pack.count, &start, &stop) < 0)
        return NULL;
    at = scores_seek(&pack, (Cursor){pack.first, 0}, start);
    return scores_without(&pack, at, scores_seek(&pack, (Cursor){at, start}, stop), stop - start);
}

static PyObject *
scores_count_below(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    double score;
    Pack pack;
    if (scores_open(&pack, args, nargs, 3) < 0 || pair_parse_score(args[1], &score) < 0)
        return NULL;
    return PyLong_FromSize_t(scores_search(&pack, score, NULL, args[2] == Py_True).rank);
}

static PyObject *
scores_count_before(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Elements element;
    size_t rank = 0;
    Text member;
    Pack pack;
    Place at;
    if (scores_open(&pack, args, nargs, 3) < 0 || pair_parse_member(args[1], &member) < 0)
        return NULL;
    for (at = pack.first; at < pack.end; at = scores_skip(&pack, at, 1), rank++)
        if (pair_compare_members(scores_text(&pack, at, &element), member) >= (args[2] == Py_True))
            break;
    return PyLong_FromSize_t(rank);
}

static PyObject *
scores_read(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    size_t start, stop;
    Elements element;
    PairList found;
    Pack pack;
    Place at;
    if (scores_open(&pack, args, nargs, 4) < 0 || pair_parse_range(args + 1, pack.count, &start, &stop) < 0)
        return NULL;
    found = pair_list_begin(stop - start, args[3]);
    for (at = scores_seek(&pack, (Cursor){pack.first, 0}, start); start < stop && found.list != NULL; start++) {
        const Place score = scores_next(&pack, at);
        pair_list_add(&found, scores_text(&pack, at, &element), found.parts & PAIR_SCORE ? scores_number(&pack, score) : 0);
        at = scores_next(&pack, score);
    }
    return found.list;
}

static PyObject *
scores_reply(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Elements member, number;
    size_t start, stop, left;
    PairReply reply;
    Pack pack;
    Place at;
    if (scores_open(&pack, args, nargs, 6) < 0 || pair_parse_range(args + 1, pack.count, &start, &stop) < 0
        || pair_reply_begin(&reply, args + 3, stop - start) < 0)
        return NULL;
    at = scores_seek(&pack, (Cursor){pack.first, 0}, reply.is_backwards && start < stop ? stop - 1 : start);
    for (left = stop - start; left > 0; left--) {
        const Place second = scores_next(&pack, at);
        Text score = reply.with_scores ? scores_text(&pack, second, &number) : (Text){"", 0};
        if (score.size > DOUBLE_TEXT) /* only in a damaged pack */
            score.size = 0;
        if (pair_reply_add(&reply, scores_text(&pack, at, &member), score) < 0)
            return NULL;
        at = reply.is_backwards ? scores_previous(&pack, scores_previous(&pack, at)) : scores_next(&pack, second);
    }
    return end_records(&reply.out);
}

/* Add the encoded member to an open-addressed table; 0 if it is there already. */
static inline int
scores_is_new(Place *seen, size_t places, Place member, Py_ssize_t size)
{
    size_t place = murmur32(member, size, 0) & (places - 1);
    for (; seen[place] != NULL; place = (place + 1) & (places - 1))
        /* It is an earlier member, so these bytes are within the pack. */
        if (seen[place][size - 2] == member[size - 2] && seen[place][1] == member[1] && memcmp(seen[place], member, (size_t)size) == 0)
            return 0;
    seen[place] = member;
    return 1;
}

/* Read the next element as a score; 0 unless it has the bytes that `scores_encode` writes for that, or -1. */
static inline int
scores_read_verified(Elements *elements, double *score)
{
    const Place start = elements->at;
    char text[DOUBLE_TEXT];
    long long number;
    int size;
    if (!decode_element(elements) || !is_shortest_element(elements, start))
        return 0;
    *score = elements->was_number ? (double)elements->number : scores_parse(elements->text, elements->size);
    if (elements->was_number && fabs(*score) <= LARGEST_WHOLE)
        return (long long)*score == elements->number;
    if (isnan(*score) || *score == 0)
        return 0;
    size = pair_score_text(*score, text);
    if (size < 0)
        return -1;
    if (elements->was_number)
        return is_number(text, size, &number) && number == elements->number;
    return size == elements->size && memcmp(text, elements->text, (size_t)size) == 0;
}

static PyObject *
scores_adopt(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Place seen[2 * SCORES_MOST], previous = NULL;
    size_t places = 2, count = 0, most, longest;
    double previous_score = 0;
    Elements elements;
    Text whole;
    Pack pack;
    if (pair_expect(nargs, 3) < 0 || pair_parse_member(args[0], &whole) < 0)
        return NULL;
    most = PyLong_AsSize_t(args[1]);
    longest = PyLong_AsSize_t(args[2]);
    if (PyErr_Occurred())
        return NULL;
    if (!begin_elements(&elements, args[0]))
        Py_RETURN_NONE;
    pack = (Pack){elements.at, elements.last, (size_t)(elements.at[-2] | elements.at[-1] << 8) / 2};
    if (pack.count == 0 || pack.count > most || pack.count > SCORES_MOST || elements.at[-2] % 2)
        Py_RETURN_NONE;
    while (places < 2 * pack.count)
        places *= 2;
    memset(seen, 0, places * sizeof(Place));
    for (; count < pack.count; count++) {
        const Place at = elements.at;
        Elements member;
        double score;
        int is_valid;
        if (!(longest < INTEGER_TEXT ? next_element(&elements) : decode_element(&elements)) || !is_shortest_element(&elements, at)
            || (size_t)elements.size > longest || elements.size > SCORES_LONGEST || !scores_is_new(seen, places, at, elements.at - at))
            Py_RETURN_NONE;
        if ((is_valid = scores_read_verified(&elements, &score)) <= 0)
            return is_valid < 0 ? NULL : Py_NewRef(Py_None);
        if (previous != NULL && score <= previous_score) {
            const Text text = scores_text(&pack, at, &member);
            if (!scores_is_before(&pack, previous, score, &text, 0))
                Py_RETURN_NONE;
        }
        previous = at;
        previous_score = score;
    }
    if (elements.at != pack.end)
        Py_RETURN_NONE;
    whole = scores_between(pack.first, pack.end);
    return scores_join(&whole, 1, count);
}

#define SCORES_METHOD(name) PAIR_METHOD(#name, name)

static PyMethodDef methods[] = {
    SCORES_METHOD(scores_adopt),
    SCORES_METHOD(scores_count_before),
    SCORES_METHOD(scores_count_below),
    SCORES_METHOD(scores_delete),
    SCORES_METHOD(scores_get),
    SCORES_METHOD(scores_put),
    SCORES_METHOD(scores_rank),
    SCORES_METHOD(scores_read),
    SCORES_METHOD(scores_remove),
    SCORES_METHOD(scores_reply),
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_score_packs", "Small sorted sets; see miniredis/datatypes/sorted_sets/score_packs.py.", -1,
    methods,
};

PyMODINIT_FUNC
PyInit__score_packs(void)
{
    prepare_decimals();
    return PyModule_Create(&module);
}

/* What both forms of a sorted set share: the order of pairs, scores as text, and ranges as lists or replies.
 *
 * A module that includes this calls `prepare_decimals` when it is imported.  Errors: NULL or -1 with an exception.
 */

#ifndef MINIREDIS_SCORE_PAIRS_H
#define MINIREDIS_SCORE_PAIRS_H

#include <assert.h>

#include "../common/decimal.h"
#include "../common/double_text.h"
#include "../common/text.h"
#include "../formats/listpack.h"

/* What a list has of each pair; as in score_pairs.py. */
enum { PAIR_MEMBER = 1, PAIR_SCORE = 2 };

#define PAIR_REPLY_ROOM (2 * DOUBLE_TEXT) /* of a pair in a reply, without the text of its member */

static inline int
pair_compare_members(Text one, Text other)
{
    const int order = memcmp(one.text, other.text, one.size < other.size ? one.size : other.size);
    return order ? order : (one.size > other.size) - (one.size < other.size);
}

/* As `double_text`, but faster for a score with many digits, such as a time in seconds with its fraction. */
static inline int
pair_score_text(double score, char *text)
{
    char digits[DOUBLE_TEXT];
    Decimal decimal;
    if (isinf(score) || (fabs(score) <= LARGEST_WHOLE && score == (double)(long long)score))
        return double_text(score, text);
    decimal = shortest_decimal(score);
    return text_of_digits(score < 0, digits, (int)(put_digits(digits, decimal.digits) - digits), decimal.exponent, text);
}

/* -- arguments */

static inline int
pair_expect(Py_ssize_t nargs, Py_ssize_t expected)
{
    if (nargs == expected)
        return 0;
    PyErr_Format(PyExc_TypeError, "expected %zd arguments", expected);
    return -1;
}

static inline int
pair_parse_member(PyObject *object, Text *member)
{
    if (!PyBytes_CheckExact(object)) {
        PyErr_SetString(PyExc_TypeError, "a member must be bytes");
        return -1;
    }
    *member = (Text){PyBytes_AS_STRING(object), (size_t)PyBytes_GET_SIZE(object)};
    return 0;
}

static inline int
pair_parse_score(PyObject *object, double *score)
{
    if (PyFloat_Check(object))
        *score = PyFloat_AS_DOUBLE(object);
    else
        *score = PyLong_Check(object) ? PyLong_AsDouble(object) : NAN;
    if (isnan(*score))
        PyErr_SetString(PyExc_TypeError, "a score must be a number");
    return isnan(*score) || (*score == -1 && PyErr_Occurred()) ? -1 : 0;
}

/* Two arguments, the ranks from `start` up to but not including `stop`. */
static inline int
pair_parse_range(PyObject *const *args, size_t size, size_t *start, size_t *stop)
{
    const Py_ssize_t first = PyLong_AsSsize_t(args[0]), last = PyLong_AsSsize_t(args[1]);
    *start = (size_t)first;
    *stop = (size_t)last;
    if (first >= 0 && first <= last && *stop <= size)
        return 0;
    if (!PyErr_Occurred())
        PyErr_SetString(PyExc_IndexError, "the ranks are out of range");
    return -1;
}

/* -- lists */

typedef struct {
    PyObject *list; /* NULL after an error */
    Py_ssize_t filled;
    long parts;
} PairList;

static inline PairList
pair_list_begin(size_t count, PyObject *parts)
{
    PairList found = {NULL, 0, PyLong_AsLong(parts)};
    if (found.parts >= PAIR_MEMBER && found.parts <= PAIR_MEMBER + PAIR_SCORE)
        found.list = PyList_New((Py_ssize_t)count * (found.parts == PAIR_MEMBER + PAIR_SCORE ? 2 : 1));
    else if (!PyErr_Occurred())
        PyErr_SetString(PyExc_ValueError, "unknown parts of a pair");
    return found;
}

static inline void
pair_list_take(PairList *found, PyObject *item)
{
    if (item == NULL)
        Py_CLEAR(found->list);
    else
        PyList_SET_ITEM(found->list, found->filled++, item);
}

static inline void
pair_list_add(PairList *found, Text member, double score)
{
    if (found->parts & PAIR_MEMBER)
        pair_list_take(found, PyBytes_FromStringAndSize(member.text, (Py_ssize_t)member.size));
    if (found->parts & PAIR_SCORE && found->list != NULL)
        pair_list_take(found, PyFloat_FromDouble(score));
}

/* -- replies */

typedef struct {
    Records out;
    int with_scores, is_backwards, is_resp3;
} PairReply;

/* Three arguments: with_scores, backwards, resp. */
static inline int
pair_reply_begin(PairReply *reply, PyObject *const *args, size_t count)
{
    const long resp = PyLong_AsLong(args[2]);
    *reply = (PairReply){.with_scores = args[0] == Py_True, .is_backwards = args[1] == Py_True, .is_resp3 = resp == 3};
    if (resp == -1 && PyErr_Occurred())
        return -1;
    return begin_records(&reply->out, (Py_ssize_t)count * (reply->with_scores ? 48 : 24) + PAIR_REPLY_ROOM);
}

static inline char *
pair_put_line(char *to, Text text)
{
    memcpy(to, text.text, text.size);
    memcpy(to + text.size, "\r\n", 2);
    return to + text.size + 2;
}

/* After an error the reply is freed. */
static inline int
pair_reply_add(PairReply *reply, Text member, Text score)
{
    char *start, *to;
    assert(score.size <= DOUBLE_TEXT);
    if (make_room(&reply->out, (Py_ssize_t)member.size + PAIR_REPLY_ROOM) < 0)
        return -1;
    start = PyBytes_AS_STRING(reply->out.bytes);
    to = start + reply->out.size;
    if (reply->with_scores && reply->is_resp3)
        to = put_header(to, '*', 2);
    to = pair_put_line(put_header(to, '$', member.size), member);
    if (reply->with_scores) {
        if (reply->is_resp3)
            *to++ = ',';
        else
            to = put_header(to, '$', score.size);
        to = pair_put_line(to, score);
    }
    reply->out.size = to - start;
    return 0;
}

#define PAIR_METHOD(name, function) {name, (PyCFunction)(void (*)(void))function, METH_FASTCALL, NULL}

#endif

/* Finds and scores the matches of a query among all documents of one page at once, in C.
 * miniredis/modules/search/execution/block_scoring.py calls these functions and documents them.  The iterators in
 * miniredis/modules/search/execution/iterators.py find the same matches with the same scores one by one, and are used
 * if this file was not compiled.  The tests compare both.
 *
 * The formulas are those of TfIdf and Bm25 (Robertson and Zaragoza, 2009) in
 * miniredis/modules/search/execution/scoring.py, which gives their sources and departures.  Scores must be equal to the
 * last digit, so each formula has the same order of operations as there.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stdint.h>

/* `Formula` in block_scoring.py. */
enum { CONSTANT = 0, TFIDF = 1, BM25_STANDARD = 2 };
/* How a child joins its parent; a positive number is the child's place in an intersection, from 1. */
enum { FIRST = -1, EACH = 0 };

#define CACHE_LINE 64
#define B 0.75
#define K1 1.2000000476837158

typedef struct {
    Py_buffer marks;
    Py_buffer scores;
    int has_scores;
} Found;

static int
open_found(Found *found, PyObject *marks, PyObject *scores)
{
    found->has_scores = scores != Py_None;
    if (PyObject_GetBuffer(marks, &found->marks, PyBUF_WRITABLE) < 0)
        return -1;
    if (!found->has_scores)
        return 0;
    if (PyObject_GetBuffer(scores, &found->scores, PyBUF_WRITABLE) < 0) {
        PyBuffer_Release(&found->marks);
        return -1;
    }
    if (found->scores.len < found->marks.len * (Py_ssize_t)sizeof(double)) {
        PyBuffer_Release(&found->marks);
        PyBuffer_Release(&found->scores);
        PyErr_SetString(PyExc_ValueError, "there must be a score for each mark");
        return -1;
    }
    return 0;
}

static void
close_found(Found *found)
{
    PyBuffer_Release(&found->marks);
    if (found->has_scores)
        PyBuffer_Release(&found->scores);
}

/* The first place from `place` on that has a mark; `end` if there is none before it. */
static inline Py_ssize_t
next_marked(const Found *found, Py_ssize_t place, Py_ssize_t end, long mark)
{
    const uint8_t *marks = found->marks.buf, *next;
    if (place >= end || marks[place] == mark)
        return place;
    next = memchr(marks + place, (int)mark, (size_t)(end - place));
    return next == NULL ? end : next - marks;
}

/* Whether a document that matches a child goes on; marks it. */
static inline int
join(uint8_t *mark, int place)
{
    if (place <= EACH) {
        if (place == FIRST && *mark)
            return 0;
        *mark = 1;
        return 1;
    }
    if (*mark != place - 1)
        return 0;
    *mark = (uint8_t)place;
    return 1;
}

/* The first number of a posting's details from `*at` on: seven bits in a byte. */
static uint64_t
number_at(const uint8_t *detail, Py_ssize_t size, Py_ssize_t *at)
{
    uint64_t number = 0;
    int shift = 0;
    while (*at < size) {
        const uint8_t code = detail[(*at)++];
        if (shift < 64)
            number |= (uint64_t)(code & 127) << shift;
        if (code < 128)
            break;
        shift += 7;
    }
    return number;
}

typedef struct {
    int formula;
    double weight;
    double idf;
    const double *lengths;
    double average;
    /* None, or a list for the details of each match. */
    PyObject *notes;
} Weighing;

/* Similarity.word in scoring.py. */
static inline double
word_score(const Weighing *weighing, double frequency, Py_ssize_t place)
{
    if (weighing->formula == BM25_STANDARD) {
        const double lengths = 1.0 - B + B * weighing->lengths[place] / weighing->average;
        return weighing->weight * weighing->idf * frequency * (K1 + 1.0) / (frequency + K1 * lengths);
    }
    if (weighing->formula == TFIDF)
        return weighing->weight * frequency * weighing->idf;
    return weighing->weight;
}

/* Takes a posting; returns 0 after the last one of the page, and -1 for an error. */
static inline int
take(Found *found, int64_t place, PyObject *details, Py_ssize_t at, uint64_t mask, int way, const Weighing *weighing)
{
    double frequency = 1.0;
    PyObject *detail = Py_None;
    uint8_t *marks = found->marks.buf;
    if (place >= found->marks.len)
        return 0;
    if (place < 0 || (way > EACH && marks[place] != way - 1))
        return 1;
    if (details != Py_None) {
        Py_ssize_t read = 0;
        if (at >= PyList_GET_SIZE(details) || !PyBytes_Check(detail = PyList_GET_ITEM(details, at))) {
            PyErr_SetString(PyExc_ValueError, "each posting needs details");
            return -1;
        }
        frequency = (double)number_at((const uint8_t *)PyBytes_AS_STRING(detail), PyBytes_GET_SIZE(detail), &read);
        if (mask && !(number_at((const uint8_t *)PyBytes_AS_STRING(detail), PyBytes_GET_SIZE(detail), &read) & mask))
            return 1;
    }
    if (!join(marks + place, way))
        return 1;
    if (found->has_scores)
        ((double *)found->scores.buf)[place] += word_score(weighing, frequency, place);
    if (weighing->notes != Py_None) {
        Py_INCREF(detail);
        if (PyList_SetItem(weighing->notes, place, detail) < 0)
            return -1;
    }
    return 1;
}

/* add_postings(marks, scores, start, numbers, details, at, mask, way, (formula, weight, idf, average), lengths, notes)
 */
static PyObject *
add_postings(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Found found;
    Weighing weighing;
    Py_buffer lengths, items;
    int64_t start;
    uint64_t mask;
    Py_ssize_t at;
    int way, more = 1;
    if (nargs != 11 || !PyTuple_CheckExact(args[8]) || (args[10] != Py_None && !PyList_CheckExact(args[10]))) {
        PyErr_SetString(PyExc_TypeError, "add_postings() takes 11 arguments, the ninth a tuple, the last a list or None");
        return NULL;
    }
    weighing.notes = args[10];
    if (!PyArg_ParseTuple(args[8], "iddd", &weighing.formula, &weighing.weight, &weighing.idf, &weighing.average))
        return NULL;
    start = PyLong_AsLongLong(args[2]);
    at = PyLong_AsSsize_t(args[5]);
    mask = PyLong_AsUnsignedLongLong(args[6]);
    way = (int)PyLong_AsLong(args[7]);
    if (PyErr_Occurred())
        return NULL;
    if (at < 0 || (args[4] != Py_None && !PyList_CheckExact(args[4]))) {
        PyErr_SetString(PyExc_TypeError, "the details must be a list or None");
        return NULL;
    }
    if (open_found(&found, args[0], args[1]) < 0)
        return NULL;
    if (PyObject_GetBuffer(args[9], &lengths, PyBUF_SIMPLE) < 0) {
        close_found(&found);
        return NULL;
    }
    weighing.lengths = lengths.buf;
    if (lengths.len < found.marks.len * (Py_ssize_t)sizeof(double)) {
        PyErr_SetString(PyExc_ValueError, "there must be a length for each mark");
        more = -1;
    } else if (args[3] == Py_None) {
        /* All documents. */
        for (at = 0; more > 0 && at < found.marks.len; at++)
            more = take(&found, at, Py_None, at, 0, way, &weighing);
    } else if (PyList_CheckExact(args[3])) {
        for (; at < PyList_GET_SIZE(args[3]); at++) {
            const int64_t number = PyLong_AsLongLong(PyList_GET_ITEM(args[3], at));
            if (number == -1 && PyErr_Occurred())
                more = -1;
            else
                more = take(&found, number - start, args[4], at, mask, way, &weighing);
            if (more <= 0)
                break;
        }
    } else if (PyObject_GetBuffer(args[3], &items, PyBUF_FORMAT) < 0) {
        more = -1;
    } else {
        if (items.itemsize != 4) {
            PyErr_SetString(PyExc_TypeError, "the numbers must be a list or an array of 32-bit integers");
            more = -1;
        }
        for (; more > 0 && at < items.len / 4; at++) {
            more = take(&found, (int64_t)((const uint32_t *)items.buf)[at] - start, args[4], at, mask, way, &weighing);
            if (more <= 0)
                break;
        }
        PyBuffer_Release(&items);
    }
    PyBuffer_Release(&lengths);
    close_found(&found);
    return more < 0 ? NULL : PyLong_FromSsize_t(at);
}

/* add_marked(marks, scores, others, mark, its_scores, weight, way, inverted) */
static PyObject *
add_marked(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Found found, other;
    double weight;
    long mark;
    int way, inverted;
    Py_ssize_t place, end;
    if (nargs != 8) {
        PyErr_SetString(PyExc_TypeError, "add_marked() takes 8 arguments");
        return NULL;
    }
    mark = PyLong_AsLong(args[3]);
    weight = PyFloat_AsDouble(args[5]);
    way = (int)PyLong_AsLong(args[6]);
    inverted = PyObject_IsTrue(args[7]);
    if (PyErr_Occurred() || open_found(&found, args[0], args[1]) < 0)
        return NULL;
    if (open_found(&other, args[2], args[4]) < 0) {
        close_found(&found);
        return NULL;
    }
    end = Py_MIN(found.marks.len, other.marks.len);
    for (place = 0; place < end; place++) {
        if (!inverted && (place = next_marked(&other, place, end, mark)) == end)
            break;
        if (inverted && ((const uint8_t *)other.marks.buf)[place] == mark)
            continue;
        if (!join((uint8_t *)found.marks.buf + place, way) || !found.has_scores)
            continue;
        ((double *)found.scores.buf)[place] += other.has_scores ? weight * ((const double *)other.scores.buf)[place] : weight;
    }
    close_found(&other);
    close_found(&found);
    Py_RETURN_NONE;
}

/* Reads the positions of a posting; returns how many there are.  There is room for one for each byte. */
static Py_ssize_t
read_positions(PyObject *detail, int64_t *positions)
{
    const uint8_t *data = (const uint8_t *)PyBytes_AS_STRING(detail);
    const Py_ssize_t size = PyBytes_GET_SIZE(detail);
    Py_ssize_t at = 0, count = 0;
    int64_t position = 0;
    number_at(data, size, &at);
    number_at(data, size, &at);
    while (at < size) {
        position += (int64_t)number_at(data, size, &at);
        positions[count++] = position;
    }
    return count;
}

typedef struct {
    int64_t *positions;
    Py_ssize_t count;
} Placed;

/* Whether words occur in order with at most `slop` other words in between, as in combined_iterators.py.  Drops the
 * positions that it has passed, since later occurrences of the first word cannot use them.
 */
static int
in_order_within(Placed *words, Py_ssize_t count, int64_t slop)
{
    Py_ssize_t first, word;
    for (first = 0; first < words[0].count; first++) {
        int64_t last = words[0].positions[first], between = 0;
        for (word = 1; word < count; word++) {
            for (; words[word].count > 0 && words[word].positions[0] < last; words[word].count--)
                words[word].positions++;
            if (words[word].count == 0)
                return 0;
            between += words[word].positions[0] - last - 1;
            if (between > slop)
                break;
            last = words[word].positions[0];
        }
        if (between <= slop)
            return 1;
    }
    return 0;
}

/* keep_phrases(marks, mark, words, slop): `words` has the notes of add_postings for each word.  Removes the mark of
 * each document in which the words are not in order, or have more than `slop` others in between.
 */
static PyObject *
keep_phrases(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Found found;
    Placed *placed;
    int64_t *positions = NULL;
    int64_t slop;
    Py_ssize_t place, word, count, room = 0;
    long mark;
    int failed = 0;
    if (nargs != 4 || !PyList_CheckExact(args[2])) {
        PyErr_SetString(PyExc_TypeError, "keep_phrases(marks, mark, words, slop)");
        return NULL;
    }
    mark = PyLong_AsLong(args[1]);
    slop = PyLong_AsLongLong(args[3]);
    count = PyList_GET_SIZE(args[2]);
    if (PyErr_Occurred() || open_found(&found, args[0], Py_None) < 0)
        return NULL;
    placed = PyMem_New(Placed, count + 1);
    failed = placed == NULL;
    for (place = 0; !failed && place < found.marks.len; place++) {
        Py_ssize_t size = 0, with_places = 0;
        int64_t *free_room;
        if ((place = next_marked(&found, place, found.marks.len, mark)) == found.marks.len)
            break;
        for (word = 0; !failed && word < count; word++) {
            PyObject *notes = PyList_GET_ITEM(args[2], word);
            failed = !PyList_CheckExact(notes) || place >= PyList_GET_SIZE(notes) ||
                     !PyBytes_Check(PyList_GET_ITEM(notes, place));
            if (!failed)
                size += PyBytes_GET_SIZE(PyList_GET_ITEM(notes, place));
        }
        if (failed) {
            PyErr_SetString(PyExc_ValueError, "each word needs the details of each match");
            break;
        }
        if (size > room) {
            int64_t *more = PyMem_Realloc(positions, 2 * (size_t)size * sizeof(int64_t));
            if (more == NULL) {
                failed = 1;
                break;
            }
            positions = more;
            room = 2 * size;
        }
        free_room = positions;
        for (word = 0; word < count; word++) {
            PyObject *detail = PyList_GET_ITEM(PyList_GET_ITEM(args[2], word), place);
            placed[with_places].positions = free_room;
            placed[with_places].count = read_positions(detail, free_room);
            free_room += placed[with_places].count;
            with_places += placed[with_places].count > 0;
        }
        if (with_places > 1 && !in_order_within(placed, with_places, slop))
            ((uint8_t *)found.marks.buf)[place] = 0;
    }
    if (failed && !PyErr_Occurred())
        PyErr_NoMemory();
    PyMem_Free(positions);
    PyMem_Free(placed);
    close_found(&found);
    if (failed)
        return NULL;
    Py_RETURN_NONE;
}

/* clear(marks, scores) */
static PyObject *
clear(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Found found;
    if (nargs != 2) {
        PyErr_SetString(PyExc_TypeError, "clear() takes 2 arguments");
        return NULL;
    }
    if (open_found(&found, args[0], args[1]) < 0)
        return NULL;
    memset(found.marks.buf, 0, (size_t)found.marks.len);
    if (found.has_scores)
        memset(found.scores.buf, 0, (size_t)found.scores.len);
    close_found(&found);
    Py_RETURN_NONE;
}

static int
append_number(PyObject *numbers, int64_t number)
{
    PyObject *item = PyLong_FromLongLong(number);
    int result = -1;
    if (item != NULL) {
        result = PyList_Append(numbers, item);
        Py_DECREF(item);
    }
    return result;
}

/* select_best(marks, mark, scores, weight, start, at, end, alive, document_scores, norms, too_low, limit, most, numbers)
 *
 * Stops after `limit` matches, or `most` numbers; returns the place at which it stopped and the number of matches.
 */
static PyObject *
select_best(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Found found;
    Py_buffer alive, document_scores, norms;
    int64_t start;
    Py_ssize_t at, end, limit, most;
    Py_ssize_t count = 0;
    double weight, too_low;
    long mark;
    int has_norms, failed = 0;
    if (nargs != 14 || !PyList_CheckExact(args[13])) {
        PyErr_SetString(PyExc_TypeError, "select_best() takes 14 arguments, the last one a list");
        return NULL;
    }
    mark = PyLong_AsLong(args[1]);
    weight = PyFloat_AsDouble(args[3]);
    start = PyLong_AsLongLong(args[4]);
    at = PyLong_AsSsize_t(args[5]);
    end = PyLong_AsSsize_t(args[6]);
    too_low = PyFloat_AsDouble(args[10]);
    limit = PyLong_AsSsize_t(args[11]);
    most = PyLong_AsSsize_t(args[12]);
    if (PyErr_Occurred() || open_found(&found, args[0], args[2]) < 0)
        return NULL;
    has_norms = args[9] != Py_None;
    if (PyObject_GetBuffer(args[7], &alive, PyBUF_SIMPLE) < 0)
        goto no_alive;
    if (PyObject_GetBuffer(args[8], &document_scores, PyBUF_SIMPLE) < 0)
        goto no_document_scores;
    if (has_norms && PyObject_GetBuffer(args[9], &norms, PyBUF_SIMPLE) < 0)
        goto no_norms;
    if (start < 0 || at < 0 || end > found.marks.len || alive.len < start + end ||
        document_scores.len < end * (Py_ssize_t)sizeof(double) ||
        (has_norms && norms.len < end * (Py_ssize_t)sizeof(double))) {
        PyErr_SetString(PyExc_ValueError, "the end of the page is out of range");
        failed = 1;
    }
    for (; !failed && at < end && count < limit && most > 0; at++) {
        if ((at = next_marked(&found, at, end, mark)) == end)
            break;
        if (!((const uint8_t *)alive.buf)[start + at])
            continue;
        count++;
        if (found.has_scores) {
            const double document_score = ((const double *)document_scores.buf)[at];
            double score = document_score * (weight * ((const double *)found.scores.buf)[at]);
            if (has_norms) {
                const double norm = ((const double *)norms.buf)[at];
                score = document_score == 0.0 || norm == 0.0 ? 0.0 : score / norm;
            }
            if (score <= too_low)
                continue;
        }
        failed = append_number(args[13], start + at) < 0;
        most--;
    }
    if (has_norms)
        PyBuffer_Release(&norms);
    PyBuffer_Release(&document_scores);
    PyBuffer_Release(&alive);
    close_found(&found);
    return failed ? NULL : Py_BuildValue("(nn)", at, count);
no_norms:
    PyBuffer_Release(&document_scores);
no_document_scores:
    PyBuffer_Release(&alive);
no_alive:
    close_found(&found);
    return NULL;
}

/* The place of a document in its page; NULL if there is none. */
static inline PyObject **
slot_of(PyObject *pages, Py_ssize_t page_size, uint32_t number)
{
    PyObject *page = number / page_size < PyList_GET_SIZE(pages) ? PyList_GET_ITEM(pages, number / page_size) : Py_None;
    if (!PyList_CheckExact(page) || PyList_GET_SIZE(page) != page_size)
        return NULL;
    return PySequence_Fast_ITEMS(page) + number % page_size;
}

/* prefetch(pages, page_size, numbers) */
static PyObject *
prefetch(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_buffer numbers;
    Py_ssize_t at, page_size;
    PyObject **slot;
    if (nargs != 3 || !PyList_CheckExact(args[0]) || !PyLong_Check(args[1]) || (page_size = PyLong_AsSsize_t(args[1])) <= 0) {
        PyErr_SetString(PyExc_TypeError, "prefetch(pages, page_size, numbers)");
        return NULL;
    }
    if (PyObject_GetBuffer(args[2], &numbers, PyBUF_SIMPLE) < 0)
        return NULL;
    for (at = 0; at < numbers.len / 4; at++)
        if ((slot = slot_of(args[0], page_size, ((const uint32_t *)numbers.buf)[at])) != NULL) {
            __builtin_prefetch(*slot, 1);
            __builtin_prefetch((const char *)*slot + CACHE_LINE);
        }
    PyBuffer_Release(&numbers);
    Py_RETURN_NONE;
}

#define FAST(name, function) {name, (PyCFunction)(void (*)(void))function, METH_FASTCALL, NULL}

static PyMethodDef methods[] = {
    FAST("add_postings", add_postings),
    FAST("add_marked", add_marked),
    FAST("keep_phrases", keep_phrases),
    FAST("clear", clear),
    FAST("select_best", select_best),
    FAST("prefetch", prefetch),
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_block_scoring",
    "Matches of a page in C; see miniredis/modules/search/execution/block_scoring.py.",
    -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__block_scoring(void)
{
    return PyModule_Create(&module);
}

/* Compares the terms of an index with an infix, a suffix or a fuzzy word, in C.
 * miniredis/modules/search/index/term_dictionary.py and miniredis/modules/search/index/fuzzy.py do the same, document
 * it, and are used if this file was not compiled.  The tests compare both.
 *
 * Fuzzy words walk the sorted terms as a Levenshtein automaton does (Schulz and Mihov, 2002), with banded rows of edit
 * distances (Ukkonen, 1985) as its states; fuzzy.py gives the sources in full.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "../common/prefetch.h"

/* The highest edit distance, and the places of a row of distances for it. */
#define MAX_DISTANCE 15
#define ROW (2 * MAX_DISTANCE + 1)
/* The search for the next beginning first looks this many terms ahead. */
#define FIRST_STEP 8

static int
has_text(const char *term, Py_ssize_t size, const char *text, Py_ssize_t text_size)
{
    const char *end = term + size - text_size;
    if (text_size == 0)
        return 1;
    while (term <= end) {
        term = memchr(term, text[0], (size_t)(end - term) + 1);
        if (term == NULL)
            return 0;
        if (memcmp(term, text, (size_t)text_size) == 0)
            return 1;
        term++;
    }
    return 0;
}

/* containing(terms, text, at_end, most, are_tags) */
static PyObject *
containing(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    PyObject *found;
    const char *text;
    Py_ssize_t at, size, most;
    int at_end, are_tags;
    if (nargs != 5 || !PyList_CheckExact(args[0]) || !PyBytes_Check(args[1])) {
        PyErr_SetString(PyExc_TypeError, "containing(terms, text, at_end, most, are_tags)");
        return NULL;
    }
    text = PyBytes_AS_STRING(args[1]);
    size = PyBytes_GET_SIZE(args[1]);
    at_end = PyObject_IsTrue(args[2]);
    most = PyLong_AsSsize_t(args[3]);
    are_tags = PyObject_IsTrue(args[4]);
    if (PyErr_Occurred() || (found = PyList_New(0)) == NULL)
        return NULL;
    for (at = 0; at < PyList_GET_SIZE(args[0]) && PyList_GET_SIZE(found) < most; at++) {
        PyObject *item = PyList_GET_ITEM(args[0], at);
        const char *term;
        Py_ssize_t length;
        if (!PyBytes_Check(item)) {
            Py_DECREF(found);
            PyErr_SetString(PyExc_TypeError, "terms must be bytes");
            return NULL;
        }
        term = PyBytes_AS_STRING(item);
        length = PyBytes_GET_SIZE(item);
        if (length < size || (!are_tags && (length == 0 || term[0] == '+' || term[0] == '~')))
            continue;
        if (at_end ? memcmp(term + length - size, text, (size_t)size) != 0 : !has_text(term, length, text, size))
            continue;
        if (PyList_Append(found, item) < 0) {
            Py_DECREF(found);
            return NULL;
        }
    }
    return found;
}

typedef struct {
    Py_UCS4 *letters;
    Py_ssize_t size;
    int distance;
} Wanted;

/* Computes the next row of distances, and returns the lowest one; see FuzzySearch._next_row. */
static inline int
next_row(const Wanted *wanted, int *row, Py_UCS4 letter, Py_ssize_t depth)
{
    const int width = 2 * wanted->distance + 1;
    const int too_far = wanted->distance + 1;
    int left = too_far;
    int lowest = too_far;
    int column;
    for (column = 0; column < width; column++) {
        const Py_ssize_t size = depth - wanted->distance + column;
        if (size < 0 || size > wanted->size) {
            left = too_far;
        } else {
            const int above = (column + 1 < width ? row[column + 1] : too_far) + 1;
            const int cost = row[column] + !(size > 0 && wanted->letters[size - 1] == letter);
            left++;
            left = cost < left ? cost : left;
            left = above < left ? above : left;
        }
        row[column] = left;
        lowest = left < lowest ? left : lowest;
    }
    return lowest;
}

/* Terms that need not be compared: they begin with the same `size` bytes as the last one, then a byte below `next`. */
typedef struct {
    Py_ssize_t size;
    int next;
} Skip;

/* The lowest byte above `letter` that may come at `depth`, if `letter` is too far: only a letter of the text near that
 * place can be nearer.  256 if there is none.
 */
static int
next_possible(const Wanted *wanted, Py_UCS4 letter, Py_ssize_t depth)
{
    const Py_ssize_t end = Py_MIN(wanted->size, depth + wanted->distance + 1);
    Py_ssize_t at;
    int next = 256;
    for (at = Py_MAX(0, depth - wanted->distance); at < end; at++)
        if (wanted->letters[at] > letter)
            next = Py_MIN(next, (int)Py_MIN(wanted->letters[at], 128));
    return next;
}

/* Whether a term is within the distance; -1 for an error.  Adds the number of computed rows to `*rows`.  Sets `*skip` if
 * a beginning of the term is too far from any beginning of the text.
 */
static int
is_alike(const Wanted *wanted, PyObject *term, Py_ssize_t *rows, Skip *skip)
{
    const unsigned char *bytes = (const unsigned char *)PyBytes_AS_STRING(term);
    Py_ssize_t size = PyBytes_GET_SIZE(term);
    PyObject *text = NULL;
    Py_ssize_t depth, column;
    int row[ROW];
    int is_near, result = 1;
    for (depth = 0; depth < size; depth++)
        if (bytes[depth] > 127)
            break;
    if (depth < size) {
        text = PyUnicode_DecodeUTF8((const char *)bytes, size, "surrogateescape");
        if (text == NULL)
            return -1;
        size = PyUnicode_GET_LENGTH(text);
    }
    column = wanted->size - size + wanted->distance;
    is_near = column >= 0 && column <= 2 * wanted->distance;
    /* An ASCII term is compared whatever its length: its beginning may exclude the next terms. */
    if ((!is_near && text != NULL) || (size && bytes[0] == '~'))
        result = 0;
    for (depth = 0; depth <= 2 * wanted->distance; depth++)
        row[depth] = abs((int)depth - wanted->distance);
    for (depth = 0; result && depth < size; depth++) {
        const Py_UCS4 letter = text == NULL ? bytes[depth] : PyUnicode_READ_CHAR(text, depth);
        result = next_row(wanted, row, letter, depth + 1) <= wanted->distance;
    }
    *rows += depth + 1;
    if (!result && text == NULL && depth > 0)
        *skip = (Skip){depth - 1, next_possible(wanted, bytes[depth - 1], depth - 1)};
    Py_XDECREF(text);
    return result && is_near && row[column] <= wanted->distance;
}

static inline int
is_skipped(PyObject *term, const char *beginning, Skip skip)
{
    Py_ssize_t at;
    if (!PyBytes_Check(term) || PyBytes_GET_SIZE(term) <= skip.size)
        return 0;
    for (at = 0; at < skip.size; at++)
        if (PyBytes_AS_STRING(term)[at] != beginning[at])
            return 0;
    return (unsigned char)PyBytes_AS_STRING(term)[at] < skip.next;
}

/* The place of the last term that is skipped after the one at `at`; the terms are sorted. */
static Py_ssize_t
last_skipped(PyObject *terms, Py_ssize_t at, Skip skip)
{
    const char *beginning = PyBytes_AS_STRING(PyList_GET_ITEM(terms, at));
    Py_ssize_t end = PyList_GET_SIZE(terms), step = FIRST_STEP;
    while (end - at > 1) {
        const Py_ssize_t next = at + Py_MIN(step, (end - at) / 2);
        if (is_skipped(PyList_GET_ITEM(terms, next), beginning, skip)) {
            step = 4 * (next - at);
            at = next;
        } else {
            end = next;
        }
    }
    return at;
}

/* alike(terms, text, distance, most, rows, found)
 *
 * Appends up to `most` terms to `found`, and returns how many of `terms` were compared until `rows` were computed.
 */
static PyObject *
alike(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Wanted wanted;
    Py_ssize_t at, most, rows;
    Py_ssize_t computed = 0;
    int failed = 0;
    if (nargs != 6 || !PyList_CheckExact(args[0]) || !PyUnicode_Check(args[1]) || !PyList_CheckExact(args[5])) {
        PyErr_SetString(PyExc_TypeError, "alike(terms, text, distance, most, rows, found)");
        return NULL;
    }
    wanted.size = PyUnicode_GET_LENGTH(args[1]);
    wanted.distance = (int)PyLong_AsLong(args[2]);
    most = PyLong_AsSsize_t(args[3]);
    rows = PyLong_AsSsize_t(args[4]);
    if (PyErr_Occurred())
        return NULL;
    if (wanted.distance < 0 || wanted.distance > MAX_DISTANCE) {
        PyErr_SetString(PyExc_ValueError, "the distance is out of range");
        return NULL;
    }
    wanted.letters = PyUnicode_AsUCS4Copy(args[1]);
    if (wanted.letters == NULL)
        return NULL;
    for (at = 0; !failed && computed < rows && most > 0 && at < PyList_GET_SIZE(args[0]); at++) {
        PyObject *term = PyList_GET_ITEM(args[0], at);
        int matches = -1;
        if (!PyBytes_Check(term)) {
            PyErr_SetString(PyExc_TypeError, "terms must be bytes");
        } else {
            Skip skip = {0, 0};
            Py_ssize_t next;
            for (next = at + 1; next <= at + FIRST_STEP && next < PyList_GET_SIZE(args[0]); next++)
                prefetch_to_read(PyList_GET_ITEM(args[0], next));
            matches = is_alike(&wanted, term, &computed, &skip);
            if (skip.next)
                at = last_skipped(args[0], at, skip);
        }
        most -= matches > 0;
        failed = matches < 0 || (matches && PyList_Append(args[5], term) < 0);
    }
    PyMem_Free(wanted.letters);
    return failed ? NULL : PyLong_FromSsize_t(at);
}

static PyMethodDef methods[] = {
    {"containing", (PyCFunction)(void (*)(void))containing, METH_FASTCALL, NULL},
    {"alike", (PyCFunction)(void (*)(void))alike, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_terms", "Compares terms in C; see miniredis/modules/search/index/term_dictionary.py.",
    -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__terms(void)
{
    return PyModule_Create(&module);
}

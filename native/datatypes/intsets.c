/* Reads and edits small sets of integers.  miniredis/datatypes/intsets.py has the same functions in Python.
 *
 *     +------+-----------+-----------+---------+-----+---------+
 *     | form | width (4) | count (4) | integer | ... | integer |      all little-endian
 *     +------+-----------+-----------+---------+-----+---------+
 *            `--------------- an intset of Redis --------------'
 *
 * Invariants:
 *  - An intset is a `bytes` object and never changes; an edit returns a new one.
 *  - The integers ascend, and each takes `width` bytes: 2, 4 or 8.  The width never shrinks.
 *
 * Members are texts.  Only `intset_adopt` takes bytes from outside, and it verifies the order; all functions check the
 * size.  Errors: NULL or -1 with a Python exception set.
 */

#include "packs.h"

#define INTSET_FORM 11
#define INTSET_HEADER 8
#define INTSET_BULK_STRING (INTEGER_TEXT + 7)

typedef struct {
    Place first;
    Py_ssize_t width, count;
} Intset;

static inline uint32_t
intset_word(Place at)
{
    return at[0] | at[1] << 8 | at[2] << 16 | (uint32_t)at[3] << 24;
}

/* Whether these bytes, without a form, have a valid header. */
static inline int
intset_parse(Intset *set, const char *start, Py_ssize_t size)
{
    if (size < INTSET_HEADER)
        return 0;
    *set = (Intset){(Place)start + INTSET_HEADER, intset_word((Place)start), intset_word((Place)start + 4)};
    return (set->width == 2 || set->width == 4 || set->width == 8)
        && (uint64_t)set->width * (uint32_t)set->count == (uint64_t)size - INTSET_HEADER;
}

/* Open the first of `expected` arguments. */
static inline int
intset_open(Intset *set, PyObject *const *args, Py_ssize_t nargs, Py_ssize_t expected)
{
    if (nargs == expected && PyBytes_Check(args[0]) && intset_parse(set, PyBytes_AS_STRING(args[0]) + 1, Py_SIZE(args[0]) - 1))
        return 0;
    PyErr_Format(PyExc_TypeError, "expected %zd arguments, the first of them an intset", expected);
    return -1;
}

static inline long long
intset_at(const Intset *set, Py_ssize_t index)
{
    const Place at = set->first + index * set->width;
    assert(0 <= index && index < set->count);
    if (set->width == 2)
        return (int16_t)(at[0] | at[1] << 8);
    return set->width == 4 ? (int32_t)intset_word(at) : (long long)(intset_word(at) | (uint64_t)intset_word(at + 4) << 32);
}

static inline int
intset_width_for(long long number)
{
    return number == (int16_t)number ? 2 : number == (int32_t)number ? 4 : 8;
}

/* Where a member is or belongs. */
typedef struct {
    int is_integer, is_found;
    long long number;
    Py_ssize_t index;
} Spot;

static inline int
intset_find(const Intset *set, PyObject *member, Spot *spot)
{
    Py_ssize_t high = set->count;
    if (pack_expect_element(member) < 0)
        return -1;
    *spot = (Spot){0};
    spot->is_integer = is_number(PyBytes_AS_STRING(member), PyBytes_GET_SIZE(member), &spot->number);
    while (spot->is_integer && spot->index < high) {
        const Py_ssize_t middle = (spot->index + high) / 2;
        if (intset_at(set, middle) < spot->number)
            spot->index = middle + 1;
        else
            high = middle;
    }
    spot->is_found = spot->is_integer && spot->index < set->count && intset_at(set, spot->index) == spot->number;
    return 0;
}

/* An intset whose integers the caller writes to `*first`. */
static PyObject *
intset_new(Py_ssize_t width, Py_ssize_t count, unsigned char **first)
{
    PyObject *made = PyBytes_FromStringAndSize(NULL, 1 + INTSET_HEADER + width * count);
    if (made != NULL) {
        unsigned char *start = (unsigned char *)PyBytes_AS_STRING(made);
        start[0] = INTSET_FORM;
        *first = put_number(put_number(start + 1, width, 4), count, 4);
    }
    return made;
}

/* Copy the integers from one index to before another, with this width. */
static inline unsigned char *
intset_copy(unsigned char *to, Py_ssize_t width, const Intset *set, Py_ssize_t from, Py_ssize_t end)
{
    if (width == set->width)
        return (unsigned char *)memcpy(to, set->first + from * width, (end - from) * width) + (end - from) * width;
    for (; from < end; from++)
        to = put_number(to, (unsigned long long)intset_at(set, from), (int)width);
    return to;
}

/* intset_has(intset, member) -> bool */
static PyObject *
intset_has(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Intset set;
    Spot spot;
    return intset_open(&set, args, nargs, 2) < 0 || intset_find(&set, args[1], &spot) < 0 ? NULL : PyBool_FromLong(spot.is_found);
}

/* intset_add(intset, member) -> bytes | None */
static PyObject *
intset_add(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Intset set;
    Spot spot;
    PyObject *made;
    unsigned char *to;
    Py_ssize_t width;
    if (intset_open(&set, args, nargs, 2) < 0 || intset_find(&set, args[1], &spot) < 0)
        return NULL;
    if (spot.is_found || !spot.is_integer)
        return Py_NewRef(spot.is_found ? args[0] : Py_None);
    width = Py_MAX(set.width, intset_width_for(spot.number));
    if ((made = intset_new(width, set.count + 1, &to)) != NULL) {
        to = put_number(intset_copy(to, width, &set, 0, spot.index), (unsigned long long)spot.number, (int)width);
        intset_copy(to, width, &set, spot.index, set.count);
    }
    return made;
}

/* intset_remove(intset, member) -> bytes */
static PyObject *
intset_remove(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Intset set;
    Spot spot;
    PyObject *made;
    unsigned char *to;
    if (intset_open(&set, args, nargs, 2) < 0 || intset_find(&set, args[1], &spot) < 0)
        return NULL;
    if (!spot.is_found)
        return Py_NewRef(args[0]);
    if ((made = intset_new(set.width, set.count - 1, &to)) != NULL)
        intset_copy(intset_copy(to, set.width, &set, 0, spot.index), set.width, &set, spot.index + 1, set.count);
    return made;
}

static inline PyObject *
intset_text(long long number)
{
    char digits[INTEGER_TEXT];
    return PyBytes_FromStringAndSize(digits, put_signed(digits, number) - digits);
}

/* intset_get(intset, index) -> bytes */
static PyObject *
intset_get(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Intset set;
    Py_ssize_t index;
    if (intset_open(&set, args, nargs, 2) < 0 || ((index = PyLong_AsSsize_t(args[1])) == -1 && PyErr_Occurred()))
        return NULL;
    if (index < 0 || index >= set.count)
        return PyErr_Format(PyExc_IndexError, "the intset has no such member");
    return intset_text(intset_at(&set, index));
}

/* intset_reply(intset) -> bytes */
static PyObject *
intset_reply(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Intset set;
    PyObject *reply;
    Py_ssize_t index;
    char *to;
    if (intset_open(&set, args, nargs, 1) < 0 || (reply = PyBytes_FromStringAndSize(NULL, set.count * INTSET_BULK_STRING)) == NULL)
        return NULL;
    to = PyBytes_AS_STRING(reply);
    for (index = 0; index < set.count; index++) {
        const long long number = intset_at(&set, index);
        const unsigned long long magnitude = number < 0 ? 0ULL - (unsigned long long)number : (unsigned long long)number;
        to = put_signed(put_header(to, '$', count_digits(magnitude) + (number < 0)), number);
        *to++ = '\r';
        *to++ = '\n';
    }
    _PyBytes_Resize(&reply, to - PyBytes_AS_STRING(reply));
    return reply;
}

/* intset_compare(intset, other, wanted) -> list[bytes] */
static PyObject *
intset_compare(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Intset set, other;
    PyObject *found;
    Py_ssize_t index, passed = 0;
    if (intset_open(&set, args, nargs, 3) < 0 || intset_open(&other, args + 1, nargs, 3) < 0)
        return NULL;
    found = PyList_New(0);
    for (index = 0; found != NULL && index < set.count; index++) {
        const long long number = intset_at(&set, index);
        while (passed < other.count && intset_at(&other, passed) < number)
            passed++;
        if ((passed < other.count && intset_at(&other, passed) == number) == (args[2] == Py_True)) {
            PyObject *text = intset_text(number);
            if (text == NULL || PyList_Append(found, text) < 0)
                Py_CLEAR(found);
            Py_XDECREF(text);
        }
    }
    return found;
}

/* intset_adopt(stored) -> bytes | None */
static PyObject *
intset_adopt(PyObject *module, PyObject *stored)
{
    Intset set;
    PyObject *made;
    unsigned char *to;
    Py_ssize_t index;
    if (!PyBytes_Check(stored))
        return PyErr_Format(PyExc_TypeError, "an intset must be bytes");
    if (!intset_parse(&set, PyBytes_AS_STRING(stored), PyBytes_GET_SIZE(stored)) || set.count == 0)
        Py_RETURN_NONE;
    for (index = 1; index < set.count; index++)
        if (intset_at(&set, index - 1) >= intset_at(&set, index))
            Py_RETURN_NONE;
    if ((made = intset_new(set.width, set.count, &to)) != NULL)
        intset_copy(to, set.width, &set, 0, set.count);
    return made;
}

static PyMethodDef methods[] = {
    PACK_METHOD(intset_add),
    {"intset_adopt", intset_adopt, METH_O, NULL},
    PACK_METHOD(intset_compare),
    PACK_METHOD(intset_get),
    PACK_METHOD(intset_has),
    PACK_METHOD(intset_remove),
    PACK_METHOD(intset_reply),
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_intsets", "Small sets of integers in C; see miniredis/datatypes/intsets.py.", -1, methods,
    NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__intsets(void)
{
    return PyModule_Create(&module);
}

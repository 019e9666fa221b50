/* Finds and edits the entries of small hashes and sets by name.  miniredis/datatypes/item_packs.py has the same
 * functions in Python.
 *
 * The elements of a pack (packs.h) are in entries, whose width depends on the form:
 *
 *     set                  | name |
 *     hash                 | name | value |
 *     hash with expiries   | name | value | Unix milliseconds, or -1 |
 *
 * Invariants: those of a pack; all entries are whole; no two have the same name.
 * Only `items_adopt` takes bytes from outside, and it verifies these.
 */

#include "packs.h"

#include "../common/murmur.h"

#define ITEMS_HASH_FORM 16
#define ITEMS_CONVERTED 64
#define ITEMS_EXPIRING_FORMS 128
#define ITEMS_USUAL_SLOTS 1024

static PyObject *items_no_expiry; /* b"-1" */

static inline int
items_width(int form)
{
    return form >= ITEMS_EXPIRING_FORMS ? 3 : form % ITEMS_CONVERTED == ITEMS_HASH_FORM ? 2 : 1;
}

/* A name as it stands in a pack: `head`, `text`, and the length, which makes `size` bytes in all. */
typedef struct {
    unsigned char head[MAX_ELEMENT_HEAD];
    Place text;
    size_t head_size, text_size, size;
} Name;

static inline int
name_encode(Name *name, PyObject *object)
{
    unsigned char back[8];
    long long number;
    size_t length;
    if (pack_expect_element(object) < 0)
        return -1;
    name->text = (Place)PyBytes_AS_STRING(object);
    name->text_size = length = (size_t)PyBytes_GET_SIZE(object);
    if (is_number((const char *)name->text, (Py_ssize_t)length, &number)) {
        name->size = put_element_number(name->head, number) - name->head;
        name->head_size = name->size - 1;
        name->text_size = 0;
        return 0;
    }
    name->head_size = length < 64 ? 1 : length < 4096 ? 2 : 5;
    name->head[0] = (unsigned char)(length < 64 ? 0x80 | length : length < 4096 ? 0xE0 | length >> 8 : 0xF0);
    put_number(name->head + 1, length, 4);
    name->size = name->head_size + length + (put_back_length(back, name->head_size + length) - back);
    return 0;
}

/* Whether the element at `at`, which must be whole, is this name.  Equal heads imply equal sizes. */
static inline int
name_is_at(const Name *name, Place at)
{
    const size_t last = name->text_size - 1;
    size_t index;
    for (index = 0; index < name->head_size; index++)
        if (at[index] != name->head[index])
            return 0;
    /* Similar names, such as those with a counter, mostly differ in their last byte. */
    return name->text_size == 0 || (at[index + last] == name->text[last] && memcmp(at + index, name->text, last) == 0);
}

/* The place `count` elements after `at`, which may be NULL. */
static inline Place
items_skip(const Pack *pack, Place at, int count)
{
    while (at != NULL && count-- > 0)
        at = pack_next(pack, at);
    return at;
}

/* Open (pack, name, ...) and find that entry: its start, or the end of the pack. */
static inline Place
items_find(Pack *pack, PyObject *const *args, Py_ssize_t nargs, Py_ssize_t expected)
{
    Name name;
    Place at, after;
    int width;
    if (pack_open(pack, args, nargs, expected) < 0 || name_encode(&name, args[1]) < 0)
        return NULL;
    width = items_width(pack->form);
    for (at = pack->first; at != NULL && at < pack->end; at = items_skip(pack, after, width - 1)) {
        if ((after = pack_next(pack, at)) == NULL)
            return NULL;
        if ((size_t)(after - at) == name.size && name_is_at(&name, at))
            break;
    }
    return at;
}

/* A copy of the pack with `added` elements in place of `count` at `from`, which may be NULL. */
static inline PyObject *
items_edit(const Pack *pack, Place from, int count, PyObject *const *elements, int added)
{
    const Span span = {from, items_skip(pack, from, count), count};
    if (span.to == NULL)
        return NULL;
    return count > pack->count ? pack_damaged() : pack_edit(pack, &span, elements, added);
}

/* items_has(pack, name) -> bool */
static PyObject *
items_has(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    const Place at = items_find(&pack, args, nargs, 2);
    return at == NULL ? NULL : PyBool_FromLong(at < pack.end);
}

/* items_get(pack, name) -> bytes | None */
static PyObject *
items_get(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Elements elements;
    const Place at = items_find(&pack, args, nargs, 2);
    if (at != NULL && at == pack.end)
        Py_RETURN_NONE;
    if ((elements.at = items_skip(&pack, at, 1)) == NULL)
        return NULL;
    elements.last = pack.end;
    return pack_next_text(&elements);
}

/* items_put(pack, name, value) -> bytes */
static PyObject *
items_put(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    const Place at = items_find(&pack, args, nargs, 3);
    if (at == NULL)
        return NULL;
    if (at == pack.end) {
        PyObject *const entry[] = {args[1], args[2], items_no_expiry};
        return items_edit(&pack, at, 0, entry, items_width(pack.form));
    }
    return items_width(pack.form) == 1 ? Py_NewRef(args[0]) : items_edit(&pack, pack_next(&pack, at), 1, args + 2, 1);
}

/* items_delete(pack, name) -> bytes */
static PyObject *
items_delete(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    const Place at = items_find(&pack, args, nargs, 2);
    if (at == NULL)
        return NULL;
    return at == pack.end ? Py_NewRef(args[0]) : items_edit(&pack, at, items_width(pack.form), NULL, 0);
}

/* -- expiries; only for forms that have them */

/* Read the expiry of the entry at `at`, and return the next entry. */
static inline Place
items_read_expiry(const Pack *pack, Place at, long long *at_ms)
{
    Elements elements;
    if ((elements.at = items_skip(pack, at, 2)) == NULL)
        return NULL;
    elements.last = pack->end;
    if (!decode_element(&elements) || !elements.was_number)
        return pack_damaged();
    *at_ms = elements.number;
    return elements.at;
}

/* items_expiry(pack, name) -> int */
static PyObject *
items_expiry(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    long long at_ms = -1;
    const Place at = items_find(&pack, args, nargs, 2);
    if (at == NULL || (at < pack.end && items_read_expiry(&pack, at, &at_ms) == NULL))
        return NULL;
    return PyLong_FromLongLong(at_ms);
}

/* items_set_expiry(pack, name, at_ms) -> bytes */
static PyObject *
items_set_expiry(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    char digits[INTEGER_TEXT];
    Pack pack;
    PyObject *text, *made;
    long long at_ms, before;
    const Place at = items_find(&pack, args, nargs, 3);
    if (at == NULL || ((at_ms = PyLong_AsLongLong(args[2])) == -1 && PyErr_Occurred()))
        return NULL;
    before = at_ms;
    if (at < pack.end && items_read_expiry(&pack, at, &before) == NULL)
        return NULL;
    if (before == at_ms)
        return Py_NewRef(args[0]);
    if ((text = PyBytes_FromStringAndSize(digits, put_signed(digits, at_ms) - digits)) == NULL)
        return NULL;
    made = items_edit(&pack, items_skip(&pack, at, 2), 1, &text, 1);
    Py_DECREF(text);
    return made;
}

/* items_earliest(pack) -> int */
static PyObject *
items_earliest(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Place at;
    long long earliest = -1, at_ms = -1;
    if (pack_open(&pack, args, nargs, 1) < 0)
        return NULL;
    for (at = pack.first; at < pack.end;) {
        if ((at = items_read_expiry(&pack, at, &at_ms)) == NULL)
            return NULL;
        if (at_ms >= 0 && (earliest < 0 || at_ms < earliest))
            earliest = at_ms;
    }
    return PyLong_FromLongLong(earliest);
}

/* items_widen(pack, form) -> bytes */
static PyObject *
items_widen(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    unsigned char none[MAX_ELEMENT_HEAD], *to;
    const size_t none_size = put_element_number(none, -1) - none;
    Pack pack;
    Place at, after;
    PyObject *made;
    Py_ssize_t left;
    long form;
    if (pack_open(&pack, args, nargs, 2) < 0 || ((form = PyLong_AsLong(args[1])) == -1 && PyErr_Occurred()))
        return NULL;
    left = pack.count / 2;
    if ((made = pack_new((int)form, pack.end - pack.first + left * none_size, 3 * left)) == NULL)
        return NULL;
    to = (unsigned char *)PyBytes_AS_STRING(made) + PACK_HEADER;
    for (at = pack.first; left > 0 && (after = items_skip(&pack, at, 2)) != NULL; left--, at = after) {
        memcpy(to, at, after - at);
        to += after - at;
        memcpy(to, none, none_size);
        to += none_size;
    }
    if (left == 0 && at == pack.end)
        return made;
    Py_DECREF(made);
    return pack_damaged();
}

/* -- many names at once */

/* A hash table of the names in a pack, with linear probing; at most half of its slots are used. */
typedef struct {
    Place *slots;
    size_t mask;
    Place usual[ITEMS_USUAL_SLOTS];
} Names;

/* The slot of a name, or the empty one where it belongs.  Packs are so short that chosen collisions cost little. */
static inline Place *
names_slot(const Names *names, const Name *name)
{
    const int has_text = name->text_size > 0;
    size_t slot = murmur32(has_text ? name->text : name->head, has_text ? name->text_size : name->head_size, 0) & names->mask;
    while (names->slots[slot] != NULL && !name_is_at(name, names->slots[slot]))
        slot = (slot + 1) & names->mask;
    return &names->slots[slot];
}

static void
names_end(Names *names)
{
    if (names->slots != names->usual)
        PyMem_Free(names->slots);
}

/* Returns the number of different names; call `names_end` unless it is -1. */
static Py_ssize_t
names_begin(Names *names, const Pack *pack)
{
    const int width = items_width(pack->form);
    Py_ssize_t left = pack->count / width, different = 0;
    Elements elements = {.at = pack->first, .last = pack->end};
    size_t size = 4;
    while (size < 2 * (size_t)left)
        size *= 2;
    names->mask = size - 1;
    names->slots = size <= ITEMS_USUAL_SLOTS ? memset(names->usual, 0, size * sizeof(Place)) : PyMem_Calloc(size, sizeof(Place));
    if (names->slots == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    for (; left > 0; left--) {
        const Place at = elements.at;
        Name name;
        Place *slot;
        if (!decode_element(&elements) || (elements.at = items_skip(pack, elements.at, width - 1)) == NULL) {
            names_end(names);
            pack_damaged();
            return -1;
        }
        name.text = (Place)elements.text;
        name.text_size = (size_t)elements.size;
        name.head_size = name.text - at;
        assert(name.head_size <= sizeof name.head);
        memcpy(name.head, at, name.head_size);
        slot = names_slot(names, &name);
        different += *slot == NULL;
        *slot = at;
    }
    return different;
}

/* items_choose(pack, names, wanted) -> list[bytes] */
static PyObject *
items_choose(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Names names;
    PyObject *found;
    Py_ssize_t index;
    if (pack_open(&pack, args, nargs, 3) < 0)
        return NULL;
    if (!PyList_Check(args[1]))
        return PyErr_Format(PyExc_TypeError, "the names must be a list");
    if (names_begin(&names, &pack) < 0)
        return NULL;
    found = PyList_New(0);
    for (index = 0; found != NULL && index < PyList_GET_SIZE(args[1]); index++) {
        PyObject *object = PyList_GET_ITEM(args[1], index);
        Name name;
        if (name_encode(&name, object) < 0
            || ((*names_slot(&names, &name) != NULL) == (args[2] == Py_True) && PyList_Append(found, object) < 0))
            Py_CLEAR(found);
    }
    names_end(&names);
    return found;
}

/* Whether an element of a valid pack has a text of more than `longest` bytes. */
static int
items_exceed(const Pack *pack, long long longest)
{
    Elements elements = {.at = pack->first, .last = pack->end};
    if (longest >= INTEGER_TEXT && pack->end - pack->first <= longest)
        return 0;
    while (longest < INTEGER_TEXT ? next_element(&elements) : decode_element(&elements))
        if (elements.size > longest)
            return 1;
    return 0;
}

/* items_adopt(form, listpack or list of strings, most, longest) -> bytes | None */
static PyObject *
items_adopt(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Pack pack;
    Names names;
    PyObject *made;
    Py_ssize_t count;
    long long form, most, longest;
    if (nargs != 4 || !(PyBytes_Check(args[1]) || PyList_Check(args[1])))
        return PyErr_Format(PyExc_TypeError, "expected a form, a listpack or list, and two limits");
    if (((form = PyLong_AsLongLong(args[0])) == -1 && PyErr_Occurred())
        || ((most = PyLong_AsLongLong(args[2])) == -1 && PyErr_Occurred())
        || ((longest = PyLong_AsLongLong(args[3])) == -1 && PyErr_Occurred()))
        return NULL;
    if (PyBytes_Check(args[1]))
        made = pack_of_listpack((int)form, args[1]);
    else {
        const Place nothing = (Place)"";
        const Pack empty = {nothing, nothing, 0, (int)form};
        const Span span = {nothing, nothing, 0};
        made = pack_edit(&empty, &span, PySequence_Fast_ITEMS(args[1]), PyList_GET_SIZE(args[1]));
    }
    if (made == NULL || made == Py_None)
        return made;
    if (pack_open(&pack, &made, 1, 1) < 0 || (count = names_begin(&names, &pack)) < 0) {
        Py_DECREF(made);
        return NULL;
    }
    names_end(&names);
    if (count == 0 || count * items_width(pack.form) != pack.count) {
        Py_DECREF(made);
        Py_RETURN_NONE;
    }
    if (count > most || items_exceed(&pack, longest))
        PyBytes_AS_STRING(made)[0] |= ITEMS_CONVERTED;
    return made;
}

static PyMethodDef methods[] = {
    PACK_METHOD(items_adopt),
    PACK_METHOD(items_choose),
    PACK_METHOD(items_delete),
    PACK_METHOD(items_earliest),
    PACK_METHOD(items_expiry),
    PACK_METHOD(items_get),
    PACK_METHOD(items_has),
    PACK_METHOD(items_put),
    PACK_METHOD(items_set_expiry),
    PACK_METHOD(items_widen),
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_item_packs", "Small hashes and sets in C; see miniredis/datatypes/item_packs.py.", -1, methods,
    NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__item_packs(void)
{
    items_no_expiry = PyBytes_FromString("-1");
    return items_no_expiry == NULL ? NULL : PyModule_Create(&module);
}

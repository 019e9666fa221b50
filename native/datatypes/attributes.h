/* Reads attributes of the values in a table directly from memory.
 *
 * Classes compiled by mypyc store their attributes in a C struct, whose layout mypyc chooses.  A getter would change
 * the reference count of the object it returns, and a forked child would then copy memory that it only reads.  The
 * offsets are therefore determined once: each attribute of an example is set to another value, and the changed bytes
 * are searched (miniredis/datatypes/layouts.py has the examples).  Attributes of classes that are not compiled are read
 * by name.
 */

#ifndef MINIREDIS_ATTRIBUTES_H
#define MINIREDIS_ATTRIBUTES_H

#include <string.h>
#include "../common/private_names.h"

typedef enum { BY_NAME, OBJECT, INT64, TAGGED_INT, BOOL } Form;

typedef struct {
    const char *class_name;
    const char *name;
    PyObject *name_object;
    Py_ssize_t place;
    Form form;
} Attribute;

enum {
    HASH_NAMES, HASH_BLOB, HASH_COUNT, HASH_TABLE, HASH_CONVERTED, HASH_HAD_EXPIRY, HASH_EXPIRY,
    SET_INTEGERS, SET_BLOB, SET_COUNT, SET_TABLE,
    ZSET_IS_SKIPLIST, ZSET_PACKED, ZSET_INDEX,
    PACKED_NAMES, PACKED_SCORES,
    INDEX_BLOCKS, INDEX_SIZE,
    SCORES_MEMBERS, SCORES_SCORES,
    TABLE_DIRECTORY, TABLE_SIZE,
    LIST_BLOCKS, LIST_SIZE, LIST_IS_LISTPACK,
    BLOCK_DATA, BLOCK_COUNT, BLOCK_SIZE, BLOCK_LARGE, BLOCK_COMPRESSED, BLOCK_RAW_LENGTH, BLOCK_FRONT, BLOCK_BACK,
    STREAM_BLOCKS, STREAM_LENGTH, STREAM_FIRST_ID, STREAM_LAST_ID, STREAM_MAX_DELETED_ID, STREAM_ENTRIES_ADDED,
    STREAM_GROUPS, STREAM_PRODUCERS,
    NODE_MASTER_ID, NODE_FIELDS, NODE_DATA, NODE_COUNT, NODE_DELETED,
    ATTRIBUTES
};

static Attribute attributes[ATTRIBUTES] = {
    [HASH_NAMES] = {"HashValue", "_names"},
    [HASH_BLOB] = {"HashValue", "_blob"},
    [HASH_COUNT] = {"HashValue", "_count"},
    [HASH_TABLE] = {"HashValue", "_table"},
    [HASH_CONVERTED] = {"HashValue", "_converted"},
    [HASH_HAD_EXPIRY] = {"HashValue", "_had_expiry"},
    [HASH_EXPIRY] = {"HashValue", "_expiry"},
    [SET_INTEGERS] = {"SetValue", "_integers"},
    [SET_BLOB] = {"SetValue", "_blob"},
    [SET_COUNT] = {"SetValue", "_count"},
    [SET_TABLE] = {"SetValue", "_table"},
    [ZSET_IS_SKIPLIST] = {"SortedSet", "_is_skiplist"},
    [ZSET_PACKED] = {"SortedSet", "_packed"},
    [ZSET_INDEX] = {"SortedSet", "_index"},
    [PACKED_NAMES] = {"PackedScores", "names"},
    [PACKED_SCORES] = {"PackedScores", "scores"},
    [INDEX_BLOCKS] = {"ScoreIndex", "_blocks"},
    [INDEX_SIZE] = {"ScoreIndex", "_size"},
    [SCORES_MEMBERS] = {"ScoreBlock", "members"},
    [SCORES_SCORES] = {"ScoreBlock", "scores"},
    [TABLE_DIRECTORY] = {"Table", "_directory"},
    [TABLE_SIZE] = {"Table", "_size"},
    [LIST_BLOCKS] = {"ListValue", "_blocks"},
    [LIST_SIZE] = {"ListValue", "_size"},
    [LIST_IS_LISTPACK] = {"ListValue", "_is_listpack"},
    [BLOCK_DATA] = {"Block", "data"},
    [BLOCK_COUNT] = {"Block", "count"},
    [BLOCK_SIZE] = {"Block", "size"},
    [BLOCK_LARGE] = {"Block", "large"},
    [BLOCK_COMPRESSED] = {"Block", "compressed"},
    [BLOCK_RAW_LENGTH] = {"Block", "raw_length"},
    [BLOCK_FRONT] = {"Block", "front"},
    [BLOCK_BACK] = {"Block", "back"},
    [STREAM_BLOCKS] = {"StreamValue", "_blocks"},
    [STREAM_LENGTH] = {"StreamValue", "_length"},
    [STREAM_FIRST_ID] = {"StreamValue", "first_id"},
    [STREAM_LAST_ID] = {"StreamValue", "last_id"},
    [STREAM_MAX_DELETED_ID] = {"StreamValue", "max_deleted_id"},
    [STREAM_ENTRIES_ADDED] = {"StreamValue", "entries_added"},
    [STREAM_GROUPS] = {"StreamValue", "groups"},
    [STREAM_PRODUCERS] = {"StreamValue", "producers"},
    [NODE_MASTER_ID] = {"StreamBlock", "master_id"},
    [NODE_FIELDS] = {"StreamBlock", "fields"},
    [NODE_DATA] = {"StreamBlock", "data"},
    [NODE_COUNT] = {"StreamBlock", "count"},
    [NODE_DELETED] = {"StreamBlock", "deleted"},
};

/* Classes with known attributes, first those that a key can hold; NULL before they are learned. */
enum { HASH, SET, ZSET, LIST, STREAM, KINDS, PACKED = KINDS, LIST_BLOCK, CLASSES };
static const char *const class_names[CLASSES] = {"HashValue", "SetValue",     "SortedSet", "ListValue",
                                                 "StreamValue", "PackedScores", "Block"};
static PyTypeObject *classes[CLASSES];

/* The kind of a value, or -1.  Subclasses have no kind, because they may have more attributes. */
static inline int
kind_of(PyObject *value)
{
    int kind;
    for (kind = 0; kind < KINDS; kind++)
        if (Py_IS_TYPE(value, classes[kind]))
            return kind;
    return -1;
}

/* A borrowed reference from `holder`; NULL with an exception, or without one if the attribute was never set. */
static PyObject *
object_at(PyObject *holder, int which)
{
    const Attribute *attribute = &attributes[which];
    PyObject *found;
    if (attribute->form == OBJECT)
        return *(PyObject **)((char *)holder + attribute->place);
    found = PyObject_GetAttr(holder, attribute->name_object);
    Py_XDECREF(found);
    return found;
}

/* Read a number that is not negative; -1 with an exception if it has more than 63 bits. */
static long long
number_at(PyObject *holder, int which)
{
    const Attribute *attribute = &attributes[which];
    const char *place = (char *)holder + attribute->place;
    size_t tagged;
    PyObject *found;
    if (attribute->form == INT64)
        return *(int64_t *)place;
    if (attribute->form == BOOL)
        return *place;
    if (attribute->form == TAGGED_INT) {
        tagged = *(size_t *)place;
        return tagged & 1 ? PyLong_AsLongLong((PyObject *)(tagged - 1)) : (Py_ssize_t)tagged >> 1;
    }
    found = object_at(holder, which);
    return found == NULL ? -1 : PyLong_AsLongLong(found);
}

/* Write the ID of a stream entry as 16 bytes, big-endian; -1 with an exception. */
static int
id_at(PyObject *holder, int which, unsigned char *id)
{
    const Attribute *attribute = &attributes[which];
    PyObject *found;
    if (attribute->form == TAGGED_INT) {
        size_t tagged = *(size_t *)((char *)holder + attribute->place);
        int at;
        if (!(tagged & 1)) {
            memset(id, 0, 8);
            for (at = 15, tagged >>= 1; at >= 8; at--, tagged >>= 8)
                id[at] = (unsigned char)tagged;
            return 0;
        }
        found = (PyObject *)(tagged - 1);
    }
    else
        found = object_at(holder, which);
    if (found == NULL)
        return -1;
    return UNSIGNED_TO_BIG_ENDIAN(found, id, 16);
}

static int
set_at(PyObject *holder, int which, PyObject *value)
{
    const Attribute *attribute = &attributes[which];
    if (value == NULL)
        return -1;
    if (attribute->form == OBJECT) {
        Py_XSETREF(*(PyObject **)((char *)holder + attribute->place), Py_NewRef(value));
        return 0;
    }
    return PyObject_SetAttr(holder, attribute->name_object, value);
}

static int
set_number_at(PyObject *holder, int which, Py_ssize_t number)
{
    const Attribute *attribute = &attributes[which];
    PyObject *value;
    int failed;
    if (attribute->form == INT64) {
        *(int64_t *)((char *)holder + attribute->place) = number;
        return 0;
    }
    value = PyLong_FromSsize_t(number);
    failed = value == NULL ? -1 : PyObject_SetAttr(holder, attribute->name_object, value);
    Py_XDECREF(value);
    return failed;
}

static int
set_bytes_at(PyObject *holder, int which, const char *text, Py_ssize_t size)
{
    PyObject *value = PyBytes_FromStringAndSize(text, size);
    const int failed = set_at(holder, which, value);
    Py_XDECREF(value);
    return failed;
}

/* Determine the offset and the form of one attribute by setting it to another value. */
static int
learn_attribute(Attribute *attribute, PyObject *example, PyObject *value)
{
    const Py_ssize_t size = Py_TYPE(example)->tp_basicsize;
    const char *now = (char *)example;
    char *before = PyMem_Malloc(size);
    Py_ssize_t at = sizeof(PyObject), word_at;
    size_t word;
    int changed;
    if (before == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    memcpy(before, example, size);
    changed = PyObject_SetAttr(example, attribute->name_object, value);
    while (at < size && before[at] == now[at])
        at++;
    PyMem_Free(before);
    if (changed < 0)
        return -1;
    attribute->form = BY_NAME;
    word_at = at - at % sizeof(size_t);
    if (word_at + (Py_ssize_t)sizeof(size_t) > size)
        return 0;
    memcpy(&word, now + word_at, sizeof(word));
    attribute->place = word_at;
    if (word == (size_t)value)
        attribute->form = OBJECT;
    else if (PyBool_Check(value)) {
        attribute->place = at;
        if (now[at] == (value == Py_True))
            attribute->form = BOOL;
    }
    else if (PyLong_Check(value)) {
        const size_t number = PyLong_AsSize_t(value);
        attribute->form = word == number ? INT64 : word == number << 1 ? TAGGED_INT : BY_NAME;
    }
    return PyErr_Occurred() ? -1 : 0;
}

/* The struct of Python's array type, which has no API for reading elements without changing the object.  `learn_arrays`
 * checks that the layout is correct.
 */
typedef struct {
    PyObject_VAR_HEAD
    char *items;
    Py_ssize_t allocated;
    const struct {
        char typecode;
        int itemsize;
    } *form;
} Array;

static int knows_arrays = 0;
static PyTypeObject *array_type;

static int
learn_arrays(PyObject *example)
{
    Py_buffer view;
    if (PyObject_GetBuffer(example, &view, PyBUF_SIMPLE) < 0)
        return -1;
    knows_arrays = Py_TYPE(example)->tp_basicsize >= (Py_ssize_t)sizeof(Array) && view.buf == ((Array *)example)->items
        && view.len == Py_SIZE(example) * ((Array *)example)->form->itemsize;
    PyBuffer_Release(&view);
    Py_XSETREF(array_type, (PyTypeObject *)Py_NewRef(Py_TYPE(example)));
    return 0;
}

/* learn(class name, example, {attribute: another value}) -> None */
static PyObject *
learn(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    int which, kind;
    if (nargs != 3 || !PyUnicode_Check(args[0]) || !PyDict_Check(args[2])) {
        PyErr_SetString(PyExc_TypeError, "learn(class name, example, attributes)");
        return NULL;
    }
    if (PyUnicode_CompareWithASCIIString(args[0], "array") == 0 && learn_arrays(args[1]) < 0)
        return NULL;
    for (which = 0; which < ATTRIBUTES; which++) {
        Attribute *attribute = &attributes[which];
        PyObject *value;
        if (PyUnicode_CompareWithASCIIString(args[0], attribute->class_name) != 0)
            continue;
        if (attribute->name_object == NULL)
            attribute->name_object = PyUnicode_InternFromString(attribute->name);
        if (attribute->name_object == NULL)
            return NULL;
        value = PyDict_GetItemWithError(args[2], attribute->name_object);
        if (value == NULL) {
            if (!PyErr_Occurred())
                PyErr_Format(PyExc_ValueError, "%s.%s is missing", attribute->class_name, attribute->name);
            return NULL;
        }
        if (learn_attribute(attribute, args[1], value) < 0)
            return NULL;
    }
    for (kind = 0; kind < CLASSES; kind++)
        if (PyUnicode_CompareWithASCIIString(args[0], class_names[kind]) == 0)
            Py_XSETREF(classes[kind], (PyTypeObject *)Py_NewRef(Py_TYPE(args[1])));
    Py_RETURN_NONE;
}

#endif

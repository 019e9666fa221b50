/* What defragmentation knows about each kind of Python object: where it lies, what it refers to, and how to copy it.
 *
 * Nothing here runs Python code.  An object of any other kind, such as a value of a user's module, is left alone.
 */

#ifndef MINIREDIS_OBJECTS_H
#define MINIREDIS_OBJECTS_H

#include "../common/parts.h"
#include "regions.h"

#define MOST_COPIED_ITEMS 4096
#define COLLECTOR_BYTES (2 * sizeof(void *)) /* before an object that the garbage collector can track */
#define FREE_LIST_LENGTH 100                 /* Python keeps at most so many freed objects of a type, but more tuples */

/* From TUPLE on, an object refers to others.  An INSTANCE is known by its attributes, a CONTAINER by parts.h. */
typedef enum { UNKNOWN, NUMBER, BYTES, STRING, BUFFER, EMPTY, TUPLE, LIST, DICT, INSTANCE, CONTAINER } Kind;

/* `classes` has the tuple of an instance's attributes, or the capsule of a container, or None for `array`. */
static Kind
kind_of(PyObject *object, PyObject *classes)
{
    PyTypeObject *type = Py_TYPE(object);
    PyObject *known;
    if (type == &PyBytes_Type)
        return BYTES;
    if (type == &PyLong_Type || type == &PyFloat_Type)
        return NUMBER;
    if (type == &PyUnicode_Type)
        return PyUnicode_CHECK_INTERNED(object) ? UNKNOWN : STRING;
    if (type == &PyList_Type || type == &PyTuple_Type || type == &PyDict_Type)
        return type == &PyList_Type ? LIST : type == &PyTuple_Type ? TUPLE : DICT;
    if (type == &PyByteArray_Type)
        return BUFFER;
    if (type == &PyODict_Type)
        return PyDict_GET_SIZE(object) == 0 ? EMPTY : UNKNOWN;
    known = Py_IS_TYPE(type, &PyType_Type) ? PyDict_GetItem(classes, (PyObject *)type) : NULL;
    return known == NULL ? UNKNOWN : known == Py_None ? BUFFER : PyTuple_CheckExact(known) ? INSTANCE : CONTAINER;
}

/* -- where it lies */

/* The size of the object itself, and its second block, if it has one. */
typedef struct {
    size_t size, items_size;
    const void *items;
} Extent;

static PyObject *sizeof_name;

static inline const void *
block_of(PyObject *object)
{
    return (char *)object - (PyType_IS_GC(Py_TYPE(object)) ? COLLECTOR_BYTES : 0);
}

static Extent
extent_of(PyObject *object, Kind kind)
{
    const size_t basic = (size_t)Py_TYPE(object)->tp_basicsize;
    Extent extent = {basic + (PyType_IS_GC(Py_TYPE(object)) ? COLLECTOR_BYTES : 0), 0, NULL};
    size_t more = kind == BYTES ? (size_t)Py_SIZE(object) : 0;
    Py_buffer view;
    if (kind != UNKNOWN && kind != BYTES && kind < INSTANCE) {
        PyObject *size = PyObject_CallMethodNoArgs(object, sizeof_name);
        more = size == NULL ? 0 : PyLong_AsSize_t(size) - basic; /* wraps around for a short string, and so does the sum */
        Py_XDECREF(size);
    }
    if (kind == LIST)
        extent.items = PySequence_Fast_ITEMS(object);
    else if (kind == DICT)
        extent.items = ((PyDictObject *)object)->ma_keys;
    else if (kind == BUFFER && PyObject_GetBuffer(object, &view, PyBUF_SIMPLE) == 0) {
        extent.items = view.buf;
        PyBuffer_Release(&view);
    }
    *(extent.items == NULL ? &extent.size : &extent.items_size) += more;
    PyErr_Clear();
    return extent;
}

/* -- what it refers to */

/* Called for a reference that cannot be replaced. */
typedef void (*VisitFixed)(Visitor *, PyObject *);

static inline int
is_plain_key(PyObject *key)
{
    return PyBytes_CheckExact(key) || PyUnicode_CheckExact(key) || PyLong_CheckExact(key);
}

static size_t
visit_sequence(PyObject *sequence, size_t cursor, Visitor *visitor)
{
    const size_t size = (size_t)Py_SIZE(sequence);
    if (cursor < size)
        visit_reference(visitor, PySequence_Fast_ITEMS(sequence) + cursor);
    return cursor + 1 < size ? cursor + 1 : 0;
}

/* A dict that can be copied is one piece, since its copy has other cursors.  Only that copy has new keys. */
static size_t
visit_dict(PyObject *dict, size_t cursor, Visitor *visitor, VisitFixed visit_fixed)
{
    const int is_whole = PyDict_GET_SIZE(dict) <= MOST_COPIED_ITEMS;
    Py_ssize_t position = (Py_ssize_t)cursor, count;
    PyObject *key, *value, *copy;
    for (count = 0; is_whole || count < PIECE_ITEMS; count++) {
        if (!PyDict_Next(dict, &position, &key, &value))
            return 0;
        if (!is_plain_key(key))
            continue;
        if (is_whole)
            visitor->copy_of(visitor, key);
        else
            visit_fixed(visitor, key);
        if ((copy = visitor->copy_of(visitor, value)) != NULL)
            PyDict_SetItem(dict, key, copy); /* needs no memory, since the key exists */
    }
    return (size_t)position;
}

static void
visit_attributes(PyObject *instance, PyObject *names, Visitor *visitor, VisitFixed visit_fixed)
{
    Py_ssize_t at;
    for (at = 0; at < PyTuple_GET_SIZE(names); at++) {
        PyObject *name = PyTuple_GET_ITEM(names, at), *value = PyObject_GenericGetAttr(instance, name), *copy;
        const int is_stored = value != NULL && Py_REFCNT(value) > 1; /* not made just now of a number in C */
        Py_XDECREF(value);
        if (is_stored && PyObject_GenericSetAttr(instance, name, value) < 0) {
            PyErr_Clear();
            visit_fixed(visitor, value);
        }
        else if (is_stored && (copy = visitor->copy_of(visitor, value)) != NULL)
            PyObject_GenericSetAttr(instance, name, copy);
        PyErr_Clear();
    }
}

/* As a `VisitPiece`, for any object. */
static size_t
visit_piece(PyObject *object, size_t cursor, PyObject *classes, Visitor *visitor, VisitFixed visit_fixed)
{
    const Kind kind = kind_of(object, classes);
    PyObject *known = kind >= INSTANCE ? PyDict_GetItem(classes, (PyObject *)Py_TYPE(object)) : NULL;
    if (kind == LIST || kind == TUPLE)
        return visit_sequence(object, cursor, visitor);
    if (kind == DICT)
        return visit_dict(object, cursor, visitor, visit_fixed);
    if (kind == CONTAINER)
        return ((VisitPiece)PyCapsule_GetPointer(known, PARTS_ATTRIBUTE))(object, cursor, visitor);
    if (kind == INSTANCE)
        visit_attributes(object, known, visitor, visit_fixed);
    return 0;
}

/* -- copying */

/* The next garbage collection reads all items of a new object, so a long one is not copied even if that were quick. */
static int
can_copy(PyObject *object, Kind kind, Extent extent)
{
    PyTypeObject *type = Py_TYPE(object);
    if (kind == INSTANCE)
        return type->tp_dictoffset == 0 && type->tp_weaklistoffset == 0 && type->tp_itemsize == 0
            && !PyType_HasFeature(type, Py_TPFLAGS_MANAGED_DICT);
    if (kind >= TUPLE)
        return !PyType_IS_GC(type) || PyObject_Length(object) <= MOST_COPIED_ITEMS;
    return kind != UNKNOWN && extent.size + extent.items_size <= MOST_MOVED;
}

/* A list that keeps what Python has in its free lists, since copies would get those places without an allocation. */
static PyObject *
take_free_lists(void)
{
    PyObject *taken = PyList_New(0);
    int at;
    for (at = 0; taken != NULL && at < FREE_LIST_LENGTH; at++) {
        PyObject *some = Py_BuildValue("[{O:d}i]", sizeof_name, 0.5, 1000000);
        if (some == NULL || PyList_Append(taken, some) < 0)
            Py_CLEAR(taken);
        Py_XDECREF(some);
    }
    return taken;
}

static PyObject *
copy_tuple(PyObject *tuple, PyObject *taken)
{
    PyObject *copy;
    Py_ssize_t at;
    while ((copy = PyTuple_New(Py_SIZE(tuple))) != NULL && is_in_source(directed, block_of(copy)) && !is_exhausted(directed)) {
        directed->effort += BLOCK_EFFORT;
        if (PyList_Append(taken, copy) < 0)
            break;
        Py_DECREF(copy);
    }
    for (at = 0; copy != NULL && at < Py_SIZE(tuple); at++)
        PyTuple_SET_ITEM(copy, at, Py_NewRef(PyTuple_GET_ITEM(tuple, at)));
    return copy;
}

static PyObject *
copy_dict(PyObject *dict, Visitor *visitor)
{
    PyObject *copy = PyDict_New(), *key, *value;
    Py_ssize_t position = 0;
    while (copy != NULL && PyDict_Next(dict, &position, &key, &value)) {
        PyObject *new_key = visitor->copy_of(visitor, key);
        if (!is_plain_key(key) || PyDict_SetItem(copy, new_key == NULL ? key : new_key, value) < 0)
            Py_CLEAR(copy);
    }
    return copy;
}

/* A shallow copy, or NULL.  That of an instance or a container takes over its references: see `free_original`. */
static PyObject *
copy_object(PyObject *object, Kind kind, Visitor *visitor, PyObject *taken)
{
    PyTypeObject *type = Py_TYPE(object);
    PyObject *copy, *all;
    switch (kind) {
    case NUMBER:
        if ((copy = PyNumber_Negative(object)) != NULL)
            Py_SETREF(copy, PyNumber_Negative(copy));
        return copy;
    case BYTES:
        return PyBytes_FromStringAndSize(PyBytes_AS_STRING(object), Py_SIZE(object));
    case STRING:
        return PyUnicode_FromKindAndData(PyUnicode_KIND(object), PyUnicode_DATA(object), PyUnicode_GET_LENGTH(object));
    case BUFFER:
    case LIST:
        copy = (all = PySlice_New(NULL, NULL, NULL)) == NULL ? NULL : PyObject_GetItem(object, all);
        Py_XDECREF(all);
        return copy;
    case EMPTY:
        return PyODict_New();
    case TUPLE:
        return copy_tuple(object, taken);
    case DICT:
        return copy_dict(object, visitor);
    default:
        if ((copy = PyType_GenericAlloc(type, 0)) != NULL)
            memcpy(copy + 1, object + 1, (size_t)type->tp_basicsize - sizeof(PyObject));
        return copy;
    }
}

/* Drop a reference to an object that its copy has replaced. */
static void
free_original(PyObject *object, Kind kind)
{
    PyTypeObject *type = Py_TYPE(object);
    Py_ssize_t at;
    if (kind < INSTANCE && kind != TUPLE) {
        Py_DECREF(object);
        return;
    }
    assert(Py_REFCNT(object) == 1);
    if (PyType_IS_GC(type))
        PyObject_GC_UnTrack(object);
    for (at = 0; kind == TUPLE && at < Py_SIZE(object); at++) /* Python would give its place to the next tuple */
        Py_DECREF(PyTuple_GET_ITEM(object, at));
    type->tp_free(object);
    if (PyType_HasFeature(type, Py_TPFLAGS_HEAPTYPE))
        Py_DECREF(type);
}

#endif

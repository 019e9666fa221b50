/* Reads and writes the attributes of objects, compiled or interpreted.  Each function returns 0 with an exception. */

#ifndef MINIREDIS_FIELDS_H
#define MINIREDIS_FIELDS_H

#include <stdint.h>

/* An attribute of the objects of one class.  `descriptor` is NULL unless it is a slot or belongs to a compiled class. */
typedef struct {
    PyTypeObject *type;
    PyObject *descriptor;
} Known;

/* An attribute by its name.  It owns the string, and what it knows of the last two classes. */
typedef struct {
    const char *text;
    PyObject *string;
    Known known[2];
} Field;

#define FIELD(word) static Field word##_field = {#word, NULL, {{NULL, NULL}, {NULL, NULL}}}

static inline PyObject *
field_name(Field *field)
{
    if (field->string == NULL)
        field->string = PyUnicode_InternFromString(field->text);
    return field->string;
}

static const Known *
learn_field(Field *field, PyTypeObject *type)
{
    Known dropped = field->known[1];
    PyObject *descriptor;
    if (field_name(field) == NULL)
        return NULL;
    descriptor = PyObject_GetAttr((PyObject *)type, field->string);
    if (descriptor == NULL)
        PyErr_Clear();
    else if (!Py_IS_TYPE(descriptor, &PyMemberDescr_Type) && !Py_IS_TYPE(descriptor, &PyGetSetDescr_Type))
        Py_CLEAR(descriptor);
    field->known[1] = field->known[0];
    field->known[0] = (Known){(PyTypeObject *)Py_NewRef((PyObject *)type), descriptor};
    Py_XDECREF(dropped.type);
    Py_XDECREF(dropped.descriptor);
    return &field->known[0];
}

/* To call a known descriptor takes a quarter of the time of looking it up. */
static inline const Known *
known_field(Field *field, PyObject *object)
{
    PyTypeObject *type = Py_TYPE(object);
    return type == field->known[0].type ? &field->known[0] : type == field->known[1].type ? &field->known[1]
                                                                                          : learn_field(field, type);
}

static inline PyObject *
new_field(PyObject *object, Field *field)
{
    const Known *known = known_field(field, object);
    if (known == NULL)
        return NULL;
    if (known->descriptor == NULL)
        return PyObject_GetAttr(object, field->string);
    return Py_TYPE(known->descriptor)->tp_descr_get(known->descriptor, object, (PyObject *)known->type);
}

/* A borrowed reference, which the object keeps alive.  `type` is NULL for any. */
static inline int
get_field(PyObject *object, Field *field, PyTypeObject *type, PyObject **found)
{
    PyObject *value = new_field(object, field);
    int is_valid;
    if (value == NULL)
        return 0;
    is_valid = Py_REFCNT(value) > 1 && (type == NULL || Py_IS_TYPE(value, type));
    if (!is_valid)
        PyErr_Format(PyExc_TypeError, "the attribute %s is not stored or has another type", field->text);
    *found = value;
    Py_DECREF(value);
    return is_valid;
}

static inline int
to_integer(PyObject *value, int64_t *found)
{
    int overflow;
    *found = PyLong_AsLongLongAndOverflow(value, &overflow); /* several times as fast as PyLong_AsLongLong */
    if (overflow)
        PyErr_SetString(PyExc_OverflowError, "an integer does not fit 64 bits");
    return *found != -1 || !PyErr_Occurred();
}

static inline int
to_double(PyObject *value, double *found)
{
    *found = PyFloat_AsDouble(value);
    return *found != -1.0 || !PyErr_Occurred();
}

static inline int
get_integer(PyObject *object, Field *field, int64_t *found)
{
    PyObject *value = new_field(object, field);
    int is_valid = value != NULL && to_integer(value, found);
    Py_XDECREF(value);
    return is_valid;
}

static inline int
get_double(PyObject *object, Field *field, double *found)
{
    PyObject *value = new_field(object, field);
    int is_valid = value != NULL && to_double(value, found);
    Py_XDECREF(value);
    return is_valid;
}

/* Takes the reference to `value`, which is NULL if it could not be made. */
static inline int
set_field(PyObject *object, Field *field, PyObject *value)
{
    const Known *known = value == NULL ? NULL : known_field(field, object);
    int is_set = known != NULL
                 && (known->descriptor == NULL
                         ? PyObject_SetAttr(object, field->string, value)
                         : Py_TYPE(known->descriptor)->tp_descr_set(known->descriptor, object, value)) == 0;
    Py_XDECREF(value);
    return is_set;
}

/* Add to an integer of any size. */
static inline int
add_to_field(PyObject *object, Field *field, int64_t amount)
{
    PyObject *old = new_field(object, field), *addend = old == NULL ? NULL : PyLong_FromLongLong(amount);
    int is_set = addend != NULL && set_field(object, field, PyNumber_Add(old, addend));
    Py_XDECREF(old);
    Py_XDECREF(addend);
    return is_set;
}

/* The items of an array.array, which stay where they are until Python code runs. */
typedef struct {
    void *items;
    Py_ssize_t count, item_size;
} Array;

/* `item_size` is 0 for any. */
static inline int
to_array(PyObject *value, Py_ssize_t item_size, Array *found)
{
    Py_buffer view;
    if (PyObject_GetBuffer(value, &view, PyBUF_WRITABLE) < 0)
        return 0;
    *found = (Array){view.buf, view.len / view.itemsize, view.itemsize};
    PyBuffer_Release(&view);
    if (item_size == 0 || found->item_size == item_size)
        return 1;
    PyErr_SetString(PyExc_TypeError, "an array has items of another size");
    return 0;
}

static inline int
get_array(PyObject *object, Field *field, Py_ssize_t item_size, Array *found)
{
    PyObject *value;
    return get_field(object, field, NULL, &value) && to_array(value, item_size, found);
}

/* Check a condition on the arguments of a function. */
static inline int
demand(int holds, const char *text)
{
    if (!holds)
        PyErr_SetString(PyExc_TypeError, text);
    return holds;
}

#define FAST_FUNCTION(name) {#name, (PyCFunction)(void (*)(void))name, METH_FASTCALL, NULL}

#endif

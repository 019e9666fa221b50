/* The larger functions of shortcuts.h, which are compiled once, with mypyc's runtime. */

#ifndef Py_GIL_DISABLED

#include <string.h>

/* -- integers */

static inline int
is_negative_long(CPyTagged number)
{
    const PyLongObject *object = (PyLongObject *)CPyTagged_LongAsObject(number);
#if CPY_3_12_FEATURES
    return CPY_LONG_IS_NEGATIVE(object);
#else
    return Py_SIZE(object) < 0;
#endif
}

/* A long integer is beyond every short one, so its sign decides; mypyc would create an object for the short one. */
bool
is_less_if_long(CPyTagged left, CPyTagged right)
{
    if (CPyTagged_CheckShort(left) && CPyTagged_CheckLong(right))
        return !is_negative_long(right);
    if (CPyTagged_CheckLong(left) && CPyTagged_CheckShort(right))
        return is_negative_long(left);
    return CPyTagged_IsLt_(left, right);
}

/* -- items */

/* The index that an object stands for, if it is an integer below the size; otherwise -1. */
static inline Py_ssize_t
index_below(PyObject *key, Py_ssize_t size)
{
    int overflow;
    const long index = PyLong_CheckExact(key) ? PyLong_AsLongAndOverflow(key, &overflow) : -1;
    return index >= 0 && index < size ? index : -1;
}

PyObject *
get_item(PyObject *container, PyObject *key)
{
    const Py_ssize_t index = PyByteArray_CheckExact(container) ? index_below(key, Py_SIZE(container)) : -1;
    if (index < 0)
        return PyObject_GetItem(container, key);
    return PyLong_FromLong((unsigned char)PyByteArray_AS_STRING(container)[index]);
}

/* -- calls */

/* Whether `call_definition` can call a function in C with so many arguments. */
static inline int
takes_directly(const PyMethodDef *definition, Py_ssize_t count)
{
    const int flags = definition->ml_flags;
    return flags == METH_FASTCALL || flags == (METH_FASTCALL | METH_KEYWORDS) || (flags == METH_O && count == 1)
        || (flags == METH_NOARGS && count == 0);
}

static inline PyObject *
call_definition(const PyMethodDef *definition, PyObject *self, PyObject *const *args, Py_ssize_t count)
{
    typedef PyObject *(*Positional)(PyObject *, PyObject *const *, Py_ssize_t);
    typedef PyObject *(*WithKeywords)(PyObject *, PyObject *const *, Py_ssize_t, PyObject *);
    void (*const function)(void) = (void (*)(void))definition->ml_meth;
    if (definition->ml_flags == METH_FASTCALL)
        return ((Positional)function)(self, args, count);
    if (definition->ml_flags & METH_KEYWORDS)
        return ((WithKeywords)function)(self, args, count, NULL);
    return definition->ml_meth(self, count == 1 ? args[0] : NULL);
}

/* The number that up to 18 digits spell; -1 for any other text. */
static inline long long
plain_number(PyObject *text)
{
    const char *at = PyBytes_AS_STRING(text), *const end = at + PyBytes_GET_SIZE(text);
    long long number = 0;
    if (at == end || end - at > 18)
        return -1;
    for (; at < end; at++) {
        if (*at < '0' || *at > '9')
            return -1;
        number = number * 10 + (*at - '0');
    }
    return number;
}

/* Calls a function in C without the interpreter's checks, and computes int(bytes) and bytes(bytearray) itself. */
PyObject *
call_object(PyObject *callable, PyObject *const *args, size_t flagged_count, PyObject *names)
{
    const Py_ssize_t count = PyVectorcall_NARGS(flagged_count);
    if (names == NULL && PyCFunction_CheckExact(callable)) {
        const PyCFunctionObject *function = (PyCFunctionObject *)callable;
        if (takes_directly(function->m_ml, count))
            return call_definition(function->m_ml, function->m_self, args, count);
    }
    else if (names == NULL && count == 1) {
        if (callable == (PyObject *)&PyBytes_Type && PyByteArray_CheckExact(args[0]))
            return PyBytes_FromStringAndSize(PyByteArray_AS_STRING(args[0]), PyByteArray_GET_SIZE(args[0]));
        if (callable == (PyObject *)&PyLong_Type && PyBytes_CheckExact(args[0])) {
            const long long number = plain_number(args[0]);
            if (number >= 0)
                return PyLong_FromLongLong(number);
        }
    }
    return PyObject_Vectorcall(callable, args, flagged_count, names);
}

/* A method of a type that cannot change; `definition` is NULL if Python must call it.  The references are owned. */
typedef struct {
    PyObject *name;
    PyTypeObject *type;
    const PyMethodDef *definition;
    int is_bytes_find;
} KnownMethod;

#define KNOWN_METHODS 128

static CPy_NOINLINE void
learn_method(KnownMethod *known, PyTypeObject *type, PyObject *name)
{
    PyObject *found = NULL;
    Py_XDECREF(known->name);
    Py_XDECREF(known->type);
    known->name = Py_NewRef(name);
    known->type = (PyTypeObject *)Py_NewRef((PyObject *)type);
    known->definition = NULL;
    known->is_bytes_find = type == &PyBytes_Type && PyUnicode_CompareWithASCIIString(name, "find") == 0;
    if (type->tp_dictoffset == 0 && type->tp_getattro == PyObject_GenericGetAttr) {
        found = PyObject_GetAttr((PyObject *)type, name);
        if (found == NULL)
            PyErr_Clear();
        else if (Py_IS_TYPE(found, &PyMethodDescr_Type) && PyType_IsSubtype(type, PyDescr_TYPE(found)))
            known->definition = ((PyMethodDescrObject *)found)->d_method;
    }
    Py_XDECREF(found);
}

/* Beyond these sizes, Python's own search is worth the cost of its call. */
#define SEARCHED_BYTES 1024
#define SOUGHT_BYTES 64

/* text.find(sought) or text.find(sought, start) for short texts; -2 if Python must do it. */
static inline Py_ssize_t
find_bytes(PyObject *const *args, Py_ssize_t count)
{
    const char *const text = PyBytes_AS_STRING(args[0]), *at, *sought;
    const Py_ssize_t size = PyBytes_GET_SIZE(args[0]);
    Py_ssize_t length, last;
    long start = 0;
    int overflow;
    if (count < 2 || count > 3 || !PyBytes_CheckExact(args[1]) || (count == 3 && !PyLong_CheckExact(args[2])))
        return -2;
    if (count == 3)
        start = PyLong_AsLongAndOverflow(args[2], &overflow);
    sought = PyBytes_AS_STRING(args[1]);
    length = PyBytes_GET_SIZE(args[1]);
    if (start < 0 || length == 0 || length > SOUGHT_BYTES || size - start > SEARCHED_BYTES)
        return -2;
    /* Texts with a common prefix differ in their last byte. */
    for (last = start < size ? start + length - 1 : size; last < size; last = at - text + 1) {
        at = memchr(text + last, sought[length - 1], (size_t)(size - last));
        if (at == NULL)
            break;
        if (memcmp(at - length + 1, sought, (size_t)length) == 0)
            return at - length + 1 - text;
    }
    return -1;
}

/* Calls a method of a built-in type without looking it up again. */
PyObject *
call_method(PyObject *name, PyObject *const *args, size_t flagged_count, PyObject *names)
{
    static KnownMethod methods[KNOWN_METHODS];
    PyTypeObject *const type = Py_TYPE(args[0]);
    if (names == NULL && type->tp_flags & Py_TPFLAGS_IMMUTABLETYPE) {
        const Py_ssize_t count = PyVectorcall_NARGS(flagged_count);
        const uint32_t mixed = (uint32_t)((uintptr_t)name ^ (uintptr_t)type) * 0x9E3779B1u;
        KnownMethod *const known = &methods[mixed / (UINT32_MAX / KNOWN_METHODS + 1)];
        if (known->name != name || known->type != type)
            learn_method(known, type, name);
        if (known->is_bytes_find) {
            const Py_ssize_t place = find_bytes(args, count);
            if (place >= -1)
                return PyLong_FromSsize_t(place);
        }
        else if (known->definition != NULL && takes_directly(known->definition, count - 1))
            return call_definition(known->definition, args[0], args + 1, count - 1);
    }
    return PyObject_VectorcallMethod(name, args, flagged_count, names);
}

#endif

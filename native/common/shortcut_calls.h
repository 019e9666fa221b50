/* The larger functions of shortcuts.h, which are compiled once, with mypyc's runtime. */

/* mypyc's function takes any number of pointers, which makes it four times as slow. */
int
take_two_arguments(PyObject *const *args, Py_ssize_t count, PyObject *names, CPyArg_Parser *parser, PyObject **first,
                   PyObject **second)
{
    if (count != 2 || names != NULL)
        return CPyArg_ParseStackAndKeywordsSimple(args, count, names, parser, first, second);
    *first = args[0];
    *second = args[1];
    return 1;
}

PyObject *
import_compiled(PyObject *name, PyObject *(*create)(void), int (*execute)(PyObject *), CPyModule **module,
                CPyModuleCache *cache, CPyImportState *state, CPyModuleLockAPI *locks, PyObject *library,
                PyObject *suffix)
{
    PyObject *loaded, *file, *imported;
    if (CPyImport_IsInitialized(state))
        return CPyDict_GetItem(PyImport_GetModuleDict(), name);
    loaded = CPyDict_GetItem(PyImport_GetModuleDict(), library);
    file = loaded == NULL ? NULL : PyObject_GetAttrString(loaded, "__file__");
    Py_XDECREF(loaded);
    if (file == NULL)
        return NULL;
    imported = CPyImport_ImportNative(name, create, execute, module, cache, state, locks, file, suffix, 0);
    Py_DECREF(file);
    return imported;
}

#include <string.h>

#include "digits.h"

/* -- integers */

/* Most integers that become objects are lengths, offsets and counts; Python keeps only those up to 256. */
#define KEPT_INTEGERS 2048
static PyObject *kept_integers[KEPT_INTEGERS];

/* All are created at once, so that they lie side by side and keep no arena of deleted data. */
static CPy_NOINLINE PyObject *
box_first(long long number)
{
    for (int each = 0; each < KEPT_INTEGERS; each++)
        if (kept_integers[each] == NULL && (kept_integers[each] = PyLong_FromLong(each)) == NULL)
            CPyError_OutOfMemory();
    return Py_NewRef(kept_integers[number]);
}

PyObject *
box_int64(long long number)
{
    if ((unsigned long long)number >= KEPT_INTEGERS) {
        PyObject *boxed = PyLong_FromLongLong(number);
        if (unlikely(boxed == NULL))
            CPyError_OutOfMemory(); /* mypyc does not check the result */
        return boxed;
    }
    return likely(kept_integers[number] != NULL) ? Py_NewRef(kept_integers[number]) : box_first(number);
}

/* It takes the reference of a long integer. */
PyObject *
box_tagged(CPyTagged number)
{
    if (CPyTagged_CheckShort(number) && number >> 1 < KEPT_INTEGERS)
        return box_int64((long long)(number >> 1));
    return CPyTagged_StealAsObject(number);
}

/* mypyc's versions of these two functions never release a long integer, such as the ID of a module's type. */
PyObject *
integer_string(CPyTagged number)
{
    return CPyTagged_CheckLong(number) ? PyObject_Str(CPyTagged_LongAsObject(number)) : CPyTagged_Str(number);
}

PyObject *
integer_text(CPyTagged number)
{
    char text[INTEGER_TEXT];
    PyObject *string, *encoded;
    if (CPyTagged_CheckShort(number))
        return PyBytes_FromStringAndSize(text, put_signed(text, CPyTagged_ShortAsSsize_t(number)) - text);
    if ((string = integer_string(number)) == NULL)
        return NULL;
    encoded = PyUnicode_AsASCIIString(string);
    Py_DECREF(string);
    return encoded;
}

static inline int
is_negative_long(CPyTagged number)
{
    const PyLongObject *object = (PyLongObject *)CPyTagged_LongAsObject(number);
    return CPY_LONG_IS_NEGATIVE(object);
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
    int overflow = 0;
    const Py_ssize_t index = PyLong_CheckExact(key) ? CPyLong_AsSsize_tAndOverflow(key, &overflow) : -1;
    return index >= 0 && index < size && !overflow ? index : -1;
}

PyObject *
get_item(PyObject *container, PyObject *key)
{
    /* An array, for instance; not a class of Python, which may give its indexes any meaning. */
    const unsigned long built_in_sequence = Py_TPFLAGS_SEQUENCE | Py_TPFLAGS_IMMUTABLETYPE;
    const PySequenceMethods *const methods = Py_TYPE(container)->tp_as_sequence;
    const Py_ssize_t index = index_below(key, PY_SSIZE_T_MAX);
    if (index >= 0 && PyByteArray_CheckExact(container) && index < Py_SIZE(container))
        return box_int64((unsigned char)PyByteArray_AS_STRING(container)[index]);
    if (index >= 0 && (Py_TYPE(container)->tp_flags & built_in_sequence) == built_in_sequence && methods != NULL
        && methods->sq_item != NULL)
        return methods->sq_item(container, index);
    return PyObject_GetItem(container, key);
}

/* Find the bounds of a slice of a bytearray; 0 unless they are in order and within it, without a step. */
static inline int
find_bounds(PyObject *container, PyObject *key, Py_ssize_t *start, Py_ssize_t *stop)
{
    const PySliceObject *const slice = (PySliceObject *)key;
    if (!PyByteArray_CheckExact(container) || !PySlice_Check(key) || slice->step != Py_None)
        return 0;
    *start = slice->start == Py_None ? 0 : index_below(slice->start, Py_SIZE(container) + 1);
    *stop = slice->stop == Py_None ? Py_SIZE(container) : index_below(slice->stop, Py_SIZE(container) + 1);
    return 0 <= *start && *start <= *stop;
}

/* Replace a part of a bytearray by bytes that are not shorter; -1 with an exception. */
static int
splice(PyObject *container, Py_ssize_t start, Py_ssize_t stop, PyObject *text)
{
    const Py_ssize_t size = Py_SIZE(container), length = PyBytes_GET_SIZE(text);
    char *data;
    if (PyByteArray_Resize(container, size - (stop - start) + length) < 0)
        return -1;
    data = PyByteArray_AS_STRING(container);
    memmove(data + start + length, data + stop, (size_t)(size - stop));
    memcpy(data + start, PyBytes_AS_STRING(text), (size_t)length);
    return 0;
}

/* For a slice, Python would first copy the bytes to another bytearray. */
int
set_item(PyObject *container, PyObject *key, PyObject *value)
{
    const Py_ssize_t index = PyByteArray_CheckExact(container) ? index_below(key, Py_SIZE(container)) : -1;
    const Py_ssize_t byte = index < 0 ? -1 : index_below(value, 256);
    Py_ssize_t start, stop;
    if (byte >= 0) {
        PyByteArray_AS_STRING(container)[index] = (char)byte;
        return 0;
    }
    if (PyBytes_CheckExact(value) && find_bounds(container, key, &start, &stop) && stop - start <= Py_SIZE(value))
        return splice(container, start, stop, value);
    return PyObject_SetItem(container, key, value);
}

int
delete_item(PyObject *container, PyObject *key)
{
    Py_ssize_t start, stop;
    if (find_bounds(container, key, &start, &stop) && 0 < start && start < stop && stop == Py_SIZE(container))
        return PyByteArray_Resize(container, start);
    return PyObject_DelItem(container, key);
}

PyObject *
add_in_place(PyObject *left, PyObject *right)
{
    if (PyByteArray_CheckExact(left) && PyBytes_CheckExact(right))
        return splice(left, Py_SIZE(left), Py_SIZE(left), right) < 0 ? NULL : Py_NewRef(left);
    if (PyBytes_CheckExact(left) && PyBytes_CheckExact(right) && Py_SIZE(left) > 0 && Py_SIZE(right) > 0)
        return CPyBytes_Concat(left, right);
    return PyNumber_InPlaceAdd(left, right);
}

/* -- byte strings */

/* The text with the other case for the letters from `first` to `last`.  Options mostly need no change. */
static inline PyObject *
change_case(PyObject *text, char first, char last)
{
    const char *const old = PyBytes_AS_STRING(text);
    const Py_ssize_t size = PyBytes_GET_SIZE(text);
    Py_ssize_t at = 0;
    PyObject *changed;
    while (at < size && (old[at] < first || old[at] > last))
        at++;
    if (at == size)
        return Py_NewRef(text);
    changed = PyBytes_FromStringAndSize(NULL, size);
    for (at = 0; changed != NULL && at < size; at++)
        PyBytes_AS_STRING(changed)[at] = old[at] < first || old[at] > last ? old[at] : old[at] ^ ('a' ^ 'A');
    return changed;
}

/* For bytes in bytes, Python first tries to read the item as an integer, and creates an error that it throws away. */
int
contains(PyObject *container, PyObject *item)
{
    Py_ssize_t byte = -1;
    if (PyBytes_CheckExact(container))
        byte = PyBytes_CheckExact(item) && Py_SIZE(item) == 1 ? (unsigned char)*PyBytes_AS_STRING(item) : index_below(item, 256);
    if (byte < 0)
        return PySequence_Contains(container, item);
    return memchr(PyBytes_AS_STRING(container), (int)byte, (size_t)PyBytes_GET_SIZE(container)) != NULL;
}

/* From this size on, Python lets other threads run while it copies. */
#define JOINED_BYTES 1048576

/* For several pieces without a separator; Python would acquire and release a buffer for each. */
PyObject *
join_bytes(PyObject *separator, PyObject *pieces)
{
    Py_ssize_t size = 0, at;
    PyObject *joined;
    if (!PyBytes_CheckExact(separator) || Py_SIZE(separator) > 0 || !PyList_CheckExact(pieces) || Py_SIZE(pieces) < 2)
        return CPyBytes_Join(separator, pieces);
    for (at = 0; at < Py_SIZE(pieces); at++) {
        PyObject *const piece = PyList_GET_ITEM(pieces, at);
        if (!PyBytes_CheckExact(piece) || Py_SIZE(piece) >= JOINED_BYTES - size)
            return CPyBytes_Join(separator, pieces);
        size += Py_SIZE(piece);
    }
    joined = PyBytes_FromStringAndSize(NULL, size);
    for (at = size = 0; joined != NULL && at < Py_SIZE(pieces); at++) {
        PyObject *const piece = PyList_GET_ITEM(pieces, at);
        memcpy(PyBytes_AS_STRING(joined) + size, PyBytes_AS_STRING(piece), (size_t)Py_SIZE(piece));
        size += Py_SIZE(piece);
    }
    return joined;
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

/* Computes the usual calls of int, bytes and bytearray itself.  Inlined, it would slow down `call_object`. */
static CPy_NOINLINE PyObject *
call_other(PyObject *callable, PyObject *const *args, size_t flagged_count, PyObject *names)
{
    if (callable == (PyObject *)&PyByteArray_Type && names == NULL && PyVectorcall_NARGS(flagged_count) == 0)
        return PyByteArray_FromStringAndSize(NULL, 0);
    if (names == NULL && PyVectorcall_NARGS(flagged_count) == 1) {
        if ((callable == (PyObject *)&PyBytes_Type && PyBytes_CheckExact(args[0]))
            || (callable == (PyObject *)&PyLong_Type && PyLong_CheckExact(args[0])))
            return Py_NewRef(args[0]);
        if (callable == (PyObject *)&PyBytes_Type && PyByteArray_CheckExact(args[0]))
            return PyBytes_FromStringAndSize(PyByteArray_AS_STRING(args[0]), PyByteArray_GET_SIZE(args[0]));
        if (callable == (PyObject *)&PyByteArray_Type && PyBytes_CheckExact(args[0]))
            return PyByteArray_FromStringAndSize(PyBytes_AS_STRING(args[0]), PyBytes_GET_SIZE(args[0]));
        if (callable == (PyObject *)&PyLong_Type && PyBytes_CheckExact(args[0])) {
            const long long number = plain_number(args[0]);
            if (number >= 0)
                return box_int64(number);
        }
    }
    return PyObject_Vectorcall(callable, args, flagged_count, names);
}

/* Calls a function in C, or a method in C that is taken from its class, without the interpreter's checks. */
PyObject *
call_object(PyObject *callable, PyObject *const *args, size_t flagged_count, PyObject *names)
{
    const Py_ssize_t count = PyVectorcall_NARGS(flagged_count);
    const PyCFunctionObject *function = (PyCFunctionObject *)callable;
    const PyMethodDescrObject *method = (PyMethodDescrObject *)callable;
    if (names == NULL && Py_IS_TYPE(callable, &PyMethodDescr_Type) && count > 0
        && Py_IS_TYPE(args[0], PyDescr_TYPE(method)) && takes_directly(method->d_method, count - 1))
        return call_definition(method->d_method, args[0], args + 1, count - 1);
    if (names == NULL && PyCFunction_CheckExact(callable) && takes_directly(function->m_ml, count))
        return call_definition(function->m_ml, function->m_self, args, count);
    return call_other(callable, args, flagged_count, names);
}

/* The methods of bytes whose usual case `call_method` computes itself. */
typedef enum { OTHER_METHOD, BYTES_FIND, BYTES_UPPER, BYTES_LOWER } OwnMethod;

static OwnMethod
own_method(PyTypeObject *type, PyObject *name)
{
    static const char *const names[] = {[BYTES_FIND] = "find", [BYTES_UPPER] = "upper", [BYTES_LOWER] = "lower"};
    for (int own = BYTES_FIND; type == &PyBytes_Type && own <= BYTES_LOWER; own++)
        if (PyUnicode_CompareWithASCIIString(name, names[own]) == 0)
            return (OwnMethod)own;
    return OTHER_METHOD;
}

/* A method of a type that cannot change; `definition` is NULL if Python must call it.  The references are owned. */
typedef struct {
    PyObject *name;
    PyTypeObject *type;
    const PyMethodDef *definition;
    OwnMethod own;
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
    known->own = own_method(type, name);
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
        if (count == 1 && known->own == BYTES_UPPER)
            return change_case(args[0], 'a', 'z');
        if (count == 1 && known->own == BYTES_LOWER)
            return change_case(args[0], 'A', 'Z');
        if (known->own == BYTES_FIND) {
            const Py_ssize_t place = find_bytes(args, count);
            if (place >= -1)
                return box_int64(place);
        }
        else if (known->definition != NULL && takes_directly(known->definition, count - 1))
            return call_definition(known->definition, args[0], args + 1, count - 1);
    }
    return PyObject_VectorcallMethod(name, args, flagged_count, names);
}

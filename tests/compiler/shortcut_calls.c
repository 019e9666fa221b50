/* Offers the calls of native/common/shortcuts.h to test_shortcuts.py, under the names that mypyc's code uses. */

#include <Python.h>
#include <CPy.h>

#define HOT_UNIT
#include "shortcuts.h"

static PyObject *
call(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return PyObject_Vectorcall(args[0], args + 1, (size_t)nargs - 1, NULL);
}

static PyObject *
method(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return PyObject_VectorcallMethod(args[0], args + 1, (size_t)nargs - 1, NULL);
}

/* An item of a list, by each of the ways to it. */
static PyObject *
items(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    const int64_t index = PyLong_AsLongLong(args[1]);
    const CPyTagged tagged = CPyTagged_FromInt64(index);
    PyObject *first = CPyList_GetItem(args[0], tagged);
    if (first == NULL)
        return NULL;
    return Py_BuildValue("NNOO", first, CPyList_GetItemInt64(args[0], index), CPyList_GetItemBorrow(args[0], tagged),
                         CPyList_GetItemInt64Borrow(args[0], index));
}

static PyObject *
item(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return PyObject_GetItem(args[0], args[1]);
}

static PyObject *
put(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return PyObject_SetItem(args[0], args[1], args[2]) < 0 ? NULL : Py_NewRef(Py_None);
}

static PyObject *
delete(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return PyObject_DelItem(args[0], args[1]) < 0 ? NULL : Py_NewRef(Py_None);
}

static PyObject *
add(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return PyNumber_InPlaceAdd(args[0], args[1]);
}

/* An integer after each of the ways to an object. */
static PyObject *
box(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return Py_BuildValue("NN", PyLong_FromLongLong(PyLong_AsLongLong(args[0])),
                         CPyTagged_StealAsObject(CPyTagged_FromObject(args[0])));
}

static PyObject *
text(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return CPyTagged_AsciiBytes(CPyTagged_BorrowFromObject(args[0]));
}

static PyObject *
string(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return CPyTagged_Str(CPyTagged_BorrowFromObject(args[0]));
}

static PyObject *
join(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return CPyBytes_Join(args[0], args[1]);
}

static PyObject *
has(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    const int found = PySequence_Contains(args[0], args[1]);
    return found < 0 ? NULL : PyBool_FromLong(found);
}

static PyObject *
append(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return PyList_Append(args[0], args[1]) < 0 ? NULL : Py_NewRef(Py_None);
}

static PyObject *
is_less(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return PyBool_FromLong(CPyTagged_IsLt_(CPyTagged_BorrowFromObject(args[0]), CPyTagged_BorrowFromObject(args[1])));
}

static PyObject *
times(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return CPyTagged_StealAsObject(
        CPyTagged_Multiply(CPyTagged_BorrowFromObject(args[0]), CPyTagged_BorrowFromObject(args[1])));
}

static PyObject *
pair(PyObject *module, PyObject *const *args, Py_ssize_t nargs, PyObject *names)
{
    static const char *const keywords[] = {"first", "second", NULL};
    static CPyArg_Parser parser = {"O|O:pair", keywords, 0};
    PyObject *first, *second = Py_None;
    return take_two_arguments(args, nargs, names, &parser, &first, &second) ? PyTuple_Pack(2, first, second) : NULL;
}

#define ENTRY(name) {#name, (PyCFunction)(void (*)(void))name, METH_FASTCALL, NULL}

static PyMethodDef methods[] = {
    ENTRY(call), ENTRY(method), ENTRY(items), ENTRY(item), ENTRY(append), ENTRY(is_less), ENTRY(has),
    ENTRY(put), ENTRY(delete), ENTRY(add), ENTRY(box), ENTRY(text), ENTRY(string), ENTRY(join), ENTRY(times),
    {"pair", (PyCFunction)(void (*)(void))pair, METH_FASTCALL | METH_KEYWORDS, NULL}, {0},
};
static struct PyModuleDef module = {PyModuleDef_HEAD_INIT, "shortcut_calls", NULL, -1, methods};

PyMODINIT_FUNC
PyInit_shortcut_calls(void)
{
    return PyModule_Create(&module);
}

/* Writes the lines of INFO.  miniredis/server_commands/info_lines.py has the same function in Python, documents it,
 * and is used if this file was not compiled.  The tests compare both.
 *
 * Only integers and plain ASCII are written here; a function in Python makes any other field safe.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <string.h>

#include "../common/digits.h"

typedef struct {
    const char *text;
    Py_ssize_t size;
} Text;

typedef struct {
    char *data;
    Py_ssize_t size, room;
} Lines;

/* Append a text; 0 with an exception. */
static inline int
put(Lines *lines, const char *text, Py_ssize_t size)
{
    if (lines->room - lines->size <= size) {
        const Py_ssize_t room = 2 * (lines->room + size) + 4096;
        char *data = PyMem_Realloc(lines->data, (size_t)room);
        if (data == NULL) {
            PyErr_NoMemory();
            return 0;
        }
        lines->data = data;
        lines->room = room;
    }
    memcpy(lines->data + lines->size, text, (size_t)size);
    lines->size += size;
    return 1;
}

/* The bytes of `bytes` or of an ASCII `str`; 0 for any other object. */
static int
read_text(PyObject *object, Text *found)
{
    if (PyBytes_CheckExact(object)) {
        found->text = PyBytes_AS_STRING(object);
        found->size = PyBytes_GET_SIZE(object);
        return 1;
    }
    if (!PyUnicode_CheckExact(object) || !PyUnicode_IS_COMPACT_ASCII(object))
        return 0;
    found->text = PyUnicode_DATA(object);
    found->size = PyUnicode_GET_LENGTH(object);
    return 1;
}

static int
is_plain_name(Text name)
{
    Py_ssize_t at;
    int is_unsafe = 0;
    for (at = 0; at < name.size; at++) /* without a branch, so that the compiler checks many bytes at once */
        is_unsafe |= ((unsigned char)name.text[at] <= '#') | (name.text[at] == ':');
    return !is_unsafe;
}

/* Whether a value is printable, and either has no comma or a `=` in each part between commas. */
static int
is_plain_value(Text value)
{
    Py_ssize_t at;
    int has_comma = 0, is_pair = 0;
    for (at = 0; at < value.size; at++) {
        const unsigned char byte = (unsigned char)value.text[at];
        if (byte < ' ' || byte > '~' || (byte == ',' && !is_pair))
            return 0;
        has_comma |= byte == ',';
        is_pair = byte != ',' && (is_pair || byte == '=');
    }
    return is_pair || !has_comma;
}

/* The value as text if it needs no change, else 0; `digits` has room for an integer. */
static int
read_plain_value(PyObject *object, char *digits, Text *value)
{
    if (PyLong_CheckExact(object)) {
        int overflow;
        const long long number = PyLong_AsLongLongAndOverflow(object, &overflow);
        value->text = digits;
        value->size = put_signed(digits, number) - digits;
        return !overflow;
    }
    return read_text(object, value) && is_plain_value(*value);
}

/* Append the line of a field; 0 with an exception. */
static int
put_field(Lines *lines, PyObject *field, PyObject *safe_line)
{
    char digits[INTEGER_TEXT];
    Text name, value;
    PyObject *line;
    int is_done;
    if (!PyTuple_CheckExact(field) || PyTuple_GET_SIZE(field) != 2 || !PyUnicode_Check(PyTuple_GET_ITEM(field, 0))) {
        PyErr_SetString(PyExc_TypeError, "a field must be a tuple of a name and a value");
        return 0;
    }
    if (read_text(PyTuple_GET_ITEM(field, 0), &name) && is_plain_name(name)
        && read_plain_value(PyTuple_GET_ITEM(field, 1), digits, &value))
        return put(lines, name.text, name.size) && put(lines, ":", 1) && put(lines, value.text, value.size)
            && put(lines, "\r\n", 2);
    Py_INCREF(field);
    line = PyObject_CallObject(safe_line, field);
    Py_DECREF(field);
    is_done = line != NULL && PyBytes_AsString(line) != NULL
           && put(lines, PyBytes_AS_STRING(line), PyBytes_GET_SIZE(line));
    Py_XDECREF(line);
    return is_done;
}

/* info_lines(fields: list[tuple[str, object]], safe_line: Callable[[str, object], bytes]) -> bytes */
static PyObject *
info_lines(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Lines lines = {NULL, 0, 0};
    PyObject *text = NULL;
    Py_ssize_t at = 0;
    if (nargs != 2 || !PyList_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "info_lines(list of fields, function)");
        return NULL;
    }
    while (at < PyList_GET_SIZE(args[0]) && put_field(&lines, PyList_GET_ITEM(args[0], at), args[1]))
        at++;
    if (!PyErr_Occurred())
        text = PyBytes_FromStringAndSize(lines.data, lines.size);
    PyMem_Free(lines.data);
    return text;
}

static PyMethodDef methods[] = {
    {"info_lines", (PyCFunction)(void (*)(void))info_lines, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_info_lines", "The lines of INFO in C; see miniredis/server_commands/info_lines.py.", -1,
    methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__info_lines(void)
{
    return PyModule_Create(&module);
}

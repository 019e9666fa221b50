/* The usual requests and replies of redis-py.  miniredis/redis_py/plain_values.py has the same functions in Python,
 * documents them, and is used if this file was not compiled.  The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <string.h>

#include "../common/digits.h"

#define MAX_REQUEST_BYTES 6000
#define MAX_DEPTH 16
#define MAX_DIGITS 18

/* None, which leaves the work to redis-py.  redis-py also raises the errors about values, in its own way. */
static PyObject *
decline(void)
{
    if (PyErr_Occurred() && !PyErr_ExceptionMatches(PyExc_ValueError) && !PyErr_ExceptionMatches(PyExc_TypeError))
        return NULL;
    PyErr_Clear();
    Py_RETURN_NONE;
}

/* -- requests */

/* An argument as bytes; NULL for other types than the plain ones, or with an exception. */
static PyObject *
encode_argument(PyObject *argument)
{
    PyObject *text, *encoded;
    if (PyBytes_CheckExact(argument))
        return Py_NewRef(argument);
    if (PyUnicode_CheckExact(argument))
        return PyUnicode_GET_LENGTH(argument) > MAX_REQUEST_BYTES ? NULL : PyUnicode_AsUTF8String(argument);
    if (!PyLong_CheckExact(argument) && !PyFloat_CheckExact(argument))
        return NULL;
    text = PyObject_Repr(argument);
    encoded = text == NULL ? NULL : PyUnicode_AsUTF8String(text);
    Py_XDECREF(text);
    return encoded;
}

static int
is_one_word(const char *text, Py_ssize_t size)
{
    Py_ssize_t at;
    for (at = 0; at < size; at++)
        if ((unsigned char)text[at] <= ' ')
            return 0;
    return size > 0;
}

/* pack_request(arguments: tuple[object, ...]) -> bytes | None */
static PyObject *
pack_request(PyObject *module, PyObject *arguments)
{
    char request[MAX_REQUEST_BYTES + 2 * INTEGER_TEXT], *to;
    Py_ssize_t at;
    if (!PyTuple_CheckExact(arguments) || PyTuple_GET_SIZE(arguments) == 0
        || !PyUnicode_CheckExact(PyTuple_GET_ITEM(arguments, 0)))
        return decline();
    to = put_header(request, '*', PyTuple_GET_SIZE(arguments));
    for (at = 0; at < PyTuple_GET_SIZE(arguments); at++) {
        PyObject *word = encode_argument(PyTuple_GET_ITEM(arguments, at));
        Py_ssize_t size;
        if (word == NULL)
            return decline();
        size = PyBytes_GET_SIZE(word);
        to = put_header(to, '$', size);
        if (size > MAX_REQUEST_BYTES - 2 - (to - request) || (at == 0 && !is_one_word(PyBytes_AS_STRING(word), size))) {
            Py_DECREF(word);
            return decline();
        }
        memcpy(to, PyBytes_AS_STRING(word), (size_t)size);
        memcpy(to + size, "\r\n", 2);
        to += size + 2;
        Py_DECREF(word);
    }
    return PyBytes_FromStringAndSize(request, to - request);
}

/* -- replies.  The functions that read a value return NULL to decline, with or without an exception. */

typedef struct {
    const char *at, *end;
    int decodes, sets_are_lists;
} Reader;

static PyObject *read_value(Reader *reader, int depth);

static int
read_integer(const char *text, const char *end, long long *number)
{
    const int is_negative = text < end && *text == '-';
    text += is_negative;
    if (text == end || end - text > MAX_DIGITS)
        return 0;
    for (*number = 0; text < end; text++) {
        if (*text < '0' || *text > '9')
            return 0;
        *number = *number * 10 + (is_negative ? '0' - *text : *text - '0');
    }
    return 1;
}

static PyObject *
new_string(const Reader *reader, const char *text, Py_ssize_t size)
{
    return reader->decodes ? PyUnicode_DecodeUTF8(text, size, NULL) : PyBytes_FromStringAndSize(text, size);
}

static PyObject *
new_double(const char *text, Py_ssize_t size)
{
    PyObject *digits = PyBytes_FromStringAndSize(text, size);
    PyObject *number = digits == NULL ? NULL : PyFloat_FromString(digits);
    Py_XDECREF(digits);
    return number;
}

static PyObject *
read_list(Reader *reader, Py_ssize_t count, int depth)
{
    PyObject *list = PyList_New(0);
    for (; list != NULL && count > 0; count--) {
        PyObject *item = read_value(reader, depth);
        if (item == NULL || PyList_Append(list, item) < 0)
            Py_CLEAR(list);
        Py_XDECREF(item);
    }
    return list;
}

static PyObject *
read_map(Reader *reader, Py_ssize_t count, int depth)
{
    PyObject *map = PyDict_New();
    for (; map != NULL && count > 0; count--) {
        PyObject *key = read_value(reader, depth);
        PyObject *value = key == NULL ? NULL : read_value(reader, depth);
        if (value == NULL || PyDict_SetItem(map, key, value) < 0)
            Py_CLEAR(map);
        Py_XDECREF(key);
        Py_XDECREF(value);
    }
    return map;
}

static PyObject *
read_value(Reader *reader, int depth)
{
    const char *text = reader->at, *end = memchr(text, '\r', (size_t)(reader->end - text));
    long long number;
    char kind;
    if (end == NULL || end == text || end + 1 == reader->end || end[1] != '\n' || depth > MAX_DEPTH)
        return NULL;
    kind = *text++;
    reader->at = end + 2;
    if (kind == '+')
        return new_string(reader, text, end - text);
    if (kind == '_')
        Py_RETURN_NONE;
    if (kind == ',')
        return new_double(text, end - text);
    if (!read_integer(text, end, &number))
        return NULL;
    if (kind == ':')
        return PyLong_FromLongLong(number);
    if (number == -1 && (kind == '$' || kind == '*'))
        Py_RETURN_NONE;
    if (number < 0 || number + (kind == '$' ? 2 : 0) > reader->end - reader->at)
        return NULL;
    if (kind == '$') {
        reader->at += number + 2;
        return new_string(reader, end + 2, (Py_ssize_t)number);
    }
    if (kind == '*' || (kind == '~' && reader->sets_are_lists))
        return read_list(reader, (Py_ssize_t)number, depth + 1);
    return kind == '%' ? read_map(reader, (Py_ssize_t)number, depth + 1) : NULL;
}

/* parse_reply(data: bytes | bytearray, at: int, decodes: bool, sets_are_lists: bool) -> tuple[object, int] | None */
static PyObject *
parse_reply(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    PyObject *value = NULL;
    Py_buffer data;
    Py_ssize_t at;
    if (nargs != 4) {
        PyErr_SetString(PyExc_TypeError, "parse_reply(data, at, decodes, sets_are_lists)");
        return NULL;
    }
    at = PyLong_AsSsize_t(args[1]);
    if (PyErr_Occurred() || PyObject_GetBuffer(args[0], &data, PyBUF_SIMPLE) < 0)
        return NULL;
    if (at >= 0 && at < data.len) {
        const char *start = data.buf;
        Reader reader = {start + at, start + data.len, args[2] == Py_True, args[3] == Py_True};
        value = read_value(&reader, 0);
        at = reader.at - start;
    }
    PyBuffer_Release(&data);
    return value == NULL ? decline() : Py_BuildValue("Nn", value, at);
}

static PyMethodDef methods[] = {
    {"pack_request", pack_request, METH_O, NULL},
    {"parse_reply", (PyCFunction)(void (*)(void))parse_reply, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_plain_values", "Requests and replies in C; see miniredis/redis_py/plain_values.py.", -1,
    methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__plain_values(void)
{
    return PyModule_Create(&module);
}

/* Writes the lines of INFO.  miniredis/engine_commands/info_lines.py has the same functions in Python, documents them,
 * and is used if this file was not compiled.  The tests compare both.
 *
 * Only integers and plain ASCII are written here; a function in Python makes any other field safe.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <math.h>
#include <stdint.h>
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

/* Add `size` bytes and return where to write them; NULL with an exception. */
static inline char *
extend(Lines *lines, Py_ssize_t size)
{
    if (lines->room - lines->size <= size) {
        const Py_ssize_t room = 2 * (lines->room + size) + 4096;
        char *data = PyMem_Realloc(lines->data, (size_t)room);
        if (data == NULL) {
            PyErr_NoMemory();
            return NULL;
        }
        lines->data = data;
        lines->room = room;
    }
    lines->size += size;
    return lines->data + lines->size - size;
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

#define EACH_BYTE(byte) (0x0101010101010101ULL * (byte))

/* Not 0 if a byte of the word is below `limit`, of up to 128 (Sean Anderson's Bit Twiddling Hacks, "hasless"). */
static inline uint64_t
has_below(uint64_t word, unsigned char limit)
{
    return (word - EACH_BYTE(limit)) & ~word & EACH_BYTE(0x80);
}

static inline int
is_plain_word(const char *text)
{
    uint64_t word;
    memcpy(&word, text, 8);
    return !(has_below(word, '#' + 1) | has_below(word ^ EACH_BYTE(':'), 1));
}

/* Whether a name has no colon and no byte up to `#`.  It reads eight bytes at once; the last eight may overlap. */
static inline int
is_plain_name(Text name)
{
    char padded[] = "________";
    Py_ssize_t at;
    if (name.size < 8)
        return is_plain_word(memcpy(padded, name.text, (size_t)name.size));
    for (at = 0; at < name.size - 8; at += 8)
        if (!is_plain_word(name.text + at))
            return 0;
    return is_plain_word(name.text + name.size - 8);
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
    char digits[INTEGER_TEXT], *to = NULL;
    Text name, value;
    PyObject *line;
    if (!PyTuple_CheckExact(field) || PyTuple_GET_SIZE(field) != 2 || !PyUnicode_Check(PyTuple_GET_ITEM(field, 0))) {
        PyErr_SetString(PyExc_TypeError, "a field must be a tuple of a name and a value");
        return 0;
    }
    if (read_text(PyTuple_GET_ITEM(field, 0), &name) && is_plain_name(name)
        && read_plain_value(PyTuple_GET_ITEM(field, 1), digits, &value)) {
        to = extend(lines, name.size + value.size + 3);
        if (to != NULL) {
            memcpy(to, name.text, (size_t)name.size);
            to[name.size] = ':';
            memcpy(to + name.size + 1, value.text, (size_t)value.size);
            memcpy(to + name.size + 1 + value.size, "\r\n", 2);
        }
        return to != NULL;
    }
    Py_INCREF(field);
    line = PyObject_CallObject(safe_line, field);
    Py_DECREF(field);
    if (line != NULL && PyBytes_AsString(line) != NULL && (to = extend(lines, PyBytes_GET_SIZE(line))) != NULL)
        memcpy(to, PyBytes_AS_STRING(line), (size_t)PyBytes_GET_SIZE(line));
    Py_XDECREF(line);
    return to != NULL;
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

/* fixed(number: float, places: int) -> str */
static PyObject *
fixed(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    const double number = nargs == 2 ? PyFloat_AsDouble(args[0]) : 0;
    const long places = nargs == 2 ? PyLong_AsLong(args[1]) : 0;
    unsigned long long scale = 1, scaled;
    char digits[2 * INTEGER_TEXT], *point, *text;
    PyObject *shown;
    double exact;
    long place;
    if (PyErr_Occurred())
        return NULL;
    if (places < 1 || places > 9) {
        PyErr_SetString(PyExc_ValueError, "fixed(number, 1 to 9 places)");
        return NULL;
    }
    for (place = 0; place < places; place++)
        scale *= 10;
    exact = number * (double)scale;
    /* Near the middle between two results, the error of the product could decide. */
    if (!signbit(exact) && exact < 1e12 && fabs(exact - floor(exact) - 0.5) > 1e-3) {
        scaled = (unsigned long long)(exact + 0.5);
        point = put_digits(digits, scaled / scale);
        text = put_digits(point, scale + scaled % scale); /* a 1 keeps the leading zeros, and the point replaces it */
        *point = '.';
        return PyUnicode_FromStringAndSize(digits, text - digits);
    }
    text = PyOS_double_to_string(number, 'f', (int)places, 0, NULL);
    shown = text == NULL ? NULL : PyUnicode_FromString(text);
    PyMem_Free(text);
    return shown;
}

static PyMethodDef methods[] = {
    {"fixed", (PyCFunction)(void (*)(void))fixed, METH_FASTCALL, NULL},
    {"info_lines", (PyCFunction)(void (*)(void))info_lines, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_info_lines", "The lines of INFO in C; see miniredis/engine_commands/info_lines.py.", -1,
    methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__info_lines(void)
{
    return PyModule_Create(&module);
}

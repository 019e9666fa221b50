/* Parses, writes, packs, copies and measures JSON documents; the twins are in miniredis/modules/json/text.py,
 * packing.py and sizes.py.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <math.h>

#include "../common/digits.h"
#include "../common/json_tokens.h"
#include "json_nodes.h"

/* Documents have at most 128 levels, and the results of expressions some hundred more. */
#define MAX_DEPTH 600
#define NODE_BYTES 32
#define ELEMENT_BYTES 8
#define NAME_BYTES 64
#define WIDE_TEXT_BYTES 48

/* No Python code runs while it holds something, so all calls can share it. */
static Output scratch = {.most = PY_SSIZE_T_MAX / 2};

static int
is_too_deep(int depth)
{
    if (depth > MAX_DEPTH)
        PyErr_SetString(PyExc_RecursionError, "the document nests too deeply");
    return depth > MAX_DEPTH;
}

#include "json_reading.h"
#include "json_writing.h"
#include "json_packing.h"
#include "json_scanning.h"

/* Begin to read for the arguments (text: bytes, deepest: int); 0 with an exception. */
static int
start_reading(Reader *reader, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t deepest;
    if (nargs != 2 || !PyBytes_Check(args[0])) {
        PyErr_SetString(PyExc_TypeError, "the arguments are bytes and a depth");
        return 0;
    }
    deepest = PyLong_AsSsize_t(args[1]);
    reader->at = PyBytes_AS_STRING(args[0]);
    reader->end = reader->at + PyBytes_GET_SIZE(args[0]);
    reader->levels = (int)Py_MAX(0, Py_MIN(deepest, MAX_DEPTH));
    return deepest != -1 || !PyErr_Occurred();
}

static PyObject *
take_scratch(void)
{
    PyObject *text = PyBytes_FromStringAndSize(scratch.start, (Py_ssize_t)output_size(&scratch));
    clear_output(&scratch);
    return text;
}

static PyObject *
decode(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Reader reader;
    PyObject *node;
    if (!start_reading(&reader, args, nargs))
        return NULL;
    node = parse_value(&reader);
    clear_output(&scratch);
    if (node != NULL && after_blanks(reader.at) != reader.end)
        Py_CLEAR(node);
    if (node == NULL && !PyErr_Occurred())
        PyErr_SetString(PyExc_ValueError, "invalid JSON");
    return node;
}

static PyObject *
serialize(PyObject *module, PyObject *node)
{
    scratch.at = scratch.start;
    if (add_node(&scratch, node, 0))
        return take_scratch();
    clear_output(&scratch);
    return PyErr_Occurred() ? NULL : PyErr_NoMemory();
}

static PyObject *
pack_within(PyObject *const *args, Py_ssize_t nargs, int most_values, Py_ssize_t most_bytes)
{
    Packer packer = {.values_left = most_values};
    int is_packed;
    if (!start_reading(&packer.reader, args, nargs))
        return NULL;
    scratch.at = scratch.start;
    is_packed = PyBytes_GET_SIZE(args[0]) <= most_bytes && pack_value(&packer, 0) && after_blanks(packer.reader.at) == packer.reader.end;
    clear_output(&open_names);
    if (is_packed)
        return take_scratch();
    clear_output(&scratch);
    return PyErr_Occurred() ? NULL : PyBytes_FromStringAndSize("", 0);
}

static PyObject *
pack(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return pack_within(args, nargs, MAX_PACKED_VALUES, MAX_PACKED_BYTES);
}

static PyObject *
pack_large(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    return pack_within(args, nargs, INT_MAX, MAX_PROVISIONAL_BYTES);
}

/* The start of a node for the arguments (text: bytes, keys: list); NULL if there is none, or with an exception. */
static const char *
find_node(PyObject *const *args, Py_ssize_t nargs)
{
    const char *at, *end;
    if (nargs != 2 || !PyBytes_Check(args[0]) || !PyList_Check(args[1])) {
        PyErr_SetString(PyExc_TypeError, "the arguments are bytes and a list of keys");
        return NULL;
    }
    at = PyBytes_AS_STRING(args[0]);
    end = at + PyBytes_GET_SIZE(args[0]);
    for (Py_ssize_t index = 0; at != NULL && index < PyList_GET_SIZE(args[1]); index++)
        at = find_child(at, end, PyList_GET_ITEM(args[1], index));
    return at;
}

static PyObject *
pair_of(Py_ssize_t one, Py_ssize_t other)
{
    PyObject *first = PyLong_FromSsize_t(one), *second = PyLong_FromSsize_t(other);
    PyObject *pair = first == NULL || second == NULL ? NULL : PyTuple_Pack(2, first, second);
    Py_XDECREF(first);
    Py_XDECREF(second);
    return pair;
}

static PyObject *
locate(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    const char *at = find_node(args, nargs), *text, *end;
    if (at == NULL)
        return PyErr_Occurred() ? NULL : pair_of(0, 0);
    text = PyBytes_AS_STRING(args[0]);
    end = text + PyBytes_GET_SIZE(args[0]);
    return pair_of(at - text, (at == text ? end : after_value(at, end)) - text);
}

static PyObject *
array_end(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    const char *at = find_node(args, nargs);
    Py_ssize_t count;
    if (at == NULL || *at != '[')
        return PyErr_Occurred() ? NULL : pair_of(0, 0);
    count = count_elements(&at, PyBytes_AS_STRING(args[0]) + PyBytes_GET_SIZE(args[0]));
    return pair_of(at - PyBytes_AS_STRING(args[0]), count);
}

static int
add_text(PyObject *text)
{
    return add_bytes(&scratch, PyBytes_AS_STRING(text), (size_t)PyBytes_GET_SIZE(text));
}

static int
add_line(PyObject *indent, PyObject *newline, int depth)
{
    int done = add_text(newline);
    while (done && depth-- > 0)
        done = add_text(indent);
    return done;
}

/* Write the compact text, and copy it with blanks between its tokens. */
static PyObject *
serialize_spaced(PyObject *module, PyObject *args)
{
    PyObject *node, *indent, *newline, *space, *compact;
    const char *at, *next, *end;
    int depth = 0, done = 1;
    if (!PyArg_ParseTuple(args, "OSSS", &node, &indent, &newline, &space) || !(compact = serialize(module, node)))
        return NULL;
    at = PyBytes_AS_STRING(compact);
    for (end = at + PyBytes_GET_SIZE(compact); done && at < end; at = next) {
        int opens = *at == '[' || *at == '{', is_empty = opens && (at[1] == ']' || at[1] == '}');
        next = *at == '"' ? after_string(at, end) : at + 1 + is_empty;
        if (*at == ']' || *at == '}')
            done = add_line(indent, newline, --depth);
        done = done && add_bytes(&scratch, at, (size_t)(next - at));
        if (*at == ',' || (opens && !is_empty))
            done = done && add_line(indent, newline, depth += opens);
        else if (*at == ':')
            done = done && add_text(space);
    }
    Py_DECREF(compact);
    if (done)
        return take_scratch();
    clear_output(&scratch);
    return PyErr_NoMemory();
}

/* -- trees; these functions return -1 or NULL with an exception */

static int
depth_below(PyObject *node, int depth)
{
    PyObject *name, *child;
    Py_ssize_t at = 0;
    int deepest = depth + 1;
    if (is_too_deep(depth))
        return -1;
    while (next_child(node, &at, &name, &child)) {
        int found = is_container(child) ? depth_below(child, depth + 1) : 0;
        if (found < 0)
            return -1;
        deepest = Py_MAX(deepest, found);
    }
    return deepest;
}

static PyObject *
depth_of(PyObject *module, PyObject *node)
{
    int depth = is_container(node) ? depth_below(node, 0) : 0;
    return depth < 0 ? NULL : PyLong_FromLong(depth);
}

/* The memory for the letters of a string; 0 for another node. */
static inline long long
text_bytes(PyObject *node)
{
    if (!PyUnicode_Check(node))
        return 0;
    return (long long)PyUnicode_GET_LENGTH(node) * PyUnicode_KIND(node)
           + (PyUnicode_IS_ASCII(node) ? 0 : WIDE_TEXT_BYTES);
}

static long long
size_with(PyObject *node, long long size, long long most, int depth)
{
    PyObject *name, *child;
    Py_ssize_t at = 0;
    size += NODE_BYTES + text_bytes(node);
    if (is_too_deep(depth))
        return -1;
    while (size >= 0 && size <= most && next_child(node, &at, &name, &child)) {
        size += name != NULL ? NAME_BYTES + text_bytes(name) : ELEMENT_BYTES;
        size = size_with(child, size, most, depth + 1);
    }
    return size;
}

static PyObject *
measure(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    long long size, most = nargs == 2 ? PyLong_AsLongLong(args[1]) : LLONG_MAX;
    if (nargs < 1 || nargs > 2)
        PyErr_SetString(PyExc_TypeError, "the arguments are a document and perhaps a limit");
    size = PyErr_Occurred() ? -1 : size_with(args[0], 0, most, 0);
    return size < 0 ? NULL : PyLong_FromLongLong(size);
}

/* The twin of miniredis/modules/json/sizes.py, which explains the numbers. */
enum {
    NUMBER_BYTES = 32, STRING_BYTES = 56, ARRAY_BYTES = 80, SLOT_BYTES = 9,
    SHARED_NAMES = 32, OWN_NAME_BYTES = 64, USUAL_NAME = 8,
};

static long long
object_bytes(long long count)
{
    long long slots = 8;
    if (count == 0)
        return 64;
    while (2 * slots / 3 < count)
        slots *= 2;
    return 104 + slots * (slots <= 1 << 7 ? 1 : slots <= 1 << 15 ? 2 : 4) + 16 * (2 * slots / 3)
           + OWN_NAME_BYTES * Py_MAX(count - SHARED_NAMES, 0);
}

static inline long long
name_bytes(PyObject *name)
{
    if (PyUnicode_Check(name) && PyUnicode_IS_ASCII(name) && PyUnicode_GET_LENGTH(name) <= LONGEST_NAME)
        return Py_MAX(PyUnicode_GET_LENGTH(name) - USUAL_NAME, 0);
    return STRING_BYTES + text_bytes(name);
}

static long long
bytes_below(PyObject *node, int depth)
{
    PyObject *name, *child;
    Py_ssize_t at = 0;
    long long size;
    if (PyLong_Check(node)) {
        int overflow;
        const long number = PyLong_AsLongAndOverflow(node, &overflow);
        return !overflow && number >= -5 && number <= 256 ? 0 : NUMBER_BYTES;
    }
    if (!is_container(node))
        return node == Py_None ? 0 : PyUnicode_Check(node) ? STRING_BYTES + text_bytes(node) : NUMBER_BYTES;
    if (is_too_deep(depth))
        return -1;
    size = PyDict_Check(node) ? object_bytes(PyDict_GET_SIZE(node)) : ARRAY_BYTES;
    while (next_child(node, &at, &name, &child)) {
        const long long below = bytes_below(child, depth + 1);
        if (below < 0)
            return -1;
        size += below + (name != NULL ? name_bytes(name) : SLOT_BYTES);
    }
    return size;
}

static PyObject *
tree_bytes(PyObject *module, PyObject *node)
{
    const long long size = bytes_below(node, 0);
    return size < 0 ? NULL : PyLong_FromLongLong(size);
}

static PyObject *
copy_below(PyObject *node, int depth)
{
    PyObject *copy, *name, *child;
    Py_ssize_t at = 0;
    if (is_too_deep(depth))
        return NULL;
    copy = PyDict_Check(node) ? PyDict_Copy(node) : PyList_GetSlice(node, 0, PY_SSIZE_T_MAX);
    while (copy != NULL && next_child(node, &at, &name, &child)) {
        if (!is_container(child))
            continue;
        child = copy_below(child, depth + 1);
        if (child == NULL
            || (name != NULL ? PyDict_SetItem(copy, name, child) : PyList_SetItem(copy, at - 1, Py_NewRef(child))) < 0)
            Py_CLEAR(copy);
        Py_XDECREF(child);
    }
    return copy;
}

static PyObject *
copy_of(PyObject *module, PyObject *node)
{
    return is_container(node) ? copy_below(node, 0) : Py_NewRef(node);
}

#define FAST(function) (PyCFunction)(void (*)(void))function, METH_FASTCALL

static PyMethodDef methods[] = {
    {"decode", FAST(decode), "Parse a text that is one valid JSON value."},
    {"serialize", serialize, METH_O, "The most compact JSON text."},
    {"serialize_spaced", serialize_spaced, METH_VARARGS, "The text with INDENT, NEWLINE and SPACE."},
    {"pack", FAST(pack), "The packed form of a JSON text; empty if it has none."},
    {"array_end", FAST(array_end), "The closing bracket and the length of an array in a packed document."},
    {"pack_large", FAST(pack_large), "As `pack`, with any number of values."},
    {"locate", FAST(locate), "The start and end of a node in a packed document."},
    {"depth_of", depth_of, METH_O, "The nesting depth."},
    {"measure", FAST(measure), "The size by which work on a document is limited."},
    {"tree_bytes", tree_bytes, METH_O, "The memory of a document's objects."},
    {"copy_of", copy_of, METH_O, "A deep copy."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_json_text", "JSON documents in C; see miniredis/modules/json/text.py.",
    -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__json_text(void)
{
    prepare_decimals();
    return PyModule_Create(&module);
}

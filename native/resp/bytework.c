/* Parsing and encoding of RESP and other byte operations in C.  The same functions exist in Python, in
 * miniredis/resp/bytework.py (receive, receive_into: server/receiving.py), which document them and are used if this
 * file was not compiled.  The tests compare both.
 *
 * These functions have no state but caches of names, lists and bytes, do not call Python code, and know no commands.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <errno.h>
#include <math.h>
#include <string.h>
#ifndef _WIN32
#include <sys/socket.h>
#include <sys/uio.h>
#endif

#include "../common/double_text.h"
#include "../common/fields.h"
#include "../common/prefetch.h"
#include "spare_bytes.h"

#define MAX_DEPTH 32
#define PREFETCHED_BYTES 1024
#define LONG_ENTRY 255
#define RECEIVE_BYTES 65536
#define LEAST_ROOM 4 /* of a list after its first item */

static char *
put_bulk(char *to, const void *text, Py_ssize_t length)
{
    to = put_header(to, '$', (unsigned long long)length);
    memcpy(to, text, (size_t)length);
    to += length;
    *to++ = '\r';
    *to++ = '\n';
    return to;
}

/* -- requests */

/* Parse a length in canonical form and its CRLF; return the position after them, or NULL if Python must parse it. */
static inline const char *
read_length(const char *at, const char *end, Py_ssize_t *length)
{
    Py_ssize_t value;
    if (at >= end || *at < '0' || *at > '9')
        return NULL;
    value = *at++ - '0';
    /* Most lengths have one digit, or two. */
    if (end - at >= 3) {
        if (at[0] == '\r' && at[1] == '\n') {
            *length = value;
            return at + 2;
        }
        if (value != 0 && at[0] >= '0' && at[0] <= '9' && at[1] == '\r' && at[2] == '\n') {
            *length = value * 10 + (at[0] - '0');
            return at + 3;
        }
    }
    if (value == 0) {
        if (at < end && *at != '\r')
            return NULL;
    }
    else {
        while (at < end && *at >= '0' && *at <= '9') {
            if (value > 99999999)
                return NULL;
            value = value * 10 + (*at++ - '0');
        }
    }
    if (end - at < 2 || at[0] != '\r' || at[1] != '\n')
        return NULL;
    *length = value;
    return at + 2;
}

static inline int
has_text(PyObject *bytes, const char *text, Py_ssize_t length)
{
    return bytes != NULL && PyBytes_GET_SIZE(bytes) == length
        && memcmp(PyBytes_AS_STRING(bytes), text, (size_t)length) == 0;
}

#define NAME_BITS 10
#define LONGEST_NAME 24

/* Each name of `share_name`, as key and value. */
static PyObject *shared_names;

/* share_name(name: bytes) -> bytes */
static PyObject *
share_name(PyObject *module, PyObject *name)
{
    if (!PyBytes_CheckExact(name)) {
        PyErr_SetString(PyExc_TypeError, "share_name(name: bytes)");
        return NULL;
    }
    return Py_XNewRef(PyDict_SetDefault(shared_names, name, name));
}

/* The name of a command, of two bytes or more.  Recent names are reused: they have their hash already. */
static PyObject *
read_name(const char *text, Py_ssize_t length)
{
    static PyObject *names[1 << NAME_BITS];
    const unsigned char *at = (const unsigned char *)text;
    const uint32_t letters = (uint32_t)at[0] << 24 | at[1] << 16 | at[length / 2] << 8 | at[length - 1];
    PyObject **known = &names[(letters + (uint32_t)length * 32) * 0x9E3779B1u >> (32 - NAME_BITS)];
    if (!has_text(*known, text, length)) {
        PyObject *name = PyBytes_FromStringAndSize(text, length), *shared;
        if (name == NULL)
            return NULL;
        shared = PyDict_GetItem(shared_names, name);
        Py_XDECREF(*known);
        *known = Py_NewRef(shared == NULL ? name : shared);
        Py_DECREF(name);
    }
    return Py_NewRef(*known);
}

/* `key`: the first argument of an earlier request, or NULL.  Successive requests often have the same. */
static inline PyObject *
read_argument(const char *text, Py_ssize_t length, Py_ssize_t index, PyObject *key)
{
    if (index == 0 && length >= 2 && length <= LONGEST_NAME)
        return read_name(text, length);
    if (index == 1 && length > 0 && key != NULL && PyBytes_GET_SIZE(key) == length
        && PyBytes_AS_STRING(key)[length - 1] == text[length - 1] && has_text(key, text, length))
        return Py_NewRef(key);
    return spare_copy(text, length);
}

/* Empty lists that earlier requests had, with room for SPARE_ARGUMENTS. */
#define SPARE_LISTS 32
#define SPARE_ARGUMENTS 8
static PyObject *spare_lists[SPARE_LISTS];
static int spare_count;

/* An empty list with room for `count` items. */
static inline PyObject *
new_request(Py_ssize_t count)
{
    PyObject *argv;
    if (count <= SPARE_ARGUMENTS && spare_count > 0)
        return spare_lists[--spare_count];
    argv = PyList_New(count < SPARE_ARGUMENTS ? SPARE_ARGUMENTS : count);
    if (argv != NULL)
        Py_SET_SIZE(argv, 0);
    return argv;
}

static inline PyObject *
pop_last(PyObject *list)
{
    PyObject *last = PyList_GET_ITEM(list, PyList_GET_SIZE(list) - 1);
    Py_SET_SIZE(list, PyList_GET_SIZE(list) - 1);
    return last;
}

/* Free the room of an empty list, which an idle client should not keep, unless it is the least that a list gets. */
static inline int
free_room(PyObject *list)
{
    return ((PyListObject *)list)->allocated <= LEAST_ROOM ? 0 : PyList_SetSlice(list, 0, PY_SSIZE_T_MAX, NULL);
}

/* release_requests(requests: list) -> None */
static PyObject *
release_requests(PyObject *module, PyObject *requests)
{
    if (!PyList_CheckExact(requests)) {
        PyErr_SetString(PyExc_TypeError, "release_requests(list)");
        return NULL;
    }
    while (PyList_GET_SIZE(requests) > 0) {
        PyObject *argv = pop_last(requests);
        const int is_unused = Py_REFCNT(argv) == 1 && PyList_CheckExact(argv);
        while (is_unused && PyList_GET_SIZE(argv) > 0)
            spare_drop(pop_last(argv));
        if (is_unused && ((PyListObject *)argv)->allocated == SPARE_ARGUMENTS && spare_count < SPARE_LISTS)
            spare_lists[spare_count++] = argv;
        else
            Py_DECREF(argv);
    }
    return free_room(requests) < 0 ? NULL : Py_NewRef(Py_None);
}

/* free_spare_requests() -> None */
static PyObject *
free_spare_requests(PyObject *module, PyObject *unused)
{
    while (spare_count > 0) {
        PyObject *argv = spare_lists[--spare_count];
        Py_DECREF(argv);
    }
    spare_free_all();
    Py_RETURN_NONE;
}

/* Parse the request at `at`; NULL without an exception if it is incomplete or Python must parse it. */
static PyObject *
read_request(const char *at, const char *end, Py_ssize_t max_bulk, const char **after, PyObject *key)
{
    Py_ssize_t count, length, index;
    PyObject *argv;
    if (at >= end || *at != '*')
        return NULL;
    at = read_length(at + 1, end, &count);
    /* Each argument needs at least six bytes. */
    if (at == NULL || count == 0 || count > (end - at) / 6)
        return NULL;
    argv = new_request(count);
    if (argv == NULL)
        return NULL;
    for (index = 0; index < count; index++) {
        PyObject *argument;
        if (at >= end || *at != '$')
            break;
        at = read_length(at + 1, end, &length);
        if (at == NULL || length > max_bulk || end - at < length + 2 || at[length] != '\r' || at[length + 1] != '\n')
            break;
        argument = read_argument(at, length, index, key);
        if (argument == NULL)
            break;
        Py_SET_SIZE(argv, index + 1);
        PyList_SET_ITEM(argv, index, argument);
        at += length + 2;
    }
    if (index < count) {
        Py_DECREF(argv);
        return NULL;
    }
    *after = at;
    return argv;
}

/* split_requests(data: bytes, position: int, most: int, max_bulk: int, out: list) -> int */
static PyObject *
split_requests(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t position, most, max_bulk, size;
    const char *start, *at, *end;
    PyObject *out, *key = NULL;
    if (nargs != 5 || !PyBytes_CheckExact(args[0]) || !PyList_CheckExact(args[4])) {
        PyErr_SetString(PyExc_TypeError, "split_requests(data, position, most, max_bulk, out)");
        return NULL;
    }
    position = PyLong_AsSsize_t(args[1]);
    most = PyLong_AsSsize_t(args[2]);
    max_bulk = PyLong_AsSsize_t(args[3]);
    if (PyErr_Occurred())
        return NULL;
    start = PyBytes_AS_STRING(args[0]);
    size = PyBytes_GET_SIZE(args[0]);
    out = args[4];
    if (position < 0 || position > size) {
        PyErr_SetString(PyExc_ValueError, "the position is outside the data");
        return NULL;
    }
    at = start + position;
    end = start + size;
    while (most-- > 0) {
        PyObject *argv = read_request(at, end, max_bulk, &at, key);
        int failed;
        if (argv == NULL) {
            if (PyErr_Occurred())
                return NULL;
            break;
        }
        if (PyList_GET_SIZE(argv) > 1)
            key = PyList_GET_ITEM(argv, 1);
        failed = PyList_Append(out, argv);
        Py_DECREF(argv);
        if (failed)
            return NULL;
    }
    return PyLong_FromSsize_t(at - start);
}

/* -- big arguments: new bytes objects that no other code uses yet are filled in place */

/* make_room(size: int) -> bytes */
static PyObject *
make_room(PyObject *module, PyObject *size)
{
    Py_ssize_t count = PyLong_AsSsize_t(size);
    if (count < 0) {
        if (!PyErr_Occurred())
            PyErr_SetString(PyExc_ValueError, "the size must be from 0 on");
        return NULL;
    }
    return PyBytes_FromStringAndSize(NULL, count);
}

/* A pointer to the bytes from `from` on in an argument that is being filled; NULL with an exception. */
static char *
find_place(PyObject *target, Py_ssize_t from, Py_ssize_t count)
{
    if (!PyBytes_CheckExact(target)) {
        PyErr_SetString(PyExc_TypeError, "the target must be bytes");
        return NULL;
    }
    if (from < 0 || count < 0 || from > PyBytes_GET_SIZE(target) || count > PyBytes_GET_SIZE(target) - from) {
        PyErr_SetString(PyExc_ValueError, "there is no such place");
        return NULL;
    }
    return PyBytes_AS_STRING(target) + from;
}

/* fill(target: bytes, at: int, data: bytes, start: int, count: int) -> None */
static PyObject *
fill(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t at, start, count;
    char *to;
    if (nargs != 5 || !PyBytes_CheckExact(args[2])) {
        PyErr_SetString(PyExc_TypeError, "fill(target: bytes, at: int, data: bytes, start: int, count: int)");
        return NULL;
    }
    at = PyLong_AsSsize_t(args[1]);
    start = PyLong_AsSsize_t(args[3]);
    count = PyLong_AsSsize_t(args[4]);
    if (PyErr_Occurred())
        return NULL;
    to = find_place(args[0], at, count);
    if (to == NULL || find_place(args[2], start, count) == NULL)
        return NULL;
    memcpy(to, PyBytes_AS_STRING(args[2]) + start, (size_t)count);
    Py_RETURN_NONE;
}

/* receive(fd: int) -> bytes | None */
static PyObject *
receive(PyObject *module, PyObject *descriptor)
{
#ifdef _WIN32
    errno = ENOSYS; /* only the hub calls this, which does not run there */
    return PyErr_SetFromErrno(PyExc_OSError);
#else
    static char buffer[RECEIVE_BYTES]; /* the GIL is held throughout */
    const long fd = PyLong_AsLong(descriptor);
    Py_ssize_t received;
    if (fd == -1 && PyErr_Occurred())
        return NULL;
    received = recv((int)fd, buffer, sizeof buffer, MSG_DONTWAIT);
    if (received >= 0)
        return PyBytes_FromStringAndSize(buffer, received);
    if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)
        Py_RETURN_NONE;
    return PyErr_SetFromErrno(PyExc_OSError);
#endif
}

/* receive_into(fd: int, target: bytes, at: int, count: int, beyond: int) -> int */
static PyObject *
receive_into(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
#ifdef _WIN32
    errno = ENOSYS; /* only the hub calls this, which does not run there */
    return PyErr_SetFromErrno(PyExc_OSError);
#else
    char dropped[2];
    struct iovec pieces[2];
    Py_ssize_t at, count, beyond, received;
    long fd;
    if (nargs != 5) {
        PyErr_SetString(PyExc_TypeError, "receive_into(fd: int, target: bytes, at: int, count: int, beyond: int)");
        return NULL;
    }
    fd = PyLong_AsLong(args[0]);
    at = PyLong_AsSsize_t(args[2]);
    count = PyLong_AsSsize_t(args[3]);
    beyond = PyLong_AsSsize_t(args[4]);
    if (PyErr_Occurred())
        return NULL;
    pieces[0].iov_base = find_place(args[1], at, count);
    if (pieces[0].iov_base == NULL)
        return NULL;
    if (beyond < 0 || beyond > (Py_ssize_t)sizeof(dropped)) {
        PyErr_SetString(PyExc_ValueError, "two bytes may be dropped at most");
        return NULL;
    }
    pieces[0].iov_len = (size_t)count;
    pieces[1].iov_base = dropped;
    pieces[1].iov_len = (size_t)beyond;
    do {
        received = readv((int)fd, pieces, 2);
    } while (received < 0 && errno == EINTR && PyErr_CheckSignals() == 0);
    if (PyErr_Occurred())
        return NULL;
    if (received < 0 && errno != EAGAIN && errno != EWOULDBLOCK)
        return PyErr_SetFromErrno(PyExc_OSError);
    return PyLong_FromSsize_t(received);
#endif
}

/* -- replies */

/* The maximum length of a double as text, with sign, point and exponent. */
#define DOUBLE_ROOM 26

FIELD(text);
FIELD(flat);
FIELD(members);

/* The places in the tuple of the classes that C cannot know otherwise. */
enum { STATUS_CLASS, MAP_CLASS, SET_CLASS, CLASS_COUNT };

/* `classes` is that tuple, or NULL. */
static inline int
is_of(PyObject *item, PyObject *classes, int place)
{
    return classes != NULL && (PyObject *)Py_TYPE(item) == PyTuple_GET_ITEM(classes, place);
}

/* Find the items of an array, a map or a set, and its first byte in RESP3; 0 for any other reply, -1 with an exception. */
static inline int
find_items(PyObject *item, PyObject *classes, PyObject **items)
{
    *items = item;
    if (PyList_CheckExact(item))
        return '*';
    if (is_of(item, classes, MAP_CLASS))
        return !get_field(item, &flat_field, NULL, items) ? -1 : PyList_CheckExact(*items) ? '%' : 0;
    if (is_of(item, classes, SET_CLASS))
        return !get_field(item, &members_field, NULL, items) ? -1 : PyList_CheckExact(*items) ? '~' : 0;
    return 0;
}

/* The size of a simple string, as `reply_size` returns it. */
static Py_ssize_t
status_size(PyObject *status)
{
    PyObject *text;
    if (!get_field(status, &text_field, &PyBytes_Type, &text))
        return -2;
    return strcspn(PyBytes_AS_STRING(text), "\r\n") == (size_t)PyBytes_GET_SIZE(text) ? PyBytes_GET_SIZE(text) + 3 : -1;
}

static char *
put_status(char *to, PyObject *status)
{
    PyObject *text;
    if (!get_field(status, &text_field, &PyBytes_Type, &text))
        return NULL;
    *to++ = '+';
    memcpy(to, PyBytes_AS_STRING(text), (size_t)PyBytes_GET_SIZE(text));
    to += PyBytes_GET_SIZE(text);
    memcpy(to, "\r\n", 2);
    return to + 2;
}

/* The maximum size of `item` as a reply; -1 if Python must encode it, -2 with an exception. */
static Py_ssize_t
reply_size(PyObject *item, PyObject *classes, int depth)
{
    PyObject *items;
    int kind;
    if (PyBytes_CheckExact(item)) {
        Py_ssize_t length = PyBytes_GET_SIZE(item);
        return length + count_digits((unsigned long long)length) + 5;
    }
    if (item == Py_None)
        return 5;
    if (PyLong_CheckExact(item)) {
        int overflow;
        long long number = PyLong_AsLongLongAndOverflow(item, &overflow);
        if (overflow)
            return -1;
        if (number == -1 && PyErr_Occurred())
            return -2;
        return number < 0 ? count_digits(0ULL - (unsigned long long)number) + 4
                          : count_digits((unsigned long long)number) + 3;
    }
    if (PyFloat_CheckExact(item))
        return DOUBLE_ROOM + 7;
    if ((kind = find_items(item, classes, &items)) < 0)
        return -2;
    if (kind > 0 && depth < MAX_DEPTH) {
        Py_ssize_t count = PyList_GET_SIZE(items), index;
        Py_ssize_t total = count_digits((unsigned long long)count) + 3;
        for (index = 0; index < count; index++) {
            Py_ssize_t size = reply_size(PyList_GET_ITEM(items, index), classes, depth + 1);
            if (size < 0)
                return size;
            total += size;
        }
        return total;
    }
    if (PyBool_Check(item))
        return 4;
    return is_of(item, classes, STATUS_CLASS) ? status_size(item) : -1;
}

/* Encode `item` and return the position after it; NULL if Python must encode it, or with an exception. */
static char *
put_reply(char *to, PyObject *item, PyObject *classes, int is_resp3)
{
    PyObject *items;
    int kind;
    if (PyBytes_CheckExact(item))
        return put_bulk(to, PyBytes_AS_STRING(item), PyBytes_GET_SIZE(item));
    if (item == Py_None) {
        if (is_resp3) {
            memcpy(to, "_\r\n", 3);
            return to + 3;
        }
        memcpy(to, "$-1\r\n", 5);
        return to + 5;
    }
    if (PyLong_CheckExact(item)) {
        int overflow;
        long long number = PyLong_AsLongLongAndOverflow(item, &overflow);
        if (number < 0) {
            *to++ = ':';
            *to++ = '-';
            to = put_digits(to, 0ULL - (unsigned long long)number);
            *to++ = '\r';
            *to++ = '\n';
            return to;
        }
        return put_header(to, ':', (unsigned long long)number);
    }
    if (PyFloat_CheckExact(item)) {
        char digits[DOUBLE_TEXT];
        const int length = double_text(PyFloat_AS_DOUBLE(item), digits);
        if (length < 0)
            return NULL;
        if (!is_resp3)
            return put_bulk(to, digits, length);
        *to++ = ',';
        memcpy(to, digits, (size_t)length);
        to += length;
        *to++ = '\r';
        *to++ = '\n';
        return to;
    }
    if ((kind = find_items(item, classes, &items)) < 0)
        return NULL;
    if (kind > 0) {
        Py_ssize_t count = PyList_GET_SIZE(items), index;
        to = put_header(to, is_resp3 ? (char)kind : '*', (unsigned long long)(is_resp3 && kind == '%' ? count / 2 : count));
        for (index = 0; to != NULL && index < count; index++)
            to = put_reply(to, PyList_GET_ITEM(items, index), classes, is_resp3);
        return to;
    }
    if (PyBool_Check(item)) {
        memcpy(to, item == Py_True ? (is_resp3 ? "#t\r\n" : ":1\r\n") : (is_resp3 ? "#f\r\n" : ":0\r\n"), 4);
        return to + 4;
    }
    return put_status(to, item);
}

/* encode_plain(reply: object, resp: int, classes: tuple[type, ...] | None = None) -> bytes | None */
static PyObject *
encode_plain(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t size;
    PyObject *data, *classes = nargs == 3 && args[2] != Py_None ? args[2] : NULL;
    char *end;
    long resp;
    if ((nargs != 2 && nargs != 3) || (classes != NULL && (!PyTuple_Check(classes) || Py_SIZE(classes) != CLASS_COUNT))) {
        PyErr_SetString(PyExc_TypeError, "encode_plain(reply, resp[, (status_class, map_class, set_class)])");
        return NULL;
    }
    resp = PyLong_AsLong(args[1]);
    if (resp == -1 && PyErr_Occurred())
        return NULL;
    if (PyLong_CheckExact(args[0])) { /* a length or a counter */
        int overflow;
        const long long number = PyLong_AsLongLongAndOverflow(args[0], &overflow);
        if (number >= 0) {
            if ((data = spare_take(count_digits((unsigned long long)number) + 3)) != NULL)
                put_header(PyBytes_AS_STRING(data), ':', (unsigned long long)number);
            return data;
        }
    }
    size = reply_size(args[0], classes, 0);
    if (size == -2)
        return NULL;
    if (size < 0)
        Py_RETURN_NONE;
    data = spare_take(size);
    if (data == NULL)
        return NULL;
    end = put_reply(PyBytes_AS_STRING(data), args[0], classes, resp == 3);
    if (end == NULL) {
        Py_DECREF(data);
        if (PyErr_Occurred())
            return NULL;
        Py_RETURN_NONE;
    }
    /* Nulls and headers of maps in RESP3, and doubles, can be shorter than the size computed for them. */
    if (end - PyBytes_AS_STRING(data) != size)
        _PyBytes_Resize(&data, end - PyBytes_AS_STRING(data));
    return data;
}

/* encode_bulk(value: bytes) -> bytes */
static PyObject *
encode_bulk(PyObject *module, PyObject *value)
{
    Py_ssize_t size;
    PyObject *data;
    if (!PyBytes_CheckExact(value)) {
        PyErr_SetString(PyExc_TypeError, "encode_bulk(value: bytes)");
        return NULL;
    }
    size = PyBytes_GET_SIZE(value);
    data = spare_take(size + count_digits((unsigned long long)size) + 5);
    if (data != NULL)
        put_bulk(PyBytes_AS_STRING(data), PyBytes_AS_STRING(value), size);
    return data;
}

/* take_joined(chunks: list[bytes], most: int) -> bytes | None */
static PyObject *
take_joined(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t most, size = 0, index;
    PyObject *chunks, *joined;
    if (nargs != 2 || !PyList_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "take_joined(list of bytes, int)");
        return NULL;
    }
    chunks = args[0];
    if ((most = PyLong_AsSsize_t(args[1])) == -1 && PyErr_Occurred())
        return NULL;
    for (index = 0; index < PyList_GET_SIZE(chunks); index++) {
        PyObject *chunk = PyList_GET_ITEM(chunks, index);
        if (!PyBytes_Check(chunk)) {
            PyErr_SetString(PyExc_TypeError, "a chunk must be bytes");
            return NULL;
        }
        if (PyBytes_GET_SIZE(chunk) > most - size)
            Py_RETURN_NONE;
        size += PyBytes_GET_SIZE(chunk);
    }
    if (index == 1 && ((PyListObject *)chunks)->allocated <= LEAST_ROOM)
        return pop_last(chunks);
    if ((joined = PyBytes_FromStringAndSize(NULL, size)) == NULL)
        return NULL;
    while (index-- > 0) {
        PyObject *chunk = pop_last(chunks);
        size -= PyBytes_GET_SIZE(chunk);
        memcpy(PyBytes_AS_STRING(joined) + size, PyBytes_AS_STRING(chunk), (size_t)PyBytes_GET_SIZE(chunk));
        spare_drop(chunk);
    }
    assert(size == 0);
    if (free_room(chunks) < 0)
        Py_CLEAR(joined);
    return joined;
}

/* The size of an encoded request; -1 with an exception. */
static Py_ssize_t
request_size(PyObject *argv)
{
    Py_ssize_t index, size = count_digits((unsigned long long)PyList_GET_SIZE(argv)) + 3;
    for (index = 0; index < PyList_GET_SIZE(argv); index++) {
        PyObject *item = PyList_GET_ITEM(argv, index);
        if (!PyBytes_CheckExact(item)) {
            PyErr_SetString(PyExc_TypeError, "the words of a request must be bytes");
            return -1;
        }
        size += PyBytes_GET_SIZE(item) + count_digits((unsigned long long)PyBytes_GET_SIZE(item)) + 5;
    }
    return size;
}

static void
put_words(char *to, PyObject *argv)
{
    Py_ssize_t index;
    to = put_header(to, '*', (unsigned long long)PyList_GET_SIZE(argv));
    for (index = 0; index < PyList_GET_SIZE(argv); index++)
        to = put_bulk(to, PyBytes_AS_STRING(PyList_GET_ITEM(argv, index)), PyBytes_GET_SIZE(PyList_GET_ITEM(argv, index)));
}

/* add_request(buffer: bytearray, argv: list[bytes], most: int) -> int */
static PyObject *
add_request(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    PyObject *buffer;
    Py_ssize_t most, size, before, room;
    if (nargs != 3 || !PyByteArray_CheckExact(args[0]) || !PyList_CheckExact(args[1])) {
        PyErr_SetString(PyExc_TypeError, "add_request(bytearray, list of bytes, int)");
        return NULL;
    }
    buffer = args[0];
    most = PyLong_AsSsize_t(args[2]);
    if ((most == -1 && PyErr_Occurred()) || (size = request_size(args[1])) < 0)
        return NULL;
    if (size > most)
        return PyLong_FromLong(0);
    before = PyByteArray_GET_SIZE(buffer);
    room = ((PyByteArrayObject *)buffer)->ob_alloc;
    /* Double the size when the buffer must grow: Python itself would add only an eighth. */
    if (before + size >= room && PyByteArray_Resize(buffer, 2 * (before + size)) < 0)
        return NULL;
    if (PyByteArray_Resize(buffer, before + size) < 0)
        return NULL;
    put_words(PyByteArray_AS_STRING(buffer) + before, args[1]);
    return PyLong_FromSsize_t(size);
}

/* put_request(block: mmap, position: int, argv: list[bytes]) -> int */
static PyObject *
put_request(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_buffer block;
    Py_ssize_t position, size;
    if (nargs != 3 || !PyList_CheckExact(args[2])) {
        PyErr_SetString(PyExc_TypeError, "put_request(memory map, int, list of bytes)");
        return NULL;
    }
    position = PyLong_AsSsize_t(args[1]);
    if ((position == -1 && PyErr_Occurred()) || (size = request_size(args[2])) < 0
        || PyObject_GetBuffer(args[0], &block, PyBUF_WRITABLE) < 0)
        return NULL;
    if (position < 0 || size > block.len - position)
        size = 0;
    else {
        char *to = (char *)block.buf + position;
#if defined(__GNUC__)
        /* A large backlog is not in the processor's cache: prefetch the room for a later request. */
        Py_ssize_t ahead;
        for (ahead = 0; ahead < size && ahead < PREFETCHED_BYTES; ahead += 64)
            prefetch_to_write((void *)((uintptr_t)to + PREFETCHED_BYTES + ahead));
#endif
        put_words(to, args[2]);
    }
    PyBuffer_Release(&block);
    return PyLong_FromSsize_t(size);
}

/* -- slots of a cluster */

/* CRC16 (XMODEM) of a byte followed by 0 to 3 others, so that four bytes need four independent look-ups. */
static unsigned short crc_of[4][256];

static void
fill_crc(void)
{
    int byte, bit, place;
    for (byte = 0; byte < 256; byte++) {
        unsigned int crc = (unsigned int)byte << 8;
        for (bit = 0; bit < 8; bit++)
            crc = crc & 0x8000 ? crc << 1 ^ 0x1021 : crc << 1;
        crc_of[0][byte] = (unsigned short)crc;
    }
    for (place = 1; place < 4; place++)
        for (byte = 0; byte < 256; byte++) {
            unsigned short crc = crc_of[place - 1][byte];
            crc_of[place][byte] = (unsigned short)(crc << 8 ^ crc_of[0][crc >> 8]);
        }
}

static unsigned int
slot_of(const char *key, Py_ssize_t size)
{
    const unsigned char *at;
    unsigned int crc = 0;
    const char *open = memchr(key, '{', size);
    if (open != NULL) {
        const char *close = memchr(open + 1, '}', key + size - open - 1);
        if (close != NULL && close > open + 1) {
            key = open + 1;
            size = close - key;
        }
    }
    at = (const unsigned char *)key;
    for (; size >= 4; size -= 4, at += 4)
        crc = crc_of[3][at[0] ^ crc >> 8] ^ crc_of[2][at[1] ^ (crc & 255)] ^ crc_of[1][at[2]] ^ crc_of[0][at[3]];
    for (; size > 0; size--, at++)
        crc = (crc << 8 & 0xffff) ^ crc_of[0][crc >> 8 ^ *at];
    return crc & 16383;
}

static PyObject *
key_slot(PyObject *self, PyObject *key)
{
    if (!PyBytes_Check(key)) {
        PyErr_SetString(PyExc_TypeError, "a key must be bytes");
        return NULL;
    }
    return PyLong_FromLong(slot_of(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key)));
}

static PyObject *
mark_of_key(PyObject *self, PyObject *const *args, Py_ssize_t count)
{
    unsigned int slot;
    if (count != 2 || !PyByteArray_Check(args[0]) || !PyBytes_Check(args[1])) {
        PyErr_SetString(PyExc_TypeError, "mark_of_key(bytearray, bytes)");
        return NULL;
    }
    slot = slot_of(PyBytes_AS_STRING(args[1]), PyBytes_GET_SIZE(args[1]));
    if (slot >= (size_t)PyByteArray_GET_SIZE(args[0])) {
        PyErr_SetString(PyExc_IndexError, "there are more slots than marks");
        return NULL;
    }
    return PyLong_FromLong((unsigned char)PyByteArray_AS_STRING(args[0])[slot]);
}

static PyMethodDef methods[] = {
    {"split_requests", (PyCFunction)(void (*)(void))split_requests, METH_FASTCALL, NULL},
    {"release_requests", release_requests, METH_O, NULL},
    {"free_spare_requests", free_spare_requests, METH_NOARGS, NULL},
    {"share_name", share_name, METH_O, NULL},
    {"make_room", make_room, METH_O, NULL},
    {"fill", (PyCFunction)(void (*)(void))fill, METH_FASTCALL, NULL},
    {"receive", receive, METH_O, NULL},
    {"receive_into", (PyCFunction)(void (*)(void))receive_into, METH_FASTCALL, NULL},
    {"encode_plain", (PyCFunction)(void (*)(void))encode_plain, METH_FASTCALL, NULL},
    {"encode_bulk", encode_bulk, METH_O, NULL},
    {"take_joined", (PyCFunction)(void (*)(void))take_joined, METH_FASTCALL, NULL},
    {"add_request", (PyCFunction)(void (*)(void))add_request, METH_FASTCALL, NULL},
    {"put_request", (PyCFunction)(void (*)(void))put_request, METH_FASTCALL, NULL},
    {"key_slot", key_slot, METH_O, NULL},
    {"mark_of_key", (PyCFunction)(void (*)(void))mark_of_key, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_bytework", "Byte work in C; see miniredis/resp/bytework.py.", -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__bytework(void)
{
    fill_crc();
    if (shared_names == NULL && (shared_names = PyDict_New()) == NULL)
        return NULL;
    return PyModule_Create(&module);
}

/* The system calls of the hub.  miniredis/server/socket_calls.py has the same functions in Python, documents them, and is
 * used if this file was not compiled.  Only Linux has the hub, so the module is empty elsewhere.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#ifdef __linux__

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "../common/digits.h"

#define MOST_EVENTS 256
#define KIND_BITS 5

typedef union {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    struct sockaddr_storage room;
} Address;

/* 0 with an exception. */
static inline int
to_int(PyObject *object, int *found)
{
    const long number = PyLong_AsLong(object);
    *found = (int)number;
    if (number != *found)
        PyErr_SetString(PyExc_OverflowError, "the number is too large for a system call");
    return number == *found && (number != -1 || !PyErr_Occurred());
}

/* poll_events(poll: Epoll, fd: int, timeout_ms: int, most: int) -> list[int] */
static PyObject *
poll_events(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    struct epoll_event events[MOST_EVENTS];
    PyObject *found;
    int fd, timeout_ms, most, count;
    if (nargs != 4)
        return PyErr_Format(PyExc_TypeError, "poll_events(poll, fd: int, timeout_ms: int, most: int)");
    if (!to_int(args[1], &fd) || !to_int(args[2], &timeout_ms) || !to_int(args[3], &most))
        return NULL;
    /* Also without a timeout: compiled code gives other threads no other chance. */
    Py_BEGIN_ALLOW_THREADS
    count = epoll_wait(fd, events, Py_MIN(most, MOST_EVENTS), timeout_ms);
    Py_END_ALLOW_THREADS
    if (count < 0 && errno != EINTR)
        return PyErr_SetFromErrno(PyExc_OSError);
    found = PyList_New(Py_MAX(count, 0));
    for (int at = 0; found != NULL && at < count; at++) {
        const long long kinds = events[at].events & ((1 << KIND_BITS) - 1);
        PyObject *event = PyLong_FromLongLong((long long)events[at].data.fd << KIND_BITS | kinds);
        if (event == NULL)
            Py_CLEAR(found);
        else
            PyList_SET_ITEM(found, at, event);
    }
    return found;
}

/* send(fd: int, data: bytes) -> int */
static PyObject *
send_data(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t sent;
    int fd;
    if (nargs != 2 || !PyBytes_Check(args[1]))
        return PyErr_Format(PyExc_TypeError, "send(fd: int, data: bytes)");
    if (!to_int(args[0], &fd))
        return NULL;
    sent = send(fd, PyBytes_AS_STRING(args[1]), (size_t)PyBytes_GET_SIZE(args[1]), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0 && errno != EAGAIN && errno != EINTR)
        return PyErr_SetFromErrno(PyExc_OSError);
    return PyLong_FromSsize_t(Py_MAX(sent, 0));
}

/* A tuple that takes these new references; NULL if one of them is.  Py_BuildValue is slow. */
static PyObject *
pack_new(int count, PyObject **items)
{
    PyObject *tuple = PyErr_Occurred() ? NULL : PyTuple_New(count);
    for (int at = 0; at < count; at++)
        if (tuple == NULL)
            Py_XDECREF(items[at]);
        else
            PyTuple_SET_ITEM(tuple, at, items[at]);
    return tuple;
}

/* The tuple that the module `socket` has for an IP address; an empty one for any other. */
static PyObject *
name_of(const Address *address)
{
    char host[INET6_ADDRSTRLEN], *end = host;
    if (address->any.sa_family == AF_INET6) {
        inet_ntop(AF_INET6, &address->v6.sin6_addr, host, sizeof host);
        return Py_BuildValue("siII", host, ntohs(address->v6.sin6_port), ntohl(address->v6.sin6_flowinfo),
                             address->v6.sin6_scope_id);
    }
    if (address->any.sa_family != AF_INET)
        return PyTuple_New(0);
    for (int at = 0; at < 4; at++) { /* inet_ntop would call sprintf */
        end = put_digits(end, ((const unsigned char *)&address->v4.sin_addr)[at]);
        *end++ = '.';
    }
    return pack_new(2, (PyObject *[]){PyUnicode_FromStringAndSize(host, end - 1 - host),
                                      PyLong_FromLong(ntohs(address->v4.sin_port))});
}

/* accept(listening: socket) -> tuple[int, Name, bool] | None */
static PyObject *
accept_next(PyObject *module, PyObject *listening)
{
    Address peer;
    socklen_t size = sizeof peer;
    struct pollfd others = {.fd = PyObject_AsFileDescriptor(listening), .events = POLLIN};
    PyObject *accepted;
    int fd;
    if (others.fd < 0)
        return NULL;
    fd = accept4(others.fd, &peer.any, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0)
        return errno == EAGAIN || errno == EINTR ? Py_NewRef(Py_None) : PyErr_SetFromErrno(PyExc_OSError);
    accepted = pack_new(3, (PyObject *[]){PyLong_FromLong(fd), name_of(&peer), PyBool_FromLong(poll(&others, 1, 0))});
    if (accepted == NULL)
        close(fd);
    return accepted;
}

/* local_name(fd: int) -> Name */
static PyObject *
local_name(PyObject *module, PyObject *descriptor)
{
    Address local;
    socklen_t size = sizeof local;
    int fd;
    if (!to_int(descriptor, &fd))
        return NULL;
    return getsockname(fd, &local.any, &size) < 0 ? PyErr_SetFromErrno(PyExc_OSError) : name_of(&local);
}

#endif

static PyMethodDef methods[] = {
#ifdef __linux__
    {"poll_events", (PyCFunction)(void (*)(void))poll_events, METH_FASTCALL, NULL},
    {"send", (PyCFunction)(void (*)(void))send_data, METH_FASTCALL, NULL},
    {"accept", accept_next, METH_O, NULL},
    {"local_name", local_name, METH_O, NULL},
#endif
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_sockets", "System calls; see miniredis/server/socket_calls.py.", -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__sockets(void)
{
    return PyModule_Create(&module);
}

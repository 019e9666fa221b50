/* The handshake and records of TLS.  miniredis/server/tls_records.py does the same through pyOpenSSL, documents it, and
 * is used if this file was not compiled.  The functions are those of the OpenSSL library in the cryptography package;
 * Python passes their addresses and those of a connection.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <string.h>

#define RECORD_BYTES 16384
#define FED_BYTES 4096
#define RECEIVE_BYTES 65536
#define SSL_ERROR_WANT_READ 2
#define SSL_ERROR_ZERO_RETURN 6

enum { OPEN, CLOSED, BROKEN };

/* In the order of tls_addresses in miniredis/private_names.py. */
typedef struct {
    int (*SSL_read)(void *, void *, int);
    int (*SSL_write)(void *, const void *, int);
    int (*SSL_do_handshake)(void *);
    int (*SSL_shutdown)(void *);
    int (*SSL_get_error)(const void *, int);
    unsigned long (*ERR_get_error)(void);
    const char *(*ERR_reason_error_string)(unsigned long);
    void (*ERR_clear_error)(void);
    int (*BIO_read)(void *, void *, int);
    int (*BIO_write)(void *, const void *, int);
    long (*BIO_get_mem_data)(void *, char **);
    void *ssl, *incoming, *outgoing;
} Tls;

/* Most functions take the packed addresses and a byte string; -1 with an exception. */
static int
parse_arguments(PyObject *const *args, Py_ssize_t nargs, Tls *tls)
{
    if (nargs != 2 || !PyBytes_Check(args[0]) || PyBytes_GET_SIZE(args[0]) != sizeof *tls || !PyBytes_Check(args[1])) {
        PyErr_SetString(PyExc_TypeError, "expected the packed addresses of a connection, and bytes");
        return -1;
    }
    memcpy(tls, PyBytes_AS_STRING(args[0]), sizeof *tls);
    return 0;
}

static inline int
buffered(const Tls *tls, void *buffer)
{
    char *unused;
    return (int)tls->BIO_get_mem_data(buffer, &unused);
}

/* shake_hands(addresses: bytes, records: bytes) -> bool */
static PyObject *
shake_hands(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Tls tls;
    const char *reason = NULL;
    int size, result;
    if (parse_arguments(args, nargs, &tls) < 0)
        return NULL;
    if (PyBytes_GET_SIZE(args[1]) > RECORD_BYTES)
        return PyErr_Format(PyExc_ValueError, "at most %d bytes of a handshake can be taken at once", RECORD_BYTES);
    size = (int)PyBytes_GET_SIZE(args[1]);
    if (size == 0 || tls.BIO_write(tls.incoming, PyBytes_AS_STRING(args[1]), size) == size) {
        Py_BEGIN_ALLOW_THREADS
        result = tls.SSL_do_handshake(tls.ssl);
        Py_END_ALLOW_THREADS
        if (result > 0 || tls.SSL_get_error(tls.ssl, result) == SSL_ERROR_WANT_READ)
            return PyBool_FromLong(result > 0);
    }
    for (unsigned long error; (error = tls.ERR_get_error()) != 0;)
        reason = tls.ERR_reason_error_string(error); /* the last one, as `reason_of` takes it */
    PyErr_SetString(PyExc_ConnectionAbortedError, reason == NULL ? "the client has ended the handshake" : reason);
    return NULL;
}

/* write_close_notify(addresses: bytes) -> None */
static PyObject *
write_close_notify(PyObject *module, PyObject *addresses)
{
    Tls tls;
    if (parse_arguments((PyObject *[]){addresses, addresses}, 2, &tls) < 0)
        return NULL;
    if (tls.SSL_shutdown(tls.ssl) < 0)
        tls.ERR_clear_error();
    Py_RETURN_NONE;
}

/* decrypt(addresses: bytes, records: bytes) -> (data, answer, state) */
static PyObject *
decrypt_records(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    /* The GIL is held throughout.  Earlier input is at most a part of a record, or the last read of the handshake. */
    static char plain[RECEIVE_BYTES + 2 * RECORD_BYTES];
    Tls tls;
    PyObject *data, *answer, *code, *result;
    int size, fed = 0, filled = 0, state = OPEN;
    if (parse_arguments(args, nargs, &tls) < 0)
        return NULL;
    if (PyBytes_GET_SIZE(args[1]) + buffered(&tls, tls.incoming) > RECEIVE_BYTES)
        return PyErr_Format(PyExc_ValueError, "at most %d bytes can be decrypted at once", RECEIVE_BYTES);
    size = (int)PyBytes_GET_SIZE(args[1]);
    do {
        const int piece = Py_MIN(size - fed, FED_BYTES);
        if (piece > 0 && tls.BIO_write(tls.incoming, PyBytes_AS_STRING(args[1]) + fed, piece) != piece)
            state = BROKEN;
        fed += piece;
        /* OpenSSL does not read ahead and there is room for a whole record, so it keeps no complete one back. */
        while (state == OPEN && buffered(&tls, tls.incoming) > 0) {
            const int count = tls.SSL_read(tls.ssl, plain + filled, (int)sizeof plain - filled);
            const int error = count > 0 ? 0 : tls.SSL_get_error(tls.ssl, count);
            if (count > 0)
                filled += count;
            else if (error == SSL_ERROR_WANT_READ)
                break;
            else
                state = error == SSL_ERROR_ZERO_RETURN ? CLOSED : BROKEN;
        }
    } while (state == OPEN && fed < size);
    if (state == BROKEN)
        tls.ERR_clear_error();
    data = PyBytes_FromStringAndSize(plain, filled);
    answer = PyBytes_FromStringAndSize(NULL, buffered(&tls, tls.outgoing));
    if (answer != NULL && PyBytes_GET_SIZE(answer) > 0)
        tls.BIO_read(tls.outgoing, PyBytes_AS_STRING(answer), (int)PyBytes_GET_SIZE(answer));
    code = PyLong_FromLong(state);
    result = data == NULL || answer == NULL || code == NULL ? NULL : PyTuple_Pack(3, data, answer, code);
    Py_XDECREF(data);
    Py_XDECREF(answer);
    Py_XDECREF(code);
    return result;
}

/* encrypt(addresses: bytes, data: bytes) -> bytes */
static PyObject *
encrypt_records(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Tls tls;
    PyObject *records = NULL;
    Py_ssize_t left, filled = 0;
    const char *at;
    if (parse_arguments(args, nargs, &tls) < 0)
        return NULL;
    at = PyBytes_AS_STRING(args[1]);
    left = PyBytes_GET_SIZE(args[1]);
    do {
        const int taken = left == 0 ? 0 : tls.SSL_write(tls.ssl, at, (int)Py_MIN(left, RECORD_BYTES));
        const int size = buffered(&tls, tls.outgoing);
        Py_ssize_t room;
        if (left > 0 && taken <= 0) {
            tls.ERR_clear_error();
            Py_XDECREF(records);
            return PyErr_Format(PyExc_ConnectionAbortedError, "TLS has ended");
        }
        at += taken;
        left -= taken;
        room = filled + size + left + left / 64; /* with an estimate for the headers and tags of later records */
        if (records == NULL)
            records = PyBytes_FromStringAndSize(NULL, room);
        else if (left == 0 || filled + size > PyBytes_GET_SIZE(records))
            _PyBytes_Resize(&records, room);
        if (records != NULL && size > 0)
            tls.BIO_read(tls.outgoing, PyBytes_AS_STRING(records) + filled, size);
        filled += size;
    } while (records != NULL && left > 0);
    return records;
}

static PyMethodDef methods[] = {
    {"shake_hands", (PyCFunction)(void (*)(void))shake_hands, METH_FASTCALL, NULL},
    {"write_close_notify", write_close_notify, METH_O, NULL},
    {"decrypt", (PyCFunction)(void (*)(void))decrypt_records, METH_FASTCALL, NULL},
    {"encrypt", (PyCFunction)(void (*)(void))encrypt_records, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_tls", "Records of TLS in C; see miniredis/server/tls_records.py.", -1, methods, NULL, NULL, NULL,
    NULL,
};

PyMODINIT_FUNC
PyInit__tls(void)
{
    return PyModule_Create(&module);
}

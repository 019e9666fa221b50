/* Functions on vectors outside of an index; part of vectors.c.  miniredis/datatypes/vectors/vector_bytes.py documents
 * them, and has their twins.
 */

#include "../common/murmur.h"

/* vector_digest(vector) -> int */
static PyObject *
vector_digest(PyObject *module, PyObject *vector)
{
    Py_buffer view;
    uint64_t hash;
    if (PyObject_GetBuffer(vector, &view, PyBUF_SIMPLE) < 0)
        return NULL;
    hash = murmur64(view.buf, view.len, 0);
    PyBuffer_Release(&view);
    return PyLong_FromUnsignedLongLong(hash >> 4 | 1);
}

/* offset_of_part(whole, part) -> int */
static PyObject *
offset_of_part(PyObject *module, PyObject *const *args, Py_ssize_t count)
{
    Py_buffer part;
    const char *whole;
    Py_ssize_t at = 0, last;
    if (count != 2 || !PyBytes_Check(args[0]))
        return PyErr_Format(PyExc_TypeError, "expected bytes and a part of them");
    if (PyObject_GetBuffer(args[1], &part, PyBUF_SIMPLE) < 0)
        return NULL;
    whole = PyBytes_AS_STRING(args[0]);
    last = PyBytes_GET_SIZE(args[0]) - part.len;
    for (; at <= last && part.len > 0; at++) {
        const char *found = memchr(whole + at, *(const char *)part.buf, (size_t)(last - at + 1));
        at = found == NULL ? last + 1 : found - whole;
        if (found == NULL || memcmp(found, part.buf, (size_t)part.len) == 0)
            break;
    }
    PyBuffer_Release(&part);
    return at <= last ? PyLong_FromSsize_t(at) : PyErr_Format(PyExc_ValueError, "subsection not found");
}

/* packed_floats(numbers) -> bytes | None */
static PyObject *
packed_floats(PyObject *module, PyObject *numbers)
{
    PyObject *made;
    Py_ssize_t at;
    if (!PyList_Check(numbers))
        return PyErr_Format(PyExc_TypeError, "expected a list");
    made = PyBytes_FromStringAndSize(NULL, PyList_GET_SIZE(numbers) * (Py_ssize_t)sizeof(float));
    for (at = 0; made != NULL && at < PyList_GET_SIZE(numbers); at++) {
        PyObject *number = PyList_GET_ITEM(numbers, at);
        float single;
        if (PyFloat_CheckExact(number))
            single = (float)PyFloat_AS_DOUBLE(number);
        else if (!PyLong_CheckExact(number) || ((single = (float)PyLong_AsDouble(number)) == -1 && PyErr_Occurred())) {
            PyErr_Clear();
            Py_DECREF(made);
            Py_RETURN_NONE;
        }
        memcpy(PyBytes_AS_STRING(made) + at * sizeof single, &single, sizeof single);
    }
    return made;
}

/* -- matching digests
 *
 * The labels with one digest form a chain, from the highest down.  A hash table with linear probing has a slot for each
 * chain.  It uses Python's keyed hash, since clients choose the vectors and could make their digests collide.
 */

typedef struct {
    uint32_t any;  /* a label with the digest; NOBODY: the slot is free */
    uint32_t next; /* the highest one that is not matched yet, or NOBODY */
} Chain;

typedef struct {
    const char *digests; /* by label */
    Chain *slots;
    size_t mask;
    uint32_t *previous; /* by label: the next lower one of its chain, or NOBODY; itself once it is matched */
} Chains;

INLINE uint64_t
digest_at(const char *digests, size_t at)
{
    uint64_t digest;
    memcpy(&digest, digests + at * sizeof digest, sizeof digest);
    return digest;
}

/* The slot of a digest, or a free one. */
static Chain *
chains_find(const Chains *chains, uint64_t digest)
{
    size_t at = (size_t)PyHash_GetFuncDef()->hash(&digest, sizeof digest) & chains->mask;
    while (chains->slots[at].any != NOBODY && digest_at(chains->digests, chains->slots[at].any) != digest)
        at = (at + 1) & chains->mask;
    return &chains->slots[at];
}

/* -1 if there is no memory; the caller frees both arrays in any case. */
static int
chains_fill(Chains *chains, uint32_t end)
{
    size_t room = 2;
    uint32_t label;
    while (room < 2 * (size_t)end)
        room *= 2;
    chains->mask = room - 1;
    chains->slots = PyMem_RawMalloc(room * sizeof(Chain));
    chains->previous = PyMem_RawMalloc(((size_t)end + 1) * sizeof(uint32_t));
    if (chains->slots == NULL || chains->previous == NULL)
        return -1;
    memset(chains->slots, 0xFF, room * sizeof(Chain));
    for (label = 0; label < end; label++) {
        const uint64_t digest = digest_at(chains->digests, label);
        chains->previous[label] = label;
        if (digest != 0) {
            Chain *chain = chains_find(chains, digest);
            chains->previous[label] = chain->next;
            chain->any = chain->next = label;
        }
    }
    return 0;
}

/* Take a label with this digest out of its chain; NOBODY if none is left. */
static uint32_t
chains_take(Chains *chains, uint64_t digest)
{
    Chain *chain = chains_find(chains, digest);
    const uint32_t label = chain->next;
    if (label != NOBODY) {
        assert(chains->previous[label] != label);
        chain->next = chains->previous[label];
        chains->previous[label] = label;
    }
    return label;
}

static PyObject *
match_chains(Chains *chains, uint32_t end, const char *saved, uint32_t count)
{
    PyObject *labels = PyBytes_FromStringAndSize(NULL, (Py_ssize_t)(count * sizeof(uint32_t)));
    PyObject *unmatched = labels == NULL ? NULL : PyList_New(0);
    uint32_t at, gone = 0;
    for (at = 0; unmatched != NULL && at < count; at++) {
        const uint64_t digest = digest_at(saved, at);
        uint32_t label = digest == 0 ? NOBODY : chains_take(chains, digest);
        if (digest != 0 && label == NOBODY)
            label = end + gone++;
        memcpy(PyBytes_AS_STRING(labels) + at * sizeof label, &label, sizeof label);
    }
    for (at = 0; unmatched != NULL && at < end; at++)
        if (chains->previous[at] != at) {
            PyObject *label = PyLong_FromUnsignedLong(at);
            if (label == NULL || PyList_Append(unmatched, label) < 0)
                Py_CLEAR(unmatched);
            Py_XDECREF(label);
        }
    if (unmatched != NULL)
        return Py_BuildValue("(NkN)", labels, (unsigned long)gone, unmatched);
    Py_XDECREF(labels);
    return NULL;
}

/* match_digests(saved, present) -> (labels, gone, unmatched) */
static PyObject *
match_digests(PyObject *module, PyObject *args)
{
    Py_buffer saved, present;
    PyObject *result;
    Chains chains = {0};
    if (!PyArg_ParseTuple(args, "y*y*", &saved, &present))
        return NULL;
    chains.digests = present.buf;
    if (saved.len % 8 || present.len % 8 || saved.len / 8 > MAX_LABELS || present.len / 8 > MAX_LABELS)
        result = refuse_links();
    else if (chains_fill(&chains, (uint32_t)(present.len / 8)) < 0)
        result = PyErr_NoMemory();
    else
        result = match_chains(&chains, (uint32_t)(present.len / 8), saved.buf, (uint32_t)(saved.len / 8));
    PyMem_RawFree(chains.slots);
    PyMem_RawFree(chains.previous);
    PyBuffer_Release(&saved);
    PyBuffer_Release(&present);
    return result;
}

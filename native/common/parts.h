/* How a container in C shows its parts to defragmentation (native/defrag), which may move each of them.
 *
 * The container's type has a function that passes one *piece*, a few of its parts, to a visitor, and returns the cursor
 * of the next piece, or 0 after the last.  The first cursor is 0.  The container may change between two calls, so any
 * cursor must be harmless.  While it does not change, no reference may be passed twice.
 *
 * The container's own struct may move too, so nothing may point into it.
 */

#ifndef MINIREDIS_PARTS_H
#define MINIREDIS_PARTS_H

#define PARTS_ATTRIBUTE "_visit_piece"
#define PIECE_ITEMS 8

/* Neither function fails or runs Python code. */
typedef struct Visitor Visitor;
struct Visitor {
    /* The place of a whole allocation from now on; NULL stays NULL. */
    void *(*block)(Visitor *, void *start, size_t size, PyMemAllocatorDomain);
    /* The copy that is to replace an object, as a borrowed reference, or NULL. */
    PyObject *(*copy_of)(Visitor *, PyObject *);
};

typedef size_t (*VisitPiece)(PyObject *container, size_t cursor, Visitor *);

#define VISIT_BLOCK(visitor, start, size, domain) ((start) = (visitor)->block(visitor, start, size, PYMEM_DOMAIN_##domain))

/* Visit the reference that is stored at `place`, which need not be aligned. */
static inline void
visit_reference(Visitor *visitor, void *place)
{
    PyObject *object, *copy;
    memcpy(&object, place, sizeof object);
    if (object != NULL && (copy = visitor->copy_of(visitor, object)) != NULL) {
        Py_INCREF(copy);
        memcpy(place, &copy, sizeof copy);
        Py_DECREF(object);
    }
}

/* As PyType_Ready, for the type of a container. */
static inline int
ready_container(PyTypeObject *type, VisitPiece visit)
{
    PyObject *capsule = PyType_Ready(type) < 0 ? NULL : PyCapsule_New((void *)visit, PARTS_ATTRIBUTE, NULL);
    const int outcome = capsule == NULL ? -1 : PyDict_SetItemString(type->tp_dict, PARTS_ATTRIBUTE, capsule);
    Py_XDECREF(capsule);
    PyType_Modified(type);
    return outcome;
}

#endif

/* The class Walker: finds out where data lies in memory, and moves it; app/reclaiming/defrag.py decides when and where.
 *
 * A walk begins at a root and goes in steps, between which the data may change.  A step counts the references that it
 * meets.  When it has met as many as an object has, it *owns* the object: nobody else can notice if a copy replaces it.
 * Only such objects are entered and moved, so a walk never leaves the data, and needs no code for each type of value.
 *
 *   1. explore   reads pieces of containers, depth first, and lists the objects that it owns, each after its holders
 *   2. count     in the first walk: adds them to their regions (regions.h)
 *      move      in the second: copies those in sources, reads the same pieces again to put the copies in their places,
 *                and frees the originals
 *
 * Invariants:
 * - No Python code runs during a step.  So only `waiting` needs references of its own.
 * - A step reads no piece twice: an object in `waiting` has a reference that no step meets, so it is never owned.
 * - References are counted exactly, except those to numbers: compiled code lends cached ones for its integers in C.
 *   Only a number or a short text may be copied although references to it remain.
 * - A step that is exhausted leaves `waiting` as it was, and the next one goes the same way.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <assert.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "arenas.h"
#include "objects.h"

#define USUAL_WORK 1024 /* parts after which a step ends, if it is between two pieces of a long container */
#define MOST_WORK 12288 /* and after which it ends anywhere, although a value's shared objects may then stay */
#define LONG_FROM 64    /* the cursor */
#define MOST_MET 16384  /* objects in a step; further ones are ignored */
#define MOST_SPLIT 4
#define LONGEST_SPLIT 128

typedef struct {
    PyObject *object;
    size_t cursor;
} Piece;

typedef struct {
    PyObject *object, *copy;
    uint32_t references;
    uint16_t place; /* in `places` */
    uint8_t kind, is_owned : 1, is_fixed : 1;
} Met;

typedef struct {
    Met met[MOST_MET];
    uint16_t places[2 * MOST_MET]; /* by open addressing: an index of `met` plus 1 */
    uint16_t owned[MOST_MET];
    Piece unread[MOST_MET + 1], read[MOST_WORK];
    size_t met_count, owned_count, unread_count, read_count, work;
} Step;

typedef struct {
    PyObject_HEAD
    Visitor visitor;
    PyObject *classes;
    Regions regions;
    PyObject *pieces; /* a root that is a tuple of pieces, until a step has read them */
    Piece *waiting;
    size_t waiting_count, moved;
    int is_moving;
    Step *step;
} Walker;

#define WALKER_OF(member) ((Walker *)((char *)(member) - offsetof(Walker, visitor)))

static inline uint16_t *
place_of(Step *step, PyObject *object)
{
    size_t at = scatter((uintptr_t)object >> 4, 2 * MOST_MET);
    while (step->places[at] != 0 && step->met[step->places[at] - 1].object != object)
        at = (at + 1) % (2 * MOST_MET);
    return &step->places[at];
}

/* -- exploring */

/* Whether each step may make a copy of its own: such objects are shared only to save a few bytes. */
static inline int
may_split(PyObject *object, Kind kind)
{
    if (kind == BYTES)
        return Py_REFCNT(object) <= MOST_SPLIT && Py_SIZE(object) <= LONGEST_SPLIT;
    return kind == STRING ? PyUnicode_GET_LENGTH(object) <= LONGEST_SPLIT : kind == NUMBER && Py_REFCNT(object) <= MOST_SPLIT;
}

static void
meet(Walker *walker, PyObject *object, int is_fixed)
{
    Step *step = walker->step;
    uint16_t *place;
    Met *met;
    step->work++;
    if (Py_REFCNT(object) > MOST_WORK || step->met_count == MOST_MET)
        return;
    if (*(place = place_of(step, object)) == 0) {
        step->met[step->met_count] = (Met){object, NULL, 0, (uint16_t)(place - step->places), kind_of(object, walker->classes)};
        *place = (uint16_t)++step->met_count;
    }
    met = &step->met[*place - 1];
    met->is_fixed |= is_fixed;
    met->references++;
    if (met->is_owned || (met->references < Py_REFCNT(object) && !may_split(object, met->kind)))
        return;
    met->is_owned = 1;
    step->owned[step->owned_count++] = *place - 1;
    if (met->kind >= TUPLE)
        step->unread[step->unread_count++] = (Piece){object, 0};
}

static PyObject *
meet_object(Visitor *visitor, PyObject *object)
{
    meet(WALKER_OF(visitor), object, 0);
    return NULL;
}

static void
meet_fixed(Visitor *visitor, PyObject *object)
{
    meet(WALKER_OF(visitor), object, 1);
}

static void *
meet_block(Visitor *visitor, void *start, size_t size, PyMemAllocatorDomain domain)
{
    Walker *walker = WALKER_OF(visitor);
    walker->step->work++;
    if (start != NULL && !walker->is_moving)
        regions_count(&walker->regions, start, size, domain != PYMEM_DOMAIN_RAW && size <= SMALL_BYTES, 1);
    return start;
}

/* Begins with the pieces that are in `read` already.  Returns how many of the waiting ones it has not begun. */
static size_t
explore(Walker *walker)
{
    Step *step = walker->step;
    const size_t usual_work = step->read_count > 0 ? MOST_WORK : USUAL_WORK;
    size_t at, left = walker->waiting_count;
    walker->visitor = (Visitor){meet_block, meet_object};
    for (at = 0; at < step->read_count; at++, step->work++)
        visit_piece(step->read[at].object, step->read[at].cursor, walker->classes, &walker->visitor, meet_fixed);
    while (step->work < MOST_WORK && (step->unread_count > 0 || left > 0)) {
        Piece *piece;
        if (step->unread_count == 0)
            step->unread[step->unread_count++] = walker->waiting[--left];
        piece = &step->unread[step->unread_count - 1];
        if (piece->object == NULL) {
            step->unread_count--;
            continue;
        }
        if (step->work++ >= usual_work && piece->cursor >= LONG_FROM)
            break;
        step->read[step->read_count++] = *piece;
        piece->cursor = visit_piece(piece->object, piece->cursor, walker->classes, &walker->visitor, meet_fixed);
        if (piece->cursor == 0)
            piece->object = NULL;
    }
    return left;
}

/* An object that is not owned counts with the share of its references that were met; a vector, with its own root. */
static void
count_objects(Walker *walker)
{
    const Met *met;
    for (met = walker->step->met; met < walker->step->met + walker->step->met_count; met++) {
        const Extent extent = extent_of(met->object, met->kind);
        const int is_movable = met->is_owned && !met->is_fixed && can_copy(met->object, met->kind, extent);
        const size_t parts = met->is_owned ? 1 : (size_t)Py_REFCNT(met->object) / met->references;
        if (!met->is_owned && met->kind == BYTES && extent.size > SMALL_BYTES)
            continue;
        regions_count(&walker->regions, block_of(met->object), extent.size / parts, extent.size <= SMALL_BYTES, is_movable);
        if (extent.items_size > 0)
            regions_count(&walker->regions, extent.items, extent.items_size / parts, extent.items_size <= SMALL_BYTES, is_movable);
    }
}

/* -- moving */

static PyObject *
copy_of(Visitor *visitor, PyObject *object)
{
    Step *step = WALKER_OF(visitor)->step;
    const uint16_t place = *place_of(step, object);
    return place == 0 ? NULL : step->met[place - 1].copy;
}

static void
ignore_fixed(Visitor *visitor, PyObject *object)
{
}

static void *
move_block(Visitor *visitor, void *start, size_t size, PyMemAllocatorDomain domain)
{
    void *copy;
    if (start == NULL || size > MOST_MOVED || !is_in_source(directed, start) || is_exhausted(directed)
        || (copy = directed_block(domain, size)) == NULL)
        return start;
    memcpy(copy, start, size);
    free_block(domain, start);
    directed->effort += BLOCK_EFFORT + size;
    WALKER_OF(visitor)->moved++;
    return copy;
}

static int
has_copied_key(Walker *walker, PyObject *dict)
{
    Py_ssize_t position = 0;
    PyObject *key;
    while (PyDict_Next(dict, &position, &key, NULL))
        if (copy_of(&walker->visitor, key) != NULL)
            return 1;
    return 0;
}

/* The last ones come first, so that the keys of a dict are copied before it. */
static void
copy_objects(Walker *walker)
{
    Step *step = walker->step;
    PyObject *taken = NULL;
    size_t at;
    for (at = step->owned_count; at-- > 0 && !is_exhausted(directed);) {
        Met *met = &step->met[step->owned[at]];
        const Extent extent = extent_of(met->object, met->kind);
        if (met->is_fixed || !can_copy(met->object, met->kind, extent)
            || !(is_in_source(directed, block_of(met->object)) || (extent.items_size > 0 && is_in_source(directed, extent.items))
                 || (met->kind == DICT && has_copied_key(walker, met->object))))
            continue;
        if ((taken != NULL || (taken = take_free_lists()) != NULL)
            && (met->copy = copy_object(met->object, met->kind, &walker->visitor, taken)) != NULL) {
            Py_INCREF(met->object);
            if (PyObject_GC_IsTracked(met->copy) && !PyObject_GC_IsTracked(met->object))
                PyObject_GC_UnTrack(met->copy);
        }
        PyErr_Clear();
        directed->effort += BLOCK_EFFORT + extent.size + extent.items_size;
    }
    Py_XDECREF(taken);
}

static inline PyObject *
present_object(Walker *walker, PyObject *object)
{
    PyObject *copy = copy_of(&walker->visitor, object);
    return copy == NULL ? object : copy;
}

static void
move_parts(Walker *walker)
{
    Step *step = walker->step;
    size_t at;
    walker->visitor = (Visitor){move_block, copy_of};
    copy_objects(walker);
    for (at = 0; at < step->read_count; at++)
        visit_piece(present_object(walker, step->read[at].object), step->read[at].cursor, walker->classes, &walker->visitor, ignore_fixed);
    for (at = 0; at < step->unread_count; at++)
        step->unread[at].object = present_object(walker, step->unread[at].object);
    for (at = 0; at < step->owned_count; at++) {
        const Met *met = &step->met[step->owned[at]];
        if (met->copy != NULL) {
            walker->moved += Py_REFCNT(met->object) == 1;
            free_original(met->object, met->kind);
            Py_DECREF(met->copy);
        }
    }
}

/* -- the class */

/* Replace the waiting pieces from `left` on with these.  Dropping the former may run any code. */
static int
replace_waiting(Walker *walker, size_t left, const Piece *pieces, size_t count)
{
    Piece *former = walker->waiting, *waiting = PyMem_RawMalloc((left + count) * sizeof(Piece));
    size_t at, former_count = walker->waiting_count;
    if (waiting == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    for (at = 0; at < left; at++)
        waiting[at] = former[at];
    walker->waiting = waiting;
    for (walker->waiting_count = left, at = 0; at < count; at++)
        if (pieces[at].object != NULL)
            waiting[walker->waiting_count++] = (Piece){Py_NewRef(pieces[at].object), pieces[at].cursor};
    while (former_count > left)
        Py_DECREF(former[--former_count].object);
    PyMem_RawFree(former);
    return 0;
}

/* Put pieces, a tuple of (container, cursor), into `read`.  Those of one container could overlap. */
static int
read_pieces(Step *step, PyObject *pieces)
{
    for (step->read_count = 0; pieces != NULL && step->read_count < (size_t)Py_SIZE(pieces); step->read_count++) {
        Piece *piece = &step->read[step->read_count], *other = step->read;
        Py_ssize_t cursor;
        if (!PyArg_ParseTuple(PyTuple_GET_ITEM(pieces, step->read_count), "On", &piece->object, &cursor))
            return -1;
        piece->cursor = (size_t)cursor;
        while (other->object != piece->object)
            other++;
        if (other != piece || cursor < 0 || step->read_count + 1 == MOST_WORK) {
            PyErr_SetString(PyExc_ValueError, "a root needs few pieces, of different containers");
            return -1;
        }
    }
    return 0;
}

static PyObject *
walker_begin(Walker *walker, PyObject *root)
{
    const int is_pieces = PyTuple_CheckExact(root);
    Py_XSETREF(walker->pieces, is_pieces ? Py_NewRef(root) : NULL);
    return replace_waiting(walker, 0, &(Piece){root, 0}, !is_pieces) < 0 ? NULL : Py_NewRef(Py_None);
}

static PyObject *
walker_step(Walker *walker, PyObject *unused)
{
    Step *step = walker->step;
    const size_t progress = walker->moved + walker->regions.plugged;
    size_t left;
    int collects;
    if (read_pieces(step, walker->pieces) < 0)
        return NULL;
    collects = PyGC_Disable();
    while (step->met_count > 0)
        step->places[step->met[--step->met_count].place] = 0;
    step->owned_count = step->unread_count = step->work = 0;
    begin_directing(&walker->regions, STEP_EFFORT);
    left = explore(walker);
    (walker->is_moving ? move_parts : count_objects)(walker);
    end_directing();
    if (collects)
        PyGC_Enable();
    if (is_exhausted(&walker->regions) && walker->moved + walker->regions.plugged > progress)
        Py_RETURN_TRUE;
    if (replace_waiting(walker, left, step->unread, step->unread_count) < 0)
        return NULL;
    Py_CLEAR(walker->pieces);
    return PyBool_FromLong(walker->waiting_count > 0);
}

static PyObject *
walker_regions(Walker *walker, PyObject *unused)
{
    PyObject *found = PyList_New(0);
    const Region *region;
    for (region = walker->regions.table; found != NULL && region < walker->regions.table + walker->regions.capacity; region++)
        if (region->number != 0) {
            PyObject *row = Py_BuildValue("nNnn", (Py_ssize_t)region->number, PyBool_FromLong(region->is_small),
                                          (Py_ssize_t)region->movable, (Py_ssize_t)region->fixed);
            if (row == NULL || PyList_Append(found, row) < 0)
                Py_CLEAR(found);
            Py_XDECREF(row);
        }
    return found;
}

static PyObject *
walker_add_source(Walker *walker, PyObject *number)
{
    Region *region = regions_find(&walker->regions, PyLong_AsSize_t(number));
    if (region->number == 0) {
        PyErr_SetString(PyExc_ValueError, "no data was found in this region");
        return NULL;
    }
    region->is_source = walker->is_moving = 1;
    walker->regions.unplugged = 0;
    Py_RETURN_NONE;
}

/* Keep all new objects of the process out of the sources until the next `step` or `unplug`, with a limited effort. */
static PyObject *
walker_direct(Walker *walker, PyObject *unused)
{
    begin_directing(&walker->regions, 8 * STEP_EFFORT);
    Py_RETURN_NONE;
}

static PyObject *
walker_unplug(Walker *walker, PyObject *unused)
{
    return PyBool_FromLong(regions_unplug(&walker->regions));
}

static PyObject *
walker_moved(Walker *walker, PyObject *unused)
{
    return PyLong_FromSize_t(walker->moved);
}

static PyObject *
walker_new(PyTypeObject *type, PyObject *args, PyObject *keywords)
{
    PyObject *classes, *known;
    Py_ssize_t position = 0;
    Walker *walker;
    int bits, is_valid = 1;
    if (!PyArg_ParseTuple(args, "O!i:Walker", &PyDict_Type, &classes, &bits))
        return NULL;
    while (is_valid && PyDict_Next(classes, &position, NULL, &known))
        is_valid = known == Py_None || PyTuple_CheckExact(known) || PyCapsule_IsValid(known, PARTS_ATTRIBUTE);
    if (!is_valid || bits < 8 || bits > 30) {
        PyErr_SetString(PyExc_ValueError, "a walker needs descriptions of classes, and from 8 to 30 bits");
        return NULL;
    }
    if ((walker = (Walker *)type->tp_alloc(type, 0)) == NULL)
        return NULL;
    walker->regions.bits = bits;
    walker->classes = PyDict_Copy(classes);
    if (walker->classes != NULL && (walker->step = PyMem_RawCalloc(1, sizeof(Step))) != NULL && regions_grow(&walker->regions))
        return (PyObject *)walker;
    Py_DECREF(walker);
    return PyErr_NoMemory();
}

static void
walker_dealloc(Walker *walker)
{
    while (regions_unplug(&walker->regions))
        ;
    while (walker->waiting_count > 0)
        Py_DECREF(walker->waiting[--walker->waiting_count].object);
    Py_XDECREF(walker->pieces);
    Py_XDECREF(walker->classes);
    PyMem_RawFree(walker->waiting);
    PyMem_RawFree(walker->regions.table);
    PyMem_RawFree(walker->step);
    Py_TYPE(walker)->tp_free(walker);
}

#define ENTRY(name, flags) {#name, (PyCFunction)walker_##name, flags, NULL}

static PyMethodDef walker_methods[] = {
    ENTRY(begin, METH_O), ENTRY(step, METH_NOARGS), ENTRY(regions, METH_NOARGS), ENTRY(add_source, METH_O),
    ENTRY(direct, METH_NOARGS), ENTRY(unplug, METH_NOARGS), ENTRY(moved, METH_NOARGS), {NULL, NULL, 0, NULL},
};

static PyTypeObject WalkerType = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "miniredis.native._defrag.Walker",
    .tp_basicsize = sizeof(Walker),
    .tp_flags = Py_TPFLAGS_DEFAULT,
    .tp_new = walker_new,
    .tp_dealloc = (destructor)walker_dealloc,
    .tp_methods = walker_methods,
};

static PyMethodDef methods[] = {
    {"align_arenas", align_arenas, METH_NOARGS, NULL}, {"release_pools", release_pools, METH_O, NULL}, {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_defrag", "Moves data in memory; see miniredis/app/reclaiming/defrag.py.", -1, methods,
};

PyMODINIT_FUNC
PyInit__defrag(void)
{
    PyObject *created = (sizeof_name = PyUnicode_InternFromString("__sizeof__")) == NULL ? NULL : PyModule_Create(&module);
    if (created != NULL && PyModule_AddType(created, &WalkerType) < 0)
        Py_CLEAR(created);
    return created;
}

/* The class `Pairs`: score_tree.h for Python.  `PairsInPython` in miniredis/datatypes/sorted_sets/score_pairs.py has
 * the same methods and documents them.  No method runs Python code, so the tree cannot change during one.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stddef.h>

#include "../common/prefetch.h"
#include "score_tree.h"

#include "../formats/rdb_reading.h"

enum { PAIRS_SAME, PAIRS_ADDED, PAIRS_CHANGED };

#define PAIRS_BATCH 32        /* members that are prefetched together */
#define PAIRS_LOADED_TEXT 4096 /* a longer member of a file is left to Python */

static PyTypeObject PairsType;

static inline int
pairs_begin(const Tree *tree, Py_ssize_t nargs, Py_ssize_t expected)
{
    if (tree->root != NULL)
        return pair_expect(nargs, expected);
    PyErr_SetString(PyExc_RuntimeError, "the pairs were freed");
    return -1;
}

/* Find the member in `object`. */
static inline int
pairs_locate(const Tree *tree, PyObject *object, Text *member, uint32_t *position, Spot *spot)
{
    if (pair_parse_member(object, member) < 0)
        return -1;
    *position = (uint32_t)PyObject_Hash(object);
    *spot = tree_find(tree, *position, *member);
    return 0;
}

static int
pairs_expect_list(PyObject *object)
{
    if (PyList_CheckExact(object))
        return 0;
    PyErr_SetString(PyExc_TypeError, "expected a list");
    return -1;
}

/* -- one member */

static PyObject *
pairs_get(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    uint32_t position;
    Text member;
    Spot spot;
    if (pairs_begin(tree, nargs, 1) < 0 || pairs_locate(tree, args[0], &member, &position, &spot) < 0)
        return NULL;
    return spot.leaf == NULL ? Py_NewRef(Py_None) : PyFloat_FromDouble(leaf_score(spot.leaf, spot.at));
}

static PyObject *
pairs_rank(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    uint32_t position;
    Text member;
    Spot spot;
    if (pairs_begin(tree, nargs, 1) < 0 || pairs_locate(tree, args[0], &member, &position, &spot) < 0)
        return NULL;
    return PyLong_FromSsize_t(spot.leaf == NULL ? -1 : (Py_ssize_t)tree_rank_of(spot));
}

static int
pairs_store(Tree *tree, PyObject *object, PyObject *number)
{
    uint32_t position;
    double score;
    Text member;
    Spot spot;
    if (pair_parse_score(number, &score) < 0 || pairs_locate(tree, object, &member, &position, &spot) < 0)
        return -1;
    if (spot.leaf == NULL)
        return tree_add(tree, position, member, object, score) < 0 ? -1 : PAIRS_ADDED;
    if (leaf_score(spot.leaf, spot.at) == score)
        return PAIRS_SAME;
    return tree_change(tree, spot, position, member, object, score) < 0 ? -1 : PAIRS_CHANGED;
}

static PyObject *
pairs_put(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    const int outcome = pairs_begin(tree, nargs, 2) < 0 ? -1 : pairs_store(tree, args[0], args[1]);
    return outcome < 0 ? NULL : PyLong_FromLong(outcome);
}

static PyObject *
pairs_remove(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    uint32_t position;
    Text member;
    Spot spot;
    if (pairs_begin(tree, nargs, 1) < 0 || pairs_locate(tree, args[0], &member, &position, &spot) < 0)
        return NULL;
    if (spot.leaf == NULL)
        Py_RETURN_FALSE;
    index_remove(&tree->index, index_slot_of(&tree->index, position, spot.leaf->number));
    tree_erase(tree, spot.leaf, spot.at, spot.at + 1);
    Py_RETURN_TRUE;
}

/* -- ranks */

static PyObject *
pairs_count_below(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    Bound bound = {.has_score = 1};
    if (pairs_begin(tree, nargs, 2) < 0 || pair_parse_score(args[0], &bound.score) < 0)
        return NULL;
    bound.is_inclusive = args[1] == Py_True;
    return PyLong_FromSize_t(tree_rank_of(tree_search(tree, &bound)));
}

static PyObject *
pairs_count_before(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    Bound bound = {.has_member = 1};
    if (pairs_begin(tree, nargs, 2) < 0 || pair_parse_member(args[0], &bound.member) < 0)
        return NULL;
    bound.is_inclusive = args[1] == Py_True;
    return PyLong_FromSize_t(tree_rank_of(tree_search(tree, &bound)));
}

static PyObject *
pairs_read(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    Spot spot = {NULL, 0};
    size_t rank, stop;
    PairList found;
    if (pairs_begin(tree, nargs, 3) < 0 || pair_parse_range(args, tree->index.count, &rank, &stop) < 0)
        return NULL;
    for (found = pair_list_begin(stop - rank, args[2]); rank < stop && found.list != NULL; rank++) {
        spot = tree_step(tree, spot, 1, rank);
        pair_list_add(&found, leaf_member(spot.leaf, spot.at), leaf_score(spot.leaf, spot.at));
    }
    return found.list;
}

static PyObject *
pairs_pick(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    PairList found;
    Py_ssize_t at;
    if (pairs_begin(tree, nargs, 2) < 0 || pairs_expect_list(args[0]) < 0)
        return NULL;
    found = pair_list_begin((size_t)PyList_GET_SIZE(args[0]), args[1]);
    for (at = 0; found.list != NULL && at < PyList_GET_SIZE(args[0]); at++) {
        const size_t rank = PyLong_AsSize_t(PyList_GET_ITEM(args[0], at));
        Spot spot;
        if (rank >= tree->index.count) {
            Py_DECREF(found.list);
            PyErr_SetString(PyExc_IndexError, "a rank is out of range");
            return NULL;
        }
        spot = tree_at(tree, rank);
        pair_list_add(&found, leaf_member(spot.leaf, spot.at), leaf_score(spot.leaf, spot.at));
    }
    return found.list;
}

static PyObject *
pairs_reply(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    size_t start, stop, done;
    Spot spot = {NULL, 0};
    PairReply reply;
    if (pairs_begin(tree, nargs, 5) < 0 || pair_parse_range(args, tree->index.count, &start, &stop) < 0
        || pair_reply_begin(&reply, args + 2, stop - start) < 0)
        return NULL;
    for (done = 0; done < stop - start; done++) {
        char text[DOUBLE_TEXT];
        int size;
        spot = reply.is_backwards ? tree_step(tree, spot, -1, stop - 1 - done) : tree_step(tree, spot, 1, start + done);
        size = reply.with_scores ? pair_score_text(leaf_score(spot.leaf, spot.at), text) : 0;
        if (size < 0 || pair_reply_add(&reply, leaf_member(spot.leaf, spot.at), (Text){text, (size_t)size}) < 0) {
            Py_XDECREF(reply.out.bytes);
            return NULL;
        }
    }
    return end_records(&reply.out);
}

static PyObject *
pairs_delete(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    size_t start, stop;
    if (pairs_begin(tree, nargs, 2) < 0 || pair_parse_range(args, tree->index.count, &start, &stop) < 0)
        return NULL;
    tree_delete(tree, start, stop - start);
    Py_RETURN_NONE;
}

/* -- many members */

static void
pairs_fetch_leaves(const Tree *tree, const uint32_t *positions, int count)
{
    int at;
    tree_fetch_slots(tree, positions, count);
    for (at = 0; at < count; at++) {
        Walk walk = index_walk(&tree->index, positions[at], (uint64_t)positions[at] + 1);
        const Slot *slot = walk_next(&walk);
        const char *leaf = slot == NULL ? NULL : (const char *)tree->leaves[slot->ref].leaf;
        size_t offset;
        for (offset = 0; leaf != NULL && offset < sizeof(Leaf); offset += 64)
            prefetch_to_read(leaf + offset);
    }
}

/* Prefetch for the next members of a list, if a batch begins at `start`. */
static void
pairs_fetch_listed(const Tree *tree, PyObject *members, Py_ssize_t start)
{
    uint32_t positions[PAIRS_BATCH];
    int count = 0;
    if (start % PAIRS_BATCH != 0)
        return;
    while (count < PAIRS_BATCH && start < PyList_GET_SIZE(members) && PyBytes_CheckExact(PyList_GET_ITEM(members, start)))
        positions[count++] = (uint32_t)PyObject_Hash(PyList_GET_ITEM(members, start++));
    if (count > 0)
        pairs_fetch_leaves(tree, positions, count);
}

static PyObject *
pairs_find(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    PairList found = {NULL, 0, PAIR_SCORE};
    if (pairs_begin(tree, nargs, 1) < 0 || pairs_expect_list(args[0]) < 0)
        return NULL;
    found.list = PyList_New(PyList_GET_SIZE(args[0]));
    while (found.list != NULL && found.filled < PyList_GET_SIZE(found.list)) {
        pairs_fetch_listed(tree, args[0], found.filled);
        pair_list_take(&found, pairs_get(tree, &PyList_GET_ITEM(args[0], found.filled), 1));
    }
    return found.list;
}

static PyObject *
pairs_put_all(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t at;
    if (pairs_begin(tree, nargs, 2) < 0 || pairs_expect_list(args[0]) < 0 || pairs_expect_list(args[1]) < 0)
        return NULL;
    for (at = 0; at < PyList_GET_SIZE(args[0]) && at < PyList_GET_SIZE(args[1]); at++) {
        pairs_fetch_listed(tree, args[0], at);
        if (pairs_store(tree, PyList_GET_ITEM(args[0], at), PyList_GET_ITEM(args[1], at)) < 0)
            return NULL;
    }
    Py_RETURN_NONE;
}

static PyObject *
pairs_fetch(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    uint32_t positions[PAIRS_BATCH];
    Py_ssize_t at, word;
    int count = 0;
    if (pairs_begin(tree, nargs, 2) < 0 || pairs_expect_list(args[0]) < 0)
        return NULL;
    if ((word = PyLong_AsSsize_t(args[1])) == -1 && PyErr_Occurred())
        return NULL;
    for (at = 0; at < PyList_GET_SIZE(args[0]); at++) {
        PyObject *request = PyList_GET_ITEM(args[0], at);
        if (PyList_CheckExact(request) && word >= 0 && word < PyList_GET_SIZE(request)
            && PyBytes_CheckExact(PyList_GET_ITEM(request, word)))
            positions[count++] = (uint32_t)PyObject_Hash(PyList_GET_ITEM(request, word));
        if (count == PAIRS_BATCH || (count > 0 && at + 1 == PyList_GET_SIZE(args[0]))) {
            pairs_fetch_leaves(tree, positions, count);
            count = 0;
        }
    }
    Py_RETURN_NONE;
}

/* Append the members of a leaf that have this position. */
static int
pairs_append_members(PyObject *found, const Leaf *leaf, uint32_t position)
{
    int at, outcome = 0;
    for (at = 0; outcome == 0 && at < leaf->node.count; at++)
        if (leaf->tags[at] % TREE_LONG == position % TREE_LONG && tree_position(leaf_member(leaf, at)) == position) {
            const Text member = leaf_member(leaf, at);
            PyObject *object = PyBytes_FromStringAndSize(member.text, (Py_ssize_t)member.size);
            outcome = object == NULL ? -1 : PyList_Append(found, object);
            Py_XDECREF(object);
        }
    return outcome;
}

static PyObject *
pairs_scan(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    const Slot *slot, *first = NULL, *earlier;
    long long cursor, count;
    PyObject *found;
    Walk walk;
    if (pairs_begin(tree, nargs, 2) < 0)
        return NULL;
    cursor = PyLong_AsLongLong(args[0]);
    count = PyLong_AsLongLong(args[1]);
    if (PyErr_Occurred() || (found = PyList_New(0)) == NULL)
        return NULL;
    walk = index_walk(&tree->index, (uint64_t)cursor, INDEX_END);
    while ((slot = walk_next(&walk)) != NULL) {
        if (first == NULL || first->position != slot->position) {
            if (first != NULL && PyList_GET_SIZE(found) >= count)
                break;
            first = slot;
        }
        /* Slots of one position are in one segment; several of them may name the same leaf. */
        for (earlier = first; earlier->ref != slot->ref;)
            earlier++;
        if (earlier == slot && pairs_append_members(found, tree->leaves[slot->ref].leaf, slot->position) < 0) {
            Py_DECREF(found);
            return NULL;
        }
    }
    return Py_BuildValue("kN", slot == NULL ? 0UL : (unsigned long)slot->position, found);
}

/* -- files */

static PyObject *
pairs_write(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    size_t rank, stop, room;
    Spot spot = {NULL, 0};
    Records out;
    if (pairs_begin(tree, nargs, 4) < 0 || pair_parse_range(args, tree->index.count, &rank, &stop) < 0)
        return NULL;
    room = PyLong_AsSize_t(args[3]);
    if (PyErr_Occurred() || begin_records(&out, 4096) < 0)
        return NULL;
    for (; rank < stop; rank++) {
        unsigned char *start;
        uint64_t bits;
        Text member;
        spot = tree_step(tree, spot, 1, rank);
        member = leaf_member(spot.leaf, spot.at);
        if ((size_t)out.size + member.size > room)
            break;
        if (make_room(&out, (Py_ssize_t)member.size + RDB_MOST_HEAD) < 0)
            return NULL;
        memcpy(&bits, spot.leaf->pairs + spot.leaf->starts[spot.at], sizeof bits);
        start = (unsigned char *)PyBytes_AS_STRING(out.bytes);
        out.size = put_number(put_string(start + out.size, member.text, (Py_ssize_t)member.size, args[2] == Py_True), bits, 8) - start;
    }
    return Py_BuildValue("Nn", end_records(&out), (Py_ssize_t)rank);
}

/* Add a member that has no object yet. */
static int
pairs_add_text(Tree *tree, uint32_t position, Text member, double score)
{
    PyObject *object = NULL;
    int outcome;
    if (member.size > TREE_INLINE && (object = PyBytes_FromStringAndSize(member.text, (Py_ssize_t)member.size)) == NULL)
        return -1;
    outcome = tree_add(tree, position, member, object, score);
    Py_XDECREF(object);
    return outcome;
}

/* Prefetch the slots for the next pairs of a file. */
static void
pairs_fetch_input(const Tree *tree, Input input)
{
    uint32_t positions[PAIRS_BATCH];
    char buffer[TREE_INLINE];
    uint64_t bits;
    int count = 0;
    Text member;
    while (count < PAIRS_BATCH && read_string(&input, &member, buffer, sizeof buffer) && read_number(&input, 8, &bits))
        positions[count++] = tree_position(member);
    if (count > 0)
        tree_fetch_slots(tree, positions, count);
}

static PyObject *
pairs_load(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    char buffer[PAIRS_LOADED_TEXT];
    size_t offset, most, count;
    Input input;
    Text data;
    if (pairs_begin(tree, nargs, 3) < 0 || pair_parse_member(args[0], &data) < 0)
        return NULL;
    offset = PyLong_AsSize_t(args[1]);
    most = PyLong_AsSize_t(args[2]);
    if (PyErr_Occurred())
        return NULL;
    input.end = (const unsigned char *)data.text + data.size;
    for (count = 0; count < most && offset < data.size; count++) {
        uint32_t position;
        uint64_t bits;
        double score;
        Text member;
        input.at = (const unsigned char *)data.text + offset;
        if (count % PAIRS_BATCH == 0)
            pairs_fetch_input(tree, input);
        if (!read_string(&input, &member, buffer, sizeof buffer) || !read_number(&input, 8, &bits))
            break;
        memcpy(&score, &bits, sizeof score);
        position = tree_position(member);
        if (isnan(score) || tree_find(tree, position, member).leaf != NULL)
            break;
        if (pairs_add_text(tree, position, member, score) < 0)
            return NULL;
        offset = (size_t)((const char *)input.at - data.text);
    }
    return Py_BuildValue("nn", (Py_ssize_t)offset, (Py_ssize_t)count);
}

/* -- the whole tree */

static PyObject *
pairs_new(PyTypeObject *type, PyObject *args, PyObject *keywords)
{
    Tree *tree = (Tree *)type->tp_alloc(type, 0);
    if (tree != NULL && tree_init(tree) < 0)
        Py_CLEAR(tree);
    return (PyObject *)tree;
}

static void
pairs_dealloc(Tree *tree)
{
    tree_free(tree, SIZE_MAX);
    PyMem_RawFree(tree->index.segments);
    PyMem_RawFree(tree->leaves);
    Py_TYPE(tree)->tp_free((PyObject *)tree);
}

static PyObject *
pairs_free(Tree *tree, PyObject *steps)
{
    const size_t count = PyLong_AsSize_t(steps);
    return PyErr_Occurred() ? NULL : PyBool_FromLong(tree_free(tree, count));
}

static PyObject *
pairs_copy(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    Tree *other = pairs_begin(tree, nargs, 0) < 0 ? NULL : (Tree *)pairs_new(&PairsType, NULL, NULL);
    uint32_t positions[TREE_LEAF_PAIRS];
    while (other != NULL && other->index.count < tree->index.count) {
        const Leaf *leaf = tree_at(tree, other->index.count).leaf;
        int at;
        tree_positions(other, leaf, 0, leaf->node.count, positions);
        for (at = 0; other != NULL && at < leaf->node.count; at++)
            if (tree_add(other, positions[at], leaf_member(leaf, at), leaf_object(leaf, at), leaf_score(leaf, at)) < 0)
                Py_CLEAR(other);
    }
    return (PyObject *)other;
}

static PyObject *
pairs_memory(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    return pairs_begin(tree, nargs, 0) < 0 ? NULL : PyLong_FromSize_t(tree_memory(tree));
}

static PyObject *
pairs_check(Tree *tree, PyObject *const *args, Py_ssize_t nargs)
{
    const Node *node;
    size_t bytes = 0;
    int depth = 0;
    if (pairs_begin(tree, nargs, 0) < 0)
        return NULL;
    for (node = tree->root; !node->is_leaf; node = ((const Branch *)node)->children[0])
        depth++;
    if (tree_is_valid(tree, tree->root, tree->index.count, depth, &bytes) && bytes == tree->bytes)
        Py_RETURN_NONE;
    PyErr_SetString(PyExc_AssertionError, "the tree breaks its invariants");
    return NULL;
}

static Py_ssize_t
pairs_length(Tree *tree)
{
    return (Py_ssize_t)tree->index.count;
}

#define PAIRS_METHOD(name) PAIR_METHOD(#name, pairs_##name)

static PyMethodDef pairs_methods[] = {
    PAIRS_METHOD(check),
    PAIRS_METHOD(copy),
    PAIRS_METHOD(count_before),
    PAIRS_METHOD(count_below),
    PAIRS_METHOD(delete),
    PAIRS_METHOD(fetch),
    PAIRS_METHOD(find),
    {"free", (PyCFunction)pairs_free, METH_O, NULL},
    PAIRS_METHOD(get),
    PAIRS_METHOD(load),
    PAIRS_METHOD(memory),
    PAIRS_METHOD(pick),
    PAIRS_METHOD(put),
    PAIRS_METHOD(put_all),
    PAIRS_METHOD(rank),
    PAIRS_METHOD(read),
    PAIRS_METHOD(remove),
    PAIRS_METHOD(reply),
    PAIRS_METHOD(scan),
    PAIRS_METHOD(write),
    {NULL, NULL, 0, NULL},
};

static PySequenceMethods pairs_sequence = {.sq_length = (lenfunc)pairs_length};

static PyTypeObject PairsType = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "_score_trees.Pairs",
    .tp_basicsize = sizeof(Tree),
    .tp_flags = Py_TPFLAGS_DEFAULT,
    .tp_new = pairs_new,
    .tp_dealloc = (destructor)pairs_dealloc,
    .tp_as_sequence = &pairs_sequence,
    .tp_methods = pairs_methods,
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_score_trees", "Large sorted sets; see miniredis/datatypes/sorted_sets/score_pairs.py.", -1,
};

PyMODINIT_FUNC
PyInit__score_trees(void)
{
    PyObject *created = ready_container(&PairsType, tree_visit_piece) < 0 ? NULL : PyModule_Create(&module);
    prepare_decimals();
    tree_hash = PyHash_GetFuncDef()->hash;
    if (created != NULL && PyModule_AddObjectRef(created, "Pairs", (PyObject *)&PairsType) < 0)
        Py_CLEAR(created);
    return created;
}

/* A sorted map from numbers of 128 bits to a few integers, for the pending entries of streams.  `IdMapInPython` in
 * miniredis/datatypes/streams/id_maps.py documents the methods, and is used if this file was not compiled.
 *
 *     IdMap.blocks --> +---------+---------+-----+       a row:  +----+-----+---------------+
 *                      | block 0 | block 1 | ... |               | ms | seq | `width` words |
 *                      +----|----+---------+-----+               +----+-----+---------------+
 *                           v
 *                      +-------+------+-------+-------+-----+
 *                      | count | room | row 0 | row 1 | ... |
 *                      +-------+------+-------+-------+-----+
 *
 * - Keys ascend through all blocks.  0 < count <= room <= BLOCK_ROWS.
 * - A block has room for at most a quarter more rows than it has, plus two, so the memory follows the number of keys.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <assert.h>
#include <string.h>

#include "../common/parts.h"
#include "../common/stream_ids.h"
#include "../formats/rdb_reading.h"

#define BLOCK_ROWS 64
#define KEY_WORDS 2
#define MAX_WIDTH 4
#define ID_BYTES 16

/* The words of a group's row, as in stream_groups.py. */
enum { OWNER = KEY_WORDS, DELIVERED_MS, DELIVERIES };

typedef struct {
    int count, room;
    uint64_t words[];
} Block;

typedef struct {
    PyObject_HEAD
    Block **blocks;
    Py_ssize_t block_count, block_room, size;
    int row_words;
} IdMap;

typedef struct {
    Py_ssize_t block;
    int row;
} Place;

static PyTypeObject IdMapType;

static inline uint64_t *
map_row(const IdMap *map, Place place)
{
    assert(place.block < map->block_count && place.row <= map->blocks[place.block]->room);
    return map->blocks[place.block]->words + place.row * map->row_words;
}

static inline int
is_below(const uint64_t *key, const uint64_t *other)
{
    return key[0] < other[0] || (key[0] == other[0] && key[1] < other[1]);
}

/* Whether a key exists.  `place` is where it is or belongs, which may be after the last row of a block. */
static int
map_find(const IdMap *map, const uint64_t *key, Place *place)
{
    Py_ssize_t end = map->block_count;
    int high;
    *place = (Place){0, 0};
    if (end == 0)
        return 0;
    if (!is_below(map_row(map, *place), key)) /* most entries are acknowledged in order */
        return !is_below(key, map_row(map, *place));
    if (!is_below(key, map_row(map, (Place){end - 1, 0}))) /* and added at the end */
        place->block = end - 1;
    while (end - place->block > 1) {
        const Py_ssize_t middle = (place->block + end) / 2;
        if (is_below(key, map_row(map, (Place){middle, 0})))
            end = middle;
        else
            place->block = middle;
    }
    for (high = map->blocks[place->block]->count; place->row < high;) {
        const int middle = (place->row + high) / 2;
        if (is_below(map_row(map, (Place){place->block, middle}), key))
            place->row = middle + 1;
        else
            high = middle;
    }
    return place->row < map->blocks[place->block]->count && !is_below(key, map_row(map, *place));
}

/* `block` is NULL for a new one.  Returns NULL, without an exception and a change, if there is no memory. */
static Block *
block_resize(const IdMap *map, Block *block, int room)
{
    block = PyMem_Realloc(block, sizeof(Block) + (size_t)room * (size_t)map->row_words * 8);
    if (block != NULL)
        block->room = room;
    return block;
}

static void
map_fit_block(IdMap *map, Py_ssize_t index)
{
    Block *block = map->blocks[index];
    if (block->room > block->count + block->count / 4 + 2 && (block = block_resize(map, block, block->count)) != NULL)
        map->blocks[index] = block;
}

static int
map_resize_list(IdMap *map, Py_ssize_t room)
{
    Block **blocks = PyMem_Realloc(map->blocks, (size_t)room * sizeof(Block *));
    if (blocks != NULL)
        map->blocks = blocks, map->block_room = room;
    return blocks != NULL;
}

/* Insert an empty block, which the caller fills at once. */
static int
map_add_block(IdMap *map, Py_ssize_t index, int room)
{
    Block *block;
    if ((map->block_count == map->block_room && !map_resize_list(map, 2 * map->block_room + 1))
        || (block = block_resize(map, NULL, room)) == NULL)
        return 0;
    block->count = 0;
    memmove(map->blocks + index + 1, map->blocks + index, (size_t)(map->block_count++ - index) * sizeof(Block *));
    map->blocks[index] = block;
    return 1;
}

/* Make room for a row at a place, which may move. */
static int
map_make_room(IdMap *map, Place *place)
{
    Block *block;
    if (map->block_count == 0)
        return map_add_block(map, 0, 3);
    if (map->blocks[place->block]->count == BLOCK_ROWS) {
        const int half = BLOCK_ROWS / 2;
        if (place->row == BLOCK_ROWS && place->block == map->block_count - 1) { /* keys that ascend fill their blocks */
            *place = (Place){map->block_count, 0};
            return map_add_block(map, place->block, 3);
        }
        if (!map_add_block(map, place->block + 1, half))
            return 0;
        memcpy(map->blocks[place->block + 1]->words, map_row(map, (Place){place->block, half}), (size_t)half * map->row_words * 8);
        map->blocks[place->block]->count = map->blocks[place->block + 1]->count = half;
        map_fit_block(map, place->block);
        if (place->row > half)
            *place = (Place){place->block + 1, place->row - half};
    }
    block = map->blocks[place->block];
    if (block->count == block->room) {
        if ((block = block_resize(map, block, Py_MIN(block->count + block->count / 4 + 2, BLOCK_ROWS))) == NULL)
            return 0;
        map->blocks[place->block] = block;
    }
    return 1;
}

/* Insert a row where `map_find` did not find its key; 0 with an exception. */
static int
map_insert(IdMap *map, Place place, const uint64_t *row)
{
    const size_t bytes = (size_t)map->row_words * 8;
    uint64_t *at;
    if (!map_make_room(map, &place)) {
        PyErr_NoMemory();
        return 0;
    }
    at = map_row(map, place);
    memmove(at + map->row_words, at, (size_t)(map->blocks[place.block]->count++ - place.row) * bytes);
    memcpy(at, row, bytes);
    map->size++;
    return 1;
}

static void
map_delete(IdMap *map, Place place)
{
    Block *block = map->blocks[place.block];
    uint64_t *at = map_row(map, place);
    map->size--;
    if (--block->count > 0) {
        memmove(at, at + map->row_words, (size_t)(block->count - place.row) * (size_t)map->row_words * 8);
        map_fit_block(map, place.block);
        return;
    }
    PyMem_Free(block);
    memmove(map->blocks + place.block, map->blocks + place.block + 1, (size_t)(--map->block_count - place.block) * sizeof(Block *));
    if (map->block_room > 4 * map->block_count + 1)
        map_resize_list(map, 2 * map->block_count + 1);
}

/* -- methods */

/* The words of a row as a tuple, after the key if `with_key`. */
static PyObject *
map_tuple(const IdMap *map, Place place, int with_key)
{
    uint64_t row[KEY_WORDS + MAX_WIDTH];
    const int count = map->row_words - KEY_WORDS + with_key;
    PyObject *tuple;
    memcpy(row, map_row(map, place), (size_t)map->row_words * 8);
    tuple = PyTuple_New(count);
    for (int at = 0; tuple != NULL && at < count; at++) {
        PyObject *item = at < with_key ? new_id(row[0], row[1]) : PyLong_FromLongLong((int64_t)row[KEY_WORDS + at - with_key]);
        if (item == NULL)
            Py_CLEAR(tuple);
        else
            PyTuple_SET_ITEM(tuple, at, item);
    }
    return tuple;
}

static PyObject *
id_map_size(IdMap *map, PyObject *unused)
{
    return PyLong_FromSsize_t(map->size);
}

static PyObject *
id_map_get(IdMap *map, PyObject *number)
{
    uint64_t key[KEY_WORDS];
    Place place;
    if (!read_id(number, &key[0], &key[1]))
        return NULL;
    return map_find(map, key, &place) ? map_tuple(map, place, 0) : Py_NewRef(Py_None);
}

static PyObject *
id_map_put(IdMap *map, PyObject *const *args, Py_ssize_t nargs)
{
    uint64_t row[KEY_WORDS + MAX_WIDTH];
    PyObject *old;
    Place place;
    if (nargs != 2 || !PyTuple_CheckExact(args[1]) || PyTuple_GET_SIZE(args[1]) != map->row_words - KEY_WORDS) {
        PyErr_SetString(PyExc_TypeError, "put(key, a tuple of as many integers as the map has for a key)");
        return NULL;
    }
    if (!read_id(args[0], &row[0], &row[1]))
        return NULL;
    for (int at = KEY_WORDS; at < map->row_words; at++)
        if ((row[at] = (uint64_t)PyLong_AsLongLong(PyTuple_GET_ITEM(args[1], at - KEY_WORDS))) == UINT64_MAX && PyErr_Occurred())
            return NULL;
    if (!map_find(map, row, &place))
        return map_insert(map, place, row) ? Py_NewRef(Py_None) : NULL;
    if ((old = map_tuple(map, place, 0)) != NULL)
        memcpy(map_row(map, place), row, (size_t)map->row_words * 8);
    return old;
}

static PyObject *
id_map_remove(IdMap *map, PyObject *number)
{
    uint64_t key[KEY_WORDS];
    PyObject *old;
    Place place;
    if (!read_id(number, &key[0], &key[1]))
        return NULL;
    if (!map_find(map, key, &place))
        Py_RETURN_NONE;
    if ((old = map_tuple(map, place, 0)) != NULL)
        map_delete(map, place);
    return old;
}

static PyObject *
id_map_last(IdMap *map, PyObject *unused)
{
    const uint64_t *row;
    if (map->size == 0)
        return PyLong_FromLong(-1);
    row = map_row(map, (Place){map->block_count - 1, map->blocks[map->block_count - 1]->count - 1});
    return new_id(row[0], row[1]);
}

/* Whether the group with these rows has an entry that was released, or last delivered by a time. */
static int
is_idle(const IdMap *map, Place place, const IdMap *rows, int64_t latest_ms)
{
    if (rows != map && !map_find(rows, map_row(map, place), &place))
        return 0;
    return map_row(rows, place)[OWNER] == 0 || (int64_t)map_row(rows, place)[DELIVERED_MS] <= latest_ms;
}

static PyObject *
id_map_range(IdMap *map, PyObject *args)
{
    uint64_t first[KEY_WORDS], last[KEY_WORDS];
    PyObject *start, *end, *found;
    long long count, latest_ms = 0;
    IdMap *rows = NULL;
    Place place;
    if (!PyArg_ParseTuple(args, "OOL|O!L", &start, &end, &count, &IdMapType, &rows, &latest_ms)
        || !read_id(start, &first[0], &first[1]) || !read_id(end, &last[0], &last[1]))
        return NULL;
    if (rows != NULL && rows->row_words != KEY_WORDS + MAX_WIDTH)
        return PyErr_Format(PyExc_ValueError, "the rows are not those of a group");
    if ((found = PyList_New(0)) == NULL)
        return NULL;
    map_find(map, first, &place);
    while (place.block < map->block_count && PyList_GET_SIZE(found) < count) {
        PyObject *row;
        if (place.row >= map->blocks[place.block]->count) {
            place = (Place){place.block + 1, 0};
            continue;
        }
        if (is_below(last, map_row(map, place)))
            break;
        if (rows != NULL && !is_idle(map, place, rows, latest_ms)) {
            place.row++;
            continue;
        }
        if ((row = map_tuple(map, place, 1)) == NULL || PyList_Append(found, row) < 0) {
            Py_XDECREF(row);
            Py_DECREF(found);
            return NULL;
        }
        Py_DECREF(row);
        place.row++;
    }
    return found;
}

/* -- loading */

static int
read_key(Input *input, uint64_t *key)
{
    if (input->end - input->at < ID_BYTES)
        return 0;
    key[0] = key[1] = 0;
    for (int at = 0; at < ID_BYTES; at++)
        key[at / 8] = key[at / 8] << 8 | *input->at++;
    return 1;
}

static int
begin_input(const IdMap *map, Input *input, PyObject *data, Py_ssize_t position)
{
    const unsigned char *start = (const unsigned char *)PyBytes_AS_STRING(data);
    if (map->row_words != KEY_WORDS + MAX_WIDTH || position < 0 || position > PyBytes_GET_SIZE(data)) {
        PyErr_SetString(PyExc_ValueError, "the map is not that of a group, or the position is outside of the data");
        return 0;
    }
    *input = (Input){start + position, start + PyBytes_GET_SIZE(data)};
    return 1;
}

static PyObject *
id_map_load_pending(IdMap *map, PyObject *args)
{
    uint64_t row[KEY_WORDS + MAX_WIDTH] = {0};
    Py_ssize_t position, most, count = 0;
    PyObject *data;
    Input input;
    Place place;
    if (!PyArg_ParseTuple(args, "Snn", &data, &position, &most) || !begin_input(map, &input, data, position))
        return NULL;
    while (count < most && read_key(&input, row) && read_number(&input, 8, &row[DELIVERED_MS])
           && read_length(&input, &row[DELIVERIES]) && row[DELIVERIES] <= INT64_MAX && !map_find(map, row, &place)) {
        if (!map_insert(map, place, row))
            return NULL;
        position = (const char *)input.at - PyBytes_AS_STRING(data);
        count++;
    }
    return Py_BuildValue("nn", position, count);
}

static PyObject *
id_map_load_owned(IdMap *map, PyObject *args)
{
    uint64_t key[KEY_WORDS];
    Py_ssize_t position, most, count = 0;
    long long owner;
    PyObject *data;
    IdMap *owned;
    Input input;
    Place place, own_place;
    if (!PyArg_ParseTuple(args, "SnnO!L", &data, &position, &most, &IdMapType, &owned, &owner)
        || !begin_input(map, &input, data, position))
        return NULL;
    while (owned->row_words == KEY_WORDS && count < most && read_key(&input, key) && map_find(map, key, &place)
           && map_row(map, place)[OWNER] == 0 && !map_find(owned, key, &own_place)) {
        if (!map_insert(owned, own_place, key))
            return NULL;
        map_row(map, place)[OWNER] = (uint64_t)owner;
        count++;
    }
    return Py_BuildValue("nn", position + count * ID_BYTES, count);
}

/* -- the type */

static PyObject *
id_map_new(PyTypeObject *type, PyObject *args, PyObject *keywords)
{
    IdMap *map;
    int width;
    if (!PyArg_ParseTuple(args, "i", &width))
        return NULL;
    if (width < 0 || width > MAX_WIDTH)
        return PyErr_Format(PyExc_ValueError, "a key has at most %d integers", MAX_WIDTH);
    if ((map = (IdMap *)type->tp_alloc(type, 0)) != NULL)
        map->row_words = KEY_WORDS + width;
    return (PyObject *)map;
}

static void
id_map_free(IdMap *map)
{
    while (map->block_count > 0)
        PyMem_Free(map->blocks[--map->block_count]);
    PyMem_Free(map->blocks);
    Py_TYPE(map)->tp_free(map);
}

#define METHOD(name, flags) {#name, (PyCFunction)(void (*)(void))id_map_##name, flags, NULL}

static PyMethodDef id_map_methods[] = {
    METHOD(size, METH_NOARGS), METHOD(get, METH_O), METHOD(put, METH_FASTCALL), METHOD(remove, METH_O),
    METHOD(last, METH_NOARGS), METHOD(range, METH_VARARGS), METHOD(load_pending, METH_VARARGS),
    METHOD(load_owned, METH_VARARGS), {NULL, NULL, 0, NULL},
};

/* See common/parts.h.  A piece is a block. */
static size_t
id_map_visit_piece(PyObject *self, size_t cursor, Visitor *visitor)
{
    IdMap *map = (IdMap *)self;
    if (cursor == 0)
        VISIT_BLOCK(visitor, map->blocks, (size_t)map->block_room * sizeof(Block *), MEM);
    if (cursor >= (size_t)map->block_count)
        return 0;
    VISIT_BLOCK(visitor, map->blocks[cursor], sizeof(Block) + (size_t)(map->blocks[cursor]->room * map->row_words) * 8, MEM);
    return cursor + 1;
}

static PyTypeObject IdMapType = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "miniredis.native._id_maps.IdMap",
    .tp_basicsize = sizeof(IdMap),
    .tp_flags = Py_TPFLAGS_DEFAULT,
    .tp_new = id_map_new,
    .tp_dealloc = (destructor)id_map_free,
    .tp_methods = id_map_methods,
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_id_maps", "Sorted maps for pending entries; see id_maps.py.", -1, NULL, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__id_maps(void)
{
    PyObject *created = ready_container(&IdMapType, id_map_visit_piece) < 0 ? NULL : PyModule_Create(&module);
    if (created != NULL && PyModule_AddType(created, &IdMapType) < 0)
        Py_CLEAR(created);
    return created;
}

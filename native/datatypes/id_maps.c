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
 * - Keys ascend through all blocks.  0 < count <= BLOCK_ROWS.
 * - An *open* block has room for at most a quarter more rows than it has, plus two, so the memory follows the keys.
 * - Only the OPEN_BLOCKS that were opened last stay open.  The others are *packed*, to about a tenth: they have room for
 *   their first row, and after it the differences of each further row from the one before.  A row has a byte with a bit
 *   for each word that differs, and then these differences as zigzag varints.  A lookup opens its block.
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
#define MAX_WORDS (KEY_WORDS + MAX_WIDTH)
#define ID_BYTES 16
#define OPEN_BLOCKS 16
#define MAX_VARINT_BYTES 10
/* What the allocator adds to a block, about. */
#define BLOCK_OVERHEAD 8

/* The words of a group's row, as in stream_groups.py. */
enum { OWNER = KEY_WORDS, DELIVERED_MS, DELIVERIES };

typedef struct {
    short count, room;
    int packed; /* the bytes after the rows; 0 for an open block */
    uint64_t words[];
} Block;

typedef struct {
    PyObject_HEAD
    Block **blocks;
    Py_ssize_t block_count, block_room, size;
    Py_ssize_t block_bytes, reported;
    int row_words, open_count;
    int open[OPEN_BLOCKS + 2]; /* indexes of blocks, the oldest first; one lookup may open a block and split it */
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

/* -- blocks */

static inline size_t
block_size(const IdMap *map, const Block *block)
{
    return sizeof(Block) + (size_t)block->room * (size_t)map->row_words * 8 + (size_t)block->packed;
}

/* `block` is NULL for a new one.  Returns NULL, without an exception and a change, if there is no memory. */
static Block *
block_resize(IdMap *map, Block *block, int room, int packed)
{
    const Block wanted = {0, (short)room, packed};
    const size_t before = block == NULL ? 0 : block_size(map, block) + BLOCK_OVERHEAD;
    if ((block = PyMem_Realloc(block, block_size(map, &wanted))) != NULL) {
        block->room = (short)room, block->packed = packed;
        map->block_bytes += (Py_ssize_t)(block_size(map, block) + BLOCK_OVERHEAD) - (Py_ssize_t)before;
    }
    return block;
}

static void
block_free(IdMap *map, Block *block)
{
    map->block_bytes -= (Py_ssize_t)block_size(map, block) + BLOCK_OVERHEAD;
    PyMem_Free(block);
}

/* A new packed block, or NULL. */
static Block *
block_pack(IdMap *map, const uint64_t *rows, int count)
{
    unsigned char text[BLOCK_ROWS * (1 + MAX_WORDS * MAX_VARINT_BYTES)], *end = text;
    const int words = map->row_words;
    Block *block;
    for (const uint64_t *row = rows + words; row < rows + count * words; row += words) {
        unsigned char *mask = end++;
        *mask = 0;
        for (int at = 0; at < words; at++) {
            const uint64_t difference = row[at] - row[at - words];
            uint64_t zigzag = difference << 1 ^ (0 - (difference >> 63));
            if (zigzag == 0)
                continue;
            *mask |= (unsigned char)(1 << at);
            for (; zigzag >= 0x80; zigzag >>= 7)
                *end++ = (unsigned char)(zigzag | 0x80);
            *end++ = (unsigned char)zigzag;
        }
    }
    *end++ = 0; /* so that `packed` is positive */
    if ((block = block_resize(map, NULL, 1, (int)(end - text))) != NULL) {
        block->count = (short)count;
        memcpy(block->words, rows, (size_t)words * 8);
        memcpy(block->words + words, text, (size_t)(end - text));
    }
    return block;
}

/* The rows of any block; those of a packed one are written to `rows`. */
static const uint64_t *
block_rows(const IdMap *map, const Block *block, uint64_t *rows)
{
    const int words = map->row_words;
    const unsigned char *text = (const unsigned char *)(block->words + words);
    if (!block->packed)
        return block->words;
    memcpy(rows, block->words, (size_t)words * 8);
    for (uint64_t *row = rows + words; row < rows + block->count * words; row += words) {
        const unsigned mask = *text++;
        for (int at = 0; at < words; at++) {
            uint64_t zigzag = 0;
            for (int shift = 0, goes_on = mask >> at & 1; goes_on; shift += 7) {
                zigzag |= (uint64_t)(*text & 0x7f) << shift;
                goes_on = *text++ >> 7;
            }
            row[at] = row[at - words] + (zigzag >> 1 ^ (0 - (zigzag & 1)));
        }
    }
    return rows;
}

static void
map_fit_block(IdMap *map, Py_ssize_t index)
{
    Block *block = map->blocks[index];
    if (block->room > block->count + block->count / 4 + 2 && (block = block_resize(map, block, block->count, 0)) != NULL)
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

static void
map_note_open(IdMap *map, Py_ssize_t index)
{
    assert(map->open_count < OPEN_BLOCKS + 2);
    map->open[map->open_count++] = (int)index;
}

/* Insert an empty block, which the caller fills at once. */
static int
map_add_block(IdMap *map, Py_ssize_t index, int room)
{
    Block *block;
    if ((map->block_count == map->block_room && !map_resize_list(map, 2 * map->block_room + 1))
        || (block = block_resize(map, NULL, room, 0)) == NULL)
        return 0;
    block->count = 0;
    memmove(map->blocks + index + 1, map->blocks + index, (size_t)(map->block_count++ - index) * sizeof(Block *));
    map->blocks[index] = block;
    for (int at = 0; at < map->open_count; at++)
        map->open[at] += map->open[at] >= index;
    map_note_open(map, index);
    return 1;
}

static void
map_remove_block(IdMap *map, Py_ssize_t index)
{
    int kept = 0;
    block_free(map, map->blocks[index]);
    memmove(map->blocks + index, map->blocks + index + 1, (size_t)(--map->block_count - index) * sizeof(Block *));
    for (int at = 0; at < map->open_count; at++)
        if (map->open[at] != index)
            map->open[kept++] = map->open[at] - (map->open[at] > index);
    map->open_count = kept;
    if (map->block_room > 4 * map->block_count + 1)
        map_resize_list(map, 2 * map->block_count + 1);
}

/* Packs the block that was opened first.  It joins the packed block before it if both are short, as they are when only
 * a few entries stay pending.  Without memory it stays open for good. */
static void
map_pack_oldest(IdMap *map)
{
    uint64_t rows[BLOCK_ROWS * MAX_WORDS];
    const int index = map->open[0];
    Block *block = map->blocks[index], *before = index > 0 ? map->blocks[index - 1] : NULL, *packed;
    const int joined = before != NULL && before->packed && before->count + block->count <= BLOCK_ROWS ? before->count : 0;
    memmove(map->open, map->open + 1, (size_t)--map->open_count * sizeof(int));
    if (joined)
        block_rows(map, before, rows);
    memcpy(rows + joined * map->row_words, block->words, (size_t)block->count * (size_t)map->row_words * 8);
    if ((packed = block_pack(map, rows, joined + block->count)) == NULL)
        return;
    block_free(map, block);
    map->blocks[index] = packed;
    if (joined)
        map_remove_block(map, index - 1);
}

/* 0 with an exception. */
static int
map_open_block(IdMap *map, Py_ssize_t index)
{
    Block *packed = map->blocks[index], *block = block_resize(map, NULL, packed->count, 0);
    if (block == NULL) {
        PyErr_NoMemory();
        return 0;
    }
    block->count = packed->count;
    block_rows(map, packed, block->words);
    block_free(map, packed);
    map->blocks[index] = block;
    map_note_open(map, index);
    return 1;
}

/* -- rows */

/* The index of the block in which a key is or belongs.  The map must not be empty. */
static Py_ssize_t
map_find_block(const IdMap *map, const uint64_t *key)
{
    Py_ssize_t low = 0, end = map->block_count;
    if (!is_below(map->blocks[0]->words, key)) /* most entries are acknowledged in order */
        return 0;
    if (!is_below(key, map->blocks[end - 1]->words)) /* and added at the end */
        return end - 1;
    while (end - low > 1) {
        const Py_ssize_t middle = (low + end) / 2;
        if (is_below(key, map->blocks[middle]->words))
            end = middle;
        else
            low = middle;
    }
    return low;
}

/* The number of rows that are below a key. */
static int
count_below(const IdMap *map, const uint64_t *rows, int count, const uint64_t *key)
{
    int low = 0;
    if (!is_below(rows, key))
        return 0;
    while (low < count) {
        const int middle = (low + count) / 2;
        if (is_below(rows + middle * map->row_words, key))
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

/* Whether a key exists, or -1 with an exception.  `place` is where it is or belongs, which may be after the last row of
 * a block.  That block is open.  Earlier places in this map are no longer valid. */
static int
map_find(IdMap *map, const uint64_t *key, Place *place)
{
    const Block *block;
    *place = (Place){0, 0};
    if (map->block_count == 0)
        return 0;
    while (map->open_count > OPEN_BLOCKS)
        map_pack_oldest(map);
    place->block = map_find_block(map, key);
    if (map->blocks[place->block]->packed && !map_open_block(map, place->block))
        return -1;
    block = map->blocks[place->block];
    place->row = count_below(map, block->words, block->count, key);
    return place->row < block->count && !is_below(key, map_row(map, *place));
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
        if ((block = block_resize(map, block, Py_MIN(block->count + block->count / 4 + 2, BLOCK_ROWS), 0)) == NULL)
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
    map_remove_block(map, place.block);
}

/* -- methods */

/* The words of a row as a tuple, after the key if `with_key`. */
static PyObject *
map_tuple(const IdMap *map, const uint64_t *words, int with_key)
{
    uint64_t row[KEY_WORDS + MAX_WIDTH];
    const int count = map->row_words - KEY_WORDS + with_key;
    PyObject *tuple;
    memcpy(row, words, (size_t)map->row_words * 8);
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
id_map_growth(IdMap *map, PyObject *unused)
{
    /* The list of an empty map belongs to its owner's constant, so that an owner leaves nothing behind. */
    const Py_ssize_t bytes = map->size == 0 ? 0 : map->block_bytes + map->block_room * (Py_ssize_t)sizeof(Block *);
    PyObject *growth = PyLong_FromSsize_t(bytes - map->reported);
    if (growth != NULL)
        map->reported = bytes;
    return growth;
}

static PyObject *
id_map_reported(IdMap *map, PyObject *unused)
{
    return PyLong_FromSsize_t(map->reported);
}

static PyObject *
id_map_get(IdMap *map, PyObject *number)
{
    uint64_t key[KEY_WORDS];
    Place place;
    int found;
    if (!read_id(number, &key[0], &key[1]) || (found = map_find(map, key, &place)) < 0)
        return NULL;
    return found ? map_tuple(map, map_row(map, place), 0) : Py_NewRef(Py_None);
}

static PyObject *
id_map_put(IdMap *map, PyObject *const *args, Py_ssize_t nargs)
{
    uint64_t row[KEY_WORDS + MAX_WIDTH];
    PyObject *old;
    Place place;
    int found;
    if (nargs != 2 || !PyTuple_CheckExact(args[1]) || PyTuple_GET_SIZE(args[1]) != map->row_words - KEY_WORDS) {
        PyErr_SetString(PyExc_TypeError, "put(key, a tuple of as many integers as the map has for a key)");
        return NULL;
    }
    if (!read_id(args[0], &row[0], &row[1]))
        return NULL;
    for (int at = KEY_WORDS; at < map->row_words; at++)
        if ((row[at] = (uint64_t)PyLong_AsLongLong(PyTuple_GET_ITEM(args[1], at - KEY_WORDS))) == UINT64_MAX && PyErr_Occurred())
            return NULL;
    if ((found = map_find(map, row, &place)) <= 0)
        return found == 0 && map_insert(map, place, row) ? Py_NewRef(Py_None) : NULL;
    if ((old = map_tuple(map, map_row(map, place), 0)) != NULL)
        memcpy(map_row(map, place), row, (size_t)map->row_words * 8);
    return old;
}

static PyObject *
id_map_remove(IdMap *map, PyObject *number)
{
    uint64_t key[KEY_WORDS];
    PyObject *old;
    Place place;
    int found;
    if (!read_id(number, &key[0], &key[1]) || (found = map_find(map, key, &place)) < 0)
        return NULL;
    if (!found)
        Py_RETURN_NONE;
    if ((old = map_tuple(map, map_row(map, place), 0)) != NULL)
        map_delete(map, place);
    return old;
}

static PyObject *
id_map_last(IdMap *map, PyObject *unused)
{
    uint64_t unpacked[BLOCK_ROWS * MAX_WORDS];
    const uint64_t *row;
    const Block *block;
    if (map->size == 0)
        return PyLong_FromLong(-1);
    block = map->blocks[map->block_count - 1];
    row = block_rows(map, block, unpacked) + (block->count - 1) * map->row_words;
    return new_id(row[0], row[1]);
}

/* Whether the group with these rows has an entry that was released, or last delivered by a time; -1 with an exception. */
static int
is_idle(const IdMap *map, const uint64_t *row, IdMap *rows, int64_t latest_ms)
{
    if (rows != map) {
        Place place;
        const int found = map_find(rows, row, &place);
        if (found <= 0)
            return found;
        row = map_row(rows, place);
    }
    return row[OWNER] == 0 || (int64_t)row[DELIVERED_MS] <= latest_ms;
}

/* Opens no block, so a pass over all rows leaves them packed. */
static PyObject *
id_map_range(IdMap *map, PyObject *args)
{
    uint64_t first[KEY_WORDS], last[KEY_WORDS], unpacked[BLOCK_ROWS * MAX_WORDS];
    PyObject *start, *end, *found;
    long long count, latest_ms = 0;
    IdMap *rows = NULL;
    if (!PyArg_ParseTuple(args, "OOL|O!L", &start, &end, &count, &IdMapType, &rows, &latest_ms)
        || !read_id(start, &first[0], &first[1]) || !read_id(end, &last[0], &last[1]))
        return NULL;
    if (rows != NULL && rows->row_words != KEY_WORDS + MAX_WIDTH)
        return PyErr_Format(PyExc_ValueError, "the rows are not those of a group");
    if ((found = PyList_New(0)) == NULL || map->size == 0)
        return found;
    for (Py_ssize_t index = map_find_block(map, first); index < map->block_count; index++) {
        const int block_count = map->blocks[index]->count;
        const uint64_t *words = block_rows(map, map->blocks[index], unpacked);
        for (int at = count_below(map, words, block_count, first); at < block_count; at++) {
            const uint64_t *row = words + at * map->row_words;
            PyObject *tuple = NULL;
            int is_wanted;
            if (PyList_GET_SIZE(found) >= count || is_below(last, row))
                return found;
            if ((is_wanted = rows == NULL ? 1 : is_idle(map, row, rows, latest_ms)) == 0)
                continue;
            if (is_wanted < 0 || (tuple = map_tuple(map, row, 1)) == NULL || PyList_Append(found, tuple) < 0)
                Py_CLEAR(found);
            Py_XDECREF(tuple);
            if (found == NULL)
                return NULL;
        }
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
           && read_length(&input, &row[DELIVERIES]) && row[DELIVERIES] <= INT64_MAX && map_find(map, row, &place) == 0) {
        if (!map_insert(map, place, row))
            return NULL;
        position = (const char *)input.at - PyBytes_AS_STRING(data);
        count++;
    }
    return PyErr_Occurred() ? NULL : Py_BuildValue("nn", position, count);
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
    while (owned->row_words == KEY_WORDS && count < most && read_key(&input, key) && map_find(map, key, &place) > 0
           && map_row(map, place)[OWNER] == 0 && map_find(owned, key, &own_place) == 0) {
        if (!map_insert(owned, own_place, key))
            return NULL;
        map_row(map, place)[OWNER] = (uint64_t)owner;
        count++;
    }
    return PyErr_Occurred() ? NULL : Py_BuildValue("nn", position + count * ID_BYTES, count);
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
    METHOD(load_owned, METH_VARARGS), METHOD(growth, METH_NOARGS), METHOD(reported, METH_NOARGS), {NULL, NULL, 0, NULL},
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
    VISIT_BLOCK(visitor, map->blocks[cursor], block_size(map, map->blocks[cursor]), MEM);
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

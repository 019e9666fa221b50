/* Finds, adds and removes the items of Bloom and cuckoo filters.
 *
 * Scalable Bloom filters: Almeida et al., 2007, with the double hashing of Kirsch and Mitzenmacher, 2006.  Cuckoo filters:
 * Fan et al., 2014.  Each function is the twin of a method in miniredis/modules/bloom/bloom_filter.py or
 * cuckoo_filter.py, which document them; the tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <string.h>

#include "../common/fields.h"
#include "../common/murmur.h"

FIELD(bits); FIELD(bucket_size); FIELD(capacity); FIELD(deleted); FIELD(hashes); FIELD(items); FIELD(layers);
FIELD(links); FIELD(max_iterations); FIELD(options); FIELD(power);

static int
has_filter_and_item(PyObject *const *args, Py_ssize_t nargs)
{
    return demand(nargs == 2 && PyBytes_Check(args[1]), "the arguments are a filter and an item");
}

/* -- Bloom filters */

#define HASHES_64 4
#define SEED_32 0x9747B28C

typedef struct {
    uint64_t first, step;
} Hashes;

typedef struct {
    PyObject *object;
    unsigned char *bits;
    uint64_t count; /* of the bits that are used */
    int64_t hashes;
} Link;

static int
open_link(PyObject *object, Link *link)
{
    PyObject *bits;
    int64_t power;
    if (!get_field(object, &bits_field, &PyByteArray_Type, &bits) || !get_integer(object, &power_field, &power)
        || !get_integer(object, &hashes_field, &link->hashes))
        return 0;
    link->object = object;
    link->bits = (unsigned char *)PyByteArray_AS_STRING(bits);
    link->count = (uint64_t)PyByteArray_GET_SIZE(bits) * 8;
    if (!demand(power >= 0 && power < 63 && (uint64_t)1 << power <= link->count, "a link has too few bits"))
        return 0;
    if (power > 0)
        link->count = (uint64_t)1 << power;
    return 1;
}

static int
link_has(const Link *link, Hashes hashes)
{
    for (int64_t number = 0; number < link->hashes; number++, hashes.first += hashes.step) {
        uint64_t place = hashes.first % link->count;
        if (!(link->bits[place >> 3] & 1 << (place & 7)))
            return 0;
    }
    return 1;
}

/* Whether a link has the item; -1 with an exception. */
static int
search_links(PyObject *const *args, Py_ssize_t nargs, Hashes *hashes, Link *newest)
{
    PyObject *links;
    int64_t options;
    if (!has_filter_and_item(args, nargs) || !get_field(args[0], &links_field, &PyList_Type, &links)
        || !get_integer(args[0], &options_field, &options) || !demand(PyList_GET_SIZE(links) > 0, "there is no link"))
        return -1;
    hashes->first = options & HASHES_64 ? murmur64_of(args[1], MURMUR_MULTIPLIER_64) : murmur32_of(args[1], SEED_32);
    hashes->step = options & HASHES_64 ? murmur64_of(args[1], hashes->first) : murmur32_of(args[1], (uint32_t)hashes->first);
    for (Py_ssize_t last = PyList_GET_SIZE(links) - 1, at = last; at >= 0; at--) {
        Link link;
        if (!open_link(PyList_GET_ITEM(links, at), &link))
            return -1;
        if (link_has(&link, *hashes))
            return 1;
        if (at == last)
            *newest = link;
    }
    return 0;
}

/* BloomFilter.has */
static PyObject *
bloom_has(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Hashes hashes;
    Link newest;
    int found = search_links(args, nargs, &hashes, &newest);
    return found < 0 ? NULL : PyBool_FromLong(found);
}

/* BloomFilter.add_if_room */
static PyObject *
bloom_add_if_room(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Hashes hashes;
    Link link = {0};
    int64_t items;
    double capacity; /* that of a loaded filter may need 64 bits */
    int found = search_links(args, nargs, &hashes, &link);
    if (found != 0)
        return found < 0 ? NULL : Py_NewRef(Py_False);
    if (!get_integer(link.object, &items_field, &items) || !get_double(link.object, &capacity_field, &capacity))
        return NULL;
    if ((double)items >= capacity)
        Py_RETURN_NONE;
    for (int64_t number = 0; number < link.hashes; number++, hashes.first += hashes.step) {
        uint64_t place = hashes.first % link.count;
        link.bits[place >> 3] |= (unsigned char)(1 << (place & 7));
    }
    return set_field(link.object, &items_field, PyLong_FromLongLong(items + 1)) ? Py_NewRef(Py_True) : NULL;
}

/* -- cuckoo filters */

#define MAX_ITERATIONS 65535

/* An item in a filter. */
typedef struct {
    PyObject *layers;
    Py_ssize_t layer_count;
    int64_t bucket_size;
    uint64_t place;
    unsigned char mark;
} Sought;

typedef struct {
    unsigned char *slots;
    uint64_t buckets;
} Layer;

static int
open_cuckoo(PyObject *const *args, Py_ssize_t nargs, Sought *item)
{
    if (!has_filter_and_item(args, nargs) || !get_field(args[0], &layers_field, &PyList_Type, &item->layers)
        || !get_integer(args[0], &bucket_size_field, &item->bucket_size))
        return 0;
    item->layer_count = PyList_GET_SIZE(item->layers);
    if (!demand(item->layer_count > 0 && item->bucket_size > 0, "a cuckoo filter has no buckets"))
        return 0;
    for (Py_ssize_t at = 0; at < item->layer_count; at++) {
        PyObject *layer = PyList_GET_ITEM(item->layers, at);
        if (!demand(PyByteArray_Check(layer) && PyByteArray_GET_SIZE(layer) >= item->bucket_size, "a layer is invalid"))
            return 0;
    }
    item->place = murmur64_of(args[1], 0);
    item->mark = (unsigned char)(item->place % 255 + 1);
    return 1;
}

static Layer
layer_of(const Sought *item, Py_ssize_t number)
{
    PyObject *layer = PyList_GET_ITEM(item->layers, number);
    return (Layer){(unsigned char *)PyByteArray_AS_STRING(layer), (uint64_t)(PyByteArray_GET_SIZE(layer) / item->bucket_size)};
}

static uint64_t
other_place(uint64_t place, unsigned char mark)
{
    return place ^ (uint64_t)mark * MURMUR_MULTIPLIER_32;
}

static unsigned char *
bucket_at(const Sought *item, Layer layer, uint64_t place)
{
    return layer.slots + place % layer.buckets * (uint64_t)item->bucket_size;
}

/* The first slot with this content in the item's buckets, from the newest layer to the oldest; or NULL. */
static unsigned char *
find_slot(const Sought *item, unsigned char content)
{
    unsigned char *slot = NULL;
    for (Py_ssize_t number = item->layer_count - 1; number >= 0 && slot == NULL; number--) {
        Layer layer = layer_of(item, number);
        slot = memchr(bucket_at(item, layer, item->place), content, (size_t)item->bucket_size);
        if (slot == NULL)
            slot = memchr(bucket_at(item, layer, other_place(item->place, item->mark)), content, (size_t)item->bucket_size);
    }
    return slot;
}

/* CuckooFilter.count */
static PyObject *
cuckoo_count(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Sought item;
    Py_ssize_t count = 0;
    if (!open_cuckoo(args, nargs, &item))
        return NULL;
    for (Py_ssize_t number = 0; number < item.layer_count; number++) {
        Layer layer = layer_of(&item, number);
        const unsigned char *one = bucket_at(&item, layer, item.place);
        const unsigned char *other = bucket_at(&item, layer, other_place(item.place, item.mark));
        for (int64_t at = 0; at < item.bucket_size; at++)
            count += (one[at] == item.mark) + (other[at] == item.mark);
    }
    return PyLong_FromSsize_t(count);
}

static unsigned char
exchanged(unsigned char *slot, unsigned char mark)
{
    unsigned char old = *slot;
    *slot = mark;
    return old;
}

/* Make room in the newest layer by moving other fingerprints, or undo all moves.  -1 with an exception. */
static int
move_others(const Sought *item, int64_t iterations)
{
    Layer layer = layer_of(item, item->layer_count - 1);
    unsigned char **victims = PyMem_New(unsigned char *, (size_t)iterations), *free_slot = NULL, mark = item->mark;
    uint64_t bucket = item->place % layer.buckets;
    int64_t moves;
    if (victims == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    for (moves = 0; moves < iterations && free_slot == NULL; moves++) {
        victims[moves] = bucket_at(item, layer, bucket) + moves % item->bucket_size;
        mark = exchanged(victims[moves], mark);
        bucket = other_place(bucket, mark) % layer.buckets;
        free_slot = memchr(bucket_at(item, layer, bucket), 0, (size_t)item->bucket_size);
    }
    if (free_slot != NULL)
        *free_slot = mark;
    else
        while (moves-- > 0)
            mark = exchanged(victims[moves], mark);
    PyMem_Free(victims);
    return free_slot != NULL;
}

/* CuckooFilter.add_if_room */
static PyObject *
cuckoo_add_if_room(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Sought item;
    unsigned char *slot;
    if (!open_cuckoo(args, nargs, &item))
        return NULL;
    slot = find_slot(&item, 0);
    if (slot != NULL)
        *slot = item.mark;
    else {
        int64_t iterations;
        int has_room;
        if (!get_integer(args[0], &max_iterations_field, &iterations)
            || !demand(iterations > 0 && iterations <= MAX_ITERATIONS, "the iterations are out of range"))
            return NULL;
        has_room = move_others(&item, iterations);
        if (has_room <= 0)
            return has_room < 0 ? NULL : Py_NewRef(Py_False);
    }
    return add_to_field(args[0], &items_field, 1) ? Py_NewRef(Py_True) : NULL;
}

/* CuckooFilter.remove_mark */
static PyObject *
cuckoo_remove_mark(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Sought item;
    unsigned char *slot;
    int64_t items;
    if (!open_cuckoo(args, nargs, &item) || !get_integer(args[0], &items_field, &items))
        return NULL;
    slot = find_slot(&item, item.mark);
    if (slot == NULL)
        Py_RETURN_FALSE;
    *slot = 0;
    if (!set_field(args[0], &items_field, PyLong_FromLongLong(items > 0 ? items - 1 : 0)))
        return NULL;
    return add_to_field(args[0], &deleted_field, 1) ? Py_NewRef(Py_True) : NULL;
}

static PyMethodDef methods[] = {
    FAST_FUNCTION(bloom_has),          FAST_FUNCTION(bloom_add_if_room),  FAST_FUNCTION(cuckoo_count),
    FAST_FUNCTION(cuckoo_add_if_room), FAST_FUNCTION(cuckoo_remove_mark), {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_membership", "Bloom and cuckoo filters in C.", -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__membership(void)
{
    return PyModule_Create(&module);
}

/* Counts items in count-min sketches (Cormode and Muthukrishnan, 2005) and top-k sketches (HeavyKeeper: Gong et al., 2018).
 *
 * Each function is the twin of a method in miniredis/modules/sketches/count_min.py or top_k.py, which document them; the
 * tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <math.h>
#include <string.h>

#include "../common/fields.h"
#include "../common/murmur.h"

FIELD(cells); FIELD(counters); FIELD(decays); FIELD(heap); FIELD(items); FIELD(text_bytes); FIELD(total); FIELD(width);

/* The rows of a sketch, one after the other. */
typedef struct {
    int64_t width, depth;
} Rows;

static int
get_rows(PyObject *sketch, Py_ssize_t cells, Rows *rows)
{
    if (!get_integer(sketch, &width_field, &rows->width)
        || !demand(rows->width > 0 && rows->width <= cells, "a sketch has no rows"))
        return 0;
    rows->depth = cells / rows->width;
    return 1;
}

static int64_t
place_in(Rows rows, int64_t row, PyObject *item)
{
    uint32_t hash = murmur32_of(item, (uint32_t)row); /* a division of 32 bits is faster */
    return (rows.width > UINT32_MAX ? hash : hash % (uint32_t)rows.width) + row * rows.width;
}

/* -- count-min sketches */

static uint64_t
counter_at(Array counters, int64_t place)
{
    switch (counters.item_size) {
    case 1: return ((uint8_t *)counters.items)[place];
    case 2: return ((uint16_t *)counters.items)[place];
    case 4: return ((uint32_t *)counters.items)[place];
    default: return ((uint64_t *)counters.items)[place];
    }
}

static void
set_counter(Array counters, int64_t place, uint64_t count)
{
    switch (counters.item_size) {
    case 1: ((uint8_t *)counters.items)[place] = (uint8_t)count; break;
    case 2: ((uint16_t *)counters.items)[place] = (uint16_t)count; break;
    case 4: ((uint32_t *)counters.items)[place] = (uint32_t)count; break;
    default: ((uint64_t *)counters.items)[place] = count;
    }
}

static uint64_t
largest_counter(Array counters)
{
    return counters.item_size < 8 ? ((uint64_t)1 << 8 * counters.item_size) - 1 : INT64_MAX;
}

static int
open_count_min(PyObject *sketch, PyObject *item, Array *counters, Rows *rows)
{
    return demand(PyBytes_Check(item), "an item is bytes") && get_array(sketch, &counters_field, 0, counters)
           && get_rows(sketch, counters->count, rows);
}

/* Whether known + count is from 0 to `most`. */
static int
stays_in_range(uint64_t known, int64_t count, uint64_t most)
{
    uint64_t sum = known + (uint64_t)count;
    return (count < 0 ? sum < known : sum >= known) && sum <= most;
}

/* CountMinSketch.add */
static PyObject *
count_min_add(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Array counters;
    Rows rows;
    PyObject *known_total;
    int64_t count;
    uint64_t total, most, least = UINT64_MAX;
    if (!demand(nargs == 3, "count_min_add(sketch, item, count)") || !open_count_min(args[0], args[1], &counters, &rows)
        || !to_integer(args[2], &count) || (known_total = new_field(args[0], &total_field)) == NULL)
        return NULL;
    total = PyLong_AsUnsignedLongLongMask(known_total);
    Py_DECREF(known_total);
    if (total == UINT64_MAX && PyErr_Occurred())
        return NULL;
    if (!stays_in_range(total, count, INT64_MAX))
        return PyLong_FromLong(-1);
    most = largest_counter(counters);
    for (int64_t row = 0; row < rows.depth; row++) {
        int64_t place = place_in(rows, row, args[1]);
        uint64_t known = counter_at(counters, place), sum = known + (uint64_t)count;
        if (!stays_in_range(known, count, most)) {
            while (row-- > 0) {
                place = place_in(rows, row, args[1]);
                set_counter(counters, place, counter_at(counters, place) - (uint64_t)count);
            }
            return PyLong_FromLong(-1);
        }
        set_counter(counters, place, sum);
        least = sum < least ? sum : least;
    }
    if (!set_field(args[0], &total_field, PyLong_FromUnsignedLongLong(total + (uint64_t)count)))
        return NULL;
    return PyLong_FromUnsignedLongLong(least);
}

/* CountMinSketch.count */
static PyObject *
count_min_count(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Array counters;
    Rows rows;
    uint64_t least = UINT64_MAX;
    if (!demand(nargs == 2, "count_min_count(sketch, item)") || !open_count_min(args[0], args[1], &counters, &rows))
        return NULL;
    for (int64_t row = 0; row < rows.depth; row++) {
        uint64_t known = counter_at(counters, place_in(rows, row, args[1]));
        least = known < least ? known : least;
    }
    return PyLong_FromUnsignedLongLong(least);
}

/* Add weight * source to the sums; 0 if one of them may not fit 64 bits. */
static int
add_weighted(int64_t *sums, Array source, int64_t weight, double *bound)
{
    uint64_t largest = 0;
    for (Py_ssize_t place = 0; place < source.count; place++)
        largest |= counter_at(source, place);
    *bound += fabs((double)weight) * (double)largest;
    if (*bound >= 0x1p62)
        return 0;
    for (Py_ssize_t place = 0; place < source.count; place++)
        sums[place] += weight * (int64_t)counter_at(source, place);
    return 1;
}

/* CountMinSketch.merge_counters, to which it leaves sums that may not fit 64 bits */
static PyObject *
count_min_merge_counters(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Array target, source;
    PyObject *result = NULL;
    int64_t *sums, weight;
    uint64_t all = 0;
    double bound = 0.0;
    if (!demand(nargs == 3 && PyList_Check(args[1]) && PyList_Check(args[2])
                    && PyList_GET_SIZE(args[1]) == PyList_GET_SIZE(args[2]),
                "count_min_merge_counters(sketch, sources, weights)")
        || !get_array(args[0], &counters_field, 0, &target))
        return NULL;
    sums = PyMem_Calloc((size_t)target.count, sizeof(int64_t));
    if (sums == NULL)
        return PyErr_NoMemory();
    for (Py_ssize_t at = 0; at < PyList_GET_SIZE(args[1]); at++) {
        if (!get_array(PyList_GET_ITEM(args[1], at), &counters_field, 0, &source)
            || !demand(source.count == target.count, "a sketch has another size")
            || !to_integer(PyList_GET_ITEM(args[2], at), &weight))
            goto done;
        if (!add_weighted(sums, source, weight, &bound)) {
            result = PyObject_CallMethod(args[0], "merge_counters", "OO", args[1], args[2]);
            goto done;
        }
    }
    for (Py_ssize_t place = 0; place < target.count; place++)
        all |= (uint64_t)sums[place];
    result = PyBool_FromLong(all <= largest_counter(target));
    for (Py_ssize_t place = 0; result == Py_True && place < target.count; place++)
        set_counter(target, place, (uint64_t)sums[place]);
done:
    PyMem_Free(sums);
    return result;
}

/* -- top-k sketches */

#define MARK_SEED 1919
#define DECAYS 256
#define MIN_LIKELIHOOD 0x1p-53
#define GAMMA 0x9E3779B97F4A7C15ULL

typedef struct {
    uint32_t mark, count;
} Cell;

typedef struct {
    Cell *entries;
    PyObject *items; /* a list with the item of each entry, or None */
    Py_ssize_t size;
} Heap;

typedef struct {
    Cell *cells;
    Rows rows;
    Heap heap;
    const double *decays;
    uint64_t state; /* of SplitMix64 */
    int has_drawn;
    int64_t more_text_bytes;
} TopK;

static int
open_heap(PyObject *sketch, Heap *heap)
{
    Array entries;
    if (!get_array(sketch, &heap_field, 4, &entries) || !get_field(sketch, &items_field, &PyList_Type, &heap->items))
        return 0;
    heap->entries = entries.items;
    heap->size = PyList_GET_SIZE(heap->items);
    return demand(heap->size > 0 && entries.count == 2 * heap->size, "a heap has another number of items");
}

static Py_ssize_t
place_in_heap(const Heap *heap, PyObject *item, uint32_t mark)
{
    Py_ssize_t place, size = PyBytes_GET_SIZE(item);
    for (place = heap->size - 1; place >= 0; place--)
        if (heap->entries[place].mark == mark) {
            PyObject *known = PyList_GET_ITEM(heap->items, place);
            if (PyBytes_Check(known) && PyBytes_GET_SIZE(known) == size
                && memcmp(PyBytes_AS_STRING(known), PyBytes_AS_STRING(item), (size_t)size) == 0)
                break;
        }
    return place;
}

static void
sink(Heap *heap, Py_ssize_t start)
{
    Cell *entries = heap->entries, entry = entries[start];
    PyObject *item = PyList_GET_ITEM(heap->items, start);
    Py_ssize_t place = start;
    for (Py_ssize_t child = 2 * place + 1; child < heap->size; place = child, child = 2 * place + 1) {
        if (child + 1 < heap->size && entries[child].count > entries[child + 1].count)
            child++;
        if (entries[child].count > entry.count || (place != start && entries[child].count == entry.count))
            break;
        entries[place] = entries[child];
        PyList_SET_ITEM(heap->items, place, PyList_GET_ITEM(heap->items, child));
    }
    entries[place] = entry;
    PyList_SET_ITEM(heap->items, place, item);
}

static double
draw(TopK *sketch)
{
    uint64_t found = sketch->state += GAMMA;
    found = (found ^ found >> 30) * 0xBF58476D1CE4E5B9ULL;
    found = (found ^ found >> 27) * 0x94D049BB133111EBULL;
    return (double)(int64_t)((found ^ found >> 31) >> 11) * 0x1p-53;
}

static uint32_t
count_in(TopK *sketch, Cell *cell, uint32_t mark, uint32_t count)
{
    const double *decays = sketch->decays;
    if (cell->count == 0 || cell->mark == mark) {
        cell->mark = mark;
        return cell->count += count;
    }
    for (uint32_t left = count; left > 0; left--) {
        uint32_t known = cell->count;
        double likelihood = known < DECAYS ? decays[known]
                                           : pow(decays[DECAYS - 1], known / (DECAYS - 1)) * decays[known % (DECAYS - 1)];
        sketch->has_drawn = 1;
        if (likelihood < MIN_LIKELIHOOD) {
            sketch->state += left * GAMMA;
            break;
        }
        if (draw(sketch) < likelihood && --cell->count == 0) {
            *cell = (Cell){mark, left};
            return left;
        }
    }
    return 0;
}

/* Return a new reference to the displaced item, or to None. */
static PyObject *
add_item(TopK *sketch, PyObject *item, uint32_t count)
{
    Heap *heap = &sketch->heap;
    uint32_t mark = murmur32_of(item, MARK_SEED), highest = 0;
    Py_ssize_t place;
    PyObject *expelled;
    for (int64_t row = 0; row < sketch->rows.depth; row++) {
        uint32_t found = count_in(sketch, &sketch->cells[place_in(sketch->rows, row, item)], mark, count);
        highest = found > highest ? found : highest;
    }
    if (highest < heap->entries[0].count)
        Py_RETURN_NONE;
    place = place_in_heap(heap, item, mark);
    if (place >= 0) {
        heap->entries[place].count = highest;
        sink(heap, place);
        Py_RETURN_NONE;
    }
    expelled = PyList_GET_ITEM(heap->items, 0);
    sketch->more_text_bytes += PyBytes_GET_SIZE(item) - (PyBytes_Check(expelled) ? PyBytes_GET_SIZE(expelled) : -1);
    heap->entries[0] = (Cell){mark, highest};
    PyList_SET_ITEM(heap->items, 0, Py_NewRef(item));
    sink(heap, 0);
    return expelled;
}

/* TopK.add_all */
static PyObject *
top_k_add_all(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    TopK sketch = {0};
    Array cells, decays;
    PyObject *replies, *result = NULL;
    int64_t seed, count = 1;
    Py_ssize_t at, size;
    if (!demand(nargs == 4 && PyList_Check(args[1])
                    && (args[2] == Py_None || (PyList_Check(args[2]) && PyList_GET_SIZE(args[1]) == PyList_GET_SIZE(args[2]))),
                "top_k_add_all(sketch, items, counts, seed)")
        || !to_integer(args[3], &seed))
        return NULL;
    size = PyList_GET_SIZE(args[1]);
    replies = PyList_New(size);
    if (replies == NULL || !get_array(args[0], &cells_field, 4, &cells) || !get_rows(args[0], cells.count / 2, &sketch.rows)
        || !get_array(args[0], &decays_field, 8, &decays) || !demand(decays.count == DECAYS, "decays are missing")
        || !open_heap(args[0], &sketch.heap))
        goto done;
    sketch.cells = cells.items;
    sketch.decays = decays.items;
    sketch.state = (uint64_t)seed;
    for (at = 0; at < size; at++) {
        PyObject *item = PyList_GET_ITEM(args[1], at);
        if ((args[2] != Py_None && !to_integer(PyList_GET_ITEM(args[2], at), &count))
            || !demand(PyBytes_Check(item) && count >= 0 && count <= UINT32_MAX, "an item or a count is invalid"))
            goto done;
        PyList_SET_ITEM(replies, at, add_item(&sketch, item, (uint32_t)count));
    }
    if (sketch.more_text_bytes == 0 || add_to_field(args[0], &text_bytes_field, sketch.more_text_bytes))
        result = PyTuple_Pack(2, replies, sketch.has_drawn ? Py_True : Py_False);
done:
    Py_XDECREF(replies);
    return result;
}

/* TopK.has */
static PyObject *
top_k_has(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Heap heap;
    if (!demand(nargs == 2 && PyBytes_Check(args[1]), "top_k_has(sketch, item)") || !open_heap(args[0], &heap))
        return NULL;
    return PyBool_FromLong(place_in_heap(&heap, args[1], murmur32_of(args[1], MARK_SEED)) >= 0);
}

/* TopK.count */
static PyObject *
top_k_count(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Array cells;
    Rows rows;
    Heap heap;
    uint32_t mark, found = 0;
    if (!demand(nargs == 2 && PyBytes_Check(args[1]), "top_k_count(sketch, item)") || !open_heap(args[0], &heap)
        || !get_array(args[0], &cells_field, 4, &cells) || !get_rows(args[0], cells.count / 2, &rows))
        return NULL;
    mark = murmur32_of(args[1], MARK_SEED);
    for (int64_t row = 0; row < rows.depth; row++) {
        Cell cell = ((Cell *)cells.items)[place_in(rows, row, args[1])];
        if (cell.mark == mark && cell.count > found)
            found = cell.count;
    }
    return PyLong_FromUnsignedLong(found < heap.entries[0].count && place_in_heap(&heap, args[1], mark) >= 0 ? 0 : found);
}

static PyMethodDef methods[] = {
    FAST_FUNCTION(count_min_add), FAST_FUNCTION(count_min_count), FAST_FUNCTION(count_min_merge_counters),
    FAST_FUNCTION(top_k_add_all), FAST_FUNCTION(top_k_has),       FAST_FUNCTION(top_k_count),
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_counting", "Count-min and top-k sketches in C.", -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__counting(void)
{
    return PyModule_Create(&module);
}

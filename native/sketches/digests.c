/* Compresses t-digests (Dunning and Ertl, "Computing extremely accurate quantiles using t-digests", 2019: the merging
 * digest).
 *
 * It is the twin of `Digest.compress` in miniredis/modules/sketches/digest.py; the tests compare both.  Here weights are
 * doubles, so a digest of 2^53 or more values is left to the method, and so is sorting a NaN.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <math.h>
#include <string.h>

#include "../common/fields.h"

FIELD(compress); FIELD(compression); FIELD(compressions); FIELD(means); FIELD(merged); FIELD(merged_weight);
FIELD(waiting_weight); FIELD(weights);

#define EXACT_WEIGHT 0x1p53
#define MAX_EQUAL 1000
#define SORTED_RUN 8
#define PI 3.141592653589793

typedef struct {
    double mean, weight;
} Centroid;

typedef struct {
    PyObject *means, *weights;
    Py_ssize_t count;
} Digest;

/* The callers of these two check for an exception when they are done. */
static inline double
mean_at(const Digest *digest, Py_ssize_t place)
{
    PyObject *mean = PyList_GET_ITEM(digest->means, place);
    return PyFloat_Check(mean) ? PyFloat_AS_DOUBLE(mean) : PyLong_AsDouble(mean);
}

static inline double
weight_at(const Digest *digest, Py_ssize_t place)
{
    return PyLong_AsDouble(PyList_GET_ITEM(digest->weights, place));
}

static int
open_centroids(PyObject *object, Digest *digest)
{
    if (!get_field(object, &means_field, &PyList_Type, &digest->means)
        || !get_field(object, &weights_field, &PyList_Type, &digest->weights))
        return 0;
    digest->count = PyList_GET_SIZE(digest->means);
    return demand(digest->count == PyList_GET_SIZE(digest->weights), "means and weights differ in number");
}

/* -- compressing */

/* A stable merge sort; `spare` has room for half of the centroids. */
static void
sort_stably(Centroid *all, Py_ssize_t count, Centroid *spare)
{
    Py_ssize_t half = count / 2, left = 0, right = half, to = 0;
    if (count <= SORTED_RUN) {
        for (right = 1; right < count; right++) {
            Centroid next = all[right];
            for (to = right; to > 0 && next.mean < all[to - 1].mean; to--)
                all[to] = all[to - 1];
            all[to] = next;
        }
        return;
    }
    sort_stably(all, half, spare);
    sort_stably(all + half, count - half, spare);
    if (all[half - 1].mean <= all[half].mean)
        return;
    memcpy(spare, all, (size_t)half * sizeof(Centroid));
    while (left < half && right < count) { /* without a branch, which would be mispredicted half of the time */
        const int takes_right = all[right].mean < spare[left].mean;
        all[to++] = *(takes_right ? &all[right] : &spare[left]);
        right += takes_right;
        left += !takes_right;
    }
    memcpy(all + to, spare + left, (size_t)(half - left) * sizeof(Centroid));
}

static void
swap(Centroid *one, Centroid *other)
{
    Centroid kept = *one;
    *one = *other;
    *other = kept;
}

/* `end` is included.  It recurses into the smaller part only, so that the stack stays shallow. */
static void
quicksort(Centroid *all, Py_ssize_t start, Py_ssize_t end)
{
    while (end - start > 1) {
        Py_ssize_t smaller = start;
        swap(&all[(start + end) / 2], &all[end]);
        for (Py_ssize_t place = start; place < end; place++)
            if (all[place].mean < all[end].mean)
                swap(&all[smaller++], &all[place]);
        swap(&all[smaller], &all[end]);
        if (smaller - start < end - smaller) {
            quicksort(all, start, smaller - 1);
            start = smaller + 1;
        }
        else {
            quicksort(all, smaller + 1, end);
            end = smaller - 1;
        }
    }
    if (end - start == 1 && all[start].mean > all[end].mean)
        swap(&all[start], &all[end]);
}

/* Whether the order of equal means matters, and they are not too many for the quicksort. */
static int
needs_quicksort(const Centroid *sorted, Py_ssize_t count)
{
    int matters = 0;
    for (Py_ssize_t place = 1; place < count; place++)
        if (sorted[place].mean == sorted[place - 1].mean) {
            if (place >= MAX_EQUAL && sorted[place].mean == sorted[place - MAX_EQUAL].mean)
                return 0;
            matters |= sorted[place].weight != sorted[place - 1].weight;
        }
    return matters;
}

/* Return the number of centroids that remain. */
static Py_ssize_t
merge_neighbours(Centroid *all, Py_ssize_t count, double compression, double total)
{
    const double normalizer = compression / (2 * PI * total * log(total));
    double before = 0.0;
    Centroid *last = all;
    for (Py_ssize_t place = 1; place < count; place++) {
        const Centroid next = all[place];
        const double proposed = last->weight + next.weight, bound = proposed * normalizer;
        const double begin = before / total, end = (before + proposed) / total;
        if (bound <= begin * (1 - begin) && bound <= end * (1 - end)) {
            last->weight = proposed;
            last->mean += (next.mean - last->mean) * next.weight / proposed;
        }
        else {
            before += last->weight;
            *++last = next;
        }
    }
    return last - all + 1;
}

static int
store_centroids(PyObject *object, const Centroid *all, Py_ssize_t count, double total)
{
    PyObject *means = PyList_New(count), *weights = means == NULL ? NULL : PyList_New(count);
    int is_made = weights != NULL;
    for (Py_ssize_t place = 0; place < count && is_made; place++) {
        PyObject *mean = PyFloat_FromDouble(all[place].mean), *weight = PyLong_FromLongLong((long long)all[place].weight);
        PyList_SET_ITEM(means, place, mean);
        PyList_SET_ITEM(weights, place, weight);
        is_made = mean != NULL && weight != NULL;
    }
    is_made = is_made && set_field(object, &means_field, Py_NewRef(means))
              && set_field(object, &weights_field, Py_NewRef(weights));
    Py_XDECREF(means);
    Py_XDECREF(weights);
    return is_made && set_field(object, &merged_field, PyLong_FromSsize_t(count))
           && set_field(object, &merged_weight_field, PyLong_FromDouble(total))
           && set_field(object, &waiting_weight_field, PyLong_FromLong(0)) && add_to_field(object, &compressions_field, 1);
}

static int
compress_by_method(PyObject *object)
{
    PyObject *result = field_name(&compress_field) == NULL ? NULL : PyObject_CallMethodNoArgs(object, compress_field.string);
    Py_XDECREF(result);
    return result != NULL;
}

static int
compress(PyObject *object)
{
    Digest digest;
    Centroid *given, *sorted;
    int64_t merged;
    double total, waiting, compression;
    int has_nan = 0, is_done;
    if (!open_centroids(object, &digest) || !get_integer(object, &merged_field, &merged))
        return 0;
    if (digest.count <= merged || digest.count == 0)
        return 1;
    if (!get_double(object, &merged_weight_field, &total) || !get_double(object, &waiting_weight_field, &waiting)
        || !get_double(object, &compression_field, &compression))
        return 0;
    total += waiting;
    given = PyMem_New(Centroid, 3 * (size_t)digest.count);
    if (given == NULL) {
        PyErr_NoMemory();
        return 0;
    }
    sorted = given + digest.count;
    for (Py_ssize_t place = 0; place < digest.count; place++) {
        sorted[place] = given[place] = (Centroid){mean_at(&digest, place), weight_at(&digest, place)};
        has_nan |= isnan(given[place].mean) != 0;
    }
    if (PyErr_Occurred())
        is_done = 0;
    else if (has_nan || total >= EXACT_WEIGHT)
        is_done = compress_by_method(object);
    else {
        sort_stably(sorted, digest.count, sorted + digest.count);
        if (needs_quicksort(sorted, digest.count)) {
            sorted = given;
            quicksort(sorted, 0, digest.count - 1);
        }
        if (total > 1)
            digest.count = merge_neighbours(sorted, digest.count, compression, total);
        is_done = store_centroids(object, sorted, digest.count, total);
    }
    PyMem_Free(given);
    return is_done;
}

/* Digest.compress */
static PyObject *
digest_compress(PyObject *module, PyObject *object)
{
    return compress(object) ? Py_NewRef(Py_None) : NULL;
}

static PyMethodDef methods[] = {
    {"digest_compress", digest_compress, METH_O, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_digests", "t-digests in C.", -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__digests(void)
{
    return PyModule_Create(&module);
}

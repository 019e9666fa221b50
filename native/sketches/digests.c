/* Adds values to t-digests and queries them (Dunning and Ertl, "Computing extremely accurate quantiles using t-digests",
 * 2019: the merging digest).
 *
 * Each function is the twin of a method in miniredis/modules/sketches/digest.py, which documents them; the tests compare
 * both.  Here weights are doubles, so a digest of 2^53 or more values is left to the method, and so is sorting a NaN.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <math.h>
#include <string.h>

#include "../common/fields.h"

FIELD(capacity); FIELD(compress); FIELD(compression); FIELD(compressions); FIELD(highest); FIELD(lowest); FIELD(means);
FIELD(merged); FIELD(merged_weight); FIELD(waiting_weight); FIELD(weights);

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
    double lowest, highest, total;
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

/* Digest.add, with a weight */
static PyObject *
digest_add(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Digest digest;
    int64_t capacity, weight;
    double value;
    if (!demand(nargs == 3 && PyFloat_Check(args[1]) && PyLong_Check(args[2]), "digest_add(digest, value, weight)")
        || !to_integer(args[2], &weight) || !open_centroids(args[0], &digest)
        || !get_integer(args[0], &capacity_field, &capacity))
        return NULL;
    if (digest.count >= capacity - 1 && (!compress(args[0]) || !open_centroids(args[0], &digest)))
        return NULL;
    value = PyFloat_AS_DOUBLE(args[1]);
    if (!get_double(args[0], &lowest_field, &digest.lowest) || !get_double(args[0], &highest_field, &digest.highest)
        || (value < digest.lowest && !set_field(args[0], &lowest_field, Py_NewRef(args[1])))
        || (value > digest.highest && !set_field(args[0], &highest_field, Py_NewRef(args[1])))
        || PyList_Append(digest.means, args[1]) < 0 || PyList_Append(digest.weights, args[2]) < 0
        || !add_to_field(args[0], &waiting_weight_field, weight))
        return NULL;
    Py_RETURN_NONE;
}

/* -- queries */

static int
open_compressed(PyObject *object, Digest *digest)
{
    return compress(object) && open_centroids(object, digest) && get_double(object, &lowest_field, &digest->lowest)
           && get_double(object, &highest_field, &digest->highest) && get_double(object, &merged_weight_field, &digest->total);
}

static PyObject *
checked_float(double value)
{
    return PyErr_Occurred() ? NULL : PyFloat_FromDouble(value);
}

/* As Python's min and max, which keep the first argument beside a NaN. */
static double
lesser(double first, double second)
{
    return second < first ? second : first;
}

static double
greater(double first, double second)
{
    return second > first ? second : first;
}

static double
interpolated(const Digest *digest, Py_ssize_t place, double value, double before)
{
    const double weight = weight_at(digest, place), following = weight_at(digest, place + 1);
    const double gap = mean_at(digest, place + 1) - mean_at(digest, place), both = (weight + following) / 2;
    const double left = weight == 1 ? 0.5 : 0.0, right = weight != 1 && following == 1 ? 0.5 : 0.0;
    if (gap <= 0)
        return before + both;
    if (weight == 1 && following == 1)
        return before + 1;
    return before + weight / 2 + left + (both - left - right) * (value - mean_at(digest, place)) / gap;
}

static double
share_within(const Digest *digest, double value)
{
    double before = 0.0, equal = 0.0;
    for (Py_ssize_t place = 0; place < digest->count - 1; place++) {
        const double mean = mean_at(digest, place);
        if (mean == value) {
            for (; place < digest->count && mean_at(digest, place) == value; place++)
                equal += weight_at(digest, place);
            return (before + equal / 2) / digest->total;
        }
        if (mean <= value && value < mean_at(digest, place + 1))
            return interpolated(digest, place, value, before) / digest->total;
        before += weight_at(digest, place);
    }
    return 1 - 0.5 / digest->total;
}

static double
share_below(const Digest *digest, double value)
{
    const double lowest = digest->lowest, highest = digest->highest, total = digest->total;
    const Py_ssize_t last = digest->count - 1;
    if (last < 0)
        return NAN;
    if (value < lowest || value > highest)
        return value < lowest ? 0.0 : 1.0;
    if (last == 0)
        return value - lowest <= highest - lowest ? 0.5 : (value - lowest) / (highest - lowest);
    if (value < mean_at(digest, 0)) {
        if (value == lowest)
            return 0.5 / total;
        return (1 + (value - lowest) / (mean_at(digest, 0) - lowest) * (weight_at(digest, 0) / 2 - 1)) / total;
    }
    if (value > mean_at(digest, last)) {
        if (value == highest)
            return 1 - 0.5 / total;
        return 1 - (1 + (highest - value) / (highest - mean_at(digest, last)) * (weight_at(digest, last) / 2 - 1)) / total;
    }
    return share_within(digest, value);
}

/* Digest.share_below */
static PyObject *
digest_share_below(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Digest digest;
    double value;
    if (!demand(nargs == 2, "digest_share_below(digest, value)") || !to_double(args[1], &value)
        || !open_compressed(args[0], &digest))
        return NULL;
    if (digest.total >= EXACT_WEIGHT)
        return PyObject_CallMethod(args[0], "share_below", "d", value);
    return checked_float(share_below(&digest, value));
}

static double
weighted(double one, double one_weight, double other, double other_weight)
{
    double weight = one_weight + other_weight;
    if (one > other)
        return weighted(other, other_weight, one, one_weight);
    return greater(one, lesser(weight != 0 ? (one * one_weight + other * other_weight) / weight : INFINITY, other));
}

/* A pass over the centroids; `before` is the weight up to the middle of the one at `place`. */
typedef struct {
    Py_ssize_t place;
    double before;
} Walk;

static double
value_between(const Digest *digest, const Walk *walk, double both, double index)
{
    const double one = mean_at(digest, walk->place), other = mean_at(digest, walk->place + 1);
    const double behind = index - walk->before, ahead = walk->before + both - index;
    const double left = weight_at(digest, walk->place) == 1 ? 0.5 : 0.0;
    const double right = weight_at(digest, walk->place + 1) == 1 ? 0.5 : 0.0;
    if (left > 0 && behind < 0.5)
        return one;
    if (right > 0 && ahead <= 0.5)
        return other;
    return weighted(one, ahead - right, other, behind - left);
}

static double
value_at(const Digest *digest, Walk *walk, double index)
{
    const double lowest = digest->lowest, highest = digest->highest, total = digest->total;
    const double first = weight_at(digest, 0), last = weight_at(digest, digest->count - 1);
    const double last_mean = mean_at(digest, digest->count - 1), behind = index - total - last / 2.0;
    double weight = weight_at(digest, walk->place);
    if (first > 1 && index < first / 2)
        return first == 2 ? lowest : lowest + (index - 1) / (first / 2 - 1) * (mean_at(digest, 0) - lowest);
    if (index > total - 1)
        return highest;
    if (last > 1 && total - index <= last / 2)
        return last == 2 ? highest : highest - (total - index - 1) / (last / 2 - 1) * (highest - last_mean);
    for (; walk->place < digest->count - 1; walk->place++) {
        const double following = weight_at(digest, walk->place + 1), both = (weight + following) / 2;
        if (walk->before + both > index)
            return value_between(digest, walk, both, index);
        walk->before += both;
        weight = following;
    }
    return weighted(last_mean, behind, highest, last / 2 - behind);
}

/* Digest.quantiles */
static PyObject *
digest_quantiles(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Digest digest;
    Walk walk = {0, 0.0};
    PyObject *values;
    if (!demand(nargs == 2 && PyList_Check(args[1]), "digest_quantiles(digest, shares)") || !open_compressed(args[0], &digest))
        return NULL;
    if (digest.total >= EXACT_WEIGHT)
        return PyObject_CallMethod(args[0], "quantiles", "(O)", args[1]);
    values = PyList_New(PyList_GET_SIZE(args[1]));
    if (digest.count > 0)
        walk.before = weight_at(&digest, 0) / 2;
    for (Py_ssize_t at = 0; values != NULL && at < PyList_GET_SIZE(values); at++) {
        double index = PyFloat_AsDouble(PyList_GET_ITEM(args[1], at)) * digest.total;
        PyObject *value = checked_float(digest.count > 1    ? value_at(&digest, &walk, index)
                                        : digest.count == 1 ? mean_at(&digest, 0)
                                                            : NAN);
        PyList_SET_ITEM(values, at, value);
        if (value == NULL)
            Py_CLEAR(values);
    }
    return values;
}

/* Digest.trimmed_mean */
static PyObject *
digest_trimmed_mean(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Digest digest;
    double low, high, first, last, done = 0.0, sum = 0.0, count = 0.0;
    if (!demand(nargs == 3, "digest_trimmed_mean(digest, low, high)") || !to_double(args[1], &low)
        || !to_double(args[2], &high) || !open_compressed(args[0], &digest))
        return NULL;
    if (digest.total >= EXACT_WEIGHT)
        return PyObject_CallMethod(args[0], "trimmed_mean", "dd", low, high);
    if (digest.count == 1)
        return checked_float(mean_at(&digest, 0));
    first = floor(digest.total * low);
    last = ceil(digest.total * high);
    for (Py_ssize_t place = 0; place < digest.count; place++) {
        const double whole = weight_at(&digest, place);
        const double weight = lesser(greater(0.0, last - done), whole - lesser(greater(0.0, first - done), whole));
        done += whole;
        sum += mean_at(&digest, place) * weight;
        count += weight;
        if (done >= last)
            break;
    }
    return checked_float(count != 0 ? sum / count : NAN);
}

static PyMethodDef methods[] = {
    {"digest_compress", digest_compress, METH_O, NULL},
    FAST_FUNCTION(digest_add),
    FAST_FUNCTION(digest_share_below),
    FAST_FUNCTION(digest_quantiles),
    FAST_FUNCTION(digest_trimmed_mean),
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

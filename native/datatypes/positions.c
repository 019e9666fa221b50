/* Searches members of a sorted set near a position, in C.  within_in_python in miniredis/datatypes/sorted_sets/geo.py
 * does the same, documents it, and is used if this file was not compiled.  The tests compare both.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <math.h>
#include <stdint.h>

#define LATITUDE_LIMIT 85.05112878
#define LONGITUDE_LIMIT 180.0
#define EARTH_RADIUS_M 6372797.560856
#define RADIANS_PER_DEGREE (3.141592653589793 / 180.0)
#define SCALE 67108864.0 /* 26 bits per axis */

/* Collect the bits at even places. */
static double
gather(uint64_t bits)
{
    bits &= 0x5555555555555555ULL;
    bits = (bits | bits >> 1) & 0x3333333333333333ULL;
    bits = (bits | bits >> 2) & 0x0F0F0F0F0F0F0F0FULL;
    bits = (bits | bits >> 4) & 0x00FF00FF00FF00FFULL;
    bits = (bits | bits >> 8) & 0x0000FFFF0000FFFFULL;
    return (double)((bits | bits >> 16) & 0x00000000FFFFFFFFULL);
}

/* The centre of a cell, within the limit. */
static double
middle(double cell, double limit)
{
    const double low = -limit + (cell / SCALE) * (2 * limit), high = -limit + ((cell + 1) / SCALE) * (2 * limit);
    const double found = (low + high) / 2;
    return found > limit ? limit : found < -limit ? -limit : found;
}

static uint64_t
bits_of(double score)
{
    if (score >= 18446744073709551616.0)
        return UINT64_MAX;
    if (score <= -9223372036854775808.0)
        return 0x8000000000000000ULL;
    return score < 0 ? (uint64_t)(int64_t)score : (uint64_t)score;
}

/* Whether a position is at most `half_width` metres east or west of a meridian; `v` is the sine of half the angle. */
static int
is_within_width(double cosine, double v, double half_width)
{
    return isinf(half_width) || !(2.0 * EARTH_RADIUS_M * asin(sqrt(cosine * cosine * v * v)) > half_width);
}

/* within(scores, first_rank, [longitude, latitude, half_width_m, half_height_m], most_m, found) */
static PyObject *
within(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    double longitude, latitude, half_width, half_height, most, cosine, highest, widest;
    Py_ssize_t first_rank;
    if (nargs != 5 || !PyList_CheckExact(args[0]) || !PyList_CheckExact(args[2]) || PyList_GET_SIZE(args[2]) != 4
        || !PyList_CheckExact(args[4])) {
        PyErr_SetString(PyExc_TypeError, "within(scores, first_rank, extent, most_m, found)");
        return NULL;
    }
    first_rank = PyLong_AsSsize_t(args[1]);
    longitude = PyFloat_AsDouble(PyList_GET_ITEM(args[2], 0)) * RADIANS_PER_DEGREE;
    latitude = PyFloat_AsDouble(PyList_GET_ITEM(args[2], 1)) * RADIANS_PER_DEGREE;
    half_width = PyFloat_AsDouble(PyList_GET_ITEM(args[2], 2));
    half_height = PyFloat_AsDouble(PyList_GET_ITEM(args[2], 3));
    most = PyFloat_AsDouble(args[3]);
    if (PyErr_Occurred())
        return NULL;
    cosine = cos(latitude);
    /* The greatest difference in latitude, rounded up: members beyond it need no sine. */
    highest = fmin(most, half_height) / EARTH_RADIUS_M * (1 + 1e-9) + 1e-12;
    /* The same for the longitude.  Within that band no cosine is below `cosine - highest`, and an angle of up to 0.2
     * exceeds its chord by less than 1%. */
    widest = fmin(most, half_width) / EARTH_RADIUS_M / fmax(cosine - highest, 1e-300) * 1.01 + 1e-12;
    if (!(widest < 0.2))
        widest = INFINITY;
    for (Py_ssize_t index = 0; index < PyList_GET_SIZE(args[0]); index++) {
        PyObject *score = PyList_GET_ITEM(args[0], index), *item, *metres, *rank;
        double there, across, up, v, distance;
        uint64_t bits;
        int status;
        if (!PyFloat_Check(score))
            return PyErr_Format(PyExc_TypeError, "a score must be a float");
        bits = bits_of(PyFloat_AS_DOUBLE(score));
        up = middle(gather(bits), LATITUDE_LIMIT) * RADIANS_PER_DEGREE;
        if (fabs(up - latitude) > highest)
            continue;
        there = middle(gather(bits >> 1), LONGITUDE_LIMIT) * RADIANS_PER_DEGREE;
        across = fabs(there - longitude);
        distance = EARTH_RADIUS_M * fabs(up - latitude);
        if ((across > widest && 360 * RADIANS_PER_DEGREE - across > widest) || distance > half_height)
            continue;
        v = sin((there - longitude) / 2);
        if (v != 0.0) {
            const double u = sin((up - latitude) / 2), its_cosine = cos(up);
            if (!is_within_width(its_cosine, v, half_width))
                continue;
            distance = 2.0 * EARTH_RADIUS_M * asin(sqrt(u * u + cosine * its_cosine * v * v));
        }
        if (!(distance <= most))
            continue;
        metres = PyFloat_FromDouble(distance);
        rank = PyLong_FromSsize_t(first_rank + index);
        item = metres == NULL || rank == NULL ? NULL : PyTuple_Pack(3, metres, rank, score);
        status = item == NULL ? -1 : PyList_Append(args[4], item);
        Py_XDECREF(metres);
        Py_XDECREF(rank);
        Py_XDECREF(item);
        if (status < 0)
            return NULL;
    }
    Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    {"within", (PyCFunction)(void (*)(void))within, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_positions", "Distances in C; see miniredis/datatypes/sorted_sets/geo.py.",
    -1, methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__positions(void)
{
    return PyModule_Create(&module);
}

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

/* within(members, scores, start, stop, longitude, latitude, most_m) -> list of (distance, member, score) */
static PyObject *
within(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    double longitude, latitude, most, cosine, reach, highest, widest;
    Py_ssize_t index, start, stop;
    PyObject *found;
    if (nargs != 7 || !PyList_CheckExact(args[0]) || !PyList_CheckExact(args[1])
        || PyList_GET_SIZE(args[0]) != PyList_GET_SIZE(args[1])) {
        PyErr_SetString(PyExc_TypeError, "within(members, as many scores, start, stop, longitude, latitude, most_m)");
        return NULL;
    }
    start = PyLong_AsSsize_t(args[2]);
    stop = PyLong_AsSsize_t(args[3]);
    longitude = PyFloat_AsDouble(args[4]) * RADIANS_PER_DEGREE;
    latitude = PyFloat_AsDouble(args[5]) * RADIANS_PER_DEGREE;
    most = PyFloat_AsDouble(args[6]);
    if (PyErr_Occurred())
        return NULL;
    if (start < 0 || stop > PyList_GET_SIZE(args[0])) {
        PyErr_SetString(PyExc_IndexError, "the ranks are out of range");
        return NULL;
    }
    cosine = cos(latitude);
    /* The haversine of the greatest distance, rounded up: members beyond it need no square root and arcsine. */
    reach = most / (2 * EARTH_RADIUS_M);
    reach = reach < 1.57 ? sin(reach) * sin(reach) * (1 + 1e-9) + 1e-18 : 2.0;
    /* The greatest difference in latitude, rounded up: most members beyond it need no sine either. */
    highest = reach < 1 ? 2 * asin(sqrt(reach)) * (1 + 1e-9) : 4.0;
    /* The same for the longitude, unless the circle is close to a pole. */
    widest = highest + fabs(latitude) < 1.5 ? asin(sin(highest) / cosine) * (1 + 1e-9) + 1e-12 : 7.0;
    found = PyList_New(0);
    for (index = start; found != NULL && index < stop && index < PyList_GET_SIZE(args[0]); index++) {
        PyObject *member = PyList_GET_ITEM(args[0], index), *score = PyList_GET_ITEM(args[1], index), *item,
                 *number;
        double there, across, up, u, v, haversine, distance;
        uint64_t bits;
        if (!PyFloat_Check(score)) {
            PyErr_SetString(PyExc_TypeError, "a score must be a float");
            Py_CLEAR(found);
            break;
        }
        bits = bits_of(PyFloat_AS_DOUBLE(score));
        up = middle(gather(bits), LATITUDE_LIMIT) * RADIANS_PER_DEGREE;
        if (fabs(up - latitude) > highest)
            continue;
        there = middle(gather(bits >> 1), LONGITUDE_LIMIT) * RADIANS_PER_DEGREE;
        across = fabs(there - longitude);
        if (across > widest && 360 * RADIANS_PER_DEGREE - across > widest)
            continue;
        u = sin((up - latitude) / 2);
        if (u * u > reach)
            continue;
        v = sin((there - longitude) / 2);
        if (v == 0.0)
            distance = EARTH_RADIUS_M * fabs(up - latitude);
        else {
            haversine = u * u + cosine * cos(up) * v * v;
            if (haversine > reach)
                continue;
            distance = 2.0 * EARTH_RADIUS_M * asin(sqrt(haversine));
        }
        if (!(distance <= most))
            continue;
        item = PyTuple_New(3);
        number = PyFloat_FromDouble(distance);
        if (item != NULL) {
            PyTuple_SET_ITEM(item, 0, number);
            PyTuple_SET_ITEM(item, 1, Py_NewRef(member));
            PyTuple_SET_ITEM(item, 2, Py_NewRef(score));
        }
        else
            Py_CLEAR(number);
        if (number == NULL || PyList_Append(found, item) < 0)
            Py_CLEAR(found);
        Py_XDECREF(item);
    }
    return found;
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

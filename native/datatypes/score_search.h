/* Finds and inserts pairs in a block of a large sorted set, and searches sorted arrays; part of sorting.c.
 *
 * A block is two lists of equal length, of members and of floats.  Each step of a binary search would wait for the
 * memory of one float.  Here the seven floats that the next three steps may read are requested together.
 */

static inline void
fetch_eighths(PyObject *const *items, Py_ssize_t low, Py_ssize_t high)
{
    const Py_ssize_t middle = (low + high) >> 1, left = (low + middle) >> 1, right = (middle + 1 + high) >> 1;
    const Py_ssize_t places[] = {
        middle, left, right, (low + left) >> 1, (left + 1 + middle) >> 1, (middle + 1 + right) >> 1,
        (right + 1 + high) >> 1,
    };
    size_t at;
    for (at = 0; at < sizeof(places) / sizeof(*places); at++)
        if (places[at] < high)
            __builtin_prefetch((const char *)items[places[at]] + sizeof(PyObject));
}

/* The number of pairs before (score, member), for the arguments (members, scores, member, score); -1: an error. */
static Py_ssize_t
search_pair(PyObject *const *args, Py_ssize_t nargs)
{
    PyObject **members, **scores;
    Py_ssize_t low = 0, high, steps;
    double score;
    int is_tied = 0;
    if (nargs != 4 || !PyList_CheckExact(args[0]) || !PyList_CheckExact(args[1]) || !PyBytes_Check(args[2])
        || !PyFloat_Check(args[3]) || PyList_GET_SIZE(args[0]) != PyList_GET_SIZE(args[1]))
        goto wrong;
    members = ((PyListObject *)args[0])->ob_item;
    scores = ((PyListObject *)args[1])->ob_item;
    score = PyFloat_AS_DOUBLE(args[3]);
    for (high = PyList_GET_SIZE(args[0]), steps = 0; low < high; steps++) {
        const Py_ssize_t middle = (low + high) >> 1;
        int is_before;
        if (steps % 3 == 0) {
            fetch_eighths(scores, low, high);
            if (is_tied)
                fetch_eighths(members, low, high);
        }
        if (!PyFloat_Check(scores[middle]))
            goto wrong;
        is_tied = PyFloat_AS_DOUBLE(scores[middle]) == score;
        if (is_tied && !PyBytes_Check(members[middle]))
            goto wrong;
        is_before = is_tied ? compare_texts(members[middle], args[2]) < 0 : PyFloat_AS_DOUBLE(scores[middle]) < score;
        if (is_before)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
wrong:
    PyErr_SetString(PyExc_TypeError, "expected lists of members and of as many scores, a member and a score");
    return -1;
}

/* Move the last item of a list to `place`; list.insert moves the others one by one. */
static void
move_last(PyObject *list, Py_ssize_t place)
{
    PyObject **items = ((PyListObject *)list)->ob_item;
    const Py_ssize_t last = PyList_GET_SIZE(list) - 1;
    PyObject *moved = items[last];
    memmove(items + place + 1, items + place, (size_t)(last - place) * sizeof(*items));
    items[place] = moved;
}

/* find_pair(members: list[bytes], scores: list[float], member: bytes, score: float) -> int */
static PyObject *
find_pair(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    const Py_ssize_t place = search_pair(args, nargs);
    return place < 0 ? NULL : PyLong_FromSsize_t(place);
}

/* insert_pair(members: list[bytes], scores: list[float], member: bytes, score: float) -> None */
static PyObject *
insert_pair(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    const Py_ssize_t place = search_pair(args, nargs);
    if (place < 0 || PyList_Append(args[0], args[2]) < 0)
        return NULL;
    if (PyList_Append(args[1], args[3]) < 0) {
        Py_SET_SIZE(args[0], PyList_GET_SIZE(args[0]) - 1);
        Py_DECREF(args[2]);
        return NULL;
    }
    move_last(args[0], place);
    move_last(args[1], place);
    Py_RETURN_NONE;
}

/* -- arrays: the scores of a small sorted set, and the members of a small set of integers */

static inline int64_t
integer_at(const Py_buffer *numbers, Py_ssize_t at)
{
    if (numbers->itemsize == 2)
        return ((const int16_t *)numbers->buf)[at];
    return numbers->itemsize == 4 ? ((const int32_t *)numbers->buf)[at] : ((const int64_t *)numbers->buf)[at];
}

/* count_below(numbers: array, number: float or int, inclusive: bool) -> int */
static PyObject *
count_below(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_buffer numbers;
    Py_ssize_t low = 0, high = 0;
    double score = 0;
    int64_t integer = 0;
    char type;
    if (nargs != 3) {
        PyErr_SetString(PyExc_TypeError, "count_below(array, number, inclusive)");
        return NULL;
    }
    if (PyObject_GetBuffer(args[0], &numbers, PyBUF_FORMAT) < 0)
        return NULL;
    type = numbers.format[0];
    if (type == 'd')
        score = PyFloat_AsDouble(args[1]);
    else if (type == 'h' || type == 'i' || type == 'q')
        integer = PyLong_AsLongLong(args[1]);
    else
        PyErr_SetString(PyExc_TypeError, "the type code of the array must be d, h, i or q");
    if (!PyErr_Occurred())
        high = numbers.len / numbers.itemsize;
    while (low < high) {
        const Py_ssize_t middle = (low + high) >> 1;
        int is_below, is_equal;
        if (type == 'd') {
            is_below = ((const double *)numbers.buf)[middle] < score;
            is_equal = ((const double *)numbers.buf)[middle] == score;
        }
        else {
            is_below = integer_at(&numbers, middle) < integer;
            is_equal = integer_at(&numbers, middle) == integer;
        }
        if (is_below || (is_equal && args[2] == Py_True))
            low = middle + 1;
        else
            high = middle;
    }
    PyBuffer_Release(&numbers);
    return PyErr_Occurred() ? NULL : PyLong_FromSsize_t(low);
}

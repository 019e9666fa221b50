/* Reads the keys of a table in the order of their positions, and the sizes of its values; part of buckets.c. */

/* The value with this rank if `values` were sorted, by Hoare's selection (CACM 4(7), 1961); it reorders them. */
static uint32_t
select_rank(uint32_t *values, Py_ssize_t count, Py_ssize_t rank)
{
    Py_ssize_t low = 0, high = count - 1;
    while (low < high) {
        const uint32_t pivot = values[rank];
        Py_ssize_t left = low, right = high;
        while (left <= right) {
            while (values[left] < pivot)
                left++;
            while (values[right] > pivot)
                right--;
            if (left <= right) {
                const uint32_t moved = values[left];
                values[left++] = values[right];
                values[right--] = moved;
            }
        }
        if (right < rank)
            low = left;
        if (rank < left)
            high = right;
    }
    return values[rank];
}

/* bucket_scan(bucket, first, wanted, found) -> int */
static PyObject *
bucket_scan(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    uint32_t few[2 * TAGS], *positions = few, *ahead, last = UINT32_MAX, greatest = 0;
    Py_ssize_t wanted, at, count = 0;
    unsigned long long first;
    const Bucket *bucket;
    int failed = 0;
    if (nargs != 4 || !IS_BUCKET(args[0]) || !PyList_CheckExact(args[3])) {
        PyErr_SetString(PyExc_TypeError, "bucket_scan(bucket, first, wanted, found)");
        return NULL;
    }
    bucket = (Bucket *)args[0];
    first = PyLong_AsUnsignedLongLong(args[1]);
    wanted = PyLong_AsSsize_t(args[2]);
    if (PyErr_Occurred())
        return NULL;
    if (bucket->count > TAGS && (positions = PyMem_New(uint32_t, 2 * (size_t)bucket->count)) == NULL)
        return PyErr_NoMemory();
    ahead = positions + bucket->count;
    for (at = 0; at < bucket->count; at++)
        FETCH((const char *)bucket->pairs[at].key);
    for (at = 0; at < bucket->count; at++) {
        positions[at] = ahead[count] = high_position(bucket->pairs[at].key);
        count += positions[at] >= first;
        if (positions[at] > greatest)
            greatest = positions[at];
    }
    if (wanted > 0 && count > wanted)
        last = select_rank(ahead, count, wanted - 1);
    for (at = 0; !failed && at < bucket->count; at++)
        if (positions[at] >= first && positions[at] <= last)
            failed = list_pair(args[3], bucket->pairs[at], 0);
    if (positions != few)
        PyMem_Free(positions);
    return failed ? NULL : PyLong_FromUnsignedLongLong(last < greatest ? last + 1ULL : 0);
}

/* bucket_lengths(bucket, longest, counts, others) -> int */
static PyObject *
bucket_lengths(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t at, counts[64] = {0}, total = 0, longest, bits, most_bits = 0;
    const Bucket *bucket;
    if (nargs != 4 || !IS_BUCKET(args[0]) || !PyList_CheckExact(args[2]) || PyList_GET_SIZE(args[2]) != 64
        || !PyList_CheckExact(args[3])) {
        PyErr_SetString(PyExc_TypeError, "bucket_lengths(bucket, longest, list of 64 counts, others)");
        return NULL;
    }
    bucket = (Bucket *)args[0];
    longest = PyLong_AsSsize_t(args[1]);
    if (longest == -1 && PyErr_Occurred())
        return NULL;
    for (at = 0; at < bucket->count; at++)
        fetch_pair(&bucket->pairs[at]);
    for (at = 0; at < bucket->count; at++) {
        const Pair pair = bucket->pairs[at];
        const Py_ssize_t key_size = text_of(pair.key).size, size = has_bytes(pair) ? value_text(pair).size : -1;
        if (size < 0 || key_size + size > longest) {
            if (list_pair(args[3], pair, 1) < 0)
                return NULL;
            continue;
        }
        for (bits = 0; size >> bits; bits++)
            ;
        counts[bits]++;
        most_bits = bits > most_bits ? bits : most_bits;
        total += key_size + size;
    }
    for (bits = 0; bits <= most_bits; bits++)
        if (counts[bits] > 0) {
            const Py_ssize_t before = PyLong_AsSsize_t(PyList_GET_ITEM(args[2], bits));
            PyObject *sum = before == -1 && PyErr_Occurred() ? NULL : PyLong_FromSsize_t(before + counts[bits]);
            if (sum == NULL || PyList_SetItem(args[2], bits, sum) < 0)
                return NULL;
        }
    return PyLong_FromSsize_t(total);
}

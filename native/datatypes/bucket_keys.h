/* Looks up and stores many keys of a table at once; part of buckets.c. */

/* bucket_choose(directory, shift, keys, wanted) -> list of bytes */
static PyObject *
bucket_choose(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    PyObject *chosen;
    Py_ssize_t at;
    int wanted;
    if (nargs != 4 || !PyList_CheckExact(args[2])) {
        PyErr_SetString(PyExc_TypeError, "bucket_choose(directory, shift, keys, wanted)");
        return NULL;
    }
    wanted = args[3] == Py_True;
    chosen = PyList_New(0);
    for (at = 0; chosen != NULL && at < PyList_GET_SIZE(args[2]); at++) {
        PyObject *key = PyList_GET_ITEM(args[2], at);
        Py_hash_t hash;
        Bucket *bucket = bucket_of(args[0], args[1], key, &hash);
        if (bucket == NULL || ((find(bucket, text_of_bytes(key), TAG_OF(hash)) >= 0) == wanted && PyList_Append(chosen, key) < 0))
            Py_CLEAR(chosen);
    }
    return chosen;
}

/* -- prefetching memory for look-ups */

#define FETCHED 64
#define FETCHED_PLACES 256 /* smaller directories are not prefetched */
#define USUAL_KEY_BYTES 24 /* to guess where a joined value ends, without waiting for the length of its key */
#if defined(__GNUC__)
/* Without the empty instruction, GCC removes calls of functions that only prefetch, since they return nothing. */
#define FETCH(address)                                                                                                 \
    do {                                                                                                               \
        __builtin_prefetch(address);                                                                                   \
        __asm__ volatile("");                                                                                          \
    } while (0)
#else
#define FETCH(address) ((void)(address))
#endif

static inline void
fetch_pair(const Pair *pair)
{
    const char *key = (const char *)pair->key;
    FETCH(key);
    FETCH(is_joined(*pair) ? key + USUAL_KEY_BYTES + (pair->held >> 1) : (const char *)pair->held);
}

/* The place in the directory for a hash, which may be too short for it. */
static inline size_t
place_of(Py_hash_t hash, long shift)
{
    return (size_t)(((unsigned long long)hash & POSITION_MASK) >> (shift & 63));
}

/* Prefetch the memory that looking up keys with these hashes in these buckets will read.
 *
 * A look-up in a large table waits for memory four times, each time for an address that it has just read.  Here the
 * waits for several keys overlap.
 */
static void
fetch(Bucket *const *buckets, const Py_hash_t *hashes, Py_ssize_t count)
{
    const Pair *pairs[FETCHED];
    Py_ssize_t at;
    for (at = 0; at < count; at++) {
        FETCH(buckets[at]);
        FETCH((char *)buckets[at] + sizeof(Bucket) - 1);
    }
    for (at = 0; at < count; at++) {
        const Bucket *bucket = buckets[at];
        const unsigned char *tag = NULL;
        if (IS_BUCKET(bucket) && bucket->count <= TAGS)
            tag = memchr(bucket->tags, TAG_OF(hashes[at]), (size_t)bucket->count);
        pairs[at] = tag == NULL ? NULL : bucket->pairs + (tag - bucket->tags);
        FETCH(pairs[at]);
    }
    for (at = 0; at < count; at++)
        if (pairs[at] != NULL)
            fetch_pair(pairs[at]);
}

/* bucket_fetch(directory, shift, requests, word) -> None
 *
 * The keys are the words with this index in each request; shorter requests have none.
 */
static PyObject *
bucket_fetch(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Bucket *buckets[FETCHED];
    Py_hash_t hashes[FETCHED];
    const PyObject *previous = NULL;
    Py_ssize_t at, word, count = 0;
    long shift;
    if (nargs != 4 || !PyList_CheckExact(args[0]) || !PyList_CheckExact(args[2])) {
        PyErr_SetString(PyExc_TypeError, "bucket_fetch(directory, shift, requests, word)");
        return NULL;
    }
    shift = PyLong_AsLong(args[1]);
    word = PyLong_AsSsize_t(args[3]);
    if (PyErr_Occurred())
        return NULL;
    if (word < 0) {
        PyErr_SetString(PyExc_IndexError, "the index of a word must not be negative");
        return NULL;
    }
    for (at = 0; at < PyList_GET_SIZE(args[2]) && count < FETCHED; at++) {
        PyObject *request = PyList_GET_ITEM(args[2], at), *key;
        size_t place;
        if (!PyList_CheckExact(request) || PyList_GET_SIZE(request) <= word)
            continue;
        key = PyList_GET_ITEM(request, word);
        if (key == previous || !PyBytes_CheckExact(key) || PyBytes_GET_SIZE(key) > 256)
            continue;
        previous = key;
        hashes[count] = PyBytes_Type.tp_hash(key);
        place = place_of(hashes[count], shift);
        if (place < (size_t)PyList_GET_SIZE(args[0]))
            buckets[count++] = (Bucket *)PyList_GET_ITEM(args[0], place);
    }
    fetch(buckets, hashes, count);
    Py_RETURN_NONE;
}

/* Prefetch what looking up `keys[first:first + FETCHED]` will read; a small table is in the cache anyway. */
static int
fetch_keys(PyObject *directory, PyObject *shift, PyObject *keys, Py_ssize_t first)
{
    Bucket *buckets[FETCHED];
    Py_hash_t hashes[FETCHED];
    const Py_ssize_t left = PyList_GET_SIZE(keys) - first, count = left < FETCHED ? left : FETCHED;
    Py_ssize_t at;
    if (!PyList_CheckExact(directory) || PyList_GET_SIZE(directory) < FETCHED_PLACES || count < 4)
        return 0;
    for (at = 0; at < count; at++)
        FETCH(PyList_GET_ITEM(keys, first + at));
    for (at = 0; at < count; at++) {
        buckets[at] = bucket_of(directory, shift, PyList_GET_ITEM(keys, first + at), &hashes[at]);
        if (buckets[at] == NULL)
            return -1;
    }
    fetch(buckets, hashes, count);
    return 0;
}

/* bucket_find(directory, shift, words, first) -> list of objects */
static PyObject *
bucket_find(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    PyObject *found;
    Py_ssize_t first, index, count;
    if (nargs != 4 || !PyList_CheckExact(args[2])) {
        PyErr_SetString(PyExc_TypeError, "bucket_find(directory, shift, words, first)");
        return NULL;
    }
    first = PyLong_AsSsize_t(args[3]);
    if (first == -1 && PyErr_Occurred())
        return NULL;
    count = PyList_GET_SIZE(args[2]) - first;
    if (first < 0 || count < 0) {
        PyErr_SetString(PyExc_IndexError, "the index of the first word is out of range");
        return NULL;
    }
    found = PyList_New(count);
    for (index = 0; found != NULL && index < count; index++) {
        PyObject *key = PyList_GET_ITEM(args[2], first + index), *value = NULL;
        Py_hash_t hash;
        Bucket *bucket = NULL;
        if (index % FETCHED != 0 || fetch_keys(args[0], args[1], args[2], first + index) == 0)
            bucket = bucket_of(args[0], args[1], key, &hash);
        if (bucket != NULL) {
            const Py_ssize_t at = find(bucket, text_of_bytes(key), TAG_OF(hash));
            value = at < 0 ? Py_NewRef(Py_None) : value_object(bucket->pairs[at]);
        }
        if (value == NULL)
            Py_CLEAR(found);
        else
            PyList_SET_ITEM(found, index, value);
    }
    return found;
}

/* bucket_store(directory, shift, keys, values, first, most) -> (next index, number of new keys, is_crowded) */
static PyObject *
bucket_store(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Py_ssize_t at, most, before = 0, added = 0;
    if (nargs != 6 || !PyList_CheckExact(args[2]) || !PyList_CheckExact(args[3])
        || PyList_GET_SIZE(args[2]) != PyList_GET_SIZE(args[3])) {
        PyErr_SetString(PyExc_TypeError, "bucket_store(directory, shift, keys, as many values, first, most)");
        return NULL;
    }
    at = PyLong_AsSsize_t(args[4]);
    most = PyLong_AsSsize_t(args[5]);
    if (PyErr_Occurred())
        return NULL;
    if (at < 0 || at > PyList_GET_SIZE(args[2])) {
        PyErr_SetString(PyExc_IndexError, "the index of the first key is out of range");
        return NULL;
    }
    for (; at < PyList_GET_SIZE(args[2]) && before < most; at++) {
        PyObject *key = PyList_GET_ITEM(args[2], at);
        Py_hash_t hash;
        Bucket *bucket;
        int outcome;
        if (at % FETCHED == 0 && fetch_keys(args[0], args[1], args[2], at) < 0)
            return NULL;
        bucket = bucket_of(args[0], args[1], key, &hash);
        if (bucket == NULL)
            return NULL;
        before = bucket->count;
        outcome = store(bucket, key, hash, PyList_GET_ITEM(args[3], at), joins_values(args[0]));
        if (outcome == NOT_STORED)
            return NULL;
        if (outcome == ADDED)
            added++;
        else
            before = 0;
    }
    return Py_BuildValue("nnO", at, added, before >= most ? Py_True : Py_False);
}

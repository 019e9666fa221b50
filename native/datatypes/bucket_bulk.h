/* Compares tables, draws random keys and encodes replies; part of buckets.c. */

/* -- comparing two tables */

/* Prefetch the pairs of a bucket, whose waits for memory then overlap. */
static void
fetch_bucket(const Bucket *bucket)
{
    Py_ssize_t at;
    for (at = 0; at < bucket->count; at++)
        FETCH((const void *)bucket->pairs[at].key);
}

/* bucket_compare(directory, other, shift, wanted) -> list of bytes
 *
 * Both tables are in the order of positions, so the keys of a bucket are in one or two buckets of the other table.  No
 * key is hashed again: a bucket has all bits of the hashes that this needs, unless the other table is very large.
 */
static PyObject *
bucket_compare(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    PyObject *found, *last = NULL, *fetched = NULL;
    Py_ssize_t place, at;
    int wanted;
    long shift;
    if (nargs != 4 || !PyList_CheckExact(args[0]) || !PyList_CheckExact(args[1])) {
        PyErr_SetString(PyExc_TypeError, "bucket_compare(directory, other, shift, wanted)");
        return NULL;
    }
    shift = PyLong_AsLong(args[2]);
    if (shift == -1 && PyErr_Occurred())
        return NULL;
    wanted = args[3] == Py_True;
    found = PyList_New(0);
    for (place = 0; found != NULL && place < PyList_GET_SIZE(args[0]); place++) {
        PyObject *item = PyList_GET_ITEM(args[0], place);
        Bucket *bucket = (Bucket *)item;
        if (item == last)
            continue;
        last = item;
        if (!IS_BUCKET(item)) {
            PyErr_SetString(PyExc_TypeError, "a directory must be a list of buckets");
            Py_CLEAR(found);
            break;
        }
        fetch_bucket(bucket);
        for (at = 0; found != NULL && at < bucket->count; at++) {
            const Key key = bucket->pairs[at].key;
            const int is_known = shift >= LOW_BITS && at < TAGS;
            const Py_hash_t hash = is_known ? 0 : hash_of(key);
            const unsigned char tag = is_known ? bucket->tags[at] : TAG_OF(hash);
            const size_t there = is_known ? (size_t)high_position(key) >> (shift - LOW_BITS) : place_of(hash, shift);
            PyObject *other, *object;
            if (there >= (size_t)PyList_GET_SIZE(args[1]) || !IS_BUCKET(other = PyList_GET_ITEM(args[1], there))) {
                PyErr_SetString(PyExc_IndexError, "the other directory has no such bucket");
                Py_CLEAR(found);
                break;
            }
            if (other != fetched) {
                fetched = other;
                fetch_bucket((Bucket *)other);
            }
            if ((find((Bucket *)other, text_of(key), tag) >= 0) != wanted)
                continue;
            object = key_object(key);
            if (object == NULL || PyList_Append(found, object) < 0)
                Py_CLEAR(found);
            Py_XDECREF(object);
        }
    }
    return found;
}

/* -- random keys */

/* The highest number of keys in a bucket, as RANKS in miniredis/datatypes/buckets.py: the ranks that are drawn. */
#define RANKS (TAGS - 1)

/* The next number of the generator splitmix64. */
static inline uint64_t
next_random(uint64_t *state)
{
    uint64_t number = *state += 0x9e3779b97f4a7c15ULL;
    number = (number ^ number >> 30) * 0xbf58476d1ce4e5b9ULL;
    number = (number ^ number >> 27) * 0x94d049bb133111ebULL;
    return number ^ number >> 31;
}

/* Add a number to an open hash table of `mask` + 1 places, where 0 is a free one; 0 if it is there already. */
static int
is_first_draw(uint64_t *drawn, size_t mask, uint64_t number)
{
    size_t at = (size_t)(number * 0x9e3779b97f4a7c15ULL >> 32) & mask;
    for (; drawn[at]; at = (at + 1) & mask)
        if (drawn[at] == number)
            return 0;
    drawn[at] = number;
    return 1;
}

/* bucket_sample(directory, count, seed, is_unique, has_values) -> list
 *
 * Draws a place and a rank, all pairs equally likely, and draws again if the bucket has no such rank.  A bucket with
 * several places would be drawn too often, so only its first place counts.
 */
static PyObject *
bucket_sample(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    struct {
        Bucket *bucket;
        Py_ssize_t rank;
    } draws[FETCHED];
    Py_ssize_t count, left, places, tries;
    uint64_t state, *drawn = NULL;
    int is_unique, has_values;
    PyObject *found;
    size_t mask = 63;
    if (nargs != 5 || !PyList_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "bucket_sample(directory, count, seed, is_unique, has_values)");
        return NULL;
    }
    places = PyList_GET_SIZE(args[0]);
    count = PyLong_AsSsize_t(args[1]);
    state = PyLong_AsUnsignedLongLongMask(args[2]);
    if (PyErr_Occurred())
        return NULL;
    is_unique = args[3] == Py_True;
    has_values = args[4] == Py_True;
    if (is_unique) {
        while (mask < (size_t)count * 2)
            mask = mask * 2 + 1;
        drawn = PyMem_Calloc(mask + 1, sizeof(uint64_t));
        if (drawn == NULL)
            return PyErr_NoMemory();
    }
    found = PyList_New(0);
    for (left = count, tries = 0; found != NULL && left > 0 && tries < FETCHED * (count + 16);) {
        const Py_ssize_t batch = left < FETCHED / 2 ? 2 * left + 2 : FETCHED; /* about every second draw fails */
        Py_ssize_t at, chosen = 0;
        for (at = 0; at < batch; at++) {
            const uint64_t number = next_random(&state) % ((uint64_t)places * RANKS);
            const Py_ssize_t place = (Py_ssize_t)(number / RANKS);
            PyObject *bucket = PyList_GET_ITEM(args[0], place);
            if (place > 0 && PyList_GET_ITEM(args[0], place - 1) == bucket)
                continue;
            FETCH(bucket);
            draws[chosen].bucket = (Bucket *)bucket;
            draws[chosen++].rank = (Py_ssize_t)(number % RANKS);
        }
        tries += batch;
        for (at = 0; at < chosen; at++)
            if (IS_BUCKET(draws[at].bucket) && draws[at].rank < draws[at].bucket->count)
                FETCH(&draws[at].bucket->pairs[draws[at].rank]);
            else
                draws[at].bucket = NULL;
        for (at = 0; at < chosen; at++)
            if (draws[at].bucket != NULL)
                fetch_pair(&draws[at].bucket->pairs[draws[at].rank]);
        for (at = 0; found != NULL && at < chosen && left > 0; at++) {
            const Bucket *bucket = draws[at].bucket;
            /* Each pair has an address of its own, which no other may take during this call. */
            if (bucket == NULL || (is_unique && !is_first_draw(drawn, mask, (uint64_t)(size_t)&bucket->pairs[draws[at].rank])))
                continue;
            if (list_pair(found, bucket->pairs[draws[at].rank], has_values) < 0)
                Py_CLEAR(found);
            left--;
        }
    }
    PyMem_Free(drawn);
    return found;
}

/* Encodes the contents of buckets for a reply.  Each key and value is read only once, because in a large table each
 * access waits for memory.
 */

#define REPLY_PIECE (1 << 18)
/* Number of pairs to prefetch ahead. */
#define AHEAD 16

typedef struct {
    PyObject *pieces;
    char *data;
    size_t size, room;
} Reply;

/* Finish the current piece; 0 with an exception. */
static int
end_piece(Reply *reply)
{
    PyObject *piece = PyBytes_FromStringAndSize(reply->data, (Py_ssize_t)reply->size);
    const int is_kept = piece != NULL && PyList_Append(reply->pieces, piece) == 0;
    Py_XDECREF(piece);
    reply->size = 0;
    return is_kept;
}

/* Write a bulk string; 0 with an exception. */
static int
put_text(Reply *reply, Text text)
{
    const size_t length = (size_t)text.size;
    char *to;
    if (reply->size >= REPLY_PIECE && !end_piece(reply))
        return 0;
    if (reply->room - reply->size < length + 26) {
        const size_t room = reply->size + length + 26 + REPLY_PIECE;
        char *data = PyMem_Realloc(reply->data, room);
        if (data == NULL) {
            PyErr_NoMemory();
            return 0;
        }
        reply->data = data;
        reply->room = room;
    }
    to = put_header(reply->data + reply->size, '$', length);
    memcpy(to, text.text, length);
    to += length;
    *to++ = '\r';
    *to++ = '\n';
    reply->size = (size_t)(to - reply->data);
    return 1;
}

/* bucket_replies(directory, with_keys, with_values) -> list of bytes, or None if a value is not bytes */
static PyObject *
bucket_replies(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    Reply reply = {NULL, NULL, 0, 0};
    PyObject *last = NULL;
    Py_ssize_t place, at;
    int with_keys, with_values;
    if (nargs != 3 || !PyList_CheckExact(args[0])) {
        PyErr_SetString(PyExc_TypeError, "bucket_replies(directory, with_keys, with_values)");
        return NULL;
    }
    with_keys = args[1] == Py_True;
    with_values = args[2] == Py_True;
    reply.pieces = PyList_New(0);
    if (reply.pieces == NULL)
        return NULL;
    for (place = 0; place < PyList_GET_SIZE(args[0]); place++) {
        PyObject *item = PyList_GET_ITEM(args[0], place);
        Bucket *bucket = (Bucket *)item;
        if (item == last)
            continue;
        last = item;
        if (!IS_BUCKET(item)) {
            PyErr_SetString(PyExc_TypeError, "a directory must be a list of buckets");
            goto failed;
        }
        for (at = 0; at < bucket->count && at < AHEAD; at++)
            fetch_pair(&bucket->pairs[at]);
        for (at = 0; at < bucket->count; at++) {
            const Pair pair = bucket->pairs[at];
            if (at + AHEAD < bucket->count)
                fetch_pair(&bucket->pairs[at + AHEAD]);
            if (with_values && !has_bytes(pair))
                goto failed; /* returns None without an exception */
            if ((with_keys && !put_text(&reply, text_of(pair.key)))
                || (with_values && !put_text(&reply, value_text(pair))))
                goto failed;
        }
    }
    if (!end_piece(&reply))
        goto failed;
    PyMem_Free(reply.data);
    return reply.pieces;
failed:
    PyMem_Free(reply.data);
    Py_DECREF(reply.pieces);
    if (PyErr_Occurred())
        return NULL;
    Py_RETURN_NONE;
}

/* -- keys by their beginning */

#define BUCKETS_AHEAD 3

/* Prefetch for a walk through a directory: a later bucket, the pairs of the one before it, the keys of the next one. */
static inline void
fetch_ahead(PyObject *directory, Py_ssize_t place)
{
    const Bucket *next;
    Py_ssize_t at;
    if (place + BUCKETS_AHEAD >= PyList_GET_SIZE(directory))
        return;
    FETCH(PyList_GET_ITEM(directory, place + BUCKETS_AHEAD));
    next = (Bucket *)PyList_GET_ITEM(directory, place + 2);
    for (at = 0; IS_BUCKET(next) && at < next->count; at += 4)
        FETCH(next->pairs + at);
    next = (Bucket *)PyList_GET_ITEM(directory, place + 1);
    for (at = 0; IS_BUCKET(next) && at < next->count; at++)
        FETCH((const char *)next->pairs[at].key);
}

/* bucket_prefixed(directory, prefix) -> list of bytes */
static PyObject *
bucket_prefixed(PyObject *module, PyObject *const *args, Py_ssize_t nargs)
{
    PyObject *found;
    Py_ssize_t place, at;
    Text prefix;
    if (nargs != 2 || !PyList_CheckExact(args[0]) || !PyBytes_Check(args[1])) {
        PyErr_SetString(PyExc_TypeError, "bucket_prefixed(directory, prefix)");
        return NULL;
    }
    prefix = text_of_bytes(args[1]);
    found = PyList_New(0);
    for (place = 0; found != NULL && place < PyList_GET_SIZE(args[0]); place++) {
        const Bucket *bucket = (Bucket *)PyList_GET_ITEM(args[0], place);
        fetch_ahead(args[0], place);
        if (!IS_BUCKET(bucket) || (place > 0 && PyList_GET_ITEM(args[0], place - 1) == (PyObject *)bucket))
            continue;
        for (at = 0; found != NULL && at < bucket->count; at++) {
            const Text key = text_of(bucket->pairs[at].key);
            if (key.size >= prefix.size && memcmp(key.text, prefix.text, (size_t)prefix.size) == 0
                && list_pair(found, bucket->pairs[at], 0) < 0)
                Py_CLEAR(found);
        }
    }
    return found;
}

/* Copies short streams between RDB files and their flat form, which miniredis/formats/codecs/stream_codec.py opens.
 *
 *     +-------------+------------------+-------------------+------------------------------+
 *     | STREAM_FORM | ID of the node   | its listpack      | counters, as a file has them |
 *     +-------------+------------------+-------------------+------------------------------+
 *
 * Such a stream has one node and no groups.  A listpack begins with its size.
 */

#ifndef MINIREDIS_SHORT_STREAMS_H
#define MINIREDIS_SHORT_STREAMS_H

#include "listpack.h"
#include "rdb_reading.h"

#define STREAM_FORM 19
#define STREAM_ID_BYTES 16
#define STREAM_NODE_AT (1 + STREAM_ID_BYTES)
#define STREAM_FLAT_LIMIT 2048

enum {
    STREAM_LENGTH, STREAM_LAST_MS, STREAM_LAST_SEQ, STREAM_FIRST_MS, STREAM_FIRST_SEQ, STREAM_DELETED_MS,
    STREAM_DELETED_SEQ, STREAM_ADDED, STREAM_GROUPS, STREAM_COUNTERS,
};

static inline int
short_stream_counters(Input *input, uint64_t counters[STREAM_COUNTERS])
{
    for (int at = 0; at < STREAM_COUNTERS; at++)
        if (!read_wide_length(input, &counters[at]))
            return 0;
    return counters[STREAM_GROUPS] == 0;
}

/* The listpack in a flat form; its size is 0 if there is none. */
static inline Text
short_stream_node(Text flat)
{
    Input input = {(const unsigned char *)flat.text, (const unsigned char *)flat.text + flat.size};
    uint64_t size;
    if (flat.size < STREAM_NODE_AT)
        return (Text){flat.text, 0};
    input.at += STREAM_NODE_AT;
    return (Text){flat.text + STREAM_NODE_AT, read_number(&input, 4, &size) && size <= flat.size - STREAM_NODE_AT ? size : 0};
}

/* The flat form, whose node is not checked yet; None for any other stream. */
static inline PyObject *
short_stream_read(Input *input)
{
    char flat[STREAM_FLAT_LIMIT] = {STREAM_FORM}, buffer[STREAM_FLAT_LIMIT];
    uint64_t nodes, counters[STREAM_COUNTERS];
    const unsigned char *rest;
    size_t size;
    Text text;
    if (!read_length(input, &nodes) || nodes != 1 || !read_string(input, &text, buffer, sizeof buffer) || text.size != STREAM_ID_BYTES)
        Py_RETURN_NONE;
    memcpy(flat + 1, text.text, STREAM_ID_BYTES);
    if (!read_string(input, &text, buffer, sizeof buffer))
        Py_RETURN_NONE;
    rest = input->at;
    if (!short_stream_counters(input, counters) || (size = STREAM_NODE_AT + text.size + (size_t)(input->at - rest)) > sizeof flat)
        Py_RETURN_NONE;
    memcpy(flat + STREAM_NODE_AT, text.text, text.size);
    memcpy(flat + STREAM_NODE_AT + text.size, rest, (size_t)(input->at - rest));
    if (short_stream_node((Text){flat, size}).size != text.size)
        Py_RETURN_NONE;
    return PyBytes_FromStringAndSize(flat, (Py_ssize_t)size);
}

/* It takes at most 2 * RDB_MOST_HEAD bytes more than the flat form. */
static inline unsigned char *
short_stream_write(unsigned char *at, Text flat, int compress)
{
    const Text node = short_stream_node(flat);
    const size_t rest = flat.size - STREAM_NODE_AT - node.size;
    assert(node.size > 0);
    at = put_string(put_length(at, 1), flat.text + 1, STREAM_ID_BYTES, compress);
    at = put_string(at, node.text, node.size, compress);
    memcpy(at, node.text + node.size, rest);
    return at + rest;
}

#endif

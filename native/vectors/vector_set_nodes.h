/* Reads the nodes of vector sets from RDB data, and fills a new graph with them; part of vectors.c.
 *
 * A *packed node* has words of 64 bits in the byte order of the machine.  Links are the IDs of other nodes.
 *
 *     +----+-----------------------------+--------+-------------------+-------------------+--
 *     | ID | floats: norm (low), largest | levels | count | links ... | count | links ... |
 *     +----+-----------------------------+--------+-------------------+-------------------+--
 *
 * miniredis/modules/vectors/serialization.py describes the RDB data.
 */

#include "vector_loading.h"

#define PACKED_HEAD_WORDS 3
#define RDB_UNSIGNED 2     /* the kind of a module's item */
#define RDB_NODE_VERSION 1
#define RDB_NODE_NUMBERS (1 << 20)

/* -- from RDB data */

/* Read a module's unsigned number; 0 if the data ends or is something else. */
static int
read_rdb_number(const uint8_t **at, const uint8_t *end, uint64_t *number)
{
    const uint8_t *next = *at;
    int more;
    if (end - next < 2 || next[0] != RDB_UNSIGNED || next[1] > 0x81)
        return 0;
    more = next[1] < 0x80 ? next[1] >> 6 : next[1] == 0x80 ? 4 : 8;
    *number = next[1] < 0x80 ? next[1] & 0x3f : 0;
    if (end - (next += 2) < more)
        return 0;
    while (more-- > 0)
        *number = *number << 8 | *next++;
    *at = next;
    return 1;
}

/* Pack the numbers of a node; `packed` has room for one more word than there are numbers.  Returns its words, or 0. */
static size_t
pack_rdb_node(const uint64_t *numbers, size_t count, uint64_t *packed)
{
    size_t at = 2, size = PACKED_HEAD_WORDS, level;
    uint64_t version;
    if (count < 3 || (version = numbers[1] >> 24) > RDB_NODE_VERSION)
        return 0;
    packed[0] = numbers[0];
    packed[2] = (numbers[1] & 255) + 1;
    for (level = 0; level < packed[2]; level++) {
        uint64_t links = numbers[at];
        if (links >= count || at + 2 + links + version >= count)
            return 0;
        packed[size] = links;
        memcpy(packed + size + 1, numbers + at + 2, links * sizeof(uint64_t));
        size += 1 + links;
        at += 2 + links + version;
    }
    packed[1] = numbers[at];
    return size;
}

/* read_node(data, position) -> (end, ID, packed node) | None */
static PyObject *
read_node(PyObject *module, PyObject *args)
{
    PyObject *data, *found;
    Py_ssize_t position;
    const uint8_t *start, *at, *end;
    uint64_t count, *numbers;
    size_t each = 0, size = 0;
    if (!PyArg_ParseTuple(args, "Sn", &data, &position))
        return NULL;
    if (position < 0 || position > PyBytes_GET_SIZE(data))
        Py_RETURN_NONE;
    start = (const uint8_t *)PyBytes_AS_STRING(data);
    at = start + position;
    end = start + PyBytes_GET_SIZE(data);
    if (!read_rdb_number(&at, end, &count) || count > RDB_NODE_NUMBERS)
        Py_RETURN_NONE;
    if ((numbers = PyMem_Malloc((2 * count + 1) * sizeof(uint64_t))) == NULL)
        return PyErr_NoMemory();
    while (each < count && read_rdb_number(&at, end, numbers + each))
        each++;
    if (each == count)
        size = pack_rdb_node(numbers, count, numbers + count);
    found = size == 0 ? Py_NewRef(Py_None)
                      : Py_BuildValue("(nKy#)", (Py_ssize_t)(at - start), (unsigned long long)numbers[0],
                                      (const char *)(numbers + count), (Py_ssize_t)(size * sizeof(uint64_t)));
    PyMem_Free(numbers);
    return found;
}

/* -- into a graph */

/* A hash table of labels by ID, at most half full. */
typedef struct {
    uint64_t *ids; /* by label */
    uint32_t *slots;
    int bits;
} LabelsById;

/* The slot with the label of an ID, or else the free one for it, which has NOBODY. */
static uint32_t *
slot_of_id(const LabelsById *table, uint64_t id)
{
    size_t at = (size_t)(id * 0x9e3779b97f4a7c15u >> (64 - table->bits));
    while (table->slots[at] != NOBODY && table->ids[table->slots[at]] != id)
        at = (at + 1) & (((size_t)1 << table->bits) - 1);
    return table->slots + at;
}

/* The word at an index; the highest number beyond the end. */
INLINE uint64_t
word_at(const Py_buffer *words, size_t at)
{
    uint64_t word = UINT64_MAX;
    if (at < (size_t)words->len / sizeof(word))
        memcpy(&word, (const char *)words->buf + at * sizeof(word), sizeof(word));
    return word;
}

/* Note the IDs, and make room for the longest lists of links: Redis may exceed the usual limits.  0 if invalid. */
static int
survey_nodes(Graph *graph, const Py_buffer *nodes, size_t count, LabelsById *table)
{
    size_t at = 0, label;
    for (label = 0; label < count; label++) {
        uint64_t levels = word_at(nodes, at + 2), level;
        uint32_t *slot = slot_of_id(table, table->ids[label] = word_at(nodes, at));
        if (*slot != NOBODY || levels < 1 || levels > HIGHEST_LEVEL + 1)
            return 0;
        *slot = (uint32_t)label;
        for (level = 0, at += PACKED_HEAD_WORDS; level < levels; level++) {
            uint64_t links = word_at(nodes, at);
            uint32_t *room = level == 0 ? &graph->room : &graph->upper_room;
            if (links > (level == 0 ? 3 : 2) * graph->m)
                return 0;
            if (links > *room)
                *room = (uint32_t)links;
            at += 1 + links;
        }
    }
    return at * sizeof(uint64_t) == (size_t)nodes->len;
}

/* Add the nodes that `survey_nodes` has accepted.  -1 if there is no memory. */
static int
add_packed_nodes(Graph *graph, char *vectors, const Py_buffer *nodes, size_t count, const LabelsById *table)
{
    size_t at = 0, label;
    for (label = 0; label < count; label++) {
        uint64_t floats = word_at(nodes, at + 1);
        uint32_t halves[2] = {(uint32_t)floats, (uint32_t)(floats >> 32)}, each;
        int highest = (int)word_at(nodes, at + 2) - 1, level;
        Point point = {vectors + label * graph->vector_bytes, 0, 0};
        float norm;
        memcpy(&norm, halves, sizeof(float));
        memcpy(&point.range, halves + 1, sizeof(float));
        point.norm = norm;
        if (add_node(graph, (uint32_t)label, &point, NULL, highest) < 0)
            return -1;
        for (level = 0, at += PACKED_HEAD_WORDS; level <= highest; level++) {
            uint32_t *links = links_at(graph, node_at(graph, label), level);
            links[0] = (uint32_t)word_at(nodes, at++);
            for (each = 1; each <= links[0]; each++)
                links[each] = *slot_of_id(table, word_at(nodes, at++));
        }
    }
    return 0;
}

static PyObject *
load_nodes(Graph *graph, const Py_buffer *vectors, const Py_buffer *nodes)
{
    size_t count = (size_t)vectors->len / graph->vector_bytes;
    LabelsById table = {NULL, NULL, 1};
    PyObject *result;
    int is_valid;
    if (graph->end > 0 || !graph->has_graph || graph->shares || (size_t)vectors->len % graph->vector_bytes)
        return refuse_links();
    while ((size_t)1 << table.bits < 2 * count)
        table.bits++;
    if ((table.ids = PyMem_RawMalloc(count * sizeof(uint64_t) + (sizeof(uint32_t) << table.bits))) == NULL)
        return PyErr_NoMemory();
    table.slots = memset(table.ids + count, 0xff, sizeof(uint32_t) << table.bits);
    graph->is_loading = 1;
    is_valid = survey_nodes(graph, nodes, count, &table);
    lay_out(graph);
    if (is_valid && add_packed_nodes(graph, vectors->buf, nodes, count, &table) < 0)
        result = PyErr_NoMemory();
    else
        result = is_valid ? finish_loading(graph) : refuse_links();
    PyMem_RawFree(table.ids);
    return result;
}

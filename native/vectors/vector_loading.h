/* Saves the links of a graph, and fills a new graph with saved vectors and links; part of vectors.c.
 *
 * Saved links are records of 32-bit numbers in the byte order of the machine:
 *
 *     +-------+--------+-------------------+-------------------+--
 *     | label | levels | count | links ... | count | links ... |
 *     +-------+--------+-------------------+-------------------+--
 *                        level 0             level 1
 *
 * A later record replaces an earlier one with the same label, so a graph may change while it is saved.
 *
 * Links are followed without checks.  So from the first loaded node until `finish_loading` has found that all links go
 * both ways, the graph `is_loading`, and refuses searches and changes.
 */

#include "../common/prefetch.h"
#include "vector_forms.h"

static PyObject *
refuse_links(void)
{
    PyErr_SetString(PyExc_ValueError, "the vectors or their links are corrupt");
    return NULL;
}

/* -- saving */

/* Write the record of a node unless `into` is NULL; returns how many numbers it has. */
static size_t
save_node(const Graph *graph, size_t label, uint32_t *into)
{
    Node *node = find_node(graph, label);
    size_t size = 2;
    int level;
    if (node == NULL)
        return 0;
    if (into != NULL) {
        into[0] = (uint32_t)label;
        into[1] = node->level + 1u;
    }
    for (level = 0; level <= node->level; level++) {
        const uint32_t *links = links_at(graph, node, level);
        if (into != NULL)
            memcpy(into + size, links, (links[0] + 1) * sizeof(uint32_t));
        size += links[0] + 1;
    }
    return size;
}

/* The same for all nodes below `end` that are marked as changed.  Writing them removes the marks. */
static size_t
save_changed(Graph *graph, size_t end, uint32_t *into)
{
    size_t word, size = 0;
    for (word = 0; word * 64 < end; word++) {
        uint64_t bits = graph->changed[word];
        if (end - word * 64 < 64)
            bits &= ((uint64_t)1 << (end & 63)) - 1;
        if (into != NULL)
            graph->changed[word] &= ~bits;
        for (; bits != 0; bits &= bits - 1)
            size += save_node(graph, word * 64 + (size_t)__builtin_ctzll(bits), into == NULL ? NULL : into + size);
    }
    return size;
}

static PyObject *
save_links(Graph *graph, size_t first, size_t end)
{
    PyObject *records;
    if (end > graph->end)
        end = graph->end;
    for (; first < end; first++)
        mark_changed(graph, (uint32_t)first);
    records = PyBytes_FromStringAndSize(NULL, (Py_ssize_t)(save_changed(graph, end, NULL) * sizeof(uint32_t)));
    if (records != NULL)
        save_changed(graph, end, (uint32_t *)PyBytes_AS_STRING(records));
    return records;
}

/* -- loading */

/* The numbers in a buffer, which need not be aligned. */
typedef struct {
    const char *data;
    size_t count;
} Numbers;

/* The number at an index; NOBODY beyond the end. */
INLINE uint32_t
number_at(Numbers numbers, size_t at)
{
    uint32_t number = NOBODY;
    if (at < numbers.count)
        memcpy(&number, numbers.data + at * sizeof(uint32_t), sizeof(uint32_t));
    return number;
}

/* Give nodes the links of their records; `labels` translates each saved label.  The records of labels that become
 * NOBODY are skipped.  Where links lead is checked by `finish_loading`, since a later record may replace them.
 */
static PyObject *
load_links(Graph *graph, Numbers records, Numbers labels)
{
    size_t at = 0;
    while (at < records.count) {
        uint32_t label = number_at(labels, number_at(records, at)), levels = number_at(records, at + 1), level;
        Node *node = label == NOBODY ? NULL : find_node(graph, label);
        if (levels < 1 || levels > HIGHEST_LEVEL + 1 || (label != NOBODY && node == NULL))
            return refuse_links();
        if (node != NULL && set_level(graph, node, (int)levels - 1) < 0)
            return PyErr_NoMemory();
        for (level = 0, at += 2; level < levels; level++) {
            uint32_t count = number_at(records, at++), each;
            if (count > (level == 0 ? graph->room : graph->upper_room) || at + count > records.count)
                return refuse_links();
            if (node != NULL) {
                uint32_t *links = links_at(graph, node, (int)level);
                links[0] = count;
                for (each = 0; each < count; each++)
                    links[each + 1] = number_at(labels, number_at(records, at + each));
            }
            at += count;
        }
    }
    Py_RETURN_NONE;
}

/* -- checking
 *
 * Each link to a higher label must have a link back.  `balance` counts these links less those to lower labels: if it is
 * 0 for the whole graph, the latter are all such links back.
 *
 * Links lead anywhere in memory, so those to higher labels are collected, and their targets prefetched while earlier
 * ones are checked.  No branch depends on the direction of a link or on the place of its link back, which the processor
 * could not predict.
 */

#define PENDING_LINKS 256
#define LINKS_AHEAD 16

typedef struct {
    uint32_t from, to;
    int level;
} Link;

typedef struct {
    Link pending[PENDING_LINKS]; /* to higher labels below the graph's end; not checked for a link back yet */
    size_t count;
    int64_t balance;
} LinkCheck;

static int
has_link_back(const Graph *graph, Link link)
{
    Node *node = find_node(graph, link.to);
    const uint32_t *links;
    uint32_t at, is_found = 0;
    if (node == NULL || node->level < link.level)
        return 0;
    links = links_at(graph, node, link.level);
    for (at = 0; at < links[0]; at++)
        is_found |= links[(size_t)at + 1] == link.from;
    return (int)is_found;
}

/* Whether all pending links have a link back; if so, none is pending any more. */
static int
check_pending(const Graph *graph, LinkCheck *check)
{
    size_t at;
    for (at = 0; at < check->count + LINKS_AHEAD; at++) {
        if (at < check->count && graph->blocks[check->pending[at].to >> graph->block_bits] != NULL) {
            const char *record = (const char *)node_at(graph, check->pending[at].to);
            prefetch_to_read(record);
            prefetch_to_read(record + graph->vector_at / 2);
            prefetch_to_read(record + graph->vector_at - 1);
        }
        if (at >= LINKS_AHEAD && !has_link_back(graph, check->pending[at - LINKS_AHEAD]))
            return 0;
    }
    check->count = 0;
    return 1;
}

/* Whether the links of a node at a level are unique and lead to other labels; some may stay pending. */
static int
check_links(Graph *graph, uint32_t label, int level, LinkCheck *check)
{
    const uint32_t *links = links_at(graph, node_at(graph, label), level);
    uint32_t at;
    begin_visit(graph);
    graph->visited[label] = graph->epoch;
    for (at = 1; at <= links[0]; at++) {
        const uint32_t other = links[at];
        if (other >= graph->end || graph->visited[other] == graph->epoch)
            return 0;
        graph->visited[other] = graph->epoch;
        assert(check->count < PENDING_LINKS);
        check->pending[check->count] = (Link){label, other, level};
        check->count += other > label;
        check->balance += 2 * (other > label) - 1;
        if (check->count == PENDING_LINKS && !check_pending(graph, check))
            return 0;
    }
    return 1;
}

/* Check all links, and choose the entry. */
static PyObject *
finish_loading(Graph *graph)
{
    LinkCheck check = {0};
    uint32_t label;
    for (label = 0; label < graph->end; label++) {
        const Node *node = find_node(graph, label);
        int level;
        for (level = 0; node != NULL && level <= node->level; level++)
            if (!check_links(graph, label, level, &check))
                return refuse_links();
    }
    if (!check_pending(graph, &check) || check.balance != 0)
        return refuse_links();
    graph->entry = highest_but(graph, NOBODY);
    graph->draws = graph->count;
    graph->is_loading = 0;
    Py_RETURN_NONE;
}

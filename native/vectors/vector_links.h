/* Adds nodes to the graph and removes them; part of vectors.c.
 *
 * The algorithm is HNSW (Malkov and Yashunin, 2016) with links in both directions and real deletion.  Its twin,
 * miniredis/datatypes/vectors/hnsw.py, gives the source and lists the departures.
 */

#include "vector_ranges.h"

/* At most this many neighbours of a node are compared with each other: more would be too slow if m is large. */
#define MANY 64
/* The candidates of the short search for a copy, before a new node gets links above level 0. */
#define PROBE_WIDTH 32

static int
is_linked(const uint32_t *links, uint32_t label)
{
    uint32_t at;
    for (at = 1; at <= links[0]; at++)
        if (links[at] == label)
            return 1;
    return 0;
}

/* Links are added and dropped at both ends, so these two functions mark both nodes as changed. */
static void
add_link(Graph *graph, uint32_t *links, uint32_t label)
{
    mark_changed(graph, label);
    links[++links[0]] = label;
}

static void
drop_link(Graph *graph, uint32_t *links, uint32_t label)
{
    uint32_t at;
    mark_changed(graph, label);
    for (at = 1; at <= links[0]; at++)
        if (links[at] == label) {
            links[at] = links[links[0]--];
            return;
        }
}

/* Whether `other` is nearer to the node `far` than `distance`, so that a search can reach the node from there.  Of
 * several equal vectors one link is enough; the others should lead elsewhere.
 */
INLINE int
is_behind(Graph *graph, const Point *far, double distance, uint32_t other)
{
    double to_other = measure(graph, far, node_at(graph, other));
    return to_other < distance || to_other == 0;
}

/* Whether two nodes with their distances from a third one have the same vector.  Their own distance does not tell: it
 * is not 0 for inner products, nor for cosines after rounding.
 */
INLINE int
are_copies(const Graph *graph, Near one, Near other)
{
    return one.distance == other.distance && are_equal(graph, one.label, other.label);
}

/* Store the neighbours of a node and `fresh` in `spare`, nearest first.  A chain is left out: its link must stay. */
static void
sort_neighbours(Graph *graph, uint32_t owner, Near fresh, int level)
{
    const uint32_t *links = links_at(graph, node_at(graph, owner), level);
    Point point = point_of(graph, node_at(graph, owner));
    Heap *near = &graph->spare;
    uint32_t at;
    near->count = 0;
    for (at = 1; at <= links[0]; at++) {
        if (is_chained(graph, links[at]))
            continue;
        near->items[near->count].distance = measure(graph, &point, node_at(graph, links[at]));
        near->items[near->count++].label = links[at];
    }
    near->items[near->count++] = fresh;
    sort(near);
}

/* Remove a link of the full node `owner` to make room for one to `fresh`; 1 if that is possible.
 *
 * The farthest neighbour that can be reached through another one is removed; if these two are equal, only if they are
 * linked.  If there is none and the link is needed, `fresh` is put between the owner and another neighbour: owner -
 * fresh - far.  Groups of equal vectors therefore stay connected.
 */
static int
make_place(Graph *graph, uint32_t owner, Near fresh, int level, int is_needed)
{
    uint32_t *links = links_at(graph, node_at(graph, owner), level);
    uint32_t *own = links_at(graph, node_at(graph, fresh.label), level);
    Heap *near = &graph->spare;
    size_t each, other;
    sort_neighbours(graph, owner, fresh, level);
    for (each = near->count - 1; each > 0; each--) {
        Near far = near->items[each];
        uint32_t *back = links_at(graph, node_at(graph, far.label), level);
        Point point = point_of(graph, node_at(graph, far.label));
        if (far.label == fresh.label ? is_needed : back[0] <= graph->m / 2)
            continue;
        for (other = 0; other < each && other < MANY; other++) {
            uint32_t by = near->items[other].label;
            double distance = are_copies(graph, far, near->items[other]) ? 0 : measure(graph, &point, node_at(graph, by));
            if (distance >= far.distance && distance > 0)
                continue;
            if (far.label == fresh.label)
                return 0;
            if (distance > 0 || is_linked(back, by)) {
                drop_link(graph, links, far.label);
                drop_link(graph, back, owner);
                return 1;
            }
        }
    }
    if (!is_needed || own[0] + 2 > (level == 0 ? 2 * graph->m : graph->m))
        return 0;
    /* A chained copy is the last choice: in a loaded graph, all neighbours may be such copies. */
    for (each = 0; each < near->count + links[0]; each++) {
        uint32_t far = each < near->count ? near->items[near->count - 1 - each].label : links[1 + each - near->count];
        uint32_t *back = links_at(graph, node_at(graph, far), level);
        if (far == fresh.label || is_linked(own, far))
            continue;
        drop_link(graph, links, far);
        drop_link(graph, back, owner);
        add_link(graph, own, far);
        add_link(graph, back, fresh.label);
        return 1;
    }
    return 0;
}

/* Link a node to the best nodes in `found`, which are sorted: near ones in different directions, then, if it has few
 * links, any other near ones.
 */
static void
choose_links(Graph *graph, uint32_t label, int level)
{
    Heap *found = &graph->found;
    uint32_t *links = links_at(graph, node_at(graph, label), level), at;
    uint32_t most = level == 0 ? 2 * graph->m : graph->m;
    int is_needed;
    for (is_needed = 0; is_needed < 2; is_needed++) {
        uint32_t wanted = is_needed ? graph->m / 2 : graph->m;
        size_t each;
        for (each = 0; each < found->count && links[0] < wanted; each++) {
            Near near = found->items[each], fresh = {near.distance, label};
            uint32_t *back = links_at(graph, node_at(graph, near.label), level);
            Point point = point_of(graph, node_at(graph, near.label));
            if (near.label == label || is_linked(links, near.label))
                continue;
            if (!is_needed && each > 0 && are_copies(graph, near, found->items[each - 1]))
                continue;
            for (at = 1; at <= links[0] && !is_needed; at++)
                if (is_behind(graph, &point, near.distance, links[at]))
                    break;
            if (at <= links[0] && !is_needed)
                continue;
            if (back[0] >= most && !make_place(graph, near.label, fresh, level, is_needed))
                continue;
            add_link(graph, links, near.label);
            add_link(graph, back, label);
        }
    }
}

/* Draw the highest level of a new node: each level has one in m of the nodes below.  The sequence is always the same.
 */
static int
draw_level(Graph *graph)
{
    uint64_t bits = ++graph->draws * 0x9e3779b97f4a7c15u;
    double border = 1.0 / graph->m, part;
    int level = 0;
    bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9u;
    bits = (bits ^ bits >> 27) * 0x94d049bb133111ebu;
    bits ^= bits >> 31;
    for (part = (double)(bits >> 11) * 0x1p-53; part < border && level < HIGHEST_LEVEL; part /= border)
        level++;
    return level;
}

/* Give a node other upper levels, without links.  -1 if there is no memory; nothing has changed then. */
static int
set_level(Graph *graph, Node *node, int level)
{
    size_t level_bytes = (graph->upper_room + 1) * sizeof(uint32_t);
    uint32_t *upper = NULL;
    if (level > 0 && (upper = PyMem_RawCalloc((size_t)level, level_bytes)) == NULL)
        return -1;
    graph->bytes = graph->bytes + (size_t)level * level_bytes - node->level * level_bytes;
    PyMem_RawFree(node->upper);
    node->upper = upper;
    node->level = (uint8_t)level;
    return 0;
}

/* `given` is where the point was read from; only a graph that `shares` needs it. */
static void
set_vector(Graph *graph, Node *node, const Point *point, const Given *given)
{
    node->norm = point->norm;
    node->range = point->range;
    if (graph->shares) {
        assert(given->offset <= UINT16_MAX && given->size == graph->vector_bytes);
        node->offset = (uint16_t)given->offset;
        Py_XSETREF(node->shared, Py_NewRef(given->bytes));
    } else {
        memcpy(vector_of(graph, node), point->vector, graph->vector_bytes);
    }
}

/* Initialize the record of a new label, without links.  -1 if there is no memory; nothing has changed then. */
static int
add_node(Graph *graph, uint32_t label, const Point *point, const Given *given, int level)
{
    Node *node;
    if (make_room(graph, label) < 0 || set_level(graph, node = node_at(graph, label), level) < 0)
        return -1;
    assert(!node->is_used);
    node->is_used = 1;
    if (graph->has_graph) {
        node->links[0] = 0;
        mark_changed(graph, label);
    }
    set_vector(graph, node, point, given);
    graph->count++;
    return 0;
}

/* The node with the highest level except this one, if possible outside a chain; NOBODY if there is no other. */
static uint32_t
highest_but(const Graph *graph, uint32_t label)
{
    size_t each;
    int highest = -1;
    uint32_t best = NOBODY;
    for (each = 0; each < graph->end; each++) {
        const Node *node = find_node(graph, each);
        const int rank = node == NULL || each == label ? -1 : node->level + !is_chained(graph, (uint32_t)each);
        if (rank > highest) {
            highest = rank;
            best = (uint32_t)each;
        }
    }
    return best;
}

/* Find neighbours for a node at each of its levels, and link them. */
static void
link_node(Graph *graph, uint32_t label, size_t effort)
{
    Point point = point_of(graph, node_at(graph, label));
    uint32_t entry = graph->entry == label ? highest_but(graph, label) : graph->entry;
    int level = node_at(graph, label)->level;
    Near near;
    if (entry == NOBODY || reserve(&graph->spare, (size_t)graph->room + 2) < 0)
        return;
    if (level > node_at(graph, entry)->level)
        level = node_at(graph, entry)->level;
    graph->hidden = label;
    near = enter(graph, &point, entry, level);
    for (; level >= 0; level--) {
        search_level(graph, &point, near, effort, level, NULL);
        sort(&graph->found);
        if (graph->found.count > 0)
            near = graph->found.items[0];
        choose_links(graph, label, level);
    }
    graph->hidden = NOBODY;
}

static void
link_both(Graph *graph, uint32_t one, uint32_t other, int level)
{
    add_link(graph, links_at(graph, node_at(graph, one), level), other);
    add_link(graph, links_at(graph, node_at(graph, other), level), one);
}

static void
unlink_both(Graph *graph, uint32_t one, uint32_t other)
{
    drop_link(graph, node_at(graph, one)->links, other);
    drop_link(graph, node_at(graph, other)->links, one);
}

/* A neighbour that is in a chain, or NOBODY. */
static uint32_t
chained_neighbour(const Graph *graph, uint32_t label)
{
    const uint32_t *links = node_at(graph, label)->links;
    for (uint32_t at = 1; at <= links[0]; at++)
        if (is_chained(graph, links[at]))
            return links[at];
    return NOBODY;
}

/* Put a new node first in the chain of `head`; 0 if the head can spare no link to begin a chain. */
static int
chain_to(Graph *graph, Near head, uint32_t label)
{
    const uint32_t *links = node_at(graph, head.label)->links, next = chained_neighbour(graph, head.label);
    if (next != NOBODY) {
        unlink_both(graph, head.label, next);
        link_both(graph, label, next, 0);
    } else if (links[0] >= 2 * graph->m && !make_place(graph, head.label, (Near){head.distance, label}, 0, 0)) {
        uint32_t best_linked = links[1];
        for (uint32_t at = 2; at <= links[0]; at++)
            if (node_at(graph, links[at])->links[0] > node_at(graph, best_linked)->links[0])
                best_linked = links[at];
        if (node_at(graph, best_linked)->links[0] <= 2)
            return 0;
        unlink_both(graph, head.label, best_linked);
    }
    link_both(graph, label, head.label, 0);
    set_level(graph, node_at(graph, label), 0);
    return 1;
}

/* Link a new node: into a chain if the graph has its vector already. */
static void
link_new_node(Graph *graph, uint32_t label, size_t effort)
{
    const Node *node = node_at(graph, label);
    const Point point = point_of(graph, node);
    const Near own = {measure(graph, &point, node), label};
    if (reserve(&graph->spare, (size_t)graph->room + 2) < 0)
        return;
    search_level(graph, &point, enter(graph, &point, graph->entry, 0), node->level ? PROBE_WIDTH : effort, 0, NULL);
    sort(&graph->found);
    for (size_t at = 0; at < graph->found.count; at++)
        if (are_copies(graph, own, graph->found.items[at]) && chain_to(graph, graph->found.items[at], label))
            return;
    if (node->level == 0)
        choose_links(graph, label, 0);
    else
        link_node(graph, label, effort);
}

static int
insert(Graph *graph, uint32_t label, const Point *point, const Given *given, size_t effort)
{
    int level = graph->has_graph ? draw_level(graph) : 0;
    if (add_node(graph, label, point, given, level) < 0)
        return -1;
    if (!graph->has_graph)
        return 0;
    if (graph->entry != NOBODY)
        link_new_node(graph, label, effort);
    if (graph->entry == NOBODY || node_at(graph, label)->level > node_at(graph, graph->entry)->level)
        graph->entry = label;
    return 0;
}

/* The group of a node in `join` (union-find); `spare` has for each index another one of the same group. */
static uint32_t
group_of(Graph *graph, uint32_t place)
{
    const Near *groups = graph->spare.items;
    while (groups[place].label != place)
        place = groups[place].label;
    return place;
}

/* Link the nodes that lost a link because a node was removed, nearest pairs first: first groups that are no longer
 * connected, then each node that has no new link yet.
 */
static void
join(Graph *graph, const uint32_t *labels, uint32_t count, int level)
{
    Heap *pairs = &graph->found;
    uint32_t one, other, most = level == 0 ? 2 * graph->m : graph->m;
    size_t each;
    int pass;
    if (count < 2 || reserve(&graph->spare, count) < 0)
        return;
    for (one = 0; one < count; one++)
        graph->spare.items[one].label = one;
    pairs->count = 0;
    for (one = 0; one < count; one++) {
        Point point = point_of(graph, node_at(graph, labels[one]));
        const uint32_t *links = links_at(graph, node_at(graph, labels[one]), level);
        for (other = one + 1; other < count && other <= one + MANY; other++)
            if (is_linked(links, labels[other])) {
                graph->spare.items[group_of(graph, one)].label = group_of(graph, other);
            } else {
                Near pair = {measure(graph, &point, node_at(graph, labels[other])), one * count + other};
                push(pairs, pair, 1);
            }
    }
    sort(pairs);
    begin_visit(graph);
    for (pass = 0; pass < 2; pass++)
        for (each = 0; each < pairs->count; each++) {
            uint32_t place = pairs->items[each].label / count, second_place = pairs->items[each].label % count;
            uint32_t first = labels[place], second = labels[second_place];
            uint32_t *links = links_at(graph, node_at(graph, first), level);
            uint32_t *back = links_at(graph, node_at(graph, second), level);
            uint32_t group = group_of(graph, place), second_group = group_of(graph, second_place);
            if (links[0] >= most || back[0] >= most || is_linked(links, second))
                continue;
            if (pass == 0 ? group == second_group
                          : graph->visited[first] == graph->epoch || graph->visited[second] == graph->epoch)
                continue;
            add_link(graph, links, second);
            add_link(graph, back, first);
            graph->spare.items[group].label = second_group;
            graph->visited[first] = graph->visited[second] = graph->epoch;
        }
}

/* Give the levels and links of a node that is being removed to `heir`, its neighbour in a chain. */
static void
hand_over(Graph *graph, uint32_t label, uint32_t heir)
{
    Node *node = node_at(graph, label), *successor = node_at(graph, heir);
    for (int level = 0; level <= node->level; level++) {
        const uint32_t *links = links_at(graph, node, level);
        for (uint32_t at = 1; at <= links[0]; at++) {
            uint32_t *back = links_at(graph, node_at(graph, links[at]), level);
            drop_link(graph, back, label);
            mark_changed(graph, links[at]);
            if (level > 0)
                add_link(graph, back, heir);
        }
    }
    for (uint32_t at = 1; at <= node->links[0]; at++)
        if (node->links[at] != heir && !is_linked(successor->links, node->links[at]))
            link_both(graph, heir, node->links[at], 0);
    successor->upper = node->upper;
    successor->level = node->level;
    node->upper = NULL;
    node->level = 0;
    if (graph->entry == label)
        graph->entry = heir;
}

/* Delete a node and repair the graph around it; `remove` in hnsw.py explains the four steps. */
static void
take_out(Graph *graph, uint32_t label)
{
    Node *node = node_at(graph, label);
    const uint32_t heir = graph->has_graph ? chained_neighbour(graph, label) : NOBODY;
    int level;
    node->is_used = 0;
    graph->count--;
    if (heir != NOBODY) {
        hand_over(graph, label, heir);
    } else if (graph->has_graph) {
        for (level = node->level; level >= 0; level--) {
            uint32_t *links = links_at(graph, node, level), at;
            for (at = 1; at <= links[0]; at++) {
                drop_link(graph, links_at(graph, node_at(graph, links[at]), level), label);
                mark_changed(graph, links[at]);
            }
            join(graph, links + 1, links[0], level);
        }
        if (graph->entry == label) {
            const uint32_t *links = links_at(graph, node, node->level);
            graph->entry = links[0] > 0 ? links[1] : highest_but(graph, label); /* use a neighbour at the same level */
        }
        for (level = node->level; level >= 0 && graph->entry != NOBODY; level--) {
            uint32_t *links = links_at(graph, node, level), at;
            for (at = 1; at <= links[0]; at++)
                if (links_at(graph, node_at(graph, links[at]), level)[0] == 0 && graph->count > 1)
                    link_node(graph, links[at], graph->effort); /* it has no links left */
        }
    }
    set_level(graph, node, 0);
    Py_CLEAR(node->shared);
}

/* Finds all vectors within a radius by following the graph; part of vectors.c. */

#include "vector_graph.h"

/* Find the nearest nodes: `continue_within` begins there. */
static void
begin_within(Graph *graph, const Point *point, double radius, Filter *filter)
{
    Heap *open = &graph->open, *found = &graph->found;
    size_t at, near;
    search_level(graph, point, enter(graph, point, graph->entry, 0), 16, 0, NULL);
    begin_visit(graph);
    open->count = 0;
    for (at = near = 0; at < found->count; at++) {
        Near item = found->items[at];
        graph->visited[item.label] = graph->epoch;
        push(open, item, 0);
        if (item.distance <= radius && accepts(filter, item.label))
            found->items[near++] = item;
    }
    found->count = near;
}

/* Find everything within the radius, also through nodes between it and the border.  Visits at most `most` nodes; 1 if
 * there are more.
 */
static int
continue_within(Graph *graph, const Point *point, double radius, double border, Filter *filter, size_t most)
{
    Heap *open = &graph->open, *found = &graph->found;
    while (open->count > 0) {
        const uint32_t *links;
        uint32_t at;
        if (most-- == 0)
            return 1;
        links = node_at(graph, pop(open, 0).label)->links;
        for (at = 1; at <= links[0]; at++) {
            Near next;
            next.label = links[at];
            if (graph->visited[next.label] == graph->epoch)
                continue;
            graph->visited[next.label] = graph->epoch;
            next.distance = measure(graph, point, node_at(graph, next.label));
            if (next.distance > border)
                continue;
            push(open, next, 0);
            if (next.distance <= radius && accepts(filter, next.label))
                push(found, next, 1);
        }
    }
    return 0;
}

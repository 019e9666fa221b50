/* A large sorted set: a B+ tree that counts its pairs, and an index from each member to its leaf.
 *
 *                      +-------------------------------------+
 *              branch  | first score | pairs | child  ... 32 |          index (store/record_index.h)
 *                      +------------------------|------------+        +----------+--------+
 *                                               v                     | position | number | ...
 *         +--------+---------+-----------+--------------------+       +----------+---|----+
 *   leaf  | header | 64 tags | 65 starts | score, member  ... |<-- leaves[number] <--'
 *         +--------+---------+-----------+--------------------+
 *
 * A member is stored once, in its leaf.  Its slot in the index names only that leaf, so pairs move freely within it,
 * and slots change only when leaves are split or merged.  In the leaf, a tag of one byte finds the member.  A branch
 * keeps no members: where scores are equal, a search reads the first member of the child.
 *
 * Invariants:
 * - Pairs are ordered by score and then by member.  All leaves are equally deep, and only the root may be empty.
 * - For each child, a branch has the number of pairs below it and the first score.  A root branch has several children.
 * - Each pair has one slot, with the position of its member and the number of its leaf.
 * - A tag has seven bits of the position, and TREE_LONG if the leaf has a `bytes` object instead of the member's text.
 * - `bytes` counts nodes and such objects.
 *
 * A function that fails returns -1 or NULL with an exception, and leaves the tree valid, with the same pairs.
 */

#ifndef MINIREDIS_SCORE_TREE_H
#define MINIREDIS_SCORE_TREE_H

#include "score_pairs.h"

#include "../common/prefetch.h"
#include "../store/record_index.h"

#if Py_HASH_CUTOFF > 0
#error "tree_position needs one hash function for all lengths"
#endif

#define TREE_LEAF_PAIRS 64
#define TREE_CHILDREN 32
#define TREE_INLINE 256 /* the longest member whose text is in the leaf */
#define TREE_LONG 128
#define TREE_FETCHED_BYTES 1024
#define TREE_LEAF_STEP 64     /* a leaf grows by so many bytes */
#define TREE_MALLOC_BYTES 8   /* what the allocator adds to a block */
#define TREE_OBJECT_BYTES 48  /* of a `bytes` object, with its allocation */

typedef struct Branch Branch;

typedef struct {
    Branch *parent;
    int count; /* of pairs or children */
    int is_leaf;
} Node;

typedef struct {
    Node node;
    uint32_t number, allocated;
    uint8_t tags[TREE_LEAF_PAIRS];
    uint16_t starts[TREE_LEAF_PAIRS + 1]; /* of each pair in `pairs`, and of the end */
    char pairs[];
} Leaf;

struct Branch {
    Node node;
    double firsts[TREE_CHILDREN];
    size_t sizes[TREE_CHILDREN];
    Node *children[TREE_CHILDREN];
};

typedef union {
    Leaf *leaf;
    size_t next_unused;
} LeafEntry;

typedef struct {
    PyObject_HEAD
    Node *root; /* NULL once freeing has begun */
    Node *unfreed;
    Index index;
    LeafEntry *leaves; /* by number */
    size_t leaf_capacity, leaf_end, first_unused; /* numbers from `leaf_end` on were never used; 0 is none */
    size_t bytes;
} Tree;

/* A pair, or a place where one can be inserted.  It is valid until the tree changes. */
typedef struct {
    Leaf *leaf;
    int at;
} Spot;

/* What a search compares with: a score, a member, or both. */
typedef struct {
    int has_score, has_member, is_inclusive;
    double score;
    Text member;
} Bound;

static Py_hash_t (*tree_hash)(const void *, Py_ssize_t);

/* The lowest bits of Python's hash of the member. */
static inline uint32_t
tree_position(Text member)
{
    const Py_hash_t hash = member.size == 0 ? 0 : tree_hash(member.text, (Py_ssize_t)member.size);
    return (uint32_t)(hash == -1 ? -2 : hash);
}

/* -- one leaf */

static inline double
leaf_score(const Leaf *leaf, int at)
{
    double score;
    memcpy(&score, leaf->pairs + leaf->starts[at], sizeof score);
    return score;
}

/* The object of a long member, or NULL. */
static inline PyObject *
leaf_object(const Leaf *leaf, int at)
{
    PyObject *object = NULL;
    if (leaf->tags[at] & TREE_LONG)
        memcpy(&object, leaf->pairs + leaf->starts[at] + sizeof(double), sizeof object);
    return object;
}

static inline Text
leaf_member(const Leaf *leaf, int at)
{
    PyObject *object = leaf_object(leaf, at);
    if (object != NULL)
        return (Text){PyBytes_AS_STRING(object), (size_t)PyBytes_GET_SIZE(object)};
    return (Text){leaf->pairs + leaf->starts[at] + sizeof(double), leaf->starts[at + 1] - leaf->starts[at] - sizeof(double)};
}

static inline uint8_t
leaf_tag(uint32_t position, Text member)
{
    return (uint8_t)(position % TREE_LONG + (member.size > TREE_INLINE ? TREE_LONG : 0));
}

static inline int
leaf_has(const Leaf *leaf, int at, Text member)
{
    const Text here = leaf_member(leaf, at);
    return here.size == member.size && memcmp(here.text, member.text, member.size) == 0;
}

/* The size to allocate for so many bytes of pairs. */
static inline size_t
leaf_size(size_t bytes)
{
    return (offsetof(Leaf, pairs) + bytes + TREE_MALLOC_BYTES + TREE_LEAF_STEP - 1) / TREE_LEAF_STEP * TREE_LEAF_STEP
        - TREE_MALLOC_BYTES;
}

/* Take pairs out, without regard to their slots and objects. */
static void
leaf_cut(Leaf *leaf, int start, int stop)
{
    const int bytes = leaf->starts[stop] - leaf->starts[start], after = leaf->node.count - stop;
    int at;
    memmove(leaf->pairs + leaf->starts[start], leaf->pairs + leaf->starts[stop],
            (size_t)(leaf->starts[leaf->node.count] - leaf->starts[stop]));
    memmove(leaf->tags + start, leaf->tags + stop, (size_t)after);
    for (at = 0; at <= after; at++)
        leaf->starts[start + at] = (uint16_t)(leaf->starts[stop + at] - bytes);
    leaf->node.count = start + after;
}

/* -- the index */

/* Prefetch the slots of these positions, so that their cache misses overlap. */
static void
tree_fetch_slots(const Tree *tree, const uint32_t *positions, int count)
{
    const Index *index = &tree->index;
    int at;
    for (at = 0; at < count; at++)
        prefetch_to_read(&index->segments[index_place(index, positions[at])]);
    for (at = 0; at < count; at++)
        index_prefetch(index, positions[at]);
}

/* The positions of the pairs from `start` to before `stop`, whose slots are about to change. */
static void
tree_positions(const Tree *tree, const Leaf *leaf, int start, int stop, uint32_t *positions)
{
    int at;
    for (at = start; at < stop; at++) {
        PyObject *object = leaf_object(leaf, at);
        positions[at - start] = object != NULL ? (uint32_t)PyObject_Hash(object) : tree_position(leaf_member(leaf, at));
    }
    tree_fetch_slots(tree, positions, stop - start);
}

/* The pair of a member; its `leaf` is NULL if there is none. */
static inline Spot
tree_find(const Tree *tree, uint32_t position, Text member)
{
    const size_t place = index_place(&tree->index, position);
    const Segment *segment = &tree->index.segments[place];
    const uint8_t tag = leaf_tag(position, member);
    uint32_t rank = index_rank(&tree->index, place, position);
    for (; rank < segment->count && segment->slots[rank].position == position; rank++) {
        Leaf *leaf = tree->leaves[segment->slots[rank].ref].leaf;
        const uint8_t *found = leaf->tags, *end;
        prefetch_to_read(&leaf->starts[TREE_LEAF_PAIRS / 8]);
        prefetch_to_read(&leaf->starts[TREE_LEAF_PAIRS * 5 / 8]);
        for (end = found + leaf->node.count; (found = memchr(found, tag, (size_t)(end - found))) != NULL; found++)
            if (leaf_has(leaf, (int)(found - leaf->tags), member))
                return (Spot){leaf, (int)(found - leaf->tags)};
    }
    return (Spot){NULL, 0};
}

/* -- searching */

/* Which child of its parent a node is. */
static inline int
node_place(const Node *node)
{
    int place = 0;
    while (node->parent->children[place] != node)
        place++;
    assert(place < node->parent->node.count);
    return place;
}

static inline double
node_first_score(const Node *node)
{
    return node->is_leaf ? leaf_score((const Leaf *)node, 0) : ((const Branch *)node)->firsts[0];
}

/* Whether a pair of a leaf, or the first pair below a child of a branch, is before the bound. */
static inline int
node_is_before(const Node *node, int at, const Bound *bound)
{
    if (bound->has_score) {
        const double score = node->is_leaf ? leaf_score((const Leaf *)node, at) : ((const Branch *)node)->firsts[at];
        if (score != bound->score)
            return score < bound->score;
        if (!bound->has_member)
            return bound->is_inclusive;
    }
    for (; !node->is_leaf; at = 0)
        node = ((const Branch *)node)->children[at];
    return pair_compare_members(leaf_member((const Leaf *)node, at), bound->member) < bound->is_inclusive;
}

/* Prefetch a node before a binary search, which would wait for one part after the other.  Its size is not known yet. */
static inline void
node_fetch(const Node *node)
{
    uintptr_t offset;
    for (offset = 0; offset < TREE_FETCHED_BYTES; offset += 64)
        prefetch_to_read((const void *)((uintptr_t)node + offset));
}

/* The place after the last pair that is before the bound. */
static Spot
tree_search(const Tree *tree, const Bound *bound)
{
    Node *node = tree->root;
    for (;;) {
        int low = !node->is_leaf, high = node->count;
        while (low < high) {
            const int middle = (low + high) / 2;
            if (node_is_before(node, middle, bound))
                low = middle + 1;
            else
                high = middle;
        }
        if (node->is_leaf)
            return (Spot){(Leaf *)node, low};
        node = ((Branch *)node)->children[low - 1];
        node_fetch(node);
    }
}

static size_t
tree_rank_of(Spot spot)
{
    size_t rank = (size_t)spot.at;
    const Node *node;
    int place;
    for (node = &spot.leaf->node; node->parent != NULL; node = &node->parent->node)
        for (place = 0; node->parent->children[place] != node; place++)
            rank += node->parent->sizes[place];
    return rank;
}

static Spot
tree_at(const Tree *tree, size_t rank)
{
    Node *node = tree->root;
    assert(rank < tree->index.count);
    while (!node->is_leaf) {
        const Branch *branch = (const Branch *)node;
        int place = 0;
        while (rank >= branch->sizes[place])
            rank -= branch->sizes[place++];
        node = branch->children[place];
    }
    return (Spot){(Leaf *)node, (int)rank};
}

/* The pair of a rank, which is `step` from `spot`; to begin a walk, `spot.leaf` is NULL. */
static inline Spot
tree_step(const Tree *tree, Spot spot, int step, size_t rank)
{
    spot.at += step;
    return spot.leaf != NULL && spot.at >= 0 && spot.at < spot.leaf->node.count ? spot : tree_at(tree, rank);
}

/* -- allocating nodes */

static Leaf *
tree_new_leaf(Tree *tree, size_t bytes)
{
    Leaf *leaf;
    if (tree->first_unused == 0 && tree->leaf_end >= tree->leaf_capacity) {
        const size_t capacity = tree->leaf_capacity + tree->leaf_capacity / 2 + 4;
        LeafEntry *more = capacity > UINT32_MAX ? NULL : PyMem_RawRealloc(tree->leaves, capacity * sizeof(LeafEntry));
        if (more == NULL)
            return (Leaf *)PyErr_NoMemory();
        tree->leaves = more;
        tree->leaf_capacity = capacity;
    }
    if ((leaf = PyMem_RawMalloc(leaf_size(bytes))) == NULL)
        return (Leaf *)PyErr_NoMemory();
    leaf->node = (Node){NULL, 0, 1};
    leaf->starts[0] = 0;
    leaf->allocated = (uint32_t)leaf_size(bytes);
    leaf->number = (uint32_t)(tree->first_unused != 0 ? tree->first_unused : tree->leaf_end++);
    if (tree->first_unused != 0)
        tree->first_unused = tree->leaves[leaf->number].next_unused;
    tree->leaves[leaf->number].leaf = leaf;
    tree->bytes += leaf->allocated + TREE_MALLOC_BYTES;
    return leaf;
}

static Branch *
tree_new_branch(Tree *tree)
{
    Branch *branch = PyMem_RawMalloc(sizeof(Branch));
    if (branch == NULL)
        return (Branch *)PyErr_NoMemory();
    branch->node = (Node){NULL, 0, 0};
    tree->bytes += sizeof(Branch) + TREE_MALLOC_BYTES;
    return branch;
}

static void
tree_free_node(Tree *tree, Node *node)
{
    const Leaf *leaf = (const Leaf *)node;
    if (node->is_leaf) {
        tree->leaves[leaf->number].next_unused = tree->first_unused;
        tree->first_unused = leaf->number;
    }
    tree->bytes -= (node->is_leaf ? leaf->allocated : sizeof(Branch)) + TREE_MALLOC_BYTES;
    PyMem_RawFree(node);
}

/* Give a leaf room for so many bytes of pairs, and little more; it may move.  NULL, without an exception, if it must
 * grow and memory is short.
 */
static Leaf *
tree_fit_leaf(Tree *tree, Leaf *leaf, size_t bytes)
{
    const size_t size = leaf_size(bytes), before = leaf->allocated;
    Node **link;
    Leaf *moved;
    if (size <= before && before <= size + 2 * TREE_LEAF_STEP)
        return leaf;
    link = leaf->node.parent == NULL ? &tree->root : &leaf->node.parent->children[node_place(&leaf->node)];
    if ((moved = PyMem_RawRealloc(leaf, size)) == NULL)
        return size < before ? (Leaf *)*link : NULL;
    tree->bytes += size - before;
    moved->allocated = (uint32_t)size;
    tree->leaves[moved->number].leaf = moved;
    *link = &moved->node;
    return moved;
}

static void
tree_release_objects(Tree *tree, const Leaf *leaf, int start, int stop)
{
    for (; start < stop; start++) {
        PyObject *object = leaf_object(leaf, start);
        if (object != NULL) {
            tree->bytes -= (size_t)PyBytes_GET_SIZE(object) + TREE_OBJECT_BYTES;
            Py_DECREF(object);
        }
    }
}

/* -- splitting and merging */

/* Tell the ancestors of a node that it has so many pairs more, and maybe another first one. */
static void
node_report(Node *node, Py_ssize_t more)
{
    for (; node->parent != NULL; node = &node->parent->node) {
        const int place = node_place(node);
        node->parent->sizes[place] += (size_t)more;
        if (node->count > 0)
            node->parent->firsts[place] = node_first_score(node);
    }
}

/* Move the children from `start` on, so that they begin at `to`. */
static void
branch_shift(Branch *branch, int start, int to)
{
    const size_t count = (size_t)(branch->node.count - start);
    memmove(branch->firsts + to, branch->firsts + start, count * sizeof(double));
    memmove(branch->sizes + to, branch->sizes + start, count * sizeof(size_t));
    memmove(branch->children + to, branch->children + start, count * sizeof(Node *));
    branch->node.count += to - start;
}

static inline void
branch_set(Branch *branch, int place, Node *child, double first, size_t size)
{
    branch->children[place] = child;
    branch->firsts[place] = first;
    branch->sizes[place] = size;
    child->parent = branch;
}

/* Move the pairs or children from `start` on to the end of `to`, which has room.  Returns the number of pairs. */
static size_t
tree_move(Tree *tree, Node *from, int start, Node *to)
{
    size_t moved = 0;
    int at;
    if (from->is_leaf) {
        Leaf *source = (Leaf *)from, *target = (Leaf *)to;
        const int end = target->starts[to->count], begin = source->starts[start];
        uint32_t positions[TREE_LEAF_PAIRS];
        tree_positions(tree, source, start, from->count, positions);
        memcpy(target->pairs + end, source->pairs + begin, (size_t)(source->starts[from->count] - begin));
        for (at = start; at < from->count; at++, moved++) {
            target->tags[to->count++] = source->tags[at];
            target->starts[to->count] = (uint16_t)(end + source->starts[at + 1] - begin);
            index_slot_of(&tree->index, positions[moved], source->number)->ref = target->number;
        }
    }
    else {
        const Branch *source = (const Branch *)from;
        for (at = start; at < from->count; moved += source->sizes[at++])
            branch_set((Branch *)to, to->count++, source->children[at], source->firsts[at], source->sizes[at]);
    }
    from->count = start;
    return moved;
}

/* Move the pairs or children from `start` on to a new node after this one. */
static int
tree_split(Tree *tree, Node *node, int start)
{
    Leaf *leaf = (Leaf *)node;
    Branch *parent = node->parent;
    Node *sibling;
    size_t moved;
    int place;
    if (parent != NULL && parent->node.count == TREE_CHILDREN && tree_split(tree, &parent->node, TREE_CHILDREN / 2) < 0)
        return -1;
    sibling = node->is_leaf ? (Node *)tree_new_leaf(tree, (size_t)(leaf->starts[node->count] - leaf->starts[start]))
                            : (Node *)tree_new_branch(tree);
    if (sibling == NULL)
        return -1;
    if (parent == NULL) {
        if ((parent = tree_new_branch(tree)) == NULL) {
            tree_free_node(tree, sibling);
            return -1;
        }
        branch_set(parent, parent->node.count++, node, node_first_score(node), tree->index.count);
        tree->root = &parent->node;
    }
    parent = node->parent;
    place = node_place(node);
    moved = tree_move(tree, node, start, sibling);
    parent->sizes[place] -= moved;
    branch_shift(parent, place + 1, place + 2);
    branch_set(parent, place + 1, sibling, node_first_score(sibling), moved);
    if (node->is_leaf)
        tree_fit_leaf(tree, leaf, leaf->starts[start]);
    return 0;
}

/* Move all of a child to the one before it, if that leaves a quarter of the room free.  Returns whether it did. */
static int
tree_merge(Tree *tree, Branch *parent, int place)
{
    Node *left, *right;
    if (place <= 0 || place >= parent->node.count)
        return 0;
    left = parent->children[place - 1];
    right = parent->children[place];
    if (left->count + right->count > (left->is_leaf ? TREE_LEAF_PAIRS : TREE_CHILDREN) * 3 / 4)
        return 0;
    if (left->is_leaf) {
        const size_t bytes = (size_t)((Leaf *)left)->starts[left->count] + ((Leaf *)right)->starts[right->count];
        if ((left = (Node *)tree_fit_leaf(tree, (Leaf *)left, bytes)) == NULL)
            return 0;
    }
    parent->sizes[place - 1] += tree_move(tree, right, 0, left);
    tree_free_node(tree, right);
    branch_shift(parent, place + 1, place);
    return 1;
}

/* After a node has shrunk: remove it if it is empty, merge it if it is small, and the same for its ancestors. */
static void
tree_tidy(Tree *tree, Node *node)
{
    while (node->parent != NULL && node->count < (node->is_leaf ? TREE_LEAF_PAIRS : TREE_CHILDREN) / 2) {
        Branch *parent = node->parent;
        const int place = node_place(node);
        if (node->count == 0) {
            tree_free_node(tree, node);
            branch_shift(parent, place + 1, place);
            node_report(&parent->node, 0);
        }
        else if (!tree_merge(tree, parent, place) && !tree_merge(tree, parent, place + 1))
            break;
        node = &parent->node;
    }
    while (!tree->root->is_leaf && tree->root->count == 1) {
        Node *root = tree->root;
        tree->root = ((Branch *)root)->children[0];
        tree->root->parent = NULL;
        tree_free_node(tree, root);
    }
}

/* -- changing pairs */

/* Insert a pair without a slot.  `object` is the member as `bytes`, and may be NULL for a short one. */
static int
tree_insert(Tree *tree, uint32_t position, Text member, PyObject *object, double score, uint32_t *number)
{
    const Bound bound = {1, 1, 0, score, member};
    const int is_long = member.size > TREE_INLINE;
    const size_t size = sizeof score + (is_long ? sizeof object : member.size);
    Spot spot = tree_search(tree, &bound);
    Leaf *leaf = spot.leaf;
    char *to;
    int at;
    if (leaf->node.count == TREE_LEAF_PAIRS) {
        /* Pairs that come in order leave full leaves behind, not half-empty ones. */
        const int start = spot.at == 0 ? 1 : spot.at == TREE_LEAF_PAIRS ? TREE_LEAF_PAIRS - 1 : TREE_LEAF_PAIRS / 2;
        if (tree_split(tree, &leaf->node, start) < 0)
            return -1;
        spot = tree_search(tree, &bound);
    }
    if ((leaf = tree_fit_leaf(tree, spot.leaf, spot.leaf->starts[spot.leaf->node.count] + size)) == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    to = leaf->pairs + leaf->starts[spot.at];
    memmove(to + size, to, (size_t)(leaf->starts[leaf->node.count] - leaf->starts[spot.at]));
    memmove(leaf->tags + spot.at + 1, leaf->tags + spot.at, (size_t)(leaf->node.count - spot.at));
    for (at = leaf->node.count++; at >= spot.at; at--)
        leaf->starts[at + 1] = (uint16_t)(leaf->starts[at] + size);
    leaf->tags[spot.at] = leaf_tag(position, member);
    memcpy(to, &score, sizeof score);
    memcpy(to + sizeof score, is_long ? (const void *)&object : member.text, size - sizeof score);
    if (is_long) {
        Py_INCREF(object);
        tree->bytes += member.size + TREE_OBJECT_BYTES;
    }
    node_report(&leaf->node, 1);
    *number = leaf->number;
    return 0;
}

/* Remove pairs of one leaf, which have no slots any more. */
static void
tree_erase(Tree *tree, Leaf *leaf, int start, int stop)
{
    tree_release_objects(tree, leaf, start, stop);
    leaf_cut(leaf, start, stop);
    node_report(&leaf->node, start - stop);
    tree_tidy(tree, &tree_fit_leaf(tree, leaf, leaf->starts[leaf->node.count])->node);
}

/* Add a member that the tree does not have. */
static int
tree_add(Tree *tree, uint32_t position, Text member, PyObject *object, double score)
{
    uint32_t number;
    if (index_reserve(&tree->index, position) < 0 || tree_insert(tree, position, member, object, score, &number) < 0)
        return -1;
    index_insert(&tree->index, position, number);
    return 0;
}

/* Give the pair at `old` another score.  The new pair is inserted first, since only that can fail. */
static int
tree_change(Tree *tree, Spot old, uint32_t position, Text member, PyObject *object, double score)
{
    const Bound bound = {1, 1, 1, leaf_score(old.leaf, old.at), member};
    const uint32_t old_number = old.leaf->number;
    uint32_t number;
    if (tree_insert(tree, position, member, object, score, &number) < 0)
        return -1;
    old.leaf = tree->leaves[old_number].leaf;
    if (old.at >= old.leaf->node.count || leaf_score(old.leaf, old.at) != bound.score || !leaf_has(old.leaf, old.at, member)) {
        old = tree_search(tree, &bound);
        old.at--;
    }
    index_slot_of(&tree->index, position, old.leaf->number)->ref = number;
    tree_erase(tree, old.leaf, old.at, old.at + 1);
    return 0;
}

static void
tree_delete(Tree *tree, size_t start, size_t count)
{
    while (count > 0) {
        const Spot spot = tree_at(tree, start);
        const int here = (size_t)(spot.leaf->node.count - spot.at) < count ? spot.leaf->node.count - spot.at : (int)count;
        uint32_t positions[TREE_LEAF_PAIRS];
        int at;
        tree_positions(tree, spot.leaf, spot.at, spot.at + here, positions);
        for (at = 0; at < here; at++)
            index_remove(&tree->index, index_slot_of(&tree->index, positions[at], spot.leaf->number));
        tree_erase(tree, spot.leaf, spot.at, spot.at + here);
        count -= (size_t)here;
    }
}

/* -- the whole tree */

static int
tree_init(Tree *tree)
{
    tree->leaf_end = 1;
    return index_init(&tree->index) < 0 || (tree->root = (Node *)tree_new_leaf(tree, 0)) == NULL ? -1 : 0;
}

/* Free so many nodes and segments; returns whether more is left.  The tree cannot be used any more. */
static int
tree_free(Tree *tree, size_t steps)
{
    if (tree->root != NULL)
        tree->unfreed = tree->root;
    tree->root = NULL;
    for (; steps > 0 && tree->unfreed != NULL; steps--) {
        Node *node = tree->unfreed;
        while (!node->is_leaf && node->count > 0)
            node = ((Branch *)node)->children[--node->count];
        tree->unfreed = (Node *)node->parent;
        if (node->is_leaf)
            tree_release_objects(tree, (Leaf *)node, 0, node->count);
        tree_free_node(tree, node);
    }
    for (; steps > 0 && tree->index.places > 0; steps--) {
        PyMem_RawFree(tree->index.segments[--tree->index.places].slots);
        PyMem_RawFree(tree->index.segments[--tree->index.places].slots);
    }
    return tree->unfreed != NULL || tree->index.places > 0;
}

/* Show a node to defragmentation; returns its place afterwards. */
static Node *
tree_visit_node(Tree *tree, Node *node, Visitor *visitor)
{
    Node **link = node->parent == NULL ? &tree->root : &node->parent->children[node_place(node)];
    int at;
    node = VISIT_BLOCK(visitor, *link, node->is_leaf ? ((Leaf *)node)->allocated : sizeof(Branch), RAW);
    if (node->is_leaf)
        tree->leaves[((Leaf *)node)->number].leaf = (Leaf *)node;
    for (at = 0; at < node->count; at++) {
        if (!node->is_leaf)
            ((Branch *)node)->children[at]->parent = (Branch *)node;
        else if (((Leaf *)node)->tags[at] & TREE_LONG)
            visit_reference(visitor, ((Leaf *)node)->pairs + ((Leaf *)node)->starts[at] + sizeof(double));
    }
    return node;
}

/* See common/parts.h.  A piece is one segment of the index or, after these, a leaf with the branches that it begins. */
static size_t
tree_visit_piece(PyObject *self, size_t cursor, Visitor *visitor)
{
    Tree *tree = (Tree *)self;
    Node *node;
    Spot spot;
    if (tree->root == NULL || cursor >= tree->index.places + tree->index.count)
        return 0;
    if (cursor == 0)
        VISIT_BLOCK(visitor, tree->leaves, tree->leaf_capacity * sizeof(LeafEntry), RAW);
    if (cursor < tree->index.places) {
        index_visit(&tree->index, cursor, visitor);
        return cursor + 1;
    }
    spot = tree_at(tree, cursor - tree->index.places);
    node = tree_visit_node(tree, &spot.leaf->node, visitor);
    cursor += (size_t)(node->count - spot.at);
    while (node->parent != NULL && node_place(node) == 0)
        node = tree_visit_node(tree, &node->parent->node, visitor);
    return cursor;
}

/* The unused slots of segments are taken at their average. */
static size_t
tree_memory(const Tree *tree)
{
    const Index *index = &tree->index;
    return sizeof(Tree) + tree->bytes + tree->leaf_capacity * sizeof(LeafEntry) + index->places * sizeof(Segment)
        + (index->count + index_segment_count(index) * (INDEX_STEP / 2 + 2)) * sizeof(Slot);
}

/* Whether a node, which has `size` pairs and `depth` levels below it, has the invariants; adds up its `bytes`. */
static int
tree_is_valid(const Tree *tree, const Node *node, size_t size, int depth, size_t *bytes)
{
    const Branch *branch = (const Branch *)node;
    const Leaf *leaf = (const Leaf *)node;
    int at, is_valid = node->is_leaf == (depth == 0) && node->count >= (node->parent != NULL ? 1 : node->is_leaf ? 0 : 2);
    *bytes += (node->is_leaf ? leaf->allocated : sizeof(Branch)) + TREE_MALLOC_BYTES;
    for (at = 0; is_valid && at < node->count; at++) {
        if (node->is_leaf) {
            const Bound bound = {1, 1, 1, leaf_score(leaf, at), leaf_member(leaf, at)};
            const Spot indexed = tree_find(tree, tree_position(bound.member), bound.member), sorted = tree_search(tree, &bound);
            is_valid = indexed.leaf == leaf && indexed.at == at && sorted.leaf == leaf && sorted.at == at + 1;
            *bytes += leaf->tags[at] & TREE_LONG ? bound.member.size + TREE_OBJECT_BYTES : 0;
            size--;
        }
        else {
            const Node *child = branch->children[at];
            is_valid = child->parent == branch && tree_is_valid(tree, child, branch->sizes[at], depth - 1, bytes)
                && branch->firsts[at] == node_first_score(child);
            size -= branch->sizes[at];
        }
    }
    return is_valid && size == 0;
}

#endif

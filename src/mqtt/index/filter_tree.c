#include "mqtt/index/filter_tree.h"

#include "base/buf.h"
#include "base/keyed_hash.h"
#include "mqtt/index/levels.h"

#include <assert.h>
#include <stdlib.h>

enum { BUCKETS_MIN = 16 };

/* A node points to its wildcard children and to one other child, which spares a cache miss where a
 * filter does not branch. All other nodes are in one hash table, by parent and level. */
struct filter_node {
    struct filter_node *next_in_bucket;
    struct filter_node *next_in_walk; /* Links the nodes that a match has yet to visit. */
    struct filter_node *parent;
    struct filter_node *plus, *number_sign, *literal;
    struct list entries;
    uint64_t hash;
    uint32_t hashed_children;
    uint32_t level_size;
    uint8_t level[];
};

struct filter_tree {
    struct filter_node *root;
    struct filter_node **buckets;
    size_t bucket_count; /* A power of two. */
    size_t hashed_count;
    size_t node_bytes;
};

static struct slice level_of(const struct filter_node *node)
{
    return slice_of(node->level, node->level_size);
}

/* A level is hashed once for all of its possible parents. The parent's hash depends on the secret
 * key too, and the mixing keeps "a/b" apart from "b/a". */
static uint64_t hash_child(const struct filter_node *parent, uint64_t level_hash)
{
    __uint128_t product = (__uint128_t)parent->hash * UINT64_C(0x9E3779B97F4A7C15);
    return ((uint64_t)product ^ (uint64_t)(product >> 64)) + level_hash;
}

static struct filter_node **bucket_of(const struct filter_tree *tree, uint64_t hash)
{
    return &tree->buckets[hash & (tree->bucket_count - 1)];
}

static void add_to_bucket(struct filter_tree *tree, struct filter_node *node)
{
    struct filter_node **bucket = bucket_of(tree, node->hash);
    node->next_in_bucket = *bucket;
    *bucket = node;
}

static void resize_table(struct filter_tree *tree, size_t bucket_count)
{
    struct filter_node **old = tree->buckets;
    size_t old_count = tree->bucket_count;
    tree->buckets = must_zero(bucket_count * sizeof(struct filter_node *));
    tree->bucket_count = bucket_count;
    for (size_t i = 0; i < old_count; i++) {
        while (old[i]) {
            struct filter_node *node = old[i];
            old[i] = node->next_in_bucket;
            add_to_bucket(tree, node);
        }
    }
    free(old);
}

static struct filter_node *find_literal(const struct filter_tree *tree,
                                        const struct filter_node *parent, struct slice level,
                                        uint64_t level_hash, size_t *steps)
{
    uint64_t hash = hash_child(parent, level_hash);
    struct filter_node *near = parent->literal;
    if (near && near->hash == hash && slice_eq(level_of(near), level)) return near;
    if (!parent->hashed_children) return NULL;
    for (struct filter_node *node = *bucket_of(tree, hash); node; node = node->next_in_bucket) {
        ++*steps;
        if (node->hash == hash && node->parent == parent && slice_eq(level_of(node), level))
            return node;
    }
    return NULL;
}

static struct filter_node *new_node(struct filter_tree *tree, struct filter_node *parent,
                                    struct slice level)
{
    struct filter_node *node = must_zero(sizeof *node + level.n);
    node->parent = parent;
    node->hash = parent ? hash_child(parent, keyed_hash(level)) : keyed_hash(level);
    node->level_size = (uint32_t)level.n;
    slice_move(node->level, level);
    list_init(&node->entries);
    tree->node_bytes += sizeof *node + level.n;
    return node;
}

struct filter_tree *filter_tree_new(void)
{
    struct filter_tree *tree = must_zero(sizeof *tree);
    tree->root = new_node(tree, NULL, SLICE("/"));
    resize_table(tree, BUCKETS_MIN);
    return tree;
}

static void push_node(struct filter_node **first, struct filter_node *node)
{
    if (!node) return;
    node->next_in_walk = *first;
    *first = node;
}

/* Frees a node, and those below it that can be reached without the table. */
static void free_branch(struct filter_node *node)
{
    node->next_in_walk = NULL;
    while (node) {
        struct filter_node *rest = node->next_in_walk;
        push_node(&rest, node->plus);
        push_node(&rest, node->number_sign);
        push_node(&rest, node->literal);
        free(node);
        node = rest;
    }
}

void filter_tree_free(struct filter_tree *tree)
{
    if (!tree) return;
    for (size_t i = 0; i < tree->bucket_count; i++) {
        while (tree->buckets[i]) {
            struct filter_node *node = tree->buckets[i];
            tree->buckets[i] = node->next_in_bucket;
            free_branch(node);
        }
    }
    free_branch(tree->root);
    free(tree->buckets);
    free(tree);
}

/* Returns where the parent keeps its child for a wildcard level, or NULL for another level. */
static struct filter_node **wildcard_slot(struct filter_node *parent, struct slice level)
{
    if (level_is(level, '+')) return &parent->plus;
    return level_is(level, '#') ? &parent->number_sign : NULL;
}

static struct filter_node *find_or_add_child(struct filter_tree *tree, struct filter_node *parent,
                                             struct slice level)
{
    assert(!level_is(level_of(parent), '#'));
    struct filter_node **slot = wildcard_slot(parent, level);
    if (slot) {
        if (!*slot) *slot = new_node(tree, parent, level);
        return *slot;
    }
    size_t steps = 0;
    struct filter_node *node = find_literal(tree, parent, level, keyed_hash(level), &steps);
    if (node) return node;
    node = new_node(tree, parent, level);
    if (!parent->literal) return parent->literal = node;
    if (++tree->hashed_count > tree->bucket_count / 2) resize_table(tree, tree->bucket_count * 2);
    add_to_bucket(tree, node);
    parent->hashed_children++;
    return node;
}

void filter_tree_add(struct filter_tree *tree, struct slice filter, struct filter_entry *entry)
{
    struct filter_node *node = tree->root;
    struct levels levels = {filter, 0};
    for (struct slice level; levels_next(&levels, &level);)
        node = find_or_add_child(tree, node, level);
    entry->node = node;
    list_add(&node->entries, &entry->link);
}

static void remove_from_table(struct filter_tree *tree, struct filter_node *node)
{
    struct filter_node **link = bucket_of(tree, node->hash);
    while (*link != node)
        link = &(*link)->next_in_bucket;
    *link = node->next_in_bucket;
    node->parent->hashed_children--;
    if (--tree->hashed_count < tree->bucket_count / 8 && tree->bucket_count > BUCKETS_MIN)
        resize_table(tree, tree->bucket_count / 2);
}

static bool is_unused(const struct filter_node *node)
{
    return list_empty(&node->entries) && !node->hashed_children && !node->plus &&
           !node->number_sign && !node->literal;
}

void filter_tree_remove(struct filter_tree *tree, struct filter_entry *entry)
{
    struct filter_node *node = entry->node;
    assert(node);
    list_remove(&entry->link);
    entry->node = NULL;
    while (node != tree->root && is_unused(node)) {
        struct filter_node *parent = node->parent;
        struct filter_node **slot = wildcard_slot(parent, level_of(node));
        if (parent->literal == node) slot = &parent->literal;
        if (slot)
            *slot = NULL;
        else
            remove_from_table(tree, node);
        tree->node_bytes -= sizeof *node + node->level_size;
        free(node);
        node = parent;
    }
}

struct match {
    const struct filter_tree *tree;
    void (*visit)(void *ctx, struct filter_entry *entry);
    void *ctx;
    size_t steps;
};

static void visit_entries(const struct match *match, struct filter_node *node)
{
    if (!node) return;
    LIST_EACH(&node->entries, link)
        match->visit(match->ctx, LIST_OWNER(link, struct filter_entry, link));
}

/* Takes the nodes that match the topic up to a level, and returns those that match that one too. */
static struct filter_node *match_level(struct match *match, struct filter_node *matching,
                                       struct slice level, bool allow_wildcards)
{
    uint64_t hash = keyed_hash(level);
    struct filter_node *children = NULL;
    for (struct filter_node *node = matching; node; node = node->next_in_walk) {
        match->steps++;
        push_node(&children, find_literal(match->tree, node, level, hash, &match->steps));
        if (!allow_wildcards) continue;
        visit_entries(match, node->number_sign);
        push_node(&children, node->plus);
    }
    return children;
}

static void match_topic(struct match *match, struct slice topic)
{
    struct filter_node *matching = match->tree->root;
    struct levels levels = {topic, 0};
    bool allow_wildcards = !is_dollar_topic(topic);
    for (struct slice level; matching && levels_next(&levels, &level); allow_wildcards = true)
        matching = match_level(match, matching, level, allow_wildcards);
    for (struct filter_node *node = matching; node; node = node->next_in_walk) {
        visit_entries(match, node);
        visit_entries(match, node->number_sign); /* "a/#" also matches "a". */
    }
}

size_t filter_tree_match(const struct filter_tree *tree, struct slice topic,
                         void (*visit)(void *ctx, struct filter_entry *entry), void *ctx)
{
    struct match match = {.tree = tree, .visit = visit, .ctx = ctx};
    match_topic(&match, topic);
    return match.steps;
}

static void ignore_entry(void *ctx, struct filter_entry *entry)
{
    (void)ctx;
    (void)entry;
}

size_t filter_tree_count_steps(const struct filter_tree *tree, struct slice topic)
{
    return filter_tree_match(tree, topic, ignore_entry, NULL);
}

size_t filter_tree_bytes(const struct filter_tree *tree)
{
    return sizeof *tree + tree->node_bytes + tree->bucket_count * sizeof(struct filter_node *);
}

size_t filter_tree_cost(struct slice filter)
{
    /* A table that has just grown has four buckets per node. */
    size_t per_level = sizeof(struct filter_node) + 4 * sizeof(struct filter_node *);
    size_t cost = 0;
    struct levels levels = {filter, 0};
    for (struct slice level; levels_next(&levels, &level);)
        cost += per_level + level.n;
    return cost;
}

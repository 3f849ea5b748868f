/* filter_tree.h: finds the subscriptions whose topic filter matches a topic name.
 *
 * It is a trie with one node per filter level. A match visits only nodes that match the start of
 * the topic, so other subscriptions cost nothing. The caller validates filters and topics, and
 * removes "$share/NAME/". No function recurses. Thread: the tree's owner.
 */
#ifndef SKYLARK_MQTT_INDEX_FILTER_TREE_H
#define SKYLARK_MQTT_INDEX_FILTER_TREE_H

#include "base/list.h"
#include "base/slice.h"

struct filter_node;
struct filter_tree;

/* The caller embeds one in each subscription, and gets back to it with LIST_OWNER. */
struct filter_entry {
    struct list_node link;
    struct filter_node *node; /* NULL after filter_tree_remove(). */
};

struct filter_tree *filter_tree_new(void);
/* Does not touch the remaining entries, so they may be freed first. NULL is fine. */
void filter_tree_free(struct filter_tree *tree);

/* Adds an entry that is in no tree. The filter is copied. */
void filter_tree_add(struct filter_tree *tree, struct slice filter, struct filter_entry *entry);
/* Removes an entry, and the nodes that only it needed. Its time depends on no other entry. */
void filter_tree_remove(struct filter_tree *tree, struct filter_entry *entry);

/* Calls `visit` once for each entry whose filter matches. A filter that begins with a wildcard does
 * not match a topic that begins with '$'. `visit` must not use the tree. The order depends only on
 * the filters, and among equal filters it is the order in which they were added. Returns the same
 * as filter_tree_count_steps(). */
size_t filter_tree_match(const struct filter_tree *tree, struct slice topic,
                         void (*visit)(void *ctx, struct filter_entry *entry), void *ctx);

/* Returns how many nodes a match of the topic visits and compares. For tests of its cost. */
size_t filter_tree_count_steps(const struct filter_tree *tree, struct slice topic);

/* Returns the bytes that the tree has allocated, which exclude the entries. */
size_t filter_tree_bytes(const struct filter_tree *tree);
/* Returns the bytes that a filter needs if it shares no node with another. Each level costs about
 * 100 bytes, so a limit on memory must count this and not the filter's length. */
size_t filter_tree_cost(struct slice filter);

#endif

/* The interests of a group in one topic form a pairing heap, and the view points to its root.
 * An interest's `previous` is its sibling, or its parent if it is the first child. */
#include "broker/members/view.h"

#include <assert.h>

static bool rules_over(const struct interest *a, const struct interest *b)
{
    int64_t ours = a->subscription.version, theirs = b->subscription.version;
    return ours != theirs ? ours > theirs : a->sequence > b->sequence;
}

/* Joins two heaps, of which either may be NULL. */
static struct interest *meld(struct interest *a, struct interest *b)
{
    if (!a || !b) return a ? a : b;
    struct interest *root = rules_over(a, b) ? a : b;
    struct interest *child = root == a ? b : a;
    child->previous = root;
    child->next = root->child;
    if (root->child) root->child->previous = child;
    root->child = child;
    return root;
}

/* Detaches the first heap of a chain that is linked by `next`. Returns NULL if it is empty. */
static struct interest *take_first(struct interest **chain)
{
    struct interest *first = *chain;
    if (!first) return NULL;
    *chain = first->next;
    first->next = first->previous = NULL;
    return first;
}

/* Melding in pairs first is what keeps later removals cheap. */
static struct interest *meld_children(struct interest *parent)
{
    struct interest *pairs = NULL, *root = NULL;
    while (parent->child) {
        struct interest *first = take_first(&parent->child);
        struct interest *pair = meld(first, take_first(&parent->child));
        pair->next = pairs;
        pairs = pair;
    }
    while (pairs)
        root = meld(root, take_first(&pairs));
    return root;
}

/* Returns the new root, or NULL if the heap is empty. */
static struct interest *remove_from_heap(struct interest *root, struct interest *interest)
{
    struct interest *children = meld_children(interest);
    if (interest == root) return children;
    struct interest *previous = interest->previous;
    assert(previous);
    if (previous->child == interest) {
        previous->child = interest->next;
    } else {
        previous->next = interest->next;
    }
    if (interest->next) interest->next->previous = previous;
    interest->next = interest->previous = NULL;
    return meld(root, children);
}

void view_add_member(struct member *member)
{
    struct member_group *group = member->group;
    for (size_t i = 0; i < member->count; i++) {
        struct interest *interest = &member->interests[i];
        struct slice topic = interest->subscription.topic;
        assert(!interest->sequence);
        interest->sequence = ++group->last_sequence;
        map_put(&group->view, topic, meld(map_get(&group->view, topic), interest));
    }
}

void view_remove_member(struct member *member)
{
    struct map *view = &member->group->view;
    for (size_t i = 0; i < member->count; i++) {
        struct interest *interest = &member->interests[i];
        struct slice topic = interest->subscription.topic;
        if (!interest->sequence) continue;
        struct interest *root = remove_from_heap(map_get(view, topic), interest);
        interest->sequence = 0;
        if (root) {
            map_put(view, topic, root);
        } else {
            map_remove(view, topic);
        }
    }
}

/* route_entries.h: the pairs of a topic and a broker group, indexed from both sides.
 *
 * Finding, adding and removing a pair take constant time, however many groups the topic has and
 * however many topics the group has (invariant N8). Internal to the route table.
 */
#ifndef SKYLARK_NAMESRV_ROUTE_ENTRIES_H
#define SKYLARK_NAMESRV_ROUTE_ENTRIES_H

#include "namesrv/route_state.h"

/* Returns the entry, or NULL if there is none or an argument is NULL. */
struct entry *entry_find(const struct topic *topic, const struct group *group);
/* Returns the entry. A new one has no queues, and creates its topic if that is unknown. */
struct entry *entry_find_or_add(struct route_table *t, struct slice topic, struct group *group);
/* Replaces the entry's mapping with a copy of `mapping`. */
void entry_set_mapping(struct entry *entry, const struct queue_mapping *mapping);
/* Frees the entry, and its topic if no other group has that (invariant N2). */
void entry_remove(struct route_table *t, struct entry *entry);

struct entry_cursor {
    size_t bucket;
    struct entry *next;
};

/* Returns the group's next entry in no particular order, or NULL at the end. A cursor starts
 * zeroed. The caller may remove the returned entry, and may add none. */
struct entry *entry_next_of_group(const struct group *group, struct entry_cursor *cursor);

#endif

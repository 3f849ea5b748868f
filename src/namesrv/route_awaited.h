/* route_awaited.h: the groups that have lost their master within a topic's dedup.window.
 *
 * Such a group may have stored a message that is about to be repeated, so the topic's route still
 * names it (invariant N13). Internal to the route table.
 */
#ifndef SKYLARK_NAMESRV_ROUTE_AWAITED_H
#define SKYLARK_NAMESRV_ROUTE_AWAITED_H

#include "namesrv/route_state.h"

/* Remembers the group's writable topics with a window. Its master is about to leave. */
void awaited_add_group(struct route_table *t, const struct group *group);

/* Forgets a deleted topic of a cluster's groups, or with an empty name of all groups. */
void awaited_remove_topic(struct route_table *t, struct slice topic, struct slice cluster);

/* Lets time pass. A window starts at the first call after the loss, so it never ends early. */
void awaited_expire(struct route_table *t, int64_t now_ms);

/* Frees all that is remembered. */
void awaited_done(struct route_table *t);

/* Sets the route's `dedup`, if one of the topic's groups has registered a window. */
void route_add_dedup(const struct route_table *t, const struct topic *topic, struct arena *arena,
                     struct topic_route *route);

#endif

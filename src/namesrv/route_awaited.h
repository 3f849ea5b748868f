/* route_awaited.h: the groups that have lost their master within a topic's dedup.window.
 *
 * Such a group may have stored a message that is about to be repeated, so the topic's route still
 * names it (invariant N13). Internal to the route table.
 *
 * After its own start, a name server does not know the topics of a missing group. It awaits each
 * saved member, and each shard of its process, for all such topics of that cluster, with 0 queues.
 * That can refuse sends needlessly, but leads no id astray. It does the same beyond 100,000 pairs
 * of a topic and an awaited group, and awaits at most 4,096 groups.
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

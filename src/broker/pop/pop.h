/* pop.h - consumption without owned queues: a pop takes messages of a group, they are out for a while, and come again unless they are
 * acknowledged in time.
 * Facts    docs/internals/protocol/pop.md
 * Files    check points and acknowledgements in the commit log (record.h); config/popLeases: what was out at a place of the log (rebuild.c);
 *          config/consumerOrderInfo.json, in the original's format (order.h)
 * Threads  loop, but its start and end, which may block */
#ifndef SKYLARK_BROKER_POP_H
#define SKYLARK_BROKER_POP_H

#include "broker/state.h"

#define REVIVE_GROUP SLICE("CID_RMQ_SYS_REVIVE_GROUP")

struct pop;

/* Whether the messages that an earlier run left in flight are known. NULL is fine. */
bool pop_has_started(const struct pop *p);
/* Takes a call that came before that, and serves it then. */
void pop_later(struct pop *p, struct call *call);

/* Messages came to a queue of the revive topic. */
void pop_revive_arrived(struct pop *p, int32_t queue_id);
bool pop_is_revive_topic(const struct pop *p, struct slice topic);

/* An administrator moved the group's offset: it goes on there, and what was out is out no more. */
void pop_offset_reset(struct pop *p, struct slice topic, struct slice group, int32_t queue_id, int64_t offset);
/* Deleted: nothing of it is out, or comes back. */
void pop_topic_gone(struct pop *p, struct slice topic);
void pop_group_gone(struct pop *p, struct slice group);

/* Sets the gauges. */
void pop_show(const struct pop *p);
/* Messages of a queue of the revive topic that are not passed yet; -1: there is no such queue, or p is NULL. */
int64_t pop_revive_lag(const struct pop *p, int32_t queue_id);
int64_t pop_revive_first(const struct pop *p, int32_t queue_id, struct slice *out_topic);

#endif

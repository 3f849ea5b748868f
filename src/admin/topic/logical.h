/* logical.h - brokers report on physical queues; of a static topic users want the logical ones. The room's own.
 * Threads  loop */
#ifndef SKYLARK_ADMIN_TOPIC_LOGICAL_H
#define SKYLARK_ADMIN_TOPIC_LOGICAL_H

#include "admin/command.h"
#include "codec/logical_queue.h"

/* One job_ask() for the topic with its mapping. */
void logical_ask_mapping(struct job *j, const struct admin_broker *who, struct slice topic);
/* The queues of all readable answers to GET_TOPIC_STATS_INFO. */
struct topic_stats logical_all_stats(struct job *j, const struct replies *replies);
/* NULL: the segment's queue is not among them. */
const struct topic_offsets *logical_stats_of(const struct topic_stats *stats, const struct segment *s);

/* j->replies answer GET_TOPIC_STATS_INFO for j->route; `next` finds them with the logical queues added. */
void logical_add_stats(struct job *j, job_phase *next);
/* j->replies answer GET_CONSUME_STATS; `next` finds logical queues in place of their segments. */
void logical_fold_progress(struct job *j, job_phase *next);

/* By j->route, the broker that leads a logical queue; id below 0: any one. p NULL: the topic is not static, or `name` is given
 * and is not that of logical queues. */
struct slice logical_leader_name(struct job *j, struct slice name, int32_t id);

#endif

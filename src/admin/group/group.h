/* group.h - what commands on consumer groups share. The room's own. Threads: loop */
#ifndef SKYLARK_ADMIN_GROUP_GROUP_H
#define SKYLARK_ADMIN_GROUP_GROUP_H

#include "admin/command.h"
#include "codec/body/body_connection.h"
#include "codec/body/body_group_config.h"
#include "codec/body/body_progress.h"

/* "V5_3_3" of the ordinal that clients tell; the number itself for those before 4.0.0.
 * "HIGHER_VERSION" past the end of the protocol's list, "UNKNOWN" for a negative ordinal. */
struct slice client_version_text(struct job *j, int32_t version);
/* The group that was given, under any of the names that mqadmin has for it. */
struct slice group_name(const struct job *j);
/* What the server made for itself. */
bool group_is_internal(struct slice group);
/* The brokers of a group's retry topic, else all masters, into j->brokers. */
void group_brokers(struct job *j, struct slice group, job_phase *next);
/* 208 to each of j->brokers. topic p NULL: all. */
void group_ask_progress(struct job *j, struct slice group, struct slice topic, job_phase *next);
/* 203 to each of j->brokers. */
void group_ask_connections(struct job *j, struct slice group, job_phase *next);
/* The members over all answers, each client once. Those that say that nobody is online are no failures. */
struct consumer_connections group_merge_connections(struct job *j);
/* Table "members", and the group's way of consuming. */
void group_outcome_connections(struct job *j, const struct consumer_connections *c);
/* Table "queues" and sums of j->replies to 208. */
void group_outcome_progress(struct job *j);

/* lookup.c: asks each of j->brokers for the configurations of all its groups. */
void group_ask_all_configs(struct job *j, job_phase *next);
/* The same, but Get on the job's group is enough at a Skylark broker. A table may then lack all other groups. */
void group_ask_config(struct job *j, job_phase *next);
/* Returns the given group from one such reply; NULL if it is not there or the reply failed. */
const struct group_config *group_find_config(struct job *j, const struct reply *r);
/* Fails the job because none of j->replies has the group, or with their error if all failed. */
void group_fail_unknown(struct job *j);

/* view.c: adds the facts of j->replies to GET_SUBSCRIPTIONGROUP_CONFIG; false if none has the group. */
bool group_outcome_configs(struct job *j);
/* describe.c: the first phase of `group describe`. */
void group_describe(struct job *j);
/* preview.c: counts what the reset skips or repeats at j->brokers, and calls loss_check(). With --dry-run it shows the new offsets, and ends
 * the job. `targets` is NULL, or has the new offsets in place of the header's. j->state is kept. */
void group_check_reset(struct job *j, const struct reset_offset_header *reset, const struct consume_stats *targets, job_phase *next);

/* list.c: how all groups with a retry topic are doing, as a job's first phase. */
void group_all_progress(struct job *j);

#endif

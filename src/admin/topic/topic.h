/* topic.h - what commands on topics share. The room's own. Threads: loop */
#ifndef SKYLARK_ADMIN_TOPIC_TOPIC_H
#define SKYLARK_ADMIN_TOPIC_TOPIC_H

#include "admin/command.h"
#include "admin/rollout.h"

#define KV_ORDER_TOPICS SLICE("ORDER_TOPIC_CONFIG")

/* "RW-" of PERM_… bits. */
struct slice topic_perm_text(struct job *j, int32_t perm);
/* "6", "RW". Errors: USAGE. */
err_t topic_perm_read(const struct params *p, int32_t unless, int32_t *out) MUST_CHECK;
/* Retry topics and dead letters of groups. */
bool topic_is_of_group(struct slice topic);
/* Also what the server made for itself. */
bool topic_is_internal(struct slice topic);

/* Returns the choice for a change of this topic: on all masters, or on those that have it. */
struct rollout_choice topic_choice(struct slice topic, bool only_holders);

/* Rows of j->replies: broker and "fine"; failures as everywhere. For operations that change something. */
void topic_report_changes(struct job *j, const char *what);

/* Appends "+key=value" to a list of attribute edits. */
void topic_add_attribute(struct job *j, const char *key, struct slice value, struct slice *edits);
/* Appends the edits that the job's retention options stand for. Errors: USAGE. */
err_t topic_add_retention(struct job *j, struct slice *edits) MUST_CHECK;

/* If these edits changed the retention of a dead-letter topic on all masters, saves it in the topic's group too. */
void topic_share_dead_letter_rule(struct job *j, struct slice topic, struct slice edits, job_phase *next);

/* dead_letters.c: the first phase of `dlq list`. */
void topic_list_dead_letters(struct job *j);

#endif

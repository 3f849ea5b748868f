/* dead_letter.h - what a group could not consume, and when it is given up.
 * Facts    docs/internals/protocol/semantics.md 4, remoting.md A5, A6
 * Threads  loop */
#ifndef SKYLARK_BROKER_DEAD_LETTER_H
#define SKYLARK_BROKER_DEAD_LETTER_H

#include "broker/state.h"

/* Why a message became a dead letter; kept with it as the property DLQ_REASON. */
enum dead_letter_reason { DEAD_NOT, DEAD_TRIED_OFTEN, DEAD_AS_ASKED, DEAD_IN_ORDER, DEAD_TOO_LARGE, DEAD_NO_RETRY_QUEUE, DEAD_NO_TOPIC, DEAD_OTHER_TAG };
struct slice dead_letter_reason_text(enum dead_letter_reason why);

/* In a dead letter: "true" if its group had popped the message, "false" if it had pulled it. */
#define DEAD_LETTER_POPPED SLICE("SKYLARK_DLQ_POPPED")
/* In the dead letter of a dead letter: the groups whose queues have it already, with commas. */
#define DEAD_LETTER_GROUPS SLICE("SKYLARK_DLQ_GROUPS")
/* In a dead letter's copy in the queue of a lite topic: the only group that receives it. */
#define DEAD_LETTER_RECEIVER SLICE("SKYLARK_DLQ_RECEIVER")

/* If the record is such a copy, gives it the parent topic, as its consumers know it, and returns
 * that group. Otherwise the result is empty. */
struct slice dead_letter_unwrap_lite(struct message *record);

/* Appends DEAD_LETTER_GROUPS for a message that `group` gives up, having consumed it from `source`.
 * Returns false, and logs it, if no dead letter may be stored: the message is one already, and is
 * in this group's queue or in too many others (invariant B12). */
bool intake_admit_dead_letter(struct slice group, struct slice source, struct slice properties,
                              struct buf *out);

/* Returns whether the property is set anew for each retry and dead letter. */
bool intake_is_of_one_try(struct slice name);

/* How often the group tries a message again: what the client says, if it is one that may say it, else the group's setting. */
int32_t intake_max_retries(const struct call *call, const struct group *group, const int32_t *said);

/* The group's topic for dead letters, made when it is not there. NULL: it cannot be made. */
const struct topic *intake_dead_letter_topic(struct broker *b, struct slice group);
/* Tells the operator, and counts it. `topic`: that of the message before it failed. */
void intake_tell_dead_letter(struct broker *b, struct slice group, struct slice topic, struct slice unique_key, enum dead_letter_reason why);

/* A message that a client sends to a group's retry topic: what it could not send back, and what it consumes in order. When it has been
 * tried often enough it becomes a dead letter: *h and *topic change, and its properties lie in `text`.
 * *topic is NULL if it is a dead letter already, and nothing is to be stored. */
err_t intake_retried(struct broker *b, const struct call *call, struct send_header *h, const struct topic **topic, struct buf *text) MUST_CHECK;

#endif

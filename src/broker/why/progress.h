/* progress.h: the consumers of a queue and the messages that they hold, for pulls and pops alike.
 * Internal to this directory. Thread: broker loop. */
#ifndef SKYLARK_BROKER_WHY_PROGRESS_H
#define SKYLARK_BROKER_WHY_PROGRESS_H

#include "broker/progress/progress.h"
#include "broker/state.h"
#include "broker/why/answer.h"

/* Reads the message at an offset. Returns false if there is none, or if the store turned cold. The
 * caller releases *out_record in either case. */
bool progress_read_message(struct broker *broker, const struct group_queue *queue, int64_t offset,
                           struct pinned *out_record, struct message *out);

/* Returns the client id that holds the queue's lock and how long ago it renewed it, or NULL. */
const char *progress_lock_holder(const struct broker *broker, const struct group_queue *queue,
                                 int64_t *out_silent_ms);

/* Returns how many consumers of the group are connected through a proxy. */
size_t progress_count_proxied(const struct broker *broker, struct slice group);

/* Returns a name for the consumer behind a connection, owned by the answer. A proxy pops for all
 * of its consumers on shared connections, so a gRPC consumer is exact only if there is one. */
const char *progress_name_consumer(struct broker *broker, struct slice group, uint64_t conn_id,
                                   struct answer_text *answer);

/* Returns whether a gRPC push consumer has the message. Its proxy then extends the invisible time,
 * and its SDK acknowledges the message when the listener returns. */
bool progress_is_renewed(struct broker *broker, struct slice group,
                         const struct popped_state *message);

/* Returns the part of a sentence that says which consumer holds an unacknowledged message, and when
 * it is delivered again. The answer owns the text. */
const char *progress_describe_popped(struct broker *broker, struct slice group,
                                     const struct popped_state *message,
                                     struct answer_text *answer);

/* Adds the same as the facts poppedBy and visibleTimestamp. */
void progress_add_popped_facts(struct broker *broker, struct slice group,
                               const struct popped_state *message, struct answer_text *answer);

#endif

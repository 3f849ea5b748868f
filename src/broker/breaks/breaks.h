/* breaks.h: records the moments after which a queue's offsets may name other messages than before,
 * and recognizes the messages of deleted topics (README.md). Thread: broker loop. */
#ifndef SKYLARK_BROKER_BREAKS_BREAKS_H
#define SKYLARK_BROKER_BREAKS_BREAKS_H

#include "broker/state.h"

/* Records where all queues end. Call it before the first append, and before saved offsets are moved
 * back. `is_shortened` says that a file proves a longer log. Blocks. Errors: IO. */
err_t breaks_note_start(struct broker *b, bool is_shortened) MUST_CHECK;

/* Records that the start has moved the group back from this offset. */
void breaks_note_moved_back(struct broker *b, const struct group_queue *queue, int64_t offset);

/* Records whether another master has this name. It may serve consumers while this one is down, so
 * the next start then counts as a takeover. */
void breaks_note_second_master(struct broker *b, bool exists);

/* Records that consumers may come with the offsets of another master's log. */
void breaks_note_takeover(struct broker *b);

/* Records a topic's deletion. Call it while its groups still have their offsets. */
void breaks_note_deletion(struct broker *b, struct slice topic);

/* Runs `waiter` when all deletions so far are saved. It may run at once. */
void breaks_when_saved(struct broker *b, struct saver_waiter *waiter);

/* Returns the wall-clock time of the topic's last deletion, or 0 if none is remembered. */
int64_t breaks_deleted_ms(const struct broker *b, struct slice topic);

/* Returns whether the queue had no message between its topic's deletion and this run's start. Only
 * in a failover group. */
bool breaks_began_deleted(const struct broker *b, struct slice topic, int32_t queue_id);

/* Returns whether the group consumed a deleted topic of this name. */
bool breaks_is_former_group(const struct broker *b, struct slice topic, struct slice group);

/* Returns where the commit log ended at the topic's last deletion, or 0. */
int64_t breaks_deleted_offset(const struct broker *b, struct slice topic);

/* --- Records of a deleted topic --- */

/* Returns whether a stored record that lies in `topic`, or is bound for it, belongs to a deleted
 * topic. For a retry topic, the topic to which the producer sent the message counts. In doubt the
 * answer is false, so that no message is dropped by mistake (invariant TB3). */
bool breaks_is_leftover(const struct broker *b, const struct message *stored, struct slice topic);

/* For a caller that takes an earlier record as proof that the topic has a message, and so must err
 * on the other side. Returns whether any known deletion of the topic lies after that offset. */
bool breaks_precedes_deletion(const struct broker *b, struct slice topic, int64_t log_offset);

/* Returns false if no retry, delayed message or half message is a leftover. */
bool breaks_may_have_leftovers(const struct broker *b);

/* As breaks_is_leftover(), but that is logged, and the caller must not deliver the record. `kind`
 * names the sort of message in the log. */
bool breaks_drop_leftover(const struct broker *b, const struct message *stored, struct slice topic,
                          const char *kind);

/* Does breaks_drop_leftover() for a record that waits on a delay level or in the timer topic. */
bool breaks_drop_delayed(const struct broker *b, struct slice record);

#endif

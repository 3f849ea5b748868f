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

/* As store_was_deleted(), but it also knows a topic that had only delayed or half messages. */
bool breaks_was_deleted(const struct broker *b, struct slice topic, int64_t log_offset);

/* Returns false if breaks_drop_leftover() would keep every message. */
bool breaks_may_have_leftovers(const struct broker *b);

/* Returns whether a stored record that is bound for `topic` belongs to a deleted topic. */
bool breaks_is_leftover(const struct broker *b, const struct message *stored, struct slice topic);

/* As breaks_is_leftover(), but that is logged, and the caller must not deliver the record. `kind`
 * names the sort of message in the log. */
bool breaks_drop_leftover(const struct broker *b, const struct message *stored, struct slice topic,
                          const char *kind);

/* Does breaks_drop_leftover() for a record that waits on a delay level or in the timer topic. */
bool breaks_drop_delayed(const struct broker *b, struct slice record);

#endif

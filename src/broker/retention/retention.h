/* retention.h: logs and counts the messages that are deleted before a group has consumed them.
 *
 * A periodic check compares the consumer offsets with the queues. These functions are for the
 * moments after which it would see nothing. They do nothing on a slave. Thread: broker loop. */
#ifndef SKYLARK_BROKER_RETENTION_RETENTION_H
#define SKYLARK_BROKER_RETENTION_RETENTION_H

#include "broker/state.h"

/* Call it with the result of a consumer's read from `offset`, before its offset moves. A cold
 * read has no result. */
void retention_note_read(struct broker *b, const struct group_queue *queue, int64_t offset,
                         const struct read_result *result);

/* Call it for a popped message that is gone when it is to be delivered again. */
void retention_note_lost_pop(struct broker *b, const struct group_queue *queue);

/* Call it before the queues and offsets of a topic are deleted. */
void retention_note_deletion(struct broker *b, struct slice topic);

/* Returns whether any reader may have passed expired messages that are still stored. */
bool retention_has_skips(const struct broker *b);

/* Counts those of one reader, and writes the commands that deliver them to the empty buffer.
 * Returns false after a cold read. */
bool retention_count_skipped(struct broker *b, struct slice reader, const struct topic *topic,
                             int64_t *out_count, struct buf *out_commands) MUST_CHECK;

/* Returns whether any of them can be read again. It may leave the store cold, and then returns
 * false. */
bool retention_shows_skipped(struct broker *b, struct slice reader, const struct topic *topic);

/* Appends the limit that decides what the topic keeps now, such as "reserve.bytes=500". This also
 * works on a slave. */
void retention_put_limit(struct broker *b, const struct topic *topic, struct buf *out);

#endif

/* stale_offsets.h: recognizes an offset that a consumer has kept from before a break (README.md).
 *
 * The group of each `queue` is the name under which its offsets are stored. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_BREAKS_STALE_OFFSETS_H
#define SKYLARK_BROKER_BREAKS_STALE_OFFSETS_H

#include "broker/state.h"

/* An offset in a pull or a commit. */
struct offset_use {
    const struct call *call;
    struct slice consumer_group; /* as the request names it */
    struct group_queue queue;
    const struct queue_offsets *known; /* NULL if the group has none in the queue */
    int64_t offset;
    bool is_committing_pull;
    bool is_from_tool; /* Its connection has asked for a group's progress. */
};

struct pull_redirect {
    int32_t code;
    int64_t offset;
};

/* Returns whether the pull would skip messages, and must be answered with `*out` instead. */
bool stale_offsets_redirect(struct broker *b, const struct offset_use *pull,
                            struct pull_redirect *out);

/* Returns whether the master has yet to check this reader, which must therefore pull there next. A
 * slave goes by its copy of the breaks. */
bool stale_offsets_await_check(struct broker *b, const struct offset_use *pull);

/* Returns whether a commit would skip messages, and must be ignored. */
bool stale_offsets_ignore_commit(struct broker *b, const struct offset_use *commit);

/* Notes that a consumer has asked for its group's offset, so it has none in memory. */
void stale_offsets_note_query(struct broker *b, const struct group_queue *queue);

/* Notes that a client was given this offset as the queue's end, or for a time. */
void stale_offsets_note_lookup(struct broker *b, struct slice topic, int32_t queue_id,
                               int64_t offset);

/* Notes that the caller has asked for the queue's first offset, as a client does before a seek. */
void stale_offsets_note_seek(struct broker *b, const struct call *call, struct slice topic,
                             int32_t queue_id);

#endif

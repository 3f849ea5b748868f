/* marks.h: remembers up to which offset a group's lost messages were counted, so that neither a
 * restart nor a failover counts them again. There is at most one mark, and one skip, for each
 * queue of a group. Thread: broker loop. */
#ifndef SKYLARK_BROKER_RETENTION_MARKS_H
#define SKYLARK_BROKER_RETENTION_MARKS_H

#include "broker/walk.h"

/* The queue offsets [first, end) cover messages that expired before a reader got them. */
struct skip {
    int64_t first, end;
    int64_t messages; /* The reader has consumed the others. 0: there is no skip. */
};

/* The owner of a skip from the time when the topic had no reader. */
#define NO_READER SLICE("")

struct loss_marks {
    struct map offsets; /* "topic@group@queue id" -> int64_t */
    struct map skips;   /* the same key -> struct skip */
    struct buf key;
    struct saver saver;
};

/* Loads the table. Blocks. Errors: IO. */
err_t loss_marks_open(struct loss_marks *marks, const char *directory, struct fs *fs,
                      struct tasks *tasks) MUST_CHECK;
/* Saves and releases the table. Blocks. Errors: IO. */
err_t loss_marks_close(struct loss_marks *marks) MUST_CHECK;

/* Returns the mark, or 0. */
int64_t loss_marks_get(struct loss_marks *marks, const struct group_queue *queue);
/* Sets the mark; 0 removes it. */
void loss_marks_set(struct loss_marks *marks, const struct group_queue *queue, int64_t offset);

struct skip loss_marks_get_skip(struct loss_marks *marks, const struct group_queue *queue);
/* A skip without messages removes it, which is allowed during a walk. */
void loss_marks_set_skip(struct loss_marks *marks, const struct group_queue *queue,
                         struct skip skip);
/* Walks the skips from *at, which begins as 0. Returns NULL at the end. */
const struct skip *loss_marks_next_skip(const struct loss_marks *marks, size_t *at,
                                        struct group_queue *out_queue);

/* For a step: removes the marks of groups that have passed them, or have left the topic. */
enum walk_result loss_marks_prune(struct loss_marks *marks, struct walk *walk);

/* Removes the marks and skips of a topic. */
void loss_marks_forget_topic(struct loss_marks *marks, struct slice topic);
/* Removes those beyond the end of their queue. After a crash the file may be older than a topic's
 * deletion, or newer than the log. */
void loss_marks_forget_stale(struct loss_marks *marks, struct store *store);

/* Asserts invariant B23. */
void loss_marks_check_invariants(const struct loss_marks *marks, struct store *store);

#endif

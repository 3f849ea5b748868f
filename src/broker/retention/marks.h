/* marks.h: remembers up to which offset a group's lost messages were counted, so that neither a
 * restart nor a failover counts them again. There is at most one mark for each queue of a group.
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_RETENTION_MARKS_H
#define SKYLARK_BROKER_RETENTION_MARKS_H

#include "broker/walk.h"

struct loss_marks {
    struct map offsets; /* "topic@group@queue id" -> int64_t */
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

/* For a step: removes the marks of groups that have passed them, or have left the topic. */
enum walk_result loss_marks_prune(struct loss_marks *marks, struct walk *walk);

#endif

/* uploader.h: uploads the segments of log files, oldest first, and has the tier commit them.
 *
 * One worker builds an object while up to two others are in flight. A failed step or PUT is retried
 * with backoff until the upload is no longer wanted. Thread: the store's loop.
 */
#ifndef SKYLARK_STORE_TIER_SEGMENT_UPLOADER_H
#define SKYLARK_STORE_TIER_SEGMENT_UPLOADER_H

#include "store/store.h"

struct uploader;

struct uploader *uploader_new(struct store *s);

/* Uploads the files that end at or before the offset. They are final and below the checkpoint. */
void uploader_set_goal(struct uploader *u, int64_t log_end);
/* Call it first. The files before `leaving_end` are about to be deleted, and only their uploads may
 * leave out expired records. Returns `goal`, or a lower one if the next file waits for that. */
int64_t uploader_limit_goal(struct uploader *u, int64_t goal, int64_t leaving_end);

/* Returns why the upload does not advance, or NULL. Valid until the turn ends. */
const char *uploader_error(const struct uploader *u);

/* Call it when the store is closed. The last job or call then ends with store_job_ended(). */
void uploader_stop(struct uploader *u);
bool uploader_is_idle(const struct uploader *u);
void uploader_free(struct uploader *u);

#endif

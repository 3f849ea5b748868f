/* retained.h: the messages that retention keeps for future readers, whoever has consumed them.
 * Neither a drain nor a resize may take them away. Thread: broker loop. */
#ifndef SKYLARK_BROKER_PROGRESS_RETAINED_H
#define SKYLARK_BROKER_PROGRESS_RETAINED_H

#include "broker/state.h"

/* The default of fileReservedTime. */
enum { USUAL_RETENTION_HOURS = 72 };

/* Returns whether the topic's own time is longer than that, or than the broker's time. */
bool progress_has_long_retention(const struct broker *b, struct slice topic);

/* Counts all stored messages of a queue with long retention, or else those that only the tier has.
 * Returns false, and leaves the store cold, if that needs the disk. */
bool progress_count_retained(const struct broker *b, struct slice topic, int32_t queue_id,
                             int64_t *out_count) MUST_CHECK;

#endif

/* retained.h: the messages that retention keeps for future readers, even if they are consumed.
 * Neither a drain nor a resize may take them away. Thread: broker loop. */
#ifndef SKYLARK_BROKER_PROGRESS_RETAINED_H
#define SKYLARK_BROKER_PROGRESS_RETAINED_H

#include "broker/state.h"

/* Returns whether store_is_long_retention() holds for the topic's rule. */
bool progress_has_long_retention(const struct broker *b, struct slice topic);

/* Counts all stored messages of a queue with long retention, or else those that only the tier has.
 * Returns false, and leaves the store cold, if that needs the disk. */
bool progress_count_retained(const struct broker *b, struct slice topic, int32_t queue_id,
                             int64_t *out_count) MUST_CHECK;

/* As progress_count_retained(), for a drain. A fileReservedTime above its default is a promise too,
 * to the topics without a time of their own. */
bool progress_count_promised(const struct broker *b, struct slice topic, int32_t queue_id,
                             int64_t *out_count) MUST_CHECK;

#endif

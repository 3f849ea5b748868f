/* topic_policies.h: the attributes of topics that a follower's store has to obey.
 *
 * Only topics with a retention rule, compaction or a dedup window are listed, so a follower need
 * not parse topics.json. Thread: the store's loop.
 */
#ifndef SKYLARK_BROKER_REPLICATED_TOPIC_POLICIES_H
#define SKYLARK_BROKER_REPLICATED_TOPIC_POLICIES_H

#include "meta/topics.h"
#include "store/store.h"

/* Appends the text of TABLE_POLICIES. */
void topic_policies_encode(const struct topics *topics, struct buf *out);

/* Sets the policies of `after` in the store, and lifts those that only `before` lists. With
 * `at_start` the existing compaction logs are opened, which blocks; otherwise they are dropped for
 * a topic whose compaction starts now. Failures are logged. */
void topic_policies_apply(struct store *store, struct slice before, struct slice after,
                          bool at_start);

/* Adds the names of the compacted topics to the keys of a map. */
void topic_policies_list_compacted(struct slice text, struct map *out);

/* Maps the topics with dedup.window to their seconds, each an int32_t that the caller frees. */
void topic_policies_list_windows(struct slice text, struct map *out);

#endif

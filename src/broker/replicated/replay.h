/* replay.h: rebuilds the image of the state from a store's state topic. Thread: the store's loop.
 */
#ifndef SKYLARK_BROKER_REPLICATED_REPLAY_H
#define SKYLARK_BROKER_REPLICATED_REPLAY_H

#include "base/map.h"
#include "broker/replicated/batch.h"
#include "store/store.h"

/* Feeds a zeroed reader with the visible records from the last full batch on, and deletes the
 * queues of topics whose deletion a crash has undone. The reader has no image if the log has no
 * complete batch from min_log_offset on. Blocks. Errors: CORRUPT if the log has state that cannot
 * be read. The deleted topics become keys of `deleted`. */
err_t state_replay(struct store *store, int64_t min_log_offset, struct batch_reader *reader,
                   struct map *deleted) MUST_CHECK;

#endif

/* expiry.h: what classes lose when they or their messages expire. Thread: broker loop. */
#ifndef SKYLARK_BROKER_CLASSES_EXPIRY_H
#define SKYLARK_BROKER_CLASSES_EXPIRY_H

#include "broker/pop/progress.h"
#include "broker/state.h"

/* Returns at most how many stored and waiting messages the group gives up with the classes that
 * this time drops within subscriptionClassGraceMillis; -1 if that is unknown. */
int64_t classes_count_expiring(struct broker *b, struct slice name, int64_t reserved_ms);

typedef void class_read_watcher(struct broker *b, const struct group_queue *queue, int64_t offset,
                                const struct read_result *result);

/* The watcher sees what is read in a reader's place, when its messages are moved or passed on. */
void classes_watch_reads(struct broker *b, class_read_watcher *watcher);

#endif

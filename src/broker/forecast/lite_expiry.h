/* lite_expiry.h: counts the messages of the lite topics that a new lite.topic.expiration deletes.
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_FORECAST_LITE_EXPIRY_H
#define SKYLARK_BROKER_FORECAST_LITE_EXPIRY_H

#include "broker/walk.h"

/* Starts zeroed. */
struct lite_expiry {
    struct slice parent;
    struct buf queues; /* Counted names. */
    size_t at;
    int64_t messages;
};

enum walk_result lite_expiry_count(struct lite_expiry *count, struct walk *walk,
                                   struct slice parent, int32_t minutes);
/* Leaves it zeroed. */
void lite_expiry_done(struct lite_expiry *count);

#endif

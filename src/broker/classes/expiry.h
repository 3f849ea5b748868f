/* expiry.h: what a shorter subscriptionClassReservedMillis costs. Thread: broker loop. */
#ifndef SKYLARK_BROKER_CLASSES_EXPIRY_H
#define SKYLARK_BROKER_CLASSES_EXPIRY_H

#include "broker/state.h"

/* Returns at most how many stored and waiting messages the group gives up with the classes that
 * this time drops within subscriptionClassGraceMillis; -1 if that is unknown. */
int64_t classes_count_expiring(struct broker *b, struct slice name, int64_t reserved_ms);

#endif

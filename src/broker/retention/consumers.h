/* consumers.h: keeps messages until their readers have finished them. Thread: broker loop. */
#ifndef SKYLARK_BROKER_RETENTION_CONSUMERS_H
#define SKYLARK_BROKER_RETENTION_CONSUMERS_H

#include "broker/state.h"

/* Tells the store what reserve.until.consumed keeps. This is the hook `hold_waiting`. */
void retention_keep_unconsumed(struct broker *b);

#endif

/* popped.h: the messages that a pull does not deliver. Thread: broker loop. */
#ifndef SKYLARK_BROKER_PROGRESS_POPPED_H
#define SKYLARK_BROKER_PROGRESS_POPPED_H

#include "broker/state.h"

/* Counts the unacknowledged pops that the reader's offsets have passed, and its pop retries of the
 * topic. The count is void if the store is cold afterwards. */
int64_t progress_count_popped(struct broker *b, struct slice reader, struct slice topic);

#endif

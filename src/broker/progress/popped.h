/* popped.h: the messages that a pull does not deliver. Thread: broker loop. */
#ifndef SKYLARK_BROKER_PROGRESS_POPPED_H
#define SKYLARK_BROKER_PROGRESS_POPPED_H

#include "broker/state.h"

/* Counts the unacknowledged pops that the reader's offsets have passed, and its pop retries of the
 * topic. Returns false after a cold read. */
bool progress_count_popped(struct broker *b, struct slice reader, struct slice topic,
                           int64_t *out_count) MUST_CHECK;

#endif

/* replay.h: rebuilds a table of leases from config/popLeases and the log after it. Thread: any. */
#ifndef SKYLARK_BROKER_POP_REPLAY_H
#define SKYLARK_BROKER_POP_REPLAY_H

#include "broker/pop/leases.h"
#include "codec/message.h"

/* Fills an empty table, and sets the log offset from which records count. Errors: CORRUPT. */
err_t pop_replay_snapshot(struct slice bytes, struct leases *l, int64_t *log_offset) MUST_CHECK;

/* Applies a record of the log. Returns false unless it is the first copy of a pop record. */
bool pop_replay_record(struct leases *l, struct slice revive_topic, struct slice own_broker,
                       const struct message *m);

#endif

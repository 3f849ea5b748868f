/* late.h: stores a delayed message that is due, or a transactional one that is committed.
 *
 * Its static topic's queue may have moved to another broker since it was sent, and pull consumers
 * never return to a segment that they have left. Such a message goes to LATE_TOPIC instead, from
 * which static/forwarder.c sends it to the queue's present broker. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_INTAKE_LATE_H
#define SKYLARK_BROKER_INTAKE_LATE_H

#include "broker/state.h"

/* The logical queue to which a delayed or transactional message was sent. The mapping may no longer
 * tell when the message is delivered, because empty segments are dropped. */
#define LOGICAL_QUEUE_PROPERTY SLICE("__LOGICAL_QUEUE")

/* Appends one message as write_gate_append() does, and waits as long as the store is configured to.
 * A record in LATE_TOPIC has REAL_TOPIC, REAL_QID and LOGICAL_QUEUE_PROPERTY. */
err_t intake_append_late(struct broker *b, const struct message *m, append_done *done, void *ctx,
                         struct appended *out) MUST_CHECK;

#endif

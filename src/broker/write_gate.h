/* write_gate.h: the one way from the broker's features into the commit log (invariant B20).
 *
 * Only a leader may append, and with automatic failover only in the epoch in which the broker was
 * created. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_WRITE_GATE_H
#define SKYLARK_BROKER_WRITE_GATE_H

#include "store/store.h"

struct broker;

/* Returns why the broker's role allows no append now, as a sentence; NULL if it allows them. */
const char *write_gate_refusal(const struct broker *b);

/* Calls store_append() if the role and the hooks (struct write_hooks) allow it.
 * Refused (done will not run): NOT_AVAILABLE, MESSAGE_ILLEGAL, and as store_append(). */
err_t write_gate_append(struct broker *b, const struct message *m, size_t count,
                        enum store_wait wait, append_done *done, void *ctx,
                        struct appended *out) MUST_CHECK;

/* As write_gate_append(), for a send request. Its handler has read the properties, and sets
 * `has_stored_dedup_id` itself. */
err_t write_gate_append_send(struct broker *b, const struct message *m, size_t count,
                             enum store_wait wait, append_done *done, void *ctx,
                             struct appended *out) MUST_CHECK;

/* Returns whether all records from this log offset on have passed this gate, and none has a
 * DEDUP_ID. Readers then need not search them for one (intake/dedup_mark.h). */
bool write_gate_stored_without_dedup_ids(const struct broker *b, int64_t log_offset);

/* As write_gate_append(), for a record that moves an accepted message on: a delivery, a retry or an
 * acknowledgement. It waits for the disk, and may use the reserve of a nearly full one. */
err_t write_gate_append_followup(struct broker *b, const struct message *m, append_done *done,
                                 void *ctx, struct appended *out) MUST_CHECK;

/* As write_gate_append(), for the owner of the `append` hook, which does not run. The topic may be
 * a private one. */
err_t write_gate_append_own(struct broker *b, const struct message *m, enum store_wait wait,
                            append_done *done, void *ctx, struct appended *out) MUST_CHECK;

/* Appends a record of the state topic, which write_gate_append() refuses. The caller asks
 * write_gate_refusal() once for each batch, except for the batch that founds a group. */
err_t write_gate_append_state(struct broker *b, const struct message *m, append_done *done,
                              void *ctx, struct appended *out) MUST_CHECK;

#endif

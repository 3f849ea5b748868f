/* segment_gate.h: keeps a segment of a static topic closed to a group's pops until the group has
 * finished the earlier segments of the logical queue (invariant O13).
 *
 * Pops take messages from physical queues, at every broker that has segments. A gate exists only
 * while the group has no offset in its segment, and opens by committing one. It asks the brokers of
 * the earlier segments again and again while pops or notifications want the segment. Nothing of it
 * is saved. Queue ids are physical. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_POP_SEGMENT_GATE_H
#define SKYLARK_BROKER_POP_SEGMENT_GATE_H

#include "broker/pop/pop_state.h"

/* For a pop whose group has no offset in the queue. Returns whether the pop must leave the queue
 * alone for now; waiting requests are woken when that changes. `*start_offset` comes in as the
 * offset at which the group would start in an ordinary queue, and may be lowered. */
bool segment_gate_holds_pop(struct poll *poll, int32_t queue_id, int64_t *start_offset);

/* The same for a notification. It creates no gate, because it does not say where a group starts. */
bool segment_gate_holds_notification(struct poll *poll, int32_t queue_id);

/* Frees all gates. No request to another broker may be under way. */
void segment_gates_done(struct pop *pop);

#endif

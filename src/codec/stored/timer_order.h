/* timer_order.h: which messages of the timer topic were stored before a recall.
 *
 * Rolls reorder the records, so a rolled copy keeps the order of its first record in
 * `prepared_offset`. Facts: docs/internals/protocol/semantics.md 3. Thread: any.
 */
#ifndef SKYLARK_CODEC_TIMER_ORDER_H
#define SKYLARK_CODEC_TIMER_ORDER_H

#include "codec/stored/copy_place.h"

/* Of a message that Apache RocketMQ or Skylark 0.2.0 has rolled. Every recall is later. */
enum { TIMER_ORDER_UNKNOWN = 0 };

/* Returns the log offset of the first record, plus 1; of a commit, that of its half message. A
 * recall cancels messages with a lower order. */
static inline int64_t timer_order(const struct message *m)
{
    if (m->prepared_offset > 0 && m->prepared_offset <= m->log_offset) return m->prepared_offset;
    if (copy_number(m, "TIMER_ROLL_TIMES") && !copy_is_recall(m)) return TIMER_ORDER_UNKNOWN;
    return m->log_offset + 1;
}

#endif

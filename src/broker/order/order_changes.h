/* order_changes.h: the changes of ordered pops, as records of the table's journal.
 *
 * The format is in docs/internals/protocol/table-journal.md. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_ORDER_ORDER_CHANGES_H
#define SKYLARK_BROKER_ORDER_ORDER_CHANGES_H

#include "broker/order/order.h"

extern const struct journal_format order_changes_format;

/* Notes a changed queue for the next record, which also has its messages with `has_changed`. */
void order_changes_note(struct order *o, struct order_queue *q);

#endif

/* delay.h - messages that are due later, and where they wait until then.
 * Facts    docs/internals/protocol/semantics.md 3
 * Threads  loop */
#ifndef SKYLARK_BROKER_DELAY_H
#define SKYLARK_BROKER_DELAY_H

#include "broker/intake/known_properties.h"
#include "broker/state.h"
#include "timer/timer.h"

/* If m is due later, makes it the message that waits: in a topic of the broker's, with its own topic and queue kept in its properties,
 * which then lie in `text` (empty, the caller's). Others stay as they are. Errors:
 * FIELD (a level that is no number), MESSAGE_ILLEGAL (a time that cannot be, or is too far ahead), REFUSED (times are switched off, or
 * too many messages are due then). */
err_t intake_delay(struct broker *b, struct message *m, const struct known_properties *p, struct buf *text) MUST_CHECK;

/* As intake_delay(), for a message that another broker has accepted: it becomes a timer, whatever its properties and the limits say.
 * Errors: REFUSED without a timer wheel. */
err_t intake_delay_until(struct broker *b, struct message *m, int64_t due_ms, struct buf *text) MUST_CHECK;

/* If m is a record of the timer topic, appends the handle with which it can be recalled until it is due. */
void intake_recall_handle(struct broker *b, const struct message *m, struct slice topic, struct slice unique_key, struct buf *out);

#endif

/* copies.h: stores the copy of a message in a retry topic of a consumer group or class.
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_CLASSES_COPIES_H
#define SKYLARK_BROKER_CLASSES_COPIES_H

#include "broker/intake/dead_letter.h"
#include "broker/state.h"

struct copy_target {
    struct slice group;
    struct slice reader; /* the storage name of the class or group that reads the copy */
    struct slice origin; /* the topic that the message was sent to */
    bool is_for_pulls;   /* The copy goes to %RETRY%group, and not to a pop retry topic. */
    bool starts_reader;  /* The reader gets offset 0 there, if it has none. */
};

/* Appends the properties of a copy that stays with the message's reader. */
void copies_put_properties(const struct broker *b, const struct copy_target *target,
                           struct slice properties, struct buf *out);

/* Begins to store the copy. If `properties` do not fit, the message becomes a dead letter instead.
 * `done` runs unless there is an error. Errors: BUSY while a new topic would not survive a crash,
 * and those of write_gate_append(). */
err_t copies_store(struct broker *b, const struct copy_target *target, const struct message *m,
                   struct slice properties, append_done *done, void *ctx) MUST_CHECK;

/* Does the same with a dead letter. */
err_t copies_store_dead_letter(struct broker *b, const struct copy_target *target,
                               const struct message *m, enum dead_letter_reason reason,
                               append_done *done, void *ctx) MUST_CHECK;

#endif

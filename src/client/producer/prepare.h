/* prepare.h - what a send needs before it goes to the loop: checked, copied, compressed. The room's own.
 * Threads  any
 * Errors   INVALID, naming what no server would take */
#ifndef SKYLARK_CLIENT_PREPARE_H
#define SKYLARK_CLIENT_PREPARE_H

#include "client/producer/producer.h"

struct sky_error *sending_of(struct sky_producer *p, const struct sky_message *m, const struct sky_send_options *o, struct sending **out) SKY_MUST_CHECK;
struct sky_error *sending_of_batch(struct sky_producer *p, const struct sky_message *const *messages, size_t count,
                                   const struct sky_send_options *o, struct sending **out) SKY_MUST_CHECK;
/* A batch without messages, and one more message for it; the latter returns where in s->body its properties begin. */
struct sending *sending_new_batch(struct sky_producer *p, const char *topic, const struct sky_send_options *o, bool dont_wait);
size_t sending_append(struct sending *s, int32_t flag, struct slice body, struct slice properties);
/* Bytes that a message takes in a batch besides its body and properties. */
enum { BATCH_ENTRY_BYTES = 22 };

/* --- producer.c: on its way; all free s when they fail --- */
struct sky_error *sending_wait(struct sending *s, struct sky_receipt **out) SKY_MUST_CHECK;
struct sky_error *sending_wait_reply(struct sending *s, struct sky_message **out) SKY_MUST_CHECK;
struct sky_error *sending_later(struct sending *s, sky_sent_fn *sent, void *user) SKY_MUST_CHECK;

#endif

/* popped.h - what the header of a pop's reply says of each message in its body.
 * Owns     nothing: a handle borrows from the broker's name or from the message
 * Threads  any */
#ifndef SKYLARK_CODEC_POPPED_H
#define SKYLARK_CODEC_POPPED_H

#include "codec/remoting/header.h"
#include "codec/message.h"
#include "codec/handle/receipt_handle.h"

/* False: the reply does not name the message's queue. */
bool popped_handle(const struct pop_reply_header *h, struct slice broker, const struct message *m, enum pop_kind kind,
                   struct receipt_handle *out);
/* How often it was delivered before. */
int32_t popped_times(const struct pop_reply_header *h, const struct message *m, enum pop_kind kind);

#endif

/* message_json.h: a received message as an HTTP client sees it. No I/O. Thread: any. */
#ifndef SKYLARK_CONSOLE_MESSAGING_MESSAGE_JSON_H
#define SKYLARK_CONSOLE_MESSAGING_MESSAGE_JSON_H

#include "codec/handle/message_id.h"
#include "codec/message.h"
#include "console/messaging/handle.h"

/* Returns the message's UNIQ_KEY, or else its offset id, which is written to `text`. */
struct slice message_json_id(const struct message *message, char text[static MESSAGE_ID_TEXT]);

/* Appends one JSON object. A body that cannot be decompressed within the limit is given as it is
 * stored, with the reason in `bodyError`. */
void message_json_write(const struct message *message, const struct message_handle *handle,
                        size_t body_max_bytes, struct buf *out);

#endif

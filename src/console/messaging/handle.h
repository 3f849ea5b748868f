/* handle.h: the handle with which an HTTP client acknowledges a message.
 *
 * It is the base64url form of "GROUP TOPIC RECEIPT_HANDLE". It names its broker only by name, which
 * the topic's route must list, so no handle can make the console contact another address. It is
 * not signed: the broker judges the user's rights to the group and the topic. Thread: any.
 */
#ifndef SKYLARK_CONSOLE_MESSAGING_HANDLE_H
#define SKYLARK_CONSOLE_MESSAGING_HANDLE_H

#include "base/arena.h"
#include "codec/handle/receipt_handle.h"

struct message_handle {
    struct slice group, topic;
    struct receipt_handle receipt;
};

/* Appends the text. */
void message_handle_write(const struct message_handle *handle, struct buf *out);
/* Returns false if the text is no handle. The result borrows from the arena. */
bool message_handle_parse(struct slice text, struct arena *arena, struct message_handle *out);

#endif

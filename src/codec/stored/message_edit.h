/* message_edit.h: what a user changes in a stored message before it is sent again.
 *
 * On the wire an edit has the form of one message in a batch (record.h). Thread: any.
 */
#ifndef SKYLARK_CODEC_STORED_MESSAGE_EDIT_H
#define SKYLARK_CODEC_STORED_MESSAGE_EDIT_H

#include "codec/stored/record.h"

enum { EDIT_PROPERTIES_BYTES = 32000, EDIT_CHANGES_MAX = 66 /* 64, the tag and the keys */ };

struct message_edit {
    struct slice body;    /* Empty: the body stays as it is stored. */
    struct slice changes; /* A property text with "=" before each value; "=" alone removes. */
};

/* Appends a change; an empty value removes the property. Errors: USAGE. */
err_t message_edit_put(struct buf *changes, struct slice name, struct slice value) MUST_CHECK;

/* Checks the limits, and that no change names a property of the system. Errors: USAGE. */
err_t message_edit_check(const struct message_edit *edit) MUST_CHECK;

/* Reads and checks an edit, which borrows from `bytes`. Errors: USAGE. */
err_t message_edit_decode(struct slice bytes, struct message_edit *out) MUST_CHECK;

/* Applies a checked edit. The message's properties then lie in `text`, which must be empty.
 * Errors: MESSAGE_ILLEGAL. */
err_t message_edit_apply(const struct message_edit *edit, struct message *message,
                         struct buf *text) MUST_CHECK;

#endif

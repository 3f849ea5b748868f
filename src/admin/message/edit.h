/* edit.h: the options with which `message resend` and `dlq edit` change a message. Thread: loop. */
#ifndef SKYLARK_ADMIN_MESSAGE_EDIT_H
#define SKYLARK_ADMIN_MESSAGE_EDIT_H

#include "admin/message/message.h"
#include "codec/stored/message_edit.h"

// clang-format off
#define EDIT_PARAMS \
    {"body", NULL, PARAM_VALUE, "TEXT", "Replace the body with this text."}, \
    {"body-file", NULL, PARAM_VALUE, "FILE", "Replace the body with the bytes of this file."}, \
    {"tags", NULL, PARAM_VALUE, "TAG", "Replace the tag; an empty one removes it."}, \
    {"key", NULL, PARAM_VALUE, "KEYS", "Replace the keys; an empty text removes them."}, \
    {"property", NULL, PARAM_VALUES, "NAME=VALUE", \
     "Set a property, or remove it with NAME=; may be repeated."}

#define API_EDIT \
    {"body", API_BYTES, .conceal = admin_conceal_body, \
     .help = "The new body: any bytes, with any Content-Type. Without any, the body stays."}, \
    {"tag", .option = "tags", .may_be_empty = true}, \
    {"keys", .option = "key", .may_be_empty = true}, \
    {"property", API_TEXT, .pattern = API_PROPERTY_PATTERN, .max_items = EDIT_CHANGES_MAX - 2}
// clang-format on

/* Reads the options; the edit lies in the job's memory. Errors: USAGE, IO. */
err_t edit_read(struct job *j, struct message_edit *out) MUST_CHECK;

/* Changes the message. Errors: MESSAGE_ILLEGAL. */
err_t edit_apply(struct job *j, const struct message_edit *edit, struct found *f) MUST_CHECK;

#endif

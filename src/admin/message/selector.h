/* selector.h: a tag or SQL92 filter, evaluated by the command so that any broker will do.
 * Thread: loop. */
#ifndef SKYLARK_ADMIN_MESSAGE_SELECTOR_H
#define SKYLARK_ADMIN_MESSAGE_SELECTOR_H

#include "admin/message/message.h"

/* Returns whether the message's tag is one of "a || b". "*" and an empty expression match all. */
bool selector_has_tag(struct slice expression, const struct message *m);

/* Returns why a subscription excludes the message; p is NULL if it does not. */
struct slice selector_explain(struct job *j, struct slice type, struct slice expression,
                              const struct message *m);

#endif

/* writable.h: chooses the broker for a message that a command sends.
 *
 * Brokers leave it to producers to respect a topic's write permission, so commands must do the
 * same. Thread: loop.
 */
#ifndef SKYLARK_ADMIN_MESSAGE_WRITABLE_H
#define SKYLARK_ADMIN_MESSAGE_WRITABLE_H

#include "admin/command.h"

/* Keeps *broker if the route lets producers write there, and otherwise replaces it with a master
 * where it does. An empty route changes nothing. Errors: REFUSED, if there is no such master. */
err_t writable_choose(const struct topic_route *route, struct slice topic,
                      struct admin_broker *broker) MUST_CHECK;

#endif

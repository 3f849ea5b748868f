/* exclusions.h: keeps messages and locks from the consumers that `group exclude` has named.
 *
 * The group's attributes list them (meta/exclusions.h). Such a consumer stays a member, takes no
 * queues (member_takes_queues), and may still acknowledge and commit what it has finished.
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_EXCLUSIONS_H
#define SKYLARK_BROKER_EXCLUSIONS_H

#include "broker/state.h"

/* Returns whether the group excludes the client. `broker` is a struct broker. */
bool exclusions_name_client(void *broker, struct slice group, struct slice client_id);

/* Checks that the group does not exclude the client that asks for messages. A request on the VIP
 * channel names no client, and passes. Errors: NO_PERMISSION. */
err_t exclusions_check_reader(struct broker *b, const struct call *call,
                              struct slice group) MUST_CHECK;
/* Does the same if the call, which has just arrived, is a pull or a pop. It also refuses the pulls
 * and commits of a member that silence has cost its queues. Errors: NO_PERMISSION, BUSY. */
err_t exclusions_check_request(struct broker *b, const struct call *call) MUST_CHECK;

/* Runs when the group has got a configuration. */
void exclusions_follow_group(struct broker *b, const struct group_config *before,
                             const struct group_config *now);

#endif

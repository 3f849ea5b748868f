/* lease.h: the requests that end or change the lease of a popped message. Thread: loop. */
#ifndef SKYLARK_CONSOLE_MESSAGING_LEASE_H
#define SKYLARK_CONSOLE_MESSAGING_LEASE_H

#include "console/messaging/handle.h"
#include "cluster_client/links.h"

/* Its owner embeds it, sets all fields, and keeps it until the request's `done`. */
struct lease {
    struct link_request request;
    struct links *links;
    struct slice address; /* Of the broker. */
    struct message_handle handle;
};

void lease_acknowledge(struct lease *lease);
/* With `is_untried`, the next delivery does not count as a retry. */
void lease_change(struct lease *lease, int64_t invisible_ms, bool is_untried);
/* Updates the handle from the broker's answer to lease_change(). Errors: FIELD. */
err_t lease_renew_handle(struct lease *lease, const struct frame *reply) MUST_CHECK;
/* Copies a message whose attempts are used up to the group's dead letters. The lease stays. */
void lease_dead_letter(struct lease *lease, struct slice message_id);

#endif

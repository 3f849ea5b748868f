/* client_port.h: a listening port that can be closed and opened again at the same address.
 *
 * A refused connection is the only sign that makes every stock client try its next address.
 * Thread: loop.
 */
#ifndef SKYLARK_SERVER_CLIENT_PORT_H
#define SKYLARK_SERVER_CLIENT_PORT_H

#include "net/loop.h"

/* A zeroed port was never opened, and stays closed. */
struct client_port {
    struct loop *loop;
    struct addr at; /* With the number that it got. It does not change after the first opening. */
    struct listener_events events;
    struct listener *listener;
};

/* Errors: ADDRESS, NETWORK. */
err_t client_port_open(struct client_port *port, struct loop *loop, const struct addr *at,
                       struct listener_events events) MUST_CHECK;
/* Opens or closes it, if it is not so already. A failure is logged, so call it repeatedly. */
void client_port_set_open(struct client_port *port, bool is_open);

#endif

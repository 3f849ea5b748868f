#include "server/client_port.h"

#include "base/log.h"

err_t client_port_open(struct client_port *port, struct loop *loop, const struct addr *at,
                       struct listener_events events)
{
    struct listener *listener;
    err_t e = loop_listen(loop, at, &events, &listener);
    if (!e) *port = (struct client_port){loop, listener_addr(listener), events, listener};
    return e;
}

void client_port_set_open(struct client_port *port, bool is_open)
{
    if (!is_open && port->listener) {
        listener_close(port->listener);
        port->listener = NULL;
    }
    if (!is_open || port->listener || !port->loop) return;
    err_t e = loop_listen(port->loop, &port->at, &port->events, &port->listener);
    if (e)
        log_often("port.not_reopened why=\"%s\" text=\"it is tried again; stop the process that "
                  "has taken the port\"",
                  err_text(e));
    err_free(e);
}

/* connections.c: lists and closes the connections of clients. */
#include "broker/feature.h"
#include "broker/handlers.h"

const struct feature connections_feature = {0};

void handle_get_connections(struct broker *b, struct call *call)
{
    (void)b;
    call_fail(call, err_new(ERR_NOT_SUPPORTED, " request type %d not supported", call->code));
}

void handle_close_connection(struct broker *b, struct call *call)
{
    (void)b;
    call_fail(call, err_new(ERR_NOT_SUPPORTED, " request type %d not supported", call->code));
}

void handle_attach_proxy(struct broker *b, struct call *call)
{
    (void)b;
    call_fail(call, err_new(ERR_NOT_SUPPORTED, " request type %d not supported", call->code));
}

#include "broker/handlers.h"

void handle_test_acl(struct broker *b, struct call *call)
{
    (void)b;
    call_fail(call, err_new(ERR_NOT_SUPPORTED, " request type %d not supported", call->code));
}

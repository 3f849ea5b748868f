#include "broker/master_slave/bridge_copy.h"

#include "base/log.h"
#include "broker/bridges/bridges.h"
#include "codec/remoting/requests.h"

static void take_file(void *ctx, err_t e, const struct frame *reply)
{
    struct bridge_copy *copy = ctx;
    if (!e) e = bridges_copy(copy->broker, reply->body);
    bool has_failed = e && err_code(e) != ERR_NOT_SUPPORTED;
    if (has_failed && !copy->is_failing)
        log_warn("slave.bridges_not_copied why=\"%s\" text=\"the last mirrors, rules and webhooks "
                 "stay; check that the inner credentials are those of a super user\"",
                 err_text(e));
    copy->is_failing = has_failed;
    err_free(e);
    copy->done(copy->ctx);
}

void bridge_copy_start(struct bridge_copy *copy, struct master_client *master)
{
    struct get_bridges_header h = {.as_file = true};
    header_set(&h, get_bridges, as_file);
    master_client_ask(master, REQUEST_GET_BRIDGES, &get_bridges_kind, &h, take_file, copy);
}

#include "flow/scripted_replies.h"

#include <stdlib.h>

struct replacement {
    rpc_done *done;
    void *ctx;
    struct rpc_reply reply;
};

const struct frame *(*scripted_reply)(const struct rpc_request *request);

static void replace_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct replacement *r = ctx;
    r->done(r->ctx, e, e ? reply : &r->reply);
    free(r);
}

void __real_rpc_peer_request(struct rpc_peer *peer, const struct rpc_request *request);
void __wrap_rpc_peer_request(struct rpc_peer *peer, const struct rpc_request *request);

void __wrap_rpc_peer_request(struct rpc_peer *peer, const struct rpc_request *request)
{
    struct rpc_request sent = *request;
    const struct frame *frame = scripted_reply && sent.done ? scripted_reply(request) : NULL;
    if (frame) {
        struct replacement *r = must_alloc(sizeof *r);
        *r = (struct replacement){sent.done, sent.ctx, {frame}};
        sent.done = replace_reply;
        sent.ctx = r;
    }
    __real_rpc_peer_request(peer, &sent);
}

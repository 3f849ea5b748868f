#include "client/meddle.h"

#include "codec/remoting/requests.h"

#include <stdlib.h>

static meddler *current;
static void *current_ctx;

void meddle(meddler *f, void *ctx)
{
    current = f;
    current_ctx = ctx;
}

bool refuse(void *ctx, const struct rpc_request *r, int32_t *code, struct buf *body)
{
    struct refusal *x = ctx;
    (void)body;
    if (r->code != x->request) return false;
    x->seen++;
    if (!x->times) return false;
    x->times--;
    *code = x->response;
    return true;
}

struct forgery {
    rpc_done *done;
    void *ctx;
    int32_t code;
    struct buf body;
};

static void on_answer(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct forgery *x = ctx;
    struct frame f = {.code = x->code, .remark = SLICE("as the test says"), .body = buf_slice(&x->body)};
    if (x->done)
        x->done(x->ctx, e, reply ? &(struct rpc_reply){&f} : NULL);
    else
        err_free(e);
    buf_done(&x->body);
    free(x);
}

void __real_rpc_peer_request(struct rpc_peer *p, const struct rpc_request *r);

/* A request without effect travels in its place, so that the answer meets the same network. */
void __wrap_rpc_peer_request(struct rpc_peer *p, const struct rpc_request *r)
{
    struct forgery forged = {.done = r->done, .ctx = r->ctx};
    if (!current || !current(current_ctx, r, &forged.code, &forged.body)) {
        __real_rpc_peer_request(p, r);
        return;
    }
    struct forgery *x = must_alloc(sizeof *x);
    *x = forged;
    struct rpc_request harmless = {
        .code = REQUEST_GET_ALL_MESSAGE_REQUEST_MODE, .timeout_ms = r->timeout_ms, .done = on_answer, .ctx = x};
    __real_rpc_peer_request(p, &harmless);
}

/* request_body.c: reads the body of a request, within its size, its deadline and the input budget.
 */
#include "http/server_state.h"

#include <assert.h>
#include <stdio.h>

enum { REASON_TEXT = 80 };

static const char *describe_limit(size_t max_bytes, char text[static REASON_TEXT])
{
    snprintf(text, REASON_TEXT, "the request's body is larger than %zu bytes", max_bytes);
    return text;
}

void request_body_end(struct http_conn *c, int status, const char *why)
{
    struct request_body body = c->request_body;
    c->request_body = (struct request_body){.done = NULL};
    c->call->has_unread_body = status != 0;
    timer_stop(&c->server->loop->tasks, &c->deadline);
    input_claim_release(&c->claim);
    body.done(body.ctx, status, why, body.bytes.n && !status ? buf_slice(&body.bytes) : SLICE(""));
    buf_wipe(&body.bytes); /* It may hold a password. */
}

static size_t take_chunks(struct http_conn *c, struct slice input)
{
    struct request_body *body = &c->request_body;
    char text[REASON_TEXT];
    size_t used = chunked_decode(&body->chunked, input, body->max_bytes, &body->bytes);
    switch (body->chunked.state) {
    case CHUNKED_DONE: request_body_end(c, 0, NULL); break;
    case CHUNKED_MALFORMED: request_body_end(c, 400, "a chunk of the body is malformed"); break;
    case CHUNKED_TOO_LARGE: request_body_end(c, 413, describe_limit(body->max_bytes, text)); break;
    default: break;
    }
    return used;
}

size_t request_body_take(struct http_conn *c, struct slice input)
{
    struct request_body *body = &c->request_body;
    if (c->call->head.is_chunked) return take_chunks(c, input);
    size_t missing = body->max_bytes - body->bytes.n;
    size_t used = input.n < missing ? input.n : missing;
    buf_put(&body->bytes, input.p, used);
    if (used == missing) request_body_end(c, 0, NULL);
    return used;
}

void request_body_await_more(struct http_conn *c)
{
    struct request_body *body = &c->request_body;
    struct tasks *tasks = &c->server->loop->tasks;
    err_t e = input_claim_hold(&c->claim, body->bytes.n + c->in.n);
    if (e) {
        request_body_end(c, 503, err_text(e));
        err_free(e);
        return;
    }
    if (body->bytes.n >= INPUT_RESERVE_FROM_BYTES &&
        !input_claim_reserve(&c->claim, body->max_bytes)) {
        /* The sender is not to blame for this wait, which the budget's own deadline ends. */
        timer_stop(tasks, &c->deadline);
        return;
    }
    int64_t now_ms = tasks_mono_ms(tasks);
    if (!c->deadline.armed) body->due_ms = now_ms + HTTP_SERVE_WAIT_MS;
    int64_t left_ms = body->due_ms + (int64_t)body->bytes.n * 1000 / HTTP_SERVE_BODY_RATE - now_ms;
    if (left_ms > HTTP_SERVE_WAIT_MS) left_ms = HTTP_SERVE_WAIT_MS;
    timer_start(tasks, &c->deadline, left_ms > 0 ? left_ms : 0);
}

void http_read_body(struct http_call *call, size_t max_bytes, http_body_read *done, void *ctx)
{
    struct http_conn *c = call->conn;
    char text[REASON_TEXT];
    if (!call->has_unread_body) {
        done(ctx, 0, NULL, SLICE(""));
    } else if (call->head.body_bytes > max_bytes) {
        done(ctx, 413, describe_limit(max_bytes, text), SLICE(""));
    } else if (!c || c->ends) {
        done(ctx, 400, "the connection ended within the body", SLICE(""));
    } else {
        assert(!c->request_body.done);
        if (!call->head.is_chunked) max_bytes = call->head.body_bytes;
        c->request_body = (struct request_body){.done = done, .ctx = ctx, .max_bytes = max_bytes};
        if (call->head.expects_continue) {
            buf_put_text(conn_out(c->conn), "HTTP/1.1 100 Continue\r\n\r\n");
            conn_sent(c->conn);
        }
        if (!c->looking) timer_start(&c->server->loop->tasks, &c->next, 0);
    }
}

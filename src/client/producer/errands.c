/* A producer's calls that are not sends: loading a route ahead of time, and recalling a delayed message. Both begin with the
 * route. */
#include "client/errand.h"
#include "client/producer/producer.h"
#include "client/v2/v2.h"
#include "codec/handle/recall_handle.h"
#include "codec/remoting/requests.h"
#include "meta/names.h"

#include <stdlib.h>

struct topic_errand {
    struct errand errand;
    struct route_wait route;
    char *topic;
    char *handle; /* NULL: the route is all that is wanted */
};

static void on_recalled(void *ctx, err_t e, const struct rpc_reply *reply) { errand_end(ctx, error_of_answer(e, reply)); }

/* To a proxy the handle is opaque; if it names a broker, that one's proxy is asked. */
static void recall(struct topic_errand *x)
{
    struct member *m = x->errand.member;
    struct buf plain = BUF_EMPTY;
    struct recall_handle parts;
    struct slice broker = recall_handle_decode(slice_text(x->handle), &plain, &parts) ? parts.broker : SLICE("");
    struct recall_header h = {.producer_group = slice_text(m->group),
                              .topic = slice_text(x->topic),
                              .recall_handle = slice_text(x->handle),
                              .bname = broker};
    struct rpc_request r = {.code = REQUEST_RECALL_MESSAGE,
                            .kind = &recall_kind,
                            .header = &h,
                            .timeout_ms = m->client->options.request_timeout_ms,
                            .done = on_recalled,
                            .ctx = x};
    if (m->client->v2) v2_recall(&x->errand, routes_address(m->client, broker, 0), x->topic, x->handle);
    else if (broker.n) routes_request(m->client, broker, &r);
    else errand_end(&x->errand, error_new(SKY_INVALID, 0, "the recall handle is invalid"));
    buf_done(&plain);
}

static void on_route(struct route_wait *w, struct sky_error *e)
{
    struct topic_errand *x = LIST_OWNER(w, struct topic_errand, route);
    struct member *m = x->errand.member;
    if (!e && m->client->v2) v2_publishes(m, routes_topic(m->client, slice_text(x->topic)));
    if (!e && x->handle) recall(x);
    else errand_end(&x->errand, e);
}

static void begin(struct errand *errand)
{
    struct topic_errand *x = (struct topic_errand *)errand;
    const struct sky_producer *p = LIST_OWNER(errand->member, struct sky_producer, member);
    routes_need(routes_topic(p->member.client, slice_text(x->topic)), p->options.new_topic_queues, &x->route);
}

static void release(struct errand *errand)
{
    free(((struct topic_errand *)errand)->topic);
    free(((struct topic_errand *)errand)->handle);
}

static struct sky_error *run(struct errand how, const char *topic, const char *handle, enum errand_form form)
{
    err_t e = topic_name_check(slice_text(topic));
    if (e) return sky_error_from(e);
    struct topic_errand *x = must_alloc(sizeof *x);
    how.begin = begin;
    how.release = release;
    *x = (struct topic_errand){how, {.done = on_route}, must_strdup(topic), handle ? must_strdup(handle) : NULL};
    list_node_init(&x->route.node);
    return errand_run(&x->errand, form);
}

struct sky_error *sky_producer_preload(struct sky_producer *p, const char *topic)
{
    return run((struct errand){.member = &p->member}, topic, NULL, ERRAND_BLOCKING);
}

struct sky_error *sky_producer_preload_async(struct sky_producer *p, const char *topic, sky_done_fn *done, void *user)
{
    return run((struct errand){.member = &p->member, .done = done, .user = user}, topic, NULL, ERRAND_ASYNC);
}

struct sky_error *sky_producer_recall(struct sky_producer *p, const char *topic, const char *handle)
{
    return run((struct errand){.member = &p->member}, topic, handle ? handle : "", ERRAND_BLOCKING);
}

struct sky_error *sky_producer_recall_async(struct sky_producer *p, const char *topic, const char *handle, sky_done_fn *done,
                                            void *user)
{
    return run((struct errand){.member = &p->member, .done = done, .user = user}, topic, handle ? handle : "", ERRAND_ASYNC);
}

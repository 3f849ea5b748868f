#include "client/queue_request.h"

#include "client/state.h"
#include "codec/remoting/requests.h"

#include <stdlib.h>

/* The first route may have been asked for before the move, and the second in the middle of it. */
enum { REPEATS_MAX = 3 };

struct logical_request {
    struct route_wait route;
    struct topic_state *topic;
    char *broker; /* the name of the logical queues */
    int32_t queue_id;
    struct rpc_request request; /* owns its header */
    int repeats;
};

static void finish(struct logical_request *x, err_t e, const struct rpc_reply *reply)
{
    x->request.done(x->request.ctx, e, reply);
    free((void *)x->request.header);
    free(x->broker);
    free(x);
}

static void on_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct logical_request *x = ctx;
    bool has_moved = !e && reply->frame->code == RESPONSE_NOT_LEADER_FOR_QUEUE;
    if (!has_moved || x->repeats++ == REPEATS_MAX || x->topic->client->ending) {
        finish(x, e, reply);
        return;
    }
    list_add(&x->topic->waiting, &x->route.node);
    routes_ask(x->topic);
}

static void send_to_leader(struct logical_request *x)
{
    struct sky_client *c = x->topic->client;
    struct message_queue queue = {slice_text(x->topic->name), slice_text(x->broker), x->queue_id};
    struct rpc_request request = x->request;
    request.done = on_reply;
    request.ctx = x;
    routes_request(c, routes_broker_of(c, &queue), &request);
}

static void on_route(struct route_wait *wait, struct sky_error *e)
{
    struct logical_request *x = LIST_OWNER(wait, struct logical_request, route);
    sky_error_free(e); /* The request fails by itself if no route is known. */
    if (x->topic->client->ending) {
        finish(x, err_new(ERR_CLOSED, NULL), NULL);
        return;
    }
    send_to_leader(x);
}

void queue_request(struct sky_client *c, const struct message_queue *queue,
                   const struct rpc_request *request)
{
    if (!request->done || !logical_route_is_name(queue->broker)) {
        routes_request(c, routes_broker_of(c, queue), request);
        return;
    }
    struct logical_request *x = must_alloc(sizeof *x);
    *x = (struct logical_request){
        .route.done = on_route,
        .topic = routes_topic(c, queue->topic),
        .broker = must_dup(queue->broker),
        .queue_id = queue->queue_id,
        .request = *request,
    };
    x->request.header = header_copy(request->kind, request->header);
    send_to_leader(x);
}

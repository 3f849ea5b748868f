/* stock_producer.c: sends keyed messages as the Java remoting client does with a queue selector.
 *
 * It states no layout version, learns routes only by polling, and keeps its route if a poll fails.
 */
#include "sim/model/stock_producer.h"

#include "cluster_client/links.h"
#include "codec/body/body_route.h"
#include "codec/remoting/requests.h"
#include "codec/route_layout.h"
#include "codec/stored/properties.h"

#include <stdlib.h>

enum { TIMEOUT_MS = 3000, QUEUES_MAX = 64 };

struct stock_queue {
    struct slice broker;
    int32_t id;
};

struct stock_producer {
    struct model *model;
    struct links links;
    struct link_request poll, send;
    int64_t next_poll_ms;
    struct arena arena;
    struct topic_route route;
    struct stock_queue queues[QUEUES_MAX];
    int queue_count;
    struct send *in_flight;
    bool is_versioned; /* the send in flight */
    struct stock_plan plan;
};

void stock_producer_plan(struct model *m, struct stock_plan plan)
{
    struct stock_producer *p = model_state(m, "stock-producer");
    if (p) p->plan = plan;
}

static void add_queues(struct stock_producer *p, struct slice broker, int32_t count)
{
    for (int32_t id = 0; id < count && p->queue_count < QUEUES_MAX; id++)
        p->queues[p->queue_count++] = (struct stock_queue){broker, id};
}

/* Without orderTopicConf, the queues are those of the brokers that happen to be up. */
static void take_route(struct stock_producer *p, struct slice body)
{
    arena_done(&p->arena);
    p->route = (struct topic_route){0};
    p->queue_count = 0;
    err_free(topic_route_decode(arena_copy(&p->arena, body), &p->arena, &p->route));
    struct slice rest = p->route.order, part, broker;
    int32_t count;
    while (rest.n && slice_split(&rest, ';', &part) && slice_split(&part, ':', &broker) &&
           slice_to_i32(part, &count))
        add_queues(p, broker, count);
    for (size_t i = 0; i < p->route.queues.count && !p->route.order.n; i++) {
        const struct route_queues *queues = &p->route.queues.items[i];
        if (queues->perm & PERM_WRITE) add_queues(p, queues->broker, queues->write_queues);
    }
}

static void on_polled(struct link_request *request, err_t e, const struct frame *reply)
{
    struct stock_producer *p = LIST_OWNER(request, struct stock_producer, poll);
    p->next_poll_ms = sim_now_ms(p->model->sim) + ROUTE_POLL_MS;
    if (!e && reply->code == RESPONSE_SUCCESS) take_route(p, reply->body);
    err_free(e);
}

static void poll_route(struct stock_producer *p)
{
    struct route_header header = {.topic = slice_text(p->model->history.topics[TOPIC_FIFO].name)};
    p->next_poll_ms = INT64_MAX;
    links_send(&p->links, SLICE(GROUP_NAMESRV), &p->poll,
               (struct rpc_request){.code = REQUEST_GET_ROUTEINFO_BY_TOPIC,
                                    .kind = &route_kind,
                                    .header = &header,
                                    .timeout_ms = TIMEOUT_MS});
}

static void check_failure(const struct stock_producer *p, struct slice why)
{
    static const char pause[] = "sends pause";
    bool is_pause = why.n && memmem(why.p, why.n, pause, sizeof pause - 1);
    if (p->plan.forbids_failure || (p->plan.forbids_pause && is_pause))
        ledger_fail(p->model->ledger, "refused: stock send %s, in a resize on one group: %.*s",
                    p->in_flight->id, SLICE_ARG(why));
}

static void on_sent(struct link_request *request, err_t e, const struct frame *reply)
{
    struct stock_producer *p = LIST_OWNER(request, struct stock_producer, send);
    log_info("sim.sent id=%s code=%d", p->in_flight->id, e ? -1 : reply->code);
    if (!e && reply->code == RESPONSE_SUCCESS) {
        history_acknowledge(&p->model->history, p->in_flight);
        model_use(p->model, "stock-send", p->in_flight);
    } else if (!p->is_versioned) {
        check_failure(p, e ? slice_text(err_text(e)) : reply->remark);
    }
    p->in_flight = NULL;
    err_free(e);
}

static void send_next(struct stock_producer *p)
{
    int key = 1 + model_draw(p->model, KEYS_PER_PRODUCER);
    struct stock_queue queue = p->queues[key * 101 % p->queue_count];
    struct slice address =
        route_master_named(p->route.brokers.items, p->route.brokers.count, queue.broker);
    p->in_flight = address.p ? history_add(&p->model->history, TOPIC_FIFO, key) : NULL;
    if (!p->in_flight) return;
    log_info("sim.stock_send id=%s key=%d broker=%.*s queue=%d of=%d", p->in_flight->id, key,
             SLICE_ARG(queue.broker), queue.id, p->queue_count);
    struct send_header header = {.producer_group = SLICE("stock"),
                                 .topic = slice_text(p->model->history.topics[TOPIC_FIFO].name),
                                 .default_topic = SLICE("TBW102"),
                                 .default_topic_queue_nums = 4,
                                 .queue_id = queue.id};
    /* The stock client does not send its selector's key, and a resize can move that key between any
     * two queues. A rule cannot tell which target queue has the key's earlier copies, so with
     * several of them the application must name the key. */
    struct buf properties = BUF_EMPTY;
    if (model_state(p->model, "rules") && rules_spread_ordered_copies(p->model))
        properties_put_number(&properties, SLICE("__SHARDINGKEY"), key);
    header.properties = buf_slice(&properties);
    p->is_versioned =
        p->plan.versioned_percent && model_draw(p->model, 100) < p->plan.versioned_percent;
    if (p->is_versioned) header_state_layout(&header, send, route_layout_version(&p->route, true));
    p->send.signer = p->model->signer;
    links_send(&p->links, address, &p->send,
               (struct rpc_request){.code = REQUEST_SEND_MESSAGE_V2,
                                    .kind = &send_v2_kind,
                                    .header = &header,
                                    .body = slice_text(p->in_flight->id),
                                    .timeout_ms = TIMEOUT_MS});
    buf_done(&properties);
}

static void step(struct model *m, void *state)
{
    struct stock_producer *p = state;
    if (sim_now_ms(m->sim) >= p->next_poll_ms) poll_route(p);
    if (p->queue_count && !p->in_flight && model_wants_send(m)) send_next(p);
}

static void start(struct model *m, void *state)
{
    struct stock_producer *p = state;
    *p = (struct stock_producer){m, .poll.done = on_polled, .send.done = on_sent,
                                 .arena = ARENA_EMPTY, .plan = p->plan};
    links_init(&p->links, sim_loop_new(m->client_process), NULL);
}

static void stop(struct model *m, void *state)
{
    struct stock_producer *p = state;
    (void)m;
    links_done(&p->links);
    arena_done(&p->arena);
}

const struct workload stock_producer_workload = {
    .name = "stock-producer",
    .percent = 60,
    .state_bytes = sizeof(struct stock_producer),
    .start = start,
    .step = step,
    .stop = stop,
    .features = NAMES("stock-send"),
};

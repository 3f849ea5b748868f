#include "proxy/consume/group_start.h"

#include "codec/remoting/requests.h"
#include "proxy/access/creator.h"
#include "proxy/checks.h"
#include "proxy/consume/subscription.h"

#include <stdlib.h>

enum { WAIT_MS = 1000, POP_MS = 3000, TOPICS_MAX = 1024, ALL_QUEUES = -1, FROM_END = 1 };

/* Lives until all name servers and brokers have answered, which may be after the request's end. */
struct registration {
    struct proxy *proxy;
    struct request *request; /* NULL once it has gone on */
    void (*next)(struct request *r);
    struct timer deadline;
    char *group;
    char *client_id;
    struct principal principal;
    uint64_t hash;
    size_t pending;
    bool failed;
};

struct topic_registration {
    struct registration *all;
    struct slice topic;
};

static void resume_request(void *ctx)
{
    struct registration *reg = ctx;
    struct request *r = reg->request;
    reg->request = NULL;
    if (r) reg->next(r);
}

static void finish_step(struct registration *reg)
{
    if (--reg->pending) return;
    if (reg->request && !reg->failed) {
        struct client *client = clients_find(&reg->proxy->clients, reg->request->client_id);
        if (client) client->started = reg->hash;
    }
    timer_stop(reg->proxy->tasks, &reg->deadline);
    resume_request(reg);
    free(reg->group);
    free(reg->client_id);
    free(reg);
}

static void on_popped(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct registration *reg = ctx;
    if (e || reply->frame->code != RESPONSE_POLLING_TIMEOUT) reg->failed = true;
    err_drop(e, "the group's first pop on that broker sets its initial offsets");
    finish_step(reg);
}

static void pop_nothing(struct registration *reg, struct broker_peer *broker, struct slice topic)
{
    struct subscriber_fields client =
        subscription_fields(reg->proxy, slice_text(reg->client_id), slice_text(reg->group));
    struct pop_header header = {
        .consumer_group = slice_text(reg->group),
        .topic = topic,
        .queue_id = ALL_QUEUES,
        .max_msg_nums = 0,
        .invisible_time = reg->proxy->cfg->default_invisible_ms,
        .init_mode = FROM_END,
        .bname = slice_text(broker->name),
        .client_id = client.client_id,
        .creator = creator_name(reg->proxy, &reg->principal),
        .subscription_id = client.subscription_id,
        .subscription = client.subscription,
    };
    struct rpc_request request = {
        .code = REQUEST_POP_MESSAGE,
        .kind = &pop_kind,
        .header = &header,
        .timeout_ms = POP_MS,
        .done = on_popped,
        .ctx = reg,
    };
    reg->pending++;
    broker_request(broker, &request);
}

static void with_route(struct request *r)
{
    const struct topic_registration *one = r->state;
    struct registration *reg = one->all;
    const struct route *route = r->wanted.route;
    if (!route) reg->failed = true;
    for (size_t i = 0; route && i < route->part_count; i++) {
        if (route_part_is_readable(&route->parts[i])) {
            pop_nothing(reg, route->parts[i].broker, one->topic);
        }
    }
    request_free(r);
    finish_step(reg);
}

static void register_topic(struct registration *reg, struct slice topic)
{
    err_t e = topic_check(topic);
    if (e) {
        err_drop(e, "receives from this topic are refused");
        return;
    }
    struct request *r = request_new(reg->proxy, NULL, NULL, (struct slice){NULL, 0});
    struct topic_registration *one = request_take(r, sizeof *one);
    *one = (struct topic_registration){reg, arena_copy(&r->arena, topic)};
    r->state = one;
    reg->pending++;
    request_want(r, WANT_ROUTE, one->topic, (struct slice){NULL, 0}, with_route);
}

/* Independent of the order of topics, which clients take from a hash table. Never 0. */
static uint64_t hash_subscription(const struct v2_subscription *subscription)
{
    uint64_t hash = ~map_hash(resource_name(subscription->group));
    for (size_t i = 0; i < subscription->subscriptions.count; i++) {
        const struct v2_subscription_entry *entry = &subscription->subscriptions.items[i];
        uint64_t filter = entry->expression ? map_hash(entry->expression->expression) : 0;
        hash += map_hash(resource_name(entry->topic)) * (filter | 1);
    }
    return hash | 1;
}

void group_start_register(struct request *r, const struct v2_subscription *subscription,
                          void (*next)(struct request *r))
{
    const struct client *client = clients_find(&r->proxy->clients, r->client_id);
    uint64_t hash = hash_subscription(subscription);
    if (!client || client->started == hash || r->proxy->ending) {
        next(r);
        return;
    }
    struct registration *reg = must_alloc(sizeof *reg);
    *reg = (struct registration){
        .proxy = r->proxy,
        .request = r,
        .next = next,
        .group = must_dup(resource_name(subscription->group)),
        .client_id = must_dup(r->client_id),
        .principal = r->principal,
        .hash = hash,
        .pending = 1,
    };
    timer_init(&reg->deadline, resume_request, reg);
    timer_start(r->proxy->tasks, &reg->deadline, WAIT_MS);
    for (size_t i = 0; i < subscription->subscriptions.count && i < TOPICS_MAX; i++) {
        register_topic(reg, resource_name(subscription->subscriptions.items[i].topic));
    }
    finish_step(reg);
}

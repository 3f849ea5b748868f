/* send.c: what a send needs: Pub on its topic, and on each further queue that it would reach. */
#include "auth/rules/readers.h"

#include "codec/lite_topic.h"
#include "codec/lmq.h"
#include "codec/remoting/header.h"
#include "codec/remoting/requests.h"
#include "codec/stored/properties.h"
#include "codec/stored/property_marks.h"
#include "codec/stored/record.h"

#define TRACE_TOPIC "RMQ_SYS_TRACE_TOPIC"

/* The properties by which a message names light queues. The last value of each counts. */
struct further_queues {
    struct slice names;
    struct slice lite_topic;
};

static void take_property(void *ctx, struct slice name, struct slice value)
{
    struct further_queues *queues = ctx;
    if (slice_eq(name, LMQ_NAMES)) queues->names = value;
    if (slice_eq(name, SLICE("__LITE_TOPIC"))) queues->lite_topic = value;
}

/* The light queues %LMQ%dev and %LMQ%dev%a% have the first level `dev`, as in MQTT. */
static bool has_first_level(struct slice queue, struct slice topic)
{
    struct slice levels = slice_skip(queue, SLICE("%LMQ%").n);
    if (!name_is_lmq(queue) || !topic.n || !slice_starts(levels, topic)) return false;
    /* A '%' in the topic itself would reach into the queues of a shorter topic, or a namespace. */
    if (memchr(topic.p, '%', topic.n)) return false;
    return levels.n == topic.n || levels.p[topic.n] == '%';
}

/* Every user may send to the trace topic, so that right extends to no light queue. */
static err_t visit_light_queue(struct slice topic, struct slice queue, need_visitor *visit,
                               void *ctx)
{
    struct need need = {.type = RESOURCE_TOPIC, .name = queue, .actions = ACTION_PUB};
    struct slice parent, lite_topic;
    if (lite_queue_parse(queue, &parent, &lite_topic) && slice_eq(parent, SLICE(TRACE_TOPIC)))
        return visit(ctx, &need);
    need.is_implied = has_first_level(queue, topic) && !slice_eq(topic, SLICE(TRACE_TOPIC));
    if (need.is_implied) return visit(ctx, &need);
    return rule_visit_names((struct slice){0}, queue, ACTION_PUB, visit, ctx);
}

err_t rule_visit_light_queues(struct slice topic, struct slice names, need_visitor *visit,
                              void *ctx)
{
    err_t e = NULL;
    for (struct slice name; !e && names.n && slice_split(&names, ',', &name);)
        if (name.n) e = visit_light_queue(topic, name, visit, ctx);
    return e;
}

static err_t visit_properties(const struct reading *r, struct slice topic, struct slice properties)
{
    struct further_queues queues = {0};
    /* A retry has the properties of the failed message, and brokers put it in no light queue. */
    if (!properties.n || slice_starts(topic, SLICE("%RETRY%"))) return NULL;
    properties_each(properties, take_property, &queues);
    if (queues.lite_topic.n && memchr(queues.lite_topic.p, ',', queues.lite_topic.n))
        return err_new(ERR_MESSAGE_ILLEGAL, "a lite topic's name cannot contain a comma");
    err_t e = NULL;
    if (queues.lite_topic.n && slice_eq(topic, SLICE(TRACE_TOPIC))) {
        struct need need = {
            .type = RESOURCE_TOPIC, .name = SLICE("%LMQ%$" TRACE_TOPIC "$"), .actions = ACTION_PUB};
        e = r->visit(r->ctx, &need);
    }
    return e ? e : rule_visit_light_queues(topic, queues.names, r->visit, r->ctx);
}

/* Skylark ignores light queues in a batch, but the broker behind a proxy may not. */
static err_t visit_batch(const struct reading *r, struct slice topic)
{
    struct slice rest = r->body;
    struct message m;
    bool is_broken = false;
    err_t e = NULL;
    while (!e && batch_next(&rest, &m, &is_broken))
        e = visit_properties(r, topic, m.properties);
    if (e || !is_broken) return e;
    return err_new(ERR_MESSAGE_ILLEGAL,
                   "the batch is malformed: its body ends in the middle of a message");
}

err_t needs_of_send(const struct reading *r)
{
    int32_t code = r->frame->code;
    bool has_long_names = code == REQUEST_SEND_MESSAGE || code == REQUEST_SEND_REPLY_MESSAGE;
    struct send_header h;
    uint64_t wanted = 1u << send_HAS_topic | 1u << send_HAS_producer_group |
                      1u << send_HAS_properties | 1u << send_HAS_batch;
    err_t e = header_decode_only(has_long_names ? &send_kind : &send_v2_kind, r->frame, wanted, &h);
    if (e) return e;
    if (!h.topic.p) h.topic = SLICE("");
    e = rule_visit_names((struct slice){0}, h.topic, ACTION_PUB, r->visit, r->ctx);
    if (e) return e;
    /* The group becomes a property of a half message, and must not become several. */
    if (h.producer_group.n && memchr(h.producer_group.p, PROPERTY_END, h.producer_group.n))
        return err_new(ERR_MESSAGE_ILLEGAL, "the producer group contains a control character");
    e = visit_properties(r, h.topic, h.properties);
    bool is_batch = h.batch || code == REQUEST_SEND_BATCH_MESSAGE;
    return e || !is_batch ? e : visit_batch(r, h.topic);
}

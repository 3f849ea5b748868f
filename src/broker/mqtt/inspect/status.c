/* status.c: this broker's part in MQTT, as a reply and as metrics. */
#include "broker/mqtt/inspect/inspect.h"

#include "broker/accounts/access.h"
#include "broker/mqtt/cluster/cluster.h"
#include "broker/mqtt/link/link.h"

#include <inttypes.h>

static int64_t sum_over_qos(const int64_t counts[3])
{
    return counts[0] + counts[1] + counts[2];
}

static struct slice optional_text(const char *text)
{
    return text ? slice_text(text) : (struct slice){0};
}

/* --- the reply --- */

void inspect_drop_rows(const int64_t *dropped, struct mqtt_drop_row out[MQTT_DROP_COUNT])
{
    for (int reason = 0; reason < MQTT_DROP_COUNT; reason++)
        out[reason] = (struct mqtt_drop_row){slice_text(mqtt_drop_names[reason]), dropped[reason]};
}

/* A configuration key that bounds something. */
struct bound {
    enum mqtt_limit limit;
    const char *key;
    int64_t max;
    int64_t used; /* -1: the key applies to each session, or the use is not known. */
};

static struct mqtt_limit_row limit_row(enum mqtt_limit limit, const struct bound *bounds,
                                       size_t count, struct arena *arena)
{
    struct mqtt_limit_row row = {.limit = slice_text(mqtt_limit_names[limit]), .used_percent = -1};
    struct buf settings = BUF_EMPTY;
    for (const struct bound *bound = bounds; bound < bounds + count; bound++) {
        if (bound->limit != limit) continue;
        buf_printf(&settings, "%s%s=%" PRId64, settings.n ? " " : "", bound->key, bound->max);
        int64_t percent = bound->used >= 0 && bound->max ? bound->used * 100 / bound->max : -1;
        if (percent > row.used_percent) row.used_percent = percent;
    }
    row.settings = arena_copy(arena, buf_slice(&settings));
    buf_done(&settings);
    return row;
}

static void list_limits(struct inspection *in, struct mqtt_service_report *service)
{
    const struct config_mqtt *c = &in->broker->cfg->mqtt;
    const struct mqtt_totals *t = &service->totals;
    const struct bound bounds[] = {
        {MQTT_LIMIT_SESSIONS, "mqttMaxSessions", c->max_sessions, t->sessions},
        {MQTT_LIMIT_SUBSCRIPTIONS, "mqttMaxSubscriptionsPerSession", c->max_subscriptions, -1},
        {MQTT_LIMIT_QUEUED, "mqttMaxQueuedMessages", c->max_queued, -1},
        {MQTT_LIMIT_QUEUED, "mqttMaxQueuedMessagesTotal", c->max_queued_total, t->queued},
        {MQTT_LIMIT_RETAINED, "mqttMaxRetainedMessages", c->max_retained, t->retained},
        {MQTT_LIMIT_RETAINED, "mqttMaxRetainedBytes", c->max_retained_bytes, t->retained_bytes},
        {MQTT_LIMIT_STATE_BYTES, "mqttMaxSessionStateBytes", c->max_session_bytes, -1},
    };
    service->limits.items =
        arena_take(&in->arena, MQTT_LIMIT_COUNT * sizeof(struct mqtt_limit_row));
    service->limits.count = MQTT_LIMIT_COUNT;
    for (int limit = 0; limit < MQTT_LIMIT_COUNT; limit++) {
        struct mqtt_limit_row *row = &service->limits.items[limit];
        *row = limit_row(limit, bounds, sizeof bounds / sizeof *bounds, &in->arena);
        row->refused = t->limited[limit];
    }
}

static struct mqtt_service_report *report_service(struct inspection *in, struct mqtt_engine *engine,
                                                  const struct mqtt_host_status *host)
{
    struct mqtt_service_report *service = arena_take(&in->arena, sizeof *service);
    mqtt_engine_totals(engine, &service->totals);
    service->received = sum_over_qos(service->totals.received);
    service->sent = sum_over_qos(service->totals.sent);
    service->gateways = (int64_t)mqtt_link_count(in->broker);
    service->recoveries = host->recoveries;
    service->checkpoints = host->checkpoints;
    service->replay_bytes = host->replay_bytes;
    service->drops.items = arena_take(&in->arena, MQTT_DROP_COUNT * sizeof(struct mqtt_drop_row));
    service->drops.count = MQTT_DROP_COUNT;
    inspect_drop_rows(service->totals.dropped, service->drops.items);
    list_limits(in, service);
    return service;
}

static void report_cluster(const struct broker *b, bool with_transfers,
                           struct mqtt_broker_report *report)
{
    struct mqtt_cluster_status status = mqtt_cluster_status(b);
    const char *error = status.feed.error ? status.feed.error : status.outbox.error;
    if (status.session_broker.n) report->session_broker = status.session_broker;
    report->conflict = optional_text(status.conflict);
    if (!with_transfers) return;
    report->feed_backlog_bytes = status.feed.backlog;
    report->outbox_backlog = status.outbox.backlog;
    report->oldest_waiting_ms =
        status.feed.oldest_ms ? status.feed.oldest_ms : status.outbox.oldest_ms;
    report->transfers_dropped = status.feed.dropped + status.outbox.dropped;
    report->transfer_error = optional_text(error ? error : status.lookup_error);
}

/* The counters that are not kept for each user are unknown, which is -1. */
static struct mqtt_service_report *report_user(struct inspection *in,
                                               const struct mqtt_engine *engine, struct slice user)
{
    struct mqtt_service_report *service = arena_take(&in->arena, sizeof *service);
    struct mqtt_totals *t = &service->totals;
    mqtt_engine_user_totals(engine, user, t);
    t->retained = t->retained_bytes = t->state_bytes = t->unmatched = t->wills = -1;
    t->connects = t->refused_connects = t->refused_publishes = t->protocol_errors = -1;
    service->received = service->sent = service->gateways = -1;
    service->recoveries = service->checkpoints = service->replay_bytes = -1;
    return service;
}

void inspect_status(struct inspection *in)
{
    static const enum mqtt_service states[] = {
        [MQTT_HOST_DORMANT] = MQTT_UNUSED,
        [MQTT_HOST_RECOVERING] = MQTT_RECOVERING,
        [MQTT_HOST_RUNNING] = MQTT_RUNNING,
        [MQTT_HOST_FAILED] = MQTT_FAILED,
    };
    const struct broker *b = in->broker;
    struct mqtt_host_status host = mqtt_host_status(b);
    struct mqtt_engine *engine = mqtt_host_engine(b);
    struct mqtt_broker_report report = {.broker_name = slice_text(b->cfg->broker.name),
                                        .state = (int32_t)states[host.state]};
    struct slice user = access_listed_user(b, in->call);
    if (engine)
        report.service = user.p ? report_user(in, engine, user) : report_service(in, engine, &host);
    else if (host.state != MQTT_HOST_DORMANT)
        report.reason = slice_text(mqtt_host_unready_reason(b));
    report_cluster(b, !user.p, &report);
    bean_encode(&mqtt_broker_report_bean, &report, JSON_RAW, &in->reply);
}

/* --- the metrics --- */

struct sink {
    struct metric_page *page;
    const struct metrics *metrics;
};

/* `label` is the value of the metric's one label, or NULL if it has none. */
static void put(const struct sink *sink, enum metric which, const char *label, int64_t value)
{
    struct slice labels[] = {optional_text(label)};
    metric_page_put_for(sink->page, sink->metrics, which, labels, value);
}

static void put_engine(const struct sink *sink, const struct mqtt_engine *engine)
{
    static const char *const qos_names[] = {"0", "1", "2"};
    struct mqtt_totals t;
    mqtt_engine_totals(engine, &t);
    put(sink, METRIC_MQTT_CLIENTS, NULL, t.clients);
    put(sink, METRIC_MQTT_SESSIONS, NULL, t.sessions);
    put(sink, METRIC_MQTT_SUBSCRIPTIONS, NULL, t.subscriptions);
    put(sink, METRIC_MQTT_QUEUED, NULL, t.queued);
    put(sink, METRIC_MQTT_IN_FLIGHT, NULL, t.in_flight);
    put(sink, METRIC_MQTT_RETAINED, NULL, t.retained);
    put(sink, METRIC_MQTT_RETAINED_BYTES, NULL, t.retained_bytes);
    put(sink, METRIC_MQTT_STATE_BYTES, NULL, t.state_bytes);
    put(sink, METRIC_MQTT_CONNECTS, "accepted", t.connects);
    put(sink, METRIC_MQTT_CONNECTS, "refused", t.refused_connects);
    put(sink, METRIC_MQTT_PROTOCOL_ERRORS, NULL, t.protocol_errors);
    put(sink, METRIC_MQTT_DROPPED_INPUTS, NULL, t.dropped_inputs);
    put(sink, METRIC_MQTT_WILLS, NULL, t.wills);
    put(sink, METRIC_MQTT_REFUSED_PUBLISHES, NULL, t.refused_publishes);
    put(sink, METRIC_MQTT_UNMATCHED, NULL, t.unmatched);
    for (int qos = 0; qos < 3; qos++) {
        put(sink, METRIC_MQTT_RECEIVED, qos_names[qos], t.received[qos]);
        put(sink, METRIC_MQTT_SENT, qos_names[qos], t.sent[qos]);
    }
    for (int reason = 0; reason < MQTT_DROP_COUNT; reason++)
        put(sink, METRIC_MQTT_DROPPED, mqtt_drop_names[reason], t.dropped[reason]);
    for (int limit = 0; limit < MQTT_LIMIT_COUNT; limit++)
        put(sink, METRIC_MQTT_LIMITED, mqtt_limit_names[limit], t.limited[limit]);
}

static void put_cluster(const struct sink *sink, const struct mqtt_cluster_status *status)
{
    put(sink, METRIC_MQTT_FEED_BACKLOG, NULL, status->feed.backlog);
    put(sink, METRIC_MQTT_OUTBOX_BACKLOG, NULL, status->outbox.backlog);
    put(sink, METRIC_MQTT_TRANSFERS, "feed", status->feed.sent);
    put(sink, METRIC_MQTT_TRANSFERS, "outbox", status->outbox.sent);
    put(sink, METRIC_MQTT_TRANSFER_DROPS, "feed", status->feed.dropped);
    put(sink, METRIC_MQTT_TRANSFER_DROPS, "outbox", status->outbox.dropped);
}

void mqtt_put_metrics(struct broker *b, struct metric_page *page)
{
    struct sink sink = {page, &b->metrics};
    struct mqtt_cluster_status cluster = mqtt_cluster_status(b);
    struct mqtt_host_status host = mqtt_host_status(b);
    const struct mqtt_engine *engine = mqtt_host_engine(b);
    if (cluster.session_broker.n) put_cluster(&sink, &cluster);
    if (host.state == MQTT_HOST_DORMANT) return;
    put(&sink, METRIC_MQTT_READY, NULL, engine != NULL);
    put(&sink, METRIC_MQTT_RECOVERIES, NULL, host.recoveries);
    put(&sink, METRIC_MQTT_CHECKPOINTS, NULL, host.checkpoints);
    put(&sink, METRIC_MQTT_REPLAY_BYTES, NULL, host.replay_bytes);
    if (engine) put_engine(&sink, engine);
}

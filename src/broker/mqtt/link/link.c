/* Attaches gateways, and ends their links: MQTT_ATTACH, MQTT_DATA and the heartbeats. */
#include "broker/mqtt/link/link.h"
#include "broker/mqtt/link/state.h"

#include "base/log.h"
#include "broker/feature.h"
#include "broker/feature_table.h"
#include "broker/handlers.h"
#include "broker/mqtt/cluster/cluster.h"

#include <stdlib.h>

enum { LINKS_MAX = 1024 };

struct mqtt_links {
    struct list links;
    size_t count;
    struct timer heartbeat; /* Armed while there are links. */
};

size_t mqtt_link_count(const struct broker *b)
{
    const struct mqtt_links *all = feature_mqtt_links(b);
    return all ? all->count : 0;
}

static struct gateway_link *find_link(const struct broker *b, const struct rpc_conn *rpc)
{
    LIST_EACH(&feature_mqtt_links(b)->links, node) {
        struct gateway_link *link = LIST_OWNER(node, struct gateway_link, node);
        if (link->rpc == rpc) return link;
    }
    return NULL;
}

/* --- sending --- */

static void send_batch(void *rpc, struct slice batch)
{
    rpc_conn_request(rpc, &(struct rpc_request){.code = REQUEST_MQTT_DATA, .body = batch});
}

static void cancel_flush(struct gateway_link *link)
{
    if (list_linked(&link->flush.node)) tasks_off_turn_end(link->broker->tasks, &link->flush);
}

static void flush_link(void *ctx)
{
    struct gateway_link *link = ctx;
    cancel_flush(link);
    if (mqtt_link_is_due(&link->writer)) mqtt_link_flush(&link->writer);
}

/* The gateway closes the connection, which may outlive this broker. */
static void send_end(struct mqtt_link_writer *writer, const char *why)
{
    mqtt_link_put_bytes(writer, MQTT_LINK_END, 0, slice_text(why));
    mqtt_link_flush(writer);
    mqtt_link_writer_done(writer);
}

/* --- the end of a link --- */

static void end_link(struct gateway_link *link, const char *why)
{
    struct mqtt_links *all = feature_mqtt_links(link->broker);
    char remote[ADDR_TEXT_MAX];
    log_often("mqtt.gateway_detached remote=%s connections=%zu why=\"%s\"",
              addr_format(rpc_conn_remote(link->rpc), remote), link->conn_count, why);
    link_drop_conns(link);
    send_end(&link->writer, why);
    cancel_flush(link);
    list_remove(&link->node);
    if (!--all->count) timer_stop(link->broker->tasks, &all->heartbeat);
    rpc_conn_unref(link->rpc);
    free(link);
}

static void end_silent_link(struct gateway_link *link)
{
    struct rpc_conn *rpc = rpc_conn_ref(link->rpc);
    end_link(link, "the gateway's heartbeats have stopped");
    rpc_conn_close(rpc, "the MQTT gateway is silent");
    rpc_conn_unref(rpc);
}

static void on_heartbeat(void *ctx)
{
    struct broker *b = ctx;
    struct mqtt_links *all = feature_mqtt_links(b);
    timer_start(b->tasks, &all->heartbeat, MQTT_LINK_HEARTBEAT_MS);
    LIST_EACH(&all->links, node) {
        struct gateway_link *link = LIST_OWNER(node, struct gateway_link, node);
        if (++link->silent_periods > MQTT_LINK_SILENT_PERIODS_MAX) {
            end_silent_link(link);
            continue;
        }
        if (b->guard) link_review_users(link);
        mqtt_link_flush(&link->writer);
    }
}

static void on_conn_closed(struct broker *b, struct rpc_conn *rpc)
{
    struct gateway_link *link = find_link(b, rpc);
    if (link) end_link(link, "the connection has ended");
}

static void on_engine_stopping(struct broker *b)
{
    const char *why = b->stopping ? "the broker is stopping, or no longer leads"
                                  : "the broker cannot store MQTT messages, or no longer holds "
                                    "the sessions";
    LIST_EACH(&feature_mqtt_links(b)->links, node) {
        struct gateway_link *link = LIST_OWNER(node, struct gateway_link, node);
        link->engine = NULL;
        end_link(link, why);
    }
}

/* --- MQTT_ATTACH --- */

static err_t check_request(const struct broker *b, const struct mqtt_link_request *request)
{
    int missing = request->checks & ~mqtt_link_checks_of(&b->cfg->security);
    if (request->oldest_version > MQTT_LINK_VERSION || request->newest_version < MQTT_LINK_VERSION)
        return err_new(ERR_REFUSED,
                       "the gateway speaks versions %d to %d of the MQTT link, and this broker "
                       "version %d: upgrade the older of the two",
                       request->oldest_version, request->newest_version, MQTT_LINK_VERSION);
    if (missing)
        return err_new(ERR_REFUSED,
                       "the proxy enforces %s, but this broker, which checks MQTT clients, does "
                       "not: set %sEnabled=true and securityReportOnly=false on the broker",
                       missing & MQTT_LINK_AUTHENTICATES ? "authentication" : "authorization",
                       missing & MQTT_LINK_AUTHENTICATES ? "authentication" : "authorization");
    if (!slice_eq(request->broker_name, slice_text(b->cfg->broker.name)))
        return err_new(ERR_NOT_AVAILABLE, "this is the broker \"%s\", not the one that was meant",
                       b->cfg->broker.name);
    return NULL;
}

/* A follower forwards each request on its own, and may repeat or drop it; a link needs a stream. */
static err_t check_attach(struct broker *b, const struct call *call)
{
    struct mqtt_link_request request;
    if (call->frame->flag & FRAME_FLAG_FORWARDED)
        return err_new(ERR_NOT_AVAILABLE, "this replica is not the leader of its group");
    err_t e = mqtt_link_request_decode(call->body, &request);
    if (!e) e = check_request(b, &request);
    if (e) return e;
    if (call->oneway || call->nested || find_link(b, call->conn))
        return err_new(ERR_INVALID, "MQTT_ATTACH needs a reply, and a connection without a link");
    if (mqtt_link_count(b) == LINKS_MAX)
        return err_new(ERR_BUSY, "%d gateways are attached, which is the limit", LINKS_MAX);
    e = mqtt_cluster_check_attach(b);
    if (!e) e = mqtt_host_activate(b);
    if (e || mqtt_host_engine(b)) return e;
    return err_new(ERR_NOT_AVAILABLE, "%s", mqtt_host_unready_reason(b));
}

/* A gateway of release 0.2.0 does not tell its limit. */
static int64_t read_max_conns(const struct frame *frame)
{
    struct mqtt_attach_header header;
    err_t e = header_decode(&mqtt_attach_kind, frame, &header);
    int64_t count = e || header.max_connections <= 0 ? INT32_MAX : header.max_connections;
    err_drop(e, "its users get no shares");
    return count;
}

static void open_link(struct broker *b, struct rpc_conn *rpc, int64_t max_conns)
{
    struct mqtt_links *all = feature_mqtt_links(b);
    struct gateway_link *link = must_zero(sizeof *link);
    char remote[ADDR_TEXT_MAX];
    link->broker = b;
    link->max_conns = max_conns;
    link->engine = mqtt_host_engine(b);
    link->rpc = rpc_conn_ref(rpc);
    link->writer = (struct mqtt_link_writer){.send = send_batch, .ctx = rpc};
    link->flush = (struct turn_hook){.run = flush_link, .ctx = link};
    list_node_init(&link->flush.node);
    list_init(&link->blocked);
    list_add(&all->links, &link->node);
    if (!all->count++) timer_start(b->tasks, &all->heartbeat, MQTT_LINK_HEARTBEAT_MS);
    log_often("mqtt.gateway_attached remote=%s gateways=%zu",
              addr_format(rpc_conn_remote(rpc), remote), all->count);
}

void handle_mqtt_attach(struct broker *b, struct call *call)
{
    err_t e = check_attach(b, call);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct mqtt_link_reply reply = {MQTT_LINK_VERSION, (uint32_t)b->cfg->mqtt.max_packet_bytes};
    open_link(b, call->conn, read_max_conns(call->frame));
    buf_clear(&b->scratch);
    mqtt_link_reply_encode(&reply, &b->scratch);
    call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&b->scratch));
}

/* --- MQTT_DATA --- */

/* The guard and a replica's front drop oneway requests silently; the sequence shows that. */
static err_t take_batch(struct gateway_link *link, struct slice body)
{
    struct mqtt_link_batch batch;
    err_t e = mqtt_link_batch_decode(body, &batch);
    if (e) return e;
    if (batch.sequence != link->next_sequence++) return err_new(ERR_BODY, "a batch is missing");
    link->silent_periods = 0;
    return link_take_batch(link, &batch);
}

void handle_mqtt_data(struct broker *b, struct call *call)
{
    if (!call->oneway) {
        call_fail(call, err_new(ERR_INVALID, "MQTT_DATA must be a oneway request"));
        return;
    }
    struct gateway_link *link = find_link(b, call->conn);
    err_t e = link ? take_batch(link, call->body) : NULL;
    if (e) end_link(link, err_text(e));
    if (!link)
        send_end(&(struct mqtt_link_writer){.send = send_batch, .ctx = call->conn},
                 "this connection has no link");
    err_free(e);
    call_drop(call);
}

/* --- the feature --- */

/* A gateway that was refused during the recovery asks again by itself. */
static void on_engine_started(struct broker *b)
{
    (void)b;
}

static err_t open_links(struct broker *b)
{
    static const struct mqtt_link_ops ops = {
        .write = link_conn_write,
        .can_write = link_conn_can_write,
        .consumed = link_conn_consumed,
        .close = link_conn_close,
        .admit_connection = link_conn_admit,
        .origin = link_conn_origin,
        .principal = link_conn_principal,
        .engine_started = on_engine_started,
        .engine_stopping = on_engine_stopping,
    };
    struct mqtt_links *all = feature_mqtt_links(b);
    list_init(&all->links);
    timer_init(&all->heartbeat, on_heartbeat, b);
    mqtt_host_set_link(b, &ops);
    return NULL;
}

/* For QU1. */
static void recount_connections(struct broker *b)
{
    LIST_EACH(&feature_mqtt_links(b)->links, node) {
        const struct gateway_link *link = LIST_OWNER(node, struct gateway_link, node);
        link_recount_usage(link);
        b->features->checked_rows += link->id_count;
    }
}

const struct feature mqtt_links_feature = {
    .state_bytes = sizeof(struct mqtt_links),
    .open = open_links,
    .conn_closed = on_conn_closed,
    .check_invariants = recount_connections,
};

#include "broker/broker.h"

#include "broker/classes/share.h"
#include "broker/dedup/dedup.h"
#include "broker/dedup/index.h"
#include "broker/definitions/definitions.h"
#include "broker/definitions/home.h"
#include "broker/exclusions.h"
#include "broker/feature_table.h"
#include "broker/forecast/notices.h"
#include "broker/filters/filters.h"
#include "broker/resize/layout/layout.h"
#include "broker/manage/kinds/kinds.h"
#include "broker/master_slave/master_slave.h"
#include "broker/metrics/collect.h"
#include "broker/mqtt/host.h"
#include "broker/quota/creators.h"
#include "broker/registration.h"
#include "broker/second_master.h"
#include "broker/replicated/replicated.h"
#include "broker/retention/dead_letters.h"
#include "broker/shortened_log.h"
#include "broker/start_offsets/later_queues.h"
#include "broker/start_offsets/new_queues.h"
#include "broker/transaction/transaction.h"
#include "broker/write_gate.h"

#include "auth/guard.h"
#include "base/config/config_rules.h"
#include "codec/remoting/requests.h"
#include "rpc/watch.h"
#include "store/hold.h"
#include "store/replica.h"
#include "store/topic_retention.h"

#include <stdio.h>
#include <stdlib.h>

/* --- what parts of the broker tell each other --- */

static void on_arrived(void *ctx, struct slice topic, int32_t queue_id, int64_t first, int64_t end)
{
    struct broker *b = ctx;
    const struct features *f = b->features;
    (void)first;
    for (size_t i = 0; i < f->watcher_count; i++) f->watchers[i]->arrived(b, topic, queue_id, end);
}

static void reserve(struct broker *b, const struct topic *topic)
{
    dead_letters_inherit(b, topic);
    store_set_retention(b->store, topic->config.name, topic->retention);
}

static void reserve_all(struct broker *b)
{
    const struct topic *topic;
    for (size_t at = 0; (topic = topics_next(b->topics, &at));) reserve(b, topic);
}

static void on_topic_changed(void *ctx, const struct topic *topic)
{
    struct broker *b = ctx;
    if (topic) reserve(b, topic);
    registration_topic_changed(feature_registration(b), topic ? &topic->config : NULL);
    if (!topic) return;   /* store_delete_topic() is told by name */
    notices_topic_changed(b, topic);
    layout_follow_topic(b, topic);
    dedup_follow_topic(b, topic);
    later_queues_topic_changed(b, topic);
    new_queues_topic_changed(b, topic);
    creators_topic_changed(b, topic->config.name);
    topic_publish_if_new(b, topic);
    err_t e = store_set_compacted(b->store, topic->config.name, topic->compacted, true);
    err_drop(e,
             "the compacted topic's messages are stored only in the commit log until the next "
             "start");
}

static void on_group_replaced(void *ctx, const struct group_config *before, const struct group_config *now)
{
    dead_letters_follow_group(ctx, before, now);
    exclusions_follow_group(ctx, before, now);
}

/* The members of a group share its queues anew when one comes or goes. */
static void on_group_changed(void *ctx, struct member_group *g)
{
    struct broker *b = ctx;
    const struct group *group = groups_find(b->groups, slice_text(g->name));
    if (b->stopping || g->model == MODEL_BROADCASTING || (group && !group->config.notify_ids_changed)) return;
    if (!b->cfg->broker.notify_ids_changed) return;
    struct notify_consumer_ids_header h = {.consumer_group = slice_text(g->name)};
    struct rpc_request notice = {.code = REQUEST_NOTIFY_CONSUMER_IDS_CHANGED, .kind = &notify_consumer_ids_kind, .header = &h};
    MEMBERS_EACH(g, node) rpc_conn_request(MEMBER_OF(node)->client->conn, &notice);
}

struct view_walk {
    const struct member_group *group;
    size_t at;
};

static const struct subscription *next_in_view(void *ctx)
{
    struct view_walk *w = ctx;
    struct map_entry *e = map_next(&w->group->view, &w->at);
    return e ? &((const struct interest *)e->value)->subscription : NULL;
}

static void on_view_changed(void *ctx, struct member_group *g)
{
    struct broker *b = ctx;
    struct view_walk walk = {.group = g};
    if (!b->stopping) filters_follow(b->filters, slice_text(g->name), next_in_view, &walk);
    classes_members_changed(b, slice_text(g->name));
}

static int32_t mode_of_group(void *ctx, struct slice group)
{
    return share_is_active(ctx, group) ? CONSISTENCY_SHARE : (int32_t)classes_mode(ctx, group);
}

static void hold_waiting(void *ctx)
{
    struct broker *b = ctx;
    FEATURES_CALL(b->features, hold_waiting, b);
}

static void scan(void *ctx)
{
    struct broker *b = ctx;
    members_expire(&b->members, b->cfg->broker.channel_expired_ms);
    FEATURES_CALL(b->features, tick, b);
    timer_start(b->tasks, &b->scan, STATS_PERIOD_MS);
}

/* --- start --- */

static err_t open_store(struct broker *b)
{
    struct store_options o = broker_store_options(&b->options);
    o.arrived = on_arrived;
    o.arrived_ctx = b;
    b->delay_levels = o.delay_levels;
    err_t e = NULL;
    if (b->options.master) store_adopt_listener(b->store, &o);
    else if (b->store) store_promote(b->store, &o);
    else e = store_open(&o, b->options.fs, b->tasks, &b->store);
    if (!e) b->log_max_at_start = store_log_max(b->store);
    return e;
}

static err_t open_meta(struct broker *b, const char *folder)
{
    const struct config *cfg = b->cfg;
    struct topics_options topics = {
        .folder = folder, .cluster = slice_text(cfg->broker.cluster), .broker = slice_text(cfg->broker.name),
        .default_queues = cfg->broker.default_topic_queues, .revive_queues = cfg->broker.revive_queues,
        .auto_create = cfg->broker.auto_create_topic, .cluster_topic = cfg->broker.cluster_topic, .broker_topic = cfg->broker.broker_topic,
        .timer = cfg->store.timer_wheel, .trace = cfg->broker.trace_topic, .trace_name = slice_text(cfg->broker.trace_topic_name),
        .check_system_names = cfg->broker.validate_system_topic, .allow_mixed = cfg->broker.allow_mixed_message_type,
        .lmq = cfg->store.lmq,
        .changed = on_topic_changed, .replacing = notices_topic_replacing, .changed_ctx = b,
    };
    struct groups_options groups = {
        .folder = folder, .auto_create = cfg->broker.auto_create_group, .create_system = cfg->broker.create_system_group, .lmq = cfg->store.lmq,
        .changed = group_publish, .replaced = on_group_replaced, .changed_ctx = b,
    };
    struct offsets_options offsets = {
        .folder = folder, .flush_interval_ms = cfg->broker.flush_offsets_ms, .version_step = cfg->broker.offset_version_step,
        .lmq = cfg->store.lmq,
    };
    err_t e = topics_open(&topics, b->options.fs, b->tasks, &b->topics);
    if (!e) e = mappings_open(&b->mappings, folder, b->options.fs, b->tasks);
    if (!e) e = groups_open(&groups, b->options.fs, b->tasks, &b->groups);
    if (!e) e = offsets_open(&offsets, b->options.fs, b->tasks, &b->offsets);
    return e;
}

static err_t set_compacted_topics(struct broker *b)
{
    const struct topic *topic;
    err_t e = NULL;
    for (size_t at = 0; !e && (topic = topics_next(b->topics, &at));)
        e = store_set_compacted(b->store, topic->config.name, topic->compacted, false);
    return e;
}

static err_t open_data(struct broker *b)
{
    err_t e = open_store(b);   /* first: it takes the lock of the folder */
    if (!e) e = fs_make_durable_folder(b->options.fs, b->config_directory);
    if (!e) e = replicated_restore(b);
    if (!e) e = open_meta(b, b->config_directory);
    if (!e) e = features_open(b->features);
    if (!e) reserve_all(b);
    if (!e) e = set_compacted_topics(b);
    if (!e) e = shortened_log_repair(b);
    return e;
}

static err_t listen(struct broker *b)
{
    struct rpc_service service = broker_service(b);
    err_t e = broker_ports_open(&b->options, &service, b->options.no_listeners, &b->ports);
    if (e) return e;
    broker_ports_count_in(&b->ports, &b->metrics);
    if (!b->options.advertised.port) b->advertised.port = broker_address(b).port;
    return NULL;
}

void broker_lend_ports(struct broker *b, const struct broker_ports *ports)
{
    b->lent_ports = *ports;
    broker_ports_count_in(ports, &b->metrics);
}

err_t broker_check_config(const struct config *cfg)
{
    struct delay_levels levels;
    err_t e = guard_check_config(&cfg->security);
    if (!e) e = config_check_replication(cfg);
    if (!e) e = pair_check_config(cfg);
    if (!e) e = mqtt_host_check_config(cfg);
    if (!e) e = advertiser_check_value(SLICE("brokerIP1"), slice_text(cfg->broker.ip1));
    if (!e) e = advertiser_check_value(SLICE("brokerIP2"), slice_text(cfg->broker.ip2));
    return e ? e : delay_levels_parse(slice_text(cfg->store.delay_levels), &levels);
}

static void break_down(struct broker *b)
{
    struct metric_names n = {
        .cluster = b->cfg->broker.cluster, .node_type = "broker", .node_id = b->cfg->broker.name, .in_delta = b->cfg->metrics.in_delta,
        .labels = b->cfg->metrics.labels,
    };
    metrics_break_down_as(&b->metrics, &n, (size_t)b->cfg->metrics.limit);
}

static struct broker_role first_role(const struct broker_options *o)
{
    if (o->role) return (struct broker_role){.kind = o->role->kind, .epoch = o->role->epoch};
    bool is_slave = o->config->store.role == SLAVE;
    return (struct broker_role){.kind = is_slave ? BROKER_SLAVE : BROKER_LEADER};
}

/* NULL is fine. */
static err_t close_store(const struct broker_options *o, struct store *store)
{
    if (!store) return NULL;
    dedup_index_free(o->dedup_index);   /* unless its feature has taken it */
    if (o->closing_store) o->closing_store(o->replication_ctx);
    return store_close(store);
}

/* Returns a broker that has opened nothing yet, and that broker_free() accepts. */
static struct broker *broker_alloc(const struct broker_options *options)
{
    struct broker *b = must_zero(sizeof *b);
    struct buf directory = BUF_EMPTY;
    b->options = *options;
    b->cfg = options->config;
    b->first_role = first_role(options);
    b->tasks = rpc_tasks(options->loop);
    b->start_ms = tasks_wall_ms(b->tasks);
    b->advertised = options->advertised;
    if (!b->advertised.port) b->advertised.port = options->listen.port;
    b->cluster = slice_text(b->cfg->broker.cluster);
    buf_printf(&directory, "%s/config", b->cfg->store.root);
    b->config_directory = must_dup(buf_slice(&directory));
    buf_done(&directory);
    random_init(&b->random, options->seed);
    members_init(&b->members, b->tasks, &b->cfg->broker.subscription_consistency, on_group_changed, on_view_changed, b);
    b->members.mode_of_group = mode_of_group;
    b->members.is_excluded = exclusions_name_client;
    b->guests = GUESTS_EMPTY;
    locks_init(&b->locks, b->tasks);
    stats_init(&b->stats);
    if (b->cfg->metrics.exporter != METRICS_DISABLE) break_down(b);
    b->features = must_zero(sizeof *b->features);
    b->features->broker = b;
    b->features->is_leader = b->first_role.kind == BROKER_LEADER;
    b->watch = must_alloc(sizeof *b->watch);
    *b->watch = (struct rpc_watch){.tasks = b->tasks, .metrics = &b->metrics, .config = b->cfg};
    timer_init(&b->scan, scan, b);
    return b;
}

err_t broker_new(const struct broker_options *options, struct broker **out)
{
    err_t e = broker_check_config(options->config);
    if (e) return keep_first_error(e, close_store(options, options->store));
    struct broker *b = broker_alloc(options);
    b->store = options->store;
    e = open_data(b);
    if (!e) e = listen(b);
    if (!e) e = features_start(b->features);
    if (!e && b->first_role.kind == BROKER_LEADER) store_on_cleaning(b->store, hold_waiting, b);
    if (!e) e = replicated_start(b);
    if (e) return keep_first_error(e, broker_free(b));
    timer_start(b->tasks, &b->scan, STATS_PERIOD_MS);
    *out = b;
    return NULL;
}

/* --- stop --- */

void broker_end_waits(struct broker *b)
{
    b->hold.holds_nothing = true;
    hold_end_waits(&b->hold);
}

void broker_resume_waits(struct broker *b) { b->hold.holds_nothing = false; }

void broker_save_state(struct broker *b, void (*done)(void *ctx), void *ctx)
{
    ops_flush(feature_transactions(b));
    definitions_save_tables(b);
    replicated_save(b, done, ctx);
}

/* The features forget the connections of lent ports just as those that close. */
static void end_connections(struct broker *b)
{
    struct rpc_service service = broker_service(b);
    broker_ports_detach(&b->lent_ports, &service);
    broker_ports_count_in(&b->lent_ports, NULL);
    broker_ports_close(&b->ports);
}

err_t broker_free(struct broker *b)
{
    if (!b) return NULL;
    struct features *features = b->features;
    b->stopping = true;
    timer_stop(b->tasks, &b->scan);
    broker_ports_abandon_calls(&b->lent_ports);
    FEATURES_CALL(features, stop, b);
    /* This answers what waits for the disk, while the connections are there. */
    err_t e = close_store(&b->options, b->store);
    e = keep_first_error(e, features_store_closed(features, !e));
    end_connections(b);
    members_done(&b->members); /* Some outlive their connections, and need the tables to leave. */
    /* Before the topics: the waiters of the mappings go on to wait for them. */
    e = keep_first_error(e, mappings_close(&b->mappings));
    err_t offsets = offsets_close(b->offsets);
    err_t closed = features_close(features, !offsets);
    e = keep_first_error(keep_first_error(e, offsets), closed);
    e = keep_first_error(e, groups_close(b->groups));
    e = keep_first_error(e, topics_close(b->topics));
    replicated_free(b);
    metrics_done(&b->metrics);
    guests_done(&b->guests);
    locks_done(&b->locks);
    stats_done(&b->stats);
    buf_done(&b->scratch);
    free(b->config_directory);
    free(b->features);
    free(b->watch);
    free(b);
    return e;
}

/* --- how it is doing --- */

void broker_scrape(struct broker *b, struct scrape *s) { collector_begin(b, s); }

void broker_health(struct broker *b, struct health *out)
{
    const char *why = write_gate_refusal(b);
    bool is_refused = why && b->first_role.kind == BROKER_LEADER;
    out->ready = false;
    if (b->stopping) snprintf(out->why, sizeof out->why, "the broker is stopping");
    else if (is_refused || !store_is_writable(b->store, &why))
        snprintf(out->why, sizeof out->why, "the broker is not writable: %s", why);
    else if ((why = definitions_unready_reason(b)))
        snprintf(out->why, sizeof out->why, "%.255s", why);
    else if (!registration_is_known(feature_registration(b)) && (why = second_master_address(b)))
        snprintf(out->why, sizeof out->why, "the master at %.200s has the same brokerName", why);
    else if (!registration_is_known(feature_registration(b)))
        snprintf(out->why, sizeof out->why,
                 "the broker has not registered with any name server yet");
    else if ((why = pair_unready_reason(b)))
        snprintf(out->why, sizeof out->why, "the slave is not ready: %s", why);
    else out->ready = true;
}

struct addr broker_address(const struct broker *b)
{
    return b->ports.main ? rpc_listener_addr(b->ports.main) : b->advertised;
}

struct local_port *broker_local_port(const struct broker *b)
{
    return rpc_listener_port(b->ports.local);
}

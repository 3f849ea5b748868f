/* The feature's descriptor, and the functions of master_slave.h that depend on its state. */
#include "auth/guard.h"
#include "base/log.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/master_slave/change_feed.h"
#include "broker/master_slave/master.h"
#include "broker/master_slave/master_slave.h"
#include "broker/master_slave/offset_return.h"
#include "broker/master_slave/old_slaves.h"
#include "broker/master_slave/recent_hosts.h"
#include "broker/master_slave/slave.h"
#include "broker/master_slave/slave_hosts.h"
#include "broker/replica.h"
#include "broker/replicated/replicated.h"
#include "store/tier/upload.h"

enum { LAST_POLLS = 3, REPEAT_MS = 10000 };

/* At most one side is set; neither is in a failover group, or after the stop. */
struct master_slave {
    struct master *master;
    struct slave *slave;
    struct replication_counters counters;
    struct change_feed *feed; /* of a master, also under a controller */
    struct recent_hosts heard_hosts;
    struct recent_hosts signed_hosts; /* A super user has signed the request. */
    struct old_slaves old_slaves;
    struct timer last_polls;
    int64_t repeats_until_ms; /* monotonic */
    int64_t master_flush_offset;
    err_t stop_error;
};

err_t pair_check_config(const struct config *cfg)
{
    return slave_hosts_check_allowed(cfg->store.ha_allowed_hosts);
}

static void reconfigure_streams(struct broker *b, struct slice text)
{
    (void)text;
    const struct master_slave *pair = feature_master_slave(b);
    if (pair->master) master_reconfigure(pair->master);
    if (pair->slave) slave_reconfigure(pair->slave);
}

static void note_slave_host(struct broker *b, const struct call *call, const struct addr *host)
{
    struct master_slave *pair = feature_master_slave(b);
    const struct config_security *security = &b->cfg->security;
    bool is_signed = b->guard && guard_is_super(b->guard, &call->principal);
    if (is_signed) recent_hosts_note(&pair->signed_hosts, host, tasks_mono_ms(b->tasks));
    if (is_signed || !security->authentication || security->report_only)
        recent_hosts_note(&pair->heard_hosts, host, tasks_mono_ms(b->tasks));
}

void pair_note_slave_request(struct broker *b, const struct call *call)
{
    struct master_slave *pair = feature_master_slave(b);
    struct origin origin = rpc_conn_origin(call->conn);
    note_slave_host(b, call, &origin.source);
    /* Only slaves ask for the timer checkpoint, and release 0.2.0 has no GET_SLAVE_CHANGES. */
    bool is_old = call->language == LANGUAGE_JAVA ||
                  (call->code == REQUEST_GET_TIMER_CHECK_POINT &&
                   !old_slaves_has_current_at(&pair->old_slaves, &origin.source));
    if (is_old && (broker_has_heard_slave_at(b, &origin.source) ||
                   slave_hosts_is_allowed(b->cfg->store.ha_allowed_hosts, &origin.source)))
        old_slaves_note(&pair->old_slaves, b, &origin.source);
    if (pair->master) master_note_slave_request(pair->master, call);
}

void handle_slave_changes(struct broker *b, struct call *call)
{
    struct change_feed *feed = feature_master_slave(b)->feed;
    struct change_request request = {0};
    struct buf body = BUF_EMPTY;
    struct addr source = rpc_conn_origin(call->conn).source, stream;
    bool has_stream = false;
    err_t e = feed ? change_request_decode(call->body, &request)
                   : err_new(ERR_NOT_AVAILABLE, "this broker is not a master with slaves");
    if (e) {
        call_fail(call, e);
        return;
    }
    if (request.stream_address.n) {
        e = addr_parse(request.stream_address, &stream);
        has_stream = !e;
        if (has_stream) note_slave_host(b, call, &stream);
        err_drop(e, "a slave with a host name is known by the source of its requests");
    }
    struct old_slaves *old = &feature_master_slave(b)->old_slaves;
    if (request.slave_id)
        old_slaves_note_current(old, b, request.slave_id, &source, has_stream ? &stream : NULL);
    else
        old_slaves_note(old, b, &source);
    store_upload_up_to(b->store, request.wanted_tier_end);
    change_feed_read(feed, &request.after, &body);
    call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&body));
    buf_done(&body);
}

void pair_note_client_request(struct broker *b, const struct call *call)
{
    struct slave *slave = feature_master_slave(b)->slave;
    if (slave) slave_note_request(slave, call);
}

void pair_await_slaves(struct broker *b, void (*done)(void *broker))
{
    struct master_slave *pair = feature_master_slave(b);
    if (!pair->feed || !change_feed_has_reader(pair->feed)) {
        done(b);
        return;
    }
    timer_init(&pair->last_polls, done, b);
    timer_start(b->tasks, &pair->last_polls, (int64_t)LAST_POLLS * CHANGE_POLL_MS);
}

bool pair_has_unsent_log(const struct broker *b)
{
    const struct master *master = feature_master_slave(b)->master;
    return master && master_has_slave_below(master, store_log_max(b->store));
}

/* A tool may reach the leader before or after the followers, which forward to it. */
bool pair_may_repeat_change(struct broker *b, const struct call *call)
{
    struct master_slave *pair = feature_master_slave(b);
    int64_t now_ms = tasks_mono_ms(b->tasks);
    if (call->frame->flag & FRAME_FLAG_FORWARDED) pair->repeats_until_ms = now_ms + REPEAT_MS;
    return pair_is_slave(b) || now_ms < pair->repeats_until_ms;
}

bool broker_has_heard_slave_at(const struct broker *b, const struct addr *host)
{
    return recent_hosts_has(&feature_master_slave(b)->heard_hosts, host, tasks_mono_ms(b->tasks));
}

bool broker_slave_may_drop_waiting(const struct broker *b, const struct replica_link *link)
{
    return old_slaves_may_drop_waiting(&feature_master_slave(b)->old_slaves, b, link);
}

bool broker_trusts_slave_host(const struct broker *b, const struct addr *host)
{
    const struct config_security *security = &b->cfg->security;
    const struct recent_hosts *hosts = &feature_master_slave(b)->signed_hosts;
    char ip[ADDR_TEXT_MAX];
    if (!security->authentication || slave_hosts_is_allowed(b->cfg->store.ha_allowed_hosts, host) ||
        recent_hosts_has(hosts, host, tasks_mono_ms(b->tasks)))
        return true;
    log_often("master.slave_not_authenticated host=%s refused=%s text=\"no super user has signed a "
              "slave's request from this host; give the slave the inner credentials\"",
              addr_format_ip(host, ip), security->report_only ? "false" : "true");
    return security->report_only;
}

err_t pair_check_send(const struct broker *b)
{
    const struct master *master = feature_master_slave(b)->master;
    return master ? master_check_send(master) : NULL;
}

/* After the stop nothing confirms a send, so it must not be acknowledged either. */
bool pair_send_waits(const struct broker *b)
{
    const struct master *master = feature_master_slave(b)->master;
    return !master || master_copies_needed(master) > 1;
}

bool pair_has_live_master(const struct broker *b)
{
    const struct slave *slave = feature_master_slave(b)->slave;
    return slave && slave_is_streaming(slave);
}

const char *pair_unready_reason(const struct broker *b)
{
    const struct slave *slave = feature_master_slave(b)->slave;
    return slave ? slave_unready_reason(slave) : NULL;
}

void pair_set_master_flush_offset(struct broker *b, int64_t log_offset)
{
    feature_master_slave(b)->master_flush_offset = log_offset;
}

void broker_slave_status(struct broker *b, struct arena *arena, struct replication_status *out)
{
    slave_status(feature_master_slave(b)->slave, arena, out);
}

static void read_status(void *ctx, struct arena *arena, struct replication_status *out)
{
    const struct master_slave *pair = ctx;
    const struct replication_counters *counters = &pair->counters;
    if (pair->master) master_status(pair->master, arena, out);
    if (pair->slave) slave_status(pair->slave, arena, out);
    out->master_flush_offset = pair->master_flush_offset;
    out->totals.strangers = (int64_t)counters->strangers;
    out->totals.impossible_reports = (int64_t)counters->impossible_reports;
    out->totals.diverged = (int64_t)counters->diverged;
    out->totals.corrupt_frames = (int64_t)counters->corrupt_frames;
    out->totals.store_failures = (int64_t)counters->store_failures;
    out->totals.sent_bytes = (int64_t)counters->sent_bytes;
    out->totals.received_bytes = (int64_t)counters->received_bytes;
}

static err_t open_feed(struct broker *b)
{
    if (pair_is_slave(b) || replicated_is_on(b)) return NULL;
    feature_master_slave(b)->feed = change_feed_new(b);
    old_slaves_init(&feature_master_slave(b)->old_slaves, b);
    return offset_return_discard(b);
}

static err_t start_side(struct broker *b)
{
    struct master_slave *pair = feature_master_slave(b);
    if (b->options.master) return slave_new(b, b->options.master->counters, &pair->slave);
    if (b->options.role || b->options.replica_command) return NULL; /* The owner replicates. */
    b->options.replication_status = read_status;
    b->options.replication_ctx = pair;
    return pair_is_slave(b) ? slave_new(b, &pair->counters, &pair->slave)
                            : master_new(b, &pair->counters, &pair->master);
}

static void stop_side(struct broker *b)
{
    struct master_slave *pair = feature_master_slave(b);
    timer_stop(b->tasks, &pair->last_polls);
    change_feed_free(pair->feed);
    pair->feed = NULL;
    master_free(pair->master);
    pair->master = NULL;
    pair->stop_error = slave_free(pair->slave);
    pair->slave = NULL;
}

static err_t report_stop_error(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    return feature_master_slave(b)->stop_error;
}

static void note_arrival(struct broker *b, struct slice topic, int32_t queue_id, int64_t end)
{
    struct slave *slave = feature_master_slave(b)->slave;
    (void)queue_id;
    (void)end;
    if (rarely(slave)) slave_note_arrival(slave, topic);
}

static void collect_changes(struct broker *b)
{
    struct change_feed *feed = feature_master_slave(b)->feed;
    if (feed) change_feed_collect(feed);
}

static void hold_for_old_slaves(struct broker *b)
{
    struct master_slave *pair = feature_master_slave(b);
    if (pair->feed) old_slaves_hold(&pair->old_slaves, b);
}

static void note_deletion(struct broker *b, struct slice topic)
{
    struct change_feed *feed = feature_master_slave(b)->feed;
    if (feed) change_feed_note_deletion(feed, topic);
}

static void note_rewind(struct broker *b, struct slice group)
{
    struct change_feed *feed = feature_master_slave(b)->feed;
    (void)group;
    if (feed) change_feed_note_rewind(feed);
}

static void note_reset(struct broker *b, struct slice topic, struct slice group, int32_t queue_id,
                       int64_t queue_offset)
{
    (void)topic;
    (void)queue_id;
    (void)queue_offset;
    note_rewind(b, group);
}

const struct feature master_slave_feature = {
    .state_bytes = sizeof(struct master_slave),
    .open = open_feed,
    .start = start_side,
    .stop = stop_side,
    .close = report_stop_error,
    .arrived = note_arrival,
    .tick = collect_changes,
    .hold_waiting = hold_for_old_slaves,
    .configured = reconfigure_streams,
    .topic_deleted = note_deletion,
    .group_deleted = note_rewind,
    .offset_reset = note_reset,
};

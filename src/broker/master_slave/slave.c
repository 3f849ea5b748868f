#include "broker/master_slave/slave.h"

#include "base/backoff.h"
#include "base/log.h"
#include "broker/advertised.h"
#include "broker/master_slave/change_copy.h"
#include "broker/master_slave/change_format.h"
#include "broker/master_slave/file_copy.h"
#include "broker/master_slave/table_copy.h"
#include "broker/master_slave/user_copy.h"
#include "broker/registration.h"
#include "broker/feature_table.h"
#include "store/replica.h"
#include "codec/remoting/requests.h"
#include "replication/receiver.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    RETRY_MIN_MS = 100,
    RETRY_MAX_MS = 2000,
    RETRY_DIVERGED_MS = 10000,
    EARLY_ROUND_MS = 100, /* after a sign that the master's tables have changed */
};

/* A round of metadata ends at its first error. The first two steps only log theirs. */
enum step { STEP_USERS, STEP_OPTIONAL_FILES, STEP_TABLES, STEP_FILES, STEP_PROGRESS, STEP_END };

struct slave {
    struct broker *broker;
    struct replication_counters *counters;
    struct user_copy *users;
    struct file_copy files;
    struct table_copy *tables;
    struct progress_copy *progress;
    struct change_copy *changes;
    struct timer connect;
    int64_t retry_ms;
    err_t stream_error; /* why the stream is down; NULL if it is up, or was not tried yet */
    enum err_code logged_failure;
    err_t round_error;     /* of the last round of metadata */
    bool asks_stream_host; /* The master did not answer at its brokerIP1. */

    /* The session with one master. */
    struct master_client *master;                /* NULL: no name server has reported a master */
    char listed_address[BROKER_ADDRESS_MAX];     /* as master_address() gave it */
    char elected_ha_address[BROKER_ADDRESS_MAX]; /* under a controller: as that master tells it */
    struct receiver *receiver;
    bool is_streaming;
    struct timer round;
    enum step next_step;
    bool in_round;
    bool wants_early_round;
};

/* Returns NULL if no master is known. */
static const char *master_address(const struct slave *slave)
{
    const struct broker *b = slave->broker;
    if (b->options.master) return b->options.master->address;
    return registration_master(feature_registration(b)).address;
}

/* --- metadata --- */

static void end_round(struct slave *slave, err_t e)
{
    struct broker *b = slave->broker;
    if (e && !slave->round_error)
        log_warn("slave.metadata_failed master=%s why=\"%s\" text=\"topics, groups and offsets are "
                 "not being copied; retrying\"",
                 master_client_address(slave->master), err_text(e));
    err_free(slave->round_error);
    slave->round_error = e;
    slave->in_round = false;
    timer_start(b->tasks, &slave->round,
                slave->wants_early_round ? EARLY_ROUND_MS : b->cfg->store.ha_metadata_ms);
}

static void continue_round(void *ctx, err_t e)
{
    struct slave *slave = ctx;
    int64_t master_end = progress_copy_master_log_end(slave->progress);
    bool has_caught_up = store_log_visible(slave->broker->store) >= master_end;
    switch (e ? STEP_END : slave->next_step++) {
    case STEP_USERS: user_copy_start(slave->users, slave->master); break;
    case STEP_OPTIONAL_FILES: file_copy_start(&slave->files, slave->master, true); break;
    case STEP_TABLES: table_copy_start(slave->tables, slave->master, has_caught_up); break;
    case STEP_FILES: file_copy_start(&slave->files, slave->master, false); break;
    case STEP_PROGRESS: progress_copy_start(slave->progress, slave->master); break;
    default: end_round(slave, e);
    }
}

static void fail_session(struct slave *slave, err_t e);

static bool has_master_changed(const struct slave *slave)
{
    const char *address = master_address(slave);
    if (!address) return false;
    return !slave->master || strcmp(address, slave->listed_address) != 0;
}

/* Rounds run only while the stream is up, so a master with another log, such as one that lost its
 * store, cannot erase the slave's topics and offsets (invariant MS5). */
static void begin_round(void *ctx)
{
    struct slave *slave = ctx;
    struct broker *b = slave->broker;
    if (has_master_changed(slave)) {
        fail_session(slave, err_new(ERR_CLOSED, "the name server reports another master"));
    } else if (!slave->master) {
        registration_refresh(feature_registration(b));
        timer_start(b->tasks, &slave->round, b->cfg->store.ha_metadata_ms);
    } else {
        slave->in_round = true;
        slave->wants_early_round = false;
        slave->next_step = STEP_USERS;
        continue_round(slave, NULL);
    }
}

static void request_early_round(void *ctx)
{
    struct slave *slave = ctx;
    if (slave->wants_early_round) return;
    slave->wants_early_round = true;
    if (slave->is_streaming && !slave->in_round)
        timer_start(slave->broker->tasks, &slave->round, EARLY_ROUND_MS);
}

void slave_note_arrival(struct slave *slave, struct slice topic)
{
    if (table_copy_note_arrival(slave->tables, topic)) request_early_round(slave);
}

void slave_note_request(struct slave *slave, const struct call *call)
{
    change_copy_note_request(slave->changes, call);
}

/* --- the stream --- */

static void end_session(struct slave *slave)
{
    receiver_free(slave->receiver);
    master_client_free(slave->master);
    slave->receiver = NULL;
    slave->master = NULL;
    slave->is_streaming = false;
    slave->in_round = false;
    timer_stop(slave->broker->tasks, &slave->round);
    table_copy_cancel(slave->tables);
    progress_copy_cancel(slave->progress);
    change_copy_stop(slave->changes);
}

/* Logs each kind of failure once, until the stream has been up again. The first quick attempts
 * normally fail, while the registration is under way and the master opens its port. */
static void log_failure(struct slave *slave, err_t e)
{
    bool is_starting = !slave->is_streaming && slave->retry_ms < RETRY_MAX_MS;
    if (err_code(e) == slave->logged_failure || (is_starting && err_code(e) != ERR_DIVERGED))
        return;
    slave->logged_failure = err_code(e);
    if (err_code(e) == ERR_DIVERGED) {
        log_error("slave.diverged why=\"%s\" text=\"this slave does not copy; make the broker with "
                  "the right log the master, and empty the store of the other\"",
                  err_text(e));
    } else {
        log_warn("slave.not_copying why=\"%s\" text=\"retrying\"", err_text(e));
    }
}

/* Takes e, and schedules the next attempt. Without a receiver the caller may be a callback of the
 * master's client, which the next attempt frees. */
static void fail_session(struct slave *slave, err_t e)
{
    struct broker *b = slave->broker;
    log_failure(slave, e);
    if (slave->receiver) end_session(slave);
    err_free(slave->stream_error);
    slave->stream_error = e;
    registration_refresh(feature_registration(b));
    timer_start(b->tasks, &slave->connect,
                err_code(e) == ERR_DIVERGED ? RETRY_DIVERGED_MS : slave->retry_ms);
    slave->retry_ms = backoff_next_ms(slave->retry_ms, RETRY_MIN_MS, RETRY_MAX_MS);
}

static void on_stream_ended(void *ctx, err_t e)
{
    struct slave *slave = ctx;
    /* The stream cannot carry the reason of a refusal. */
    if (!slave->is_streaming && (err_code(e) == ERR_CLOSED || err_code(e) == ERR_NETWORK)) {
        err_t cause = e;
        e = err_new(err_code(cause),
                    "%s; if the master logs replication.stranger, it does not know this slave: "
                    "add the address in that line to its haAllowedHosts",
                    err_text(cause));
        err_free(cause);
    }
    fail_session(slave, e);
}

static void on_streaming(void *ctx)
{
    struct slave *slave = ctx;
    log_info("slave.copying offset=%" PRId64, store_log_max(slave->broker->store));
    err_free(slave->stream_error);
    slave->stream_error = NULL;
    slave->logged_failure = ERR_NONE;
    slave->is_streaming = true;
    slave->retry_ms = RETRY_MIN_MS;
    timer_start(slave->broker->tasks, &slave->round, 0);
    if (slave->master) change_copy_start(slave->changes, master_client_address(slave->master));
}

static bool is_store_empty(const struct slave *slave)
{
    return store_log_max(slave->broker->store) == store_log_min(slave->broker->store);
}

static void on_must_truncate(void *ctx, int64_t offset)
{
    struct slave *slave = ctx;
    const struct broker_options *options = &slave->broker->options;
    end_session(slave);
    options->master->must_truncate(options->replication_ctx, offset);
}

static void follow_elected_master(struct slave *slave, struct receiver_options *options)
{
    const struct broker *b = slave->broker;
    options->address = slice_text(slave->elected_ha_address);
    options->is_autoswitch = true;
    options->is_learner = b->cfg->broker.controller_learner;
    options->id = b->cfg->broker.id;
    options->epoch = b->options.master->epoch;
    options->epochs = b->options.master->epochs;
    options->epochs_path = b->options.master->epochs_path;
    options->must_truncate = on_must_truncate;
}

/* Only a broker that knows that it is the master names its replication port. */
static err_t take_elected_ha_address(struct slave *slave, const struct frame *reply)
{
    struct exchange_ha_header header;
    err_t e = header_decode(&exchange_ha_kind, reply, &header);
    if (e) return e;
    if (!header.master_ha_address.n) return err_new(ERR_REFUSED, "it has not become master yet");
    snprintf(slave->elected_ha_address, sizeof slave->elected_ha_address, "%.*s",
             SLICE_ARG(header.master_ha_address));
    return NULL;
}

/* `log` is NULL if the extent of the master's log is not known. */
static void start_stream(struct slave *slave, const struct master_log *log)
{
    struct broker *b = slave->broker;
    const struct config_store *cfg = &b->cfg->store;
    const char *address = cfg->ha_master_address;
    if (!address) address = registration_master(feature_registration(b)).ha_address;
    struct receiver_options options = {
        .loop = b->options.loop,
        .fs = b->options.fs,
        .store = b->store,
        .address = slice_text(address),
        .heartbeat_ms = cfg->ha_heartbeat_ms,
        .silence_ms = cfg->ha_housekeeping_ms,
        .counters = slave->counters,
        .tls = b->options.replication_tls,
        .has_first_offset = log && log->max_offset > log->min_offset,
        .first_offset = log ? log->min_offset : 0,
        .streaming = on_streaming,
        .ended = on_stream_ended,
        .ctx = slave,
    };
    if (b->options.master) follow_elected_master(slave, &options);
    slave->receiver = receiver_new(&options);
}

/* A Java master accepts any position, and then sends nothing. */
static err_t check_position(struct slave *slave, const struct master_log *log)
{
    if (slave->broker->options.master) return NULL; /* The epochs decide. */
    int64_t own_end = store_log_max(slave->broker->store);
    if (is_store_empty(slave) || (own_end >= log->min_offset && own_end <= log->max_offset))
        return NULL;
    slave->counters->diverged++;
    return err_new(ERR_DIVERGED,
                   "the slave's log ends at %" PRId64 ", %s the log of the master %s (%" PRId64
                   " to %" PRId64 ")",
                   own_end, own_end > log->max_offset ? "after" : "before",
                   master_client_address(slave->master), log->min_offset, log->max_offset);
}

static void on_master_log(void *ctx, err_t e, const struct frame *reply)
{
    struct slave *slave = ctx;
    struct master_log log = {0, 0};
    if (!e) e = master_log_decode(reply->body, &log);
    e = e ? err_in(e, "ask the master %s for its log", master_client_address(slave->master))
          : check_position(slave, &log);
    if (e) {
        fail_session(slave, e);
        return;
    }
    progress_copy_begin_session(slave->progress, log.max_offset);
    start_stream(slave, &log);
}

static void ask_for_log(void *ctx, err_t e, const struct frame *reply)
{
    struct slave *slave = ctx;
    (void)reply;
    err_drop(e, "a Java master accepts a slave from any address");
    master_client_ask(slave->master, REQUEST_GET_BROKER_RUNTIME_INFO, NULL, NULL, on_master_log,
                      slave);
}

/* Over a separate replication network, the stream comes from another address than the requests. */
static void announce_stream_address(struct slave *slave)
{
    char address[BROKER_ADDRESS_MAX], ha_address[BROKER_ADDRESS_MAX];
    struct buf body = BUF_EMPTY;
    broker_addresses(slave->broker, address, ha_address);
    struct change_request request = {.stream_address = slice_text(ha_address),
                                     .slave_id = slave->broker->cfg->broker.id};
    change_request_encode(&request, &body);
    master_client_post(slave->master, REQUEST_GET_SLAVE_CHANGES, buf_slice(&body), ask_for_log,
                       slave);
    buf_done(&body);
}

static void on_greeted(void *ctx, err_t e, const struct frame *reply)
{
    struct slave *slave = ctx;
    if (e && err_code(e) != ERR_NOT_SUPPORTED && err_code(e) != ERR_REFUSED)
        slave->asks_stream_host = !slave->asks_stream_host;
    if (!e && slave->broker->options.master) e = take_elected_ha_address(slave, reply);
    if (e && err_code(e) != ERR_NOT_SUPPORTED) {
        on_master_log(slave, e, NULL);
        return;
    }
    err_drop(e, "a RocketMQ 4 master needs no greeting");
    announce_stream_address(slave);
}

/* Requests go to brokerIP2 only if the stream does too. A broker that has guessed its brokerIP2 may
 * name an address at which this machine finds another broker. */
static struct master_client *connect_to_master(struct slave *slave)
{
    struct broker *b = slave->broker;
    const char *stream = registration_master(feature_registration(b)).ha_address;
    const char *given = b->cfg->store.ha_master_address;
    const char *host_end = stream ? strrchr(stream, ':') : NULL;
    const char *port = strrchr(slave->listed_address, ':');
    if (!slave->asks_stream_host || b->options.master || !host_end || !port ||
        (given && strcmp(given, stream) != 0))
        return master_client_new(b, slave->listed_address);
    char address[2 * BROKER_ADDRESS_MAX];
    snprintf(address, sizeof address, "%.*s%s", (int)(host_end - stream), stream, port);
    return master_client_new(b, address);
}

static void begin_session(void *ctx)
{
    struct slave *slave = ctx;
    struct broker *b = slave->broker;
    const char *address = master_address(slave);
    end_session(slave);
    if (address) {
        snprintf(slave->listed_address, sizeof slave->listed_address, "%s", address);
        slave->master = connect_to_master(slave);
        /* This makes a Skylark master look for its slaves, and open haListenPort. */
        master_client_ask(slave->master, REQUEST_EXCHANGE_BROKER_HA_INFO, NULL, NULL, on_greeted,
                          slave);
    } else if (b->cfg->store.ha_master_address && !is_store_empty(slave)) {
        start_stream(slave, NULL);
    } else {
        fail_session(slave, err_new(ERR_NOT_FOUND, "no name server reports a master of %s",
                                    b->cfg->broker.name));
    }
}

/* --- life --- */

err_t slave_new(struct broker *b, struct replication_counters *counters, struct slave **out)
{
    struct slave *slave = must_zero(sizeof *slave);
    err_t e = progress_copy_new(b, continue_round, slave, &slave->progress);
    if (!e) e = change_copy_open(b, slave->progress, request_early_round, slave, &slave->changes);
    if (e) {
        if (slave->progress) e = keep_first_error(e, progress_copy_free(slave->progress));
        free(slave);
        return e;
    }
    slave->broker = b;
    slave->counters = counters;
    slave->users = user_copy_new(b, continue_round, slave);
    slave->files = (struct file_copy){.broker = b, .done = continue_round, .ctx = slave};
    slave->tables = table_copy_new(b, continue_round, slave);
    slave->retry_ms = RETRY_MIN_MS;
    timer_init(&slave->connect, begin_session, slave);
    timer_init(&slave->round, begin_round, slave);
    timer_start(b->tasks, &slave->connect, RETRY_MIN_MS);
    *out = slave;
    return NULL;
}

err_t slave_free(struct slave *slave)
{
    if (!slave) return NULL;
    end_session(slave);
    timer_stop(slave->broker->tasks, &slave->connect);
    user_copy_free(slave->users);
    table_copy_free(slave->tables);
    err_t e = change_copy_close(slave->changes);
    e = keep_first_error(e, progress_copy_free(slave->progress));
    err_free(slave->stream_error);
    err_free(slave->round_error);
    free(slave);
    return e;
}

bool slave_is_streaming(const struct slave *slave)
{
    return slave->is_streaming;
}

const char *slave_unready_reason(const struct slave *slave)
{
    bool has_diverged = err_code(slave->stream_error) == ERR_DIVERGED;
    if (progress_copy_has_applied(slave->progress) && !has_diverged) return NULL;
    if (slave->stream_error) return err_text(slave->stream_error);
    return slave->round_error ? err_text(slave->round_error) : "it is catching up with its master";
}

void slave_status(const struct slave *slave, struct arena *arena, struct replication_status *out)
{
    const char *address = master_address(slave);
    int64_t master_end = progress_copy_master_log_end(slave->progress);
    if (slave->receiver && receiver_leader_offset(slave->receiver) > master_end)
        master_end = receiver_leader_offset(slave->receiver);
    out->mode = REPLICATION_CLASSIC;
    out->role = REPLICA_SLAVE;
    out->leader_id = address ? 0 : -1;
    out->leader_address = arena_copy(arena, slice_text(address));
    out->leader_offset = slave->is_streaming ? master_end : -1;
    out->confirm_offset = store_log_durable(slave->broker->store);
    out->connected = slave->is_streaming;
    out->diverged = err_code(slave->stream_error) == ERR_DIVERGED;
    err_t problem = slave->stream_error ? slave->stream_error : slave->round_error;
    if (problem) out->problem = arena_copy(arena, slice_text(err_text(problem)));
}

void slave_reconfigure(struct slave *slave)
{
    const struct config_store *cfg = &slave->broker->cfg->store;
    if (slave->receiver)
        receiver_set_timing(slave->receiver, cfg->ha_heartbeat_ms, cfg->ha_housekeeping_ms);
}

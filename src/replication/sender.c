/* sender.c: accepts connections, keeps their slots, and runs the sender's timers. */
#include "replication/sender_state.h"

#include "base/log.h"
#include "net/tls.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    CONFIRM_DELAY_MS = 2,   /* Under load a data frame carries the confirm offset before then. */
    STALLED_MAX_MS = 60000, /* A peer that does not read keeps log files pinned. */
};

static struct peer *slots_end(struct sender *sender)
{
    return sender->peers + sender->slots_used;
}

/* --- closing --- */

static void release_peer(struct peer *peer)
{
    store_fetch_cancel(&peer->fetch);
    conn_close(peer->conn);
    peer->state = PEER_UNUSED;
    peer->is_link = false;
}

void peer_close(struct peer *peer, const char *reason)
{
    struct sender *sender = peer->sender;
    char remote[ADDR_TEXT_MAX];
    if (peer->is_link) {
        log_often("replication.follower_left peer=%s id=%" PRId64 " offset=%" PRId64 " text=\"%s\"",
                  addr_format(&peer->link.remote, remote), peer->link.id, peer->link.offset,
                  reason);
        /* The caller may be the store or the owner, and neither expects to be called back. */
        timer_start(sender->tasks, &sender->changed_timer, 0);
    }
    release_peer(peer);
}

void peer_fail(struct peer *peer, enum stream_fault fault, err_t e)
{
    char remote[ADDR_TEXT_MAX];
    stream_fault_record(fault, peer->sender->options.counters,
                        addr_format(&peer->link.remote, remote), err_text(e));
    peer_close(peer, err_text(e));
    err_free(e);
}

void sender_drop_link(struct sender *sender, const struct replica_link *link)
{
    struct peer *peer = LIST_OWNER(link, struct peer, link);
    assert(peer->sender == sender);
    if (peer->is_link) peer_close(peer, "the leader dropped the connection");
}

void sender_drop(struct sender *sender, int64_t id)
{
    for (struct peer *peer = sender->peers; peer < slots_end(sender); peer++) {
        if (peer->is_link && peer->link.id == id) sender_drop_link(sender, &peer->link);
    }
}

bool sender_request_copy(struct sender *sender, int64_t id, int64_t record_offset,
                         int64_t log_offset)
{
    for (struct peer *peer = sender->peers; peer < slots_end(sender); peer++) {
        if (peer->state != PEER_STREAMING || peer->link.id != id) continue;
        refetch_request(peer->conn, record_offset, log_offset);
        return true;
    }
    return false;
}

void sender_request_probe(struct sender *sender, int64_t id, int64_t bytes)
{
    sender_request_copy(sender, id, FETCH_PROBE, bytes);
}

/* --- accepting --- */

bool peer_become_link(struct peer *peer)
{
    struct sender *sender = peer->sender;
    size_t links = 0;
    for (struct peer *other = sender->peers; other < slots_end(sender); other++) {
        if (other->is_link && other->link.id && other->link.id == peer->link.id)
            peer_close(other, "the follower has connected again");
        links += other->is_link;
    }
    if (links == SENDER_LINKS_MAX) {
        peer_fail(peer, FAULT_STRANGER,
                  err_new(ERR_REFUSED, "%d followers are connected already", SENDER_LINKS_MAX));
        return false;
    }
    peer->is_link = true;
    peer->link.began_ms = tasks_mono_ms(sender->tasks);
    return true;
}

/* Idle strangers cannot lock a follower out, because the oldest handshake gives way. */
static void limit_handshakes(struct sender *sender)
{
    struct peer *oldest = NULL;
    size_t handshakes = 0;
    for (struct peer *peer = sender->peers; peer < slots_end(sender); peer++) {
        if (peer->state == PEER_UNUSED || peer->is_link) continue;
        handshakes++;
        if (!oldest || peer->link.serial < oldest->link.serial) oldest = peer;
    }
    if (oldest && handshakes == SENDER_HANDSHAKES_MAX)
        peer_fail(oldest, FAULT_STRANGER,
                  err_new(ERR_REFUSED, "too many connections have not finished their handshake"));
}

static struct peer *take_slot(struct sender *sender)
{
    limit_handshakes(sender);
    for (struct peer *peer = sender->peers; peer < slots_end(sender); peer++) {
        if (peer->state == PEER_UNUSED) return peer;
    }
    assert(sender->slots_used < PEERS_MAX);
    return &sender->peers[sender->slots_used++];
}

static void on_fetched(struct store_fetch *fetch)
{
    peer_send_log(LIST_OWNER(fetch, struct peer, fetch));
}

static void on_accepted(void *ctx, struct stream *stream, const struct addr *remote)
{
    /* The window keeps the output far below this limit, so reports are always read. */
    static const struct conn_limits limits = {2 * (size_t)EPOCH_LIST_MAX_BYTES, STALLED_MAX_MS};
    struct sender *sender = ctx;
    const struct sender_options *o = &sender->options;
    struct replica_link link = {.serial = ++sender->serial, .remote = *remote, .offset = -1};
    if (!o->epochs && o->admit && !o->admit(o->ctx, &link)) {
        char text[ADDR_TEXT_MAX];
        stream_fault_record(FAULT_STRANGER, o->counters, addr_format(remote, text),
                            "this host is not known as a slave of this broker; if it is one, add "
                            "its address to haAllowedHosts");
        stream_close(stream);
        return;
    }
    struct peer *peer = take_slot(sender);
    *peer = (struct peer){.state = o->epochs ? PEER_AWAITS_HELLO : PEER_AWAITS_START,
                          .link = link,
                          .sender = sender,
                          .liveness = liveness_start(o->heartbeat_ms, o->silence_ms),
                          .last_report = -1,
                          .fetch = {.done = on_fetched, .for_replica = true}};
    /* A follower's frames are a few bytes long, and must pass when clients use up the budget. */
    stream->budget = NULL;
    const struct conn_events *events = o->epochs ? &epoch_peer_events : &classic_peer_events;
    if (o->is_autoswitch) events = &autoswitch_peer_events;
    peer->conn =
        conn_new(&sender->conns, tls_endpoint_accept(o->tls, stream), events, &limits, peer);
    if (!sender->tick_timer.armed)
        timer_start(sender->tasks, &sender->tick_timer, peer->liveness.tick_ms);
}

/* --- timers and the store's progress --- */

static void tick_peer(struct peer *peer)
{
    bool is_alive = liveness_tick(&peer->liveness);
    peer->stalled_ms = conn_is_behind(peer->conn) ? peer->stalled_ms + peer->liveness.tick_ms : 0;
    if (!is_alive && !peer->is_link)
        peer_fail(peer, FAULT_STRANGER, err_new(ERR_TIMEOUT, "the peer sent no handshake in time"));
    else if (!is_alive)
        peer_close(peer, "the follower is silent");
    else if (peer->stalled_ms > STALLED_MAX_MS)
        peer_close(peer, "the follower has stopped reading");
    else if (peer->state == PEER_STREAMING && liveness_needs_heartbeat(&peer->liveness))
        peer_send_heartbeat(peer);
}

static void on_tick(void *ctx)
{
    struct sender *sender = ctx;
    for (struct peer *peer = sender->peers; peer < slots_end(sender); peer++) {
        if (peer->state == PEER_UNUSED) continue;
        timer_start(sender->tasks, &sender->tick_timer, peer->liveness.tick_ms);
        tick_peer(peer);
    }
}

static void send_to_all(void *ctx)
{
    struct sender *sender = ctx;
    for (struct peer *peer = sender->peers; peer < slots_end(sender); peer++) {
        if (peer->state == PEER_STREAMING) peer_send_log(peer);
    }
}

static void on_store_progress(void *ctx)
{
    struct sender *sender = ctx;
    sender->options.changed(sender->options.ctx);
    send_to_all(sender);
}

void sender_resume_within(struct sender *sender, int64_t delay_ms)
{
    if (!sender->resume_timer.armed || !delay_ms)
        timer_start(sender->tasks, &sender->resume_timer, delay_ms);
}

static void announce_confirmed(void *ctx)
{
    struct sender *sender = ctx;
    for (struct peer *peer = sender->peers; peer < slots_end(sender); peer++) {
        if (peer->state == PEER_STREAMING && peer->told_confirmed < sender->confirmed)
            peer_send_heartbeat(peer);
    }
}

void sender_set_confirmed(struct sender *sender, int64_t offset)
{
    if (!sender->options.epochs || offset <= sender->confirmed) return;
    sender->confirmed = offset;
    if (!sender->confirm_timer.armed)
        timer_start(sender->tasks, &sender->confirm_timer, CONFIRM_DELAY_MS);
}

/* --- changed options --- */

void sender_set_timing(struct sender *sender, int64_t heartbeat_ms, int64_t silence_ms)
{
    struct sender_options *o = &sender->options;
    if (o->heartbeat_ms == heartbeat_ms && o->silence_ms == silence_ms) return;
    o->heartbeat_ms = heartbeat_ms;
    o->silence_ms = silence_ms;
    for (struct peer *peer = sender->peers; peer < slots_end(sender); peer++) {
        if (peer->state == PEER_UNUSED) continue;
        peer->liveness = liveness_start(heartbeat_ms, silence_ms);
        timer_start(sender->tasks, &sender->tick_timer, peer->liveness.tick_ms);
    }
}

void sender_set_rate(struct sender *sender, int64_t batch_bytes, int64_t catch_up_bytes_per_second)
{
    struct sender_options *o = &sender->options;
    o->batch_bytes = batch_bytes;
    if (o->catch_up_bytes_per_second == catch_up_bytes_per_second) return;
    o->catch_up_bytes_per_second = catch_up_bytes_per_second;
    for (struct peer *peer = sender->peers; peer < slots_end(sender); peer++) {
        if (peer->state != PEER_STREAMING) continue;
        int64_t backlog_bytes = store_log_max(o->store) - peer->next_offset;
        peer->throttle =
            throttle_start(catch_up_bytes_per_second, backlog_bytes, tasks_mono_ms(sender->tasks));
    }
}

/* --- life --- */

err_t sender_new(const struct sender_options *options, struct sender **out)
{
    assert(options->counters && options->changed && options->batch_bytes > 0);
    assert(!options->epochs || options->epochs->count);
    struct sender *sender = must_zero(sizeof *sender);
    struct listener_events events = {on_accepted, sender, .own_connection_limit = true};
    err_t e = loop_listen(options->loop, &options->listen, &events, &sender->listener);
    if (e) {
        free(sender);
        return err_in(e, "open the replication port (haListenPort)");
    }
    sender->options = *options;
    buf_put_slice(&sender->secret, options->secret);
    sender->options.secret = buf_slice(&sender->secret);
    sender->tasks = &options->loop->tasks;
    sender->unsent_from = store_log_max(options->store);
    conn_group_init(&sender->conns, options->loop);
    timer_init(&sender->tick_timer, on_tick, sender);
    timer_init(&sender->resume_timer, send_to_all, sender);
    timer_init(&sender->confirm_timer, announce_confirmed, sender);
    timer_init(&sender->changed_timer, options->changed, options->ctx);
    store_on_progress(options->store, on_store_progress, sender);
    *out = sender;
    return NULL;
}

void sender_free(struct sender *sender)
{
    if (!sender) return;
    store_on_progress(sender->options.store, NULL, NULL);
    listener_close(sender->listener);
    announce_confirmed(sender);
    for (struct peer *peer = sender->peers; peer < slots_end(sender); peer++) {
        if (peer->state != PEER_UNUSED) release_peer(peer);
    }
    conn_group_done(&sender->conns);
    timer_stop(sender->tasks, &sender->tick_timer);
    timer_stop(sender->tasks, &sender->resume_timer);
    timer_stop(sender->tasks, &sender->confirm_timer);
    timer_stop(sender->tasks, &sender->changed_timer);
    buf_done(&sender->secret);
    free(sender);
}

struct addr sender_address(const struct sender *sender)
{
    return listener_addr(sender->listener);
}

const struct replica_link *sender_next(const struct sender *sender, size_t *at)
{
    while (*at < sender->slots_used) {
        const struct peer *peer = &sender->peers[(*at)++];
        if (peer->is_link) return &peer->link;
    }
    return NULL;
}

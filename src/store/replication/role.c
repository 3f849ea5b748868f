/* role.c: opens a store in its replication mode, and promotes a replica. */
#include "store/state.h"

#include "store/compaction/compaction.h"
#include "store/tier/core.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum { DEFAULT_TIMEOUT_MS = 3000 };

/* The end of the iteration in which the fetch completes resumes the replay. */
static void on_fetched(struct store_fetch *fetch)
{
    (void)fetch;
}

void replication_init(struct store *s)
{
    struct replication *r = &s->replication;
    r->gated = s->options.replication == STORE_FAILOVER;
    r->last_record_end = -1;
    r->replay.fetch.done = on_fetched;
    r->replay.fetch.for_replica = true;
    timer_init(&r->timeout_timer, confirm_answer_overdue, s);
    if (s->options.replica_timeout_ms <= 0) s->options.replica_timeout_ms = DEFAULT_TIMEOUT_MS;
}

void replication_done(struct store *s)
{
    struct replication *r = &s->replication;
    fifo_done(&r->waiting);
    damage_done(&r->unreadable);
    buf_done(&r->reception.partial);
    fifo_done(&r->replay.gaps);
    map_done_with(&r->replay.suspects, free);
    buf_done(&r->replay.topic);
    repair_done(s);
}

bool store_is_empty(const struct store *s)
{
    return s->options.is_replica && commit_log_end(&s->log) == commit_log_first(&s->log) &&
           !s->queues.by_key.count;
}

static void marker_path(const struct store *s, char out[static PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%s/" FAILOVER_MARKER, s->options.root);
}

err_t replication_before_recovery(struct store *s)
{
    char path[PATH_BYTES];
    marker_path(s, path);
    err_t e = store_file_exists(s->fs, path, &s->replication.was_gated);
    /* The records have the clocks of several leaders, so their times prove nothing. */
    if (s->replication.was_gated) s->checkpoint.log_ms = s->checkpoint.queues_ms = 0;
    return e;
}

/* Recovery has trimmed or rebuilt queues. A power cut must not bring their old content back. */
static err_t sync_derived_files(struct store *s)
{
    err_t e = s->compaction ? compaction_fit_to_queues(s->compaction) : NULL;
    return e ? e : fs_sync_all(s->fs, s->options.root);
}

static err_t update_marker(struct store *s)
{
    const struct replication *r = &s->replication;
    char path[PATH_BYTES];
    if (r->gated == r->was_gated) return NULL;
    marker_path(s, path);
    return r->gated ? fs_put_file(s->fs, path, SLICE("")) : fs_remove_for_good(s->fs, path);
}

static void start_mode(struct store *s)
{
    struct replication *r = &s->replication;
    /* A leader's store with an unconfirmed tail needs the tail's queue offsets before it can give
     * out new ones, so it replays first. */
    r->replay.active = s->options.is_replica || s->visible < s->log.written;
    r->replay.inherited_end = s->log.written;
    r->confirmed = r->gated && !store_is_empty(s) ? s->visible : 0;
    r->reported = (struct log_progress){s->log.written, s->synced, s->visible, true};
    confirm_turn_ended(s);
    store_last_record(s); /* The search may block, which only an open should. */
}

err_t replication_after_recovery(struct store *s)
{
    struct replication *r = &s->replication;
    bool rewritten = r->truncated || r->deletions_undone;
    err_t e = rewritten ? sync_derived_files(s) : NULL;
    if (!e && (rewritten || (r->gated && !r->was_gated))) e = flush_checkpoint_now(s);
    if (!e && r->deletions_undone) e = saver_write_now(&s->deleted_topics.saver);
    if (!e) e = update_marker(s);
    if (!e && r->truncated) e = truncate_finish(s);
    if (!e && s->options.replication != STORE_ALONE) start_mode(s);
    return e;
}

void store_adopt_listener(struct store *s, const struct store_options *options)
{
    s->options.arrived = options->arrived;
    s->options.arrived_ctx = options->arrived_ctx;
}

void store_promote(struct store *s, const struct store_options *options)
{
    struct replay *replay = &s->replication.replay;
    assert(s->options.is_replica);
    store_replicate_reset(s);
    assert(s->visible == commit_log_end(&s->log));
    s->options.is_replica = replay->active = false;
    replay->on_record = NULL;
    store_adopt_listener(s, options);
    s->options.store_host = options->store_host;
    s->ended_badly = true;
    tier_promote(s);
    retention_promote(s);
}

/* core.c: the tier's life cycle, its role, and the choice of its next task. */
#include "store/tier/state.h"

#include "base/log.h"
#include "base/memory_budget.h"
#include "store/cleaning/cutoff.h"
#include "store/tier/read/reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    DEFAULT_INTERVAL_MS = 10000,
    GRACE_INTERVALS = 60,
    CHECKS_PER_GRACE = 6,
    MANIFEST_COPIES = 6, /* Of the store, the draft, the sweep and the rewrite; hidden; encoded. */
};

#define NO_KEYS_TEXT                                                                               \
    "older messages are in a tier, but neither tieredStoreFilePath nor objectStoreEndpoint is "    \
    "set; set the tier's keys and restart this broker. Only if the tier is lost for good, give "   \
    "those messages up with 'skylark store abandon-tier'"
#define NO_KEYS_FOR_EMPTY_TIER_TEXT                                                                \
    "the other replicas use an object store, but neither tieredStoreFilePath nor "                 \
    "objectStoreEndpoint is set here; set the same keys and restart this broker"

int64_t tier_interval_ms(const struct tier *t)
{
    int64_t interval_ms = t->store->options.clean.interval_ms;
    return interval_ms > 0 ? interval_ms : DEFAULT_INTERVAL_MS;
}

int64_t tier_grace_ms(const struct tier *t)
{
    return GRACE_INTERVALS * tier_interval_ms(t);
}

bool tier_leads(const struct tier *t)
{
    const struct store_options *o = &t->store->options;
    return !o->is_replica && (t->epoch || o->replication != STORE_FAILOVER);
}

bool tier_is_behind(const struct tier *t)
{
    struct tier_position own = tier_local_position(t);
    if (!t->told.lineage) return false;
    if (t->told.lineage == own.lineage) return t->told.number > own.number;
    return t->origin == ORIGIN_RESTORE || t->told.number >= own.number ||
           !manifest_find_ancestor(t->manifest, t->told.lineage);
}

/* --- Tasks --- */

/* A replica with a full disk receives no log, and so no position either. */
static bool must_poll(const struct tier *t, int64_t now_ms)
{
    const char *why;
    return t->store->options.is_replica && !store_is_working(t->store, &why) &&
           tier_local_position(t).lineage && now_ms - t->listed_ms >= tier_interval_ms(t);
}

/* A follower with a current copy of the manifest would otherwise notice a wrong key, bucket or
 * password only as a leader. */
static bool must_test_access(const struct tier *t)
{
    if (t->has_access || t->store->options.replication != STORE_FAILOVER) return false;
    return t->told.lineage && tier_position_eq(t->told, tier_local_position(t));
}

static tier_step *choose_follower_task(const struct tier *t, int64_t now_ms)
{
    if (must_poll(t, now_ms)) return tier_poll;
    return must_test_access(t) ? tier_test_access : NULL;
}

static tier_step *follow_owners_if_due(struct tier *t, int64_t now_ms)
{
    if (now_ms < t->owners_due_ms) return NULL;
    t->owners_due_ms = now_ms + tier_grace_ms(t) / CHECKS_PER_GRACE;
    return tier_borrows_segments(t) ? tier_follow_owners : NULL;
}

static tier_step *choose_task(struct tier *t)
{
    int64_t now_ms = tasks_mono_ms(t->store->tasks);
    if (t->is_fenced || t->is_copied) return NULL;
    if (t->copy) return t->origin == ORIGIN_RESTORE ? follow_owners_if_due(t, now_ms) : NULL;
    if (tier_is_behind(t)) return tier_reconcile;
    if (t->origin == ORIGIN_RESTORE && (tier_leads(t) || t->told.lineage))
        return tier_publish_restored;
    if (!tier_leads(t)) return choose_follower_task(t, now_ms);
    if (!tier_local_position(t).lineage) return tier_discover;
    if (!t->is_writer) return tier_reconcile;
    if (t->commit) return tier_write_commit;
    if (now_ms >= t->expiry_due_ms) {
        t->expiry_due_ms = now_ms + tier_interval_ms(t);
        if (t->needs_manifest || tier_has_expired(t)) return tier_expire;
        if (t->freed) return tier_forget_freed;
        if (!tier_may_hide(t) && cutoff_is_known(t->store)) manifest_unref(&t->hidden.manifest);
        if (tier_has_more_to_hide(t)) return tier_hide;
    }
    if (t->rewrite.is_ready) return tier_commit_rewrite;
    int64_t check_ms = tier_grace_ms(t) / CHECKS_PER_GRACE;
    if (now_ms - t->verified_ms >= check_ms) return tier_reconcile;
    return follow_owners_if_due(t, now_ms);
}

void tier_draft_done(struct tier_draft *draft)
{
    manifest_unref(&draft->manifest);
    buf_done(&draft->plain);
    buf_done(&draft->sealed);
    buf_done(&draft->table);
    *draft = (struct tier_draft){0};
}

static void release_task(struct tier *t)
{
    manifest_unref(&t->head.manifest);
    tier_draft_done(&t->draft);
    tier_reclaim_done(&t->reclaim);
}

void tier_advance(struct tier *t)
{
    t->is_resting = false;
    release_task(t);
    if (t->commit && !t->upload.lineage) tier_end_upload(t, tier_not_writer_error());
    tier_discard_deletion_notes(t);
    tier_step *task = choose_task(t);
    t->is_resting = !task;
    if (task) {
        task(t);
        return;
    }
    t->is_missing = false;
    t->publish_due_ms = 0;
    tier_job_succeed(&t->job);
    tier_job_pause(&t->job, tier_interval_ms(t), tier_advance);
}

void tier_finish_task(struct tier *t)
{
    tier_job_succeed(&t->job);
    tier_advance(t);
}

void tier_wake(struct tier *t)
{
    if (t->objects && t->is_resting) tier_job_pause(&t->job, 0, tier_advance);
}

/* --- The manifest --- */

/* A failover group replicates them with the position, except to its founder. */
static bool was_told_queue_ends(const struct tier *t)
{
    return t->store->options.replication == STORE_FAILOVER && t->was_told;
}

err_t tier_check_new_queue(const struct store *s, struct slice topic)
{
    if (!tier_hides_topic(s, topic) || was_told_queue_ends(s->tier) ||
        store_was_deleted(s, topic, commit_log_first(&s->log) - 1))
        return NULL;
    return err_new(ERR_NOT_AVAILABLE,
                   "a queue of topic \"%.*s\" cannot take its first message until this broker has "
                   "read the tier's manifest; check that it reaches the object store",
                   SLICE_ARG(topic));
}

/* A rebuilt or copied store lacks the queues that have no record in its log. */
static void continue_queues(struct tier *t)
{
    struct store *s = t->store;
    const struct manifest *m = t->manifest;
    if (s->options.is_replica || was_told_queue_ends(t)) return;
    for (size_t i = 0; i < m->topic_count; i++) {
        const struct manifest_topic *topic = &m->topics[i];
        struct slice name = manifest_topic_name(m, topic);
        if (store_was_deleted(s, name, topic->last_record)) continue;
        for (int64_t n = 0; n < topic->queue_count; n++) {
            const struct manifest_queue *q = &m->queues[topic->first_queue + n];
            struct store_queue_end end = {name, (int32_t)q->queue_id, q->row.end_offset,
                                          topic->kind == QUEUE_OF_BATCHES};
            if (store_next_offset(s, name, end.queue_id)) continue;
            err_drop(store_continue_queue(s, &end), "the store has stopped writing, and says why");
        }
    }
}

void tier_take_manifest(struct tier *t, struct manifest *m, enum manifest_origin origin)
{
    if (t->hints && m->header.position.lineage != tier_local_position(t).lineage) {
        memory_table_free(t->hints);
        t->hints = NULL;
    }
    manifest_unref(&t->manifest);
    t->manifest = m;
    t->origin = origin;
    t->has_no_history = false;
    t->version++;
    if (cutoff_any_can_be_undone(t->store)) t->expiry_due_ms = 0; /* It may have more to hide. */
    t->stored_bytes = 0;
    for (size_t i = 0; i < m->segment_count; i++)
        t->stored_bytes += m->segments[i].stored_bytes;
    t->store->deleted_topics.keep_from = m->header.log_end; /* T6 */
    memory_recount(MEMORY_TABLES, &t->counted_bytes, MANIFEST_COPIES * manifest_memory_bytes(m));
}

void tier_install_draft(struct tier *t)
{
    tier_take_manifest(t, manifest_ref(t->draft.manifest), t->draft.origin);
    t->is_missing = false;
    t->has_access = true;
    if (!t->is_writer) continue_queues(t);
}

/* --- Life cycle --- */

static void create_tier(struct store *s, struct manifest *m, enum manifest_origin origin)
{
    struct tier *t = s->tier = must_zero(sizeof *t);
    t->store = s;
    struct tier_job **job = t->jobs;
    *job++ = &t->job;
    *job++ = &t->rewrite.job;
    *job++ = &t->sweep.job;
    for (size_t i = 0; i < TIER_DELETERS; i++)
        *job++ = &t->sweep.deleters[i];
    for (size_t i = 0; i < TIER_JOBS; i++)
        tier_job_init(t->jobs[i], t);
    tier_take_manifest(t, m, origin);
}

static err_t open_without_keys(struct store *s, const struct manifest *m)
{
    if (!m->segment_count) return NULL;
    if (!tier_has_marker(s, TIER_ABANDON_FILE)) return err_new(ERR_CONFIG, NO_KEYS_TEXT);
    tier_log_abandoned(s, m->header.position);
    err_t e = tier_remove_freed(s);
    return e ? e : local_copy_remove(s->fs, s->options.root);
}

/* A simulation must repeat exactly. */
static uint64_t choose_seed(const struct store *s, const struct object_store_options *objects)
{
    char host[ADDR_TEXT_MAX];
    if (!objects->open) return random_seed();
    addr_format(&s->options.store_host, host);
    return map_hash(slice_text(s->options.root)) + map_hash(slice_text(host)) +
           (uint64_t)tasks_wall_ms(s->tasks);
}

err_t tier_open(struct store *s, const struct store_options *options)
{
    const struct tier_options *o = &options->tier;
    struct manifest *m;
    enum manifest_origin origin;
    err_t e = local_copy_load(s->fs, s->options.root, &m, &origin);
    if (e) return e;
    if (!object_store_is_configured(&o->objects)) {
        e = open_without_keys(s, m);
        manifest_unref(&m);
        return e;
    }
    create_tier(s, m, origin);
    struct tier *t = s->tier;
    t->may_abandon = tier_has_marker(s, TIER_ABANDON_FILE);
    random_init(&t->random, choose_seed(s, &o->objects));
    object_group_prefix(o->cluster, o->broker_name, t->group);
    e = tier_load_freed(t);
    if (!e) e = seal_keys_load(s->fs, o->key_file, &t->keys);
    return e ? e : object_store_open(&o->objects, s->fs, s->tasks, &t->objects);
}

/* The log was truncated below the manifest's end, and will get other records there. */
static err_t discard_local_copy(struct tier *t)
{
    struct store *s = t->store;
    if (!s->options.is_replica && t->manifest->segment_count)
        return err_new(ERR_CORRUPT,
                       "the commit log ends at offset %" PRId64 ", but the tier has it up to "
                       "%" PRId64 "; restore the log, or delete the file " TIER_LOCAL_FILE
                       " to start without the tiered messages",
                       s->log.written, t->manifest->header.log_end);
    tier_take_manifest(t, manifest_new(), ORIGIN_FOLLOWER);
    return local_copy_remove(s->fs, s->options.root);
}

err_t tier_start(struct store *s)
{
    struct tier *t = s->tier;
    if (!t) return NULL;
    int64_t log_end = t->manifest->header.log_end;
    err_t e = log_end && log_end >= s->log.written ? discard_local_copy(t) : NULL;
    if (!e) e = tier_check_identity(t);
    if (e) return e;
    t->opened_log_end = s->log.written;
    t->is_resting = true;
    tier_schedule_sweep(t);
    tier_schedule_rewrites(t);
    tier_promote(s);
    return NULL;
}

void tier_promote(struct store *s)
{
    if (!s->tier) return;
    if (s->options.replication != STORE_FAILOVER) continue_queues(s->tier);
    tier_wake(s->tier);
}

static void cancel_commit(struct tier *t)
{
    if (!t->job.is_running) tier_end_upload(t, err_new(ERR_CLOSED, "the store is closing"));
}

void tier_stop(struct store *s)
{
    struct tier *t = s->tier;
    if (!t || !t->objects) return;
    for (size_t i = 0; i < TIER_JOBS; i++)
        timer_stop(s->tasks, &t->jobs[i]->timer);
    object_store_close(t->objects);
    t->objects = NULL;
    t->is_writer = false;
    cancel_commit(t);
}

void tier_job_cancelled(struct tier *t)
{
    cancel_commit(t);
    store_job_ended(t->store);
}

bool tier_is_idle(const struct store *s)
{
    const struct tier *t = s->tier;
    if (!t) return true;
    for (size_t i = 0; i < TIER_JOBS; i++)
        if (t->jobs[i]->is_running) return false;
    return !t->is_calling_back;
}

void tier_free(struct store *s)
{
    struct tier *t = s->tier;
    if (!t) return;
    tier_stop(s);
    release_task(t);
    tier_release_rewrite(t);
    for (size_t i = 0; i < TIER_JOBS; i++)
        tier_job_done(t->jobs[i]);
    manifest_unref(&t->manifest);
    manifest_unref(&t->freed);
    manifest_unref(&t->sweep.horizon);
    manifest_unref(&t->hidden.manifest);
    buf_done(&t->sweep.listing);
    seal_keys_wipe(&t->keys);
    memory_recount(MEMORY_TABLES, &t->counted_bytes, 0);
    memory_table_free(t->hints);
    free(t);
    s->tier = NULL;
    s->deleted_topics.keep_from = INT64_MAX;
}

/* --- What the broker tells and asks --- */

void store_tier_set_epoch(struct store *s, int64_t epoch)
{
    struct tier *t = s->tier;
    if (!t || epoch <= t->epoch) return;
    t->epoch = epoch;
    t->is_fenced = false;
    tier_wake(t);
}

static void follow_without_keys(struct store *s, struct tier_position position)
{
    if (!position.lineage) {
        tier_free(s);
        return;
    }
    if (!s->tier) {
        if (tier_has_marker(s, TIER_ABANDON_FILE)) return;
        /* A log that begins at 0 has all messages, so there is nothing to give up. */
        const char *text = commit_log_first(&s->log) ? NO_KEYS_TEXT : NO_KEYS_FOR_EMPTY_TIER_TEXT;
        create_tier(s, manifest_new(), ORIGIN_FOLLOWER);
        s->tier->is_missing = true;
        s->tier->job.error = must_strdup(text);
        s->tier->job.error_since_ms = tasks_wall_ms(s->tasks);
        log_error("tier.missing root=\"%s\" text=\"%s\"", s->options.root, text);
    }
    s->tier->told = position;
    s->tier->was_told = true;
}

/* A restored log still names the source's positions. Only a leader that has since sent records, or
 * the source itself, can make the store return to that lineage. */
static bool is_from_restored_log(const struct tier *t, struct tier_position position)
{
    const struct store *s = t->store;
    return t->origin == ORIGIN_RESTORE && manifest_find_ancestor(t->manifest, position.lineage) &&
           (!s->options.is_replica || s->visible <= t->opened_log_end);
}

void store_tier_follow(struct store *s, struct tier_position position)
{
    struct tier *t = s->tier;
    if (s->closed || position.number < 0 || position.number > MANIFEST_NUMBER_MAX) return;
    if (!t || !t->objects) {
        follow_without_keys(s, position);
    } else if (t->has_claimed || tier_follow_copy(t, position)) {
        return;
    } else if (is_from_restored_log(t, position)) {
        t->restored_position = position;
    } else {
        t->told = position;
        t->was_told = true;
        tier_wake(t);
    }
}

void store_tier_follow_source(struct store *s)
{
    struct tier *t = s->tier;
    if (!t || t->origin != ORIGIN_RESTORE) return;
    t->opened_log_end = -1;
    if (t->restored_position.lineage && !t->was_told) store_tier_follow(s, t->restored_position);
}

void store_tier_pin(struct store *s, struct tier_position position)
{
    if (!s->tier) return;
    s->tier->pin = position;
    s->tier->has_pin = true;
}

bool tier_lacks_manifest(const struct store *s)
{
    const struct tier *t = s->tier;
    if (!t || commit_log_first(&s->log) <= t->manifest->header.log_end) return false;
    return tier_is_behind(t) ||
           (!tier_local_position(t).lineage && !t->was_told && !t->has_no_history);
}

/* The previous leader may have deleted log files by a manifest that it could not replicate. */
bool tier_is_blind(const struct store *s)
{
    const struct tier *t = s->tier;
    if (!t || commit_log_first(&s->log) <= t->manifest->header.log_end) return false;
    bool is_successor = s->options.replication == STORE_FAILOVER && !s->options.is_replica;
    bool is_current =
        t->has_claimed || t->has_no_history || (t->copy && t->origin == ORIGIN_RESTORE);
    return tier_lacks_manifest(s) || (is_successor && !is_current);
}

bool store_tier_position(const struct store *s, struct tier_position *out)
{
    const struct tier *t = s->tier;
    if (!t)
        *out = (struct tier_position){0};
    else if (t->copy)
        *out = TIER_COPY_POSITION;
    else if (tier_is_behind(t))
        *out = t->told;
    else if (tier_lacks_manifest(s))
        return false;
    else
        *out = tier_local_position(t);
    return true;
}

enum tier_access_state store_tier_access(const struct store *s)
{
    const struct tier *t = s->tier;
    if (!t || t->copy || (!t->told.lineage && !tier_local_position(t).lineage))
        return TIER_ACCESS_WORKS;
    if (t->is_missing) return TIER_ACCESS_FAILS;
    if (t->has_access && !tier_is_behind(t)) return TIER_ACCESS_WORKS;
    /* A lineage that is not published yet looks like another bucket. */
    return t->job.error || t->publish_due_ms ? TIER_ACCESS_FAILS : TIER_ACCESS_UNTESTED;
}

static enum tier_state state_of(const struct tier *t)
{
    if (t->is_fenced) return TIER_FENCED;
    if (t->is_missing) return TIER_MISSING;
    if (t->store->options.is_replica || t->copy) return TIER_FOLLOWING;
    return t->is_writer ? TIER_WRITING : TIER_STARTING;
}

struct tier_status store_tier_status(const struct store *s)
{
    const struct tier *t = s->tier;
    if (!t) return (struct tier_status){TIER_OFF};
    const struct tier_job *failing = &t->job;
    for (size_t i = 0; i < TIER_JOBS && !failing->error; i++)
        failing = t->jobs[i];
    return (struct tier_status){
        .state = state_of(t),
        .is_blind = tier_is_blind(s),
        .position = tier_local_position(t),
        .segments = (int64_t)t->manifest->segment_count,
        .stored_bytes = t->stored_bytes,
        .log_end = t->manifest->header.log_end,
        .deleted_objects = t->sweep.deleted_objects,
        .objects = t->objects,
        .error = failing->error,
        .error_since_ms = failing->error ? failing->error_since_ms : 0,
    };
}

#include "app/empty_store/guard.h"

#include "app/app.h"
#include "app/empty_store/inquiry.h"
#include "app/empty_store/start_empty.h"
#include "app/shard_names.h"
#include "backup/writer.h"
#include "base/log.h"
#include "base/shell_word.h"
#include "failover/failover.h"
#include "os/process.h"
#include "store/backup.h"

#include <assert.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

enum { SILENCE_MS = 3 * BACKUP_HEARTBEAT_MS, POLL_SECONDS = 1, REPORT_MS = 30000 };

/* The process follows the highest verdict among its shards. */
enum verdict { VERDICT_START, VERDICT_RESTORE, VERDICT_WATCH, VERDICT_WAIT, VERDICT_REFUSE };

struct guarded_shard {
    const struct config *config;
    struct backup_source source;
    int64_t restored_point;
    struct backup_summary backup;
    int64_t silent_since_ms; /* Since then every look has found the same objects; 0: none has. */
    bool has_seen_write;
    int failed_probes;      /* In a row, of the last writer's address. */
    bool has_hidden_writer; /* It wrote while unreachable, so its silence proves nothing. */
    char reason[1024];      /* Why it does not start. */
};

struct guard {
    struct loop *loop;
    struct seal_keys keys;
    struct guarded_shard shards[SHARDS_MAX];
    size_t count;
    enum verdict reported;
    int64_t report_due_ms;
    err_t restore_error;
};

static int64_t now_ms(void)
{
    return process_mono_us() / 1000;
}

static bool has_elections(const struct config *c)
{
    return failover_is_configured(c) || c->broker.controller_mode;
}

/* --- the facts for rule.c --- */

static bool has_manual_shard(const struct guard *g)
{
    for (size_t i = 0; i < g->count; i++) {
        if (inquire_manual_restore(g->shards[i].config)) return true;
    }
    return false;
}

static struct empty_store_facts ask_disk(const struct guard *g, struct guarded_shard *s)
{
    const struct config *c = s->config;
    return (struct empty_store_facts){
        .content = inquire_store(c, &s->restored_point),
        .is_wanted_empty = start_empty_is_wanted(g->shards[0].config->store.root),
        .restores_if_empty = c->store.backup_restore_if_empty,
        .is_manual_restore = store_restore_is_manual(fs_real(), c->store.root),
        .has_manual_shard = has_manual_shard(g),
        .has_controller = c->broker.controller_mode,
    };
}

/* Takes e, whose text becomes the reason to wait. */
static enum inquiry_state end_inquiry(struct guarded_shard *s, err_t e)
{
    if (!e) return ANSWERED;
    snprintf(s->reason, sizeof s->reason, "%s", err_text(e));
    err_free(e);
    return FAILED;
}

static void ask_etcd(struct guard *g, struct guarded_shard *s, struct empty_store_facts *facts)
{
    struct group_facts group = {GROUP_ABSENT};
    err_t e = failover_is_configured(s->config) ? inquire_group(g->loop, s->config, &group) : NULL;
    facts->etcd = end_inquiry(s, e);
    facts->is_in_etcd = group.presence != GROUP_ABSENT;
    facts->is_group_running = group.is_running;
    facts->is_group_marked = group.presence == GROUP_MARKED;
}

static err_t watch_backup(struct guard *g, struct guarded_shard *s)
{
    struct backup_summary before = s->backup;
    err_t e = inquire_backup(g->loop, &s->source, &s->backup);
    if (e) return e;
    bool has_changed = s->silent_since_ms &&
                       (before.points != s->backup.points || before.uploads != s->backup.uploads);
    s->has_seen_write |= has_changed;
    /* Both looks must follow a failed probe, or this may be the last write before a crash. */
    s->has_hidden_writer |= has_changed && s->failed_probes > 1;
    if (has_changed || !s->silent_since_ms) s->silent_since_ms = now_ms();
    return NULL;
}

static void ask_bucket(struct guard *g, struct guarded_shard *s, struct empty_store_facts *facts)
{
    facts->bucket = end_inquiry(s, watch_backup(g, s));
    facts->has_backup = s->backup.lineage;
    facts->is_at_restored_point = s->backup.points == s->restored_point;
    facts->has_seen_write = s->has_seen_write;
    facts->has_hidden_writer = s->has_hidden_writer;
}

static void probe_writer(struct guard *g, struct guarded_shard *s, struct empty_store_facts *facts)
{
    facts->has_probed_writer = true;
    facts->is_writer_listening = inquire_listeners(g->loop, slice_text(s->backup.address));
    facts->is_silent = now_ms() - s->silent_since_ms >= SILENCE_MS;
}

/* --- verdicts --- */

/* Without a new reason, that of the failed inquiry stays. */
static enum verdict wait_because(struct guarded_shard *s, const char *reason)
{
    if (reason) snprintf(s->reason, sizeof s->reason, "%s", reason);
    s->silent_since_ms = 0;
    return VERDICT_WAIT;
}

static enum verdict refuse(const struct guard *g, struct guarded_shard *s,
                           enum empty_store_finding finding)
{
    const struct config *c = s->config;
    const char *root = SHELL_WORD(slice_text(g->shards[0].config->store.root));
    if (finding == EMPTY_RESTORE_UNFINISHED)
        snprintf(s->reason, sizeof s->reason,
                 "the restore of %s did not finish; repeat 'skylark store restore'", c->store.root);
    else if (finding == EMPTY_RESTORE_OUTDATED)
        snprintf(s->reason, sizeof s->reason,
                 "the backup has changed since %s was restored from it, so the original may be "
                 "running; if it is gone, empty that directory and start again",
                 c->store.root);
    else
        snprintf(s->reason, sizeof s->reason,
                 "the store in %s is empty, but broker %s has a backup: restore it with 'skylark "
                 "store restore %s -c FILE --take-over' or backupRestoreIfEmpty=true, or begin "
                 "without its messages after 'skylark store start-empty %s'",
                 c->store.root, c->broker.name, root, root);
    /* A replica waits, because another one may still bring the group back. */
    return has_elections(c) ? VERDICT_WAIT : VERDICT_REFUSE;
}

static enum verdict judge_writer(struct guarded_shard *s, enum empty_store_finding finding)
{
    if (finding == EMPTY_WRITER_LISTENS) {
        s->failed_probes = 0;
        s->has_hidden_writer = false;
        return wait_because(s, "a server listens at the address of the last writer");
    }
    s->failed_probes++;
    if (finding == EMPTY_WRITER_HIDDEN)
        return wait_because(s, "another broker is writing this backup, and cannot be reached; "
                               "if it is gone now, restart this one");
    return finding == EMPTY_WRITER_GONE ? VERDICT_RESTORE : VERDICT_WATCH;
}

static enum verdict judge_shard(struct guard *g, struct guarded_shard *s)
{
    struct empty_store_facts facts = ask_disk(g, s);
    for (;;) {
        enum empty_store_finding finding = empty_store_decide(&facts);
        bool restores = finding == EMPTY_RESUME_RESTORE || finding == EMPTY_WRITER_GONE;
        /* AP13: a restore overwrites no whole store. */
        assert(!restores || facts.content == CONTENT_NONE || facts.content == CONTENT_PARTIAL);
        switch (finding) {
        case EMPTY_ASK_ETCD: ask_etcd(g, s, &facts); break;
        case EMPTY_ASK_BUCKET: ask_bucket(g, s, &facts); break;
        case EMPTY_PROBE_WRITER: probe_writer(g, s, &facts); break;
        case EMPTY_MAY_START: return VERDICT_START;
        case EMPTY_RESUME_RESTORE: return VERDICT_RESTORE;
        case EMPTY_WRITER_GONE:
        case EMPTY_WRITER_QUIET:
        case EMPTY_WRITER_LISTENS:
        case EMPTY_WRITER_HIDDEN: return judge_writer(s, finding);
        case EMPTY_BUCKET_FAILED:
        case EMPTY_ETCD_FAILED: return wait_because(s, NULL);
        case EMPTY_RESTORE_UNFINISHED:
        case EMPTY_RESTORE_OUTDATED:
        case EMPTY_BESIDE_BACKUP: return refuse(g, s, finding);
        }
    }
}

/* --- acting on it --- */

static bool is_report_due(struct guard *g, enum verdict verdict)
{
    if (verdict == g->reported && now_ms() < g->report_due_ms) return false;
    g->reported = verdict;
    g->report_due_ms = now_ms() + REPORT_MS;
    return true;
}

static void report_wait(const struct guarded_shard *s, enum verdict verdict)
{
    if (verdict == VERDICT_WATCH)
        log_warn("backup.found broker=%s text=\"restoring it, unless a broker writes it within "
                 "%d s\"",
                 s->config->broker.name, SILENCE_MS / 1000);
    else
        log_error("backup.start_waits broker=%s writer=\"%s\" why=\"%s\" text=\"a new store does "
                  "not start while it could displace a backup\"",
                  s->config->broker.name, s->backup.address, s->reason);
}

static void on_progress(void *ctx, const char *step, int64_t done, int64_t total)
{
    if (is_report_due(ctx, VERDICT_RESTORE))
        log_info("backup.restoring step=\"%s\" done=%" PRId64 " total=%" PRId64, step, done, total);
}

static void on_restored(void *ctx, err_t e, int64_t lineage, const struct backup_point *point)
{
    struct guard *g = ctx;
    char id[BACKUP_ID_BYTES];
    if (!e)
        log_warn("backup.restored lineage=%s point=%" PRId64 " point_ms=%" PRId64,
                 backup_id_text(lineage, id), point->number, point->time_ms);
    g->restore_error = e;
    real_loop_stop(g->loop);
}

static err_t restore_shard(struct guard *g, const struct guarded_shard *s)
{
    struct restore_options options = {
        .source = s->source,
        .root = s->config->store.root,
        .log_folder = s->config->store.log_folder,
        .takes_over = true,
        .is_unattended = true,
        .seed = random_seed(),
        .progress = on_progress,
        .done = on_restored,
        .ctx = g,
    };
    err_t e = backup_restore(&options);
    if (!e) real_loop_run(g->loop);
    return err_in(e ? e : g->restore_error, "backupRestoreIfEmpty: 'skylark store restore' into %s",
                  options.root);
}

/* Sets `deciding` to the first shard with the verdict. */
static enum verdict judge_shards(struct guard *g, const struct guarded_shard **deciding)
{
    enum verdict highest = VERDICT_START;
    *deciding = g->shards;
    for (size_t i = 0; i < g->count; i++) {
        enum verdict verdict = judge_shard(g, &g->shards[i]);
        if (verdict <= highest) continue;
        highest = verdict;
        *deciding = &g->shards[i];
    }
    return highest;
}

/* All shards are judged again after each restore, during which the original may have returned. */
static err_t run_rounds(struct guard *g, bool *is_outdated)
{
    for (;; *is_outdated = true) {
        const struct guarded_shard *s;
        tasks_refresh(&g->loop->tasks);
        enum verdict verdict = judge_shards(g, &s);
        if (verdict == VERDICT_START) return NULL;
        if (verdict == VERDICT_REFUSE) return err_new(ERR_REFUSED, "%s", s->reason);
        if (verdict == VERDICT_RESTORE) {
            err_t e = restore_shard(g, s);
            if (e) return e;
            continue;
        }
        if (is_report_due(g, verdict)) report_wait(s, verdict);
        sleep(POLL_SECONDS);
    }
}

/* A restore blocks its loop, and survives a kill. Process 1 ignores a signal without a handler. */
static void exit_at_once(int number)
{
    (void)number;
    _exit(EXIT_FINE);
}

static err_t guard_shards(struct config *const *shards, size_t count, bool *is_outdated)
{
    struct guard g = {.count = count};
    signal(SIGTERM, exit_at_once);
    signal(SIGINT, exit_at_once);
    err_t e = seal_keys_load(fs_real(), shards[0]->store.backup_key_file, &g.keys);
    if (!e) e = real_loop_new(&g.loop);
    for (size_t i = 0; !e && i < count; i++) {
        const struct config *c = g.shards[i].config = shards[i];
        g.shards[i].source = (struct backup_source){
            fs_real(), &g.loop->tasks,    object_store_options_of(c),
            &g.keys,   c->broker.cluster, c->broker.name,
        };
    }
    if (!e) e = run_rounds(&g, is_outdated);
    real_loop_free(g.loop);
    seal_keys_wipe(&g.keys);
    return e;
}

err_t empty_store_guard(struct config *const *shards, size_t count, bool *is_outdated)
{
    const struct config *c = shards[0];
    bool is_slave = c->store.role == SLAVE && !has_elections(c);
    bool has_backup = c->store.backup_key_file && c->store.backup_enable;
    err_t e = has_backup && !is_slave ? guard_shards(shards, count, is_outdated) : NULL;
    return e || *is_outdated ? e : start_empty_forget(c->store.root);
}

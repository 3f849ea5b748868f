/* The order of a conversion's steps. */
#include "store_tools/convert/conversion.h"

#include "codec/stored/record.h"

#include <inttypes.h>
#include <stdlib.h>

struct log_scan {
    struct conversion *c;
    err_t error;
};

static bool note_record(void *ctx, const struct view_file *file, const struct log_step *step)
{
    struct log_scan *scan = ctx;
    struct conversion *c = scan->c;
    const struct message *m = &step->message;
    (void)file;
    if (scan->error) return false;
    if (step->kind == LOG_RECORD || step->kind == LOG_BAD_CHECKSUM) convert_queues_note(c, m);
    /* Recovery drops a record that is torn after its body, so it must not count here. */
    if (step->kind != LOG_RECORD || (c->v.abort && !record_looks_written(m))) return true;
    c->log_end = step->at + step->size;
    c->store_host = m->store_host;
    convert_timers_note(c, m);
    convert_pops_note(c, m);
    convert_transactions_note(c, m);
    scan->error = conversion_check_memory(c);
    return !scan->error;
}

static void note_unreadable(void *ctx, const struct view_file *file, int64_t at, err_t e)
{
    struct log_scan *scan = ctx;
    (void)file;
    if (scan->error)
        err_drop(e, "the first error is reported");
    else
        scan->error = err_in(e, "read the commit log at offset %" PRId64, at);
}

static err_t scan_log(struct conversion *c)
{
    struct log_scan scan = {c, NULL};
    for (size_t i = 1; i < c->v.log_count; i++) {
        int64_t expected = c->v.log[i - 1].start + c->v.log[i - 1].size;
        if (c->v.log[i].start != expected)
            return err_new(ERR_CORRUPT,
                           "the commit log has no file at offset %" PRId64
                           ": check storePathCommitLog",
                           expected);
    }
    view_walk(&c->v, 0, &(struct view_walker){note_record, note_unreadable, &scan, "checking"});
    return scan.error;
}

static err_t import_users(const struct conversion *c, bool is_dry_run)
{
    char target[PATH_BYTES];
    view_path(&c->v, CONVERT_NEW, target);
    return c->has_users ? c->options->import_users(c->options->ctx, c->v.root, target, is_dry_run)
                        : NULL;
}

static err_t survey(struct conversion *c)
{
    struct tools_options options = *c->v.options;
    struct store_survey found;
    options.folder = c->v.root;
    err_t e = survey_for_conversion(&options, &found);
    if (!e) c->has_users = found.has_rocksdb_users;
    return e;
}

static err_t plan(struct conversion *c)
{
    err_t e = swap_check_disks(c);
    if (!e) e = convert_metadata_read(c);
    if (!e) e = convert_queues_read(c);
    if (!e) e = convert_timers_read(c);
    if (!e) e = convert_pops_read(c);
    if (!e) e = convert_transactions_read(c);
    if (!e && !c->v.log_bytes && c->queues.all.count)
        e = err_new(ERR_CORRUPT,
                    "the store has consume queues, but no commit log: check storePathCommitLog");
    if (!e) e = scan_log(c);
    if (!e) e = convert_transactions_plan(c);
    if (!e) e = convert_queues_plan(c);
    if (!e) convert_timers_plan(c);
    return e ? e : import_users(c, true);
}

/* The wheel is written before the pops, whose checkpoints the broker then adds to it. */
static err_t amend_store(void *ctx, struct store *store, struct inline_tasks *tasks)
{
    struct conversion *c = ctx;
    if (store_log_max(store) < c->log_end)
        return err_new(ERR_CORRUPT,
                       "recovery has ended the commit log at offset %" PRId64
                       ", where it was corrupt",
                       store_log_max(store));
    err_t e = convert_queues_write(c, store);
    if (!e) e = convert_timers_write(c, store, tasks);
    return e ? e : convert_pops_write(c, store, tasks);
}

static err_t build(struct conversion *c)
{
    struct rebuild_extras extras = {CONVERT_NEW, buf_slice(&c->queues.deleted_topics), amend_store,
                                    c};
    struct view source = c->v;
    if (!source.log_bytes) source.log_bytes = c->options->config->store.log_file_bytes;
    if (!c->layout.has_queue_files) { /* Any such files are from before the change to RocksDB. */
        source.queue_count = 0;
        source.queue_entries[QUEUE_OF_SINGLES] = source.options->queue_file_entries;
    }
    err_t e = swap_begin(c);
    if (!e) e = convert_metadata_write(c);
    if (!e) e = import_users(c, false);
    if (!e) e = rebuild_aside(&source, &extras);
    return e ? e : swap_commit(c);
}

/* Does all that comes before the first change. */
static err_t decide(struct conversion *c, enum convert_result *out)
{
    enum swap_state state = SWAP_NOT_STARTED;
    bool found = false;
    err_t e = swap_find_state(c, &state);
    if (e) return e;
    if (state == SWAP_COMMITTED) {
        *out = CONVERT_UNFINISHED;
        return NULL;
    }
    c->was_killed = c->v.abort;
    if (c->was_killed)
        buf_put_text(&c->notes, "The broker was not stopped cleanly, so its consumer offsets can "
                                "be a few seconds old.\n");
    if (state == SWAP_BUILDING) {
        c->v.abort = true; /* The interrupted run may have torn a record. */
        if (!c->options->is_dry_run) e = swap_undo_commit(c);
    }
    if (!e) e = survey(c);
    if (!e) e = java_layout_find(c, &found);
    found |= state == SWAP_BUILDING;
    if (!e && found) e = plan(c);
    if (!found && c->has_users)
        buf_put_text(
            &c->notes,
            "Import the users with 'skylark admin acl import --rocksdb DIR --store DIR'.\n");
    if (!e) *out = found ? CONVERT_POSSIBLE : CONVERT_NOTHING;
    return e;
}

static err_t convert(struct conversion *c)
{
    char kept[PATH_BYTES] = "";
    enum convert_result result = CONVERT_NOTHING;
    err_t e = decide(c, &result);
    if (e) return err_in(e, "nothing was changed");
    if (result != CONVERT_NOTHING && !c->options->is_dry_run) {
        if (result == CONVERT_POSSIBLE) e = build(c);
        if (!e) e = swap_finish(c, kept);
        if (e) return err_in(e, "the conversion is unfinished; repeat it when this is fixed");
        result = result == CONVERT_POSSIBLE ? CONVERT_DONE : CONVERT_RESUMED;
    }
    convert_print_summary(c, result, kept);
    return NULL;
}

static err_t lock_store(const struct conversion *c, struct file **out)
{
    char path[PATH_BYTES];
    view_path(&c->v, "lock", path);
    err_t e = fs_open(c->v.fs, path, c->options->is_dry_run ? FILE_WRITE : FILE_CREATE, out);
    if (!e) e = file_lock(*out);
    if (err_code(e) == ERR_LOCKED) return err_in(e, "stop the broker first");
    if (!c->options->is_dry_run || err_code(e) != ERR_NOT_FOUND) return e;
    err_drop(e, "a store without a lock file has no broker");
    return NULL;
}

static void conversion_done(struct conversion *c)
{
    struct map *maps[] = {&c->topics.rows,   &c->groups.rows,    &c->forbidden.rows,
                          &c->queues.all,    &c->timers.waiting, &c->timers.recalls,
                          &c->pops.unlogged, &c->halves.open,    NULL};
    for (struct map **map = maps; *map; map++) {
        map_done_with(*map, free);
    }
    convert_offsets_done(c);
    buf_done(&c->queues.deleted_topics);
    buf_done(&c->notes);
    buf_done(&c->key);
    view_close(&c->v);
}

err_t tools_convert(const struct tools_options *o, const struct convert_options *options)
{
    struct conversion c = {.options = options};
    struct file *lock = NULL;
    err_t e = view_open(&c.v, o);
    if (!e) e = lock_store(&c, &lock);
    if (!e) { /* A broker may have written until the lock was taken. */
        view_close(&c.v);
        e = view_open(&c.v, o);
    }
    if (!e) e = convert(&c);
    file_close(lock);
    conversion_done(&c);
    return e;
}

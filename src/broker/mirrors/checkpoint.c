/* The file config/mirrorProgress.json: the store ids of this cluster, and each mirror's checkpoint.
 * A checkpoint only shortens the search for marks, so a broker starts without one (invariant MR2).
 *
 * It also keeps what the marks of expired copies recorded. The log files of copies after the
 * checkpoint are kept, unless the disk is short of space.
 */
#include "broker/mirrors/mirrors.h"

#include "base/log.h"
#include "broker/replicated/replicated.h"
#include "store/hold.h"

#include <assert.h>
#include <stdlib.h>

enum { CHECKPOINT_PERIOD_MS = 2000, IDLE_LOG_BYTES = 16 << 20, BYTES_PER_MS = 100 };

void checkpoint_free(void *value)
{
    struct checkpoint *checkpoint = value;
    if (!checkpoint) return;
    buf_done(&checkpoint->progress);
    free(checkpoint);
}

/* --- the file --- */

static void put_checkpoint(struct json_out *w, const struct checkpoint *checkpoint)
{
    json_put_object(w);
    json_put_key(w, SLICE("createdMs"));
    json_put_i64(w, checkpoint->created_ms);
    json_put_key(w, SLICE("scanFrom"));
    json_put_i64(w, checkpoint->scan_from);
    json_put_key(w, SLICE("logEnd"));
    json_put_i64(w, checkpoint->log_end);
    json_put_key(w, SLICE("queues"));
    json_put_source(w, buf_slice(&checkpoint->progress));
    json_put_object_end(w);
}

static void encode_file(void *ctx, struct buf *out)
{
    const struct mirrors *mirrors = ctx;
    const struct map_entry *entry;
    struct json_out w;
    json_out_init(&w, out, JSON_STRICT);
    json_put_object(&w);
    json_put_key(&w, SLICE("storeId"));
    json_put_text(&w, slice_text(mirrors->store_id));
    json_put_key(&w, SLICE("siblings"));
    json_put_object(&w);
    for (size_t at = 0; (entry = map_next(&mirrors->siblings, &at));) {
        if (!store_id_is_valid(slice_text(entry->value))) continue;
        json_put_key(&w, entry->key);
        json_put_text(&w, slice_text(entry->value));
    }
    json_put_object_end(&w);
    json_put_key(&w, SLICE("mirrors"));
    json_put_object(&w);
    for (size_t at = 0; (entry = map_next(&mirrors->checkpoints, &at));) {
        json_put_key(&w, entry->key);
        put_checkpoint(&w, entry->value);
    }
    json_put_object_end(&w);
    json_put_object_end(&w);
}

static struct checkpoint *read_checkpoint(struct json *j)
{
    struct checkpoint *checkpoint = must_zero(sizeof *checkpoint);
    bool is_object = json_object(j);
    while (is_object && json_next(j)) {
        struct slice key = json_key(j);
        if (slice_eq(key, SLICE("createdMs"))) {
            checkpoint->created_ms = json_i64(j);
        } else if (slice_eq(key, SLICE("scanFrom"))) {
            checkpoint->scan_from = json_i64(j);
        } else if (slice_eq(key, SLICE("logEnd"))) {
            checkpoint->log_end = json_i64(j);
        } else if (slice_eq(key, SLICE("queues"))) {
            buf_clear(&checkpoint->progress);
            buf_put_slice(&checkpoint->progress, json_skip(j));
        } else {
            json_skip(j);
        }
    }
    if (!checkpoint->progress.n || checkpoint->scan_from < 0 ||
        checkpoint->scan_from > checkpoint->log_end) {
        json_fail(j, "a checkpoint is incomplete");
    }
    return checkpoint;
}

static void read_member(struct json *j, struct slice key, struct mirrors *mirrors)
{
    if (slice_eq(key, SLICE("storeId"))) {
        struct slice id = json_text(j);
        if (store_id_is_valid(id)) memcpy(mirrors->store_id, id.p, id.n);
    } else if (slice_eq(key, SLICE("siblings"))) {
        for (bool is_object = json_object(j); is_object && json_next(j);) {
            struct slice name = json_key(j), id = json_text(j);
            if (!name.n || !store_id_is_valid(id)) continue;
            free(map_put(&mirrors->siblings, name, must_dup(id)));
        }
    } else if (slice_eq(key, SLICE("mirrors"))) {
        for (bool is_object = json_object(j); is_object && json_next(j);) {
            struct slice name = json_key(j);
            if (!name.n) json_fail(j, "a mirror has no name");
            if (!json_ok(j)) break;
            checkpoint_free(map_put(&mirrors->checkpoints, name, read_checkpoint(j)));
        }
    } else {
        json_skip(j);
    }
}

static void forget_checkpoints(struct mirrors *mirrors)
{
    map_done_with(&mirrors->checkpoints, checkpoint_free);
    mirrors->checkpoints = MAP_EMPTY;
}

static err_t decode_file(void *ctx, struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct json j;
    json_begin(&j, text, &arena);
    bool is_object = json_object(&j);
    while (is_object && json_next(&j))
        read_member(&j, json_key(&j), ctx);
    err_t e = json_end(&j, "the mirrors' progress");
    if (e) forget_checkpoints(ctx);
    arena_done(&arena);
    return e;
}

static void log_unusable(struct slice mirror, const char *why)
{
    log_warn("mirror.checkpoint_unusable mirror=\"%.*s\" error=\"%s\" text=\"the position is "
             "read from the copies in the whole commit log\"",
             SLICE_ARG(mirror), why);
}

/* New messages will reuse the lost offsets, so a later start could no longer see this. */
static err_t withdraw_past_log_end(struct mirrors *mirrors)
{
    const struct map_entry *entry;
    bool has_withdrawn = false;
    for (size_t at = 0; (entry = map_next(&mirrors->checkpoints, &at));) {
        const struct checkpoint *checkpoint = entry->value;
        if (checkpoint->log_end <= store_log_max(mirrors->broker->store)) continue;
        log_unusable(entry->key, "the commit log ends before the checkpoint");
        checkpoint_free(map_remove(&mirrors->checkpoints, entry->key));
        has_withdrawn = true;
    }
    return has_withdrawn ? saver_write_now(&mirrors->saver) : NULL;
}

err_t checkpoints_open(struct mirrors *mirrors)
{
    static const struct table_format format = {TABLE_MIRRORS, encode_file, decode_file};
    struct broker *b = mirrors->broker;
    saved_table_init(&mirrors->saver, &format, mirrors, b->config_directory, b->options.fs,
                     b->tasks);
    err_t e = saved_table_load(&mirrors->saver);
    if (e) log_unusable(SLICE("*"), err_text(e));
    err_free(e);
    e = withdraw_past_log_end(mirrors);
    if (!e) replicated_attach(b, &mirrors->saver);
    return e;
}

err_t checkpoints_close(struct mirrors *mirrors)
{
    err_t e = saver_done(&mirrors->saver);
    forget_checkpoints(mirrors);
    return e;
}

/* --- one mirror --- */

static err_t load_progress(struct mirror *mirror, const struct checkpoint *checkpoint)
{
    struct arena arena = ARENA_EMPTY;
    struct json j;
    json_begin(&j, buf_slice(&checkpoint->progress), &arena);
    progress_read(&j, &mirror->progress);
    err_t e = json_end(&j, "the checkpoint");
    if (e) progress_done(&mirror->progress);
    arena_done(&arena);
    return e;
}

void checkpoint_restore(struct mirror *mirror)
{
    const struct mirrors *mirrors = mirror->owner;
    struct slice name = slice_text(mirror->name);
    const struct checkpoint *checkpoint = map_get(&mirrors->checkpoints, name);
    mirror->has_changed = true;
    if (mirrors->has_started) {
        /* The definition is new, so the log has no copy of it. */
        mirror->scan_from = -1;
        mirror->has_recovered = true;
        return;
    }
    mirror->scan_from = 0;
    if (!checkpoint || checkpoint->created_ms != mirror->created_ms) return;
    err_t e = load_progress(mirror, checkpoint);
    if (e) {
        log_unusable(name, err_text(e));
    } else {
        mirror->scan_from = checkpoint->scan_from;
    }
    err_free(e);
}

void checkpoint_stage(struct mirror *mirror)
{
    if (mirror->scan_from >= 0) return;
    struct json_out w;
    struct checkpoint *checkpoint = must_zero(sizeof *checkpoint);
    checkpoint->created_ms = mirror->created_ms;
    checkpoint->scan_from = appends_log_start(mirror);
    checkpoint->log_end = store_log_max(mirror->broker->store);
    assert(checkpoint->scan_from <= checkpoint->log_end);
    json_out_init(&w, &checkpoint->progress, JSON_STRICT);
    progress_write(&mirror->progress, &w);
    checkpoint_free(mirror->staged);
    mirror->staged = checkpoint;
    mirror->has_changed = false;
    mirror->checkpoint_due_ms = mirror_now_ms(mirror) + CHECKPOINT_PERIOD_MS +
                                (int64_t)checkpoint->progress.n / BYTES_PER_MS;
}

void checkpoint_save(struct mirror *mirror)
{
    struct mirrors *mirrors = mirror->owner;
    if (!mirror->staged) return;
    checkpoint_free(map_put(&mirrors->checkpoints, slice_text(mirror->name), mirror->staged));
    mirror->staged = NULL;
    saver_mark(&mirrors->saver);
}

static bool is_due(const struct mirror *mirror)
{
    if (mirror_now_ms(mirror) < mirror->checkpoint_due_ms) return false;
    const struct checkpoint *saved = map_get(&mirror->owner->checkpoints, slice_text(mirror->name));
    return mirror->has_changed || !saved ||
           store_log_max(mirror->broker->store) - saved->scan_from > IDLE_LOG_BYTES;
}

void checkpoint_advance(struct mirror *mirror)
{
    const struct checkpoint *saved = map_get(&mirror->owner->checkpoints, slice_text(mirror->name));
    if (saved && saver_is_clean(&mirror->owner->saver))
        mirror->durable_scan_from = saved->scan_from;
    if (!mirror->staged && is_due(mirror)) checkpoint_stage(mirror);
    if (mirror->staged && store_log_final(mirror->broker->store) >= mirror->staged->log_end) {
        checkpoint_save(mirror);
    }
}

void checkpoint_hold_log(const struct mirror *mirror)
{
    if (mirror->has_changed || mirror->staged || !list_empty(&mirror->appends) ||
        !saver_is_clean(&mirror->owner->saver))
        store_hold_recent(mirror->broker->store, "the unsaved progress of a mirror",
                          mirror->durable_scan_from);
}

void checkpoint_remove(struct mirrors *mirrors, struct slice name)
{
    struct checkpoint *checkpoint = map_remove(&mirrors->checkpoints, name);
    if (checkpoint) saver_mark(&mirrors->saver);
    checkpoint_free(checkpoint);
}

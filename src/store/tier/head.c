/* head.c: finds the newest manifest of a lineage, and checks whether the local log continues it. */
#include "store/tier/state.h"

/* These bytes of a record have its size, body checksum, offsets, born time and store time. */
enum { FINGERPRINT_BYTES = 76 };

static void request_closing(struct tier *t);

static void on_closing(struct tier *t)
{
    struct object_call *call = &t->job.call;
    err_t e = tier_unseal(&t->keys, call->key, &call->result);
    t->head.closing = (struct closing){0};
    if (!e && !closing_decode(buf_slice(&call->result), &t->head.closing))
        e = err_new(ERR_CORRUPT, "object %s is malformed", call->key);
    if (e && !t->may_abandon)
        tier_job_retry(&t->job, err_text(e), request_closing);
    else
        t->head.next(t);
    err_free(e);
}

static void request_closing(struct tier *t)
{
    tier_job_request(&t->job, OBJECT_GET, on_closing);
}

static void on_closed(struct tier *t)
{
    if (t->job.call.existed)
        request_closing(t);
    else
        t->head.next(t);
}

void tier_close_lineage(struct tier *t, uint64_t lineage, struct closing closing, tier_step *next)
{
    struct tier_draft *draft = &t->draft;
    t->head.closing = closing;
    t->head.next = next;
    buf_clear(&draft->plain);
    closing_encode(&closing, &draft->plain);
    tier_key_in_lineage(t->group, lineage, TIER_CLOSING, t->job.call.key);
    /* It outlives every key, so it has only a checksum. */
    tier_seal(NULL, t->job.call.key, buf_slice(&draft->plain), &draft->sealed);
    tier_job_put(&t->job, &draft->sealed, on_closed);
}

static void on_listed(struct tier *t)
{
    struct tier_head *head = &t->head;
    const char *text;
    for (size_t at = 0; (text = tier_job_next_key(&t->job, &t->job.call.result, &at));) {
        struct tier_key key = tier_key_parse(t->group, text);
        if (key.kind == KEY_CLOSING) head->is_closed = true;
        if (key.kind == KEY_MANIFEST && key.id.number < MANIFEST_NUMBER_MAX)
            head->position.number = key.id.number;
        if (!head->oldest) head->oldest = head->position.number;
    }
    if (t->job.call.has_more) {
        tier_job_request(&t->job, OBJECT_LIST, on_listed);
    } else if (head->is_closed) {
        tier_key_in_lineage(t->group, head->position.lineage, TIER_CLOSING, t->job.call.key);
        request_closing(t);
    } else {
        head->next(t);
    }
}

void tier_list_head(struct tier *t, struct tier_position from, tier_step *next)
{
    manifest_unref(&t->head.manifest);
    t->head = (struct tier_head){.asked = from, .position = {from.lineage}, .next = next};
    t->listed_ms = tasks_mono_ms(t->store->tasks);
    if (from.number) from.number--;
    tier_key_of_manifest(t->group, from, t->job.after);
    tier_key_in_lineage(t->group, from.lineage, TIER_MANIFESTS, t->job.call.key);
    tier_job_request(&t->job, OBJECT_LIST, on_listed);
}

err_t tier_read_fingerprint(const struct store *s, int64_t log_offset, uint64_t *out)
{
    uint8_t bytes[FINGERPRINT_BYTES] = {0};
    char path[PATH_BYTES];
    struct file *file;
    size_t size;
    int64_t position = log_offset % s->options.log_file_bytes;
    log_folders_find(&s->log_folders, s->fs, log_offset - position, path);
    err_t e = fs_open(s->fs, path, FILE_READ, &file);
    if (e) return e;
    e = file_read_at(file, position, bytes, sizeof bytes, &size);
    file_close(file);
    if (!e) *out = map_hash(slice_of(bytes, sizeof bytes));
    return e;
}

static err_t compare_fingerprint(struct tier *t)
{
    const struct manifest_header *header = &t->head.manifest->header;
    uint64_t fingerprint = 0;
    err_t e = tier_read_fingerprint(t->store, header->log_end, &fingerprint);
    if (fingerprint != header->log_fingerprint) t->head.fit = LOG_DIFFERS;
    return e;
}

static void on_compared(struct tier *t)
{
    if (t->job.e)
        tier_job_retry(&t->job, err_text(t->job.e), tier_advance);
    else
        t->head.next(t);
}

static enum log_fit compare_offsets(struct store *s, int64_t log_end)
{
    if (!log_end) return LOG_CONTINUES;
    if (log_end >= s->log.written) return LOG_ENDS_EARLIER;
    if (log_end >= store_log_final(s)) return LOG_NOT_FINAL;
    return log_end < store_log_min(s) ? LOG_STARTS_LATER : LOG_CONTINUES;
}

static void on_loaded(struct tier *t)
{
    struct tier_head *head = &t->head;
    int64_t log_end = head->manifest ? head->manifest->header.log_end : 0;
    head->fit = head->manifest ? compare_offsets(t->store, log_end) : LOG_DIFFERS;
    if (head->fit == LOG_NOT_FINAL)
        tier_job_retry(&t->job, NULL, tier_advance);
    else if (log_end && head->fit == LOG_CONTINUES)
        tier_job_work(&t->job, compare_fingerprint, on_compared);
    else
        head->next(t);
}

static err_t open_manifest(struct tier *t)
{
    struct object_call *call = &t->job.call;
    struct tier_head *head = &t->head;
    err_t e = tier_unseal_manifest(&t->keys, call->key, &call->result, &head->manifest);
    if (e || tier_position_eq(head->manifest->header.position, head->position)) return e;
    manifest_unref(&head->manifest);
    return err_new(ERR_CORRUPT, "object %s holds another manifest", call->key);
}

void tier_read_head(struct tier *t, tier_step *next)
{
    manifest_unref(&t->head.manifest);
    tier_key_of_manifest(t->group, t->head.position, t->job.call.key);
    tier_job_load(&t->job, open_manifest, next);
}

void tier_load_head(struct tier *t, tier_step *next)
{
    t->head.next = next;
    tier_read_head(t, on_loaded);
}

#include "store/cleaning/retention.h"

#include "codec/stored/record.h"
#include "store/log/mapped_file.h"

#include <stdlib.h>

enum { HEAD_BYTES = 96 };   /* the store time is among them, whatever hosts the record has */

/* A queue of a topic that has a time of its own. */
struct watched {
    struct queue_snapshot queue;
    int64_t reserved_ms;
    int64_t expired_below;       /* as the worker found it; -1: it did not */
};

static struct watched *watched_at(const struct retention *r, size_t i) { return (struct watched *)(void *)r->watched.p + i; }
static size_t watched_count(const struct retention *r) { return r->watched.n / sizeof(struct watched); }

/* --- what is wanted; thread: loop --- */

void retention_init(struct retention *r, const struct queues *queues)
{
    *r = (struct retention){.rules = MAP_EMPTY, .watched = BUF_EMPTY, .files = &queues->files};
}

void retention_done(struct retention *r)
{
    map_done_with(&r->rules, free);
    buf_done(&r->watched);
}

void retention_set(struct retention *r, struct slice topic, int64_t reserved_ms)
{
    if (reserved_ms < 0) {
        free(map_remove(&r->rules, topic));
        return;
    }
    int64_t *rule = must_alloc(sizeof *rule);
    *rule = reserved_ms;
    free(map_put(&r->rules, topic, rule));
}

void retention_prepare(struct retention *r, const struct queues *queues)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&r->rules, &at));) {
        struct queue_topic *t = map_get(&queues->topics, e->key);
        if (!t) continue;
        LIST_EACH(&t->queues, node) {
            struct watched w = {consume_queue_snapshot(LIST_OWNER(node, struct consume_queue, in_topic)), *(int64_t *)e->value, -1};
            if (w.queue.first >= 0) buf_put(&r->watched, &w, sizeof w);
        }
    }
}

/* --- searches; thread: worker --- */

/* What a search looks for: true from some entry on. */
struct goal {
    struct fs *fs;
    const struct retention_log *log;
    int64_t log_offset;
    int64_t store_ms;
    err_t (*reached)(const struct goal *g, struct queue_entry entry, bool *out);
};

/* The first entry that reaches the goal, or may; the end when none does. *out: zeros when it cannot be read. */
static err_t search(const struct retention *r, const struct queue_snapshot *q, const struct goal *g, int64_t *out_at, struct queue_entry *out)
{
    struct queue_view v;
    int64_t low = q->first, high = q->end;
    err_t e = NULL;
    queue_view_init(&v, r->files, q);
    while (low < high && !e) {
        int64_t middle = low + (high - low) / 2;
        struct queue_entry entry;
        bool reached = !consume_queue_probe(&v.queue, middle, &entry);
        if (!reached && !queue_entry_is_filler(entry)) e = g->reached(g, entry, &reached);
        if (reached) high = middle;
        else low = middle + 1;
    }
    if (!e) *out_at = low;
    if (!consume_queue_get(&v.queue, low, out)) *out = (struct queue_entry){0};
    queue_view_done(&v);
    return e;
}

static err_t reaches_place(const struct goal *g, struct queue_entry entry, bool *out)
{
    *out = entry.log_offset >= g->log_offset;
    return NULL;
}

static err_t reaches_time(const struct goal *g, struct queue_entry entry, bool *out)
{
    uint8_t head[HEAD_BYTES] = {0};
    char path[PATH_BYTES];
    struct file *f;
    size_t got = 0;
    *out = entry.log_offset >= g->log->end;   /* a damaged entry lets nothing expire */
    if (*out || entry.log_offset < g->log->first) return NULL;
    int64_t start = entry.log_offset - entry.log_offset % g->log->file_bytes;
    log_folders_find(g->log->folders, g->fs, start, path);
    err_t e = fs_open(g->fs, path, FILE_READ, &f);
    if (e) return e;
    e = file_read_at(f, entry.log_offset - start, head, sizeof head, &got);
    file_close(f);
    if (!e) *out = record_log_offset(head) != entry.log_offset || record_store_ms(head) >= g->store_ms;
    return e;
}

err_t retention_keeps(struct retention *r, const struct retention_log *log, int64_t start, int64_t modified_ms, int64_t usual_ms,
                      bool *out)
{
    struct goal goal = {.log_offset = start, .reached = reaches_place};
    *out = false;
    for (size_t i = 0; i < watched_count(r) && !*out; i++) {
        const struct watched *w = watched_at(r, i);
        struct queue_entry entry;
        int64_t at;
        if (w->reserved_ms <= usual_ms || modified_ms + w->reserved_ms <= log->now_ms) continue;
        err_t e = search(r, &w->queue, &goal, &at, &entry);
        if (e) return e;
        bool damaged = !queue_entry_is_written(entry) || entry.log_offset >= log->end;
        *out = at < w->queue.end && (damaged || entry.log_offset < start + log->file_bytes);
    }
    return NULL;
}

err_t retention_search(struct retention *r, const struct retention_log *log)
{
    for (size_t i = 0; i < watched_count(r); i++) {
        struct watched *w = watched_at(r, i);
        struct goal goal = {.fs = r->files->fs, .log = log, .store_ms = log->now_ms - w->reserved_ms, .reached = reaches_time};
        struct queue_entry entry;
        err_t e = search(r, &w->queue, &goal, &w->expired_below, &entry);
        if (e) return e;
    }
    return NULL;
}

/* --- thread: loop --- */

/* The rule may have changed since, or the topic may be another one of that name: then the next round tells. */
void retention_apply(struct retention *r, struct queues *queues)
{
    for (size_t i = 0; i < watched_count(r); i++) {
        const struct watched *w = watched_at(r, i);
        struct slice topic = queue_snapshot_topic(&w->queue);
        const int64_t *rule = map_get(&r->rules, topic);
        struct consume_queue *q = queues_find(queues, topic, w->queue.queue_id);
        if (w->expired_below >= 0 && q && q->kind == w->queue.kind && rule && *rule == w->reserved_ms) q->expired_below = w->expired_below;
    }
    buf_done(&r->watched);
}

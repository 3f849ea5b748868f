#include "store/queue/gap.h"

#include "base/log.h"
#include "store/log/log_walk.h"
#include "store/recovery/redispatch.h"

#include <inttypes.h>

struct search {
    struct gap *gap;
    struct queue_view view;
    struct log_walk walk;
    int64_t log_from, log_to;
};

static bool is_stopped(const struct search *s) { return atomic_load_explicit(&s->gap->stop, memory_order_relaxed); }

static err_t open_log(struct search *s, int64_t log_offset)
{
    char path[PATH_BYTES];
    int64_t start = log_offset - log_offset % s->gap->log_file_bytes;
    if (log_walk_is_open(&s->walk) && s->walk.start == start) return NULL;
    log_walk_close(&s->walk);
    log_folders_find(s->gap->folders, s->view.files.fs, start, path);
    return log_walk_open(&s->walk, s->view.files.fs, path, start);
}

/* The offset that a record states in this queue; negative when it is none of it. */
static int64_t offset_here(const struct search *s, const struct log_step *step)
{
    const struct message *m = &step->message;
    if ((step->kind != LOG_RECORD && step->kind != LOG_BAD_CHECKSUM) || !redispatch_has_entry(m)) return -1;
    return redispatch_offset_in(m, s->view.topic.name, s->view.queue.queue_id);
}

static bool is_sound(struct search *s, int64_t entry, struct queue_entry *e)
{
    struct log_step step = {.kind = LOG_NO_RECORD};
    if (!consume_queue_get(&s->view.queue, entry, e) || !queue_entry_is_written(*e)) return false;
    if (e->log_offset < s->gap->log_first || e->log_offset > s->gap->log_end - e->size) return false;
    err_t failed = open_log(s, e->log_offset);
    if (!failed) failed = log_walk_read(&s->walk, e->log_offset, &step);
    err_drop(failed, "a wider range of entries is rebuilt");
    return step.size == e->size && offset_here(s, &step) == e->queue_offset && redispatch_count(&step.message) == e->count;
}

/* The sound entry before the gap counts as part of it: the damage may begin in its last field. */
static void find_edges(struct search *s)
{
    struct gap *g = s->gap;
    struct queue_entry e;
    g->from = g->around;
    while (!g->begins_sound && g->from > g->queue.first && !is_stopped(s)) g->begins_sound = is_sound(s, --g->from, &e);
    s->log_from = g->begins_sound ? e.log_offset : g->log_first;
    g->to = g->around + 1;
    while (g->to < g->queue.end && !is_sound(s, g->to, &e) && !is_stopped(s)) g->to++;
    s->log_to = g->to < g->queue.end && !is_stopped(s) ? e.log_offset : g->log_end;
}

static void note(struct search *s, const struct log_step *step)
{
    int64_t offset = offset_here(s, step);
    if (offset < 0 || offset >= QUEUE_OFFSET_MAX) return;
    struct queue_entry e = redispatch_entry(&step->message, offset, &s->gap->delay_levels);
    buf_put(&s->gap->found, &e, sizeof e);
}

/* A walk reads far ahead, so what failed need not be here. Bytes that the disk does not give count as damaged, as for any reader: unless it
 * gives none at all. */
static err_t step_warily(struct search *s)
{
    struct log_step step;
    int64_t at = s->walk.at;
    err_t cause = log_walk_next_by_page(&s->walk, &step);
    if (!cause) {
        note(s, &step);
        return NULL;
    }
    err_t e = file_read_at(s->walk.file, 0, &(uint8_t){0}, 1, &(size_t){0});
    if (!e) log_warn("store.unreadable log_offset=%" PRId64 " text=\"%s\"", at, err_text(cause));
    err_free(cause);
    return e;
}

static err_t search_file(struct search *s, int64_t from)
{
    err_t e = open_log(s, from);
    log_walk_go_to(&s->walk, from);
    while (!e && s->walk.at < s->walk.end && s->walk.at < s->log_to && !is_stopped(s)) {
        struct log_step step;
        err_t failed = log_walk_next(&s->walk, &step);
        if (failed) e = step_warily(s);
        else note(s, &step);
        err_drop(failed, "a smaller range was read instead");
    }
    return e;
}

/* S21: a record between two that leave just room for it has that offset, whatever it states. */
static void correct_offsets(struct gap *g)
{
    struct queue_entry *found = (struct queue_entry *)(void *)g->found.p;
    size_t count = g->found.n / sizeof *found;
    int64_t behind = g->queue.kind == QUEUE_OF_SINGLES ? g->to : -1;
    for (size_t i = 1; i < count; i++) {
        int64_t left = queue_entry_end(found[i - 1]), next = i + 1 < count ? found[i + 1].queue_offset : behind;
        if (left + found[i].count == next) found[i].queue_offset = left;
    }
}

err_t gap_search(struct gap *g)
{
    struct search s = {.gap = g};
    queue_view_init(&s.view, g->files, &g->queue);
    err_t e = open_log(&s, g->log_first);   /* without descriptors no entry would seem sound */
    if (!e) find_edges(&s);
    for (int64_t at = s.log_from; !e && at < s.log_to; at += g->log_file_bytes - at % g->log_file_bytes) e = search_file(&s, at);
    correct_offsets(g);
    log_walk_close(&s.walk);
    queue_view_done(&s.view);
    return !e && is_stopped(&s) ? err_new(ERR_CLOSED, "the commit log scan was cancelled") : e;
}

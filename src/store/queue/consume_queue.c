#include "store/queue/consume_queue.h"

#include "base/memory_budget.h"
#include "codec/stored/record.h"
#include "os/bad_pages.h"
#include "store/log/mapped_file.h"
#include "store/queue/queue_tail.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    OPEN_MAX = 512,               /* below the usual limit of 1024 descriptors, with room for connections */
    PENDING_BYTES_KEPT = 64 << 10,
    PAGE_BYTES = 4096,
    BLOCK_BYTES = 64 << 10,       /* see begin_block() */
    RECENT_MS = 100,              /* A page counts as resident for so long after a write. */
    FEW = 100,
    AHEAD_BYTES = 4096,           /* read when more than one entry is asked for */
    KEPT_AHEAD_BYTES = 16 << 20,  /* of all queues whose file is closed */
    KEPT_AHEAD_BUDGET_PARTS = 64,
    LOOK_AROUND = 64,             /* entries: a search that met a damaged one looks at its neighbours */
    GAP_BYTES = 128 << 10,        /* so far behind what seems the end of a queue a start looks for more */
    SEARCHES_MAX = 16,            /* a search that was led astray begins again so often */
};

void queue_files_init(struct queue_files *f, struct fs *fs, const char *root, const int64_t file_entries[static QUEUE_KINDS])
{
    static const char *const names[QUEUE_KINDS] = {[QUEUE_OF_SINGLES] = "consumequeue", [QUEUE_OF_BATCHES] = "batchconsumequeue"};
    char path[PATH_BYTES];
    *f = (struct queue_files){.fs = fs};
    for (int i = 0; i < QUEUE_KINDS; i++) {
        snprintf(path, sizeof path, "%s/%s", root, names[i]);
        f->folder[i] = must_strdup(path);
        f->file_entries[i] = file_entries[i];
    }
    snprintf(path, sizeof path, "%s/consumequeue_ext", root);
    f->ext_folder = must_strdup(path);
    list_init(&f->open);
    list_init(&f->read_ahead);
    list_init(&f->dirty);
    list_init(&f->all);
}

void queue_files_done(struct queue_files *f)
{
    for (int i = 0; i < QUEUE_KINDS; i++) free(f->folder[i]);
    free(f->ext_folder);
}

void queue_files_borrow(const struct queue_files *f, struct queue_files *out)
{
    *out = (struct queue_files){.fs = f->fs, .ext_folder = f->ext_folder, .mend = f->mend};
    memcpy(out->folder, f->folder, sizeof out->folder);
    memcpy(out->file_entries, f->file_entries, sizeof out->file_entries);
    list_init(&out->open);
    list_init(&out->read_ahead);
    list_init(&out->dirty);
    list_init(&out->all);
}

struct consume_queue *consume_queue_new(struct queue_files *files, struct queue_topic *topic, int32_t queue_id)
{
    struct consume_queue *q = memory_table_add(must_zero(sizeof *q));
    q->files = files;
    q->topic = topic;
    q->kind = topic->kind;
    q->queue_id = queue_id;
    q->first = -1;
    q->min_log_first = -1;
    list_node_init(&q->in_open);
    list_node_init(&q->in_dirty);
    list_node_init(&q->journal.in_changed);
    list_add(&files->all, &q->journal.in_cycle);
    list_add(&topic->queues, &q->in_topic);
    return q;
}

/* For another one of the same queue. */
static void leave_file(struct consume_queue *q)
{
    if (!list_linked(&q->in_open)) return;
    if (q->file) q->files->open_count--;
    else q->files->read_ahead_count--;
    file_close(q->file);
    q->file = NULL;
    buf_done(&q->seen);
    list_remove(&q->in_open);
}

static void close_file(struct consume_queue *q)
{
    leave_file(q);
    buf_done(&q->last_page);
}

static void announce_change(struct consume_queue *q)
{
    if (q->files->before_change && !q->deleted) q->files->before_change(q->files->before_change_ctx, q);
}

static void leave_lists(struct consume_queue *q)
{
    queue_tail_cut(q, 0);
    list_remove(&q->in_dirty);
    list_remove(&q->journal.in_changed);
    list_remove(&q->journal.in_cycle);
}

void consume_queue_mark_deleted(struct consume_queue *q)
{
    announce_change(q);
    consume_queue_rest(q);
    leave_lists(q);
    q->deleted = true;
    consume_queue_count(q);
}

void consume_queue_free(struct consume_queue *q)
{
    close_file(q);
    buf_done(&q->pending);
    leave_lists(q);
    list_remove(&q->in_topic);
    memory_table_free(q);
}

void consume_queue_rest(struct consume_queue *q)
{
    close_file(q);
    if (!q->pending.n) buf_done(&q->pending);
}

static struct consume_queue *oldest_in(struct list *queues) { return LIST_OWNER(list_first(queues), struct consume_queue, in_open); }

void queue_files_rest(struct queue_files *f)
{
    while (f->open_count) consume_queue_rest(oldest_in(&f->open));
    while (f->read_ahead_count) consume_queue_rest(oldest_in(&f->read_ahead));
}

void consume_queue_count(struct consume_queue *q)
{
    int64_t now = q->deleted ? 0 : consume_queue_max(q);
    q->files->counted = (int64_t)((uint64_t)q->files->counted + (uint64_t)(now - q->counted));   /* damaged files may state anything */
    q->counted = now;
}

struct queue_snapshot consume_queue_snapshot(const struct consume_queue *q)
{
    struct queue_snapshot s = {.first = q->first, .end = queue_stored_end(q), .kind = q->kind, .queue_id = q->queue_id, .topic_bytes = (uint8_t)q->topic->name.n};
    memcpy(s.topic, q->topic->name.p, s.topic_bytes);
    return s;
}

void queue_view_init(struct queue_view *v, const struct queue_files *files, const struct queue_snapshot *q)
{
    queue_files_borrow(files, &v->files);
    v->topic = (struct queue_topic){.name = queue_snapshot_topic(q), .kind = q->kind};
    v->queue = (struct consume_queue){.files = &v->files, .topic = &v->topic, .first = q->first, .end = q->end, .kind = q->kind, .queue_id = q->queue_id};
    list_node_init(&v->queue.in_open);
}

void queue_view_done(struct queue_view *v) { close_file(&v->queue); }

void consume_queue_folder(const struct consume_queue *q, char out[static PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%s/%.*s/%d", q->files->folder[q->kind], SLICE_ARG(q->topic->name), q->queue_id);
}

static int64_t min_of(int64_t a, int64_t b) { return a < b ? a : b; }
static int64_t entry_bytes(const struct consume_queue *q) { return queue_kind_entry_bytes(q->kind); }
static int64_t file_first(const struct consume_queue *q, int64_t entry) { return entry - entry % consume_queue_file_entries(q); }
static int64_t file_bytes(const struct consume_queue *q) { return consume_queue_file_entries(q) * entry_bytes(q); }
static int64_t first_entry(const struct consume_queue *q) { return q->first > 0 ? q->first : 0; }

/* The entry whose bytes these are. */
static struct queue_entry get_entry(const struct consume_queue *q, const uint8_t *p, int64_t entry)
{
    return q->kind == QUEUE_OF_BATCHES ? batch_entry_get(p) : queue_entry_get(p, entry);
}

static void entry_path(const struct consume_queue *q, int64_t first, char out[static PATH_BYTES])
{
    char folder[PATH_BYTES - FILE_NAME_DIGITS - 1];
    snprintf(folder, sizeof folder, "%s/%.*s/%d", q->files->folder[q->kind], SLICE_ARG(q->topic->name), q->queue_id);
    segment_path(out, folder, first * entry_bytes(q));
}

/* A queue with a backlog keeps the entries that were read ahead. Otherwise, among more queues than
 * open files, each pull would open, read and close one. */
static void close_oldest_file(struct queue_files *all)
{
    struct consume_queue *q = oldest_in(&all->open);
    struct buf seen = q->seen;
    bool keeps = all->cold && !all->cold->waits && seen.n > AHEAD_BYTES / 2 && seen.cap <= AHEAD_BYTES &&
                 q->seen_first + (int64_t)seen.n / entry_bytes(q) < queue_stored_end(q);
    if (keeps) q->seen = BUF_EMPTY;
    consume_queue_rest(q);
    if (!keeps) return;
    q->seen = seen;
    list_add(&all->read_ahead, &q->in_open);
    if (++all->read_ahead_count * AHEAD_BYTES > memory_budget_cap(KEPT_AHEAD_BYTES, KEPT_AHEAD_BUDGET_PARTS))
        consume_queue_rest(oldest_in(&all->read_ahead));
}

static void keep_open(struct consume_queue *q, struct file *f, int64_t first)
{
    struct queue_files *all = q->files;
    leave_file(q);
    if (all->open_count >= OPEN_MAX) close_oldest_file(all);
    q->file = f;
    q->file_first = first;
    list_add(&all->open, &q->in_open);
    all->open_count++;
}

/* The file that holds an entry becomes the open one. */
static err_t open_file_as(struct consume_queue *q, int64_t entry, enum file_mode mode)
{
    int64_t first = file_first(q, entry);
    if (q->file && q->file_first == first) {
        list_remove(&q->in_open);
        list_add(&q->files->open, &q->in_open);
        return NULL;
    }
    char path[PATH_BYTES];
    struct file *f;
    entry_path(q, first, path);
    err_t e = fs_open(q->files->fs, path, mode, &f);
    if (!e) keep_open(q, f, first);
    return e;
}

static err_t open_file(struct consume_queue *q, int64_t entry) { return open_file_as(q, entry, FILE_WRITE); }

/* Files are sparse: a queue with few messages takes few blocks. */
static err_t make_file(struct consume_queue *q, int64_t entry)
{
    char path[PATH_BYTES];
    struct file *f;
    int64_t first = file_first(q, entry);
    consume_queue_folder(q, path);
    err_t e = fs_make_folder(q->files->fs, path);
    if (e) return e;
    entry_path(q, first, path);
    e = fs_open(q->files->fs, path, FILE_CREATE, &f);
    if (e) return e;
    e = file_set_size(f, file_bytes(q));
    if (e) {
        q->half_made = true;
        file_close(f);
        return e;
    }
    q->new_files = true;
    if (q->first < 0) q->first = first;
    keep_open(q, f, first);
    return NULL;
}

static err_t open_or_make(struct consume_queue *q, int64_t entry)
{
    if (q->half_made && entry == file_first(q, entry)) return make_file(q, entry);
    err_t e = open_file(q, entry);
    if (err_code(e) != ERR_NOT_FOUND) return e;
    err_free(e);   /* the usual way a new file begins */
    return make_file(q, entry);
}

void consume_queue_mark_dirty(struct consume_queue *q, int64_t from)
{
    if (list_linked(&q->in_dirty)) {
        if (from < q->dirty_from) q->dirty_from = from;
        return;
    }
    q->dirty_from = from;
    list_add(&q->files->dirty, &q->in_dirty);
}

/* A queue that has filled one block gets each further one as a whole, of the zeros that it reads as anyway: the kernel then keeps it in one
 * piece of memory instead of sixteen, as it does with the log's (decision 3). */
static void begin_block(struct consume_queue *q, int64_t at, size_t bytes)
{
    static uint8_t zeros[BLOCK_BYTES];   /* not const: it would take room in the program */
    int64_t block = (at + (int64_t)bytes - 1) / BLOCK_BYTES * BLOCK_BYTES;
    if (block < at || !block || bytes >= BLOCK_BYTES) return;
    err_drop(file_write_at(q->file, block, zeros,
                           (size_t)min_of(BLOCK_BYTES, file_bytes(q) - block)),
             "preallocation is optional; the write may still succeed");
}

/* `end` is where the entries end in the open file. */
RARE_PATH static void learn_last_page(struct consume_queue *q, int64_t end)
{
    size_t bytes = (size_t)(end % PAGE_BYTES), got = 0;
    buf_clear(&q->last_page);
    err_t e = file_read_cached(q->file, end - (int64_t)bytes, buf_take(&q->last_page, bytes), bytes, &got);
    if (e || got < bytes) buf_clear(&q->last_page);
    err_drop(e, "retried at the next write");
}

static void keep_last(struct buf *b, size_t bytes)
{
    if (b->n == bytes) return;
    memmove(b->p, b->p + b->n - bytes, bytes);
    b->n = bytes;
    if (b->cap > PENDING_BYTES_KEPT) b->p = must_realloc(b->p, b->cap = PAGE_BYTES);
}

/* Before the kernel lets a part of a page be written that has left its cache, it reads the page, and the loop waits for a disk that may be
 * busy. So entries are written with those before them in their page, and with the zeros behind them. */
static err_t write_whole_pages(struct consume_queue *q, int64_t at, struct slice entries)
{
    struct buf *b = &q->last_page;
    int64_t end = at + (int64_t)entries.n;
    size_t zeros = (size_t)(min_of((end + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES, file_bytes(q)) - end), last = (size_t)(end % PAGE_BYTES);
    bool again = b->cap;   /* among very many queues a file is closed before its second write, and nothing is worth learning */
    if (b->n != (size_t)(at % PAGE_BYTES)) buf_clear(b);
    buf_put_slice(b, entries);
    buf_reserve(b, zeros);
    memset(b->p + b->n, 0, zeros);
    err_t e = file_write_past_errors(q->file, end - (int64_t)b->n, b->p, b->n + zeros);
    if (e) b->n -= entries.n;
    else if (last <= b->n) keep_last(b, last);
    else if (again) learn_last_page(q, end);
    else buf_clear(b);
    return e;
}

/* A busy queue need not copy its page for each message, because the last write has left it in memory. */
static err_t append_entries(struct consume_queue *q, int64_t at, struct slice entries)
{
    size_t used = (size_t)(at % PAGE_BYTES);
    int64_t now_ms = tasks_mono_ms(q->files->cold->tasks);
    bool is_resident = used && q->last_page.n == used && now_ms - q->written_ms < RECENT_MS;
    q->written_ms = now_ms;
    if (!is_resident || used + entries.n >= PAGE_BYTES) return write_whole_pages(q, at, entries);
    err_t e = file_write_past_errors(q->file, at, entries.p, entries.n);
    if (!e) buf_put_slice(&q->last_page, entries);
    return e;
}

/* Writes entries that lie in one file. */
static err_t write_in_file(struct consume_queue *q, int64_t entry, const uint8_t *p, size_t bytes)
{
    err_t e = open_or_make(q, entry);
    if (e) return e;
    int64_t at = (entry - q->file_first) * entry_bytes(q);
    begin_block(q, at, bytes);
    bool starting = !q->files->cold;   /* what lies behind the end is still to be looked at */
    e = starting ? file_write_past_errors(q->file, at, p, bytes) : append_entries(q, at, slice_of(p, bytes));
    if (!e) consume_queue_mark_dirty(q, entry);
    return e;
}

/* Entries that end here are written. */
static void advance_max(struct consume_queue *q, const uint8_t *end)
{
    if (q->kind != QUEUE_OF_BATCHES) return;
    if (q->max == 0) q->min_log_first = -1;   /* its first message need not have the offset 0 */
    q->max = queue_entry_end(batch_entry_get(end - BATCH_ENTRY_BYTES));
}

/* Returns how many of the bytes from this entry on lie in its file. */
static size_t bytes_in_file(const struct consume_queue *q, int64_t entry, size_t bytes)
{
    size_t left = (size_t)((file_first(q, entry) + consume_queue_file_entries(q) - entry) * entry_bytes(q));
    return bytes < left ? bytes : left;
}

static err_t write_tail(struct consume_queue *q)
{
    announce_change(q);
    while (q->tail.n) {
        size_t n = bytes_in_file(q, queue_stored_end(q), q->tail.n);
        err_t e = write_in_file(q, queue_stored_end(q), q->tail.p, n);
        if (e) return e;
        queue_tail_drop_oldest(q, (int64_t)n / entry_bytes(q));
    }
    return NULL;
}

err_t consume_queue_write(struct consume_queue *q)
{
    size_t done = 0;
    err_t e = q->pending.n ? write_tail(q) : NULL;
    while (done < q->pending.n && !e) {
        size_t n = bytes_in_file(q, q->end, q->pending.n - done);
        e = write_in_file(q, q->end, q->pending.p + done, n);
        if (e) break;
        done += n;
        q->end += (int64_t)n / entry_bytes(q);
        advance_max(q, q->pending.p + done);
    }
    q->pending.n -= done;
    if (q->pending.n && done) memmove(q->pending.p, q->pending.p + done, q->pending.n);
    if (q->pending.cap > PENDING_BYTES_KEPT && !q->pending.n) buf_done(&q->pending);
    return e;
}

err_t consume_queue_make_files(struct consume_queue *q, int64_t from, int64_t to)
{
    err_t e = NULL;
    for (int64_t at = file_first(q, from); at < to && !e; at += consume_queue_file_entries(q))
        if (at >= q->first) e = open_or_make(q, at);
    return e;
}

static err_t overwrite_in_file(struct consume_queue *q, int64_t entry, const struct queue_entry *entries, size_t n)
{
    struct buf bytes = BUF_EMPTY;
    err_t e = open_file(q, entry);
    if (e) return e;
    for (size_t i = 0; i < n; i++) consume_queue_encode(q, &entries[i], &bytes);
    e = file_write_past_errors(q->file, (entry - q->file_first) * entry_bytes(q), bytes.p, bytes.n);
    consume_queue_mark_dirty(q, entry);
    buf_done(&bytes);
    return e;
}

err_t consume_queue_overwrite(struct consume_queue *q, int64_t entry, const struct queue_entry *entries, size_t n)
{
    err_t e = NULL;
    buf_clear(&q->seen);
    buf_clear(&q->last_page);
    q->min_log_first = -1;
    for (int64_t at = entry, end = entry + (int64_t)n, next; at < end && !e; at = next) {
        next = min_of(end, file_first(q, at) + consume_queue_file_entries(q));
        if (at >= q->first) e = overwrite_in_file(q, at, entries + (at - entry), (size_t)(next - at));
    }
    return e;
}

void consume_queue_put_fillers(struct consume_queue *q, int64_t queue_offset, struct queue_entry last)
{
    struct queue_entry filler = queue_entry_filler();
    for (int64_t i = q->end; i < queue_offset; i++) consume_queue_put(q, i + 1 < queue_offset ? &filler : &last);
}

static err_t begin_with_fillers(struct consume_queue *q, int64_t queue_offset, struct queue_entry last_filler)
{
    assert(q->pending.n == 0 && q->kind == QUEUE_OF_SINGLES);
    char folder[PATH_BYTES];
    consume_queue_folder(q, folder);
    announce_change(q);
    close_file(q);
    err_t e = fs_remove_tree(q->files->fs, folder);
    if (e) return e;
    queue_tail_cut(q, 0);
    q->journal.due_end = 0;
    q->first = q->min_log_first = -1;
    q->end = file_first(q, queue_offset);
    consume_queue_put_fillers(q, queue_offset, last_filler);
    return consume_queue_write(q);
}

err_t consume_queue_begin_at(struct consume_queue *q, int64_t queue_offset)
{
    return begin_with_fillers(q, queue_offset, queue_entry_filler());
}

err_t consume_queue_begin_empty(struct consume_queue *q, int64_t queue_offset, int64_t log_file_bytes)
{
    return begin_with_fillers(q, queue_offset, queue_entry_last_filler(log_file_bytes));
}

/* Entries in an unreadable page read as zeros, and are then rebuilt like lost ones. The pages around them show that the disk works. */
static err_t read_around_bad_pages(struct consume_queue *q, int64_t at, uint8_t *out, size_t bytes, size_t *out_got)
{
    size_t before = (size_t)min_of(at, PAGE_BYTES), size = before + bytes + PAGE_BYTES, got = 0;
    uint8_t *room = must_alloc(size);
    err_t e = file_read_past_errors(q->file, at - (int64_t)before, room, size, &got);
    *out_got = got > before ? (size_t)min_of((int64_t)(got - before), (int64_t)bytes) : 0;
    memcpy(out, room + before, *out_got);
    free(room);
    return e;
}

/* n entries of one file become those that are seen; none when they cannot be read. */
static void see(struct consume_queue *q, int64_t from, int64_t n)
{
    char path[PATH_BYTES];
    struct cold *cold = q->files->cold;
    bool waits = !cold || cold->waits || cold->queue_waits;
    int64_t at = (from - file_first(q, from)) * entry_bytes(q);
    size_t bytes = (size_t)(n * entry_bytes(q)), got = 0;
    err_t e = open_file_as(q, from, waits ? FILE_WRITE : FILE_WRITE_CACHED);
    buf_clear(&q->seen);
    bool is_open = !e;
    if (is_open) e = (waits ? file_read_at : file_read_cached)(q->file, at, buf_take(&q->seen, bytes), bytes, &got);
    if (is_open && err_code(e) == ERR_IO) {
        err_drop(e, "the read is repeated page by page");
        e = read_around_bad_pages(q, at, q->seen.p, bytes, &got);
    }
    q->seen.n = e ? 0 : got;
    q->seen_first = from;
    if (!waits && err_code(e) == ERR_NOT_IN_MEMORY) {
        entry_path(q, file_first(q, from), path);
        cold_meet_queue(cold, path, at);
    }
    err_drop(e, "the entries are treated as missing");
}

/* How many entries are seen from this one on. */
static int64_t seen_from(const struct consume_queue *q, int64_t from)
{
    return from < q->seen_first ? 0 : q->seen_first + (int64_t)q->seen.n / entry_bytes(q) - from;
}

/* With get_entry(), gcc copies each entry through the stack, which stalls the processor. */
static size_t get_entries(const struct consume_queue *q, const uint8_t *p, int64_t from, int64_t count, struct queue_entry *out)
{
    if (q->kind == QUEUE_OF_BATCHES) {
        for (int64_t i = 0; i < count; i++) out[i] = batch_entry_get(p + i * BATCH_ENTRY_BYTES);
    } else {
        for (int64_t i = 0; i < count; i++) out[i] = queue_entry_get(p + i * QUEUE_ENTRY_BYTES, from + i);
    }
    return (size_t)count;
}

/* A consumer that keeps up is served from the copy of the last page, without a system call. */
static size_t read_file(struct consume_queue *q, int64_t from, size_t n, struct queue_entry *out)
{
    enum { AT_ONCE = 128 };
    int64_t left = min_of(file_first(q, from) + consume_queue_file_entries(q), queue_stored_end(q)) - from;
    int64_t count = min_of(n < AT_ONCE ? (int64_t)n : AT_ONCE, left), ahead = min_of(AHEAD_BYTES / entry_bytes(q), left);
    size_t newer_bytes = (size_t)((queue_stored_end(q) - from) * entry_bytes(q));
    if (newer_bytes <= q->last_page.n) return get_entries(q, q->last_page.p + q->last_page.n - newer_bytes, from, count, out);
    if (seen_from(q, from) < count) see(q, from, count > 1 && count < ahead ? ahead : count);
    count = min_of(count, seen_from(q, from));
    return count ? get_entries(q, q->seen.p + (from - q->seen_first) * entry_bytes(q), from, count, out) : 0;
}

size_t consume_queue_read(struct consume_queue *q, int64_t from, size_t n, struct queue_entry *out)
{
    if (from < 0 || from >= q->end || !n) return 0;
    int64_t stored = queue_stored_end(q);
    size_t got = from < stored ? read_file(q, from, n, out) : 0;
    if (from + (int64_t)got < stored) return got;
    for (; got < n && from + (int64_t)got < q->end; got++) out[got] = queue_tail_get(q, from + (int64_t)got);
    return got;
}

static bool get_written(struct consume_queue *q, int64_t at, struct queue_entry *out) { return consume_queue_get(q, at, out) && queue_entry_is_written(*out); }

/* Not the first entry behind a gap, which may have lost its first bytes. */
static bool get_untorn(struct consume_queue *q, int64_t at, struct queue_entry *out)
{
    struct queue_entry two[2];
    if (at == file_first(q, at)) return get_written(q, at, out);
    if (consume_queue_read(q, at - 1, 2, two) < 2) return false;
    *out = two[1];
    return queue_entry_is_written(two[0]) && queue_entry_is_written(two[1]);
}

bool consume_queue_probe(struct consume_queue *q, int64_t at, struct queue_entry *out)
{
    for (int64_t step = 1; at < q->end - 1; at += step, step *= 2)
        if (get_untorn(q, at, out)) return true;
    return get_untorn(q, q->end - 1, out);
}

bool consume_queue_any(struct consume_queue *q, int64_t entry, struct queue_entry *out)
{
    if (entry < q->end) return consume_queue_get(q, entry, out);
    int64_t at = (entry - q->end) * entry_bytes(q);
    if (at >= (int64_t)q->pending.n) return false;
    *out = get_entry(q, q->pending.p + at, entry);
    return true;
}

bool consume_queue_last(struct consume_queue *q, struct queue_entry *out)
{
    int64_t end = q->end + (int64_t)q->pending.n / entry_bytes(q);
    return end > 0 && consume_queue_any(q, end - 1, out);
}

int64_t consume_queue_pending_end(const struct consume_queue *q)
{
    if (q->kind != QUEUE_OF_BATCHES) return q->end + (int64_t)q->pending.n / entry_bytes(q);
    return q->pending.n ? queue_entry_end(batch_entry_get(q->pending.p + q->pending.n - BATCH_ENTRY_BYTES)) : q->max;
}

/* The offset behind the messages of the entries below `end`, of which the last ones may be damaged. */
static void find_max(struct consume_queue *q)
{
    struct queue_entry e;
    if (q->kind != QUEUE_OF_BATCHES) return;
    q->max = 0;
    for (int64_t i = q->end; i-- > first_entry(q) && q->end - i <= LOOK_AROUND && !q->max;)
        if (get_written(q, i, &e)) q->max = queue_entry_end(e);
}

void consume_queue_cut(struct consume_queue *q, int64_t end)
{
    announce_change(q);
    queue_tail_cut(q, end);
    if (q->journal.due_end > end) q->journal.due_end = end;
    q->end = end;
    q->min_log_first = -1;
    buf_clear(&q->pending);
    buf_clear(&q->seen);
    buf_clear(&q->last_page);
    find_max(q);
}

/* --- the files on disk --- */

static void collect_file(void *ctx, const char *name)
{
    int64_t start;
    if (segment_start(name, &start)) buf_put(ctx, &start, sizeof start);
}

/* The first entry of a file. */
static int64_t start_at(const struct consume_queue *q, const struct buf *starts, size_t i)
{
    int64_t start;
    memcpy(&start, starts->p + i * sizeof start, sizeof start);
    return start / entry_bytes(q);
}

static err_t make_full_size(struct consume_queue *q, const char *path)
{
    struct file *f;
    err_t e = fs_open(q->files->fs, path, FILE_WRITE, &f);
    if (e) return e;
    e = file_set_size(f, file_bytes(q));
    file_close(f);
    return e;
}

/* An empty file is one whose name survived a power cut: what it held will be written again.
 * *used_end: the entry up to which it takes room on the disk. */
static err_t check_size(struct consume_queue *q, int64_t first, bool last, bool *remove, int64_t *used_end)
{
    char path[PATH_BYTES];
    struct file_info info;
    entry_path(q, first, path);
    err_t e = fs_info(q->files->fs, path, &info);
    if (e) return e;
    bool too_short = info.size == 0 || (q->files->mend && info.size < file_bytes(q) && first == file_first(q, first));
    *remove = info.size == 0 && last;
    if (too_short) segment_tell_short(path, info.size, *remove);
    if (*remove) return fs_remove(q->files->fs, path);
    *used_end = first + min_of(info.disk_bytes, file_bytes(q)) / entry_bytes(q);
    if (too_short) return make_full_size(q, path);
    if (info.size == file_bytes(q)) return NULL;
    return err_new(ERR_CORRUPT, "%s has %" PRId64 " bytes, but the configured size is %" PRId64
                   " bytes: set mappedFileSizeConsumeQueue (for batch queues, "
                   "mapperFileSizeBatchConsumeQueue) to the value that the store was created with",
                   path, info.size, file_bytes(q));
}

static bool points_below(struct queue_entry e, int64_t log_limit)
{
    return queue_entry_is_written(e) && (queue_entry_is_filler(e) || e.log_offset <= log_limit - e.size);
}

static bool entry_is_good(struct consume_queue *q, int64_t at, int64_t log_limit)
{
    struct queue_entry e;
    return consume_queue_get(q, at, &e) && points_below(e, log_limit);
}

static int64_t search_end(struct consume_queue *q, int64_t low, int64_t high, int64_t log_limit)
{
    struct queue_entry few[FEW];
    size_t n = consume_queue_read(q, low, FEW, few), good = 0;   /* where most of very many queues end: one read, and no search */
    while (good < n && points_below(few[good], log_limit)) good++;
    low += (int64_t)good;
    if (good < n) return low;
    for (int64_t step = FEW; step < high - low; step *= 4) {   /* from the front: a look into the empty rest makes the kernel clear pages */
        if (entry_is_good(q, low + step, log_limit)) low += step + 1;
        else high = low + step;
    }
    while (low < high) {
        int64_t middle = low + (high - low) / 2;
        if (entry_is_good(q, middle, log_limit)) low = middle + 1;
        else high = middle;
    }
    return low;
}

/* The last of the first `run` good entries in a row that come soon; -1: there are none. */
static int64_t good_behind(struct consume_queue *q, int64_t at, int64_t used_end, int run, int64_t log_limit)
{
    struct queue_entry entries[LOOK_AROUND];
    int64_t reach = min_of(at + GAP_BYTES / entry_bytes(q), used_end);
    int good = 0;
    for (size_t n = 1; at < reach && n; at += (int64_t)n) {
        n = consume_queue_read(q, at, (size_t)min_of(reach - at, LOOK_AROUND), entries);
        for (size_t i = 0; i < n; i++) {
            good = points_below(entries[i], log_limit) ? good + 1 : 0;
            if (good == run) return at + (int64_t)i;
        }
    }
    return -1;
}

static bool follows(const struct consume_queue *q, struct queue_entry a, struct queue_entry b)
{
    if (q->kind != QUEUE_OF_BATCHES) return b.log_offset >= a.log_offset;   /* a hole repeats the entry behind it */
    return b.log_offset > a.log_offset && b.queue_offset >= queue_entry_end(a);
}

/* An entry lies in two sectors now and then. When the power took the first one, with the upper half of its place, it points to where
 * older ones point; but not behind those that really do. */
static int64_t end_in_order(struct consume_queue *q, int64_t low, int64_t end, int64_t log_limit)
{
    struct queue_entry entries[LOOK_AROUND];
    int64_t from = end - low < LOOK_AROUND ? low : end - LOOK_AROUND;
    size_t n = consume_queue_read(q, from, (size_t)(end - from), entries);
    for (size_t i = 0; i < n; i++)
        if (!points_below(entries[i], log_limit) || (i > 0 && !follows(q, entries[i - 1], entries[i]))) return from + (int64_t)i;
    return end;
}

static int64_t end_after_power_cut(struct consume_queue *q, int64_t low, int64_t high, int64_t log_limit)
{
    int64_t end = search_end(q, low, high, log_limit), before;
    do before = end, end = end_in_order(q, low, end, log_limit);
    while (end < before);
    return end;
}

/* S6: what is good is a prefix. Entries are in the order of the log, so all behind the first one that points too far, or that
 * was lost and reads as zeros, is to be written again. But after a good stop one that is damaged, with good ones behind it, is not the
 * end. After a bad one it is, since a power cut may have brought back entries of an earlier run behind it; the log has to say then. */
static int64_t good_end(struct consume_queue *q, int64_t low, int64_t used_end, int64_t log_limit)
{
    if (q->files->mend) {
        int64_t end = end_after_power_cut(q, low, low + consume_queue_file_entries(q), log_limit);
        q->spoiled = good_behind(q, end, used_end, 2, log_limit) >= 0;   /* one alone may be torn */
        return end;
    }
    for (;;) {
        int64_t end = search_end(q, low, file_first(q, low) + consume_queue_file_entries(q), log_limit);
        int64_t next = good_behind(q, end, used_end > end + LOOK_AROUND ? used_end : end + LOOK_AROUND, 1, log_limit);
        if (next < 0) return end;
        low = next + 1;
    }
}

bool consume_queue_is_spoiled(struct consume_queue *q, int64_t from, int64_t log_end)
{
    struct queue_entry e = {0};
    q->end++;   /* for this one look */
    bool there = consume_queue_get(q, q->end - 1, &e) && (e.log_offset || e.size || e.tag_hash);
    if (q->kind == QUEUE_OF_BATCHES) there = there || e.store_ms || e.queue_offset || e.count;
    q->end--;
    return there && !(queue_entry_is_written(e) && e.log_offset >= from && e.log_offset <= log_end - e.size);
}

static void find_end(struct consume_queue *q, const struct buf *starts, size_t count, int64_t used_end, int64_t log_limit)
{
    int64_t file_entries = consume_queue_file_entries(q);
    q->first = start_at(q, starts, 0);
    q->end = start_at(q, starts, count - 1) + file_entries;   /* so that all of it can be read */
    size_t i = count - 1;
    while (i > 0 && !entry_is_good(q, start_at(q, starts, i), log_limit)) i--;
    int64_t low = start_at(q, starts, i);
    q->end = good_end(q, low, used_end, log_limit);
    find_max(q);
}

/* Files may be missing between two, but each of their entries had a record. One that was copied in under a wrong name would else move the
 * queue's offsets, and have all files up to it made. */
static err_t check_neighbours(struct consume_queue *q, int64_t before, int64_t after, int64_t log_limit)
{
    char path[PATH_BYTES];
    struct queue_entry a, b;
    int64_t missing = after - before - consume_queue_file_entries(q);
    if (missing <= 0 || !consume_queue_get(q, before, &a) || !consume_queue_get(q, after, &b)) return NULL;
    if (!points_below(a, log_limit) || !points_below(b, log_limit) || queue_entry_is_filler(b)) return NULL;
    if (missing <= (b.log_offset - a.log_offset) / RECORD_SMALLEST) return NULL;
    entry_path(q, after, path);
    return err_new(ERR_CORRUPT, "%s cannot follow the previous consume queue file: the commit log "
                   "is too short for the %" PRId64 " entries between them; move away the file that "
                   "does not belong to this queue", path, missing);
}

err_t consume_queue_load(struct consume_queue *q, int64_t log_limit)
{
    char folder[PATH_BYTES];
    struct buf starts = BUF_EMPTY;
    consume_queue_folder(q, folder);
    err_t e = fs_list(q->files->fs, folder, collect_file, &starts);
    size_t count = starts.n / sizeof(int64_t);
    int64_t used_end = 0;
    for (size_t i = 0; i < count && !e; i++) {
        bool remove = false;
        e = check_size(q, start_at(q, &starts, i), i + 1 == count, &remove, &used_end);
        if (remove) count--;
    }
    if (!e && count) find_end(q, &starts, count, used_end, log_limit);
    for (size_t i = 1; i < count && !e; i++) e = check_neighbours(q, start_at(q, &starts, i - 1), start_at(q, &starts, i), log_limit);
    q->next = consume_queue_max(q);
    buf_done(&starts);
    return e;
}

err_t consume_queue_skip_deleted_files(struct consume_queue *q)
{
    char folder[PATH_BYTES];
    struct buf starts = BUF_EMPTY;
    int64_t stored = queue_stored_end(q);
    if (q->first < 0 || stored - q->first <= consume_queue_file_entries(q)) return NULL;
    consume_queue_folder(q, folder);
    err_t e = fs_list(q->files->fs, folder, collect_file, &starts);
    int64_t first = !e && starts.n ? file_first(q, start_at(q, &starts, 0)) : 0;
    if (first > q->first && first < stored) q->first = first;
    buf_done(&starts);
    return e;
}

/* Zeros from an entry to the end of its file: cut shorter, then longer again. */
static err_t clear_behind(struct consume_queue *q, int64_t entry)
{
    err_t e = open_file(q, entry);
    if (e) return e;
    file_clear_bad_page(q->file, (entry - q->file_first) * entry_bytes(q));
    e = file_set_size(q->file, (entry - q->file_first) * entry_bytes(q));
    if (!e) e = file_set_size(q->file, file_bytes(q));
    if (!e) consume_queue_mark_dirty(q, entry);
    return e;
}

err_t consume_queue_trim(struct consume_queue *q)
{
    char folder[PATH_BYTES], path[PATH_BYTES];
    struct buf starts = BUF_EMPTY;
    consume_queue_folder(q, folder);
    err_t e = write_tail(q);
    if (e) return e;
    e = fs_list(q->files->fs, folder, collect_file, &starts);
    size_t count = starts.n / sizeof(int64_t);
    bool kept = false;
    for (size_t i = 0; i < count && !e; i++) {
        int64_t first = start_at(q, &starts, i);
        if (first < q->end || first == 0) {
            kept = true;
            if (first + consume_queue_file_entries(q) > q->end) e = clear_behind(q, q->end);
            continue;
        }
        if (list_linked(&q->in_open) && q->file_first == first) close_file(q);
        entry_path(q, first, path);
        e = fs_remove(q->files->fs, path);
        q->new_files = true;                         /* if the file came back, so would its old entries: S6 */
        consume_queue_mark_dirty(q, q->end > 0 ? q->end - 1 : 0);
    }
    if (!kept) q->first = -1;
    buf_done(&starts);
    return e;
}

/* --- what entries mean --- */

struct ext_search {
    int64_t at;
    int64_t start;      /* of the file that holds it: the last one that begins at or before it */
};

static void search_ext_file(void *ctx, const char *name)
{
    struct ext_search *s = ctx;
    int64_t start;
    if (segment_start(name, &start) && start <= s->at) s->start = start;
}

static err_t read_ext(struct consume_queue *q, int64_t at, uint8_t unit[static QUEUE_EXT_HEAD_BYTES], size_t *got)
{
    char path[PATH_BYTES], folder[PATH_BYTES - FILE_NAME_DIGITS - 1];
    struct ext_search search = {.at = at};
    struct file *f;
    snprintf(folder, sizeof folder, "%s/%.*s/%d", q->files->ext_folder, SLICE_ARG(q->topic->name), q->queue_id);
    err_t e = fs_list(q->files->fs, folder, search_ext_file, &search);
    if (e) return e;
    segment_path(path, folder, search.start);
    e = fs_open(q->files->fs, path, FILE_READ, &f);
    if (e) return e;
    e = file_read_at(f, at - search.start, unit, QUEUE_EXT_HEAD_BYTES, got);
    file_close(f);
    return e;
}

/* Ours are written without extension; those of the original are read from the file each time, which is slow and rare. */
int64_t consume_queue_tag_hash(struct consume_queue *q, struct queue_entry entry)
{
    int64_t at = q->kind == QUEUE_OF_BATCHES ? -1 : queue_entry_ext_offset(entry);
    if (at < 0) return entry.tag_hash;
    uint8_t unit[QUEUE_EXT_HEAD_BYTES];
    size_t got = 0;
    err_drop(read_ext(q, at, unit, &got),
             "an entry with an unreadable ConsumeQueueExt unit matches nothing");
    return got == sizeof unit ? (int64_t)get_be64(unit + 2) : entry.tag_hash;
}

static bool is_kept(struct queue_entry e, int64_t log_first)
{
    return queue_entry_is_written(e) && !queue_entry_is_filler(e) && e.log_offset >= log_first;
}

/* Sets *is_guess if an entry is unreadable. The result may then be too low. */
static int64_t search_kept(struct consume_queue *q, int64_t low, int64_t high, int64_t log_first, bool *is_guess)
{
    while (low < high) {
        int64_t middle = low + (high - low) / 2;
        struct queue_entry e;
        bool is_read = consume_queue_probe(q, middle, &e);
        *is_guess |= !is_read;
        if (!is_read || is_kept(e, log_first)) high = middle;
        else low = middle + 1;
    }
    return low;
}

/* The first entry of the few before `at` whose record is still there; -1: there is none. */
static int64_t kept_before(struct consume_queue *q, int64_t low, int64_t at, int64_t log_first)
{
    struct queue_entry entries[LOOK_AROUND];
    int64_t from = at - low < LOOK_AROUND ? low : at - LOOK_AROUND;
    size_t n = consume_queue_read(q, from, (size_t)(at - from), entries);
    for (size_t i = 0; i < n; i++)
        if (is_kept(entries[i], log_first)) return from + (int64_t)i;
    return -1;
}

/* The offset that an entry begins with. What a damaged one says is too large when a later one begins before it. */
static int64_t offset_of(struct consume_queue *q, int64_t entry)
{
    struct queue_entry near[2];
    if (q->kind != QUEUE_OF_BATCHES) return entry;
    bool lost = entry < q->end && !(get_written(q, entry, near) && near[0].queue_offset < q->max);
    if (lost) return get_written(q, entry - 1, near) && queue_entry_end(near[0]) < q->max ? queue_entry_end(near[0]) : 0;
    int64_t offset = q->max;
    for (size_t i = 0, n = consume_queue_read(q, entry, 2, near); i < n; i++)
        if (queue_entry_is_written(near[i]) && near[i].queue_offset < offset) offset = near[i].queue_offset;
    return offset;
}

static int64_t first_in_log(struct consume_queue *q, int64_t log_first)
{
    if (q->min_log_first == log_first) return q->min;
    int64_t low = first_entry(q), high = q->end, min, before;
    bool is_guess = false;
    do {
        min = search_kept(q, low, high, log_first, &is_guess);
        before = high = kept_before(q, low, min, log_first);   /* then the one the search took for too old is damaged */
    } while (before >= 0);
    if (is_guess || (q->files->cold && q->files->cold->met)) return min;   /* not to be remembered */
    q->min = min;
    q->min_offset = offset_of(q, min);
    q->min_log_first = log_first;
    return min;
}

int64_t consume_queue_min_entry(struct consume_queue *q, int64_t log_first)
{
    int64_t min = first_in_log(q, log_first);
    if (min >= q->expired_below) return min;
    return q->expired_below < q->end ? q->expired_below : q->end;
}

int64_t consume_queue_min(struct consume_queue *q, int64_t log_first)
{
    int64_t entry = consume_queue_min_entry(q, log_first);
    return entry == q->min ? q->min_offset : offset_of(q, entry);
}

/* --- entries of batches, by the messages they hold --- */

static bool begins_behind(struct queue_entry e, int64_t queue_offset) { return e.queue_offset > queue_offset; }

/* The first entry that begins behind a message. */
static int64_t search_behind(struct consume_queue *q, int64_t low, int64_t high, int64_t queue_offset)
{
    while (low < high) {
        int64_t middle = low + (high - low) / 2;
        struct queue_entry e;
        if (consume_queue_get(q, middle, &e) && begins_behind(e, queue_offset)) high = middle;
        else low = middle + 1;
    }
    return low;
}

static bool holds(struct consume_queue *q, int64_t entry, int64_t queue_offset, struct queue_entry *e)
{
    bool there = entry >= first_entry(q) && get_written(q, entry, e);
    return there && e->queue_offset <= queue_offset && queue_entry_end(*e) > queue_offset;
}

/* Entries are in the order of their messages, each of which is in one; unless one is damaged. Of two that hold a message the first one
 * is right when the second does not end where the next one begins. */
static bool find_holder(struct consume_queue *q, int64_t behind, int64_t queue_offset, int64_t *out)
{
    struct queue_entry one, before, next;
    bool last = holds(q, behind - 1, queue_offset, &one);
    *out = behind - 1;
    if (!holds(q, behind - 2, queue_offset, &before)) return last;
    int64_t next_offset = consume_queue_get(q, behind, &next) ? next.queue_offset : q->max;
    if (!last || queue_entry_end(one) != next_offset) *out = behind - 2;
    return true;
}

/* Up to LOOK_AROUND entries, also of more than one file; as many as can be read one after the other. */
static size_t read_around(struct consume_queue *q, int64_t from, int64_t end, struct queue_entry near[static LOOK_AROUND])
{
    size_t got = 0, want = end > from ? (size_t)(end - from) : 0;
    if (want > LOOK_AROUND) want = LOOK_AROUND;
    for (size_t n = 1; got < want && n; got += n) n = consume_queue_read(q, from + (int64_t)got, want - got, near + got);
    return got;
}

/* Nothing holds the message: it has no entry, or a damaged one led the search astray. Then neighbours say that it lies on their other
 * side: before `at` those that begin behind the message, from `at` on those that do not, and more of them than of the others. True,
 * with a narrower range: search again. */
static bool is_astray(struct consume_queue *q, int64_t queue_offset, int64_t at, int64_t *low, int64_t *high)
{
    struct queue_entry near[LOOK_AROUND];
    int64_t from = at - *low < LOOK_AROUND ? *low : at - LOOK_AROUND;
    size_t n = read_around(q, from, at, near), first = 0, behind = 0;
    while (first < n && !begins_behind(near[first], queue_offset)) first++;
    for (size_t i = first; i < n; i++) behind += begins_behind(near[i], queue_offset);
    if (first < n && behind >= n - first - behind) {
        *high = from + (int64_t)first;
        return true;
    }
    n = read_around(q, at, q->end, near);
    behind = 0;
    while (n > 0 && begins_behind(near[n - 1], queue_offset)) n--;
    for (size_t i = 0; i < n; i++) behind += begins_behind(near[i], queue_offset);
    if (n - behind <= behind) return false;
    *low = at + (int64_t)n;
    *high = q->end;
    return true;
}

int64_t consume_queue_seek(struct consume_queue *q, int64_t queue_offset)
{
    int64_t low = first_entry(q), high = q->end, at, holder;
    struct queue_entry e;
    if (q->kind != QUEUE_OF_BATCHES) return queue_offset;
    if (holds(q, high - 1, queue_offset, &e)) return high - 1;   /* most readers are there; and that entry is good */
    int searches = 0;
    do {
        at = search_behind(q, low, high, queue_offset);
        if (find_holder(q, at, queue_offset, &holder)) return holder;
    } while (is_astray(q, queue_offset, at, &low, &high) && ++searches < SEARCHES_MAX);
    if (holds(q, at + 1, queue_offset, &e)) return at + 1;   /* the one before it is damaged */
    bool unknown_end = at > first_entry(q) && !get_written(q, at - 1, &e);
    return unknown_end ? at - 1 : at;
}

size_t consume_queue_old_files(struct consume_queue *q, int64_t log_first)
{
    int64_t step = consume_queue_file_entries(q);
    int64_t stored = queue_stored_end(q);
    if (q->first < 0 || stored - q->first <= step) return 0;   /* the usual case costs nothing */
    int64_t needed = first_in_log(q, log_first);   /* A longer retention shows hidden messages again. */
    if (q->tally.end == q->end && !q->tally.is_partial) needed = min_of(needed, q->tally.first);   /* They are still to be subtracted. */
    int64_t keep = file_first(q, needed), last = file_first(q, stored - 1);
    if (keep > last) keep = last;
    return keep > q->first ? (size_t)((keep - q->first) / step) : 0;
}

void consume_queue_path(const struct consume_queue *q, int64_t entry, char out[static PATH_BYTES]) { entry_path(q, file_first(q, entry), out); }

void consume_queue_forget_before(struct consume_queue *q, int64_t entry)
{
    if (list_linked(&q->in_open) && q->file_first < entry) close_file(q);
    q->first = file_first(q, entry);
    if (list_linked(&q->in_dirty) && q->dirty_from < q->first) q->dirty_from = q->first;
}

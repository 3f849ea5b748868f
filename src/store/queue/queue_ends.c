#include "store/queue/queue_ends.h"

#include "codec/bytes/crc.h"

#include <stdio.h>

enum { CRC_BYTES = 4, HEAD_BYTES = 20, ROW_BYTES = 29, SHARES = 8 };

/* --- the stamp --- */

struct stamping {
    struct queues *qs;
    uint64_t sum[SHARES];
    err_t e[SHARES];
};

static err_t stamp_queue(void *sum, struct consume_queue *q)
{
    if (q->first < 0) return NULL;
    for (int64_t at = q->first; at == q->first || at < q->end; at += consume_queue_file_entries(q)) {
        char path[PATH_BYTES];
        struct file_info info;
        consume_queue_path(q, at, path);
        err_t e = fs_info(q->files->fs, path, &info);
        if (e) return e;
        int64_t facts[] = {crc_of(q->topic->name), q->queue_id, at, consume_queue_file_entries(q), info.size, info.modified_ms};
        *(uint64_t *)sum += crc_of(slice_of(facts, sizeof facts));
    }
    return NULL;
}

static void stamp_share(void *ctx, size_t i)
{
    struct stamping *s = ctx;
    s->e[i] = queues_each_in_share(s->qs, i, SHARES, stamp_queue, &s->sum[i]);
}

/* False when a file is missing. */
static bool stamp_all(struct queues *qs, struct tasks *tasks, uint64_t *out)
{
    struct stamping s = {.qs = qs};
    bool whole = true;
    tasks_spread(tasks, SHARES, stamp_share, &s);
    *out = 0;
    for (size_t i = 0; i < SHARES; i++) {
        *out += s.sum[i];
        whole = whole && !s.e[i];
        err_drop(s.e[i], "reading the consume queues reports the error again");
    }
    return whole;
}

/* --- save --- */

static void path_of(const char *root, char out[static PATH_BYTES]) { snprintf(out, PATH_BYTES, "%s/queue-ends", root); }

static err_t put_row(void *out, struct consume_queue *q)
{
    consume_queue_rest(q);
    buf_put_be64(out, (uint64_t)q->first);
    buf_put_be64(out, (uint64_t)q->end);
    buf_put_be64(out, (uint64_t)q->max);
    buf_put_be32(out, (uint32_t)q->queue_id);
    buf_put_u8(out, (uint8_t)q->topic->name.n);
    buf_put_slice(out, q->topic->name);
    return NULL;
}

static err_t write_file(struct fs *fs, const char *root, struct slice bytes)
{
    char path[PATH_BYTES];
    struct file *f;
    path_of(root, path);
    err_t e = fs_open(fs, path, FILE_CREATE, &f);
    if (e) return e;
    e = file_set_size(f, (int64_t)bytes.n);
    if (!e) e = file_write_at(f, 0, bytes.p, bytes.n);
    file_close(f);
    return e;
}

void queue_ends_save(struct queues *qs, struct tasks *tasks, const char *root, int64_t log_end)
{
    if (qs->by_key.count < QUEUE_ENDS_LEAST) return;
    struct buf out = BUF_EMPTY;
    uint64_t stamp;
    buf_take(&out, HEAD_BYTES);
    err_drop(queues_each(qs, put_row, &out), "the callback cannot fail");
    if (stamp_all(qs, tasks, &stamp)) {
        put_be64(out.p + 4, (uint64_t)log_end);
        put_be64(out.p + 12, stamp);
        put_be32(out.p, crc_of(slice_skip(buf_slice(&out), CRC_BYTES)));
        err_drop(write_file(qs->files.fs, root, buf_slice(&out)),
                 "the next start scans the consume queues");
    }
    buf_done(&out);
}

/* --- load --- */

static void set_ends(struct consume_queue *q, int64_t first, int64_t end, int64_t max)
{
    q->first = first;
    q->end = end;
    q->max = max;
    q->next = consume_queue_max(q);
}

static err_t unload(void *ctx, struct consume_queue *q)
{
    (void)ctx;
    set_ends(q, -1, 0, 0);
    return NULL;
}

static bool can_be(int64_t first, int64_t end, int64_t max)
{
    const int64_t limit = INT64_MAX / 2 / BATCH_ENTRY_BYTES;   /* entries are turned into bytes */
    return first < 0 ? first == -1 && !end && !max : first <= end && end < limit && max >= 0 && max < limit;
}

/* True when the rows are those of the queues. One that never had a file need not have a folder. */
static bool read_rows(struct queues *qs, struct slice rows)
{
    size_t found = 0;
    while (rows.n >= ROW_BYTES && rows.n - ROW_BYTES >= rows.p[ROW_BYTES - 1]) {
        int64_t first = (int64_t)get_be64(rows.p), end = (int64_t)get_be64(rows.p + 8), max = (int64_t)get_be64(rows.p + 16);
        struct slice topic = slice_of(rows.p + ROW_BYTES, rows.p[ROW_BYTES - 1]);
        struct consume_queue *q = queues_find(qs, topic, (int32_t)get_be32(rows.p + 24));
        if (!can_be(first, end, max) || (!q && first >= 0)) return false;
        if (q) set_ends(q, first, end, max);
        found += q != NULL;
        rows = slice_skip(rows, ROW_BYTES + topic.n);
    }
    return !rows.n && found == qs->by_key.count;
}

static bool holds(struct queues *qs, struct tasks *tasks, struct slice file, int64_t log_end)
{
    uint64_t stamp;
    if (file.n < HEAD_BYTES || get_be32(file.p) != crc_of(slice_skip(file, CRC_BYTES)) || get_be64(file.p + 4) != (uint64_t)log_end) return false;
    return read_rows(qs, slice_skip(file, HEAD_BYTES)) && stamp_all(qs, tasks, &stamp) && stamp == get_be64(file.p + 12);
}

bool queue_ends_load(struct queues *qs, struct tasks *tasks, const char *root, int64_t log_end)
{
    char path[PATH_BYTES];
    struct buf file = BUF_EMPTY;
    size_t limit = (qs->by_key.count + QUEUE_ENDS_LEAST) * (ROW_BYTES + TOPIC_BYTES_MAX);
    path_of(root, path);
    err_drop(fs_read_file(qs->files.fs, path, limit, &file),
             "the consume queues are scanned instead");
    bool loaded = holds(qs, tasks, buf_slice(&file), log_end);
    if (!loaded) err_drop(queues_each(qs, unload, NULL), "the callback cannot fail");
    buf_done(&file);
    return loaded;
}

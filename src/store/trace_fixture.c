#include "store/trace_fixture.h"

#include <stdio.h>

enum { CALLS_MAX = 8192, FILES_MAX = 600, PATH_SIZE = 80 };

static struct {
    const struct fs_ops *real;
    struct fs_ops ops;
    struct call {
        enum trace_op op;
        int64_t at, bytes;
        char path[PATH_SIZE];
    } calls[CALLS_MAX];
    size_t count;
    struct open_file {
        struct file *file;
        char path[PATH_SIZE];
    } files[FILES_MAX];
} trace;

/* NULL finds a free place. */
static struct open_file *find_file(const struct file *file)
{
    size_t i = 0;
    while (i < FILES_MAX - 1 && trace.files[i].file != file)
        i++;
    EXPECT(trace.files[i].file == file);
    return &trace.files[i];
}

static void record(enum trace_op op, const char *path, int64_t at, int64_t bytes)
{
    EXPECT(trace.count < CALLS_MAX);
    struct call *call = &trace.calls[trace.count++];
    *call = (struct call){.op = op, .at = at, .bytes = bytes};
    snprintf(call->path, sizeof call->path, "%s", path);
}

static err_t on_open(struct fs *fs, const char *path, enum file_mode mode, struct file **out)
{
    err_t e = trace.real->open(fs, path, mode, out);
    if (e) return e;
    struct open_file *entry = find_file(NULL);
    entry->file = *out;
    snprintf(entry->path, sizeof entry->path, "%s", path);
    record(TRACE_OPEN, path, 0, 0);
    return NULL;
}

static void on_close(struct file *file)
{
    find_file(file)->file = NULL;
    trace.real->close(file);
}

static err_t on_read(struct file *file, int64_t at, void *p, size_t n, size_t *out_n)
{
    record(TRACE_READ, find_file(file)->path, at, (int64_t)n);
    return trace.real->read_at(file, at, p, n, out_n);
}

static err_t on_read_cached(struct file *file, int64_t at, void *p, size_t n, size_t *out_n)
{
    record(TRACE_READ, find_file(file)->path, at, (int64_t)n);
    return trace.real->read_cached(file, at, p, n, out_n);
}

static err_t on_write(struct file *file, int64_t at, const void *p, size_t n)
{
    record(TRACE_WRITE, find_file(file)->path, at, (int64_t)n);
    return trace.real->write_at(file, at, p, n);
}

static err_t on_set_size(struct file *file, int64_t size)
{
    record(TRACE_SET_SIZE, find_file(file)->path, size, 0);
    return trace.real->set_size(file, size);
}

static err_t on_sync(struct file *file)
{
    record(TRACE_SYNC, find_file(file)->path, 0, 0);
    return trace.real->sync(file);
}

static err_t on_sync_folder(struct fs *fs, const char *path)
{
    record(TRACE_SYNC_FOLDER, path, 0, 0);
    return trace.real->sync_folder(fs, path);
}

static err_t on_sync_all(struct fs *fs, const char *path)
{
    record(TRACE_SYNC_ALL, path, 0, 0);
    return trace.real->sync_all(fs, path);
}

static void on_evict(struct file *file, const uint8_t *map, int64_t at, int64_t n)
{
    record(TRACE_EVICT, find_file(file)->path, at, n);
    trace.real->evict(file, map, at, n);
}

static err_t on_used_percent(struct fs *fs, const char *path, int32_t *out)
{
    record(TRACE_USED_PERCENT, path, 0, 0);
    return trace.real->used_percent(fs, path, out);
}

static size_t on_check_one(struct fs *fs, const uint8_t *p, size_t n)
{
    record(TRACE_CHECK_ONE, "", 0, (int64_t)n);
    return trace.real->in_memory(fs, p, n);
}

static uint64_t on_check_many(struct fs *fs, const struct slice *parts, size_t count)
{
    record(TRACE_CHECK_MANY, "", 0, (int64_t)count);
    return trace.real->which_in_memory(fs, parts, count);
}

struct store_fixture *trace_fixture_new(void)
{
    struct store_fixture *f = store_fixture_new(1);
    struct fs *fs = sim_fs_disk(f->disk);
    f->options.journal_queues = 0; /* The variable JOURNAL would change the calls. */
    trace_clear();
    memset(trace.files, 0, sizeof trace.files);
    trace.real = fs->ops;
    trace.ops = *fs->ops;
    trace.ops.open = on_open;
    trace.ops.close = on_close;
    trace.ops.read_at = on_read;
    trace.ops.read_cached = on_read_cached;
    trace.ops.write_at = on_write;
    trace.ops.set_size = on_set_size;
    trace.ops.sync = on_sync;
    trace.ops.sync_folder = on_sync_folder;
    trace.ops.sync_all = on_sync_all;
    trace.ops.evict = on_evict;
    trace.ops.used_percent = on_used_percent;
    trace.ops.in_memory = on_check_one;
    trace.ops.which_in_memory = on_check_many;
    fs->ops = &trace.ops;
    return f;
}

void trace_clear(void)
{
    trace.count = 0;
}

static bool has_prefix(const char *path, const char *prefix)
{
    return strncmp(path, prefix, strlen(prefix)) == 0;
}

struct trace_sum trace_sum(enum trace_op op, const char *prefix)
{
    struct trace_sum sum = {0};
    for (size_t i = 0; i < trace.count; i++) {
        const struct call *call = &trace.calls[i];
        if (call->op != op || !has_prefix(call->path, prefix)) continue;
        sum.count++;
        sum.bytes += call->bytes;
        if (call->bytes > sum.largest_bytes) sum.largest_bytes = call->bytes;
        if (call->at > sum.highest_at) sum.highest_at = call->at;
        sum.last_at = call->at;
    }
    return sum;
}

int trace_open_files(const char *prefix)
{
    int count = 0;
    for (size_t i = 0; i < FILES_MAX; i++)
        count += trace.files[i].file && has_prefix(trace.files[i].path, prefix);
    return count;
}

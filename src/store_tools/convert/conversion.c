#include "store_tools/convert/conversion.h"

#include <inttypes.h>
#include <stdlib.h>

void *conversion_entry(struct conversion *c, struct map *map, struct slice key, size_t size)
{
    void *value = map_get(map, key);
    if (value) return value;
    value = must_zero(size);
    map_put(map, key, value);
    c->memory_bytes += (int64_t)(MAP_ENTRY_BYTES + key.n + size);
    return value;
}

void conversion_forget(struct conversion *c, struct map *map, struct slice key, size_t size)
{
    void *value = map_remove(map, key);
    if (value) c->memory_bytes -= (int64_t)(MAP_ENTRY_BYTES + key.n + size);
    free(value);
}

err_t conversion_check_memory(const struct conversion *c)
{
    if (c->memory_bytes <= c->options->memory_limit_bytes) return NULL;
    return err_new(
        ERR_REFUSED,
        "the conversion needs more than its limit of %" PRId64
        " MiB, after %zu queues, %zu timers and %zu popped messages: run it with more memory",
        c->options->memory_limit_bytes >> 20, c->queues.all.count, c->timers.waiting.count,
        c->pops.count);
}

struct reading {
    const struct conversion *c;
    tools_rocksdb_entry *each;
    void *ctx;
};

static err_t take_entry(void *ctx, struct slice key, struct slice value)
{
    const struct reading *r = ctx;
    err_t e = r->each(r->ctx, key, value);
    return e ? e : conversion_check_memory(r->c);
}

err_t conversion_read(struct conversion *c, const char *database, const char *family,
                      tools_rocksdb_entry *each, void *ctx)
{
    char path[PATH_BYTES];
    view_path(&c->v, database, path);
    err_t e = c->options->read_rocksdb(path, family, take_entry, &(struct reading){c, each, ctx});
    return err_in(e, "%s, column family %s", database, family);
}

err_t conversion_unknown_entry(void)
{
    return err_new(ERR_NOT_SUPPORTED, "an entry does not have the layout of RocketMQ 5.5");
}

err_t conversion_write_config(const struct conversion *c, const char *file, struct buf *take_text)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/" CONVERT_NEW "/config/%s", c->v.root, file);
    err_t e = fs_put_file(c->v.fs, path, buf_slice(take_text));
    buf_done(take_text);
    return e;
}

err_t conversion_inspect(const struct conversion *c, const char *name, enum path_kind *out)
{
    char path[PATH_BYTES];
    struct file_info info;
    view_path(&c->v, name, path);
    err_t e = fs_info(c->v.fs, path, &info);
    if (e && err_code(e) != ERR_NOT_FOUND) return e;
    *out = e ? PATH_ABSENT : info.folder ? PATH_DIRECTORY : PATH_FILE;
    err_free(e);
    return NULL;
}

#include "os/saved_table.h"

#include <stdio.h>

const struct saved_table saved_tables[TABLE_COUNT] = {
#define TABLE(name, number, file, access, failover, slave)                                         \
    [number] = {file, SAVED_##access, SAVED_##failover},
#include "catalog/tables.def"
#undef TABLE
};

const char *saved_table_path(enum table_id id, const char *directory,
                             char out[static TABLE_PATH_BYTES])
{
    snprintf(out, TABLE_PATH_BYTES, "%s/%s", directory, saved_tables[id].file);
    return out;
}

void saved_table_init(struct saver *s, const struct table_format *format, void *ctx,
                      const char *directory, struct fs *fs, struct tasks *tasks)
{
    char path[TABLE_PATH_BYTES];
    saver_init(s, fs, tasks, saved_table_path(format->id, directory, path), format->encode, ctx);
    s->format = format;
    s->snapshot = format->snapshot;
    s->render = format->render;
    if (saved_tables[format->id].access == SAVED_SECRET) s->write = fs_replace_secret_file;
}

err_t saved_table_open(struct saver *s, const struct table_format *format, void *ctx,
                       const char *directory, struct fs *fs, struct tasks *tasks, bool *out_found)
{
    char path[TABLE_PATH_BYTES];
    bool found;
    saved_table_path(format->id, directory, path);
    err_t e = saver_load(fs, path, format->decode, ctx, out_found ? out_found : &found);
    if (!e) saved_table_init(s, format, ctx, directory, fs, tasks);
    return e;
}

err_t saved_table_load(struct saver *s)
{
    return saver_load(s->fs, s->path, s->format->decode, s->ctx, &(bool){false});
}

err_t saved_table_discard(enum table_id id, const char *directory, struct fs *fs)
{
    char path[TABLE_PATH_BYTES];
    err_t e = saver_remove(fs, saved_table_path(id, directory, path));
    return e ? e : fs_sync_folder(fs, directory);
}

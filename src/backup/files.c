#include "backup/files.h"

#include "base/cursor.h"
#include "codec/bytes/crc.h"
#include "codec/bytes/delta.h"
#include "object_store/names.h"

#include <stdlib.h>

static void free_file(void *value)
{
    struct backup_file *file = value;
    if (file->is_secret) buf_wipe(&file->text);
    buf_done(&file->text);
    snapshot_done(&file->snapshot);
    free(file);
}

void backup_files_done(struct backup_files *files)
{
    map_done_with(&files->by_name, free_file);
    *files = (struct backup_files){0};
}

static struct backup_file *find_or_add(struct backup_files *files, struct slice name)
{
    struct backup_file *file = map_get(&files->by_name, name);
    if (file) return file;
    file = must_zero(sizeof *file);
    map_put(&files->by_name, name, file);
    return file;
}

struct snapshot *backup_files_stage(struct backup_files *files, const char *name, bool is_secret,
                                    snapshot_render_fn *render)
{
    struct backup_file *file = find_or_add(files, slice_text(name));
    snapshot_done(&file->snapshot);
    file->is_secret = is_secret;
    file->render = render;
    file->is_staged = files->has_staged = true;
    return &file->snapshot;
}

void backup_files_set(struct backup_files *files, const char *name, struct slice text)
{
    const struct backup_file *file = find_or_add(files, slice_text(name));
    if (!file->is_staged && slice_eq(buf_slice(&file->text), text)) return;
    buf_put_slice(&backup_files_stage(files, name, false, NULL)->head, text);
}

struct slice backup_files_get(const struct backup_files *files, const char *name)
{
    const struct backup_file *file = map_get(&files->by_name, slice_text(name));
    return file ? buf_slice(&file->text) : SLICE("");
}

static uint32_t checksum(const struct buf *text)
{
    return text->n ? crc_of(buf_slice(text)) : 0;
}

/* Returns the old text. */
static struct buf replace_text(struct backup_files *files, struct backup_file *file,
                               struct buf text)
{
    struct buf old = file->text;
    files->bytes = files->bytes - old.n + text.n;
    file->text = text;
    return old;
}

static void put_change(struct slice name, const struct backup_file *file, struct slice before,
                       struct buf *out)
{
    buf_put_counted(out, name);
    buf_put_u8(out, file->is_secret);
    buf_put_be32(out, checksum(&file->text));
    size_t size_at = out->n;
    buf_put_be32(out, 0);
    delta_encode(before, buf_slice(&file->text), out);
    put_be32(out->p + size_at, (uint32_t)(out->n - size_at - sizeof(uint32_t)));
}

size_t backup_files_encode(struct backup_files *files, bool is_full, struct buf *out)
{
    const struct map_entry *entry;
    size_t bytes = 0;
    for (size_t at = 0; (entry = map_next(&files->by_name, &at));) {
        struct backup_file *file = entry->value;
        struct buf old = BUF_EMPTY;
        if (!file->is_staged && !is_full) continue;
        if (file->is_staged)
            old = replace_text(files, file, snapshot_take_text(&file->snapshot, file->render));
        struct slice before = is_full ? SLICE("") : buf_slice(&old);
        if (!slice_eq(before, buf_slice(&file->text))) {
            put_change(entry->key, file, before, out);
            bytes += file->text.n;
        }
        buf_done(&old);
        file->is_staged = false;
    }
    files->has_staged = false;
    return bytes;
}

/* A valid key has no level that starts with a dot, so the name stays inside the store. */
static bool is_valid_name(struct slice name)
{
    if (slice_starts(name, SLICE("config/"))) name = slice_skip(name, sizeof "config/" - 1);
    return name.n && object_key_is_valid(name, false) && !memchr(name.p, '/', name.n);
}

static bool apply_change(struct backup_files *files, struct cursor *c, size_t limit_bytes)
{
    struct slice name = cursor_counted(c);
    bool is_secret = cursor_u8(c);
    uint32_t crc = cursor_u32(c);
    struct slice delta = cursor_counted(c);
    if (c->failed || !is_valid_name(name) || files->by_name.count > BACKUP_FILES_MAX) return false;
    struct backup_file *file = find_or_add(files, name);
    struct buf text = BUF_EMPTY;
    bool is_valid =
        delta_apply(buf_slice(&file->text), delta, limit_bytes, &text) && checksum(&text) == crc;
    if (is_valid) text = replace_text(files, file, text);
    file->is_secret = is_secret;
    buf_done(&text);
    return is_valid;
}

err_t backup_files_apply(struct backup_files *files, struct slice changes, size_t limit_bytes)
{
    for (struct cursor c = {changes}; c.rest.n;) {
        if (!apply_change(files, &c, limit_bytes))
            return err_new(ERR_CORRUPT, "the broker's state in the backup is malformed");
    }
    return NULL;
}

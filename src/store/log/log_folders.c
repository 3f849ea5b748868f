#include "store/log/log_folders.h"

#include "base/log.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static uint32_t writable(const struct log_folders *l) { return (uint32_t)((1ull << l->count) - 1) & ~l->read_only; }

/* --- the lists --- */

static err_t add(struct log_folders *l, struct slice path, bool read_only)
{
    size_t i = 0, used = 0;
    while (path.n > 1 && path.p[path.n - 1] == '/') path.n--;
    for (; i < l->count && !slice_eq(slice_text(log_folder(l, i)), path); i++) used += strlen(log_folder(l, i)) + 1;
    if (i == LOG_FOLDERS_MAX || path.n >= sizeof l->text - used)
        return err_new(ERR_CONFIG, "the commit log has more than %d directories, or their paths "
                       "are too long (storePathCommitLog, readOnlyCommitLogStorePaths): %.*s",
                       LOG_FOLDERS_MAX, SLICE_ARG(path));
    if (i == l->count) {
        l->at[l->count++] = (uint16_t)used;
        memcpy(l->text + used, path.p, path.n);
    }
    l->read_only |= (uint32_t)read_only << i;
    return NULL;
}

static err_t add_list(struct log_folders *l, const char *list, bool read_only)
{
    err_t e = NULL;
    for (struct slice rest = slice_text(list), path; !e && slice_split(&rest, ',', &path);)
        if (slice_trim(path).n) e = add(l, slice_trim(path), read_only);
    return e;
}

err_t log_folders_parse(const char *root, const char *list, const char *read_only, struct log_folders *out)
{
    struct log_folders l = {.count = 0};
    char usual[PATH_BYTES];
    snprintf(usual, sizeof usual, "%s/commitlog", root);
    err_t e = list ? add_list(&l, list, false) : add(&l, slice_text(usual), false);
    if (!e) e = add_list(&l, read_only, true);
    if (!e && !writable(&l))
        e = err_new(ERR_CONFIG, "storePathCommitLog needs at least one directory that is not in "
                    "readOnlyCommitLogStorePaths");
    if (!e) *out = l;
    return e;
}

err_t log_folders_make(const struct log_folders *l, struct fs *fs)
{
    err_t e = NULL;
    for (size_t i = 0; i < l->count && !e; i++) e = fs_make_durable_folder(fs, log_folder(l, i));
    return e;
}

err_t log_folders_sync(const struct log_folders *l, struct fs *fs)
{
    err_t e = NULL;
    for (size_t i = 0; i < l->count && !e; i++) e = fs_sync_folder(fs, log_folder(l, i));
    return e;
}

/* --- what is there --- */

struct listing {
    const struct log_folders *folders;
    struct fs *fs;
    bool mend;
    size_t folder;
    struct buf files;   /* struct log_file */
};

static void collect(void *ctx, const char *name)
{
    struct listing *g = ctx;
    struct log_file f = {.folder = g->folder};
    if (segment_start(name, &f.start)) buf_put(&g->files, &f, sizeof f);
}

static int by_place(const void *a, const void *b)
{
    const struct log_file *x = a, *y = b;
    if (x->start != y->start) return x->start < y->start ? -1 : 1;
    return x->folder < y->folder ? -1 : x->folder > y->folder;
}

/* A file that was written begins with the size and the magic number of a record. */
static err_t was_written(const struct listing *g, struct log_file f, bool *out)
{
    char path[PATH_BYTES];
    struct file *file;
    uint64_t head = 0;
    size_t got;
    segment_path(path, log_folder(g->folders, f.folder), f.start);
    err_t e = fs_open(g->fs, path, FILE_READ, &file);
    if (e) return e;
    e = file_read_at(file, 0, &head, sizeof head, &got);
    file_close(file);
    *out = head != 0;
    return e;
}

/* Not removed: only its beginning was looked at. */
static err_t set_aside(const struct listing *g, struct log_file f)
{
    char aside[PATH_BYTES], from[PATH_BYTES], to[PATH_BYTES];
    const char *folder = log_folder(g->folders, f.folder);
    snprintf(aside, sizeof aside, "%s/duplicate", folder);
    segment_path(from, folder, f.start);
    segment_path(to, aside, f.start);
    log_warn("store.log_file_twice log_offset=%" PRId64 " moved_to=\"%s\" "
             "text=\"two directories have this commit log file; moving the unwritten copy aside "
             "and using the other\"", f.start, to);
    err_t e = fs_make_durable_folder(g->fs, aside);
    if (!e) e = fs_rename(g->fs, from, to);
    return e ? e : fs_sync_folder(g->fs, folder);
}

/* A file that was made ahead may have been made again on another disk. *kept becomes the one that counts. */
static err_t keep_one(const struct listing *g, struct log_file *kept, struct log_file other)
{
    bool kept_written = false, other_written = false;
    err_t e = was_written(g, *kept, &kept_written);
    if (!e) e = was_written(g, other, &other_written);
    if (e) return e;
    if (kept_written && other_written)
        return err_new(ERR_CORRUPT, "commit log file %020" PRId64 " is in %s and in %s, and both "
                       "hold messages: move the wrong one away", other.start,
                       log_folder(g->folders, kept->folder), log_folder(g->folders, other.folder));
    struct log_file unused = other_written ? *kept : other;
    if (other_written) *kept = other;
    return g->mend ? set_aside(g, unused) : NULL;
}

err_t log_folders_list(const struct log_folders *l, struct fs *fs, bool mend, struct buf *out)
{
    struct listing g = {.folders = l, .fs = fs, .mend = mend};
    err_t e = NULL;
    for (; g.folder < l->count && !e; g.folder++) e = fs_list(fs, log_folder(l, g.folder), collect, &g);
    struct log_file *all = (struct log_file *)(void *)g.files.p;
    size_t count = g.files.n / sizeof *all, kept = 0;
    if (count) qsort(all, count, sizeof *all, by_place);
    for (size_t i = 0; i < count && !e; i++) {
        if (kept && all[kept - 1].start == all[i].start) e = keep_one(&g, &all[kept - 1], all[i]);
        else all[kept++] = all[i];
    }
    if (!e) buf_put(out, all, kept * sizeof *all);
    buf_done(&g.files);
    return e;
}

void log_folders_find(const struct log_folders *l, struct fs *fs, int64_t start, char out[static PATH_BYTES])
{
    size_t likely = 0;
    for (size_t i = 0; i < l->count && l->count > 1; i++) {
        struct file_info info;
        segment_path(out, log_folder(l, i), start);
        err_t e = fs_info(fs, out, &info);
        if (!e) return;
        if (err_code(e) != ERR_NOT_FOUND) likely = i;   /* who opens it hears what is wrong with that disk */
        err_free(e);
    }
    segment_path(out, log_folder(l, likely), start);
}

/* --- where the next one goes --- */

err_t log_folders_used(const struct log_folders *l, struct fs *fs, int32_t full_percent, int32_t *out_percent, uint32_t *out_full)
{
    int32_t least = INT32_MAX, percent;
    uint32_t full = 0;
    for (size_t i = 0; i < l->count; i++) {
        if (l->read_only >> i & 1) continue;
        err_t e = fs_used_percent(fs, log_folder(l, i), &percent);
        if (e) return e;
        if (percent < least) least = percent;
        full |= (uint32_t)(percent > full_percent) << i;
    }
    *out_percent = least;
    *out_full = full;
    return NULL;
}

const char *log_folders_choose(const struct log_folders *l, uint64_t turn, uint32_t full)
{
    uint32_t set = writable(l) & ~full ? writable(l) & ~full : writable(l);
    for (turn %= (uint64_t)__builtin_popcount(set); turn; turn--) set &= set - 1;
    return log_folder(l, (size_t)__builtin_ctz(set));
}

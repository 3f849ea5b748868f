#include "store/backup/resume.h"

#include "codec/stored/record.h"
#include "store/copies.h"

#include <stdio.h>

/* It lies in one sector, and never leaves its machine. */
struct mark {
    struct restored_log log;
    uint64_t checksum; /* Also of the log's folders. */
};

static uint64_t checksum_of(const struct restored_log *log, const struct log_folders *folders)
{
    uint64_t sum = record_crc(slice_of(log, sizeof *log));
    for (size_t i = 0; i < folders->count; i++)
        sum = sum * 31 + record_crc(slice_text(log_folder(folders, i)));
    return sum;
}

err_t resume_read(struct file *mark, const struct log_folders *folders, struct restored_log *out,
                  bool *out_is_valid)
{
    struct mark saved = {0};
    err_t e = file_read_at(mark, 0, &saved, sizeof saved, &(size_t){0});
    if (e) return e;
    *out_is_valid = saved.checksum == checksum_of(&saved.log, folders);
    *out = *out_is_valid ? saved.log : (struct restored_log){0};
    return NULL;
}

err_t resume_write(struct file *mark, const struct log_folders *folders,
                   const struct restored_log *log)
{
    struct mark saved = {*log, checksum_of(log, folders)};
    err_t e = file_write_at(mark, 0, &saved, sizeof saved);
    return e ? e : file_sync(mark);
}

/* A restore writes its mark before anything else, so an empty one stands for an empty store. */
bool store_restore_is_manual(struct fs *fs, const char *root)
{
    char path[PATH_BYTES];
    struct buf bytes = BUF_EMPTY;
    struct mark saved = {0};
    snprintf(path, sizeof path, "%s/" RESTORE_INCOMPLETE_MARK, root);
    err_t e = fs_read_file(fs, path, sizeof saved, &bytes);
    if (bytes.n == sizeof saved) memcpy(&saved, bytes.p, sizeof saved);
    bool is_manual = e ? err_code(e) != ERR_NOT_FOUND : bytes.n && saved.log.is_unattended != 1;
    err_drop(e, "an unreadable mark is left to the operator");
    buf_done(&bytes);
    return is_manual;
}

struct clearing {
    struct fs *fs;
    const struct restored_log *kept;
    const char *folder;
    err_t error;
};

static void remove_entry(struct clearing *c, const char *name)
{
    char path[PATH_BYTES];
    struct file_info info;
    snprintf(path, sizeof path, "%s/%s", c->folder, name);
    if (!c->error) c->error = fs_info(c->fs, path, &info);
    if (!c->error) c->error = info.folder ? fs_remove_tree(c->fs, path) : fs_remove(c->fs, path);
}

/* Other shards and the operator's files share the root, so only known names go. The unit tests and
 * the simulation fail if a restore leaves any other. */
static bool is_cleared(const char *name)
{
    static const char *const written[] = {
        "abort",       "batchconsumequeue", "checkpoint",    "compaction",
        "config",      "consumequeue",      "copy",          "epochFileCheckpoint",
        "index",       "queue-ends",        "queue-journal", RESTORED_MARK,
        "sync-failed", "tier-identity",     "tier-manifest", "topics-deleted",
        CLUSTER_FILE,  "tier-freed",
    };
    struct slice stem = slice_text(name);
    const char *suffix = strrchr(name, '.');
    if (suffix && (strcmp(suffix, ".bak") == 0 || strcmp(suffix, ".tmp") == 0))
        stem.n -= strlen(suffix);
    for (size_t i = 0; i < sizeof written / sizeof *written; i++) {
        if (slice_eq(stem, slice_text(written[i]))) return true;
    }
    return false;
}

bool store_restore_knows(const char *name)
{
    return is_cleared(name) || strcmp(name, "commitlog") == 0 || strcmp(name, "lock") == 0 ||
           strcmp(name, RESTORE_INCOMPLETE_MARK) == 0 || strcmp(name, "cluster-host") == 0;
}

static void clear_root_entry(void *c, const char *name)
{
    if (is_cleared(name)) remove_entry(c, name);
}

static void clear_log_entry(void *ctx, const char *name)
{
    struct clearing *c = ctx;
    int64_t start;
    if (segment_start(name, &start) && (start < c->kept->start || start >= c->kept->end))
        remove_entry(c, name);
}

err_t resume_clear(struct fs *fs, const char *root, const struct log_folders *folders,
                   const struct restored_log *kept)
{
    struct clearing c = {fs, kept, root};
    err_t e = fs_list(fs, root, clear_root_entry, &c);
    for (size_t i = 0; !e && i < folders->count; i++) {
        c.folder = log_folder(folders, i);
        e = fs_list(fs, c.folder, clear_log_entry, &c);
    }
    if (!e) return c.error;
    err_free(c.error);
    return e;
}

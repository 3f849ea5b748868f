/* Replaces the old files by the new ones, so that any interruption can be repaired (TO7).
 *
 *   1. CONVERT_OLD is made. Skylark refuses the store, and Java still finds it as it was.
 *   2. The new files are built in CONVERT_NEW. A repetition starts over.
 *   3. A directory takes the place of the file `checkpoint`, which keeps Java from starting too.
 *      From here on a repetition continues.
 *   4. The old files move to CONVERT_OLD, and MOVED_MARK says so.
 *   5. The new files move in, the checkpoint last, and CONVERT_OLD gets its final name. */
#include "store_tools/convert/conversion.h"

#include <stdlib.h>

#define MOVED_MARK CONVERT_OLD "/complete"
#define KEPT "before-convert"

enum { NAME_BYTES = 96 };

static const struct item {
    const char *name;
    const char *replaced_by; /* The item stays unless this new file exists. NULL: it never stays. */
    bool is_database;
} items[] = {
    {"consumequeue_rocksdb", NULL, true},
    {"rocksdbstore", NULL, true},
    {"kvStore", NULL, true},
    {"config/topics", NULL, true},
    {"config/subscriptionGroups", NULL, true},
    {"config/consumerOffsets", NULL, true},
    {"config/metadata", NULL, true},
    {"config/rdb", NULL, true},
#define TABLE_FILE(name)                                                                           \
    {"config/" name, "config/" name, false},                                                       \
    {                                                                                              \
        "config/" name ".bak", "config/" name, false                                               \
    }
    TABLE_FILE("topics.json"),
    TABLE_FILE("subscriptionGroup.json"),
    TABLE_FILE("consumerOffset.json"),
    TABLE_FILE("lmqConsumerOffset.json"),
    TABLE_FILE("accounts.json"),
#undef TABLE_FILE
    {"config/users.imported", "config/users.imported", false},
    {"config/timercheck", "config/timercheck", false},
    {"timerwheel", "config/timercheck", false},
    {"timerlog", "config/timercheck", false},
    {"topics-deleted", "topics-deleted", false},
    {"queue-ends", NULL, false},
    {"queue-journal", NULL, false},
    {"index", NULL, false},
    {"batchconsumequeue", NULL, false},
    {"consumequeue", NULL, false},
};
enum { ITEMS = sizeof items / sizeof *items };

/* A series of file operations, which do nothing after the first error. */
struct steps {
    const struct conversion *c;
    err_t error;
};

static enum path_kind kind_of(struct steps *s, const char *name)
{
    enum path_kind kind = PATH_ABSENT;
    if (!s->error) s->error = conversion_inspect(s->c, name, &kind);
    return kind;
}

static bool exists(struct steps *s, const char *name)
{
    return kind_of(s, name) != PATH_ABSENT;
}

static void apply(struct steps *s, err_t (*operation)(struct fs *, const char *), const char *name)
{
    char path[PATH_BYTES];
    view_path(&s->c->v, name, path);
    if (!s->error) s->error = operation(s->c->v.fs, path);
}

/* fs_remove_tree() alone would empty the target of a symbolic link. */
static err_t remove_entry(struct fs *fs, const char *path)
{
    err_t e = fs_remove(fs, path);
    if (!e) return NULL;
    err_drop(e, "it is absent, or a directory with files");
    return fs_remove_tree(fs, path);
}

static void move(struct steps *s, const char *from, const char *to)
{
    char from_path[PATH_BYTES], to_path[PATH_BYTES];
    view_path(&s->c->v, from, from_path);
    view_path(&s->c->v, to, to_path);
    if (exists(s, from)) s->error = fs_rename(s->c->v.fs, from_path, to_path);
}

static void sync_store(struct steps *s)
{
    if (!s->error) s->error = fs_sync_all(s->c->v.fs, s->c->v.root);
}

static const char *below(const char *directory, const char *name, char out[static NAME_BYTES])
{
    snprintf(out, NAME_BYTES, "%s/%s", directory, name);
    return out;
}

err_t swap_find_state(const struct conversion *c, enum swap_state *out)
{
    struct steps s = {c, NULL};
    bool has_begun = exists(&s, CONVERT_OLD), has_moved = exists(&s, MOVED_MARK);
    bool is_blocked = kind_of(&s, "checkpoint") == PATH_DIRECTORY;
    bool has_files = has_begun && exists(&s, CONVERT_NEW "/checkpoint");
    if (s.error) return s.error;
    if (is_blocked && !has_files)
        return err_new(ERR_CORRUPT, "a conversion was interrupted, and its directory " CONVERT_NEW
                                    " or " CONVERT_OLD " is missing: put it back");
    *out = is_blocked || has_moved ? SWAP_COMMITTED : has_begun ? SWAP_BUILDING : SWAP_NOT_STARTED;
    return NULL;
}

/* File systems are told apart by their sizes. Some of them report a size that varies a little. */
err_t swap_check_disks(const struct conversion *c)
{
    int64_t root_bytes = fs_space(c->v.fs, c->v.root).total_bytes;
    for (size_t i = 0; i <= ITEMS; i++) {
        char path[PATH_BYTES];
        view_path(&c->v, i < ITEMS ? items[i].name : "config", path);
        int64_t bytes = fs_space(c->v.fs, path).total_bytes;
        if (bytes && llabs(bytes - root_bytes) > root_bytes / 1000)
            return err_new(ERR_REFUSED,
                           "%s is on another file system, so it cannot be renamed: move it to that "
                           "of the store for the conversion",
                           path);
    }
    return NULL;
}

err_t swap_undo_commit(const struct conversion *c)
{
    struct steps s = {c, NULL};
    if (!exists(&s, "checkpoint")) move(&s, CONVERT_OLD "/checkpoint", "checkpoint");
    return s.error;
}

err_t swap_begin(const struct conversion *c)
{
    struct steps s = {c, NULL};
    apply(&s, fs_make_durable_folder, CONVERT_OLD "/config");
    apply(&s, fs_make_folder, "config");
    apply(&s, remove_entry, CONVERT_NEW);
    apply(&s, fs_make_folder, CONVERT_NEW "/config");
    return s.error;
}

err_t swap_commit(const struct conversion *c)
{
    struct steps s = {c, NULL};
    sync_store(&s);
    move(&s, "checkpoint", CONVERT_OLD "/checkpoint");
    apply(&s, fs_make_folder, "checkpoint");
    sync_store(&s);
    return s.error;
}

static err_t put_mark(struct fs *fs, const char *path)
{
    return fs_put_file(fs, path,
                       SLICE("These are all files that 'skylark store convert' replaced.\n"));
}

/* A Java broker that fails to start leaves empty files in the place of those that have moved. */
static void move_old_files(struct steps *s)
{
    char name[NAME_BYTES];
    for (const struct item *item = items; item < items + ITEMS; item++) {
        if (item->replaced_by && !exists(s, below(CONVERT_NEW, item->replaced_by, name))) continue;
        if (exists(s, below(CONVERT_OLD, item->name, name)))
            apply(s, remove_entry, item->name);
        else
            move(s, item->name, name);
    }
    sync_store(s);
    apply(s, put_mark, MOVED_MARK);
}

static void move_new_files(struct steps *s)
{
    char name[NAME_BYTES];
    for (const struct item *item = items; item < items + ITEMS; item++) {
        if (exists(s, below(CONVERT_NEW, item->name, name)) || item->is_database)
            apply(s, remove_entry, item->name);
        move(s, name, item->name);
    }
    sync_store(s);
    apply(s, fs_remove, "checkpoint");
}

err_t swap_finish(const struct conversion *c, char out_kept[static PATH_BYTES])
{
    struct steps s = {c, NULL};
    char kept[NAME_BYTES] = KEPT;
    if (!exists(&s, MOVED_MARK)) move_old_files(&s);
    if (kind_of(&s, "checkpoint") == PATH_DIRECTORY) move_new_files(&s);
    if (!exists(&s, "checkpoint")) move(&s, CONVERT_NEW "/checkpoint", "checkpoint");
    sync_store(&s);
    apply(&s, remove_entry, CONVERT_NEW);
    for (int number = 2; exists(&s, kept); number++) {
        snprintf(kept, sizeof kept, KEPT "-%d", number);
    }
    move(&s, CONVERT_OLD, kept);
    sync_store(&s);
    if (!s.error) view_path(&c->v, kept, out_kept);
    return s.error;
}

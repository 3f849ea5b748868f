/* Recognizes the format of a store directory by its file names and first bytes. */
#include "store_tools/survey.h"

#include "codec/stored/record.h"
#include "os/saved_table.h"
#include "store/log/log_folders.h"

#include <ctype.h>
#include <stdlib.h>

enum {
    SAMPLED_FILES = 8,
    DLEDGER_HEADER_BYTES = 48,
    /* More than the largest record, so that a damaged first record is followed by a whole one. */
    MAGIC_SEARCH_BYTES = 17 << 20,
};

#define TIERED_FORMAT "a Java broker's tiered storage (messageStorePlugIn)"
#define DLEDGER_FORMAT "a DLedger log (enableDLegerCommitLog)"

static bool join(char out[static PATH_BYTES], const char *directory, const char *name)
{
    return snprintf(out, PATH_BYTES, "%s/%s", directory, name) < PATH_BYTES;
}

/* Returns the size of a regular file, or -1 if there is none. */
static int64_t size_of(struct fs *fs, const char *directory, const char *name)
{
    char path[PATH_BYTES];
    struct file_info info;
    if (!join(path, directory, name)) return -1;
    err_t e = fs_info(fs, path, &info);
    int64_t size = e || info.folder ? -1 : info.size;
    err_free(e);
    return size;
}

struct search {
    struct fs *fs;
    const char *directory;
    bool (*matches)(const struct search *search, const char *name);
    char found[PATH_BYTES]; /* the path of the first match; empty if there is none */
};

static void try_name(void *ctx, const char *name)
{
    struct search *search = ctx;
    if (!search->found[0] && search->matches(search, name))
        join(search->found, search->directory, name);
}

/* A directory that cannot be listed has no match; opening the store reports that error. */
static bool find(struct search *search)
{
    err_free(fs_list(search->fs, search->directory, try_name, search));
    return search->found[0];
}

/* RocketMQ 5.4 and later create some databases in every store, used or not. A file whose size
 * cannot be read may have data. */
static bool is_rocksdb_data(const struct search *search, const char *name)
{
    const char *suffix = strrchr(name, '.');
    bool is_data = suffix && (!strcmp(suffix, ".sst") || !strcmp(suffix, ".log"));
    return is_data && size_of(search->fs, search->directory, name) != 0;
}

err_t survey_find_rocksdb_data(struct fs *fs, const char *directory, bool *out_found)
{
    struct search search = {fs, directory, is_rocksdb_data, ""};
    err_t e = fs_list(fs, directory, try_name, &search);
    if (!e) *out_found = search.found[0];
    return e;
}

static bool is_unfinished_conversion(const struct search *search, const char *name)
{
    (void)search;
    return !strcmp(name, CONVERT_OLD);
}

static bool is_dledger_log(const struct search *search, const char *name)
{
    (void)search;
    return slice_starts(slice_text(name), SLICE("dledger-"));
}

static bool is_timer_snapshot(const struct search *search, const char *name)
{
    (void)search;
    return slice_starts(slice_text(name), SLICE("timerwheel.")) &&
           isdigit((unsigned char)name[strlen("timerwheel.")]);
}

static bool is_tiered_metadata(const struct search *search, const char *name)
{
    (void)search;
    return !strcmp(name, "tieredStoreMetadata.json");
}

static bool is_rocksdb(const struct search *search, const char *name)
{
    return !strcmp(name, "CURRENT") && size_of(search->fs, search->directory, name) >= 0;
}

static const struct {
    const char *directory; /* below the root */
    bool (*matches)(const struct search *search, const char *name);
    const char *format;
} foreign_formats[] = {
    {"", is_dledger_log, DLEDGER_FORMAT},
    {"", is_unfinished_conversion, "an unfinished conversion from RocksDB"},
    {"/consumequeue", is_rocksdb, "consume queues in RocksDB (storeType)"},
    {"/consumequeue_rocksdb", is_rocksdb, "consume queues in RocksDB (storeType)"},
    {"/config/rdb", is_rocksdb_data, "topics and offsets in RocksDB (configManagerVersion)"},
    {"/config/metadata", is_rocksdb_data, "topics and offsets in RocksDB (storeType)"},
    {"/config/topics", is_rocksdb_data, "topics in RocksDB (storeType)"},
    {"/config/subscriptionGroups", is_rocksdb_data, "consumer groups in RocksDB (storeType)"},
    {"/config/consumerOffsets", is_rocksdb_data, "consumer offsets in RocksDB (storeType)"},
    {"/rocksdbstore", is_rocksdb_data, "timers, transactions or keys in RocksDB"},
    {"/kvStore", is_rocksdb_data, "popped messages in RocksDB (popConsumerKVServiceEnable)"},
    {"", is_timer_snapshot, "timer wheel snapshots (timerWheelSnapshotFlush)"},
    {"/config", is_tiered_metadata, TIERED_FORMAT},
};

static bool is_convertible(const char *format)
{
    return strstr(format, "RocksDB");
}

static err_t refuse(const char *root, const char *format, const char *path)
{
    const char *way_out = "Keep the Java broker on this store; if that data is no longer in use, "
                          "move it out of the store";
    if (is_convertible(format))
        way_out = "Run 'skylark store convert DIR -c FILE' with the Java broker's configuration "
                  "(docs/operate/rocksdb.md)";
    if (!strcmp(format, DLEDGER_FORMAT))
        way_out = "Start a group with etcdEndpoints on empty stores under a new brokerName, and "
                  "mirror or drain the DLedger group (docs/operate/migration.md)";
    if (!strcmp(format, TIERED_FORMAT))
        way_out = "Consume or mirror the tiered messages through the Java broker, then move that "
                  "file out of the store (docs/operate/migration.md)";
    return err_new(ERR_NOT_SUPPORTED,
                   "the store in %s has %s, which this version cannot read: %s. Nothing was "
                   "changed. %s",
                   root, format, path, way_out);
}

err_t survey_check_dledger(struct fs *fs, const char *root)
{
    struct search search = {fs, root, is_dledger_log, ""};
    return find(&search) ? refuse(root, DLEDGER_FORMAT, search.found) : NULL;
}

static err_t check_names(struct fs *fs, const char *root, bool converts)
{
    for (size_t i = 0; i < sizeof foreign_formats / sizeof *foreign_formats; i++) {
        char directory[PATH_BYTES];
        if (converts && is_convertible(foreign_formats[i].format)) continue;
        snprintf(directory, sizeof directory, "%s%s", root, foreign_formats[i].directory);
        struct search search = {fs, directory, foreign_formats[i].matches, ""};
        if (find(&search)) return refuse(root, foreign_formats[i].format, search.found);
    }
    return NULL;
}

static bool is_record_magic(const uint8_t *p)
{
    uint32_t magic = get_be32(p);
    return magic == RECORD_MAGIC_V1 || magic == RECORD_MAGIC_V2 || magic == RECORD_MAGIC_BLANK;
}

static bool contains_record_magic(struct file *file)
{
    uint8_t *bytes = must_alloc(MAGIC_SEARCH_BYTES);
    size_t count = 0;
    err_t e = file_read_at(file, 0, bytes, MAGIC_SEARCH_BYTES, &count);
    bool found = e; /* recovery reports a file that cannot be read */
    for (size_t at = 0; !found && at + 4 <= count; at++) {
        found = is_record_magic(bytes + at);
    }
    err_free(e);
    free(bytes);
    return found;
}

/* Returns the format of a commit log file if it is not RocketMQ's, else NULL. A file whose first
 * record is merely torn or corrupt is left to recovery. */
static const char *foreign_log_format(struct file *file)
{
    uint8_t head[DLEDGER_HEADER_BYTES + 8] = {0};
    size_t count;
    err_free(file_read_at(file, 0, head, sizeof head, &count));
    uint32_t magic = get_be32(head + 4);
    if (!magic || __builtin_popcount(magic ^ RECORD_MAGIC_V1) <= 4 || is_record_magic(head + 4))
        return NULL;
    if (get_be32(head) == 1 && is_record_magic(head + DLEDGER_HEADER_BYTES + 4))
        return DLEDGER_FORMAT;
    return contains_record_magic(file) ? NULL : "a commit log file of unknown format";
}

static err_t check_log_file(struct fs *fs, const char *root, const char *path)
{
    struct file *file;
    err_t e = fs_open(fs, path, FILE_READ, &file);
    if (e) return e;
    const char *format = foreign_log_format(file);
    file_close(file);
    return format ? refuse(root, format, path) : NULL;
}

static err_t survey_log(const struct tools_options *o, struct store_survey *survey)
{
    struct log_folders directories;
    struct buf found = BUF_EMPTY;
    err_t e = log_folders_parse(o->folder, o->log_folder, o->read_only_folders, &directories);
    if (!e) e = log_folders_list(&directories, o->fs, false, &found);
    const struct log_file *files = (const void *)found.p;
    size_t count = e ? 0 : found.n / sizeof *files;
    survey->has_log = count > 0;
    for (size_t i = 0; !e && i < count && i < SAMPLED_FILES; i++) {
        char path[PATH_BYTES];
        struct file_info info;
        segment_path(path, log_folder(&directories, files[i].folder), files[i].start);
        e = fs_info(o->fs, path, &info);
        if (!e && info.size > survey->log_file_bytes) survey->log_file_bytes = info.size;
        if (!e && i == 0) e = check_log_file(o->fs, o->folder, path);
    }
    buf_done(&found);
    return e;
}

/* Walks consumequeue/TOPIC/QUEUE/FILE until enough files were seen. */
struct queue_walk {
    struct fs *fs;
    const char *directory;
    int depth;
    int *sampled;
    int64_t *largest_bytes;
};

static void sample_queue_files(void *ctx, const char *name)
{
    const struct queue_walk *walk = ctx;
    char path[PATH_BYTES];
    int64_t start;
    if (*walk->sampled >= SAMPLED_FILES) return;
    if (walk->depth < 2 && join(path, walk->directory, name)) {
        struct queue_walk below = *walk;
        below.directory = path;
        below.depth++;
        err_free(fs_list(walk->fs, path, sample_queue_files, &below));
    } else if (segment_start(name, &start)) {
        int64_t size = size_of(walk->fs, walk->directory, name);
        if (size > *walk->largest_bytes) *walk->largest_bytes = size;
        *walk->sampled += size > 0;
    }
}

static err_t survey_store(const struct tools_options *o, bool converts, struct store_survey *out)
{
    struct store_survey survey = {0};
    char queues[PATH_BYTES], users[PATH_BYTES], accounts[TABLE_PATH_BYTES];
    int sampled = 0;
    if (!join(queues, o->folder, "consumequeue") || !join(users, o->folder, "config/users"))
        return err_new(ERR_CONFIG, "the path of the store is too long: %s", o->folder);
    err_t e = check_names(o->fs, o->folder, converts);
    if (!e) e = survey_log(o, &survey);
    if (e) return e;
    struct queue_walk walk = {o->fs, queues, 0, &sampled, &survey.queue_file_bytes};
    err_free(fs_list(o->fs, queues, sample_queue_files, &walk));
    survey.has_checkpoint = size_of(o->fs, o->folder, "checkpoint") > 0;
    survey.was_killed = size_of(o->fs, o->folder, "abort") >= 0;
    saved_table_path(TABLE_ACCOUNTS, "config", accounts);
    if (size_of(o->fs, o->folder, accounts) < 0)
        e = survey_find_rocksdb_data(o->fs, users, &survey.has_rocksdb_users);
    if (e && converts) return e;
    err_drop(e, "a broker does not read that directory");
    *out = survey;
    return NULL;
}

err_t tools_survey(const struct tools_options *o, struct store_survey *out)
{
    return survey_store(o, false, out);
}

err_t survey_for_conversion(const struct tools_options *o, struct store_survey *out)
{
    return survey_store(o, true, out);
}

/* store_tools.h - looks into a store from outside, whoever wrote it: check, dump, stats; and rebuild, which makes its queues and index anew.
 * Units    positions are those of the log, times ms since 1970
 * Threads  owner; every call blocks
 * Files    check, dump and stats write nothing and take no lock: the broker may be running. rebuild takes the lock
 * Errors   NOT_FOUND (there is no store), LOCKED, IO, DISK_FULL, CONFIG: each with what is there and what to do. Damage is no error:
 *          it is what check is for */
#ifndef SKYLARK_TOOLS_TOOLS_H
#define SKYLARK_TOOLS_TOOLS_H

#include "os/file.h"

#include <stdio.h>

struct tools_options {
    struct fs *fs;
    const char *folder;             /* the store (commitlog/ is in it), or a data folder with store/ in it */
    const char *log_folder;         /* storePathCommitLog; NULL: commitlog in the store */
    const char *read_only_folders;  /* readOnlyCommitLogStorePaths; NULL: none */
    int64_t queue_file_entries;     /* of a store that has no queue file yet */
    int64_t batch_file_entries;     /* the same of queues of batches; 0: as many */
    int32_t index_slots, index_entries;
    const char *delay_levels;       /* messageDelayLevel; NULL: the default */
    int64_t now_ms;                 /* new index files are named after it */
    bool json;
    FILE *out;
    /* Called now and then by what takes long; NULL is fine. total 0: not known. */
    void (*progress)(void *ctx, const char *what, int64_t done, int64_t total);
    void *progress_ctx;
};

/* What a store directory holds, as far as a broker must know before it opens it. */
struct store_survey {
    bool has_log;                /* at least one commit log file */
    bool has_checkpoint;
    bool was_killed;             /* the last run did not shut down cleanly, or is still running */
    bool has_rocksdb_users;      /* users of a Java broker's ACL 2.0, and none of Skylark's own */
    int64_t log_file_bytes;      /* of the largest of the first commit log files; 0: none */
    int64_t queue_file_bytes;    /* of the largest of the first consume queue files; 0: none */
};

/* Looks at the store in o->folder, which need not exist, without writing or locking anything.
 * Errors: NOT_SUPPORTED for data in a format that Skylark cannot read (DLedger, RocksDB, tiered
 * storage, unknown); CONFIG; IO. */
err_t tools_survey(const struct tools_options *o, struct store_survey *out) MUST_CHECK;

/* Every finding a line: file, position, what is wrong, what the broker does about it. *whole: nothing is damaged. */
err_t tools_check(const struct tools_options *o, size_t most_lines, bool *whole) MUST_CHECK;

enum dump_what { DUMP_LOG, DUMP_QUEUE, DUMP_INDEX, DUMP_CHECKPOINT };

struct dump_options {
    enum dump_what what;
    int64_t from, to;               /* LOG: positions; QUEUE: queue offsets; INDEX: numbers of entries. `to` is not included */
    const char *topic;              /* NULL: all */
    int32_t queue_id;               /* -1: all */
    const char *key;                /* a unique key, or a word of KEYS; NULL: all */
    bool body;
    int64_t limit;                  /* lines */
};
err_t tools_dump(const struct tools_options *o, const struct dump_options *d) MUST_CHECK;

err_t tools_stats(const struct tools_options *o) MUST_CHECK;

/* Consume queues and index of the commit log, as the store itself writes them; the old ones go when the new ones are in place.
 * Ends at any moment with either the old or the new of each. */
err_t tools_rebuild(const struct tools_options *o) MUST_CHECK;

struct config;

typedef err_t tools_rocksdb_entry(void *ctx, struct slice key, struct slice value);

struct convert_options {
    const struct config *config; /* That with which the Java broker last ran. */
    bool is_dry_run;
    struct slice pop_groups;     /* Groups that never pull, separated by commas. */
    int64_t memory_limit_bytes;  /* Of the plan. */
    /* Reads a column family without changing a file. One that does not exist is empty. */
    err_t (*read_rocksdb)(const char *path, const char *family, tools_rocksdb_entry *each, void *ctx);
    /* Imports the users of the Java store `source` into the store `target`. */
    err_t (*import_users)(void *ctx, const char *source, const char *target, bool is_dry_run);
    void *ctx;
};

/* Replaces a stopped Java broker's RocksDB databases by the default files, and prints a summary.
 * It can be repeated after any error. Further errors: REFUSED, NOT_SUPPORTED, CORRUPT, BODY. */
err_t tools_convert(const struct tools_options *o, const struct convert_options *options) MUST_CHECK;

#endif

/* backup.h: lists, verifies and restores backups. writer.h makes them.
 *
 * These operations only read the object store. Each calls `done` once, in a later turn, unless its
 * start fails. Thread: the loop of `tasks`.
 */
#ifndef SKYLARK_BACKUP_BACKUP_H
#define SKYLARK_BACKUP_BACKUP_H

#include "backup/format.h"
#include "base/map.h"
#include "object_store/seal.h"

/* Where a broker group's backup lies. All that it points to outlives the operation. */
struct backup_source {
    struct fs *fs;
    struct tasks *tasks;
    struct object_store_options objects;
    const struct seal_keys *keys;
    const char *cluster, *broker_name;
    const char *key_file; /* Checks compare `keys` with it. May be NULL. */
};

/* --- listing --- */

struct backup_lineage {
    char prefix[BACKUP_PREFIX_BYTES];
    int64_t id;
    struct backup_point newest; /* Its number is 0 if none is complete or readable. */
    err_t error;                /* Why the newest point is unreadable; else NULL. */
    int64_t complete;           /* See backup_list_checked(). */
    int64_t last_point;         /* The newest point's number, also if it is unreadable. */
};

/* Takes e. The lineages are valid during the call. */
typedef void backup_list_done(void *ctx, err_t e, const struct backup_lineage *lineages,
                              size_t count);

/* Lists the lineages of all clusters and broker groups. Errors: CONFIG. */
err_t backup_list(const struct backup_source *source, backup_list_done *done, void *ctx) MUST_CHECK;
/* Also sets `complete` to the newest point whose objects are all listed, or 0, and `error` to what
 * the newest point lacks. A directory that may not be listed appears as a lineage with id 0. */
err_t backup_list_checked(const struct backup_source *source, backup_list_done *done,
                          void *ctx) MUST_CHECK;

/* --- restoring --- */

/* The state's file with the forwarders' positions, as one line. If they must repeat their work, the
 * restored store's mark has its text of the restored point and of an earlier one. */
#define BACKUP_FORWARDERS "forwarders"
#define RESTORED_FORWARDERS_KEY "forwarders="
#define RESTORED_EARLIER_KEY "earlierForwarders="
/* The line of the mark that has the operator's `repeat_from_ms`. */
#define RESTORED_REPEAT_FROM_KEY "repeatFrom="
/* The line of the mark that has the point of an unattended restore. */
#define RESTORED_UNATTENDED_KEY "unattendedPoint="

enum { RESTORE_OUTAGE_MAX_MS = 15 * 60000 };

struct lost_messages;

struct restore_options {
    struct backup_source source;
    const char *root;       /* Empty, absent, or left by an interrupted restore. */
    const char *log_folder; /* storePathCommitLog, or NULL. */
    int64_t lineage;        /* 0: the only one that can be meant. */
    int64_t time_ms;        /* The newest point up to this time; 0: the newest of all. */
    int64_t point;          /* The point with this number; 0: by the time. */
    int64_t repeat_from_ms; /* The other groups have all up to this time; 0: by their points. */
    bool takes_over;        /* The store replaces its source, and continues that backup. */
    bool is_unattended;     /* No operator has said that the source is gone. */
    uint64_t seed;
    void (*progress)(void *ctx, const char *step, int64_t done, int64_t total); /* May be NULL. */
    /* Takes e. The point is valid during the call, and only without an error. */
    void (*done)(void *ctx, err_t e, int64_t lineage, const struct backup_point *point);
    void *ctx;
    /* With these two, the restore leaves out the messages that it cannot read, and reports them. */
    void (*skipped_object)(void *ctx, const char *key, const char *why);
    void (*skipped_messages)(void *ctx, const struct lost_messages *lost);
};

/* Builds a store, and blocks the loop for its file operations. Errors: EXISTS, CONFIG, IO. Those of
 * `done` are also NOT_FOUND, USAGE (the lineage is ambiguous), CORRUPT and NOT_AVAILABLE. */
err_t backup_restore(const struct restore_options *options) MUST_CHECK;

/* --- verifying --- */

enum { VERIFY_PROBLEMS_MAX = 20 };

struct verify_report {
    bool is_finished;
    int64_t objects, total_objects, bytes; /* The total grows when the tier's turn comes. */
    int64_t problem_count;
    char *problems[VERIFY_PROBLEMS_MAX]; /* The first ones; each names its object. */
    bool is_newest_damaged;              /* The newest point needs a bad object of the backup. */
    int64_t lineage;
    int64_t corrupt_end[BACKUP_POINTS + 1]; /* After the last corrupt object of a stream, or 0. */
    struct map corrupt_in_tier;             /* Key -> struct tier_corruption. */
    bool has_read_all;                      /* What it does not name is sound. */
    bool has_key_problem, has_tier_problem;
};

struct backup_verifier;

/* Reads all kept points of a lineage, their objects, and those of the tier, with the keys that the
 * key file still has. Errors: CONFIG. */
err_t backup_verifier_start(const struct backup_source *source, int64_t lineage,
                            void (*done)(void *ctx), void *ctx,
                            struct backup_verifier **out) MUST_CHECK;
const struct verify_report *backup_verifier_report(const struct backup_verifier *verifier);
/* Stops it, after which `done` does not run. NULL is fine. */
void backup_verifier_free(struct backup_verifier *verifier);

#endif

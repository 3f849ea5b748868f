/* writer.h: the continuous backup of an open store that takes appends. Thread: the store's loop. */
#ifndef SKYLARK_BACKUP_WRITER_H
#define SKYLARK_BACKUP_WRITER_H

#include "backup/backup.h"
#include "backup/files.h"

enum {
    BACKUP_INTERVAL_MS = 2000, /* Between two points. */
    BACKUP_CHECK_MS = 30000,   /* Between two checks that no other writer has taken over. */
    BACKUP_RESERVED_MIN_MS = 60000,
};

/* What the writer needs from the broker. Each function gets `ctx`. */
struct backup_host {
    /* Returns why the broker cannot be sure that it leads, or NULL. */
    const char *(*refusal)(void *ctx);
    /* Returns whether the store's queues agree with the tables at this moment. */
    bool (*is_settled)(void *ctx);
    /* Stages the files that have changed since the last call. */
    void (*collect)(void *ctx, struct backup_files *files);
    /* Starts to save *identity, which the writer has changed. */
    void (*save_identity)(void *ctx);
    /* Returns whether the next leader would find the identity as it is now. */
    bool (*is_identity_saved)(void *ctx);
    int64_t (*reserved_ms)(void *ctx);
    /* Returns whether the state of the last `collect` may become a point now. NULL: always. */
    bool (*may_commit)(void *ctx);
};

/* All that it points to outlives the writer. */
struct backup_writer_options {
    struct backup_source source;
    struct store *store;
    struct backup_identity *identity;
    int64_t epoch; /* 0 without elections. */
    struct addr address;
    uint64_t seed;
    const struct backup_host *host;
    void *ctx;
};

struct backup_status {
    int64_t
        restorable_ms; /* All that was acknowledged before is in the newest point; 0: unknown. */
    int64_t oldest_ms;
    int64_t point;
    int64_t lag_ms;
    int64_t pending_bytes;
    const char *problem; /* NULL if there is none. Valid in this turn. */
    const struct object_store *objects;
};

struct backup_writer;

/* Holds the log from now on, and begins in a later turn. Errors: CONFIG. */
err_t backup_writer_new(const struct backup_writer_options *options,
                        struct backup_writer **out) MUST_CHECK;
/* Call it while the store is open. NULL is fine. */
void backup_writer_free(struct backup_writer *w);

struct backup_status backup_writer_status(const struct backup_writer *w);
void backup_writer_topic_deleted(struct backup_writer *w, struct slice topic);
/* While it is paused, no point expires. */
void backup_writer_pause_expiry(struct backup_writer *w, bool is_paused);
/* Uploads everything again, because an object is damaged. */
void backup_writer_renew(struct backup_writer *w);

#endif

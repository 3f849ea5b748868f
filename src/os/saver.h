/* saver.h - a configuration file that follows a state in memory.
 * Shape    saver_mark() says that the state changed; the file is written by a worker, once for all marks that came while the
 *          one before was being written
 * Files    path, and path.bak (the state before), as the original keeps them
 * Threads  loop; only the writing itself happens on a worker
 * Errors   a failed write is logged and tried again; those who wait are told */
#ifndef SKYLARK_OS_SAVER_H
#define SKYLARK_OS_SAVER_H

#include "base/buf.h"
#include "base/config/config.h"
#include "base/list.h"
#include "os/file.h"
#include "os/snapshot.h"
#include "os/tasks.h"

struct saver_job;
struct table_format;

/* How a file is written. Thread: worker. */
typedef err_t saver_write_fn(struct fs *fs, const char *path, struct slice text);

/* Somebody who waits until the state of now is on disk. Embedded in its owner. */
struct saver_waiter {
    struct list_node node;
    void (*done)(struct saver_waiter *w, err_t e);   /* takes e */
};

/* Takes the place of the file as the durable home of a saver's state: see saver_attach(). */
struct saver_journal {
    void (*changed)(struct saver_journal *journal); /* asks for a saver_begin_entry() soon */
};

struct saver {
    struct fs *fs;
    struct tasks *tasks;
    char *path;
    void (*encode)(void *ctx, struct buf *out);      /* the whole file's text */
    void *ctx;
    saver_write_fn *write;                           /* fs_replace_file, unless another is set after saver_init() */
    void (*snapshot)(void *ctx, struct snapshot *out); /* If set after saver_init(), it replaces `encode`. */
    snapshot_render_fn *render;                      /* Makes the text of a snapshot, on the worker. NULL: its bytes are the text. */
    const struct table_format *format;               /* NULL unless it saves a table: see saved_table.h */
    size_t encoded_bytes;                            /* What `encode` appended last time. */
    bool reuses_backup;                              /* For JSON that is saved very often: overwrites the backup's blocks, and pads with spaces. */
    bool is_file_durable;                            /* The last job succeeded, so no start needs the backup. */
    bool dirty;                                      /* changed since the text of the last job was made */
    struct saver_job *job;                           /* being written, or NULL */
    struct list waiters;                             /* for the next job */
    struct timer retry;
    struct saver_journal *journal;                   /* NULL: changes go to the file */
    bool in_entry;                                   /* the journal is storing a text */
    struct list entry_waiters;                       /* for that text */
    uint64_t version;                                /* Counts the changes; while it is 0, the file has the state. */
    bool defers;                                     /* the changes are saved elsewhere: saver_mark() only sets `has_deferred` */
    bool has_deferred;                               /* they go out with the next other change, or with saver_done() */
};

void saver_init(struct saver *s, struct fs *fs, struct tasks *tasks, const char *path,
                void (*encode)(void *ctx, struct buf *out), void *ctx);
/* For keys that are changed by request: they go to c->changes_path, else into the file named by
 * brokerConfigPath or configStorePath (os/config_writer.h). With neither, s->path stays NULL. `s`
 * is zeroed; c outlives it. */
void saver_init_config(struct saver *s, struct fs *fs, struct tasks *tasks, struct config *c, enum config_owner whose);
/* Writes what is not written, blocking, and releases. Waiters are told. */
err_t saver_done(struct saver *s) MUST_CHECK;
/* Writes the current state and blocks until it is on disk. Only for use during start-up. */
err_t saver_write_now(struct saver *s) MUST_CHECK;
void saver_mark(struct saver *s);
/* Puts the state into an empty snapshot, for the saver's `render`. */
void saver_take_snapshot(struct saver *s, struct snapshot *out);
/* All that was marked so far is on disk. */
static inline bool saver_is_clean(const struct saver *s)
{
    return !s->dirty && !s->job && !s->in_entry;
}
/* `done` runs when all that was marked so far is on disk: at once when it already is. */
void saver_wait(struct saver *s, struct saver_waiter *w);

/* From now on the journal stores the changes, and "on disk" means that it has stored them. Only
 * saver_done() still writes the file, and it fails the waiters. The journal outlives the saver.
 * Blocks while a write of the file is under way. */
void saver_attach(struct saver *s, struct saver_journal *journal);
/* For the journal: puts the state of a dirty saver into an empty snapshot, for its `render`. */
void saver_begin_entry(struct saver *s, struct snapshot *out);
/* For the journal: that text is stored, or with an error it is lost and the saver is dirty again.
 * Runs its waiters. Borrows e. */
void saver_end_entry(struct saver *s, err_t e);
/* For the journal: fails all waiters. Their changes may still be stored later. Borrows e. */
void saver_fail_waiters(struct saver *s, err_t e);
/* Runs and removes the waiters that are in the list now, each with a copy of e. Borrows e. */
void saver_run_waiters(struct list *waiters, err_t e);

/* Reads the file, or its .bak when the file is missing, empty or cannot be read; `decode` is called with each candidate until
 * one is good. No file at all is no error: *out_found is false then. The text is valid during the call only. */
err_t saver_load(struct fs *fs, const char *path, err_t (*decode)(void *ctx, struct slice text), void *ctx,
                 bool *out_found) MUST_CHECK;
/* Removes the file, and the .bak that saver_load() would read in its place. Blocks. Errors: IO. */
err_t saver_remove(struct fs *fs, const char *path) MUST_CHECK;

#endif

/* files.h: the state of a broker as a set of files, and the changes that the state stream holds.
 * No I/O. Thread: any, one at a time. */
#ifndef SKYLARK_BACKUP_FILES_H
#define SKYLARK_BACKUP_FILES_H

#include "base/map.h"
#include "os/snapshot.h"

enum { BACKUP_FILES_MAX = 256, BACKUP_FILE_MAX_BYTES = 1 << 30 };

/* The result of store_describe(). A restore does not write it. */
#define BACKUP_DESCRIPTION "description"
/* The owner who captured the state, which a repeated point does not name. Not written either. */
#define BACKUP_STATE_OWNER "owner"

struct backup_file {
    struct buf text; /* If it is empty, the file does not exist. */
    bool is_secret;
    bool is_staged; /* The snapshot replaces the text at the next encoding. */
    struct snapshot snapshot;
    snapshot_render_fn *render;
};

/* Starts zeroed. */
struct backup_files {
    struct map by_name; /* "NAME" or "config/NAME" -> struct backup_file */
    bool has_staged;
    size_t bytes; /* Of all texts. */
};

void backup_files_done(struct backup_files *files);

/* Returns an empty snapshot, into which the caller puts the file's new state. */
struct snapshot *backup_files_stage(struct backup_files *files, const char *name, bool is_secret,
                                    snapshot_render_fn *render);
/* Stages a small file, unless it has this text already. */
void backup_files_set(struct backup_files *files, const char *name, struct slice text);
/* Returns a file's text. */
struct slice backup_files_get(const struct backup_files *files, const char *name);

/* Applies what is staged, and appends the changes; with `is_full`, all files. Returns the size of
 * the files that it has described. */
size_t backup_files_encode(struct backup_files *files, bool is_full, struct buf *out);
/* Applies a sequence of changes. No file may exceed limit_bytes. Errors: CORRUPT. */
err_t backup_files_apply(struct backup_files *files, struct slice changes,
                         size_t limit_bytes) MUST_CHECK;

#endif

/* saved_table.h: a saver for a row of catalog/tables.def.
 *
 * `directory` is the store's config/. Thread: loop; loading and removing block.
 */
#ifndef SKYLARK_OS_SAVED_TABLE_H
#define SKYLARK_OS_SAVED_TABLE_H

#include "os/saver.h"

enum table_id {
#define TABLE(name, number, ...) TABLE_##name = (number),
#include "catalog/tables.def"
#undef TABLE
    TABLE_COUNT
};

enum { TABLE_PATH_BYTES = 4096 };

extern const struct saved_table {
    const char *file;
    enum { SAVED_PLAIN, SAVED_SECRET } access;
    enum { SAVED_FILE, SAVED_ITEM, SAVED_LOCAL } failover;
} saved_tables[TABLE_COUNT];

/* The functions of a table's owner. The last three are optional. */
struct table_format {
    enum table_id id;
    /* Appends the text of the file. NULL for a table with `snapshot`. */
    void (*encode)(void *ctx, struct buf *out);
    /* Reads such a text. For a FETCHED table it replaces all entries, or on an error none. */
    err_t (*decode)(void *ctx, struct slice text);
    /* A large table gives a snapshot instead, from which a worker makes the text. */
    void (*snapshot)(void *ctx, struct snapshot *out);
    snapshot_render_fn *render;
    /* Logs that a slave cannot get this FETCHED table, which then does not hold up the others. */
    void (*warn_not_copied)(const char *why);
};

/* Writes the path of the table's file to `out`, and returns that. */
const char *saved_table_path(enum table_id id, const char *directory,
                             char out[static TABLE_PATH_BYTES]);

/* Prepares the table's saver, which saver_done() releases. `format` and `ctx` outlive it. */
void saved_table_init(struct saver *s, const struct table_format *format, void *ctx,
                      const char *directory, struct fs *fs, struct tasks *tasks);

/* Loads the file with saver_load(), and only on success calls saved_table_init(). `out_found` may
 * be NULL. Errors: IO, and those of `decode`. */
err_t saved_table_open(struct saver *s, const struct table_format *format, void *ctx,
                       const char *directory, struct fs *fs, struct tasks *tasks,
                       bool *out_found) MUST_CHECK;

/* Loads the file after saved_table_init(), for an owner that needs its saver even if this fails. */
err_t saved_table_load(struct saver *s) MUST_CHECK;

/* Removes the table's file and its backup, and syncs the directory. Errors: IO. */
err_t saved_table_discard(enum table_id id, const char *directory, struct fs *fs) MUST_CHECK;

#endif

/* table.h: the saved copy of the lite subscriptions, config/liteSubscriptions.
 *
 * The format is in docs/internals/protocol/replicated-state.md. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_LITE_TABLE_H
#define SKYLARK_BROKER_LITE_TABLE_H

#include "broker/table_journal.h"
#include "meta/flat_rows.h"

/* Records beyond this size are not saved. Their clients' periodic sync restores them. */
enum { LITE_TABLE_BYTES_MAX = 64 << 20 };

enum lite_record_kind {
    LITE_RECORD_CLIENT = 1,
    LITE_RECORD_SUBSCRIPTION,
    LITE_RECORD_EVICTION,
    LITE_RECORD_POSITION, /* in the journal; only the table writes it */
};

struct lite_record {
    enum lite_record_kind kind;
    int64_t client_number;  /* Links a subscription to the earlier record of its client. */
    struct slice client_id; /* Empty in a subscription. */
    struct slice topic;     /* A client's parent topic; otherwise the light queue. */
    struct slice owner;     /* A client's group, or the user whose share a subscription uses. */
};

typedef void lite_restore_fn(void *ctx, const struct lite_record *record);

struct lite_table {
    struct saver saver;
    struct table_journal journal;

    /* Private. */
    struct flat_rows rows;
    size_t size_bytes;
    struct buf changes; /* that the journal has not taken */
    struct timer save;  /* armed while there are any */
    bool is_open;
    struct buf loaded, replayed; /* until the restore: the file's records, and the later changes */
};

extern const struct journal_format lite_changes_format;

/* Reads the file into a zeroed table. An unreadable one is logged. The caller then opens the
 * journal, and calls lite_table_restore(). Blocks. */
void lite_table_load(struct lite_table *table, const char *directory, struct fs *fs,
                     struct tasks *tasks);
/* Calls `restore` for each saved record in the order of their addition. The table keeps only those
 * that `restore` adds again. */
void lite_table_restore(struct lite_table *table, lite_restore_fn *restore, void *ctx);
/* Saves the table. The caller then removes all rows, which leaves the file alone. Errors: IO. */
err_t lite_table_close(struct lite_table *table) MUST_CHECK;

/* Copies the record. Never returns NULL. */
struct lite_row *lite_table_add(struct lite_table *table, const struct lite_record *record);
/* Frees the row. */
void lite_table_remove(struct lite_table *table, struct lite_row *row);
/* Passes the changes to the journal now, and not in the next turn. */
void lite_table_commit(struct lite_table *table);

#endif

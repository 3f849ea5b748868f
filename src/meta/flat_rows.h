/* flat_rows.h: keeps a table's rows encoded, so that a snapshot costs only what has changed.
 *
 * Rows lie in pages, in the order in which they were added. A change discards the bytes of its
 * page, and the next snapshot encodes that page again. The memory counts under MEMORY_TABLES.
 * Thread: the table's.
 */
#ifndef SKYLARK_META_FLAT_ROWS_H
#define SKYLARK_META_FLAT_ROWS_H

#include "base/list.h"
#include "os/snapshot.h"

enum { FLAT_PAGE_ROWS = 64 };

/* Embedded in a table's entry. Private. */
struct flat_row {
    struct flat_page *page;
    size_t at;
};

/* Appends the bytes of a row, at least one. */
typedef void flat_row_encode_fn(const struct flat_row *row, struct buf *out);

/* It holds no memory once all rows are removed. */
struct flat_rows {
    struct list pages;
    flat_row_encode_fn *encode;
};

/* Prepares an empty list, which must not move afterwards. */
void flat_rows_init(struct flat_rows *rows, flat_row_encode_fn *encode);
/* Adds a last row. This may encode earlier rows, but not the new one. */
void flat_rows_add(struct flat_rows *rows, struct flat_row *row);
/* Appends at most `count` rows to a snapshot, from the one with the index `first` on. */
void flat_rows_share(struct flat_rows *rows, size_t first, size_t count, struct snapshot *out);

/* Removes a row. */
void flat_row_remove(struct flat_row *row);
/* Notes that the row has changed. */
void flat_row_invalidate(struct flat_row *row);
/* For a change that keeps the row's size. Returns its bytes, which the caller updates at once, or
 * NULL if the row will be encoded again. Allocates nothing. */
uint8_t *flat_row_edit(struct flat_row *row);

#endif

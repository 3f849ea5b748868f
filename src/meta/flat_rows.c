#include "meta/flat_rows.h"

#include "base/memory_budget.h"

#include <assert.h>

struct flat_page {
    struct shared_block *block; /* It owns `bytes`. NULL: the page is not encoded. */
    uint8_t *bytes;
    size_t size_bytes;
    struct list_node node;
    struct flat_rows *owner;
    size_t count;
    struct flat_row *rows[FLAT_PAGE_ROWS];
};

/* Returns NULL at either end of the list. */
static struct flat_page *page_at(struct flat_rows *rows, struct list_node *node)
{
    assert(node);
    return node == &rows->pages.head ? NULL : LIST_OWNER(node, struct flat_page, node);
}

static void discard_bytes(struct flat_page *page)
{
    if (!page->block) return;
    memory_count(MEMORY_TABLES, -(int64_t)page->size_bytes);
    shared_block_unref(page->block);
    page->block = NULL;
}

static void encode_page(struct flat_page *page)
{
    if (page->block) return;
    struct buf bytes = BUF_EMPTY;
    buf_reserve(&bytes, page->size_bytes);
    for (size_t i = 0; i < page->count; i++) {
        page->rows[i]->at = bytes.n;
        page->owner->encode(page->rows[i], &bytes);
    }
    assert(bytes.p);
    page->bytes = memcpy(must_alloc(bytes.n), bytes.p, bytes.n); /* realloc() may not shrink. */
    page->size_bytes = bytes.n;
    page->block = shared_block_new(page->bytes);
    memory_count(MEMORY_TABLES, (int64_t)bytes.n);
    buf_done(&bytes);
}

static void append_row(struct flat_page *page, struct flat_row *row)
{
    discard_bytes(page);
    page->rows[page->count++] = row;
    row->page = page;
}

static void free_page(struct flat_page *page)
{
    discard_bytes(page);
    list_remove(&page->node);
    memory_table_free(page);
}

void flat_rows_init(struct flat_rows *rows, flat_row_encode_fn *encode)
{
    list_init(&rows->pages);
    rows->encode = encode;
}

void flat_rows_add(struct flat_rows *rows, struct flat_row *row)
{
    struct flat_page *page = page_at(rows, rows->pages.head.prev);
    if (!page || page->count == FLAT_PAGE_ROWS) {
        if (page) encode_page(page); /* Many new rows must not add up in the next snapshot. */
        page = memory_table_add(must_zero(sizeof *page));
        page->owner = rows;
        list_add(&rows->pages, &page->node);
    }
    append_row(page, row);
}

static void share_page(struct flat_page *page, size_t first, size_t end, struct snapshot *out)
{
    encode_page(page);
    size_t from = first ? page->rows[first]->at : 0;
    size_t to = end < page->count ? page->rows[end]->at : page->size_bytes;
    snapshot_share(out, page->block, slice_of(page->bytes + from, to - from));
}

void flat_rows_share(struct flat_rows *rows, size_t first, size_t count, struct snapshot *out)
{
    LIST_EACH(&rows->pages, node) {
        struct flat_page *page = LIST_OWNER(node, struct flat_page, node);
        size_t skipped = first < page->count ? first : page->count;
        size_t taken = count < page->count - skipped ? count : page->count - skipped;
        if (taken) share_page(page, skipped, skipped + taken, out);
        first -= skipped;
        count -= taken;
    }
}

/* Neighbours that fit into one page are merged, so pages are half full on average. */
static bool merge_pages(struct flat_page *page, struct flat_page *next)
{
    if (!page || !next || page->count + next->count > FLAT_PAGE_ROWS) return false;
    for (size_t i = 0; i < next->count; i++)
        append_row(page, next->rows[i]);
    free_page(next);
    return true;
}

void flat_row_remove(struct flat_row *row)
{
    struct flat_page *page = row->page;
    size_t kept = 0;
    for (size_t i = 0; i < page->count; i++) {
        if (page->rows[i] != row) page->rows[kept++] = page->rows[i];
    }
    page->count = kept;
    discard_bytes(page);
    if (!kept) {
        free_page(page);
    } else if (!merge_pages(page_at(page->owner, page->node.prev), page)) {
        merge_pages(page, page_at(page->owner, page->node.next));
    }
}

void flat_row_invalidate(struct flat_row *row)
{
    discard_bytes(row->page);
}

uint8_t *flat_row_edit(struct flat_row *row)
{
    struct flat_page *page = row->page;
    if (page->block && shared_block_is_shared(page->block)) discard_bytes(page);
    return page->block ? page->bytes + row->at : NULL;
}

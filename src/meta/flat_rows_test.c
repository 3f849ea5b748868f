#include "meta/flat_rows.h"

#include "kit/test.h"

enum { COUNT = 50 * FLAT_PAGE_ROWS };

static struct item {
    struct flat_row row;
    uint32_t value;
    bool is_removed;
} items[COUNT];
static struct flat_rows rows;
static size_t encoded_rows;

static void encode_item(const struct flat_row *row, struct buf *out)
{
    encoded_rows++;
    buf_put_be32(out, LIST_OWNER(row, struct item, row)->value);
}

static void add_all(void)
{
    flat_rows_init(&rows, encode_item);
    for (uint32_t i = 0; i < COUNT; i++) {
        items[i] = (struct item){.value = i};
        flat_rows_add(&rows, &items[i].row);
    }
}

static void set_item(size_t index, uint32_t value)
{
    uint8_t *bytes = flat_row_edit(&items[index].row);
    items[index].value = value;
    if (bytes) put_be32(bytes, value);
}

/* Returns how many rows the snapshot had to encode. */
static size_t check_snapshot(size_t first, size_t count)
{
    struct snapshot snapshot = {0};
    struct buf expected = BUF_EMPTY;
    for (size_t i = 0, index = 0; i < COUNT; i++) {
        if (items[i].is_removed) continue;
        if (index >= first && index - first < count) buf_put_be32(&expected, items[i].value);
        index++;
    }
    encoded_rows = 0;
    flat_rows_share(&rows, first, count, &snapshot);
    EXPECT(slice_eq(snapshot_join(&snapshot), buf_slice(&expected)));
    snapshot_done(&snapshot);
    buf_done(&expected);
    return encoded_rows;
}

static void remove_all(void)
{
    for (size_t i = 0; i < COUNT; i++)
        flat_row_remove(&items[i].row);
}

TEST(flat_rows, a_snapshot_encodes_only_the_pages_that_have_changed)
{
    add_all();
    EXPECT_EQ(check_snapshot(0, SIZE_MAX), FLAT_PAGE_ROWS);
    for (size_t i = 0; i < COUNT; i++)
        set_item(i, 7);
    EXPECT_EQ(check_snapshot(0, SIZE_MAX), 0);
    items[100].value = 8;
    flat_row_invalidate(&items[100].row);
    EXPECT_EQ(check_snapshot(0, SIZE_MAX), FLAT_PAGE_ROWS);
    remove_all();
}

TEST(flat_rows, a_snapshot_outlasts_changes_and_its_table)
{
    struct snapshot old = {0};
    add_all();
    flat_rows_share(&rows, 5, 1, &old);
    set_item(5, 99);
    check_snapshot(0, SIZE_MAX);
    remove_all();
    EXPECT_EQ(get_be32(snapshot_join(&old).p), 5);
    snapshot_done(&old);
}

TEST(flat_rows, removals_keep_the_order_and_the_pages_half_full)
{
    add_all();
    for (size_t left = COUNT; left--;) {
        struct item *item = &items[left * 1237 % COUNT];
        flat_row_remove(&item->row);
        item->is_removed = true;
        check_snapshot(left % 150, left % 2 ? SIZE_MAX : left / 2);
        size_t pages = 0;
        LIST_EACH(&rows.pages, node) {
            pages++;
        }
        EXPECT(pages <= 2 * left / FLAT_PAGE_ROWS + 1);
    }
    EXPECT(list_empty(&rows.pages));
}

#include "console/api/list.h"
#include "kit/test.h"

static const struct column columns[] = {{"name", CELL_TEXT}, {"lag", CELL_NUMBER}};

struct row {
    const char *name;
    int64_t lag; /* Negative: unknown. */
};

static void expect_csv(const struct row *rows, struct api_selection selection, size_t total,
                       const char *expected)
{
    struct arena arena = ARENA_EMPTY;
    struct outcome outcome;
    struct buf csv = BUF_EMPTY;
    outcome_init(&outcome, &arena);
    struct table *table = OUTCOME_TABLE(&outcome, "rows", columns);
    for (; rows->name; rows++) {
        row_text(table, slice_text(rows->name));
        if (rows->lag < 0)
            row_none(table);
        else
            row_number(table, rows->lag);
    }
    EXPECT_EQ(api_list_select(api_list_find(&outcome, "rows"), &selection), total);
    api_list_write_csv(table, &csv);
    EXPECT_TEXT(slice_skip(buf_slice(&csv), strlen("name,lag\r\n")), expected);
    buf_done(&csv);
    arena_done(&arena);
}

static const struct row four[] = {{"Ab", -1}, {"b", 10}, {"c", 9}, {"d", 10}, {NULL}};

TEST(api_list, sorts_numbers_as_numbers_with_unknown_last_and_ties_in_order)
{
    expect_csv(four, (struct api_selection){1, 0, SLICE("lag")}, 4,
               "\"c\",9\r\n\"b\",10\r\n\"d\",10\r\n\"Ab\",\r\n");
    expect_csv(four, (struct api_selection){1, 0, SLICE("lag"), true}, 4,
               "\"b\",10\r\n\"d\",10\r\n\"c\",9\r\n\"Ab\",\r\n");
}

TEST(api_list, searches_before_it_pages)
{
    expect_csv(four, (struct api_selection){2, 1, .search = SLICE("B")}, 2, "\"b\",10\r\n");
    expect_csv(four, (struct api_selection){1, 9, .search = SLICE("aB")}, 1, "\"Ab\",\r\n");
    expect_csv(four, (struct api_selection){2, 3}, 4, "\"d\",10\r\n");
    expect_csv(four, (struct api_selection){INT32_MAX, 1000}, 4, "");
}

TEST(api_list, csv_keeps_text_as_text)
{
    static const char *const cases[][2] = {
        {"=1+1", "\"'=1+1\",0\r\n"},
        {"  @x", "\"'  @x\",0\r\n"},
        {"-1", "\"'-1\",0\r\n"},
        {"\t+1", "\"'\t'+1\",0\r\n"},
        {"a;=1;b\n@c", "\"a;'=1;b\n'@c\",0\r\n"},
        {"\xef\xbc\x9d"
         "1",
         "\"'\xef\xbc\x9d"
         "1\",0\r\n"},
        {"a\",\r\nb", "\"a\"\",\r\nb\",0\r\n"},
        {"a\xff", "\"a\xef\xbf\xbd\",0\r\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct row rows[] = {{cases[i][0], 0}, {NULL}};
        expect_csv(rows, (struct api_selection){1, 0}, 1, cases[i][1]);
    }
}

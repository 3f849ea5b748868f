#include "event/event_kit.h"

#include "event/jansson_kit.h"

static struct json_fault fault_of(struct slice text, unsigned options)
{
    struct arena arena = ARENA_EMPTY;
    struct json_fault fault = {0};
    json_value_read(text, options, &arena, &fault);
    arena_done(&arena);
    return fault;
}

static void expect_rewritten(const char *text, const char *expected)
{
    struct arena arena = ARENA_EMPTY;
    struct json_fault fault;
    struct buf out = BUF_EMPTY;
    const struct json_value *value = json_value_read(slice_text(text), 0, &arena, &fault);
    assert_non_null(value);
    json_value_write(value, &out);
    EXPECT_TEXT(buf_slice(&out), expected);
    buf_done(&out);
    arena_done(&arena);
}

TEST(json_value, refuses_the_servers_dialect_with_a_position)
{
    static const struct {
        const char *text;
        size_t offset;
    } cases[] = {
        {"", 0},          {"{0:1}", 1},   {"{'a':1}", 1},   {"[1,]", 3},    {"[1 /**/]", 3},
        {"01", 1},        {"1.", 2},      {"-", 1},         {"+1", 0},      {"1e", 2},
        {"\"\\x41\"", 1}, {"\"a\n\"", 2}, {"\"\xC0\"", 1},  {"\"a", 2},     {"nul", 0},
        {"{} {}", 3},     {"[1}", 2},     {"{\"a\" 1}", 5}, {"\"\\u12", 1}, {"\xEF\xBB\xBF{}", 0},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct json_fault fault = fault_of(slice_text(cases[i].text), 0);
        EXPECT(fault.reason && !fault.is_limit && !json_is_valid(slice_text(cases[i].text)));
        EXPECT_EQ(fault.offset, cases[i].offset);
    }
}

TEST(json_value, keeps_numbers_as_written_and_decodes_escapes)
{
    expect_rewritten(" [ 12345678901234567890123 , 1.50E+2 , -0 ] ",
                     "[12345678901234567890123,1.50E+2,-0]");
    expect_rewritten("\"\\ud83d\\udc26\\u00e9\\/\\b\\u0000\"",
                     "\"\xF0\x9F\x90\xA6\xC3\xA9/\\u0008\\u0000\"");
    expect_rewritten("\"\\ud83dx\"", "\"\xEF\xBF\xBDx\"");
}

TEST(json_value, options_refuse_repeated_names_and_half_pairs)
{
    EXPECT_EQ(fault_of(SLICE("{\"a\":1,\"\\u0061\":2}"), JSON_UNIQUE_NAMES).offset, 7);
    EXPECT_EQ(fault_of(SLICE("\"x\\udc26\""), JSON_PAIRED_SURROGATES).offset, 2);
}

TEST(json_value, limits_nesting_and_values)
{
    struct buf text = BUF_EMPTY;
    for (int i = 0; i < 2 * JSON_DEPTH_MAX; i++)
        buf_put_u8(&text, i < JSON_DEPTH_MAX ? '[' : ']');
    assert_null(fault_of(buf_slice(&text), 0).reason);
    text.p[JSON_DEPTH_MAX] = '[';
    EXPECT(fault_of(buf_slice(&text), 0).is_limit);

    buf_clear(&text);
    buf_put_text(&text, "[[0");
    for (int i = 0; i < JSON_VALUES_MAX; i++)
        buf_put_text(&text, ",0");
    buf_put_text(&text, "]]");
    EXPECT(fault_of(buf_slice(&text), 0).is_limit);
    assert_null(fault_of(buf_slice(&text), JSON_SHALLOW).reason);
    buf_done(&text);
}

TEST(json_value, accepts_exactly_what_jansson_accepts)
{
    static const char *const pieces[] = {
        "{", "}",   "[",    "]",    ",", ":",  "\"", "\"a\":",  "\"\xC3\xA9\"", "0",    "1",  "-",
        ".", "e1 ", "null", "true", " ", "\\", "\n", "\\ud83d", "\\udc26",      "\xC3", "[]",
    };
    uint64_t seed = random_seed();
    struct buf text = BUF_EMPTY;
    int valid = 0;
    for (int round = 0; round < 30000; round++) {
        buf_clear(&text);
        for (size_t n = 1 + random_below(&seed, 6); n; n--)
            buf_put_text(&text, RANDOM_OF(&seed, pieces));
        bool is_valid = jansson_accepts(buf_slice(&text));
        if (is_valid != !fault_of(buf_slice(&text), JSON_PAIRED_SURROGATES).reason)
            fail_msg("the readers disagree on %.*s", SLICE_ARG(text));
        valid += is_valid;
    }
    EXPECT(valid > 1000);
    buf_done(&text);
}

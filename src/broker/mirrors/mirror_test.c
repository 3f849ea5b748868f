#include "broker/mirrors/mirrors.h"

#include "kit/test.h"

#include <stdio.h>

TEST(mirror_trouble, blocks_only_if_it_needs_an_operator)
{
    static const struct {
        enum err_code code;
        bool blocks;
    } rows[] = {
        {ERR_NO_PERMISSION, true},   {ERR_GROUP_NOT_FOUND, true}, {ERR_INVALID, true},
        {ERR_MESSAGE_ILLEGAL, true}, {ERR_DISK_FULL, true},       {ERR_REFUSED, true},
        {ERR_CONFIG, true},          {ERR_LMQ_QUOTA, true},       {ERR_BODY, true},
        {ERR_TIMEOUT, false},        {ERR_NETWORK, false},        {ERR_NOT_AVAILABLE, false},
    };
    char name[] = "m";
    struct mirror mirror = {.name = name};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        mirror_report(&mirror, &mirror.trouble, err_new(rows[i].code, "why"));
        EXPECT_EQ(mirror.trouble.blocks, rows[i].blocks);
    }
    mirror_report(&mirror, &mirror.trouble, NULL);
    EXPECT(!mirror.trouble.text);
}

static void expect_quoted(const char *remark, const char *expected)
{
    struct frame frame = {.code = RESPONSE_SYSTEM_ERROR, .remark = slice_text(remark)};
    err_t e = source_reply_error(NULL, &(struct rpc_reply){&frame});
    EXPECT_TEXT(slice_text(err_text(e)), expected);
    EXPECT_ERR(e, ERR_NOT_AVAILABLE);
}

TEST(mirror_trouble, quotes_one_short_and_printable_line_of_the_sources_remark)
{
    char remark[300], expected[300];
    expect_quoted("a\tb\x7f~ c\n\tat Broker.java", "code 1 (a?b?~ c)");
    snprintf(remark, sizeof remark, "%0250d", 0);
    snprintf(expected, sizeof expected, "code 1 (%0200d)", 0);
    expect_quoted(remark, expected);
}

TEST(mirror_lag, is_unknown_until_the_source_is_known_to_have_the_copied_messages)
{
    static const struct {
        enum stream_mode mode;
        int64_t trusted_ms, lag;
    } rows[] = {
        {STREAM_CHECKING, INT64_MAX, UNKNOWN},
        {STREAM_CHECKING, 1, 4},
        {STREAM_FOLLOWING, INT64_MAX, 7},
        {STREAM_FOLLOWING, 1, 7},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct position position = {.next = 6, .trusted_ms = rows[i].trusted_ms};
        struct stream stream = {
            .position = &position, .mode = rows[i].mode, .cursor = 3, .max = 10};
        EXPECT_EQ(stream_lag(&stream), rows[i].lag);
    }
}

TEST(mirror_mark, a_store_id_is_sixteen_lower_case_hexadecimal_digits)
{
    EXPECT(store_id_is_valid(SLICE("0123456789abcdef")));
    EXPECT(!store_id_is_valid(SLICE("0123456789abcdeF")));
    EXPECT(!store_id_is_valid(SLICE("01234567.9abcdef")));
    EXPECT(!store_id_is_valid(SLICE("0123456789abcde")));
}

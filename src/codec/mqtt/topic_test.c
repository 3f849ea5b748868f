#include "codec/mqtt/topic.h"

#include "kit/test.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

TEST(mqtt_string, is_strict_utf8_without_nul_at_any_position)
{
    static const char *const bad[] = {
        "\x80",         "\xC0\x80",         "\xC1\xBF",         "\xE0\x9F\xBF", "\xED\xA0\x80",
        "\xED\xBF\xBF", "\xF0\x8F\xBF\xBF", "\xF4\x90\x80\x80", "\xE2\x98",     "\xFF"};
    static const char *const good[] = {"", "\x01\x7F", "\xEF\xBB\xBF", "\xEF\xBF\xBF",
                                       "\xF4\x8F\xBF\xBF"};
    for (int before = 0; before < 40; before++) {
        struct buf text = BUF_EMPTY;
        for (size_t i = 0; i < COUNT(bad) + COUNT(good); i++) {
            buf_clear(&text);
            buf_printf(&text, "%*s%s-", before, "", i < COUNT(bad) ? bad[i] : good[i - COUNT(bad)]);
            EXPECT_EQ(mqtt_string_is_valid(buf_slice(&text)), i >= COUNT(bad));
            text.p[text.n - 1] = 0;
            EXPECT(!mqtt_string_is_valid(buf_slice(&text)));
        }
        buf_done(&text);
    }
}

TEST(mqtt_topic, refuses_empty_names_and_wildcards)
{
    static const char *const good[] = {"a", "/", "//", "$SYS/x", " ", "../..", "\xC3\xA9/\x01"};
    static const char *const bad[] = {"", "+", "#", "a/b+", "\xC3\xA9/#", "a/\xC3"};
    for (size_t i = 0; i < COUNT(good); i++) {
        EXPECT_EQ(mqtt_topic_check(slice_text(good[i])).reason, MQTT_SUCCESS);
    }
    for (size_t i = 0; i < COUNT(bad); i++) {
        EXPECT_EQ(mqtt_topic_check(slice_text(bad[i])).reason, MQTT_TOPIC_NAME_INVALID);
    }
}

static void expect_limit(char filler, size_t longest, const char *limit)
{
    uint8_t text[MQTT_TOPIC_MAX_BYTES + 1];
    struct mqtt_filter filter;
    memset(text, filler, sizeof text);
    EXPECT(!mqtt_topic_check(slice_of(text, longest)).reason);
    EXPECT(!mqtt_filter_parse(slice_of(text, longest), &filter).reason);
    EXPECT(strstr(mqtt_topic_check(slice_of(text, longest + 1)).text, limit));
    EXPECT(strstr(mqtt_filter_parse(slice_of(text, longest + 1), &filter).text, limit));
}

TEST(mqtt_topic, names_the_limit_that_is_exceeded)
{
    expect_limit('a', MQTT_TOPIC_MAX_BYTES, "4096 bytes");
    expect_limit('/', MQTT_TOPIC_MAX_LEVELS - 1, "128 levels");
}

TEST(mqtt_filter, refuses_misplaced_wildcards_and_bad_share_names)
{
    static const char *const bad[] = {
        "",          "a#",         "#/",          "a/#/b",       "a+",
        "+a/b",      "++",         "$share/",     "$share/g",    "$share/g/",
        "$share//a", "$share/+/a", "$share/g#/a", "$share/g/a#", "\xFF"};
    for (size_t i = 0; i < COUNT(bad); i++) {
        struct mqtt_filter filter;
        EXPECT_EQ(mqtt_filter_parse(slice_text(bad[i]), &filter).reason, MQTT_TOPIC_FILTER_INVALID);
    }
}

TEST(mqtt_filter, splits_off_the_share_name)
{
    static const struct {
        const char *text, *share, *pattern;
        bool has_wildcard;
    } cases[] = {
        {"a/b", "", "a/b", false},       {"+/+/#", "", "+/+/#", true},
        {"$share", "", "$share", false}, {"$shared/a", "", "$shared/a", false},
        {"$share/g/#", "g", "#", true},  {"$share/g//", "g", "/", false},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct mqtt_filter filter;
        EXPECT(!mqtt_filter_parse(slice_text(cases[i].text), &filter).reason);
        EXPECT_TEXT(filter.share, cases[i].share);
        EXPECT_TEXT(filter.pattern, cases[i].pattern);
        EXPECT_EQ(filter.has_wildcard, cases[i].has_wildcard);
    }
}

TEST(mqtt_filter, matches_by_levels)
{
    static const char *const hits[][2] = {{"a/#", "a"}, {"a/#", "a/"},        {"a/#", "a/b/c"},
                                          {"#", "/"},   {"a/+", "a/"},        {"+/+", "/a"},
                                          {"/+", "/a"}, {"$SYS/#", "$SYS/x"}, {"a/+", "a/$"},
                                          {"+/#", "a"}, {"a//b", "a//b"}};
    static const char *const misses[][2] = {{"a/+", "a"},  {"a/+", "a/b/c"}, {"+", "/a"},
                                            {"a", "a/"},   {"a/", "a"},      {"a", "A"},
                                            {"a/#", "ab"}, {"#", "$SYS/x"},  {"+/x", "$SYS/x"}};
    for (size_t i = 0; i < COUNT(hits); i++) {
        EXPECT(mqtt_filter_matches(slice_text(hits[i][0]), slice_text(hits[i][1])));
    }
    for (size_t i = 0; i < COUNT(misses); i++) {
        EXPECT(!mqtt_filter_matches(slice_text(misses[i][0]), slice_text(misses[i][1])));
    }
}

TEST(mqtt_topic, first_level_skips_one_leading_slash)
{
    EXPECT_TEXT(mqtt_first_level(SLICE("meters/7")), "meters");
    EXPECT_TEXT(mqtt_first_level(SLICE("/meters")), "meters");
    EXPECT_TEXT(mqtt_first_level(SLICE("//meters")), "");
    EXPECT_TEXT(mqtt_first_level(SLICE("/")), "");
}

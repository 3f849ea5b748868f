#include "meta/attributes_catalog.h"

#include "codec/dedup.h"
#include "codec/retention_rule.h"
#include "kit/test.h"

#include <stdio.h>

/* Returns the stored value, or the text of the error. It is valid until the next call. */
static const char *set(enum attributes_of of, const char *key, struct slice value)
{
    static char text[256];
    char signed_key[64];
    struct arena arena = ARENA_EMPTY;
    struct attributes result;
    snprintf(signed_key, sizeof signed_key, "+%s", key);
    struct pair edit = {slice_text(signed_key), value};
    err_t e = attributes_edit(of, NULL, &(struct attributes){{&edit, 1}}, &arena, &result);
    struct slice outcome = e ? slice_text(err_text(e)) : result.pairs.items[0].value;
    snprintf(text, sizeof text, "%.*s", SLICE_ARG(outcome));
    err_free(e);
    arena_done(&arena);
    return text;
}

TEST(attributes_catalog, rows_are_sorted_and_no_name_has_two_owners)
{
    const struct attribute_row *row, *last = NULL;
    for (size_t at = 0; (row = attribute_rows_next(&at)); last = row) {
        bool is_of_topic = row->of == ATTRIBUTES_OF_TOPIC;
        EXPECT(!attribute_row_find(is_of_topic ? ATTRIBUTES_OF_GROUP : ATTRIBUTES_OF_TOPIC,
                                   slice_text(row->key)));
        EXPECT(row->help[0] && !strchr(row->help, '|'));
        if (last) EXPECT(last->of == row->of ? strcmp(last->key, row->key) < 0 : !is_of_topic);
    }
}

TEST(attributes_catalog, each_default_and_word_is_a_valid_value)
{
    const struct attribute_row *row;
    for (size_t at = 0; (row = attribute_rows_next(&at));) {
        struct slice unset = slice_text(row->default_text);
        struct pair word;
        if (unset.n) EXPECT_TEXT(slice_text(set(row->of, row->key, unset)), row->default_text);
        for (size_t next = 0; attribute_row_next_word(row, &next, &word);)
            EXPECT(slice_eq(slice_text(set(row->of, row->key, word.key)), word.value));
    }
}

TEST(attributes_catalog, numbers_agree_with_the_code_that_reads_them)
{
    int64_t hours;
    EXPECT_EQ(attribute_row_find(ATTRIBUTES_OF_TOPIC, SLICE(ATTRIBUTE_DEDUP_WINDOW))->max,
              DEDUP_WINDOW_MAX_S);
    const char *forever = set(ATTRIBUTES_OF_GROUP, "dlq.reserve.time", SLICE("Forever"));
    EXPECT(slice_to_i64(slice_text(forever), &hours));
    EXPECT_EQ(hours, RESERVE_HOURS_FOREVER);
}

TEST(attributes_catalog, an_unknown_key_gets_the_nearest_one_that_a_user_can_set)
{
    static const struct {
        enum attributes_of of;
        const char *key, *error;
    } cases[] = {
        {ATTRIBUTES_OF_TOPIC, "dedup.windw",
         "unsupported key: dedup.windw; did you mean dedup.window?"},
        {ATTRIBUTES_OF_TOPIC, "reserve.byte",
         "unsupported key: reserve.byte; did you mean reserve.bytes?"},
        {ATTRIBUTES_OF_GROUP, "reserve.time",
         "unsupported key: reserve.time; did you mean dlq.reserve.time?"},
        {ATTRIBUTES_OF_GROUP, "dedup.window",
         "unsupported key: dedup.window; it is an attribute of topics"},
        {ATTRIBUTES_OF_TOPIC, "subscription.consistency",
         "unsupported key: subscription.consistency; it is an attribute of consumer groups"},
        {ATTRIBUTES_OF_TOPIC, "restorin", "unsupported key: restorin"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        EXPECT_TEXT(slice_text(set(cases[i].of, cases[i].key, SLICE("1"))), cases[i].error);
}

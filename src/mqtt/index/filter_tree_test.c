#include "mqtt/index/filter_tree.h"

#include "kit/test.h"
#include "mqtt/index/index_kit.h"

#include <stdio.h>
#include <stdlib.h>

struct subscription {
    struct filter_entry entry;
    struct kit_name filter;
    int visits;
};

static void count_visit(void *total, struct filter_entry *entry)
{
    LIST_OWNER(entry, struct subscription, entry)->visits++;
    ++*(int *)total;
}

static int count_matches(const struct filter_tree *tree, struct slice topic)
{
    int total = 0;
    filter_tree_match(tree, topic, count_visit, &total);
    return total;
}

TEST(filter_tree, follows_the_rules_of_the_standard)
{
    static const struct {
        const char *filter, *topic;
        bool matches;
    } cases[] = {
        {"a/b/#", "a/b", true},   {"a/b/#", "a/b/c/d", true}, {"a/b/#", "a/bc", false},
        {"a/+", "a", false},      {"a/+", "a/", true},        {"a/+", "a/b/c", false},
        {"+/+", "/a", true},      {"/+", "/a", true},         {"+", "/a", false},
        {"+/#", "a", true},       {"#", "/", true},           {"a", "a/", false},
        {"a", "A", false},        {"#", "$SYS/a", false},     {"+/a", "$SYS/a", false},
        {"$SYS/#", "$SYS", true}, {"$SYS/+", "$SYS/a", true}, {"a/+", "a/$b", true},
    };
    struct filter_tree *tree = filter_tree_new();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct subscription subscription = {.visits = 0};
        filter_tree_add(tree, slice_text(cases[i].filter), &subscription.entry);
        EXPECT_EQ(count_matches(tree, slice_text(cases[i].topic)), cases[i].matches);
        EXPECT_EQ(kit_matches(cases[i].filter, cases[i].topic), cases[i].matches);
        filter_tree_remove(tree, &subscription.entry);
    }
    filter_tree_free(tree);
}

enum { SUBSCRIPTIONS = 100 };

static void check_topic(const struct filter_tree *tree, struct subscription *all, const char *topic,
                        uint64_t seed)
{
    count_matches(tree, slice_text(topic));
    for (struct subscription *one = all; one < all + SUBSCRIPTIONS; one++) {
        if (one->visits != (one->entry.node && kit_matches(one->filter.text, topic)))
            fail_msg("seed %d: %d visits of %s for %s", (int)seed, one->visits, one->filter.text,
                     topic);
        one->visits = 0;
    }
}

static void run_against_naive_matcher(uint64_t seed)
{
    uint64_t random = seed;
    struct subscription all[SUBSCRIPTIONS] = {0};
    struct filter_tree *tree = filter_tree_new();
    size_t empty_bytes = filter_tree_bytes(tree);
    for (int step = 0; step < 400; step++) {
        struct subscription *one = &all[kit_draw(&random, SUBSCRIPTIONS)];
        if (one->entry.node) {
            filter_tree_remove(tree, &one->entry);
        } else {
            one->filter = kit_draw_filter(&random);
            filter_tree_add(tree, slice_text(one->filter.text), &one->entry);
        }
        struct kit_name topic = kit_draw_topic(&random);
        check_topic(tree, all, topic.text, seed);
    }
    /* The other seeds leave their nodes to filter_tree_free(). */
    if (seed % 2) {
        for (int i = 0; i < SUBSCRIPTIONS; i++)
            if (all[i].entry.node) filter_tree_remove(tree, &all[i].entry);
        EXPECT_EQ(filter_tree_bytes(tree), empty_bytes);
    }
    filter_tree_free(tree);
}

TEST(filter_tree, agrees_with_a_naive_matcher_while_entries_come_and_go)
{
    for (uint64_t seed = 1; seed <= 40; seed++)
        run_against_naive_matcher(seed);
}

static void expect_next_entry(void *expected, struct filter_entry *entry)
{
    struct filter_entry **next = expected;
    EXPECT(entry == (*next)++);
}

TEST(filter_tree, visits_equal_filters_in_the_order_of_their_addition)
{
    struct filter_tree *tree = filter_tree_new();
    struct filter_entry entries[3], *next = entries;
    for (int i = 0; i < 3; i++)
        filter_tree_add(tree, SLICE("a/+"), &entries[i]);
    filter_tree_match(tree, SLICE("a/b"), expect_next_entry, &next);
    EXPECT(next == entries + 3);
    filter_tree_free(tree);
}

TEST(filter_tree, handles_filters_of_the_greatest_depth_within_their_stated_cost)
{
    struct buf slashes = BUF_EMPTY, pluses = BUF_EMPTY;
    memset(buf_take(&slashes, 65535), '/', 65535);
    for (int i = 0; i < 32767; i++)
        buf_put_text(&pluses, "+/");
    buf_put_u8(&pluses, '#');
    struct filter_tree *tree = filter_tree_new();
    size_t empty_bytes = filter_tree_bytes(tree);
    struct subscription literal = {.visits = 0}, wild = {.visits = 0};
    filter_tree_add(tree, buf_slice(&slashes), &literal.entry);
    size_t used = filter_tree_bytes(tree) - empty_bytes;
    size_t cost = filter_tree_cost(buf_slice(&slashes));
    EXPECT(used <= cost && used > cost / 2);
    filter_tree_add(tree, buf_slice(&pluses), &wild.entry);
    EXPECT_EQ(count_matches(tree, buf_slice(&slashes)), 2);
    filter_tree_remove(tree, &literal.entry);
    EXPECT_EQ(count_matches(tree, buf_slice(&slashes)), 1);
    filter_tree_free(tree);
    buf_done(&slashes);
    buf_done(&pluses);
}

/* Returns the steps of 1,000 matches, each of which finds one of `count` subscriptions. */
static size_t count_steps_among(int count)
{
    static const char *const prefixes[] = {"site/a", "site/+", "+/a", "+/+"};
    static const char *const suffixes[] = {"power", "+", "#"};
    struct subscription *all = must_zero((size_t)count * sizeof *all);
    struct filter_tree *tree = filter_tree_new();
    char name[KIT_NAME_MAX];
    for (int i = 0; i < count; i++) {
        snprintf(name, sizeof name, "%s/%d/%s", prefixes[i % 4], i, suffixes[i % 3]);
        filter_tree_add(tree, slice_text(name), &all[i].entry);
    }
    size_t steps = 0;
    for (int i = 0; i < 1000; i++) {
        snprintf(name, sizeof name, "site/a/%d/power", i * 97 % count);
        EXPECT_EQ(count_matches(tree, slice_text(name)), 1);
        steps += filter_tree_count_steps(tree, slice_text(name));
    }
    filter_tree_free(tree);
    free(all);
    return steps;
}

TEST(filter_tree, takes_as_many_steps_among_100000_subscriptions_as_among_100)
{
    EXPECT(count_steps_among(100000) < count_steps_among(100) * 3 / 2);
}

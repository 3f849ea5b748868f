/* The view against a reference that looks at every member. */
#include "kit/test.h"

#include "broker/members/view.h"
#include "os/random.h"

#include <stdlib.h>

enum { MEMBERS = 60, TOPICS = 3, INTERESTS_MAX = 4, VERSIONS = 5, STEPS = 20000 };

static const char *const topic_names[TOPICS] = {"T", "U", "V"};

struct model {
    struct random random;
    struct member_group group;
    struct member members[MEMBERS];
    struct interest interests[MEMBERS][INTERESTS_MAX];
    int added_at_step[MEMBERS]; /* 0: the member is not in the view */
};

/* A member may name a topic twice, and versions are often equal. */
static void add(struct model *model, size_t who, int step)
{
    struct member *member = &model->members[who];
    member->group = &model->group;
    member->interests = model->interests[who];
    member->count = random_below(&model->random, INTERESTS_MAX + 1);
    for (size_t i = 0; i < member->count; i++) {
        struct subscription *subscription = &member->interests[i].subscription;
        subscription->topic = slice_text(topic_names[random_below(&model->random, TOPICS)]);
        subscription->version = random_below(&model->random, VERSIONS);
    }
    view_add_member(member);
    model->added_at_step[who] = step;
}

static void remove_if_added(struct model *model, size_t who)
{
    model->members[who].group = &model->group;
    view_remove_member(&model->members[who]);
    model->added_at_step[who] = 0;
}

static const struct interest *expected_ruler(const struct model *model, struct slice topic)
{
    const struct interest *ruler = NULL;
    int64_t best_rank = 0;
    for (size_t who = 0; who < MEMBERS; who++) {
        for (size_t i = 0; model->added_at_step[who] && i < model->members[who].count; i++) {
            const struct interest *interest = &model->interests[who][i];
            int64_t rank = interest->subscription.version * (STEPS + 1) + model->added_at_step[who];
            if (!slice_eq(interest->subscription.topic, topic) || rank < best_rank) continue;
            ruler = interest;
            best_rank = rank;
        }
    }
    return ruler;
}

static void check(const struct model *model)
{
    for (size_t i = 0; i < TOPICS; i++) {
        struct slice topic = slice_text(topic_names[i]);
        EXPECT(map_get(&model->group.view, topic) == expected_ruler(model, topic));
    }
}

TEST(view, the_highest_version_rules_and_among_equal_ones_the_last_added)
{
    struct model *model = must_zero(sizeof *model);
    random_init(&model->random, 1);
    for (int step = 1; step <= STEPS; step++) {
        size_t who = random_below(&model->random, MEMBERS);
        remove_if_added(model, who);
        check(model);
        if (random_below(&model->random, 3)) add(model, who, step);
        check(model);
    }
    for (size_t who = 0; who < MEMBERS; who++) {
        remove_if_added(model, who);
        check(model);
    }
    EXPECT_EQ(model->group.view.count, 0);
    map_done(&model->group.view);
    free(model);
}

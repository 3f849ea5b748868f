/* The tally against counts that are taken member by member. */
#include "kit/test.h"

#include "broker/members/tally.h"
#include "os/random.h"

enum { MEMBERS = 6, CLASSES = 4, STEPS = 20000 };

struct model {
    struct random random;
    struct member_group group;
    struct member members[MEMBERS]; /* `group` is NULL in one that has not joined */
};

static void join_or_leave(struct model *model, struct member *member)
{
    if (member->group) {
        tally_remove_member(member);
        *member = (struct member){.group = NULL};
        model->group.count--;
    } else {
        member->group = &model->group;
        tally_add_member(member);
        model->group.count++;
    }
}

static void change(struct model *model, struct member *member)
{
    struct random *random = &model->random;
    uint32_t action = member->group ? random_below(random, 3) : 0;
    if (action == 0) {
        join_or_leave(model, member);
    } else if (action == 1) {
        member_set_class(member, random_below(random, CLASSES + 1));
    } else {
        enum consume_type type = CONSUME_NONE + (int)random_below(random, 4);
        enum message_model message_model = MODEL_NONE + (int)random_below(random, 3);
        member_set_kind(member, type, message_model, random_below(random, 2));
    }
}

static void check_classes(const struct model *model)
{
    const struct member_tally *tally = &model->group.tally;
    size_t sizes[CLASSES + 1] = {0}, classes = 0, unplaced = 0;
    for (const struct member *m = model->members; m < model->members + MEMBERS; m++) {
        if (m->class_id && sizes[m->class_id]++ == 0) classes++;
        unplaced += m->subscribed && !m->class_id && m->model != MODEL_BROADCASTING;
    }
    EXPECT_EQ(tally->unplaced, unplaced);
    EXPECT_EQ(tally->class_count, classes);
    for (size_t i = 0; i < tally->class_count; i++) {
        EXPECT_EQ(tally->classes[i].members, sizes[tally->classes[i].class_id]);
    }
}

static void check_kinds(const struct model *model, const struct member *like)
{
    bool same_type = true, same_model = true;
    for (const struct member *m = model->members; m < model->members + MEMBERS; m++) {
        if (!m->group) continue;
        same_type &= m->type == like->type;
        same_model &= m->model == like->model;
    }
    EXPECT_EQ(tally_all_have_type(&model->group, like->type), same_type);
    EXPECT_EQ(tally_all_have_model(&model->group, like->model), same_model);
}

TEST(tally, follows_every_change_of_the_members)
{
    struct model model = {.group = {.count = 0}};
    random_init(&model.random, 1);
    for (int step = 0; step < STEPS; step++) {
        struct member *member = &model.members[random_below(&model.random, MEMBERS)];
        change(&model, member);
        check_classes(&model);
        check_kinds(&model, member);
    }
    for (size_t i = 0; i < MEMBERS; i++) {
        if (model.members[i].group) join_or_leave(&model, &model.members[i]);
    }
    check_classes(&model);
    EXPECT(!model.group.tally.classes);
}

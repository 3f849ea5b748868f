#include "broker/members/tally.h"

#include <assert.h>
#include <stdlib.h>

bool member_is_unplaced(const struct member *member)
{
    return member->subscribed && !member->class_id && member->model != MODEL_BROADCASTING;
}

/* `step` is 1 or -1. */
static void count_kind(const struct member *member, int step)
{
    struct member_tally *tally = &member->group->tally;
    assert(member->type >= CONSUME_NONE && member->type <= CONSUME_POP);
    assert(member->model >= MODEL_NONE && member->model <= MODEL_CLUSTERING);
    tally->of_type[member->type - CONSUME_NONE] += (size_t)step;
    tally->of_model[member->model - MODEL_NONE] += (size_t)step;
    if (member_is_unplaced(member)) tally->unplaced += (size_t)step;
}

/* A group has a few dozen classes at most. */
static struct class_size *find_class(const struct member_tally *tally, uint64_t class_id)
{
    for (size_t i = 0; i < tally->class_count; i++) {
        if (tally->classes[i].class_id == class_id) return &tally->classes[i];
    }
    return NULL;
}

static void enter_class(struct member_tally *tally, uint64_t class_id)
{
    struct class_size *size = find_class(tally, class_id);
    if (size) {
        size->members++;
        return;
    }
    tally->classes = must_realloc(tally->classes, (tally->class_count + 1) * sizeof *size);
    tally->classes[tally->class_count++] = (struct class_size){class_id, 1};
}

static void leave_class(struct member_tally *tally, uint64_t class_id)
{
    struct class_size *size = find_class(tally, class_id);
    assert(size);
    if (--size->members) return;
    *size = tally->classes[--tally->class_count];
    if (tally->class_count) return;
    free(tally->classes);
    tally->classes = NULL;
}

void tally_add_member(struct member *member)
{
    assert(!member->class_id);
    count_kind(member, 1);
}

void tally_remove_member(struct member *member)
{
    member_set_class(member, 0);
    count_kind(member, -1);
}

void member_set_kind(struct member *member, enum consume_type type, enum message_model model,
                     bool subscribed)
{
    count_kind(member, -1);
    member->type = type;
    member->model = model;
    member->subscribed = subscribed;
    count_kind(member, 1);
}

void member_set_class(struct member *member, uint64_t class_id)
{
    count_kind(member, -1);
    if (member->class_id) leave_class(&member->group->tally, member->class_id);
    member->class_id = class_id;
    if (class_id) enter_class(&member->group->tally, class_id);
    count_kind(member, 1);
}

bool tally_all_have_type(const struct member_group *group, enum consume_type type)
{
    return group->tally.of_type[type - CONSUME_NONE] == group->count;
}

bool tally_all_have_model(const struct member_group *group, enum message_model model)
{
    return group->tally.of_model[model - MODEL_NONE] == group->count;
}

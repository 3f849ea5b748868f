/* One walk over the table serves both directions, so they cannot disagree. Each struct is followed
 * by what it points to. A copied pointer only shows whether it is null. */
#include "meta/groups_snapshot.h"

#include <assert.h>

struct walk {
    struct buf *snapshot; /* NULL: the walk reads `rest`, and points the table into the arena */
    struct slice rest;
    struct arena arena;
};

static const void *take_bytes(struct walk *walk, size_t bytes)
{
    const void *start = walk->rest.p;
    assert(start && walk->rest.n >= bytes);
    walk->rest = slice_skip(walk->rest, bytes);
    return start;
}

/* `member` is the address of a pointer to so many bytes. */
static void visit(struct walk *walk, void *member, size_t bytes)
{
    void *target;
    memcpy(&target, member, sizeof target);
    if (!target) return;
    if (walk->snapshot) {
        buf_put(walk->snapshot, target, bytes);
        return;
    }
    struct slice copy = arena_copy(&walk->arena, slice_of(take_bytes(walk, bytes), bytes));
    memcpy(member, &copy.p, sizeof copy.p);
}

#define VISIT_LIST(walk, list) visit(walk, &(list).items, (list).count * sizeof *(list).items)

static void visit_text(struct walk *walk, struct slice *text)
{
    visit(walk, &text->p, text->n);
}

static void visit_group(struct walk *walk, struct group_config *group)
{
    visit_text(walk, &group->name);
    visit(walk, &group->retry.exponential, sizeof *group->retry.exponential);
    visit(walk, &group->retry.customized, sizeof *group->retry.customized);
    if (group->retry.customized) VISIT_LIST(walk, group->retry.customized->next_ms);
    VISIT_LIST(walk, group->subscriptions);
    for (size_t i = 0; i < group->subscriptions.count; i++) {
        visit_text(walk, &group->subscriptions.items[i].topic);
        visit_text(walk, &group->subscriptions.items[i].type);
        visit_text(walk, &group->subscriptions.items[i].expression);
    }
    VISIT_LIST(walk, group->attributes);
    for (size_t i = 0; i < group->attributes.count; i++) {
        visit_text(walk, &group->attributes.items[i].key);
        visit_text(walk, &group->attributes.items[i].value);
    }
}

static void visit_head(struct walk *walk, struct group_table *table)
{
    visit(walk, &table->version, sizeof *table->version);
    VISIT_LIST(walk, table->forbidden);
    for (size_t i = 0; i < table->forbidden.count; i++) {
        struct forbidden_group *forbidden = &table->forbidden.items[i];
        visit_text(walk, &forbidden->group);
        VISIT_LIST(walk, forbidden->topics);
        for (size_t k = 0; k < forbidden->topics.count; k++)
            visit_text(walk, &forbidden->topics.items[k].topic);
    }
}

void groups_snapshot_begin(const struct group_table *table, struct buf *snapshot)
{
    struct group_table head = {.version = table->version, .forbidden = table->forbidden};
    buf_put(snapshot, &head, sizeof head);
    visit_head(&(struct walk){.snapshot = snapshot}, &head);
}

void groups_snapshot_add(const struct group_config *group, struct buf *snapshot)
{
    struct group_config copy = *group;
    buf_put(snapshot, &copy, sizeof copy);
    visit_group(&(struct walk){.snapshot = snapshot}, &copy);
}

static void render(struct slice snapshot, enum json_style style, struct buf *out)
{
    struct group_table table;
    struct walk walk = {.rest = snapshot, .arena.limit = SIZE_MAX};
    memcpy(&table, take_bytes(&walk, sizeof table), sizeof table);
    visit_head(&walk, &table);
    while (walk.rest.n) {
        struct group_config *group = arena_list_add(&walk.arena, (void **)&table.groups.items,
                                                    &table.groups.count, sizeof *group);
        memcpy(group, take_bytes(&walk, sizeof *group), sizeof *group);
        visit_group(&walk, group);
    }
    bean_encode(&group_table_bean, &table, style, out);
    arena_done(&walk.arena);
}

void groups_snapshot_render(struct slice snapshot, struct buf *out)
{
    render(snapshot, JSON_PRETTY, out);
}

void groups_snapshot_render_reply(struct slice snapshot, struct buf *out)
{
    render(snapshot, JSON_RAW, out);
}

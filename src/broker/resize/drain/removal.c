/* Clears away a member whose record says that it is removed: its places in the topics, its failover
 * record, and last the member record. Any active leader may do or repeat each step (DR5).
 *
 * The first active leader by name begins, and each further one joins in a second later. A topic
 * that no active group has goes to one, empty. The group's replicas stop serving when they read the
 * mark in the failover record, but still report ready, because their process may have other shards.
 * The tool waits for the last step before the name servers forget the member, because a replica
 * that starts before the mark is written still registers.
 */
#include "broker/resize/drain/state.h"

#include "base/log.h"
#include "broker/definitions/home.h"

#include <stdlib.h>

struct removal {
    struct group_drain *drain;
    struct broker *broker;
    struct arena arena;
    struct slice member, group_id;
    BEAN_LIST(struct slice) topics;
};

static void end_removal(void *ctx, err_t e)
{
    struct removal *removal = ctx;
    if (!e) log_info("drain.removed broker=\"%.*s\"", SLICE_ARG(removal->member));
    drain_end_round(removal->drain, e);
    arena_done(&removal->arena);
    free(removal);
}

static err_t delete_member(struct broker *b, void *ctx, struct member_record *record)
{
    const struct removal *removal = ctx;
    (void)b;
    if (record->spec.state == DRAIN_REMOVED && slice_eq(record->spec.group_id, removal->group_id))
        record->is_listed = false;
    return NULL;
}

static void on_record_retired(void *ctx, err_t e)
{
    struct removal *removal = ctx;
    if (e) {
        end_removal(removal, e);
        return;
    }
    member_record_change(removal->broker, (struct member_change){removal->member, delete_member,
                                                                 end_removal, removal});
}

static void on_places_removed(struct broker *b, void *ctx, err_t e, bool changed)
{
    struct removal *removal = ctx;
    const struct definitions_home *home = b->options.definitions;
    (void)changed;
    if (e || !home->retire_group) {
        on_record_retired(removal, e);
    } else {
        home->retire_group(home->ctx, removal->member, removal->group_id, on_record_retired,
                           removal);
    }
}

static err_t edit_topic(struct broker *b, void *ctx, struct spec_edit *edit)
{
    const struct removal *removal = ctx;
    return placement_edit(b, removal->member, edit);
}

/* The search spares decoding all specs. The edit ignores a false match. */
static void add_topic(void *ctx, struct slice name)
{
    struct removal *removal = ctx;
    struct slice spec = definitions_get(removal->broker, &topic_definitions, name);
    if (!memmem(spec.p, spec.n, removal->member.p, removal->member.n)) return;
    *SPEC_LIST_ADD(&removal->arena, removal->topics) = name;
}

static void on_confirmed(void *ctx, err_t e)
{
    struct removal *removal = ctx;
    if (e) {
        end_removal(removal, e);
        return;
    }
    definitions_each(removal->broker, &topic_definitions, add_topic, removal);
    definitions_change(removal->broker,
                       &(struct spec_change){&topic_definitions, removal->topics.items,
                                             removal->topics.count, edit_topic, on_places_removed,
                                             removal});
}

/* This group's copy may be so old that a new group has taken the name. */
static err_t confirm(struct broker *b, void *ctx, struct member_record *record)
{
    struct removal *removal = ctx;
    (void)b;
    removal->group_id = arena_copy(&removal->arena, record->spec.group_id);
    if (record->is_listed && record->spec.state == DRAIN_REMOVED) return NULL;
    return err_new(ERR_EXISTS, "another group has finished the removal");
}

void drain_finish_removal(struct group_drain *d, struct slice member)
{
    struct removal *removal = must_alloc(sizeof *removal);
    *removal = (struct removal){d, d->broker, SPEC_ARENA};
    removal->member = arena_copy(&removal->arena, member);
    member_record_change(d->broker, (struct member_change){member, confirm, on_confirmed, removal});
}

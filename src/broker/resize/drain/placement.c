/* Finds the topics that depend on a retiring group, and gives them to the others.
 *
 * This waits until every group that is not drained answers. If no active group has writable queues
 * of a topic, one gets the same queues, chosen by the hash of the name. An ordered topic's write
 * queues here become 0, as a change of its layout with routePollMillis as the pause. The group gets
 * no topic that is created for the cluster meanwhile. Static, retry and dead-letter topics do not
 * change, and take sends until the group is drained.
 */
#include "broker/resize/drain/state.h"

#include "broker/resize/layout/layout.h"
#include "codec/bytes/java_hash.h"
#include "codec/logical_queue.h"
#include "meta/names.h"
#include "base/shell_word.h"
#include "meta/topic_layout.h"

enum { COST_OF_SPEC = 8 * COST_OF_ROW };

/* Returns whether no active group but `member` can stand in for its part. */
static bool lacks_successor(const struct topic_spec *spec, struct slice member,
                            const struct topic_part *part, struct broker_names active)
{
    for (size_t i = 0; i < active.count; i++) {
        const struct topic_part *other = topic_spec_part(spec, active.items[i]);
        if (!other || slice_eq(active.items[i], member)) continue;
        if (topic_part_writable(part) ? topic_part_writable(other)
                                      : other->write_queues || !part->write_queues)
            return false;
    }
    return true;
}

/* --- changing a spec --- */

static err_t add_successor(const struct broker *b, struct slice topic, struct slice member,
                           struct topic_spec *spec, struct arena *arena)
{
    struct broker_names active = drain_members_in(b, DRAIN_ACTIVE, arena);
    struct topic_part part = *topic_spec_part(spec, member);
    if (!lacks_successor(spec, member, &part, active)) return NULL;
    if (!active.count) {
        return err_new(
            ERR_REFUSED,
            "no active broker group is left for topic %.*s; start one, or cancel the drain",
            SLICE_ARG(topic));
    }
    struct slice successor = active.items[(uint32_t)java_hash(topic) % active.count];
    const struct topic_part *had = topic_spec_part(spec, successor);
    if (had && had->read_queues > part.read_queues) part.read_queues = had->read_queues;
    topic_spec_set_part(spec, successor, part, arena);
    return NULL;
}

static void remove_place(struct topic_spec *spec, struct slice member)
{
    for (size_t i = spec->places.count; i-- > 0;) {
        struct topic_place *place = &spec->places.items[i];
        if (slice_eq(place->broker, member)) SPEC_LIST_REMOVE(spec->places, place);
    }
}

static err_t hand_over(const struct broker *b, struct slice member, struct spec_edit *edit,
                       struct arena *arena)
{
    struct member_record record = member_record_get(b, member, arena);
    struct topic_spec spec;
    if (!edit->current.n || !record.is_listed || record.spec.state == DRAIN_ACTIVE) return NULL;
    err_t e = spec_decode(&topic_spec_bean, edit->current, arena, &spec);
    const struct topic_part *part = e ? NULL : topic_spec_part(&spec, member);
    if (part) e = add_successor(b, edit->name, member, &spec, arena);
    if (e) return e;
    if (record.spec.state == DRAIN_REMOVED) {
        remove_place(&spec, member);
    } else if (part && layout_find(b, edit->name)) {
        topic_spec_set_part(&spec, member, (struct topic_part){part->read_queues, 0, part->perm},
                            arena);
    }
    layout_stamp(b, edit->name, edit->current, record.spec.route_poll_ms, &spec, arena);
    spec_encode(&topic_spec_bean, &spec, edit->current, edit->spec);
    return NULL;
}

err_t placement_edit(const struct broker *b, struct slice member, struct spec_edit *edit)
{
    struct arena arena = SPEC_ARENA;
    err_t e = hand_over(b, member, edit, &arena);
    arena_done(&arena);
    return e;
}

static void spare_member(struct slice member, const struct topic_spec *before,
                         struct topic_spec *spec, struct arena *arena)
{
    const struct topic_part *had = topic_spec_part(before, member);
    const struct topic_part *part = topic_spec_part(spec, member);
    if (!part || (had && had->write_queues)) return;
    if (had) {
        topic_spec_set_part(spec, member, (struct topic_part){had->read_queues, 0, part->perm},
                            arena);
        return;
    }
    remove_place(spec, member);
    *SPEC_LIST_ADD(arena, spec->places) =
        (struct topic_place){.broker = member, .deletions = topic_spec_deletions(before, member)};
}

void drain_spare_members(const struct broker *b, struct slice before, struct topic_spec *spec,
                         struct arena *arena)
{
    if (!drain_is_under_way(b)) return;
    struct broker_names members = cluster_member_names(b, arena);
    for (size_t i = 0; i < members.count; i++) {
        struct topic_spec old;
        if (drain_state_of(b, members.items[i]) == DRAIN_ACTIVE) continue;
        err_t e = spec_decode(&topic_spec_bean, before, arena, &old);
        if (!e) spare_member(members.items[i], &old, spec, arena);
        err_drop(e, "the edit has decoded the same text");
    }
}

/* --- blockers --- */

static void check_static_topic(struct drain_tally *tally, const struct queue_mapping *mapping)
{
    struct drain_blocker blocker = {SLICE("static_topic"), mapping->topic};
    for (size_t i = 0; i < mapping->hosted.count; i++) {
        blocker.count += mapping_leads(mapping, &mapping->hosted.items[i]);
    }
    drain_tally_add(
        &tally->blockers, blocker,
        "move its queues to other brokers: skylark admin remappingStaticTopic -t %s -b BROKERS",
        SHELL_WORD(mapping->topic));
}

/* Returns whether the topic is ordered, and must still leave this group. */
static bool check_layout(struct drain_tally *tally, struct slice name,
                         const struct topic_part *part, struct arena *arena)
{
    const struct broker *b = tally->walk.broker;
    struct drain_blocker blocker = {SLICE("ordered_topic"), name, .count = 1, .is_automatic = true};
    if (!layout_find(b, name)) return false;
    if (part->write_queues > 0) {
        drain_tally_add(&tally->blockers, blocker,
                        "the drain moves its keys to the other groups, in order");
        if (layout_describe(b, name, arena).has_unversioned_senders) {
            *SPEC_LIST_ADD(&tally->arena, tally->report.pausing_topics) = name;
        }
    } else if (!layout_is_accepting(b, name)) {
        drain_tally_add(&tally->blockers, blocker,
                        "wait while its queues change; if this lasts, check that all groups run");
        tally->is_cutting = true;
    }
    return part->write_queues > 0;
}

static void check_shared_topic(struct drain_tally *tally, struct slice name,
                               const struct topic_part *part)
{
    const struct broker *b = tally->walk.broker;
    struct arena arena = SPEC_ARENA;
    struct topic_spec spec;
    err_t e =
        spec_decode(&topic_spec_bean, definitions_get(b, &topic_definitions, name), &arena, &spec);
    bool is_alone = e || lacks_successor(&spec, own_broker_name(b), part, tally->active);
    struct drain_blocker blocker = {SLICE("only_here"), name, .count = is_alone,
                                    .is_automatic = true};
    drain_tally_add(&tally->blockers, blocker, "the drain creates the topic on another group");
    if (check_layout(tally, name, part, &arena) || is_alone)
        *SPEC_LIST_ADD(&tally->arena, tally->topics) = name;
    err_drop(e, "the edit of the spec reports it");
    arena_done(&arena);
}

/* The tally looks up the route afterwards. */
static void check_unshared_topic(struct drain_tally *tally, struct slice name,
                                 const struct topic_part *part)
{
    const struct broker *b = tally->walk.broker;
    struct drain_blocker blocker = {SLICE("writable_topic"), name};
    blocker.count = topic_part_writable(part) && (b->cfg->broker.permission & PERM_WRITE);
    drain_tally_add(
        &tally->blockers, blocker, "%sskylark admin topic update %s --perm R -b %s",
        layout_find(b, name)
            ? "to keep its order, stop its producers and let its consumers catch up; then: "
            : "",
        SHELL_WORD(name), tally->address);
    *SPEC_LIST_ADD(&tally->arena, tally->topics) = name;
}

static void check_topic(struct drain_tally *tally, struct slice name)
{
    const struct broker *b = tally->walk.broker;
    const struct topic *topic = topics_find(b->topics, name);
    if (!topic || topic->system || topic_name_is_local(name)) return;
    struct topic_part part = topic_config_part(&topic->config);
    tally->walk.budget -= COST_OF_SPEC;
    if (mappings_find(&b->mappings, name)) {
        check_static_topic(tally, mappings_find(&b->mappings, name));
    } else if (definitions_are_managed(b)) {
        check_shared_topic(tally, name, &part);
        survey_check_exchange(tally, name);
    } else {
        check_unshared_topic(tally, name, &part);
    }
}

enum walk_result placement_check(struct walk *walk)
{
    struct drain_tally *tally = tally_of(walk);
    const struct topic *topic;
    if (!tally->names.count) {
        for (size_t at = 0; (topic = topics_next(walk->broker->topics, &at));)
            tally_add_name(tally, topic->config.name);
    }
    return tally_visit_names(tally, check_topic);
}

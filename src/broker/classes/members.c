/* The mode of a group, and the classes of the consumers that send heartbeats. */
#include "broker/classes/classes_state.h"
#include "broker/classes/share/absences.h"
#include "broker/feature.h"
#include "broker/pop/pop.h"

#include "base/log.h"
#include "codec/lmq.h"
#include "meta/names.h"

#include <assert.h>
#include <stdlib.h>

/* --- the mode --- */

const char *const class_mode_names[] = {"warn", "reject", "isolate", "share", NULL};

/* Tools join the broker's own groups with any subscription. LMQ and lite groups keep their offsets
 * by rules of their own. */
static bool can_have_classes(const struct group *group)
{
    struct slice name = group->config.name;
    return !group->system && !group_name_is_system(name) && !name_is_lmq(name) &&
           !group_config_attribute(&group->config, SLICE("lite.bind.topic")).n;
}

/* Returns the value that an attribute will have after the edits of `wanted`. */
static struct slice edited_attribute(const struct group *now, const struct group_config *wanted,
                                     struct slice key)
{
    for (size_t i = 0; i < wanted->attributes.count; i++) {
        const struct pair *edit = &wanted->attributes.items[i];
        if (!slice_eq(slice_skip(edit->key, 1), key)) continue;
        return edit->key.p[0] == '+' ? edit->value : SLICE("");
    }
    return now ? group_config_attribute(&now->config, key) : SLICE("");
}

static err_t check_heir(const struct group *now, const struct group_config *wanted)
{
    struct slice heir = edited_attribute(now, wanted, SLICE(HEIR_ATTRIBUTE));
    if (!wanted->consume_orderly || !slice_eq(heir, SLICE("oldest"))) return NULL;
    return err_new(ERR_INVALID,
                   "group \"%.*s\" cannot both consume in order and have " HEIR_ATTRIBUTE
                   "=oldest: an heir gets its messages out of order",
                   SLICE_ARG(wanted->name));
}

err_t classes_check_group(const struct broker *b, const struct group_config *wanted)
{
    const struct group *now = groups_find(b->groups, wanted->name);
    err_t e = classes_check_name(b, wanted->name);
    if (!e) e = check_heir(now, wanted);
    if (e) return e;
    struct slice mode = edited_attribute(now, wanted, SLICE(CONSISTENCY_ATTRIBUTE));
    bool is_special = (now && now->system) || group_name_is_system(wanted->name) ||
                      name_is_lmq(wanted->name) ||
                      edited_attribute(now, wanted, SLICE("lite.bind.topic")).n;
    if (!is_special || !slice_eq(mode, SLICE("isolate"))) return NULL;
    return err_new(ERR_INVALID,
                   "group \"%.*s\" cannot have mode isolate: lite-topic groups, LMQ groups and "
                   "system groups have no subscription classes; use warn or reject",
                   SLICE_ARG(wanted->name));
}

static bool needs_classes(int32_t mode)
{
    return mode == CONSISTENCY_ISOLATE || mode == CONSISTENCY_SHARE;
}

enum subscription_consistency class_configured_mode(const struct broker *b, struct slice name)
{
    const struct group *group = groups_find(b->groups, name);
    int32_t mode = b->cfg->broker.subscription_consistency;
    if (!group) return (enum subscription_consistency)mode;
    struct slice own = group_config_attribute(&group->config, SLICE(CONSISTENCY_ATTRIBUTE));
    for (int32_t i = 0; own.n && class_mode_names[i]; i++) {
        if (slice_eq(own, slice_text(class_mode_names[i]))) mode = i;
    }
    if (needs_classes(mode) && !can_have_classes(group)) return CONSISTENCY_WARN;
    return (enum subscription_consistency)mode;
}

enum subscription_consistency classes_mode(const struct broker *b, struct slice name)
{
    bool is_slave = b->first_role.kind == BROKER_SLAVE;
    if (!is_slave && class_group_isolated(feature_classes(b), name)) return CONSISTENCY_ISOLATE;
    enum subscription_consistency mode = class_configured_mode(b, name);
    return is_slave && needs_classes(mode) ? CONSISTENCY_WARN : mode;
}

/* A slave has no class file to tell it that a group in mode share has classes. */
static bool has_classes_on_master(struct broker *b, struct slice name)
{
    enum subscription_consistency mode = class_configured_mode(b, name);
    if (mode != CONSISTENCY_SHARE || !b->members.disagreements) return mode == CONSISTENCY_ISOLATE;
    struct member_group *members = members_consumers(&b->members, name);
    if (!members || members->model == MODEL_BROADCASTING) return false;
    err_t difference = members_disagreement(members);
    bool differs = difference != NULL;
    err_drop(difference, "it was logged");
    return differs;
}

bool classes_is_isolated(struct broker *b, struct slice name)
{
    if (b->first_role.kind == BROKER_SLAVE) return has_classes_on_master(b, name);
    return classes_mode(b, name) == CONSISTENCY_ISOLATE;
}

/* --- counting --- */

static void count_in_class(struct class_group *group, struct class_size size, size_t *counts)
{
    if (!size.class_id) return;
    const struct subscription_class *class = class_by_id(group, size.class_id);
    if (class) counts[class->slot] += size.members;
}

static void count_consumers(struct class_group *group, size_t *counts)
{
    struct slice name = slice_text(group->name);
    struct member_group *members = members_consumers(&group->table->broker->members, name);
    const struct map *subscribers = subscribers_of(group->table, name);
    const struct map_entry *entry;
    group->unplaced = members ? members->tally.unplaced : 0;
    for (size_t i = 0; members && i < members->tally.class_count; i++) {
        count_in_class(group, members->tally.classes[i], counts);
    }
    for (size_t at = 0; subscribers && (entry = map_next(subscribers, &at));) {
        const struct subscriber *subscriber = entry->value;
        count_in_class(group, (struct class_size){subscriber->class_id, 1}, counts);
    }
}

void class_group_recount(struct class_group *group, uint64_t from_id,
                         const struct subscription_class *to)
{
    size_t counts[CLASS_SLOTS] = {0};
    count_consumers(group, counts);
    for (size_t i = 0; i < group->count; i++) {
        struct subscription_class *class = group->classes[i];
        size_t before = class->members;
        class->members = counts[class->slot];
        if (class->variant_count > 1) variants_recount(class);
        if (class->retired || class->members >= before) continue;
        class_note_consumer(class, tasks_wall_ms(class_broker(class)->tasks));
        class->lost_member = true;
        bool outgrown = to && class->set->id == from_id && class_covers(to->set, class);
        if (!outgrown) {
            class->departed = true;
        } else if (!class->members && !class->departed) {
            class_retire(class, "all its consumers have widened their subscription");
        }
    }
}

void classes_members_changed(struct broker *b, struct slice name)
{
    struct class_group *group = b->stopping ? NULL : class_group_isolated(feature_classes(b), name);
    if (group) class_group_recount(group, 0, NULL);
}

/* --- placing members --- */

err_t class_member_subscription(const struct member *member, struct subscription_set **out)
{
    struct class_filter *filters = must_alloc((member->count + 1) * sizeof *filters);
    for (size_t i = 0; i < member->count; i++) {
        const struct subscription *s = &member->interests[i].subscription;
        filters[i] = (struct class_filter){s->topic, s->type, s->expression};
    }
    err_t e = subscription_set_new(filters, member->count, out);
    free(filters);
    return e;
}

/* A member that connects may have changed its subscription while it was away. Pull consumers are
 * exempt from that check, because they may seek to any offset. */
static enum offset_check offset_check_for(const struct member *member, uint64_t from_id)
{
    if (from_id) return OFFSET_CHECK_COMMITTED;
    return member->type == CONSUME_ACTIVELY ? OFFSET_CHECK_NONE : OFFSET_CHECK_PULLED;
}

static void note_host(struct subscription_class *class, const struct member *member)
{
    char host[ADDR_TEXT_MAX];
    addr_format_ip(rpc_conn_remote(member->client->conn), host);
    if (class_names_add(&class->hosts, slice_text(host))) class_file_mark(class->group);
}

bool class_serves(const struct subscription_class *class, const struct subscription_set *set)
{
    if (!class) return false;
    if (!class->group->shares || !set->count) return class->set->id == set->id;
    return variants_find(class, set->id);
}

static err_t place(struct classes *table, struct member *member, const struct subscription_set *set)
{
    struct slice name = slice_text(member->group->name);
    struct class_group *group = class_group_isolated(table, name);
    uint64_t from_id = member->class_id;
    const struct subscription_class *from = group ? class_by_id(group, from_id) : NULL;
    struct subscription_class *class;
    if (class_serves(from, set)) return NULL;
    enum consume_type type = member->type == CONSUME_NONE ? CONSUME_PASSIVELY : member->type;
    err_t e = class_enter(table, name, set, from_id, type, &class);
    if (e) return e;
    assert(class);
    member_set_class(member, class->set->id);
    note_host(class, member);
    bool has_returned = known_clients_note(class->group, member) && !from_id;
    if (class != from && class->group->was_split) {
        member->offset_check = has_returned ? OFFSET_CHECK_NONE : offset_check_for(member, from_id);
        map_done(&member->checked_queues);
    }
    if (from && class != from) {
        locks_move(&table->broker->locks, class_stored_as(from), class_stored_as(class),
                   slice_text(member->client->id));
    }
    class_group_recount(class->group, from_id, class);
    if (class != from && class->group->was_split) members_rebalance(member->group);
    return NULL;
}

err_t class_place_unsubscribed(struct classes *table, struct member *member)
{
    struct subscription_set *set = NULL;
    err_t e = member_is_unplaced(member) ? class_member_subscription(member, &set) : NULL;
    if (set) e = place(table, member, set);
    free(set);
    return e;
}

/* A member without topics gets a class only when it uses offsets: most subscribe a moment later. */
static err_t place_by_heartbeat(struct classes *table, struct member *member,
                                const struct subscription_set *set)
{
    bool shares_queues = member->model != MODEL_BROADCASTING;
    bool stays =
        member->class_id == set->id ||
        (member->class_id && share_is_unsplit(table->broker, slice_text(member->group->name)));
    if (shares_queues && (set->count || stays)) {
        return place(table, member, set);
    }
    if (member->class_id) {
        member_set_class(member, 0);
        members_rebalance(member->group);
    }
    classes_members_changed(table->broker, slice_text(member->group->name));
    return NULL;
}

static err_t admit(struct classes *table, struct member *member, uint64_t except_id)
{
    struct slice name = slice_text(member->group->name);
    enum subscription_consistency mode = classes_mode(table->broker, name);
    const struct class_group *group = class_group_find(table, name);
    bool shares = mode == CONSISTENCY_SHARE || (group && group->shares);
    bool differs = shares && table->handled_disagreements != table->broker->members.disagreements;
    bool has_classes = mode == CONSISTENCY_ISOLATE || (group && group->shares);
    struct subscription_set *set = NULL;
    if (!member->subscribed || !(has_classes || differs || subscribers_of(table, name)))
        return NULL;
    err_t e = class_member_subscription(member, &set);
    if (e && (mode == CONSISTENCY_WARN || shares)) {
        err_drop(e, "the subscription is too large to compare, and the group's mode accepts it");
        return NULL;
    }
    if (e) return e;
    bool is_new = set->id != member->compared_id;
    if (is_new) e = subscribers_check_member(table, member, set);
    member->compared_id = set->id;
    if (shares) share_begin_if_different(table, name, set->id);
    group = class_group_find(table, name);
    has_classes |= group && group->shares;
    if (!e && has_classes && set->id != except_id) e = place_by_heartbeat(table, member, set);
    /* The group's collectors may be others now. */
    if (!e && is_new && share_is_active(table->broker, name)) members_rebalance(member->group);
    free(set);
    return e;
}

err_t classes_admit_member(struct broker *b, struct rpc_conn *conn, struct slice group)
{
    struct member *member = members_find(&b->members, conn, group);
    bool is_first =
        member && member->group->count == 1 && member->joined_ms == tasks_mono_ms(b->tasks);
    if (is_first) share_begin_if_listed(feature_classes(b), group);
    err_t e = member ? admit(feature_classes(b), member, 0) : NULL;
    if (e) members_leave(&b->members, conn, (struct slice){NULL, 0}, group);
    if (!e && member) absences_note_member(feature_classes(b), member);
    return e;
}

/* --- changes of the mode --- */

void classes_unplace_consumers(struct classes *table, struct slice name)
{
    struct member_group *members = members_consumers(&table->broker->members, name);
    const struct map *subscribers = subscribers_of(table, name);
    const struct map_entry *entry;
    for (size_t at = 0; subscribers && (entry = map_next(subscribers, &at));) {
        ((struct subscriber *)entry->value)->class_id = 0;
    }
    if (!members) return;
    LIST_EACH(&members->members, node) {
        member_set_class(MEMBER_OF(node), 0);
        MEMBER_OF(node)->offset_check = OFFSET_CHECK_NONE;
    }
    members_rebalance(members);
}

/* gRPC consumers get their classes now as well: by their next pop, the offsets may have moved. */
void classes_place_consumers(struct classes *table, struct slice name, uint64_t except_id)
{
    struct member_group *members = members_consumers(&table->broker->members, name);
    const struct map *subscribers = subscribers_of(table, name);
    const struct map_entry *entry;
    struct subscription_class *class;
    if (members) {
        LIST_EACH(&members->members, node) {
            err_drop(admit(table, MEMBER_OF(node), except_id), "its next heartbeat is refused");
        }
    }
    for (size_t at = 0; subscribers && (entry = map_next(subscribers, &at));) {
        struct subscriber *subscriber = entry->value;
        if (subscriber->partial || subscriber->class_id || subscriber->set->id == except_id)
            continue;
        err_t e = class_enter(table, name, subscriber->set, 0, CONSUME_NONE, &class);
        if (!e) subscriber->class_id = class->set->id;
        err_drop(e, "its next pop is refused");
    }
    classes_members_changed(table->broker, name);
}

static void merge_lite_group(struct class_group *group)
{
    int64_t lag = 0;
    for (size_t i = 0; i < group->count; i++)
        if (!group->classes[i]->merged) lag += class_lag(group->classes[i]);
    if (lag && class_group_size(group) > 1)
        log_warn("class.ended group=\"%s\" lag=%lld text=\"a lite group has no subscription "
                 "classes, so its consumers can skip these messages\"",
                 group->name, (long long)lag);
    class_group_merge(group);
}

/* Each variant becomes a class of its own, which starts at the offsets that it has shared. */
static void isolate_variants(struct class_group *group)
{
    group->shares = false;
    for (size_t i = 0; i < group->count; i++)
        variants_done(group->classes[i]);
    class_file_mark(group);
    struct slice name = slice_text(group->name);
    const struct map *subscribers = subscribers_of(group->table, name);
    const struct map_entry *entry;
    for (size_t at = 0; subscribers && (entry = map_next(subscribers, &at));)
        ((struct subscriber *)entry->value)->class_id = 0;
    for (size_t i = 0; i < group->count; i++)
        group->classes[i]->departed = true;
    classes_place_consumers(group->table, name, 0);
}

void classes_apply_mode(struct broker *b, struct slice name)
{
    struct class_group *group = class_group_isolated(feature_classes(b), name);
    const struct group *known = groups_find(b->groups, name);
    enum subscription_consistency mode = class_configured_mode(b, name);
    if (b->first_role.kind == BROKER_SLAVE) return;
    if (mode == CONSISTENCY_ISOLATE) {
        if (group) group->is_leaving = false;
        if (group && group->shares) isolate_variants(group);
        if (!group) classes_place_consumers(feature_classes(b), name, 0);
        return;
    }
    if (!group) share_begin_unless_equal(feature_classes(b), name, 0);
    /* Before pop is ready, classes_tick() does the merge later. */
    if (!group || !pop_has_started(feature_pop(b))) return;
    if (known && !can_have_classes(known)) {
        merge_lite_group(group);
    } else if (mode == CONSISTENCY_SHARE && group->shares) {
        group->is_leaving = false;
        if (share_is_over(group)) class_group_merge(group);
    } else {
        class_group_leave(group);
        share_begin_unless_equal(feature_classes(b), name, 0);
    }
}

void classes_apply_modes(struct broker *b)
{
    const struct map *tables[] = {&b->members.consumers, &feature_classes(b)->subscribers,
                                  &feature_classes(b)->groups};
    const struct map_entry *entry;
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        for (size_t at = 0; (entry = map_next(tables[i], &at));)
            classes_apply_mode(b, entry->key);
    }
}

/* When a group in mode share has classes, and which of them a consumer joins. */
#include "broker/classes/share/share_state.h"

#include "base/log.h"
#include "broker/classes/listing.h"
#include "broker/classes/share/absences.h"
#include "broker/classes/share/rules.h"
#include "broker/definitions/definitions.h"
#include "broker/feature.h"
#include "broker/members/tally.h"
#include "codec/handle/pop_info.h"
#include "meta/names.h"

#include <assert.h>
#include <stdlib.h>

/* A consumer that is away for less than this may only be reconnecting or restarting. */
int64_t share_absence_ms(const struct broker *b)
{
    return b->cfg->broker.class_grace_ms + CLASS_RECONNECT_MS;
}

static int64_t unused_ms(const struct subscription_class *class)
{
    return class->members ? 0 : tasks_wall_ms(class_broker(class)->tasks) - class->seen_ms;
}

static bool is_recent(const struct subscription_class *class)
{
    return unused_ms(class) < share_absence_ms(class_broker(class));
}

bool share_is_active(const struct broker *b, struct slice name)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), name);
    return group && group->shares;
}

bool share_is_unsplit(const struct broker *b, struct slice name)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), name);
    return group && group->shares && !group->was_split;
}

bool share_serves_all(const struct broker *b, struct slice stored_as)
{
    const struct subscription_class *class = share_find_class(b, stored_as);
    for (size_t i = 0; class && i < class->variant_count; i++) {
        if (class->is_ordered || class->variants[i].reads_no_retries) return false;
    }
    return true;
}

/* --- the beginning --- */

static void begin(struct classes *table, struct slice name, uint64_t newcomer_id)
{
    table->handled_disagreements = table->broker->members.disagreements;
    class_group_ensure(table, name)->shares = true;
    classes_place_consumers(table, name, newcomer_id);
    classes_place_consumers(table, name, 0);
    classes_schedule(table, CLASS_TICK_MS);
}

void share_begin_unless_equal(struct classes *table, struct slice name, uint64_t newcomer_id)
{
    struct broker *b = table->broker;
    if (!b->members.disagreements || classes_mode(b, name) != CONSISTENCY_SHARE) return;
    err_t difference = classes_disagreement(b, name);
    if (difference) begin(table, name, newcomer_id);
    err_drop(difference, "it was logged");
}

/* The comparisons that find a difference run anyway, and count it. So a group that agrees costs
 * only this test of the counter. */
void share_begin_if_different(struct classes *table, struct slice name, uint64_t newcomer_id)
{
    int64_t disagreements = table->broker->members.disagreements;
    if (table->handled_disagreements == disagreements) return;
    table->handled_disagreements = disagreements;
    share_begin_unless_equal(table, name, newcomer_id);
}

void share_begin_if_listed(struct classes *table, struct slice name)
{
    struct broker *b = table->broker;
    if (!definitions_are_managed(b) || classes_mode(b, name) != CONSISTENCY_SHARE) return;
    if (!class_listing_count_absent(b, name)) return;
    begin(table, name, 0);
    struct subscription_class *class = class_by_slot(class_group_find(table, name), 0);
    if (class) peer_start_begin(class);
}

void share_note_other_filter(struct broker *b, struct slice name,
                             const struct class_filter *previous)
{
    if (classes_mode(b, name) != CONSISTENCY_SHARE) return;
    begin(feature_classes(b), name, 0);
    struct subscription_set *set = NULL;
    struct subscription_class *class = NULL;
    err_t e = previous ? subscription_set_new(previous, 1, &set) : NULL;
    if (set) e = class_enter(feature_classes(b), name, set, 0, CONSUME_NONE, &class);
    if (class) class->departed = true;
    err_drop(e, "the filter is registered by its next pop");
    free(set);
}

/* --- the set of a class --- */

static void move_consumers(struct subscription_class *class, uint64_t from_id, uint64_t to_id)
{
    struct slice name = slice_text(class->group->name);
    struct member_group *members = members_consumers(&class_broker(class)->members, name);
    const struct map *subscribers = subscribers_of(class->group->table, name);
    const struct map_entry *entry;
    for (size_t at = 0; subscribers && (entry = map_next(subscribers, &at));) {
        struct subscriber *subscriber = entry->value;
        if (subscriber->class_id == from_id) subscriber->class_id = to_id;
    }
    LIST_EACH(&class->group->clients, node) {
        struct known_client *client = LIST_OWNER(node, struct known_client, node);
        if (client->class_id == from_id) client->class_id = to_id;
    }
    if (!members) return;
    LIST_EACH(&members->members, node) {
        if (MEMBER_OF(node)->class_id == from_id) member_set_class(MEMBER_OF(node), to_id);
    }
}

/* Makes the class's set the union of its variants and `more`. Returns the class that has that set
 * afterwards, which is another one if that had it before. */
static struct subscription_class *update_set(struct subscription_class *class,
                                             const struct subscription_set *more)
{
    struct subscription_set *united = NULL;
    err_drop(variants_unite(class, more, &united), "the class keeps its set");
    struct subscription_class *owner = united ? class_by_id(class->group, united->id) : class;
    if (!owner) {
        move_consumers(class, class->set->id, united->id);
        class_change_subscription(class, united);
    }
    free(united);
    return owner ? owner : class;
}

/* --- joining --- */

static void log_no_room(const struct subscription_class *class)
{
    log_warn("class.too_many_subscriptions group=\"%s\" text=\"more than %d different "
             "subscriptions, or %d bytes of them, share one set of offsets; messages that only "
             "the newest consumer subscribes to can be skipped. Use separate consumer groups\"",
             class->group->name, VARIANTS_MAX, SUBSCRIPTION_SET_MAX_BYTES);
}

static void note_locks(struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    if (class->is_ordered || !locks_any(&b->locks, class_stored_as(class))) return;
    class->is_ordered = true;
    class_file_mark(class->group);
    struct member_group *members = members_consumers(&b->members, slice_text(class->group->name));
    if (members) members_rebalance(members);
}

static struct subscription_class *add_variant(struct subscription_class *class,
                                              const struct subscription_set *set)
{
    if (!variants_find(class, set->id)) class = update_set(class, set);
    struct variant *variant = variants_find(class, set->id);
    if (!variant) {
        variants_recount(class);
        variant = variants_add(class, set);
        if (!variant) log_no_room(class);
        note_locks(class);
        class_file_mark(class->group);
    }
    int64_t now_ms = tasks_mono_ms(class_broker(class)->tasks);
    if (variant && variant->seen_ms < now_ms) variant->seen_ms = now_ms;
    return class;
}

/* Its consumers would join another class now, so that class takes over its backlog. */
static void supersede(struct subscription_class *class)
{
    for (size_t i = 0; i < class->variant_count; i++)
        absences_begin(class, 0, i, class->seen_ms);
    class->is_superseded = true;
    class_retire(class, "another class subscribes to its messages");
}

struct subscription_class *share_join_class(struct class_group *group,
                                            const struct subscription_set *set,
                                            const struct subscription_class *outgrown,
                                            bool has_room)
{
    /* A consumer that names no topic, as in assign mode, is no reason to divide the offsets. */
    if (!set->count)
        return group->was_split ? class_by_id(group, set->id) : class_group_only(group);
    struct class_candidate candidates[CLASS_SLOTS];
    struct subscription_class *classes[CLASS_SLOTS];
    size_t count = 0;
    for (size_t i = 0; i < group->count; i++) {
        struct subscription_class *class = group->classes[i];
        if (class->retired) continue;
        classes[count] = class;
        candidates[count++] = (struct class_candidate){
            .serves_it = variants_find(class, set->id) || class->set->id == set->id,
            .overlaps = class_overlaps(set, class) || (!class->set->count && !group->was_split),
            .is_recent = is_recent(class) && class != outgrown,
            .seen_ms = class->members ? INT64_MAX : class->seen_ms,
        };
    }
    int index = share_choose_class(candidates, count, has_room || !count);
    assert(index != SHARE_NEW_CLASS || has_room || !count); /* No consumer is refused. */
    struct subscription_class *class = index >= 0 ? classes[index] : class_by_id(group, set->id);
    /* This comes first, because the class has passed the backlog that the newcomer asks for. */
    for (size_t i = 0; index >= 0 && i < count; i++) {
        if (classes[i] == class || !candidates[i].overlaps || candidates[i].is_recent) continue;
        /* Another instance of a running version asks for nothing new. */
        if (candidates[index].serves_it && candidates[index].is_recent) continue;
        classes[index]->generation = ++group->generation; /* Only a later class gets its retries. */
        supersede(classes[i]);
    }
    return class ? add_variant(class, set) : NULL;
}

/* --- the periodic work --- */

static bool may_have_retries(struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    struct slice stored_as = class_stored_as(class);
    struct buf topic = BUF_EMPTY;
    retry_topic_name(slice_text(class->group->name), &topic);
    bool has_some = !class->pops && (arrivals_are_pending(class) ||
                                     handover_has_unread(b, stored_as, buf_slice(&topic)));
    for (size_t i = 0; !has_some && i < class->set->count; i++) {
        for (enum pop_kind kind = POP_RETRY_V1; kind < POP_KINDS; kind++) {
            buf_clear(&topic);
            pop_topic_name(kind, stored_as, class->set->filters[i].topic, &topic);
            has_some |= handover_has_unread(b, stored_as, buf_slice(&topic));
        }
    }
    buf_done(&topic);
    return has_some || class_in_flight(class, false);
}

/* Its consumers would join that live class, which has been consuming their messages. An absence
 * keeps no retries, so a class stays for those that the live one may not subscribe to. */
static bool is_superseded(struct subscription_class *class)
{
    if (class->retired || !class->gone || is_recent(class)) return false;
    for (size_t i = 0; i < class->group->count; i++) {
        const struct subscription_class *other = class->group->classes[i];
        if (other->gone || !class_overlaps(other->set, class)) continue;
        if (class_covers(other->set, class) || !may_have_retries(class)) return true;
    }
    return false;
}

/* If all consumers are away, as in a partition, the first to return must not skip the messages of
 * the others. So the variants of a class without consumers do not age. */
static void keep_variants(struct subscription_class *class, int64_t now_ms)
{
    const struct config_broker *cfg = &class_broker(class)->cfg->broker;
    if (unused_ms(class) < cfg->class_grace_ms || unused_ms(class) > cfg->class_reserved_ms) return;
    for (size_t i = 0; i < class->variant_count; i++)
        class->variants[i].seen_ms = now_ms;
}

static void tend_variants(struct subscription_class *class)
{
    int64_t now_ms = tasks_mono_ms(class_broker(class)->tasks);
    keep_variants(class, now_ms);
    variants_recount(class);
    note_locks(class);
    if (!variants_expire(class, now_ms - share_absence_ms(class_broker(class)))) return;
    update_set(class, NULL);
    class_file_mark(class->group);
    if (class->variant_count > 1) return;
    shared_queues_forget(class, (struct slice){NULL, 0});
    class->is_ordered = false;
}

void share_tend_group(struct class_group *group)
{
    for (size_t i = 0; i < group->count; i++) {
        struct subscription_class *class = group->classes[i];
        if (!class->retired && class->variant_count > 1) tend_variants(class);
        if (is_superseded(class)) supersede(class);
    }
}

bool share_is_over(const struct class_group *group)
{
    const struct subscription_class *class = group->classes[0];
    return group->count == 1 && class_has_group_name(class) && class->variant_count <= 1 &&
           !class->awaits_peers;
}

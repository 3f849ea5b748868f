/* How a class appears, goes, and is removed. README.md has the state table. */
#include "broker/classes/classes_state.h"
#include "broker/classes/expiry.h"
#include "broker/classes/share/absences.h"
#include "broker/feature.h"
#include "broker/pop/pop.h"

#include "base/shell_word.h"
#include "base/log.h"

#include <assert.h>
#include <stdlib.h>

enum { IDLE_TICK_MS = 10000, LOGGED_FILTERS_MAX = 8, HEIR_ROUND_MS = 5000 };

static int64_t now_ms(const struct class_group *group)
{
    return tasks_wall_ms(group->table->broker->tasks);
}

static void put_filters(const struct subscription_set *set, struct buf *out)
{
    buf_reserve(out, 1);
    for (size_t i = 0; i < set->count && i < LOGGED_FILTERS_MAX; i++) {
        buf_printf(out, "%s%.*s: %.*s", i ? "; " : "", SLICE_ARG(set->filters[i].topic),
                   SLICE_ARG(set->filters[i].expression));
    }
    if (set->count > LOGGED_FILTERS_MAX) buf_put_text(out, "; ...");
}

/* --- gone classes and their successors --- */

static bool is_successor(const struct subscription_class *old, uint64_t token)
{
    for (size_t i = 0; i < old->successor_count; i++) {
        if (old->successors[i] == token) return true;
    }
    return false;
}

/* A class that has run since before `old` came has received the messages of `old` itself. */
static bool replaces(const struct subscription_class *class, const struct subscription_class *old)
{
    bool came_later =
        class->created_generation > old->created_generation || class->generation > old->generation;
    return came_later && !class->gone && !is_successor(old, class->token) &&
           class_inherits(class, old);
}

bool class_will_succeed(const struct subscription_class *class,
                        const struct subscription_class *old)
{
    return is_successor(old, class->token) || replaces(class, old);
}

static void choose_successors(struct subscription_class *old)
{
    struct class_group *group = old->group;
    uint64_t chosen[CLASS_SLOTS];
    size_t count = 0;
    for (size_t i = 0; i < group->count; i++) {
        if (replaces(group->classes[i], old)) chosen[count++] = group->classes[i]->token;
    }
    assert(old->successor_count + count <= CLASS_SLOTS);
    for (size_t i = 0; i < count; i++)
        old->successors[old->successor_count++] = chosen[i];
    if (count) class_file_mark(group);
}

static void mark_if_gone(struct subscription_class *class)
{
    const struct config_broker *cfg = &class_broker(class)->cfg->broker;
    const char *group = class->group->name;
    char id[SUBSCRIPTION_ID_TEXT];
    if (class->gone || class->members) return;
    if (now_ms(class->group) - class->seen_ms < cfg->class_grace_ms) return;
    class->gone = true;
    class_file_mark(class->group);
    subscription_id_format(class->set->id, id);
    if (heir_is_enabled(class->group)) {
        log_info("class.gone group=\"%s\" class=%s text=\"the subscription class has no consumer; "
                 "its messages go to its heir\"",
                 group, id);
        return;
    }
    if (class->group->shares) {
        log_info("class.gone group=\"%s\" class=%s text=\"the subscription class has no consumer; "
                 "its messages are kept for one that returns\"",
                 group, id);
        return;
    }
    log_warn("class.gone group=\"%s\" class=%s text=\"the subscription class has no consumer; the "
             "messages that only it subscribes to count as lag until one returns or "
             "subscriptionClassReservedMillis has "
             "passed. To drop it now: skylark admin group drop-class %s %s\"",
             group, id, SHELL_WORD(slice_text(group)), id);
}

static void update_succession(struct class_group *group)
{
    for (size_t i = 0; i < group->count; i++)
        mark_if_gone(group->classes[i]);
    for (size_t i = 0; i < group->count; i++) {
        if (group->classes[i]->gone && !group->classes[i]->merged) {
            choose_successors(group->classes[i]);
        }
    }
}

void class_note_consumer(struct subscription_class *class, int64_t until_ms)
{
    char id[SUBSCRIPTION_ID_TEXT];
    if (until_ms > class->seen_ms) class->seen_ms = until_ms;
    if (!class->gone) return;
    class->gone = false;
    class->round = (struct heir_round){0};
    arrivals_restart(class);
    class->generation = ++class->group->generation;
    class_file_mark(class->group);
    resume_class(class);
    handover_forget(class, 0);
    subscription_id_format(class->set->id, id);
    log_info("class.returned group=\"%s\" class=%s", class->group->name, id);
}

/* --- new classes --- */

static int32_t find_free_slot(const struct class_group *group)
{
    /* Slots are used in turn, so that late acknowledgements of a dropped class meet no other. */
    for (int32_t i = 0; i < CLASS_SLOTS - 1; i++) {
        int32_t slot = 1 + (group->last_slot + i) % (CLASS_SLOTS - 1);
        if (!class_by_slot(group, slot)) return slot;
    }
    return -1;
}

/* The token is the subscription's id, unless a retired record or a real group has that name. */
static uint64_t choose_token(const struct class_group *group, uint64_t id, struct buf *out_name)
{
    for (uint64_t token = id;; token++) {
        buf_clear(out_name);
        class_put_storage_name(slice_text(group->name), token, out_name);
        bool used = class_by_token(group, token) ||
                    class_by_own_name(group->table->broker, buf_slice(out_name)) ||
                    groups_find(group->table->broker->groups, buf_slice(out_name));
        if (token && !used) return token;
    }
}

static void log_created(const struct subscription_class *class)
{
    char id[SUBSCRIPTION_ID_TEXT];
    struct buf filters = BUF_EMPTY;
    put_filters(class->set, &filters);
    subscription_id_format(class->set->id, id);
    log_info("class.created group=\"%s\" class=%s stored_as=\"%s\" subscription=\"%.*s\"",
             class->group->name, id, class->stored_as, SLICE_ARG(buf_slice(&filters)));
    buf_done(&filters);
}

/* The times are saved before the class, so its pops skip no later message even after a kill. */
static void note_creation(struct subscription_class *class, int64_t created_ms)
{
    struct broker *b = class_broker(class);
    class->created_ms = created_ms;
    int64_t since_ms = class_listing_since(class);
    if (since_ms > class->created_ms) since_ms = class->created_ms;
    for (size_t i = 0; i < class->set->count; i++) {
        struct slice topic = class->set->filters[i].topic;
        if (!topics_find(b->topics, topic)) continue;
        offsets_note_since(b->offsets, topic, class_stored_as(class), since_ms);
    }
}

static void note_split(struct subscription_class *class)
{
    class->slot_since_ms = now_ms(class->group) + 1;
    class->group->last_slot = class->slot;
    class->group->was_split = true;
}

static void announce(const struct subscription_class *class)
{
    log_created(class);
    class_listing_publish(class->group);
    class_file_mark(class->group);
    classes_schedule(class->group->table, CLASS_TICK_MS);
}

static struct subscription_class *create(struct class_group *group,
                                         const struct subscription_set *set, enum consume_type type)
{
    struct buf name = BUF_EMPTY;
    uint64_t token = choose_token(group, set->id, &name);
    bool name_is_free = !group->isolated || group->awaits_name;
    bool adopts = find_free_slot(group) >= 0 && orphans_adopt(group->table, buf_slice(&name));
    bool first = name_is_free && !adopts;
    int32_t slot = first ? 0 : find_free_slot(group);
    group->awaits_name = name_is_free && adopts;
    struct subscription_class *class =
        class_add(group, set, first ? slice_text(group->name) : buf_slice(&name), slot);
    class->token = token;
    class->created_generation = class->generation = ++group->generation;
    class->seen_ms = now_ms(group);
    class->pops = type == CONSUME_POP || type == CONSUME_NONE;
    group->isolated = true;
    if (group->shares && set->count) variants_add(class, set);
    note_creation(class, now_ms(group));
    if (!first) {
        note_split(class);
        class_set_start_offsets(class, type == CONSUME_PASSIVELY || type == CONSUME_POP);
        class_group_pin_offsets(group);
        if (!adopts) handover_begin_inheritance(class);
        if (!adopts) peer_start_begin(class);
    }
    buf_done(&name);
    return class;
}

static err_t check_limit(const struct class_group *group, size_t leaving)
{
    int32_t limit = group->table->broker->cfg->broker.max_classes;
    if (!group->isolated) return NULL;
    if (class_group_size(group) - leaving >= (size_t)limit) {
        return err_new(ERR_REFUSED,
                       "group \"%s\" already has %d subscription classes (maxSubscriptionClasses); "
                       "use an existing subscription, or drop a class: skylark admin group "
                       "classes %s",
                       group->name, limit, SHELL_WORD(slice_text(group->name)));
    }
    if (find_free_slot(group) >= 0) return NULL;
    return err_new(ERR_REFUSED,
                   "group \"%s\" cannot get another subscription class until its dropped classes "
                   "have handed over their retries; try again later",
                   group->name);
}

static bool has_room(const struct class_group *group)
{
    err_t e = check_limit(group, 0);
    bool fits = !e;
    err_drop(e, "the consumer joins a class that exists");
    return fits;
}

void class_change_subscription(struct subscription_class *class, const struct subscription_set *set)
{
    /* Only added topics start where the other classes are. In its own queues, and in the retry
     * topic, those have passed messages of this class. */
    if (class->group->was_split) class_group_pin_offsets(class->group);
    class_set_subscription(class, set);
    note_creation(class, now_ms(class->group));
    if (class->group->was_split) class_set_start_offsets(class, false);
    class_listing_publish(class->group);
    class_file_mark(class->group);
}

err_t class_enter(struct classes *table, struct slice name, const struct subscription_set *set,
                  uint64_t from_id, enum consume_type type, struct subscription_class **out)
{
    struct class_group *group = class_group_ensure(table, name);
    /* A consumer that subscribes topic by topic leaves classes behind that only it has used. */
    struct subscription_class *from = class_by_id(group, from_id);
    bool outgrown = from && from->members == 1 && !from->departed && class_covers(set, from);
    struct subscription_class *class =
        group->shares ? share_join_class(group, set, outgrown ? from : NULL, has_room(group))
                      : class_by_id(group, set->id);
    if (class) {
        class_note_consumer(class, now_ms(group));
        *out = class;
        return NULL;
    }
    if (outgrown && group->count == 1 && class_has_group_name(from)) {
        class = from;
        class_set_subscription(class, set);
        note_creation(class, now_ms(group));
    } else {
        err_t e = check_limit(group, outgrown);
        if (e) {
            log_warn("class.refused group=\"%s\" text=\"%s\"", group->name, err_text(e));
            return e;
        }
        update_succession(group);
        class = create(group, set, type);
    }
    announce(class);
    *out = class;
    return NULL;
}

/* It takes no offsets from the other classes, which may have passed its messages. */
void class_create_gone(struct class_group *group, const struct missed_class *missed)
{
    err_t e = check_limit(group, 0);
    if (e) {
        log_warn("class.refused group=\"%s\" text=\"%s\"", group->name, err_text(e));
        err_free(e);
        return;
    }
    struct buf name = BUF_EMPTY;
    uint64_t token = choose_token(group, missed->set->id, &name);
    orphans_adopt(group->table, buf_slice(&name));
    struct subscription_class *class =
        class_add(group, missed->set, buf_slice(&name), find_free_slot(group));
    buf_done(&name);
    class->token = token;
    class->created_generation = class->generation = ++group->generation;
    class->seen_ms = missed->seen_ms;
    class->gone = class->departed = true;
    int64_t listed_ms = class_listing_since(class);
    note_creation(class, listed_ms < missed->created_ms ? listed_ms : missed->created_ms);
    note_split(class);
    announce(class);
}

/* --- the end of a class --- */

static bool was_widened(const struct subscription_class *class)
{
    for (size_t i = 0; !class->departed && i < class->group->count; i++) {
        const struct subscription_class *other = class->group->classes[i];
        if (!other->gone && class_covers(other->set, class)) return true;
    }
    return false;
}

static void log_dropped(const struct subscription_class *class, const char *reason)
{
    char id[SUBSCRIPTION_ID_TEXT];
    long long lag = class_lag(class), waiting = arrivals_at_most(class);
    subscription_id_format(class->set->id, id);
    bool is_taken_over = class->keeps_heir || class->is_superseded || was_widened(class);
    if (is_taken_over || (!lag && !waiting)) {
        log_info("class.dropped group=\"%s\" class=%s reason=\"%s\" lag=%lld", class->group->name,
                 id, reason, lag);
        return;
    }
    /* No rate limit applies, because the line is the only record of a loss. */
    log_write(NULL, LOG_WARN,
              "class.dropped group=\"%s\" class=%s reason=\"%s\" lag=%lld waiting=%lld text=\"up "
              "to so many stored and waiting messages are skipped, unless they match another "
              "class\"",
              class->group->name, id, reason, lag, waiting);
}

void class_retire(struct subscription_class *class, const char *reason)
{
    class->keeps_heir = heir_is_enabled(class->group);
    class->gone = true;
    class->retired = true;
    class->retired_ms = now_ms(class->group);
    peer_classes_note_end(class);
    arrivals_restart(class);
    class_listing_publish(class->group);
    class_file_mark(class->group);
    classes_schedule(class->group->table, 0);
    log_dropped(class, reason);
}

/* Frees the record; it does not touch offsets or pop state. */
static void forget_class(struct subscription_class *class)
{
    struct class_group *group = class->group;
    handover_forget(class, 0);
    resume_forget(class);
    for (size_t i = 0; class->token && i < group->count; i++) {
        handover_forget(group->classes[i], class->token);
    }
    class_free(class);
    class_file_mark(group);
}

static void mark_merged(struct subscription_class *class)
{
    handover_forget(class, 0);
    class->gone = class->retired = class->merged = true;
    class->members = 0;
    class->successors[class->successor_count++] = 0;
}

void class_group_merge(struct class_group *group)
{
    if (!group->isolated) return;
    if (group->was_split) class_group_merge_offsets(group);
    struct subscription_class *named = class_by_slot(group, 0);
    if (named) forget_class(named);
    for (size_t i = 0; i < group->count; i++) {
        if (!group->classes[i]->merged) mark_merged(group->classes[i]);
    }
    group->isolated = false;
    group->awaits_name = false;
    group->was_split = false;
    group->shares = false;
    group->is_leaving = false;
    known_clients_done(group);
    class_listing_publish(group);
    classes_unplace_consumers(group->table, slice_text(group->name));
    class_file_mark(group);
    classes_schedule(group->table, 0);
}

void classes_group_deleted(struct broker *b, struct slice name)
{
    struct class_group *group = class_group_find(feature_classes(b), name);
    orphans_delete(feature_classes(b), name);
    absences_forget_group(feature_classes(b), name);
    if (!group) return;
    class_group_merge(group);
    for (size_t i = group->count; i-- > 0;) {
        class_delete_state(group->classes[i]);
        forget_class(group->classes[i]);
    }
    class_group_free(group);
}

/* The class continues under the group's name. A merged record keeps its former name, for the
 * acknowledgements and retries of the messages that it has popped under that name. */
static void promote(struct subscription_class *class)
{
    struct class_group *group = class->group;
    struct broker *b = class_broker(class);
    char *former = must_strdup(class->stored_as);
    int32_t slot = class->slot;
    resume_forget(class);
    class_copy_offsets_to_group(class);
    locks_move(&b->locks, slice_text(former), slice_text(group->name), (struct slice){NULL, 0});
    class_take_group_name(class);
    struct subscription_class *rest = class_add(group, class->set, slice_text(former), slot);
    rest->slot_since_ms = class->slot_since_ms;
    mark_merged(rest);
    class_file_mark(group);
    free(former);
}

/* A class that is still gone is promoted only if it is the last: it would be dropped again. */
static void fill_group_name(struct class_group *group)
{
    if (tasks_mono_ms(group->table->broker->tasks) >= group->table->orphans_expire_ms) {
        group->awaits_name = false;
    }
    if (!group->isolated || group->awaits_name || class_by_slot(group, 0)) return;
    for (size_t i = 0; i < group->count; i++) {
        struct subscription_class *class = group->classes[i];
        if (class->retired || (class->gone && class != class_group_only(group))) continue;
        /* An ordered batch in flight must keep blocking its queue. */
        if (class_in_flight(class, true)) return;
        handover_forget(class, 0);
        promote(class);
        return;
    }
}

/* --- the periodic work --- */

int64_t classes_count_expiring(struct broker *b, struct slice name, int64_t reserved_ms)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), name);
    if (!group || heir_is_enabled(group)) return 0;
    int64_t messages = 0;
    for (size_t i = 0, left = class_group_size(group); i < group->count && left > 1; i++) {
        const struct subscription_class *class = group->classes[i];
        int64_t unused_ms = now_ms(group) - class->seen_ms;
        if (class->retired || class->members || unused_ms < 0) continue;
        if (unused_ms + b->cfg->broker.class_grace_ms < reserved_ms) continue;
        int64_t waiting = arrivals_at_most(class);
        if (waiting < 0 || !pop_has_started(feature_pop(b))) return -1;
        messages += class_lag(class) + waiting;
        left--;
    }
    return messages;
}

static void expire(struct class_group *group)
{
    int64_t reserved_ms = group->table->broker->cfg->broker.class_reserved_ms;
    /* Only a round for the heir tells whether a message still needs the class. */
    int64_t round_ms = group->table->broker->cfg->broker.class_grace_ms + HEIR_ROUND_MS;
    if (heir_is_enabled(group) && reserved_ms < round_ms) reserved_ms = round_ms;
    for (size_t i = 0; i < group->count && class_group_size(group) > 1; i++) {
        struct subscription_class *class = group->classes[i];
        if (!class->gone || class->retired) continue;
        if (now_ms(group) - class_unused_since_ms(class) < reserved_ms) continue;
        if (heir_is_enabled(group) && arrivals_are_pending(class)) continue;
        class_retire(class, "it had no consumer for subscriptionClassReservedMillis");
    }
}

/* Returns whether a class still needs the pop state under the group's name. */
static bool continue_inheritances(const struct class_group *group)
{
    bool needed = false;
    for (size_t i = 0; i < group->count; i++)
        needed |= handover_continue_inheritance(group->classes[i]);
    return needed;
}

static void hand_over_and_remove(struct class_group *group, bool inheriting)
{
    /* The file must say that a class is retired before its offsets disappear (invariant SC2). */
    bool saved = group->version <= group->table->file.saved_version;
    for (size_t i = group->count; i-- > 0;) {
        struct subscription_class *class = group->classes[i];
        if (!class->gone || handover_continue(class) || heir_continue(class)) continue;
        if (!class->retired || !saved) continue;
        if (class->successor_count && class_in_flight(class, false)) continue;
        if (inheriting && class_has_group_name(class)) continue;
        class_pass_on_late_retries(class);
        class_delete_state(class);
        forget_class(class);
    }
}

static bool is_split(const struct class_group *group)
{
    return group->count != 1 || !class_has_group_name(group->classes[0]);
}

/* Returns whether the group needs the next tick soon. */
static bool tend_group(struct class_group *group)
{
    struct broker *b = group->table->broker;
    if (group->isolated) classes_apply_mode(b, slice_text(group->name));
    for (size_t i = 0; i < group->count; i++)
        peer_start_continue(group->classes[i]);
    peer_classes_continue(group);
    if (group->shares) share_tend_group(group);
    if (!is_split(group)) return group->shares;
    update_succession(group);
    expire(group);
    class_group_pin_offsets(group); /* topics and queues may have been added */
    bool inheriting = continue_inheritances(group);
    hand_over_and_remove(group, inheriting);
    if (!inheriting) fill_group_name(group);
    if (group->count) return true;
    class_group_free(group);
    return false;
}

void classes_schedule(struct classes *table, int64_t delay_ms)
{
    struct tasks *tasks = table->broker->tasks;
    if (table->stopped) return;
    if (table->tick.armed && table->tick.due_ms <= tasks_mono_ms(tasks) + delay_ms) return;
    timer_start(tasks, &table->tick, delay_ms);
}

void classes_tick(void *ctx)
{
    struct classes *table = ctx;
    struct map_entry *entry;
    /* Until pop has read its log, nothing is known about messages in flight. */
    bool ready = pop_has_started(feature_pop(table->broker));
    bool soon = !ready;
    subscribers_expire(table);
    if (ready) orphans_expire(table);
    for (size_t at = 0; ready && (entry = map_next(&table->groups, &at));) {
        soon |= tend_group(entry->value);
    }
    if (ready) soon |= absences_tend(table);
    if (soon)
        classes_schedule(table, CLASS_TICK_MS);
    else if (table->groups.count || table->subscriber_count || table->absences.count ||
             table->broker->storage_names.orphans.count)
        classes_schedule(table, IDLE_TICK_MS);
}

/* --- life --- */

static err_t classes_open(struct broker *b)
{
    struct classes *table = must_zero(sizeof *table);
    table->broker = b;
    list_init(&table->absences.list);
    timer_init(&table->tick, classes_tick, table);
    timer_init(&table->stranded.timer, stranded_continue, table);
    table->stranded.opened_ms = tasks_mono_ms(b->tasks);
    feature_set_classes(b, table);
    err_t e = class_file_open(table);
    if (e || b->first_role.kind == BROKER_SLAVE) return e;
    orphans_find(table);
    if (table->groups.count || table->absences.count || b->storage_names.orphans.count)
        classes_schedule(table, 0);
    return NULL;
}

/* Forgets all that is kept about a connection that has closed. */
static void classes_conn_closed(struct broker *b, struct rpc_conn *conn)
{
    uint64_t id = rpc_conn_id(conn);
    if (feature_classes(b)) map_remove(&feature_classes(b)->tool_conns, slice_of(&id, sizeof id));
    classes_guests_changed(b, conn);
}

/* Ends background work, before the store is closed. */
static void classes_stop(struct broker *b)
{
    feature_classes(b)->stopped = true;
    timer_stop(b->tasks, &feature_classes(b)->tick);
    timer_stop(b->tasks, &feature_classes(b)->stranded.timer);
    class_file_stop(feature_classes(b));
}

static err_t classes_close(struct broker *b, bool offsets_saved)
{
    struct classes *table = feature_classes(b);
    struct map_entry *entry;
    err_t e = class_file_close(table, offsets_saved);
    subscribers_done(table);
    absences_done(table);
    for (size_t at = 0; (entry = map_next(&table->groups, &at));)
        class_group_free(entry->value);
    map_done(&table->groups);
    map_done(&b->storage_names.stored);
    map_done(&b->storage_names.orphans);
    map_done(&table->tool_conns);
    buf_done(&table->handover.topic);
    buf_done(&table->handover.cursor);
    free(table);
    return e;
}

static void classes_topic_deleted(struct broker *b, struct slice topic)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&feature_classes(b)->groups, &at));) {
        const struct class_group *group = entry->value;
        for (size_t i = 0; i < group->count; i++)
            shared_queues_forget(group->classes[i], topic);
    }
}

/* The messages after the new offset are delivered again, also those that have a copy. */
static void classes_offset_reset(struct broker *b, struct slice topic, struct slice stored_as,
                                 int32_t queue_id, int64_t offset)
{
    struct subscription_class *class = class_by_storage_name(feature_classes(b), stored_as);
    absences_note_reset(feature_classes(b), &(struct group_queue){stored_as, topic, queue_id},
                        offset);
    if (!class) return;
    resume_forget_queue(class, topic, queue_id);
    struct shared_queue *state =
        shared_queue_find(class, &(struct group_queue){stored_as, topic, queue_id}, false);
    if (state) shared_queue_trim(state, INT64_MAX);
}

const struct feature classes_feature = {
    .open = classes_open,
    .stop = classes_stop,
    .close = classes_close,
    .tick = stranded_begin_round,
    .conn_closed = classes_conn_closed,
    .topic_deleted = classes_topic_deleted,
    .offset_reset = classes_offset_reset,
};

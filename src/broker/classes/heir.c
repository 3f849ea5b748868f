/* In a group with subscription.heir, the broker consumes in place of a gone class: it reads at the
 * class's own offsets, and has handover.c copy the messages to a living class (invariant SC11).
 * Without an heir, a gone class of mode isolate follows its successors in the same way, up to the
 * first message that only it subscribes to (invariant SC15).
 *
 * The record of a dropped class stays until the messages that were waiting at the drop have
 * arrived, even if the group loses its heir.
 */
#include "broker/classes/classes_state.h"

#include "base/log.h"
#include "codec/handle/pop_info.h"
#include "meta/names.h"
#include "os/server_clock.h"
#include "store/clock_step.h"
#include "store/try_read.h"

enum { ROUND_PAUSE_MS = 500, STUCK_PAUSE_MS = 5000, SKIP_WAIT_MS = 60000 };

bool heir_is_enabled(const struct class_group *group)
{
    const struct group *known = groups_find(group->table->broker->groups, slice_text(group->name));
    return known && !known->config.consume_orderly &&
           slice_eq(group_config_attribute(&known->config, SLICE(HEIR_ATTRIBUTE)), SLICE("oldest"));
}

int64_t class_unused_since_ms(const struct subscription_class *class)
{
    const struct broker *b = class_broker(class);
    bool is_later = class->needed_ms > class->seen_ms && heir_is_enabled(class->group);
    return server_clock_count_from_ms(is_later ? class->needed_ms : class->seen_ms,
                                      b->cfg->broker.class_reserved_ms,
                                      store_clock_stepped_ms(b->store), b->start_ms);
}

/* --- who is the heir --- */

/* Pull consumers never ask for %RETRY%group, and orderly ones must not get messages out of order.
 */
static bool reads_retry_topic(const struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    struct member_group *members = members_consumers(&b->members, slice_text(class->group->name));
    if (!members || locks_any(&b->locks, class_stored_as(class))) return false;
    LIST_EACH(&members->members, node) {
        const struct member *member = MEMBER_OF(node);
        if (member->class_id == class->set->id && member->type != CONSUME_ACTIVELY) return true;
    }
    return false;
}

static bool can_inherit(const struct subscription_class *class, struct slice topic,
                        struct slice properties)
{
    const struct class_filter *filter = subscription_set_find(class->set, topic);
    if (class->gone) return false;
    /* A message that was sent straight to the retry topic has no topic. */
    if (!class->pops) return (filter || !topic.n) && reads_retry_topic(class);
    return filter && !class_pop_discards(class, topic, properties);
}

const struct subscription_class *heir_find(const struct subscription_class *from,
                                           struct slice topic, struct slice properties)
{
    for (size_t i = 0; i < from->group->count; i++) {
        const struct subscription_class *class = from->group->classes[i];
        if (class != from && can_inherit(class, topic, properties)) return class;
    }
    return NULL;
}

static bool may_return_as_heir(const struct subscription_class *from, struct slice topic)
{
    for (size_t i = 0; i < from->group->count; i++) {
        const struct subscription_class *class = from->group->classes[i];
        if (class == from) continue;
        bool is_away = class->gone || (!class->pops && !class->members);
        if (is_away && !class->retired && subscription_set_find(class->set, topic)) return true;
    }
    return false;
}

/* --- which messages it gets --- */

enum need { NEEDS_NOTHING, NEEDS_TIME, NEEDS_HEIR };

/* A living class that subscribes to the message too gets it without a copy. Until it has, the gone
 * class stays before the message, because the two may yet change places. */
static enum need need_of_backlog(const struct transfer *t, const struct message *m, bool is_dropped)
{
    const struct class_group *group = t->from->group;
    const struct offsets *offsets = group->table->broker->offsets;
    enum need need = NEEDS_HEIR;
    if (t->from->retired && m->store_ms > t->from->retired_ms && !arrivals_has_waited(m))
        return NEEDS_NOTHING;
    if (!class_matches(t->from, t->topic, m->properties)) return NEEDS_NOTHING;
    for (size_t i = 0; i < group->count; i++) {
        const struct subscription_class *other = group->classes[i];
        if (other == t->from || other->retired || !class_matches(other, t->topic, m->properties))
            continue;
        int64_t offset = offsets_query(offsets, t->topic, class_stored_as(other), m->queue_id);
        if (offset > m->queue_offset || (offset >= 0 && is_dropped)) return NEEDS_NOTHING;
        if (offset >= 0 && !other->gone) need = NEEDS_TIME;
    }
    return need;
}

static enum need need_of_retry(const struct transfer *t, const struct message *m,
                               struct slice origin)
{
    const struct subscription_class *from = t->from;
    for (size_t i = 0; i < from->group->count; i++) {
        const struct subscription_class *other = from->group->classes[i];
        if (class_will_succeed(other, from) && class_matches(other, origin, m->properties))
            return NEEDS_NOTHING;
    }
    bool is_own = t->origin.n ? class_accepts(from, origin, m->properties)
                              : classes_gets_retry(from, m->properties);
    return is_own ? NEEDS_HEIR : NEEDS_NOTHING;
}

static enum need need_of(const struct transfer *t, const struct message *m, struct slice origin,
                         bool is_dropped)
{
    if (slice_eq(t->topic, t->origin)) return need_of_backlog(t, m, is_dropped);
    return need_of_retry(t, m, origin);
}

enum drop_effect heir_effect_of_drop(const struct transfer *t, const struct message *m,
                                     struct slice origin)
{
    if (need_of(t, m, origin, true) != NEEDS_HEIR) return DROP_IS_HARMLESS;
    if (!heir_is_enabled(t->from->group)) return DROP_GIVES_UP;
    bool has_heir =
        heir_find(t->from, origin, m->properties) || may_return_as_heir(t->from, origin);
    return has_heir ? DROP_PASSES_ON : DROP_GIVES_UP;
}

static void note_lack_of_heir(struct subscription_class *class, bool gives_up)
{
    char id[SUBSCRIPTION_ID_TEXT];
    bool is_known = class->round.lacks_heir || class->round.lacked_heir;
    class->round.lacks_heir = true;
    if (is_known) return;
    subscription_id_format(class->set->id, id);
    log_warn("class.no_heir group=\"%s\" class=%s text=\"no class can inherit its messages, so "
             "they are %s\"",
             class->group->name, id, gives_up ? "given up with the dropped class" : "kept");
}

static bool choose_receiver(const struct transfer *t, const struct message *m, struct slice origin,
                            const struct subscription_class **out)
{
    struct subscription_class *from = class_by_slot(t->from->group, t->from->slot);
    enum need need = need_of(t, m, origin, from->retired);
    *out = need == NEEDS_HEIR ? heir_find(from, origin, m->properties) : NULL;
    if (need != NEEDS_HEIR) return need == NEEDS_NOTHING;
    from->needed_ms = tasks_wall_ms(class_broker(from)->tasks);
    if (!from->retired) arrivals_restart(from);
    if (*out) return true;
    /* Dropping a class gives up the messages that no class can inherit. */
    bool gives_up = from->retired && !may_return_as_heir(from, origin);
    note_lack_of_heir(from, gives_up);
    return gives_up;
}

/* --- following the successors --- */

static bool follows(const struct subscription_class *class)
{
    return !class->keeps_heir && !heir_is_enabled(class->group);
}

static int64_t offset_of(const struct subscription_class *class, struct slice topic, int32_t id)
{
    return offsets_query(class_broker(class)->offsets, topic, class_stored_as(class), id);
}

static bool pass_if_consumed(const struct transfer *t, const struct message *m, struct slice origin,
                             const struct subscription_class **out)
{
    struct subscription_class *from = class_by_slot(t->from->group, t->from->slot);
    bool is_awaited = false;
    *out = NULL;
    if (!class_matches(from, origin, m->properties)) return true;
    for (size_t i = 0; i < from->successor_count; i++) {
        const struct subscription_class *next = class_by_token(from->group, from->successors[i]);
        if (!class_matches(next, origin, m->properties)) continue;
        if (offset_of(next, origin, m->queue_id) > m->queue_offset) return true;
        is_awaited = true;
    }
    from->round.is_stuck |= !is_awaited;
    return false;
}

/* No message needs to be read if a successor subscribes to all of them. */
static bool follow_covering_successor(const struct subscription_class *class, struct slice topic,
                                      int32_t id)
{
    bool is_covered = false;
    for (size_t i = 0; i < class->successor_count; i++) {
        const struct subscription_class *next = class_by_token(class->group, class->successors[i]);
        if (!class_covers_topic(next->set, class, topic)) continue;
        is_covered = true;
        int64_t offset = offset_of(next, topic, id);
        if (offset > offset_of(class, topic, id)) {
            offsets_commit(class_broker(class)->offsets, SLICE("classes"), topic,
                           class_stored_as(class), id, offset);
        }
    }
    return is_covered;
}

/* --- rounds --- */

/* A class that has never read the queue is owed what was stored since its creation. */
static enum batch_result set_start(const struct transfer *t, int32_t id)
{
    struct broker *b = class_broker(t->from);
    int64_t offset;
    if (!store_try_offset_by_time(b->store, t->topic, id, t->from->created_ms, BOUNDARY_LOWER,
                                  &offset))
        return handover_wait_for_disk(t->from->group->table);
    offsets_commit(b->offsets, SLICE("classes"), t->topic, t->cursor, id, offset > 0 ? offset : 0);
    return offsets_query(b->offsets, t->topic, t->cursor, id) < 0 ? BATCH_STOPPED : BATCH_HAS_MORE;
}

/* Returns false if the queue has nothing to read. */
static bool continue_cursor(struct subscription_class *class, const struct transfer *t, int32_t id)
{
    struct broker *b = class_broker(class);
    struct heir_round *round = &class->round;
    int64_t offset = offsets_query(b->offsets, t->topic, t->cursor, id);
    int64_t end = store_max_offset(b->store, t->topic, id);
    if (offset < 0 && end > 0 && !slice_eq(t->topic, t->origin)) {
        offset = 0;
        offsets_commit(b->offsets, SLICE("classes"), t->topic, t->cursor, id, offset);
    }
    if (end <= 0 || offset >= end) return false;
    enum batch_result result = offset < 0 ? set_start(t, id) : handover_begin_batch(t, id, offset);
    if (result == BATCH_COLD) {
        round->next_queue--;
        return true;
    }
    round->has_more |= result == BATCH_HAS_MORE;
    round->is_last &= result == BATCH_AT_END && !class->group->table->handover.busy;
    return true;
}

/* An offset in a later segment would make a returning class skip the earlier ones (invariant SC9),
 * so until it has one, a separate cursor records what was copied. */
static bool continue_queue(struct subscription_class *class, struct transfer t, int32_t id)
{
    struct broker *b = class_broker(class);
    struct buf cursor = BUF_EMPTY;
    if (follows(class)) {
        if (offset_of(class, t.topic, id) < 0) return false;
        resume_note(class, t.topic, id);
        t.choose = pass_if_consumed;
        if (follow_covering_successor(class, t.topic, id)) return false;
    }
    if (offsets_query(b->offsets, t.topic, t.cursor, id) < 0 &&
        classes_is_later_segment(b, t.topic, id)) {
        handover_put_cursor_name(class, 0, &cursor);
        t.cursor = buf_slice(&cursor);
    }
    bool has_begun = continue_cursor(class, &t, id);
    buf_done(&cursor);
    return has_begun;
}

/* `*passed` counts the queues of the round. Returns whether a batch has begun. */
static bool continue_topic(struct subscription_class *class, struct slice topic,
                           struct slice origin, size_t *passed)
{
    struct transfer t = {.from = class,
                         .cursor = class_stored_as(class),
                         .topic = topic,
                         .origin = origin,
                         .choose = choose_receiver};
    int32_t queues = class_queue_count(class_broker(class), topic);
    for (int32_t id = 0; id < queues; id++) {
        if (++*passed < class->round.next_queue) continue;
        class->round.next_queue = *passed + 1;
        if (continue_queue(class, t, id)) return true;
    }
    return false;
}

/* Returns false at the round's end. */
static bool continue_round(struct subscription_class *class)
{
    struct buf topic = BUF_EMPTY;
    size_t passed = 0;
    retry_topic_name(slice_text(class->group->name), &topic);
    /* A class that follows keeps its retries; its successors get copies of them. */
    enum pop_kind end = follows(class) ? POP_RETRY_V1 : POP_KINDS;
    bool has_begun =
        !follows(class) && continue_topic(class, buf_slice(&topic), SLICE(""), &passed);
    for (size_t i = 0; i < class->set->count; i++) {
        struct slice origin = class->set->filters[i].topic;
        for (enum pop_kind kind = POP_NORMAL; !has_begun && kind < end; kind++) {
            buf_clear(&topic);
            pop_topic_name(kind, class_stored_as(class), origin, &topic);
            has_begun = continue_topic(class, buf_slice(&topic), origin, &passed);
        }
    }
    buf_done(&topic);
    return has_begun;
}

/* While the class exists, the others skip its retries, so none may have come during the round.
 * The others get some time to skip those that were copied, which they would otherwise get twice. */
static bool has_unread_retries(const struct subscription_class *class)
{
    struct buf topic = BUF_EMPTY;
    retry_topic_name(slice_text(class->group->name), &topic);
    bool has_unread =
        handover_has_unread(class_broker(class), class_stored_as(class), buf_slice(&topic));
    bool may_wait = tasks_wall_ms(class_broker(class)->tasks) - class->needed_ms < SKIP_WAIT_MS;
    for (size_t i = 0; may_wait && i < class->group->count; i++) {
        const struct subscription_class *other = class->group->classes[i];
        if (other->gone || other->pops) continue;
        has_unread |=
            handover_has_unread(class_broker(class), class_stored_as(other), buf_slice(&topic));
    }
    buf_done(&topic);
    return has_unread;
}

/* If no consumer has departed, all have widened their subscription, and get what arrives later. */
static bool can_get_more(struct subscription_class *class)
{
    return !class->retired || (class->departed && arrivals_are_pending(class)) ||
           class_in_flight(class, false);
}

bool heir_continue(struct subscription_class *class)
{
    struct classes *table = class->group->table;
    struct heir_round *round = &class->round;
    int64_t now_ms = tasks_mono_ms(table->broker->tasks);
    if (class->merged || (follows(class) && (class->retired || class->group->shares))) return false;
    if (table->handover.busy || now_ms < round->due_ms) return true;
    if (!round->next_queue) {
        *round = (struct heir_round){
            .next_queue = 1, .lacked_heir = round->lacks_heir, .is_last = !can_get_more(class)};
    }
    bool has_begun = continue_round(class);
    if (has_begun || round->has_more) {
        classes_schedule(table, 0);
    } else {
        round->due_ms = now_ms + (round->is_stuck ? STUCK_PAUSE_MS : ROUND_PAUSE_MS);
    }
    if (!has_begun) round->next_queue = 0;
    return has_begun || !round->is_last || has_unread_retries(class);
}

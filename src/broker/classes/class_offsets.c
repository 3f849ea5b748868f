/* Operations on all offsets of a class: where it starts, and what becomes of them when it ends.
 *
 * In a static topic, the newest segment with an offset is the class's position (SC9). Until the
 * class has an offset in a later segment, a separate cursor tracks what was copied from that
 * segment to its heir.
 */
#include "broker/classes/classes_state.h"

#include "broker/classes/share/absences.h"
#include "broker/delay/timed_move.h"
#include "broker/delay/wheel.h"
#include "broker/feature.h"
#include "broker/pop/progress.h"
#include "broker/replicated/replicated.h"
#include "codec/handle/pop_info.h"
#include "meta/names.h"
#include "store/try_read.h"

#define COMMITTER SLICE("classes")

int32_t class_queue_count(const struct broker *b, struct slice name)
{
    const struct topic *topic = topics_find(b->topics, name);
    if (!topic) return 0;
    return topic->config.read_queues > topic->config.write_queues ? topic->config.read_queues
                                                                  : topic->config.write_queues;
}

/* Adds the topics for which the storage name has offsets, except for its pop retry topics. */
static void add_topics_with_offsets(struct broker *b, struct slice stored_as, struct map *topics)
{
    const struct group_offsets *entry;
    for (size_t at = 0; (entry = offsets_next(b->offsets, &at));) {
        if (slice_eq(entry->group, stored_as) && !pop_origin_topic(entry->topic, stored_as).n) {
            map_put(topics, entry->topic, b);
        }
    }
}

static void add_topics_of_group(const struct class_group *group, struct map *topics)
{
    add_topics_with_offsets(group->table->broker, slice_text(group->name), topics);
    for (size_t i = 0; i < group->count; i++) {
        if (class_has_group_name(group->classes[i])) continue;
        add_topics_with_offsets(group->table->broker, class_stored_as(group->classes[i]), topics);
    }
}

bool classes_is_later_segment(const struct broker *b, struct slice topic, int32_t queue_id)
{
    const struct queue_mapping *mapping = mappings_find(&b->mappings, topic);
    for (size_t i = 0; mapping && i < mapping->hosted.count; i++) {
        const struct logical_queue *queue = &mapping->hosted.items[i];
        const struct segment *first = queue->segments.items;
        if (queue->segments.count && first->queue_id == queue_id &&
            slice_eq(first->broker, slice_text(b->cfg->broker.name))) {
            return false;
        }
    }
    return mapping;
}

/* --- the offset of the group as a whole --- */

/* Returns whether the unconsumed messages of `other` are still owed to `heir`, or to the group as a
 * whole if `heir` is NULL. */
static bool is_owed(const struct subscription_class *other, const struct subscription_class *heir,
                    struct slice topic)
{
    if (!other->gone || heir_is_enabled(other->group)) return true;
    if (!heir) return !other->successor_count && !other->retired;
    if (!topic_name_is_retry(topic)) return class_inherits_topic(heir, other, topic);
    return class_inherits(heir, other);
}

/* A consumer without a committed offset starts at 0 while the queue's first message is in memory
 * (handle_query_offset). */
bool class_starts_at_zero(struct store *store, struct slice topic, int32_t queue_id)
{
    store_forget_cold(store); /* An earlier reader's miss says nothing about this read. */
    int64_t first;
    bool is_young = false;
    if (store_try_min_offset(store, topic, queue_id, &first) &&
        (first > 0 || store_try_is_recent(store, topic, queue_id, 0, &is_young)))
        return is_young;
    store_forget_cold(store);
    return false;
}

struct group_position {
    int64_t resume;             /* from here on nothing is lost; -1 if there is no offset at all */
    int64_t highest;            /* of all classes */
    bool is_in_earlier_segment; /* of a static topic; `resume` is then -1 */
};

static struct group_position find_position(const struct class_group *group,
                                           const struct subscription_class *heir,
                                           struct slice topic, int32_t queue_id)
{
    const struct offsets *offsets = group->table->broker->offsets;
    struct group_position position = {.resume = -1, .highest = -1};
    bool has_not_started = false; /* a class that reads the topic has no offset yet */
    for (size_t i = 0; i < group->count; i++) {
        const struct subscription_class *other = group->classes[i];
        if (other == heir || other->merged || !class_consumes(other, topic)) continue;
        int64_t offset = offsets_query(offsets, topic, class_stored_as(other), queue_id);
        if (offset > position.highest) position.highest = offset;
        if (!is_owed(other, heir, topic)) continue;
        if (offset < 0) {
            has_not_started |= topic_name_is_retry(topic) ? !other->pops : other->set->count > 0;
            continue;
        }
        if (position.resume < 0 || offset < position.resume) position.resume = offset;
    }
    if (has_not_started && classes_is_later_segment(group->table->broker, topic, queue_id)) {
        position.resume = -1;
        position.is_in_earlier_segment = true;
        return position;
    }
    if (position.resume < 0) position.resume = position.highest;
    if (has_not_started && position.resume > 0 &&
        class_starts_at_zero(group->table->broker->store, topic, queue_id)) {
        position.resume = 0;
    }
    /* The group may have consumed the topic before it had classes. */
    if (position.resume < 0) {
        position.resume = offsets_query(offsets, topic, slice_text(group->name), queue_id);
    }
    return position;
}

/* --- a new class --- */

static void start_topic(struct subscription_class *class, struct slice topic)
{
    struct broker *b = class_broker(class);
    int32_t queues = class_queue_count(b, topic);
    for (int32_t id = 0; id < queues; id++) {
        if (offsets_query(b->offsets, topic, class_stored_as(class), id) >= 0) continue;
        int64_t offset = find_position(class->group, class, topic, id).resume;
        struct group_queue queue = {class_stored_as(class), topic, id};
        if (offset >= 0)
            offsets_commit(b->offsets, COMMITTER, topic, queue.group, id, offset);
        else
            absences_restore_offset(class->group->table, slice_text(class->group->name), &queue);
    }
}

void class_set_start_offsets(struct subscription_class *class, bool pulls_retries)
{
    struct map topics = MAP_EMPTY;
    struct buf retry_topic = BUF_EMPTY;
    const struct map_entry *entry;
    retry_topic_name(slice_text(class->group->name), &retry_topic);
    if (!class->set->count) add_topics_of_group(class->group, &topics);
    for (size_t i = 0; i < class->set->count; i++) {
        map_put(&topics, class->set->filters[i].topic, class);
    }
    if (pulls_retries)
        map_put(&topics, buf_slice(&retry_topic), class);
    else
        map_remove(&topics, buf_slice(&retry_topic));
    for (size_t at = 0; (entry = map_next(&topics, &at));)
        start_topic(class, entry->key);
    buf_done(&retry_topic);
    map_done(&topics);
}

/* Returns whether a consumer of the class would start the queue at 0 now, whatever its setting.
 * Otherwise a class that pulls chooses its own start. Until it commits there or pulls as a push
 * consumer, it adds no lag, and a new class starts at the other classes' offsets. */
static bool would_start_at_zero(const struct subscription_class *class, struct slice topic,
                                int32_t queue_id)
{
    struct broker *b = class_broker(class);
    if (classes_is_later_segment(b, topic, queue_id)) return false;
    if (store_max_offset(b->store, topic, queue_id) <= 0) return true;
    if (class->pops && !b->cfg->broker.pop_init_in_memory) return false;
    return class_starts_at_zero(b->store, topic, queue_id);
}

static void pin_topic(const struct subscription_class *class, struct slice topic)
{
    struct broker *b = class_broker(class);
    int32_t queues = class_queue_count(b, topic);
    for (int32_t id = 0; id < queues; id++) {
        if (offsets_query(b->offsets, topic, class_stored_as(class), id) >= 0) continue;
        if (!would_start_at_zero(class, topic, id)) continue;
        offsets_commit(b->offsets, COMMITTER, topic, class_stored_as(class), id, 0);
    }
}

void class_group_pin_offsets(const struct class_group *group)
{
    for (size_t i = 0; i < group->count; i++) {
        const struct subscription_class *class = group->classes[i];
        for (size_t k = 0; !class->retired && k < class->set->count; k++)
            pin_topic(class, class->set->filters[k].topic);
    }
}

/* --- back to the group's own name --- */

static void merge_queue(struct class_group *group, struct slice topic, int32_t queue_id)
{
    struct broker *b = group->table->broker;
    struct slice name = slice_text(group->name);
    struct group_position position = find_position(group, NULL, topic, queue_id);
    int64_t own = offsets_query(b->offsets, topic, name, queue_id);
    int64_t offset = position.resume;
    struct popped_state first;
    if (position.is_in_earlier_segment && own >= 0) {
        /* Any offset here would make the group skip the rest of that segment (invariant SC9). */
        offsets_take_reset(b->offsets, topic, name, queue_id);
        offsets_commit(b->offsets, COMMITTER, topic, name, queue_id, -1);
        broker_offset_reset(b, topic, name, queue_id, -1);
    }
    if (offset < 0) return;
    if (offset < own) {
        /* Moving a pop queue forgets its unacknowledged messages, so they are delivered again. */
        bool in_flight =
            pop_progress_first(b, &(struct group_queue){name, topic, queue_id}, &first);
        if (in_flight && first.queue_offset < offset) offset = first.queue_offset;
        broker_offset_reset(b, topic, name, queue_id, offset);
    }
    /* A pull consumer of a faster class learns of the lower offset only through a reset. */
    if (offset < position.highest && b->cfg->broker.reset_on_server) {
        offsets_reset(b->offsets, topic, name, queue_id, offset);
    } else if (offset != own) {
        offsets_commit(b->offsets, COMMITTER, topic, name, queue_id, offset);
    }
}

void class_group_merge_offsets(struct class_group *group)
{
    struct map topics = MAP_EMPTY;
    const struct map_entry *entry;
    add_topics_of_group(group, &topics);
    for (size_t at = 0; (entry = map_next(&topics, &at));) {
        int32_t queues = class_queue_count(group->table->broker, entry->key);
        for (int32_t id = 0; id < queues; id++)
            merge_queue(group, entry->key, id);
    }
    map_done(&topics);
}

static void copy_queue(struct offsets *offsets, struct slice topic, struct slice to,
                       const struct queue_offsets *from)
{
    if (from->reset >= 0) {
        offsets_reset(offsets, topic, to, from->queue_id, from->reset);
    } else if (from->committed >= 0) {
        offsets_commit(offsets, COMMITTER, topic, to, from->queue_id, from->committed);
    }
    offsets_note_pull(offsets, topic, to, from->queue_id, from->pulled, &from->last);
}

void class_copy_offsets_to_group(const struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    struct slice name = slice_text(class->group->name);
    struct map topics = MAP_EMPTY;
    const struct map_entry *entry;
    /* A class without offsets for a static topic is still in a segment on another broker. */
    for (size_t i = 0; i < class->set->count; i++) {
        struct slice topic = class->set->filters[i].topic;
        if (mappings_find(&b->mappings, topic)) offsets_remove(b->offsets, topic, name);
    }
    add_topics_with_offsets(b, class_stored_as(class), &topics);
    for (size_t at = 0; (entry = map_next(&topics, &at));) {
        const struct group_offsets *from =
            offsets_find(b->offsets, entry->key, class_stored_as(class));
        int64_t since_ms = offsets_since(b->offsets, entry->key, name);
        offsets_remove(b->offsets, entry->key, name);
        offsets_note_since(b->offsets, entry->key, name, since_ms);
        since_ms = offsets_since(b->offsets, entry->key, class_stored_as(class));
        offsets_note_since(b->offsets, entry->key, name, since_ms);
        for (size_t i = 0; i < from->count; i++) {
            copy_queue(b->offsets, entry->key, name, &from->queues[i]);
        }
    }
    map_done(&topics);
}

/* --- pop state --- */

static int64_t queues_in_flight(const struct broker *b, struct slice stored_as, struct slice topic,
                                bool ordered_only)
{
    struct group_queue queue = {stored_as, topic, 0};
    int32_t queues = class_queue_count(b, topic);
    int64_t count = 0;
    for (; queue.queue_id < queues; queue.queue_id++) {
        struct pop_progress progress = pop_progress_of(b, &queue);
        count += ordered_only ? progress.ordered : progress.concurrent + progress.retrying;
    }
    return count;
}

/* Pop retries from a drained broker group wait as timers, and need their retry topic later. */
static int64_t count_moved_retries(const struct broker *b, struct slice topic)
{
    if (!topics_find(b->topics, topic)) return 0;
    int64_t count = timer_metrics_get(feature_wheel(b)->metrics, topic);
    return count > 0 ? count : timed_is_loading(b);
}

int64_t class_topic_in_flight(const struct broker *b, struct slice stored_as, struct slice topic,
                              bool ordered_only)
{
    struct buf name = BUF_EMPTY;
    int64_t count = 0;
    for (enum pop_kind kind = POP_NORMAL; kind < POP_KINDS; kind++) {
        buf_clear(&name);
        pop_topic_name(kind, stored_as, topic, &name);
        count += queues_in_flight(b, stored_as, buf_slice(&name), ordered_only);
        if (kind != POP_NORMAL && !ordered_only) count += count_moved_retries(b, buf_slice(&name));
    }
    buf_done(&name);
    return count;
}

int64_t class_in_flight(const struct subscription_class *class, bool ordered_only)
{
    int64_t count = 0;
    for (size_t i = 0; i < class->set->count; i++) {
        count += class_topic_in_flight(class_broker(class), class_stored_as(class),
                                       class->set->filters[i].topic, ordered_only);
    }
    return count;
}

/* The group's own retry topic is kept: its name can also be that of another group's. */
static void skip_retry_topic(struct broker *b, struct slice group, struct slice topic)
{
    int32_t queues = class_queue_count(b, topic);
    for (int32_t id = 0; id < queues; id++) {
        int64_t end = store_max_offset(b->store, topic, id);
        offsets_take_reset(b->offsets, topic, group, id);
        offsets_commit(b->offsets, COMMITTER, topic, group, id, end);
    }
}

void class_delete_retry_topic(struct broker *b, struct slice topic)
{
    if (!topics_find(b->topics, topic)) return;
    topics_remove(b->topics, topic);
    replicated_delete_queues(b, topic);
    offsets_remove_topic(b->offsets, topic);
    stats_forget_topic(&b->stats, topic);
}

void class_delete_state(const struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    struct slice stored_as = class_stored_as(class);
    struct buf name = BUF_EMPTY;
    broker_group_deleted(b, stored_as);
    locks_move(&b->locks, stored_as, (struct slice){NULL, 0}, (struct slice){NULL, 0});
    for (size_t i = 0; i < class->set->count; i++) {
        for (enum pop_kind kind = POP_RETRY_V1; kind < POP_KINDS; kind++) {
            buf_clear(&name);
            pop_topic_name(kind, stored_as, class->set->filters[i].topic, &name);
            if (class_has_group_name(class))
                skip_retry_topic(b, stored_as, buf_slice(&name));
            else
                class_delete_retry_topic(b, buf_slice(&name));
        }
    }
    if (!class_has_group_name(class)) offsets_remove_group(b->offsets, stored_as);
    buf_clear(&name);
    handover_put_cursor_name(class, 0, &name);
    offsets_remove_group(b->offsets, buf_slice(&name));
    buf_done(&name);
}

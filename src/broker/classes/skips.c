#include "broker/classes/skips.h"

#include "base/memory_budget.h"
#include "base/log.h"
#include "broker/classes/share.h"
#include "broker/feature.h"
#include "broker/stats/group_outcomes.h"
#include "codec/bytes/java_hash.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"

#include <assert.h>
#include <stdlib.h>

enum { RECHECK_MS = 1000 };

enum mark { MARK_UNKNOWN, MARK_SKIPPED, MARK_DELIVERED };
enum { MARK_BITS = 2, MARK_MASK = 3, MARKS_PER_BYTE = 4 };

struct queue_marks {
    int64_t begin, end; /* The offsets that were read while the subscriptions differed. */
    bool is_exact;      /* Only skipped messages were marked. */
    uint8_t ring[SKIP_OFFSETS / MARKS_PER_BYTE];
};

struct group_skips {
    bool disagrees;
    int64_t checked_ms;
    int64_t disagreements; /* The broker's count at that check. */
    struct map queues;     /* queue id and topic -> struct queue_marks */
    struct skip_total total;
    char *topic; /* of `total` */
};

struct skips {
    struct map groups; /* name -> struct group_skips */
    size_t queues;
    struct buf key;
};

/* --- the marks of one queue --- */

static bool is_in_ring(const struct queue_marks *marks, int64_t offset)
{
    return offset >= marks->begin && offset < marks->end && marks->end - offset <= SKIP_OFFSETS;
}

static enum mark get_mark(const struct queue_marks *marks, int64_t offset)
{
    if (!is_in_ring(marks, offset)) return MARK_UNKNOWN;
    size_t at = (size_t)offset % SKIP_OFFSETS;
    return marks->ring[at / MARKS_PER_BYTE] >> (at % MARKS_PER_BYTE * MARK_BITS) & MARK_MASK;
}

static void set_mark(struct queue_marks *marks, int64_t offset, enum mark mark)
{
    if (!is_in_ring(marks, offset)) return;
    size_t at = (size_t)offset % SKIP_OFFSETS, shift = at % MARKS_PER_BYTE * MARK_BITS;
    uint8_t *byte = &marks->ring[at / MARKS_PER_BYTE];
    *byte = (uint8_t)((*byte & ~(MARK_MASK << shift)) | (int)mark << shift);
}

static void extend(struct queue_marks *marks, int64_t begin, int64_t end)
{
    if (!marks->end || begin < marks->begin) marks->begin = begin;
    if (end <= marks->end) return;
    int64_t offset = end - marks->end > SKIP_OFFSETS ? end - SKIP_OFFSETS : marks->end;
    for (marks->end = end; offset < end; offset++)
        set_mark(marks, offset, MARK_UNKNOWN);
}

/* The broker filters by the group's newest subscription, and a remoting client again by its own. */
static bool is_dropped_by_client(const struct interest *own, struct slice record)
{
    const struct subscription *s = own ? &own->subscription : NULL;
    if (!s || !subscription_is_tag(s->type) || subscription_is_all(s)) return false;
    struct slice tags = properties_get(record_properties(record), SLICE("TAGS"));
    return !filter_tags_match(s->codes.items, s->codes.count, tags.n ? tags_hash(tags) : 0);
}

/* Returns how many of the records the client drops. */
static int64_t mark_delivered(struct queue_marks *marks, const struct interest *own,
                              const struct read_result *result)
{
    int64_t dropped = 0;
    for (size_t i = 0; i < result->slices; i++) {
        for (struct slice rest = result->slice[i].bytes; rest.n;) {
            struct slice record = slice_of(rest.p, record_total_size(rest.p));
            rest = slice_skip(rest, record.n);
            if (is_dropped_by_client(own, record)) {
                dropped++;
            } else {
                set_mark(marks, record_queue_offset(record.p), MARK_DELIVERED);
            }
        }
    }
    return dropped;
}

/* Marks the offsets that have no mark yet, and returns their number. */
static int64_t mark_skipped(struct queue_marks *marks, int64_t begin, int64_t end)
{
    int64_t skipped = 0;
    if (end - begin > SKIP_OFFSETS) begin = end - SKIP_OFFSETS;
    for (int64_t offset = begin; offset < end; offset++) {
        if (!is_in_ring(marks, offset) || get_mark(marks, offset) != MARK_UNKNOWN) continue;
        set_mark(marks, offset, MARK_SKIPPED);
        skipped++;
    }
    return skipped;
}

/* --- groups --- */

static bool disagrees_now(struct broker *b, struct slice group)
{
    const struct member_group *members = members_consumers(&b->members, group);
    if (members && members->model == MODEL_BROADCASTING) return false;
    if (share_is_active(b, classes_group_name(b, group))) return false;
    err_t difference = classes_disagreement(b, group);
    bool disagrees = difference != NULL;
    err_drop(difference, "why group shows it");
    return disagrees;
}

static struct group_skips *add_group(struct broker *b, struct slice name)
{
    struct group_skips *group = must_zero(sizeof *group);
    map_put(&feature_skips(b)->groups, name, group);
    return group;
}

/* A comparison walks the consumers, so its result is kept. Returns NULL for a class. */
static struct group_skips *check_group(struct broker *b, struct slice name)
{
    struct group_skips *group = map_get(&feature_skips(b)->groups, name);
    if (!group) {
        if (slice_starts(name, SLICE("%")) || !groups_find(b->groups, name)) return NULL;
        group = add_group(b, name);
    }
    int64_t now_ms = tasks_mono_ms(b->tasks);
    bool is_stale = group->disagrees ? now_ms - group->checked_ms >= RECHECK_MS
                                     : group->disagreements != b->members.disagreements;
    if (!is_stale) return group;
    group->disagrees = disagrees_now(b, name);
    group->checked_ms = now_ms;
    group->disagreements = b->members.disagreements;
    return group;
}

static struct slice key_of(struct skips *skips, const struct group_queue *queue)
{
    buf_clear(&skips->key);
    buf_put(&skips->key, &queue->queue_id, sizeof queue->queue_id);
    buf_put_slice(&skips->key, queue->topic);
    return buf_slice(&skips->key);
}

static struct queue_marks *open_marks(struct skips *skips, struct group_skips *group,
                                      const struct group_queue *queue, bool creates)
{
    struct slice key = key_of(skips, queue);
    struct queue_marks *marks = map_get(&group->queues, key);
    if (marks || !creates || skips->queues >= SKIP_QUEUES_MAX) return marks;
    marks = memory_table_add(must_zero(sizeof *marks));
    map_put(&group->queues, key, marks);
    skips->queues++;
    return marks;
}

static void count_skipped(struct broker *b, struct group_skips *group,
                          const struct group_queue *queue, int64_t messages, bool is_exact)
{
    struct slice name = classes_group_name(b, queue->group);
    struct skip_total *total = &group->total;
    if (!messages) return;
    total->last_ms = tasks_wall_ms(b->tasks);
    if (!total->messages) total->first_ms = total->last_ms;
    total->is_exact = is_exact && (total->is_exact || !total->messages);
    total->messages += messages;
    free(group->topic);
    total->topic = group->topic = must_dup(queue->topic);
    group_outcomes_add(b, name, queue->topic, DELIVERY_SKIPPED, messages);
    metric_count(&b->metrics, METRIC_SUBSCRIPTION_SKIPS, messages, LABELS(name));
}

void skips_note_message(struct broker *b, const struct group_queue *queue, int64_t queue_offset)
{
    struct slice name = classes_group_name(b, queue->group);
    struct group_skips *group = map_get(&feature_skips(b)->groups, name);
    if (!group) group = add_group(b, name);
    struct queue_marks *marks = open_marks(feature_skips(b), group, queue, true);
    if (marks) {
        marks->is_exact |= !marks->end;
        extend(marks, queue_offset, queue_offset + 1);
        if (get_mark(marks, queue_offset) == MARK_SKIPPED) return;
        set_mark(marks, queue_offset, MARK_SKIPPED);
    }
    count_skipped(b, group, queue, 1, true);
    log_warn("subscription.message_skipped group=\"%.*s\" topic=\"%.*s\" queue=%d offset=%lld "
             "text=\"only another consumer subscribes to the message, and orderly, pull and lite "
             "pull consumers cannot take it over; see: skylark admin why group\"",
             SLICE_ARG(name), SLICE_ARG(queue->topic), queue->queue_id, (long long)queue_offset);
}

const struct skip_total *skips_total(const struct broker *b, struct slice name)
{
    const struct group_skips *group = map_get(&feature_skips(b)->groups, name);
    return group && group->total.messages ? &group->total : NULL;
}

void skips_note_read(struct broker *b, struct rpc_conn *conn, const struct group_queue *queue,
                     int64_t queue_offset, const struct read_result *result)
{
    if (!b->members.disagreements) return;
    if (result->status != READ_FOUND && result->status != READ_NO_MATCH) return;
    if (slice_starts(queue->topic, SLICE("%"))) return;
    struct group_skips *group = check_group(b, queue->group);
    struct queue_marks *marks =
        group ? open_marks(feature_skips(b), group, queue, group->disagrees) : NULL;
    if (!marks) return;
    if (!group->disagrees) { /* After a reset, the skipped messages may be read again. */
        if (queue_offset < marks->end) mark_delivered(marks, NULL, result);
        return;
    }
    const struct member *member =
        classes_find_member(b, &(struct class_request){.conn = conn, .group = queue->group});
    const struct interest *own =
        member ? members_own_interest(member->group, member, queue->topic) : NULL;
    marks->is_exact = false;
    extend(marks, queue_offset, result->next_offset);
    int64_t dropped = mark_delivered(marks, own, result);
    int64_t skipped = mark_skipped(marks, queue_offset, result->next_offset);
    count_skipped(b, group, queue, skipped, false);
    group_outcomes_discount(b, queue->group, queue->topic, dropped < skipped ? dropped : skipped);
}

enum skip_verdict skips_find(struct broker *b, const struct group_queue *queue,
                             int64_t queue_offset)
{
    struct skips *skips = feature_skips(b);
    const struct group_skips *group = map_get(&skips->groups, classes_group_name(b, queue->group));
    const struct queue_marks *marks = group ? map_get(&group->queues, key_of(skips, queue)) : NULL;
    if (!marks || queue_offset < marks->begin || queue_offset >= marks->end)
        return disagrees_now(b, queue->group) ? SKIP_POSSIBLE : SKIP_NONE;
    enum mark mark = get_mark(marks, queue_offset);
    if (mark != MARK_SKIPPED && marks->is_exact && is_in_ring(marks, queue_offset))
        return SKIP_NONE;
    if (mark == MARK_UNKNOWN) return SKIP_POSSIBLE;
    return mark == MARK_SKIPPED ? SKIP_CERTAIN : SKIP_DELIVERED;
}

/* --- forgetting --- */

static void free_group(void *value)
{
    struct group_skips *group = value;
    map_done_with(&group->queues, memory_table_free);
    free(group->topic);
    free(group);
}

static void forget_group(struct broker *b, struct slice name)
{
    struct group_skips *group = map_remove(&feature_skips(b)->groups, name);
    if (!group) return;
    assert(feature_skips(b)->queues >= group->queues.count);
    feature_skips(b)->queues -= group->queues.count;
    free_group(group);
}

static void forget_topic(struct broker *b, struct slice topic)
{
    struct skips *skips = feature_skips(b);
    const struct map_entry *entry, *queue;
    for (size_t at = 0; skips->queues && (entry = map_next(&skips->groups, &at));) {
        struct group_skips *group = entry->value;
        for (size_t k = 0; (queue = map_next(&group->queues, &k));) {
            if (!slice_eq(slice_skip(queue->key, sizeof(int32_t)), topic)) continue;
            memory_table_free(map_remove(&group->queues, queue->key));
            skips->queues--;
        }
    }
}

/* An administrator has dealt with the loss. */
static void forget_total(struct broker *b, struct slice topic, struct slice stored_as,
                         int32_t queue_id, int64_t offset)
{
    struct group_skips *group =
        map_get(&feature_skips(b)->groups, classes_group_name(b, stored_as));
    (void)queue_id;
    (void)offset;
    if (group && group->topic && slice_eq(topic, slice_text(group->topic)))
        group->total.messages = 0;
}

static err_t close_skips(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    map_done_with(&feature_skips(b)->groups, free_group);
    buf_done(&feature_skips(b)->key);
    return NULL;
}

const struct feature skips_feature = {
    .state_bytes = sizeof(struct skips),
    .close = close_skips,
    .topic_deleted = forget_topic,
    .group_deleted = forget_group,
    .offset_reset = forget_total,
};

/* Remembers which expired messages each reader has passed, for as long as they can come back. */
#include "broker/retention/state.h"

#include "broker/advertised.h"
#include "broker/classes/classes.h"
#include "store/tier.h"
#include "store/topic_retention.h"
#include "base/shell_word.h"
#include "store/try_read.h"

#include <inttypes.h>

enum { COMMANDS_MAX = 8 };

static struct skip clamp_skip(struct skip skip, int64_t first, int64_t end)
{
    if (skip.first < first) skip.first = first;
    if (skip.end > end) skip.end = end;
    if (skip.end <= skip.first) return (struct skip){0};
    if (skip.messages > skip.end - skip.first) skip.messages = skip.end - skip.first;
    return skip;
}

/* Without a rule or a tier, a message expires only with its log file. */
static bool can_hide(const struct broker *b, struct slice name)
{
    const struct topic *topic = topics_find(b->topics, name);
    return topic && (!retention_rule_equals(topic->retention, RETENTION_DEFAULT) ||
                     store_tier_status(b->store).state != TIER_OFF);
}

int64_t skips_add(struct broker *b, const struct group_queue *queue, int64_t first, int64_t end)
{
    struct loss_marks *marks = &feature_retention(b)->marks;
    struct skip skip = loss_marks_get_skip(marks, queue);
    if (first < skip.end) first = skip.end;
    if (end <= first || !can_hide(b, queue->topic)) return 0;
    skip = (struct skip){skip.messages ? skip.first : first, end, skip.messages + (end - first)};
    loss_marks_set_skip(marks, queue, skip);
    return end - first;
}

void skips_end_at(struct broker *b, const struct group_queue *queue, int64_t offset)
{
    struct loss_marks *marks = &feature_retention(b)->marks;
    const struct group_queue owners[] = {*queue, {NO_READER, queue->topic, queue->queue_id}};
    for (size_t i = 0; i < sizeof owners / sizeof *owners; i++) {
        struct skip skip = loss_marks_get_skip(marks, &owners[i]);
        if (offset < skip.end) loss_marks_set_skip(marks, &owners[i], clamp_skip(skip, 0, offset));
    }
}

enum walk_result skips_prune(struct walk *walk)
{
    struct broker *b = walk->broker;
    struct loss_marks *marks = &feature_retention(b)->marks;
    struct group_queue q;
    walk_restarts(walk, marks->skips.moves);
    for (size_t next = walk->at; walk->budget > 0; walk->budget -= COST_OF_READ, walk->at = next) {
        const struct skip *skip = loss_marks_next_skip(marks, &next, &q);
        if (!skip) return WALK_DONE;
        int64_t first;
        if (!store_try_hidden_from(b->store, q.topic, q.queue_id, &first)) return WALK_COLD;
        bool is_gone =
            first >= skip->end || (q.group.n && !offsets_find(b->offsets, q.topic, q.group));
        if (is_gone) loss_marks_set_skip(marks, &q, (struct skip){0});
    }
    return WALK_MORE;
}

bool retention_has_skips(const struct broker *b)
{
    return feature_retention(b) && feature_retention(b)->marks.skips.count;
}

/* What expired before the topic had a reader is missed by each reader that came later. Returns
 * false after a cold read. */
static MUST_CHECK bool find_skip(struct broker *b, const struct group_queue *q, struct skip *out)
{
    struct loss_marks *marks = &feature_retention(b)->marks;
    struct skip own = loss_marks_get_skip(marks, q);
    struct skip all =
        loss_marks_get_skip(marks, &(struct group_queue){NO_READER, q->topic, q->queue_id});
    if (own.messages) {
        all = clamp_skip(all, 0, own.first);
        all = (struct skip){all.messages ? all.first : own.first, own.end,
                            all.messages + own.messages};
    }
    if (all.messages) {
        int64_t first;
        if (!store_try_hidden_from(b->store, q->topic, q->queue_id, &first)) return false;
        all = clamp_skip(all, first, offsets_query(b->offsets, q->topic, q->group, q->queue_id));
    }
    *out = all;
    return true;
}

bool retention_shows_skipped(struct broker *b, struct slice reader, const struct topic *topic)
{
    struct group_queue q = {reader, topic->config.name};
    for (; retention_has_skips(b) && q.queue_id < topic->config.read_queues; q.queue_id++) {
        struct skip skip;
        int64_t first;
        if (!find_skip(b, &q, &skip)) return false;
        if (!skip.messages) continue;
        if (!store_try_min_offset(b->store, q.topic, q.queue_id, &first)) return false;
        if (skip.end > first) return true;
    }
    return false;
}

static void put_reset(struct broker *b, const struct group_queue *q, struct buf *out)
{
    char address[BROKER_ADDRESS_MAX], ha_address[BROKER_ADDRESS_MAX];
    broker_addresses(b, address, ha_address);
    buf_printf(out, "%sskylark admin group reset-offset %s %s -b %s", out->n ? "; " : "",
               SHELL_WORD(classes_group_name(b, q->group)), SHELL_WORD(q->topic), address);
}

bool retention_count_skipped(struct broker *b, struct slice reader, const struct topic *topic,
                             int64_t *out_count, struct buf *out_commands)
{
    struct group_queue q = {reader, topic->config.name};
    int64_t messages = 0, queues = 0;
    for (; retention_has_skips(b) && q.queue_id < topic->config.read_queues; q.queue_id++) {
        struct skip skip;
        if (!find_skip(b, &q, &skip)) return false;
        messages += skip.messages;
        if (!skip.messages || ++queues > COMMANDS_MAX) continue;
        put_reset(b, &q, out_commands);
        buf_printf(out_commands, " --queue %d --offset %" PRId64, q.queue_id, skip.first);
    }
    /* A reset moves all classes of a group, and must move none of them forward. */
    if (queues > COMMANDS_MAX ||
        (queues && classes_is_isolated(b, classes_group_name(b, reader)))) {
        buf_clear(out_commands);
        put_reset(b, &q, out_commands);
        buf_put_text(out_commands, " --to beginning");
    }
    *out_count = messages;
    return true;
}

/* Moves the offsets of the mirrored groups on this broker (invariant MR6). */
#include "broker/mirrors/mirrors.h"
#include "broker/progress/progress.h"
#include "store/try_read.h"

enum {
    QUEUES_PER_TURN = 1024,
    /* A consumer without heartbeats counts as present for this long after its last request. */
    CONSUMER_SILENCE_MS = 60000,
    SLOWEST_WINDOW_MS = 60000,
};

/* One group in one topic. */
struct translation {
    struct source *source;
    const struct consumed_topic *row;
    struct group_facts *facts;
    bool is_online;
};

/* The map need not be exact where all groups have been. */
static void note_slowest(struct position *position, int64_t offset, int64_t now_ms)
{
    if (now_ms - position->slowest_since_ms > SLOWEST_WINDOW_MS) {
        runs_merge_below(&position->copies, position->slowest);
        runs_merge_below(&position->echoes, position->slowest);
        position->slowest_since_ms = now_ms;
        position->slowest = offset;
    }
    if (offset < position->slowest) position->slowest = offset;
}

static int64_t consumed_at(void *ctx, struct position *position)
{
    const struct translation *t = ctx;
    const struct mirror *mirror = t->source->mirror;
    const struct source *source = map_get(&mirror->sources, slice_text(position->broker));
    int64_t offset = 0;
    if (source && position->trusted_ms <= source->consumed_ms) {
        offset =
            consumed_offset(consumed_table_find(&source->consumed, t->row->topic, t->row->group),
                            position->queue->id);
    }
    note_slowest(position, offset, mirror_now_ms(mirror));
    return offset;
}

static bool is_read_here(struct broker *b, const struct consumed_topic *row, int32_t queue_id)
{
    int64_t since_ms = tasks_mono_ms(b->tasks) - CONSUMER_SILENCE_MS;
    struct group_queue queue = {row->group, row->topic, queue_id};
    struct queue_progress at = progress_of_queue(b, &queue, PROGRESS_WITH_EXPIRED);
    return at.reset >= 0 || at.in_flight || (at.last_pull.at_ms && at.last_pull.at_ms > since_ms) ||
           (at.pops.popped_ms && at.pops.popped_ms > since_ms);
}

/* Returns the group's offset in the queue afterwards. */
static int64_t advance_offset(struct translation *t, struct target_queue *queue, int64_t min)
{
    const struct mirror *mirror = t->source->mirror;
    struct broker *b = mirror->broker;
    const struct consumed_topic *row = t->row;
    int64_t committed = offsets_query(b->offsets, row->topic, row->group, queue->id);
    int64_t max = store_max_offset(b->store, row->topic, queue->id);
    int64_t current = committed > min ? committed : min;
    /* The offset also passes a message that was produced here, once the group has consumed its
     * copy in the other cluster. Another mirror's copies are not always taken to the source, so
     * they leave no such echo. */
    bool trusts_echoes = mirror->owner->all.count == 1;
    int64_t offset = target_queue_translate(queue, current, trusts_echoes, consumed_at, t);
    if (offset > max) offset = max;
    if (is_read_here(b, row, queue->id)) t->facts->is_read_here = true;
    if (t->is_online || is_read_here(b, row, queue->id) || offset <= committed) return current;
    offsets_commit(b->offsets, SLICE("mirror"), row->topic, row->group, queue->id, offset);
    return offset;
}

static void translate_queue(struct translation *t, const struct stream *stream, int64_t min)
{
    const struct position *position = stream->position;
    struct group_facts *facts = t->facts;
    int64_t offset = advance_offset(t, position->queue, min);
    int64_t consumed = consumed_offset(t->row, position->queue->id);
    facts->digest = facts->digest * 31 + (uint64_t)consumed;
    if (position->trusted_ms > t->source->consumed_ms || stream->max == UNKNOWN) {
        facts->is_unsure = true;
        return;
    }
    if (consumed > stream->max) consumed = stream->max;
    int64_t uncopied = source_number(consumed - position->next);
    facts->uncopied += uncopied;
    facts->replay += uncopied + runs_count_between(&position->copies, consumed, offset) +
                     runs_count_between(&position->echoes, consumed, offset);
    facts->unmirrored +=
        source_number(position->first - (consumed > stream->min ? consumed : stream->min));
}

/* Returns the number of queues that it looked at, or -1 if it needs the disk. */
static MUST_CHECK int32_t translate_row(struct source *source, const struct consumed_topic *row,
                                        bool gives_up)
{
    struct broker *b = source->mirror->broker;
    struct source_group *group = map_get(&source->groups, row->group);
    const struct source_topic *topic = map_get(&source->topics, row->topic);
    if (!group || !topic || !topic->is_listed) return 0;
    if (topic->trouble.text || !topics_find(b->topics, row->topic)) {
        group->gathered.is_unsure = true;
        return 0;
    }
    struct translation t = {source, row, &group->gathered, local_group_is_online(b, row->group)};
    for (; source->translated_queues < topic->queues; source->translated_queues++) {
        const struct stream *stream = topic->streams[source->translated_queues];
        int64_t min;
        if (store_try_min_offset(b->store, row->topic, stream->position->queue->id, &min)) {
            translate_queue(&t, stream, min);
            continue;
        }
        if (!gives_up) return -1;
        store_forget_cold(b->store);
        group->gathered.is_unsure = true;
    }
    return topic->queues;
}

static void publish_facts(struct source *source)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&source->groups, &at));) {
        struct source_group *group = entry->value;
        kept_offsets_judge_group(source, group);
        group->is_idle = group->has_facts && group->consumers == 0 &&
                         group->facts.digest == group->gathered.digest;
        group->facts = group->gathered;
        group->gathered = (struct group_facts){0};
        group->has_facts = true;
    }
}

enum translate_result translate_some(struct source *source, size_t *at, bool gives_up)
{
    const struct map_entry *entry;
    for (int32_t budget = QUEUES_PER_TURN; budget > 0;) {
        size_t next = *at;
        if (!(entry = map_next(&source->consumed.rows, &next))) {
            publish_facts(source);
            return TRANSLATE_DONE;
        }
        int32_t queues = translate_row(source, entry->value, gives_up);
        if (queues < 0) return TRANSLATE_COLD;
        source->translated_queues = 0;
        *at = next;
        budget -= 1 + queues;
    }
    return TRANSLATE_MORE;
}

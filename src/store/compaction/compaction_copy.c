/* compaction_copy.c: fills the gap before a replica's commit log with the leader's records. */
#include "store/compacted_copy.h"

#include "base/log.h"
#include "store/compaction/compaction_state.h"

#include <inttypes.h>

enum { READ_MESSAGES_MAX = 16384 };

void store_await_compacted(struct store *s)
{
    if (s->compaction) s->compaction->awaits_copies = true;
}

bool compaction_fills_gaps(const struct compaction *c)
{
    return c->awaits_copies && c->s->options.is_replica;
}

bool store_has_compacted_topics(const struct store *s)
{
    const struct map_entry *e;
    for (size_t at = 0; s->compaction && (e = map_next(&s->compaction->topics, &at));) {
        if (((const struct compaction_topic *)e->value)->on) return true;
    }
    return false;
}

static enum compacted_search search_queue(struct compaction *c, struct consume_queue *q,
                                          struct compacted_place *out)
{
    struct compaction_log *l;
    if (q->kind == QUEUE_OF_BATCHES || !q->end) return COMPACTED_COMPLETE;
    err_t e = compaction_log_get_or_open(c, q->topic->name, q, &l);
    if (e) {
        err_drop(e, "the next search opens it again");
        return COMPACTED_UNKNOWN;
    }
    int64_t min = consume_queue_min(q, commit_log_first(&c->s->log));
    if (compaction_met_cold(c)) return COMPACTED_UNKNOWN;
    if (l->next >= min) return COMPACTED_COMPLETE;
    *out = (struct compacted_place){q->topic->name, q->queue_id, l->next};
    return COMPACTED_GAP;
}

enum compacted_search store_find_compacted_gap(struct store *s, struct compacted_place *out)
{
    struct compaction *c = s->compaction;
    const struct map_entry *e;
    if (!c || !compaction_fills_gaps(c)) return COMPACTED_COMPLETE;
    for (size_t at = 0; (e = map_next(&c->topics, &at));) {
        const struct compaction_topic *t = e->value;
        struct queue_topic *topic = map_get(&s->queues.topics, t->name);
        if (!topic || !t->on || t->doomed) continue;
        LIST_EACH(&topic->queues, node) {
            enum compacted_search result =
                search_queue(c, LIST_OWNER(node, struct consume_queue, in_topic), out);
            if (result != COMPACTED_COMPLETE) return result;
        }
    }
    return store_has_compacted_topics(s) ? COMPACTED_COMPLETE : COMPACTED_UNKNOWN;
}

int64_t store_read_compacted(struct store *s, const struct compacted_place *from, int32_t max_bytes,
                             struct buf *out)
{
    struct read_request request = {
        .topic = from->topic,
        .queue_id = from->queue_id,
        .offset = from->offset,
        .max_messages = READ_MESSAGES_MAX,
        .max_bytes = max_bytes,
        .max_scan = READ_MESSAGES_MAX,
    };
    struct read_result result;
    if (!s->compaction) return store_max_offset(s, from->topic, from->queue_id);
    store_read(s, &request, &result);
    bool is_read = !compaction_met_cold(s->compaction) && result.status != READ_NO_QUEUE &&
                   result.next_offset > from->offset;
    for (size_t i = 0; is_read && i < result.slices; i++)
        buf_put_slice(out, result.slice[i].bytes);
    read_result_release(&result);
    return is_read ? result.next_offset : from->offset;
}

void store_fill_compacted_gap(struct store *s, const struct compacted_place *from,
                              struct slice records, int64_t next_offset)
{
    struct compaction *c = s->compaction;
    if (!c || c->closed || !compaction_is_idle(c) || next_offset <= from->offset) return;
    struct compaction_log *l = compaction_log_of(c, from->topic, from->queue_id);
    struct consume_queue *q = l ? queues_find(&s->queues, from->topic, from->queue_id) : NULL;
    if (!q || l->next != from->offset) return;
    int64_t end = consume_queue_min(q, commit_log_first(&s->log));
    if (compaction_met_cold(c)) return;
    if (!compaction_feed_take_copy(c, l, records, next_offset < end ? next_offset : end)) return;
    log_often("store.copying_compacted topic=\"%s\" queue=%d offset=%" PRId64 " end=%" PRId64,
              l->topic, l->queue_id, l->next, end);
    tasks_work(s->tasks, &c->feed.work);
}

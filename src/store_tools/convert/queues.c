/* The queues are rebuilt from the commit log. This file adds what the log cannot tell: where the
 * queues end whose messages have expired, and which topics were deleted. */
#include "store_tools/convert/conversion.h"

#include "store/recovery/redispatch.h"
#include "store/state.h"

#include <inttypes.h>
#include <stdlib.h>

struct planned_queue {
    int32_t id;
    bool is_known; /* Java has the queue. */
    int64_t java_end, java_last_log_offset;
    int64_t first_log_offset; /* Of its first record since it last began at 0. */
    int64_t log_end;          /* Of its last record; 0 if the log has none. */
};

/* What the store takes for a queue while it rebuilds, apart from buffered entries. */
enum { OPEN_QUEUE_BYTES = 1024 };

static struct planned_queue *queue_of(struct conversion *c, struct slice topic, int32_t id)
{
    uint8_t key[QUEUE_KEY_BYTES];
    size_t count = c->queues.all.count;
    struct planned_queue *q =
        conversion_entry(c, &c->queues.all, queue_key(topic, id, key), sizeof *q);
    if (c->queues.all.count > count) c->memory_bytes += OPEN_QUEUE_BYTES;
    q->id = id;
    return q;
}

static struct slice topic_of(const struct map_entry *entry)
{
    return slice_of(entry->key.p, entry->key.n - sizeof(int32_t));
}

static err_t take_bound(void *ctx, struct slice key, struct slice value)
{
    struct conversion *c = ctx;
    struct java_queue_bound bound;
    if (!java_queue_bound_decode(key, value, &bound)) return conversion_unknown_entry();
    if (bound.kind == BOUND_DISPATCHED) c->queues.dispatched = bound.log_offset;
    if (bound.kind != BOUND_LAST) return NULL;
    struct planned_queue *q = queue_of(c, bound.topic, bound.queue_id);
    q->is_known = true;
    q->java_end = bound.queue_offset + 1;
    q->java_last_log_offset = bound.log_offset;
    return NULL;
}

static bool note_newest_entry(void *ctx, const struct view_entry *e)
{
    int64_t *newest = ctx;
    if (queue_entry_is_written(e->entry) && e->entry.log_offset > *newest)
        *newest = e->entry.log_offset;
    return true;
}

/* After a crash, a missing queue file does not prove a deletion. */
static err_t add_queue_files(struct conversion *c)
{
    int64_t newest = 0;
    err_t e = NULL;
    for (size_t i = 0; !e && i < c->v.queue_count; i++) {
        const struct view_queue *q = &c->v.queues[i];
        queue_of(c, slice_text(q->topic), q->id)->is_known = true;
        if (q->count && !c->was_killed)
            e = view_queue_file(&c->v, q, &q->files[q->count - 1], note_newest_entry, &newest);
    }
    if (!c->layout.queue_database || newest < c->queues.dispatched) c->queues.dispatched = newest;
    return e;
}

err_t convert_queues_read(struct conversion *c)
{
    const char *database = c->layout.queue_database;
    err_t e = database ? conversion_read(c, database, "offset", take_bound, c) : NULL;
    if (!e && c->layout.has_queue_files) e = add_queue_files(c);
    return e;
}

static void note_entry(struct conversion *c, struct slice topic, int32_t id, int64_t queue_offset,
                       const struct message *m)
{
    if (!queue_topic_is_legal(topic) || id < 0) return;
    struct planned_queue *q = queue_of(c, topic, id);
    if (!q->log_end || !queue_offset) q->first_log_offset = m->log_offset;
    q->log_end = m->log_offset + m->record_bytes;
}

void convert_queues_note(struct conversion *c, const struct message *m)
{
    struct slice topic;
    int64_t queue_offset;
    if (!redispatch_has_entry(m)) return;
    note_entry(c, m->topic, m->queue_id, m->queue_offset, m);
    for (struct lmq_walk light = redispatch_lmq(m);
         redispatch_next_lmq(&light, &topic, &queue_offset);) {
        note_entry(c, topic, LMQ_QUEUE_ID, queue_offset, m);
    }
}

/* After a crash the log may have lost its end, and Java too would shorten the queue. */
static err_t check_last_record(const struct conversion *c, struct slice topic,
                               const struct planned_queue *q)
{
    int64_t at = q->java_last_log_offset;
    if (at <= 0 || at < view_log_first(&c->v) || at < q->log_end) return NULL;
    if (c->was_killed && at >= c->log_end) return NULL;
    return err_new(ERR_CORRUPT,
                   "the last message of queue %d of %.*s is missing at commit log offset %" PRId64
                   ": check storePathCommitLog, and run 'skylark store check'",
                   q->id, SLICE_ARG(topic), at);
}

static bool was_deleted(const struct conversion *c, const struct planned_queue *q)
{
    return !q->is_known && q->log_end && q->log_end <= c->queues.dispatched;
}

/* A deletion hides all earlier records of its topic, so it is dropped if a live queue has one. */
static void find_deleted_topics(struct conversion *c)
{
    struct map ends = MAP_EMPTY;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&c->queues.all, &at));) {
        const struct planned_queue *q = entry->value;
        if (!was_deleted(c, q)) continue;
        int64_t *end = conversion_entry(c, &ends, topic_of(entry), sizeof *end);
        if (q->log_end > *end) *end = q->log_end;
    }
    for (size_t at = 0; (entry = map_next(&c->queues.all, &at));) {
        const struct planned_queue *q = entry->value;
        const int64_t *end = map_get(&ends, topic_of(entry));
        if (end && q->log_end && !was_deleted(c, q) && q->first_log_offset < *end)
            conversion_forget(c, &ends, topic_of(entry), sizeof *end);
    }
    for (size_t at = 0; (entry = map_next(&ends, &at));) {
        if (memchr(entry->key.p, '\n', entry->key.n)) continue;
        buf_printf(&c->queues.deleted_topics, "%" PRId64 " %.*s\n", *(int64_t *)entry->value,
                   SLICE_ARG(entry->key));
    }
    map_done_with(&ends, free);
}

/* The database has no write-ahead log, so a kill can lose the ends of expired queues. A queue that
 * then ended below a consumer offset would hide its next messages from that group. */
static void raise_ends_to_consumers(struct conversion *c)
{
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&c->offsets.rows, &at));) {
        const struct consumer_row *row = entry->value;
        struct slice group = entry->key, topic;
        if (!slice_split(&group, '@', &topic) || !queue_topic_is_legal(topic)) continue;
        for (const struct consumer_offset *o = row->queues; o < row->queues + row->count; o++) {
            if (o->queue_id < 0 || o->committed <= 0 || o->committed >= JAVA_NUMBER_LIMIT) continue;
            struct planned_queue *q = queue_of(c, topic, o->queue_id);
            if (o->committed > q->java_end) q->java_end = o->committed;
        }
    }
}

static bool has_expired(const struct planned_queue *q)
{
    return !q->log_end && q->java_end > 0;
}

err_t convert_queues_plan(struct conversion *c)
{
    const struct map_entry *entry;
    if (c->layout.queue_database && c->queues.dispatched < view_log_first(&c->v))
        raise_ends_to_consumers(c);
    for (size_t at = 0; (entry = map_next(&c->queues.all, &at));) {
        err_t e = check_last_record(c, topic_of(entry), entry->value);
        if (e) return e;
        c->queues.count += !was_deleted(c, entry->value);
        c->queues.expired_count += has_expired(entry->value);
    }
    find_deleted_topics(c);
    return conversion_check_memory(c);
}

static err_t write_empty_queue(struct store *store, struct slice topic,
                               const struct planned_queue *planned)
{
    struct consume_queue *q = queues_get(&store->queues, topic, planned->id, QUEUE_OF_SINGLES);
    if (q->kind != QUEUE_OF_SINGLES || consume_queue_max(q) >= planned->java_end) return NULL;
    err_t e = consume_queue_begin_empty(q, planned->java_end, store->options.log_file_bytes);
    return e ? e : rebuild_finish_queue(q);
}

err_t convert_queues_write(const struct conversion *c, struct store *store)
{
    const struct map_entry *entry;
    err_t e = NULL;
    for (size_t at = 0; !e && (entry = map_next(&c->queues.all, &at));) {
        if (has_expired(entry->value)) e = write_empty_queue(store, topic_of(entry), entry->value);
    }
    return e;
}

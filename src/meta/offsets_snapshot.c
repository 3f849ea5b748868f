#include "meta/offsets_snapshot.h"

#include "base/map.h"
#include "codec/lmq.h"

#include <stdlib.h>

/* After the head, each row is a row_head, the key "topic@group", and its saved_queues. Nothing is
 * aligned. */
struct row_head {
    size_t queue_count;
    int64_t since_ms;
    uint16_t topic_bytes, group_bytes;
};

struct saved_queue {
    int64_t queue_id, committed, pulled;
};

struct row {
    struct row_head head;
    struct slice key, topic, group;
    const uint8_t *queues;
    bool is_light;
};

struct rows {
    struct slice bytes;
    bool lmq;
};

void offsets_snapshot_begin(const struct offsets_snapshot_head *head, struct buf *snapshot)
{
    buf_put(snapshot, head, sizeof *head);
}

void offsets_snapshot_add(const struct group_offsets *offsets, struct buf *snapshot)
{
    struct row_head head = {
        .queue_count = offsets->count,
        .since_ms = offsets->since_ms,
        .topic_bytes = (uint16_t)offsets->topic.n,
        .group_bytes = (uint16_t)offsets->group.n,
    };
    buf_put(snapshot, &head, sizeof head);
    buf_put_slice(snapshot, offsets->topic);
    buf_put_u8(snapshot, '@');
    buf_put_slice(snapshot, offsets->group);
    for (size_t i = 0; i < offsets->count; i++) {
        const struct queue_offsets *queue = &offsets->queues[i];
        struct saved_queue saved = {queue->queue_id, queue->committed, queue->pulled};
        buf_put(snapshot, &saved, sizeof saved);
    }
}

void offsets_snapshot_update(const struct group_offsets *offsets, const struct queue_offsets *queue,
                             uint8_t *row)
{
    struct saved_queue saved = {queue->queue_id, queue->committed, queue->pulled};
    uint8_t *queues = row + sizeof(struct row_head) + offsets->topic.n + 1 + offsets->group.n;
    memcpy(queues + (size_t)(queue - offsets->queues) * sizeof saved, &saved, sizeof saved);
}

void offsets_snapshot_update_since(int64_t since_ms, uint8_t *row)
{
    memcpy(row + offsetof(struct row_head, since_ms), &since_ms, sizeof since_ms);
}

static bool next_row(struct rows *rows, struct row *out)
{
    if (!rows->bytes.n) return false;
    memcpy(&out->head, rows->bytes.p, sizeof out->head);
    size_t key_bytes = (size_t)out->head.topic_bytes + 1 + out->head.group_bytes;
    size_t queue_bytes = out->head.queue_count * sizeof(struct saved_queue);
    out->key = slice_of(rows->bytes.p + sizeof out->head, key_bytes);
    out->topic = slice_of(out->key.p, out->head.topic_bytes);
    out->group = slice_of(out->key.p + out->topic.n + 1, out->head.group_bytes);
    out->queues = out->key.p + key_bytes;
    out->is_light = rows->lmq && name_is_lmq(out->group);
    rows->bytes = slice_skip(rows->bytes, sizeof out->head + key_bytes + queue_bytes);
    return true;
}

static struct saved_queue queue_at(const struct row *row, size_t index)
{
    struct saved_queue queue;
    memcpy(&queue, row->queues + index * sizeof queue, sizeof queue);
    return queue;
}

void offsets_snapshot_each(struct slice snapshot,
                           void (*each)(void *ctx, const struct group_offsets *offsets), void *ctx)
{
    struct rows rows = {slice_skip(snapshot, sizeof(struct offsets_snapshot_head))};
    for (struct row row; next_row(&rows, &row);) {
        size_t count = row.head.queue_count;
        struct queue_offsets *queues = must_alloc(count * sizeof *queues);
        for (size_t i = 0; i < count; i++) {
            struct saved_queue saved = queue_at(&row, i);
            queues[i] =
                (struct queue_offsets){(int32_t)saved.queue_id, .committed = saved.committed,
                                       .pulled = saved.pulled, .reset = -1};
        }
        each(ctx, &(struct group_offsets){row.topic, row.group, queues, count, row.head.since_ms});
        free(queues);
    }
}

static bool has_committed(const struct row *row)
{
    for (size_t i = 0; i < row->head.queue_count; i++) {
        if (queue_at(row, i).committed >= 0) return true;
    }
    return false;
}

static void put_queues(struct json_out *w, const struct row *row, bool pulled)
{
    bool any = false;
    for (size_t i = 0; i < row->head.queue_count; i++) {
        struct saved_queue queue = queue_at(row, i);
        int64_t offset = pulled ? queue.pulled : queue.committed;
        if (offset < 0) continue;
        if (!any) {
            json_put_key(w, row->key);
            json_put_object(w);
            any = true;
        }
        json_put_key_i64(w, queue.queue_id);
        json_put_i64(w, offset);
    }
    if (any) json_put_object_end(w);
}

static void put_table(struct json_out *w, struct rows rows, bool pulled)
{
    json_put_key(w, pulled ? SLICE("pullOffsetTable") : SLICE("offsetTable"));
    json_put_object(w);
    for (struct row row; next_row(&rows, &row);) {
        if (pulled || !row.is_light) put_queues(w, &row, pulled);
    }
    json_put_object_end(w);
}

static void put_light_table(struct json_out *w, struct rows rows)
{
    json_put_key(w, SLICE("lmqOffsetTable"));
    json_put_object(w);
    for (struct row row; next_row(&rows, &row);) {
        if (!row.is_light || !has_committed(&row)) continue;
        json_put_key(w, row.key);
        json_put_i64(w, queue_at(&row, 0).committed);
    }
    json_put_object_end(w);
}

static void put_since_table(struct json_out *w, struct rows rows)
{
    json_put_key(w, SLICE("skylarkSinceTable"));
    json_put_object(w);
    for (struct row row; next_row(&rows, &row);) {
        if (!row.head.since_ms) continue;
        json_put_key(w, row.key);
        json_put_i64(w, row.head.since_ms);
    }
    json_put_object_end(w);
}

/* Fills a map from each group to the struct named_list of its topics. */
static void list_group_topics(struct rows rows, struct arena *arena, struct map *groups)
{
    for (struct row row; next_row(&rows, &row);) {
        if (row.is_light || !has_committed(&row)) continue;
        struct named_list *list = map_get(groups, row.group);
        if (!list) {
            list = arena_take(arena, sizeof *list);
            map_put(groups, row.group, list);
        }
        struct slice *topic =
            arena_list_add(arena, (void **)&list->texts.items, &list->texts.count, sizeof *topic);
        *topic = row.topic;
    }
}

/* The Java broker writes this table too, and does not read it. */
static void put_group_topics(struct json_out *w, struct rows rows)
{
    struct arena arena = ARENA_EMPTY;
    struct map groups = MAP_EMPTY;
    const struct map_entry *entry;
    arena.limit = SIZE_MAX;
    list_group_topics(rows, &arena, &groups);
    json_put_key(w, SLICE("groupTopicMap"));
    json_put_object(w);
    for (size_t at = 0; (entry = map_next(&groups, &at));) {
        const struct named_list *list = entry->value;
        json_put_key(w, entry->key);
        json_put_array(w);
        for (size_t i = 0; i < list->texts.count; i++) {
            json_put_text(w, list->texts.items[i]);
        }
        json_put_array_end(w);
    }
    json_put_object_end(w);
    map_done(&groups);
    arena_done(&arena);
}

void offsets_snapshot_render(struct slice snapshot, struct buf *out)
{
    struct offsets_snapshot_head head;
    struct json_out w;
    memcpy(&head, snapshot.p, sizeof head);
    struct rows rows = {slice_skip(snapshot, sizeof head), head.lmq};
    json_out_init(&w, out, head.style);
    json_put_object(&w);
    json_put_key(&w, SLICE("dataVersion"));
    bean_write(&w, &data_version_bean, &head.version);
    put_group_topics(&w, rows);
    if (head.lmq) put_light_table(&w, rows);
    put_table(&w, rows, false);
    if (head.with_pulled) put_table(&w, rows, true);
    if (head.log_offset >= 0) {
        json_put_key(&w, SLICE("skylarkLogOffset")); /* The Java broker ignores it. */
        json_put_i64(&w, head.log_offset);
        put_since_table(&w, rows);
    }
    json_put_object_end(&w);
}

#include "store/backup/description.h"

#include "store/backup.h"
#include "store/compaction/compaction_state.h"

enum { QUEUE_HAS_BATCHES = 1, QUEUE_IS_COMPACTED = 2 };

struct describing {
    const struct store *store;
    struct buf *out;
};

static void put_queue(void *ctx, const struct store_queue_end *end)
{
    const struct describing *d = ctx;
    const struct compaction *c = d->store->compaction;
    const struct compaction_topic *topic = c ? map_get(&c->topics, end->topic) : NULL;
    buf_put_counted(d->out, end->topic);
    buf_put_be32(d->out, (uint32_t)end->queue_id);
    buf_put_be64(d->out, (uint64_t)end->next_offset);
    buf_put_u8(d->out, (end->batches ? QUEUE_HAS_BATCHES : 0) |
                           (topic && topic->on ? QUEUE_IS_COMPACTED : 0));
}

static void put_options(const struct store_options *o, struct buf *out)
{
    const int64_t sizes[] = {
        o->log_file_bytes,
        o->queue_file_entries,
        o->batch_file_entries,
        o->index_slots,
        o->index_entries,
        o->compaction.log_file_bytes,
        o->compaction.entry_file_bytes,
    };
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++)
        buf_put_be64(out, (uint64_t)sizes[i]);
    buf_put_u8(out, o->index);
    buf_put_u8(out, o->lmq);
    buf_put_u8(out, o->compaction.on);
    buf_put_u8(out, (uint8_t)o->delay_levels.count);
    for (int32_t i = 0; i < o->delay_levels.count; i++)
        buf_put_be64(out, (uint64_t)o->delay_levels.ms[i]);
}

void store_describe(struct store *s, struct buf *out)
{
    struct snapshot deleted = {0};
    put_options(&s->options, out);
    saver_take_snapshot(&s->deleted_topics.saver, &deleted);
    buf_put_counted(out, snapshot_join(&deleted));
    snapshot_done(&deleted);
    store_each_queue_end(s, put_queue, &(struct describing){s, out});
}

static int64_t read_number(struct cursor *c, int64_t max)
{
    int64_t number = cursor_i64(c);
    if (number < 0 || number > max) c->failed = true;
    return number;
}

static void read_options(struct cursor *c, struct store_options *o)
{
    const int64_t size_max = INT64_C(1) << 40;
    o->log_file_bytes = read_number(c, size_max);
    o->queue_file_entries = read_number(c, size_max);
    o->batch_file_entries = read_number(c, size_max);
    o->index_slots = (int32_t)read_number(c, INT32_MAX);
    o->index_entries = (int32_t)read_number(c, INT32_MAX);
    o->compaction.log_file_bytes = read_number(c, size_max);
    o->compaction.entry_file_bytes = read_number(c, size_max);
    o->index = cursor_u8(c);
    o->lmq = cursor_u8(c);
    o->compaction.on = cursor_u8(c);
    o->delay_levels.count = cursor_u8(c);
    if (o->delay_levels.count > DELAY_LEVELS_MAX || !o->log_file_bytes) c->failed = true;
    for (int32_t i = 0; !c->failed && i < o->delay_levels.count; i++)
        o->delay_levels.ms[i] = read_number(c, INT64_MAX);
}

bool description_next_queue(struct cursor *queues, struct store_queue_end *out,
                            bool *out_is_compacted)
{
    if (!queues->rest.n) return false;
    out->topic = cursor_counted(queues);
    out->queue_id = (int32_t)cursor_u32(queues);
    out->next_offset = cursor_i64(queues);
    uint8_t flags = cursor_u8(queues);
    out->batches = flags & QUEUE_HAS_BATCHES;
    *out_is_compacted = flags & QUEUE_IS_COMPACTED;
    if (out->queue_id < 0 || out->next_offset < 1 || !queue_topic_is_legal(out->topic))
        queues->failed = true;
    return !queues->failed;
}

err_t description_decode(struct slice text, struct store_options *options,
                         struct store_description *out)
{
    struct cursor c = {text};
    struct store_queue_end end;
    read_options(&c, options);
    struct store_description description = {cursor_counted(&c)};
    description.queues = c.rest;
    for (bool has_more = true; has_more;)
        has_more = description_next_queue(&c, &end, &(bool){false});
    if (c.failed) return err_new(ERR_CORRUPT, "the description of the store is malformed");
    *out = description;
    return NULL;
}

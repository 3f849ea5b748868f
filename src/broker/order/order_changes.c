#include "broker/order/order_changes.h"

#include "base/cursor.h"
#include "broker/order/order_file.h"

enum { IS_WHOLE = 1, BY_GROUPS = 2, HAS_ATTEMPT = 4 };

void order_changes_note(struct order *o, struct order_queue *q)
{
    /* The snapshot omits a retired queue (invariant O14). */
    if (q->stage != ORDER_ACTIVE) q->is_recorded = false;
    if (!list_linked(&q->in_changed)) list_add(&o->changed_queues, &q->in_changed);
}

/* --- writing --- */

static void put_message(const struct order_message *m, struct buf *out)
{
    buf_put_be64(out, (uint64_t)m->offset);
    buf_put_be64(out, (uint64_t)m->from);
    buf_put_be64(out, m->group);
    buf_put_be64(out, (uint64_t)m->pop_ms);
    buf_put_be64(out, (uint64_t)m->visible_ms);
    buf_put_be32(out, (uint32_t)m->count);
    buf_put_u8(out, m->acked);
}

static void put_messages(struct order_queue *q, bool is_whole, struct buf *out)
{
    size_t count_at = out->n;
    uint32_t count = 0;
    buf_put_be32(out, 0);
    for (struct order_message *m = q->messages; m && m < q->messages + q->count; m++) {
        if (!is_whole && !m->has_changed) continue;
        m->has_changed = false;
        put_message(m, out);
        count++;
    }
    put_be32(out->p + count_at, count);
}

static void put_queue(struct order_queue *q, struct buf *out)
{
    bool is_whole = !q->is_recorded || q->stage != ORDER_ACTIVE;
    buf_put_counted(out, q->topic);
    buf_put_counted(out, q->group);
    buf_put_be32(out, (uint32_t)q->queue_id);
    buf_put_u8(out, (uint8_t)((is_whole ? IS_WHOLE : 0) | (q->by_groups ? BY_GROUPS : 0) |
                              (q->attempt_id ? HAS_ATTEMPT : 0)));
    buf_put_counted(out, slice_text(q->attempt_id));
    buf_put_be64(out, (uint64_t)q->pop_ms);
    buf_put_be64(out, (uint64_t)q->invisible_ms);
    buf_put_be64(out, (uint64_t)q->used_ms);
    buf_put_be64(out, (uint64_t)q->base);
    buf_put_be64(out, (uint64_t)(q->count ? q->messages[0].offset : INT64_MAX));
    put_messages(q, is_whole, out);
    q->is_recorded = true;
}

static void take_changes(void *ctx, struct buf *out)
{
    struct order *o = ctx;
    LIST_EACH(&o->changed_queues, node) {
        list_remove(node);
        put_queue(LIST_OWNER(node, struct order_queue, in_changed), out);
    }
}

/* --- reading --- */

static void read_message(struct cursor *c, struct order_queue *q)
{
    struct order_message read = {.offset = cursor_i64(c)};
    read.from = cursor_i64(c);
    read.group = cursor_number(c, 8);
    read.pop_ms = cursor_i64(c);
    read.visible_ms = cursor_i64(c);
    read.count = (int32_t)cursor_u32(c);
    read.acked = cursor_u8(c);
    c->failed |= read.offset < 0;
    if (c->failed) return;
    struct order_message *m = order_find_message(q, read.offset);
    *(m ? m : order_add_message(q, read.offset)) = read;
}

static bool read_queue(struct cursor *c, struct order *o)
{
    struct slice topic = cursor_counted(c), group = cursor_counted(c);
    int32_t queue_id = (int32_t)cursor_u32(c);
    uint8_t flags = cursor_u8(c);
    struct slice attempt_id = cursor_counted(c);
    int64_t pop_ms = cursor_i64(c), invisible_ms = cursor_i64(c), used_ms = cursor_i64(c);
    int64_t base = cursor_i64(c), first_offset = cursor_i64(c), end_ms;
    uint32_t count = cursor_u32(c);
    if (c->failed || !topic.n || !group.n || __builtin_add_overflow(pop_ms, invisible_ms, &end_ms))
        return false;
    struct order_queue *q = order_make_queue(o, topic, group, queue_id);
    if (!q) return false;
    q->by_groups = flags & BY_GROUPS;
    q->pop_ms = pop_ms;
    q->invisible_ms = invisible_ms;
    q->used_ms = used_ms;
    q->base = base;
    order_set_attempt(q, flags & HAS_ATTEMPT ? attempt_id : (struct slice){NULL, 0});
    order_drop_before(q, flags & IS_WHOLE ? INT64_MAX : first_offset);
    for (uint32_t i = 0; i < count && !c->failed; i++)
        read_message(c, q);
    return !c->failed;
}

static bool apply_changes(void *ctx, struct slice changes)
{
    struct cursor c = {changes};
    bool is_valid = true;
    while (is_valid && c.rest.n)
        is_valid = read_queue(&c, ctx);
    return is_valid;
}

const struct journal_format order_changes_format = {take_changes, apply_changes};

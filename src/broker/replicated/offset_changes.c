#include "broker/replicated/offset_changes.h"

#include "base/cursor.h"

/* A name entry selects the topic and group for the entries after it. */
enum { ENTRY_NAMES = 1, ENTRY_QUEUE = 2, ENTRY_REMOVAL = 3 };

struct writer {
    struct buf *list;
    const uint8_t
        *selected; /* the topic of the last queue; the table has one copy for each group */
};

static void put_change(void *ctx, const struct offset_change *change)
{
    struct writer *w = ctx;
    if (change->topic.p != w->selected) {
        buf_put_u8(w->list, ENTRY_NAMES);
        buf_put_counted(w->list, change->topic);
        buf_put_counted(w->list, change->group);
        w->selected = change->topic.p;
    }
    if (change->removed) {
        buf_put_u8(w->list, ENTRY_REMOVAL);
        w->selected = NULL;
        return;
    }
    buf_put_u8(w->list, ENTRY_QUEUE);
    buf_put_be32(w->list, (uint32_t)change->queue_id);
    buf_put_be64(w->list, (uint64_t)change->committed);
    buf_put_be64(w->list, (uint64_t)change->reset);
}

void offset_changes_append(struct offsets *offsets, struct buf *list)
{
    struct writer w = {list};
    offsets_take_changes(offsets, put_change, &w);
}

void offset_changes_restart(struct offsets *offsets, struct buf *list)
{
    struct writer w = {list};
    const struct group_offsets *g;
    offsets_take_changes(offsets, NULL, NULL);
    for (size_t at = 0; (g = offsets_next(offsets, &at));) {
        for (size_t i = 0; i < g->count; i++) {
            const struct queue_offsets *q = &g->queues[i];
            if (q->reset < 0) continue;
            struct offset_change change = {g->topic,    g->group,     false,
                                           q->queue_id, q->committed, q->reset};
            put_change(&w, &change);
        }
    }
}

err_t offset_changes_apply(struct offsets *offsets, struct slice list)
{
    struct offset_change change = {0};
    for (struct cursor c = {list}; c.rest.n;) {
        uint8_t kind = cursor_u8(&c);
        if (kind == ENTRY_NAMES) {
            change.topic = cursor_counted(&c);
            change.group = cursor_counted(&c);
        } else if (kind == ENTRY_QUEUE) {
            change.queue_id = (int32_t)cursor_u32(&c);
            change.committed = cursor_i64(&c);
            change.reset = cursor_i64(&c);
        }
        if (c.failed || kind < ENTRY_NAMES || kind > ENTRY_REMOVAL || !change.topic.n) {
            return err_new(ERR_CORRUPT, "the replicated consumer offsets are malformed");
        }
        change.removed = kind == ENTRY_REMOVAL;
        if (kind != ENTRY_NAMES) offsets_apply_change(offsets, &change);
    }
    return NULL;
}

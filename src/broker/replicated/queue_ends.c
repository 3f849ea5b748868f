#include "broker/replicated/queue_ends.h"

#include "base/cursor.h"
#include "store/replica.h"

static void put_end(void *out, const struct store_queue_end *end)
{
    buf_put_counted(out, end->topic);
    buf_put_be32(out, (uint32_t)end->queue_id);
    buf_put_be64(out, (uint64_t)end->next_offset);
    buf_put_u8(out, end->batches);
}

void state_queue_ends_encode(struct store *store, struct buf *out)
{
    store_each_queue_end(store, put_end, out);
}

err_t state_queue_ends_apply(struct store *store, struct slice text, const struct map *deleted,
                             const struct map *only)
{
    err_t e = NULL;
    for (struct cursor c = {text}; !e && c.rest.n;) {
        struct store_queue_end end;
        end.topic = cursor_counted(&c);
        end.queue_id = (int32_t)cursor_u32(&c);
        end.next_offset = cursor_i64(&c);
        end.batches = cursor_u8(&c);
        if (c.failed || !end.topic.n || end.queue_id < 0 || end.next_offset < 0) {
            return err_new(ERR_CORRUPT, "the replicated queue ends are malformed");
        }
        if (map_get(deleted, end.topic) || (only && !map_get(only, end.topic))) continue;
        e = store_continue_queue(store, &end);
    }
    return e;
}

#include "broker/replicated/draft.h"

/* Formatting a byte of a snapshot costs far more than comparing one of a text. */
enum { LARGE_BYTES = 1 << 20, COST_OF_SNAPSHOT_BYTE = 8 };

bool state_draft_is_large(const struct state_draft *draft)
{
    size_t bytes = 0;
    for (enum table_id i = 0; i < TABLE_COUNT; i++) {
        if (!draft->full && !(draft->collected & state_item_bit(i))) continue;
        size_t before = draft->before.items[i].n;
        size_t after =
            draft->next.items[i].n + snapshot_bytes(&draft->snapshots[i]) * COST_OF_SNAPSHOT_BYTE;
        bytes += before > after ? before : after;
    }
    return bytes > LARGE_BYTES;
}

void state_draft_encode(struct state_draft *draft)
{
    for (enum table_id i = 0; i < TABLE_COUNT; i++) {
        if (i == TABLE_QUEUE_ENDS) continue;
        if (draft->render[i]) {
            draft->next.items[i] = snapshot_take_text(&draft->snapshots[i], draft->render[i]);
        }
        struct slice before = buf_slice(&draft->before.items[i]);
        struct slice after =
            draft->collected & state_item_bit(i) ? buf_slice(&draft->next.items[i]) : before;
        bool differs = after.p == before.p ? after.n != before.n : !slice_eq(before, after);
        if (differs) draft->changed |= state_item_bit(i);
        if (draft->full ? !after.n : !differs) continue;
        batch_put_item(&draft->batch, i, draft->full ? SLICE("") : before, after);
        draft->items_bytes += after.n;
    }
    /* The loop appends the queue ends, and would copy the batch if it had to grow. */
    size_t ends_bytes = draft->before.items[TABLE_QUEUE_ENDS].n + draft->batch.n / 8;
    if (draft->full) buf_reserve(&draft->batch, ends_bytes);
}

void state_draft_done(struct state_draft *draft)
{
    for (enum table_id i = 0; i < TABLE_COUNT; i++)
        snapshot_done(&draft->snapshots[i]);
    state_image_done(&draft->next);
    buf_done(&draft->batch);
}

/* What a deduplicated send keeps until it is answered. */
#include "broker/dedup/drops.h"
#include "broker/dedup/state.h"
#include "codec/batch_places.h"
#include "codec/handle/message_id.h"

#include <stdlib.h>

struct dedup_receipt {
    /* Of a new half message. */
    struct buf topic;
    uint64_t half_hash;
    /* Of a send with duplicates. */
    struct buf duplicates, ids, first_keys, places, recall_handle;
    int32_t queue_id;
    int64_t queue_offset;
    bool is_batch;
};

static struct batch_place place_of(const struct dedup_item *item)
{
    return (struct batch_place){item->queue_id, item->queue_offset};
}

static void list_first_copies(const struct dedup_send *send, struct dedup_receipt *receipt)
{
    char id[MESSAGE_ID_TEXT];
    for (size_t i = 0; i < send->count; i++) {
        const struct dedup_item *item = &send->items[i], *first = item->twin ? item->twin : item;
        const struct dedup_item *named = first->is_duplicate ? first : item;
        batch_places_put(&receipt->places, place_of(send->items), place_of(first));
        if (i) buf_put_u8(&receipt->first_keys, ',');
        if (named->unique_key_bytes) {
            buf_put(&receipt->first_keys, send->unique_keys.p + named->unique_key_at,
                    named->unique_key_bytes);
        }
        if (i && send->is_one_record) continue;
        if (i) buf_put_u8(&receipt->ids, ',');
        buf_put(&receipt->ids, id, offset_id_format(&first->store_host, first->log_offset, id));
    }
}

struct dedup_receipt *dedup_receipt_new(struct broker *b, struct dedup_send *send)
{
    if (!send->duplicates && !send->is_half) return NULL;
    struct dedup_receipt *receipt = must_zero(sizeof *receipt);
    if (!send->duplicates) {
        buf_put_slice(&receipt->topic, send->topic_name);
        receipt->half_hash = dedup_key_hash(&send->single.key, DEDUP_HALF);
        return receipt;
    }
    dedup_drops_add(b, send);
    buf_put_i64_text(&receipt->duplicates, (int64_t)send->duplicates);
    buf_put_slice(&receipt->recall_handle, buf_slice(&send->recall_handle));
    list_first_copies(send, receipt);
    receipt->queue_id = send->items->queue_id;
    receipt->queue_offset = send->items->queue_offset;
    receipt->is_batch = send->by_key;
    return receipt;
}

void dedup_receipt_free(struct dedup_receipt *receipt)
{
    buf_done(&receipt->topic);
    buf_done(&receipt->duplicates);
    buf_done(&receipt->ids);
    buf_done(&receipt->first_keys);
    buf_done(&receipt->places);
    buf_done(&receipt->recall_handle);
    free(receipt);
}

size_t dedup_receipt_bytes(const struct dedup_receipt *receipt)
{
    if (!receipt) return 0;
    return sizeof *receipt + receipt->ids.cap + receipt->first_keys.cap + receipt->places.cap;
}

void dedup_complete_reply(const struct dedup_receipt *receipt, struct send_reply_header *reply)
{
    reply->duplicates = SLICE("0");
    if (!receipt || !receipt->duplicates.n) return;
    reply->duplicates = buf_slice(&receipt->duplicates);
    reply->first_keys = buf_slice(&receipt->first_keys);
    reply->msg_id = buf_slice(&receipt->ids);
    reply->queue_id = receipt->queue_id;
    reply->queue_offset = receipt->queue_offset;
    if (receipt->is_batch) return;
    reply->batch_uniq_id = (struct slice){NULL, 0};
    reply->transaction_id = reply->first_keys;
    reply->recall_handle = buf_slice(&receipt->recall_handle);
}

void dedup_put_places(const struct dedup_receipt *receipt, struct frame_writer *w)
{
    if (receipt->is_batch) frame_put(w, BATCH_PLACES_FIELD, buf_slice(&receipt->places));
}

void dedup_note_failure(struct broker *b, const struct dedup_receipt *receipt)
{
    if (!receipt->topic.n) return;
    struct dedup_topic *topic = dedup_find_topic(b, buf_slice(&receipt->topic));
    if (!topic) return;
    dedup_index_add(feature_dedup(b)->index, topic, receipt->half_hash, DEDUP_NO_OFFSET,
                    (uint32_t)(tasks_wall_ms(b->tasks) / 1000));
}

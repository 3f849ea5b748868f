#include "client/producer/producer.h"

#include "codec/dedup_route.h"

#include <stdlib.h>

struct sky_receipt {
    enum sky_stored stored;
    char *message_id, *offset_id, *broker, *recall_handle;
    char *topic, *transaction_id, *properties, *sent_to; /* of a half message; NULL of others */
    int32_t queue_id;
    int64_t queue_offset;
    int32_t tries;
};

void sky_receipt_free(struct sky_receipt *r)
{
    if (!r) return;
    free(r->recall_handle);
    free(r->topic);
    free(r->transaction_id);
    free(r->properties);
    free(r->sent_to);
    free(r);
}

enum sky_stored sky_receipt_stored(const struct sky_receipt *r) { return r->stored; }
const char *sky_receipt_message_id(const struct sky_receipt *r) { return r->message_id; }
const char *sky_receipt_offset_id(const struct sky_receipt *r) { return r->offset_id; }
const char *sky_receipt_broker(const struct sky_receipt *r) { return r->broker; }
int32_t sky_receipt_queue_id(const struct sky_receipt *r) { return r->queue_id; }
int64_t sky_receipt_queue_offset(const struct sky_receipt *r) { return r->queue_offset; }
const char *sky_receipt_recall_handle(const struct sky_receipt *r) { return r->recall_handle; }
int32_t sky_receipt_tries(const struct sky_receipt *r) { return r->tries; }

/* False: the message was not stored. */
static bool stored_as(int32_t code, enum sky_stored *out)
{
    switch (code) {
    case RESPONSE_SUCCESS: *out = SKY_STORED; return true;
    case RESPONSE_FLUSH_DISK_TIMEOUT: *out = SKY_STORED_NOT_FLUSHED; return true;
    case RESPONSE_FLUSH_SLAVE_TIMEOUT: *out = SKY_STORED_NOT_COPIED; return true;
    case RESPONSE_SLAVE_NOT_AVAILABLE: *out = SKY_STORED_NO_REPLICA; return true;
    default: return false;
    }
}

/* A resend with a DEDUP_ID has new ids, under which nothing is stored. */
static struct slice list_stored_ids(struct slice own, struct slice first_keys, struct buf *out)
{
    if (!first_keys.n) return own;
    for (struct slice id; slice_split(&own, ',', &id);) {
        if (out->n) buf_put_u8(out, ',');
        buf_put_slice(out, dedup_next_id(&first_keys, id));
    }
    return buf_slice(out);
}

struct sky_receipt *receipt_new(const struct sending *s, const struct send_result *result)
{
    struct buf text = BUF_EMPTY;
    struct slice ids = list_stored_ids(buf_slice(&s->ids), result->first_keys, &text);
    struct sky_receipt *r = must_alloc(sizeof *r + ids.n + 1 + result->offset_id.n + 1 + result->broker.n + 1);
    char *room = (char *)(r + 1);
    *r = (struct sky_receipt){
        .stored = result->stored,
        .recall_handle = result->recall_handle.n ? must_dup(result->recall_handle) : NULL,
        .queue_id = result->queue_id,
        .queue_offset = result->queue_offset,
        .tries = s->tries,
    };
    r->message_id = slice_place(&room, ids);
    buf_done(&text);
    r->offset_id = slice_place(&room, result->offset_id);
    r->broker = slice_place(&room, result->broker);
    if (s->half) {
        r->topic = must_strdup(s->topic_name);
        r->transaction_id = result->transaction_id.n ? must_dup(result->transaction_id) : must_strdup(r->message_id);
        r->sent_to = must_strdup(s->broker);
        r->properties = must_dup(buf_slice(&s->properties));
    }
    return r;
}

struct sky_error *receipt_read(const struct sending *s, const struct frame *f, struct sky_receipt **out)
{
    struct send_reply_header h;
    enum sky_stored stored;
    if (!stored_as(f->code, &stored)) return error_of_reply(f);
    err_t e = header_decode(&send_reply_kind, f, &h);
    if (e) return sky_error_from(err_in(e, "invalid send response"));
    struct send_result result = {stored,     slice_text(s->broker), h.msg_id, h.recall_handle, h.transaction_id,
                                 h.queue_id, h.queue_offset, h.first_keys};
    if (s->is_logical && s->topic->logical.count) result.broker = s->topic->logical.name;
    *out = receipt_new(s, &result);
    return NULL;
}

struct sky_error *receipt_half(const struct sky_receipt *r, struct half_place *out)
{
    struct addr host;
    int64_t log_offset = -1; /* a proxy tells none, and needs none */
    if (!r->topic)
        return error_new(SKY_INVALID, 0,
                         "the receipt does not belong to a transactional (half) message");
    err_t e = *r->broker ? offset_id_parse(slice_text(r->offset_id), &host, &log_offset) : NULL;
    if (e) return sky_error_from(err_in(e, "the offset message id of the half message"));
    *out = (struct half_place){must_strdup(r->topic),
                               must_strdup(r->message_id),
                               must_strdup(r->transaction_id),
                               must_strdup(r->properties),
                               must_strdup(r->sent_to),
                               r->queue_offset,
                               log_offset};
    return NULL;
}

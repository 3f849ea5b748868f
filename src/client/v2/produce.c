/* A producer's calls. Facts: docs/internals/protocol/grpc.md 9.4, 9.5, 10 */
#include "client/v2/internal.h"

#include "client/errand.h"
#include "client/producer/producer.h"
#include "codec/stored/properties.h"

struct sky_error *v2_check_send(const struct sending *s)
{
    const struct sky_client *c = s->producer->member.client;
    struct message m;
    if (s->how.broker || s->how.selector)
        return client_need_remoting(c, "choosing the queue (an order key keeps messages in order)");
    if (s->batch && s->how.order_key) return client_need_remoting(c, "a batch with an order key");
    for (struct slice rest = buf_slice(&s->body); sending_next_message(s, &rest, &m);) {
        if (m.flag) return client_need_remoting(c, "a message's flag");
        if (properties_get(m.properties, SLICE("DELAY")).n) return client_need_remoting(c, "delay levels (a delay in ms works)");
        if (!utf8_valid(m.properties)) return error_new(SKY_INVALID, 0, "tag, keys and properties must be UTF-8");
    }
    return NULL;
}

/* False: the message was not stored. */
static bool stored_as(const struct v2_status *status, enum sky_stored *out)
{
    switch (status ? status->code : V2_CODE_UNSPECIFIED) {
    case V2_CODE_OK: *out = SKY_STORED; return true;
    case V2_CODE_MASTER_PERSISTENCE_TIMEOUT: *out = SKY_STORED_NOT_FLUSHED; return true;
    case V2_CODE_SLAVE_PERSISTENCE_TIMEOUT: *out = SKY_STORED_NOT_COPIED; return true;
    case V2_CODE_HA_NOT_AVAILABLE: *out = SKY_STORED_NO_REPLICA; return true;
    default: return false;
    }
}

/* The proxy chooses broker and queue, and does not tell which. */
static void on_sent(void *ctx, struct sky_error *e, const void *response)
{
    const struct v2_send_message_response *r = response;
    struct send_result result = {.broker = SLICE(""), .offset_id = SLICE(""), .queue_id = -1};
    if (!r || !r->entries.count || !stored_as(r->status, &result.stored)) {
        sending_tried(ctx,
                      e ? e : error_new(SKY_PROTOCOL, 0, "the proxy's response has no send result"),
                      NULL);
        return;
    }
    result.queue_offset = e ? -1 : r->entries.items->offset;
    result.transaction_id = r->entries.items->transaction_id;
    result.recall_handle = r->entries.items->recall_handle;
    sky_error_free(e);
    struct buf ids = BUF_EMPTY;
    for (size_t i = 0, count = sending_dedup_id(ctx).n ? r->entries.count : 0; i < count; i++) {
        buf_put_slice(&ids, r->entries.items[i].message_id);
        buf_put_u8(&ids, ',');
    }
    result.first_keys = buf_slice(&ids);
    sending_tried(ctx, NULL, receipt_new(ctx, &result));
    buf_done(&ids);
}

static bool write_messages(const struct sending *s, struct v2_resource *topic, struct arena *arena,
                           struct v2_send_message_request *out)
{
    struct message m;
    for (struct slice rest = buf_slice(&s->body); sending_next_message(s, &rest, &m);) {
        struct v2_message *item = arena_list_add(arena, (void **)&out->messages.items, &out->messages.count, sizeof *item);
        m.born_ms = s->born_ms;
        m.sys_flag = s->sys_flag;
        if (!item || !v2_message_write(&m, arena, item)) return false;
        item->topic = topic;
    }
    return true;
}

void v2_send(struct sending *s, struct slice address, int64_t timeout_ms)
{
    struct member *m = &s->producer->member;
    struct arena arena = ARENA_EMPTY;
    struct v2_resource topic = v2_resource_of(m->client, slice_text(s->topic_name));
    struct v2_send_message_request request = {{NULL, 0}};
    struct exchange_plan plan = {
        V2_METHOD("SendMessage", send_message), m, address, timeout_ms ? timeout_ms : 1, .done = on_sent, .ctx = s};
    if (!s->born_ms) s->born_ms = tasks_wall_ms(m->client->tasks);
    v2_publishes(m, s->topic);
    if (write_messages(s, &topic, &arena, &request)) exchange_begin(m->client, plan, &request);
    else sending_tried(s, error_new(SKY_MEMORY, 0, "out of memory"), NULL);
    arena_done(&arena);
}

void v2_end_transaction(struct member *m, struct slice address, const struct half_place *half, enum sky_transaction outcome,
                        bool from_check)
{
    if (outcome != SKY_TRANSACTION_COMMIT && outcome != SKY_TRANSACTION_ROLLBACK) return;
    struct v2_resource topic = v2_resource_of(m->client, slice_text(half->topic));
    struct v2_end_transaction_request request = {
        .topic = &topic,
        .message_id = slice_text(half->message_id),
        .transaction_id = slice_text(half->transaction_id),
        .resolution = outcome == SKY_TRANSACTION_COMMIT ? V2_TRANSACTION_RESOLUTION_COMMIT : V2_TRANSACTION_RESOLUTION_ROLLBACK,
        .source = from_check ? V2_TRANSACTION_SOURCE_SOURCE_SERVER_CHECK : V2_TRANSACTION_SOURCE_SOURCE_CLIENT};
    exchange_begin(m->client, (struct exchange_plan){V2_METHOD("EndTransaction", end_transaction), m, .address = address},
                   &request);
}

static void on_recalled(void *ctx, struct sky_error *e, const void *response)
{
    (void)response;
    errand_end(ctx, e);
}

void v2_recall(struct errand *x, struct slice address, const char *topic, const char *handle)
{
    struct v2_resource resource = v2_resource_of(x->member->client, slice_text(topic));
    struct exchange_plan plan = {V2_METHOD("RecallMessage", recall_message), x->member, address, .done = on_recalled, .ctx = x};
    exchange_begin(x->member->client, plan, &(struct v2_recall_message_request){&resource, slice_text(handle)});
}

#include "console/messaging/delivery.h"

#include "codec/handle/popped.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "console/messaging/exchange.h"
#include "console/messaging/lease.h"
#include "console/messaging/message_json.h"

#include <stdlib.h>

/* The shortest invisible time that Java brokers honour. */
enum { GIVE_BACK_MS = 1000 };

/* A message that the client does not get. */
struct withheld {
    struct lease lease;
    struct delivery *delivery;
    bool needs_acknowledgement; /* Once its dead letter is stored. */
};

/* Takes `e`, which may be NULL. */
static void note_failure(struct delivery *delivery, err_t e)
{
    if (delivery->failure)
        err_drop(e, "only the first failure is reported");
    else
        delivery->failure = e;
}

static void count_done(struct delivery *delivery)
{
    if (!--delivery->pending_count) delivery->done(delivery);
}

static void on_reply(struct link_request *request, err_t e, const struct frame *reply)
{
    struct withheld *withheld = LIST_OWNER(request, struct withheld, lease.request);
    struct delivery *delivery = withheld->delivery;
    if (!e) e = exchange_error_of(reply);
    if (!e && withheld->needs_acknowledgement) {
        withheld->needs_acknowledgement = false;
        lease_acknowledge(&withheld->lease);
        return;
    }
    free(withheld);
    note_failure(delivery, e);
    count_done(delivery);
}

static struct withheld *withhold(struct delivery *delivery, const struct message_handle *handle)
{
    struct withheld *withheld = must_alloc(sizeof *withheld);
    *withheld = (struct withheld){
        {{delivery->signer, on_reply}, delivery->links, delivery->address, *handle}, delivery};
    delivery->pending_count++;
    return withheld;
}

static bool has_wanted_tag(const struct subscription *subscription, const struct message *message)
{
    struct slice tag = properties_get(message->properties, SLICE("TAGS"));
    for (size_t i = 0; i < subscription->tags.count; i++) {
        if (slice_eq(tag, subscription->tags.items[i])) return true;
    }
    return !subscription->tags.count;
}

static void hand_over(struct delivery *delivery, const struct message *message,
                      const struct message_handle *handle)
{
    if (delivery->message_count++) buf_put_u8(&delivery->messages, ',');
    message_json_write(message, handle, DELIVERY_BODY_MAX_BYTES, &delivery->messages);
    buf_put(&delivery->handles, handle, sizeof *handle);
}

static err_t take_message(struct delivery *delivery, const struct pop_reply_header *header,
                          struct message *message)
{
    struct message_handle handle = {delivery->group, delivery->subscription->topic};
    enum pop_kind kind =
        slice_eq(message->topic, handle.topic) ? POP_NORMAL : pop_kind_of(message->topic);
    if (!popped_handle(header, delivery->broker_name, message, kind, &handle.receipt))
        return err_new(ERR_FIELD, "a popped message has no receipt handle");
    handle.receipt.broker = delivery->broker_name;
    message->reconsume_times = popped_times(header, message, kind);
    if (!has_wanted_tag(delivery->subscription, message)) {
        lease_acknowledge(&withhold(delivery, &handle)->lease);
    } else if (message->reconsume_times > delivery->retry_max_times) {
        char id[MESSAGE_ID_TEXT];
        struct withheld *withheld = withhold(delivery, &handle);
        withheld->needs_acknowledgement = true;
        lease_dead_letter(&withheld->lease, message_json_id(message, id));
    } else if (delivery->messages.n >= DELIVERY_MAX_BYTES) {
        lease_change(&withhold(delivery, &handle)->lease, GIVE_BACK_MS, true);
    } else {
        hand_over(delivery, message, &handle);
    }
    return NULL;
}

void delivery_start(struct delivery *delivery, const struct frame *reply)
{
    struct pop_reply_header header;
    struct message message;
    delivery->pending_count = 1;
    err_t e = header_decode(&pop_reply_kind, reply, &header);
    for (struct slice rest = reply->body; !e && rest.n;) {
        if (record_read(rest, &message) != RECORD_WHOLE) {
            e = err_new(ERR_BODY, "the pop response contains a malformed message");
            break;
        }
        rest = slice_skip(rest, record_read_size(&message));
        e = take_message(delivery, &header, &message);
    }
    note_failure(delivery, e);
    count_done(delivery);
}

void delivery_return(struct delivery *delivery)
{
    const struct message_handle *handles = (const void *)delivery->handles.p;
    size_t count = delivery->message_count;
    delivery->message_count = 0;
    delivery->pending_count = 1;
    for (size_t i = 0; i < count; i++) {
        lease_change(&withhold(delivery, &handles[i])->lease, GIVE_BACK_MS, true);
    }
    count_done(delivery);
}

void delivery_done(struct delivery *delivery)
{
    buf_done(&delivery->messages);
    buf_done(&delivery->handles);
    err_free(delivery->failure);
    delivery->failure = NULL;
    delivery->message_count = 0;
}

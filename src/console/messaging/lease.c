#include "console/messaging/lease.h"

#include "codec/remoting/requests.h"
#include "codec/remoting/send_back.h"

enum { LEASE_TIMEOUT_MS = 6000, DEAD_LETTER_LEVEL = -1 };

/* The topic that holds the message, which may be a retry topic, and the broker's own handle. */
struct lease_texts {
    struct buf topic, info;
};

static struct lease_texts texts_of(const struct message_handle *handle)
{
    struct lease_texts texts = {BUF_EMPTY, BUF_EMPTY};
    pop_topic_name(handle->receipt.kind, handle->group, handle->topic, &texts.topic);
    receipt_handle_write_short(&handle->receipt, &texts.info);
    return texts;
}

/* Takes `texts`. */
static void send_request(struct lease *lease, struct rpc_request message, struct lease_texts *texts)
{
    message.timeout_ms = LEASE_TIMEOUT_MS;
    links_send(lease->links, lease->address, &lease->request, message);
    buf_done(&texts->topic);
    buf_done(&texts->info);
}

void lease_acknowledge(struct lease *lease)
{
    const struct receipt_handle *receipt = &lease->handle.receipt;
    struct lease_texts texts = texts_of(&lease->handle);
    struct ack_header header = {.consumer_group = lease->handle.group,
                                .topic = buf_slice(&texts.topic),
                                .queue_id = receipt->queue_id,
                                .offset = receipt->offset,
                                .extra_info = buf_slice(&texts.info)};
    send_request(lease, (struct rpc_request){REQUEST_ACK_MESSAGE, &ack_kind, &header}, &texts);
}

void lease_change(struct lease *lease, int64_t invisible_ms, bool is_untried)
{
    const struct receipt_handle *receipt = &lease->handle.receipt;
    struct lease_texts texts = texts_of(&lease->handle);
    struct change_invisible_header header = {.consumer_group = lease->handle.group,
                                             .topic = buf_slice(&texts.topic),
                                             .queue_id = receipt->queue_id,
                                             .offset = receipt->offset,
                                             .extra_info = buf_slice(&texts.info),
                                             .invisible_time = invisible_ms,
                                             .suspend = is_untried};
    header_set(&header, change_invisible, suspend);
    send_request(
        lease,
        (struct rpc_request){REQUEST_CHANGE_MESSAGE_INVISIBLETIME, &change_invisible_kind, &header},
        &texts);
}

err_t lease_renew_handle(struct lease *lease, const struct frame *reply)
{
    struct receipt_handle *receipt = &lease->handle.receipt;
    struct change_invisible_reply_header header;
    err_t e = header_decode(&change_invisible_reply_kind, reply, &header);
    if (e) return e;
    receipt->start_offset = receipt->offset;
    receipt->pop_ms = header.pop_time;
    receipt->invisible_ms = header.invisible_time;
    receipt->revive_queue = header.revive_qid;
    return NULL;
}

void lease_dead_letter(struct lease *lease, struct slice message_id)
{
    struct lease_texts texts = texts_of(&lease->handle);
    struct send_back_header header = {.offset = lease->handle.receipt.log_offset,
                                      .group = lease->handle.group,
                                      .delay_level = DEAD_LETTER_LEVEL,
                                      .max_reconsume_times = SEND_BACK_ATTEMPTS_USED_UP,
                                      .origin_msg_id = message_id,
                                      .pop_time = lease->handle.receipt.pop_ms,
                                      .origin_topic = buf_slice(&texts.topic)};
    header_set(&header, send_back, pop_time);
    header_set(&header, send_back, max_reconsume_times);
    send_request(lease,
                 (struct rpc_request){REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &header},
                 &texts);
}

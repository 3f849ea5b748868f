/* webhook_send.c: POST /topics/{topic}/webhook. The broker checks the token, and makes the message.
 */
#include "base/json_member.h"
#include "base/log.h"
#include "base/map.h"
#include "codec/remoting/requests.h"
#include "console/api/reply.h"
#include "console/messaging/idempotency.h"
#include "console/messaging/outgoing.h"
#include "console/messaging/exchange.h"

#include <ctype.h>
#include <stdlib.h>

struct webhook_send {
    struct exchange exchange;
    struct sender sender;
    struct send_by_token_header header;
    struct idempotency idempotency;
    struct slice body;
};

/* --- the description of the request --- */

/* These carry credentials; a proxy in front may repeat the URL, with its token, in any header. */
static bool is_secret(struct slice name, struct slice value, struct slice token)
{
    return slice_eq(name, SLICE("authorization")) || slice_eq(name, SLICE("cookie")) ||
           slice_eq(name, SLICE("proxy-authorization")) ||
           (value.n && memmem(value.p, value.n, token.p, token.n));
}

static void free_value(void *value)
{
    buf_done(value);
    free(value);
}

/* Names are in lower case, and the values of a repeated header are joined by commas. */
static void put_headers(struct slice fields, struct slice token, struct json_out *w)
{
    struct map headers = MAP_EMPTY;
    struct buf lower = BUF_EMPTY;
    struct slice name, value;
    struct map_entry *entry;
    while (http_next_field(&fields, &name, &value)) {
        buf_clear(&lower);
        for (size_t i = 0; i < name.n; i++) {
            buf_put_u8(&lower, (uint8_t)tolower(name.p[i]));
        }
        if (is_secret(buf_slice(&lower), value, token)) continue;
        struct buf *values = map_get(&headers, buf_slice(&lower));
        if (values)
            buf_put_text(values, ", ");
        else
            map_put(&headers, buf_slice(&lower), values = must_zero(sizeof *values));
        buf_put_slice(values, value);
    }
    json_put_key(w, SLICE("headers"));
    json_put_object(w);
    for (size_t at = 0; (entry = map_next(&headers, &at));) {
        struct slice values = buf_slice(entry->value);
        json_put_key(w, entry->key);
        json_put_text(w, values.n ? values : SLICE(""));
    }
    json_put_object_end(w);
    map_done_with(&headers, free_value);
    buf_done(&lower);
}

static struct slice describe_request(struct api_input *input, const struct api_request *request)
{
    struct api_document document;
    struct json_out *w = api_document_begin(&document);
    put_headers(request->fields, api_input_value(input, "token"), w);
    json_member_text(w, "httpMethod", request->method);
    json_member_text(w, "path", request->path);
    json_member_text(w, "queryString", input->other_query);
    json_put_object_end(w);
    struct slice text = arena_copy(&input->arena, buf_slice(&document.text));
    buf_done(&document.text);
    return text;
}

/* --- the send --- */

static void transmit(struct sender *sender, const struct write_queue *queue)
{
    struct webhook_send *send = LIST_OWNER(sender, struct webhook_send, sender);
    /* A malformed key is ignored: its refusal would tell a stranger about the topic. */
    if (sender->deduplicates) send->header.dedup_id = sender->dedup_id;
    send->header.queue_id = queue->id;
    header_state_layout(&send->header, send_by_token, sender_layout_version(sender));
    sender_transmit(sender, (struct rpc_request){REQUEST_SEND_BY_TOKEN, &send_by_token_kind,
                                                 &send->header, send->body});
}

/* Takes `e`. The caller is a stranger, who learns nothing about topics, users or brokers. */
static void refuse(struct exchange *exchange, err_t e)
{
    struct admin_error cause = admin_classify_error(err_code(e), slice_text(err_text(e)));
    struct api_error error = api_error_of(&cause);
    const char *text = "the cluster cannot store the message at present; try again";
    if (exchange_is_over_quota(e)) {
        error = (struct api_error){429, "TOO_MANY_REQUESTS"};
        text = "the webhook is called too often; try again later";
    } else if (cause.kind == ADMIN_ERROR_NOT_FOUND || cause.kind == ADMIN_ERROR_RIGHTS ||
               cause.kind == ADMIN_ERROR_LOGIN) {
        error = (struct api_error){403, "FORBIDDEN"};
        text = "the token is wrong, revoked or suspended";
    } else if (err_code(e) == ERR_MESSAGE_ILLEGAL) {
        error = (struct api_error){413, api_error_code(413)};
        text = "the message is larger than the broker allows";
    } else if (cause.kind == ADMIN_ERROR_NOT_SUPPORTED) {
        text = "webhooks need Skylark brokers";
    } else if (cause.kind == ADMIN_ERROR_REFUSED) {
        text = "the broker refuses the message; 'skylark admin why send' explains it";
    }
    log_often("console.webhook_refused topic=\"%.*s\" why=\"%s\"",
              SLICE_ARG(api_input_value(&exchange->input, "topic")), err_text(e));
    exchange_refuse(exchange, error.status, error.code, err_new(ERR_REFUSED, "%s", text));
    err_free(e);
}

static void on_sent(struct sender *sender, err_t e, const struct send_reply_header *stored)
{
    struct webhook_send *send = LIST_OWNER(sender, struct webhook_send, sender);
    if (e) {
        refuse(&send->exchange, e);
    } else {
        struct api_document document;
        struct send_reply_header rest = *stored;
        idempotency_put_result(&send->idempotency, sender, &rest, send->header.message_id,
                               api_document_begin(&document));
        api_document_send(&document, send->exchange.http, 200);
        send->exchange.http = NULL;
    }
    exchange_done(&send->exchange);
    free(send);
}

static void stop(struct exchange *exchange)
{
    sender_stop(&LIST_OWNER(exchange, struct webhook_send, exchange)->sender);
}

void webhook_send_start(const struct exchange_start *start)
{
    struct webhook_send *send = must_zero(sizeof *send);
    struct api_input *input = &send->exchange.input;
    struct slice content_type = start->request->content_type;
    exchange_init(&send->exchange, start, stop);
    send->body = arena_copy(&input->arena, start->request->body);
    send->header = (struct send_by_token_header){
        .topic = api_input_value(input, "topic"),
        .token = api_input_value(input, "token"),
        .message_id = exchange_new_message_id(&send->exchange),
        .request = describe_request(input, start->request),
    };
    if (outgoing_keeps_content_type(content_type))
        send->header.content_type = arena_copy(&input->arena, content_type);
    send->idempotency = idempotency_read(start->request->fields, &input->arena);
    send->sender = (struct sender){.context = exchange_sender_context(&send->exchange),
                                   .topic = send->header.topic,
                                   .queue_id = -1,
                                   .dedup_id = send->idempotency.key,
                                   .transmit = transmit,
                                   .done = on_sent};
    sender_start(&send->sender);
}

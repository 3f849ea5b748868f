#include "client/producer/request.h"

#include "client/producer/prepare.h"
#include "codec/stored/properties.h"

#include <stdio.h>
#include <stdlib.h>

/* --- the requester --- */

static struct sky_error *request_of(struct sky_producer *p, const struct sky_message *m, const struct sky_send_options *o,
                                    struct sending **out)
{
    struct sky_error *e = client_need_remoting(p->member.client, "request and reply");
    if (!e) e = sending_of(p, m, o, out);
    if (!e) (*out)->is_request = true;
    return e;
}

struct sky_error *sky_producer_request(struct sky_producer *p, const struct sky_message *m, const struct sky_send_options *o,
                                       struct sky_message **out)
{
    struct sending *s;
    struct sky_error *e = request_of(p, m, o, &s);
    return e ? e : sending_wait_reply(s, out);
}

struct sky_error *sky_producer_request_async(struct sky_producer *p, const struct sky_message *m,
                                             const struct sky_send_options *o, sky_reply_fn *replied, void *user)
{
    struct sending *s;
    struct sky_error *e = request_of(p, m, o, &s);
    if (e) return e;
    s->replied = replied;
    return sending_later(s, NULL, user);
}

void request_begin(struct sending *s)
{
    struct sky_client *c = s->producer->member.client;
    char ttl[24];
    snprintf(ttl, sizeof ttl, "%lld", (long long)s->timeout_ms);
    properties_put(&s->properties, SLICE("CORRELATION_ID"), buf_slice(&s->ids));
    properties_put(&s->properties, SLICE("REPLY_TO_CLIENT"), slice_text(c->id));
    properties_put(&s->properties, SLICE("TTL"), slice_text(ttl));
    map_put(&c->requests, buf_slice(&s->ids), s);
}

static void on_no_reply(void *ctx)
{
    struct sending *s = ctx;
    sky_receipt_free(s->receipt);
    s->receipt = NULL;
    s->error = error_new(SKY_TIMEOUT, 0, "the request to topic %s is stored, but no reply came within %lld ms", s->topic_name,
                         (long long)s->timeout_ms);
    sending_finish(s);
}

bool request_waits(struct sending *s)
{
    struct sky_client *c = s->producer->member.client;
    int64_t left_ms = s->deadline_ms - tasks_mono_ms(c->tasks);
    timer_stop(c->tasks, &s->timeout);
    if (s->reply || s->error) {
        map_remove(&c->requests, buf_slice(&s->ids));
        return false;
    }
    s->awaits_reply = true;
    timer_init(&s->timeout, on_no_reply, s);
    timer_start(c->tasks, &s->timeout, left_ms > 0 ? left_ms : 0);
    return true;
}

static struct sky_message *read_reply(const struct push_reply_header *h, struct slice body)
{
    struct message m = {.topic = h->topic,
                        .queue_id = h->queue_id,
                        .queue_offset = -1,
                        .flag = h->flag,
                        .sys_flag = h->sys_flag,
                        .born_ms = h->born_timestamp,
                        .store_ms = h->store_timestamp,
                        .body = body,
                        .properties = h->properties};
    err_drop(addr_parse(h->born_host, &m.born_host),
             "the reply is usable without its sender's address");
    return message_received(&m, "");
}

void request_handle_reply(struct sky_client *c, struct call *call)
{
    struct push_reply_header h;
    err_t e = header_decode(&push_reply_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct slice id = properties_get(h.properties, SLICE("CORRELATION_ID"));
    struct sending *s = id.n ? map_remove(&c->requests, id) : NULL;
    if (s) s->reply = read_reply(&h, call->body);
    else log_info("reply.unmatched why=\"its request has timed out or was already answered\"");
    call_reply_ok(call);
    if (s && s->awaits_reply) sending_finish(s);
}

/* --- the responder --- */

bool sky_message_is_request(const struct sky_message *m)
{
    return m->arrival && sky_message_property(m, "CLUSTER") && sky_message_property(m, "REPLY_TO_CLIENT") &&
           sky_message_property(m, "CORRELATION_ID") && !sky_message_property(m, "MSG_TYPE");
}

static struct sky_message *addressed(const struct sky_message *reply, const struct sky_message *request)
{
    static const char *const repeated[] = {"CORRELATION_ID", "REPLY_TO_CLIENT", "TTL"};
    struct buf topic = BUF_EMPTY;
    buf_printf(&topic, "%s_REPLY_TOPIC%c", sky_message_property(request, "CLUSTER"), 0);
    struct sky_message *m = message_copy_to(reply, (const char *)topic.p);
    buf_done(&topic);
    message_put(m, SLICE("MSG_TYPE"), "reply");
    for (size_t i = 0; i < sizeof repeated / sizeof *repeated; i++)
        message_put(m, slice_text(repeated[i]), sky_message_property(request, repeated[i]));
    return m;
}

/* Through the broker that the request came from: the requester need not be connected to any other. */
static struct sky_error *reply_of(struct sky_producer *p, const struct sky_message *request, const struct sky_message *reply,
                                  struct sending **out)
{
    struct sky_error *e = client_need_remoting(p->member.client, "request and reply");
    if (e) return e;
    if (!sky_message_is_request(request))
        return error_new(SKY_INVALID, 0, "cannot reply: the message is not a received request");
    struct sky_message *m = addressed(reply, request);
    /* A logical queue names no broker. The requester is connected to the one that it sent to, and has the others in its route. */
    bool is_logical = logical_route_is_name(slice_text(request->arrival->broker));
    e = sending_of(p, m, &(struct sky_send_options){.broker = is_logical ? NULL : request->arrival->broker}, out);
    if (!e) (*out)->is_reply = true;
    sky_message_free(m);
    return e;
}

struct sky_error *sky_producer_reply(struct sky_producer *p, const struct sky_message *request, const struct sky_message *reply)
{
    struct sending *s = NULL;
    struct sky_error *e = reply_of(p, request, reply, &s);
    return e ? e : sending_wait(s, NULL);
}

struct sky_error *sky_producer_reply_async(struct sky_producer *p, const struct sky_message *request,
                                           const struct sky_message *reply, sky_sent_fn *sent, void *user)
{
    struct sending *s = NULL;
    struct sky_error *e = reply_of(p, request, reply, &s);
    return e ? e : sending_later(s, sent, user);
}

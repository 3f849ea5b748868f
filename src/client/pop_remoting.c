/* struct pop_transport by requests of the remoting protocol. */
#include "client/pop.h"

#include "codec/handle/popped.h"
#include "codec/stored/record.h"
#include "codec/remoting/requests.h"

#include <stdlib.h>

enum {
    INIT_MIN = 0,
    INIT_MAX = 1,
    DEAD_LETTER_LEVEL = -1,
    HELD_SLACK_MS = 10000, /* brokers notice late that the time of a held request is over */
};

/* A request under way, with what is needed to read its answer. */
struct asking {
    struct sky_client *client;
    char *group, *topic, *broker;
    struct receipt_handle handle;
    bool has_born_time;
    union {
        pop_assigned *assigned;
        pop_received *received;
        pop_done *done;
    };
    void *ctx;
};

static struct asking *asking_new(struct sky_client *c, struct slice topic, struct slice broker, void *ctx)
{
    struct asking *a = must_alloc(sizeof *a);
    *a = (struct asking){.client = c, .topic = must_dup(topic), .broker = must_dup(broker), .ctx = ctx};
    return a;
}

static void asking_free(struct asking *a)
{
    free(a->group);
    free(a->topic);
    free(a->broker);
    free(a);
}

static void ask(struct asking *a, struct rpc_request r, int64_t wait_ms)
{
    r.timeout_ms = a->client->options.request_timeout_ms + (wait_ms ? wait_ms + HELD_SLACK_MS : 0);
    r.ctx = a;
    routes_request(a->client, slice_text(a->broker), &r);
}

static void end(struct asking *a, struct sky_error *e, const char *handle)
{
    a->done(a->ctx, e, handle);
    asking_free(a);
}

static void on_answered(void *ctx, err_t e, const struct rpc_reply *reply) { end(ctx, error_of_answer(e, reply), NULL); }

static char *handle_text(const struct receipt_handle *h)
{
    struct buf text = BUF_EMPTY;
    receipt_handle_write(h, &text);
    buf_put_u8(&text, 0);
    return (char *)text.p;
}

/* --- assignments --- */

static void on_assigned(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct asking *a = ctx;
    struct arena arena = ARENA_EMPTY;
    struct assignment_list list = {.assignments = {NULL, 0}};
    struct sky_error *failed = error_of_answer(e, reply);
    if (!failed) failed = sky_error_from(bean_decode(&assignment_list_bean, reply->frame->body, &arena, "assignments", &list));
    bool has_list = !failed && memchr(reply->frame->body.p, '[', reply->frame->body.n);
    a->assigned(a->ctx, failed, has_list ? &list : NULL);
    arena_done(&arena);
    asking_free(a);
}

static void assign(struct member *m, struct slice address, const struct assignment_query *q, pop_assigned *done, void *ctx)
{
    struct asking *a = must_alloc(sizeof *a);
    struct buf body = BUF_EMPTY;
    *a = (struct asking){.assigned = done, .ctx = ctx};
    bean_encode(&assignment_query_bean, q, JSON_STRICT, &body);
    struct rpc_request r = {.code = REQUEST_QUERY_ASSIGNMENT,
                            .body = buf_slice(&body),
                            .timeout_ms = m->client->options.request_timeout_ms,
                            .done = on_assigned,
                            .ctx = a};
    rpc_peer_request(routes_link(m->client, address)->peer, &r);
    buf_done(&body);
}

/* --- receiving --- */

static err_t take_message(const struct asking *a, const struct pop_reply_header *h, struct message *m, struct sky_messages *into)
{
    struct receipt_handle handle;
    enum pop_kind kind = slice_eq(m->topic, slice_text(a->topic)) ? POP_NORMAL : pop_kind_of(m->topic);
    if (!popped_handle(h, slice_text(a->broker), m, kind, &handle))
        return err_new(ERR_FIELD, "a popped message has no receipt handle");
    m->reconsume_times = popped_times(h, m, kind);
    m->topic = slice_text(a->topic);
    struct sky_message *message = message_received(m, a->broker);
    message->arrival->handle = handle_text(&handle);
    message->arrival->pop_topic = must_strdup(a->topic);
    messages_add(into, message);
    return NULL;
}

/* A broker whose clock is ahead would refuse every pop, with the code of an empty queue. */
static void note_expired_pop(const struct asking *a, struct slice remark)
{
    struct slice expired = SLICE("timeout too much");
    if (!remark.n || !memmem(remark.p, remark.n, expired.p, expired.n)) return;
    /* A broker that takes a born time of 0 literally gets the real one again. */
    a->client->clock_is_behind = a->has_born_time;
}

/* With 0, a broker counts from the arrival. It then cannot drop a request that was held up on its way. */
static int64_t born_time(const struct sky_client *c)
{
    return c->clock_is_behind ? 0 : tasks_wall_ms(c->tasks);
}

static struct sky_error *read_popped(const struct asking *a, const struct frame *f, struct sky_messages *into)
{
    if (f->code == RESPONSE_POLLING_TIMEOUT) note_expired_pop(a, f->remark);
    if (f->code == RESPONSE_POLLING_TIMEOUT || f->code == RESPONSE_PULL_NOT_FOUND) return NULL;
    if (f->code != RESPONSE_SUCCESS) return error_of_reply(f);
    struct pop_reply_header h;
    err_t e = header_decode(&pop_reply_kind, f, &h);
    for (struct slice body = f->body; !e && body.n;) {
        struct message m;
        if (record_read(body, &m) != RECORD_WHOLE)
            return error_new(SKY_PROTOCOL, 0, "the pop response contains a malformed message");
        body = slice_skip(body, record_read_size(&m));
        e = take_message(a, &h, &m, into);
    }
    return sky_error_from(e);
}

static void on_popped(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct asking *a = ctx;
    struct sky_messages *messages = messages_new();
    struct sky_error *failed = e ? sky_error_from(e) : read_popped(a, reply->frame, messages);
    a->received(a->ctx, failed, failed ? NULL : messages);
    if (failed) sky_messages_free(messages);
    asking_free(a);
}

static void receive(struct member *m, const struct pop_query *q, pop_received *done, void *ctx)
{
    const struct subscription *s = q->subscription;
    struct asking *a = asking_new(m->client, s->topic, slice_text(q->broker), ctx);
    struct pop_header h = {.consumer_group = slice_text(q->group),
                           .topic = s->topic,
                           .queue_id = q->queue_id,
                           .max_msg_nums = q->max_messages < POP_MESSAGES_MAX ? q->max_messages : POP_MESSAGES_MAX,
                           .invisible_time = q->invisible_ms,
                           .poll_time = q->wait_ms,
                           .born_time = born_time(m->client),
                           .init_mode = q->from_first ? INIT_MIN : INIT_MAX,
                           .exp_type = s->type,
                           .exp = s->expression,
                           .order = q->ordered,
                           .bname = slice_text(q->broker)};
    header_set(&h, pop, order);
    /* Brokers refuse a pop that is 500 ms past bornTime + pollTime by their own clock. This one is good until we give it up. */
    if (!q->wait_ms && h.born_time) h.born_time += m->client->options.request_timeout_ms;
    a->has_born_time = h.born_time;
    a->received = done;
    ask(a, (struct rpc_request){.code = REQUEST_POP_MESSAGE, .kind = &pop_kind, .header = &h, .done = on_popped}, q->wait_ms);
}

static void wait_for_messages(struct member *m, const struct pop_query *q, pop_done *done, void *ctx)
{
    const struct subscription *s = q->subscription;
    struct asking *a = asking_new(m->client, s->topic, slice_text(q->broker), ctx);
    struct notification_header h = {.consumer_group = slice_text(q->group),
                                    .topic = s->topic,
                                    .queue_id = q->queue_id,
                                    .poll_time = q->wait_ms,
                                    .born_time = born_time(m->client),
                                    .exp_type = s->type,
                                    .exp = s->expression,
                                    .order = q->ordered,
                                    .bname = slice_text(q->broker)};
    header_set(&h, notification, order);
    a->done = done;
    struct rpc_request r = {.code = REQUEST_NOTIFICATION, .kind = &notification_kind, .header = &h, .done = on_answered};
    ask(a, r, q->wait_ms);
}

/* --- leases --- */

/* Its topic is the one that the message lies in, perhaps a retry topic. NULL: the handle is none, and `done` was told. */
static struct asking *about_lease(struct sky_client *c, const struct pop_lease *l, pop_done *done, void *ctx)
{
    struct receipt_handle h;
    struct buf topic = BUF_EMPTY;
    if (!receipt_handle_parse(slice_text(l->handle), &h)) {
        done(ctx,
             error_new(SKY_INVALID, 0, "the receipt handle of message %s is malformed",
                       l->message_id),
             NULL);
        return NULL;
    }
    pop_topic_name(h.kind, slice_text(l->group), slice_text(l->topic), &topic);
    struct asking *a = asking_new(c, buf_slice(&topic), h.broker, ctx);
    buf_done(&topic);
    a->group = must_strdup(l->group);
    a->handle = h;
    a->handle.broker = slice_text(a->broker);
    a->done = done;
    return a;
}

static void ask_ack(struct asking *a)
{
    struct buf info = BUF_EMPTY;
    receipt_handle_write_short(&a->handle, &info);
    struct ack_header h = {.consumer_group = slice_text(a->group),
                           .topic = slice_text(a->topic),
                           .queue_id = a->handle.queue_id,
                           .offset = a->handle.offset,
                           .extra_info = buf_slice(&info),
                           .bname = a->handle.broker};
    ask(a, (struct rpc_request){.code = REQUEST_ACK_MESSAGE, .kind = &ack_kind, .header = &h, .done = on_answered}, 0);
    buf_done(&info);
}

static void ack(struct member *m, const struct pop_lease *l, pop_done *done, void *ctx)
{
    struct asking *a = about_lease(m->client, l, done, ctx);
    if (a) ask_ack(a);
}

/* The message has a check point of its own from now on. */
static void on_changed(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct asking *a = ctx;
    struct change_invisible_reply_header h;
    struct sky_error *failed = error_of_answer(e, reply);
    if (failed || (failed = sky_error_from(header_decode(&change_invisible_reply_kind, reply->frame, &h)))) {
        end(a, failed, NULL);
        return;
    }
    a->handle.start_offset = a->handle.offset;
    a->handle.pop_ms = h.pop_time;
    a->handle.invisible_ms = h.invisible_time;
    a->handle.revive_queue = h.revive_qid;
    char *text = handle_text(&a->handle);
    end(a, NULL, text);
    free(text);
}

static void ask_change(struct asking *a, int64_t ms, bool untried)
{
    struct buf info = BUF_EMPTY;
    receipt_handle_write_short(&a->handle, &info);
    struct change_invisible_header h = {.invisible_time = ms,
                                        .suspend = untried,
                                        .consumer_group = slice_text(a->group),
                                        .topic = slice_text(a->topic),
                                        .extra_info = buf_slice(&info),
                                        .queue_id = a->handle.queue_id,
                                        .offset = a->handle.offset,
                                        .bname = a->handle.broker};
    header_set(&h, change_invisible, suspend);
    struct rpc_request r = {
        .code = REQUEST_CHANGE_MESSAGE_INVISIBLETIME, .kind = &change_invisible_kind, .header = &h, .done = on_changed};
    ask(a, r, 0);
    buf_done(&info);
}

static void change_invisible(struct member *m, const struct pop_lease *l, int64_t ms, bool untried, pop_done *done, void *ctx)
{
    struct asking *a = about_lease(m->client, l, done, ctx);
    if (a) ask_change(a, ms, untried);
}

static void on_returned(void *ctx, struct sky_error *e, const char *handle)
{
    (void)ctx, (void)handle;
    if (e) log_warn("pop.not_returned why=\"%s\"", sky_error_text(e));
    sky_error_free(e);
}

void pop_remoting_return(struct sky_client *c, const char *group, const struct sky_message *message)
{
    const struct arrival *from = message->arrival;
    struct pop_lease l = {group, from->pop_topic, from->id, from->handle, from->broker};
    struct asking *a = c->ending ? NULL : about_lease(c, &l, on_returned, NULL);
    if (a) ask_change(a, POP_RETURN_MS, true);
}

static void on_forwarded(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct sky_error *failed = error_of_answer(e, reply);
    if (failed) end(ctx, failed, NULL);
    else ask_ack(ctx);
}

static void dead_letter(struct member *m, const struct pop_lease *l, pop_done *done, void *ctx)
{
    struct asking *a = about_lease(m->client, l, done, ctx);
    if (!a) return;
    struct send_back_header h = {.offset = a->handle.log_offset,
                                 .group = slice_text(l->group),
                                 .delay_level = DEAD_LETTER_LEVEL,
                                 .origin_msg_id = slice_text(l->message_id),
                                 .origin_topic = slice_text(l->topic),
                                 .pop_time = a->handle.pop_ms,
                                 .bname = a->handle.broker};
    header_set(&h, send_back, max_reconsume_times);
    header_set(&h, send_back, pop_time);
    header_set(&h, send_back, unit_mode);
    struct rpc_request r = {.code = REQUEST_CONSUMER_SEND_MSG_BACK, .kind = &send_back_kind, .header = &h, .done = on_forwarded};
    ask(a, r, 0);
}

const struct pop_transport pop_remoting = {assign, receive, wait_for_messages, ack, change_invisible, dead_letter};

#include "proxy/consume/poll_state.h"

#include "base/log.h"
#include "codec/remoting/exclusion_refusal.h"
#include "codec/remoting/quota_refusal.h"
#include "codec/remoting/requests.h"
#include "proxy/access/inner.h"
#include "proxy/status.h"
#include "proxy/consume/subscription.h"
#include "proxy/session/presence.h"

#include <stdlib.h>

enum {
    SHORT_POP_MS = 3000, BATCH_MAX = 32, FROM_END = 1,
    AVOIDED_MS = 10000,              /* a broker that failed is the last one to be popped for so long */
    LAYOUT_CHECK_MS = 2000,
};

static void pop(struct poll *p, struct branch *b, int64_t wait_ms);
static void send_pop(struct poll *p, struct branch *b, int64_t wait_ms);
static void go_on(struct poll *p);
static void arm_end(struct poll *p);

/* --- the end --- */

bool poll_is_full(const struct poll *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (!p->branches[i].watch || !p->branches[i].watch->full) return false;
    return p->count;
}

int64_t poll_left_ms(const struct poll *p)
{
    int64_t left = p->ends_ms - tasks_mono_ms(p->request->proxy->tasks);
    return left > 0 ? left : 0;
}

static void leave_watches(struct poll *p)
{
    for (size_t i = 0; i < p->count; i++) watch_leave(&p->branches[i]);
}

/* Nothing waits any more; the request is still to be ended, and the poll with it. */
static struct request *let_go(struct poll *p)
{
    struct request *r = p->request;
    timer_stop(r->proxy->tasks, &p->end);
    timer_stop(r->proxy->tasks, &p->resume);
    leave_watches(p);
    other_topics_note_end(p);
    list_remove(&p->in_client);
    err_free(p->failure);
    load_claim_release(&p->waiting);
    r->proxy->poll_count--;
    proxy_count(r->proxy, METRIC_POLLS_WAITING, -1);
    return r;
}

static void poll_free(struct poll *p) { request_free(let_go(p)); }
static void refuse(struct poll *p, int32_t code, struct slice text) { receive_refuse(let_go(p), code, text); }

/* Returns why a broker holds messages back, or nothing. */
static struct slice quota_refusal_of(const struct poll *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->branches[i].is_over_quota) return p->quota_text;
    return SLICE("");
}

static void end_empty(struct poll *p)
{
    struct request *r = p->request;
    if (p->gone) {
        poll_free(p);
    } else if (p->over_quota) {
        request_refuse_slowly(let_go(p), slice_text(load_refusal_text(LOAD_WAITING)));
    } else if (quota_refusal_of(p).n) {
        refuse(p, V2_CODE_TOO_MANY_REQUESTS, quota_refusal_of(p));
    } else if (p->answered_once) {
        if (poll_is_full(p)) request_refuse_slowly(let_go(p), SLICE("polling full"));
        else refuse(p, V2_CODE_MESSAGE_NOT_FOUND, SLICE("no new message"));
    } else if (p->failure_code) {
        refuse(p, p->failure_code, p->failure_text);
    } else {
        err_t e = p->failure;
        struct slice text =
            arena_copy(&r->arena, slice_text(e ? err_text(e) : "no broker responded"));
        refuse(p, e ? code_of_error(err_code(e)) : V2_CODE_INTERNAL_SERVER_ERROR, text);
    }
}

/* --- popping --- */

static void note_failure(struct poll *p, struct branch *b, err_t e, const struct frame *f)
{
    if (e) {   /* it may be another one by now */
        b->broker->failed_ms = tasks_mono_ms(p->request->proxy->tasks);
        facts_doubt(&p->request->proxy->facts, p->q.topic);
    }
    if (p->failure || p->failure_code) {
        err_drop(e, "only the first failure is reported");
    } else if (e) {
        p->failure = e;
    } else {
        p->failure_code = inner_status_code(p->request, f);
        p->failure_text = f->remark.n && utf8_valid(f->remark) ? arena_copy(&p->request->arena, f->remark) : (struct slice){NULL, 0};
    }
}

static bool is_empty_reply(int32_t code)
{
    return code == RESPONSE_PULL_NOT_FOUND || code == RESPONSE_POLLING_TIMEOUT || code == RESPONSE_PULL_RETRY_IMMEDIATELY;
}

static void serve(struct poll *p, struct branch *b, const struct delivery *d)
{
    struct request *r = p->request;
    bool at_once = !b->watch && !p->plain;
    if (p->gone) {
        delivery_give_back(d);
    } else {
        if (at_once) proxy_count(r->proxy, METRIC_POLLS_AT_ONCE, 1);
        delivery_send(d);
    }
    watch_served(b);
    poll_free(p);
}

/* What came was not for the client: there may be more behind it. */
static void filtered(struct poll *p, struct branch *b)
{
    if (p->gone || p->late) {
        watch_in_vain(b);
        end_empty(p);
    } else if (p->plain) {
        refuse(p, V2_CODE_MESSAGE_NOT_FOUND, SLICE("no match message"));
    } else {
        pop(p, b, 0);
    }
}

static void on_dropped(void *ctx)
{
    struct branch *b = ctx;
    struct poll *p = b->poll;
    p->popping = NULL;
    /* With its attempt id the poll would get the message that it failed to drop again at once. */
    if (p->delivery.drop_failed) p->q.attempt_id = (struct slice){NULL, 0};
    if (p->delivery.count) serve(p, b, &p->delivery);
    else filtered(p, b);
}

static void on_found(struct poll *p, struct branch *b, const struct frame *frame)
{
    struct pop_reply_header h;
    err_t e = header_decode(&pop_reply_kind, frame, &h);
    if (!e) e = delivery_read(p->request, &p->q, b->broker, frame, &p->delivery);
    if (e) {
        log_warn("pop.broken broker=\"%s\" why=\"%s\"", b->broker->name, err_text(e));
        note_failure(p, b, e, NULL);
        watch_in_vain(b);
        go_on(p);
        return;
    }
    p->rest = h.rest_num;
    p->popping = b;   /* the poll neither ends nor pops again until the drops are done */
    delivery_drop(&p->delivery, on_dropped, b);
}

/* The broker knew of the exclusion first. The poll leaves the messages to the others, and ends empty. */
static void sit_out(struct poll *p)
{
    facts_renew_group(&p->request->proxy->facts, p->q.group, 0);
    leave_watches(p);
    p->count = p->tried = 0;
    p->plain = false;
    p->answered_once = true;
    if (poll_left_ms(p) > EXCLUSION_CHECK_MS) p->ends_ms -= poll_left_ms(p) - EXCLUSION_CHECK_MS;
    arm_end(p);
    go_on(p);
}

static void on_popped(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct branch *b = ctx;
    struct poll *p = b->poll;
    if (p->q.fifo && consume_retries(p->request, b->broker, e, reply, p->ends_ms + CONSUME_RETRY_MS, &p->retry)) return;
    p->popping = NULL;
    if (!e && reply_is_exclusion(reply->frame)) {
        sit_out(p);
        return;
    }
    b->is_over_quota = !e && reply_is_quota_refusal(reply->frame);
    if (b->is_over_quota && !p->quota_text.n)
        p->quota_text = utf8_valid(reply->frame->remark) ? arena_copy(&p->request->arena, reply->frame->remark) : SLICE(QUOTA_REMARK_PREFIX);
    if (!e && reply->frame->code == RESPONSE_SUCCESS) {
        p->answered_once = true;
        on_found(p, b, reply->frame);
        return;
    }
    bool is_unknown = !e && reply->frame->code == RESPONSE_SUBSCRIPTION_NOT_EXIST;
    if (is_unknown && !p->sends_subscription && !p->gone && !p->request->proxy->ending) {
        p->sends_subscription = true;
        send_pop(p, b, p->plain ? poll_left_ms(p) : 0);
        return;
    }
    if (!e && reply->frame->code == RESPONSE_POLLING_FULL && p->plain && !p->gone && !b->is_over_quota) {
        request_refuse_slowly(let_go(p), SLICE("polling full"));
        return;
    }
    if (!e && (b->is_over_quota || is_empty_reply(reply->frame->code))) p->answered_once = true;
    else note_failure(p, b, e, e ? NULL : reply->frame);
    watch_in_vain(b);
    go_on(p);
}

static void send_pop(struct poll *p, struct branch *b, int64_t wait_ms)
{
    const struct poll_question *q = &p->q;
    p->requested = batch_size(p, b);
    struct pop_header h = {
        .consumer_group = q->group, .topic = q->topic, .queue_id = ALL_QUEUES, .max_msg_nums = p->requested, .invisible_time = q->invisible_ms,
        .poll_time = wait_ms, .born_time = 0, .init_mode = FROM_END, .exp_type = q->filter.type, .exp = q->filter.text, .order = q->fifo,
        .attempt_id = p->attempt_id, .bname = slice_text(b->broker->name), .group_order = q->fifo && p->request->proxy->cfg->group_order,
    };
    struct subscriber_fields client =
        subscription_fields(p->request->proxy, p->request->client_id, q->group);
    h.client_id = client.client_id;
    h.subscription_id = client.subscription_id;
    if (p->sends_subscription) h.subscription = client.subscription;
    header_set(&h, pop, order);
    if (h.group_order) header_set(&h, pop, group_order);
    struct rpc_request request = {
        .code = REQUEST_POP_MESSAGE, .kind = &pop_kind, .header = &h, .timeout_ms = wait_ms ? wait_ms + POLL_SLACK_MS : SHORT_POP_MS,
        .done = on_popped, .ctx = b,
    };
    p->popping = b;
    inner_request_for(p->request, b->broker, &request);
}

static void repeat_pop(struct broker_retry *retry)
{
    struct poll *p = LIST_OWNER(retry, struct poll, retry);
    if (p->gone) poll_free(p);
    else send_pop(p, p->popping, 0);
}

static void pop(struct poll *p, struct branch *b, int64_t wait_ms)
{
    p->attempt_id = p->q.fifo ? consume_attempt_id(b->broker, p->q.attempt_id, p->attempt_text) : p->q.attempt_id;
    p->retry.run = repeat_pop;
    send_pop(p, b, wait_ms);
}

/* --- what comes next --- */

static struct branch *ready_branch(struct poll *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->branches[i].ready) return &p->branches[i];
    return NULL;
}

static void on_wait_refused(struct load_claim *claim)
{
    struct poll *p = LIST_OWNER(claim, struct poll, waiting);
    p->over_quota = true;
    p->ends_ms = tasks_mono_ms(p->request->proxy->tasks);
    timer_start(p->request->proxy->tasks, &p->end, 0);
}

static void join_watches(struct poll *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (!p->branches[i].watch) watch_wait(&p->branches[i]);
    for (size_t i = 0; i < p->count && !p->popping; i++)   /* an answer may come at once */
        if (p->branches[i].watch) watch_look(p->branches[i].watch);
}

static void wait_everywhere(struct poll *p)
{
    p->waiting.revoked = on_wait_refused;
    if (!p->has_waited && !user_limits_begin_wait(p->request, &p->waiting)) {
        on_wait_refused(&p->waiting);
        return;
    }
    p->has_waited = true;
    other_topics_note_wait(p);
    join_watches(p);
}

/* Its client holds enough. Meanwhile the brokers' notifications are for other clients. */
static void pause_poll(struct poll *p)
{
    leave_watches(p);
    p->tried = 0;
    p->answered_once = true;
    batch_await_room(p);
}

/* Nothing is popped: what is to be done now. */
static void go_on(struct poll *p)
{
    struct branch *ready = ready_branch(p);
    if (p->gone || p->late || p->request->proxy->ending) end_empty(p);
    else if (p->plain && p->tried) end_empty(p);
    else if ((ready || p->tried < p->count) && !batch_has_room(p)) pause_poll(p);
    else if (p->plain) pop(p, &p->branches[p->tried++], poll_left_ms(p));
    else if (ready) pop(p, ready, 0);
    else if (p->tried < p->count) pop(p, &p->branches[p->tried++], 0);
    else if (!p->answered_once || poll_left_ms(p) <= 0) end_empty(p);
    else if (p->count && !p->branches[0].watch) wait_everywhere(p);
}

static void on_resume(void *ctx)
{
    struct poll *p = ctx;
    if (p->plain && !batch_has_room(p)) {
        batch_await_room(p);
        return;
    }
    if (p->plain) timer_stop(p->request->proxy->tasks, &p->end);   /* the broker ends its wait */
    go_on(p);
}

void poll_look(struct poll *p)
{
    if (p->is_lookout) other_topics_note_message(p);
    else go_on(p);
}

void poll_end_full(struct poll *p)
{
    if (!p->is_lookout) end_empty(p);
}

static void on_end(void *ctx)
{
    struct poll *p = ctx;
    p->late = true;
    if (!p->popping) end_empty(p);
}

void poll_end_early(struct poll *p) { on_end(p); }

static bool has_new_broker(const struct poll *p)
{
    const struct route *old = p->request->wanted.route, *route = facts_newest_route(p->request, p->q.topic);
    if (route_layout_version(&route->data, true) == route_layout_version(&old->data, true) && route->part_count <= old->part_count)
        return false;
    for (size_t i = 0; i < route->part_count; i++) {
        const struct route_part *part = &route->parts[i], *known = route_find_part(old, part->queues->broker);
        if (route_part_is_readable(part) && !(known && route_part_is_readable(known))) return true;
    }
    return false;
}

/* Senders use a new broker of an ordered topic at once, so a poll looks out for one. It then ends
 * early, and the client's next receive covers that broker. */
static void arm_end(struct poll *p)
{
    struct proxy *proxy = p->request->proxy;
    bool has_layout = p->request->wanted.route->data.layout;
    int64_t left_ms = poll_left_ms(p);
    timer_start(proxy->tasks, &p->end, has_layout && left_ms > LAYOUT_CHECK_MS ? LAYOUT_CHECK_MS : left_ms);
    if (has_layout) facts_renew_route(&proxy->facts, p->q.topic, LAYOUT_CHECK_MS / 2);
}

static void on_timer(void *ctx)
{
    struct poll *p = ctx;
    if (poll_left_ms(p) && !has_new_broker(p)) arm_end(p);
    else on_end(p);
}

static void on_hurry(struct request *r) { on_end(r->state); }

static void on_gone(struct request *r)
{
    struct poll *p = r->state;
    p->gone = true;
    if (!p->popping) poll_free(p);
}

/* --- the beginning --- */

static bool is_avoided(const struct poll *p, const struct broker_peer *b)
{
    return b->failed_ms && tasks_mono_ms(p->request->proxy->tasks) - b->failed_ms < AVOIDED_MS;
}

static void add_branch(struct poll *p, struct broker_peer *broker)
{
    struct branch *b = &p->branches[p->count++];
    b->poll = p;
    b->broker = broker;
    list_node_init(&b->node);
}

/* The brokers that can be read, from the one that was named on, or from the one whose turn it is. */
static void add_branches(struct poll *p, struct route *route)
{
    size_t first = route->part_count ? route->next_read++ % route->part_count : 0;
    for (size_t i = 0; i < route->part_count; i++)
        if (p->q.broker.n && slice_eq(route->parts[i].queues->broker, p->q.broker)) first = i;
    p->branches = request_take(p->request, (route->part_count + 1) * sizeof *p->branches);
    for (size_t i = 0; i < 2 * route->part_count; i++) {
        const struct route_part *part = &route->parts[(first + i) % route->part_count];
        if (route_part_is_readable(part) && is_avoided(p, part->broker) == (i >= route->part_count))
            add_branch(p, part->broker);
    }
}

void poll_begin(struct request *r, const struct poll_question *q)
{
    struct proxy *proxy = r->proxy;
    struct poll *p = request_take(r, sizeof *p);
    p->request = r;
    p->q = *q;
    if (p->q.batch > BATCH_MAX) p->q.batch = BATCH_MAX;
    if (q->in_vain) p->answered_once = true;
    else add_branches(p, r->wanted.route);
    if (!p->count && !q->in_vain) {
        request_refuse(r, V2_CODE_FORBIDDEN, "no readable queue");
        return;
    }
    r->state = p;
    r->gone = on_gone;
    r->hurry = on_hurry;
    if (r->call) grpc_call_forget_headers(r->call);   /* many may wait */
    if (proxy->leaving) p->q.wait_ms = 0;
    p->ends_ms = tasks_mono_ms(proxy->tasks) + p->q.wait_ms;
    p->plain = p->count && proxy->poll_count >= (size_t)proxy->cfg->notify_threshold;
    proxy->poll_count++;
    proxy_count(proxy, METRIC_POLLS, 1);
    proxy_count(proxy, METRIC_POLLS_WAITING, 1);
    timer_init(&p->end, on_timer, p);
    timer_init(&p->resume, on_resume, p);
    list_node_init(&p->in_client);
    p->client = clients_find(&proxy->clients, r->client_id);
    if (p->client) list_add(&p->client->polls, &p->in_client);
    other_topics_note_begin(p);
    if (!p->plain || !batch_has_room(p)) arm_end(p);
    go_on(p);
}

struct poll *poll_begin_lookout(struct request *r, const struct poll_question *q)
{
    struct poll *p = request_take(r, sizeof *p);
    *p = (struct poll){.request = r, .is_lookout = true, .q = *q, .ends_ms = tasks_mono_ms(r->proxy->tasks) + q->wait_ms};
    add_branches(p, r->wanted.route);
    join_watches(p);
    return p;
}

void poll_end_lookout(struct poll *p) { leave_watches(p); }

void poll_forget_client(struct client *client)
{
    other_topics_free(client);
    LIST_EACH(&client->polls, node) {
        LIST_OWNER(node, struct poll, in_client)->client = NULL;
        list_remove(node);
    }
}

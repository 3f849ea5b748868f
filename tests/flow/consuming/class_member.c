#include "flow/consuming/class_member.h"

#include "codec/body/body_classes.h"
#include "codec/body/body_queue.h"
#include "codec/stored/properties.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { RECONSUME_TIMES_MAX = 3, PULL_COMMITS = 1, ACK_MARGIN_MS = 100, GRACE_MS = 15000 };

const char *const stream_names[STREAMS] = {"A", "B", "%RETRY%G"};

static uint32_t draw(struct class_member *m, uint32_t below)
{
    return random_below(&m->world->random, below);
}

static int64_t wall_ms(const struct class_member *m)
{
    return tasks_wall_ms(rpc_tasks(m->world->flow->loop));
}

void class_trace(const struct class_world *w, const char *format, ...)
{
    if (!getenv("SEED")) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    printf("%7lld ", (long long)sim_now_ms(w->flow->sim));
    vprintf(format, arguments);
    puts("");
    fflush(stdout);
    va_end(arguments);
}

/* The functions of the flow kit use the flow's connection: lends them the member's. Each call
 * needs a second one, which swaps back. */
static struct flow *swap_connection(struct class_member *m)
{
    struct flow *f = m->world->flow;
    struct caller *other = f->caller;
    f->caller = m->caller;
    m->caller = other;
    return f;
}

/* Only a broker that does not know the connection yet has a reason to refuse. */
static bool is_accepted(const struct class_member *m, const char *request, int32_t code)
{
    if (code == RESPONSE_SUCCESS) {
        return true;
    }
    class_trace(m->world, "%s: %s refused with code %d", m->client_id, request, code);
    if (m->registered) {
        fail_msg("%s of member %s was refused with code %d", request, m->client_id, code);
    }
    return false;
}

static int32_t call(struct class_member *m, int32_t code, const struct header_kind *kind,
                    const void *header, struct slice body)
{
    struct answer *a = caller_call(m->caller, code, kind, header, body);
    int32_t response = a->frame.code;
    answer_free(a);
    return response;
}

/* --- subscription --- */

static const char *expression_of(const struct class_member *m, int stream)
{
    const struct class_subscription *s = &class_subscriptions[m->class_id];
    if (stream == RETRY_STREAM) {
        return "*";
    }
    return stream == 0 && m->respells && s->respelled ? s->respelled : s->expression[stream];
}

static bool uses_sql(const struct class_member *m, int stream)
{
    return stream != RETRY_STREAM && class_subscriptions[m->class_id].is_sql;
}

static struct slice expression_type(const struct class_member *m, int stream)
{
    return uses_sql(m, stream) ? SLICE("SQL92") : SLICE("TAG");
}

static struct subscription subscription_of(const struct class_member *m, int stream,
                                           struct arena *arena)
{
    struct subscription s = {.topic = slice_text(stream_names[stream]),
                             .expression = slice_text(expression_of(m, stream))};
    if (!uses_sql(m, stream)) {
        EXPECT_OK(subscription_parse(s.topic, s.expression, arena, &s));
    }
    s.type = expression_type(m, stream);
    s.version = m->version;
    return s;
}

void class_member_heartbeat(struct class_member *m)
{
    struct arena arena = ARENA_EMPTY;
    struct buf body = BUF_EMPTY;
    struct subscription subscriptions[STREAMS];
    struct heartbeat_consumer consumer = {.group = SLICE("G"),
                                          .type = CONSUME_PASSIVELY,
                                          .model = MODEL_CLUSTERING,
                                          .from = FROM_LAST_OFFSET,
                                          .subscriptions = {.items = subscriptions}};
    for (int stream = 0; stream < STREAMS; stream++) {
        if (expression_of(m, stream)) {
            subscriptions[consumer.subscriptions.count++] = subscription_of(m, stream, &arena);
        }
    }
    struct heartbeat heartbeat = {.client_id = slice_text(m->client_id),
                                  .consumers = {.items = &consumer, .count = 1}};
    bean_encode(&heartbeat_bean, &heartbeat, JSON_RAW, &body);
    if (!m->registered) {
        class_trace(m->world, "%s: registers in class %d", m->client_id, m->class_id);
    }
    EXPECT_EQ(call(m, REQUEST_HEART_BEAT, NULL, NULL, buf_slice(&body)), RESPONSE_SUCCESS);
    m->registered = true;
    buf_done(&body);
    arena_done(&arena);
}

/* --- deliveries --- */

static int number_of(const struct message *message)
{
    int32_t number;
    EXPECT(slice_to_i32(message->body, &number));
    return number;
}

static bool decides_to_fail(struct class_member *m, int32_t reconsume_times)
{
    return reconsume_times < RECONSUME_TIMES_MAX && draw(m, 100) < m->world->fail_chance;
}

static void deliver(struct class_member *m, const struct message *message)
{
    class_trace(m->world, "%s: class %d receives %d, reconsume times %d, from %.*s %d@%lld",
                m->client_id, m->class_id, number_of(message), message->reconsume_times,
                SLICE_ARG(message->topic), message->queue_id, (long long)message->queue_offset);
    ledger_deliver(&m->world->ledger, m->class_id, number_of(message), message->reconsume_times);
}

static struct ledger_attempt *expect_retry(struct class_member *m, const struct message *message)
{
    return ledger_expect_retry(&m->world->ledger, m->class_id, number_of(message),
                               message->reconsume_times);
}

/* --- pull mode --- */

static void commit(struct class_member *m, int stream, int queue)
{
    struct update_offset_header h = {.consumer_group = SLICE("G"),
                                     .topic = slice_text(stream_names[stream]),
                                     .queue_id = queue,
                                     .commit_offset = m->queues[stream][queue].offset};
    class_trace(m->world, "%s: commits %s %d@%lld", m->client_id, stream_names[stream], queue,
                (long long)h.commit_offset);
    caller_oneway(m->caller, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, SLICE(""));
}

/* Returns once the broker has handled the one-way requests sent so far. */
static void await_commits(struct class_member *m)
{
    struct max_offset_header h = {.topic = SLICE("A")};
    EXPECT_EQ(call(m, REQUEST_GET_MAX_OFFSET, &max_offset_kind, &h, SLICE("")), RESPONSE_SUCCESS);
}

static void commit_all(struct class_member *m)
{
    for (int stream = 0; stream < STREAMS; stream++) {
        for (int queue = 0; queue < QUEUES; queue++) {
            if (m->queues[stream][queue].owned) {
                commit(m, stream, queue);
            }
        }
    }
    await_commits(m);
}

/* Without a committed offset, a topic is read from its end and the retry topic from its start. */
static bool find_start(struct class_member *m, int stream, int queue, int64_t *out_offset)
{
    struct query_offset_header h = {
        .consumer_group = SLICE("G"), .topic = slice_text(stream_names[stream]), .queue_id = queue};
    struct answer *a =
        caller_call(m->caller, REQUEST_QUERY_CONSUMER_OFFSET, &query_offset_kind, &h, SLICE(""));
    if (a->frame.code == RESPONSE_QUERY_NOT_FOUND) {
        answer_free(a);
        if (stream == RETRY_STREAM) {
            *out_offset = 0;
            return true;
        }
        struct max_offset_header end = {.topic = h.topic, .queue_id = queue};
        a = caller_call(m->caller, REQUEST_GET_MAX_OFFSET, &max_offset_kind, &end, SLICE(""));
    }
    struct query_offset_reply_header reply;
    bool found = is_accepted(m, "an offset query", a->frame.code);
    if (found) {
        EXPECT_OK(header_decode(&query_offset_reply_kind, &a->frame, &reply));
        *out_offset = reply.offset;
    }
    answer_free(a);
    return found;
}

static void assign(struct class_member *m, int stream, int queue, bool owned)
{
    struct pulled_queue *q = &m->queues[stream][queue];
    if (q->owned && !owned) {
        commit(m, stream, queue);
        await_commits(m);
        q->owned = false;
    } else if (!q->owned && owned && find_start(m, stream, queue, &q->offset)) {
        q->owned = true;
        class_trace(m->world, "%s: takes %s %d@%lld", m->client_id, stream_names[stream], queue,
                    (long long)q->offset);
    }
}

/* Finds the member's index in the sorted member list, or -1. False: there is no list. */
static bool find_index(struct class_member *m, int *out_index, int *out_count)
{
    struct consumer_list_header h = {.consumer_group = SLICE("G")};
    struct answer *a = caller_call(m->caller, REQUEST_GET_CONSUMER_LIST_BY_GROUP,
                                   &consumer_list_kind, &h, SLICE(""));
    bool accepted = is_accepted(m, "the member list", a->frame.code);
    struct arena arena = ARENA_EMPTY;
    struct consumer_list list = {0};
    if (accepted) {
        EXPECT_OK(bean_decode(&consumer_list_bean, a->frame.body, &arena, "members", &list));
    }
    int lower = 0;
    bool listed = false;
    for (size_t i = 0; i < list.client_ids.count; i++) {
        int order = memcmp(list.client_ids.items[i].p, m->client_id, strlen(m->client_id));
        lower += order < 0;
        listed |= order == 0;
    }
    *out_index = listed ? lower : -1;
    *out_count = (int)list.client_ids.count;
    arena_done(&arena);
    answer_free(a);
    return accepted;
}

void class_member_rebalance(struct class_member *m)
{
    int index, count;
    if (!find_index(m, &index, &count)) {
        return;
    }
    for (int stream = 0; stream < STREAMS; stream++) {
        int queues = stream == RETRY_STREAM ? 1 : QUEUES;
        for (int queue = 0; queue < queues; queue++) {
            bool pulls = stream == RETRY_STREAM || (!m->world->pops && expression_of(m, stream));
            bool owned = pulls && index >= 0 && queue % count == index;
            assign(m, stream, queue, owned);
        }
    }
}

/* What the client does when a send-back is refused, and an orderly consumer in the end. */
static int32_t send_to_retry_topic(struct class_member *m, const struct message *message)
{
    const struct ledger_message *sent = &m->world->ledger.messages[number_of(message)];
    struct slice inherited = properties_get(message->properties, SLICE(INHERITED_PROPERTY));
    char properties[192];
    snprintf(properties, sizeof properties,
             "TAGS=%c;n=%d;RETRY_TOPIC=%s;RECONSUME_TIME=%d;MAX_RECONSUME_TIMES=16;DELAY="
             "1;" INHERITED_PROPERTY "=%.*s",
             'x' + sent->tag, sent->tag, stream_names[sent->topic], message->reconsume_times + 1,
             (int)inherited.n, inherited.n ? (const char *)inherited.p : "");
    struct send_header h = flow_send_fields(stream_names[RETRY_STREAM], 0);
    h.producer_group = SLICE("CLIENT_INNER_PRODUCER");
    h.properties = flow_properties(properties);
    h.reconsume_times = message->reconsume_times + 1;
    header_set(&h, send, reconsume_times);
    return call(m, REQUEST_SEND_MESSAGE_V2, &send_v2_kind, &h, message->body);
}

static bool send_back(struct class_member *m, const struct message *message)
{
    struct send_back_header h = {
        .group = SLICE("G"), .offset = message->log_offset, .delay_level = 1 + (int32_t)draw(m, 3)};
    bool sends_copy = draw(m, 8) == 0;
    class_trace(m->world, "%s: fails %d%s", m->client_id, number_of(message),
                sends_copy ? " by a send" : "");
    if (!sends_copy &&
        is_accepted(m, "a send-back",
                    call(m, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &h, SLICE("")))) {
        return true;
    }
    return is_accepted(m, "a send to the retry topic", send_to_retry_topic(m, message));
}

/* Returns the next offset: that of a message which could be neither consumed nor sent back. */
static int64_t consume_pulled(struct class_member *m, const struct pulled *p)
{
    for (size_t i = 0; i < p->count; i++) {
        const struct message *message = &p->messages[i];
        bool fails = decides_to_fail(m, message->reconsume_times);
        if (fails && !send_back(m, message)) {
            return message->queue_offset;
        }
        deliver(m, message);
        if (fails) {
            expect_retry(m, message)->anonymous = !m->registered;
        }
    }
    return p->next;
}

static bool pull(struct class_member *m, int stream, int queue, int32_t batch)
{
    struct pulled_queue *q = &m->queues[stream][queue];
    int64_t before = q->offset;
    struct pull_header h = {.consumer_group = SLICE("G"),
                            .topic = slice_text(stream_names[stream]),
                            .queue_id = queue,
                            .queue_offset = q->offset,
                            .commit_offset = q->offset,
                            .sys_flag = q->offset > 0 ? PULL_COMMITS : 0,
                            .max_msg_nums = batch,
                            .sub_version = m->version,
                            .expression_type = expression_type(m, stream)};
    struct pulled p = flow_pull_header(swap_connection(m), &h);
    swap_connection(m);
    bool is_empty = p.code == RESPONSE_PULL_NOT_FOUND || p.code == RESPONSE_PULL_RETRY_IMMEDIATELY;
    if (p.code == RESPONSE_PULL_OFFSET_MOVED) {
        q->offset = p.next;
        assign(m, stream, queue, false);
        class_member_rebalance(m);
    } else if (is_empty || is_accepted(m, "a pull", p.code)) {
        q->offset = consume_pulled(m, &p);
    }
    return q->offset != before;
}

/* --- pop mode --- */

static bool pop(struct class_member *m, int topic, int32_t batch)
{
    int32_t room = (int32_t)(HELD_MAX - m->held_count);
    if (room < batch) {
        return false;
    }
    struct pop_header h = pop_fields(m->world->flow);
    h.topic = slice_text(stream_names[topic]);
    h.exp = slice_text(expression_of(m, topic));
    h.exp_type = expression_type(m, topic);
    h.max_msg_nums = batch;
    h.invisible_time = 5000 + draw(m, 15000);
    struct popped p = pop_with(swap_connection(m), &h);
    swap_connection(m);
    if (p.code == RESPONSE_POLLING_TIMEOUT || !is_accepted(m, "a pop", p.code)) {
        return false;
    }
    for (size_t i = 0; i < p.count; i++) {
        deliver(m, &p.messages[i].m);
        m->held[m->held_count++] =
            (struct held_message){p.messages[i], expect_retry(m, &p.messages[i].m)};
    }
    return true;
}

/* An acknowledgement that is late, or comes from outside the class, may be without effect. */
static void acknowledge(struct class_member *m, struct held_message *held)
{
    int32_t code = pop_ack(swap_connection(m), "G", &held->popped);
    swap_connection(m);
    bool in_time = wall_ms(m) + ACK_MARGIN_MS < receipt_handle_ends_ms(&held->popped.handle);
    bool is_binding = in_time && m->registered && held->attempt->class_id == m->class_id;
    class_trace(m->world, "%s: acknowledges %d: code %d", m->client_id, held->attempt->message,
                code);
    if (is_binding) {
        EXPECT_EQ(code, RESPONSE_SUCCESS);
        held->attempt->may_return = held->attempt->orphaned;
    }
    if (code == RESPONSE_SUCCESS) {
        held->attempt->must_return = false;
    }
}

/* A failed message gets a new invisible time, or is left to time out. */
static void settle_held(struct class_member *m)
{
    for (size_t i = 0; i < m->held_count; i++) {
        struct held_message *held = &m->held[i];
        if (!decides_to_fail(m, held->attempt->reconsume_times)) {
            acknowledge(m, held);
        } else if (draw(m, 2)) {
            int64_t invisible_ms = 1000 + draw(m, 9000);
            int32_t code = pop_change(swap_connection(m), "G", &held->popped, invisible_ms);
            swap_connection(m);
            class_trace(m->world, "%s: fails %d: code %d", m->client_id, held->attempt->message,
                        code);
        }
    }
    m->held_count = 0;
}

/* --- both modes --- */

void class_member_settle(struct class_member *m)
{
    settle_held(m);
    commit_all(m);
}

bool class_member_consume(struct class_member *m, int32_t batch)
{
    bool progressed = false;
    for (int stream = 0; stream < STREAMS; stream++) {
        if (!expression_of(m, stream)) {
            continue;
        }
        if (m->world->pops && stream != RETRY_STREAM) {
            progressed |= pop(m, stream, batch);
        }
        for (int queue = 0; queue < QUEUES; queue++) {
            progressed |= m->queues[stream][queue].owned && pull(m, stream, queue, batch);
        }
    }
    if (m->world->prompt) {
        commit_all(m);
    }
    return progressed;
}

static void subscribe(struct class_member *m, int class_id)
{
    m->class_id = class_id;
    m->respells = draw(m, 2);
    m->version = wall_ms(m);
    m->registered = false;
    class_member_heartbeat(m);
}

void class_member_start(struct class_member *m, struct class_world *w, int class_id)
{
    memset(m, 0, sizeof *m);
    m->world = w;
    m->caller = flow_caller(w->flow);
    /* All ids have one length; the random part gives the member any place in the sorted list. */
    snprintf(m->client_id, sizeof m->client_id, "%c%03d", 'a' + (int)draw(m, 26),
             w->started_members++);
    subscribe(m, class_id);
    bool was_gone =
        !w->ledger.members[class_id] && sim_now_ms(w->flow->sim) - w->left_ms[class_id] >= GRACE_MS;
    if (w->pops && was_gone) ledger_rewind_to_unacknowledged(&w->ledger, class_id);
    ledger_join(&w->ledger, class_id);
}

void class_member_resubscribe(struct class_member *m, int class_id)
{
    ledger_move(&m->world->ledger, m->class_id, class_id);
    subscribe(m, class_id);
}

void class_member_reconnect(struct class_member *m)
{
    class_trace(m->world, "%s: reconnects", m->client_id);
    caller_close(m->caller);
    m->caller = flow_caller(m->world->flow);
    m->registered = false;
}

void class_member_stop(struct class_member *m, bool clean)
{
    class_trace(m->world, "%s: %s", m->client_id, clean ? "stops" : "is killed");
    if (clean) {
        struct unregister_client_header h = {.client_id = slice_text(m->client_id),
                                             .consumer_group = SLICE("G")};
        bool commits_late = m->client_id[0] % 2; /* as the Java client often does */
        settle_held(m);
        if (!commits_late) commit_all(m);
        EXPECT_EQ(call(m, REQUEST_UNREGISTER_CLIENT, &unregister_client_kind, &h, SLICE("")),
                  RESPONSE_SUCCESS);
        if (commits_late) commit_all(m);
    }
    caller_close(m->caller);
    m->caller = NULL;
    m->world->left_ms[m->class_id] = sim_now_ms(m->world->flow->sim);
    ledger_leave(&m->world->ledger, m->class_id);
}

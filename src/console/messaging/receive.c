/* receive.c: POST /groups/{group}/receive.
 *
 * Each broker of the topic is a source. A source first tells the group's settings, which also shows
 * that it answers. Sources are then popped one at a time, without waiting there, so nothing is
 * leased that the client does not get. An empty source is watched until it may have a message.
 */
#include "base/json_member.h"
#include "codec/body/body_group_config.h"
#include "codec/remoting/quota_refusal.h"
#include "codec/remoting/requests.h"
#include "console/api/reply.h"
#include "console/messaging/delivery.h"
#include "console/messaging/watch.h"
#include "filter/filter.h"

#include <stdlib.h>

enum {
    REQUEST_TIMEOUT_MS = 3000,
    ALL_QUEUES = -1,
    FROM_EARLIEST = 0,
    FROM_LATEST = 1,
    /* A source is asked again after a failure, or less and less often after it has announced a
     * message in vain. */
    FAILED_PAUSE_MS = 1000,
    IN_VAIN_PAUSE_MS = 10,
    IN_VAIN_PAUSE_MAX_MS = 200,
    /* While its pops skip messages that do not match, a receive may end this much too late. */
    OVERTIME_MS = 2 * REQUEST_TIMEOUT_MS,
};

enum source_state {
    SOURCE_UNKNOWN, /* The group's settings are needed. */
    SOURCE_ASKED,
    SOURCE_READY,
    SOURCE_POPPING,
    SOURCE_PAUSED, /* It was empty, and is watched next. */
    SOURCE_WATCHED,
    SOURCE_UNWATCHED, /* Its watch has failed, so it is popped after a pause. */
    SOURCE_FAILED,
};

struct source {
    struct receive *receive;
    enum source_state state;
    struct slice name, address;
    struct link_request request;
    struct watcher watcher;
    int64_t resume_ms; /* When PAUSED, UNWATCHED or FAILED ends. */
    bool is_ordered;
    int32_t retry_max_times;
    int32_t wake_count; /* Its watches that have ended. */
    int64_t rest_count; /* Of the last empty pop: messages that it has not looked at. */
    err_t failure;      /* NULL since its last answer to a pop. */
    err_t over_quota;   /* Why its last pop held messages back, or NULL. */
};

struct receive {
    struct exchange exchange;
    struct admin_credentials credentials;
    struct route_waiter waiter;
    struct subscription subscription;
    struct pop_header pop;
    BEAN_LIST(struct source) sources;
    struct source *popping; /* NULL: no pop is under way. */
    struct delivery delivery;
    struct timer step;
    int64_t ends_ms;
    size_t pending_count; /* Of callbacks that are still to come; watches are not among them. */
    struct load_claim waiting;
    const char *quota_refusal; /* If set, it may not wait, and gets 429 instead of no messages. */
    bool is_late;
    bool is_abandoned; /* The client has gone. */
};

static struct tasks *tasks_of(const struct receive *receive)
{
    return receive->exchange.messaging->tasks;
}

static void wake(struct receive *receive)
{
    timer_start(tasks_of(receive), &receive->step, 0);
}

/* --- the end --- */

static void receive_free(struct receive *receive)
{
    timer_stop(tasks_of(receive), &receive->step);
    for (size_t i = 0; i < receive->sources.count; i++) {
        list_remove(&receive->sources.items[i].watcher.node);
        err_free(receive->sources.items[i].failure);
        err_free(receive->sources.items[i].over_quota);
    }
    delivery_done(&receive->delivery);
    load_claim_release(&receive->waiting);
    exchange_done(&receive->exchange);
    explicit_bzero(&receive->credentials, sizeof receive->credentials);
    free(receive);
}

static void stop(struct exchange *exchange)
{
    if (exchange->http) exchange_fail(exchange, err_new(ERR_CLOSED, "the console is stopping"));
    receive_free(LIST_OWNER(exchange, struct receive, exchange));
}

static void put_failures(const struct receive *receive, struct json_out *w)
{
    bool has_begun = false;
    for (size_t i = 0; i < receive->sources.count; i++) {
        const struct source *source = &receive->sources.items[i];
        if (!source->failure) continue;
        if (!has_begun) {
            json_put_key(w, SLICE("failures"));
            json_put_array(w);
            has_begun = true;
        }
        json_put_object(w);
        json_member_text(w, "brokerName", source->name);
        json_member_text(w, "brokerAddr", source->address);
        json_member_text(w, "error", slice_text(err_text(source->failure)));
        json_put_object_end(w);
    }
    if (has_begun) json_put_array_end(w);
}

static void send_messages(struct receive *receive)
{
    struct api_document document;
    struct json_out *w = api_document_begin(&document);
    json_put_key(w, SLICE("messages"));
    json_put_array(w);
    if (receive->delivery.message_count) json_put_source(w, buf_slice(&receive->delivery.messages));
    json_put_array_end(w);
    put_failures(receive, w);
    api_document_send(&document, receive->exchange.http, 200);
    receive->exchange.http = NULL;
}

/* --- quotas --- */

static void cut_short(struct receive *receive, enum load_kind kind)
{
    int64_t ends_ms = tasks_mono_ms(tasks_of(receive)) + LOAD_REFUSAL_PAUSE_MS;
    receive->quota_refusal = load_refusal_text(kind);
    if (ends_ms < receive->ends_ms) receive->ends_ms = ends_ms;
    if (receive->sources.count) wake(receive);
}

static void on_wait_revoked(struct load_claim *claim)
{
    cut_short(LIST_OWNER(claim, struct receive, waiting), LOAD_WAITING);
}

static void on_connection_revoked(struct load_claim *claim)
{
    cut_short(LIST_OWNER(claim, struct receive, exchange.connection), LOAD_CONNECTIONS);
}

static bool may_wait(struct receive *receive)
{
    struct user_load *load = receive->exchange.connection.load;
    if (load && !receive->quota_refusal && !load_claim_take(&receive->waiting, load, LOAD_WAITING))
        cut_short(receive, LOAD_WAITING);
    return !receive->quota_refusal;
}

/* --- one source --- */

static void pause_source(struct source *source, enum source_state state, int64_t pause_ms)
{
    source->state = state;
    source->resume_ms = tasks_mono_ms(tasks_of(source->receive)) + pause_ms;
}

/* Takes `e`. */
static void fail_source(struct source *source, err_t e)
{
    struct receive *receive = source->receive;
    if (admin_is_silence(e))
        route_cache_doubt(&receive->exchange.messaging->routes, receive->pop.topic);
    err_free(source->failure);
    source->failure = e;
    pause_source(source, SOURCE_FAILED, FAILED_PAUSE_MS);
}

static void send_request(struct source *source, struct rpc_request message,
                         void (*done)(struct link_request *, err_t, const struct frame *))
{
    struct exchange *exchange = &source->receive->exchange;
    source->receive->pending_count++;
    source->request =
        (struct link_request){exchange->signer, done, .client = slice_text(exchange->client)};
    message.timeout_ms = REQUEST_TIMEOUT_MS;
    links_send(&exchange->messaging->links, source->address, &source->request, message);
}

/* The receive stays until its next step. */
static struct source *take_reply(struct link_request *request)
{
    struct source *source = LIST_OWNER(request, struct source, request);
    source->receive->pending_count--;
    wake(source->receive);
    return source;
}

static void on_group(struct link_request *request, err_t e, const struct frame *reply)
{
    struct source *source = take_reply(request);
    struct arena arena = ARENA_EMPTY;
    struct group_config group;
    if (!e) e = exchange_error_of(reply);
    if (e && reply && reply->code == RESPONSE_NO_PERMISSION)
        e = err_in(e, "a receive reads the group's settings, which needs Sub or Get on the group; "
                      "Java brokers and Skylark up to 0.3.0 need Get");
    if (!e) e = bean_decode(&group_config_bean, reply->body, &arena, "group", &group);
    if (e) {
        fail_source(source, e);
    } else {
        source->is_ordered = group.consume_orderly;
        source->retry_max_times = group.retry_max_times;
        source->state = SOURCE_READY;
    }
    arena_done(&arena);
}

static void ask_for_group(struct source *source)
{
    struct get_group_config_header header = {.group = source->receive->pop.consumer_group};
    if (!source->address.p) {
        fail_source(source, err_new(ERR_NOT_AVAILABLE, "broker %.*s has no master",
                                    SLICE_ARG(source->name)));
        return;
    }
    source->state = SOURCE_ASKED;
    send_request(
        source,
        (struct rpc_request){REQUEST_GET_SUBSCRIPTIONGROUP_CONFIG, &get_group_config_kind, &header},
        on_group);
}

static struct pop_header pop_header_of(const struct source *source)
{
    struct pop_header header = source->receive->pop;
    header.order = header.group_order = source->is_ordered;
    header.is_http = true;
    header_set(&header, pop, order);
    header_set(&header, pop, is_http);
    if (header.group_order) header_set(&header, pop, group_order);
    return header;
}

static void on_watched(struct watcher *watcher, bool has_failed)
{
    struct source *source = LIST_OWNER(watcher, struct source, watcher);
    source->wake_count++;
    if (has_failed)
        pause_source(source, SOURCE_UNWATCHED, FAILED_PAUSE_MS);
    else
        source->state = SOURCE_READY;
    wake(source->receive);
}

static void watch(struct source *source)
{
    struct receive *receive = source->receive;
    struct pop_header header = pop_header_of(source);
    if (!may_wait(receive)) {
        pause_source(source, SOURCE_UNWATCHED, LOAD_REFUSAL_PAUSE_MS);
        return;
    }
    source->state = SOURCE_WATCHED;
    watch_join(&receive->exchange, source->address, &header, &receive->credentials,
               &source->watcher);
}

/* --- pops --- */

static void on_delivered(struct delivery *delivery)
{
    struct receive *receive = LIST_OWNER(delivery, struct receive, delivery);
    struct source *source = receive->popping;
    wake(receive);
    if (delivery->message_count && receive->is_abandoned) {
        delivery_return(delivery);
        return;
    }
    source->state = SOURCE_READY;
    if (delivery->failure) fail_source(source, delivery->failure);
    delivery->failure = NULL;
    if (delivery->message_count) send_messages(receive);
    delivery_done(delivery);
    receive->popping = NULL;
    receive->pending_count--;
}

static void deliver(struct source *source, const struct frame *reply)
{
    struct receive *receive = source->receive;
    receive->pending_count++;
    receive->delivery = (struct delivery){.links = &receive->exchange.messaging->links,
                                          .signer = receive->exchange.signer,
                                          .broker_name = source->name,
                                          .address = source->address,
                                          .group = receive->pop.consumer_group,
                                          .subscription = &receive->subscription,
                                          .retry_max_times = source->retry_max_times,
                                          .done = on_delivered};
    delivery_start(&receive->delivery, reply);
}

/* A Java broker looks at a limited number of messages in each pop, so an empty pop that has made
 * progress is repeated. */
static void note_empty_pop(struct source *source, const struct frame *reply)
{
    int64_t rest_count = 0;
    slice_to_i64(frame_get(reply, SLICE("restNum")), &rest_count);
    bool has_progressed = rest_count > 0 && rest_count < source->rest_count;
    source->rest_count = rest_count > 0 ? rest_count : INT64_MAX;
    int64_t pause_ms = (int64_t)source->wake_count * IN_VAIN_PAUSE_MS;
    if (pause_ms > IN_VAIN_PAUSE_MAX_MS) pause_ms = IN_VAIN_PAUSE_MAX_MS;
    if (has_progressed)
        source->state = SOURCE_READY;
    else
        pause_source(source, SOURCE_PAUSED, pause_ms);
}

static void on_popped(struct link_request *request, err_t e, const struct frame *reply)
{
    struct source *source = take_reply(request);
    err_free(source->failure);
    source->failure = NULL;
    err_free(source->over_quota);
    source->over_quota = !e && reply_is_quota_refusal(reply) ? exchange_error_of(reply) : NULL;
    if (!e && reply->code == RESPONSE_SUCCESS && reply->body.n) {
        deliver(source, reply);
        return;
    }
    source->receive->popping = NULL;
    if (!e && !source->over_quota && reply->code != RESPONSE_POLLING_TIMEOUT &&
        reply->code != RESPONSE_PULL_NOT_FOUND)
        e = exchange_error_of(reply);
    if (e)
        fail_source(source, e);
    else
        note_empty_pop(source, reply);
}

/* The born time stays 0: a broker whose clock is ahead would refuse every pop that has one. */
static void pop(struct source *source)
{
    struct pop_header header = pop_header_of(source);
    source->state = SOURCE_POPPING;
    source->receive->popping = source;
    send_request(source, (struct rpc_request){REQUEST_POP_MESSAGE, &pop_kind, &header}, on_popped);
}

/* --- steps --- */

static struct source *find_source(struct receive *receive, enum source_state state)
{
    for (size_t i = 0; i < receive->sources.count; i++) {
        if (receive->sources.items[i].state == state) return &receive->sources.items[i];
    }
    return NULL;
}

static bool have_all_failed(const struct receive *receive)
{
    for (size_t i = 0; i < receive->sources.count; i++) {
        if (!receive->sources.items[i].failure) return false;
    }
    return true;
}

/* A source that paused after a wait has not been watched since, so it gets a last pop. */
static void become_late(struct receive *receive)
{
    receive->is_late = true;
    for (size_t i = 0; i < receive->sources.count; i++) {
        struct source *source = &receive->sources.items[i];
        if (source->state == SOURCE_PAUSED || source->state == SOURCE_UNWATCHED)
            source->state = SOURCE_READY;
    }
}

/* Ends the pauses that are over, and returns when the next one ends. */
static int64_t resume_sources(struct receive *receive, int64_t now_ms)
{
    int64_t next_ms = receive->ends_ms;
    for (size_t i = 0; i < receive->sources.count; i++) {
        struct source *source = &receive->sources.items[i];
        if (source->state != SOURCE_PAUSED && source->state != SOURCE_UNWATCHED &&
            source->state != SOURCE_FAILED)
            continue;
        if (source->resume_ms > now_ms)
            next_ms = source->resume_ms < next_ms ? source->resume_ms : next_ms;
        else if (source->state == SOURCE_FAILED)
            source->state = SOURCE_UNKNOWN;
        else if (source->state == SOURCE_UNWATCHED)
            source->state = SOURCE_READY;
        else
            watch(source);
    }
    return next_ms;
}

/* An empty answer says that no broker that answers has a message, so it needs an empty pop at each.
 */
static void end_without_messages(struct receive *receive)
{
    for (size_t i = 0; i < receive->sources.count; i++) {
        struct source *source = &receive->sources.items[i];
        if (!source->over_quota) continue;
        exchange_fail(&receive->exchange, source->over_quota);
        source->over_quota = NULL;
        return;
    }
    if (have_all_failed(receive)) {
        exchange_fail(&receive->exchange, receive->sources.items[0].failure);
        receive->sources.items[0].failure = NULL;
    } else if (find_source(receive, SOURCE_READY)) {
        exchange_fail(&receive->exchange,
                      err_new(ERR_TIMEOUT, "the brokers are still searching; receive again"));
    } else if (receive->quota_refusal) {
        exchange_refuse(&receive->exchange, 429, "TOO_MANY_REQUESTS",
                        err_new(ERR_BUSY, "%s", receive->quota_refusal));
    } else {
        send_messages(receive);
    }
}

/* Each callback only notes what has happened, and calls wake(). */
static void advance(struct receive *receive)
{
    int64_t now_ms = tasks_mono_ms(tasks_of(receive));
    struct source *source;
    if (!receive->is_late && now_ms >= receive->ends_ms) become_late(receive);
    if (!receive->is_late) {
        int64_t next_ms = resume_sources(receive, now_ms);
        if (!receive->step.armed) timer_start(tasks_of(receive), &receive->step, next_ms - now_ms);
    }
    while ((source = find_source(receive, SOURCE_UNKNOWN))) {
        ask_for_group(source);
        wake(receive);
    }
    if (receive->popping) return;
    source = find_source(receive, SOURCE_READY);
    bool may_pop = !receive->is_abandoned && now_ms < receive->ends_ms + OVERTIME_MS;
    if (source && may_pop)
        pop(source);
    else if (!may_pop || ((receive->is_late || have_all_failed(receive)) &&
                          !find_source(receive, SOURCE_ASKED)))
        end_without_messages(receive);
}

static void step(void *ctx)
{
    struct receive *receive = ctx;
    if (receive->exchange.http) advance(receive);
    if (!receive->exchange.http && !receive->pending_count) receive_free(receive);
}

/* --- the start --- */

/* Each receive begins with another broker, so that none starves. */
static void add_sources(struct receive *receive, struct topic_queues *queues)
{
    struct arena *arena = &receive->exchange.input.arena;
    size_t count = queues->brokers.count, first = queues->receive_turn++;
    receive->sources.items = arena_take(arena, (count + 1) * sizeof(struct source));
    for (size_t i = 0; i < count; i++) {
        const struct topic_broker *broker = &queues->brokers.items[(first + i) % count];
        if (!broker->is_readable) continue;
        struct source *source = &receive->sources.items[receive->sources.count++];
        *source = (struct source){.receive = receive,
                                  .name = arena_copy(arena, broker->name),
                                  .address = arena_copy(arena, broker->address),
                                  .watcher.wake = on_watched,
                                  .rest_count = INT64_MAX};
        list_node_init(&source->watcher.node);
    }
}

static void on_route(struct route_waiter *waiter, err_t e, struct topic_queues *queues)
{
    struct receive *receive = LIST_OWNER(waiter, struct receive, waiter);
    if (!e) add_sources(receive, queues);
    if (!e && !receive->sources.count)
        e = err_new(ERR_REFUSED, "topic \"%.*s\" has no readable queue",
                    SLICE_ARG(receive->pop.topic));
    if (e) exchange_fail(&receive->exchange, e);
    receive->ends_ms =
        tasks_mono_ms(tasks_of(receive)) + exchange_number(&receive->exchange, "waitMs", 0);
    if (receive->quota_refusal) cut_short(receive, LOAD_CONNECTIONS);
    wake(receive);
}

static void on_client_gone(void *ctx)
{
    struct receive *receive = ctx;
    receive->is_abandoned = true;
    if (receive->sources.count) wake(receive);
}

/* A broker would create the group first, and not say what is wrong. Takes e, which may be NULL. */
static err_t blame_filter(const char *name, err_t e)
{
    err_t usage = e ? err_new(ERR_USAGE, "%s: %s", name, err_text(e)) : NULL;
    err_free(e);
    return usage;
}

static err_t read_subscription(struct api_input *input, struct subscription *out)
{
    struct slice topic = api_input_value(input, "topic");
    struct slice tags = api_input_value(input, "tags"), sql = api_input_value(input, "sql");
    if (tags.p && sql.p) return err_new(ERR_USAGE, "give either tags or sql");
    if (!sql.p)
        return blame_filter(
            "tags", subscription_parse(topic, tags.p ? tags : SLICE("*"), &input->arena, out));
    struct filter *filter = NULL;
    err_t e = filter_compile(sql, &filter);
    filter_free(filter);
    *out = (struct subscription){.topic = topic, .expression = sql, .type = SLICE("SQL92")};
    return blame_filter("sql", e);
}

void receive_start(const struct exchange_start *start)
{
    struct receive *receive = must_zero(sizeof *receive);
    struct exchange *exchange = &receive->exchange;
    exchange_init(exchange, start, stop);
    timer_init(&receive->step, step, receive);
    err_t e = read_subscription(&exchange->input, &receive->subscription);
    if (e) {
        exchange_fail(exchange, e);
        receive_free(receive);
        return;
    }
    bool is_from_latest = slice_eq(api_input_value(&exchange->input, "from"), SLICE("latest"));
    receive->pop = (struct pop_header){
        .consumer_group = api_input_value(&exchange->input, "group"),
        .topic = receive->subscription.topic,
        .queue_id = ALL_QUEUES,
        .max_msg_nums = (int32_t)exchange_number(exchange, "maxMessages", 0),
        .invisible_time = exchange_number(exchange, "invisibleMs", 0),
        .init_mode = is_from_latest ? FROM_LATEST : FROM_EARLIEST,
        .exp_type = receive->subscription.type.p ? receive->subscription.type : SLICE("TAG"),
        .exp = receive->subscription.expression,
    };
    receive->credentials = *start->request->credentials;
    receive->waiter.done = on_route;
    receive->waiting.revoked = on_wait_revoked;
    exchange->connection.revoked = on_connection_revoked;
    http_watch_client(exchange->http, on_client_gone, receive);
    route_cache_find(&exchange->messaging->routes, receive->pop.topic, &receive->waiter);
}

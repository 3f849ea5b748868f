/* consumers.c: the libskylark consumers of the readers. They fail messages, and go offline. */
#include "sim/model/consumers.h"

#include <assert.h>
#include <stdio.h>

enum { INVISIBLE_MS = 2000, WAIT_MS = 5000, ERROR_PAUSE_MS = 500, OFFLINE_MS = 15000 };
enum { CONSUMERS_MAX = 2 * READERS_MAX, INSTANCE_BYTES = 48, PROXY_INVISIBLE_MS = 10000 };

struct consumer {
    struct model *model;
    int reader;
    struct loop *loop;
    struct consumer_kind kind;
    char instance[INSTANCE_BYTES];
    struct sky_client *client; /* NULL while it is offline */
    struct sky_push_consumer *push;
    struct sky_simple_consumer *simple;
    bool is_slow, is_failing, is_closing, is_switched_off;
    int64_t online_ms, next_receive_ms;
};

struct consumers {
    int count;
    const struct consumer *current;
    struct consumer each[CONSUMERS_MAX];
};

static void note_receipt(struct consumer *c, struct send *s, const struct sky_message *message)
{
    struct model *m = c->model;
    const struct reader_group *group = &m->history.readers[c->reader];
    model_use(m, group->pops ? "pop" : "pull", s);
    if (c->kind.feature) model_use(m, c->kind.feature, s);
    if (group->is_ordered && s->topic != TOPIC_COMPACTED) model_use(m, "order", s);
    if (s->topic == TOPIC_COMPACTED) model_use(m, "compaction", s);
    if (s->due_wall_ms) model_use(m, "timer", s);
    if (sky_message_reconsume_times(message)) model_use(m, "retry", s);
    ((struct consumers *)model_state(m, "consumers"))->current = c;
    EACH_WORKLOAD(m, a)
    {
        if (a->workload->on_receive) a->workload->on_receive(m, a->state, s, c->reader, message);
    }
}

/* Returns NULL for a message that is not in the history. */
static struct send *receive(struct consumer *c, const struct sky_message *message)
{
    struct slice body;
    body.p = sky_message_body(message, &body.n);
    if (!strcmp(sky_message_topic(message), LEDGER_TOPIC)) {
        devices_note_record(c->model, body);
        return NULL;
    }
    log_info("sim.received id=%.*s consumer=%s broker=%s queue=%d offset=%d retries=%d",
             SLICE_ARG(body), c->instance, sky_message_broker(message),
             sky_message_queue_id(message), (int)sky_message_queue_offset(message),
             sky_message_reconsume_times(message));
    int group = sky_message_broker(message)[strlen("broker-")] - 'a';
    struct position at = {1 + group + GROUPS * sky_message_queue_id(message),
                          sky_message_queue_offset(message), group};
    struct send *s =
        history_receive(&c->model->history, c->reader, body, at, tasks_wall_ms(&c->loop->tasks));
    if (s) note_receipt(c, s, message);
    return s;
}

static bool fails_by_chance(struct consumer *c, const struct sky_message *message)
{
    return c->is_slow && !c->model->is_ending && !sky_message_reconsume_times(message) &&
           !model_draw(c->model, 8);
}

/* Returns the delay level with which a message is sent back, or 0 if it is accepted. Only the dead
 * letters of PLAIN_PULL are resent. */
static int32_t choose_retry_level(const struct consumer *c, const struct send *s,
                                  const struct sky_message *message)
{
    static const int32_t levels[TREATMENT_COUNT] = {0, 1, DISTANT_LEVEL, -1};
    if (!c->kind.sends_back || c->model->is_ending || sky_message_reconsume_times(message))
        return 0;
    return s->treatment == DEAD_LETTER && c->reader != PLAIN_PULL ? 0 : levels[s->treatment];
}

static enum sky_consumed on_pushed(void *user, struct sky_consume_context *context,
                                   const struct sky_message *const *messages, size_t count)
{
    struct consumer *c = user;
    struct send *s = count ? receive(c, messages[0]) : NULL;
    if (!s) return SKY_CONSUMED;
    if (c->is_failing) return SKY_CONSUME_LATER;
    int32_t level = choose_retry_level(c, s, messages[0]);
    bool may_fail = c->reader == ORDERED_PULL || c->kind.uses_grpc;
    sky_consume_context_set_delay_level(context, level);
    if (level || (may_fail && fails_by_chance(c, messages[0]))) return SKY_CONSUME_LATER;
    history_consume(&c->model->history, c->reader, s);
    return SKY_CONSUMED;
}

static void on_popped(void *user, const struct sky_error *e, struct sky_messages *messages)
{
    struct consumer *c = user;
    struct model *m = c->model;
    c->next_receive_ms = sim_now_ms(m->sim) + (e ? ERROR_PAUSE_MS : 0);
    for (size_t i = 0; i < sky_messages_count(messages) && !c->is_closing; i++) {
        const struct sky_message *message = sky_messages_at(messages, i);
        struct send *s = receive(c, message);
        if (!s || c->is_failing || fails_by_chance(c, message)) break;
        history_consume(&m->history, c->reader, s);
        library_check(m, sky_simple_consumer_ack_async(c->simple, message, NULL, NULL));
    }
    sky_messages_free(messages);
}

/* The groups that exist before the first send keep the default start, at the last message. */
static void open_handle(struct consumer *c)
{
    struct model *m = c->model;
    const struct reader_group *group = &c->model->history.readers[c->reader];
    if (c->kind.is_simple) {
        struct sky_simple_consumer_options *o = sky_simple_consumer_options_new(group->name);
        sky_simple_consumer_options_set_ordered(o, group->is_ordered);
        if (c->kind.retries && !c->kind.uses_grpc)
            library_check(m,
                          sky_simple_consumer_options_set_max_reconsume_times(o, c->kind.retries));
        library_check(m, sky_simple_consumer_open(c->client, o, &c->simple));
        sky_simple_consumer_options_free(o);
        return;
    }
    struct sky_push_consumer_options *o = sky_push_consumer_options_new(group->name);
    sky_push_consumer_options_set_ordered(o, group->is_ordered);
    if (group->starts_late)
        library_check(m, sky_push_consumer_options_set_start(o, SKY_START_FIRST, 0));
    library_check(m, sky_push_consumer_open(c->client, o, on_pushed, c, &c->push));
    sky_push_consumer_options_free(o);
}

static void subscribe(struct consumer *c, const char *topic, const char *filter)
{
    const char *sql = filter && filter[0] == '=' ? filter + 1 : c->kind.sql;
    if (c->push)
        library_check(c->model, sql ? sky_push_consumer_subscribe_sql(c->push, topic, sql)
                                    : sky_push_consumer_subscribe(c->push, topic, filter));
    else
        library_check(c->model, sql ? sky_simple_consumer_subscribe_sql(c->simple, topic, sql)
                                    : sky_simple_consumer_subscribe(c->simple, topic, filter));
}

static void go_online(struct consumer *c)
{
    const struct history *h = &c->model->history;
    const char *user = c->kind.user ? c->kind.user : APPLICATION_USER;
    log_info("sim.online consumer=%s", c->instance);
    c->client = c->kind.namesrv
                    ? library_open_at(c->model, c->loop, c->instance, c->kind.namesrv)
                    : library_open_as(c->model, c->loop, c->instance, c->kind.uses_grpc, user);
    open_handle(c);
    if (c->reader == PLAIN_PULL) subscribe(c, LEDGER_TOPIC, NULL);
    for (int topic = 0; topic < h->topic_count; topic++) {
        const char *filter = c->kind.filters ? c->kind.filters[topic] : NULL;
        if (h->readers[c->reader].topics >> topic & 1 && (filter || !c->kind.filters))
            subscribe(c, c->kind.topic ? c->kind.topic : h->topics[topic].name, filter);
    }
}

static void go_offline(struct consumer *c, int64_t ms)
{
    if (!c->client || c->is_closing) return;
    log_info("sim.offline consumer=%s", c->instance);
    c->is_closing = true;
    c->online_ms = sim_now_ms(c->model->sim) + ms;
    client_shutdown_begin(c->client, NULL, NULL);
}

static void free_client(struct consumer *c)
{
    sky_push_consumer_free(c->push);
    sky_simple_consumer_free(c->simple);
    sky_client_free(c->client);
    c->push = NULL;
    c->simple = NULL;
    c->client = NULL;
    c->is_closing = false;
    c->next_receive_ms = 0;
}

static void step(struct model *m, void *state)
{
    struct consumers *all = state;
    int64_t now_ms = sim_now_ms(m->sim);
    for (struct consumer *c = all->each; c < all->each + all->count; c++) {
        if (c->is_closing && client_is_over(c->client)) free_client(c);
        if (c->is_switched_off) continue;
        if (!c->client && (m->is_ending || now_ms >= c->online_ms)) go_online(c);
        if (!c->simple || c->is_closing || now_ms < c->next_receive_ms) continue;
        int64_t invisible_ms = c->kind.uses_grpc ? PROXY_INVISIBLE_MS : INVISIBLE_MS;
        c->next_receive_ms = INT64_MAX;
        library_check(m, sky_simple_consumer_receive_async(c->simple, 1 + model_draw(m, 16),
                                                           invisible_ms, WAIT_MS, on_popped, c));
    }
}

void consumers_disturb(struct model *m)
{
    struct consumers *all = model_state(m, "consumers");
    if (!all || !all->count) return;
    struct consumer *c = &all->each[model_draw(m, all->count)];
    if (c->client && !c->is_closing && !c->kind.is_undisturbed)
        go_offline(c, model_draw(m, OFFLINE_MS));
}

struct consumer *consumer_add(struct model *m, int reader, struct consumer_kind kind)
{
    struct consumers *all = model_state(m, "consumers");
    const struct reader_group *group = &m->history.readers[reader];
    assert(all->count < CONSUMERS_MAX);
    struct consumer *c = &all->each[all->count++];
    *c = (struct consumer){m, reader, sim_loop_new(m->client_process), kind};
    snprintf(c->instance, sizeof c->instance, "%s-%d", group->name, all->count);
    c->is_slow = model_draw(m, 2);
    c->online_ms = group->starts_late ? INT64_MAX : 0;
    return c;
}

static bool is_offline(void *consumer)
{
    return !((struct consumer *)consumer)->client;
}

void consumer_switch(struct consumer *c, bool on)
{
    c->is_switched_off = !on;
    if (on) return;
    go_offline(c, 0);
    if (!model_wait(c->model, is_offline, c))
        ledger_fail(c->model->ledger, "stuck: consumer %s does not shut down", c->instance);
}

bool consumer_is_on(const struct consumer *c)
{
    return !c->is_switched_off;
}

const struct consumer *consumer_current(struct model *m)
{
    return ((struct consumers *)model_state(m, "consumers"))->current;
}

void consumer_suspend(struct consumer *c, bool suspended)
{
    if (c->push && !c->is_closing)
        library_check(c->model, sky_push_consumer_suspend(c->push, suspended));
}

void consumer_set_failing(struct consumer *c, bool is_failing)
{
    c->is_failing = is_failing;
}

static void start(struct model *m, void *state)
{
    (void)state;
    for (int i = 0; i < m->history.reader_count; i++) {
        const struct reader_group *group = &m->history.readers[i];
        if (group->is_external) continue;
        if (group->pops && group->is_ordered)
            command_run(m, "group create %s --consume-message-orderly true", group->name);
        consumer_add(m, i, (struct consumer_kind){group->pops, .sends_back = i == PLAIN_PULL});
    }
}

static void stop(struct model *m, void *state)
{
    struct consumers *all = state;
    for (struct consumer *c = all->each; c < all->each + all->count; c++) {
        c->is_closing = true;
        if (c->client) library_shut_down(m, c->client);
        free_client(c);
    }
}

const struct workload consumers_workload = {
    .name = "consumers",
    .percent = 100,
    .state_bytes = sizeof(struct consumers),
    .start = start,
    .step = step,
    .stop = stop,
    .features = NAMES("pull", "pop", "order", "compaction", "timer", "retry"),
};

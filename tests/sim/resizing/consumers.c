/* consumers.c: one libskylark consumer for each group. They fail messages, and go offline. */
#include "sim/resizing/model.h"

#include <stdlib.h>

enum { INVISIBLE_MS = 2000, WAIT_MS = 5000, ERROR_PAUSE_MS = 500, OFFLINE_MS = 15000 };
enum { LIBRARY_READERS = BROADCAST };

struct consumer {
    struct model *model;
    enum reader reader;
    struct loop *loop;
    struct sky_client *client; /* NULL while it is offline */
    struct sky_push_consumer *push;
    struct sky_simple_consumer *simple;
    bool is_slow, is_closing;
    int64_t online_ms, next_receive_ms;
};

struct consumers {
    struct model *model;
    struct consumer each[LIBRARY_READERS];
};

/* Returns NULL for a message that is not in the history. */
static struct send *receive(struct consumer *c, const struct sky_message *message)
{
    struct slice body;
    body.p = sky_message_body(message, &body.n);
    if (!strcmp(sky_message_topic(message), LEDGER_TOPIC)) {
        devices_note_record(c->model->devices, body);
        return NULL;
    }
    log_info("sim.received id=%.*s group=%s broker=%s queue=%d offset=%d retries=%d",
             SLICE_ARG(body), reader_groups[c->reader].name, sky_message_broker(message),
             sky_message_queue_id(message), (int)sky_message_queue_offset(message),
             sky_message_reconsume_times(message));
    int group = sky_message_broker(message)[strlen("broker-")] - 'a';
    struct position at = {1 + group + GROUPS * sky_message_queue_id(message),
                          sky_message_queue_offset(message)};
    return history_receive(&c->model->history, c->reader, body, at, tasks_wall_ms(&c->loop->tasks));
}

static bool fails_by_chance(struct consumer *c, const struct sky_message *message)
{
    return c->is_slow && !c->model->is_ending && !sky_message_reconsume_times(message) &&
           !model_draw(c->model, 8);
}

/* Returns the delay level with which PLAIN_PULL sends a message back, or 0 if it accepts it. */
static int32_t choose_retry_level(const struct send *s, const struct sky_message *message)
{
    static const int32_t levels[TREATMENT_COUNT] = {0, 1, DISTANT_LEVEL, -1};
    return sky_message_reconsume_times(message) ? 0 : levels[s->treatment];
}

static enum sky_consumed on_pushed(void *user, struct sky_consume_context *context,
                                   const struct sky_message *const *messages, size_t count)
{
    struct consumer *c = user;
    struct send *s = count ? receive(c, messages[0]) : NULL;
    if (!s) return SKY_CONSUMED;
    int32_t level = c->model->is_ending ? 0 : choose_retry_level(s, messages[0]);
    sky_consume_context_set_delay_level(context, level);
    if (level || (c->reader == ORDERED_PULL && fails_by_chance(c, messages[0])))
        return SKY_CONSUME_LATER;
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
        if (!s || fails_by_chance(c, message)) break;
        history_consume(&m->history, c->reader, s);
        library_check(m, sky_simple_consumer_ack_async(c->simple, message, NULL, NULL));
    }
    sky_messages_free(messages);
}

/* The groups that exist before the first send keep the default start, at the last message. */
static void open_handle(struct consumer *c)
{
    struct model *m = c->model;
    const struct reader_group *group = &reader_groups[c->reader];
    if (group->pops) {
        struct sky_simple_consumer_options *o = sky_simple_consumer_options_new(group->name);
        sky_simple_consumer_options_set_ordered(o, group->is_ordered);
        library_check(m, sky_simple_consumer_open(c->client, o, &c->simple));
        sky_simple_consumer_options_free(o);
        return;
    }
    struct sky_push_consumer_options *o = sky_push_consumer_options_new(group->name);
    sky_push_consumer_options_set_ordered(o, group->is_ordered);
    if (c->reader == LATE_PULL)
        library_check(m, sky_push_consumer_options_set_start(o, SKY_START_FIRST, 0));
    library_check(m, sky_push_consumer_open(c->client, o, on_pushed, c, &c->push));
    sky_push_consumer_options_free(o);
}

static void go_online(struct consumer *c)
{
    const struct reader_group *group = &reader_groups[c->reader];
    log_info("sim.online group=%s", group->name);
    c->client = library_open(c->model, c->loop, group->name, false);
    open_handle(c);
    if (c->reader == PLAIN_PULL)
        library_check(c->model, sky_push_consumer_subscribe(c->push, LEDGER_TOPIC, NULL));
    for (int topic = 0; topic < TOPIC_COUNT; topic++) {
        const char *name = topic_names[topic];
        if (group->topics >> topic & 1)
            library_check(c->model, c->push ? sky_push_consumer_subscribe(c->push, name, NULL)
                                            : sky_simple_consumer_subscribe(c->simple, name, NULL));
    }
}

static void free_client(struct consumer *c)
{
    sky_push_consumer_free(c->push);
    sky_simple_consumer_free(c->simple);
    sky_client_free(c->client);
    *c = (struct consumer){c->model, c->reader, c->loop, .is_slow = c->is_slow,
                           .online_ms = c->online_ms};
}

void consumers_step(struct consumers *all)
{
    struct model *m = all->model;
    int64_t now_ms = sim_now_ms(m->sim);
    for (struct consumer *c = all->each; c < all->each + LIBRARY_READERS; c++) {
        if (c->is_closing && client_is_over(c->client)) free_client(c);
        if (!c->client && (m->is_ending || now_ms >= c->online_ms)) go_online(c);
        if (!c->simple || c->is_closing || now_ms < c->next_receive_ms) continue;
        c->next_receive_ms = INT64_MAX;
        library_check(m, sky_simple_consumer_receive_async(c->simple, 1 + model_draw(m, 16),
                                                           INVISIBLE_MS, WAIT_MS, on_popped, c));
    }
}

void consumers_disturb(struct consumers *all)
{
    struct model *m = all->model;
    struct consumer *c = &all->each[model_draw(m, LIBRARY_READERS)];
    if (!c->client || c->is_closing) return;
    log_info("sim.offline group=%s", reader_groups[c->reader].name);
    c->is_closing = true;
    c->online_ms = sim_now_ms(m->sim) + model_draw(m, OFFLINE_MS);
    client_shutdown_begin(c->client, NULL, NULL);
}

struct consumers *consumers_new(struct model *m)
{
    struct consumers *all = must_zero(sizeof *all);
    all->model = m;
    for (int i = 0; i < LIBRARY_READERS; i++) {
        all->each[i] = (struct consumer){m, (enum reader)i, sim_loop_new(m->client_process)};
        all->each[i].is_slow = model_draw(m, 2);
    }
    all->each[LATE_PULL].online_ms = INT64_MAX;
    return all;
}

void consumers_free(struct consumers *all)
{
    for (struct consumer *c = all->each; c < all->each + LIBRARY_READERS; c++) {
        c->is_closing = true;
        if (c->client) library_shut_down(all->model, c->client);
        free_client(c);
    }
    free(all);
}

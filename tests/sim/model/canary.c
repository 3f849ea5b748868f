/* canary.c: a group with two subscription classes, whose canary comes and goes. The group as a
 * whole is owed every message, so the stable class must inherit those of the canary. */
#include "broker/classes/classes_state.h"
#include "sim/model/consumers.h"

enum { SENDS_PER_MARK = 3, GRACE_MS = 3000 };

struct canary {
    int reader;
    struct consumer *consumer;
};

static void configure(struct model *m, void *state)
{
    struct canary *c = state;
    struct reader_group group = {"lanes", PLAIN_TOPICS, model_draw(m, 2), .is_external = true,
                                 .may_repeat = true};
    c->reader = history_add_reader(&m->history, &group);
    if (model_draw(m, 2)) model_set(m, "subscriptionClassGraceMillis=%d", GRACE_MS);
}

static void start(struct model *m, void *state)
{
    struct canary *c = state;
    struct consumer_kind kind = {m->history.readers[c->reader].pops, .sends_back = true,
                                 .sql = "lane IS NULL", .feature = "class"};
    command_run(m, "group create lanes --consistency isolate --heir oldest");
    consumer_add(m, c->reader, kind);
    model_run_for(m, WARM_UP_MS);
    kind.sql = "lane = 'gray'";
    if (!model_draw(m, 4)) kind.is_simple = !kind.is_simple;
    c->consumer = consumer_add(m, c->reader, kind);
}

static void mark(struct model *m, void *state, struct send *s, struct sky_message *message)
{
    (void)state;
    if (PLAIN_TOPICS >> s->topic & 1 && !model_draw(m, SENDS_PER_MARK))
        library_check(m, sky_message_set_property(message, "lane", "gray"));
}

static void on_receive(struct model *m, void *state, struct send *s, int reader,
                       const struct sky_message *message)
{
    const struct canary *c = state;
    if (!sky_message_property(message, "SKYLARK_INHERITED_FROM")) return;
    model_count(m, "messages inherited", 1);
    if (reader != c->reader)
        ledger_fail(m->ledger, "wrong: %s received the heir's copy of message %s",
                    m->history.readers[reader].name, s->id);
}

static void switch_canary(struct model *m, void *state)
{
    struct canary *c = state;
    consumer_switch(c->consumer, !consumer_is_on(c->consumer));
    model_run_for(m, model_draw(m, 2 * GRACE_MS));
}

__typeof__(heir_continue) __real_heir_continue, __wrap_heir_continue;

/* In release 0.3.0, the messages of a departed class waited until the class expired. */
bool __wrap_heir_continue(struct subscription_class *class)
{
    return !bug_is_planted("canary-has-no-heir") && __real_heir_continue(class);
}

const struct workload canary_workload = {
    .name = "canary",
    .percent = 30,
    .state_bytes = sizeof(struct canary),
    .configure = configure,
    .start = start,
    .on_send = mark,
    .on_receive = on_receive,
    .operations = (const struct operation[]){{"switch-canary", switch_canary}, {0}},
    .bugs = (const struct planted_bug[]){{"canary-has-no-heir", "mixed", "lost: lanes"}, {0}},
    .events = NAMES("messages inherited"),
    .features = NAMES("class"),
};

/* rules.c: rules copy the shared topics. The readers of the copies are owed the originals' ids. */
#include "sim/model/consumers.h"
#include "sim/model/stock_producer.h"

enum { RULES = 2, PAUSE_MS = 4000 };

static const struct copy_rule {
    const char *name, *target, *target_options;
    int source;
} rules[RULES] = {
    {"copy-plain", "PlainCopy", "--queues 1", TOPIC_PLAIN},
    {"copy-fifo", "FifoCopy", "--queues 2 --type FIFO", TOPIC_FIFO},
};

/* A target that only the first group has makes the others send their copies over the network. */
static void configure(struct model *m, void *state)
{
    (void)state;
    for (const struct copy_rule *r = rules; r < rules + RULES; r++) {
        struct history_topic target = {r->target, r->target_options, .is_local = model_draw(m, 2)};
        if (r->source == TOPIC_FIFO && !rules_spread_ordered_copies(m))
            target = (struct history_topic){r->target, "--queues 1 --type FIFO", .is_local = true};
        history_add_topic(&m->history, &target);
    }
}

static void start(struct model *m, void *state)
{
    (void)state;
    for (const struct copy_rule *r = rules; r < rules + RULES; r++) {
        struct reader_group group = {r->name, 1U << r->source,
                                     .is_ordered = r->source == TOPIC_FIFO};
        command_run(m, "rule create %s --topic %s --target-topic %s%s", r->name,
                    m->history.topics[r->source].name, r->target,
                    model_draw(m, 2) ? " --from earliest" : "");
        consumer_add(m, history_add_reader(&m->history, &group),
                     (struct consumer_kind){.topic = r->target, .feature = "rule"});
    }
}

static void pause_rule(struct model *m, void *state)
{
    const char *name = rules[model_draw(m, RULES)].name;
    (void)state;
    command_run(m, "rule pause %s", name);
    model_run_for(m, model_draw(m, PAUSE_MS));
    command_run(m, "rule resume %s", name);
}

const struct workload rules_workload = {
    .name = "rules",
    .percent = 30,
    .configure = configure,
    .start = start,
    .operations = (const struct operation[]){{"pause-rule", pause_rule}, {0}},
    .features = NAMES("rule"),
};

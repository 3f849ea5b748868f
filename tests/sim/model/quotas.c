/* quotas.c: shared topics, groups and defaults have low rates, and a producer exceeds them. */
#include "sim/model/side_producer.h"

enum {
    RATE_IN = 10,     /* messages per second, for Plain on each group */
    CREDIT_MS = 1600, /* a quiet second, 500 ms ahead of the rate, and one message */
    BURST = 48,
    STEPS_PER_BURST = 300,
    BURSTS_MAX = 4,
};

struct quota_load {
    struct side_producer greedy;
    int bursts, stored; /* `stored` counts in the last burst. */
    int64_t burst_ms;
};

/* A restart or a failover starts the counts again, so the rate is certain only without faults. */
static void on_result(struct model *m, struct send *s, const char *error)
{
    struct quota_load *q = model_state(m, "quotas");
    int64_t ms = sim_now_ms(m->sim) - q->burst_ms;
    int groups = GROUPS - m->groups[GROUPS - 1]->is_switched_off;
    q->stored += !error;
    if (!m->has_faults && q->stored > groups * RATE_IN * (ms + CREDIT_MS) / 1000)
        ledger_fail(m->ledger, "wrong: a quota passed %d messages in %d ms", q->stored, (int)ms);
    if (!error || !strstr(error, "[QUOTA]")) return;
    s->is_forbidden = true;
    model_count(m, "sends over a quota", 1);
    model_use(m, "quota", NULL);
}

static void limit_consumers(struct model *m, void *state)
{
    static const char *const subjects[] = {
        "--topic Plain",   "--topic Fifo",       "--default-topic",    "--default-user",
        "--default-group", "--group plain-pull", "--group ordered-pop"};
    (void)state;
    const char *subject = subjects[model_draw(m, sizeof subjects / sizeof *subjects)];
    command_run(m, "quota set %s --messages-out %d", subject, 30 + model_draw(m, 60));
}

static void start(struct model *m, void *state)
{
    struct quota_load *q = state;
    m->may_pause = true;
    command_run(m, "quota set --topic Plain --messages-in %d", RATE_IN);
    limit_consumers(m, q);
    q->greedy.on_result = on_result;
    side_producer_open(&q->greedy, m, "greedy", APPLICATION_USER);
}

static void step(struct model *m, void *state)
{
    struct quota_load *q = state;
    if (!m->is_sending || q->greedy.in_flight || q->bursts == BURSTS_MAX) return;
    if (model_draw(m, STEPS_PER_BURST)) return;
    q->bursts++;
    q->stored = 0;
    q->burst_ms = sim_now_ms(m->sim);
    for (int i = 0; i < BURST; i++)
        side_producer_send(&q->greedy, TOPIC_PLAIN, 0);
}

static void stop(struct model *m, void *state)
{
    (void)m;
    side_producer_close(&((struct quota_load *)state)->greedy);
}

const struct workload quotas_workload = {
    .name = "quotas",
    .percent = 25,
    .state_bytes = sizeof(struct quota_load),
    .start = start,
    .step = step,
    .stop = stop,
    .operations = (const struct operation[]){{"limit-consumers", limit_consumers}, {0}},
    .events = NAMES("sends over a quota"),
    .features = NAMES("quota"),
};

/* careless.c: an operator who applies stale files, recreates topics, shortens retention and repeats
 * commands. Only the messages that a command has announced may be missing.
 *
 * The slips have their own topics, which take no messages while a command counts them. A retention
 * of 0 hours stands for one that the messages have outlived.
 */
#include "broker/breaks/stale_offsets.h"
#include "sim/model/announcements.h"
#include "sim/model/consumers.h"
#include "sim/model/side_producer.h"

#include <stdlib.h>

#define FILE_OF(topic) "topics: [{name: " topic ", queues: 1, attributes: {reserve.time: 0}}]\n"
#define APPLY_CHANGES "cluster apply cluster.yaml --changes-of job"

enum { CLEANING_MS = 500, EXPIRY_MS = 5 * CLEANING_MS, RETRY_MS = 700, BATCH_MAX = 16 };
/* A request that has timed out can take effect until the longest fault is over. */
enum { LATE_EFFECT_MS = 15000 };

enum slip_topic { SCRATCH, AUDIT, JOURNAL, TRIMMED, SLIP_TOPICS };

static const struct {
    struct history_topic topic;
    const char *reader;
} slip_topics[SLIP_TOPICS] = {
    {{"Scratch", "--queues 1"}, "scratch"},
    {{"Audit", "--queues 1", "+reserve.time=0,+reserve.until.consumed=true"}, "audit"},
    {{"Journal"}, "journal"},
    {{"Trimmed", "--queues 1"}, "trimmed"},
};

struct careless {
    int topics[SLIP_TOPICS], readers[SLIP_TOPICS];
    struct consumer *consumers[SLIP_TOPICS];
    struct side_producer producer;
    struct announcements announcements;
};

static bool is_idle(void *producer)
{
    return !((struct side_producer *)producer)->in_flight;
}

static void send_batch(struct model *m, struct careless *c, enum slip_topic t)
{
    for (int left = 2 + model_draw(m, BATCH_MAX); left; left--) {
        side_producer_send(&c->producer, c->topics[t], 0);
        model_run_for(m, model_draw(m, 2));
    }
    model_wait(m, is_idle, &c->producer);
}

/* The topic gets a backlog, whose consumer is offline. */
static void build_backlog(struct model *m, struct careless *c, enum slip_topic t)
{
    consumer_switch(c->consumers[t], false);
    send_batch(m, c, t);
}

/* Runs a command until it succeeds, and sometimes once more. Returns how many messages of the
 * topic's reader its runs have announced. */
static int run_slip(struct model *m, enum slip_topic t, const char *line)
{
    int64_t last_try_ms = sim_now_ms(m->sim) + (m->has_faults ? PATIENCE_MS : 0);
    int messages = 0, tries = 0;
    for (bool is_done = false; !is_done && !ledger_violation(m->ledger); tries++) {
        model_run_for(m, tries ? RETRY_MS : 0);
        char *output = command_output(m, line, &is_done);
        messages += announcements_count(output, slip_topics[t].reader);
        if (!is_done && sim_now_ms(m->sim) >= last_try_ms)
            ledger_fail(m->ledger, "stuck: `%s` fails: %s", line, output);
        free(output);
    }
    bool has_failed = tries > 1;
    if (model_draw(m, 2)) {
        bool is_done;
        char *output = command_output(m, line, &is_done);
        /* A fault can hide acknowledged messages from the first run. */
        if (m->has_faults) messages += announcements_count(output, slip_topics[t].reader);
        has_failed |= !is_done;
        free(output);
    }
    model_use(m, "slip", NULL);
    if (has_failed && m->has_faults) model_run_for(m, LATE_EFFECT_MS);
    return messages;
}

static void excuse(struct model *m, struct careless *c, enum slip_topic t, int messages)
{
    announcements_add(&c->announcements, c->topics[t], c->readers[t], messages);
    model_count(m, "losses announced with a count", messages && messages < SENDS_MAX);
}

/* --- definitions files; no announcement would excuse a loss --- */

static void apply_file(struct model *m, struct careless *c, enum slip_topic t, const char *line)
{
    build_backlog(m, c, t);
    run_slip(m, t, line);
    model_run_for(m, EXPIRY_MS);
    consumer_switch(c->consumers[t], true);
}

/* The file omits reserve.until.consumed, and the classes and heir of the canary's group. */
static void apply_stale_file(struct model *m, void *state)
{
    m->file_text = FILE_OF("Audit") "groups: [{name: lanes}]\n";
    apply_file(m, state, AUDIT, "cluster apply cluster.yaml");
}

/* As a restart does, after the operator has set a longer retention. */
static void apply_unchanged_file(struct model *m, void *state)
{
    m->file_text = FILE_OF("Journal");
    apply_file(m, state, JOURNAL, APPLY_CHANGES);
}

/* --- commands --- */

/* A suspended consumer's old offsets may lie within the new queues when it pulls again. */
static void recreate_topic(struct model *m, void *state)
{
    struct careless *c = state;
    send_batch(m, c, SCRATCH);
    model_run_for(m, model_draw(m, WARM_UP_MS));
    consumer_suspend(c->consumers[SCRATCH], model_draw(m, 2));
    send_batch(m, c, SCRATCH);
    excuse(m, c, SCRATCH,
           run_slip(m, SCRATCH, "topic delete Scratch --cluster DefaultCluster --yes"));
    command_run(m, "updateTopic -c DefaultCluster -t Scratch -r 1 -w 1");
    for (int batches = 1 + model_draw(m, 2); batches; batches--)
        send_batch(m, c, SCRATCH);
    consumer_suspend(c->consumers[SCRATCH], false);
}

static bool has_lifted_limit(void *model)
{
    bool succeeded;
    model_run_for(model, RETRY_MS);
    char *output =
        command_output(model, "topic update Trimmed --reserve-bytes none --json", &succeeded);
    bool is_everywhere = succeeded && !strstr(output, "\"behind\"");
    free(output);
    return is_everywhere;
}

/* The bytes still exist when the limit is lifted, so a consumer that has stayed away gets all. */
static void forget_a_unit(struct model *m, void *state)
{
    struct careless *c = state;
    build_backlog(m, c, TRIMMED);
    int messages = run_slip(m, TRIMMED, "topic update Trimmed --reserve-bytes 500");
    model_run_for(m, EXPIRY_MS);
    if (model_draw(m, 2)) {
        excuse(m, c, TRIMMED, messages);
        consumer_switch(c->consumers[TRIMMED], true);
    } else {
        model_count(m, "losses taken back", messages > 0);
    }
    if (!model_wait(m, has_lifted_limit, m))
        ledger_fail(m->ledger, "stuck: the size limit cannot be lifted on all groups");
    consumer_switch(c->consumers[TRIMMED], true);
}

static void skip_backlog(struct model *m, void *state)
{
    struct careless *c = state;
    build_backlog(m, c, TRIMMED);
    excuse(m, c, TRIMMED,
           run_slip(m, TRIMMED, "group reset-offset trimmed Trimmed --to end --yes"));
    send_batch(m, c, TRIMMED);
    consumer_switch(c->consumers[TRIMMED], true);
}

/* --- the workload --- */

static void configure(struct model *m, void *state)
{
    struct careless *c = state;
    c->announcements.model = m;
    if (!model_state(m, "tier")) model_set(m, "cleanResourceInterval=%d", CLEANING_MS);
    for (int t = 0; t < SLIP_TOPICS; t++)
        c->topics[t] = history_add_topic(&m->history, &slip_topics[t].topic);
}

static void start(struct model *m, void *state)
{
    struct careless *c = state;
    m->file_text = FILE_OF("Journal");
    command_run(m, APPLY_CHANGES);
    command_run(m, "topic update Journal --reserve-time default");
    side_producer_open(&c->producer, m, "careless", APPLICATION_USER);
    for (int t = 0; t < SLIP_TOPICS; t++) {
        struct reader_group group = {slip_topics[t].reader, 1U << c->topics[t], !model_draw(m, 3)};
        c->readers[t] = history_add_reader(&m->history, &group);
        c->consumers[t] =
            consumer_add(m, c->readers[t], (struct consumer_kind){group.pops, .feature = "slip"});
    }
}

static void check(struct model *m, void *state)
{
    (void)m;
    announcements_check(&((struct careless *)state)->announcements);
}

static void stop(struct model *m, void *state)
{
    (void)m;
    side_producer_close(&((struct careless *)state)->producer);
}

/* --- planted bugs: see also careless_bugs.c --- */

__typeof__(stale_offsets_redirect) __real_stale_offsets_redirect, __wrap_stale_offsets_redirect;

/* Release 0.3.0 served a pull at any offset that the queue had. */
bool __wrap_stale_offsets_redirect(struct broker *b, const struct offset_use *pull,
                                   struct pull_redirect *out)
{
    return !bug_is_planted("offset-outlives-topic") && __real_stale_offsets_redirect(b, pull, out);
}

static const struct operation operations[] = {
    {"apply-stale-file", apply_stale_file}, {"apply-unchanged-file", apply_unchanged_file},
    {"recreate-topic", recreate_topic},     {"forget-a-unit", forget_a_unit},
    {"skip-backlog", skip_backlog},         {0},
};

static const struct planted_bug bugs[] = {
    {"omitted-retention-dropped", "careless", "lost: audit"},
    {"unchanged-file-applied", "careless", "lost: journal"},
    {"offset-outlives-topic", "careless", "lost: scratch"},
    {"loss-not-announced", "careless", "lost:"},
    {0},
};

const struct workload careless_workload = {
    .name = "careless",
    .percent = 25,
    .state_bytes = sizeof(struct careless),
    .configure = configure,
    .start = start,
    .check = check,
    .stop = stop,
    .operations = operations,
    .bugs = bugs,
    .events = NAMES("losses announced with a count", "losses taken back"),
    .features = NAMES("slip"),
};

const struct preset careless_preset = {
    .name = "careless",
    .workloads = "cluster,producers,consumers,careless",
    .covering_seeds = 150,
    .quick_seeds = 8,
    .full_seeds = 150,
};

/* deployments.c: rolls random subscriptions through a consumer group with the default mode.
 *
 * A message is owed if a consumer that subscribes to it was connected to its broker when it was
 * sent. The last such consumer stops only when those messages have arrived. An orderly push
 * consumer is owed only the messages that all versions subscribe to. */
#include "broker/classes/share/absences.h"
#include "failover/node.h"
#include "sim/model/consumers.h"

#include <stdio.h>

enum { TAGS = 3, ALL_TAGS = (1 << TAGS) - 1, TOPICS = TOPIC_LOCAL + 1, INSTANCES = 4 };
enum { FILTER_BYTES = 40, SETTLE_MS = 1000, STEP_MAX_MS = 5000, LONG_STEP_MS = 70000 };

/* The bit of tag t of topic n is n * TAGS + t. */
struct version {
    unsigned kinds;
    bool uses_sql;
};

struct instance {
    struct consumer *consumer;
    struct version version;
    char texts[TOPICS][FILTER_BYTES];
    const char *filters[HISTORY_TOPICS_MAX];
    bool has_received[TOPICS][GROUPS]; /* since the last new version came */
};

struct deployments {
    int reader;
    struct consumer_kind kind;
    struct instance instances[INSTANCES];
    unsigned versions_seen[64];
    int version_count;
    unsigned leaving;                     /* kinds whose last consumer is about to stop */
    int owed_from[TOPICS * TAGS][GROUPS]; /* the first send; SENDS_MAX: none */
    bool awaits_judgement[SENDS_MAX];
};

static const char *const tag_names[TAGS] = {"a", "b", "c"};

static struct reader_group *group_of(struct model *m, const struct deployments *d)
{
    return &m->history.readers[d->reader];
}

static int tag_of(const struct model *m, const struct send *s)
{
    return (int)(s - m->history.sends) % TAGS;
}

static int kind_of(const struct model *m, const struct send *s)
{
    return s->topic * TAGS + tag_of(m, s);
}

static bool is_running(const struct instance *instance)
{
    return consumer_is_on(instance->consumer);
}

static unsigned tags_of(struct version version, int topic)
{
    return version.kinds >> topic * TAGS & ALL_TAGS;
}

/* --- which messages are owed --- */

static void owe(struct model *m, struct deployments *d, unsigned kinds, int group)
{
    for (int kind = 0; kind < TOPICS * TAGS; kind++) {
        int *from = &d->owed_from[kind][group];
        if ((kinds & ~d->leaving) >> kind & 1 && *from == SENDS_MAX) *from = m->history.count;
    }
}

static void stop_owing(struct deployments *d, unsigned kinds)
{
    for (int kind = 0; kind < TOPICS * TAGS; kind++) {
        for (int group = 0; kinds >> kind & 1 && group < GROUPS; group++)
            d->owed_from[kind][group] = SENDS_MAX;
    }
}

static void mark(struct model *m, void *state, struct send *s, struct sky_message *message)
{
    struct deployments *d = state;
    if (!(group_of(m, d)->topics >> s->topic & 1)) return;
    d->awaits_judgement[s - m->history.sends] = true;
    library_check(m, sky_message_set_tag(message, tag_names[tag_of(m, s)]));
}

/* Another group's consumer shows on which broker group the message is. */
static void judge(struct model *m, struct deployments *d, struct send *s, int group)
{
    int index = (int)(s - m->history.sends);
    const struct reader_group *reader = group_of(m, d);
    if (!d->awaits_judgement[index]) return;
    d->awaits_judgement[index] = false;
    if (reader->is_ordered && !reader->pops && tag_of(m, s)) return;
    if (index < d->owed_from[kind_of(m, s)][group]) return;
    s->may_lose &= ~(1u << d->reader);
    model_count(m, "messages owed to a changing group", 1);
}

/* Once a broker has served every version, it knows that they differ. */
static void note_receipt(struct model *m, struct deployments *d, struct instance *instance,
                         int topic, int group)
{
    bool knows_all = true;
    for (const struct instance *i = d->instances; i < d->instances + INSTANCES; i++) {
        bool has_served = !is_running(i) || !tags_of(i->version, topic);
        for (const struct instance *k = d->instances; k < d->instances + INSTANCES; k++)
            has_served |= k->version.kinds == i->version.kinds && k->has_received[topic][group];
        knows_all &= has_served;
    }
    instance->has_received[topic][group] = true;
    if (knows_all && is_running(instance))
        owe(m, d, instance->version.kinds & ALL_TAGS << topic * TAGS, group);
}

static bool is_shared(const struct model *m, int group)
{
    const struct host *leader = replica_group_leader(m->groups[group]);
    const struct broker *b = leader ? leader->failover->broker : NULL;
    return b && share_is_active(b, SLICE("rolling"));
}

static void on_receive(struct model *m, void *state, struct send *s, int reader,
                       const struct sky_message *message)
{
    struct deployments *d = state;
    int group = sky_message_broker(message)[strlen("broker-")] - 'a';
    bool is_copy = sky_message_property(message, "SKYLARK_PASSED_ON");
    bool is_first = !sky_message_reconsume_times(message);
    if (reader == PLAIN_POP && is_first) judge(m, d, s, group);
    model_count(m, "messages passed on", is_copy);
    if (is_copy || (reader == d->reader && is_shared(m, group))) model_use(m, "share", s);
    if (is_copy && (reader != d->reader || group_of(m, d)->is_ordered))
        ledger_fail(m->ledger, "order: %s received a copy of message %s",
                    m->history.readers[reader].name, s->id);
    for (struct instance *i = d->instances; i < d->instances + INSTANCES; i++) {
        if (i->consumer != consumer_current(m)) continue;
        if (!(i->version.kinds >> kind_of(m, s) & 1) && is_first)
            ledger_fail(m->ledger, "wrong: a consumer does not subscribe to message %s", s->id);
        note_receipt(m, d, i, s->topic, group);
    }
}

/* Excuses the unconsumed messages of these kinds; with `only_late`, those that can still be far. */
static void excuse(struct model *m, struct deployments *d, unsigned kinds, bool only_late)
{
    for (struct send *s = m->history.sends; s < m->history.sends + m->history.count; s++) {
        bool is_late = s->due_wall_ms || s->treatment == RETRY_LATER || !s->is_acknowledged;
        if (s->topic < TOPICS && kinds >> kind_of(m, s) & 1 && (is_late || !only_late))
            s->may_lose |= 1u << d->reader;
    }
}

static const struct send *find_missing(struct model *m, const struct deployments *d)
{
    for (const struct send *s = m->history.sends; s < m->history.sends + m->history.count; s++) {
        if (!(group_of(m, d)->topics >> s->topic & 1) || !(d->leaving >> kind_of(m, s) & 1))
            continue;
        if (!(s->may_lose >> d->reader & 1) && !s->is_consumed[d->reader] && !s->is_forbidden)
            return s;
    }
    return NULL;
}

static bool has_all(void *model)
{
    return !find_missing(model, model_state(model, "deployments"));
}

/* --- instances --- */

static void write_filter(struct version version, int topic, char out[static FILTER_BYTES])
{
    unsigned tags = tags_of(version, topic);
    int used = snprintf(out, FILTER_BYTES, "%s", version.uses_sql ? "=TAGS IN (" : "");
    for (int tag = 0; tag < TAGS; tag++) {
        if (!(tags >> tag & 1)) continue;
        const char *next = version.uses_sql ? ")" : "";
        if (tags >> (tag + 1)) next = version.uses_sql ? ", " : " || ";
        used += snprintf(out + used, FILTER_BYTES - (size_t)used,
                         version.uses_sql ? "'%s'%s" : "%s%s", tag_names[tag], next);
    }
}

/* A subscription that overlaps two disjoint ones gets their messages again. */
static void note_version(struct model *m, struct deployments *d, struct version version)
{
    for (int i = 0; i < d->version_count; i++)
        group_of(m, d)->may_repeat |= !(d->versions_seen[i] & version.kinds);
    d->versions_seen[d->version_count++ % 64] = version.kinds;
    if (d->version_count == 64) d->version_count = 0;
    for (const struct instance *i = d->instances; i < d->instances + INSTANCES; i++) {
        if (is_running(i) && !memcmp(&i->version.kinds, &version.kinds, sizeof version.kinds) &&
            i->version.uses_sql == version.uses_sql)
            return;
    }
    for (struct instance *i = d->instances; i < d->instances + INSTANCES; i++)
        memset(i->has_received, 0, sizeof i->has_received);
    /* A fault can let the new version reach a broker while no other is connected there. */
    if (!m->has_faults) return;
    stop_owing(d, ~version.kinds);
    excuse(m, d, ~version.kinds, false);
}

static void start_instance(struct model *m, struct deployments *d, struct version version)
{
    struct instance *instance = d->instances;
    while (is_running(instance))
        instance++;
    note_version(m, d, version);
    instance->version = version;
    for (int topic = 0; topic < TOPICS; topic++) {
        write_filter(version, topic, instance->texts[topic]);
        instance->filters[topic] = tags_of(version, topic) ? instance->texts[topic] : NULL;
    }
    log_info("sim.deploy instance=%d kinds=%03o sql=%d", (int)(instance - d->instances),
             version.kinds, version.uses_sql);
    consumer_switch(instance->consumer, true);
    model_run_for(m, SETTLE_MS);
    for (int group = 0; !m->has_faults && group < GROUPS - 1; group++)
        owe(m, d, version.kinds & ~(ALL_TAGS << TOPIC_LOCAL * TAGS), group);
}

static bool is_read_by_another(const struct deployments *d, const struct instance *one, int topic)
{
    for (const struct instance *i = d->instances; i < d->instances + INSTANCES; i++) {
        if (i != one && is_running(i) && tags_of(i->version, topic)) return true;
    }
    return false;
}

static void stop_instance(struct model *m, struct deployments *d, struct instance *instance)
{
    d->leaving = instance->version.kinds;
    for (const struct instance *i = d->instances; i < d->instances + INSTANCES; i++) {
        if (i != instance && is_running(i)) d->leaving &= ~i->version.kinds;
    }
    /* A removed topic keeps its lag, and so does a subscription that overlaps no other. An
     * operator would have to skip that before a drain. */
    m->blocks_drain |= d->leaving == instance->version.kinds;
    for (int topic = 0; topic < TOPICS; topic++) {
        unsigned tags = tags_of(instance->version, topic);
        m->blocks_drain |= tags && !is_read_by_another(d, instance, topic);
    }
    stop_owing(d, d->leaving);
    excuse(m, d, d->leaving, true);
    const struct send *missing = model_wait(m, has_all, m) ? NULL : find_missing(m, d);
    if (missing) ledger_fail(m->ledger, "lost: rolling lacks message %s", missing->id);
    consumer_switch(instance->consumer, false);
    d->leaving = 0;
}

/* The order of a key is kept only among subscriptions that overlap, so those all have tag a. */
static struct version draw_version(struct model *m, const struct deployments *d)
{
    struct version version = {.uses_sql = !model_draw(m, 4)};
    if (group_of(m, d)->is_ordered) version.kinds = (1u | model_draw(m, ALL_TAGS + 1));
    while (!version.kinds) {
        version.kinds = (unsigned)model_draw(m, ALL_TAGS + 1) << TOPIC_PLAIN * TAGS;
        if (!model_draw(m, 3))
            version.kinds |= (unsigned)model_draw(m, ALL_TAGS + 1) << TOPIC_LOCAL * TAGS;
    }
    return version;
}

static void pause_deployment(struct model *m)
{
    bool is_long = !model_draw(m, 16), was_sending = m->is_sending;
    m->busy_until_ms = sim_now_ms(m->sim) + STEP_MAX_MS;
    model_run_for(m, model_draw(m, STEP_MAX_MS));
    m->is_sending = false;
    model_run_for(m, is_long ? LONG_STEP_MS : 0);
    m->is_sending = was_sending;
}

/* Replaces some or all instances, so a difference can last, or be rolled back. */
static void deploy(struct model *m, void *state)
{
    struct deployments *d = state;
    struct version version = draw_version(m, d);
    const struct instance *other = &d->instances[model_draw(m, INSTANCES)];
    if (other->version.kinds && !model_draw(m, 3)) version = other->version;
    bool is_old[INSTANCES], is_partial = !model_draw(m, 3);
    for (int i = 0; i < INSTANCES; i++)
        is_old[i] = is_running(&d->instances[i]);
    for (int i = 0; i < INSTANCES && !ledger_violation(m->ledger); i++) {
        if (!is_old[i]) continue;
        start_instance(m, d, version);
        pause_deployment(m);
        stop_instance(m, d, &d->instances[i]);
        if (is_partial && model_draw(m, 2)) return;
    }
}

/* One instance is down until its subscription has ended. Its messages are still owed. */
static void interrupt(struct model *m, void *state)
{
    struct deployments *d = state;
    struct instance *instance = &d->instances[model_draw(m, INSTANCES)];
    bool was_sending = m->is_sending;
    if (!is_running(instance) || group_of(m, d)->is_ordered) return;
    log_info("sim.outage instance=%d", (int)(instance - d->instances));
    m->blocks_drain = true; /* A drain does not wait for a subscription that has ended. */
    consumer_switch(instance->consumer, false);
    for (int step = 0; step < 2; step++) {
        m->is_sending = was_sending;
        m->busy_until_ms = sim_now_ms(m->sim) + STEP_MAX_MS;
        model_run_for(m, model_draw(m, STEP_MAX_MS));
        m->is_sending = false;
        model_run_for(m, step ? SETTLE_MS : LONG_STEP_MS);
    }
    m->is_sending = was_sending;
    consumer_switch(instance->consumer, true);
    model_run_for(m, SETTLE_MS);
    model_count(m, "long outages of a consumer", 1);
}

/* --- the workload --- */

static void configure(struct model *m, void *state)
{
    struct deployments *d = state;
    bool is_ordered = !model_draw(m, 4);
    d->kind = (struct consumer_kind){.is_undisturbed = true};
    d->kind.is_simple = !model_draw(m, 3);
    d->kind.uses_grpc = !model_draw(m, 3);
    d->kind.sends_back = !is_ordered && !d->kind.uses_grpc && model_draw(m, 2);
    bool pops = d->kind.is_simple || d->kind.uses_grpc;
    struct reader_group group = {"rolling",
                                 is_ordered ? 1 << TOPIC_FIFO : PLAIN_TOPICS,
                                 pops,
                                 is_ordered,
                                 .is_external = true,
                                 .may_repeat = !pops};
    d->reader = history_add_reader(&m->history, &group);
    m->history.may_lose = 1u << d->reader;
    stop_owing(d, ~0u);
}

static void start(struct model *m, void *state)
{
    struct deployments *d = state;
    const struct reader_group *group = group_of(m, d);
    if (group->pops && group->is_ordered)
        command_run(m, "group create rolling --consume-message-orderly true");
    for (struct instance *i = d->instances; i < d->instances + INSTANCES; i++) {
        d->kind.filters = i->filters;
        i->consumer = consumer_add(m, d->reader, d->kind);
        consumer_switch(i->consumer, false);
    }
    struct version version = draw_version(m, d);
    for (int left = 1 + model_draw(m, INSTANCES - 1); left; left--)
        start_instance(m, d, version);
}

__typeof__(share_begin_read) __real_share_begin_read, __wrap_share_begin_read;

/* In release 0.4.0, a consumer passed the messages of the others. */
bool __wrap_share_begin_read(struct share_read *read, struct read_request *request)
{
    return !bug_is_planted("deployment-copies-nothing") && __real_share_begin_read(read, request);
}

__typeof__(catch_up_continue) __real_catch_up_continue, __wrap_catch_up_continue;

bool __wrap_catch_up_continue(struct absence *absence)
{
    return !bug_is_planted("outage-is-not-caught-up") && __real_catch_up_continue(absence);
}

const struct workload deployments_workload = {
    .name = "deployments",
    .percent = 25,
    .state_bytes = sizeof(struct deployments),
    .configure = configure,
    .start = start,
    .on_send = mark,
    .on_receive = on_receive,
    .operations = (const struct operation[]){{"deploy", deploy, .most_faults = 3},
                                             {"consumer-outage", interrupt, .most_faults = 3},
                                             {0}},
    .bugs =
        (const struct planted_bug[]){{"deployment-copies-nothing", "deployments", "lost: rolling"},
                                     {"outage-is-not-caught-up", "deployments", "lost: rolling"},
                                     {0}},
    .events = NAMES("messages owed to a changing group", "messages passed on",
                    "long outages of a consumer"),
    .features = NAMES("share"),
};

const struct preset deployments_preset = {
    "deployments",
    .workloads = "cluster,producers,consumers,deployments",
    .operations = "deploy,deploy,consumer-outage,deploy",
    .covering_seeds = 100,
    .quick_seeds = 8,
    .full_seeds = 200,
};

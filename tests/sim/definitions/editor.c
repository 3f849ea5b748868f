/* editor.c: the workload "definitions", and the preset that runs it alone at a high rate. */
#include "sim/definitions/editor.h"

#include "sim/group_faults.h"

enum {
    FAULTY_MS = 10000,
    POLL_MS = 100,
    QUIET_MS = 1200,
    RECOVERY_MS = 60000,
    SNAPSHOT_AGE_MS = 3000
};

static void start_group(struct replica_group *group)
{
    EACH_HOST(group, h)
    {
        host_start(h);
    }
}

static void start_last_group(void *editor)
{
    struct editor *ed = editor;
    if (ed->may_restore && model_draw(ed->model, 2))
        faults_split_last_group(ed);
    else
        start_group(ed->model->groups[GROUPS - 1]);
}

/* Returns what keeps the group from serving, or an empty text. */
static struct slice find_problem(struct editor *ed, int group)
{
    struct host *leader = editor_find_leader(ed, group);
    if (ed->model->groups[group]->is_switched_off) return SLICE("");
    EACH_HOST(ed->model->groups[group], h)
    {
        if (host_status(h).etcd_stale) return SLICE("its record is stale");
    }
    return leader && !leader->stopping ? host_status(leader).problem : SLICE("no leader");
}

/* Each thing must also show its number, or later reads would prove nothing. */
static void create_things(struct editor *ed)
{
    for (int thing = 0; thing < ed->thing_count; thing++) {
        const struct change *c = NULL;
        if (!things[thing].kind->changes[CREATE].code) continue;
        while (!(c && c->acknowledged) && sim_now_ms(ed->sim) < RECOVERY_MS) {
            if (c) model_run_for(ed->model, POLL_MS);
            if (find_problem(ed, 0).n) {
                model_run_for(ed->model, POLL_MS);
                continue;
            }
            c = &ed->history.changes[ed->history.change_count];
            editor_change(ed, thing, 0, CREATE);
            requests_wait(ed);
        }
        editor_read(ed, thing, 0);
        requests_wait(ed);
        if (!c || ed->seen[thing][0] != c->number)
            ledger_fail(ed->ledger, "stuck: %s cannot be created and read", things[thing].name);
    }
}

static void use_cluster(struct editor *ed)
{
    int group = model_draw(ed->model, GROUPS),
        thing = model_draw(ed->model, model_draw(ed->model, 4) ? ed->thing_count : TOPICS);
    int step = model_draw(ed->model, 16);
    if (!editor_uses_group(ed, group)) return;
    if (step < 4) {
        /* Often several groups change the thing at the same moment. */
        do {
            editor_change(ed, thing, group++ % GROUPS, (enum action)model_draw(ed->model, ACTIONS));
        } while (editor_uses_group(ed, group % GROUPS) && !model_draw(ed->model, 4));
    } else if (step < 9) {
        editor_read(ed, thing, group);
    } else if (step < 15) {
        editor_send(ed, model_draw(ed->model, TOPICS), group);
    } else {
        editor_repair(ed, group);
    }
}

static void note_repair(struct editor *ed)
{
    if (!ed->is_restored || !copies_equal_etcd(ed)) return;
    ed->is_restored = false;
    memset(ed->history.may_fork, 0, sizeof ed->history.may_fork);
}

static void run_faults(struct editor *ed)
{
    int64_t end_ms = sim_now_ms(ed->sim) + FAULTY_MS;
    int steps_per_fault = 15 + model_draw(ed->model, 40);
    while (sim_now_ms(ed->sim) < end_ms && !ledger_violation(ed->ledger)) {
        use_cluster(ed);
        if (!model_draw(ed->model, steps_per_fault)) {
            sim_run_for(ed->sim, model_draw(ed->model, 8));
            faults_inject(ed->model);
        }
        sim_run_for(ed->sim, model_draw(ed->model, 60));
        note_repair(ed);
    }
}

static void report_unsettled(struct editor *ed)
{
    for (int group = 0; group < GROUPS; group++) {
        struct slice problem = find_problem(ed, group);
        if (problem.n) ledger_fail(ed->ledger, "stuck: group %d: %.*s", group, SLICE_ARG(problem));
    }
    ledger_fail(ed->ledger, "diverged: the copies do not become equal to etcd");
}

static bool settle(struct editor *ed)
{
    int64_t deadline_ms = sim_now_ms(ed->sim) + RECOVERY_MS;
    for (int quiet_ms = 0; quiet_ms < QUIET_MS && !ledger_violation(ed->ledger);
         quiet_ms += POLL_MS) {
        bool is_whole = copies_equal_etcd(ed);
        for (int group = 0; group < GROUPS; group++)
            is_whole &= !find_problem(ed, group).n;
        if (ed->in_flight && !ed->model->is_sending) quiet_ms = 0;
        if (!is_whole) {
            quiet_ms = 0;
            editor_repair(ed, model_draw(ed->model, GROUPS));
        }
        if (sim_now_ms(ed->sim) > deadline_ms) report_unsettled(ed);
        model_run_for(ed->model, POLL_MS);
    }
    return !ledger_violation(ed->ledger);
}

static void compare_things(struct editor *ed)
{
    ed->history.is_settled = true;
    for (int i = 0; i < ed->thing_count * GROUPS; i++)
        if (editor_uses_group(ed, i % GROUPS)) editor_read(ed, i / GROUPS, i % GROUPS);
    requests_wait(ed);
    for (int i = 0; i < ed->thing_count * GROUPS; i++) {
        const int *seen = ed->seen[i / GROUPS];
        if (editor_uses_group(ed, i % GROUPS) && (seen[1] < 0 || seen[1] != seen[i % GROUPS]))
            ledger_fail(ed->ledger, "diverged: the groups have %s %d, %d and %d",
                        things[i / GROUPS].name, seen[0], seen[1], seen[2]);
    }
}

static void cut_power_of_leaders(struct editor *ed)
{
    for (int group = 0; group < GROUPS; group++) {
        struct host *leader = editor_find_leader(ed, group);
        if (leader)
            (leader->group->options.async_flush ? host_kill : host_cut_power)(leader, POLL_MS);
    }
}

/* The second comparison shows what the groups have saved. */
static void verify(struct model *m, void *state)
{
    struct editor *ed = state;
    if (!settle(ed)) return;
    compare_things(ed);
    if (m->has_faults) cut_power_of_leaders(ed);
    if (!settle(ed)) return;
    compare_things(ed);
    for (int i = 0; i < TOPICS * GROUPS; i++)
        editor_pull_all(ed, i / GROUPS, i % GROUPS);
    requests_wait(ed);
    ed->history.has_wrong_clock |= m->history.clock_error_ms > 0;
    history_check_messages(&ed->history);
    model_count(m, "changes acknowledged", ed->history.changes_acknowledged);
    model_count(m, "messages of live topics", ed->history.messages_required);
}

/* --- beside other workloads --- */

/* A paused rule or mirror would block a drain. */
static void configure(struct model *m, void *state)
{
    struct editor *ed = state;
    ed->model = m;
    ed->sim = m->sim;
    ed->ledger = ed->history.ledger = m->ledger;
    ed->first_group = model_state(m, "resizing") != NULL;
    ed->thing_count = ed->first_group ? THINGS - BRIDGES : THINGS;
}

static void start(struct model *m, void *state)
{
    struct editor *ed = state;
    ed->etcd = m->groups[0]->etcd;
    requests_open(ed);
    create_things(ed);
}

static void step(struct model *m, void *state)
{
    struct editor *ed = state;
    if (m->is_sending && !ed->is_restored && !model_draw(m, 6)) use_cluster(ed);
    note_repair(ed);
}

static void stop(struct model *m, void *state)
{
    (void)m;
    requests_close(state);
}

void editor_note_lost_site(struct model *m)
{
    struct editor *ed = model_state(m, "definitions");
    if (!ed) return;
    ed->snapshot = NULL;
    editor_restore_etcd(ed);
    memset(ed->epochs, 0, sizeof ed->epochs);
}

static bool may_restore_etcd(struct model *m, void *state)
{
    (void)state;
    return m->has_faults;
}

static void restore_etcd(struct model *m, void *state)
{
    struct editor *ed = state;
    if (!ed->snapshot && model_draw(m, 3)) editor_take_snapshot(ed);
    model_run_for(m, model_draw(m, SNAPSHOT_AGE_MS));
    editor_restore_etcd(ed);
    settle(ed);
}

/* None of these may cost the other workloads a message. */
static void update_shared(struct model *m, void *state)
{
    (void)state;
    const char *topic = m->history.topics[model_draw(m, TOPIC_COMPACTED)].name;
    const char *group = m->history.readers[model_draw(m, LATE_PULL)].name;
    command_run(m, "topic update %s --attributes +reserve.bytes=%d --yes", topic,
                INT32_MAX - model_draw(m, 1000));
    command_run(m, "group update %s --retry-max-times %d", group, 16 + model_draw(m, 16));
}

static const struct operation operations[] = {
    {"restore-etcd", restore_etcd, may_restore_etcd},
    {"update-shared", update_shared},
    {0},
};

static const struct planted_bug bugs[] = {
    {"repair-skips-tombstones", "definitions"},
    {"absence-deletes", "definitions"},
    {"successor-forgets-deletion", "definitions"},
    {0},
};

const struct workload definitions_workload = {
    .name = "definitions",
    .percent = 25,
    .needs = "users",
    .state_bytes = sizeof(struct editor),
    .configure = configure,
    .start = start,
    .step = step,
    .settle = verify,
    .stop = stop,
    .operations = operations,
    .bugs = bugs,
    .events =
        NAMES("changes acknowledged", "messages of live topics", "restores of etcd", "repairs"),
    .features = NAMES("definitions"),
};

/* --- the preset --- */

static void create_groups(struct model *m)
{
    int largest = model_draw(m, GROUPS);
    model_set(m, "autoCreateSubscriptionGroup=false");
    for (int i = 0; i < GROUPS; i++) {
        struct replica_group_options *o = &m->group_options[i];
        o->hosts = i == largest ? 3 : 1 + model_draw(m, 2);
        o->quiet = true;
        model_set(m, "minInSyncReplicas=%d", o->hosts > 1 ? 2 : 1);
        m->groups[i] = i ? replica_group_add(m->groups[0], o) : replica_group_new(m->ledger, o);
    }
}

/* A group is down while a topic is deleted and created again, so it never sees the tombstone. */
static void recreate_unseen(struct editor *ed, int group)
{
    int topic = TOPICS - 1, other = (group + 1) % GROUPS;
    editor_change(ed, topic, group, CREATE);
    settle(ed);
    editor_send(ed, topic, group);
    settle(ed);
    cluster_switch_group(ed->model->groups[group], false);
    editor_change(ed, topic, other, DELETE);
    settle(ed);
    editor_change(ed, topic, other, CREATE);
    requests_wait(ed);
    cluster_switch_group(ed->model->groups[group], true);
    if (!settle(ed)) return;
    for (int i = 0; i < ed->history.send_count; i++)
        ed->history.sends[i].is_found &= ed->history.sends[i].thing != topic;
    for (int i = 0; i < GROUPS; i++)
        editor_pull_all(ed, topic, i);
    requests_wait(ed);
    history_check_messages(&ed->history);
}

static void run(struct model *m)
{
    struct editor *ed = model_state(m, "definitions");
    create_groups(m);
    bool joins_late = !model_draw(ed->model, 4);
    ed->may_restore = model_draw(ed->model, 4);
    /* Tombstones must outlast the start of a group. */
    if (!joins_late && model_draw(ed->model, 2)) ed->tombstone_ms = 3000;
    for (int i = 0; i < GROUPS - joins_late; i++)
        start_group(ed->model->groups[i]);
    start(m, ed);
    if (joins_late) sim_after(ed->sim, model_draw(ed->model, FAULTY_MS), start_last_group, ed);
    if (ed->tombstone_ms) settle(ed);
    editor_take_snapshot(ed);
    run_faults(ed);
    ed->may_restore = false;
    group_faults_heal(m->groups[0]); /* Wrong clocks stay wrong. */
    verify(m, ed);
    if (!model_draw(m, 3)) recreate_unseen(ed, model_draw(m, GROUPS));
    stop(m, ed);
}

const struct preset definitions_preset = {
    .name = "definitions",
    .workloads = "definitions,definition-faults",
    .faults = "hit-leader,hit-group,hit-etcd,cut-connections",
    .operations = "",
    .run = run,
    .covering_seeds = 50,
    .quick_seeds = 10,
    .full_seeds = 200,
};

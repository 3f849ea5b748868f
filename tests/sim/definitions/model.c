/* model.c: the course of a run. seed_runner.h has the program's arguments. */
#include "sim/definitions/model.h"

#include "sim/seed_runner.h"

#include <stdio.h>
#include <stdlib.h>

enum { FAULTY_MS = 10000, POLL_MS = 100, QUIET_MS = 1200, RECOVERY_MS = 60000 };

static void create_groups(struct model *m)
{
    int largest = model_draw(m, GROUPS);
    for (int i = 0; i < GROUPS; i++) {
        int hosts = i == largest ? 3 : 1 + model_draw(m, 2);
        struct replica_group_options options = {
            .hosts = hosts,
            .quiet = true,
            .settings = {hosts > 1 ? "minInSyncReplicas=2" : "minInSyncReplicas=1",
                         "autoCreateSubscriptionGroup=false",
                         ("initAuthenticationUser={\"username\":\"" ROOT_USER
                          "\",\"password\":\"" ROOT_PASSWORD "\"}"),
                         "authenticationEnabled=true", "authorizationEnabled=true"},
        };
        m->groups[i] =
            i ? replica_group_add(m->groups[0], &options) : replica_group_new(m->ledger, &options);
    }
    m->etcd = m->groups[0]->etcd;
}

static void start_group(struct replica_group *group)
{
    EACH_HOST(group, h)
    {
        host_start(h);
    }
}

static void start_last_group(void *model)
{
    struct model *m = model;
    if (m->may_restore && model_draw(m, 2))
        faults_split_last_group(m);
    else
        start_group(m->groups[GROUPS - 1]);
}

/* Returns what keeps the group from serving, or an empty text. */
static struct slice find_problem(struct model *m, int group)
{
    struct host *leader = find_leader(m, group);
    EACH_HOST(m->groups[group], h)
    {
        if (host_status(h).etcd_stale) return SLICE("its record is stale");
    }
    return leader && !leader->stopping ? host_status(leader).problem : SLICE("no leader");
}

/* Each thing must also show its number, or later reads would prove nothing. */
static void create_things(struct model *m)
{
    for (int thing = 0; thing < THINGS; thing++) {
        const struct change *c = NULL;
        if (!things[thing].kind->changes[CREATE].code) continue;
        while (!(c && c->acknowledged) && sim_now_ms(m->sim) < RECOVERY_MS) {
            if (c) sim_run_for(m->sim, POLL_MS);
            if (find_problem(m, 0).n) {
                sim_run_for(m->sim, POLL_MS);
                continue;
            }
            c = &m->history.changes[m->history.change_count];
            client_change(m, thing, 0, CREATE);
            requests_wait(m);
        }
        client_read(m, thing, 0);
        requests_wait(m);
        if (!c || m->seen[thing][0] != c->number)
            ledger_fail(m->ledger, "stuck: %s cannot be created and read", things[thing].name);
    }
}

static void use_cluster(struct model *m)
{
    int group = model_draw(m, GROUPS), thing = model_draw(m, model_draw(m, 4) ? THINGS : TOPICS);
    int step = model_draw(m, 16);
    if (step < 4) {
        /* Often several groups change the thing at the same moment. */
        do {
            client_change(m, thing, group++ % GROUPS, (enum action)model_draw(m, ACTIONS));
        } while (!model_draw(m, 4));
    } else if (step < 9) {
        client_read(m, thing, group);
    } else if (step < 15) {
        client_send(m, model_draw(m, TOPICS), group);
    } else {
        client_repair(m, group);
    }
}

static void run_faults(struct model *m)
{
    int64_t end_ms = sim_now_ms(m->sim) + FAULTY_MS;
    int steps_per_fault = 15 + model_draw(m, 40);
    while (sim_now_ms(m->sim) < end_ms && !ledger_violation(m->ledger)) {
        use_cluster(m);
        if (!model_draw(m, steps_per_fault)) {
            sim_run_for(m->sim, model_draw(m, 8));
            faults_inject_one(m);
        }
        sim_run_for(m->sim, model_draw(m, 60));
        if (m->is_restored && copies_equal_etcd(m)) {
            m->is_restored = false;
            memset(m->history.may_fork, 0, sizeof m->history.may_fork);
        }
    }
}

static void report_unsettled(struct model *m)
{
    for (int group = 0; group < GROUPS; group++) {
        struct slice problem = find_problem(m, group);
        if (problem.n) ledger_fail(m->ledger, "stuck: group %d: %.*s", group, SLICE_ARG(problem));
    }
    ledger_fail(m->ledger, "diverged: the copies do not become equal to etcd");
}

static bool settle(struct model *m)
{
    int64_t deadline_ms = sim_now_ms(m->sim) + RECOVERY_MS;
    for (int quiet_ms = 0; quiet_ms < QUIET_MS && !ledger_violation(m->ledger);
         quiet_ms += POLL_MS) {
        bool is_whole = copies_equal_etcd(m);
        for (int group = 0; group < GROUPS; group++)
            is_whole &= !find_problem(m, group).n;
        if (m->in_flight) quiet_ms = 0;
        if (!is_whole) {
            quiet_ms = 0;
            client_repair(m, model_draw(m, GROUPS));
        }
        if (sim_now_ms(m->sim) > deadline_ms) report_unsettled(m);
        sim_run_for(m->sim, POLL_MS);
    }
    return !ledger_violation(m->ledger);
}

static void compare_things(struct model *m)
{
    m->history.is_settled = true;
    for (int i = 0; i < THINGS * GROUPS; i++)
        client_read(m, i / GROUPS, i % GROUPS);
    requests_wait(m);
    for (int thing = 0; thing < THINGS; thing++) {
        const int *seen = m->seen[thing];
        if (seen[0] < 0 || seen[0] != seen[1] || seen[0] != seen[2])
            ledger_fail(m->ledger, "diverged: the groups have %s %d, %d and %d", things[thing].name,
                        seen[0], seen[1], seen[2]);
    }
}

/* The second comparison shows what the groups have saved. */
static void verify(struct model *m)
{
    faults_heal(m);
    if (!settle(m)) return;
    memcpy(m->history.settled_epochs, m->epochs, sizeof m->epochs);
    compare_things(m);
    for (int group = 0; group < GROUPS; group++) {
        struct host *leader = find_leader(m, group);
        if (leader) host_cut_power(leader, POLL_MS);
    }
    if (!settle(m)) return;
    compare_things(m);
    for (int i = 0; i < TOPICS * GROUPS; i++)
        client_pull_all(m, i / GROUPS, i % GROUPS);
    requests_wait(m);
    history_check_messages(&m->history);
}

static void run_cluster(struct model *m)
{
    bool joins_late = !model_draw(m, 4);
    m->may_restore = model_draw(m, 4);
    /* Tombstones must outlast the start of a group. */
    if (!joins_late && model_draw(m, 2)) m->tombstone_ms = 3000;
    for (int i = 0; i < GROUPS - joins_late; i++)
        start_group(m->groups[i]);
    create_things(m);
    if (joins_late) sim_after(m->sim, model_draw(m, FAULTY_MS), start_last_group, m);
    if (m->tombstone_ms) settle(m);
    take_snapshot(m);
    run_faults(m);
    verify(m);
}

static struct model_result run(uint64_t seed, int bug)
{
    struct model *m = must_zero(sizeof *m);
    struct sim_options network = sim_options_default(seed);
    m->sim = sim_new(&network);
    m->ledger = m->history.ledger = ledger_new(m->sim);
    m->bug = (enum bug)bug;
    hooks_attach(m);
    create_groups(m);
    requests_open(m);
    run_cluster(m);
    struct model_result result = {
        .counts = {m->history.changes_acknowledged, m->history.messages_required,
                   m->epochs[0] + m->epochs[1] + m->epochs[2], m->restores, m->repairs},
        .turns = sim_turns(m->sim),
        .trace = sim_trace(m->sim),
    };
    snprintf(result.violation, sizeof result.violation, "%s", m->ledger->violation);
    requests_close(m);
    replica_group_free(m->groups[0]);
    ledger_free(m->ledger);
    sim_free(m->sim);
    free(m);
    return result;
}

int main(int argc, char **argv)
{
    static const char *const bug_names[BUG_COUNT] = {
        "none", "repair-skips-tombstones", "absence-deletes", "successor-forgets-deletion"};
    static const struct seeded_model model = {
        .run = run,
        .count_names = {"changes acknowledged", "messages of live topics", "epochs",
                        "restores of etcd", "repairs"},
        .bug_names = bug_names,
        .bug_count = BUG_COUNT,
    };
    return seed_runner_main(&model, argc, argv);
}

/* skylark admin replica replace: moves a failover group to other machines. Each round reads the
 * group's state and takes one step, so the command can be interrupted and repeated. */
#include "admin/replica/survey.h"

#include <inttypes.h>

enum {
    TIMEOUT_MS = 15000,
    ROUND_MS = 250,
    WAIT_DEFAULT_S = 3600,
    WAIT_MAX_S = 7 * 86400,
    ROUTE_POLL_DEFAULT_S = 35,
    ROUTE_POLL_MAX_S = 600,
    REFUSALS_MAX = 8,
};

/* Times are monotonic. */
struct replacement {
    struct slice old_names, new_names;
    int64_t give_up_ms;
    int64_t route_poll_ms;
    int64_t remove_from_ms;
    int refusals;
    struct replica_command_header command;
};

static bool is_named(struct slice names, const struct replica_status *replica)
{
    int64_t id;
    for (struct slice name; slice_split(&names, ',', &name);) {
        if (slice_to_i64(name, &id) ? id == replica->id : address_is_named(name, replica->address))
            return true;
    }
    return false;
}

/* Prefers a replica that has not been removed. */
static const struct replica_status *find_named(const struct replication_status *status,
                                               struct slice names)
{
    const struct replica_status *found = NULL;
    for (size_t i = 0; i < status->replicas.count && (!found || found->removed); i++) {
        if (is_named(names, &status->replicas.items[i])) found = &status->replicas.items[i];
    }
    return found;
}

static void survey_group(struct job *job);

static void begin_round(struct job *job)
{
    job_forget(job);
    missing_clear(job->admin, MISSING_ANY);
    admin_renew_deadline(job->admin);
    job_pause(job, ROUND_MS, survey_group);
}

static void wait_for(struct job *job, struct slice obstacle)
{
    const struct replacement *replacement = job->state;
    if (job_mono_ms(job) < replacement->give_up_ms) {
        begin_round(job);
        return;
    }
    job_fail(job,
             err_new(ERR_REFUSED, "%.*s; repeat the command to wait longer", SLICE_ARG(obstacle)));
}

/* A leader that has just taken over refuses until its followers have connected. */
static void on_commanded(struct job *job)
{
    struct replacement *replacement = job->state;
    const struct reply *reply = job->replies.list.items[0];
    if (reply->code && (reply_is_refusal(reply) || ++replacement->refusals > REFUSALS_MAX)) {
        job_end_with(job, &job->replies);
        return;
    }
    if (slice_eq(replacement->command.action, SLICE("transfer")))
        replacement->remove_from_ms = job_mono_ms(job) + replacement->route_poll_ms;
    begin_round(job);
}

static void send_command(struct job *job, const struct replica_report *leader, const char *action,
                         int64_t id)
{
    struct replacement *replacement = job->state;
    replacement->command =
        (struct replica_command_header){.action = slice_text(action), .replica_id = id};
    struct request request = {REQUEST_REPLICA_COMMAND, &replica_command_kind,
                              &replacement->command};
    job_ask(job, &leader->member->broker, &request, NULL);
    job_wait(job, on_commanded);
}

static err_t check_names(const struct replacement *replacement,
                         const struct replication_status *status)
{
    for (struct slice rest = replacement->old_names, name; slice_split(&rest, ',', &name);) {
        if (find_named(status, name)) continue;
        return err_new(
            ERR_NOT_FOUND,
            "the group has no replica \"%.*s\"; 'skylark admin replica status' lists them",
            SLICE_ARG(name));
    }
    for (struct slice rest = replacement->new_names, name; slice_split(&rest, ',', &name);) {
        const struct replica_status *replica = find_named(status, name);
        if (!name.n) return err_new(ERR_USAGE, "--with has an empty entry");
        if (replica && is_named(replacement->old_names, replica))
            return err_new(ERR_USAGE, "replica %" PRId64 " cannot replace itself", replica->id);
    }
    return NULL;
}

/* Returns why the old replicas are still needed, or an empty text. */
static struct slice find_obstacle(struct job *job, const struct replication_status *status)
{
    const struct replacement *replacement = job->state;
    for (struct slice rest = replacement->new_names, name; slice_split(&rest, ',', &name);) {
        const struct replica_status *replica = find_named(status, name);
        if (!replica || replica->removed || !replica->connected) {
            return job_text(job,
                            "%.*s has not joined the group: start it with the group's "
                            "configuration and an empty store",
                            SLICE_ARG(name));
        }
        if (replica->in_sync) continue;
        if (replica->offset >= 0) job_progress(job, replica->offset, status->max_offset);
        return job_text(job, "%.*s is still copying the log", SLICE_ARG(name));
    }
    int32_t staying = 0;
    for (size_t i = 0; i < status->replicas.count; i++) {
        const struct replica_status *replica = &status->replicas.items[i];
        staying +=
            replica->in_sync && replica->connected && !is_named(replacement->old_names, replica);
    }
    if (staying >= status->min_in_sync) return SLICE("");
    return job_text(
        job,
        "%d in-sync replicas must remain (minInSyncReplicas), but only %d would: start another",
        status->min_in_sync, staying);
}

static void report_success(struct job *job, const struct replica_report *leader)
{
    outcome_line(&job->outcome, "replicas replaced; the old ones can be switched off");
    outcome_text(&job->outcome, SLICE("brokerName"), leader->member->broker.name);
    outcome_number(&job->outcome, "leaderId", leader->status->leader_id);
    outcome_text(&job->outcome, SLICE("leaderAddr"), leader->status->leader_address);
    outcome_number(&job->outcome, "epoch", leader->status->epoch);
    job_end(job);
}

static void take_step(struct job *job, const struct replica_report *leader)
{
    const struct replacement *replacement = job->state;
    const struct replication_status *status = leader->status;
    const struct replica_status *self = replication_status_find(status, status->id);
    const struct replica_status *old = find_named(status, replacement->old_names);
    struct slice obstacle = find_obstacle(job, status);
    if (obstacle.n) {
        wait_for(job, obstacle);
    } else if (self && is_named(replacement->old_names, self)) {
        send_command(job, leader, "transfer", find_named(status, replacement->new_names)->id);
    } else if (old->removed) {
        report_success(job, leader);
    } else if (job_mono_ms(job) < replacement->remove_from_ms) {
        /* The former leader forwards for clients that still have the old route. */
        begin_round(job);
    } else {
        send_command(job, leader, "remove", old->id);
    }
}

/* A host tells which of several groups is meant. An id does not, because every group counts from 1.
 */
static bool has_old_host(const struct replacement *replacement, const struct replica_group *group)
{
    int64_t id;
    for (struct slice rest = replacement->old_names, name; slice_split(&rest, ',', &name);) {
        if (group->view && !slice_to_i64(name, &id) && find_named(group->view->status, name))
            return true;
    }
    return false;
}

static void keep_groups_of_old_hosts(const struct replacement *replacement,
                                     struct replica_survey *survey)
{
    size_t kept = 0;
    for (size_t i = 0; i < survey->groups.count; i++) {
        if (has_old_host(replacement, &survey->groups.items[i]))
            survey->groups.items[kept++] = survey->groups.items[i];
    }
    if (kept) survey->groups.count = kept;
}

static void on_surveyed(struct job *job)
{
    struct replica_survey survey = replica_survey_read(job);
    keep_groups_of_old_hosts(job->state, &survey);
    const struct replica_group *group = NULL;
    err_t e = replica_choose_group(&survey, &group);
    if (!e && group->view->status->role != REPLICA_LEADER) {
        wait_for(job, SLICE("the group has no leader that answers"));
        return;
    }
    if (!e) e = check_names(job->state, group->view->status);
    if (e) {
        job_fail(job, e);
    } else {
        take_step(job, group->view);
    }
}

static void survey_group(struct job *job)
{
    replica_survey_begin(job, on_surveyed);
}

static void replace(struct job *job)
{
    struct replacement *replacement = job_take(job, sizeof *replacement);
    int32_t wait_s = 0, route_poll_s = 0;
    replacement->old_names = job_param(job, "old");
    replacement->new_names = job_param(job, "with");
    err_t e = param_count(job->params, "wait", WAIT_DEFAULT_S, WAIT_MAX_S, &wait_s);
    if (!e) e = param_i32(job->params, "route-poll", ROUTE_POLL_DEFAULT_S, &route_poll_s);
    if (!e && (route_poll_s < 0 || route_poll_s > ROUTE_POLL_MAX_S))
        e = err_new(ERR_USAGE, "--route-poll must be from 0 to %d", ROUTE_POLL_MAX_S);
    if (!e && (!replacement->old_names.n || !replacement->new_names.n))
        e = err_new(ERR_USAGE, "name at least one old and one new replica");
    if (!e && admin_options(job->admin)->broker.p)
        e = err_new(ERR_USAGE, "the leader may change, so use --broker-name in place of --broker");
    if (e) {
        job_fail(job, e);
        return;
    }
    replacement->give_up_ms = job_mono_ms(job) + (int64_t)wait_s * 1000;
    replacement->route_poll_ms = (int64_t)route_poll_s * 1000;
    job->state = replacement;
    job_keep(job);
    survey_group(job);
}

static const struct param params[] = {
    {"old", NULL, PARAM_WORD, "OLD",
     "The replicas that leave: ids, hosts or HOST:PORT, separated by commas."},
    {"with", NULL, PARAM_NEEDED, "NEW",
     "The new replicas: ids, hosts or HOST:PORT, separated by commas."},
    {"wait", NULL, PARAM_VALUE, "SECONDS",
     "How long to wait for the new replicas (default: 3600)."},
    {"route-poll", NULL, PARAM_VALUE, "SECONDS",
     "How long an old leader forwards for its clients (default: 35)."},
    PARAM_BROKER_NAME("The broker group; needed if OLD does not tell."),
    {.name = NULL},
};

const struct command replica_replace_commands[] = {
    {
        .name = "replica replace",
        .params = params,
        .start = replace,
        .timeout_ms = TIMEOUT_MS,
        .summary = "Move a failover group to other machines, under the same name.",
        .help = "Start the new replicas with the group's configuration and empty stores. This\n"
                "command waits until they are in sync, moves the leadership if an old replica\n"
                "has it, and removes the old ones. The group keeps its name and its queues, so\n"
                "no key moves. The command can be interrupted and repeated.\n\n"
                "Example:\n"
                "  skylark admin replica replace mq1,mq2 --with mq4,mq5\n",
        .result = "message! brokerName leaderId:int leaderAddr epoch:int",
        .routes = API_ROUTES(
            {"POST", "/replicas/{brokerName}/replace", "replaceReplicas",
             API_PARAMS({"brokerName", .max = 255, .help = "Name of the failover group's brokers."},
                        {"old", .is_required = true}, {"with", .is_required = true},
                        {"wait", API_RANGE(1, WAIT_MAX_S)},
                        {"routePoll", API_RANGE(0, ROUTE_POLL_MAX_S)}),
             .kind = API_BACKGROUND}),
    },
    {.name = NULL},
};

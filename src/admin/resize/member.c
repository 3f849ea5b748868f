/* The jobs that only change a broker group's member record, which any leader can do. */
#include "admin/members/census.h"
#include "admin/resize/retire.h"
#include "admin/resize/rounds.h"

struct member_job {
    struct rounds rounds;
    struct slice name;
    struct request request;
    job_phase *on_changed;
    job_phase *on_census; /* Continues each round. */
    bool is_unfinished;   /* No leader has finished the removal yet. */
};

/* The group's own leader can count its messages, so it is preferred. After a removal no leader
 * lists the group, and any can confirm that. */
static const struct census_leader *choose_leader(const struct census *census, struct slice name)
{
    const struct census_leader *chosen = NULL;
    for (size_t i = 0; i < census->leaders.count; i++) {
        const struct census_leader *leader = &census->leaders.items[i];
        if (slice_eq(leader->broker.name, name)) return leader->foremost ? leader : NULL;
        if (!chosen) chosen = leader->foremost;
        for (size_t k = 0; k < leader->report.members.count; k++) {
            if (slice_eq(leader->report.members.items[k].name, name)) chosen = leader;
        }
    }
    return chosen;
}

static void on_reply(struct job *job)
{
    const struct member_job *change = job->state;
    if (job->replies.list.items[0]->code)
        rounds_judge_failure(job, job->replies.list.items[0]);
    else
        change->on_changed(job);
}

static void send_change(struct job *job)
{
    const struct member_job *change = job->state;
    const struct census_leader *leader = choose_leader(job->census, change->name);
    if (leader) {
        job_ask(job, &leader->broker, &change->request, NULL);
        job_wait(job, on_reply);
    } else if (!rounds_know_group(job, change->name)) {
        job_fail(job, rounds_unknown_group(change->name));
    } else if (job->census->failed.list.count) {
        rounds_judge_failure(job, job->census->failed.list.items[0]);
    } else {
        job_fail(job, err_new(ERR_REFUSED,
                              "no running broker shares its definitions with %.*s; to retire it, "
                              "check 'broker drain --dry-run', stop it, and run 'cluster forget'",
                              SLICE_ARG(change->name)));
    }
}

static void take_census(struct job *job)
{
    census_take(job, CENSUS_OF_BROKERS, ((struct member_job *)job->state)->on_census);
}

static void find_leaders(struct job *job)
{
    census_find_brokers(job, take_census);
}

static void start_change(struct job *job, struct request request, job_phase *on_changed)
{
    struct member_job *change = job->state = job_take(job, sizeof *change);
    *change = (struct member_job){.name = job_param(job, "name"), request, on_changed, send_change};
    rounds_start(job, find_leaders);
}

/* --- cancelling --- */

static void on_cancelled(struct job *job)
{
    outcome_line(&job->outcome,
                 "broker group %.*s is active; 'topic resize' gives ordered topics back to it",
                 SLICE_ARG(job_param(job, "name")));
    outcome_text(&job->outcome, SLICE("state"), slice_text(drain_state_names[DRAIN_ACTIVE]));
    job_end(job);
}

void retire_cancel(struct job *job)
{
    struct drain_broker_group_header *header = job_take(job, sizeof *header);
    header->name = job_param(job, "name");
    header->cancel = true;
    header_set(header, drain_broker_group, cancel);
    struct request request = {REQUEST_DRAIN_BROKER_GROUP, &drain_broker_group_kind, header};
    start_change(job, request, on_cancelled);
}

/* --- removing --- */

static void ask_to_forget(struct job *job);

/* A name server refuses until the group's last replica has unregistered. */
static void on_forgotten(struct job *job)
{
    struct member_job *change = job->state;
    for (size_t i = 0; i < job->replies.list.count; i++) {
        const struct reply *reply = job->replies.list.items[i];
        if (reply->code != ERR_REFUSED || reply_is_refusal(reply) || !rounds_have_time(job))
            continue;
        change->rounds.ask = ask_to_forget;
        rounds_continue(job);
        return;
    }
    for (size_t i = 0; i < job->replies.list.count; i++) {
        const struct reply *reply = job->replies.list.items[i];
        if (reply->code != ERR_NOT_SUPPORTED) job_good(job, reply);
    }
    missing_clear(job->admin, MISSING_ANY);
    bool may_be_listed = job->failures.list.count || change->is_unfinished;
    outcome_line(&job->outcome, "broker group %.*s is removed%s", SLICE_ARG(change->name),
                 may_be_listed ? ", but a name server may list it; repeat the command" : "");
    job_end(job);
}

static void ask_to_forget(struct job *job)
{
    struct forget_member_header *header = job_take(job, sizeof *header);
    header->name = job_param(job, "name");
    job_ask_names(job, &(struct request){REQUEST_FORGET_MEMBER, &forget_member_kind, header,
                                         .timeout_ms = job_probe_timeout_ms(job)});
    job_wait(job, on_forgotten);
}

static bool is_being_removed(const struct census *census, struct slice name)
{
    struct slice removed = slice_text(drain_state_names[DRAIN_REMOVED]);
    for (size_t i = 0; i < census->leaders.count; i++) {
        const struct definitions_report *report = &census->leaders.items[i].report;
        for (size_t k = 0; k < report->members.count; k++) {
            const struct member_progress *member = &report->members.items[k];
            if (slice_eq(member->name, name) && slice_eq(member->state, removed)) return true;
        }
    }
    return false;
}

/* The leaders list the group until its failover record has the mark of the removal. A replica that
 * starts before that still registers, and a name server that had forgotten the group would then
 * report it as down for ever. */
static void forget_when_finished(struct job *job)
{
    struct member_job *change = job->state;
    change->is_unfinished = is_being_removed(job->census, change->name);
    if (change->is_unfinished && rounds_have_time(job))
        rounds_continue(job);
    else
        ask_to_forget(job);
}

static void on_removal_committed(struct job *job)
{
    ((struct member_job *)job->state)->on_census = forget_when_finished;
    rounds_continue(job);
}

void retire_remove(struct job *job)
{
    struct remove_broker_group_header *header = job_take(job, sizeof *header);
    struct slice count = job_param(job, "give-up");
    header->name = job_param(job, "name");
    if (slice_eq(count, SLICE("all"))) {
        header->give_up = DRAIN_GIVE_UP_ALL;
    } else if (count.p && (!slice_to_i64(count, &header->give_up) || header->give_up < 0)) {
        job_fail(job, err_new(ERR_USAGE, "--give-up must be a number of messages, or \"all\""));
        return;
    }
    struct request request = {REQUEST_REMOVE_BROKER_GROUP, &remove_broker_group_kind, header};
    start_change(job, request, on_removal_committed);
}

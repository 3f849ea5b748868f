/* skylark admin cluster forget: removes a member that is gone for good from all lists. */
#include "admin/members/census.h"

static void ask_to_forget(struct job *job, const struct admin_broker *leader)
{
    struct forget_member_header *header = job_take(job, sizeof *header);
    struct request request = {leader ? REQUEST_FORGET_BROKER_GROUP : REQUEST_FORGET_MEMBER,
                              &forget_member_kind, header};
    header->name = job_param(job, "name");
    if (leader)
        job_ask(job, leader, &request, NULL);
    else
        job_ask_names(job, &request);
}

static void on_forgotten(struct job *job)
{
    for (size_t i = 0; i < job->replies.list.count; i++) {
        const struct reply *reply = job->replies.list.items[i];
        if (reply->code != ERR_NOT_SUPPORTED) job_good(job, reply);
    }
    outcome_line(&job->outcome, job->failures.list.count
                                    ? "some servers may still list the member; repeat the command"
                                    : "member forgotten");
    job_end(job);
}

static err_t check_is_gone(const struct census *census, struct slice name)
{
    size_t running = 0, gone = 0;
    for (size_t i = 0; name.n && i < census->members.count; i++) {
        const struct census_member *member = &census->members.items[i];
        bool is_broker = member->facts.kind == MEMBER_BROKER;
        bool has_address = !is_broker && slice_eq(member->facts.address, name);
        if (!has_address && !slice_eq(member->facts.name, name)) continue;
        if (is_broker ? member->is_whole_group : member->facts.state != MEMBER_UP)
            gone++;
        else
            running++;
    }
    if (gone) return NULL;
    if (running)
        return err_new(ERR_REFUSED, "%.*s is still registered; stop it first", SLICE_ARG(name));
    return err_new(ERR_NOT_FOUND,
                   "there is no member \"%.*s\"; 'skylark admin cluster status' lists them",
                   SLICE_ARG(name));
}

static void forget_everywhere(struct job *job)
{
    struct slice name = job_param(job, "name");
    err_t e = check_is_gone(job->census, name);
    if (e) {
        job_fail(job, e);
        return;
    }
    for (size_t i = 0; i < job->census->leaders.count; i++) {
        const struct census_leader *leader = &job->census->leaders.items[i];
        for (size_t k = 0; k < leader->report.members.count; k++) {
            if (slice_eq(leader->report.members.items[k].name, name))
                ask_to_forget(job, &leader->broker);
        }
    }
    ask_to_forget(job, NULL);
    job_wait(job, on_forgotten);
}

static void take_census(struct job *job)
{
    census_take(job, CENSUS_OF_ALL, forget_everywhere);
}

static void forget(struct job *job)
{
    if (admin_options(job->admin)->broker.p)
        job_fail(job, err_new(ERR_USAGE, "this command asks the name servers; leave out --broker"));
    else
        census_find_brokers(job, take_census);
}

static const struct param params[] = {
    {"name", NULL, PARAM_WORD, "NAME", "A broker group's name, or a proxy's name or address."},
    {.name = NULL},
};

const struct command member_forget_commands[] = {
    {
        .name = "cluster forget",
        .params = params,
        .start = forget,
        .asks = "stops reporting that this member is down:",
        .summary = "Forget a broker group or proxy that is gone for good.",
        .help = "Remove a broker group or a proxy that is down from the cluster's members, so\n"
                "that commands, 'doctor' and the metrics no longer miss it. No message is moved\n"
                "or deleted. A member that starts again is listed again.\n\n"
                "Example:\n"
                "  skylark admin cluster forget broker-c\n",
        .result = "message!",
    },
    {.name = NULL},
};

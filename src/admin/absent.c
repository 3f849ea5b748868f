#include "admin/absent.h"

#include "admin/lookup.h"

err_t absent_add_to_error(const struct job *job, err_t e)
{
    if (!job->absent.list.count) return e;
    return err_in(e, "without broker %.*s, which is down",
                  SLICE_ARG(job->absent.list.items[0].broker.name));
}

static bool may_be_missing(const struct topic_route *route, const struct admin_broker *group)
{
    bool shares_cluster = false;
    for (size_t i = 0; i < route->brokers.count; i++) {
        if (slice_eq(route->brokers.items[i].name, group->name)) return false;
        shares_cluster |= slice_eq(route->brokers.items[i].cluster, group->cluster);
    }
    return shares_cluster;
}

static void on_route(void *ctx, err_t e)
{
    struct job *job = ctx;
    if (e) {
        job_fail(job, err_code(e) == ERR_TOPIC_NOT_FOUND ? absent_add_to_error(job, e) : e);
        return;
    }
    struct slice only = slice_trim(job_param(job, "broker-name"));
    size_t kept = 0;
    for (size_t i = 0; i < job->absent.list.count; i++) {
        struct admin_failure down = job->absent.list.items[i];
        if (only.n && !slice_eq(only, down.broker.name)) continue;
        if (may_be_missing(&job->route, &down.broker)) job->absent.list.items[kept++] = down;
    }
    job->absent.list.count = kept;
    job_masters(job, job->surveyed);
}

static void find_route(struct job *job)
{
    if (job->absent.list.count)
        admin_find_route(job->admin, job->topic, &job->route, on_route, job);
    else
        job_topic_masters(job, job->topic, job->surveyed);
}

void absent_find_with_masters(struct job *job, struct slice topic, job_phase *next)
{
    job->topic = topic;
    job->surveyed = next;
    job_brokers(job, find_route);
}

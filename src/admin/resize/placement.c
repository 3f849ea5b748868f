#include "admin/resize/placement.h"

#include "admin/resize/rounds.h"
#include "codec/body/body_topic_config.h"

static void ask_group(struct job *job, struct placement *placement,
                      const struct route_broker *known)
{
    struct placement_group *group = placement->end++;
    group->master = rounds_master(job, known->name);
    group->master.cluster = known->cluster;
    if (!group->master.address.p) {
        struct reply *down = job_take(job, sizeof *down);
        *down = (struct reply){group->master, ERR_NETWORK, SLICE("it has no master now"), true};
        group->failure = down;
        return;
    }
    struct get_topic_config_header *header = job_take(job, sizeof *header);
    struct request request = {REQUEST_GET_TOPIC_CONFIG, &get_topic_config_kind, header,
                              .timeout_ms = job_probe_timeout_ms(job)};
    header->topic = placement->topic;
    job_ask(job, &group->master, &request, group);
    order_ask_status(job, &group->master, placement->topic, group);
}

void placement_ask(struct job *job, struct placement *placement)
{
    const struct cluster_info *cluster = &job->cluster;
    size_t count = cluster->brokers.count + cluster->absent.count;
    placement->first = placement->end = job_take(job, (count + 1) * sizeof *placement->first);
    placement->holder = NULL;
    placement->risks = (struct order_risks){placement->topic};
    for (size_t i = 0; i < cluster->brokers.count; i++)
        ask_group(job, placement, &cluster->brokers.items[i]);
    for (size_t i = 0; i < cluster->absent.count; i++)
        ask_group(job, placement, &cluster->absent.items[i]);
}

static void read_group(struct job *job, struct placement *placement, const struct reply *of_config,
                       const struct reply *of_layout)
{
    struct placement_group *group = (struct placement_group *)of_config->tag;
    struct topic_config config;
    group->status = order_read_status(job, of_layout);
    if (of_config->code == ERR_TOPIC_NOT_FOUND) return;
    group->has_topic = !of_config->code;
    if (of_config->code || of_layout->code)
        group->failure = of_config->code ? of_config : of_layout;
    if (group->failure || !job_read(job, of_config, &topic_config_bean, &config)) return;
    group->is_read_only = !(config.perm & PERM_WRITE);
    group->write_queues = group->is_read_only ? 0 : config.write_queues;
    group->read_queues = config.read_queues;
    order_note_risks(&placement->risks, &group->status);
    if (!placement->holder || group->write_queues > placement->holder->write_queues)
        placement->holder = group;
}

static bool is_named(const struct placement *placement, const struct placement_group *group)
{
    for (struct slice rest = placement->brokers, name; slice_split(&rest, ',', &name);) {
        if (slice_eq(slice_trim(name), group->master.name)) return true;
    }
    return false;
}

/* Only an ordered topic lists its groups. Any group that does not answer may have another. */
static bool is_needed(const struct placement *placement, const struct placement_group *group)
{
    const struct placement_group *holder = placement->holder;
    if (!holder || group->has_topic || is_named(placement, group)) return true;
    if (!holder->status.layout || !holder->status.is_shared)
        return !placement->brokers.p && slice_eq(holder->master.cluster, group->master.cluster);
    const struct layout_group *listed = order_find_group(holder->status.layout, group->master.name);
    return listed && listed->queues;
}

const struct reply *placement_read(struct job *job, struct placement *placement)
{
    for (size_t i = 0; i + 1 < job->replies.list.count; i += 2)
        read_group(job, placement, job->replies.list.items[i], job->replies.list.items[i + 1]);
    for (struct placement_group *group = placement->first; group < placement->end; group++) {
        if (group->failure && is_needed(placement, group)) return group->failure;
    }
    return NULL;
}

static err_t refuse_read_only(const struct placement_group *group)
{
    return err_new(ERR_REFUSED,
                   "the topic takes no messages on broker %.*s; first give it the permission RW "
                   "and a write queue with 'topic update'",
                   SLICE_ARG(group->master.name));
}

static err_t check_name(const struct placement *placement, struct slice name)
{
    for (struct placement_group *group = placement->first; group < placement->end; group++) {
        if (slice_eq(group->master.name, name))
            return group->is_read_only ? refuse_read_only(group) : NULL;
    }
    return rounds_unknown_group(name);
}

static bool shares_topic(const struct placement_group *holder, const struct placement_group *group)
{
    if (group == holder) return true;
    if (!holder->status.is_shared || !group->status.is_shared) return false;
    return !group->status.layout || order_find_group(group->status.layout, holder->master.name) ||
           order_find_group(holder->status.layout, group->master.name);
}

static err_t check_sharing(const struct placement *placement)
{
    for (struct placement_group *group = placement->first; group < placement->end; group++) {
        if (!group->write_queues && !group->wanted_queues) continue;
        if (shares_topic(placement->holder, group)) continue;
        return err_new(ERR_REFUSED,
                       "brokers %.*s and %.*s do not share their definitions; with etcd, run "
                       "'cluster adopt' first. Otherwise use 'topic update', and for an ordered "
                       "topic first stop its producers and wait for a lag of 0",
                       SLICE_ARG(placement->holder->master.name), SLICE_ARG(group->master.name));
    }
    return NULL;
}

static bool can_merge(const struct placement *placement)
{
    for (struct placement_group *group = placement->first; group < placement->end; group++) {
        if (group->wanted_queues && !group->status.can_merge) return false;
    }
    return true;
}

err_t placement_plan(struct placement *placement)
{
    if (!placement->holder)
        return err_new(ERR_TOPIC_NOT_FOUND, "topic \"%.*s\" does not exist on any broker",
                       SLICE_ARG(placement->topic));
    if (!placement->holder->write_queues && (placement->queues || placement->brokers.p))
        return refuse_read_only(placement->holder);
    for (struct slice rest = placement->brokers, name; slice_split(&rest, ',', &name);) {
        err_t e = check_name(placement, slice_trim(name));
        if (e) return e;
    }
    for (struct placement_group *group = placement->first; group < placement->end; group++) {
        if (placement->brokers.p ? !is_named(placement, group) : !group->write_queues) continue;
        int32_t present = group->write_queues ?: placement->holder->write_queues;
        group->wanted_queues = placement->queues ?: present;
    }
    /* A change that has just brought the topic to one group does refuse sends. */
    placement->risks.merges = can_merge(placement) && (placement_differs(placement) ||
                                                       !placement->holder->status.pause_left_ms);
    return placement_differs(placement) ? check_sharing(placement) : NULL;
}

bool placement_differs(const struct placement *placement)
{
    for (struct placement_group *group = placement->first; group < placement->end; group++) {
        if (group->write_queues != group->wanted_queues) return true;
    }
    return false;
}

/* survey.c: finds the brokers of the cluster that a file is about, and reads their definitions. */
#include "admin/definitions_file/plan.h"

#include "admin/rollout.h"

#include <stdlib.h>

static void read_tables(struct job *j)
{
    struct file_plan *plan = j->state;
    struct replies failed = {{NULL, 0}};
    bool has_master = false;
    size_t read_count = 0;
    inventory_read_tables(j, &plan->inventory);
    INVENTORY_EACH(&plan->inventory, h) {
        read_count += h->asked && !h->failure && !h->member.id;
        if (h->writer != h) continue;
        has_master |= !h->failure && !h->member.id;
        if (h->failure && !job_good(j, h->failure))
            *DECL_APPEND(plan->arena, failed.list) = h->failure;
    }
    plan->has_unread_brokers = read_count < rollout_group_names(j).count;
    if (has_master)
        plan->next(j);
    else
        job_end_with(j, &failed);
}

static void ask_tables(struct job *j)
{
    const struct file_plan *plan = j->state;
    inventory_read_reports(j);
    INVENTORY_EACH(&plan->inventory, h) {
        INVENTORY_EACH(&plan->inventory, other) {
            if (!h->writer && other->writer == other && holders_share(h, other)) h->writer = other;
        }
        if (!h->writer) h->asked = 0;
    }
    inventory_ask_tables(j, &plan->inventory, read_tables);
}

static bool is_writer(const struct job *j, const struct member *member)
{
    for (size_t i = 0; i < j->brokers.list.count; i++) {
        const struct member *writer = &j->brokers.list.items[i];
        if (writer->id == member->id && slice_eq(writer->broker.name, member->broker.name))
            return true;
    }
    return false;
}

static int by_name(const void *a, const void *b)
{
    const struct holder *x = a, *y = b;
    int order = slice_compare(x->member.broker.name, y->member.broker.name);
    return order ? order : (x->member.id > y->member.id) - (x->member.id < y->member.id);
}

/* Brokers that share their definitions may still differ in topics, groups and settings. */
static void add_holders(struct job *j, struct inventory *all, unsigned kinds)
{
    inventory_init(j, all, j->brokers.list.count + j->cluster.brokers.count);
    for (size_t i = 0; i < j->brokers.list.count; i++) {
        struct member writer = j->brokers.list.items[i];
        *all->end++ = (struct holder){writer, writer.id ? kinds & 1U << DECL_USER : kinds};
    }
    for (size_t i = 0; i < j->cluster.brokers.count; i++) {
        const struct route_broker *b = &j->cluster.brokers.items[i];
        struct member master = {{b->cluster, b->name, route_master_named(b, 1, b->name)}};
        if (master.broker.address.p && slice_eq(b->cluster, all->first->member.broker.cluster) &&
            !is_writer(j, &master))
            *all->end++ = (struct holder){master, kinds & ~(1U << DECL_USER | DECL_BRIDGES)};
    }
    qsort(all->first, (size_t)(all->end - all->first), sizeof *all->first, by_name);
    INVENTORY_EACH(all, h) {
        if (is_writer(j, &h->member)) h->writer = h;
    }
}

static void ask_reports(struct job *j)
{
    struct file_plan *plan = j->state;
    const struct member *writers = j->brokers.list.items;
    for (size_t i = 1; i < j->brokers.list.count; i++) {
        if (slice_eq(writers[i].broker.cluster, writers[0].broker.cluster)) continue;
        job_fail(j, err_new(ERR_USAGE,
                            "the name servers know several clusters (%.*s, %.*s); choose one with "
                            "--cluster",
                            SLICE_ARG(writers[0].broker.cluster),
                            SLICE_ARG(writers[i].broker.cluster)));
        return;
    }
    add_holders(j, &plan->inventory, plan->surveyed_kinds);
    inventory_ask_reports(j, &plan->inventory, ask_tables);
}

void file_survey(struct job *j, unsigned kinds, job_phase *next)
{
    struct file_plan *plan = j->state;
    plan->surveyed_kinds = kinds;
    plan->next = next;
    if (admin_options(j->admin)->broker.p)
        job_fail(j, err_new(ERR_USAGE, "a definitions file is about a whole cluster; give its "
                                       "name servers with -n, and no --broker"));
    else
        rollout_find_writers_and_slaves(j, ask_reports);
}

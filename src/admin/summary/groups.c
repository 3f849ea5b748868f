/* The listings of groups and of their consumers. */
#include "admin/summary/listing.h"

#include "admin/group/group.h"
#include "base/clamped.h"

static const struct request names_request = {.code = REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG};

static err_t read_names(struct job *job, const struct listings *all, struct listing *listing,
                        size_t *out_count)
{
    (void)all;
    struct group_table table;
    err_t error =
        bean_decode(&group_table_bean, listing->reply->body, job_arena(job), "answer", &table);
    if (error) return error;
    struct group_summary *rows = job_take(job, (table.groups.count + 1) * sizeof *rows);
    for (size_t i = 0; i < table.groups.count; i++) {
        rows[i] = group_summary_blank;
        rows[i].name = table.groups.items[i].name;
    }
    listing->groups.rows.items = rows;
    *out_count = listing->groups.rows.count = table.groups.count;
    return NULL;
}

static void ask_connections(struct job *job, const struct admin_broker *broker, struct slice group,
                            const void *tag)
{
    struct consumer_connections_header *header = job_take(job, sizeof *header);
    header->consumer_group = group;
    struct request request = {.code = REQUEST_GET_CONSUMER_CONNECTION_LIST,
                              .kind = &consumer_connections_kind,
                              .header = header};
    job_ask(job, broker, &request, tag);
}

/* --- groups --- */

static void ask_group(struct job *job, struct listing *listing, size_t row, const void *tag)
{
    const struct admin_broker *broker = &listing->reply->broker;
    struct slice group = listing->groups.rows.items[row].name;
    struct consume_stats_header *header = job_take(job, sizeof *header);
    header->consumer_group = group;
    struct request request = {
        .code = REQUEST_GET_CONSUME_STATS, .kind = &consume_stats_kind, .header = header};
    ask_connections(job, broker, group, tag);
    job_ask(job, broker, &request, tag);
}

static bool take_connections(struct job *job, struct group_summary *group,
                             const struct reply *reply)
{
    struct consumer_connections members;
    if (!reply_peek(job, reply, &consumer_connections_bean, &members)) return false;
    group->consumers = (int64_t)members.connections.count;
    if (!group->consumers) return true;
    group->version = members.connections.items[0].version;
    group->type = members.type;
    group->model = members.model;
    return true;
}

static bool take_progress(struct job *job, struct group_summary *group, const struct reply *reply)
{
    struct consume_stats stats;
    if (!reply_peek(job, reply, &consume_stats_bean, &stats)) return false;
    int64_t lag = 0;
    group->minute_tps = group->tps = stats.tps;
    for (size_t i = 0; i < stats.queues.count; i++) {
        int64_t diff = consume_lag(&stats.queues.items[i]);
        group->diff = clamped_plus(group->diff, diff);
        if (diff > 0) lag = clamped_plus(lag, diff);
    }
    if (group->model == MODEL_BROADCASTING || !(stats.queues.count || group->consumers))
        return true;
    group->lag = lag;
    if (!lag) group->lag_ms = 0;
    return true;
}

/* The age of a backlog stays unknown: it would take a request for each topic of each group. */
static bool take_group(struct job *job, struct listing *listing, size_t row, size_t nth,
                       const struct reply *reply)
{
    struct group_summary *group = &listing->groups.rows.items[row];
    if (!nth) {
        group->minute_tps = group->tps = 0;
        group->consumers = group->diff = 0;
    }
    if (reply->code == ERR_NOT_ONLINE || reply->code == ERR_GROUP_NOT_FOUND ||
        reply->code == ERR_TOPIC_NOT_FOUND || group->consumers < 0) {
        return true;
    }
    if (nth ? take_progress(job, group, reply) : take_connections(job, group, reply)) return true;
    struct slice name = group->name;
    *group = group_summary_blank;
    group->name = name;
    group->hidden = reply_is_refusal(reply);
    return group->hidden;
}

static err_t read_groups(struct job *job, struct listing *listing)
{
    return bean_decode(&group_summaries_bean, listing->reply->body, job_arena(job), "answer",
                       &listing->groups);
}

void listings_of_groups(struct job *job, struct group_summaries_header wanted, size_t by_name_max,
                        struct listings *out, job_phase *next)
{
    struct group_summaries_header *header = job_take(job, sizeof *header);
    *header = wanted;
    header_set(header, group_summaries, ages);
    header_set(header, group_summaries, diff);
    struct listing_kind kind = {
        .summaries = {.code = REQUEST_GET_GROUP_SUMMARIES,
                      .kind = &group_summaries_kind,
                      .header = header,
                      VISIBLE_ROWS_ONLY},
        .read_summaries = read_groups,
        .names = names_request,
        .read_names = read_names,
        .ask_row = ask_group,
        .take_row = take_group,
    };
    listings_ask(job, &kind, by_name_max, out, next);
}

void listings_of_named_groups(struct job *job, const struct group_summaries *rows,
                              struct listings *out, job_phase *next)
{
    struct listing_kind kind = {.ask_row = ask_group, .take_row = take_group};
    listings_ask_named(job, &kind, rows, out, next);
}

/* --- consumers --- */

static err_t read_consumers(struct job *job, struct listing *listing)
{
    return bean_decode(&consumer_summaries_bean, listing->reply->body, job_arena(job), "answer",
                       &listing->consumers);
}

static void ask_consumers(struct job *job, struct listing *listing, size_t row, const void *tag)
{
    ask_connections(job, &listing->reply->broker, listing->groups.rows.items[row].name, tag);
}

static bool take_consumers(struct job *job, struct listing *listing, size_t row, size_t nth,
                           const struct reply *reply)
{
    (void)nth;
    struct consumer_summaries *all = &listing->consumers;
    struct consumer_connections members;
    if (reply->code == ERR_NOT_ONLINE) return true;
    if (!reply_peek(job, reply, &consumer_connections_bean, &members)) return false;
    for (size_t i = 0; i < members.connections.count; i++) {
        struct consumer_summary *slot = arena_list_add(job_arena(job), (void **)&all->rows.items,
                                                       &all->rows.count, sizeof *slot);
        if (!slot) return false;
        slot->group = listing->groups.rows.items[row].name;
        slot->connection = members.connections.items[i];
    }
    return true;
}

void listings_of_consumers(struct job *job, struct listings *out, job_phase *next)
{
    struct listing_kind kind = {
        .summaries = {.code = REQUEST_GET_ALL_CONSUMERS, VISIBLE_ROWS_ONLY},
        .read_summaries = read_consumers,
        .names = names_request,
        .read_names = read_names,
        .ask_row = ask_consumers,
        .take_row = take_consumers,
    };
    listings_ask(job, &kind, SIZE_MAX, out, next);
}

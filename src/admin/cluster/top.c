/* The live rates and lags of a cluster: top. */
#include "admin/broker/broker.h"
#include "admin/cluster/top_history.h"
#include "admin/group/group.h"

#include <stdlib.h>

enum { LIMIT_DEFAULT = 10, LIMIT_MAX = 1000, NUMBER_TEXT_BYTES = 32 };

/* Each round asks a broker without summaries about every name, up to this many. */
enum { TOP_BY_NAME_MAX = 500 };

struct top {
    int32_t limit;
    struct replies replies;  /* to GET_TRAFFIC, or to its substitute; one for each broker */
    struct traffic *traffic; /* in the same order */
    struct traffic_sample total;
    bool lacks_history;
    struct listings topics;
    struct listings groups;
};

static const struct column broker_columns[] = {
    {"brokerName", CELL_TEXT}, {"brokerAddr", CELL_TEXT}, {"inTps", CELL_RATE},
    {"outTps", CELL_RATE},     {"lag", CELL_NUMBER},      {"sendLatencyP99Ms", CELL_RATE},
    {"diskRatio", CELL_RATE},
};
static const struct column topic_columns[] = {
    {"topic", CELL_TEXT}, {"inTps", CELL_RATE}, {"outTps", CELL_RATE}};
static const struct column group_columns[] = {
    {"group", CELL_TEXT}, {"consumers", CELL_NUMBER}, {"tps", CELL_RATE},
    {"lag", CELL_NUMBER}, {"lagMs", CELL_NUMBER},
};

/* --- the report --- */

/* The sum is 0 without groups, and unknown if a group could not be asked about. */
static struct lag_total sum_lag(const struct group_summaries *groups)
{
    struct lag_total total = {0, 0};
    for (size_t i = 0; i < groups->rows.count; i++) {
        const struct group_summary *group = &groups->rows.items[i];
        if (group_is_internal(group->name) || group->hidden) continue;
        if (group->consumers < 0) return LAG_TOTAL_EMPTY;
        lag_total_add(&total, group->lag, group->lag_ms);
    }
    return total;
}

static int64_t find_broker_lag(const struct top *top, struct slice address)
{
    for (size_t i = 0; i < top->groups.list.count; i++) {
        const struct listing *listing = &top->groups.list.items[i];
        if (listing->reply->code || !slice_eq(listing->reply->broker.address, address)) continue;
        return sum_lag(&listing->groups).lag;
    }
    return SUMMARY_UNKNOWN;
}

static void put_brokers(struct job *job, const struct top *top)
{
    struct table *table = OUTCOME_TABLE(&job->outcome, "brokers", broker_columns);
    for (size_t i = 0; i < top->replies.list.count; i++) {
        const struct admin_broker *broker = &top->replies.list.items[i]->broker;
        const struct traffic_sample *now = &top->traffic[i].now;
        row_text(table, broker->name);
        row_text(table, broker->address);
        row_known_rate(table, now->in_tps);
        row_known_rate(table, now->out_tps);
        row_known_number(table, find_broker_lag(top, broker->address));
        row_known_rate(table, now->send_p99_ms);
        row_known_rate(table, now->disk_ratio);
    }
}

static double activity_of(const struct topic_summary *topic)
{
    return (topic->in_tps > 0 ? topic->in_tps : 0) + (topic->out_tps > 0 ? topic->out_tps : 0);
}

static int busiest_first(const void *first, const void *second)
{
    const struct topic_summary *one = &((const struct topic_total *)first)->summary;
    const struct topic_summary *other = &((const struct topic_total *)second)->summary;
    int order = (activity_of(one) < activity_of(other)) - (activity_of(one) > activity_of(other));
    return order ? order : slice_compare(one->name, other->name);
}

static void put_topics(struct job *job, struct topic_totals *topics, size_t limit)
{
    struct table *table = OUTCOME_TABLE(&job->outcome, "topics", topic_columns);
    struct topic_total *rows = topics->rows.items;
    size_t active = 0;
    for (size_t i = 0; i < topics->rows.count; i++) {
        if (activity_of(&rows[i].summary) > 0) rows[active++] = rows[i];
    }
    qsort(rows, active, sizeof *rows, busiest_first);
    for (size_t i = 0; i < active && i < limit; i++) {
        row_text(table, rows[i].summary.name);
        row_known_rate(table, rows[i].summary.in_tps);
        row_known_rate(table, rows[i].summary.out_tps);
    }
}

static int most_lag_first(const void *first, const void *second)
{
    const struct group_summary *one = first;
    const struct group_summary *other = second;
    if (one->lag != other->lag) return one->lag < other->lag ? 1 : -1;
    int order = (one->tps < other->tps) - (one->tps > other->tps);
    return order ? order : slice_compare(one->name, other->name);
}

static void put_groups(struct job *job, struct group_summaries *groups, size_t limit)
{
    struct table *table = OUTCOME_TABLE(&job->outcome, "groups", group_columns);
    struct group_summary *rows = groups->rows.items;
    size_t active = 0;
    for (size_t i = 0; i < groups->rows.count; i++) {
        if (rows[i].lag > 0 || rows[i].consumers > 0 || rows[i].tps > 0) rows[active++] = rows[i];
    }
    qsort(rows, active, sizeof *rows, most_lag_first);
    for (size_t i = 0; i < active && i < limit; i++) {
        row_text(table, rows[i].name);
        row_known_number(table, rows[i].consumers);
        row_known_rate(table, rows[i].tps);
        row_known_number(table, rows[i].lag);
        row_known_number(table, rows[i].lag_ms);
    }
}

static bool has_answer(const struct listings *all)
{
    for (size_t i = 0; i < all->list.count; i++) {
        if (!all->list.items[i].reply->code) return true;
    }
    return false;
}

/* Sums the brokers that answered, and notes the others as failures. */
static struct traffic_sample sum_traffic(struct job *job, const struct top *top, bool *out_any)
{
    struct traffic_sample total = traffic_sample_blank;
    *out_any = false;
    for (size_t i = 0; i < top->replies.list.count; i++) {
        if (!job_good(job, top->replies.list.items[i])) continue;
        if (*out_any) {
            traffic_sample_add(&total, &top->traffic[i].now);
        } else {
            total = top->traffic[i].now;
        }
        *out_any = true;
    }
    return total;
}

static void put_report(struct job *job)
{
    const struct top *top = job->state;
    struct outcome *outcome = &job->outcome;
    struct traffic_sample now = top->total;
    bool has_topics = has_answer(&top->topics);
    bool has_groups = has_answer(&top->groups);
    listings_note_failures(job, &top->topics);
    listings_note_failures(job, &top->groups);
    struct topic_totals topics = total_topics(job, &top->topics, false);
    struct group_summaries groups = total_groups(job, &top->groups, false);
    struct lag_total lag = has_groups ? sum_lag(&groups) : LAG_TOTAL_EMPTY;
    outcome_time(outcome, "time", job->now_ms);
    outcome_known_rate(outcome, "inTps", now.in_tps);
    outcome_known_rate(outcome, "outTps", now.out_tps);
    outcome_known_number(outcome, "lag", lag.lag);
    outcome_known_number(outcome, "lagMs", lag.lag_ms);
    outcome_known_rate(outcome, "sendLatencyP99Ms", now.send_p99_ms);
    outcome_known_rate(outcome, "diskRatio", now.disk_ratio);
    outcome_known_number(outcome, "topicCount", has_topics ? (int64_t)topics.rows.count : -1);
    outcome_known_number(outcome, "groupCount", has_groups ? (int64_t)groups.rows.count : -1);
    put_brokers(job, top);
    put_topics(job, &topics, (size_t)top->limit);
    put_groups(job, &groups, (size_t)top->limit);
    if (param_has(job->params, "history")) {
        /* A history without some broker's share would understate the cluster's. */
        top_put_history(job, top->traffic, top->lacks_history ? 0 : top->replies.list.count);
    }
}

static void report(struct job *job)
{
    struct top *top = job->state;
    bool has_traffic;
    top->total = sum_traffic(job, top, &has_traffic);
    if (has_traffic || has_answer(&top->topics) || has_answer(&top->groups)) {
        job_compute(job, put_report, job_end);
    } else {
        job_end_with(job, &top->replies);
    }
}

/* --- asking --- */

static void ask_groups(struct job *job)
{
    struct top *top = job->state;
    struct group_summaries_header wanted = {.ages = true};
    listings_of_groups(job, wanted, TOP_BY_NAME_MAX, &top->groups, report);
}

/* Returns the first number of a value such as "12.5 3.0 1.0", or SUMMARY_UNKNOWN. */
static double read_number(const struct kv_table *table, const char *key)
{
    struct slice value = kv_value(table, key);
    char text[NUMBER_TEXT_BYTES] = "";
    char *end;
    if (value.n) memcpy(text, value.p, value.n < sizeof text ? value.n : sizeof text - 1);
    double number = strtod(text, &end);
    return end != text && number >= 0 && number < INT32_MAX ? number : SUMMARY_UNKNOWN;
}

static void read_runtime(const struct kv_table *table, struct traffic_sample *out)
{
    out->in_tps = read_number(table, "putTps");
    out->out_tps = read_number(table, "getTransferredTps");
    if (out->out_tps < 0) out->out_tps = read_number(table, "getTransferedTps");
    out->disk_ratio = read_number(table, "commitLogDiskRatio");
    /* These brokers report 0 when there were no sends. */
    double p99_ms = read_number(table, "putLatency99");
    if (p99_ms > 0) out->send_p99_ms = p99_ms;
}

static void take_runtime(struct job *job)
{
    struct top *top = job->state;
    for (size_t i = 0; i < job->replies.list.count; i++) {
        struct reply *reply = job->replies.list.items[i];
        struct traffic *traffic = (struct traffic *)reply->tag;
        struct kv_table table;
        top->replies.list.items[traffic - top->traffic] = reply;
        if (!reply->code && job_read(job, reply, &kv_table_bean, &table)) {
            read_runtime(&table, &traffic->now);
        }
    }
    /* A silent broker is not asked again. */
    size_t kept = 0;
    for (size_t i = 0; i < top->replies.list.count; i++) {
        if (!top->replies.list.items[i]->silent) {
            job->brokers.list.items[kept++] = job->brokers.list.items[i];
        }
    }
    job->brokers.list.count = kept;
    listings_of_topics(job, (struct topic_summaries_header){0}, TOP_BY_NAME_MAX, &top->topics,
                       ask_groups);
}

static void take_traffic(struct job *job)
{
    struct top *top = job->state;
    top->replies = job->replies;
    top->traffic = job_take(job, (top->replies.list.count + 1) * sizeof *top->traffic);
    for (size_t i = 0; i < top->replies.list.count; i++) {
        const struct reply *reply = top->replies.list.items[i];
        struct traffic *traffic = &top->traffic[i];
        if (reply->code || !job_read(job, reply, &traffic_bean, traffic)) {
            *traffic = (struct traffic){.now = traffic_sample_blank};
        }
        if (!reply_is_unsupported(reply)) continue;
        struct request request = {.code = REQUEST_GET_BROKER_RUNTIME_INFO,
                                  .timeout_ms = job_probe_timeout_ms(job)};
        top->lacks_history = true;
        job_ask(job, &reply->broker, &request, traffic);
    }
    job_wait(job, take_runtime);
}

static void ask_traffic(struct job *job)
{
    struct traffic_header *header = job_take(job, sizeof *header);
    header->history = param_has(job->params, "history");
    header_set(header, traffic, history);
    struct request request = {.code = REQUEST_GET_TRAFFIC,
                              .kind = &traffic_kind,
                              .header = header,
                              VISIBLE_ROWS_ONLY,
                              .timeout_ms = job_probe_timeout_ms(job)};
    job_ask_all(job, &request, take_traffic);
}

static void start_top(struct job *job)
{
    struct top *top = job_take(job, sizeof *top);
    err_t error = param_i32(job->params, "limit", LIMIT_DEFAULT, &top->limit);
    if (!error && (top->limit < 1 || top->limit > LIMIT_MAX)) {
        error = err_new(ERR_USAGE, "--limit must be between 1 and %d", LIMIT_MAX);
    }
    job->state = top;
    if (error) {
        job_fail(job, error);
    } else {
        job_brokers(job, ask_traffic);
    }
}

static const struct param params[] = {
    PARAM_INTERVAL(NULL, "Seconds between two rounds (default 2)."),
    PARAM_ROUNDS,
    {"limit", NULL, PARAM_VALUE, "N",
     "Show this many topics and groups (default 10, at most 1000)."},
    {"history", NULL, PARAM_SWITCH, NULL, "Add the samples of the last hour, 10 seconds apart."},
    {"cluster", NULL, PARAM_VALUE, "CLUSTER", "Only this cluster."},
    {.name = NULL},
};

#define SHAPE_RATES "inTps:number outTps:number lag:int sendLatencyP99Ms:number diskRatio:number"

const struct command top_commands[] = {
    {.name = "top",
     .params = params,
     .start = start_top,
     .timeout_ms = 6000,
     .interval_s = 2,
     .redraws = true,
     .summary = "Watch the rates and lags of brokers, topics and groups.",
     .help = "Watch the cluster's rates, lag, send latency and disk use, its busiest topics,\n"
             "and the groups with the most lag. On a terminal each round replaces the last;\n"
             "with --json each is one line. Rates are messages per second in the last 10 to\n"
             "20 seconds. lagMs is the age of the oldest message that is not consumed. An\n"
             "unknown value is shown as -, and is null in JSON. Java brokers keep no history\n"
             "and report no ages.\n\n"
             "Examples:\n"
             "  skylark admin top\n"
             "  skylark admin top --rounds 1 --history --json\n",
     .result =
         "time:time! " SHAPE_RATES
         " lagMs:int topicCount:int groupCount:int brokers:[brokerName brokerAddr " SHAPE_RATES
         "] topics:[topic! inTps:number outTps:number] groups:[group! consumers:int tps:number "
         "lag:int lagMs:int] history:[time:time! " SHAPE_RATES "]?",
     .routes = API_ROUTES({"GET", "/overview", "getOverview",
                           API_PARAMS({"history", API_BOOLEAN}, {"limit", API_RANGE(1, 1000)}),
                           .fixed_option = "rounds", .fixed_value = "1"})},
    {.name = NULL},
};

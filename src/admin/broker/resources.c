/* resources.c: `broker resources`, which takes its rates from two readings a second apart. */
#include "admin/command.h"
#include "admin/summary/totals.h"
#include "codec/body/body_resources.h"

enum { PAUSE_MS = 1000, US_PER_S = 1000000 };

static const struct column columns[] = {
    {"brokerName", CELL_TEXT},
    {"brokerAddr", CELL_TEXT},
    {"memoryBytes", CELL_NUMBER},
    {"mappedBytes", CELL_NUMBER},
    {"memoryLimitBytes", CELL_NUMBER},
    {"budgetUsedBytes", CELL_NUMBER},
    {"budgetBytes", CELL_NUMBER},
    {"cpus", CELL_RATE},
    {"diskReadRate", CELL_RATE},
    {"diskWriteRate", CELL_RATE},
    {"inRate", CELL_RATE},
    {"outRate", CELL_RATE},
};

/* The result is negative, which means unknown, if the broker has restarted in between. */
static double rate_of(int64_t before, int64_t after, double seconds)
{
    return seconds > 0 ? ((double)after - (double)before) / seconds : -1;
}

static void put_use(struct table *table, const struct resource_use *old,
                    const struct resource_use *now)
{
    double seconds = ((double)now->at_us - (double)old->at_us) / US_PER_S;
    row_known_number(table, now->memory_bytes ?: -1);
    row_known_number(table, now->mapped_bytes ?: -1);
    row_known_number(table, now->memory_limit_bytes ?: -1);
    row_known_number(table, now->budget_used_bytes);
    row_known_number(table, now->budget_bytes ?: -1);
    row_known_rate(table, rate_of(old->cpu_us, now->cpu_us, seconds) / US_PER_S);
    row_known_rate(table, rate_of(old->disk_read_bytes, now->disk_read_bytes, seconds));
    row_known_rate(table, rate_of(old->disk_written_bytes, now->disk_written_bytes, seconds));
    row_known_rate(table, rate_of(old->message_bytes_in, now->message_bytes_in, seconds));
    row_known_rate(table, rate_of(old->message_bytes_out, now->message_bytes_out, seconds));
}

static void report(struct job *job)
{
    struct table *table = OUTCOME_TABLE(&job->outcome, "brokers", columns);
    for (size_t i = 0; i < job->replies.list.count; i++) {
        const struct reply *reply = job->replies.list.items[i];
        struct resource_use now;
        if (!job_read(job, reply, &resource_use_bean, &now)) continue;
        row_text(table, reply->broker.name);
        row_text(table, reply->broker.address);
        put_use(table, reply->tag, &now);
    }
    table_sort(table, 2);
    job_end_with(job, job->replies.list.count ? &job->replies : job->state);
}

static void ask_again(struct job *job)
{
    const struct replies *first = job->state;
    admin_restart_deadline(job->admin);
    for (size_t i = 0; i < first->list.count; i++) {
        struct resource_use *old = job_take(job, sizeof *old);
        if (job_read(job, first->list.items[i], &resource_use_bean, old))
            job_ask(job, &first->list.items[i]->broker, &(struct request){REQUEST_GET_RESOURCE_USE},
                    old);
    }
    job_wait(job, report);
}

static void pause_after_first(struct job *job)
{
    struct replies *first = job->state = job_take(job, sizeof *first);
    *first = job->replies;
    admin_restart_deadline(job->admin);
    job_pause(job, PAUSE_MS, ask_again);
}

static void ask_first(struct job *job)
{
    struct request request = {REQUEST_GET_RESOURCE_USE, .timeout_ms = job_probe_timeout_ms(job)};
    job_ask_all(job, &request, pause_after_first);
}

static void show_resources(struct job *job)
{
    job_all_brokers(job, ask_first);
}

static const struct param params[] = {
    {"cluster", NULL, PARAM_VALUE, "CLUSTER", "Only this cluster."},
    {.name = NULL},
};

const struct command broker_resource_commands[] = {
    {.name = "broker resources",
     .params = params,
     .start = show_resources,
     .timeout_ms = 6000,
     .summary = "Show each broker's memory, processor use and I/O.",
     .help = "Show the memory, processor use and disk I/O of each broker's process, and the\n"
             "message bytes that the broker stores (inRate) and delivers (outRate). Rates are\n"
             "bytes per second, measured for one second. Followers are left out.\n\n"
             "Example:\n"
             "  skylark admin broker resources\n",
     .result = "brokers:[brokerName brokerAddr! memoryBytes:int mappedBytes:int "
               "memoryLimitBytes:int budgetUsedBytes:int budgetBytes:int cpus:number "
               "diskReadRate:number diskWriteRate:number inRate:number outRate:number]!",
     .routes = API_ROUTES({"GET", "/broker-resources", "listBrokerResources",
                           API_PARAMS(API_CLUSTER), .list = "brokers"})},
    {.name = NULL},
};

/* `quota usage`. */
#include "admin/command.h"
#include "codec/body/body_quota_usage.h"

/* clang-format off */
static const struct column columns[] = {
    {"kind", CELL_TEXT}, {"name", CELL_TEXT}, {"broker", CELL_TEXT},
    {"throttled", CELL_FLAG}, {"limitedBy", CELL_TEXT},
    {"messagesIn", CELL_NUMBER}, {"bytesIn", CELL_NUMBER},
    {"messagesOut", CELL_NUMBER}, {"bytesOut", CELL_NUMBER},
    {"connections", CELL_NUMBER}, {"waiting", CELL_NUMBER},
    {"topics", CELL_NUMBER}, {"groups", CELL_NUMBER}, {"retainedBytes", CELL_NUMBER},
    {"throttledMs", CELL_NUMBER}, {"refused", CELL_NUMBER}, {"dropped", CELL_NUMBER},
    {"messagesInLimit", CELL_NUMBER}, {"bytesInLimit", CELL_NUMBER},
    {"messagesOutLimit", CELL_NUMBER}, {"bytesOutLimit", CELL_NUMBER},
    {"connectionsLimit", CELL_NUMBER}, {"waitingLimit", CELL_NUMBER},
    {"topicsLimit", CELL_NUMBER}, {"groupsLimit", CELL_NUMBER}, {"retainedBytesLimit", CELL_NUMBER},
};
/* clang-format on */

enum { KEY_COLUMNS = 3, MAIN_COLUMNS = 9 };

static void put_row(struct table *table, const struct admin_broker *broker,
                    const struct usage_row *row)
{
    row_text(table, row->kind);
    row_text(table, row->name);
    row_text(table, broker->name.n ? broker->name : broker->address);
    row_flag(table, row->is_throttled);
    row_cell(table, (struct cell){row->limited_by.n ? CELL_TEXT : CELL_NONE, row->limited_by});
    for (size_t i = 0; i < QUOTA_LIMITS; i++) {
        row_number(table, row->used.of[i]);
    }
    row_number(table, row->throttled_ms);
    row_number(table, row->refused);
    row_number(table, row->dropped);
    for (size_t i = 0; i < QUOTA_LIMITS; i++) {
        int64_t limit = row->limits.of[i];
        row_cell(table, (struct cell){limit ? CELL_NUMBER : CELL_NONE, .number = limit});
    }
}

static void report_usage(struct job *job)
{
    const struct request *request = job->state;
    struct table *table = OUTCOME_TABLE(&job->outcome, "usage", columns);
    bool is_truncated = false;
    if (!request->body.n) table->spare_columns = table->width - MAIN_COLUMNS;
    for (size_t i = 0; i < job->replies.list.count; i++) {
        struct reply *reply = job->replies.list.items[i];
        struct usage_report report;
        if (reply->code == ERR_NOT_SUPPORTED) {
            reply->code = ERR_NONE; /* A Java broker has no quotas. */
        } else if (job_read(job, reply, &usage_report_bean, &report)) {
            is_truncated |= report.omitted > 0;
            for (size_t k = 0; k < report.rows.count; k++) {
                put_row(table, &reply->broker, &report.rows.items[k]);
            }
        }
    }
    table_sort(table, KEY_COLUMNS);
    if (is_truncated) outcome_flag(&job->outcome, "truncated", true);
    job_report_absent(job);
    job_end_with(job, &job->replies);
}

static void ask_usage(struct job *job)
{
    job_ask_all(job, job->state, report_usage);
}

static void show_usage(struct job *job)
{
    static const char *const options[QUOTA_SUBJECT_TYPES] = {
        [QUOTA_USER] = "user", [QUOTA_TOPIC] = "topic", [QUOTA_GROUP] = "group"};
    struct quota_subject subject = {0};
    for (enum quota_subject_type type = 0; type < QUOTA_SUBJECT_TYPES; type++) {
        struct slice name = job_param(job, options[type]);
        if (!name.p) continue;
        if (subject.name.p || !name.n) {
            job_fail(job, err_new(ERR_USAGE, "give one name, with --user, --topic or --group"));
            return;
        }
        subject = (struct quota_subject){type, name};
    }
    struct request *request = job->state = job_take(job, sizeof *request);
    *request = (struct request){REQUEST_GET_QUOTA_USAGE};
    if (subject.name.n) request->body = quota_key_format(subject, job_take(job, QUOTA_KEY_BYTES));
    job_brokers(job, ask_usage);
}

static const struct param usage_params[] = {
    {"user", NULL, PARAM_VALUE, "NAME", "Only this user, with all columns."},
    {"topic", NULL, PARAM_VALUE, "NAME", "Only this topic, with all columns."},
    {"group", NULL, PARAM_VALUE, "NAME", "Only this consumer group, with all columns."},
    {"cluster", NULL, PARAM_VALUE, "CLUSTER", "Only the broker groups of this cluster."},
    {.name = NULL},
};

const struct command quota_usage_commands[] = {
    {
        .name = "quota usage",
        .params = usage_params,
        .start = show_usage,
        .summary = "Show what users, topics and groups use, and who is throttled.",
        .help =
            "Show usage and limits on each broker group. Rates are per second, over the\n"
            "last 10 to 20 s. 'throttled' means slowed or refused in the last 10 s.\n"
            "Topics, groups and anonymous clients are counted only while a rate is limited.\n"
            "Without Get on the cluster, you see only yourself, your topics and your groups.\n\n"
            "Example:\n"
            "  skylark admin quota usage --user shop\n",
        .result = "usage:[kind! name! broker! throttled:bool! limitedBy messagesIn:int! "
                  "bytesIn:int! messagesOut:int! bytesOut:int! connections:int! waiting:int! "
                  "topics:int! groups:int! retainedBytes:int! throttledMs:int! refused:int! "
                  "dropped:int! messagesInLimit:int bytesInLimit:int messagesOutLimit:int "
                  "bytesOutLimit:int connectionsLimit:int waitingLimit:int topicsLimit:int "
                  "groupsLimit:int retainedBytesLimit:int]! truncated:bool?",
        .routes =
            API_ROUTES({"GET", "/quota-usage", "listQuotaUsage",
                        API_PARAMS({"user", .max = QUOTA_NAME_MAX_BYTES}, {"topic", API_NAME_RULE},
                                   {"group", API_NAME_RULE}, API_CLUSTER),
                        .list = "usage"}),
    },
    {.name = NULL},
};

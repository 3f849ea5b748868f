/* `quota set`, `quota list` and `quota delete`. */
#include "admin/broker/broker.h"
#include "admin/command.h"
#include "admin/rollout.h"
#include "base/map.h"
#include "base/text.h"
#include "codec/body/body_quota.h"

/* The options that name a subject, by its type and by whether it is the default. */
static const char *const subject_kinds[QUOTA_SUBJECT_TYPES][2] = {
    [QUOTA_USER] = {"user", "default-user"},
    [QUOTA_TOPIC] = {"topic", "default-topic"},
    [QUOTA_GROUP] = {"group", "default-group"},
};

/* The key has p NULL if no subject is given. */
static err_t read_subject(struct job *job, bool is_required, struct slice *out_key)
{
    struct slice key = {0};
    int given = 0;
    for (enum quota_subject_type type = 0; type < QUOTA_SUBJECT_TYPES; type++) {
        const char *const *kinds = subject_kinds[type];
        struct slice name = job_param(job, kinds[false]);
        bool is_default = param_has(job->params, kinds[true]);
        if (name.p && !name.n) return err_new(ERR_USAGE, "--%s needs a name", kinds[false]);
        if (!name.p && !is_default) continue;
        given += (name.p != NULL) + is_default;
        key = quota_key_format((struct quota_subject){type, name}, job_take(job, QUOTA_KEY_BYTES));
    }
    if (given > 1 || (is_required && !given)) {
        return err_new(ERR_USAGE, "give exactly one of --user, --topic, --group, --default-user, "
                                  "--default-topic and --default-group");
    }
    *out_key = key;
    return NULL;
}

/* --- set and delete --- */

static err_t read_limits(struct job *job, struct quota_values *values)
{
    bool has_limit = false;
    for (enum quota_limit limit = 0; limit < QUOTA_LIMITS; limit++) {
        const char *option = quota_limit_names[limit].option;
        struct slice text = job_param(job, option);
        if (!text.p) continue;
        if (!quota_value_parse(limit, text, &values->of[limit]))
            return err_new(ERR_USAGE, "--%s must be %s", option, quota_value_syntax(limit));
        has_limit = true;
    }
    return has_limit ? NULL : err_new(ERR_USAGE, "give at least one limit, such as --messages-in");
}

static void report_change(struct job *job)
{
    const struct request *request = job->state;
    struct quota_reply reply = {0};
    for (size_t i = 0; i < job->replies.list.count; i++) {
        struct reply *r = job->replies.list.items[i];
        if (r->code == ERR_NOT_SUPPORTED)
            r->text = SLICE("this broker has no quotas; they need Skylark 0.3.0 or later");
        if (r->code && text_contains(r->text, "default-user or default-topic;"))
            r->text = SLICE("this broker is too old for quotas of consumer groups; upgrade it");
        if (!r->code && r->body.n && !reply.warning.n) job_read(job, r, &quota_reply_bean, &reply);
    }
    if (reply.warning.n) outcome_text(&job->outcome, SLICE("warning"), reply.warning);
    broker_end_changes(job, request->code == REQUEST_PUT_QUOTA ? "quota set" : "quota deleted");
}

static void send_change(struct job *job)
{
    rollout_ask_all(job, job->state, report_change);
}

static void begin_change(struct job *job, int32_t code)
{
    struct quota_entry change = {.values = quota_no_change()};
    err_t e = read_subject(job, true, &change.key);
    if (!e && code == REQUEST_PUT_QUOTA) e = read_limits(job, &change.values);
    if (!e) e = quota_entry_check(&change);
    if (e) {
        job_fail(job, err_new(ERR_USAGE, "%s", err_text(e)));
        err_free(e);
        return;
    }
    struct request *request = job->state = job_take(job, sizeof *request);
    *request = (struct request){code, .body = job_encode(job, &quota_change_bean, &change)};
    rollout_find_writers(job, send_change);
}

static void set_quota(struct job *job)
{
    begin_change(job, REQUEST_PUT_QUOTA);
}

static void delete_quota(struct job *job)
{
    begin_change(job, REQUEST_DELETE_QUOTA);
}

/* --- list --- */

/* Brokers that disagree about a subject get a row each. */
struct quota_row {
    const struct quota_entry *entry;
    struct buf brokers;
};

static void add_to_row(struct job *job, struct map *rows, const struct quota_entry *entry,
                       const struct admin_broker *broker)
{
    struct buf key = BUF_EMPTY;
    buf_put_slice(&key, entry->key);
    quota_spec_encode(&entry->values, &key);
    struct quota_row *row = map_get(rows, buf_slice(&key));
    if (row) {
        buf_put_text(&row->brokers, ", ");
    } else {
        row = job_take(job, sizeof *row);
        row->entry = entry;
        map_put(rows, buf_slice(&key), row);
    }
    buf_put_slice(&row->brokers, broker->name.n ? broker->name : broker->address);
    buf_done(&key);
}

static void put_row(struct job *job, struct table *table, const struct quota_row *row)
{
    struct quota_subject subject;
    err_t e = quota_key_parse(row->entry->key, &subject);
    if (e) {
        err_drop(e, "a later release may have other subjects");
        return;
    }
    row_text(table, slice_text(subject_kinds[subject.type][!subject.name.n]));
    row_cell(table, (struct cell){subject.name.n ? CELL_TEXT : CELL_NONE, subject.name});
    for (enum quota_limit limit = 0; limit < QUOTA_LIMITS; limit++) {
        int64_t value = row->entry->values.of[limit];
        row_cell(table, (struct cell){value ? CELL_NUMBER : CELL_NONE, .number = value});
    }
    row_text(table, job_copy(job, buf_slice(&row->brokers)));
}

/* Takes the rows. */
static void put_rows(struct job *job, struct map *rows)
{
    static const struct column columns[] = {
        {"kind", CELL_TEXT},
        {"name", CELL_TEXT},
        {"messagesIn", CELL_NUMBER},
        {"bytesIn", CELL_NUMBER},
        {"messagesOut", CELL_NUMBER},
        {"bytesOut", CELL_NUMBER},
        {"connections", CELL_NUMBER},
        {"waiting", CELL_NUMBER},
        {"topics", CELL_NUMBER},
        {"groups", CELL_NUMBER},
        {"retainedBytes", CELL_NUMBER},
        {"brokers", CELL_TEXT},
    };
    struct table *table = OUTCOME_TABLE(&job->outcome, "quotas", columns);
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(rows, &at));) {
        struct quota_row *row = entry->value;
        put_row(job, table, row);
        buf_done(&row->brokers);
    }
    map_done(rows);
    table_sort(table, 2);
}

static void report_quotas(struct job *job)
{
    const struct slice *wanted = job->state;
    struct map rows = MAP_EMPTY;
    for (size_t i = 0; i < job->replies.list.count; i++) {
        struct reply *r = job->replies.list.items[i];
        struct quota_list list;
        if (r->code == ERR_NOT_SUPPORTED) {
            r->code = ERR_NONE; /* A Java broker has no quotas. */
        } else if (job_read(job, r, &quota_list_bean, &list)) {
            for (size_t k = 0; k < list.quotas.count; k++) {
                if (!wanted->p || slice_eq(*wanted, list.quotas.items[k].key))
                    add_to_row(job, &rows, &list.quotas.items[k], &r->broker);
            }
        }
    }
    put_rows(job, &rows);
    job_report_absent(job);
    job_end_with(job, &job->replies);
}

static void ask_quotas(struct job *job)
{
    job_ask_all(job, &(struct request){REQUEST_GET_QUOTAS}, report_quotas);
}

static void list_quotas(struct job *job)
{
    job->state = job_take(job, sizeof(struct slice));
    err_t e = read_subject(job, false, job->state);
    if (e) {
        job_fail(job, e);
    } else {
        job_brokers(job, ask_quotas);
    }
}

/* clang-format off */
#define SUBJECT_PARAMS \
    {"user", NULL, PARAM_VALUE, "NAME", "The quota of this user."}, \
    {"topic", NULL, PARAM_VALUE, "NAME", "The quota of this topic."}, \
    {"group", NULL, PARAM_VALUE, "NAME", "The quota of this consumer group."}, \
    {"default-user", NULL, PARAM_SWITCH, NULL, "The default for each user."}, \
    {"default-topic", NULL, PARAM_SWITCH, NULL, "The default for each topic."}, \
    {"default-group", NULL, PARAM_SWITCH, NULL, "The default for each consumer group."}, \
    {"cluster", NULL, PARAM_VALUE, "CLUSTER", "Only the broker groups of this cluster."}
#define API_SUBJECT \
    {"user", .max = QUOTA_NAME_MAX_BYTES}, {"topic", API_NAME_RULE}, {"group", API_NAME_RULE}, \
    {"defaultUser", API_BOOLEAN}, {"defaultTopic", API_BOOLEAN}, {"defaultGroup", API_BOOLEAN}, \
    API_CLUSTER
#define API_COUNT(name) {name, .pattern = "^([1-9][0-9]{0,11}|unlimited|default)$"}
#define API_SIZE(name) {name, .pattern = "^([1-9][0-9]{0,12}[KMG]?|unlimited|default)$"}
/* clang-format on */

static const struct param subject_params[] = {SUBJECT_PARAMS, {.name = NULL}};

static const struct param set_params[] = {
    SUBJECT_PARAMS,
    {"messages-in", NULL, PARAM_VALUE, "N", "Messages sent per second."},
    {"bytes-in", NULL, PARAM_VALUE, "BYTES", "Body bytes sent per second."},
    {"messages-out", NULL, PARAM_VALUE, "N", "Messages received per second."},
    {"bytes-out", NULL, PARAM_VALUE, "BYTES", "Body bytes received per second."},
    {"connections", NULL, PARAM_VALUE, "N", "Open connections of a user."},
    {"waiting", NULL, PARAM_VALUE, "N", "Requests of a user that wait for messages."},
    {"topics", NULL, PARAM_VALUE, "N", "Topics that a user has created."},
    {"groups", NULL, PARAM_VALUE, "N", "Consumer groups that a user has created."},
    {"retained-bytes", NULL, PARAM_VALUE, "BYTES", "Retained MQTT messages of a user."},
    {.name = NULL},
};

const struct command quota_commands[] = {
    {
        .name = "quota set",
        .params = set_params,
        .start = set_quota,
        .summary = "Set limits for a user, a topic, a consumer group or a default.",
        .help = "Set limits, which hold on each broker group. Those that you leave out stay.\n"
                "A value is a number, 'unlimited', or 'default' to remove the limit.\n"
                "Bytes may end in K, M or G, which are powers of 1024.\n"
                "A topic has only the four rates, and a consumer group the two rates out.\n"
                "The other limits bind authenticated users.\n\n"
                "Example:\n"
                "  skylark admin quota set --default-user --bytes-in 10M --topics 100\n",
        .result = SHAPE_CHANGED " warning?",
        .routes = API_ROUTES(
            {"PUT", "/quotas", "setQuota",
             API_PARAMS(API_SUBJECT, API_COUNT("messagesIn"), API_SIZE("bytesIn"),
                        API_COUNT("messagesOut"), API_SIZE("bytesOut"), API_COUNT("connections"),
                        API_COUNT("waiting"), API_COUNT("topics"), API_COUNT("groups"),
                        API_SIZE("retainedBytes")),
             .one_of = "user|topic|group|defaultUser|defaultTopic|defaultGroup"}),
    },
    {
        .name = "quota list",
        .params = subject_params,
        .start = list_quotas,
        .summary = "List the quotas.",
        .help = "List the quotas, and the brokers that have them. -1 means unlimited.\n"
                "Without a right on the cluster, you see only those that apply to you.\n\n"
                "Example:\n"
                "  skylark admin quota list\n",
        .result = "quotas:[kind! name messagesIn:int bytesIn:int messagesOut:int bytesOut:int "
                  "connections:int waiting:int topics:int groups:int retainedBytes:int brokers!]!",
        .routes =
            API_ROUTES({"GET", "/quotas", "listQuotas", API_PARAMS(API_SUBJECT), .list = "quotas"}),
    },
    {
        .name = "quota delete",
        .params = subject_params,
        .start = delete_quota,
        .summary = "Remove all limits of a user, a topic, a consumer group or a default.",
        .result = SHAPE_CHANGED,
        .routes = API_ROUTES({"DELETE", "/quotas", "deleteQuota", API_PARAMS(API_SUBJECT)}),
    },
    {.name = NULL},
};

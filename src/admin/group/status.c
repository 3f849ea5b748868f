/* What members of a group say of themselves: consumerStatus, group consumer, subscription check. */
#include "admin/group/detail.h"
#include "admin/group/group.h"
#include "base/map.h"
#include "base/text.h"
#include "codec/body/body_running.h"

#include <stdlib.h>

struct told {
    struct slice client;
    struct client_running info;
};

struct state {
    struct consumer_connections members;
    struct told *told;                  /* of those that answered */
    size_t count;
    struct replies answers;             /* of the members */
    struct slice difference;            /* as the brokers find it; empty: none */
    bool is_compared;                   /* by all brokers */
};

/* --- asking members, each by a broker that it is connected to --- */

static void ask_member(struct job *j, const struct admin_broker *b, struct slice client, bool stacks)
{
    struct running_info_header *h = job_take(j, sizeof *h);
    struct slice *tag = job_take(j, sizeof *tag);
    *tag = client;
    *h = (struct running_info_header){.client_id = client, .consumer_group = group_name(j), .jstack_enable = stacks};
    header_set(h, running_info, jstack_enable);
    struct request r = {.code = REQUEST_GET_CONSUMER_RUNNING_INFO, .kind = &running_info_kind, .header = h};
    job_ask(j, b, &r, tag);
}

static void take_told(struct job *j, struct state *s)
{
    s->told = job_take(j, (j->replies.list.count + 1) * sizeof *s->told);
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct told *t = &s->told[s->count];
        t->client = *(const struct slice *)j->replies.list.items[i]->tag;
        if (job_read(j, j->replies.list.items[i], &client_running_bean, &t->info)) s->count++;
    }
}

/* --- do they agree? --- */

static const struct subscription *find_subscription(const struct client_running *info, struct slice topic)
{
    for (size_t i = 0; i < info->subscriptions.count; i++)
        if (slice_eq(info->subscriptions.items[i].topic, topic)) return &info->subscriptions.items[i];
    return NULL;
}

static const struct column disagreement_columns[] = {
    {"topic", CELL_TEXT}, {"clientId", CELL_TEXT}, {"subExpression", CELL_TEXT}, {"otherClientId", CELL_TEXT},
    {"otherSubExpression", CELL_TEXT},
};

static void put_disagreement(struct table *t, const struct told *a, const struct told *b, const struct subscription *x,
                             const struct subscription *y)
{
    row_text(t, x ? x->topic : y->topic);
    row_text(t, a->client);
    row_text(t, x ? x->expression : (struct slice){NULL, 0});
    row_text(t, b->client);
    row_text(t, y ? y->expression : (struct slice){NULL, 0});
}

/* Each member that reports subscriptions against the first such one. */
static size_t compare(struct table *t, const struct state *s)
{
    const struct told *first = s->told;
    for (size_t i = 1; i < s->count; i++) {
        const struct told *other = &s->told[i];
        if (!first->info.subscriptions.count) first = other;
        if (!other->info.subscriptions.count) continue;
        for (size_t k = 0; k < first->info.subscriptions.count; k++) {
            const struct subscription *x = &first->info.subscriptions.items[k], *y = find_subscription(&other->info, x->topic);
            if (!y || !slice_eq(x->expression, y->expression)) put_disagreement(t, first, other, x, y);
        }
        for (size_t k = 0; k < other->info.subscriptions.count; k++)
            if (!find_subscription(&first->info, other->info.subscriptions.items[k].topic))
                put_disagreement(t, first, other, NULL, &other->info.subscriptions.items[k]);
    }
    return table_rows(t);
}

static size_t count_reports(const struct state *s)
{
    size_t count = 0;
    for (size_t i = 0; i < s->count; i++) count += s->told[i].info.subscriptions.count > 0;
    return count;
}

/* A gRPC consumer reports no subscriptions, so only a broker can compare it with the others. */
static void report_agreement(struct job *j, const struct state *s)
{
    size_t reported = count_reports(s), n = 0;
    bool is_complete = reported == s->members.connections.count || s->members.connections.count == 1;
    bool is_known = is_complete || s->is_compared;
    if (reported > 1 || (!s->difference.n && is_known))
        n = compare(OUTCOME_TABLE(&j->outcome, "disagreements", disagreement_columns), s);
    if (!n && s->difference.n) outcome_text(&j->outcome, SLICE("subscriptionDifference"), s->difference);
    bool differ = n || s->difference.n;
    if (differ || is_known) outcome_flag(&j->outcome, "subscriptionsAgree", !differ);
    else outcome_text(&j->outcome, SLICE("notChecked"), SLICE("not every consumer has reported its subscriptions"));
    j->bad |= differ;
}

/* --- consumerStatus --- */

static const struct column told_columns[] = {{"clientId", CELL_TEXT}, {"version", CELL_TEXT}, {"consumeType", CELL_TEXT},
                                             {"queues", CELL_NUMBER},
                                             {"cachedMsgCount", CELL_NUMBER}};

static struct slice property(const struct client_running *info, const char *key)
{
    for (size_t i = 0; i < info->properties.count; i++)
        if (slice_eq(info->properties.items[i].key, slice_text(key))) return info->properties.items[i].value;
    return (struct slice){NULL, 0};
}

static void report_all(struct job *j, const struct state *s)
{
    struct table *t = OUTCOME_TABLE(&j->outcome, "members", told_columns);
    for (size_t i = 0; i < s->count; i++) {
        const struct client_running *info = &s->told[i].info;
        int64_t cached = 0;
        for (size_t k = 0; k < info->queues.count; k++) cached += info->queues.items[k].state.cached;
        row_text(t, s->told[i].client);
        row_text(t, property(info, "PROP_CLIENT_VERSION"));
        row_text(t, property(info, "PROP_CONSUME_TYPE"));
        row_number(t, (int64_t)info->queues.count);
        row_number(t, cached);
    }
    report_agreement(j, s);
}

static const struct column queue_columns[] = {
    {"topic", CELL_TEXT}, {"brokerName", CELL_TEXT}, {"queueId", CELL_NUMBER}, {"commitOffset", CELL_NUMBER},
    {"cachedMsgCount", CELL_NUMBER},
    {"lastPullTimestamp", CELL_TIME}, {"lastConsumeTimestamp", CELL_TIME}, {"locked", CELL_FLAG}, {"droped", CELL_FLAG},
};
static const struct column rate_columns[] = {
    {"topic", CELL_TEXT}, {"pullRT", CELL_RATE}, {"pullTPS", CELL_RATE}, {"consumeRT", CELL_RATE}, {"consumeOKTPS", CELL_RATE},
    {"consumeFailedTPS", CELL_RATE}, {"consumeFailedMsgs", CELL_NUMBER},
};
static const struct column expression_columns[] = {{"topic", CELL_TEXT}, {"subExpression", CELL_TEXT}};

static void put_queues(struct table *t, const struct client_running *info)
{
    for (size_t i = 0; i < info->queues.count; i++) {
        const struct client_queue *q = &info->queues.items[i];
        row_text(t, q->queue.topic);
        row_text(t, q->queue.broker);
        row_number(t, q->queue.queue_id);
        row_number(t, q->state.commit_offset);
        row_number(t, q->state.cached);
        row_time(t, q->state.last_pull_ms);
        row_time(t, q->state.last_consume_ms);
        row_flag(t, q->state.locked);
        row_flag(t, q->state.dropped);
    }
    table_sort(t, 3);
}

static void put_rates(struct table *t, const struct client_running *info)
{
    for (size_t i = 0; i < info->rates.count; i++) {
        const struct client_rates *r = &info->rates.items[i];
        row_text(t, r->topic);
        row_rate(t, r->pull_rt_ms);
        row_rate(t, r->pull_tps);
        row_rate(t, r->consume_rt_ms);
        row_rate(t, r->ok_tps);
        row_rate(t, r->failed_tps);
        row_number(t, r->failed);
    }
    table_sort(t, 1);
}

static void put_popped(struct job *j, const struct client_running *info)
{
    static const struct column columns[] = {
        {"topic", CELL_TEXT},          {"brokerName", CELL_TEXT},       {"queueId", CELL_NUMBER},
        {"waitAckCount", CELL_NUMBER}, {"lastPopTimestamp", CELL_TIME},
    };
    struct table *t = OUTCOME_TABLE(&j->outcome, "popQueues", columns);
    for (size_t i = 0; i < info->popped.count; i++) {
        const struct client_queue *q = &info->popped.items[i];
        row_text(t, q->queue.topic);
        row_text(t, q->queue.broker);
        row_number(t, q->queue.queue_id);
        row_number(t, q->state.cached);
        row_time(t, q->state.last_pull_ms);
    }
    table_sort(t, 3);
}

/* The Java client reports all of its fields, and socksProxyConfig can hold a password. */
static bool is_secret(struct slice key)
{
    return text_contains_nocase(key, "socksProxy") || text_contains_nocase(key, "password") ||
           text_contains_nocase(key, "secret");
}

/* As rows, so that a client cannot choose the names of an API reply's members. */
static void put_properties(struct job *j, const struct client_running *info)
{
    static const struct column columns[] = {{"key", CELL_TEXT}, {"value", CELL_TEXT}};
    struct table *t = OUTCOME_TABLE(&j->outcome, "properties", columns);
    for (size_t i = 0; i < info->properties.count; i++) {
        struct pair pair = info->properties.items[i];
        row_text(t, pair.key);
        row_text(t, is_secret(pair.key) ? SLICE("***") : pair.value);
    }
    table_sort(t, 1);
}

static bool is_short_form(const struct job *j) { return param_has(j->params, "client-id"); }

static struct slice wanted_client(const struct job *j)
{
    return is_short_form(j) ? job_param(j, "client-id") : slice_trim(job_param(j, "clientId"));
}

static void report_one(struct job *j, const struct told *one)
{
    const struct client_running *info = &one->info;
    outcome_text(&j->outcome, SLICE("clientId"), one->client);
    if (is_short_form(j)) put_properties(j, info);
    for (size_t i = 0; !is_short_form(j) && i < info->properties.count; i++)
        outcome_text(&j->outcome, info->properties.items[i].key, info->properties.items[i].value);
    struct table *t = OUTCOME_TABLE(&j->outcome, "subscriptions", expression_columns);
    for (size_t i = 0; i < info->subscriptions.count; i++) {
        row_text(t, info->subscriptions.items[i].topic);
        row_text(t, info->subscriptions.items[i].expression);
    }
    table_sort(t, 1);
    put_queues(OUTCOME_TABLE(&j->outcome, "queues", queue_columns), info);
    if (is_short_form(j)) put_popped(j, info);
    put_rates(OUTCOME_TABLE(&j->outcome, "rates", rate_columns), info);
    if (!info->stacks.p) return;
    struct table *stacks = outcome_texts(&j->outcome, "jstack");
    struct slice rest = info->stacks, line;
    while (slice_split(&rest, '\n', &line)) row_text(stacks, line);
}

static void on_compared(struct job *j)
{
    struct state *s = j->state;
    struct group_detail detail;
    group_detail_read(j, &j->replies, &detail);
    s->difference = detail.difference;
    s->is_compared = !detail.is_incomplete;
    for (size_t i = 0; i < j->replies.list.count; i++)
        s->is_compared &= !reply_is_unsupported(j->replies.list.items[i]);
    if (s->count || s->difference.n) report_all(j, s);
    if (s->difference.n) job_end(j);
    else job_end_with(j, &s->answers);
}

static void on_told(struct job *j)
{
    struct state *s = j->state;
    struct replies all = j->replies;
    if (is_short_form(j) && !all.list.items[0]->code && !all.list.items[0]->body.n) {
        /* The Go client does this until it has two samples of its rates. */
        outcome_line(&j->outcome, "the consumer sent an empty answer; try again in a few seconds");
        job_end(j);
        return;
    }
    take_told(j, s);
    if (all.list.count > 1 && count_reports(s) < all.list.count) {
        s->answers = all;
        admin_renew_deadline(j->admin);
        group_detail_ask(j, on_compared);
        return;
    }
    if ((is_short_form(j) || param_has(j->params, "clientId")) && s->count) report_one(j, &s->told[0]);
    else if (s->count) report_all(j, s);
    job_end_with(j, &all);
}

/* Maps each client id to the reply of the first broker that lists it. */
static void find_brokers_of_clients(struct job *j, struct map *out)
{
    for (size_t i = j->replies.list.count; i-- > 0;) {
        struct reply *r = j->replies.list.items[i];
        struct consumer_connections one;
        if (r->code) continue;
        err_t e = bean_decode(&consumer_connections_bean, r->body, job_arena(j), "answer", &one);
        for (size_t k = 0; !e && k < one.connections.count; k++)
            map_put(out, one.connections.items[k].client_id, r);
        err_drop(e, "group_merge_connections() has reported it");
    }
}

static void on_members(struct job *j)
{
    struct state *s = job_take(j, sizeof *s);
    struct slice only = wanted_client(j);
    struct map brokers = MAP_EMPTY;
    struct replies all = j->replies;
    size_t asked = 0;
    s->members = group_merge_connections(j);
    j->state = s;
    find_brokers_of_clients(j, &brokers);
    admin_renew_deadline(j->admin); /* A silent broker has used up the time. */
    for (size_t i = 0; i < s->members.connections.count; i++) {
        struct slice client = s->members.connections.items[i].client_id;
        const struct reply *at = map_get(&brokers, client);
        if (!at || (only.n && !slice_eq(only, client))) continue;
        ask_member(j, &at->broker, client, param_has(j->params, "jstack"));
        asked++;
    }
    map_done(&brokers);
    if (asked) job_wait(j, on_told);
    else if (s->members.connections.count)
        job_fail(j, err_new(ERR_NOT_FOUND,
            "group \"%.*s\" has no consumer \"%.*s\"", SLICE_ARG(group_name(j)), SLICE_ARG(only)));
    else if (all.list.count && all.list.items[0]->code == ERR_NOT_ONLINE)
        job_fail(j, err_new(ERR_NOT_ONLINE,
            "no consumer of group \"%.*s\" is online", SLICE_ARG(group_name(j))));
    else job_end_with(j, &all);
}

static void ask_members(struct job *j) { group_ask_connections(j, group_name(j), on_members); }
static void consumer_status(struct job *j) { group_brokers(j, group_name(j), ask_members); }

static const struct param status_params[] = {
    {"consumerGroup", "g", PARAM_NEEDED, "GROUP", "Consumer group name."},
    {"clientId", "i", PARAM_VALUE, "ID", "Only this client, with its queues and rates."},
    {"brokerAddr", "b", PARAM_VALUE, "ADDR", "Query this broker."},
    {"jstack", "s", PARAM_SWITCH, NULL, "Include the client's thread dump."},
    {.name = NULL},
};

static const struct param consumer_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"client-id", NULL, PARAM_WORD, "CLIENT_ID", NULL},
    {"jstack", NULL, PARAM_SWITCH, NULL, "Include the client's thread dump."},
    {.name = NULL},
};

static const struct param check_params[] = {{"group", NULL, PARAM_WORD, "GROUP", NULL}, {.name = NULL}};

#define SHAPE_AGREEMENT                                                                            \
    "disagreements:[topic clientId subExpression otherClientId otherSubExpression] "               \
    "subscriptionDifference? notChecked? "                                                         \
    "subscriptionsAgree:bool members:[clientId version consumeType queues:int cachedMsgCount:int]"

#define SHAPE_RUNNING(mark)                                                                        \
    " subscriptions:[topic subExpression]" mark " queues:[topic brokerName queueId:int "           \
    "commitOffset:int cachedMsgCount:int lastPullTimestamp:time lastConsumeTimestamp:time "        \
    "locked:bool droped:bool]" mark " rates:[topic pullRT:number pullTPS:number consumeRT:number " \
    "consumeOKTPS:number consumeFailedTPS:number consumeFailedMsgs:int]" mark " jstack:texts?"

const struct command group_consumer_commands[] = {
    {.name = "group consumer", .params = consumer_params, .start = consumer_status, .timeout_ms = 10000,
     .summary = "Show a consumer's running info: settings, queues, rates and threads.",
     .help = "Ask one consumer for its running info. 'group describe' lists the client ids.\n"
             "A gRPC client reports only its threads.\n\n"
             "Example:\n"
             "  skylark admin group consumer billing 10.0.0.7@4711 --jstack\n",
     .result = "message? clientId properties:[key! value] popQueues:[topic brokerName queueId:int "
               "waitAckCount:int lastPopTimestamp:time]" SHAPE_RUNNING(""),
     .routes = API_ROUTES(
         {"GET", "/groups/{group}/consumer", "getConsumerRunningInfo",
          API_PARAMS(API_GROUP, {"clientId", .is_required = true, .help = "The consumer's client id."},
                     {"jstack", API_BOOLEAN})})},
    {.name = NULL},
};

const struct command group_status_commands[] = {
    {.name = "subscription check", .params = check_params, .start = consumer_status,
     .summary = "Check a group for inconsistent subscriptions; exit status 1 if found.",
     .help = "Ask each consumer of a group for its subscriptions, and list those that\n"
             "differ. In the mode warn, such a group loses messages. The exit\n"
             "status is 1 if any differ. The brokers compare those of gRPC consumers.\n\n"
             "Example:\n"
             "  skylark admin subscription check billing\n",
     .result = SHAPE_AGREEMENT},
    {.name = "consumerStatus", .params = status_params, .start = consumer_status, .timeout_ms = 10000,
     .summary = "Show the runtime state of a group's consumers, and check their subscriptions.",
     .result = SHAPE_AGREEMENT " clientId?" SHAPE_RUNNING("?") " *"},
    {.name = NULL},
};

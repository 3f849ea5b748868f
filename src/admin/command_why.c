/* skylark admin why queue | group | message | send */
#include "admin/account/account.h"
#include "admin/why_findings.h"
#include "admin/why_hints.h"

/* --- printing --- */

static struct finding_list list_findings(const struct invocation *in)
{
    bool is_of_group = !strcmp(in->command->name, "why group") || !strcmp(in->command->name, "why queue");
    return why_list_findings(in->admin, &in->results.reasons, is_of_group ? ABOUT_GROUP : ABOUT_TOPIC,
                             command_param(in, is_of_group ? "group" : "topic"));
}

static void add_facts(const struct admin_reason *r, bool with_hints, struct outcome *out)
{
    struct buf broker = BUF_EMPTY;
    buf_printf(&broker, "%.*s%s%.*s", SLICE_ARG(r->broker.name), r->broker.name.n ? " " : "", SLICE_ARG(r->broker.address));
    outcome_text(out, SLICE("broker"), arena_copy(out->arena, buf_slice(&broker)));
    buf_done(&broker);
    for (size_t i = 0; i < r->why.facts.count; i++) {
        const struct pair *fact = &r->why.facts.items[i];
        int64_t ms;
        if (slice_eq(fact->key, SLICE("visibleTimestamp")) && slice_to_i64(fact->value, &ms)) outcome_time(out, "visibleTimestamp", ms);
        else if (with_hints || !why_is_hint(fact->key)) outcome_text(out, fact->key, fact->value);
    }
}

static void add_copies(const struct admin_reason *r, struct outcome *out)
{
    static const struct column columns[] = {
        {"place", CELL_TEXT}, {"topic", CELL_TEXT}, {"queueId", CELL_NUMBER}, {"queueOffset", CELL_NUMBER},
        {"commitLogOffset", CELL_NUMBER}, {"storeTimestamp", CELL_TIME}, {"dueTimestamp", CELL_TIME}, {"reconsumeTimes", CELL_NUMBER}};
    if (!r->why.copies.count) return;
    struct table *t = OUTCOME_TABLE(out, "copies", columns);
    for (size_t i = 0; i < r->why.copies.count; i++) {
        const struct why_copy *c = &r->why.copies.items[i];
        row_text(t, c->place);
        row_text(t, c->topic);
        row_number(t, c->queue_id);
        row_number(t, c->queue_offset);
        row_number(t, c->log_offset);
        row_time(t, c->store_ms);
        row_time(t, c->due_ms);
        row_number(t, c->reconsume_times);
    }
}

/* Lists the causes that the sentence does not state. */
static void put_causes(const struct admin_reason *r, struct buf *out)
{
    const struct why *why = &r->why;
    struct buf line = BUF_EMPTY;
    for (size_t i = 0; i < why->causes.count; i++) {
        const struct why_cause *c = &why->causes.items[i];
        if (!c->finding.n || slice_starts(why->sentence, c->finding) || slice_starts(r->summary, c->finding)) continue;
        buf_clear(&line);
        buf_printf(&line, "also: %.*s%s%.*s", SLICE_ARG(c->finding), c->remedy.n ? ". " : "", SLICE_ARG(c->remedy));
        put_line(out, buf_slice(&line));
    }
    buf_done(&line);
}

/* A terminal gets the findings, and with --all each broker's answer too. A pipe gets those answers. */
static void put_reasons(const struct invocation *in, struct buf *out)
{
    const struct admin_reasons *all = &in->results.reasons;
    struct outcome_style style = {.width = in->call.width, .colour = in->call.colour};
    struct finding_list findings = list_findings(in);
    bool shows_all = param_has(&in->params, "all");
    bool has_cause = findings.all.count && findings.all.items[0].severity <= FINDING_AFFECTED;
    if (style.width) why_print_findings(&findings, &style, shows_all, out);
    for (size_t i = 0; (shows_all || !style.width) && i < all->list.count; i++) {
        const struct admin_reason *r = &all->list.items[i];
        if (i || style.width) buf_put_u8(out, '\n');
        if (style.width) {
            finding_print_line("", r->why.sentence, &(struct finding_layout){style}, out);
        } else {
            put_line(out, r->why.sentence);
            put_causes(r, out);
        }
        buf_put_u8(out, '\n');
        struct outcome details;
        outcome_init(&details, admin_arena(in->admin));
        add_facts(r, shows_all && !has_cause, &details);
        add_copies(r, &details);
        outcome_print(&details, &style, out);
    }
}

static void put_findings_json(const struct invocation *in, struct json_out *w)
{
    struct finding_list findings = list_findings(in);
    struct outcome outcome;
    outcome_init(&outcome, admin_arena(in->admin));
    finding_list_put(&findings, &outcome);
    outcome_write(&outcome, w);
}

/* Members of an object. */
static void put_reason_json(const struct admin_reason *r, struct json_out *w)
{
    json_put_member(w, "sentence", r->why.sentence);
    json_put_broker(w, &r->broker);
    json_put_key(w, SLICE("facts"));
    json_put_object(w);
    for (size_t i = 0; i < r->why.facts.count; i++) {
        json_put_key(w, r->why.facts.items[i].key);
        json_put_text(w, r->why.facts.items[i].value);
    }
    json_put_object_end(w);
    if (r->why.causes.count) {
        json_put_key(w, SLICE("causes"));
        json_put_array(w);
        for (size_t i = 0; i < r->why.causes.count; i++)
            bean_write(w, &why_cause_bean, &r->why.causes.items[i]);
        json_put_array_end(w);
    }
    if (!r->why.copies.count) return;
    json_put_key(w, SLICE("copies"));
    json_put_array(w);
    for (size_t i = 0; i < r->why.copies.count; i++) bean_write(w, &why_copy_bean, &r->why.copies.items[i]);
    json_put_array_end(w);
}

static void put_one_json(const struct invocation *in, struct json_out *w)
{
    const struct admin_reasons *all = &in->results.reasons;
    if (all->list.count) put_reason_json(&all->list.items[0], w);
    put_findings_json(in, w);
}

static void put_each_json(const struct invocation *in, struct json_out *w)
{
    const struct admin_reasons *all = &in->results.reasons;
    json_put_key(w, SLICE("brokers"));
    json_put_array(w);
    for (size_t i = 0; i < all->list.count; i++) {
        json_put_object(w);
        put_reason_json(&all->list.items[i], w);
        json_put_object_end(w);
    }
    json_put_array_end(w);
    put_findings_json(in, w);
}

static const struct admin_failures *failures(const union results *r) { return &r->reasons.failures; }

static const struct command_hint topic_hints[] = {
    {ERR_TOPIC_NOT_FOUND, "'skylark admin why send TOPIC' shows whether a send would create it"},
    {ERR_NONE, NULL},
};

#define ALL_PARAM \
    {"all", NULL, PARAM_SWITCH, NULL, "Also show each broker's facts, and hints about clients if no cause is found."}
#define USER_PARAMS \
    {"user", NULL, PARAM_VALUE, "NAME", "Also check this user's rights, and name the deciding entry."}, \
    {"sourceIp", NULL, PARAM_VALUE, "IP", "The address that this user connects from."}

static err_t take_user(struct invocation *in)
{
    struct slice user = command_param(in, "user"), ip = command_param(in, "sourceIp");
    if (user.p ? !user.n : ip.p != NULL) return err_new(ERR_USAGE, "--user NAME is missing");
    admin_why_for_user(in->admin, user, ip);
    return account_check_source_ip(ip);
}

/* --- why queue --- */

static err_t begin_queue(struct invocation *in)
{
    struct why_queue_header *h = &in->header.why_queue;
    *h = (struct why_queue_header){.consumer_group = command_param(in, "group"), .topic = command_param(in, "topic")};
    err_t e = command_number("QUEUE", command_param(in, "queue"), &h->queue_id);
    if (!e) e = take_user(in);
    if (!e) admin_why_queue(in->admin, h, command_param(in, "broker-name"), &in->results.reasons, command_done, in);
    return e;
}

static const struct param queue_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"topic", NULL, PARAM_WORD, "TOPIC", NULL},
    {"queue", NULL, PARAM_WORD, "QUEUE", NULL},
    {"broker-name", NULL, PARAM_VALUE, "NAME",
     "Broker of the queue, if several brokers have this queue id."},
    USER_PARAMS,
    ALL_PARAM,
    {.name = NULL},
};

static const struct command_hint queue_hints[] = {
    {ERR_TOPIC_NOT_FOUND, "'skylark admin why send TOPIC' shows whether a send would create it"},
    {ERR_USAGE, "choose one with --broker-name"},
    {ERR_NONE, NULL},
};

/* --- why group --- */

static err_t begin_group(struct invocation *in)
{
    in->header.why_group = (struct why_group_header){.consumer_group = command_param(in, "group")};
    err_t e = take_user(in);
    if (!e) admin_why_group(in->admin, &in->header.why_group, &in->results.reasons, command_done, in);
    return e;
}

static const struct param group_params[] = {{"group", NULL, PARAM_WORD, "GROUP", NULL}, USER_PARAMS, ALL_PARAM, {.name = NULL}};

/* --- why message --- */

static err_t begin_message(struct invocation *in)
{
    struct why_message_header *h = &in->header.why_message;
    *h = (struct why_message_header){.topic = command_param(in, "topic"), .unique_key = command_param(in, "key"),
                                       .consumer_group = command_param(in, "group")};
    admin_why_message(in->admin, h, &in->results.reasons, command_done, in);
    return NULL;
}

static const struct param message_params[] = {
    {"topic", NULL, PARAM_WORD, "TOPIC", NULL},
    {"key", NULL, PARAM_WORD, "KEY", NULL},
    {"group", NULL, PARAM_MORE, "GROUP", NULL},
    ALL_PARAM,
    {.name = NULL},
};

/* --- why send --- */

static err_t begin_send(struct invocation *in)
{
    in->header.why_send = (struct why_send_header){.topic = command_param(in, "topic")};
    err_t e = take_user(in);
    if (!e) admin_why_send(in->admin, &in->header.why_send, &in->results.reasons, command_done, in);
    return e;
}

static const struct param send_params[] = {
    {"topic", NULL, PARAM_WORD, "TOPIC", NULL},
    USER_PARAMS,
    ALL_PARAM,
    {.name = NULL},
};

#define SHAPE_CAUSES "causes:[cause topic count:int finding remedy warning:bool]"
#define SHAPE_COPIES                                                                               \
    "copies:[place topic queueId:int queueOffset:int commitLogOffset:int storeTimestamp:time "     \
    "dueTimestamp:time reconsumeTimes:int]"
#define API_WHY_USER {"user", .max = 255}, API_PARAM("sourceIp", .max = 64)

const struct command why_commands[] = {
    {
        .name = "why queue", .params = queue_params, .hints = queue_hints,
        .summary = "Explain why a consumer group makes no progress on a queue.",
        .help = "Ask the queue's broker why the consumer group makes no progress on it. Prints\n"
                "each cause with its remedy.\n\n"
                "Example:\n"
                "  skylark admin why queue billing Orders 0\n",
        .begin = begin_queue, .print = put_reasons, .print_json = put_one_json,
        .result = "sentence brokerName brokerAddr facts:{committedOffset lag lagMs maxOffset members "
                  "minOffset notChecked notCheckedIsUsual subscribers subscription tags verdict *} " SHAPE_CAUSES
                  "? " SHAPE_COPIES "? " SHAPE_FINDINGS,
        .routes =
            API_ROUTES({"GET", "/why/queue", "explainQueue",
                        API_PARAMS(API_GROUP, API_TOPIC,
                                   {"queue", API_QUEUE_RULE, .is_required = true, .help = "Queue id."},
                                   {"brokerName", .max = 255}, API_WHY_USER)}),
    },
    {
        .name = "why group", .params = group_params,
        .summary = "Explain why a consumer group lags or misses messages.",
        .help = "Ask each master to check the group's permissions, subscriptions, queue\n"
                "allocation, locks, client flow control and slow or unacknowledged messages.\n"
                "Prints each cause with its remedy, the most important first, and says what\n"
                "could not be checked. Waits up to 2 s for the consumers' running info.\n\n"
                "Example:\n"
                "  skylark admin why group billing\n",
        .begin = begin_group, .print = put_reasons, .print_json = put_each_json, .failures = failures,
        .result =
            "brokers:[sentence brokerName brokerAddr facts:{lag members notChecked notCheckedIsUsual "
            "recentlyFinished recentlyFailed recentlyTimedOut recentlyAcknowledgedLate recentlyDead recentlySkipped grpcConsumers "
            "ifStartFails ifNotConnecting ifNamespaces ifSlow *} " SHAPE_CAUSES
            " " SHAPE_COPIES "]! " SHAPE_FINDINGS,
        .routes =
            API_ROUTES({"GET", "/why/group", "explainGroup", API_PARAMS(API_GROUP, API_WHY_USER)}),
    },
    {
        .name = "why message", .params = message_params,
        .summary = "Show where a message is, and why a group did not receive it.",
        .help = "Ask the topic's masters for the state of the message with this unique key (the\n"
                "msgId returned to the producer): in its topic, delayed, a half message,\n"
                "awaiting a retry, or in a dead-letter queue. With GROUP, also explain why that\n"
                "group did not receive it. The answer comes from the broker with the newest\n"
                "copy.\n\n"
                "Examples:\n"
                "  skylark admin why message Orders 7F0000010A1B2C3D4E5F000000000001\n"
                "  skylark admin why message Orders 7F0000010A1B2C3D4E5F000000000001 billing --json\n",
        .hints = topic_hints, .begin = begin_message, .print = put_reasons, .print_json = put_one_json, .failures = failures,
        .result = "sentence brokerName brokerAddr facts:map " SHAPE_CAUSES "? " SHAPE_COPIES " " SHAPE_FINDINGS,
        .routes = API_ROUTES(
            {"GET", "/why/message", "explainMessage",
             API_PARAMS(API_TOPIC,
                        {"id", .option = "key", .max = 255, .is_required = true,
                         .help = "The message's msgId."},
                        {"group", API_NAME_RULE,
                         .help = "Also explain why this group did not receive the message."})}),
    },
    {
        .name = "why send", .params = send_params,
        .summary = "Explain why sends to a topic are rejected.",
        .help = "Ask each master of the topic whether it would accept a message, and which send\n"
                "it rejected last. If the topic does not exist, ask all masters whether a send\n"
                "would create it.\n\n"
                "Example:\n"
                "  skylark admin why send Orders\n",
        .begin = begin_send, .print = put_reasons, .print_json = put_each_json, .failures = failures,
        .result = "brokers:[sentence brokerName brokerAddr facts:{brokerPermission perm "
                  "writeQueueNums messageType maxMessageSize noSendsFor producerGroups similarTopics "
                  "repliesMissing repliesLate sendVerdict sharedInstance fullestQueue consumerGroups "
                  "diskTimeoutSecondsAgo replicaTimeoutSecondsAgo clientGoneSecondsAgo slowSendSecondsAgo "
                  "levelLoweredSecondsAgo delayedTransactionSecondsAgo "
                  "openTransactions waitingTimers sampleMessage producerShutdownSecondsAgo "
                  "ifNotStarted ifStartFails ifNoRoute ifBadName ifBadBody ifBadProperty ifBatchFails "
                  "ifTransactionDelayed ifTransactionFails ifSelectorFails ifWrongType ifTimeout "
                  "ifAsyncRejected ifLostSilently ifOutOfOrder *} " SHAPE_CAUSES " " SHAPE_COPIES "]! " SHAPE_FINDINGS,
        .routes =
            API_ROUTES({"GET", "/why/send", "explainSend", API_PARAMS(API_TOPIC, API_WHY_USER)}),
    },
    {.name = NULL},
};

/* timers.c: `timer show`, the delayed messages that are waiting on all masters. */
#include "admin/message/message.h"

#include "codec/body/body_waiting.h"
#include "codec/stored/copy_place.h"

enum { LIMIT_DEFAULT = 50 };

static const struct column columns[] = {
    {"dueTimestamp", CELL_TIME}, {"topic", CELL_TEXT},      {"msgId", CELL_TEXT},
    {"offsetId", CELL_TEXT},     {"brokerName", CELL_TEXT}, {"storeTimestamp", CELL_TIME},
    {"tags", CELL_TEXT},         {"keys", CELL_TEXT},       {"kind", CELL_TEXT},
    {"cancellable", CELL_FLAG},
};

static void add_rows(struct table *t, const struct reply *r, const struct waiting_list *list)
{
    for (size_t i = 0; i < list->messages.count; i++) {
        const struct waiting_message *m = &list->messages.items[i];
        row_time(t, m->due_ms);
        row_text(t, m->topic);
        row_text(t, m->unique_key.n ? m->unique_key : m->offset_id);
        row_text(t, m->offset_id);
        row_text(t, r->broker.name);
        row_time(t, m->store_ms);
        row_text(t, m->tags);
        row_text(t, m->keys);
        row_text(t, m->is_on_level ? SLICE("level") : SLICE("timer"));
        row_flag(t, list->allows_recall && !m->is_on_level && m->unique_key.n &&
                        !slice_starts(m->topic, SLICE(REVIVE_TOPIC_PREFIX)));
    }
}

static void report_waiting(struct job *j)
{
    const struct waiting_messages_header *h = j->state;
    struct table *t = OUTCOME_TABLE(&j->outcome, "messages", columns);
    bool has_more = false;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct waiting_list list;
        if (!job_read(j, j->replies.list.items[i], &waiting_list_bean, &list)) continue;
        add_rows(t, j->replies.list.items[i], &list);
        has_more |= list.has_more;
    }
    table_sort(t, 3);
    if (table_rows(t) > (size_t)h->max_num) {
        t->cells.count = (size_t)h->max_num * t->width;
        has_more = true;
    }
    outcome_flag(&j->outcome, "more", has_more);
    job_end_with(j, &j->replies);
}

static void ask_waiting(struct job *j)
{
    struct request r = {.code = REQUEST_GET_WAITING_MESSAGES,
                        .kind = &waiting_messages_kind,
                        .header = j->state,
                        VISIBLE_ROWS_ONLY};
    job_ask_all(j, &r, report_waiting);
}

static void show_waiting(struct job *j)
{
    struct waiting_messages_header *h = job_take(j, sizeof *h);
    j->state = h;
    h->topic = slice_trim(job_param(j, "topic"));
    err_t e = param_count(j->params, "limit", LIMIT_DEFAULT, WAITING_LIST_MAX, &h->max_num);
    if (e) {
        job_fail(j, e);
    } else {
        job_brokers(j, ask_waiting);
    }
}

static const struct param show_params[] = {
    {"topic", NULL, PARAM_VALUE, "TOPIC", "Only messages for this topic."},
    {"limit", NULL, PARAM_VALUE, "N", "Maximum number of messages (default 50, at most 500)."},
    {.name = NULL},
};

static const struct command_hint hints[] = {
    {ERR_NOT_SUPPORTED, "only Skylark brokers list them; 'skylark admin timer list' counts them"},
    {.text = NULL},
};

const struct command timer_show_commands[] = {
    {.name = "timer show",
     .params = show_params,
     .start = show_waiting,
     .hints = hints,
     .timeout_ms = 10000,
     .summary = "List the delayed messages that are waiting, soonest first.",
     .help = "List the messages that wait in the timer wheel or on a delay level, including\n"
             "retries, soonest first. Each broker searches its timers and its delay levels\n"
             "for at most 2 seconds each; \"more\" says that there are, or may be,\n"
             "others. 'timer cancel' takes the ids of those that are cancellable.\n\n"
             "Example:\n"
             "  skylark admin timer show --topic Reminders\n",
     .result = "more:bool messages:[topic msgId offsetId dueTimestamp:time storeTimestamp:time "
               "brokerName tags keys kind cancellable:bool]!",
     .routes = API_ROUTES({"GET", "/timers/messages", "listDelayedMessages",
                           API_PARAMS({"topic", API_NAME_RULE}, {"limit", API_RANGE(1, 500)})})},
    {.name = NULL},
};

/* Dead letters: dlq list, dlq show, dlq resend. They lie in topic %DLQ%GROUP. */
#include "admin/message/letters.h"

/* --- list: which groups have any --- */

static const struct column list_columns[] = {{"group", CELL_TEXT}, {"brokerName", CELL_TEXT}, {"letters", CELL_NUMBER},
                                             {"lastUpdateTimestamp", CELL_TIME}};

struct dead {
    struct slice group;
};

static void on_counts(struct job *j)
{
    struct table *t = OUTCOME_TABLE(&j->outcome, "deadLetters", list_columns);
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct topic_stats s;
        const struct reply *r = j->replies.list.items[i];
        int64_t count = 0, last = 0;
        if (!job_read(j, r, &topic_stats_bean, &s)) continue;
        for (size_t k = 0; k < s.queues.count; k++) {
            count += s.queues.items[k].max_offset - s.queues.items[k].min_offset;
            if (s.queues.items[k].last_update_ms > last) last = s.queues.items[k].last_update_ms;
        }
        if (!count) continue;
        row_text(t, ((const struct dead *)r->tag)->group);
        row_text(t, r->broker.name);
        row_number(t, count);
        row_time(t, last);
    }
    table_sort(t, 2);
    job_end(j);
}

static void ask_count(struct job *j, const struct admin_broker *b, struct slice topic)
{
    struct dead *d = job_take(j, sizeof *d);
    d->group = slice_skip(topic, 5);
    job_ask_offsets(j, b, topic, d);
}

static void on_topics(struct job *j)
{
    struct replies all = j->replies;
    bool well = false;
    for (size_t i = 0; i < all.list.count; i++) {
        struct topic_table table;
        if (!job_read(j, all.list.items[i], &topic_table_bean, &table)) continue;
        well = true;
        for (size_t k = 0; k < table.topics.count; k++)
            if (slice_starts(table.topics.items[k].name, SLICE("%DLQ%")))
                ask_count(j, &all.list.items[i]->broker, table.topics.items[k].name);
    }
    if (well) job_wait(j, on_counts);
    else job_end_with(j, &all);
}

static void ask_topics(struct job *j)
{
    struct all_topics_header *h = job_take(j, sizeof *h);
    struct request r = {.code = REQUEST_GET_ALL_TOPIC_CONFIG, .kind = &all_topics_kind, .header = h};
    job_ask_all(j, &r, on_topics);
}

static void list_dead(struct job *j) { job_brokers(j, ask_topics); }

static bool is_not_of_all(const struct params *p) { return param_has(p, "id") || !param_has(p, "all"); }

#define FROM_OFFSET {"offset", NULL, PARAM_VALUE, "N", "Start at this offset of the dead-letter queue."}

static const struct param show_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"id", NULL, PARAM_WORDS, "ID", NULL},
    FROM_OFFSET,
    {"limit", NULL, PARAM_VALUE, "N", "Maximum number of messages (default and at most 10000)."},
    {"no-body", NULL, PARAM_SWITCH, NULL, "Leave out the bodies."},
    {.name = NULL},
};
static const struct param resend_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"id", NULL, PARAM_WORDS, "ID", NULL},
    {"all", NULL, PARAM_SWITCH, NULL, "Resend all dead letters of the group."},
    FROM_OFFSET,
    {"rate", NULL, PARAM_VALUE, "N", "Send at most this many per second, from 1 to 100000."},
    {.name = NULL},
};

const struct command dlq_commands[] = {
    {.name = "dlq list", .start = list_dead,
     .summary = "List consumer groups that have dead letters."},
    {.name = "dlq show", .params = show_params, .start = letters_show, .timeout_ms = 30000,
     .summary = "Show the messages in a group's dead-letter queue.",
     .help = "List the messages in a consumer group's dead-letter queue, each with its\n"
             "original topic and message id. ID is the id of the dead letter or of the\n"
             "original message. After --limit messages or 32 MiB the command stops and prints\n"
             "the offset to continue from.\n\n"
             "Example:\n"
             "  skylark admin dlq show billing\n"},
    {.name = "dlq resend", .params = resend_params, .start = letters_resend, .timeout_ms = 600000, .is_harmless = is_not_of_all,
     .asks = "resends all dead letters of this group to their topics, where every group receives "
             "them:",
     .summary = "Resend dead letters to their original topics.",
     .help = "Resend a consumer group's dead letters to their original topics as new\n"
             "messages, which every group subscribed to the topic receives. They also stay\n"
             "in the dead-letter queue. If a broker stops responding, or after 100 rejected\n"
             "sends, the command stops and prints the offset to continue from. It takes up to\n"
             "1,000 ids. With --rate, --timeout applies to each batch, not to the whole.\n\n"
             "Example:\n"
             "  skylark admin dlq resend billing --all\n"},
    {.name = NULL},
};

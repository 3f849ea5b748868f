/* Dead letters: dlq list, dlq show, dlq resend. They lie in topic %DLQ%GROUP. */
#include "admin/message/message.h"

#include "codec/handle/pop_info.h"
#include "codec/stored/properties.h"

enum { PULL_AT_ONCE = 32, HAS_SUBSCRIPTION = 4, SHOWN_MOST = 10000, FAILURES_MOST = 100 };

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

/* --- the letters of a group --- */

struct queue {
    struct admin_broker broker;
    int32_t id;
    int64_t first, next, end;
    bool stopped;
};

struct letters {
    struct slice topic, only;       /* only: a unique key; p NULL: all */
    bool resend;
    int64_t from;                   /* queue offset */
    BEAN_LIST(struct queue) queues;
    struct founds found;            /* to be shown; or those of this round, to be sent */
    int64_t wanted, sent;
    struct table *resent;           /* of letters that were named; NULL: they are only counted */
};

static const struct column letter_columns[] = {
    {"msgId", CELL_TEXT}, {"originTopic", CELL_TEXT}, {"originMessageId", CELL_TEXT}, {"brokerName", CELL_TEXT},
    {"queueOffset", CELL_NUMBER},
    {"tags", CELL_TEXT}, {"keys", CELL_TEXT}, {"reconsumeTimes", CELL_NUMBER}, {"storeTimestamp", CELL_TIME}, {"body", CELL_TEXT},
    {"reason", CELL_TEXT},
};

static struct slice origin_topic(const struct message *m)
{
    struct slice topic = message_property(m, "DLQ_ORIGIN_TOPIC");
    if (!topic.n) topic = message_property(m, "RETRY_TOPIC");
    /* After a retry of a pop or gRPC consumer, these properties name %RETRY%GROUP_TOPIC. */
    struct slice popped = pop_origin_topic(topic, slice_skip(m->topic, 5));
    return popped.n ? popped : topic;
}

static struct slice or_none(struct slice s) { return s.n ? s : (struct slice){NULL, 0}; }

static const struct column rest_columns[] = {{"brokerAddr", CELL_TEXT}, {"offset", CELL_NUMBER}, {"letters", CELL_NUMBER}};

/* True: there are letters that were not reached. */
static bool tell_rest(struct job *j, const struct letters *l)
{
    struct table *t = NULL;
    for (const struct queue *q = l->queues.items; q < l->queues.items + l->queues.count; q++) {
        if (q->next >= q->end) continue;
        if (!t) outcome_line(&j->outcome,
            "there are more dead letters; continue with -b ADDR --offset N");
        if (!t) t = OUTCOME_TABLE(&j->outcome, "rest", rest_columns);
        row_text(t, q->broker.address);
        row_number(t, q->next);
        row_number(t, q->end - q->next);
    }
    return t;
}

static void report_letters(struct job *j, const struct letters *l)
{
    struct table *t = OUTCOME_TABLE(&j->outcome, "deadLetters", letter_columns);
    struct founds opened = {.list = {NULL, 0}};
    struct opening o;
    opening_begin(&o);
    for (size_t i = 0; i < l->found.list.count; i++) message_unpack(j, &o, &l->found.list.items[i], &opened);
    for (size_t i = 0; i < opened.list.count; i++) {
        const struct found *f = &opened.list.items[i];
        const struct message *m = &f->message;
        row_text(t, message_key_of(j, m));
        row_text(t, or_none(origin_topic(m)));
        row_text(t, or_none(message_property(m, "DLQ_ORIGIN_MESSAGE_ID")));
        row_text(t, f->broker.name);
        row_number(t, m->queue_offset);
        row_text(t, or_none(message_property(m, "TAGS")));
        row_text(t, or_none(message_property(m, "KEYS")));
        row_number(t, m->reconsume_times);
        row_time(t, m->store_ms);
        row_text(t, message_body_text(j, f));
        row_text(t, or_none(message_property(m, "DLQ_REASON")));
    }
    tell_rest(j, l);
    job_end(j);
}

static const struct column resent_columns[] = {{"msgId", CELL_TEXT}, {"topic", CELL_TEXT}, {"queueOffset", CELL_NUMBER}};

static void report_resent(struct job *j, const struct letters *l)
{
    if (!l->wanted && !j->failures.list.count) {
        job_fail(j, err_new(ERR_NOT_FOUND, l->only.p
            ? "group \"%.*s\" has no such dead letter; 'skylark admin dlq show' lists the ids"
            : "group \"%.*s\" has no dead letters",
                            SLICE_ARG(slice_skip(l->topic, 5))));
        return;
    }
    outcome_line(&j->outcome, "%lld of %lld sent to their topics again", (long long)l->sent, (long long)l->wanted);
    outcome_number(&j->outcome, "sent", l->sent);
    j->bad |= tell_rest(j, l);
    job_end(j);
}

static void next_round(struct job *j);

/* Whether the letter was taken is not known: its queue stops before it. */
static void stop_at(struct letters *l, const struct found *f)
{
    for (struct queue *q = l->queues.items; q < l->queues.items + l->queues.count; q++) {
        if (!slice_eq(q->broker.address, f->broker.address) || q->id != f->message.queue_id) continue;
        q->stopped = true;
        if (f->message.queue_offset < q->next) q->next = f->message.queue_offset;
    }
}

static void put_resent(struct job *j, struct table *t, const struct found *f, const struct send_reply_header *h)
{
    row_text(t, message_key_of(j, &f->message));
    row_text(t, origin_topic(&f->message));
    if (h) row_number(t, h->queue_offset);
    else row_none(t);
}

static void on_resent(struct job *j)
{
    struct letters *l = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        const struct found *f = r->tag;
        if (r->silent) stop_at(l, f);
        if (r->code) job_note_failure(j, r,
            job_text(j, "the dead letter at offset %lld: %.*s",
            (long long)f->message.queue_offset, SLICE_ARG(r->text)));
        else if (l->resent) put_resent(j, l->resent, f, r->heard.header);
        l->sent += !r->code;
    }
    if (l->resent && l->found.list.count) job_keep(j);
    else job_forget(j);
    l->found = (struct founds){.list = {NULL, 0}};
    next_round(j);
}

static void resend_found(struct job *j, struct letters *l)
{
    for (size_t i = 0; i < l->found.list.count; i++, l->wanted++) {
        const struct found *f = &l->found.list.items[i];
        if (!(f->message.sys_flag & SYS_FLAG_INNER_BATCH) && origin_topic(&f->message).n)
            message_ask_resend(j, &f->broker, f, origin_topic(&f->message), f);
        else job_note_failure(j, &(struct reply){.broker = f->broker},
                              job_text(j,
                                  "%.*s cannot be resent by this command: it is a batch, or "
                                  "its original topic is unknown",
                                       SLICE_ARG(message_key_of(j, &f->message))));
    }
    job_wait(j, on_resent);
}

/* Those behind the end have come since the command began: they may be the very ones that it sent. */
static bool is_wanted(struct job *j, const struct queue *q, const struct message *m)
{
    const struct letters *l = j->state;
    if (m->queue_offset >= q->end) return false;
    return !l->only.p || slice_eq(l->only, message_key_of(j, m)) || slice_eq(l->only, message_property(m, "DLQ_ORIGIN_MESSAGE_ID"));
}

static void take_letters(struct job *j, struct letters *l, const struct reply *r)
{
    const struct pull_reply_header *h = r->heard.header;
    struct queue *q = (struct queue *)r->tag;
    struct founds some = {.list = {NULL, 0}};
    bool moved = h && h->next_begin_offset > q->next;
    if (!r->code) messages_append(j, &r->broker, r->body, &some);
    else if (!moved) job_good(j, r);
    if (moved) q->next = h->next_begin_offset;
    else q->stopped = true;
    for (size_t k = 0; k < some.list.count; k++) {
        if (!is_wanted(j, q, &some.list.items[k].message)) continue;
        struct found *f = arena_list_add(job_arena(j), (void **)&l->found.list.items, &l->found.list.count, sizeof *f);
        if (f) *f = some.list.items[k];
    }
}

static void on_round(struct job *j)
{
    struct letters *l = j->state;
    size_t before = l->found.list.count;
    for (size_t i = 0; i < j->replies.list.count; i++) take_letters(j, l, j->replies.list.items[i]);
    if (l->resend) {
        resend_found(j, l);
        return;
    }
    if (l->only.p && l->found.list.count > before) job_keep(j);
    else if (l->only.p) job_forget(j);
    next_round(j);
}

static void ask_letters(struct job *j, struct queue *q)
{
    const struct letters *l = j->state;
    struct pull_header *h = job_take(j, sizeof *h);
    *h = (struct pull_header){.consumer_group = SLICE("TOOLS_CONSUMER"), .topic = l->topic, .queue_id = q->id, .queue_offset = q->next,
                              .max_msg_nums = PULL_AT_ONCE, .sys_flag = HAS_SUBSCRIPTION, .subscription = SLICE("*")};
    struct request r = {.code = REQUEST_PULL_MESSAGE, .kind = &pull_kind, .header = h, .heard_kind = &pull_reply_kind};
    job_ask(j, &q->broker, &r, q);
}

static void next_round(struct job *j)
{
    struct letters *l = j->state;
    bool enough = l->found.list.count >= SHOWN_MOST || j->failures.list.count >= FAILURES_MOST;
    int64_t asked = 0, done = 0, all = 0;
    for (struct queue *q = l->queues.items; q < l->queues.items + l->queues.count; q++) {
        done += q->next - q->first;
        all += q->end - q->first;
        if (enough || q->stopped || q->next >= q->end) continue;
        ask_letters(j, q);
        asked++;
    }
    if (asked && all > PULL_AT_ONCE) job_progress(j, done, all);
    if (asked) job_wait(j, on_round);
    else if (l->resend) report_resent(j, l);
    else report_letters(j, l);
}

static void add_queue(struct job *j, struct letters *l, const struct admin_broker *b, const struct topic_offsets *o)
{
    int64_t first = l->from > o->min_offset ? l->from : o->min_offset;
    if (first >= o->max_offset) return;
    struct queue *q = arena_list_add(job_arena(j), (void **)&l->queues.items, &l->queues.count, sizeof *q);
    if (q) *q = (struct queue){*b, o->queue.queue_id, first, first, o->max_offset};
}

static void on_offsets(struct job *j)
{
    struct letters *l = j->state;
    struct replies all = j->replies;
    for (size_t i = 0; i < all.list.count; i++) {
        struct topic_stats s;
        if (!job_read(j, all.list.items[i], &topic_stats_bean, &s)) continue;
        for (size_t k = 0; k < s.queues.count; k++) add_queue(j, l, &all.list.items[i]->broker, &s.queues.items[k]);
    }
    if (l->resend && l->only.p) l->resent = OUTCOME_TABLE(&j->outcome, "resent", resent_columns);
    job_keep(j);
    if (j->failures.list.count < all.list.count) next_round(j);
    else job_end_with(j, &all);
}

static void ask_offsets(struct job *j) { job_ask_all_offsets(j, ((const struct letters *)j->state)->topic, on_offsets); }

static void on_route(struct job *j)
{
    if (j->route.brokers.count) job_masters(j, ask_offsets);
    else next_round(j);
}

static void read_letters(struct job *j, bool again)
{
    struct letters *l = job_take(j, sizeof *l);
    *l = (struct letters){.topic = job_text(j, "%%DLQ%%%.*s", SLICE_ARG(job_param(j, "group"))), .only = job_param(j, "id"), .resend = again};
    j->state = l;
    err_t e = param_i64(j->params, "offset", 0, &l->from);
    if (!e && again && !l->only.p && !param_has(j->params, "all")) e = err_new(ERR_USAGE,
        "give a message ID or --all");
    if (e) job_fail(j, e);
    else if (admin_options(j->admin)->broker.p) job_brokers(j, ask_offsets);
    else job_route(j, l->topic, false, on_route);
}

static bool is_not_of_all(const struct params *p) { return param_has(p, "id") || !param_has(p, "all"); }

static void show_letters(struct job *j) { read_letters(j, false); }
static void send_letters(struct job *j) { read_letters(j, true); }

#define FROM_OFFSET {"offset", NULL, PARAM_VALUE, "N", "Start at this offset of the dead-letter queue."}

static const struct param show_params[] = {{"group", NULL, PARAM_WORD, "GROUP", NULL}, {"id", NULL, PARAM_MORE, "ID", NULL}, FROM_OFFSET,
                                           {.name = NULL}};
static const struct param resend_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"id", NULL, PARAM_MORE, "ID", NULL},
    {"all", NULL, PARAM_SWITCH, NULL, "Resend all dead letters of the group."},
    FROM_OFFSET,
    {.name = NULL},
};

const struct command dlq_commands[] = {
    {.name = "dlq list", .start = list_dead,
     .summary = "List consumer groups that have dead letters."},
    {.name = "dlq show", .params = show_params, .start = show_letters, .timeout_ms = 30000,
     .summary = "Show the messages in a group's dead-letter queue.",
     .help = "List the messages in a consumer group's dead-letter queue, each with its\n"
             "original topic and message id. ID is the id of the dead letter or of the\n"
             "original message. After about 10,000 messages the command stops and prints the\n"
             "offset to continue from.\n\n"
             "Example:\n"
             "  skylark admin dlq show billing\n"},
    {.name = "dlq resend", .params = resend_params, .start = send_letters, .timeout_ms = 600000, .is_harmless = is_not_of_all,
     .asks = "resends all dead letters of this group to their topics, where every group receives "
             "them:",
     .summary = "Resend dead letters to their original topics.",
     .help = "Resend a consumer group's dead letters to their original topics as new\n"
             "messages, which every group subscribed to the topic receives. They also stay\n"
             "in the dead-letter queue. If a broker stops responding, or after 100 rejected\n"
             "sends, the command stops and prints the offset to continue from.\n\n"
             "Example:\n"
             "  skylark admin dlq resend billing --all\n"},
    {.name = NULL},
};

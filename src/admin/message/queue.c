/* What lies behind messages: queryCq, decodeMessageId, timer list, timer cancel. */
#include "admin/loss/loss.h"
#include "admin/message/message.h"

#include "base/clamped.h"
#include "codec/body/body_queue_data.h"
#include "codec/handle/message_id.h"
#include "codec/handle/recall_handle.h"
#include "codec/stored/copy_place.h"

enum { COUNT_DEFAULT = 10 };

/* --- entries of a consume queue --- */

static const struct column entry_columns[] = {{"index", CELL_NUMBER}, {"physicOffset", CELL_NUMBER}, {"physicSize", CELL_NUMBER},
                                              {"tagsCode", CELL_NUMBER}};

static void on_entries(struct job *j)
{
    const struct query_consume_queue_header *h = j->state;
    struct replies all = j->replies;
    struct queue_data_list list;
    if (!job_read(j, all.list.items[0], &queue_data_list_bean, &list)) {
        j->failures = (struct admin_failures){.list = {NULL, 0}};
        job_end_with(j, &all);
        return;
    }
    outcome_number(&j->outcome, "minQueueIndex", list.min_offset);
    outcome_number(&j->outcome, "maxQueueIndex", list.max_offset);
    struct table *t = OUTCOME_TABLE(&j->outcome, "queueData", entry_columns);
    for (size_t i = 0; i < list.entries.count; i++) {
        row_number(t, h->index + (int64_t)i);
        row_number(t, list.entries.items[i].log_offset);
        row_number(t, list.entries.items[i].size);
        row_number(t, list.entries.items[i].tag_hash);
    }
    job_end(j);
}

static void ask_entries(struct job *j)
{
    struct request r = {.code = REQUEST_QUERY_CONSUME_QUEUE, .kind = &query_consume_queue_kind, .header = j->state};
    job_ask(j, &j->brokers.list.items[0].broker, &r, NULL);
    job_wait(j, on_entries);
}

static void query_queue(struct job *j)
{
    struct query_consume_queue_header *h = job_take(j, sizeof *h);
    *h = (struct query_consume_queue_header){.topic = slice_trim(job_param(j, "topic")), .consumer_group = slice_trim(job_param(j, "consumer"))};
    err_t e = param_i32(j->params, "queue", 0, &h->queue_id);
    if (!e) e = param_i64(j->params, "index", 0, &h->index);
    if (!e) e = param_i32(j->params, "count", COUNT_DEFAULT, &h->count);
    j->state = h;
    if (e) job_fail(j, e);
    else job_topic_masters(j, h->topic, ask_entries);
}

static const struct param queue_params[] = {
    {"topic", "t", PARAM_NEEDED, "TOPIC", "Topic name."},
    {"queue", "q", PARAM_NEEDED, "N", "Queue id."},
    {"index", "i", PARAM_NEEDED, "N", "Queue offset of the first entry."},
    {"count", "c", PARAM_VALUE, "N", "Number of entries (default 10)."},
    {"broker", "b", PARAM_VALUE, "ADDR", "Broker address (default: the topic's first broker)."},
    {"consumer", "g", PARAM_VALUE, "GROUP", "Also show this consumer group's subscription."},
    {.name = NULL},
};

/* --- ids --- */

static void decode_id(struct job *j)
{
    struct addr host;
    int64_t offset;
    struct unique_id u;
    struct slice id = slice_trim(job_param(j, "messageId"));
    err_t e = offset_id_parse(id, &host, &offset), not_unique = unique_id_parse(id, &u);
    if (e && not_unique) {
        err_free(not_unique);   /* one is told for both */
        job_fail(j, e);
        return;
    }
    if (!e) {
        outcome_text(&j->outcome, SLICE("storeHost"), addr_text_of(j, &host));
        outcome_number(&j->outcome, "commitLogOffset", offset);
    }
    if (!not_unique) {
        u.client.port = 0;
        outcome_line(&j->outcome, "read as a unique key, which looks alike:");
        struct slice text = addr_text_of(j, &u.client);
        outcome_text(&j->outcome, SLICE("clientHost"), slice_of(text.p, text.n - 2));   /* without ":0" */
        outcome_number(&j->outcome, "processId", u.process);
        outcome_number(&j->outcome, "counter", u.counter);
    }
    err_free(e);
    err_free(not_unique);
    job_end(j);
}

static const struct param id_params[] = {{"messageId", "i", PARAM_NEEDED, "ID",
    "Offset message id."}, {.name = NULL}};

/* --- messages that wait for a time --- */

static const struct column timer_columns[] = {{"topic", CELL_TEXT}, {"brokerName", CELL_TEXT}, {"waiting", CELL_NUMBER},
                                              {"timestamp", CELL_TIME}};

static void put_timers(struct job *j, struct table *t, const struct reply *r)
{
    struct json s;
    json_begin(&s, r->body, job_arena(j));
    if (json_object(&s))
        while (json_next(&s)) {
            if (!slice_eq(json_key(&s), SLICE("timingCount")) || !json_object(&s)) {
                if (json_ok(&s)) json_skip(&s);
                continue;
            }
            while (json_next(&s)) {
                struct slice topic = json_key(&s);
                int64_t count = 0, at = 0;
                if (!json_object(&s)) break;
                while (json_next(&s)) {
                    struct slice key = json_key(&s);
                    if (slice_eq(key, SLICE("count"))) count = json_i64(&s);
                    else if (slice_eq(key, SLICE("timeStamp"))) at = json_i64(&s);
                    else json_skip(&s);
                }
                row_text(t, job_copy(j, topic));
                row_text(t, r->broker.name);
                row_number(t, count);
                row_time(t, at);
            }
        }
    err_free(json_end(&s, "timer metrics"));   /* what could be read is shown */
}

static void on_timers(struct job *j)
{
    struct replies all = j->replies;
    struct table *t = OUTCOME_TABLE(&j->outcome, "timers", timer_columns);
    for (size_t i = 0; i < all.list.count; i++)
        if (job_good(j, all.list.items[i])) put_timers(j, t, all.list.items[i]);
    table_sort(t, 2);
    if (!table_rows(t) && !j->failures.list.count)
        loss_note(j, "delay levels are not counted; 'skylark admin timer show' lists their messages");
    job_end_with(j, &all);
}

static void ask_timers(struct job *j)
{
    struct request r = {.code = REQUEST_GET_TIMER_METRICS, VISIBLE_ROWS_ONLY};
    job_ask_all(j, &r, on_timers);
}

static void list_timers(struct job *j) { job_brokers(j, ask_timers); }

static void on_recalled(struct job *j)
{
    struct replies all = j->replies;
    const struct reply *r = all.list.items[0];
    const struct recall_reply_header *h = r->heard.header;
    if (r->heard.code == RESPONSE_NO_PERMISSION && !reply_is_refusal(r)) {
        job_fail(j, err_new(ERR_REFUSED, "%.*s; set recallMessageEnable=true on the broker", SLICE_ARG(r->text)));
        return;
    }
    if (r->code) {
        job_end_with(j, &all);
        return;
    }
    outcome_line(&j->outcome, "message recalled; it will not be delivered");
    if (h) outcome_text(&j->outcome, SLICE("msgId"), h->msg_id);
    job_end(j);
}

static void ask_recall(struct job *j);

/* Makes the handle that the producer has got for the message. */
static void take_located(struct job *j, const struct found *f)
{
    struct recall_header *h = j->state;
    struct buf text = BUF_EMPTY;
    if (!f || !slice_eq(copy_destination(&f->message), h->topic)) {
        job_fail(j, err_new(ERR_NOT_FOUND,
            "HANDLE must be the id of a waiting message of the topic, or the recallHandle returned to its producer"));
        return;
    }
    if (slice_starts(h->topic, SLICE(REVIVE_TOPIC_PREFIX))) {
        job_fail(j, err_new(ERR_REFUSED, "a pop's checkpoint cannot be recalled: a redelivery would be lost"));
        return;
    }
    if (f->is_recalled) {
        job_fail(j, err_new(ERR_REFUSED, "the message was already recalled"));
        return;
    }
    enum copy_place place = copy_place_of(f->message.topic, h->topic);
    struct slice key = message_property(&f->message, "UNIQ_KEY");
    if (place != COPY_WHEEL || !key.n || copy_is_recall(&f->message)) {
        job_fail(j, err_new(ERR_REFUSED, place == COPY_LEVEL
            ? "a message on a delay level cannot be recalled"
            : "the message is not waiting for a timer, or has no unique key"));
        return;
    }
    struct slice time = job_text(j, "%lld", (long long)clamped_plus(copy_number(&f->message, "TIMER_OUT_MS"), 1));
    recall_handle_encode(&(struct recall_handle){h->topic, f->broker.name, time, key}, &text);
    h->recall_handle = job_copy(j, buf_slice(&text));
    buf_done(&text);
    ask_recall(j);
}

static void locate_timer(struct job *j)
{
    const struct recall_header *h = j->state;
    message_locate(j, h->topic, h->recall_handle, take_located);
}

static void ask_recall(struct job *j)
{
    struct recall_header *h = j->state;
    struct buf plain = BUF_EMPTY;
    struct recall_handle handle;
    struct admin_broker b = {.name = {NULL, 0}};
    if (recall_handle_decode(h->recall_handle, &plain, &handle))
        b = (struct admin_broker){.name = job_copy(j, handle.broker), .address = job_address_of(j, handle.broker)};
    buf_done(&plain);
    struct request r = {.code = REQUEST_RECALL_MESSAGE, .kind = &recall_kind, .header = h, .heard_kind = &recall_reply_kind};
    if (!b.name.p && !j->brokers.list.count) {
        job_masters(j, locate_timer);
    } else if (!b.name.p) {
        job_fail(j, err_new(ERR_REFUSED, "the message's unique key does not fit into a recall handle"));
    } else if (!b.address.p) {
        job_fail(j, err_new(ERR_NOT_FOUND, "topic \"%.*s\" has no broker \"%.*s\", which the handle names", SLICE_ARG(j->topic),
                            SLICE_ARG(b.name)));
    } else {
        job_ask(j, &b, &r, NULL);
        job_wait(j, on_recalled);
    }
}

static void cancel_timer(struct job *j)
{
    struct recall_header *h = job_take(j, sizeof *h);
    *h = (struct recall_header){.topic = slice_trim(job_param(j, "topic")), .recall_handle = slice_trim(job_param(j, "handle")), .producer_group = SLICE("skylark_admin")};
    j->state = h;
    job_route(j, h->topic, true, ask_recall);
}

static const struct param cancel_params[] = {{"topic", NULL, PARAM_WORD, "TOPIC", NULL}, {"handle", NULL, PARAM_WORD, "HANDLE", NULL},
                                             {.name = NULL}};

const struct command message_queue_commands[] = {
    {.name = "timer list", .start = list_timers,
     .summary = "Count pending delayed (timer) messages per topic.",
     .result = "timers:[brokerName topic! waiting:int timestamp:time]!",
     .routes = API_ROUTES({"GET", "/timers", "countDelayedMessages", .list = "timers"})},
    {.name = "timer cancel", .params = cancel_params, .start = cancel_timer,
     .summary = "Recall a delayed message before it is delivered.",
     .help = "Recall a delayed message before it is delivered. HANDLE is the recallHandle\n"
             "returned to the producer when it sent the message, or an id that 'timer show'\n"
             "lists. The broker needs recallMessageEnable=true. A message on a delay level\n"
             "cannot be recalled.\n\n"
             "Example:\n"
             "  skylark admin timer cancel Reminders djEgUmVtaW5kZXJzIGItMSAxNzk2MDQyNDQ1MDcwIDdGMDA=\n",
     .result = "message msgId",
     .routes = API_ROUTES(
         {"DELETE", "/timers/{topic}/{id}", "cancelDelayedMessage",
          API_PARAMS(API_TOPIC, {"id", .option = "handle",
                                 .help = "The message's msgId, offsetId or recall handle."})})},
    {.name = "queryCq", .params = queue_params, .start = query_queue,
     .summary = "Show the entries of a consume queue.",
     .result = "maxQueueIndex:int minQueueIndex:int queueData:[index:int physicOffset:int "
               "physicSize:int tagsCode:int]"},
    {.name = "decodeMessageId", .params = id_params, .start = decode_id,
     .summary = "Decode an offset message id into broker address and commit log offset.",
     .result = "message clientHost commitLogOffset:int counter:int processId:int storeHost"},
    {.name = NULL},
};

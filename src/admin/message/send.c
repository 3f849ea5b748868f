/* Messages are sent: sendMessage, message send, message resend, dlq resend. */
#include "admin/loss/loss.h"
#include "admin/message/edit.h"
#include "admin/message/writable.h"
#include "admin/topic/logical.h"

#include "codec/bytes/compress.h"
#include "codec/dedup.h"
#include "codec/handle/message_id.h"
#include "codec/mqtt/mapping.h"
#include "codec/route_layout.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/properties.h"
#include "rpc/server_version.h"

enum { QUEUES_DEFAULT = 4, USER_PROPERTIES_BYTES = 32000, BODY_BYTES_MAX = 16 << 20 };

/* Of 16 digits of chance beside the time: two commands at the same moment have different ones. */
static struct slice new_key(struct job *j)
{
    char text[MESSAGE_ID_TEXT];
    uint64_t chance = random_u64(&j->random);
    struct unique_id id = {.client = {.ip = {127, 0, 0, 1}}, .process = (uint16_t)chance, .loader = (uint32_t)(chance >> 16),
                           .month_ms = (uint32_t)(j->now_ms - month_start_ms(j->now_ms)), .counter = (uint16_t)(chance >> 48)};
    return job_copy(j, slice_of(text, unique_id_format(&id, text)));
}

struct slice message_ask_send(struct job *j, const struct admin_broker *b, const struct sending *s, const void *tag)
{
    struct send_header *h = job_take(j, sizeof *h);
    struct slice key = new_key(j);
    struct buf properties = BUF_EMPTY;
    buf_put_slice(&properties, s->properties);
    properties_put(&properties, SLICE("UNIQ_KEY"), key);
    if (s->avoids_devices) properties_put(&properties, MQTT_MAPPED_FORWARDED, key);
    *h = (struct send_header){.producer_group = SLICE("skylark_admin"), .topic = s->topic, .default_topic = SLICE("TBW102"),
                              .default_topic_queue_nums = QUEUES_DEFAULT, .queue_id = s->queue_id, .born_timestamp = j->now_ms,
                              .reconsume_times = s->reconsume_times, .sys_flag = s->sys_flag};
    h->properties = job_copy(j, buf_slice(&properties));
    h->bname = b->name; /* A proxy chooses the broker by it. */
    header_set(h, send, reconsume_times);
    header_state_layout(h, send, s->layout_version);
    buf_done(&properties);
    struct request r = {.code = REQUEST_SEND_MESSAGE_V2, .kind = &send_v2_kind, .header = h, .body = s->body,
                        .heard_kind = &send_reply_kind};
    job_ask(j, b, &r, tag);
    return key;
}

/* --- one message --- */

static const struct column sent_columns[] = {{"brokerName", CELL_TEXT}, {"queueId", CELL_NUMBER}, {"sendResult", CELL_TEXT},
                                             {"msgId", CELL_TEXT},
                                             {"queueOffset", CELL_NUMBER}};

enum { RETRY_PAUSE_MS = 100, RETRIES_MAX = 25 };

struct single_send {
    struct sending message;
    struct slice key;
    int retries;
    struct message_edit edit; /* Of a resend. */
};

static void on_sent(struct job *j)
{
    const struct reply *r = j->replies.list.items[0];
    const struct send_reply_header *h = r->heard.header;
    struct replies all = j->replies;
    if (r->code) {
        job_end_with(j, &all);
        return;
    }
    const struct single_send *send = j->state;
    if (version_is_before_5(r->heard.version) && properties_get(send->message.properties, SLICE("TIMER_DELAY_MS")).n)
        loss_note(j, "RocketMQ 4 ignores --delay-ms, so this message is delivered at once");
    struct table *t = OUTCOME_TABLE(&j->outcome, "sent", sent_columns);
    row_text(t, r->broker.name);
    if (h) row_number(t, h->queue_id);
    else row_none(t);
    row_text(t, SLICE("SEND_OK"));
    row_text(t, h && h->first_keys.n ? job_copy(j, h->first_keys) : send->key);
    if (h) row_number(t, h->queue_offset);
    else row_none(t);
    if (h && h->duplicates.n && !slice_eq(h->duplicates, SLICE("0")))
        outcome_text(&j->outcome, SLICE("duplicate"),
                     SLICE("deduplication dropped this send; msgId is the stored message with the same DEDUP_ID"));
    job_end(j);
}

/* The bytes 1 and 2 separate properties, so they would add others. */
static err_t put_property(struct buf *out, struct slice name, struct slice value)
{
    const struct slice parts[] = {name, value};
    for (size_t i = 0; i < 2; i++)
        for (size_t k = 0; k < parts[i].n; k++)
            if (parts[i].p[k] == PROPERTY_NAME_END || parts[i].p[k] == PROPERTY_END)
                return err_new(ERR_USAGE, "tags, keys and properties must not contain the bytes 1 and 2");
    properties_put(out, name, value);
    return NULL;
}

static err_t put_user_property(struct buf *out, struct slice pair)
{
    struct slice value = pair, name = {NULL, 0};
    slice_split(&value, '=', &name);
    if (!name.n || !value.n)
        return err_new(ERR_USAGE, "--property must be NAME=VALUE, and neither may be empty");
    if (slice_eq(name, SLICE("UNIQ_KEY")))
        return err_new(ERR_USAGE, "--property cannot set UNIQ_KEY: each message gets a new id");
    return put_property(out, name, value);
}

static err_t put_options(struct job *j, struct buf *out)
{
    int64_t delay_ms = 0;
    err_t e = param_i64(j->params, "delay-ms", 0, &delay_ms);
    if (!e && delay_ms < 0) e = err_new(ERR_USAGE, "--delay-ms must not be negative");
    for (size_t i = 0; !e && i < j->params->repeated_count; i++)
        e = put_user_property(out, j->params->repeated[i]);
    if (!e) e = put_property(out, SLICE("KEYS"), job_param(j, "key"));
    if (!e) e = put_property(out, SLICE("TAGS"), job_param(j, "tags"));
    if (!e) e = put_property(out, SLICE("__SHARDINGKEY"), job_param(j, "messageGroup"));
    if (delay_ms > 0) properties_put(out, SLICE("TIMER_DELAY_MS"), job_text(j, "%lld", (long long)delay_ms));
    properties_put(out, SLICE("WAIT"), SLICE("true"));
    if (e || out->n <= USER_PROPERTIES_BYTES) return e;
    return err_new(ERR_USAGE, "tags, keys and properties together must not exceed %d bytes", USER_PROPERTIES_BYTES);
}

static err_t read_sending(struct job *j, struct sending *s)
{
    struct buf properties = BUF_EMPTY;
    *s = (struct sending){.topic = slice_trim(job_param(j, "topic")), .body = job_param(j, "body"), .queue_id = -1};
    err_t e = put_options(j, &properties);
    s->properties = job_copy(j, buf_slice(&properties));
    buf_done(&properties);
    if (!e && param_has(j->params, "body") == param_has(j->params, "body-file"))
        e = err_new(ERR_USAGE, "give the body either as TEXT or with --body-file");
    if (!e && !s->body.p) e = job_read_file(j, job_param(j, "body-file"), &s->body);
    if (!e && s->body.n > BODY_BYTES_MAX)
        e = err_new(ERR_USAGE, "the body must not exceed %d MiB", BODY_BYTES_MAX >> 20);
    return e ? e : param_i32(j->params, "qid", -1, &s->queue_id);
}

/* Of several masters one by chance, unless one was named. */
static const struct admin_broker *choose_broker(struct job *j, int32_t queue_id)
{
    struct slice name = slice_trim(job_param(j, "broker")), leader = logical_leader_name(j, name, queue_id);
    if (leader.p) name = leader;
    size_t n = j->brokers.list.count;
    if (!name.p) return &j->brokers.list.items[random_u64(&j->random) % n].broker;
    for (size_t i = 0; i < n; i++)
        if (slice_eq(j->brokers.list.items[i].broker.name, name)) return &j->brokers.list.items[i].broker;
    return NULL;
}

static void ask_route(struct job *j);

/* A broker refuses a send, and stores nothing, while the topic's layout changes. */
static void on_tried(struct job *j)
{
    struct single_send *send = j->state;
    bool has_moved = j->replies.list.items[0]->heard.code == RESPONSE_NOT_LEADER_FOR_QUEUE;
    if (has_moved && !param_has(j->params, "broker") && send->retries++ < RETRIES_MAX)
        job_pause(j, RETRY_PAUSE_MS, ask_route);
    else
        on_sent(j);
}

static void ask_send(struct job *j)
{
    job_ignore_other_servers(j); /* Any master can take the message. */
    struct single_send *send = j->state;
    struct sending s = send->message;
    err_t e = NULL;
    const struct admin_broker *b = choose_broker(j, s.queue_id);
    if (!b)
        e = err_new(ERR_NOT_FOUND,
            "topic \"%.*s\" has no broker \"%.*s\"; 'skylark admin topic describe' lists its "
            "brokers",
                    SLICE_ARG(s.topic),
                    SLICE_ARG(job_param(j, "broker")));
    struct writable_queue chosen = {.id = s.queue_id, .layout_version = route_layout_version(&j->route, false)};
    if (b) chosen.broker = *b;
    if (!e && !param_has(j->params, "broker")) {
        e = writable_choose(&j->route, s.topic, job_param(j, "messageGroup"), &chosen);
        if (admin_options(j->admin)->broker.p && j->brokers.list.count > 1 && !send->retries)
            loss_note(j, "-b ADDR does not choose among the topic's brokers; use --broker NAME");
    }
    s.queue_id = chosen.id;
    s.layout_version = chosen.layout_version;
    if (e) {
        job_fail(j, e);
        return;
    }
    send->key = message_ask_send(j, &chosen.broker, &s, NULL);
    job_wait(j, on_tried);
}

/* "broker" is a name here, and no address. */
static void on_send_route(struct job *j) { job_masters(j, ask_send); }
static void ask_route(struct job *j) { job_route(j, slice_trim(job_param(j, "topic")), true, on_send_route); }

static void send_message(struct job *j)
{
    struct single_send *send = job_take(j, sizeof *send);
    err_t e = read_sending(j, &send->message);
    j->state = send;
    if (!e && param_has(j->params, "qid") && !param_has(j->params, "broker"))
        e = err_new(ERR_USAGE, "a queue id needs the broker name too");
    if (e) job_fail(j, e);
    else ask_route(j);
}

static const struct param send_params[] = {
    {"topic", "t", PARAM_NEEDED, "TOPIC", "Topic name."},
    {"body", "p", PARAM_NEEDED, "TEXT", "Message body."},
    {"key", "k", PARAM_VALUE, "KEYS", "Message keys, separated by spaces."},
    {"tags", "c", PARAM_VALUE, "TAG", "Message tag."},
    {"broker", "b", PARAM_VALUE, "NAME", "Send to the broker with this name."},
    {"qid", "i", PARAM_VALUE, "N", "Send to this queue id; needs the broker name."},
    {"msgTraceEnable", "m", PARAM_VALUE, "BOOL", "Accepted; no trace is sent."},
    {.name = NULL},
};
static const struct param short_send_params[] = {
    {"topic", NULL, PARAM_WORD, "TOPIC", NULL},
    {"body", NULL, PARAM_MORE, "TEXT", NULL},
    {"body-file", NULL, PARAM_VALUE, "FILE", "Send the bytes of this file instead of TEXT."},
    {"key", NULL, PARAM_VALUE, "KEYS", "Message keys, separated by spaces."},
    {"tags", NULL, PARAM_VALUE, "TAG", "Message tag."},
    {"messageGroup", NULL, PARAM_VALUE, "GROUP", "Message group, for a FIFO topic."},
    {"delay-ms", NULL, PARAM_VALUE, "N", "Deliver the message after this many milliseconds."},
    {"property", NULL, PARAM_VALUES, "NAME=VALUE", "Add a property; may be repeated."},
    {"qid", NULL, PARAM_VALUE, "N", "Send to this queue id; needs the broker name."},
    {"broker", NULL, PARAM_VALUE, "NAME", "Send to the broker with this name."},
    {.name = NULL},
};

/* --- the same message once more --- */

/* What belongs to one delivery, and not to the message. */
static bool is_of_delivery(struct slice name)
{
    static const char *const names[] = {"UNIQ_KEY", "MIN_OFFSET", "MAX_OFFSET", "REAL_TOPIC", "REAL_QID", "DELAY", "RECONSUME_TIME",
                                        "MAX_RECONSUME_TIMES",
        "CONSUME_START_TIME", "POP_CK", "1ST_POP_TIME", "TRAN_MSG", "PGROUP", "DLQ_ORIGIN_TOPIC", "DLQ_ORIGIN_MESSAGE_ID", "RETRY_TOPIC",
        "ORIGIN_MESSAGE_ID", "TIMER_DELAY_MS", "TIMER_DELAY_SEC", "TIMER_DELIVER_MS", "TIMER_OUT_MS", "INNER_NUM", "INNER_BASE", "__CRC32#",
        "ORIGIN_GROUP", "DLQ_REASON", "TIMER_ENQUEUE_MS", "TIMER_DEQUEUE_MS", "TIMER_ROLL_TIMES",
        "SKYLARK_RULE_HOPS", "SKYLARK_RULE_TOPICS", "SKYLARK_RULE_FANOUT", "SKYLARK_DLQ_POPPED",
        "SKYLARK_DLQ_GROUPS", "SKYLARK_MQTT_FORWARDED", "__SUBSCRIPTION_CLASS", PROPERTY_DEDUP_ID, PROPERTY_DEDUP_MARK};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (slice_eq(name, slice_text(names[i]))) return true;
    return false;
}

static struct slice kept_properties(struct job *j, const struct message *m)
{
    struct buf out = BUF_EMPTY;
    struct slice rest = m->properties, name, value;
    while (properties_next(&rest, &name, &value))
        if (!is_of_delivery(name)) properties_put(&out, name, value);
    struct slice kept = job_copy(j, buf_slice(&out));
    buf_done(&out);
    return kept;
}

int32_t message_ordered_queue(const struct message *m, struct slice topic)
{
    return message_property(m, "__SHARDINGKEY").n && slice_eq(m->topic, topic) ? m->queue_id : -1;
}

struct slice message_ask_resend(struct job *j, const struct writable_queue *queue,
                                const struct found *f, struct slice topic, const void *tag)
{
    /* Devices had the message before a group failed it, and may have newer ones by now. */
    bool is_letter = slice_starts(f->message.topic, SLICE("%DLQ%"));
    struct sending s = {.topic = topic, .body = f->message.body, .properties = kept_properties(j, &f->message), .queue_id = queue->id,
                        .layout_version = queue->layout_version ? LAYOUT_UNKEYED : 0, /* A copy is out of its order anyway. */
                        .avoids_devices = is_letter && mqtt_record_may_be_addressed(f->message.properties),
                        .sys_flag = f->message.sys_flag & (SYS_FLAG_COMPRESSED | SYS_FLAG_COMPRESSION_MASK)};
    return message_ask_send(j, &queue->broker, &s, tag);
}

static void on_found(struct job *j, const struct found *f)
{
    struct slice topic = slice_trim(job_param(j, "topic"));
    struct single_send *send = j->state;
    if (!f || !copy_is_of_topic(&f->message, topic)) {
        job_fail(j, message_not_found(topic, job_param(j, "id")));
        return;
    }
    if (copy_place_of(f->message.topic, topic) < COPY_TOPIC) {
        job_fail(j, err_new(ERR_REFUSED,
            "the message has not reached its topic: it is delayed, or its transaction is not committed"));
        return;
    }
    if (f->message.sys_flag & SYS_FLAG_INNER_BATCH) {
        job_fail(j, err_new(ERR_NOT_SUPPORTED,
            "a batch cannot be resent by this command; add -1, -2, ... to its offset message id to "
            "name one of its messages"));
        return;
    }
    struct writable_queue chosen = {f->broker, message_ordered_queue(&f->message, topic)};
    err_t e = writable_choose(&j->route, topic, message_property(&f->message, "__SHARDINGKEY"), &chosen);
    struct found edited = *f;
    if (!e) e = edit_apply(j, &send->edit, &edited);
    if (e) {
        job_fail(j, e);
        return;
    }
    send->key = message_ask_resend(j, &chosen, &edited, topic, NULL);
    job_wait(j, on_sent);
}

static void ask_original(struct job *j)
{
    message_locate(j, slice_trim(job_param(j, "topic")), slice_trim(job_param(j, "id")), on_found);
}

static void resend(struct job *j)
{
    struct single_send *send = job_take(j, sizeof *send);
    err_t e = edit_read(j, &send->edit);
    j->state = send;
    if (e) job_fail(j, e);
    else job_topic_masters(j, slice_trim(job_param(j, "topic")), ask_original);
}

static const struct param resend_params[] = {{"topic", NULL, PARAM_WORD, "TOPIC", NULL}, {"id", NULL, PARAM_WORD, "KEY", NULL},
                                             EDIT_PARAMS, {.name = NULL}};

#define SHAPE_SENT "sent:[brokerName queueId:int queueOffset:int sendResult! msgId!]!"

const struct command message_send_commands[] = {
    {.name = "message send", .params = short_send_params, .start = send_message,
     .summary = "Send one message.",
     .help = "Send one message to a topic.\n\n"
             "Example:\n"
             "  skylark admin message send Orders 'hello' --tags paid --key 4711\n",
     .result = SHAPE_SENT " duplicate?"},
    {.name = "message resend", .params = resend_params, .start = resend,
     .summary = "Resend a copy of a message to its topic; every group receives it.",
     .help = "Find a message by its msgId or offsetId and send a copy to its topic as a new\n"
             "message. Every group subscribed to the topic receives it. The options change\n"
             "the copy. It has a new id and no DEDUP_ID, so deduplication never drops it.\n\n"
             "Example:\n"
             "  skylark admin message resend Orders 7F0000010A1B2C3D4E5F000000000001\n",
     .result = SHAPE_SENT,
     .routes = API_ROUTES({"POST", "/topics/{topic}/messages/{id}/resend", "resendMessage",
                           API_PARAMS(API_TOPIC, API_MESSAGE_ID)},
                          {"POST", "/topics/{topic}/messages/{id}/edit", "editMessage",
                           API_PARAMS(API_TOPIC, API_MESSAGE_ID, API_EDIT),
                           .summary = "Send a changed copy of a message to its topic."})},
    {.name = "sendMessage", .params = send_params, .start = send_message,
     .summary = "Send one message.", .result = SHAPE_SENT},
    {.name = NULL},
};

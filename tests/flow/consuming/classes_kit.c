#include "flow/consuming/classes_kit.h"

#include "base/log.h"
#include "broker/pull/pull_filter.h"
#include "broker/stats/group_outcomes.h"
#include "codec/body/body_queue.h"
#include "codec/body/body_stats.h"

#include <stdio.h>

enum { SUBSCRIPTIONS_MAX = 4, RETRY_TOPIC = 2, PULLS_MAX = 16 };

static const char *const topics[CLASS_TOPICS] = {"A", "B", "%RETRY%G"};

struct flow *classes_flow_start(const char *setting)
{
    const char *const settings[] = {"subscriptionConsistency=isolate", "enablePropertyFilter=true",
                                    setting, NULL};
    struct flow *f = flow_start(settings);
    flow_make_topic(f, "A", CLASS_QUEUES);
    flow_make_topic(f, "B", CLASS_QUEUES);
    return f;
}

void classes_send(struct flow *f, const char *topic, int32_t queue_id, const char *body)
{
    char properties[64];
    snprintf(properties, sizeof properties, "TAGS=%c;UNIQ_KEY=%s", body[0], body);
    EXPECT_EQ(flow_send(f, topic, queue_id, properties, body).code, RESPONSE_SUCCESS);
}

void classes_send_many(struct flow *f, int count, const char *body)
{
    char properties[16];
    struct buf batch = BUF_EMPTY;
    struct send_header h = flow_send_fields("A", 0);
    snprintf(properties, sizeof properties, "TAGS=%c", body[0]);
    for (int i = 0; i < count; i++)
        flow_batch_add(&batch, flow_properties(properties), body);
    h.batch = true;
    header_set(&h, send, batch);
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_BATCH_MESSAGE, &h, buf_slice(&batch)).code, 0);
    buf_done(&batch);
}

static void call_for_bean(struct flow *f, struct caller *caller, int32_t code,
                          const struct header_kind *kind, const void *header,
                          const struct bean *bean, void *out)
{
    struct answer *a = caller_call(caller, code, kind, header, (struct slice){NULL, 0});
    EXPECT_EQ(a->frame.code, RESPONSE_SUCCESS);
    EXPECT_OK(bean_decode(bean, arena_copy(&f->arena, a->frame.body), &f->arena, "reply", out));
    answer_free(a);
}

/* --- membership --- */

struct class_consumer consumer_connect(struct flow *f, const char *id)
{
    struct class_consumer c = {
        .flow = f,
        .caller = flow_caller(f),
        .id = id,
        .type = CONSUME_PASSIVELY,
        .model = MODEL_CLUSTERING,
    };
    memset(c.offsets, -1, sizeof c.offsets);
    return c;
}

static struct subscription parse_subscription(struct flow *f, struct slice text)
{
    struct subscription s = {.type = SLICE("SQL92")};
    slice_split(&text, ':', &s.topic);
    if (text.p[0] != '=') {
        EXPECT_OK(subscription_parse(s.topic, text, &f->arena, &s));
        return s;
    }
    char *sql = arena_take(&f->arena, text.n);
    for (size_t i = 1; i < text.n; i++)
        sql[i - 1] = (char)(text.p[i] == '~' ? ' ' : text.p[i]);
    s.expression = slice_text(sql);
    return s;
}

int32_t consumer_subscribe(struct class_consumer *c, const char *subscription)
{
    struct subscription all[SUBSCRIPTIONS_MAX];
    struct heartbeat_consumer consumer = {
        .group = SLICE("G"),
        .type = c->type,
        .model = c->model,
        .from = FROM_FIRST_OFFSET,
        .subscriptions = {all, 0},
    };
    struct heartbeat heartbeat = {.client_id = slice_text(c->id), .consumers = {&consumer, 1}};
    struct slice rest = slice_text(subscription), part;
    struct buf body = BUF_EMPTY;
    while (rest.n && slice_split(&rest, ' ', &part)) {
        all[consumer.subscriptions.count++] = parse_subscription(c->flow, part);
    }
    all[consumer.subscriptions.count++] = parse_subscription(c->flow, SLICE("%RETRY%G:*"));
    bean_encode(&heartbeat_bean, &heartbeat, JSON_RAW, &body);
    struct answer *a = caller_call(c->caller, REQUEST_HEART_BEAT, NULL, NULL, buf_slice(&body));
    int32_t code = a->frame.code;
    snprintf(c->remark, sizeof c->remark, "%.*s", SLICE_ARG(a->frame.remark));
    c->subscription = subscription;
    answer_free(a);
    buf_done(&body);
    return code;
}

struct class_consumer consumer_join(struct flow *f, const char *id, const char *subscription)
{
    struct class_consumer c = consumer_connect(f, id);
    EXPECT_EQ(consumer_subscribe(&c, subscription), RESPONSE_SUCCESS);
    return c;
}

void consumer_leave(struct class_consumer *c)
{
    caller_close(c->caller);
    c->caller = NULL;
    sim_run_for(c->flow->sim, 100);
}

void consumer_reconnect(struct class_consumer *c)
{
    caller_close(c->caller);
    c->caller = flow_caller(c->flow);
}

int32_t consumer_request(struct class_consumer *c, int32_t code, const struct header_kind *kind,
                         const void *header, const char *body)
{
    struct answer *a = caller_call(c->caller, code, kind, header, slice_text(body));
    int32_t reply = a->frame.code;
    answer_free(a);
    return reply;
}

/* --- consuming --- */

static bool owns_queue(struct class_consumer *c, int32_t queue_id)
{
    struct consumer_list_header header = {.consumer_group = SLICE("G")};
    struct consumer_list list;
    call_for_bean(c->flow, c->caller, REQUEST_GET_CONSUMER_LIST_BY_GROUP, &consumer_list_kind,
                  &header, &consumer_list_bean, &list);
    size_t owner = (size_t)queue_id % list.client_ids.count;
    return slice_eq(list.client_ids.items[owner], slice_text(c->id));
}

void consumer_commit_at(struct class_consumer *c, const char *topic, int32_t queue_id,
                        int64_t offset)
{
    struct update_offset_header header = {
        .consumer_group = SLICE("G"),
        .topic = slice_text(topic),
        .queue_id = queue_id,
        .commit_offset = offset,
    };
    EXPECT_EQ(
        consumer_request(c, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &header, NULL),
        RESPONSE_SUCCESS);
}

static void receive(struct class_consumer *c, const struct pulled *pulled)
{
    for (size_t i = 0; i < pulled->count; i++) {
        size_t used = strlen(c->received);
        c->last = pulled->messages[i];
        snprintf(c->received + used, sizeof c->received - used, "%s%.*s", used ? " " : "",
                 SLICE_ARG(c->last.body));
    }
}

/* The flow's helpers use the flow's connection, which is the consumer's meanwhile. */
static void poll_queue(struct class_consumer *c, const char *topic, int32_t queue_id,
                       int64_t *offset)
{
    struct pull_header header = {
        .consumer_group = SLICE("G"),
        .topic = slice_text(topic),
        .queue_id = queue_id,
        .max_msg_nums = 32,
    };
    if (*offset >= 0) consumer_commit_at(c, topic, queue_id, *offset);
    if (*offset < 0) *offset = flow_offset(c->flow, "G", topic, queue_id);
    if (*offset < 0) *offset = 0;
    for (int pulls = 0;; pulls++) {
        EXPECT(pulls < PULLS_MAX);
        header.queue_offset = *offset;
        struct pulled pulled = flow_pull_header(c->flow, &header);
        receive(c, &pulled);
        *offset = pulled.next;
        if (pulled.code == RESPONSE_PULL_NOT_FOUND) break;
    }
    consumer_commit_at(c, topic, queue_id, *offset);
}

const char *consumer_poll(struct class_consumer *c)
{
    struct caller *own = c->flow->caller;
    c->flow->caller = c->caller;
    c->received[0] = 0;
    for (int t = 0; t < CLASS_TOPICS; t++) {
        const char prefix[] = {topics[t][0], ':', 0};
        bool subscribed = t == RETRY_TOPIC || strstr(c->subscription, prefix);
        for (int32_t q = 0; q < (t == RETRY_TOPIC ? 1 : CLASS_QUEUES); q++) {
            if (subscribed && owns_queue(c, q))
                poll_queue(c, topics[t], q, &c->offsets[t][q]);
            else
                c->offsets[t][q] = -1;
        }
    }
    c->flow->caller = own;
    return c->received;
}

static struct pull_header pull_in_a(int32_t queue_id, int64_t offset)
{
    return (struct pull_header){
        .consumer_group = SLICE("G"),
        .topic = SLICE("A"),
        .queue_id = queue_id,
        .queue_offset = offset,
        .max_msg_nums = 32,
    };
}

struct pulled consumer_await_pull(struct class_consumer *c, int32_t opaque, int64_t limit_ms)
{
    struct caller *own = c->flow->caller;
    c->flow->caller = c->caller;
    struct pulled pulled = flow_pulled(c->flow, opaque, limit_ms);
    c->flow->caller = own;
    return pulled;
}

struct pulled consumer_pull_at(struct class_consumer *c, int32_t queue_id, int64_t offset)
{
    struct pull_header h = pull_in_a(queue_id, offset);
    int32_t opaque = caller_request(c->caller, REQUEST_PULL_MESSAGE, &pull_kind, &h, SLICE(""));
    return consumer_await_pull(c, opaque, CLASS_GONE_MS);
}

int32_t consumer_pull_committing(struct class_consumer *c, int64_t offset)
{
    struct pull_header h = pull_in_a(0, offset);
    h.sys_flag = PULL_COMMITS;
    h.commit_offset = offset;
    return consumer_request(c, REQUEST_PULL_MESSAGE, &pull_kind, &h, NULL);
}

int32_t consumer_begin_long_pull(struct class_consumer *c, int64_t offset)
{
    struct pull_header h = pull_in_a(0, offset);
    h.sys_flag = PULL_MAY_WAIT;
    h.suspend_timeout_millis = 20000;
    return caller_request(c->caller, REQUEST_PULL_MESSAGE, &pull_kind, &h, SLICE(""));
}

int consumer_count_notices(struct class_consumer *c, int64_t quiet_ms)
{
    int count = 0;
    for (struct answer *notice;
         (notice = caller_asked(c->caller, REQUEST_NOTIFY_CONSUMER_IDS_CHANGED, quiet_ms)); count++)
        answer_free(notice);
    return count;
}

void consumer_fail_last(struct class_consumer *c, int32_t level)
{
    struct send_back_header header = {
        .group = SLICE("G"),
        .offset = c->last.log_offset,
        .delay_level = level,
    };
    EXPECT_EQ(consumer_request(c, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &header, NULL),
              RESPONSE_SUCCESS);
}

/* --- tools --- */

struct class_list classes_of(struct flow *f)
{
    struct get_classes_header header = {.consumer_group = SLICE("G")};
    struct class_list list;
    call_for_bean(f, f->caller, REQUEST_GET_SUBSCRIPTION_CLASSES, &get_classes_kind, &header,
                  &class_list_bean, &list);
    return list;
}

int64_t classes_stored_offset(struct flow *f, size_t index, const char *topic, int32_t queue_id)
{
    struct class_list list = classes_of(f);
    EXPECT(index < list.classes.count);
    struct slice stored_as = list.classes.items[index].stored_as;
    return offsets_query(f->broker->offsets, slice_text(topic), stored_as, queue_id);
}

void classes_reset(struct flow *f, int64_t time_ms)
{
    struct reset_offset_header h = {
        .group = SLICE("G"), .topic = SLICE("A"), .is_force = true, .timestamp = time_ms};
    EXPECT_EQ(
        flow_code(f, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET, &reset_offset_kind, &h, NULL, NULL),
        RESPONSE_SUCCESS);
}

int64_t classes_count_outcomes(struct flow *f, const char *topic, int outcome)
{
    const struct map *windows = group_outcomes_windows(f->broker, SLICE("G"));
    const struct outcome_window *window = windows ? map_get(windows, slice_text(topic)) : NULL;
    return window ? outcome_window_count(window, outcome) : 0;
}

int32_t classes_drop(struct flow *f, size_t index)
{
    struct class_list list = classes_of(f);
    EXPECT(index < list.classes.count);
    struct drop_class_header header = {
        .consumer_group = SLICE("G"),
        .class_id = list.classes.items[index].id,
    };
    return flow_code(f, REQUEST_DROP_SUBSCRIPTION_CLASS, &drop_class_kind, &header, NULL, NULL);
}

int32_t classes_set_mode(struct flow *f, const char *mode)
{
    char body[256];
    snprintf(body, sizeof body,
             "{\"groupName\":\"G\",\"attributes\":{\"%c" CONSISTENCY_ATTRIBUTE "\":\"%s\"}}",
             mode ? '+' : '-', mode ? mode : "");
    return flow_code(f, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL, body, NULL);
}

int64_t classes_group_lag(struct flow *f, const char *topic)
{
    struct consume_stats_header header = {.consumer_group = SLICE("G")};
    struct consume_stats stats;
    int64_t lag = 0;
    size_t rows = 0;
    call_for_bean(f, f->caller, REQUEST_GET_CONSUME_STATS, &consume_stats_kind, &header,
                  &consume_stats_bean, &stats);
    for (size_t i = 0; i < stats.queues.count; i++) {
        if (!slice_eq(stats.queues.items[i].queue.topic, slice_text(topic))) continue;
        lag += consume_lag(&stats.queues.items[i]);
        rows++;
    }
    EXPECT_EQ(rows, CLASS_QUEUES);
    return lag;
}

bool classes_file_has(struct flow *f, const char *name, const char *text)
{
    char path[128];
    struct buf content = BUF_EMPTY;
    snprintf(path, sizeof path, "/store/config/%s", name);
    EXPECT_OK(fs_read_file(sim_fs_disk(f->disk), path, 1 << 20, &content));
    bool found = memmem(content.p, content.n, text, strlen(text));
    buf_done(&content);
    return found;
}

static struct buf watched_log;

static void keep_line(void *ctx, enum log_level level, const char *text)
{
    (void)level;
    buf_printf(ctx, "%s\n", text);
}

void classes_watch_log(void)
{
    static const struct log_sink sink = {LOG_INFO, keep_line, &watched_log};
    buf_clear(&watched_log);
    log_set_sink(&sink);
}

void classes_expect_log(const char *text)
{
    log_set_sink(NULL);
    buf_put_u8(&watched_log, 0);
    const char *lines = (const char *)watched_log.p;
    if (!strstr(lines, text)) fail_msg("no \"%s\" in:\n%s", text, lines);
    buf_done(&watched_log);
}

#include "flow/sending/delivery_kit.h"

#include "base/log.h"

#include <stdio.h>
#include <stdlib.h>

struct flow *delivery_start(int32_t queues, const char *const *settings)
{
    struct flow *f = flow_start(settings);
    flow_make_topic(f, "T", queues);
    return f;
}

void delivery_configure(struct flow *f, const char *lines)
{
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, lines, NULL), 0);
}

void delivery_set_queues(struct flow *f, int32_t read_queues, int32_t write_queues)
{
    struct create_topic_header h = {.topic = SLICE("T"),
                                    .default_topic = SLICE("TBW102"),
                                    .read_queue_nums = read_queues,
                                    .write_queue_nums = write_queues,
                                    .perm = 6,
                                    .topic_filter_type = SLICE("SINGLE_TAG")};
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, &h, NULL, NULL), 0);
}

void delivery_delete_topic(struct flow *f, const char *topic)
{
    struct delete_topic_header h = {.topic = slice_text(topic)};
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &h, NULL, NULL), 0);
}

void delivery_commit(struct flow *f, const char *group, const char *topic, int32_t queue_id,
                     int64_t offset)
{
    struct update_offset_header h = {.consumer_group = slice_text(group),
                                     .topic = slice_text(topic),
                                     .queue_id = queue_id,
                                     .commit_offset = offset};
    struct get_group_config_header lookup = {.group = h.consumer_group};
    flow_code(f, REQUEST_GET_SUBSCRIPTIONGROUP_CONFIG, &get_group_config_kind, &lookup, NULL, NULL);
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, NULL, NULL), 0);
}

void delivery_send_many(struct flow *f, int32_t queue_id, const char *properties, int count)
{
    while (count--)
        EXPECT_EQ(flow_send(f, "T", queue_id, properties, "x").code, 0);
}

void delivery_send_sized(struct flow *f, int32_t queue_id, size_t body_bytes, int count)
{
    char *body = memset(must_zero(body_bytes + 1), 'x', body_bytes);
    while (count--)
        EXPECT_EQ(flow_send(f, "T", queue_id, "", body).code, 0);
    free(body);
}

void delivery_send_batch(struct flow *f, const char *properties, int count)
{
    struct send_header h = flow_send_fields("T", 0);
    struct buf batch = BUF_EMPTY;
    while (count--)
        flow_batch_add(&batch, flow_properties(properties), "x");
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_BATCH_MESSAGE, &h, buf_slice(&batch)).code, 0);
    buf_done(&batch);
}

int64_t delivery_count(struct flow *f, const char *topic)
{
    return store_max_offset(f->broker->store, slice_text(topic), 0);
}

struct awaited {
    struct flow *flow;
    const char *topic;
    int64_t count;
};

static bool has_arrived(void *ctx)
{
    const struct awaited *awaited = ctx;
    return delivery_count(awaited->flow, awaited->topic) >= awaited->count;
}

void delivery_await(struct flow *f, const char *topic, int64_t count, int64_t limit_ms)
{
    EXPECT(sim_run_until(f->sim, has_arrived, &(struct awaited){f, topic, count}, limit_ms));
}

int64_t delivery_now_ms(struct flow *f)
{
    return sim_tune(f->sim)->start_wall_ms + sim_now_ms(f->sim);
}

int64_t delivery_turns(struct flow *f, int64_t duration_ms)
{
    uint64_t before = sim_turns(f->sim);
    sim_run_for(f->sim, duration_ms);
    return (int64_t)(sim_turns(f->sim) - before);
}

int64_t delivery_series(struct flow *f, enum metric metric, const char *label)
{
    const struct series_row *row;
    int64_t sum = 0;
    for (size_t at = 0; (row = metric_series_next(&f->broker->metrics, metric, &at));) {
        if (text_contains(slice_of(row->labels, row->labels_n), label)) sum += row->value;
    }
    return sum;
}

static struct buf lines; /* Each ends with a zero byte. */

static void add_line(void *ctx, enum log_level level, const char *text)
{
    (void)ctx;
    (void)level;
    buf_put(&lines, text, strlen(text) + 1);
}

void delivery_log_begin(void)
{
    static const struct log_sink sink = {LOG_INFO, add_line, NULL};
    buf_clear(&lines);
    log_set_sink(&sink);
}

int delivery_log_count(const char *text)
{
    int count = 0;
    for (size_t at = 0; at < lines.n; at += strlen((const char *)lines.p + at) + 1)
        count += strstr((const char *)lines.p + at, text) != NULL;
    return count;
}

void delivery_log_end(void)
{
    log_set_sink(NULL);
    buf_done(&lines);
    lines = BUF_EMPTY;
}

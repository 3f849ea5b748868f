/* Every view of what group G is owed, for each kind of consumer in each situation. Topic T gets 10
 * messages in queue 0, and 5 in queue 1, which G never touches. A lite topic gets only the 10. */
#include "base/metrics/metric_text.h"
#include "broker/state.h"
#include "codec/body/body_drain.h"
#include "codec/body/body_summary.h"
#include "flow/consuming/classes_kit.h"
#include "flow/operations/why_kit.h"
#include "flow/security/access_kit.h"
#include "os/scrape.h"

#include <stdlib.h>

enum kind { PULL, POP, ORDERED, BROADCASTING, LITE, ISOLATED };

enum situation {
    NO_OFFSET, /* G has only subscribed. */
    BEHIND,    /* It has received 4 messages, and finished the first 2. */
    RESET,     /* An operator has then reset it to offset 1, and it has not asked again. */
    EXPIRED,   /* It has finished 2, and the first 4 have expired. */
};

enum view { METRIC, LIST, WHY, DRAIN, BARRIER, DIFF_TOTAL, MIRROR_OFFSET, LOST, VIEWS };
enum { NONE = -1, WAIT_MS = 15000, FILLER_BYTES = 40000 };

static const struct row {
    enum kind kind;
    enum situation situation;
    int64_t views[VIEWS];
} rows[] = {
    {PULL, NO_OFFSET, {15, 15, 15, 15, 15, 0, NONE, 0}},
    {PULL, BEHIND, {13, 13, 13, 13, 13, 13, 2, 0}},
    {PULL, RESET, {14, 14, 14, 14, 14, 14, 1, 0}},
    {PULL, EXPIRED, {11, 11, 11, 11, 11, 13, 2, 2}},
    {POP, NO_OFFSET, {15, 15, 15, 15, 15, 0, NONE, 0}},
    {POP, BEHIND, {13, 13, 13, 13, 13, 13, 2, 0}},
    {POP, RESET, {14, 14, 14, 14, 14, 14, 1, 0}},
    {POP, EXPIRED, {11, 11, 11, 11, 11, 13, 2, 2}},
    {ORDERED, NO_OFFSET, {15, 15, 15, 15, 15, 0, NONE, 0}},
    {ORDERED, BEHIND, {13, 13, 13, 13, 13, 13, 2, 0}},
    {ORDERED, RESET, {14, 14, 14, 14, 14, 14, 1, 0}},
    {ORDERED, EXPIRED, {11, 11, 11, 11, 11, 13, 2, 2}},
    /* Its clients keep the offsets. Only the views that guard messages follow its pulls. */
    {BROADCASTING, NO_OFFSET, {NONE, NONE, NONE, 15, 15, 0, NONE, 0}},
    {BROADCASTING, BEHIND, {NONE, NONE, NONE, 13, 13, 0, NONE, 0}},
    {BROADCASTING, RESET, {NONE, NONE, NONE, 14, 14, 14, 1, 0}},
    {BROADCASTING, EXPIRED, {NONE, NONE, NONE, 11, 11, 0, NONE, 0}},
    /* Without an offset or a subscription, no lite topic is known to be G's. */
    {LITE, NO_OFFSET, {NONE, NONE, 0, 10, 10, 0, NONE, 0}},
    {LITE, BEHIND, {8, 8, 8, 8, 8, 8, 2, 0}},
    {LITE, RESET, {9, 9, 9, 9, 9, 9, 1, 0}},
    {LITE, EXPIRED, {6, 6, 6, 6, 6, 8, 2, 2}},
    /* Classes get start offsets. A second one has finished everything, but a reset moves it back
       too. */
    {ISOLATED, NO_OFFSET, {15, 15, 15, 15, 15, 15, 0, 0}},
    {ISOLATED, BEHIND, {13, 13, 13, 13, 13, 13, 2, 0}},
    {ISOLATED, RESET, {14, 14, 14, 14 + 9, 14, 14, 1, 0}},
    {ISOLATED, EXPIRED, {11, 11, 11, 11, 11, 13, 2, 2}},
};

static const struct frame *ask(struct flow *f, int32_t code, const char *fields)
{
    const struct frame *reply = access_ask(f, NULL, code, NULL, "%s", fields);
    if (reply->code) fail_msg("request %d: %.*s", code, SLICE_ARG(reply->remark));
    return reply;
}

static const char *topic_of(enum kind kind)
{
    return kind == LITE ? "%LMQ%$T$one" : "T";
}

/* --- the views --- */

struct pending_scrape {
    struct flow *flow;
    struct scrape scrape;
    bool is_done;
};

static void on_page(struct scrape *scrape)
{
    LIST_OWNER(scrape, struct pending_scrape, scrape)->is_done = true;
}

static void begin_scrape(void *ctx)
{
    struct pending_scrape *pending = ctx;
    broker_scrape(pending->flow->broker, &pending->scrape);
}

static bool has_page(void *ctx)
{
    return ((struct pending_scrape *)ctx)->is_done;
}

static int64_t scrape_lag(struct flow *f)
{
    struct pending_scrape pending = {
        f, {.page = METRIC_PAGE_EMPTY, .asker = &f->loop->tasks, .done = on_page}};
    struct buf text = BUF_EMPTY;
    sim_call(f->loop, begin_scrape, &pending);
    EXPECT(sim_run_until(f->sim, has_page, &pending, WAIT_MS));
    metric_page_write(&pending.scrape.page, &text);
    metric_page_done(&pending.scrape.page);
    int64_t sum = NONE;
    for (struct slice rest = buf_slice(&text), line; slice_split(&rest, '\n', &line);) {
        if (!slice_starts(line, SLICE("rocketmq_consumer_lag_messages{")) ||
            !access_contains(line, "consumer_group=\"G\""))
            continue;
        sum = (sum == NONE ? 0 : sum) + strtoll(memrchr(line.p, ' ', line.n), NULL, 10);
    }
    buf_done(&text);
    return sum;
}

static struct group_summary list_group(struct flow *f)
{
    struct group_summaries all;
    struct slice body = ask(f, REQUEST_GET_GROUP_SUMMARIES, "ages=true&diff=true")->body;
    EXPECT_OK(bean_decode(&group_summaries_bean, body, &f->arena, "groups", &all));
    size_t at = 0;
    while (!slice_eq(all.rows.items[at].name, SLICE("G")))
        EXPECT(++at < all.rows.count);
    return all.rows.items[at];
}

static int64_t explain_lag(struct flow *f)
{
    struct why_group_header header = {.consumer_group = SLICE("G")};
    struct why why = why_ask(f->caller, &f->arena, REQUEST_WHY_GROUP, &why_group_kind, &header, "");
    int64_t lag;
    return slice_to_i64(why_fact(&why, "lag"), &lag) ? lag : NONE;
}

static int64_t count_blockers(struct flow *f)
{
    struct drain_report report;
    struct slice body = ask(f, REQUEST_GET_DRAIN_STATUS, "")->body;
    EXPECT_OK(bean_decode(&drain_report_bean, body, &f->arena, "report", &report));
    return report.messages;
}

static int64_t find_mirror_offset(struct flow *f)
{
    struct slice body = ask(f, REQUEST_GET_CONSUMED_OFFSETS, "")->body, key = SLICE("@G\":{\"0\":");
    const char *found = memmem(body.p, body.n, key.p, key.n);
    return found ? strtoll(found + key.n, NULL, 10) : NONE;
}

/* A change of the queues puts a barrier behind all messages. */
static int64_t count_before_barrier(struct flow *f, enum kind kind)
{
    struct cut_backlog_reply_header header;
    flow_make_topic(f, "T", 3);
    sim_run_for(f->sim, 1000);
    const char *fields =
        kind == LITE ? "topic=T&layoutVersion=0&classId=0&filterId=0&consumerGroup=G&liteTopic=one"
                     : "topic=T&layoutVersion=0&classId=0&filterId=0&consumerGroup=G";
    EXPECT_OK(
        header_decode(&cut_backlog_reply_kind, ask(f, REQUEST_GET_CUT_BACKLOG, fields), &header));
    return header.unfinished;
}

/* --- the situations --- */

static struct flow *start(enum kind kind)
{
    struct flow *f = flow_start((const char *const[]){
        "metricsExporterType=PROM", "enableLmq=true", "enableMultiDispatch=true",
        "mappedFileSizeCommitLog=65536", "cleanResourceInterval=1000", "fileReservedTime=0",
        "deleteWhen=00;01;02;03;04;05;06;07;08;09;10;11;12;13;14;15;16;17;18;19;20;21;22;23",
        kind == ISOLATED ? "subscriptionConsistency=isolate" : "subscriptionConsistency=warn",
        NULL});
    flow_make_topic_with(f, "T", 2, kind == LITE ? "+message.type=LITE" : "+message.type=FIFO");
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL,
                        "{\"groupName\":\"G\"}", NULL),
              0);
    return f;
}

static void send_messages(struct flow *f, enum kind kind, int32_t queue_id, int count)
{
    while (count--)
        EXPECT_EQ(
            flow_send(f, "T", queue_id, kind == LITE ? "__LITE_TOPIC=one" : "TAGS=x", "x").code, 0);
}

static void commit(struct class_consumer *c, const char *topic, int32_t queue_id, int64_t offset)
{
    struct update_offset_header h = {.consumer_group = SLICE("G"),
                                     .topic = slice_text(topic),
                                     .queue_id = queue_id,
                                     .commit_offset = offset};
    EXPECT_EQ(consumer_request(c, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, NULL),
              0);
}

static void pull(struct class_consumer *c, int32_t queue_id, int64_t offset, int32_t code)
{
    struct pull_header h = {.consumer_group = SLICE("G"),
                            .topic = SLICE("T"),
                            .queue_id = queue_id,
                            .queue_offset = offset,
                            .max_msg_nums = 2};
    EXPECT_EQ(consumer_request(c, REQUEST_PULL_MESSAGE, &pull_kind, &h, NULL), code);
}

static void finish_two(struct class_consumer *c, enum kind kind, int32_t received)
{
    if (kind == POP || kind == ORDERED) {
        struct pop_header h = pop_fields(c->flow);
        h.queue_id = 0;
        h.max_msg_nums = received;
        h.order = kind == ORDERED;
        header_set(&h, pop, order);
        struct popped popped = pop_with(c->flow, &h);
        EXPECT_EQ(popped.count, received);
        for (int i = 0; i < 2; i++)
            EXPECT_EQ(pop_ack(c->flow, "G", &popped.messages[i]), 0);
        return;
    }
    for (int offset = 0; kind != LITE && offset <= 2; offset += 2)
        pull(c, 0, offset, RESPONSE_SUCCESS);
    if (kind != BROADCASTING) commit(c, topic_of(kind), 0, 2);
}

static void expire_all(struct flow *f)
{
    static char body[FILLER_BYTES + 1];
    memset(body, 'x', FILLER_BYTES);
    flow_make_topic(f, "Filler", 1);
    for (int i = 0; i < 2; i++)
        EXPECT_EQ(flow_send(f, "Filler", 0, "", body).code, 0);
    ask(f, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=Filler");
    for (int i = 0; !store_log_min(f->broker->store); i++) {
        EXPECT(i < 6);
        sim_run_for(f->sim, WAIT_MS);
    }
    sim_run_for(f->sim, WAIT_MS);
}

static void arrange(const struct row *row, struct class_consumer *c, struct class_consumer *other)
{
    struct flow *f = c->flow;
    enum kind kind = row->kind;
    if (kind == BROADCASTING) c->model = MODEL_BROADCASTING;
    if (kind == POP || kind == ORDERED) c->type = CONSUME_POP;
    if (kind != LITE) EXPECT_EQ(consumer_subscribe(c, "T:*"), 0);
    if (kind == ISOLATED) EXPECT_EQ(consumer_subscribe(other, "T:y"), 0);
    for (int32_t id = 0; kind == ISOLATED && id < 2; id++)
        pull(other, id, 0, RESPONSE_PULL_NOT_FOUND);
    send_messages(f, kind, 0, 4);
    if (row->situation != NO_OFFSET) finish_two(c, kind, row->situation == EXPIRED ? 2 : 4);
    if (kind == ISOLATED) commit(other, "T", 0, 4);
    if (row->situation == EXPIRED) expire_all(f);
    send_messages(f, kind, 0, 6);
    if (kind != LITE) send_messages(f, kind, 1, 5);
    if (kind == ISOLATED) commit(other, "T", 0, 10);
    if (kind == ISOLATED) commit(other, "T", 1, 5);
    if (row->situation != RESET) return;
    const struct frame *reply =
        access_ask(f, NULL, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET, NULL,
                   "group=G&topic=%s&queueId=0&offset=1&timestamp=0&isForce=true", topic_of(kind));
    EXPECT_EQ(reply->code, 0);
}

static int count_differences(const struct row *row)
{
    struct flow *f = start(row->kind);
    struct class_consumer c = consumer_connect(f, "c"), other = consumer_connect(f, "other");
    arrange(row, &c, &other);
    int64_t seen[VIEWS];
    flow_evict(f);
    seen[METRIC] = scrape_lag(f);
    seen[LIST] = list_group(f).lag;
    seen[WHY] = explain_lag(f);
    seen[DRAIN] = count_blockers(f);
    seen[DIFF_TOTAL] = list_group(f).diff;
    seen[MIRROR_OFFSET] = find_mirror_offset(f);
    seen[LOST] = metric_get(&f->broker->metrics, METRIC_UNCONSUMED_DELETED);
    if (row->kind == ISOLATED) EXPECT_EQ(classes_of(f).classes.items[0].lag, row->views[LIST]);
    seen[BARRIER] = count_before_barrier(f, row->kind);
    int differences = 0;
    for (int view = 0; view < VIEWS; view++) {
        if (seen[view] == row->views[view]) continue;
        print_error("row %td, view %d: %lld instead of %lld\n", row - rows, view,
                    (long long)seen[view], (long long)row->views[view]);
        differences++;
    }
    consumer_leave(&c);
    consumer_leave(&other);
    flow_stop(f);
    return differences;
}

TEST(progress, all_views_agree)
{
    int differences = 0;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        differences += count_differences(&rows[i]);
    EXPECT_EQ(differences, 0);
}

static void expect_lag(struct flow *f, int64_t lag)
{
    EXPECT_EQ(list_group(f).lag, lag);
    EXPECT_EQ(scrape_lag(f), lag);
    EXPECT_EQ(explain_lag(f), lag);
    EXPECT_EQ(count_blockers(f), lag);
}

TEST(progress, a_due_retry_of_a_push_consumer_counts_in_all_views)
{
    struct flow *f = classes_flow_start("metricsExporterType=PROM");
    struct class_consumer c = consumer_join(f, "c", "A:*");
    classes_send(f, "A", 0, "x");
    EXPECT_TEXT(slice_text(consumer_poll(&c)), "x");
    consumer_fail_last(&c, 1);
    sim_run_for(f->sim, WAIT_MS);
    expect_lag(f, 1);
    consumer_leave(&c);
    flow_stop(f);
}

TEST(progress, an_unacknowledged_pop_counts_right_after_a_crash_and_then_as_a_retry)
{
    struct flow *f = start(POP);
    send_messages(f, POP, 0, 1);
    EXPECT_EQ(pop_once(f).count, 1);
    sim_run_for(f->sim, WAIT_MS);
    flow_crash(f);
    EXPECT_EQ(find_mirror_offset(f), 0);
    expect_lag(f, 1);
    sim_run_for(f->sim, pop_fields(f).invisible_time);
    flow_restart(f);
    expect_lag(f, 1);
    flow_stop(f);
}

/* --- queues that the topic has lost --- */

static int32_t resize(struct flow *f, int read_queues, int write_queues, const char *attributes)
{
    struct create_topic_header h = {.topic = SLICE("T"),
                                    .default_topic = SLICE("TBW102"),
                                    .topic_filter_type = SLICE("SINGLE_TAG"),
                                    .read_queue_nums = read_queues,
                                    .write_queue_nums = write_queues,
                                    .perm = 6,
                                    .attributes = slice_text(attributes)};
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, &h, NULL, NULL), 0);
    sim_run_for(f->sim, WAIT_MS);
    return topics_find(f->broker->topics, SLICE("T"))->config.read_queues;
}

/* Only the last of four queues has messages. */
static struct flow *start_with_four_queues(void)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 4);
    send_messages(f, PULL, 3, 2);
    return f;
}

TEST(progress, a_queue_that_was_retired_as_consumed_is_owed_to_no_group)
{
    struct flow *f = start_with_four_queues();
    struct class_consumer c = consumer_connect(f, "c");
    c.model = MODEL_BROADCASTING;
    EXPECT_EQ(consumer_subscribe(&c, "T:*"), 0);
    pull(&c, 3, 0, RESPONSE_SUCCESS);
    pull(&c, 3, 2, RESPONSE_PULL_NOT_FOUND);
    EXPECT_EQ(resize(f, 3, 3, ""), 3);
    EXPECT(!access_contains(ask(f, REQUEST_WHY_GROUP, "consumerGroup=G")->body,
                            "messages wait there"));
    flow_restart(f);
    consumer_reconnect(&c);
    EXPECT_EQ(consumer_subscribe(&c, "T:*"), 0);
    pull(&c, 0, 0, RESPONSE_PULL_NOT_FOUND);
    EXPECT_EQ(count_blockers(f), 0);
    flow_subscribe(f, f->caller, "later", "Later", "T", "*", 1);
    flow_evict(f);
    EXPECT_EQ(count_blockers(f), 0);
    consumer_leave(&c);
    flow_stop(f);
}

TEST(progress, a_queue_that_was_hidden_unread_counts_even_behind_an_empty_one)
{
    struct flow *f = start_with_four_queues();
    resize(f, 2, 4, "");
    EXPECT_EQ(resize(f, 2, 2, ""), 2);
    flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
    EXPECT_EQ(count_blockers(f), 2);
    EXPECT(access_contains(ask(f, REQUEST_GET_DRAIN_STATUS, "")->body, "4 read queues"));
    flow_stop(f);
}

TEST(progress, long_retention_keeps_a_removed_queue_readable)
{
    struct flow *f = start_with_four_queues();
    struct class_consumer c = consumer_join(f, "c", "T:*");
    commit(&c, "T", 3, 2);
    EXPECT_EQ(resize(f, 2, 2, "+reserve.time=8760"), 4);
    EXPECT_EQ(resize(f, 2, 2, "+reserve.time=-1"), 2);
    consumer_leave(&c);
    flow_stop(f);
}

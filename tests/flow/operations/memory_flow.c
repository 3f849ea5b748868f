/* A broker whose memory budget is used up: it delays or refuses, and loses nothing. */
#include "base/memory_budget.h"
#include "flow/consuming/pop_kit.h"

enum { BUDGET_BYTES = 1 << 30, LARGE_BYTES = 3 << 20 };

static struct flow *start(int32_t queues)
{
    struct flow *f = flow_start((const char *[]){"mappedFileSizeCommitLog=33554432", NULL});
    f->stays_warm = true;
    flow_make_topic(f, "T", queues);
    return f;
}

static void use_up(enum memory_use use)
{
    memory_budget_set(BUDGET_BYTES);
    memory_count(use, BUDGET_BYTES);
}

static void give_back(enum memory_use use)
{
    memory_count(use, -BUDGET_BYTES);
    memory_budget_set(0);
}

TEST(memory, a_pop_waits_for_memory_and_leases_nothing_meanwhile)
{
    struct flow *f = start(1);
    flow_send(f, "T", 0, "", "kept");
    use_up(MEMORY_OUTPUT);
    EXPECT_EQ(pop_once(f).code, RESPONSE_POLLING_FULL);
    struct pop_header header = pop_fields(f);
    header.poll_time = 20000;
    int32_t opaque = pop_begin_by(f, f->caller, &header);
    EXPECT_EQ(popped_by(f, f->caller, &header, opaque, 2000).code, -1);
    give_back(MEMORY_OUTPUT);
    EXPECT_EQ(popped_by(f, f->caller, &header, opaque, 1000).count, 1);
    flow_stop(f);
}

TEST(memory, pops_of_large_messages_fit_into_frames)
{
    struct buf body = BUF_EMPTY;
    memset(buf_take(&body, LARGE_BYTES), 'x', LARGE_BYTES);
    struct flow *f = start(6);
    for (int32_t queue_id = 0; queue_id < 6; queue_id++) {
        struct send_header header = flow_send_fields("T", queue_id);
        EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &header, buf_slice(&body)).code, 0);
    }
    EXPECT_EQ(pop_once(f).count, 3);
    EXPECT_EQ(pop_once(f).count, 3);
    buf_done(&body);
    flow_stop(f);
}

TEST(memory, long_polls_are_refused_and_messages_are_still_read)
{
    struct flow *f = start(1);
    flow_send(f, "T", 0, "", "kept");
    use_up(MEMORY_REQUESTS);
    EXPECT_EQ(flow_pulled(f, flow_pull_waiting(f, "T", 0, 0, "*", 20000), 1000).count, 1);
    EXPECT_EQ(flow_pulled(f, flow_pull_waiting(f, "T", 0, 1, "*", 20000), 1000).code,
              RESPONSE_SYSTEM_BUSY);
    EXPECT_EQ(pop_once(f).count, 1);
    struct pop_header header = pop_fields(f);
    header.poll_time = 20000;
    EXPECT_EQ(pop_with(f, &header).code, RESPONSE_POLLING_FULL);
    give_back(MEMORY_REQUESTS);
    flow_stop(f);
}

TEST(memory, full_tables_open_whole_and_serve_known_consumers)
{
    struct flow *f = start(1);
    flow_send(f, "T", 0, "", "before");
    EXPECT_EQ(pop_once(f).count, 1);
    use_up(MEMORY_TABLES);
    flow_restart(f);
    EXPECT_EQ(flow_send(f, "New", 0, "", "refused").code, RESPONSE_SYSTEM_BUSY);
    struct pop_header header = pop_fields(f);
    header.consumer_group = SLICE("Other");
    EXPECT_EQ(flow_code(f, REQUEST_POP_MESSAGE, &pop_kind, &header, NULL, NULL),
              RESPONSE_SYSTEM_BUSY);
    flow_subscribe(f, f->caller, "client", "G", "T", "*", 1);
    EXPECT_EQ(flow_send(f, "T", 0, "", "after").code, 0);
    EXPECT_EQ(pop_once(f).count, 1);
    give_back(MEMORY_TABLES);
    flow_stop(f);
}

TEST(memory, a_stopped_broker_has_given_back_all_that_it_counted)
{
    int64_t before[MEMORY_USES];
    for (enum memory_use use = 0; use < MEMORY_USES; use++) {
        memory_count(use, BUDGET_BYTES); /* Too much given back must show, too. */
        before[use] = memory_used(use);
    }
    struct flow *f = start(4);
    flow_subscribe(f, f->caller, "client", "G", "T", "a", 1);
    flow_subscribe(f, f->caller, "client", "G", "T", "a || b", 2);
    flow_pull_waiting(f, "T", 1, 0, "a", 20000);
    flow_send(f, "T", 0, "TAGS=a", "body");
    EXPECT_EQ(pop_once(f).count, 1);
    EXPECT(memory_used(MEMORY_REQUESTS) > before[MEMORY_REQUESTS]);
    flow_stop(f);
    for (enum memory_use use = 0; use < MEMORY_USES; use++) {
        EXPECT_EQ(memory_used(use), before[use]);
        memory_count(use, -BUDGET_BYTES);
    }
}

TEST(memory, full_tables_refuse_new_light_queues_and_serve_the_existing_ones)
{
    static const struct {
        const char *topic, *existing, *added;
    } sends[] = {
        {"T", "INNER_MULTI_DISPATCH=%LMQ%a", "INNER_MULTI_DISPATCH=%LMQ%a,%LMQ%b"},
        {"L", "__LITE_TOPIC=a", "__LITE_TOPIC=b"},
    };
    struct flow *f =
        flow_start((const char *[]){"enableLmq=true", "enableMultiDispatch=true", NULL});
    flow_make_topic(f, "T", 1);
    flow_make_topic_with(f, "L", 1, "+message.type=LITE");
    for (size_t i = 0; i < sizeof sends / sizeof *sends; i++) {
        EXPECT_EQ(flow_send(f, sends[i].topic, 0, sends[i].existing, "x").code, 0);
        use_up(MEMORY_TABLES);
        struct sent refused = flow_send(f, sends[i].topic, 0, sends[i].added, "x");
        struct sent served = flow_send(f, sends[i].topic, 0, sends[i].existing, "x");
        give_back(MEMORY_TABLES);
        EXPECT(refused.code && strstr(refused.remark, "a new light queue is refused"));
        EXPECT_EQ(served.code, 0);
        EXPECT_EQ(flow_send(f, sends[i].topic, 0, sends[i].added, "x").queue_offset, 2);
    }
    flow_stop(f);
}

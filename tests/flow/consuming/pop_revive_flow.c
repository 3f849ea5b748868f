/* The retries of expired pops, and the records of the revive topic. */
#include "broker/pop/pop.h"
#include "codec/stored/properties.h"
#include "flow/consuming/pop_kit.h"
#include "flow/replication/failover_kit.h"
#include "flow/sending/delivery_kit.h"

#include <stdio.h>

#define ONE_QUEUE "reviveQueueNum=1"
#define REVIVE_TOPIC "rmq_sys_REVIVE_LOG_DefaultCluster"
#define RETRY_TOPIC "%RETRY%G_T"

static void expect_records(struct flow *f, const char *tags)
{
    struct pulled p = flow_pull(f, REVIVE_TOPIC, 0, 0, "*");
    struct buf all = BUF_EMPTY;
    for (size_t i = 0; i < p.count; i++) {
        struct slice tag = properties_get(p.messages[i].properties, SLICE("TAGS"));
        buf_printf(&all, "%s%.*s", i ? " " : "", SLICE_ARG(tag));
    }
    EXPECT_TEXT(buf_slice(&all), tags);
    buf_done(&all);
}

/* Leaves one acknowledged retry, so that later ones need not wait for their topic. */
static void create_retry_topic(struct flow *f)
{
    delivery_send_many(f, 0, "", 1);
    EXPECT_EQ(pop_invisible_for(f, 100).count, 1);
    sim_run_for(f->sim, 500);
    EXPECT_EQ(flow_offset(f, "G", RETRY_TOPIC, 0), 0);
    EXPECT_EQ(pop_ack(f, "G", pop_invisible_for(f, 1000).messages), 0);
    sim_run_for(f->sim, 10000);
}

TEST(pop_revive, a_late_acknowledgement_follows_its_checkpoint_and_names_each_retried_message)
{
    for (int count = 1; count <= 2; count++) {
        struct flow *f = DELIVERY_START(1, ONE_QUEUE, "timerStopDequeue=true");
        delivery_send_many(f, 0, "", count);
        EXPECT_EQ(pop_invisible_for(f, 2000).count, count);
        sim_run_for(f->sim, 3000);
        EXPECT_EQ(delivery_count(f, RETRY_TOPIC), count);
        EXPECT_EQ(delivery_count(f, REVIVE_TOPIC), 0);
        delivery_configure(f, "timerStopDequeue=false");
        sim_run_for(f->sim, 5000);
        expect_records(f, count == 1 ? "ck ack" : "ck bAck");
        struct slice ack = flow_pull(f, REVIVE_TOPIC, 0, 1, "*").messages[0].body;
        EXPECT(text_contains(ack, count == 1 ? "\"ao\":0," : "\"aol\":[0,1]"));
        flow_stop(f);
    }
}

TEST(pop_revive, the_metrics_tell_checkpoints_from_acknowledgements_and_retries_from_first_pops)
{
    struct flow *f = DELIVERY_START(1, "metricsExporterType=PROM");
    delivery_send_many(f, 0, "", 3);
    struct popped p = pop_invisible_for(f, 900);
    EXPECT_EQ(flow_metric(f, "skylark_pop_revive_lag"), 1);
    for (int i = 0; i < 2; i++)
        EXPECT_EQ(pop_ack(f, "G", &p.messages[i]), 0);
    sim_run_for(f->sim, 4000);
    EXPECT_EQ(flow_metric(f, "skylark_pop_revive_lag"), 0);
    EXPECT_EQ(delivery_series(f, METRIC_POP_REVIVE_IN, "type=\"CK\""), 1);
    EXPECT_EQ(delivery_series(f, METRIC_POP_REVIVE_IN, "type=\"ACK\""), 3);
    EXPECT_EQ(delivery_series(f, METRIC_POP_REVIVE_OUT, "type=\"CK\""), 1);
    EXPECT_EQ(delivery_series(f, METRIC_POP_REVIVE_OUT, "type=\"ACK\""), 3);
    EXPECT_EQ(pop_once(f).count, 1);
    EXPECT_EQ(delivery_series(f, METRIC_MESSAGES_OUT, "is_retry=\"false\""), 3);
    EXPECT_EQ(delivery_series(f, METRIC_MESSAGES_OUT, "is_retry=\"true\""), 1);
    flow_stop(f);
}

TEST(pop_revive, a_failover_group_stores_a_repeated_acknowledgement_in_full)
{
    struct replicas *replicas = replicas_found(DELIVERY_START(1, ONE_QUEUE));
    struct flow *f = replicas->flow;
    delivery_send_many(f, 0, "", 2);
    struct popped p = pop_invisible_for(f, 3000);
    for (int i = 0; i < 2; i++)
        EXPECT_EQ(pop_ack_batch(f, "G", p.messages, 2), 0);
    EXPECT_EQ(pop_ack(f, "G", p.messages), 0);
    sim_run_for(f->sim, 5000);
    expect_records(f, "ck bAck bAck ack");
    replicas_stop(replicas);
}

TEST(pop_revive, a_kill_between_the_retries_and_their_acknowledgement_doubles_none)
{
    enum { COUNT = 16 };
    struct flow *f = DELIVERY_START(1, "flushDiskType=SYNC_FLUSH");
    f->stays_warm = true;
    create_retry_topic(f);
    for (char body[] = "a"; *body < 'a' + COUNT; ++*body)
        flow_send(f, "T", 0, "", body);
    EXPECT_EQ(pop_invisible_for(f, 500).count, COUNT);
    sim_run_for(f->sim, 400);
    sim_process_delay_work(f->process, 2000);
    sim_run_for(f->sim, 500);
    EXPECT_EQ(store_next_offset(f->broker->store, SLICE(RETRY_TOPIC), 0), 1 + COUNT);
    flow_crash(f);
    sim_run_for(f->sim, 5000);
    EXPECT_EQ(delivery_count(f, RETRY_TOPIC), 1 + COUNT);
    EXPECT_EQ(flow_metric(f, "skylark_pop_out"), 0);
    flow_stop(f);
}

TEST(pop_revive, a_change_during_a_start_gives_no_lease_to_a_message_whose_retry_is_stored)
{
    struct flow *f = DELIVERY_START(1, "flushDiskType=SYNC_FLUSH");
    f->stays_warm = true;
    create_retry_topic(f);
    delivery_send_many(f, 0, "", 1);
    struct popped p = pop_invisible_for(f, 500);
    sim_run_for(f->sim, 400);
    sim_process_delay_work(f->process, 2000);
    sim_run_for(f->sim, 500);
    EXPECT_EQ(store_next_offset(f->broker->store, SLICE(RETRY_TOPIC), 0), 2);
    uint32_t usual_us = sim_tune(f->sim)->work_max_us;
    sim_tune(f->sim)->work_max_us = 2000000; /* The change arrives while the log is replayed. */
    flow_crash(f);
    sim_tune(f->sim)->work_max_us = usual_us;
    EXPECT(!pop_has_started(feature_pop(f->broker)));
    EXPECT_EQ(pop_change(f, "G", p.messages, 1000), RESPONSE_NO_MESSAGE);
    sim_run_for(f->sim, 5000);
    EXPECT_EQ(delivery_count(f, RETRY_TOPIC), 2);
    EXPECT_EQ(flow_metric(f, "skylark_pop_out"), 0);
    flow_stop(f);
}

TEST(pop_revive, a_failed_write_of_the_retries_or_their_acknowledgement_loses_and_doubles_none)
{
    for (uint64_t nth = 1; nth <= 4; nth++) {
        struct flow *f = DELIVERY_START(1, "timerFlushIntervalMs=600000");
        create_retry_topic(f);
        delivery_send_many(f, 0, "", 3);
        EXPECT_EQ(pop_invisible_for(f, 900).count, 3);
        sim_run_for(f->sim, 850);
        sim_fs_fail(f->disk, SIM_WRITE, nth, false, ERR_IO);
        sim_run_for(f->sim, 10000);
        sim_fs_heal(f->disk);
        EXPECT_EQ(delivery_count(f, RETRY_TOPIC), 1 + 3);
        EXPECT_EQ(delivery_count(f, "rmq_sys_wheel_timer"),
                  3); /* One acknowledgement for each pop. */
        flow_stop(f);
    }
}

TEST(pop_revive, the_first_retry_that_is_stored_again_ends_the_backoff_of_the_others)
{
    struct flow *f = DELIVERY_START(1, NULL);
    create_retry_topic(f);
    /* Their next attempts after the outage are at 62 s and at 52 s. */
    for (int64_t invisible_ms = 1000; invisible_ms <= 21000; invisible_ms += 20000) {
        delivery_send_many(f, 0, "", 1);
        EXPECT_EQ(pop_invisible_for(f, invisible_ms).count, 1);
    }
    sim_fs_fail(f->disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
    sim_run_for(f->sim, 40000);
    EXPECT_EQ(delivery_count(f, RETRY_TOPIC), 1);
    sim_fs_heal(f->disk);
    delivery_await(f, RETRY_TOPIC, 3, 15000);
    flow_stop(f);
}

TEST(pop_revive, a_change_whose_write_fails_leaves_the_handle_valid)
{
    struct flow *f = DELIVERY_START(1, NULL);
    delivery_send_many(f, 0, "", 1);
    struct popped p = pop_invisible_for(f, 20000);
    sim_run_for(f->sim, 10000);
    sim_fs_fail(f->disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
    EXPECT(pop_change(f, "G", p.messages, 100000) != RESPONSE_SUCCESS);
    sim_fs_heal(f->disk);
    sim_run_for(f->sim, 5000);
    EXPECT_EQ(pop_change(f, "G", p.messages, 1000), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 2000);
    EXPECT_EQ(pop_once(f).count, 1);
    flow_stop(f);
}

TEST(pop_revive, a_message_without_room_for_the_properties_of_a_retry_returns_without_them)
{
    struct flow *f = DELIVERY_START(1, "popResponseReturnActualRetryTopic=true");
    static char properties[32768];
    int length = 32750;
    do {
        EXPECT(length > 32000);
        snprintf(properties, sizeof properties, "LONG=%0*d", length -= 10, 0);
    } while (flow_send(f, "T", 0, properties, "x").code != RESPONSE_SUCCESS);
    EXPECT_EQ(pop_invisible_for(f, 500).count, 1);
    sim_run_for(f->sim, 1000);
    struct popped p = pop_once(f);
    EXPECT_EQ(p.count, 1);
    EXPECT_EQ(p.messages[0].m.reconsume_times, 1);
    EXPECT(!properties_get(p.messages[0].m.properties, SLICE("ORIGIN_GROUP")).n);
    flow_stop(f);
}

/* --- checkpoints that a Java broker has left --- */

/* Stores the checkpoint of the first `count` messages of T, and an acknowledgement of the first. */
static void store_foreign_pop(struct flow *f, int count, int invisible_ms)
{
    char text[400], properties[80];
    long long now_ms = delivery_now_ms(f);
    struct buf diffs = BUF_EMPTY;
    delivery_send_batch(f, "", count);
    delivery_commit(f, "G", "T", 0, count);
    for (int i = 0; i < count; i++)
        buf_printf(&diffs, "%s%d", i ? "," : "", i);
    snprintf(text, sizeof text,
             "{\"bm\":0,\"c\":\"G\",\"d\":[%.*s],\"it\":%d,\"n\":%d,\"pt\":%lld,\"q\":0,\"so\":0,"
             "\"t\":\"T\"}",
             SLICE_ARG(buf_slice(&diffs)), invisible_ms, count, now_ms);
    EXPECT_EQ(flow_send(f, REVIVE_TOPIC, 0, "TAGS=ck", text).code, 0);
    snprintf(text, sizeof text, "{\"ao\":0,\"c\":\"G\",\"pt\":%lld,\"q\":0,\"so\":0,\"t\":\"T\"}",
             now_ms);
    snprintf(properties, sizeof properties, "TAGS=ack;TIMER_DELIVER_MS=%lld",
             now_ms + invisible_ms);
    EXPECT_EQ(flow_send(f, REVIVE_TOPIC, 0, properties, text).code, 0);
    buf_done(&diffs);
}

TEST(pop_revive, a_foreign_checkpoint_waits_for_its_deadline_and_for_the_timer_wheel)
{
    struct flow *f = DELIVERY_START(1, ONE_QUEUE);
    store_foreign_pop(f, POPPED_MAX, 5000);
    sim_run_for(f->sim, 4000);
    delivery_configure(f, "timerStopDequeue=true");
    sim_run_for(f->sim, 4000);
    EXPECT_EQ(delivery_count(f, RETRY_TOPIC), 0);
    delivery_configure(f, "timerStopDequeue=false");
    sim_run_for(f->sim, 4000);
    EXPECT_EQ(delivery_count(f, RETRY_TOPIC), POPPED_MAX - 1);
    flow_stop(f);
}

TEST(pop_revive, a_start_reads_the_revive_topic_from_its_first_unfinished_checkpoint)
{
    struct flow *f = DELIVERY_START(1, ONE_QUEUE);
    EXPECT_EQ(pop_once(f).count, 0); /* The snapshot then covers the checkpoint's log offset. */
    store_foreign_pop(f, 3, 5000);
    flow_restart(f);
    sim_run_for(f->sim, 100);
    EXPECT_EQ(flow_metric(f, "rocketmq_pop_revive_out_message_total"), 1);
    sim_run_for(f->sim, 8000);
    EXPECT_EQ(delivery_count(f, RETRY_TOPIC), 2);
    flow_stop(f);
}

TEST(pop_revive, an_unfinished_foreign_checkpoint_holds_its_log_file)
{
    struct flow *f =
        DELIVERY_START(1, "mappedFileSizeCommitLog=65536", "cleanResourceInterval=1000");
    const char *checkpoint = "{\"c\":\"G\",\"d\":[0],\"it\":60000,\"n\":1,\"pt\":1795996340000,"
                             "\"q\":0,\"so\":0,\"t\":\"T\"}";
    EXPECT_EQ(flow_send(f, REVIVE_TOPIC, 3, "TAGS=ck", checkpoint).code, 0);
    delivery_send_sized(f, 0, 40000, 4);
    sim_fs_set_used(f->disk, 87);
    sim_run_for(f->sim, 20000);
    EXPECT_EQ(store_log_min(f->broker->store), 0);
    flow_stop(f);
}

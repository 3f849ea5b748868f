/* The requests that clients send often wait for at most one sync. For ordered pops, the journal
 * makes that possible, and keeps them durable. */
#include "flow/consuming/pop_kit.h"
#include "flow/replication/failover_kit.h"

#include "broker/replicated/state_log.h"
#include "codec/handle/message_id.h"
#include "meta/names.h"
#include "os/saved_table.h"
#include "store/replica.h"

#include <stdio.h>

#define ORDER_FILE "/store/config/consumerOrderInfo.json"

enum { QUEUES = 64, SNAPSHOT_MS = 6000 };

static const char *const sync_flush[] = {"flushDiskType=SYNC_FLUSH", NULL};

static struct flow *start(void)
{
    struct flow *f = flow_start(sync_flush);
    flow_make_topic(f, "T", QUEUES);
    return f;
}

static void send_to(struct flow *f, int32_t queue_id, const char *properties)
{
    EXPECT_EQ(flow_send(f, "T", queue_id, properties, "x").code, RESPONSE_SUCCESS);
}

static struct pop_header ordered(struct flow *f, int32_t queue_id, bool by_groups)
{
    struct pop_header h = pop_fields(f);
    h.queue_id = queue_id;
    h.max_msg_nums = 1;
    h.order = true;
    header_set(&h, pop, order);
    h.group_order = by_groups;
    header_set(&h, pop, group_order);
    return h;
}

static struct popped pop_ordered(struct flow *f, int32_t queue_id, bool by_groups)
{
    struct pop_header h = ordered(f, queue_id, by_groups);
    return pop_with(f, &h);
}

static int64_t consume_one(struct flow *f, bool by_groups)
{
    struct popped p = pop_ordered(f, 0, by_groups);
    EXPECT_EQ(p.count, 1);
    EXPECT_EQ(pop_ack(f, "G", &p.messages[0]), RESPONSE_SUCCESS);
    return p.messages[0].m.queue_offset;
}

/* --- counting --- */

static void send_and_commit(struct flow *f, bool counts)
{
    struct addr host;
    struct send_header h = flow_send_fields("T", 3);
    h.properties = flow_properties(counts ? "TRAN_MSG=true;PGROUP=P;UNIQ_KEY=b"
                                          : "TRAN_MSG=true;PGROUP=P;UNIQ_KEY=a");
    h.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    struct sent sent;
    EXPECT_SYNCS(f, counts, 1, sent = flow_send_header(f, REQUEST_SEND_MESSAGE_V2, &h, SLICE("x")));
    struct end_transaction_header end = {
        .producer_group = SLICE("P"),
        .tran_state_table_offset = sent.queue_offset,
        .commit_or_rollback = SYS_FLAG_TRANSACTION_COMMIT,
        .msg_id = counts ? SLICE("b") : SLICE("a"),
    };
    EXPECT_OK(offset_id_parse(slice_text(sent.msg_id), &host, &end.commit_log_offset));
    /* The op record is appended with the reply. On a slow disk, its sync cannot overtake that. */
    sim_process_delay_work(f->process, 20);
    EXPECT_SYNCS(
        f, counts, 1,
        EXPECT_EQ(flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, &end, NULL, NULL),
                  RESPONSE_SUCCESS));
    sim_process_delay_work(f->process, 0);
    sim_run_for(f->sim, 30);
}

/* In a failover group a new lock waits for the followers, but this one is only renewed. */
static void pull_and_commit(struct flow *f, bool counts)
{
    static const char lock[] = "{\"clientId\":\"c\",\"consumerGroup\":\"H\",\"mqSet\":"
                               "[{\"brokerName\":\"broker-a\",\"queueId\":0,\"topic\":\"T\"}]}";
    struct update_offset_header h = {
        .consumer_group = SLICE("H"), .topic = SLICE("T"), .commit_offset = 1 + counts};
    EXPECT_SYNCS(f, counts, 0, flow_subscribe(f, f->caller, "c", "H", "T", "*", 1));
    EXPECT_SYNCS(f, counts, 0,
                 EXPECT(!flow_code(f, REQUEST_LOCK_BATCH_MQ, NULL, NULL, lock, NULL)));
    EXPECT_SYNCS(f, counts, 0, EXPECT(flow_pull(f, "T", 0, 0, "*").count));
    EXPECT_SYNCS(
        f, counts, 0,
        EXPECT(!flow_code(f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, "", NULL)));
}

static void pop_and_ack(struct flow *f, bool counts, struct pop_header h)
{
    struct popped p;
    EXPECT_SYNCS(f, counts, 1, send_to(f, h.queue_id, "__SHARDINGKEY=k"));
    EXPECT_SYNCS(f, counts, 1, p = pop_with(f, &h));
    EXPECT_EQ(p.count, 1);
    EXPECT_SYNCS(f, counts, 1, EXPECT(!pop_change(f, "G", &p.messages[0], 30000)));
    EXPECT_SYNCS(f, counts, 1, EXPECT(!pop_ack(f, "G", &p.messages[0])));
}

/* The first round creates the groups, the queues and the first snapshot. */
static void count_syncs(struct flow *f)
{
    f->stays_warm = true;
    for (int counts = 0; counts < 2; counts++) {
        struct pop_header plain = pop_fields(f);
        plain.queue_id = 2;
        pop_and_ack(f, counts, ordered(f, 0, false));
        pop_and_ack(f, counts, ordered(f, 1, true));
        pull_and_commit(f, counts);
        send_and_commit(f, counts);
        /* These write timers, which are synced again when the wheel has read them. */
        pop_and_ack(f, counts, plain);
        EXPECT_SYNCS(f, counts, 1, send_to(f, 3, "DELAY=18"));
        EXPECT_SYNCS(f, counts, 1, send_to(f, 3, "TIMER_DELAY_SEC=3600"));
        sim_run_for(f->sim, 2 * SNAPSHOT_MS + 30);
    }
}

TEST(syncs, no_frequent_request_waits_for_more_than_one)
{
    struct flow *f = start();
    count_syncs(f);
    flow_stop(f);
}

TEST(syncs, nor_on_the_leader_of_a_failover_group)
{
    struct replicas *replicas = replicas_found(start());
    struct broker *leader = replicas->flow->broker;
    /* The tick replicates consumer offsets. No request waits for it, but its syncs would count. */
    timer_stop(leader->tasks, &leader->state_log->tick);
    count_syncs(replicas->flow);
    replicas_stop(replicas);
}

TEST(syncs, concurrent_ordered_pops_share_one)
{
    struct flow *f = start();
    struct pop_header h[QUEUES];
    int32_t opaques[QUEUES];
    f->stays_warm = true;
    for (int32_t id = 0; id < QUEUES; id++)
        send_to(f, id, "");
    consume_one(f, false);
    sim_process_delay_work(f->process, 20);
    uint64_t before = sim_fs_calls(f->disk, SIM_SYNC);
    for (int32_t id = 1; id < QUEUES; id++) {
        h[id] = ordered(f, id, false);
        opaques[id] = pop_begin_by(f, f->caller, &h[id]);
    }
    for (int32_t id = 1; id < QUEUES; id++)
        EXPECT_EQ(popped_by(f, f->caller, &h[id], opaques[id], 1000).count, 1);
    EXPECT(sim_fs_calls(f->disk, SIM_SYNC) - before <= 2);
    flow_stop(f);
}

static int64_t logged_bytes_of_one_message(struct replicas *replicas, const char *key)
{
    send_to(replicas->flow, 0, key);
    int64_t before = store_log_max(replicas->leader);
    consume_one(replicas->flow, true);
    return store_log_max(replicas->leader) - before;
}

TEST(syncs, a_record_grows_neither_with_other_queues_nor_with_other_message_groups)
{
    struct replicas *replicas = replicas_found(start());
    struct flow *f = replicas->flow;
    char key[32];
    f->stays_warm = true;
    send_to(f, 0, "__SHARDINGKEY=held");
    EXPECT_EQ(pop_ordered(f, 0, true).count, 1);
    int64_t alone = logged_bytes_of_one_message(replicas, "__SHARDINGKEY=a");
    for (int32_t id = 1; id < QUEUES; id++) {
        snprintf(key, sizeof key, "__SHARDINGKEY=%d", id);
        send_to(f, 0, key);
        send_to(f, id, key);
        EXPECT_EQ(pop_ordered(f, 0, true).count + pop_ordered(f, id, true).count, 2);
    }
    sim_run_for(f->sim, SNAPSHOT_MS + 30);
    EXPECT(alone > 0);
    EXPECT_EQ(logged_bytes_of_one_message(replicas, "__SHARDINGKEY=b"), alone);
    replicas_stop(replicas);
}

/* --- the journal --- */

static struct slice saved_order(struct flow *f)
{
    return arena_copy(&f->arena, sim_fs_peek(f->disk, ORDER_FILE));
}

TEST(journal, a_start_replays_what_the_file_lacks)
{
    for (int by_groups = 0; by_groups < 2; by_groups++) {
        struct flow *f = start();
        for (int i = 0; i < 5; i++)
            send_to(f, 0, "__SHARDINGKEY=k");
        consume_one(f, by_groups);
        struct slice snapshot = saved_order(f);
        consume_one(f, by_groups);
        struct popped held = pop_ordered(f, 0, by_groups);
        EXPECT(snapshot.n && slice_eq(saved_order(f), snapshot));
        for (int cuts = 0; cuts < 2; cuts++) {
            flow_cut_power(f);
            EXPECT_EQ(flow_offset(f, "G", "T", 0), 2);
            EXPECT_EQ(pop_ordered(f, 0, by_groups).count, 0);
        }
        EXPECT_EQ(pop_ack(f, "G", &held.messages[0]), RESPONSE_SUCCESS);
        EXPECT_EQ(consume_one(f, by_groups), 3);
        flow_cut_power(f);
        EXPECT_EQ(consume_one(f, by_groups), 4);
        flow_stop(f);
    }
}

TEST(journal, a_new_leader_replays_it)
{
    struct replicas *replicas = replicas_found(start());
    struct flow *f = replicas->flow;
    for (int i = 0; i < 8; i++)
        send_to(f, 0, "");
    for (int64_t next = 0; next < 6; next += 3) {
        EXPECT_EQ(consume_one(f, false), next);
        EXPECT_EQ(consume_one(f, false), next + 1);
        struct popped held = pop_ordered(f, 0, false);
        replicas_fail_over(replicas);
        EXPECT_EQ(pop_ordered(f, 0, false).count, 0);
        EXPECT_EQ(pop_ack(f, "G", &held.messages[0]), RESPONSE_SUCCESS);
    }
    replicas_stop(replicas);
}

TEST(journal, a_group_that_may_elect_release_030_waits_for_the_snapshot)
{
    struct replicas *replicas = replicas_found(start());
    struct flow *f = replicas->flow;
    for (int i = 0; i < 3; i++)
        send_to(f, 0, "");
    consume_one(f, false);
    int64_t records = store_max_offset(replicas->leader, SLICE(TABLE_JOURNAL_TOPIC), TABLE_ORDER);
    EXPECT(records > 0);
    replicas->role.has_old_member = true;
    consume_one(f, false);
    EXPECT_EQ(store_max_offset(replicas->leader, SLICE(TABLE_JOURNAL_TOPIC), TABLE_ORDER), records);
    replicas_fail_over(replicas);
    EXPECT_EQ(consume_one(f, false), 2);
    replicas_stop(replicas);
}

TEST(journal, a_change_that_the_log_refuses_goes_into_the_file)
{
    struct flow *f = start();
    for (int i = 0; i < 4; i++)
        send_to(f, 0, "");
    consume_one(f, false);
    sim_fs_set_used(f->disk, 99);
    sim_run_for(f->sim, 11000);
    EXPECT(flow_send(f, "T", 0, "", "x").code != RESPONSE_SUCCESS);
    EXPECT_EQ(consume_one(f, false), 1);
    flow_cut_power(f);
    EXPECT_EQ(consume_one(f, false), 2);
    flow_stop(f);
}

TEST(journal, a_file_that_another_broker_wrote_ends_the_replay)
{
    struct flow *f = start();
    for (int i = 0; i < 3; i++)
        send_to(f, 0, "");
    consume_one(f, false);
    EXPECT_EQ(pop_ordered(f, 0, false).count, 1);
    EXPECT_OK(fs_replace_file(sim_fs_disk(f->disk), ORDER_FILE, SLICE("{\"table\":{}}")));
    flow_crash(f);
    EXPECT_EQ(pop_ordered(f, 0, false).count, 1);
    flow_stop(f);
}

/* Commits, timers and pop retries do what their rows in origins.def say, and lose nothing. */
#include "base/memory_budget.h"
#include "broker/admission/admission.h"
#include "codec/handle/message_id.h"
#include "flow/consuming/pop_kit.h"
#include "flow/replication/pair_kit.h"

enum { BUDGET_BYTES = 1 << 30, INVISIBLE_MS = 5000, SETTLE_MS = 20000 };
enum cell { GATE, OWN_FORM, DONE, SEND, OWED };

static const struct {
    enum cell WEBHOOK[ADMISSION_CHECKS], COMMIT[ADMISSION_CHECKS], DUE_TIMER[ADMISSION_CHECKS],
        POP_RETRY[ADMISSION_CHECKS];
} rows = {
#define ORIGIN(name, ...)
#define INDIRECT(name, deleted, ...) .name = {__VA_ARGS__},
#include "broker/admission/origins.def"
};

static void configure(struct flow *f, const char *settings)
{
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, settings, NULL), 0);
}

static void put_topic(struct flow *f, int32_t write_queues, int32_t perm)
{
    struct create_topic_header h = {.topic = SLICE("T"),
                                    .default_topic = SLICE("TBW102"),
                                    .read_queue_nums = 3,
                                    .write_queue_nums = write_queues,
                                    .perm = perm,
                                    .topic_filter_type = SLICE("SINGLE_TAG")};
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, &h, NULL, NULL), 0);
}

static void make_fail(struct flow *f, enum admission_check check)
{
    switch (check) {
    case CHECK_broker_permission: configure(f, "brokerPermission=4"); break;
    case CHECK_store: sim_fs_fail(f->disk, SIM_WRITE, 1, true, ERR_DISK_FULL); break;
    case CHECK_replicas: configure(f, "minInSyncReplicas=2"); break;
    case CHECK_start_time: configure(f, "startAcceptSendRequestTimeStamp=9000000000000"); break;
    case CHECK_topic_permission: put_topic(f, 3, PERM_READ); break;
    case CHECK_write_queues: put_topic(f, 0, PERM_READ | PERM_WRITE); break;
    case CHECK_size: configure(f, "maxMessageSize=1"); break;
    case CHECK_memory:
        memory_budget_set(BUDGET_BYTES);
        memory_count(MEMORY_TABLES, BUDGET_BYTES);
        break;
    default: fail_msg("the test cannot make check %d fail", check);
    }
}

static void commit(struct flow *f, const struct sent *half)
{
    struct addr host;
    struct end_transaction_header h = {.producer_group = SLICE("P"),
                                       .tran_state_table_offset = half->queue_offset,
                                       .commit_or_rollback = SYS_FLAG_TRANSACTION_COMMIT,
                                       .msg_id = slice_text(half->transaction_id)};
    EXPECT_OK(offset_id_parse(slice_text(half->msg_id), &host, &h.commit_log_offset));
    flow_code(f, REQUEST_END_TRANSACTION, &end_transaction_kind, &h, NULL, NULL);
    sim_run_for(f->sim, SETTLE_MS);
}

static void expect_stored(struct flow *f, bool has_commit, bool has_timers, bool has_retry)
{
    EXPECT_EQ(flow_pull(f, "T", 1, 0, "*").count, has_commit);
    EXPECT_EQ(flow_pull(f, "T", 2, 0, "*").count, has_timers ? 2 : 0);
    EXPECT_EQ(flow_pull(f, "%RETRY%G_T", 0, 0, "*").count, has_retry);
}

static void compare_with_rows(enum admission_check check, const char *settings)
{
    struct pair_world *w = pair_new();
    struct flow *f = pair_start(w, 0, settings);
    flow_make_topic(f, "T", 3);
    flow_send(f, "T", 0, "", "popped");
    struct pop_header pop = pop_fields(f);
    pop.invisible_time = INVISIBLE_MS;
    EXPECT_EQ(pop_with(f, &pop).count, 1);
    struct sent half = flow_send(f, "T", 1, "TRAN_MSG=true;PGROUP=P", "half");
    flow_send(f, "T", 2, "TIMER_DELAY_SEC=5", "timer");
    flow_send(f, "T", 2, "DELAY=2", "level");
    make_fail(f, check);
    expect_stored(f, false, false, false);
    commit(f, &half);
    if (check == CHECK_memory) memory_count(MEMORY_TABLES, -BUDGET_BYTES);
    memory_budget_set(0);
    expect_stored(f, rows.COMMIT[check] != GATE, rows.DUE_TIMER[check] != GATE,
                  rows.POP_RETRY[check] != GATE);
    sim_fs_heal(f->disk);
    sim_run_for(f->sim, SETTLE_MS);
    commit(f, &half);
    expect_stored(f, true, true, true);
    pair_free(w);
}

#define COLUMN(check, settings)                                                                    \
    TEST(accepted, outlives_the_check_##check)                                                     \
    {                                                                                              \
        compare_with_rows(CHECK_##check, settings);                                                \
    }

COLUMN(broker_permission, "")
COLUMN(store, "")
COLUMN(replicas, "brokerRole=SYNC_MASTER\n")
COLUMN(start_time, "")
COLUMN(memory, "")
COLUMN(topic_permission, "")
COLUMN(write_queues, "useSeparateRetryQueue=true\n")
COLUMN(size, "")

/* A leader and a replica in failover mode go through random appends, frames, confirmations, topic
 * deletions, disk faults, crashes and failovers. The model is the list of records in the current
 * leader's log. SEEDS and SEED choose the runs. */
#include "store/replication/pair_fixture.h"

#include "codec/stored/record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { STEPS = 250, RECORDS_MAX = 4 * STEPS + 1, TOPICS = 3, BATCH_TOPIC = 2, QUEUES = 2 };

static const char *const topics[TOPICS] = {"A", "B", "Batches"};

struct model_record {
    struct appended at;
    int topic;
    int32_t queue_id;
    int32_t count; /* 0: a record of the control topic that deletes the topic. */
};

struct model {
    uint64_t random;
    struct pair pair;
    bool allows_unclean; /* A replica that lacks confirmed records may be elected. */
    bool disk_may_fail;  /* The replica's, until its next start. */
    int64_t confirmed;
    struct model_record records[RECORDS_MAX];
    size_t count;
    int64_t deleting_until[TOPICS]; /* End of the unconfirmed deletion record, or 0. */
    bool was_deleted[TOPICS];
};

static uint64_t running_seed;

static int pick(struct model *m, int n)
{
    m->random = m->random * 6364136223846793005u + 1442695040888963407u;
    return (int)((m->random >> 33) % (uint64_t)n);
}

static int64_t end_of(const struct model_record *r)
{
    return r->at.log_offset + r->at.size;
}

/* Returns the index after the topic's last deletion record, or 0. */
static size_t topic_start(const struct model *m, int topic)
{
    size_t i = m->count;
    while (i > 0 && (m->records[i - 1].topic != topic || m->records[i - 1].count))
        i--;
    return i;
}

/* --- Checks --- */

static void expect_record(struct store_fixture *f, const struct model_record *r)
{
    struct read_request request = {
        .topic = slice_text(topics[r->topic]),
        .queue_id = r->queue_id,
        .offset = r->at.queue_offset,
        .max_messages = 1,
        .max_bytes = 1,
        .max_scan = 1,
    };
    struct read_result got;
    store_fixture_read_all(f, &request, &got);
    EXPECT_EQ(got.status, READ_FOUND);
    EXPECT_EQ(record_log_offset(got.slice[0].bytes.p), r->at.log_offset);
    read_result_release(&got);
}

/* A store that has restarted may already have applied a deletion that is not visible again. */
static void check_topic(struct model *m, struct store_fixture *f, int topic, bool reads)
{
    int64_t visible = store_log_visible(f->store);
    int64_t ends[QUEUES] = {0};
    size_t start = topic_start(m, topic);
    if (start && end_of(&m->records[start - 1]) > visible) return;
    for (size_t i = start; i < m->count && end_of(&m->records[i]) <= visible; i++) {
        const struct model_record *r = &m->records[i];
        if (r->topic != topic) continue;
        EXPECT_EQ(r->at.queue_offset, ends[r->queue_id]);
        ends[r->queue_id] += r->count;
        if (reads) expect_record(f, r);
    }
    for (int32_t queue_id = 0; queue_id < QUEUES; queue_id++)
        EXPECT_EQ(store_fixture_max(f, topics[topic], queue_id), ends[queue_id]);
}

static void check_store(struct model *m, struct store_fixture *f, bool reads)
{
    EXPECT(store_log_visible(f->store) <= m->confirmed);
    EXPECT(store_log_visible(f->store) <= store_log_durable(f->store));
    if (f == m->pair.replica && m->disk_may_fail) return;
    for (int topic = 0; topic < TOPICS; topic++)
        check_topic(m, f, topic, reads);
}

/* --- The leader --- */

static void append(struct model *m, struct message message, struct model_record record)
{
    EXPECT(m->count < RECORDS_MAX);
    EXPECT_OK(store_fixture_try(m->pair.leader, &message, &record.at));
    m->records[m->count++] = record;
}

static void append_message(struct model *m)
{
    char body[2000] = {0};
    struct model_record r = {.topic = pick(m, TOPICS), .queue_id = pick(m, QUEUES), .count = 1};
    if (m->deleting_until[r.topic]) return;
    memset(body, 'a' + pick(m, 26), (size_t)pick(m, pick(m, 8) ? 100 : (int)sizeof body));
    struct message message = store_fixture_message(topics[r.topic], r.queue_id, body);
    if (r.topic == BATCH_TOPIC) {
        r.count = 1 + pick(m, 4);
        message = store_fixture_batch(topics[r.topic], r.queue_id, body, r.count);
    }
    append(m, message, r);
}

/* An unclean election restores a topic only as far back as its last deletion is known. */
static void begin_deletion(struct model *m)
{
    int topic = pick(m, TOPICS);
    if (m->deleting_until[topic] || (m->allows_unclean && m->was_deleted[topic])) return;
    append(m, store_fixture_message("Control", 0, topics[topic]),
           (struct model_record){.topic = topic});
    m->deleting_until[topic] = end_of(&m->records[m->count - 1]);
    m->was_deleted[topic] = true;
}

static void finish_deletions(struct model *m)
{
    struct store *leader = m->pair.leader->store;
    for (int topic = 0; topic < TOPICS; topic++) {
        if (!m->deleting_until[topic] || store_log_visible(leader) < m->deleting_until[topic])
            continue;
        store_delete_topic(leader, slice_text(topics[topic]));
        m->deleting_until[topic] = 0;
    }
}

/* --- The replica --- */

static void apply_deletion(void *replica, const struct message *record)
{
    store_delete_topic(replica, record->body);
}

/* As the broker does, this repeats a deletion that a crash has separated from its record. */
static void open_replica(struct model *m)
{
    struct store_fixture *f = m->pair.replica;
    f->options.is_replica = true;
    m->disk_may_fail = false;
    store_fixture_open(f);
    store_on_record(f->store, SLICE("Control"), apply_deletion, f->store);
    store_wait_for_disk(f->store, true);
    for (size_t i = 0; i < m->count && end_of(&m->records[i]) <= store_log_visible(f->store); i++) {
        const struct model_record *r = &m->records[i];
        struct slice topic = slice_text(topics[r->topic]);
        if (!r->count && store_topic_end(f->store, topic) < r->at.log_offset)
            store_delete_topic(f->store, topic);
    }
    store_wait_for_disk(f->store, false);
    pair_expect_prefix(m->pair);
}

static void stop_somehow(struct model *m, struct store_fixture *f)
{
    switch (pick(m, 3)) {
    case 0: store_fixture_kill(f); break;
    case 1: store_fixture_cut_power(f); break;
    default:
        sim_fs_heal(f->disk);
        sim_fs_warm(f->disk); /* A close may wait for the disk. */
        store_fixture_close(f);
    }
}

static void restart_replica(struct model *m)
{
    struct store_fixture *f = m->pair.replica;
    int64_t reported = store_log_durable(f->store);
    if (m->disk_may_fail) {
        store_fixture_cut_power(f);
    } else {
        stop_somehow(m, f);
    }
    open_replica(m);
    if (f->options.sync_flush) EXPECT(store_log_max(f->store) >= reported);
}

static void send_frame(struct model *m)
{
    struct store *replica = m->pair.replica->store;
    store_confirm(replica, m->confirmed);
    if (store_replicate_position(replica) == store_log_max(m->pair.leader->store)) return;
    err_t e = pair_send_frame(m->pair, 1 + (size_t)pick(m, pick(m, 2) ? 150 : 6000));
    EXPECT(!e || m->disk_may_fail);
    if (e) store_replicate_reset(replica);
    err_free(e);
}

static void take_report(struct model *m)
{
    int64_t reported = store_log_durable(m->pair.replica->store);
    int64_t own = store_log_durable(m->pair.leader->store);
    int64_t offset = reported < own ? reported : own;
    if (offset > m->confirmed) m->confirmed = offset;
    store_confirm(m->pair.leader->store, offset);
}

/* --- Failover --- */

static void truncate_with_crashes(struct model *m, struct store_fixture *f, int64_t offset)
{
    struct fs *disk = sim_fs_disk(f->disk);
    while (pick(m, 2)) {
        sim_fs_fail(f->disk, SIM_CHANGES, 1 + (uint64_t)pick(m, 60), true, ERR_IO);
        err_t e = store_truncate(&f->options, disk, offset);
        if (!e) e = store_open(&f->options, disk, &f->tasks.tasks, &f->store);
        err_free(e);
        store_fixture_cut_power(f);
    }
    EXPECT_OK(store_truncate(&f->options, disk, offset));
}

static void fail_over(struct model *m)
{
    struct store_fixture *old = m->pair.leader;
    struct store_fixture *elected = m->pair.replica;
    if (m->disk_may_fail) return;
    store_replicate_reset(elected->store);
    int64_t end = store_log_max(elected->store);
    if (end < m->confirmed && !m->allows_unclean) return;
    stop_somehow(m, old);
    pair_confirm(elected, end);
    EXPECT_EQ(store_log_visible(elected->store), end);
    elected->options.is_replica = false;
    store_promote(elected->store, &elected->options);
    m->pair = (struct pair){elected, old};
    m->confirmed = end;
    memset(m->deleting_until, 0, sizeof m->deleting_until);
    while (m->count && end_of(&m->records[m->count - 1]) > end)
        m->count--;
    old->options.is_replica = true;
    sim_fs_warm(old->disk);
    truncate_with_crashes(m, old, end);
    open_replica(m);
}

/* --- A run --- */

static void let_time_pass(struct model *m, struct store_fixture *f)
{
    switch (pick(m, 4)) {
    case 0: fake_tasks_turn(&f->tasks); break;
    case 1: fake_tasks_run_work(&f->tasks); break;
    case 2: fake_tasks_advance(&f->tasks, pick(m, 1200)); break;
    default: fake_tasks_settle(&f->tasks);
    }
}

/* A store takes what was in memory to stay there until the turn ends. */
static void evict(struct store_fixture *f)
{
    fake_tasks_turn(&f->tasks);
    store_fixture_evict(f);
}

static void disturb(struct model *m)
{
    switch (pick(m, 8)) {
    case 0: begin_deletion(m); break;
    case 1: store_replicate_reset(m->pair.replica->store); break;
    case 2: evict(pick(m, 2) ? m->pair.leader : m->pair.replica); break;
    case 3:
        m->disk_may_fail = true;
        sim_fs_fail(m->pair.replica->disk, SIM_CHANGES, 1 + (uint64_t)pick(m, 20), false, ERR_IO);
        break;
    case 4:
    case 5: restart_replica(m); break;
    default: fail_over(m);
    }
}

static void take_step(struct model *m)
{
    int choice = pick(m, 100);
    if (choice < 18) {
        for (int n = 1 + pick(m, 4); n > 0; n--)
            append_message(m);
    } else if (choice < 42) {
        send_frame(m);
    } else if (choice < 54) {
        take_report(m);
    } else if (choice < 92) {
        let_time_pass(m, pick(m, 2) ? m->pair.leader : m->pair.replica);
    } else {
        disturb(m);
    }
    finish_deletions(m);
    check_store(m, m->pair.leader, false);
    check_store(m, m->pair.replica, false);
}

static void run(uint64_t seed)
{
    struct model *m = must_zero(sizeof *m);
    m->random = seed;
    m->pair = pair_new(seed, STORE_FAILOVER);
    m->pair.leader->options.sync_flush = m->pair.replica->options.sync_flush = seed % 2;
    m->allows_unclean = seed % 3 == 0;
    store_fixture_open(m->pair.leader);
    open_replica(m);
    for (int step = 0; step < STEPS; step++)
        take_step(m);
    if (m->disk_may_fail) restart_replica(m);
    fake_tasks_settle(&m->pair.leader->tasks);
    pair_synchronize(m->pair);
    m->confirmed = store_log_max(m->pair.leader->store);
    finish_deletions(m);
    pair_expect_prefix(m->pair);
    check_store(m, m->pair.leader, true);
    check_store(m, m->pair.replica, true);
    pair_free(m->pair);
    free(m);
}

static void print_failed_seed(void)
{
    if (running_seed)
        fprintf(stderr, "seed %" PRIu64 " failed in the replica model\n", running_seed);
}

static void run_all_seeds(void)
{
    uint64_t first = store_fixture_first_seed();
    atexit(print_failed_seed);
    for (running_seed = first; running_seed < first + store_fixture_seeds(); running_seed++)
        run(running_seed);
    running_seed = 0;
}

TEST(model, a_replica_equals_its_leader_through_crashes_and_failovers)
{
    run_all_seeds();
}

TEST(model, journal_keeps_a_replica_equal_to_its_leader)
{
    store_fixture_with_journal(run_all_seeds);
}

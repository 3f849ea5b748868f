#include "store/replication/pair_fixture.h"

#include "store/keep.h"

#include "store/state.h"

static struct appended append_waiting(struct store_fixture *f, enum store_wait wait)
{
    struct message m = store_fixture_message("T", 0, "body");
    struct appended at;
    EXPECT_OK(store_append(f->store, &m, 1, wait, store_fixture_done, f, &at));
    return at;
}

static struct store_fixture *open_leader(enum store_replication mode, bool sync_flush)
{
    struct pair p = pair_new(1, mode);
    store_fixture_free(p.replica);
    p.leader->options.sync_flush = sync_flush;
    store_fixture_open(p.leader);
    return p.leader;
}

TEST(confirm, hides_a_message_and_its_answer_until_all_of_it_is_confirmed)
{
    struct store_fixture *f = open_leader(STORE_FAILOVER, false);
    struct pinned record;
    struct appended first = append_waiting(f, STORE_WAIT_WRITE);
    struct appended second = append_waiting(f, STORE_WAIT_DISK);
    pair_confirm(f, first.size - 1);
    EXPECT_EQ(f->stored + f->arrivals + store_fixture_max(f, "T", 0), 0);
    EXPECT_ERR(store_record_at(f->store, 0, &record), ERR_NOT_FOUND);

    pair_confirm(f, second.log_offset + 10);
    EXPECT_EQ(f->stored, 1);
    EXPECT_EQ(f->arrived_end, 1);
    EXPECT_EQ(store_log_visible(f->store), second.log_offset);
    EXPECT_EQ(store_log_final(f->store), 0);
    pair_checkpoint(f);
    EXPECT_EQ(store_log_final(f->store), second.log_offset);
    store_fixture_free(f);
}

TEST(confirm, with_sync_flush_also_waits_for_the_disk)
{
    struct store_fixture *f = open_leader(STORE_FAILOVER, true);
    store_confirm(f->store, INT64_MAX);
    append_waiting(f, STORE_WAIT_WRITE);
    fake_tasks_turn(&f->tasks);
    EXPECT_EQ(f->stored + store_log_durable(f->store), 0);
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(f->stored, 1);
    EXPECT_EQ(store_log_confirmed(f->store), store_log_max(f->store));
    store_fixture_free(f);
}

TEST(confirm, a_timeout_names_its_cause)
{
    static const struct {
        enum store_replication mode;
        enum store_wait wait;
        bool disk_is_slow;
        enum err_code code;
    } cases[] = {
        {STORE_FAILOVER, STORE_WAIT_REPLICAS, false, ERR_FLUSH_SLAVE_TIMEOUT},
        {STORE_FAILOVER, STORE_WAIT_REPLICAS, true, ERR_FLUSH_DISK_TIMEOUT},
        {STORE_FAILOVER, STORE_WAIT_WRITE, false, ERR_FLUSH_DISK_TIMEOUT},
        {STORE_CLASSIC, STORE_WAIT_REPLICAS, false, ERR_FLUSH_SLAVE_TIMEOUT},
        {STORE_CLASSIC, STORE_WAIT_REPLICAS, true, ERR_FLUSH_DISK_TIMEOUT},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct store_fixture *f = open_leader(cases[i].mode, true);
        append_waiting(f, cases[i].wait);
        fake_tasks_turn(&f->tasks);
        if (!cases[i].disk_is_slow) fake_tasks_settle(&f->tasks);
        fake_tasks_advance(&f->tasks, 2999);
        EXPECT_EQ(f->failed, 0);
        fake_tasks_advance(&f->tasks, 1);
        EXPECT_EQ(f->failed, 1);
        EXPECT_EQ(f->last_error, cases[i].code);
        pair_confirm(f, INT64_MAX);
        EXPECT_EQ(f->stored, 0);
        store_fixture_expect(f, "T", 0, 0, "body");
        store_fixture_free(f);
    }
}

TEST(confirm, a_classic_master_shows_messages_at_once_and_holds_only_the_third_class)
{
    struct store_fixture *f = open_leader(STORE_CLASSIC, false);
    append_waiting(f, STORE_WAIT_REPLICAS);
    append_waiting(f, STORE_WAIT_DISK);
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(f->stored, 1);
    EXPECT_EQ(store_fixture_max(f, "T", 0), 2);
    pair_confirm(f, store_log_max(f->store));
    EXPECT_EQ(f->stored, 2);

    append_waiting(f, STORE_WAIT_REPLICAS);
    store_fixture_close(f);
    EXPECT_EQ(f->last_error, ERR_FLUSH_SLAVE_TIMEOUT);
    store_fixture_free(f);
}

static void count_call(void *count)
{
    ++*(int *)count;
}

TEST(confirm, a_single_broker_waits_for_no_replica_but_reports_progress)
{
    int calls = 0;
    struct store_fixture *f = open_leader(STORE_ALONE, false);
    store_on_progress(f->store, count_call, &calls);
    fake_tasks_turn(&f->tasks);
    calls = 0;
    append_waiting(f, STORE_WAIT_REPLICAS);
    fake_tasks_turn(&f->tasks);
    EXPECT_EQ(f->stored, 1);
    EXPECT_EQ(calls, 1);
    store_fixture_free(f);
}

static void confirm_what_is_written(void *ctx)
{
    struct store_fixture *f = ctx;
    store_confirm(f->store, store_log_max(f->store));
}

TEST(confirm, from_the_progress_listener_answers_in_the_same_turn)
{
    struct store_fixture *f = open_leader(STORE_FAILOVER, false);
    store_on_progress(f->store, confirm_what_is_written, f);
    append_waiting(f, STORE_WAIT_REPLICAS);
    fake_tasks_turn(&f->tasks);
    EXPECT_EQ(f->stored, 1);
    pair_checkpoint(f);
    pair_checkpoint(f);
    EXPECT_EQ(fake_tasks_timers(&f->tasks), 0);
    store_fixture_free(f);
}

TEST(confirm, a_failed_write_fails_the_appends_that_wait)
{
    struct store_fixture *f = open_leader(STORE_FAILOVER, false);
    append_waiting(f, STORE_WAIT_REPLICAS);
    sim_fs_fail(f->disk, SIM_WRITE, 1, false, ERR_DISK_FULL);
    fake_tasks_turn(&f->tasks);
    EXPECT_EQ(f->last_error, ERR_DISK_FULL);
    pair_checkpoint(f);
    pair_append(f, "T", 0, 2);
    pair_confirm(f, INT64_MAX);
    EXPECT_EQ(f->stored, 2);
    store_fixture_free(f);
}

TEST(confirm, an_unconfirmed_tail_stays_hidden_after_a_stop_or_a_crash)
{
    void (*const stops[])(struct store_fixture *) = {store_fixture_close, store_fixture_kill,
                                                     store_fixture_cut_power};
    for (size_t i = 0; i < sizeof stops / sizeof *stops; i++) {
        struct store_fixture *f = open_leader(STORE_FAILOVER, true);
        struct message m = store_fixture_message("T", 0, "body");
        struct appended at;
        pair_append(f, "T", 0, 70);
        int64_t confirmed = store_log_max(f->store);
        pair_confirm(f, confirmed);
        pair_checkpoint(f);
        pair_append(f, "T", 0, 70);
        stops[i](f);
        EXPECT_EQ(f->stored, 70);
        if (stops[i] == store_fixture_close) EXPECT_EQ(f->last_error, ERR_NOT_AVAILABLE);

        store_fixture_open(f);
        EXPECT_EQ(store_log_confirmed(f->store), confirmed);
        EXPECT_EQ(store_fixture_max(f, "T", 0), 70);
        EXPECT_EQ(pair_count_key(f, "T", "m70"), 0);
        EXPECT_ERR(store_fixture_try(f, &m, &at), ERR_NOT_AVAILABLE);
        pair_confirm(f, store_log_max(f->store));
        store_fixture_expect(f, "T", 0, 139, "m139");
        EXPECT_EQ(pair_count_key(f, "T", "m70"), 1);
        EXPECT_EQ(store_fixture_append(f, "T", 0, "next").queue_offset, 140);
        store_fixture_free(f);
    }
}

TEST(confirm, a_log_from_another_mode_counts_as_confirmed_and_goes_back_whole)
{
    struct store_fixture *f = open_leader(STORE_ALONE, false);
    pair_append(f, "T", 0, 70);
    for (int i = 0; i < 2; i++) {
        store_fixture_kill(f);
        f->options.replication = STORE_FAILOVER;
        store_fixture_open(f);
        EXPECT_EQ(store_log_confirmed(f->store), store_log_max(f->store));
        EXPECT_EQ(store_fixture_max(f, "T", 0), 70);
    }
    pair_append(f, "T", 0, 70);
    store_fixture_close(f);
    f->options.replication = STORE_ALONE;
    store_fixture_open(f);
    store_fixture_expect(f, "T", 0, 139, "m139");
    store_fixture_free(f);
}

TEST(confirm, cleaning_keeps_unconfirmed_files_and_those_asked_for)
{
    struct store_fixture *f = open_leader(STORE_FAILOVER, false);
    store_set_clean_rules(
        f->store, &(struct clean_options){
                      .may_force = true, .force_percent = 10, .full_percent = 90, .batch = 10});
    sim_fs_set_used(f->disk, 50);
    pair_append(f, "T", 0, 400);
    const int64_t confirmed[] = {PAIR_FILE_BYTES + 500, INT64_MAX};
    store_keep_log(f->store, KEEPER_REPLICATED_STATE, 2 * PAIR_FILE_BYTES + 1);
    for (int i = 0; i < 2; i++) {
        pair_confirm(f, confirmed[i]);
        pair_checkpoint(f);
        store_clean_now(f->store);
        pair_checkpoint(f);
        EXPECT_EQ(store_log_min(f->store), (i + 1) * PAIR_FILE_BYTES);
    }
    store_fixture_free(f);
}

TEST(confirm, a_leader_refuses_appends_while_256_mib_are_unconfirmed)
{
    struct store_fixture *f = open_leader(STORE_FAILOVER, false);
    struct message m = store_fixture_message("T", 0, "body");
    struct appended at;
    f->store->visible = 1 - (256 << 20); /* As if so much had been written before offset 0. */
    append_waiting(f, STORE_WAIT_REPLICAS);
    EXPECT_ERR(store_fixture_try(f, &m, &at), ERR_NOT_AVAILABLE);
    pair_confirm(f, INT64_MAX);
    EXPECT_EQ(append_waiting(f, STORE_WAIT_REPLICAS).queue_offset, 1);
    store_fixture_free(f);
}

static struct pair open_large_pair(void)
{
    struct pair p = pair_new(1, STORE_FAILOVER);
    p.leader->options.log_file_bytes = p.replica->options.log_file_bytes = 4 << 20;
    p.leader->options.queue_file_entries = p.replica->options.queue_file_entries = 30000;
    p.leader->options.index = p.replica->options.index = false;
    store_fixture_open(p.leader);
    store_fixture_open(p.replica);
    return p;
}

TEST(confirm, a_leader_refuses_appends_while_1048576_entries_are_unconfirmed)
{
    enum { COUNT = 1 << 20 };
    struct pair p = open_large_pair();
    struct message m = store_fixture_message("T", 0, "body");
    struct appended at;
    for (int i = 0; i < COUNT; i++) {
        EXPECT_OK(store_fixture_try(p.leader, &m, &at));
        if (i % 1024 == 0) fake_tasks_settle(&p.leader->tasks);
    }
    EXPECT(at.log_offset < 200 << 20);
    EXPECT_ERR(store_fixture_try(p.leader, &m, &at), ERR_NOT_AVAILABLE);
    pair_confirm(p.leader, INT64_MAX);
    for (int turn = 0; turn < 100; turn++)
        fake_tasks_advance(&p.leader->tasks, 0);
    EXPECT_EQ(store_fixture_max(p.leader, "T", 0), COUNT);
    EXPECT_OK(store_fixture_try(p.leader, &m, &at));
    pair_free(p);
}

TEST(confirm, a_long_tail_becomes_visible_over_several_turns)
{
    enum { COUNT = 20000 };
    struct pair p = open_large_pair();
    struct store_fixture *both[] = {p.leader, p.replica};
    pair_append(p.leader, "T", 0, COUNT);
    pair_copy(p, 1 << 20);
    for (int i = 0; i < 2; i++) {
        store_confirm(both[i]->store, INT64_MAX);
        fake_tasks_turn(&both[i]->tasks);
        EXPECT(store_fixture_max(both[i], "T", 0) > 0);
        EXPECT(store_fixture_max(both[i], "T", 0) < COUNT);
        fake_tasks_advance(&both[i]->tasks, 0);
        EXPECT_EQ(store_fixture_max(both[i], "T", 0), COUNT);
    }
    pair_free(p);
}

TEST(confirm, a_closed_store_is_released_after_its_last_job)
{
    int released = 0;
    struct store_fixture *f = store_fixture_new(1);
    f->options.sync_flush = true;
    f->options.released = count_call;
    f->options.released_ctx = &released;
    store_fixture_open(f);
    append_waiting(f, STORE_WAIT_DISK);
    fake_tasks_turn(&f->tasks);
    EXPECT_OK(store_close(f->store));
    f->store = NULL;
    EXPECT_EQ(released, 0);
    fake_tasks_settle(&f->tasks);
    EXPECT_EQ(released, 1);
    store_fixture_free(f);
}

TEST(confirm, the_visible_offset_passes_records_without_a_queue_entry_and_stays_on_a_boundary)
{
    struct store_fixture *f = open_leader(STORE_FAILOVER, false);
    struct message prepared = store_fixture_message("T", 0, "prepared");
    struct appended first, last;
    prepared.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    EXPECT_OK(store_fixture_try(f, &prepared, &first));
    pair_append(f, "T", 0, 1);
    EXPECT_OK(store_fixture_try(f, &prepared, &last));
    pair_confirm(f, first.size + 1);
    EXPECT_EQ(store_log_visible(f->store), first.size);
    pair_confirm(f, last.log_offset + 1);
    EXPECT_EQ(store_log_visible(f->store), last.log_offset);
    pair_confirm(f, last.log_offset + last.size);
    EXPECT_EQ(store_log_visible(f->store), last.log_offset + last.size);
    store_fixture_free(f);
}

TEST(confirm, an_append_waits_for_the_configured_time_or_else_for_3_s)
{
    for (int64_t configured_ms = 0; configured_ms <= 500; configured_ms += 500) {
        struct store_fixture *f = store_fixture_new(1);
        f->options.replication = STORE_FAILOVER;
        f->options.replica_timeout_ms = configured_ms;
        store_fixture_open(f);
        pair_append(f, "T", 0, 1);
        fake_tasks_advance(&f->tasks, (configured_ms ? configured_ms : 3000) - 1);
        EXPECT_EQ(f->failed, 0);
        fake_tasks_advance(&f->tasks, 1);
        EXPECT_EQ(f->failed, 1);
        store_fixture_free(f);
    }
}

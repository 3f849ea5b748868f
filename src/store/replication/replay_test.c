#include "store/replication/pair_fixture.h"

#include "codec/stored/record.h"

enum { MAGIC_BYTE = 5, QUEUE_OFFSET_LAST_BYTE = 27 };

static void append_message(struct store_fixture *f, struct message m, const char *properties)
{
    struct appended at;
    if (properties) m.properties = slice_text(properties);
    EXPECT_OK(store_fixture_try(f, &m, &at));
    fake_tasks_settle(&f->tasks);
}

static int64_t tag_hash_of(struct store_fixture *f, const char *topic, int32_t queue_id)
{
    struct store_entry entry;
    EXPECT_EQ(store_entries(f->store, slice_text(topic), queue_id, 0, 1, &entry), 1);
    return entry.tag_hash;
}

TEST(replay, builds_the_leaders_entries_for_every_kind_of_record)
{
    struct pair p = pair_open(STORE_FAILOVER);
    struct message single_of_batch_topic = store_fixture_message("B", 0, "single");
    struct message prepared = store_fixture_message("T", 0, "prepared");
    struct message delayed = store_fixture_message(DELAY_LEVELS_TOPIC, 2, "delayed");
    single_of_batch_topic.batch_topic = true;
    prepared.sys_flag = SYS_FLAG_TRANSACTION_PREPARED;
    delayed.delay_level = 3;
    for (int i = 0; i < 2; i++) {
        append_message(p.leader, single_of_batch_topic, NULL);
        append_message(p.leader, store_fixture_batch("B", 0, "batch", 5), NULL);
        append_message(p.leader, prepared, NULL);
        append_message(p.leader, delayed, "DELAY\0013\002");
        append_message(p.leader, store_fixture_message("L", 0, "light"),
                       "INNER_MULTI_DISPATCH\001%LMQ%a,%LMQ%b,%LMQ%a\002");
        pair_append(p.leader, "T", 0, 1);
    }
    append_message(p.leader, prepared, NULL);
    pair_synchronize(p);

    const char *const topics[] = {"B", "T", "L", "%LMQ%a", "%LMQ%b"};
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        pair_expect_same_queue(p, topics[i], 0);
    EXPECT_EQ(store_fixture_max(p.replica, "B", 0), 12);
    EXPECT_EQ(store_fixture_max(p.replica, "%LMQ%a", 0), 2);
    EXPECT_EQ(tag_hash_of(p.replica, "T", 0), tag_hash_of(p.leader, "T", 0));
    EXPECT_EQ(tag_hash_of(p.replica, DELAY_LEVELS_TOPIC, 2), p.leader->tasks.wall_ms + 10000);
    EXPECT_EQ(pair_count_key(p.replica, "T", "m1"), 1);
    pair_free(p);
}

/* The leader keeps only its last file; queue 0 of "Old" has no record left. */
static struct pair open_pair_with_cleaned_leader(void)
{
    struct pair p = pair_open(STORE_FAILOVER);
    struct clean_options rules = {
        .may_force = true, .force_percent = 10, .full_percent = 90, .batch = 10};
    pair_append(p.leader, "Old", 0, 20);
    for (int i = 0; i < 40; i++) {
        append_message(p.leader, store_fixture_batch("B", 0, "batch", 3), NULL);
        pair_append(p.leader, "T", 0, 3);
    }
    pair_confirm(p.leader, store_log_max(p.leader->store));
    pair_checkpoint(p.leader);
    store_set_clean_rules(p.leader->store, &rules);
    sim_fs_set_used(p.leader->disk, 50);
    store_clean_now(p.leader->store);
    pair_checkpoint(p.leader);
    EXPECT(store_log_min(p.leader->store) > 0);
    return p;
}

static void continue_queue(void *replica, const struct store_queue_end *end)
{
    EXPECT_OK(store_continue_queue(replica, end));
}

TEST(replay, a_new_replica_begins_its_log_and_its_queues_in_the_middle)
{
    struct pair p = open_pair_with_cleaned_leader();
    for (int run = 0; run < 3; run++) {
        pair_synchronize(p);
        EXPECT_EQ(store_log_min(p.replica->store), store_log_min(p.leader->store));
        EXPECT(store_fixture_min(p.replica, "T", 0) > 0);
        pair_expect_same_queue(p, "T", 0);
        pair_expect_same_queue(p, "B", 0);
        EXPECT_EQ(pair_count_key(p.replica, "T", "m119"), 1);
        (run ? store_fixture_cut_power : store_fixture_kill)(p.replica);
        store_fixture_open(p.replica);
    }
    pair_synchronize(p);
    store_each_queue_end(p.leader->store, continue_queue, p.replica->store);
    store_promote(p.replica->store, &p.replica->options);
    EXPECT_EQ(store_fixture_min(p.replica, "Old", 0), 20);
    EXPECT_EQ(store_fixture_append(p.replica, "Old", 0, "next").queue_offset, 20);
    EXPECT_EQ(store_fixture_append(p.replica, "T", 0, "next").queue_offset, 120);
    pair_confirm(p.replica, INT64_MAX);
    store_fixture_expect(p.replica, "Old", 0, 20, "next");
    pair_free(p);
}

TEST(replay, an_empty_replica_may_begin_elsewhere_after_a_restart)
{
    struct pair p = open_pair_with_cleaned_leader();
    EXPECT_OK(store_replicate(p.replica->store, 50 * PAIR_FILE_BYTES, SLICE("")));
    pair_checkpoint(p.replica);
    store_fixture_close(p.replica);
    store_fixture_open(p.replica);
    EXPECT_OK(store_replicate(p.replica->store, store_log_min(p.leader->store), SLICE("")));
    pair_copy(p, 1000);
    store_fixture_kill(p.replica);
    store_fixture_open(p.replica);
    EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 0);
    pair_synchronize(p);
    pair_expect_same_queue(p, "T", 0);
    pair_free(p);
}

TEST(replay, a_slave_restarts_the_queues_of_a_topic_that_was_created_again)
{
    struct pair p = pair_open(STORE_CLASSIC);
    pair_append(p.leader, "T", 0, 50);
    pair_append(p.leader, "T", 1, 1);
    store_delete_topic(p.leader->store, SLICE("T"));
    pair_append(p.leader, "T", 0, 3);
    pair_append(p.leader, "T", 1, 3);
    store_fixture_listen(p.replica);
    pair_copy(p, 1 << 20);
    store_fixture_expect_said(p.replica, "store.queue_restarted topic=\"T\" queue=0 from=50 to=0");
    for (int run = 0; run < 3; run++) {
        pair_expect_same_queue(p, "T", 0);
        pair_expect_same_queue(p, "T", 1);
        (run ? store_fixture_close : store_fixture_kill)(p.replica);
        store_fixture_open(p.replica);
    }
    pair_free(p);
}

TEST(replay, one_wrong_queue_offset_does_not_move_a_queue)
{
    static const uint8_t masks[] = {1, 4, 64};
    for (size_t i = 0; i < sizeof masks; i++) {
        struct pair p = pair_open(STORE_CLASSIC);
        pair_append(p.leader, "T", 0, 7);
        pair_flip(p.leader, store_last_record(p.leader->store) + QUEUE_OFFSET_LAST_BYTE, masks[i]);
        store_fixture_listen(p.replica);
        pair_copy(p, 1000);
        store_fixture_expect_said(p.replica, "store.damaged_offset topic=\"T\" queue=0");
        EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 6);
        pair_append(p.leader, "T", 0, 1);
        pair_copy(p, 1000);
        pair_expect_same_queue(p, "T", 0);
        pair_free(p);
    }
}

static void replicate_record(struct store_fixture *f, int64_t queue_offset, const char *body)
{
    struct buf record = BUF_EMPTY;
    struct message m = store_fixture_message("T", 0, body);
    struct record_place place = {store_replicate_position(f->store), queue_offset, f->tasks.wall_ms,
                                 &f->options.store_host};
    size_t size = record_size(&m, place.store_host);
    record_encode(&m, &place, size, buf_take(&record, size));
    EXPECT_OK(store_replicate(f->store, place.log_offset, buf_slice(&record)));
    fake_tasks_settle(&f->tasks);
    buf_done(&record);
}

TEST(replay, follows_a_jump_that_the_next_record_agrees_with)
{
    static const int64_t targets[] = {3, 30, INT64_C(1) << 40};
    for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
        struct pair p = pair_open(STORE_CLASSIC);
        struct buf text = BUF_EMPTY;
        for (int offset = 0; offset < 6; offset++)
            replicate_record(p.replica, offset, "old");
        replicate_record(p.replica, INT64_MAX, "impossible");
        replicate_record(p.replica, targets[i], "first");
        replicate_record(p.replica, targets[i] + 1, "second");
        EXPECT_EQ(store_fixture_max(p.replica, "T", 0), targets[i] + 2);
        store_fixture_expect(p.replica, "T", 0, targets[i], "first");
        if (i < 2) store_fixture_expect(p.replica, "T", 0, 2, "old");
        if (i == 1) EXPECT_EQ(store_fixture_read(p.replica, "T", 0, 10, &text), READ_MESSAGE_GONE);
        buf_done(&text);
        pair_free(p);
    }
}

static void delete_named_topic(void *ctx, const struct message *m)
{
    struct store_fixture *f = ctx;
    EXPECT_EQ(store_log_visible(f->store), m->log_offset + m->record_bytes);
    f->stored++;
    store_delete_topic(f->store, m->body);
}

TEST(replay, a_listener_deletes_a_topic_at_its_place_in_the_log)
{
    struct pair p = pair_open(STORE_FAILOVER);
    pair_append(p.leader, "T", 0, 5);
    pair_append(p.leader, "T", 1, 5);
    store_fixture_append(p.leader, "Control", 0, "T");
    pair_confirm(p.leader, INT64_MAX);
    store_delete_topic(p.leader->store, SLICE("T"));
    pair_append(p.leader, "T", 0, 2);
    pair_copy(p, 1000);

    /* A store that closes without its listener leaves the record to the next run. */
    store_on_record(p.replica->store, SLICE("Control"), delete_named_topic, p.replica);
    store_on_record(p.replica->store, SLICE("Control"), NULL, NULL);
    store_confirm(p.replica->store, INT64_MAX);
    store_fixture_close(p.replica);
    for (int run = 1; run <= 2; run++) {
        store_fixture_open(p.replica);
        store_on_record(p.replica->store, SLICE("Control"), delete_named_topic, p.replica);
        pair_synchronize(p);
        EXPECT_EQ(p.replica->stored, run);
        pair_expect_same_queue(p, "T", 0);
        EXPECT_EQ(store_fixture_max(p.replica, "T", 1), 0);
        EXPECT_EQ(store_topic_end(p.replica->store, SLICE("T")),
                  store_last_record(p.leader->store));
        store_fixture_kill(p.replica);
    }
    pair_free(p);
}

TEST(replay, resumes_after_a_queue_could_not_be_written)
{
    struct pair p = pair_open(STORE_FAILOVER);
    const char *why;
    pair_append(p.leader, "T", 0, 50);
    pair_copy(p, 1000);
    sim_fs_fail(p.replica->disk, SIM_WRITE, 1, true, ERR_DISK_FULL);
    pair_confirm(p.replica, 1000);
    pair_confirm(p.replica, INT64_MAX);
    EXPECT(!store_is_writable(p.replica->store, &why));
    EXPECT_EQ(store_log_visible(p.replica->store), 0);
    sim_fs_heal(p.replica->disk);
    pair_checkpoint(p.replica);
    pair_synchronize(p);
    pair_expect_same_queue(p, "T", 0);
    pair_free(p);
}

TEST(replay, a_record_that_changes_before_its_confirmation_stops_the_replica_until_a_restart)
{
    struct pair p = pair_open(STORE_FAILOVER);
    const char *why = NULL;
    pair_append(p.leader, "T", 0, 2);
    int64_t third = store_log_max(p.leader->store);
    pair_append(p.leader, "T", 0, 1);
    pair_copy(p, 1000);
    pair_flip(p.replica, third + MAGIC_BYTE, 1);
    store_fixture_listen(p.replica);
    pair_confirm(p.replica, store_log_max(p.leader->store));
    EXPECT(!store_is_working(p.replica->store, &why));
    store_fixture_expect_said(p.replica, "changed the record at commit log offset %d", (int)third);
    EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 2);
    store_fixture_kill(p.replica);
    store_fixture_open(p.replica);
    pair_synchronize(p);
    EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 3);
    pair_expect_same_queue(p, "T", 0);
    pair_free(p);
}

TEST(replay, restarts_a_light_queue_while_the_queue_of_its_message_continues)
{
    struct pair p = pair_open(STORE_CLASSIC);
    for (int i = 0; i < 3; i++) {
        if (i == 2) store_delete_topic(p.leader->store, SLICE("%LMQ%a"));
        append_message(p.leader, store_fixture_message("L", 0, "light"),
                       "INNER_MULTI_DISPATCH\001%LMQ%a\002");
    }
    pair_copy(p, 1000);
    EXPECT_EQ(store_fixture_max(p.replica, "L", 0), 3);
    EXPECT_EQ(store_fixture_max(p.replica, "%LMQ%a", 0), 1);
    pair_expect_same_queue(p, "%LMQ%a", 0);
    pair_free(p);
}

TEST(replay, a_queue_without_messages_moves_only_forward)
{
    struct pair p = pair_open(STORE_CLASSIC);
    static const struct {
        int64_t asked, next;
        bool moves;
    } steps[] = {{20, 20, true}, {30, 30, true}, {30, 30, false}, {10, 30, false}};
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        struct store_queue_end end = {SLICE("T"), 0, steps[i].asked};
        EXPECT_EQ(store_begin_queue(p.leader->store, &end), steps[i].moves);
        EXPECT_OK(store_continue_queue(p.replica->store, &end));
        EXPECT_EQ(store_fixture_max(p.leader, "T", 0), steps[i].next);
        EXPECT_EQ(store_fixture_max(p.replica, "T", 0), steps[i].next);
    }
    pair_free(p);
}

TEST(replay, continues_with_the_first_record_after_a_bad_sector)
{
    enum { SECTOR_END = 4096 };
    struct pair p = pair_open(STORE_FAILOVER);
    int lost = 0;
    for (; store_log_max(p.leader->store) < SECTOR_END; lost++)
        pair_append(p.leader, pair_long_topic(), 0, 1);
    pair_append(p.leader, pair_long_topic(), 0, 2);
    pair_copy(p, 1000);
    pair_checkpoint(p.replica);
    sim_fs_add_bad_sector(p.replica->disk, "/store/commitlog/00000000000000000000", 0);
    store_fixture_evict(p.replica);
    pair_confirm(p.replica, store_log_max(p.leader->store));
    pair_checkpoint(p.replica);
    EXPECT_EQ(store_fixture_min(p.replica, pair_long_topic(), 0), lost);
    EXPECT_EQ(store_fixture_max(p.replica, pair_long_topic(), 0), lost + 2);
    pair_free(p);
}

TEST(replay, a_topic_that_was_deleted_after_the_checkpoint_stays_empty_after_a_crash)
{
    struct pair p = pair_open(STORE_FAILOVER);
    pair_append(p.leader, "T", 0, 3);
    pair_append(p.leader, "Other", 0, 1);
    pair_synchronize(p);
    store_delete_topic(p.replica->store, SLICE("T"));
    fake_tasks_settle(&p.replica->tasks);
    store_fixture_kill(p.replica);
    store_fixture_open(p.replica);
    pair_synchronize(p);
    EXPECT_EQ(store_fixture_max(p.replica, "T", 0), 0);
    pair_expect_same_queue(p, "Other", 0);
    pair_free(p);
}

/* Queues that are rebuilt from records with wrong queue offsets or queue ids (S21). No checksum
 * covers those fields. */
#include "codec/stored/record.h"
#include "store/recovery/redispatch.h"
#include "store/trace_fixture.h"

#define LOG "/store/commitlog/00000000000000000000"
#define QUEUES "/store/consumequeue"
#define QUEUE QUEUES "/T/0/00000000000000000000"

enum { RECORD = 103, ENTRY = 20, QUEUE_ID_END = 15, QUEUE_OFFSET_AT = 20, BODY_AT = 88 };

/* Appends one record for each digit, to that queue of T. The bodies are "a", "b" and so on. */
static struct store_fixture *write_records(const char *queue_ids)
{
    struct store_fixture *f = trace_fixture_new();
    store_fixture_open(f);
    for (int i = 0; queue_ids[i]; i++) {
        char body[] = {(char)('a' + i), 0};
        EXPECT_EQ(store_fixture_append(f, "T", queue_ids[i] - '0', body).size, RECORD);
    }
    fake_tasks_settle(&f->tasks);
    return f;
}

static void state_offset(struct store_fixture *f, int64_t record, int64_t queue_offset)
{
    uint8_t field[8];
    put_be64(field, (uint64_t)queue_offset);
    store_fixture_overwrite(f, LOG, record * RECORD + QUEUE_OFFSET_AT,
                            slice_of(field, sizeof field));
}

/* Expects the offsets and bodies of queue 0 after a start, as in "0a 1b". Frees the fixture. */
static void expect_queue(struct store_fixture *f, const char *expected)
{
    struct buf text = BUF_EMPTY;
    store_fixture_open(f);
    struct read_request request = {SLICE("T"), 0, store_fixture_min(f, "T", 0), 1, 1, 1};
    for (; request.offset < store_fixture_max(f, "T", 0); request.offset++) {
        struct read_result got;
        store_fixture_read_all(f, &request, &got);
        buf_printf(&text, "%s%d%c", text.n ? " " : "", (int)request.offset,
                   got.messages ? got.slice[0].bytes.p[BODY_AT] : '-');
        read_result_release(&got);
    }
    EXPECT_TEXT(buf_slice(&text), expected);
    buf_done(&text);
    store_fixture_free(f);
}

static void expect_rebuild(const int64_t *stated, size_t count, const char *expected)
{
    char queue_ids[8] = {0};
    struct store_fixture *f = write_records(memset(queue_ids, '0', count));
    store_fixture_close(f);
    for (size_t i = 0; i < count; i++)
        state_offset(f, (int64_t)i, stated[i]);
    store_fixture_remove(f, QUEUES);
    expect_queue(f, expected);
}

#define EXPECT_REBUILD(expected, ...)                                                              \
    expect_rebuild((int64_t[]){__VA_ARGS__}, sizeof(int64_t[]){__VA_ARGS__} / sizeof(int64_t),     \
                   expected)

TEST(claims, a_queue_begins_at_its_first_offset_unless_the_next_record_contradicts_it)
{
    EXPECT_REBUILD("505a", 505);
    EXPECT_REBUILD("505a 506b", 505, 506);
    EXPECT_REBUILD("7b", 5000, 7);
}

TEST(claims, the_third_record_confirms_the_first_if_the_second_is_corrupt)
{
    EXPECT_REBUILD("500a 501b 502c", 500, 9999, 502);
}

TEST(claims, a_first_record_is_renumbered_only_if_one_bit_explains_its_offset)
{
    EXPECT_REBUILD("500a 501b 502c", 500 | 1024, 501, 502);
    EXPECT_REBUILD("512a 513b 514c", 0, 513, 514);
    EXPECT_REBUILD("501b 502c", 7777, 501, 502);
}

TEST(claims, a_jump_needs_room_in_the_log_for_the_missing_records)
{
    EXPECT_REBUILD("0a 1b 2c 3- 4d", 0, 1, 2, 4);
    EXPECT_REBUILD("0a 1b 2c", 0, 1, 2, 6);
}

TEST(claims, a_record_is_left_out_if_the_next_one_continues_the_queue_without_it)
{
    EXPECT_REBUILD("0a 1b 2c 3e", 0, 1, 2, 4, 3);
}

TEST(claims, offset_0_restarts_a_queue_whose_first_files_have_expired)
{
    EXPECT_REBUILD("0d 1e", 205, 206, 207, 0, 1);
}

TEST(claims, a_recreated_queue_replaces_the_entries_of_the_earlier_one)
{
    struct store_fixture *f = write_records("000001");
    store_fixture_close(f);
    state_offset(f, 3, 0);
    state_offset(f, 4, 1);
    store_fixture_fill(f, QUEUE, 3L * ENTRY, 2UL * ENTRY, 0);
    expect_queue(f, "0d 1e");
}

TEST(claims, the_first_record_of_another_queue_does_not_restart_this_one)
{
    struct store_fixture *f = write_records("0001");
    store_fixture_kill(f);
    sim_fs_flip(f->disk, LOG, 3 * RECORD + QUEUE_ID_END, 1);
    expect_queue(f, "0a 1b 2c");
}

TEST(claims, a_record_of_another_queue_gives_way_to_the_one_that_had_its_offset)
{
    struct store_fixture *f = write_records("0011100");
    store_fixture_kill(f);
    sim_fs_flip(f->disk, LOG, 4 * RECORD + QUEUE_ID_END, 1);
    expect_queue(f, "0a 1b 2f 3g");
}

TEST(claims, the_entry_before_a_corrupt_end_gets_its_tag_back)
{
    struct store_fixture *f = write_records("0000");
    struct store_entry entries[8];
    store_fixture_close(f);
    store_fixture_fill(f, QUEUE, 3 * ENTRY - 4, ENTRY + 4, 0x41);
    store_fixture_open(f);
    EXPECT_EQ(store_entries(f->store, SLICE("T"), 0, 0, 8, entries), 4);
    EXPECT_EQ(entries[2].tag_hash, store_fixture_message("T", 0, "").tag_hash);
    store_fixture_free(f);
}

TEST(claims, a_last_record_with_a_corrupt_body_keeps_its_offsets)
{
    for (int is_batch = 0; is_batch < 2; is_batch++) {
        struct store_fixture *f = write_records("");
        struct message m = is_batch ? store_fixture_batch("T", 0, "body", 3)
                                    : store_fixture_message("T", 0, "body");
        struct appended last;
        for (int i = 0; i < 3; i++)
            EXPECT_OK(store_fixture_try(f, &m, &last));
        store_fixture_append_sized(f, "Other", 1, 200);
        store_fixture_kill(f);
        sim_fs_flip(f->disk, LOG, last.log_offset + BODY_AT, 1);
        store_fixture_open(f);
        EXPECT_EQ(store_fixture_max(f, "T", 0), is_batch ? 9 : 3);
        store_fixture_free(f);
    }
}

TEST(claims, a_batch_after_several_single_messages_makes_a_queue_of_batches)
{
    struct store_fixture *f = write_records("");
    struct message single = store_fixture_message("T", 0, "single");
    single.batch_topic = true;
    for (int i = 0; i < 2; i++)
        EXPECT_OK(store_fixture_try(f, &single, &(struct appended){0}));
    store_fixture_append_batches(f, "T", 1);
    store_fixture_close(f);
    store_fixture_remove(f, "/store/batchconsumequeue");
    trace_clear();
    store_fixture_open(f);
    EXPECT_EQ(store_fixture_max(f, "T", 0), 5);
    store_fixture_expect(f, "T", 0, 1, "single");

    /* The new directory is durable, and the entries have got the times of their records. */
    EXPECT_EQ(trace_sum(TRACE_SYNC_FOLDER, "/store/batchconsumequeue/T").count, 1);
    struct slice file = sim_fs_peek(f->disk, "/store/batchconsumequeue/T/0/00000000000000000000");
    EXPECT_EQ(batch_entry_get(file.p).store_ms, f->tasks.wall_ms);
    store_fixture_free(f);
}

TEST(claims, a_short_queue_is_rebuilt_with_one_write)
{
    struct store_fixture *f = write_records("0000000");
    store_fixture_kill(f);
    trace_clear();
    store_fixture_open(f);
    EXPECT_EQ(trace_sum(TRACE_WRITE, QUEUE).count, 1);
    EXPECT_EQ(trace_sum(TRACE_WRITE, QUEUE).bytes, 7 * ENTRY);
    store_fixture_free(f);
}

TEST(claims, a_record_states_an_offset_for_its_own_queue_and_each_light_queue)
{
    struct message m = store_fixture_message("T", 2, "body");
    m.queue_offset = 5;
    m.properties = SLICE("INNER_MULTI_DISPATCH\x01%LMQ%a,%LMQ%b\x02INNER_MULTI_QUEUE_OFFSET\x01"
                         "7,9\x02");
    EXPECT_EQ(redispatch_offset_in(&m, SLICE("T"), 2), 5);
    EXPECT_EQ(redispatch_offset_in(&m, SLICE("%LMQ%b"), 0), 9);
    EXPECT_EQ(redispatch_offset_in(&m, SLICE("%LMQ%b"), 2), -1);
    EXPECT_EQ(redispatch_offset_in(&m, SLICE("%LMQ%c"), 0), -1);
}

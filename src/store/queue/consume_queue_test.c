/* One consume queue and its files, without a commit log. */
#include "store/queue/queue_tail.h"
#include "store/queue/queues.h"
#include "store/trace_fixture.h"

#include <stdlib.h>

enum { RECORD = 100, BATCH = 3, LOG_END = 1 << 20, AFTER_CRASH = true };

struct rig {
    struct store_fixture *f;
    struct queues queues;
    struct consume_queue *q;
    enum queue_kind kind;
    int64_t file_entries;
};

static void open_queue(struct rig *r)
{
    const int64_t entries[QUEUE_KINDS] = {r->file_entries, r->file_entries};
    queues_init(&r->queues, sim_fs_disk(r->f->disk), "/store", entries);
    r->q = queues_get(&r->queues, SLICE("T"), 0, r->kind);
}

static struct queue_entry entry_at(const struct rig *r, int64_t number)
{
    int32_t count = r->kind == QUEUE_OF_BATCHES ? BATCH : 1;
    return (struct queue_entry){.log_offset = number * RECORD,
                                .size = RECORD,
                                .count = count,
                                .queue_offset = number * count};
}

static void append(struct rig *r, int64_t count)
{
    for (int64_t i = 0; i < count; i++) {
        struct queue_entry entry = entry_at(r, r->q->end + i);
        consume_queue_put(r->q, &entry);
    }
    EXPECT_OK(consume_queue_write(r->q));
}

static void begin(struct rig *r, enum queue_kind kind, int64_t file_entries, int64_t count)
{
    *r = (struct rig){.f = trace_fixture_new(), .kind = kind, .file_entries = file_entries};
    open_queue(r);
    append(r, count);
}

static void end(struct rig *r)
{
    queues_done(&r->queues);
    store_fixture_free(r->f);
}

static void replace(struct rig *r, int64_t number, struct queue_entry entry)
{
    EXPECT_OK(consume_queue_overwrite(r->q, number, &entry, 1));
}

static void erase(struct rig *r, int64_t from, int64_t to)
{
    for (; from < to; from++)
        replace(r, from, (struct queue_entry){0});
}

static err_t reload(struct rig *r, bool is_after_crash)
{
    queues_done(&r->queues);
    open_queue(r);
    r->queues.files.mend = is_after_crash;
    trace_clear();
    return consume_queue_load(r->q, LOG_END);
}

static const char *path_of(const struct rig *r, int64_t number)
{
    static char path[PATH_BYTES];
    consume_queue_path(r->q, number, path);
    return path;
}

TEST(consume_queue, an_intact_queue_is_loaded_without_reading_far_into_its_empty_rest)
{
    for (enum queue_kind kind = 0; kind < QUEUE_KINDS; kind++) {
        struct rig r;
        struct queue_entry last;
        begin(&r, kind, 50000, 300);
        EXPECT_OK(reload(&r, AFTER_CRASH));
        EXPECT_EQ(r.q->end, 300);
        EXPECT(!r.q->spoiled);
        EXPECT(trace_sum(TRACE_READ, "/store").highest_at < 256 << 10);
        EXPECT(consume_queue_last(r.q, &last));
        EXPECT_EQ(last.log_offset, 299 * RECORD);
        end(&r);
    }
}

TEST(consume_queue, a_gap_ends_the_queue_only_after_a_crash_and_then_calls_for_a_rebuild)
{
    struct rig r;
    begin(&r, QUEUE_OF_SINGLES, 1000, 200);
    erase(&r, 10, 150);
    EXPECT_OK(reload(&r, !AFTER_CRASH));
    EXPECT_EQ(r.q->end, 200);
    EXPECT_OK(reload(&r, AFTER_CRASH));
    EXPECT_EQ(r.q->end, 10);
    EXPECT(r.q->spoiled);
    end(&r);
}

TEST(consume_queue, after_a_crash_it_ends_before_an_entry_that_points_among_older_records)
{
    for (enum queue_kind kind = 0; kind < QUEUE_KINDS; kind++) {
        struct rig r;
        begin(&r, kind, 100, 20);
        struct queue_entry torn = entry_at(&r, 15);
        torn.log_offset = RECORD;
        replace(&r, 15, torn);
        EXPECT_OK(reload(&r, AFTER_CRASH));
        EXPECT_EQ(r.q->end, 15);
        end(&r);
    }
}

TEST(consume_queue, its_end_is_corrupt_if_anything_but_the_entry_of_a_recent_record_follows)
{
    enum { FROM = 5 * RECORD, TO = 6 * RECORD };
    static const struct {
        struct queue_entry next;
        bool is_spoiled;
    } cases[] = {
        {{0}, false},
        {{.log_offset = FROM, .size = RECORD, .count = 1}, false},
        {{.log_offset = FROM - 1, .size = RECORD, .count = 1}, true},
        {{.log_offset = FROM + 1, .size = RECORD, .count = 1}, true},
        {{.store_ms = 1}, true},
    };
    struct rig r;
    begin(&r, QUEUE_OF_BATCHES, 100, 5);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        replace(&r, 5, cases[i].next);
        EXPECT_EQ(consume_queue_is_spoiled(r.q, FROM, TO), cases[i].is_spoiled);
    }
    end(&r);
}

TEST(consume_queue, a_file_is_refused_if_the_log_has_no_room_for_the_entries_before_it)
{
    struct rig r;
    begin(&r, QUEUE_OF_SINGLES, 10, 15);
    char *second = must_strdup(path_of(&r, 10));
    EXPECT_OK(fs_rename(sim_fs_disk(r.f->disk), second, path_of(&r, 1000)));
    free(second);
    EXPECT_ERR(reload(&r, !AFTER_CRASH), ERR_CORRUPT);
    end(&r);
}

TEST(consume_queue, it_begins_after_the_files_that_cleaning_has_deleted)
{
    struct rig r;
    begin(&r, QUEUE_OF_SINGLES, 10, 35);
    EXPECT_OK(fs_remove(sim_fs_disk(r.f->disk), path_of(&r, 0)));
    EXPECT_OK(consume_queue_skip_deleted_files(r.q));
    EXPECT_EQ(r.q->first, 10);
    /* The next sync must not look for a deleted file either. */
    consume_queue_forget_before(r.q, 20);
    EXPECT_EQ(r.q->dirty_from, 20);
    end(&r);
}

TEST(consume_queue, an_old_file_stays_until_its_entries_are_subtracted_from_the_size)
{
    struct rig r;
    begin(&r, QUEUE_OF_SINGLES, 10, 35);
    r.q->tally = (struct queue_tally){.first = 15, .end = 35};
    EXPECT_EQ(consume_queue_old_files(r.q, 25L * RECORD), 1);
    r.q->tally.first = 25;
    EXPECT_EQ(consume_queue_old_files(r.q, 25L * RECORD), 2);
    end(&r);
}

TEST(consume_queue, a_truncation_removes_the_open_file_and_the_next_entry_creates_it_again)
{
    struct rig r;
    begin(&r, QUEUE_OF_SINGLES, 10, 15);
    list_remove(&r.q->in_dirty); /* As a sync does. */
    r.q->journal.due_end = 15;
    consume_queue_cut(r.q, 10);
    EXPECT_OK(consume_queue_trim(r.q));
    EXPECT(!store_fixture_exists(r.f, path_of(&r, 10)));
    EXPECT_EQ(r.q->journal.due_end, 10);
    EXPECT_EQ(r.q->dirty_from, 9);
    append(&r, 1);
    EXPECT_OK(reload(&r, !AFTER_CRASH));
    EXPECT_EQ(r.q->end, 11);
    end(&r);
}

TEST(consume_queue, only_the_last_filler_of_an_empty_queue_ends_one_byte_after_the_first_log_file)
{
    struct rig r;
    struct queue_entry fillers[3];
    begin(&r, QUEUE_OF_SINGLES, 10, 0);
    EXPECT_OK(consume_queue_begin_empty(r.q, 13, 4096));
    EXPECT_EQ(consume_queue_read(r.q, 10, 3, fillers), 3);
    for (int i = 0; i < 3; i++)
        EXPECT_EQ(fillers[i].size, i == 2 ? 4097 : INT32_MAX);
    end(&r);
}

TEST(consume_queue, a_probe_distrusts_the_first_entry_after_a_gap)
{
    struct rig r;
    struct queue_entry found;
    begin(&r, QUEUE_OF_SINGLES, 100, 20);
    erase(&r, 3, 5);
    EXPECT(consume_queue_probe(r.q, 5, &found));
    EXPECT_EQ(found.queue_offset, 6);
    end(&r);
}

TEST(consume_queue, an_entry_that_looks_expired_does_not_hide_the_messages_before_it)
{
    struct rig r;
    begin(&r, QUEUE_OF_SINGLES, 1000, 300);
    replace(&r, 150, entry_at(&r, 1)); /* A binary search looks here first. */
    EXPECT_EQ(consume_queue_min(r.q, 140L * RECORD), 140);
    end(&r);
}

TEST(consume_queue, the_first_batch_sets_the_lowest_offset_of_an_empty_queue)
{
    for (int uses_tail = 0; uses_tail < 2; uses_tail++) {
        struct rig r;
        begin(&r, QUEUE_OF_BATCHES, 10, 0);
        struct queue_entry first = entry_at(&r, 100);
        EXPECT_EQ(consume_queue_min(r.q, 0), 0);
        if (uses_tail) {
            queue_tail_add(r.q, &first);
        } else {
            consume_queue_put(r.q, &first);
            EXPECT_OK(consume_queue_write(r.q));
        }
        EXPECT_EQ(consume_queue_min(r.q, 0), 100 * BATCH);
        end(&r);
    }
}

TEST(consume_queue, a_lost_first_batch_begins_where_the_hidden_one_before_it_ends)
{
    struct rig r;
    begin(&r, QUEUE_OF_BATCHES, 100, 20);
    erase(&r, 12, 13);
    r.q->expired_below = 12;
    EXPECT_EQ(consume_queue_min(r.q, 0), 12 * BATCH);
    end(&r);
}

TEST(consume_queue, of_two_batches_that_claim_a_message_the_one_that_fits_its_successor_has_it)
{
    struct rig r;
    begin(&r, QUEUE_OF_BATCHES, 100, 6);
    struct queue_entry too_long = entry_at(&r, 1);
    too_long.count = 7;
    replace(&r, 1, too_long);
    EXPECT_EQ(consume_queue_seek(r.q, 2L * BATCH), 2);
    end(&r);
}

TEST(consume_queue, a_tag_hash_is_read_from_the_extension_file_that_has_its_address)
{
    struct rig r;
    uint8_t unit[QUEUE_EXT_HEAD_BYTES] = {0};
    begin(&r, QUEUE_OF_SINGLES, 10, 0);
    put_be64(unit + 2, 4711);
    EXPECT_OK(fs_make_folder(sim_fs_disk(r.f->disk), "/store/consumequeue_ext/T/0"));
    store_fixture_overwrite(r.f, "/store/consumequeue_ext/T/0/00000000000000001000", 20,
                            slice_of(unit, sizeof unit));
    store_fixture_set_size(r.f, "/store/consumequeue_ext/T/0/00000000000000002000", 1000);
    EXPECT_EQ(consume_queue_tag_hash(r.q, (struct queue_entry){.tag_hash = INT64_MIN + 1020}),
              4711);
    end(&r);
}

/* offsets_test.c - no checksum covers the queue and the offset that a record states: whoever makes entries from the log, a start or a
 * rebuild, lets a wrong one cost no other message (S21). */
#include "store_tools/tools_fixture.h"

#include "codec/stored/record.h"

#include <stdlib.h>

enum { RECORDS = 9, LOG_BYTES = 8192, QUEUE_ID_AT = 15, OFFSET_AT = 27, OF_A_BATCH = 2, EXPIRED = 64 };
enum way { AFTER_A_KILL, AFTER_AN_ASYNC_KILL, RESCAN, WITHOUT_QUEUES, REBUILD, WAYS };

struct scene {
    struct tools_fixture *t;
    struct store_fixture *f;
    bool batches;
    struct appended at[RECORDS];
    char name[96];               /* for the messages of tests that fail */
};

static struct appended append(struct scene *s, int32_t queue_id)
{
    struct message m = s->batches ? store_fixture_batch("T", queue_id, "body", OF_A_BATCH) : store_fixture_message("T", queue_id, "body");
    struct appended at;
    EXPECT_OK(store_fixture_try(s->f, &m, &at));
    fake_tasks_settle(&s->f->tasks);
    return at;
}

/* Its room in the log makes small jumps of offsets look possible. */
static struct appended append_other(struct scene *s)
{
    char body[501] = "";
    memset(body, 'x', sizeof body - 1);
    return store_fixture_append(s->f, "Other", 0, body);
}

static struct scene start(bool batches, enum way way)
{
    struct scene s = {.t = must_zero(sizeof *s.t), .f = store_fixture_new(1), .batches = batches};
    s.t->s = s.f;
    s.t->options = (struct tools_options){
        .fs = sim_fs_disk(s.f->disk), .folder = "/store", .queue_file_entries = 100, .index_slots = 31, .index_entries = 60};
    s.f->options.log_file_bytes = LOG_BYTES;
    s.f->options.sync_flush = way == AFTER_A_KILL;
    store_fixture_open(s.f);
    return s;
}

static void fill(struct scene *s)
{
    for (int i = 0; i < RECORDS; i++) {
        append_other(s);
        s->at[i] = append(s, 0);
    }
}

static void log_path(int64_t log_offset, char out[static 64])
{
    snprintf(out, 64, "/store/commitlog/%020lld", (long long)(log_offset / LOG_BYTES * LOG_BYTES));
}

static void flip(struct scene *s, int64_t log_offset, int last_byte, int bit)
{
    char path[64];
    log_path(log_offset, path);
    sim_fs_flip(s->f->disk, path, log_offset % LOG_BYTES + last_byte - bit / 8, (uint8_t)(1 << bit % 8));
}

static void expire_some(struct scene *s)
{
    char path[64];
    for (int i = 0; i < EXPIRED; i++) append(s, 0);
    int64_t first;
    while ((first = append_other(s).log_offset) % LOG_BYTES) {}
    store_fixture_close(s->f);
    for (int64_t at = 0; at < first; at += LOG_BYTES) {
        log_path(at, path);
        EXPECT_OK(fs_remove(s->t->options.fs, path));
    }
    store_fixture_open(s->f);
}

static void stop(struct scene *s, enum way way)
{
    struct fs *fs = s->t->options.fs;
    if (way == AFTER_A_KILL || way == AFTER_AN_ASYNC_KILL) store_fixture_kill(s->f);
    else store_fixture_close(s->f);
    if (way == RESCAN) EXPECT_OK(fs_remove_tree(fs, "/store/consumequeue/Other/0"));
    if (way == WITHOUT_QUEUES) EXPECT_OK(fs_remove_tree(fs, "/store/consumequeue"));
    if (way == WITHOUT_QUEUES) EXPECT_OK(fs_remove_tree(fs, "/store/batchconsumequeue"));
}

static void go_on(struct scene *s, enum way way)
{
    if (way == REBUILD) EXPECT_OK(tools_fixture_rebuild(s->t));
    store_fixture_open(s->f);
}

static void expect_record(struct scene *s, int32_t queue_id, struct appended at)
{
    struct read_request r = {.topic = SLICE("T"), .queue_id = queue_id, .offset = at.queue_offset, .max_messages = 1, .max_bytes = 1, .max_scan = 1};
    struct read_result out;
    store_fixture_read_all(s->f, &r, &out);
    if (out.status != READ_FOUND || record_log_offset(out.slice[0].bytes.p) != at.log_offset)
        fail_msg("%s: offset %lld of queue %d is lost", s->name, (long long)at.queue_offset, queue_id);
    read_result_release(&out);
}

static void try_bit(bool batches, bool expired, enum way way, int record, int bit)
{
    struct scene s = start(batches, way);
    snprintf(s.name, sizeof s.name, "batches %d expired %d way %d record %d bit %d", batches, expired, way, record, bit);
    if (expired) expire_some(&s);
    fill(&s);
    stop(&s, way);
    flip(&s, s.at[record].log_offset, OFFSET_AT, bit);
    go_on(&s, way);
    bool last = record == RECORDS - 1, alone = last && way == WITHOUT_QUEUES;
    bool like_made_again = alone && s.at[record].queue_offset == (int64_t)(1ull << bit);   /* nothing is left to tell it from that */
    for (int i = 0; i < RECORDS && !like_made_again; i++)
        if (i != record || (i > 0 && !last)) expect_record(&s, 0, s.at[i]);
    struct appended next = append(&s, 0);
    if (!alone && next.queue_offset <= s.at[RECORDS - 1].queue_offset) fail_msg("%s: an offset is given away again", s.name);
    expect_record(&s, 0, next);
    tools_fixture_free(s.t);
}

static void try_bits(bool batches, bool expired)
{
    static const int records[] = {0, 1, 4, RECORDS - 2, RECORDS - 1};
    for (int way = 0; way < WAYS; way++)
        for (size_t i = 0; i < sizeof records / sizeof *records; i++)
            for (int bit = 0; bit < 64; bit += expired && bit > 8 ? 9 : 1) try_bit(batches, expired, (enum way)way, records[i], bit);
}

TEST(offsets, any_bit_of_the_offset_of_a_first_middle_or_last_record_costs_no_other_message) { try_bits(false, false); }
TEST(offsets, nor_in_a_queue_of_batches) { try_bits(true, false); }
TEST(offsets, nor_in_a_queue_whose_beginning_has_expired) { try_bits(false, true); }

/* The record of queue 1 with that offset lies behind `before` records of queue 0, and says that it is of this one. */
static void try_stranger(enum way way, int offset, int before)
{
    struct scene s = start(false, way);
    struct appended stranger = {0};
    snprintf(s.name, sizeof s.name, "way %d offset %d before %d", way, offset, before);
    for (int i = 0; i < offset; i++) append(&s, 1);
    for (int i = 0; i <= RECORDS; i++) {
        append_other(&s);
        if (i == before) stranger = append(&s, 1);
        if (i < RECORDS) s.at[i] = append(&s, 0);
    }
    stop(&s, way);
    flip(&s, stranger.log_offset, QUEUE_ID_AT, 0);
    go_on(&s, way);
    for (int i = 0; i < RECORDS; i++) expect_record(&s, 0, s.at[i]);
    tools_fixture_free(s.t);
}

TEST(offsets, a_record_that_names_another_queue_costs_that_one_no_message)
{
    for (int offset = 0; offset <= RECORDS + 2; offset++)
        for (int before = 0; before <= RECORDS; before++) {
            try_stranger(AFTER_A_KILL, offset, before);
            try_stranger(AFTER_AN_ASYNC_KILL, offset, before);
            try_stranger(REBUILD, offset, before);
        }
}

/* As the original does it: nothing but the log tells. */
static void try_made_again(enum way way, int old, int fresh)
{
    struct scene s = start(false, way);
    snprintf(s.name, sizeof s.name, "way %d old %d new %d", way, old, fresh);
    append_other(&s);
    for (int i = 0; i < old; i++) append(&s, 0);
    store_delete_topic(s.f->store, SLICE("T"));
    for (int i = 0; i < fresh; i++) s.at[i] = append(&s, 0);
    stop(&s, way);
    EXPECT_OK(fs_remove(s.t->options.fs, "/store/topics-deleted"));
    go_on(&s, way);
    for (int i = 0; i < fresh; i++) expect_record(&s, 0, s.at[i]);
    EXPECT_EQ(store_fixture_max(s.f, "T", 0), fresh);
    tools_fixture_free(s.t);
}

TEST(offsets, a_topic_that_was_made_again_counts_from_zero_however_few_messages_it_had_and_has)
{
    for (int way = 0; way < WAYS; way++)
        for (int old = 1; old <= 4; old++)
            for (int fresh = 1; fresh <= 5; fresh++) try_made_again((enum way)way, old, fresh);
}

TEST(offsets, a_gap_that_is_mended_takes_no_wrong_offset_from_the_log)
{
    static const uint8_t zeros[5 * 20];
    for (int record = 2; record < 7; record++)
        for (int bit = 0; bit < 4; bit++) {
            struct scene s = start(false, RESCAN);
            struct file *queue;
            fill(&s);
            store_fixture_close(s.f);
            flip(&s, s.at[record].log_offset, OFFSET_AT, bit);
            EXPECT_OK(fs_open(s.t->options.fs, "/store/consumequeue/T/0/00000000000000000000", FILE_WRITE, &queue));
            EXPECT_OK(file_write_at(queue, 2 * 20, zeros, sizeof zeros));
            file_close(queue);
            store_fixture_open(s.f);
            for (int i = 0; i < RECORDS; i++) expect_record(&s, 0, s.at[i]);
            tools_fixture_free(s.t);
        }
}

TEST(offsets, start_and_check_name_the_one_record_that_is_wrong)
{
    struct scene s = start(false, RESCAN);
    fill(&s);
    stop(&s, AFTER_A_KILL);
    flip(&s, s.at[1].log_offset, OFFSET_AT, 2);
    EXPECT_OK(tools_fixture_check(s.t));
    EXPECT(strstr(s.t->text, "states offset 5 of topic \"T\" queue 0, the next one is 1") && !strstr(s.t->text, "the next one is 6"));
    store_fixture_listen(s.f);
    store_fixture_open(s.f);
    store_fixture_expect_said(s.f, "store.damaged_offset topic=\"T\" queue=0 log_offset=%lld "
                              "states=5 expected=1 text=\"the record has a wrong queue offset and "
                              "was renumbered "
                              "to fit the adjacent records", (long long)s.at[1].log_offset);
    tools_fixture_free(s.t);
}

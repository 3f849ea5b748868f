#include "backup/topic_reader.h"

#include "backup/backup_fixture.h"
#include "backup/writer_state.h"
#include "codec/stored/record.h"

enum { MESSAGES = 150 };

struct reading {
    struct machine *machine;
    struct topic_reader *reader;
    int64_t first, end; /* The queue offsets that it has got; `first` is -1 before any. */
};

static err_t ignore_state(void *ctx, const struct backup_files *files)
{
    EXPECT(ctx && files);
    return NULL;
}

static bool select_topic(void *ctx, const struct message *record)
{
    (void)ctx;
    return slice_eq(record->topic, SLICE("T"));
}

static void take_portion(void *ctx, err_t e, struct slice records)
{
    struct reading *r = ctx;
    EXPECT_OK(e);
    for (struct message m; records.n; records = slice_skip(records, m.record_bytes)) {
        EXPECT_EQ(record_read(records, &m), RECORD_WHOLE);
        if (r->first < 0) r->first = r->end = m.queue_offset;
        EXPECT_EQ(m.queue_offset, r->end++);
    }
    r->machine->is_done = true;
}

static void note_release(void *ctx)
{
    ((struct reading *)ctx)->reader = NULL;
}

/* The objects are small, so records continue from one portion to the next. */
static void find_newest_point(struct reading *r, bool has_tier)
{
    static const struct topic_reader_host host = {ignore_state, select_topic, take_portion,
                                                  note_release};
    struct machine *m = r->machine = world_begin(1);
    struct backup_source source = machine_source(m);
    if (has_tier) machine_clean_eagerly(m, true);
    machine_start(m);
    m->writer->object_bytes = 3000;
    back_up(m, "T", MESSAGES);
    back_up(m, "Other", 1);
    EXPECT_OK(topic_reader_new(&source, 0, &host, r, &r->reader));
    topic_reader_find(r->reader, 0, INT64_MAX);
    machine_await(m);
}

static void expect_rest(struct reading *r, int64_t first)
{
    r->first = -1;
    while (topic_reader_next(r->reader))
        machine_await(r->machine);
    EXPECT_EQ(r->first, first);
    EXPECT_EQ(r->end, MESSAGES);
}

TEST(topic_reader, reads_each_message_once_from_the_tier_and_the_log_and_counts_their_bytes)
{
    struct reading r;
    struct slice topic = SLICE("T");
    find_newest_point(&r, true);
    EXPECT(store_log_min(r.machine->f->store) > 0);
    topic_reader_set_tiered(r.reader, &topic, 1);
    expect_rest(&r, 0);
    struct topic_reader_status status = topic_reader_status(r.reader);
    EXPECT(status.bytes > (int64_t)MESSAGES * 1000);
    EXPECT_EQ(status.total_bytes, status.bytes);
    topic_reader_free(r.reader);
    world_end();
}

TEST(topic_reader, seeks_to_the_start_of_a_log_file)
{
    struct reading r;
    struct store_entry entry;
    find_newest_point(&r, false);
    struct store_fixture *f = r.machine->f;
    EXPECT_EQ(store_entries(f->store, SLICE("T"), 0, 0, 1, &entry), 1);
    for (int64_t file = 2; file >= 0; file--) {
        topic_reader_seek_log(r.reader, file * f->options.log_file_bytes + 5000);
        expect_rest(&r, file * (f->options.log_file_bytes / entry.size));
    }
    topic_reader_free(r.reader);
    world_end();
}

/* A table with a journal: when a change is durable, and when the file is written. */
#include "broker/table_journal.h"

#include "flow/replication/pair_kit.h"
#include "os/saved_table.h"

/* The table is one number. No ordered pop runs here, so that table's queue is free. */
struct table {
    struct flow *flow;
    struct saver saver;
    struct table_journal journal;
    struct saver_waiter waiter;
    uint8_t value;
    bool has_change, is_answered;
    err_t outcome;
    size_t replayed;
    struct journal_position encoded_position;
};

static bool refuses_writes;
static int writes;

static err_t write_file(struct fs *fs, const char *path, struct slice text)
{
    if (refuses_writes) return err_new(ERR_IO, "the test refuses it");
    writes++;
    return fs_replace_file(fs, path, text);
}

static void encode(void *ctx, struct buf *out)
{
    struct table *t = ctx;
    t->encoded_position = t->journal.position;
    buf_put_u8(out, t->value);
}

static void take_changes(void *ctx, struct buf *out)
{
    struct table *t = ctx;
    if (t->has_change) buf_put_u8(out, t->value);
    t->has_change = false;
}

static bool apply(void *ctx, struct slice changes)
{
    ((struct table *)ctx)->value = changes.p[0];
    return true;
}

static void open_table(void *ctx)
{
    static const struct table_format file = {TABLE_ORDER, encode};
    static const struct journal_format records = {take_changes, apply};
    struct table *t = ctx;
    saved_table_init(&t->saver, &file, t, "/store", sim_fs_disk(t->flow->disk),
                     rpc_tasks(t->flow->loop));
    t->saver.write = write_file;
    t->replayed = table_journal_open(&t->journal, t->flow->broker, &t->saver, &records);
}

static void close_table(void *ctx)
{
    EXPECT_OK(table_journal_close(&((struct table *)ctx)->journal));
}

static void save_table(void *ctx)
{
    table_journal_save(&((struct table *)ctx)->journal);
}

static void note_outcome(struct saver_waiter *waiter, err_t e)
{
    struct table *t = LIST_OWNER(waiter, struct table, waiter);
    t->outcome = e;
    t->is_answered = true;
}

static void begin_change(void *ctx)
{
    struct table *t = ctx;
    t->value++;
    t->has_change = true;
    t->is_answered = false;
    t->waiter.done = note_outcome;
    table_journal_wait(&t->journal, &t->waiter);
}

static bool is_answered(void *ctx)
{
    return ((struct table *)ctx)->is_answered;
}

static err_t change(struct table *t)
{
    sim_call(t->flow->loop, begin_change, t);
    EXPECT(sim_run_until(t->flow->sim, is_answered, t, PAIR_SETTLE_MS));
    return t->outcome;
}

static struct pair_world *start(struct table *t)
{
    struct pair_world *w = pair_new();
    *t = (struct table){.flow = pair_start(w, 0, "flushDiskType=SYNC_FLUSH")};
    refuses_writes = false;
    writes = 0;
    sim_call(t->flow->loop, open_table, t);
    return w;
}

TEST(table_journal, the_first_change_waits_for_the_file_and_later_ones_reach_it_once)
{
    struct table t;
    struct pair_world *w = start(&t);
    for (int i = 0; i < 3; i++) {
        EXPECT_OK(change(&t));
        EXPECT_EQ(writes, 1);
    }
    sim_run_for(w->sim, PAIR_SETTLE_MS);
    EXPECT_EQ(writes, 2);
    sim_call(t.flow->loop, close_table, &t);
    EXPECT_EQ(writes, 2);
    pair_free(w);
}

TEST(table_journal, a_file_that_cannot_be_written_fails_changes_only_until_there_is_a_snapshot)
{
    struct table t;
    struct pair_world *w = start(&t);
    refuses_writes = true;
    EXPECT_ERR(change(&t), ERR_IO);
    refuses_writes = false;
    EXPECT_OK(change(&t));
    refuses_writes = true;
    for (int i = 0; i < 2; i++) {
        EXPECT_OK(change(&t));
        sim_call(t.flow->loop, save_table, &t);
        sim_run_for(w->sim, 100);
    }
    refuses_writes = false;
    sim_call(t.flow->loop, close_table, &t);
    pair_free(w);
}

TEST(table_journal, a_start_replays_and_counts_the_records_after_the_snapshot)
{
    struct table t;
    struct pair_world *w = start(&t);
    for (int i = 0; i < 4; i++)
        EXPECT_OK(change(&t));
    struct table restarted = {.flow = t.flow, .journal.position = t.encoded_position, .value = 1};
    sim_call(t.flow->loop, close_table, &t);
    pair_listen(w);
    sim_call(t.flow->loop, open_table, &restarted);
    EXPECT_EQ(restarted.replayed, 3);
    EXPECT_EQ(restarted.value, 4);
    EXPECT_EQ(pair_count_logged(w, "journal.unreadable"), 0);
    sim_call(t.flow->loop, close_table, &restarted);
    pair_free(w);
}

/* The pacer beside a model of a broker, in steps of 1 ms. A step without a pause is one iteration
 * of the loop, which producers fill. */
#include "broker/disk/send_pacer.h"

#include "kit/test.h"

enum { READER_KEY = 7, READER_CONN = 1, PRODUCER_CONN = 2, MIN_LAG_BYTES = 1000000 };
enum { WRITE_BYTES = 1000 };

struct model {
    struct send_pacer pacer;
    struct pacer_clock now;
    int32_t read_percent;
    bool has_idle_time; /* Producers do not fill the loop. */
    int64_t position;
    int64_t read_bytes;    /* of each read */
    int64_t read_every_ms; /* 0: the consumer is gone */
    bool reads_disk;       /* It waits for the disk between its reads. */
    bool is_shared;
    int64_t paused_ms;
};

static struct model behind_by(int64_t lag_bytes)
{
    return (struct model){
        .now = {.mono_ms = 1, .log_end = lag_bytes},
        .read_percent = 200,
        .read_bytes = WRITE_BYTES * 3 / 2,
        .read_every_ms = 2,
    };
}

static int64_t lag_of(const struct model *m)
{
    return m->now.log_end - m->position;
}

static void note(struct model *m, enum pacer_outcome outcome)
{
    struct pacer_read read = {READER_KEY, READER_CONN, outcome, lag_of(m), m->is_shared};
    send_pacer_note_read(&m->pacer, &m->now, &read, MIN_LAG_BYTES);
}

static void read_once(struct model *m)
{
    m->position += m->read_bytes < lag_of(m) ? m->read_bytes : lag_of(m);
    note(m, lag_of(m) ? PACER_ADVANCED : PACER_AT_END);
    if (m->reads_disk && lag_of(m)) note(m, PACER_COLD);
}

/* Runs for so long, or until the consumer has caught up. Returns whether it has. */
static bool run(struct model *m, int64_t ms)
{
    for (int64_t end_ms = m->now.mono_ms + ms; m->now.mono_ms < end_ms;) {
        bool paused = send_pacer_wait_ms(&m->pacer, m->now.mono_ms, PRODUCER_CONN) > 0;
        if (m->read_every_ms && m->now.mono_ms % m->read_every_ms == 0) read_once(m);
        if (!lag_of(m)) return true;
        if (!paused) m->now.log_end += WRITE_BYTES;
        if (m->pacer.reader_count) send_pacer_end_turn(&m->pacer, &m->now, m->read_percent);
        m->paused_ms += paused;
        m->now.idle_us += paused || m->has_idle_time ? 950 : 0;
        m->now.mono_ms++;
    }
    return false;
}

TEST(send_pacer, a_consumer_that_waits_behind_sends_catches_up_and_then_pauses_end)
{
    struct model m = behind_by(10000000);
    EXPECT(!run(&m, 5000));
    int64_t position = m.position;
    int64_t log_end = m.now.log_end;
    EXPECT(!run(&m, 10000));
    EXPECT(m.position - position >= (m.now.log_end - log_end) * 19 / 10);
    EXPECT(m.position - position <= (m.now.log_end - log_end) * 27 / 10);
    EXPECT(run(&m, 30000));
    EXPECT_EQ(send_pacer_pause_ms(&m.pacer, m.now.mono_ms), 0);
    EXPECT_EQ(m.pacer.reader_count, 0);
}

TEST(send_pacer, with_a_percentage_of_0_the_same_consumer_falls_behind)
{
    struct model m = behind_by(10000000);
    m.read_percent = 0;
    EXPECT(!run(&m, 10000));
    EXPECT_EQ(m.paused_ms, 0);
    EXPECT(lag_of(&m) > 12000000);
}

TEST(send_pacer, a_consumer_that_waits_for_the_disk_catches_up_on_an_idle_loop_too)
{
    for (int shared = 0; shared < 2; shared++) {
        struct model m = behind_by(10000000);
        m.has_idle_time = m.reads_disk = true;
        m.is_shared = shared;
        EXPECT(run(&m, 45000));
    }
}

TEST(send_pacer, a_consumer_that_is_slow_by_itself_slows_nobody)
{
    struct model slow = behind_by(10000000);
    slow.read_every_ms = 10;
    struct model far_away = behind_by(10000000);
    far_away.has_idle_time = true;
    struct model many_slow = behind_by(10000000);
    many_slow.is_shared = true;
    struct model repeating = behind_by(10000000);
    repeating.read_bytes = 0;
    struct model *models[] = {&slow, &far_away, &many_slow, &repeating};
    for (size_t i = 0; i < sizeof models / sizeof models[0]; i++) {
        EXPECT(!run(models[i], 20000));
        EXPECT(lag_of(models[i]) > 10000000);
        EXPECT_EQ(models[i]->paused_ms, 0);
    }
}

TEST(send_pacer, a_short_burst_of_reads_slows_nobody)
{
    struct model m = behind_by(10000000);
    for (int i = 0; i < 10; i++) {
        m.read_every_ms = 2;
        run(&m, 200);
        m.read_every_ms = 50;
        run(&m, 1030);
    }
    EXPECT_EQ(m.paused_ms, 0);
}

TEST(send_pacer, a_small_backlog_and_a_consumer_that_gains_fast_enough_slow_nobody)
{
    struct model small = behind_by(MIN_LAG_BYTES / 4);
    EXPECT(!run(&small, 2000));
    EXPECT_EQ(small.paused_ms, 0);
    struct model fast = behind_by(10000000);
    fast.read_bytes = (int64_t)5 * WRITE_BYTES;
    EXPECT(run(&fast, 10000));
    EXPECT_EQ(fast.paused_ms, 0);
}

TEST(send_pacer, producers_keep_a_quarter_of_the_time_however_little_the_consumer_gets)
{
    struct model m = behind_by(10000000);
    m.read_bytes = 1;
    run(&m, 5000);
    m.paused_ms = 0;
    run(&m, 10000);
    EXPECT_EQ(m.paused_ms, 7500);
    for (int64_t ms = m.now.mono_ms; ms < m.now.mono_ms + PACER_PERIOD_MS; ms++) {
        EXPECT(send_pacer_wait_ms(&m.pacer, ms, PRODUCER_CONN) <= PACER_PAUSE_MAX_MS);
        EXPECT_EQ(send_pacer_wait_ms(&m.pacer, ms, READER_CONN), 0);
    }
    EXPECT_EQ(send_pacer_pause_ms(&m.pacer, m.now.mono_ms + 500), 0);
}

TEST(send_pacer, pauses_end_when_the_consumer_leaves_or_becomes_slow_or_the_disk_is_stuck)
{
    for (int i = 0; i < 3; i++) {
        struct model m = behind_by(10000000);
        m.reads_disk = i == 2;
        run(&m, 5000);
        EXPECT(m.paused_ms > 0);
        m.read_every_ms = i == 1 ? 100 : 0;
        run(&m, 1500);
        m.paused_ms = 0;
        run(&m, 5000);
        EXPECT_EQ(m.paused_ms, 0);
    }
}

TEST(send_pacer, a_slow_reader_gives_its_slot_to_a_starved_one)
{
    struct model m = behind_by(10000000);
    struct pacer_read slow = {READER_KEY + PACER_READERS, 3, PACER_ADVANCED, MIN_LAG_BYTES};
    for (int i = 0; i < 30; i++) {
        send_pacer_note_read(&m.pacer, &m.now, &slow, MIN_LAG_BYTES);
        run(&m, 70);
    }
    EXPECT(m.paused_ms > 0);
    EXPECT_EQ(m.pacer.paced_for, READER_KEY);
}

TEST(send_pacer, follows_256_readers_and_exempts_32_connections)
{
    struct model m = behind_by(10000000);
    m.read_every_ms = 0;
    for (int round = 0; round < 20; round++) {
        for (uint64_t key = 1; key <= 257; key++) {
            struct pacer_read read = {key, PRODUCER_CONN + key, PACER_ADVANCED, lag_of(&m)};
            send_pacer_note_read(&m.pacer, &m.now, &read, MIN_LAG_BYTES);
            read.outcome = PACER_COLD;
            send_pacer_note_read(&m.pacer, &m.now, &read, MIN_LAG_BYTES);
        }
        run(&m, 100);
    }
    EXPECT_EQ(m.pacer.reader_count, 256);
    int exempt = 0;
    for (uint64_t key = 1; key <= 257; key++)
        exempt += !send_pacer_wait_ms(&m.pacer, m.now.mono_ms, PRODUCER_CONN + key);
    EXPECT_EQ(exempt, 32);
}

TEST(send_pacer, short_waits_for_the_disk_slow_nobody)
{
    struct model m = behind_by(10000000);
    m.has_idle_time = true;
    m.read_every_ms = 0;
    for (int i = 0; i < 300; i++) {
        note(&m, PACER_COLD);
        run(&m, 1);
        read_once(&m);
        run(&m, 9);
    }
    EXPECT_EQ(m.paused_ms, 0);
}

TEST(send_pacer, the_pause_grows_by_2_ms_for_a_reader_that_falls_short_and_shrinks_by_1)
{
    struct model m = behind_by(10000000);
    m.read_bytes = 1;
    run(&m, PACER_WINDOW_MS + 10);
    EXPECT_EQ(m.pacer.paced_for, 0);
    for (int32_t pause_ms = 2; pause_ms <= 6; pause_ms += 2) {
        run(&m, PACER_WINDOW_MS);
        EXPECT_EQ(send_pacer_pause_ms(&m.pacer, m.now.mono_ms), pause_ms);
    }
    EXPECT_EQ(m.pacer.paced_for, READER_KEY);
    m.read_bytes = (int64_t)10 * WRITE_BYTES;
    run(&m, PACER_WINDOW_MS);
    EXPECT_EQ(send_pacer_pause_ms(&m.pacer, m.now.mono_ms), 5);
}

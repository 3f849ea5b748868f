#include "broker/mirrors/progress.h"

#include "kit/test.h"
#include "os/random.h"

enum { MESSAGES = 3000, LOCAL = 2 };

/* A queue that two sources and local producers feed. */
struct shared {
    struct progress progress;
    struct position *positions[2];
    int64_t sent[3], consumed[2];
    int origin[MESSAGES];
    int64_t source_offset[MESSAGES];
};

static void fill(struct shared *shared, struct random *random, bool has_locals)
{
    shared->positions[0] = progress_get(&shared->progress, SLICE("T"), 0, SLICE("a"));
    shared->positions[1] = progress_get(&shared->progress, SLICE("T"), 0, SLICE("b"));
    for (int64_t target = 0; target < MESSAGES; target++) {
        int origin = has_locals && !random_below(random, 20) ? LOCAL : (int)random_below(random, 2);
        shared->origin[target] = origin;
        shared->source_offset[target] = shared->sent[origin]++;
        if (origin == LOCAL) continue;
        position_pass(shared->positions[origin],
                      &(struct passage){
                          .source = shared->source_offset[target], .count = 1, .target = target});
    }
}

static int64_t consumed_of(void *ctx, struct position *position)
{
    const struct shared *shared = ctx;
    return shared->consumed[position->broker[0] - 'a'];
}

static int64_t translate(struct shared *shared, int64_t current)
{
    return target_queue_translate(progress_find(&shared->progress, SLICE("T"), 0), current, true,
                                  consumed_of, shared);
}

static int64_t first_unconsumed(const struct shared *shared, int64_t at)
{
    while (at < MESSAGES && shared->origin[at] != LOCAL &&
           shared->source_offset[at] < shared->consumed[shared->origin[at]]) {
        at++;
    }
    return at;
}

static void save_and_load(struct progress *progress)
{
    struct buf text = BUF_EMPTY;
    struct arena arena = ARENA_EMPTY;
    struct json_out w;
    struct json j;
    json_out_init(&w, &text, JSON_STRICT);
    progress_write(progress, &w);
    progress_done(progress);
    json_begin(&j, buf_slice(&text), &arena);
    progress_read(&j, progress);
    EXPECT_OK(json_end(&j, "progress"));
    arena_done(&arena);
    buf_done(&text);
}

TEST(mirror_progress, merged_runs_never_pass_an_unconsumed_message_and_stay_near_a_small_lag)
{
    for (uint64_t seed = 0; seed < 4; seed++) {
        static struct shared shared;
        struct random random;
        memset(&shared, 0, sizeof shared);
        random_init(&random, seed);
        fill(&shared, &random, seed % 2);
        EXPECT_EQ(shared.positions[0]->copies.count, RUNS_MAX);
        save_and_load(&shared.progress);
        for (int i = 0; i < 2000; i++) {
            int64_t current = random_below(&random, MESSAGES), lag = random_below(&random, 1400);
            shared.consumed[0] = shared.sent[0] - lag;
            shared.consumed[1] = shared.sent[1] - lag;
            int64_t offset = translate(&shared, current),
                    exact = first_unconsumed(&shared, current);
            EXPECT(offset >= current && offset <= exact);
            if (seed % 2 == 0) EXPECT(exact - offset <= (MESSAGES - exact) / 2);
        }
        progress_done(&shared.progress);
    }
}

TEST(mirror_progress, a_mark_counts_once_and_only_for_its_mirror_and_with_its_seal)
{
    struct progress progress = {.queues = MAP_EMPTY};
    struct buf text = BUF_EMPTY;
    struct mark mark = {.mirror = SLICE("m"), .created_ms = 5, .broker = SLICE("a b"), .offset = 7};
    buf_put_text(&text, "open\x01property");
    mark_put(&mark, SLICE(STORE_ID_NONE), &text);
    struct message record = {.topic = SLICE("T"), .properties = buf_slice(&text)};
    progress_replay(&progress, SLICE("m"), 5, &record, 0);
    record.prepared_offset = mark_seal(SLICE("Other"), 0);
    progress_replay(&progress, SLICE("m"), 5, &record, 0);
    record.prepared_offset = mark_seal(SLICE("T"), 0);
    progress_replay(&progress, SLICE("n"), 5, &record, 0);
    progress_replay(&progress, SLICE("m"), 6, &record, 0);
    EXPECT_EQ(progress.positions, 0);
    progress_replay(&progress, SLICE("m"), 5, &record, 0);
    progress_replay(&progress, SLICE("m"), 5, &record, 0);
    const struct position *position = progress_get(&progress, SLICE("T"), 0, SLICE("a b"));
    EXPECT_EQ(position->next, 8);
    EXPECT_EQ(position->copied, 1);
    progress_done(&progress);
    buf_done(&text);
}

/* Replays a log in which a digit is the copy of that offset, and '_' a hole. */
static int64_t next_after(const char *log)
{
    struct progress progress = {.queues = MAP_EMPTY};
    int64_t hole_end = 0;
    for (int64_t at = 0; log[at]; at++) {
        if (log[at] == '_') {
            hole_end = at + 1;
            continue;
        }
        struct buf text = BUF_EMPTY;
        struct mark mark = {.mirror = SLICE("m"), .broker = SLICE("b"), .offset = log[at] - '0'};
        mark_put(&mark, SLICE(STORE_ID_NONE), &text);
        struct message record = {.topic = SLICE("T"),
                                 .properties = buf_slice(&text),
                                 .prepared_offset = mark_seal(SLICE("T"), 0),
                                 .queue_offset = at,
                                 .log_offset = at};
        progress_replay(&progress, SLICE("m"), 0, &record, hole_end);
        buf_done(&text);
    }
    int64_t next = progress_get(&progress, SLICE("T"), 0, SLICE("b"))->next;
    progress_done(&progress);
    return next;
}

TEST(mirror_progress, resumes_at_a_copy_that_a_hole_may_have_held)
{
    EXPECT_EQ(next_after("023"), 4);
    EXPECT_EQ(next_after("0_13"), 4);
    EXPECT_EQ(next_after("0_23"), 1);
    EXPECT_EQ(next_after("_12"), 0);
    EXPECT_EQ(next_after("0_2312"), 3);
    EXPECT_EQ(next_after("0_2323"), 4);
    EXPECT_EQ(next_after("0_23_23"), 1);
}

TEST(mirror_progress, a_rewind_that_began_in_a_hole_is_left_to_the_check_of_the_source)
{
    EXPECT_EQ(next_after("0123_12"), 4);
    EXPECT_EQ(next_after("0123_12345"), 4);
    EXPECT_EQ(next_after("0123_12012"), 3);
}

TEST(mirror_progress, counts_copies_loops_and_gaps_apart)
{
    static const struct passage passages[] = {
        {PASSAGE_COPY, .source = 0, .count = 1},
        {PASSAGE_ECHO, .source = 1, .count = 2, .target = 1},
        {PASSAGE_LOOP, .source = 3, .count = 4},
        {PASSAGE_LOST, .source = 7, .count = 8, .gaps = 8},
    };
    struct progress progress = {.queues = MAP_EMPTY};
    struct position *position = progress_get(&progress, SLICE("T"), 0, SLICE("a"));
    for (size_t i = 0; i < sizeof passages / sizeof *passages; i++)
        position_pass(position, &passages[i]);
    EXPECT_EQ(position->copied, 1);
    EXPECT_EQ(position->skipped, 6);
    EXPECT_EQ(position->gaps, 8);
    EXPECT_EQ(position->next, 15);
    progress_done(&progress);
}

TEST(mirror_progress, an_echo_stands_only_for_the_messages_that_its_mirror_has_taken)
{
    static struct shared shared;
    struct position *position = progress_get(&shared.progress, SLICE("T"), 0, SLICE("a"));
    /* The other cluster's mirror began at offset 5 of this queue. */
    position_pass(position, &(struct passage){PASSAGE_ECHO, .count = 1, .target = 7, .echo_key = 1,
                                              .echo_from = 5});
    shared.consumed[0] = 1;
    EXPECT_EQ(translate(&shared, 4), 4);
    EXPECT_EQ(translate(&shared, 5), 8);
    progress_done(&shared.progress);
}

TEST(mirror_progress, a_later_mark_restores_where_the_mirror_began)
{
    struct progress progress = {.queues = MAP_EMPTY};
    struct buf text = BUF_EMPTY;
    struct mark mark = {.mirror = SLICE("m"), .broker = SLICE("b"), .offset = 7, .first = 3};
    mark_put(&mark, SLICE(STORE_ID_NONE), &text);
    struct message copy = {.topic = SLICE("T"),
                           .prepared_offset = mark_seal(SLICE("T"), 0),
                           .properties = buf_slice(&text)};
    progress_replay(&progress, SLICE("m"), 0, &copy, 0);
    EXPECT_EQ(progress_get(&progress, SLICE("T"), 0, SLICE("b"))->first, 3);
    progress_done(&progress);
    buf_done(&text);
}

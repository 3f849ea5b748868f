/* How long requests wait for the tier, and what the broker knows without asking it. */
#include "broker/disk/tier_reads.h"
#include "broker/retention/retention.h"
#include "flow/storage/tier_kit.h"
#include "kit/sim_clock.h"

enum { HOUR_MS = 3600000 };

/* Queue 0 of T has four messages, all in the tier. */
static struct flow *begin(void)
{
    tiered_begin();
    struct flow *f = flow_start((const char *const[]){TIER_SETTINGS, NULL});
    flow_make_topic(f, "T", 1);
    tiered_send(f, "T", 0, 4);
    sim_run_for(f->sim, 1000);
    tiered_push_out(f);
    return f;
}

static void end(struct flow *f)
{
    flow_stop(f);
    tiered_end();
}

static int64_t seconds_to_fail(struct flow *f, int32_t code, const struct header_kind *kind,
                               const void *header)
{
    int64_t start_ms = sim_now_ms(f->sim);
    int32_t opaque = caller_request(f->caller, code, kind, header, SLICE(""));
    struct answer *reply = caller_reply(f->caller, opaque, 30000);
    EXPECT_EQ(reply->frame.code, RESPONSE_SERVICE_NOT_AVAILABLE);
    answer_free(reply);
    return (sim_now_ms(f->sim) - start_ms) / 1000;
}

TEST(tier_reads, pulls_wait_10_seconds_other_requests_under_3_and_the_error_stays_for_30)
{
    struct flow *f = begin();
    struct pull_header pull = {
        .consumer_group = SLICE("G"), .topic = SLICE("T"), .max_msg_nums = 1};
    struct peek_header peek = {
        .consumer_group = SLICE("G"), .topic = SLICE("T"), .max_msg_nums = 1};
    flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
    tiered_link.is_stalled = true;
    EXPECT(!tier_read_recent_error(f->broker));
    EXPECT_EQ(seconds_to_fail(f, REQUEST_PEEK_MESSAGE, &peek_kind, &peek), 2);
    EXPECT_EQ(seconds_to_fail(f, REQUEST_PULL_MESSAGE, &pull_kind, &pull), 10);
    EXPECT_EQ(seconds_to_fail(f, REQUEST_LITE_PULL_MESSAGE, &pull_kind, &pull), 10);
    tiered_link.is_stalled = false;
    sim_run_for(f->sim, 29000);
    EXPECT(tier_read_recent_error(f->broker));
    sim_run_for(f->sim, 2000);
    EXPECT(!tier_read_recent_error(f->broker));
    end(f);
}

static void compare_times(void *ctx)
{
    struct broker *b = ctx;
    struct group_queue queue = {SLICE("G"), SLICE("T")};
    int64_t now_ms = tasks_wall_ms(b->tasks), store_ms = INT64_MAX;
    EXPECT(tier_read_time_against(b, &queue, 0, now_ms, &store_ms));
    EXPECT(store_ms < now_ms);
    EXPECT(!tier_read_time_against(b, &queue, 0, now_ms - HOUR_MS, &store_ms));
    EXPECT(store_needs_tier(b->store));
    store_forget_cold(b->store);
}

TEST(tier_reads, a_time_that_is_later_than_the_start_of_the_log_needs_no_read_from_the_tier)
{
    struct flow *f = begin();
    f->stays_warm = true;
    sim_fs_warm(f->disk);
    sim_call(f->loop, compare_times, f->broker);
    end(f);
}

TEST(tier_reads, messages_that_a_group_passes_under_a_shorter_default_are_remembered)
{
    struct flow *f = begin();
    struct update_offset_header commit = {.consumer_group = SLICE("G"), .topic = SLICE("T")};
    flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
    EXPECT_EQ(
        flow_code(f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &commit, NULL, NULL), 0);
    sim_process_set_clock(f->process, 2 * (int64_t)HOUR_MS);
    sim_run_for(f->sim, 1000);
    const char *setting = "tieredStoreFileReservedTime=1";
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_BROKER_CONFIG, NULL, NULL, setting, NULL), 0);
    sim_run_for(f->sim, 5000);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").next, 4);
    EXPECT(retention_has_skips(f->broker));
    end(f);
}

/* How far a leader's clock is behind those of the other groups, as it saves that (BD10). */
#include "flow/definitions/managed_kit.h"

#include "broker/definitions/copy_format.h"
#include "flow/scripted_replies.h"

enum { A, B };

static int64_t read_saved_lag_s(struct managed *m, int group)
{
    struct buf entries = BUF_EMPTY;
    int64_t lag_ms = 0;
    EXPECT_OK(copy_unseal(sim_fs_peek(m->replicas[group]->flow.disk, "/store/config/definitions"),
                          &entries));
    struct slice rest = buf_slice(&entries);
    for (struct copy_entry entry; copy_next_entry(&rest, &entry);) {
        if (entry.type == COPY_CLOCK_LAG) lag_ms = (int64_t)get_be64(entry.value.p);
    }
    buf_done(&entries);
    return lag_ms / 1000;
}

TEST(clock_lag, is_saved_at_once_and_ends_a_minute_after_the_correction)
{
    struct managed *m = managed_new(2, 1, NULL);
    sim_run_for(m->sim, 7000);
    sim_process_set_clock(managed_flow(m, B)->process, -20500);
    sim_run_for(m->sim, 3000);
    EXPECT_EQ(read_saved_lag_s(m, A), 0);
    EXPECT_EQ(read_saved_lag_s(m, B), 20);
    sim_process_set_clock(managed_flow(m, B)->process, 0);
    sim_run_for(m->sim, 58000);
    EXPECT_EQ(read_saved_lag_s(m, B), 20);
    sim_run_for(m->sim, 5000);
    EXPECT_EQ(read_saved_lag_s(m, B), 0);
    managed_free(m);
}

static struct frame refusal;
static int reads;

static const struct frame *refuse_read(const struct rpc_request *request)
{
    if (request->code != REQUEST_GET_DEFINITIONS_STATUS) return NULL;
    reads++;
    return &refusal;
}

/* Returns how often two groups ask each other in their first 8 s. */
static int count_reads(int32_t code)
{
    refusal.code = code;
    reads = 0;
    scripted_reply = refuse_read;
    struct managed *m = managed_new(2, 1, NULL);
    sim_run_for(m->sim, 8000);
    scripted_reply = NULL;
    managed_free(m);
    return reads;
}

TEST(clock_lag, a_group_is_asked_again_soon_after_an_error_but_not_after_a_refusal)
{
    EXPECT_EQ(count_reads(RESPONSE_SYSTEM_ERROR), 4);
    EXPECT_EQ(count_reads(RESPONSE_NO_PERMISSION), 2);
}

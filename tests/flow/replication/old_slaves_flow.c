/* How a master tells slaves that know the tier from those of Java or of an older release. */
#include "broker/master_slave/old_slaves.h"

#include "broker/state.h"
#include "flow/storage/tier_kit.h"

TEST(old_slaves, a_full_table_forgets_the_one_that_has_been_silent_for_longest)
{
    struct flow *f = flow_start(NULL);
    struct old_slaves old;
    struct addr first = {.ip = {10, 1, 0, 1}}, second = {.ip = {10, 1, 0, 2}},
                others = {.ip = {10, 1, 0, 3}};
    old_slaves_init(&old, f->broker);
    old_slaves_note_current(&old, f->broker, 1, &first, NULL);
    old_slaves_note_current(&old, f->broker, 2, &second, NULL);
    sim_run_for(f->sim, 10);
    for (int i = 0; i < SENDER_LINKS_MAX; i++)
        old_slaves_note_current(&old, f->broker, 1, &first, NULL);
    EXPECT(old_slaves_has_current_at(&old, &second));
    for (int id = 3; id <= SENDER_LINKS_MAX + 1; id++)
        old_slaves_note_current(&old, f->broker, id, &others, NULL);
    EXPECT(old_slaves_has_current_at(&old, &first) && !old_slaves_has_current_at(&old, &second));
    flow_stop(f);
}

/* Only the tier has the master's timer message. */
static struct flow *start_with_tiered_timer(void)
{
    static const char *const settings[] = {TIER_SETTINGS, NULL};
    tiered_begin();
    struct flow *f = flow_start(settings);
    EXPECT_EQ(flow_send(f, "T", 0, "TIMER_DELAY_SEC=3600", "x").code, RESPONSE_SUCCESS);
    sim_run_for(f->sim, 2000);
    tiered_push_out(f);
    return f;
}

TEST(old_slaves, a_link_counts_as_current_after_a_request_of_its_own_slave)
{
    struct flow *f = start_with_tiered_timer();
    struct broker *b = f->broker;
    struct old_slaves old;
    struct replica_link classic = {.remote.ip = {10, 1, 0, 1}, .began_ms = tasks_mono_ms(b->tasks)};
    struct replica_link elected = {.id = 2, .began_ms = classic.began_ms};
    old_slaves_init(&old, b);
    EXPECT(!old_slaves_may_drop_waiting(&old, b, &classic));
    EXPECT(old_slaves_may_drop_waiting(&old, b, &elected));

    old_slaves_note(&old, b, &classic.remote);
    EXPECT(old_slaves_may_drop_waiting(&old, b, &classic));
    old_slaves_note_current(&old, b, 1, &classic.remote, NULL);
    EXPECT(!old_slaves_may_drop_waiting(&old, b, &classic));
    EXPECT(old_slaves_may_drop_waiting(&old, b, &elected));
    old_slaves_note_current(&old, b, 2, &elected.remote, NULL);
    EXPECT(!old_slaves_may_drop_waiting(&old, b, &elected));

    elected.began_ms++;
    EXPECT(old_slaves_may_drop_waiting(&old, b, &elected));
    flow_stop(f);
    tiered_end();
}

static bool is_reported_after(struct flow *f, int32_t code)
{
    EXPECT_EQ(flow_code(f, code, NULL, NULL, NULL, NULL), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 2000);
    return tiered_finding(f, "tier_slave_too_old").n;
}

TEST(old_slaves, one_is_known_by_its_language_or_by_its_request_for_the_timer_checkpoint)
{
    for (int is_java = 0; is_java < 2; is_java++) {
        struct flow *f = start_with_tiered_timer();
        EXPECT(!is_reported_after(f, REQUEST_GET_ALL_DELAY_OFFSET));
        if (is_java) caller_act_as_java(f->caller);
        EXPECT(is_reported_after(f, is_java ? REQUEST_GET_ALL_DELAY_OFFSET
                                            : REQUEST_GET_TIMER_CHECK_POINT));
        flow_stop(f);
        tiered_end();
    }
}

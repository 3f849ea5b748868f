/* Which store may create a group's record, and what it does about the record of another group. */
#include "sim/scenario.h"
#include "store/copies.h"

#include <stdio.h>

#define OTHER_ID "0123456789abcdef0123456789abcdef"

enum { RECORD_READ_MS = 1500, CLAIM_WAIT_MS = 10000 };

static struct scenario prepare(int hosts)
{
    return scenario_prepare(
        &(struct replica_group_options){.hosts = hosts, .settings = {"minInSyncReplicas=1"}});
}

static void start_and_wait(struct host *h)
{
    host_start(h);
    sim_run_for(h->group->sim, ELECTION_MS);
}

static bool has_record(struct scenario *s)
{
    return fake_etcd_get(s->etcd, SLICE(SCENARIO_KEY)).p;
}

TEST(founding, an_empty_store_leaves_half_a_second_to_a_store_with_data)
{
    struct scenario s = prepare(1);
    host_start(s.leader);
    sim_run_for(s.sim, 450);
    EXPECT(!has_record(&s));
    sim_run_for(s.sim, 250);
    EXPECT(has_record(&s));
    scenario_free(&s);
}

/* --- another group of the same name (F15) --- */

/* Returns a running group without messages, whose record that of another group has replaced. */
static struct scenario meet_rival(enum group_claim claim)
{
    struct scenario s = prepare(1);
    start_and_wait(s.leader);
    sim_run_for(s.sim, CLAIM_WAIT_MS);
    struct group_record rival = scenario_record(&s);
    rival.claim = claim;
    snprintf(rival.group_id, sizeof rival.group_id, OTHER_ID);
    snprintf(rival.members[0].token, sizeof rival.members[0].token, OTHER_ID);
    snprintf(rival.members[0].address, sizeof rival.members[0].address, "10.0.0.5:10911");
    snprintf(rival.members[0].ha_address, sizeof rival.members[0].ha_address, "10.0.0.5:10912");
    s.world->monitor.is_paused = true;
    scenario_put_record(&s, &rival);
    sim_run_for(s.sim, RECORD_READ_MS);
    return s;
}

TEST(founding, a_store_without_messages_waits_10_s_for_the_answer_to_its_claim)
{
    struct scenario s = meet_rival(CLAIM_POSSIBLE);
    EXPECT_EQ(scenario_record(&s).claim, CLAIM_MADE);
    EXPECT_EQ(world_command(s.world, s.leader, "elect", 1), RESPONSE_SYSTEM_ERROR);
    sim_run_for(s.sim, CLAIM_WAIT_MS);
    EXPECT_EQ(world_command(s.world, s.leader, "elect", 1), RESPONSE_SUCCESS);
    EXPECT_TEXT(slice_text(scenario_record(&s).replaces), OTHER_ID);
    scenario_free(&s);
}

TEST(founding, an_operator_may_at_once_replace_a_record_that_no_claim_can_change)
{
    static const struct {
        enum group_claim claim;
        const char *why;
    } rows[] = {{CLAIM_NONE, "it belongs to another group than this store"},
                {CLAIM_GRANTED, "it is that of a dissolved group"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct scenario s = meet_rival(rows[i].claim);
        EXPECT(host_status(s.leader).etcd_stale && host_has_logged(s.leader, rows[i].why));
        EXPECT_EQ(world_command(s.world, s.leader, "elect", 1), RESPONSE_SUCCESS);
        scenario_free(&s);
    }
}

TEST(founding, a_store_without_messages_joins_the_group_that_refuses_its_claim)
{
    struct scenario s = meet_rival(CLAIM_REFUSED);
    sim_run_for(s.sim, RECORD_READ_MS);
    EXPECT_EQ(host_status(s.leader).id, 2);
    EXPECT_EQ(host_status(s.leader).max_offset, 0);
    EXPECT(!sim_fs_peek(s.leader->disk, GROUP_ROOT "/config/topics.json").p);
    EXPECT(sim_fs_peek(s.leader->disk, GROUP_ROOT "/config/topics.json.dissolved").p);
    scenario_free(&s);
}

/* --- forced elections --- */

TEST(founding, a_repaired_record_continues_the_epochs_of_the_log_and_stays_managed)
{
    struct scenario s = scenario_start(1, 1);
    EXPECT_EQ(world_command(s.world, s.leader, "renew", 1), RESPONSE_SUCCESS);
    scenario_await_whole(&s);
    host_kill(s.leader, STAY_DOWN);
    fake_etcd_restore(s.etcd, NULL);
    start_and_wait(s.leader);
    EXPECT_EQ(world_command(s.world, s.leader, "elect", -1), RESPONSE_SUCCESS);
    struct group_record record = scenario_record(&s);
    EXPECT(record.epoch == 3 && record.unclean_epoch == 3 && record.is_managed);
    scenario_free(&s);
}

/* F1 */
TEST(founding, a_repaired_record_has_a_higher_version_than_the_stale_one)
{
    struct scenario s = scenario_start(2, 2);
    int64_t id = host_status(s.leader).id;
    struct group_record forked = scenario_record(&s);
    forked.leader_id = host_status(s.follower).id;
    forked.version = 500;
    host_freeze(s.follower, true);
    scenario_put_record(&s, &forked);
    sim_run_for(s.sim, RECORD_READ_MS);
    EXPECT(host_status(s.leader).etcd_stale);
    EXPECT_EQ(world_command(s.world, s.leader, "elect", id + 1), RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(world_command(s.world, s.leader, "elect", id), RESPONSE_SUCCESS);
    EXPECT_EQ(scenario_record(&s).version, 501);
    scenario_free(&s);
}

/* --- copies of a store --- */

static void start_copy(struct host *h)
{
    EXPECT_OK(fs_put_file(sim_fs_disk(h->disk), GROUP_ROOT "/" COPY_FILE, SLICE("")));
    start_and_wait(h);
}

TEST(founding, copies_form_a_group_if_the_name_server_lists_only_its_members)
{
    struct scenario s = prepare(2);
    start_copy(s.leader);
    start_copy(s.follower);
    EXPECT(world_is_whole(s.world) && scenario_record(&s).is_copy);
    scenario_free(&s);
}

TEST(founding, a_copy_founds_no_group_while_the_name_server_lists_the_original)
{
    struct scenario s = prepare(2);
    host_start_single(s.leader);
    sim_run_for(s.sim, RECORD_READ_MS);
    start_copy(s.follower);
    EXPECT(!has_record(&s));
    EXPECT(host_has_logged(s.follower, "the original's name server, which lists 10.0.0.1:10911"));
    scenario_free(&s);
}

/* A replica that cannot read its group's tier and backup leads only while no other can (F17). */
#include "flow/drain/drain_kit.h"
#include "flow/storage/tier_kit.h"

#include "codec/body/body_backup.h"

#include <stdio.h>

#define KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define OTHER_KEY "ff0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

enum { SETTLE_MS = 10000, ELECTIONS = 6 };

enum slip { NO_SLIP, NO_SETTINGS, OTHER_BUCKET, BUCKET_UNREACHABLE, WRONG_KEY, NO_KEY, SLIPS };

static const char *const with_backup[] = {"tieredStoreFilePath=/unused", "backupKeyFile=/etc/key",
                                          NULL};
static const char *const without_key[] = {"tieredStoreFilePath=/unused", NULL};
static const char *const without_store[] = {NULL};

static struct fake_bucket_link other_link, dead_link;

static void start_with_slip(struct managed_replica *r, enum slip slip)
{
    struct slice key = slice_text(slip == WRONG_KEY ? OTHER_KEY : KEY);
    sim_fs_restart(r->flow.disk);
    EXPECT_OK(fs_put_file(sim_fs_disk(r->flow.disk), "/etc/key", key));
    if (slip == NO_SETTINGS) r->cluster->settings = without_store;
    if (slip == NO_SETTINGS) flow_objects = (struct object_store_options){0};
    if (slip == NO_KEY) r->cluster->settings = without_key;
    if (slip == OTHER_BUCKET) flow_objects = fake_bucket_options(&other_link);
    if (slip == BUCKET_UNREACHABLE) flow_objects = fake_bucket_options(&dead_link);
    managed_start_replica(r);
    r->cluster->settings = with_backup;
    flow_objects = fake_bucket_options(&tiered_link);
}

static struct managed *start_group(void)
{
    tiered_begin();
    other_link = (struct fake_bucket_link){.bucket = fake_bucket_new(2)};
    dead_link = (struct fake_bucket_link){.bucket = tiered_link.bucket, .is_down = true};
    struct managed *m = managed_new(0, 3, with_backup);
    for (int i = 0; i < m->size; i++)
        start_with_slip(&m->replicas[A][i], NO_SLIP);
    managed_start(m, A);
    sim_run_for(m->sim, SETTLE_MS);
    return m;
}

static void stop_group(struct managed *m)
{
    managed_free(m);
    fake_bucket_free(other_link.bucket);
    tiered_end();
}

static struct managed_replica *next_of(struct managed_replica *r)
{
    struct managed_replica *all = r->cluster->replicas[A];
    return &all[(r - all + 1) % r->cluster->size];
}

static struct managed_replica *spoil(struct managed_replica *r, enum slip slip, bool is_rebuilt)
{
    managed_kill_replica(r);
    if (is_rebuilt) {
        sim_fs_restart(r->flow.disk);
        pair_wipe(&r->flow);
    }
    start_with_slip(r, slip);
    sim_run_for(r->cluster->sim, SETTLE_MS);
    return r;
}

static struct backup_report read_backup(struct managed *m)
{
    struct backup_report report;
    managed_do(m, A, REQUEST_GET_BACKUP_STATUS, "", NULL);
    EXPECT_OK(bean_decode(&backup_report_bean, slice_text(m->body), &managed_flow(m, A)->arena,
                          "report", &report));
    return report;
}

static int32_t transfer_to(struct managed *m, int64_t id)
{
    char fields[64];
    snprintf(fields, sizeof fields, "action=transfer;replicaId=%lld", (long long)id);
    return managed_call(m, A, REQUEST_REPLICA_COMMAND, fields, NULL);
}

TEST(tier_fitness, a_replica_with_a_slip_wins_no_election_and_no_transfer)
{
    for (int run = 0; run < 2 * (SLIPS - 1); run++) {
        struct managed *m = start_group();
        struct managed_replica *unfit = spoil(next_of(managed_leader(m, A)), 1 + run / 2, run % 2);
        EXPECT(tiered_finding(&unfit->flow, "unfit_to_lead").n);
        EXPECT(transfer_to(m, pair_status(&unfit->flow).id));
        EXPECT(strstr(m->remark, "the backup would stop"));
        for (int i = 0; i < ELECTIONS; i++) {
            if (i % 3)
                managed_fail_over(m, A);
            else
                EXPECT_EQ(transfer_to(m, -1), 0);
            sim_run_for(m->sim, SETTLE_MS);
        }
        EXPECT_EQ(pair_status(&unfit->flow).totals.elections, 0);
        EXPECT(read_backup(m).restorable_ms);
        stop_group(m);
    }
}

TEST(tier_fitness, it_leads_if_no_other_can_and_until_one_is_back)
{
    struct managed *m = start_group();
    struct managed_replica *fit = managed_leader(m, A);
    spoil(next_of(fit), NO_SETTINGS, true);
    spoil(next_of(next_of(fit)), NO_SETTINGS, false);
    EXPECT(!read_backup(m).is_stopped);
    EXPECT(!managed_has_logged(m, "abandon-tier"));
    managed_kill_replica(fit);
    int32_t epoch = pair_status(managed_flow(m, A)).epoch;
    sim_run_for(m->sim, 6 * SETTLE_MS);
    EXPECT_EQ(pair_status(managed_flow(m, A)).epoch, epoch);
    EXPECT(read_backup(m).is_stopped);
    start_with_slip(fit, NO_SLIP);
    sim_run_for(m->sim, SETTLE_MS);
    EXPECT(managed_leader(m, A) == fit && read_backup(m).is_on);
    stop_group(m);
}

TEST(tier_fitness, it_leads_if_the_fit_follower_fails_with_the_leader)
{
    struct managed *m = start_group();
    struct managed_replica *leader = managed_leader(m, A);
    struct managed_replica *unfit = spoil(next_of(leader), WRONG_KEY, true);
    managed_kill_replica(leader);
    managed_kill_replica(next_of(unfit));
    sim_run_for(m->sim, SETTLE_MS);
    EXPECT_EQ(pair_status(&unfit->flow).totals.elections, 1);
    stop_group(m);
}

TEST(tier_fitness, an_outage_of_the_bucket_moves_no_leader)
{
    struct managed *m = start_group();
    tiered_link.is_down = true;
    managed_fail_over(m, A);
    int32_t epoch = pair_status(managed_flow(m, A)).epoch;
    sim_run_for(m->sim, 12 * SETTLE_MS);
    EXPECT_EQ(pair_status(managed_flow(m, A)).epoch, epoch);
    stop_group(m);
}

TEST(tier_fitness, a_full_disk_is_worse_than_a_missing_tier)
{
    struct managed *m = start_group();
    struct managed_replica *leader = managed_leader(m, A), *full = next_of(leader);
    struct managed_replica *unfit = spoil(next_of(full), NO_SETTINGS, false);
    sim_fs_set_used(full->flow.disk, 92);
    sim_run_for(m->sim, 3 * SETTLE_MS);
    managed_kill_replica(leader);
    sim_run_for(m->sim, 3 * SETTLE_MS);
    EXPECT_EQ(pair_status(&unfit->flow).totals.elections, 1);
    EXPECT_EQ(pair_status(&full->flow).totals.elections, 0);
    stop_group(m);
}

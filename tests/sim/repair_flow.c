/* repair_flow.c: a failover group fetches corrupt records again. */
#include "sim/scenario.h"

#include "codec/stored/record.h"
#include "kit/fake_object_store.h"
#include "kit/sim_slow_link.h"
#include "meta/names.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    SIZE_AT = 3,
    MAGIC_AT = 5,
    LOG_OFFSET_AT = 35,
    BODY_AT = RECORD_HEAD_BYTES + 1,
    REPAIR_MS = 1500,
    ANSWER_MS = 3000,
    FOLLOWER_RETRY_MS = 60000,
    SCRUB_MS = 8000,
};

static int64_t offset_of(struct scenario *s, int32_t id)
{
    return s->world->ledger->messages[id].log_offset;
}

/* The monitor compares each record once per start, so it must have seen this one before. */
static void flip(struct host *h, int64_t log_offset, uint8_t mask)
{
    char path[64];
    int64_t in_file = log_offset % GROUP_LOG_FILE_BYTES;
    snprintf(path, sizeof path, GROUP_ROOT "/commitlog/%020" PRId64, log_offset - in_file);
    sim_fs_flip(h->disk, path, in_file, mask);
}

static struct scenario start_with_messages(int hosts, int count)
{
    struct scenario s = scenario_start(hosts, 2);
    scenario_send(&s, count);
    sim_run_for(s.sim, 500);
    return s;
}

struct topic_reader {
    struct world *world;
    int64_t next_offset;
    int count;
};

static void take_messages(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct topic_reader *reader = ctx;
    struct group_client *client = &reader->world->admin;
    struct pull_reply_header header;
    struct message m;
    err_free(e);
    EXPECT(group_client_decode(client, &pull_reply_kind, reply->frame, &header));
    for (struct slice body = reply->frame->body; group_client_next_record(client, &body, &m);)
        reader->count += ledger_identify(reader->world->ledger, m.body) != 0;
    reader->next_offset = header.next_begin_offset;
}

/* Pulls the whole topic. Returns how many messages are missing, or NO_REPLY if a pull waits. */
static int count_missing(struct scenario *s, struct host *h)
{
    struct topic_reader reader = {.world = s->world};
    for (int32_t queue = 0; queue < LEDGER_QUEUES; queue++) {
        reader.next_offset = 0;
        for (int64_t offset = -1; offset < reader.next_offset;) {
            offset = reader.next_offset;
            struct pull_header header = group_pull_header(queue, offset);
            struct rpc_request r = {.code = REQUEST_PULL_MESSAGE,
                                    .kind = &pull_kind,
                                    .header = &header,
                                    .done = take_messages,
                                    .ctx = &reader};
            if (group_client_call(&s->world->admin, h, &r) == NO_REPLY) return NO_REPLY;
        }
    }
    return s->world->ledger->last_id - reader.count;
}

static bool have_same_first_file(struct host *a, struct host *b)
{
    return slice_eq(host_log_bytes(a, 0), host_log_bytes(b, 0));
}

TEST(repair, a_leaders_consumer_gets_a_record_whichever_part_of_it_is_corrupt)
{
    static const int places[] = {SIZE_AT, MAGIC_AT, LOG_OFFSET_AT, BODY_AT};
    struct scenario s = start_with_messages(2, 5);
    for (int i = 0; i < 4; i++) {
        flip(s.leader, offset_of(&s, 2 + i) + places[i], 4);
        EXPECT_EQ(count_missing(&s, s.leader), 0);
        EXPECT_EQ(host_status(s.leader).totals.repaired_records, i + 1);
    }
    EXPECT(host_has_logged(s.leader, "store.repaired"));
    EXPECT(have_same_first_file(s.leader, s.follower));
    scenario_finish(&s);
}

TEST(repair, zeros_over_many_records_and_the_end_of_a_file_come_back_from_a_cold_disk)
{
    struct scenario s = start_with_messages(2, 150);
    EXPECT(host_status(s.leader).max_offset > GROUP_LOG_FILE_BYTES);
    int32_t first = 1;
    while (offset_of(&s, first) < GROUP_LOG_FILE_BYTES - 8192)
        first++;
    for (int64_t at = offset_of(&s, first) + BODY_AT; at < GROUP_LOG_FILE_BYTES; at++)
        flip(s.leader, at, host_log_bytes(s.leader, at).p[0]);
    sim_fs_evict(s.follower->disk, GROUP_ROOT "/commitlog");
    EXPECT_EQ(count_missing(&s, s.leader), 0);
    EXPECT(host_status(s.leader).totals.repaired_records > 1);
    sim_fs_warm(s.follower->disk);
    EXPECT(have_same_first_file(s.leader, s.follower));
    scenario_finish(&s);
}

TEST(repair, a_bad_sector_of_the_leader_is_replaced_for_a_consumer_or_a_new_follower)
{
    for (int is_copied = 0; is_copied < 2; is_copied++) {
        struct scenario s = start_with_messages(3, 60);
        s.group->flipped_offset = offset_of(&s, 30) / 4096 * 4096;
        s.group->flipped_more = 4095;
        sim_fs_add_bad_sector(s.leader->disk, GROUP_ROOT "/commitlog/00000000000000000000",
                              offset_of(&s, 30));
        if (is_copied) {
            host_kill(s.follower, 0);
            host_wipe(s.follower);
        } else {
            count_missing(&s, s.leader);
        }
        sim_run_for(s.sim, 2 * SCRUB_MS);
        scenario_await_whole(&s);
        EXPECT_EQ(count_missing(&s, s.leader), 0);
        EXPECT(have_same_first_file(s.leader, s.third));
        EXPECT(have_same_first_file(s.follower, s.third));
        scenario_finish(&s);
    }
}

TEST(repair, the_backup_gets_a_followers_bytes_and_supplies_a_record_that_no_replica_has)
{
    struct replica_group_options options = {
        .hosts = 2, .settings = {"tieredStoreFilePath=/unused", "backupKeyFile=/etc/key"}};
    struct world *w = world_new(SCENARIO_SEED, &options, 2);
    struct fake_bucket_link link = {fake_bucket_new(1), .delay_ms = 2};
    const char *key = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
    EACH_HOST(w->group, h)
    {
        h->objects = fake_bucket_options(&link);
        EXPECT_OK(fs_put_file(sim_fs_disk(h->disk), "/etc/key", slice_text(key)));
    }
    world_start(w);
    struct scenario s = scenario_of(w);
    link.is_down = true;
    scenario_send(&s, 1);
    sim_run_for(s.sim, SCRUB_MS); /* The writer now waits with an earlier point. */
    scenario_send(&s, 60);
    sim_run_for(s.sim, 500);
    s.group->flipped_offset = offset_of(&s, 30) / 4096 * 4096;
    s.group->flipped_more = 4095;
    sim_fs_add_bad_sector(s.leader->disk, GROUP_ROOT "/commitlog/00000000000000000000",
                          offset_of(&s, 30));
    link.is_down = false;
    sim_run_for(s.sim, 3 * SCRUB_MS);
    EXPECT(have_same_first_file(s.leader, s.follower));
    flip(s.leader, offset_of(&s, 30) + BODY_AT, 4);
    flip(s.follower, offset_of(&s, 30) + BODY_AT, 4);
    EXPECT_EQ(count_missing(&s, s.leader), 0);
    flip(s.follower, offset_of(&s, 30) + BODY_AT, 4);
    scenario_finish(&s);
    fake_bucket_free(link.bucket);
}

TEST(repair, a_followers_scrub_has_a_record_repaired_that_nobody_reads)
{
    struct scenario s = start_with_messages(2, 3);
    host_stop(s.follower, STAY_DOWN);
    sim_run_for(s.sim, 1000);
    s.group->flipped_offset = offset_of(&s, 6) + BODY_AT;
    flip(s.follower, s.group->flipped_offset, 1);
    host_start(s.follower);
    sim_run_for(s.sim, SCRUB_MS);
    EXPECT_EQ(host_status(s.follower).totals.repaired_records, 1);
    EXPECT(have_same_first_file(s.leader, s.follower));
    scenario_finish(&s);
}

TEST(repair, a_delayed_message_is_delivered_although_its_record_became_corrupt)
{
    static const enum message_kind kinds[] = {MESSAGE_DELAY_LEVEL, MESSAGE_TIMER};
    struct scenario s = start_with_messages(2, 0);
    for (int i = 0; i < 2; i++) {
        EXPECT_EQ(world_send(s.world, kinds[i]), RESPONSE_SUCCESS);
        sim_run_for(s.sim, 300);
        flip(s.leader, offset_of(&s, s.world->ledger->last_id) + MAGIC_AT, 1);
    }
    sim_run_for(s.sim, 5000);
    EXPECT_EQ(host_status(s.leader).totals.repaired_records, 2);
    EXPECT_EQ(count_missing(&s, s.leader), 0);
    scenario_finish(&s);
}

/* Pulls the start of each queue, and does not wait for the replies. */
static void begin_pulls(struct scenario *s)
{
    for (int32_t queue = 0; queue < LEDGER_QUEUES; queue++) {
        struct pull_header header = group_pull_header(queue, 0);
        struct rpc_request pull = {REQUEST_PULL_MESSAGE, &pull_kind, &header,
                                   .timeout_ms = CLIENT_TIMEOUT_MS};
        rpc_peer_request(s->world->admin.peers[s->leader->index], &pull);
    }
}

TEST(repair, a_leader_waits_for_the_copy_of_a_follower_behind_a_slow_link)
{
    struct scenario s = start_with_messages(2, 0);
    sim_slow_link(s.sim, s.follower->ip, 200, FOREVER_MS);
    flip(s.leader, offset_of(&s, 1) + BODY_AT, 1);
    begin_pulls(&s);
    sim_run_for(s.sim, REPAIR_MS);
    EXPECT_EQ(host_status(s.leader).totals.repaired_records, 1);
    scenario_free(&s);
}

TEST(repair, a_leader_asks_the_next_follower_if_the_first_does_not_answer)
{
    struct scenario s = start_with_messages(3, 0);
    host_freeze(host_status(s.follower).id == 2 ? s.follower : s.third, true);
    flip(s.leader, offset_of(&s, 1) + BODY_AT, 1);
    begin_pulls(&s);
    sim_run_for(s.sim, ANSWER_MS + REPAIR_MS);
    EXPECT_EQ(host_status(s.leader).totals.repaired_records, 1);
    scenario_free(&s);
}

/* Leaves the only intact copy of a message on `third`, which is down. */
static struct scenario start_with_the_copy_away(void)
{
    struct scenario s = start_with_messages(3, 3);
    host_kill(s.third, STAY_DOWN);
    sim_run_for(s.sim, 3000);
    EXPECT_EQ(scenario_set_size(&s), 2);
    s.group->flipped_offset = offset_of(&s, 2) + BODY_AT;
    flip(s.leader, s.group->flipped_offset, 1);
    flip(s.follower, s.group->flipped_offset, 2);
    begin_pulls(&s);
    sim_run_for(s.sim, ANSWER_MS - 100);
    EXPECT(!host_has_logged(s.leader, "failover.repair_waiting"));
    EXPECT_EQ(count_missing(&s, s.leader), NO_REPLY);
    EXPECT(host_has_logged(s.leader, "failover.repair_waiting"));
    return s;
}

TEST(repair, a_consumer_waits_for_the_replica_that_has_the_only_intact_copy)
{
    struct scenario s = start_with_the_copy_away();
    scenario_send(&s, 1);
    host_start(s.third);
    scenario_await_whole(&s);
    EXPECT_EQ(count_missing(&s, s.leader), 0);
    EXPECT_EQ(host_status(s.leader).totals.unrepaired_records, 0);
    scenario_finish(&s);
}

TEST(repair, a_record_is_skipped_once_that_replica_is_removed_and_returns_with_it)
{
    struct scenario s = start_with_the_copy_away();
    struct group_record record = scenario_record(&s);
    int64_t away = 0;
    for (size_t i = 0; i < record.count; i++)
        away = record.members[i].in_sync ? away : record.members[i].id;
    EXPECT_EQ(world_command(s.world, s.leader, "remove", away), RESPONSE_SUCCESS);
    EXPECT_EQ(count_missing(&s, s.leader), 1);
    EXPECT_EQ(host_status(s.leader).totals.unrepaired_records, 1);
    EXPECT(host_has_logged(s.leader, "failover.no_intact_copy"));

    EXPECT_EQ(world_command(s.world, s.leader, "add", away), RESPONSE_SUCCESS);
    host_start(s.third);
    scenario_await_whole(&s);
    sim_run_for(s.sim, REPAIR_MS);
    EXPECT_EQ(count_missing(&s, s.leader), 0);
    scenario_finish(&s);
}

TEST(repair, a_new_follower_that_copies_a_corrupt_record_has_both_repaired)
{
    struct scenario s = start_with_messages(3, 5);
    s.group->flipped_offset = offset_of(&s, 2) + LOG_OFFSET_AT;
    flip(s.leader, s.group->flipped_offset, 1);
    host_kill(s.follower, 0);
    host_wipe(s.follower);
    sim_run_for(s.sim, REPAIR_MS);
    scenario_await_whole(&s);
    sim_run_for(s.sim, REPAIR_MS);
    EXPECT_EQ(host_status(s.leader).totals.repaired_records, 1);
    EXPECT_EQ(host_status(s.follower).totals.repaired_records, 1);
    EXPECT_EQ(world_command(s.world, s.leader, "transfer", host_status(s.follower).id),
              RESPONSE_SUCCESS);
    EXPECT(scenario_await_whole(&s) == s.follower);
    EXPECT_EQ(count_missing(&s, s.follower), 0);
    scenario_finish(&s);
}

static int64_t find_last_state_record(struct host *h)
{
    struct message m;
    int64_t found = -1;
    for (int64_t at = 0; record_read(host_log_bytes(h, at), &m) == RECORD_WHOLE;
         at += (int64_t)record_read_size(&m)) {
        if (slice_eq(m.topic, SLICE(STATE_TOPIC))) found = at;
    }
    EXPECT(found >= 0);
    return found;
}

/* The election takes the former leader out of the set, so nobody else can lead. */
TEST(repair, a_new_leader_with_corrupt_state_gets_it_from_the_former_one)
{
    static const int places[] = {BODY_AT, LOG_OFFSET_AT};
    for (int i = 0; i < 2; i++) {
        struct scenario s = start_with_messages(2, 3);
        s.group->flipped_offset = find_last_state_record(s.follower) + places[i];
        scenario_send(&s, 1);
        sim_run_for(s.sim, 100);
        flip(s.follower, s.group->flipped_offset, 1);
        host_kill(s.leader, 3 * ELECTION_MS);
        EXPECT(scenario_await_whole(&s) == s.follower);
        EXPECT_EQ(host_status(s.follower).totals.repaired_records, 1);
        scenario_finish(&s);
    }
}

static const struct fs_ops *sound_disk;
static int64_t unwritable_offset;

static err_t write_around_bad_sector(struct file *file, int64_t at, const void *p, size_t n)
{
    if (at == unwritable_offset) return err_new(ERR_IO, "bad sector");
    return sound_disk->write_at(file, at, p, n);
}

TEST(repair, a_leader_that_cannot_write_the_copy_hands_over_and_repairs_later)
{
    struct scenario s = start_with_messages(2, 3);
    struct fs *fs = sim_fs_disk(s.leader->disk);
    struct fs_ops failing = *fs->ops;
    sound_disk = fs->ops;
    failing.write_at = write_around_bad_sector;
    fs->ops = &failing;
    unwritable_offset = offset_of(&s, 1);
    s.group->flipped_offset = unwritable_offset + BODY_AT;
    flip(s.leader, s.group->flipped_offset, 1);
    int code = 0;
    for (int32_t queue = 0; queue < LEDGER_QUEUES && !code; queue++) {
        struct pull_header header = group_pull_header(queue, 0);
        struct rpc_request pull = {REQUEST_PULL_MESSAGE, &pull_kind, &header};
        code = group_client_call(&s.world->admin, s.leader, &pull);
    }
    EXPECT_EQ(code, RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT(host_has_logged(s.leader, "failover.repair_failed"));
    EXPECT(scenario_await_leader(&s, s.leader) == s.follower);
    EXPECT_EQ(count_missing(&s, s.follower), 0);
    sim_run_for(s.sim, SCRUB_MS);
    scenario_send(&s, 3);
    EXPECT(!have_same_first_file(s.leader, s.follower));
    fs->ops = sound_disk;
    sim_run_for(s.sim, FOLLOWER_RETRY_MS);
    EXPECT_EQ(host_status(s.leader).totals.repaired_records, 1);
    EXPECT(have_same_first_file(s.leader, s.follower));
    scenario_finish(&s);
}

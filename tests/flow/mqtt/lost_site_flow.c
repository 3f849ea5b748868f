/* The site is lost while the backup of B lacks what A has passed to it (DR8). */
#include "flow/mqtt/mqtt_kit.h"

#include "backup/backup.h"
#include "codec/mqtt/cluster/locate.h"
#include "flow/drain/drain_kit.h"
#include "flow/storage/tier_kit.h"
#include "kit/fake_object_store.h"

#include <stdlib.h>

enum { SETTLE_MS = 10000, OVERDUE_MS = 45000, DELAY_MS = 150000 };

#define BACKUP_SETTINGS "tieredStoreFilePath=/unused", "backupKeyFile=/etc/key"
#define KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

static struct fake_bucket_link bucket;
static struct seal_keys keys;
static bool is_a_failing, is_b_failing, is_b_alone;
static int64_t b_point_ms; /* B is restored to this time, and A repeats from it; 0: the newest. */

static bool admits(void *ctx, const struct object_call *call)
{
    (void)ctx;
    if (is_a_failing && strstr(call->key, "broker-a/backup")) return false;
    return !is_b_failing || !strstr(call->key, "broker-b/backup");
}

static struct flow *flow_of(struct managed *m, int group)
{
    return m->size == 1 ? &m->replicas[group][0].flow : managed_flow(m, group);
}

static void start_group(struct managed *m, int group)
{
    if (group == B && is_b_alone) {
        managed_start_alone(&m->replicas[B][0]);
        managed_settle(m);
    } else {
        managed_start(m, group);
    }
}

static struct managed *start_with(int size, const char *const *settings)
{
    bucket = (struct fake_bucket_link){fake_bucket_new(1), .delay_ms = 5, .admits = admits};
    flow_objects = fake_bucket_options(&bucket);
    is_a_failing = is_b_failing = false;
    EXPECT_OK(seal_keys_parse(SLICE(KEY), &keys));
    struct managed *m = managed_new(0, size, settings);
    for (int group = A; group <= B; group++) {
        for (struct managed_replica *r = m->replicas[group]; r < m->replicas[group] + size; r++)
            EXPECT_OK(fs_put_file(sim_fs_disk(r->flow.disk), "/etc/key", SLICE(KEY)));
        start_group(m, group);
    }
    kinds_put_topic(m, A, "t", 1, FOR_CLUSTER);
    flow_make_topic(flow_of(m, B), "copies", 1);
    sim_run_for(m->sim, SETTLE_MS);
    return m;
}

static struct managed *start(int size)
{
    static const char *const settings[] = {BACKUP_SETTINGS, NULL};
    return start_with(size, settings);
}

static void free_bucket(void)
{
    is_b_alone = false;
    b_point_ms = 0;
    fake_bucket_free(bucket.bucket);
    flow_objects = (struct object_store_options){0};
}

static void on_restored(void *ctx, err_t e, int64_t lineage, const struct backup_point *point)
{
    EXPECT_OK(e);
    EXPECT(ctx && lineage && point->number);
}

static void begin_restore(void *ctx)
{
    struct managed_replica *r = ctx;
    struct restore_options options = {
        .source = {sim_fs_disk(r->flow.disk), rpc_tasks(r->cluster->client_loop), flow_objects,
                   &keys, "DefaultCluster", r->group == A ? "broker-a" : "broker-b"},
        .root = "/store",
        .time_ms = r->group == B ? b_point_ms : 0,
        .repeat_from_ms = r->group == A ? b_point_ms : 0,
        .takes_over = true,
        .seed = random_u64(sim_random(r->cluster->sim)),
        .done = on_restored,
        .ctx = r,
    };
    sim_fs_restart(r->flow.disk);
    EXPECT_OK(fs_remove_tree(options.source.fs, "/store"));
    EXPECT_OK(backup_restore(&options));
}

static void replace_disks(struct managed *m)
{
    sim_run_for(m->sim, OVERDUE_MS);
    managed_kill(m, A);
    managed_kill(m, B);
    is_a_failing = is_b_failing = false;
    for (int i = 0; i < 2 * m->size; i++)
        sim_call(m->client_loop, begin_restore, &m->replicas[i % 2][i / 2]);
    sim_run_for(m->sim, SETTLE_MS);
}

static void lose_disks_and_restore(struct managed *m)
{
    replace_disks(m);
    managed_start(m, A);
    start_group(m, B);
    sim_run_for(m->sim, SETTLE_MS);
}

static int64_t count_messages(struct managed *m, int group, const char *topic, const char *body)
{
    struct pulled p = {0};
    int64_t count = 0;
    while ((p = flow_pull(flow_of(m, group), topic, 0, p.next, "*")).count) {
        for (size_t i = 0; i < p.count; i++)
            count += slice_eq(p.messages[i].body, slice_text(body));
    }
    return count;
}

/* --- a cancelled drain --- */

static void move_timers(struct managed *m, int count, const char *body)
{
    for (int i = 0; i < count; i++)
        EXPECT_EQ(flow_send(managed_flow(m, A), "t", 0, "TIMER_DELAY_SEC=150", body).code, 0);
    is_b_failing = true;
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
    retiring_stays(m, A, DRAIN_FENCED);
    EXPECT_EQ(retiring_report(m, A).messages, 0);
    EXPECT_EQ(retiring_cancel(m, A, A), 0);
    managed_settle(m);
}

static void expect_timers_and_free(struct managed *m, int group, int count, const char *body)
{
    kinds_send(m, A, "t", 0, "new");
    lose_disks_and_restore(m);
    sim_run_for(m->sim, DELAY_MS - OVERDUE_MS);
    EXPECT_EQ(count_messages(m, A, "t", "new"), 1);
    EXPECT_EQ(count_messages(m, group, "t", body), count);
    EXPECT_EQ(count_messages(m, !group, "t", body), 0);
    managed_free(m);
    free_bucket();
}

TEST(lost_site, moved_timers_come_back_although_the_sender_has_failed_over)
{
    struct managed *m = start(3);
    move_timers(m, 3, "timer");
    managed_fail_over(m, A);
    expect_timers_and_free(m, A, 3, "timer");
}

TEST(lost_site, the_sender_holds_its_log_until_the_receiver_has_backed_up_the_moved_timers)
{
    static const char *const settings[] = {BACKUP_SETTINGS, TIER_SETTINGS,
                                           "serverChannelMaxIdleTimeSeconds=0", NULL};
    struct managed *m = start_with(1, settings);
    struct flow *f = managed_flow(m, A);
    move_timers(m, 3, "timer");
    tiered_fill(f);
    sim_run_for(m->sim, DELAY_MS + OVERDUE_MS); /* Until then the timers hold the log. */
    struct slice hold = SLICE("a message that another group's backup lacks");
    EXPECT(slice_starts(pair_status(f).held_by, hold));
    is_b_failing = false;
    sim_run_for(m->sim, OVERDUE_MS);
    EXPECT(!slice_starts(pair_status(f).held_by, hold));
    managed_free(m);
    free_bucket();
}

TEST(lost_site, moved_timers_of_20_mb_come_back)
{
    enum { BYTES = 250000, COUNT = 80 };
    char *body = memset(must_zero(BYTES + 1), 'x', BYTES);
    struct managed *m = start(1);
    move_timers(m, COUNT, body);
    expect_timers_and_free(m, A, COUNT, body);
    free(body);
}

TEST(lost_site, timers_that_the_receiver_has_backed_up_are_not_repeated)
{
    struct managed *m = start(1);
    move_timers(m, 3, "timer");
    managed_kill(m, A);
    managed_start(m, A);
    is_b_failing = false;
    expect_timers_and_free(m, B, 3, "timer");
}

TEST(lost_site, timers_go_to_another_group_if_the_sender_has_given_their_topic_up)
{
    struct managed *m = start(1);
    move_timers(m, 3, "timer");
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=t", NULL);
    lose_disks_and_restore(m);
    sim_run_for(m->sim, DELAY_MS - OVERDUE_MS);
    EXPECT_EQ(count_messages(m, B, "t", "timer"), 3);
    managed_free(m);
    free_bucket();
}

/* --- a receiver that is restored to an earlier point --- */

static void choose_point_of_b(struct managed *m)
{
    kinds_send(m, B, "copies", 0, "marker");
    sim_run_for(m->sim, SETTLE_MS);
    b_point_ms = tasks_wall_ms(rpc_tasks(m->client_loop));
    sim_run_for(m->sim, SETTLE_MS);
}

static void drain_timer(struct managed *m, const char *body)
{
    EXPECT_EQ(flow_send(managed_flow(m, A), "t", 0, "TIMER_DELAY_SEC=300", body).code, 0);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_DRAINED);
}

static void repeat_finished_drain(int size, bool has_earlier_drain)
{
    struct managed *m = start(size);
    struct tasks *clock = rpc_tasks(m->client_loop);
    if (has_earlier_drain) {
        drain_timer(m, "early");
        EXPECT_EQ(retiring_cancel(m, A, A), 0);
        managed_settle(m);
    }
    choose_point_of_b(m);
    drain_timer(m, "late");
    lose_disks_and_restore(m);
    retiring_await(m, A, DRAIN_DRAINED);
    while (!count_messages(m, B, "t", "late") && tasks_wall_ms(clock) < b_point_ms + 3 * DELAY_MS)
        sim_run_for(m->sim, SETTLE_MS);
    EXPECT_EQ(count_messages(m, B, "t", "early"), has_earlier_drain);
    EXPECT_EQ(count_messages(m, B, "t", "late"), 1);
    managed_free(m);
    free_bucket();
}

TEST(lost_site, a_finished_drain_is_repeated_from_the_given_time)
{
    repeat_finished_drain(1, false);
    repeat_finished_drain(3, true);
}

/* --- rules --- */

static struct managed *start_with_copy(void)
{
    struct managed *m = start(1);
    kinds_change(m, A, REQUEST_PUT_BRIDGE, "kind=rule;action=create;name=r",
                 "{\"topic\":\"t\",\"targetTopic\":\"copies\"}");
    is_b_failing = true;
    kinds_send(m, A, "t", 0, "order");
    sim_run_for(m->sim, SETTLE_MS);
    EXPECT_EQ(count_messages(m, B, "copies", "order"), 1);
    return m;
}

static void expect_copy_and_free(struct managed *m)
{
    managed_kill(m, A);
    managed_start(m, A);
    lose_disks_and_restore(m);
    EXPECT_EQ(count_messages(m, B, "copies", "order"), 1);
    managed_free(m);
    free_bucket();
}

TEST(lost_site, the_copy_of_an_unchanged_rule_comes_back_once)
{
    expect_copy_and_free(start_with_copy());
}

TEST(lost_site, the_copy_of_a_deleted_rule_comes_back)
{
    struct managed *m = start_with_copy();
    kinds_change(m, A, REQUEST_DELETE_BRIDGE, "kind=rule;name=r", NULL);
    expect_copy_and_free(m);
}

TEST(lost_site, the_backed_up_copy_of_a_deleted_rule_is_repeated_from_the_given_time)
{
    struct managed *m = start(1);
    kinds_change(m, A, REQUEST_PUT_BRIDGE, "kind=rule;action=create;name=r",
                 "{\"topic\":\"t\",\"targetTopic\":\"copies\"}");
    choose_point_of_b(m);
    kinds_send(m, A, "t", 0, "order");
    sim_run_for(m->sim, SETTLE_MS);
    kinds_change(m, A, REQUEST_DELETE_BRIDGE, "kind=rule;name=r", NULL);
    expect_copy_and_free(m);
}

TEST(lost_site, a_copy_that_its_receiver_refuses_is_reported_and_tried_again)
{
    char large[1000] = "";
    memset(large, 'x', sizeof large - 1);
    is_b_alone = true; /* It gets the copy as a send, to which maxMessageSize applies. */
    struct managed *m = start_with_copy();
    EXPECT_EQ(flow_send(managed_flow(m, A), "t", 0, "", large).code, 0);
    sim_run_for(m->sim, SETTLE_MS);
    kinds_change(m, A, REQUEST_DELETE_BRIDGE, "kind=rule;name=r", NULL);
    replace_disks(m);
    start_group(m, B);
    kinds_change(m, B, REQUEST_UPDATE_BROKER_CONFIG, "", "maxMessageSize=512");
    managed_start(m, A);
    sim_run_for(m->sim, OVERDUE_MS);
    EXPECT_EQ(count_messages(m, B, "copies", large), 0);
    managed_do(m, A, REQUEST_GET_BACKUP_STATUS, "", NULL);
    if (!strstr(m->body, "move to broker-b") || !strstr(m->body, "(code 13)"))
        fail_msg("%s", m->body);
    managed_kill(m, A);
    managed_start(m, A);
    kinds_change(m, B, REQUEST_UPDATE_BROKER_CONFIG, "", "maxMessageSize=4194304");
    sim_run_for(m->sim, SETTLE_MS);
    EXPECT_EQ(count_messages(m, B, "copies", large), 1);
    managed_do(m, A, REQUEST_GET_BACKUP_STATUS, "", NULL);
    EXPECT(!strstr(m->body, "move to broker-b"));
    managed_free(m);
    free_bucket();
}

TEST(lost_site, a_copy_comes_back_to_the_former_target_of_its_rule)
{
    struct managed *m = start_with_copy();
    kinds_put_topic(m, A, "other", 1, FOR_CLUSTER);
    kinds_change(m, A, REQUEST_PUT_BRIDGE, "kind=rule;action=update;name=r",
                 "{\"topic\":\"t\",\"targetTopic\":\"other\"}");
    expect_copy_and_free(m);
}

TEST(lost_site, a_copy_comes_back_although_its_source_topic_was_created_again)
{
    struct managed *m = start_with_copy();
    kinds_change(m, A, REQUEST_DELETE_TOPIC_IN_BROKER, "topic=t;" FOR_CLUSTER, NULL);
    kinds_put_topic(m, A, "t", 1, FOR_CLUSTER);
    expect_copy_and_free(m);
}

TEST(lost_site, a_copy_comes_back_to_a_group_with_its_own_definitions)
{
    is_b_alone = true;
    struct managed *m = start_with_copy();
    kinds_change(m, A, REQUEST_DELETE_BRIDGE, "kind=rule;name=r", NULL);
    expect_copy_and_free(m);
}

TEST(lost_site, a_copy_comes_back_to_a_static_topic)
{
    struct managed *m = start(1);
    kinds_change(m, B, REQUEST_UPDATE_AND_CREATE_STATIC_TOPIC,
                 "topic=S;defaultTopic=TBW102;topicFilterType=SINGLE_TAG;readQueueNums=1;"
                 "writeQueueNums=1;perm=6;order=false",
                 "{'bname':'broker-b','topic':'S','totalQueues':1,'epoch':9000000000000,"
                 "'hostedQueues':{0:[{'bname':'broker-b','gen':0,'queueId':0,'logicOffset':0}]}}");
    sim_run_for(m->sim, SETTLE_MS);
    kinds_change(m, A, REQUEST_PUT_BRIDGE, "kind=rule;action=create;name=r",
                 "{\"topic\":\"t\",\"targetTopic\":\"S\"}");
    is_b_failing = true;
    kinds_send(m, A, "t", 0, "order");
    sim_run_for(m->sim, SETTLE_MS);
    EXPECT_EQ(count_messages(m, B, "S", "order"), 1);
    kinds_change(m, A, REQUEST_DELETE_BRIDGE, "kind=rule;name=r", NULL);
    replace_disks(m);
    managed_start(m, A);
    sim_run_for(m->sim, SETTLE_MS);
    managed_start(m, B);
    sim_run_for(m->sim, OVERDUE_MS);
    EXPECT_EQ(count_messages(m, B, "S", "order"), 1);
    managed_free(m);
    free_bucket();
}

/* --- MQTT sessions --- */

static void lose_site_with_session(enum point backup_fails_at)
{
    struct site *site = site_new(start(1));
    struct device *offline = device_new(site, "offline", "t/#");
    device_leave(offline);
    site_produce(site, A, "queued");
    sim_run_for(site->cluster->sim, SETTLE_MS); /* The feed repeats the last seconds (BK8). */
    site_drain_until(site, backup_fails_at);
    is_b_failing = true;
    sim_run_for(site->cluster->sim, 2 * SETTLE_MS);
    device_new(site, "served", NULL);
    site_cancel_drain(site, A);
    managed_settle(site->cluster);
    site_produce(site, A, "later");
    lose_disks_and_restore(site->cluster);
    device_resume(offline);
    device_expect(offline, "queued later ");
    site_free(site);
    free_bucket();
}

TEST(lost_site, sessions_stay_if_the_targets_backup_fails_before_the_hand_over)
{
    lose_site_with_session(MESSAGES);
    lose_site_with_session(CHECKPOINT);
}

TEST(lost_site, sessions_are_handed_over_again)
{
    lose_site_with_session(HAND_OVER);
}

/* Group C and the gateway still know of the move. */
TEST(lost_site, sessions_stay_with_their_sender_if_both_backups_lack_the_hand_over)
{
    struct managed *m = start(1);
    EXPECT_OK(fs_put_file(sim_fs_disk(flow_of(m, C)->disk), "/etc/key", SLICE(KEY)));
    managed_start(m, C);
    struct site *site = site_new(m);
    struct device *offline = device_new(site, "offline", "t/#");
    device_leave(offline);
    site_produce(site, A, "queued");
    sim_run_for(m->sim, SETTLE_MS);
    is_a_failing = true;
    site_drain_until(site, HAND_OVER);
    is_b_failing = true;
    sim_run_for(m->sim, SETTLE_MS);
    site_cancel_drain(site, A);
    lose_disks_and_restore(m);
    sim_run_for(m->sim, SETTLE_MS);
    site_produce(site, C, "later");
    device_resume(offline);
    device_expect(offline, "queued later ");
    site_free(site);
    free_bucket();
}

/* Tells B of the move, as a gateway does that has learned of it from a third group. */
static int32_t announce_move(struct managed *m)
{
    struct mqtt_locate_reply reply;
    struct buf body = BUF_EMPTY;
    managed_do(m, B, REQUEST_MQTT_LOCATE, "", "{}");
    EXPECT_OK(bean_decode(&mqtt_locate_reply_bean, slice_text(m->body), &m->names.arena, "reply",
                          &reply));
    struct mqtt_locate_request request = {.expected = reply.recorded, .wanted = reply.recorded};
    request.wanted.broker = SLICE("broker-b");
    request.wanted.generation++;
    request.wanted.is_moved = true;
    bean_encode(&mqtt_locate_request_bean, &request, JSON_STRICT, &body);
    buf_put_u8(&body, 0);
    int32_t code = managed_call(m, B, REQUEST_MQTT_LOCATE, "", (const char *)body.p);
    buf_done(&body);
    return code;
}

static struct managed *start_with_short_retention(void)
{
    static const char *const settings[] = {BACKUP_SETTINGS, TIER_SETTINGS, NULL};
    return start_with(1, settings);
}

static void restore_receiver_first(int used_percent)
{
    struct managed *m = start_with_short_retention();
    struct site *site = site_new(m);
    struct device *offline = device_new(site, "offline", "t/#");
    device_leave(offline);
    site_produce(site, A, "queued");
    sim_run_for(m->sim, SETTLE_MS);
    site_drain_until(site, HAND_OVER);
    is_b_failing = true;
    sim_run_for(m->sim, SETTLE_MS);
    replace_disks(m);
    managed_start(m, B);
    tiered_fill(managed_flow(m, B));
    for (int waited_ms = 0; waited_ms < DELAY_MS; waited_ms += SETTLE_MS) {
        EXPECT_EQ(announce_move(m), RESPONSE_SERVICE_NOT_AVAILABLE);
        sim_run_for(m->sim, SETTLE_MS);
    }
    sim_fs_set_used(flow_of(m, B)->disk, used_percent);
    sim_run_for(m->sim, SETTLE_MS);
    managed_start(m, A);
    sim_run_for(m->sim, SETTLE_MS);
    sim_fs_set_used(flow_of(m, B)->disk, used_percent > 95 ? 95 : used_percent);
    sim_run_for(m->sim, SETTLE_MS);
    device_resume(offline);
    device_expect(offline, "queued ");
    site_free(site);
    free_bucket();
}

TEST(lost_site, sessions_outlast_retention_and_gateways_while_their_sender_is_down)
{
    restore_receiver_first(0);
}

/* At 95 % the hand-over needs the reserve. At 99 % it is refused, until there is room again. */
TEST(lost_site, sessions_outlast_a_full_disk_of_their_receiver)
{
    restore_receiver_first(86);
    restore_receiver_first(95);
    restore_receiver_first(99);
}

TEST(lost_site, the_copies_of_an_abandoned_move_are_freed)
{
    struct managed *m = start_with_short_retention();
    struct site *site = site_new(m);
    device_leave(device_new(site, "offline", "t/#"));
    site_produce(site, A, "queued");
    site_drain_until(site, MESSAGES);
    site_cancel_drain(site, A);
    tiered_fill(managed_flow(m, B));
    sim_run_for(m->sim, OVERDUE_MS);
    EXPECT(tiered_has_first_file(managed_flow(m, B)));
    sim_run_for(m->sim, OVERDUE_MS);
    EXPECT(!tiered_has_first_file(managed_flow(m, B)));
    site_free(site);
    free_bucket();
}

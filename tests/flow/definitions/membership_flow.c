/* How broker groups enter a cluster, catch up with it, and keep their copy of its definitions. */
#include "codec/body/body_etcd.h"
#include "flow/definitions/managed_kit.h"

#include <stdio.h>

enum { A, B, C };

TEST(membership, groups_that_start_together_form_one_managed_cluster)
{
    struct managed *m = managed_new(0, 1, NULL);
    for (int group = A; group <= C; group++)
        managed_start_replica(m->replicas[group]);
    managed_leader(m, C);
    managed_settle(m);
    for (int group = A; group <= C; group++) {
        struct definitions_report report = managed_report(m, group);
        EXPECT_EQ(report.mode, DEFINITIONS_MODE_ETCD);
        EXPECT_EQ(report.members.count, 3);
        EXPECT_EQ(report.sequence, managed_report(m, A).sequence);
        EXPECT_EQ(report.problem.n, 0);
    }
    managed_free(m);
}

/* --- helpers --- */

static int32_t set_topic(struct managed *m, int group, const char *topic, int queues)
{
    char fields[256];
    snprintf(fields, sizeof fields,
             "topic=%s;readQueueNums=%d;writeQueueNums=%d;perm=6;defaultTopic=TBW102;"
             "topicFilterType=SINGLE_TAG;order=false;scope=cluster",
             topic, queues, queues);
    return managed_call(m, group, REQUEST_UPDATE_AND_CREATE_TOPIC, fields, NULL);
}

static void create_topic(struct managed *m, int group, const char *topic)
{
    if (set_topic(m, group, topic, 1) != RESPONSE_SUCCESS) fail_msg("%s: %s", topic, m->remark);
}

static bool succeeds_for(struct managed *m, int group, int32_t code, const char *topic)
{
    char fields[64];
    snprintf(fields, sizeof fields, "topic=%s;scope=cluster", topic);
    return managed_call(m, group, code, fields, NULL) == RESPONSE_SUCCESS;
}

static void delete_topic(struct managed *m, int group, const char *topic)
{
    EXPECT(succeeds_for(m, group, REQUEST_DELETE_TOPIC_IN_BROKER, topic));
}

static bool has_topic(struct managed *m, int group, const char *topic)
{
    return succeeds_for(m, group, REQUEST_GET_TOPIC_CONFIG, topic);
}

static bool has_route(struct managed *m, const char *topic, const char *broker)
{
    return succeeds_for(m, MANAGED_NAMESRV, REQUEST_GET_ROUTEINFO_BY_TOPIC, topic) &&
           strstr(m->body, broker);
}

static void send_to(struct managed *m, int group, const char *topic)
{
    EXPECT_EQ(flow_send(managed_flow(m, group), topic, 0, "", "body").code, RESPONSE_SUCCESS);
}

static size_t count_messages(struct managed *m, int group, const char *topic)
{
    return flow_pull(managed_flow(m, group), topic, 0, 0, "*").count;
}

static bool file_has(struct managed_replica *r, const char *path, const char *text)
{
    struct slice file = sim_fs_peek(r->flow.disk, path);
    return file.n && memmem(file.p, file.n, text, strlen(text));
}

static bool is_leading(void *m)
{
    return managed_has_logged(m, "failover.leading");
}

/* Returns when the broker has started, and has not heard from etcd yet. */
static void start_until_elected(struct managed *m, int group)
{
    buf_clear(&m->log);
    managed_start_replica(m->replicas[group]);
    EXPECT(sim_run_until(m->sim, is_leading, m, 10000));
}

static void cut_off_from_etcd(struct managed *m, int group, int64_t ms)
{
    sim_partition(m->sim, m->replicas[group]->ip, MANAGED_ETCD_IP, ms);
}

/* --- catching up --- */

TEST(membership, a_returning_group_answers_and_registers_only_when_it_has_caught_up)
{
    struct managed *m = managed_new(2, 1, NULL);
    create_topic(m, A, "Deleted");
    create_topic(m, A, "Replaced");
    managed_settle(m);
    send_to(m, B, "Replaced");
    managed_kill(m, B);
    delete_topic(m, A, "Deleted");
    delete_topic(m, A, "Replaced");
    create_topic(m, A, "Replaced");
    create_topic(m, A, "Created");
    start_until_elected(m, B);
    cut_off_from_etcd(m, B, 1200);
    EXPECT(!has_topic(m, B, "Deleted"));
    EXPECT(strstr(m->remark, "No topic"));
    EXPECT(has_topic(m, B, "Created"));
    managed_settle(m);
    EXPECT(!has_route(m, "Deleted", "broker-b"));
    EXPECT(has_route(m, "Created", "broker-b"));
    EXPECT_EQ(count_messages(m, B, "Replaced"), 0);
    managed_free(m);
}

TEST(membership, without_etcd_the_last_copy_serves_and_changes_are_refused)
{
    struct managed *m = managed_new(1, 1, NULL);
    create_topic(m, A, "Orders");
    managed_kill(m, A);
    start_until_elected(m, A);
    fake_etcd_stop(m->etcd);
    send_to(m, A, "Orders");
    EXPECT_EQ(set_topic(m, A, "Refused", 1), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT(strstr(m->remark, "etcd"));
    EXPECT(managed_report(m, A).problem.n);
    fake_etcd_start(m->etcd);
    sim_run_for(m->sim, 5000);
    EXPECT(!has_topic(m, A, "Refused"));
    create_topic(m, A, "Accepted");
    managed_free(m);
}

TEST(membership, a_new_group_never_serves_without_the_definitions)
{
    struct managed *m = managed_new(1, 1, NULL);
    create_topic(m, A, "Orders");
    start_until_elected(m, B);
    cut_off_from_etcd(m, B, 8000);
    sim_run_for(m->sim, 4000);
    EXPECT(!has_topic(m, B, "TBW102"));
    EXPECT(strstr(m->remark, "catching up") && strstr(m->remark, "etcd"));
    EXPECT(!has_route(m, "TBW102", "broker-b"));
    managed_kill(m, B);
    managed_start(m, B);
    EXPECT(has_route(m, "Orders", "broker-b"));
    managed_free(m);
}

TEST(membership, a_failover_hardly_waits_for_a_silent_etcd)
{
    struct managed *m = managed_new(1, 3, NULL);
    create_topic(m, A, "Orders");
    managed_settle(m);
    buf_clear(&m->log);
    managed_kill_replica(managed_leader(m, A));
    EXPECT(sim_run_until(m->sim, is_leading, m, 10000));
    int64_t elected_ms = sim_now_ms(m->sim);
    sim_isolate(m->sim, MANAGED_ETCD_IP, 10000);
    send_to(m, A, "Orders");
    EXPECT(sim_now_ms(m->sim) - elected_ms < 250);
    managed_free(m);
}

TEST(membership, a_send_that_creates_a_topic_does_not_wait_and_a_later_leader_publishes_it)
{
    struct managed *m = managed_new(2, 1, NULL);
    struct slice key = SLICE(MANAGED_ETCD_PREFIX "state/topic/Automatic");
    cut_off_from_etcd(m, A, 1000);
    int64_t began_ms = sim_now_ms(m->sim);
    send_to(m, A, "Automatic");
    EXPECT(sim_now_ms(m->sim) - began_ms < 50);
    managed_kill(m, A);
    sim_run_for(m->sim, 2000);
    EXPECT(!fake_etcd_get(m->etcd, key).p);
    managed_start(m, A);
    managed_settle(m);
    EXPECT(fake_etcd_get(m->etcd, key).p);
    EXPECT_EQ(count_messages(m, A, "Automatic"), 1);
    managed_free(m);
}

TEST(membership, the_id_of_the_source_stays_when_a_group_joins)
{
    struct managed *m = managed_new(1, 1, NULL);
    struct slice id = managed_report(m, A).source_id;
    managed_start(m, B);
    managed_settle(m);
    EXPECT(slice_eq(managed_report(m, A).source_id, id));
    EXPECT(slice_eq(managed_report(m, B).source_id, id));
    managed_free(m);
}

static void count_key(void *count, struct slice key, struct slice value)
{
    (void)key;
    (void)value;
    ++*(int *)count;
}

static int count_published(struct managed *m)
{
    int count = 0;
    fake_etcd_each(m->etcd, SLICE(MANAGED_ETCD_PREFIX "state/topic/Auto"), count_key, &count);
    return count;
}

TEST(membership, topics_that_sends_create_are_published_fifty_in_a_step)
{
    struct managed *m = managed_new(1, 1, NULL);
    cut_off_from_etcd(m, A, 1000);
    for (int i = 0; i < 160; i++) {
        char topic[16];
        snprintf(topic, sizeof topic, "Auto%d", i);
        send_to(m, A, topic);
    }
    for (int ms = 0; count_published(m) <= 50; ms += 10) {
        EXPECT(ms < 3000);
        sim_run_for(m->sim, 10);
    }
    sim_run_for(m->sim, 30);
    EXPECT(count_published(m) <= 100);
    managed_settle(m);
    EXPECT_EQ(count_published(m), 160);
    managed_free(m);
}

TEST(membership, after_a_failover_the_leader_catches_up_if_etcd_is_quick_and_names_its_address)
{
    struct managed *m = managed_new(2, 3, NULL);
    managed_settle(m);
    buf_clear(&m->log);
    managed_kill_replica(managed_leader(m, A));
    create_topic(m, B, "Created");
    EXPECT(sim_run_until(m->sim, is_leading, m, 10000));
    sim_isolate(m->sim, MANAGED_ETCD_IP, 50);
    managed_leader(m, A);
    EXPECT(has_topic(m, A, "Created"));
    managed_settle(m);
    const char *ip = managed_leader(m, A)->ip;
    struct slice record =
        fake_etcd_get(m->etcd, SLICE(MANAGED_ETCD_PREFIX "state/member/broker-a"));
    EXPECT(record.n && memmem(record.p, record.n, ip, strlen(ip)));
    managed_free(m);
}

TEST(membership, a_group_that_finds_etcd_restored_serves_its_copy_at_once)
{
    struct managed *m = managed_new(1, 1, NULL);
    managed_settle(m);
    struct fake_etcd_snapshot *snapshot = fake_etcd_snapshot(m->etcd);
    create_topic(m, A, "Orders");
    managed_kill(m, A);
    fake_etcd_restore(m->etcd, snapshot);
    start_until_elected(m, A);
    int64_t elected_ms = sim_now_ms(m->sim);
    EXPECT(has_topic(m, A, "Orders"));
    EXPECT(sim_now_ms(m->sim) - elected_ms < 500);
    managed_free(m);
}

TEST(membership, a_group_reports_a_change_only_when_the_name_server_has_its_topics)
{
    struct managed *m = managed_new(2, 1, NULL);
    managed_settle(m);
    int64_t before = managed_report(m, B).sequence;
    sim_partition(m->sim, m->replicas[B]->ip, MANAGED_NAMESRV_IP, 500);
    create_topic(m, A, "Orders");
    sim_run_for(m->sim, 200);
    EXPECT(has_topic(m, B, "Orders"));
    EXPECT_EQ(managed_report(m, B).sequence, before);
    managed_settle(m);
    EXPECT_EQ(managed_report(m, B).sequence, before + 1);
    managed_free(m);
}

/* --- the saved copy --- */

/* With so many definitions the journal lasts 600 ms. */
static struct managed *new_large_cluster(int size)
{
    struct managed *m = managed_new(1, size, NULL);
    struct buf body = BUF_EMPTY;
    buf_put_text(&body, "{\"topicConfigList\":[");
    for (int i = 0; i < 600; i++)
        buf_printf(&body,
                   "{\"topicName\":\"T%d\",\"readQueueNums\":1,\"writeQueueNums\":1,\"perm\":6},",
                   i);
    buf_put(&body, "]}", sizeof "]}");
    managed_do(m, A, REQUEST_UPDATE_AND_CREATE_TOPIC_LIST, "scope=cluster", (char *)body.p);
    buf_done(&body);
    sim_run_for(m->sim, 3000);
    return m;
}

TEST(saved_copy, changes_that_only_the_journal_has_survive_a_failover_and_a_wiped_etcd)
{
    struct managed *m = new_large_cluster(3);
    struct managed_replica *old = managed_leader(m, A);
    create_topic(m, A, "Late");
    managed_do(m, A, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "",
               "{\"groupName\":\"LateGroup\"}");
    sim_run_for(m->sim, 100);
    EXPECT(file_has(old, "/store/config/definitionChanges", "Late"));
    EXPECT(!file_has(old, "/store/config/topics.json", "Late"));
    buf_clear(&m->log);
    managed_kill_replica(old);
    EXPECT(sim_run_until(m->sim, is_leading, m, 10000));
    fake_etcd_restore(m->etcd, NULL);
    sim_run_for(m->sim, 3000);
    for (struct managed_replica *r = m->replicas[A]; r < m->replicas[A] + 3; r++) {
        EXPECT(r == old || file_has(r, "/store/config/topics.json", "Late"));
        EXPECT(r == old || file_has(r, "/store/config/subscriptionGroup.json", "LateGroup"));
    }
    EXPECT(managed_report(m, A).needs_repair);
    managed_do(m, A, REQUEST_REPAIR_DEFINITIONS, "", NULL);
    managed_start(m, B);
    EXPECT(has_topic(m, B, "Late") && has_topic(m, B, "T599"));
    managed_free(m);
}

TEST(saved_copy, the_journal_does_not_undo_a_later_deletion_and_ends_in_the_files)
{
    struct managed *m = new_large_cluster(1);
    create_topic(m, A, "Brief");
    delete_topic(m, A, "Brief");
    managed_kill(m, A);
    managed_start(m, A);
    EXPECT(!has_topic(m, A, "Brief"));
    create_topic(m, A, "Late");
    sim_run_for(m->sim, 2000);
    EXPECT(file_has(m->replicas[A], "/store/config/topics.json", "Late"));
    EXPECT(!flow_is_there(&m->replicas[A]->flow, "/store/config/definitionChanges"));
    managed_free(m);
}

TEST(saved_copy, deletions_that_only_the_journal_has_survive_a_restart_and_a_failover)
{
    for (int size = 1; size <= 3; size += 2) {
        struct managed *m = new_large_cluster(size);
        struct managed_replica *old = managed_leader(m, A);
        send_to(m, A, "T598");
        send_to(m, A, "T599");
        delete_topic(m, A, "T598");
        delete_topic(m, A, "T599");
        create_topic(m, A, "T599");
        send_to(m, A, "T599");
        sim_run_for(m->sim, 100);
        EXPECT(!has_route(m, "T598", "broker-a") && has_route(m, "T599", "broker-a"));
        EXPECT(file_has(old, "/store/config/definitionChanges", "T598"));
        EXPECT(file_has(old, "/store/config/topics.json", "T598"));
        if (size == 1) {
            managed_kill(m, A);
            managed_start(m, A);
        } else {
            managed_fail_over(m, A);
        }
        sim_run_for(m->sim, 3000);
        EXPECT(!has_topic(m, A, "T598") && !file_has(old, "/store/config/topics.json", "T598"));
        EXPECT_EQ(count_messages(m, A, "T599"), 1);
        create_topic(m, A, "T598");
        EXPECT_EQ(count_messages(m, A, "T598"), 0);
        managed_free(m);
    }
}

/* Returns whether a change of the topic has saved the whole table, and no row in the journal. */
static bool saves_whole_table(struct managed *m, int queues, const char *attributes)
{
    char row[64];
    snprintf(row, sizeof row, "\"readQueueNums\":%d,\"topicFilterType", queues);
    sim_run_for(m->sim, 3000);
    flow_make_topic_with(managed_flow(m, A), "Kept", queues, attributes);
    return !file_has(m->replicas[A], "/store/commitlog/00000000000000000000", row);
}

TEST(saved_copy, only_a_change_of_the_cleaning_policy_saves_the_whole_table)
{
    struct managed *m = new_large_cluster(1);
    EXPECT(saves_whole_table(m, 11, "+cleanup.policy=COMPACTION"));
    EXPECT_EQ(flow_send(managed_flow(m, A), "Kept", 0, "KEYS=k", "body").code, RESPONSE_SUCCESS);
    EXPECT(saves_whole_table(m, 12, "+reserve.time=100"));
    EXPECT(!saves_whole_table(m, 13, "+reserve.time=100"));
    managed_kill(m, A);
    managed_start(m, A);
    EXPECT(has_topic(m, A, "Kept") && strstr(m->body, "\"readQueueNums\":13,"));
    EXPECT_EQ(count_messages(m, A, "Kept"), 1);
    managed_free(m);
}

TEST(saved_copy, a_topics_new_retention_survives_a_kill_before_the_journal_ends)
{
    struct managed *m = new_large_cluster(1);
    flow_make_topic_with(managed_flow(m, A), "T0", 1, "+reserve.time=100");
    managed_kill(m, A);
    managed_start(m, A);
    EXPECT(has_topic(m, A, "T0") && strstr(m->body, "reserve.time"));
    managed_free(m);
}

/* --- adoption --- */

static void run_alone(struct managed *m, int group, const char *topic)
{
    managed_start_alone(m->replicas[group]);
    create_topic(m, group, topic);
    EXPECT_EQ(flow_send(&m->replicas[group]->flow, topic, 0, "", "body").code, RESPONSE_SUCCESS);
    EXPECT_EQ(managed_report(m, group).mode, DEFINITIONS_MODE_LOCAL);
    managed_kill(m, group);
}

TEST(adoption, an_existing_cluster_and_its_new_groups_stay_unmanaged_until_each_is_adopted)
{
    struct managed *m = managed_new(0, 1, NULL);
    run_alone(m, A, "Orders");
    managed_start(m, A);
    managed_start(m, B);
    EXPECT_EQ(set_topic(m, B, "Orders", 7), RESPONSE_SUCCESS);
    EXPECT(!fake_etcd_get(m->etcd, SLICE(MANAGED_ETCD_PREFIX "state/head")).p);
    for (int group = A; group <= B; group++) {
        EXPECT_EQ(managed_report(m, group).mode, DEFINITIONS_MODE_ADOPTABLE);
        for (int repeat = 0; repeat < 2; repeat++)
            managed_do(m, group, REQUEST_ADOPT_DEFINITIONS, "", NULL);
        managed_kill(m, group);
        managed_start(m, group);
        EXPECT_EQ(managed_report(m, group).mode, DEFINITIONS_MODE_ETCD);
    }
    EXPECT_EQ(count_messages(m, A, "Orders"), 1);
    EXPECT(has_topic(m, B, "Orders") && strstr(m->body, "\"readQueueNums\":7"));
    delete_topic(m, B, "Orders");
    managed_settle(m);
    EXPECT(!has_topic(m, A, "Orders"));
    managed_free(m);
}

TEST(adoption, a_store_that_has_run_outside_keeps_its_messages_but_no_revoked_user)
{
    struct managed *m = managed_new(2, 1, NULL);
    create_topic(m, A, "Orders");
    managed_do(m, A, REQUEST_AUTH_CREATE_USER, "username=shop", "{\"password\":\"shop-secret\"}");
    sim_run_for(m->sim, 3000);
    managed_kill(m, B);
    delete_topic(m, A, "Orders");
    managed_do(m, A, REQUEST_AUTH_DELETE_USER, "username=shop", NULL);
    run_alone(m, B, "Orders");
    EXPECT(file_has(m->replicas[B], "/store/config/accounts.json", "shop"));
    managed_start(m, B);
    EXPECT_EQ(managed_report(m, B).mode, DEFINITIONS_MODE_ADOPTABLE);
    managed_do(m, B, REQUEST_ADOPT_DEFINITIONS, "", NULL);
    managed_settle(m);
    EXPECT_EQ(count_messages(m, B, "Orders"), 1);
    for (int group = A; group <= B; group++) {
        managed_do(m, group, REQUEST_AUTH_GET_USER, "username=shop", NULL);
        EXPECT(!*m->body);
    }
    managed_free(m);
}

TEST(adoption, fails_without_etcd_and_leaves_the_group_as_it_was)
{
    struct managed *m = managed_new(0, 1, NULL);
    run_alone(m, A, "Orders");
    managed_start(m, A);
    fake_etcd_stop(m->etcd);
    EXPECT_EQ(managed_call(m, A, REQUEST_ADOPT_DEFINITIONS, "", NULL),
              RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT(strstr(m->remark, "etcd"));
    EXPECT_EQ(managed_report(m, A).mode, DEFINITIONS_MODE_ADOPTABLE);
    create_topic(m, A, "Local");
    managed_free(m);
}

TEST(membership, a_replica_lists_the_members_of_etcd)
{
    struct managed *m = managed_new(1, 1, NULL);
    struct arena arena = ARENA_EMPTY;
    struct etcd_report report;
    managed_do(m, A, REQUEST_GET_ETCD_MEMBERS, "", NULL);
    EXPECT_OK(bean_decode(&etcd_report_bean, slice_text(m->body), &arena, "report", &report));
    EXPECT_EQ(report.rows.count, 1);
    EXPECT_TEXT(report.rows.items[0].id, "1");
    EXPECT_TEXT(report.rows.items[0].address, MANAGED_ETCD_IP ":2379");
    EXPECT_TEXT(report.rows.items[0].problem, "");
    arena_done(&arena);
    managed_free(m);
}

TEST(adoption, of_two_groups_at_once_creates_one_cluster_unless_etcd_is_full)
{
    struct managed *m = managed_new(0, 1, NULL);
    for (int group = A; group <= B; group++) {
        run_alone(m, group, "Orders");
        managed_start(m, group);
    }
    fake_etcd_faults(m->etcd)->no_space = true;
    int64_t began_ms = sim_now_ms(m->sim);
    EXPECT(managed_call(m, A, REQUEST_ADOPT_DEFINITIONS, "", NULL));
    EXPECT(sim_now_ms(m->sim) - began_ms < 5000);
    fake_etcd_faults(m->etcd)->no_space = false;
    signed_begin(managed_flow(m, A)->caller, NULL, REQUEST_ADOPT_DEFINITIONS, "", NULL);
    managed_do(m, B, REQUEST_ADOPT_DEFINITIONS, "", NULL);
    managed_settle(m);
    EXPECT_EQ(managed_report(m, A).members.count, 2);
    managed_free(m);
}

/* Topics, groups, users, offsets and locks over a failover, and the guards of the state topic. */
#include "flow/consuming/classes_kit.h"
#include "flow/replication/failover_kit.h"

#include "base/cursor.h"
#include "broker/replicated/state_log.h"
#include "broker/replicated/timer_progress.h"
#include "codec/body/body_queue.h"
#include "codec/handle/message_id.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "store/replica.h"
#include "timer/timer.h"

#include <stdio.h>

#define SETTINGS(...) ((const char *const[]){__VA_ARGS__, NULL})

enum { OFFSETS_MS = 250 };

static struct replicas *start(const char *const *settings)
{
    struct replicas *replicas = replicas_found(flow_start(settings));
    flow_make_topic(replicas->flow, "T", 1);
    return replicas;
}

static void send_ok(struct flow *f, const char *topic, const char *body)
{
    EXPECT_EQ(flow_send(f, topic, 0, "", body).code, RESPONSE_SUCCESS);
}

static bool reply_has(struct flow *f, int32_t code, const struct header_kind *kind,
                      const void *header, const char *text)
{
    struct answer *a = caller_call(f->caller, code, kind, header, SLICE(""));
    struct slice body = a->frame.body;
    bool found = body.n && memmem(body.p, body.n, text, strlen(text));
    answer_free(a);
    return found;
}

static bool has_topic(struct flow *f, const char *name)
{
    struct get_topic_config_header h = {.topic = slice_text(name)};
    return reply_has(f, REQUEST_GET_TOPIC_CONFIG, &get_topic_config_kind, &h, name);
}

static int32_t begin_create(struct flow *f, const char *name)
{
    struct create_topic_header h = {
        .topic = slice_text(name),
        .default_topic = SLICE("TBW102"),
        .read_queue_nums = 1,
        .write_queue_nums = 1,
        .perm = 6,
        .topic_filter_type = SLICE("SINGLE_TAG"),
    };
    return caller_request(f->caller, REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, &h,
                          SLICE(""));
}

static int32_t begin_delete(struct flow *f, const char *name)
{
    struct delete_topic_header h = {.topic = slice_text(name)};
    return caller_request(f->caller, REQUEST_DELETE_TOPIC_IN_BROKER, &delete_topic_kind, &h,
                          SLICE(""));
}

/* Returns the reply's code, or -1 if none comes in time. */
static int32_t await(struct flow *f, int32_t opaque, int64_t limit_ms)
{
    struct answer *a = caller_reply(f->caller, opaque, limit_ms);
    if (!a) return -1;
    int32_t code = a->frame.code;
    answer_free(a);
    return code;
}

static void commit(struct flow *f, const char *group, int64_t offset)
{
    struct update_offset_header h = {
        .consumer_group = slice_text(group), .topic = SLICE("T"), .commit_offset = offset};
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h, NULL, NULL),
              RESPONSE_SUCCESS);
}

static void create_user(struct flow *f)
{
    struct create_user_header h = {.username = SLICE("ann")};
    EXPECT_EQ(flow_code(f, REQUEST_AUTH_CREATE_USER, &create_user_kind, &h,
                        "{\"password\":\"sesame\",\"userType\":\"Normal\"}", NULL),
              RESPONSE_SUCCESS);
}

/* --- metadata --- */

TEST(failover_state, acknowledged_topics_groups_users_and_request_modes_survive)
{
    struct replicas *replicas = start(SETTINGS("autoCreateSubscriptionGroup=false"));
    struct flow *f = replicas->flow;
    struct get_user_header user = {.username = SLICE("ann")};
    create_user(f);
    EXPECT_EQ(flow_code(f, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, NULL, NULL,
                        "{\"groupName\":\"Billing\"}", NULL),
              RESPONSE_SUCCESS);
    EXPECT_EQ(flow_code(f, REQUEST_SET_MESSAGE_REQUEST_MODE, NULL, NULL,
                        "{\"consumerGroup\":\"Billing\",\"mode\":\"POP\",\"topic\":\"T\"}", NULL),
              RESPONSE_SUCCESS);
    send_ok(f, "MadeBySend", "m");
    for (int i = 0; i < 3; i++) {
        replicas_fail_over(replicas);
        EXPECT(has_topic(f, "T") && has_topic(f, "MadeBySend"));
        EXPECT(reply_has(f, REQUEST_AUTH_GET_USER, &get_user_kind, &user, "ann"));
        EXPECT(reply_has(f, REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG, NULL, NULL, "Billing"));
        EXPECT(reply_has(f, REQUEST_GET_ALL_MESSAGE_REQUEST_MODE, NULL, NULL, "Billing"));
    }
    replicas_stop(replicas);
}

enum { LIST_TOPICS = 12000, LONG_NAME_BYTES = 120 };

static const char *long_name(int number)
{
    static char name[LONG_NAME_BYTES + 1];
    snprintf(name, sizeof name, "%0*d", LONG_NAME_BYTES, number);
    return name;
}

static bool has_begun_list(void *flow)
{
    return topics_find(((struct flow *)flow)->broker->topics, slice_text(long_name(0)));
}

/* Returns when the broker has begun the list, and checks that it did not finish in that turn. */
static int32_t begin_long_list(struct flow *f)
{
    struct buf body = BUF_EMPTY;
    buf_put_text(&body, "{\"topicConfigList\":[");
    for (int i = 0; i < LIST_TOPICS; i++)
        buf_printf(&body, "%s{\"topicName\":\"%s\"}", i ? "," : "", long_name(i));
    buf_put_text(&body, "]}");
    int32_t opaque = caller_request(f->caller, REQUEST_UPDATE_AND_CREATE_TOPIC_LIST, NULL, NULL,
                                    buf_slice(&body));
    buf_done(&body);
    EXPECT(sim_run_until(f->sim, has_begun_list, f, 30000));
    EXPECT(topics_count(f->broker->topics) < LIST_TOPICS);
    return opaque;
}

static bool is_encoding(void *flow)
{
    return ((struct flow *)flow)->broker->state_log->flight.job;
}

TEST(failover_state, a_large_change_goes_in_steps_and_survives_once_acknowledged)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    begin_long_list(f);
    replicas_fail_over(replicas);
    EXPECT(!has_topic(f, long_name(0)));
    EXPECT_EQ(await(f, begin_long_list(f), 30000), RESPONSE_SUCCESS);

    /* The follower gets a message from the time of the encoding, and only the first 4 MiB. */
    sim_process_delay_work(f->process, 200);
    replicated_send_queue_ends(f->broker);
    EXPECT(sim_run_until(f->sim, is_encoding, f, 1000));
    sim_process_delay_work(f->process, 0);
    send_ok(f, "T", "meanwhile");
    EXPECT(is_encoding(f));
    replicas->copy_limit = store_log_max(replicas->leader) + (4 << 20);
    sim_run_for(f->sim, 1000);
    EXPECT(f->broker->state_log->flight.is_appending);
    for (int i = 0; i < 2; i++) {
        replicas_fail_over(replicas);
        EXPECT(has_topic(f, long_name(LIST_TOPICS - 1)));
        EXPECT_EQ(flow_send(f, "T", 0, "", "later").queue_offset, 1 + i);
        EXPECT_EQ(await(f, begin_create(f, i ? "B" : "A"), 30000), RESPONSE_SUCCESS);
    }
    EXPECT(has_topic(f, "A"));
    begin_create(f, "AtTheStop");
    EXPECT(sim_run_until(f->sim, is_encoding, f, 1000));
    replicas_stop(replicas);
}

TEST(failover_state, the_state_of_a_single_broker_founds_the_group)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    send_ok(f, "T", "m");
    commit(f, "G", 1);
    struct replicas *replicas = replicas_found(f);
    replicas_cut(replicas);
    replicas_fail_over(replicas);
    EXPECT(has_topic(f, "T"));
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 1);
    replicas_stop(replicas);
}

/* Returns a stopped broker with five waiting timer messages. */
static struct flow *stop_with_timer_messages(void)
{
    struct flow *f = flow_start(NULL);
    flow_make_topic(f, "T", 1);
    for (int i = 0; i < 5; i++)
        EXPECT_EQ(flow_send(f, "T", 0, "TIMER_DELAY_SEC=600", "m").code, RESPONSE_SUCCESS);
    flow_free_broker(f);
    return f;
}

TEST(failover_state, a_founder_adopts_its_timer_checkpoint_as_far_as_the_log_bears_it_out)
{
    enum { NOW = -1, LOG_END = -1 };
    const int64_t read_ms = 1000;
    const struct {
        struct timer_check check;
        int64_t read_ms, first_waiting, checked, log_offset;
    } rows[] = {
        {{read_ms, 0, 2, 4, .tick_ms = 1000, .log_offset = 100}, read_ms, 2, 4, 100},
        {{0, 0, -1, -1, .log_offset = -1}, NOW, INT64_MAX, 0, LOG_END},
        {{INT64_MAX, 0, 9, 9, .tick_ms = 1000, .log_offset = 1 << 30}, NOW, INT64_MAX, 5, LOG_END},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct flow *f = stop_with_timer_messages();
        EXPECT_OK(timers_restart_at("/store", sim_fs_disk(f->disk), &rows[i].check));
        struct replicas *replicas = replicas_found(f);
        struct timer_progress progress;
        int64_t now_ms = tasks_wall_ms(&f->loop->tasks), log_end = replicas->role.group_start;
        EXPECT(timer_progress_decode(replicated_get(f->broker, TABLE_TIMER), &progress));
        if (rows[i].read_ms == NOW)
            assert_in_range(progress.read_ms, now_ms - 1100, now_ms);
        else
            EXPECT_EQ(progress.read_ms, rows[i].read_ms);
        EXPECT_EQ(timer_ranges_next(&progress.ranges, 0), rows[i].first_waiting);
        EXPECT_EQ(progress.checked, rows[i].checked);
        EXPECT_EQ(progress.log_offset,
                  rows[i].log_offset == LOG_END ? log_end : rows[i].log_offset);
        timer_ranges_done(&progress.ranges);
        replicas_stop(replicas);
    }
}

TEST(failover_state, a_full_batch_of_several_small_records_is_replayed_from_its_first)
{
    struct replicas *replicas = start(SETTINGS("maxMessageSize=512"));
    struct flow *f = replicas->flow;
    struct state_log *log = f->broker->state_log;
    sim_run_for(f->sim, OFFSETS_MS);
    int64_t log_end = store_log_max(replicas->leader);
    replicated_send_queue_ends(f->broker);
    sim_run_for(f->sim, OFFSETS_MS);
    EXPECT(log->flight.full && log->flight.parts >= state_image_bytes(&log->image) / 512);
    EXPECT_EQ(log->flight.log_offset, log_end);
    flow_make_topic(f, "After", 1);
    EXPECT(!log->flight.full);
    replicas_fail_over(replicas);
    EXPECT(!replicated_was_outside(f->broker));
    EXPECT(has_topic(f, "T") && has_topic(f, "After"));
    replicas_stop(replicas);
}

TEST(failover_state, the_state_fits_log_files_that_are_smaller_than_itself)
{
    struct replicas *replicas = start(SETTINGS("mappedFileSizeCommitLog=4096"));
    EXPECT(broker_state_bytes(replicas->flow->broker) > 4096);
    replicas_fail_over(replicas);
    EXPECT(has_topic(replicas->flow, "T"));
    replicas_stop(replicas);
}

TEST(failover_state, an_unconfirmed_change_is_never_acknowledged_and_does_not_come_back)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    replicas_cut(replicas);
    EXPECT_EQ(await(f, begin_create(f, "Lost"), 10000), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(await(f, begin_create(f, "Lost"), 10000), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT(classes_file_has(f, "topics.json", "Lost"));
    replicas_fail_over(replicas);
    EXPECT(!has_topic(f, "Lost"));
    replicas_fail_over(replicas); /* back to the replica whose file had it */
    EXPECT(!has_topic(f, "Lost") && has_topic(f, "T"));
    replicas_stop(replicas);
}

TEST(failover_state, a_closed_write_gate_refuses_changes_and_offsets_follow_later)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    send_ok(f, "T", "m");
    replicas->role.refusal = "too few replicas";
    int64_t end = store_log_max(replicas->leader);
    EXPECT_EQ(await(f, begin_delete(f, "T"), 100), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(flow_send(f, "New", 0, "", "m").code, RESPONSE_SERVICE_NOT_AVAILABLE);
    commit(f, "G", 1);
    sim_run_for(f->sim, 20000);
    EXPECT_EQ(store_log_max(replicas->leader), end);
    replicas->role.refusal = NULL;
    sim_run_for(f->sim, OFFSETS_MS);
    replicas_fail_over(replicas);
    EXPECT(has_topic(f, "T"));
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 1);
    replicas_stop(replicas);
}

TEST(failover_state, a_change_that_waits_fails_within_a_tick_when_the_write_gate_closes)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    replicas_cut(replicas);
    int32_t creating = begin_create(f, "Waiting");
    EXPECT_EQ(await(f, creating, STATE_TICK_MS), -1);
    replicas->role.refusal = "too few replicas";
    EXPECT_EQ(await(f, creating, STATE_TICK_MS + 10), RESPONSE_SERVICE_NOT_AVAILABLE);
    replicas_stop(replicas);
}

TEST(failover_state, a_closed_write_gate_refuses_to_forbid_a_group)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    struct group_forbidden_header h = {.group = SLICE("G"), .topic = SLICE("T")};
    header_set(&h, group_forbidden, readable);
    send_ok(f, "T", "m");
    replicas->role.refusal = "too few replicas";
    EXPECT_EQ(
        flow_code(f, REQUEST_UPDATE_AND_GET_GROUP_FORBIDDEN, &group_forbidden_kind, &h, NULL, NULL),
        RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT(!groups_is_read_forbidden(f->broker->groups, h.group, h.topic));
    replicas_stop(replicas);
}

TEST(failover_state, a_batch_that_the_follower_has_in_part_has_no_effect)
{
    struct replicas *replicas = start(SETTINGS("maxMessageSize=512"));
    struct flow *f = replicas->flow;
    char name[16];
    replicas_cut(replicas);
    replicas->copy_limit += 1500;
    for (int i = 0; i < 200; i++) {
        snprintf(name, sizeof name, "G%d", i);
        struct update_offset_header h = {.consumer_group = slice_text(name), .topic = SLICE("T")};
        caller_oneway(f->caller, REQUEST_UPDATE_CONSUMER_OFFSET, &update_offset_kind, &h,
                      SLICE(""));
    }
    sim_run_for(f->sim, OFFSETS_MS);
    EXPECT(store_log_max(replicas->leader) > replicas->copy_limit);
    replicas_fail_over(replicas);
    flow_make_topic(f, "After", 1);
    replicas_fail_over(replicas);
    EXPECT(has_topic(f, "T") && has_topic(f, "After"));
    replicas_stop(replicas);
}

TEST(failover_state, a_failed_write_of_the_log_is_followed_by_a_full_copy)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    sim_run_for(f->sim, 20000);
    sim_fs_fail(f->disk, SIM_WRITE, 1, true, ERR_IO);
    EXPECT_EQ(await(f, begin_create(f, "Late"), 10000), RESPONSE_SERVICE_NOT_AVAILABLE);
    sim_fs_heal(f->disk);
    sim_run_for(f->sim, 5000);
    replicas_fail_over(replicas);
    EXPECT(has_topic(f, "T") && has_topic(f, "Late"));
    replicas_stop(replicas);
}

/* --- consumer offsets --- */

TEST(failover_state, offsets_follow_in_small_records_and_an_idle_log_does_not_grow)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    for (int i = 0; i < 5; i++)
        send_ok(f, "T", "m");
    commit(f, "G", 2);
    sim_run_for(f->sim, 30000);
    int64_t end = store_log_max(replicas->leader);
    commit(f, "G", 2);
    sim_run_for(f->sim, 120000);
    EXPECT_EQ(store_log_max(replicas->leader), end);
    commit(f, "G", 4);
    sim_run_for(f->sim, OFFSETS_MS);
    EXPECT(store_log_max(replicas->leader) - end < 500);
    replicas_fail_over(replicas);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 4);
    replicas_stop(replicas);
}

static void set_true(void *flag)
{
    *(bool *)flag = true;
}

static bool is_true(void *flag)
{
    return *(bool *)flag;
}

struct saving {
    struct broker *broker;
    bool done;
};

static void save_state(void *ctx)
{
    struct saving *saving = ctx;
    broker_save_state(saving->broker, set_true, &saving->done);
}

TEST(failover_state, a_planned_switch_loses_no_offset)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    struct saving saving = {f->broker};
    send_ok(f, "T", "m");
    commit(f, "G", 1);
    sim_call(f->loop, save_state, &saving);
    EXPECT(sim_run_until(f->sim, is_true, &saving.done, 50));
    replicas_fail_over(replicas);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 1);
    replicas_stop(replicas);
}

TEST(failover_state, the_offsets_of_a_group_that_is_deleted_twice_stay_removed)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    struct delete_group_header deletion = {.group_name = SLICE("G")};
    send_ok(f, "T", "m");
    commit(f, "G", 1);
    for (int i = 0; i < 2; i++) {
        deletion.clean_offset = i == 1;
        header_set(&deletion, delete_group, clean_offset);
        EXPECT_EQ(flow_code(f, REQUEST_DELETE_SUBSCRIPTIONGROUP, &delete_group_kind, &deletion,
                            NULL, NULL),
                  RESPONSE_SUCCESS);
    }
    replicas_fail_over(replicas);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), -1);
    replicas_stop(replicas);
}

TEST(failover_state, a_pending_reset_still_overrules_the_consumer)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    struct reset_offset_header reset = {.group = SLICE("G"), .topic = SLICE("T"), .is_force = true};
    for (int i = 0; i < 3; i++)
        send_ok(f, "T", "m");
    flow_pull(f, "T", 0, 0, "*");
    commit(f, "G", 3);
    EXPECT_EQ(
        flow_code(f, REQUEST_INVOKE_BROKER_TO_RESET_OFFSET, &reset_offset_kind, &reset, NULL, NULL),
        RESPONSE_SUCCESS);
    replicas_fail_over(replicas);
    commit(f, "G", 3);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 0);
    replicas_stop(replicas);
}

TEST(failover_state, subscription_classes_keep_their_own_offsets)
{
    struct replicas *replicas = replicas_found(classes_flow_start(NULL));
    struct flow *f = replicas->flow;
    struct class_consumer x = consumer_join(f, "cx", "A:x");
    struct class_consumer y = consumer_join(f, "cy", "A:y");
    consumer_poll(&x);
    consumer_poll(&y);
    classes_send(f, "A", 0, "x0");
    classes_send(f, "A", 0, "y0");
    assert_string_equal(consumer_poll(&x), "x0");
    sim_run_for(f->sim, OFFSETS_MS);
    replicas_fail_over(replicas);
    consumer_leave(&x);
    consumer_leave(&y);
    y = consumer_join(f, "cy", "A:y");
    x = consumer_join(f, "cx", "A:x");
    assert_string_equal(consumer_poll(&x), "");
    assert_string_equal(consumer_poll(&y), "y0");
    consumer_leave(&x);
    consumer_leave(&y);
    replicas_stop(replicas);
}

/* --- queue locks --- */

/* Returns how many queues the client holds, or minus the code of an error. */
static int32_t lock(struct flow *f, int32_t code, const char *client)
{
    char body[256];
    struct lock_reply reply = {0};
    snprintf(body, sizeof body,
             "{\"clientId\":\"%s\",\"consumerGroup\":\"G\",\"mqSet\":[{\"brokerName\":\"broker-a\","
             "\"queueId\":0,\"topic\":\"T\"}]}",
             client);
    struct answer *a = caller_call(f->caller, code, NULL, NULL, slice_text(body));
    int32_t failure = a->frame.code;
    if (a->frame.body.n) {
        EXPECT_OK(bean_decode(&lock_reply_bean, a->frame.body, &f->arena, "locks", &reply));
    }
    answer_free(a);
    return failure ? -failure : (int32_t)reply.queues.count;
}

TEST(failover_state, a_lock_keeps_its_owner_for_a_full_lease_and_its_release_survives)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "one"), 1);
    sim_run_for(f->sim, LOCK_LIVES_MS / 2);
    replicas_fail_over(replicas);
    sim_run_for(f->sim, LOCK_LIVES_MS - 2000);
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "two"), 0);
    sim_run_for(f->sim, 3000);
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "two"), 1);
    replicas_fail_over(replicas);
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "one"), 0);
    EXPECT_EQ(lock(f, REQUEST_UNLOCK_BATCH_MQ, "two"), 0);
    replicas_fail_over(replicas);
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "one"), 1);
    replicas_stop(replicas);
}

TEST(failover_state, no_lock_is_granted_or_renewed_without_the_replicas)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    replicas_cut(replicas);
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "one"), -RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "one"), -RESPONSE_SERVICE_NOT_AVAILABLE);
    replicas_heal(replicas);
    sim_run_for(f->sim, OFFSETS_MS);
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "one"), 1);
    replicas->role.refusal = "too few replicas";
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "two"), -RESPONSE_SERVICE_NOT_AVAILABLE);
    /* A grant is repeated only while the client's 30 s end within a successor's lease. */
    sim_run_for(f->sim, LOCK_LIVES_MS / 3);
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "one"), 1);
    sim_run_for(f->sim, LOCK_LIVES_MS / 6);
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "one"), -RESPONSE_SERVICE_NOT_AVAILABLE);
    replicas_stop(replicas);
}

TEST(failover_state, a_lock_renewal_waits_for_no_other_state_until_that_times_out)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "one"), 1);
    replicas_cut(replicas);
    replicated_send_queue_ends(f->broker);
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "one"), 1);
    sim_run_for(f->sim, LOCK_LIVES_MS / 3);
    EXPECT_EQ(lock(f, REQUEST_LOCK_BATCH_MQ, "one"), -RESPONSE_SERVICE_NOT_AVAILABLE);
    replicas_heal(replicas);
    replicas_stop(replicas);
}

/* --- deleting topics --- */

TEST(failover_state, a_topic_that_is_created_right_after_its_deletion_has_only_new_messages)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    for (int i = 0; i < 3; i++)
        send_ok(f, "T", "old");
    commit(f, "G", 3);
    int32_t deleting = begin_delete(f, "T");
    int32_t creating = begin_create(f, "T");
    struct sent sent = flow_send(f, "T", 0, "", "new");
    EXPECT_EQ(sent.code, RESPONSE_SUCCESS);
    EXPECT_EQ(sent.queue_offset, 0);
    EXPECT_EQ(await(f, deleting, 1000), RESPONSE_SUCCESS);
    EXPECT_EQ(await(f, creating, 1000), RESPONSE_SUCCESS);
    for (int i = 0; i < 3; i++) {
        struct pulled pulled = flow_pull(f, "T", 0, 0, "*");
        EXPECT_EQ(pulled.count, 1);
        EXPECT_TEXT(pulled.messages[0].body, "new");
        EXPECT_EQ(flow_offset(f, "G", "T", 0), -1);
        replicas_fail_over(replicas);
    }
    replicas_stop(replicas);
}

TEST(failover_state, an_unconfirmed_deletion_loses_nothing)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    send_ok(f, "T", "kept");
    commit(f, "G", 1);
    sim_run_for(f->sim, OFFSETS_MS);
    replicas_cut(replicas);
    EXPECT_EQ(await(f, begin_delete(f, "T"), 10000), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT(flow_is_there(f, "/store/consumequeue/T"));
    for (int i = 0; i < 2; i++) {
        replicas_fail_over(replicas);
        EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").count, 1);
        EXPECT_EQ(flow_offset(f, "G", "T", 0), 1);
    }
    replicas_stop(replicas);
}

/* RP4 */
TEST(failover_state,
     a_topic_that_was_created_again_delivers_nothing_until_its_deletion_is_confirmed)
{
    static const int32_t reads[] = {REQUEST_PULL_MESSAGE, REQUEST_LITE_PULL_MESSAGE,
                                    REQUEST_POP_MESSAGE, REQUEST_PEEK_MESSAGE};
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    struct get_topic_config_header topic = {.topic = SLICE("T")};
    send_ok(f, "T", "old");
    replicas_cut(replicas);
    EXPECT_EQ(await(f, begin_delete(f, "T"), 10000), RESPONSE_SERVICE_NOT_AVAILABLE);
    EXPECT_EQ(await(f, begin_create(f, "T"), 10000), RESPONSE_SERVICE_NOT_AVAILABLE);
    for (size_t i = 0; i < sizeof reads / sizeof *reads; i++) {
        EXPECT_EQ(flow_code(f, reads[i], &get_topic_config_kind, &topic, NULL, NULL),
                  RESPONSE_SERVICE_NOT_AVAILABLE);
    }
    EXPECT_EQ(flow_code(f, REQUEST_GET_TOPIC_CONFIG, &get_topic_config_kind, &topic, NULL, NULL),
              RESPONSE_SUCCESS);
    replicas_stop(replicas);
}

/* A waiting retry outlives its retry topic, unlike the delayed messages of other topics. */
TEST(failover_state, a_delivery_waits_for_the_deletion_of_its_topic)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    send_ok(f, "%RETRY%G", "old");
    EXPECT_EQ(flow_send(f, "%RETRY%G", 0, "DELAY=1", "due").code, RESPONSE_SUCCESS);
    replicas_cut(replicas);
    int32_t deleting = begin_delete(f, "%RETRY%G");
    EXPECT_EQ(await(f, deleting, 2000), -1);
    replicas_heal(replicas);
    EXPECT_EQ(await(f, deleting, 1000), RESPONSE_SUCCESS);
    flow_make_topic(f, "%RETRY%G", 1);
    sim_run_for(f->sim, 1000);
    replicas_fail_over(replicas);
    struct pulled pulled = flow_pull(f, "%RETRY%G", 0, 0, "*");
    EXPECT_EQ(pulled.count, 1);
    EXPECT_TEXT(pulled.messages[0].body, "due");
    replicas_stop(replicas);
}

TEST(failover_state, a_deleted_topic_stays_empty_after_a_power_cut_of_the_follower)
{
    struct replicas *replicas = start(SETTINGS("flushDiskType=SYNC_FLUSH"));
    struct flow *f = replicas->flow;
    send_ok(f, "T", "old");
    sim_run_for(f->sim, 30000);
    EXPECT_EQ(await(f, begin_delete(f, "T"), 1000), RESPONSE_SUCCESS);
    flow_make_topic(f, "T", 1);
    replicas_cut_followers_power(replicas);
    replicas_fail_over(replicas);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").count, 0);
    EXPECT_EQ(flow_send(f, "T", 0, "", "new").queue_offset, 0);
    replicas_stop(replicas);
}

/* --- cleaning --- */

static void fill_log(struct flow *f, int messages)
{
    static char body[4001];
    memset(body, 'x', sizeof body - 1);
    for (int i = 0; i < messages; i++)
        send_ok(f, "Filler", body);
    sim_run_for(f->sim, 15000);
}

/* Sends up to the middle of that log file. Returns the file of the last full batch. */
static int64_t send_into_file(struct replicas *replicas, int64_t file)
{
    static char body[4001];
    memset(body, 'x', sizeof body - 1);
    int64_t file_bytes = store_log_file_bytes(replicas->leader);
    while (store_log_max(replicas->leader) < file * file_bytes + file_bytes / 2) {
        send_ok(replicas->flow, "T", body);
        sim_run_for(replicas->flow->sim, STATE_TICK_MS);
    }
    return replicas->flow->broker->state_log->full_log_end / file_bytes;
}

TEST(failover_state, slow_confirmations_put_off_a_full_batch_by_at_most_one_log_file)
{
    enum { FILE_BYTES = 131072 };
    struct replicas *replicas =
        start(SETTINGS("mappedFileSizeCommitLog=131072", "flushDiskType=SYNC_FLUSH"));
    struct flow *f = replicas->flow;
    sim_process_delay_work(f->process, 300);
    EXPECT_EQ(send_into_file(replicas, 1), 0);
    EXPECT_EQ(send_into_file(replicas, 2), 2);
    EXPECT_EQ(send_into_file(replicas, 3), 2);
    sim_process_delay_work(f->process, 0);
    sim_run_for(f->sim, 5000);
    EXPECT_EQ(f->broker->state_log->full_log_end / FILE_BYTES, 3);
    replicas_stop(replicas);
}

TEST(failover_state, a_new_follower_gets_state_and_queue_offsets_of_a_cleaned_log)
{
    struct replicas *replicas =
        start(SETTINGS("mappedFileSizeCommitLog=65536", "fileReservedTime=1", "deleteWhen="));
    struct flow *f = replicas->flow;
    for (int i = 0; i < 3; i++)
        send_ok(f, "T", "expires");
    commit(f, "G", 3);
    fill_log(f, 100);
    EXPECT_EQ(flow_code(f, REQUEST_DELETE_EXPIRED_COMMITLOG, NULL, NULL, NULL, NULL), 0);
    sim_run_for(f->sim, 15000);
    EXPECT(store_log_min(replicas->leader) > 0);
    replicas_wipe_follower(replicas);
    replicas_fail_over(replicas);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 3);
    EXPECT_EQ(flow_send(f, "T", 0, "", "next").queue_offset, 3);
    replicas_stop(replicas);
}

TEST(failover_state, a_follower_compacts_and_deletes_as_its_leader_does)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    struct file_info info;
    struct fs *disk = sim_fs_disk(replicas->follower_disk);
    flow_make_topic_with(f, "C", 1, "+cleanup.policy=COMPACTION");
    EXPECT_EQ(flow_send(f, "C", 0, "KEYS=k", "m").code, RESPONSE_SUCCESS);
    sim_run_for(f->sim, 15000);
    EXPECT_OK(fs_info(disk, "/store/compaction/compactionLog/C", &info));
    EXPECT_EQ(await(f, begin_delete(f, "C"), 1000), RESPONSE_SUCCESS);
    sim_run_for(f->sim, 1000);
    EXPECT_ERR(fs_info(disk, "/store/compaction/compactionLog/C", &info), ERR_NOT_FOUND);
    EXPECT_ERR(fs_info(disk, "/store/consumequeue/C", &info), ERR_NOT_FOUND);
    replicas_stop(replicas);
}

TEST(failover_state, the_policies_for_followers_list_only_the_topics_with_a_rule)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    flow_make_topic_with(f, "Kept", 1, "+reserve.time=100");
    struct cursor rows = {replicated_get(f->broker, TABLE_POLICIES)};
    EXPECT_TEXT(cursor_counted(&rows), "Kept");
    EXPECT_EQ(cursor_i64(&rows), 100 * INT64_C(3600000));
    EXPECT_EQ(cursor_u8(&rows), false);
    EXPECT_EQ(cursor_counted(&rows).n, 0);
    replicas_stop(replicas);
}

/* --- outside the group --- */

TEST(failover_state, a_followers_store_opens_alone_and_its_newer_files_found_a_group)
{
    struct replicas *replicas = start(NULL);
    send_ok(replicas->flow, "T", "m");
    commit(replicas->flow, "G", 1);
    sim_run_for(replicas->flow->sim, 10000);
    struct flow *f = replicas_open_follower_alone(replicas);
    EXPECT_EQ(flow_pull(f, "T", 0, 0, "*").count, 1);
    EXPECT_EQ(flow_offset(f, "G", "T", 0), 1);
    flow_make_topic(f, "Alone", 1);
    EXPECT(flow_is_there(f, "/store/config/useLocalState"));
    replicas = replicas_found(f);
    replicas_cut(replicas);
    EXPECT(!flow_is_there(f, "/store/config/useLocalState"));
    replicas_fail_over(replicas);
    EXPECT(has_topic(f, "T") && has_topic(f, "Alone"));
    replicas_stop(replicas);
}

/* --- the state topic --- */

static int64_t last_state_record(struct replicas *replicas)
{
    struct store_entry entry;
    int64_t end = store_max_offset(replicas->leader, SLICE(STATE_TOPIC), 0);
    EXPECT_EQ(store_entries(replicas->leader, SLICE(STATE_TOPIC), 0, end - 1, 1, &entry), 1);
    return entry.log_offset;
}

struct locating {
    struct replicas *replicas;
    int64_t log_offset;
};

static void locate(void *ctx)
{
    struct locating *locating = ctx;
    locating->log_offset = last_state_record(locating->replicas);
}

TEST(failover_state, no_request_reads_the_state_topic)
{
    struct replicas *replicas = start(NULL);
    struct flow *f = replicas->flow;
    struct locating secret = {replicas};
    create_user(f);
    sim_call(f->loop, locate, &secret);
    struct view_message_header view = {.offset = secret.log_offset};
    struct send_back_header back = {.group = SLICE("G"), .offset = secret.log_offset};
    struct pop_header pop = pop_fields(f);
    pop.topic = SLICE(STATE_TOPIC);
    EXPECT_EQ(flow_code(f, REQUEST_VIEW_MESSAGE_BY_ID, &view_message_kind, &view, NULL, NULL),
              RESPONSE_SYSTEM_ERROR);
    EXPECT_EQ(flow_code(f, REQUEST_CONSUMER_SEND_MSG_BACK, &send_back_kind, &back, NULL, NULL),
              RESPONSE_SYSTEM_ERROR);
    char id[MESSAGE_ID_TEXT];
    struct addr host = {.port = FLOW_PORT};
    struct consume_directly_header direct = {
        .consumer_group = SLICE("G"),
        .client_id = SLICE("c"),
        .msg_id = slice_of(id, offset_id_format(&host, secret.log_offset, id)),
    };
    flow_subscribe(f, f->caller, "c", "G", "T", "*", 1);
    int32_t asking = caller_request(f->caller, REQUEST_CONSUME_MESSAGE_DIRECTLY,
                                    &consume_directly_kind, &direct, SLICE(""));
    EXPECT(!caller_asked(f->caller, REQUEST_CONSUME_MESSAGE_DIRECTLY, 100));
    EXPECT_EQ(await(f, asking, 100), RESPONSE_QUERY_NOT_FOUND);
    EXPECT_EQ(flow_pull(f, STATE_TOPIC, 0, 0, "*").code, RESPONSE_TOPIC_NOT_EXIST);
    EXPECT_EQ(pop_with(f, &pop).code, RESPONSE_TOPIC_NOT_EXIST);
    EXPECT(!reply_has(f, REQUEST_GET_ALL_TOPIC_CONFIG, NULL, NULL, STATE_TOPIC));
    replicas_stop(replicas);
}

static void put_record(const char *topic, struct slice body, int64_t log_offset, struct buf *out)
{
    struct message m = {.topic = slice_text(topic), .body = body};
    struct addr host = {.port = FLOW_PORT};
    struct record_place place = {.log_offset = log_offset, .store_host = &host};
    size_t size = record_size(&m, place.store_host);
    record_encode(&m, &place, size, buf_take(out, size));
}

static int32_t send_and_view(struct flow *f, struct buf *body, int64_t log_offset)
{
    struct send_header send = flow_send_fields("T", 0);
    struct view_message_header view = {.offset = log_offset};
    EXPECT_EQ(flow_send_header(f, REQUEST_SEND_MESSAGE, &send, buf_slice(body)).code, 0);
    buf_done(body);
    return flow_code(f, REQUEST_VIEW_MESSAGE_BY_ID, &view_message_kind, &view, NULL, NULL);
}

/* RP9: bytes in a body that look like a record could reach over a state record. */
TEST(failover_state, no_request_gets_a_record_that_encloses_another_at_its_own_offset)
{
    struct flow *f = flow_start(NULL);
    char long_topic[RECORD_TOPIC_MAX_V1 + 2] = {0};
    struct buf inner = BUF_EMPTY, outer = BUF_EMPTY;
    memset(long_topic, 'L', sizeof long_topic - 1);
    flow_make_topic(f, "T", 1);
    put_record("T", SLICE("a copy from elsewhere"), 12345, &outer);
    EXPECT_EQ(send_and_view(f, &outer, store_log_max(f->broker->store)), RESPONSE_SUCCESS);

    for (int is_long = 0; is_long <= 1; is_long++) {
        int64_t at = store_log_max(f->broker->store) + RECORD_HEAD_BYTES;
        put_record(is_long ? long_topic : "T", SLICE("m"), at + RECORD_HEAD_BYTES, &inner);
        put_record("T", buf_slice(&inner), at, &outer);
        buf_done(&inner);
        EXPECT_EQ(send_and_view(f, &outer, at), RESPONSE_SYSTEM_ERROR);
    }
    flow_stop(f);
}

TEST(failover_state, no_request_writes_or_deletes_the_state_topic)
{
    struct replicas *replicas = start(SETTINGS("validateSystemTopicWhenUpdateTopic=false"));
    struct flow *f = replicas->flow;
    EXPECT_EQ(flow_send(f, STATE_TOPIC, 0, "", "m").code, RESPONSE_NO_PERMISSION);
    EXPECT_EQ(await(f, begin_create(f, STATE_TOPIC), 1000), RESPONSE_INVALID_PARAMETER);
    EXPECT_EQ(await(f, begin_delete(f, STATE_TOPIC), 1000), RESPONSE_INVALID_PARAMETER);
    EXPECT_EQ(flow_code(f, REQUEST_CLEAN_UNUSED_TOPIC, NULL, NULL, NULL, NULL), RESPONSE_SUCCESS);
    EXPECT_EQ(flow_send(f, "rmq_sys_wheel_timer", 0,
                        "TIMER_OUT_MS=1;REAL_QID=0;REAL_TOPIC=" STATE_TOPIC, "not a batch")
                  .code,
              RESPONSE_SUCCESS);
    sim_run_for(f->sim, 3000);
    replicas_fail_over(replicas); /* fails if the topic is gone or holds that message */
    EXPECT(has_topic(f, "T"));
    replicas_stop(replicas);
}

TEST(failover_state, a_new_leader_does_not_write_a_table_again_that_its_file_has)
{
    struct replicas *replicas = start(NULL);
    struct sim_fs *disk = replicas->follower_disk;
    struct file_info before, after;
    sim_run_for(replicas->flow->sim, 20000);
    EXPECT_OK(fs_info(sim_fs_disk(disk), "/store/config/subscriptionGroup.json", &before));
    sim_fs_set_time(disk, before.modified_ms + 60000);
    replicas_fail_over(replicas);
    EXPECT_OK(fs_info(sim_fs_disk(disk), "/store/config/subscriptionGroup.json", &after));
    EXPECT_EQ(after.modified_ms, before.modified_ms);
    replicas_stop(replicas);
}

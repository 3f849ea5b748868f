/* Consumer groups and their subscription classes in a cluster that shares its definitions. */
#include "flow/consuming/classes_kit.h"
#include "flow/definitions/kinds_kit.h"
#include "meta/names.h"

#include <stdio.h>

#define GROUP "\"groupName\":\"G\""
#define POP_MODE "{'consumerGroup':'G','topic':'A','mode':'POP'}"
#define COMMIT "consumerGroup=G;topic=A;queueId=0;commitOffset=1"

static bool shows(struct managed *m, int group, int32_t code, const char *text)
{
    managed_do(m, group, code, "", NULL);
    return strstr(m->body, text);
}

static bool groups_show(struct managed *m, int group, const char *text)
{
    return shows(m, group, REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG, text);
}

static bool has_offsets(struct managed *m, int group)
{
    return shows(m, group, REQUEST_GET_ALL_CONSUMER_OFFSET, "A@G");
}

static bool is_forbidden(struct managed *m, int group)
{
    managed_do(m, group, REQUEST_UPDATE_AND_GET_GROUP_FORBIDDEN, "group=G;topic=A", NULL);
    return strstr(m->body, "\"readable\":false");
}

static void put_group(struct managed *m, int group, const char *body)
{
    kinds_change(m, group, REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "", body);
}

static struct managed *start_with_group(int groups, const char *const *settings)
{
    struct managed *m = managed_new(groups, 1, settings);
    kinds_put_topic(m, A, "A", CLASS_QUEUES, FOR_CLUSTER);
    put_group(m, A, "{'groupName':'G','retryMaxTimes':3}");
    return m;
}

TEST(shared_groups, a_mode_or_a_prohibition_creates_its_group)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_put_topic(m, A, "A", 1, FOR_CLUSTER);
    kinds_change(m, A, REQUEST_SET_MESSAGE_REQUEST_MODE, "", POP_MODE);
    EXPECT(groups_show(m, B, GROUP) && shows(m, B, REQUEST_GET_ALL_MESSAGE_REQUEST_MODE, "POP"));
    kinds_change(m, A, REQUEST_DELETE_SUBSCRIPTIONGROUP, "groupName=G;" FOR_CLUSTER, NULL);
    kinds_change(m, A, REQUEST_UPDATE_AND_GET_GROUP_FORBIDDEN, "group=G;topic=A;readable=false",
                 NULL);
    EXPECT(is_forbidden(m, B));
    managed_free(m);
}

TEST(shared_groups, settings_prohibitions_and_modes_reach_absent_and_new_groups)
{
    struct managed *m = start_with_group(2, NULL);
    managed_kill(m, B);
    managed_do(m, A, REQUEST_UPDATE_AND_GET_GROUP_FORBIDDEN, "group=G;topic=A;readable=false",
               NULL);
    managed_do(m, A, REQUEST_SET_MESSAGE_REQUEST_MODE, "", POP_MODE);
    put_group(m, A, "{'groupName':'G','retryMaxTimes':5}");
    for (int group = B; group <= C; group++) {
        managed_start(m, group);
        EXPECT(groups_show(m, group, "\"retryMaxTimes\":5") && is_forbidden(m, group));
        EXPECT(shows(m, group, REQUEST_GET_ALL_MESSAGE_REQUEST_MODE, "POP"));
    }
    kinds_change(m, C, REQUEST_UPDATE_AND_GET_GROUP_FORBIDDEN, "group=G;topic=A;readable=true",
                 NULL);
    EXPECT(!is_forbidden(m, A));
    kinds_change(m, C, REQUEST_DELETE_SUBSCRIPTIONGROUP, "groupName=G;" FOR_CLUSTER, NULL);
    EXPECT(!shows(m, A, REQUEST_GET_ALL_MESSAGE_REQUEST_MODE, "POP"));
    managed_free(m);
}

TEST(shared_groups, the_second_request_of_a_loop_changes_nothing)
{
    static const struct {
        int32_t code;
        const char *fields, *body;
    } requests[] = {
        {REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "",
         "{'groupName':'G','attributes':{'+priority.factor':'5'}}"},
        {REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "",
         "{'groupName':'G','attributes':{'-priority.factor':''}}"},
        {REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, "",
         "{'groupConfigList':[{'groupName':'H'},{'groupName':'I'}]}"},
        {REQUEST_SET_MESSAGE_REQUEST_MODE, "", POP_MODE},
        {REQUEST_UPDATE_AND_GET_GROUP_FORBIDDEN, "group=G;topic=A;readable=false"},
    };
    struct managed *m = start_with_group(2, NULL);
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        int64_t before = managed_report(m, A).sequence;
        managed_do(m, A, requests[i].code, requests[i].fields, requests[i].body);
        int64_t after = managed_report(m, A).sequence;
        kinds_change(m, B, requests[i].code, requests[i].fields, requests[i].body);
        EXPECT(after > before);
        EXPECT_EQ(managed_report(m, B).sequence, after);
    }
    managed_free(m);
}

TEST(shared_groups, mqadmin_deletes_one_part_and_with_the_last_the_group)
{
    struct managed *m = start_with_group(2, NULL);
    for (int group = A; group <= B; group++)
        managed_do(m, group, REQUEST_UPDATE_CONSUMER_OFFSET, COMMIT, NULL);
    kinds_change(m, A, REQUEST_DELETE_SUBSCRIPTIONGROUP, "groupName=G;cleanOffset=true", NULL);
    EXPECT(!groups_show(m, A, GROUP) && !has_offsets(m, A) && groups_show(m, B, GROUP));
    kinds_change(m, B, REQUEST_DELETE_SUBSCRIPTIONGROUP, "groupName=G", NULL);
    EXPECT(!groups_show(m, B, GROUP) && has_offsets(m, B));
    managed_start(m, C);
    EXPECT(!groups_show(m, C, GROUP));
    managed_free(m);
}

TEST(shared_groups, a_deletion_takes_the_offsets_and_dead_letters_of_a_group_that_was_down)
{
    for (int cleans = 0; cleans < 2; cleans++) {
        struct managed *m = start_with_group(2, NULL);
        managed_do(m, B, REQUEST_UPDATE_CONSUMER_OFFSET, COMMIT, NULL);
        kinds_put_topic(m, B, "%DLQ%G", 1, "");
        managed_kill(m, B);
        managed_do(m, A, REQUEST_DELETE_SUBSCRIPTIONGROUP,
                   cleans ? "groupName=G;cleanOffset=true;" FOR_CLUSTER
                          : "groupName=G;" FOR_CLUSTER,
                   NULL);
        if (cleans) put_group(m, A, "{'groupName':'G'}");
        managed_start(m, B);
        managed_settle(m);
        EXPECT_EQ(groups_show(m, B, GROUP), cleans);
        EXPECT_EQ(has_offsets(m, B), !cleans);
        EXPECT_EQ(kinds_queues(m, B, "%DLQ%G"), -1);
        managed_free(m);
    }
}

TEST(shared_groups, a_group_with_the_longest_name_can_be_deleted)
{
    char name[GROUP_NAME_MAX + 1] = "", text[256];
    struct managed *m = managed_new(2, 1, NULL);
    memset(name, 'g', GROUP_NAME_MAX);
    snprintf(text, sizeof text, "{'groupName':'%s'}", name);
    put_group(m, A, text);
    snprintf(text, sizeof text, "groupName=%s;cleanOffset=true;" FOR_CLUSTER, name);
    kinds_change(m, A, REQUEST_DELETE_SUBSCRIPTIONGROUP, text, NULL);
    EXPECT(!groups_show(m, B, name));
    managed_free(m);
}

TEST(shared_groups, a_deletion_leaves_the_dead_letters_that_its_user_may_not_delete)
{
    static const char *const settings[] = {"authenticationEnabled=true",
                                           "authorizationEnabled=true", ROOT_USER, NULL};
    struct managed *m = managed_new(1, 1, settings);
    m->user = "root";
    signed_add_user(managed_flow(m, A)->caller, "owner", "Group:G", NULL);
    for (int is_denied = 0; is_denied < 2; is_denied++) {
        put_group(m, A, "{'groupName':'G'}");
        kinds_put_topic(m, A, "%DLQ%G", 1, "");
        if (is_denied) {
            managed_do(m, A, REQUEST_AUTH_CREATE_ACL, "subject=User:owner",
                       "{'policies':[{'entries':[{'resource':'Topic:%DLQ%G',"
                       "'actions':['Delete'],'decision':'Deny'}]}]}");
        }
        m->user = "owner";
        kinds_change(m, A, REQUEST_DELETE_SUBSCRIPTIONGROUP, "groupName=G;" FOR_CLUSTER, NULL);
        m->user = "root";
        EXPECT(!groups_show(m, A, GROUP));
        EXPECT_EQ(kinds_queues(m, A, "%DLQ%G"), is_denied ? 1 : -1);
    }
    managed_free(m);
}

TEST(shared_groups, a_group_that_was_stopped_for_being_slow_can_be_enabled_from_anywhere)
{
    static const char *const settings[] = {"disableConsumeIfConsumerReadSlowly=true",
                                           "consumerFallbehindThreshold=1", NULL};
    struct managed *m = start_with_group(2, settings);
    for (int i = 0; i < 3; i++)
        kinds_send(m, B, "A", 0, "x");
    kinds_change(m, B, REQUEST_PULL_MESSAGE,
                 "consumerGroup=G;topic=A;queueId=0;queueOffset=0;maxMsgNums=1;sysFlag=4;"
                 "commitOffset=0;suspendTimeoutMillis=0;subscription=*;subVersion=0",
                 NULL);
    EXPECT(groups_show(m, B, "\"consumeEnable\":false"));
    EXPECT(!groups_show(m, A, "\"consumeEnable\":false"));
    put_group(m, A, "{'groupName':'G','retryMaxTimes':3}");
    EXPECT(!groups_show(m, B, "\"consumeEnable\":false"));
    managed_free(m);
}

TEST(shared_groups, adoption_takes_the_first_settings_and_all_prohibitions_and_modes)
{
    struct managed *m = kinds_start_alone();
    put_group(m, A, "{'groupName':'G','retryMaxTimes':3}");
    put_group(m, B, "{'groupName':'G','retryMaxTimes':5}");
    kinds_put_topic(m, B, "A", 1, "");
    managed_do(m, B, REQUEST_UPDATE_AND_GET_GROUP_FORBIDDEN, "group=G;topic=A;readable=false",
               NULL);
    managed_do(m, B, REQUEST_SET_MESSAGE_REQUEST_MODE, "", POP_MODE);
    kinds_adopt(m);
    EXPECT(managed_has_logged(m, "definitions.conflict kind=group name=\"G\""));
    for (int group = A; group <= B; group++) {
        EXPECT(groups_show(m, group, "\"retryMaxTimes\":3") && is_forbidden(m, group));
        EXPECT(shows(m, group, REQUEST_GET_ALL_MESSAGE_REQUEST_MODE, "POP"));
    }
    managed_free(m);
}

/* --- consumers --- */

static const char *const isolating[] = {"subscriptionConsistency=isolate", NULL};

/* The subscription is also the client's id. */
static struct class_consumer join(struct managed *m, int group, const char *subscription)
{
    struct managed_replica *leader = managed_leader(m, group);
    struct class_consumer c = {
        .flow = &leader->flow,
        .caller = caller_open(m->sim, m->client_loop, leader->ip, FLOW_PORT),
        .id = subscription,
        .type = CONSUME_PASSIVELY,
        .model = MODEL_CLUSTERING,
    };
    memset(c.offsets, -1, sizeof c.offsets);
    EXPECT_EQ(consumer_subscribe(&c, subscription), 0);
    return c;
}

static void add_two_classes(struct managed *m, int group)
{
    struct class_consumer x = join(m, group, "A:x"), y = join(m, group, "A:y");
    consumer_leave(&x);
    consumer_leave(&y);
    managed_settle(m);
}

TEST(shared_groups, a_heartbeat_creates_its_group_and_class_while_etcd_is_down)
{
    struct managed *m = managed_new(2, 1, isolating);
    fake_etcd_stop(m->etcd);
    int64_t began_ms = sim_now_ms(m->sim);
    struct class_consumer x = join(m, A, "A:x");
    EXPECT(sim_now_ms(m->sim) - began_ms < 200);
    consumer_leave(&x);
    EXPECT(!groups_show(m, B, GROUP));
    kinds_heal(m);
    EXPECT(groups_show(m, B, GROUP));
    managed_free(m);
}

TEST(shared_groups, an_automatic_group_does_not_replace_a_configured_one)
{
    struct managed *m = managed_new(2, 1, NULL);
    kinds_cut_off(m, B);
    put_group(m, A, "{'groupName':'G','retryMaxTimes':3}");
    struct class_consumer x = join(m, B, "A:x");
    consumer_leave(&x);
    kinds_heal(m);
    for (int group = A; group <= B; group++)
        EXPECT(groups_show(m, group, "\"retryMaxTimes\":3"));
    managed_free(m);
}

TEST(shared_groups, each_class_reads_a_new_group_from_the_start_even_if_the_others_are_down)
{
    struct managed *m = start_with_group(1, isolating);
    add_two_classes(m, A);
    managed_kill(m, A);
    managed_start(m, B);
    kinds_send(m, B, "A", 0, "y");
    kinds_send(m, B, "A", 0, "x");
    struct class_consumer x = join(m, B, "A:x");
    EXPECT_TEXT(slice_text(consumer_poll(&x)), "x");
    struct class_consumer y = join(m, B, "A:y");
    EXPECT_TEXT(slice_text(consumer_poll(&y)), "y");
    consumer_leave(&x);
    consumer_leave(&y);
    managed_free(m);
}

TEST(shared_groups, a_new_broker_group_keeps_the_messages_of_a_version_that_connects_later)
{
    struct managed *m = start_with_group(1, NULL);
    struct class_consumer running[] = {join(m, A, "A:x"), join(m, A, "A:x||y")};
    managed_start(m, B);
    managed_settle(m);
    kinds_send(m, B, "A", 0, "y");
    struct class_consumer old = join(m, B, "A:x");
    EXPECT_TEXT(slice_text(consumer_poll(&old)), "");
    managed_settle(m);
    EXPECT_TEXT(slice_text(consumer_poll(&old)), "");
    consumer_leave(&old);
    struct class_consumer new = join(m, B, "A:x||y");
    EXPECT_TEXT(slice_text(consumer_poll(&new)), "y");
    consumer_leave(&new);
    for (int i = 0; i < 2; i++)
        consumer_leave(&running[i]);
    managed_free(m);
}

TEST(shared_groups, an_offline_group_starts_a_new_broker_group_at_its_first_message)
{
    struct managed *m = start_with_group(1, NULL);
    kinds_change(m, A, REQUEST_UPDATE_CONSUMER_OFFSET, COMMIT, NULL);
    managed_start(m, B);
    kinds_send(m, B, "A", 0, "x");
    managed_settle(m);
    EXPECT(shows(m, B, REQUEST_GET_ALL_CONSUMER_OFFSET, "\"A@G\":{0:0"));
    managed_free(m);
}

TEST(shared_groups, a_dropped_class_goes_on_a_group_that_was_down_and_can_return)
{
    struct managed *m = start_with_group(2, isolating);
    add_two_classes(m, A);
    add_two_classes(m, B);
    struct drop_class_header drop = {.consumer_group = SLICE("G"),
                                     .class_id =
                                         classes_of(managed_flow(m, A)).classes.items[1].id};
    managed_kill(m, B);
    for (int i = 0; i < 2; i++)
        EXPECT_EQ(flow_code(managed_flow(m, A), REQUEST_DROP_SUBSCRIPTION_CLASS, &drop_class_kind,
                            &drop, "", NULL),
                  0);
    managed_start(m, B);
    managed_settle(m);
    for (int group = A; group <= B; group++)
        EXPECT_EQ(classes_of(managed_flow(m, group)).classes.count, 1);
    add_two_classes(m, B);
    put_group(m, A, "{'groupName':'G'}");
    EXPECT_EQ(classes_of(managed_flow(m, B)).classes.count, 2);
    managed_free(m);
}

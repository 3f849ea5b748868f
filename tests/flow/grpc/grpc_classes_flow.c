/* The three consistency modes for gRPC consumers, behind a proxy with two brokers. */
#include "flow/grpc/grpc_world.h"

#include "base/log.h"
#include "codec/body/body_classes.h"

#include <stdio.h>

enum { MESSAGES = 8 };

static struct grpc_world *start(const char *mode)
{
    char setting[64];
    const char *const settings[] = {setting, NULL};
    snprintf(setting, sizeof setting, "subscriptionConsistency=%s", mode);
    struct grpc_world *w =
        grpc_world_start(&(struct world_options){.seed = 1, .brokers = 2, .broker = settings});
    world_topic(w, "A", 2, "");
    world_topic(w, "B", 2, "");
    return w;
}

/* Subscribes to `tags` of the topic, and to all of `second_topic` unless that is NULL. */
static void subscribe(struct grpc_world *w, const char *client, const char *topic, const char *tags,
                      const char *second_topic)
{
    struct v2_filter_expression filter = {V2_FILTER_TYPE_TAG, slice_text(tags)};
    struct v2_subscription_entry entries[] = {
        {world_name(w, topic), &filter},
        {second_topic ? world_name(w, second_topic) : NULL, NULL},
    };
    struct v2_subscription subscription = {
        .group = world_name(w, "G"),
        .subscriptions = {entries, second_topic ? 2 : 1},
    };
    struct v2_settings settings = {
        .has_client_type = true,
        .client_type = V2_CLIENT_TYPE_SIMPLE_CONSUMER,
        .pub_sub_case = V2_SETTINGS_SUBSCRIPTION,
        .subscription = &subscription,
    };
    EXPECT(world_command(w, world_settings(w, client, &settings), WORLD_WAIT_MS));
}

static void send_tagged(struct grpc_world *w, const char *topic, const char *tag, int count)
{
    for (int i = 0; i < count; i++) {
        struct v2_message *m = world_message(w, topic, tag);
        m->system_properties->tag = slice_text(tag);
        EXPECT_EQ(world_send(w, m)->status->code, V2_CODE_OK);
    }
}

static struct grpc_client_call *begin_receive(struct grpc_world *w, const char *client,
                                              const char *topic, const char *tags)
{
    struct v2_filter_expression filter = {V2_FILTER_TYPE_TAG, slice_text(tags)};
    struct v2_receive_message_request request = world_receive_request(w, "G", topic);
    request.filter_expression = &filter;
    return world_begin(w, client, "ReceiveMessage", "30S", &v2_receive_message_request_pb,
                       &request);
}

static struct world_received receive(struct grpc_world *w, const char *client, const char *topic,
                                     const char *tags)
{
    return world_received(w, begin_receive(w, client, topic, tags), WORLD_WAIT_MS);
}

/* Receives and acknowledges until nothing is left; returns how many messages came. */
static size_t drain(struct grpc_world *w, const char *client, const char *topic, const char *tags)
{
    size_t count = 0;
    for (;;) {
        struct world_received got = receive(w, client, topic, tags);
        if (got.code == V2_CODE_MESSAGE_NOT_FOUND) return count;
        EXPECT_EQ(got.code, V2_CODE_OK);
        for (size_t i = 0; i < got.count; i++) {
            EXPECT_EQ(world_ack(w, client, "G", got.messages[i]), V2_CODE_OK);
        }
        count += got.count;
    }
}

static void terminate(struct grpc_world *w, const char *client)
{
    struct v2_notify_client_termination_request request = {.group = world_name(w, "G")};
    WORLD_CALL(w, client, "NotifyClientTermination", notify_client_termination, &request);
    sim_run_for(w->sim, 1000);
}

static struct class_list classes_at(struct grpc_world *w, int broker)
{
    struct get_classes_header header = {.consumer_group = SLICE("G")};
    struct class_list list;
    struct answer *a = caller_call(w->brokers[broker].caller, REQUEST_GET_SUBSCRIPTION_CLASSES,
                                   &get_classes_kind, &header, SLICE(""));
    struct slice body = arena_copy(&w->arena, a->frame.body);
    EXPECT_OK(bean_decode(&class_list_bean, body, &w->arena, "classes", &list));
    answer_free(a);
    return list;
}

TEST(grpc_classes, share_delivers_each_message_once_while_a_tag_is_added)
{
    struct grpc_world *w = start("share");
    subscribe(w, "old", "A", "x", NULL);
    subscribe(w, "new", "A", "x||y", NULL);
    send_tagged(w, "A", "y", MESSAGES);
    send_tagged(w, "A", "x", MESSAGES);
    EXPECT_EQ(drain(w, "old", "A", "x"), MESSAGES);
    EXPECT_EQ(drain(w, "new", "A", "x||y"), MESSAGES);
    EXPECT_EQ(classes_at(w, 0).classes.items[0].variants.count, 2);
    terminate(w, "old");
    sim_run_for(w->sim, 65000);
    EXPECT_EQ(classes_at(w, 0).classes.count, 0);
    grpc_world_stop(w);
}

TEST(grpc_classes, share_wakes_a_waiting_receive_for_a_message_that_another_has_passed_on)
{
    struct grpc_world *w = start("share");
    subscribe(w, "old", "A", "x", NULL);
    subscribe(w, "new", "A", "x||y", NULL);
    struct grpc_client_call *old = begin_receive(w, "old", "A", "x");
    struct grpc_client_call *new = begin_receive(w, "new", "A", "x||y");
    sim_run_for(w->sim, 1000);
    send_tagged(w, "A", "y", 1);
    EXPECT_EQ(world_received(w, new, 500).count, 1);
    send_tagged(w, "A", "x", 1);
    EXPECT_EQ(world_received(w, old, 500).count, 1);
    grpc_world_stop(w);
}

TEST(grpc_classes, isolate_delivers_each_tag_and_all_brokers_give_a_class_the_same_id)
{
    struct grpc_world *w = start("isolate");
    subscribe(w, "cx", "A", "x", NULL);
    subscribe(w, "cy", "A", "y", NULL);
    send_tagged(w, "A", "x", MESSAGES);
    send_tagged(w, "A", "y", MESSAGES);
    EXPECT_EQ(drain(w, "cx", "A", "x"), MESSAGES);
    EXPECT_EQ(drain(w, "cy", "A", "y"), MESSAGES);
    struct class_list a = classes_at(w, 0), b = classes_at(w, 1);
    EXPECT_EQ(a.classes.count, 2);
    EXPECT(slice_eq(a.classes.items[1].id, b.classes.items[1].id));
    EXPECT_TEXT(a.classes.items[1].clients.items[0], "cy");
    terminate(w, "cy");
    EXPECT_EQ(classes_at(w, 1).classes.items[1].clients.count, 0);
    grpc_world_stop(w);
}

TEST(grpc_classes, waiting_receives_of_two_classes_both_get_a_message_and_only_one_its_retry)
{
    struct grpc_world *w = start("isolate");
    subscribe(w, "c1", "A", "*", NULL);
    subscribe(w, "c2", "A", "*", "B");
    struct grpc_client_call *first = begin_receive(w, "c1", "A", "*");
    struct grpc_client_call *second = begin_receive(w, "c2", "A", "*");
    sim_run_for(w->sim, 500);
    send_tagged(w, "A", "x", 1);
    struct world_received acknowledged = world_received(w, first, WORLD_WAIT_MS);
    EXPECT_EQ(acknowledged.count, 1);
    EXPECT_EQ(world_received(w, second, WORLD_WAIT_MS).count, 1);
    EXPECT_EQ(world_ack(w, "c1", "G", acknowledged.messages[0]), V2_CODE_OK);
    sim_run_for(w->sim, 35000);
    EXPECT_EQ(drain(w, "c1", "A", "*"), 0);
    EXPECT_EQ(drain(w, "c2", "A", "*"), 1);
    grpc_world_stop(w);
}

TEST(grpc_classes, the_proxy_renews_one_message_separately_for_each_class)
{
    struct grpc_world *w = start("isolate");
    subscribe(w, "c1", "A", "*", NULL);
    subscribe(w, "c2", "A", "*", "B");
    send_tagged(w, "A", "x", 1);
    struct v2_receive_message_request request = world_receive_request(w, "G", "A");
    request.auto_renew = true;
    struct world_received first = world_receive(w, "c1", &request);
    EXPECT_EQ(world_receive(w, "c2", &request).count, 1);
    EXPECT_EQ(world_ack(w, "c1", "G", first.messages[0]), V2_CODE_OK);
    terminate(w, "c2"); /* the proxy gives its message back */
    subscribe(w, "c3", "A", "*", "B");
    EXPECT_EQ(drain(w, "c3", "A", "*"), 1);
    sim_run_for(w->sim, 65000);
    EXPECT_EQ(drain(w, "c1", "A", "*"), 0);
    grpc_world_stop(w);
}

TEST(grpc_classes, a_topic_that_a_client_adds_without_new_settings_widens_its_class)
{
    struct grpc_world *w = start("isolate");
    subscribe(w, "c", "A", "*", NULL);
    EXPECT_EQ(drain(w, "c", "B", "*"), 0);
    send_tagged(w, "B", "x", MESSAGES);
    EXPECT_EQ(drain(w, "c", "B", "*"), MESSAGES);
    struct class_list list = classes_at(w, 0);
    EXPECT_EQ(list.classes.count, 1);
    EXPECT_EQ(list.classes.items[0].filters.count, 2);
    grpc_world_stop(w);
}

TEST(grpc_classes, reject_refuses_another_topic_until_the_first_client_has_left)
{
    struct grpc_world *w = start("reject");
    subscribe(w, "c1", "A", "*", NULL);
    subscribe(w, "c2", "B", "*", NULL);
    struct world_received refused = receive(w, "c2", "B", "*");
    EXPECT_EQ(refused.code, V2_CODE_BAD_REQUEST);
    EXPECT(memmem(refused.text.p, refused.text.n, "client \"c1\"", 11));
    EXPECT_EQ(drain(w, "c1", "A", "*"), 0);
    terminate(w, "c1");
    EXPECT_EQ(drain(w, "c2", "B", "*"), 0);
    grpc_world_stop(w);
}

static void count_warning(void *ctx, enum log_level level, const char *text)
{
    (void)level;
    *(int *)ctx += strstr(text, "subscription.inconsistent") && strstr(text, "client=\"c2\"") &&
                   strstr(text, "skylark admin group update G --consistency share");
}

TEST(grpc_classes, warn_logs_different_topics_once_on_each_broker)
{
    int warnings = 0;
    struct log_sink sink = {LOG_WARN, count_warning, &warnings};
    struct grpc_world *w = start("warn");
    log_set_sink(&sink);
    subscribe(w, "c1", "A", "*", NULL);
    subscribe(w, "c2", "B", "*", NULL);
    size_t received = drain(w, "c2", "B", "*");
    log_set_sink(NULL);
    EXPECT_EQ(received, 0);
    EXPECT_EQ(warnings, 2);
    grpc_world_stop(w);
}

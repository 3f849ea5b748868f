/* The route table with 1,000 groups of three replicas and 100,000 topics. The tests check results;
 * bench/cluster-model measures the costs. */
#include "namesrv/route_table.h"

#include "kit/test.h"

#include <stdio.h>

enum {
    GROUPS = 1000,
    REPLICAS = 3,
    TOPICS = 100000, /* Topic t is on groups t and t + 1, modulo GROUPS. */
    TOPICS_PER_GROUP = 2 * TOPICS / GROUPS,
    TIMEOUT_MS = 120000,
};

struct name {
    char text[24];
};

static struct slice format_name(struct name *name, const char *prefix, int number)
{
    snprintf(name->text, sizeof name->text, "%s%d", prefix, number);
    return slice_text(name->text);
}

static int conn_of(int group, int replica)
{
    return group * REPLICAS + replica;
}

/* Every group has the topic "common", and is a cluster of its own. */
static void register_replica(struct route_table *t, int group, int replica, int64_t now_ms)
{
    static struct name names[TOPICS_PER_GROUP];
    static struct topic_config topics[1 + TOPICS_PER_GROUP];
    struct data_version version = {.state_version = 1};
    struct register_body body = {.table = {.version = &version, .topics = {topics, 0}}};
    topics[0] = (struct topic_config){.name = SLICE("common"), .read_queues = group, .perm = 6};
    for (int i = 0; !replica && i < TOPICS_PER_GROUP; i++) {
        int topic = i / 2 * GROUPS + (group + GROUPS - i % 2) % GROUPS;
        topics[1 + i] = topics[0];
        topics[1 + i].name = format_name(&names[i], "t", topic);
        body.table.topics.count = 1 + TOPICS_PER_GROUP;
    }
    struct name cluster, name, address;
    struct registration registration = {
        .cluster = format_name(&cluster, "c", group),
        .group = format_name(&name, "g", group),
        .address = format_name(&address, "host:", conn_of(group, replica)),
        .id = replica,
        .timeout_ms = TIMEOUT_MS,
        .knows_acting_master = true,
        .enable_acting_master = true,
        .delete_missing = true,
        .conn_id = conn_of(group, replica),
        .body = &body,
    };
    struct master master;
    EXPECT_EQ(route_table_register(t, &registration, now_ms, &master), REGISTERED);
}

static void register_groups(struct route_table *t, int count, int64_t now_ms)
{
    for (int i = 0; i < count * REPLICAS; i++)
        register_replica(t, i / REPLICAS, i % REPLICAS, now_ms);
}

static size_t count_topics(const struct route_table *t)
{
    struct arena arena = ARENA_EMPTY;
    struct topic_list list;
    route_table_topics(t, TOPICS_ALL, SLICE(""), &arena, &list);
    arena_done(&arena);
    return list.topics.count;
}

/* The groups below `count` are in the route, in order. Those below `read_only` have no master. */
static void expect_common_route(const struct route_table *t, int count, int read_only)
{
    struct arena arena = ARENA_EMPTY;
    struct route_question question = {.topic = SLICE("common")};
    struct topic_route route;
    EXPECT(route_table_route(t, &question, &arena, &route));
    EXPECT_EQ(route.queues.count, count);
    for (int i = 0; i < count; i++) {
        struct name name;
        EXPECT(slice_eq(route.queues.items[i].broker, format_name(&name, "g", i)));
        EXPECT_EQ(route.queues.items[i].read_queues, i);
        EXPECT_EQ(route.queues.items[i].perm, i < read_only ? PERM_READ : PERM_READ | PERM_WRITE);
        EXPECT_EQ(route.brokers.items[i].addresses.count, REPLICAS - (i < read_only));
    }
    arena_done(&arena);
}

static void expect_topics_on_two_groups(const struct route_table *t)
{
    for (int topic = 0; topic < TOPICS; topic++) {
        struct arena arena = ARENA_EMPTY;
        struct name name;
        struct route_question question = {.topic = format_name(&name, "t", topic)};
        struct topic_route route;
        EXPECT(route_table_route(t, &question, &arena, &route));
        EXPECT_EQ(route.queues.count, 2);
        EXPECT_EQ(route.queues.items[0].read_queues + route.queues.items[1].read_queues,
                  topic % GROUPS + (topic + 1) % GROUPS);
        arena_done(&arena);
    }
}

static void expect_one_cluster_per_group(const struct route_table *t)
{
    struct arena arena = ARENA_EMPTY;
    struct cluster_info info;
    route_table_clusters(t, &arena, &info);
    EXPECT_EQ(info.clusters.count, GROUPS);
    for (int i = 0; i < GROUPS; i++) {
        struct name name;
        EXPECT(slice_eq(info.clusters.items[i].name, format_name(&name, "c", i)));
        EXPECT_EQ(info.clusters.items[i].texts.count, 1);
        EXPECT(slice_eq(info.clusters.items[i].texts.items[0], format_name(&name, "g", i)));
    }
    arena_done(&arena);
}

TEST(route_scale, repeated_registrations_and_closing_clients_change_nothing)
{
    struct route_table *t = route_table_new(NULL, NULL);
    register_groups(t, GROUPS, 0);
    uint64_t generation = route_table_generation(t);
    register_groups(t, GROUPS, 30000);
    for (int client = 0; client < 50000; client++)
        EXPECT_EQ(route_table_conn_closed(t, GROUPS * REPLICAS + client), 0);
    EXPECT_EQ(route_table_expire(t, 30000 + TIMEOUT_MS), 0);
    EXPECT_EQ(route_table_generation(t), generation);
    EXPECT_EQ(count_topics(t), TOPICS + 1);
    expect_common_route(t, GROUPS, 0);
    expect_topics_on_two_groups(t);
    expect_one_cluster_per_group(t);
    route_table_free(t);
}

TEST(route_scale, groups_leave_by_silence_disconnection_and_request_with_their_own_topics)
{
    enum { HALF = GROUPS / 2 };
    struct route_table *t = route_table_new(NULL, NULL);
    register_groups(t, GROUPS, 0);
    register_groups(t, HALF, 30000);
    EXPECT_EQ(route_table_expire(t, TIMEOUT_MS + 1), HALF * REPLICAS);
    EXPECT_EQ(count_topics(t), (HALF + 1) * (TOPICS / GROUPS) + 1);
    expect_common_route(t, HALF, 0);
    EXPECT_EQ(route_table_master_lost_ms(t, SLICE("common")), INT64_MIN);
    for (int group = 0; group < HALF; group++) {
        EXPECT_EQ(route_table_conn_closed(t, conn_of(group, 0)), 1);
        route_table_note_losses(t, TIMEOUT_MS + group);
    }
    expect_common_route(t, HALF, HALF);
    EXPECT_EQ(route_table_master_lost_ms(t, SLICE("t7")), TIMEOUT_MS + 8);
    for (int group = 0; group < HALF; group++) {
        struct name name, address;
        EXPECT(route_table_unregister(t, format_name(&name, "g", group),
                                      format_name(&address, "host:", conn_of(group, 1)), 1));
        EXPECT_EQ(route_table_conn_closed(t, conn_of(group, 1)), 0);
        EXPECT_EQ(route_table_conn_closed(t, conn_of(group, 2)), 1);
    }
    route_table_note_losses(t, TIMEOUT_MS + GROUPS);
    EXPECT_EQ(route_table_brokers(t), 0);
    EXPECT_EQ(count_topics(t), 0);
    route_table_free(t);
}

#include "codec/logical_route.h"

#include "kit/test.h"

#define ROUTE(mappings) SLICE("{'topicQueueMappingByBroker':{" mappings "}}")

static err_t build(struct slice body, struct arena *arena, struct logical_route *out)
{
    struct topic_route route;
    EXPECT_OK(topic_route_decode(body, arena, &route));
    return logical_route_build(&route, arena, out);
}

TEST(logical_route, the_old_claim_gets_sends_and_the_new_one_leads)
{
    struct arena arena = ARENA_EMPTY;
    struct logical_route route;
    EXPECT_OK(build(ROUTE("'new':{'bname':'new','epoch':2,'totalQueues':3,'currIdMap':{0:0}},"
                          "'old':{'bname':'old','epoch':1,'totalQueues':2,'currIdMap':{0:0,1:1}}"),
                    &arena, &route));
    EXPECT_TEXT(route.name, "__syslo__global__");
    EXPECT_EQ(route.count, 3);
    EXPECT_TEXT(route.queues[0].writer, "old");
    EXPECT_TEXT(route.queues[0].leader, "new");
    EXPECT_TEXT(route.queues[1].leader, "old");
    EXPECT(!route.queues[2].leader.p && !route.queues[2].writer.p);
    EXPECT(logical_route_find(&route, route.name, 2));
    EXPECT(!logical_route_find(&route, route.name, 3));
    EXPECT(!logical_route_find(&route, SLICE("old"), 0));
    arena_done(&arena);
}

TEST(logical_route, impossible_ids_are_ignored_and_too_many_queues_refused)
{
    struct arena arena = ARENA_EMPTY;
    struct logical_route route;
    EXPECT_OK(build(ROUTE("'b':{'bname':'b','totalQueues':1,'currIdMap':{'-1':0,'1':0}}"), &arena,
                    &route));
    EXPECT_EQ(route.count, 1);
    EXPECT(!route.queues[0].leader.p);
    err_t e = build(ROUTE("'b':{'bname':'b','totalQueues':65537}"), &arena, &route);
    EXPECT_EQ(err_code(e), ERR_BODY);
    err_free(e);
    arena_done(&arena);
}

#include "failover/front_route.h"

#include "codec/remoting/requests.h"
#include "kit/test.h"

#define SERVING .has_broker = true, .is_serving = true

TEST(front_route, each_request_has_its_route)
{
    static const struct {
        struct route_facts facts;
        enum front_route route;
    } rows[] = {
        {{REQUEST_SEND_MESSAGE, SERVING}, ROUTE_BROKER},
        {{REQUEST_SEND_MESSAGE, SERVING, .has_held = true}, ROUTE_QUEUE},
        {{REQUEST_SEND_MESSAGE, SERVING, .is_after_stall = true}, ROUTE_QUEUE},
        {{REQUEST_SEND_MESSAGE, .has_broker = true}, ROUTE_QUEUE},
        {{REQUEST_SEND_MESSAGE, .authenticates = true}, ROUTE_QUEUE},
        {{REQUEST_GET_REFUSALS}, ROUTE_REFUSALS},
        {{REQUEST_GET_REFUSALS, SERVING}, ROUTE_BROKER},
        {{REQUEST_DECLARE_ORIGIN}, ROUTE_QUEUE},
        {{REQUEST_DECLARE_ORIGIN, .authenticates = true}, ROUTE_DECLARATION},
        {{REQUEST_DECLARE_ORIGIN, .authenticates = true, SERVING}, ROUTE_BROKER},
        {{REQUEST_DECLARE_ORIGIN, .authenticates = true, SERVING, .has_held = true},
         ROUTE_DECLARATION},
        {{REQUEST_HEART_BEAT}, ROUTE_MEMBERSHIP},
        {{REQUEST_UNREGISTER_CLIENT}, ROUTE_MEMBERSHIP},
        {{REQUEST_HEART_BEAT, .is_active = true}, ROUTE_QUEUE},
        {{REQUEST_HEART_BEAT, .is_forwarded = true}, ROUTE_QUEUE},
        {{REQUEST_HEART_BEAT, .has_broker = true}, ROUTE_QUEUE},
        {{REQUEST_HEART_BEAT, SERVING}, ROUTE_BROKER},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (front_route_choose(&rows[i].facts) != rows[i].route) fail_msg("row %zu", i);
    }
}

TEST(front_route, no_request_overtakes_a_held_one_or_reaches_a_broker_that_does_not_serve)
{
    static const int32_t codes[] = {REQUEST_SEND_MESSAGE, REQUEST_GET_REFUSALS,
                                    REQUEST_DECLARE_ORIGIN, REQUEST_HEART_BEAT};
    for (unsigned n = 0; n < 4u << 7; n++) {
        struct route_facts f = {codes[n >> 7], n & 1, n & 2, n & 4, n & 8, n & 16, n & 32, n & 64};
        enum front_route route = front_route_choose(&f);
        EXPECT_EQ(route == ROUTE_BROKER, f.is_serving && !f.has_held && !f.is_after_stall);
        if (f.code == REQUEST_SEND_MESSAGE) EXPECT(route == ROUTE_BROKER || route == ROUTE_QUEUE);
        if (route == ROUTE_MEMBERSHIP) EXPECT(!f.has_broker);
    }
}

TEST(front_route, the_owner_sees_a_change_of_role_always_and_the_rest_while_no_broker_serves)
{
    EXPECT(front_route_asks_owner(REQUEST_NOTIFY_BROKER_ROLE_CHANGED, true));
    EXPECT(front_route_asks_owner(REQUEST_SEND_MESSAGE, false));
    EXPECT(!front_route_asks_owner(REQUEST_SEND_MESSAGE, true));
    EXPECT(!front_route_asks_owner(REQUEST_GET_REFUSALS, false));
}

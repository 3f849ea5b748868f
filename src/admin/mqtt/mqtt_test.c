/* The states of a cluster that real processes reach only rarely. */
#include "admin/two_masters_fixture.h"

#define ANSWERS(...) ((struct line[]){__VA_ARGS__, {0}})
#define STATE(json)                                                                                \
    {                                                                                              \
        REQUEST_GET_MQTT_STATE, 0, json                                                            \
    }
#define RUNNING STATE("{'state':'running','service':{'gateways':1}}")

TEST(mqtt_admin, two_session_brokers_are_a_finding_and_neither_is_guessed)
{
    struct cluster *c = two_masters_start(ANSWERS(RUNNING), ANSWERS(RUNNING));
    EXPECT_PARTS(c, "doctor", ADMIN_FAILED,
                 "wrong MQTT session broker a b holds MQTT sessions too");
    EXPECT_PARTS(c, "mqtt status", ADMIN_FINE, "state several");
    EXPECT_PARTS(c, "mqtt kick c", ADMIN_USAGE, "choose one with --cluster or --broker");
    EXPECT(!cluster_asked(c, A, REQUEST_MQTT_KICK) && !cluster_asked(c, B, REQUEST_MQTT_KICK));
    EXPECT_PARTS(c, "mqtt kick c -b 10.0.0.3:1", ADMIN_FINE, "client disconnected");
    EXPECT(cluster_asked(c, B, REQUEST_MQTT_KICK));
    cluster_stop(c);
}

TEST(mqtt_admin, failures_conflicts_and_backlogs_are_findings)
{
    struct cluster *c = two_masters_start(
        ANSWERS(STATE("{'state':'failed','reason':'disk full','conflict':'b was named'}")),
        ANSWERS(STATE("{'state':'unused','sessionBroker':'a','feedBacklogBytes':9,"
                      "'transferError':'refused','transfersDropped':2}")));
    EXPECT_PARTS(c, "doctor", ADMIN_FAILED, "wrong MQTT a disk full",
                 "wrong MQTT session broker a b was named",
                 "look MQTT backlog b feed: 9 bytes, outbox: 0 messages; refused", "given up: 2");
    EXPECT_PARTS(c, "mqtt status", ADMIN_FAILED, "a serves no MQTT clients now: disk full");
    cluster_stop(c);
}

TEST(mqtt_admin, passes_over_a_java_broker_and_empty_pages)
{
    struct cluster *c = two_masters_start(
        ANSWERS({REQUEST_GET_MQTT_STATE, RESPONSE_REQUEST_CODE_NOT_SUPPORTED, "unknown"}),
        ANSWERS(RUNNING, STATE("{'rows':[],'nextCursor':'p1'}"),
                STATE("{'rows':[{'clientId':'late'}]}")));
    EXPECT_PARTS(c, "mqtt sessions", ADMIN_FINE, "\nlate ", "nextCursor -");
    EXPECT_PARTS(c, "mqtt status -b 10.0.0.2:1", ADMIN_FAILED, "it is a Java broker");
    cluster_stop(c);
}

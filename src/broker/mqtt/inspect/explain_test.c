#include "broker/mqtt/inspect/explain.h"

#include "kit/test.h"

TEST(mqtt_explain, names_how_a_filter_nearly_matches)
{
    static const struct {
        const char *filter, *topic, *note;
    } rows[] = {
        {"a/+/c", "a/b/c", "matches"},
        {"$share/g/a/#", "a", "matches"},
        {"/a/b", "a/b", "slash"},
        {"a/b", "a/b/", "slash"},
        {"A/+", "a/b", "case"},
        {"a/b ", "a/b", "spaces"},
        {"a/*", "a/b/c", "wildcards are + and #"},
        {"a/+", "a/b/c", "fewer levels"},
        {"a/b/+", "a/b", "more levels"},
        {"#", "$a/b", "leading $"},
        {"a/8/#", "a/7/c", "one level"},
        {"x", "a", NULL},
        {"x/#", "a/b", NULL},
        {"a/x/y", "a/b/c", NULL},
        {"a/x", "a/b/c", NULL},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *note = explain_filter(slice_text(rows[i].filter), slice_text(rows[i].topic));
        if (rows[i].note ? !note || !strstr(note, rows[i].note) : note != NULL)
            fail_msg("%s and %s: %s", rows[i].filter, rows[i].topic, note ? note : "unrelated");
    }
}

static void expect_cause(const struct explain_facts *facts, const char *cause, const char *part)
{
    struct buf text = BUF_EMPTY;
    assert_string_equal(explain_session(facts, &text), cause);
    buf_put_u8(&text, 0);
    if (!strstr((const char *)text.p, part)) fail_msg("no \"%s\" in: %s", part, text.p);
    buf_done(&text);
}

TEST(mqtt_explain, gives_the_most_basic_cause_first)
{
    struct mqtt_subscription_info subscription = {.filter = SLICE("A/b"), .shared_members = 2};
    struct mqtt_session_detail session = {.subscriptions = &subscription};
    struct explain_facts facts = {SLICE("c"), .topic = SLICE("a/b"), .store_topic = SLICE("a")};
    expect_cause(&facts, "no_session", "Client \"c\" has no session");
    facts.session = &session;
    facts.permission = EXPLAIN_DENIED;
    expect_cause(&facts, "no_permission", "lacks Sub on the RocketMQ topic a.");
    facts.permission = EXPLAIN_NOT_CHECKED;
    expect_cause(&facts, "no_subscription", "Not checked");
    session.subscription_count = 1;
    expect_cause(&facts, "no_match", "its filter \"A/b\" differs in upper and lower case");
    subscription.filter = SLICE("$share/g/a/b");
    session.last_disconnect = SLICE("it was silent");
    expect_cause(&facts, "offline", "last connection ended: it was silent.");
    session.info.conn = &session;
    session.wait = MQTT_WAIT_ACKNOWLEDGEMENTS;
    expect_cause(&facts, "window_full", "must acknowledge");
    session.wait = MQTT_WAIT_READER;
    expect_cause(&facts, "not_reading", "does not read");
    session.wait = MQTT_WAIT_CONFIRMATION;
    expect_cause(&facts, "unconfirmed", "replicas");
    session.wait = MQTT_WAIT_DISK;
    expect_cause(&facts, "reading_disk", "disk");
    session.wait = MQTT_WAIT_NOTHING;
    expect_cause(&facts, "shared", "one member");
    subscription = (struct mqtt_subscription_info){SLICE("a/#"), .no_local = true};
    expect_cause(&facts, "none", "its own messages");
    session.info.dropped = 3;
    session.dropped[MQTT_DROP_QUEUE_FULL] = 2;
    session.dropped[MQTT_DROP_EXPIRED] = 1;
    expect_cause(&facts, "dropped", "(mqttMaxQueuedMessages); 1 because their expiry");
}

TEST(mqtt_explain, knows_that_p2p_needs_no_subscription)
{
    struct mqtt_session_detail session = {.info.conn = &session};
    struct explain_facts facts = {SLICE("c"), &session, SLICE("a/p2p/c")};
    expect_cause(&facts, "no_subscription", "no subscriptions");
    facts.has_p2p = true;
    expect_cause(&facts, "none", "nothing holds");
    facts.topic = SLICE("/a/p2p/c");
    expect_cause(&facts, "none", "nothing holds");
    facts.topic = SLICE("a/p2p/d");
    expect_cause(&facts, "no_subscription", "no subscriptions");
}

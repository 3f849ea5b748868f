"""Subscriptions, topic filters and shared subscriptions: sections 3.8 to 3.11, 4.7 and 4.8."""

from mqtt import wire
from mqtt.statements.case import MALFORMED, PROTOCOL_ERROR, assert_pending, case, payloads

BAD_TOPIC = MALFORMED, PROTOCOL_ERROR, 0x90


@case(v3="3.8.3-3", v5="3.8.3-2")
def subscribe_without_a_filter(t):
    t.rejects(wire.subscribe(t.level, 1, []))


@case(v3="3.10.3-2", v5="3.10.3-2")
def unsubscribe_without_a_filter(t):
    t.rejects(wire.unsubscribe(t.level, 1, []))


@case(v3="3.8.3-4", v5="3.8.3.1")
def invalid_subscription_options(t):
    t.rejects(t.encode_subscribe(options=3))
    t.rejects(t.encode_subscribe(options=0x30))


@case(v3="3.8.3-4", v5="3.8.3-5")
def reserved_subscription_options(t):
    for bit in range(6 if t.is_v5 else 2, 8):
        t.rejects(t.encode_subscribe(options=1 << bit))


@case(v3="3.8.4-4 3.8.4-5 3.9.3-1 3.9.3-2", v5="3.8.4-5 3.8.4-6 3.8.4-7 3.9.3-1 3.9.3-2")
def several_filters_in_one_subscribe(t):
    client, levels = t.client(), [2, 0, 1, 1, 0]
    assert client.subscribe_all([(t.below(n), qos) for n, qos in enumerate(levels)]) == levels
    for number, qos in enumerate(levels):
        t.publish("x", 2, t.below(number))
        assert client.message().qos == qos


@case(v3="3.8.4-6", v5="3.8.4-8")
def delivery_has_the_lower_qos(t):
    subscribers = [t.subscriber(granted) for granted in (0, 1, 2)]
    for qos in (0, 1, 2):
        t.publish("x", qos)
        assert [client.message().qos for client in subscribers] == [0, min(qos, 1), qos]


@case(v3="3.8.4-3", v5="3.8.4-3 3.8.4-4")
def same_filter_replaces_the_subscription(t):
    t.publish("retained", 2, retain=True)
    client = t.client()
    for qos in (2, 0, 1):
        client.subscribe(t.topic, qos)
        t.publish("live", 2)
        found = sorted((m.payload, m.qos) for m in client.messages(2) + client.drain())
        assert found == [(b"live", qos), (b"retained", qos)]


@case(v3="3.8.4-3", v5="3.8.4-4")
def replacing_a_subscription_loses_nothing(t):
    client, publisher = t.subscriber(1), t.client()
    for number in range(15):
        publisher.send(wire.publish(t.level, t.topic, str(number), 1, id=number + 1))
        client.subscribe(t.below("#"), 1)
    assert payloads(client.messages(15)) == [str(number) for number in range(15)]


@case(v3="3.3.5-1", v5="3.3.4-2")
def overlapping_subscriptions_have_the_highest_qos(t):
    clients = [t.client(), t.client()]
    clients[0].subscribe_all([(t.below("#"), 2), (t.below("+"), 1)])
    clients[1].subscribe_all([(t.below("#"), 1), (t.below("+"), 2)])
    t.publish("x", 2, t.below("a"))
    for client in clients:
        found = sorted(message.qos for message in client.drain())
        assert found in ([2], [1, 2]), f"copies with QoS {found}"


@case(v5="3.3.4-3 3.3.4-4 3.3.4-5")
def overlapping_subscription_identifiers(t):
    client = t.subscriber(1, t.below("+"))
    client.subscribe(t.below("#"), 1, {"subscription_ids": [1]})
    client.subscribe(t.below("a"), 1, {"subscription_ids": [268435455]})
    client.subscribe(t.below("b"), 1, {"subscription_ids": [3]})
    t.publish("x", topic=t.below("a"))
    found = [id for m in client.drain() for id in m.properties.get("subscription_ids", [])]
    assert sorted(found) == [1, 268435455], f"identifiers {found}"


@case(v5="3.3.4-3 3.8.4-3")
def subscription_identifier_follows_the_subscription(t):
    t.publish("retained", retain=True)
    client = t.client()
    for properties in ({"subscription_ids": [5]}, {"subscription_ids": [200]}, {}):
        client.subscribe(t.topic, 1, properties)
        t.publish("live")
        assert [message.properties for message in client.messages(2)] == [properties] * 2


@case(v5="3.8.2.1.2")
def invalid_subscription_identifier(t):
    t.rejects(t.encode_subscribe(properties={"subscription_ids": [0]}))
    t.rejects(t.encode_subscribe(properties={"subscription_ids": [1, 2]}))


@case(v5="3.8.3-3")
def no_local(t):
    client, other = t.subscriber(1 | wire.NO_LOCAL), t.subscriber()
    client.publish(t.topic, "own", 1)
    t.publish("foreign")
    assert_pending(client, "foreign")
    assert_pending(other, "own", "foreign")


@case(v3="3.10.4-1 3.10.4-2 3.10.4-5", v5="3.10.4-1 3.10.4-2 3.10.4-5")
def unsubscribe_compares_filters_exactly(t):
    client = t.subscriber(1, t.below("a/+"))
    for other in ("a/b", "a/#", "#", "A/+", "a/+/"):
        client.unsubscribe(t.below(other))
    t.publish("before", topic=t.below("a/b"))
    assert client.message().payload == b"before"
    client.unsubscribe(t.below("a/+"))
    t.publish("after", topic=t.below("a/b"))
    assert_pending(client)


@case(v3="3.10.4-6", v5="3.10.4-6 3.11.3-1 3.11.3-2")
def several_filters_in_one_unsubscribe(t):
    client = t.client()
    client.subscribe_all([(t.below(level), 1) for level in "abc"])
    reasons = client.unsubscribe(*(t.below(level) for level in "axca"))
    assert reasons == ([0, 0x11, 0, 0x11] if t.is_v5 else [])
    for level in "abc":
        t.publish(level, topic=t.below(level))
    assert_pending(client, "b")


@case(v3="3.10.4-3", v5="3.10.4-3")
def unsubscribe_completes_started_deliveries(t):
    client = t.subscriber(persistent=True)
    t.publish("1", 1)
    t.publish("2", 2)
    client.messages(2, acknowledge=False)
    client.unsubscribe(t.below("#"))
    client.drop()
    assert payloads(t.resume(client).messages(2)) == ["1", "2"]


def check_matching(t, topics, expected):
    """`expected` has, for each filter, the topics that match it. Other cases' topics may too."""
    subscribers = {filter: t.subscriber(0, filter) for filter in expected}
    for topic in topics:
        t.publish(t.topic, topic=topic)
    for filter, subscriber in subscribers.items():
        found = [m.topic for m in subscriber.drain() if m.payload == t.topic.encode()]
        assert sorted(found) == sorted(expected[filter]), f"{filter} matched {found}"


def check_matching_below(t, topics, expected):
    expected = {t.below(filter): [*map(t.below, found)] for filter, found in expected.items()}
    check_matching(t, [*map(t.below, topics)], expected)


@case(v3="3.3.2-3 4.7.1.2", v5="3.3.2-3 4.7.1.2")
def multi_level_wildcard(t):
    matches = {"a/#": ["a", "a/", "a/b", "a/b/c"], "a/b/#": ["a/b", "a/b/c"], "+/b/c/#": ["a/b/c"]}
    check_matching_below(t, ["a", "a/", "a/b", "a/b/c", "ab", "b/a"], matches)


@case(v3="3.3.2-3 4.7.1-3", v5="3.3.2-3 4.7.1-2")
def single_level_wildcard(t):
    matches = {"+": ["", "a"], "a/+": ["a/", "a/b"], "a/+/c": ["a//c", "a/b/c"], "/+": ["/a"]}
    matches["+/+"] = ["a/", "a/b", "/a"]
    check_matching_below(t, ["", "a", "a/", "a/b", "a//c", "a/b/c", "/a"], matches)


@case(v3="4.7.2-1", v5="4.7.2-1")
def leading_wildcard_skips_dollar_topics(t):
    plain, empty, dollar, inner = (f"{first}/{t.topic}" for first in ("a", "", "$a", "a$"))
    matches = {"#": [plain, empty, inner], f"+/{t.topic}": [plain, empty, inner], "$a/#": [dollar]}
    check_matching(t, [plain, empty, dollar, inner], matches)


@case(v3="4.7.2-1", v5="4.7.2-1")
def leading_wildcard_skips_retained_dollar_topics(t):
    for first in ("a", "$a"):
        t.publish(first, topic=f"{first}/{t.topic}", retain=True)
    assert payloads(t.subscriber(filter=f"+/{t.topic}").drain()) == ["a"]
    assert payloads(t.subscriber(filter=f"$a/{t.topic}").drain()) == ["$a"]


@case(v3="4.7.3-4", v5="4.7.3-4")
def topics_are_not_normalized(t):
    topics = ["a", "A", "a ", "a/", "/a", "./a", "%61", "\u00e9", "e\u0301", "\U0001f426"]
    check_matching_below(t, topics, {topic: [topic] for topic in topics})


@case(v3="3.3.2-2 4.7.1-1", v5="3.3.2-2 4.7.0-1")
def wildcard_in_a_topic_name(t):
    for levels in ("#", "+", "a+b", "a#/b"):
        t.rejects(t.encode_publish(t.below(levels)), *BAD_TOPIC)


@case(v3="4.7.1-2 4.7.1-3", v5="4.7.1-1 4.7.1-2")
def misplaced_wildcard_in_a_filter(t):
    for levels in ("#/a", "a#", "#a", "##", "#/", "a+", "+a", "++", "a/+b/c"):
        t.rejects_filter(t.below(levels))


@case(v3="4.7.3-1", v5="4.7.3-1")
def empty_topic_or_filter(t):
    t.rejects(t.encode_publish(""), *BAD_TOPIC)
    t.rejects_filter("")


@case(v3="4.7.3-3", v5="4.7.3-3")
def long_topic_arrives_whole_or_is_refused(t):
    subscriber = t.subscriber()
    for size in (4000, 65535):
        topic = t.below("").ljust(size, "x")
        reply = t.try_publish(topic)
        is_delivered = reply and reply.reason == 0
        assert is_delivered or size == 65535
        assert [message.topic for message in subscriber.drain()] == [topic] * bool(is_delivered)


def member(t, qos=1, name="g", **fields):
    return t.subscriber(qos, f"$share/{name}/{t.topic}/#", **fields)


@case(v5="4.8.2")
def each_shared_subscription_gets_one_copy(t):
    members, other_group, plain = [member(t), member(t)], member(t, name="h"), t.subscriber()
    sent = [str(number) for number in range(10)]
    for payload in sent:
        t.publish(payload)
    assert sorted(payloads(members[0].drain() + members[1].drain())) == sent
    assert sorted(payloads(other_group.drain())) == payloads(plain.drain()) == sent


@case(v5="4.8.2")
def shared_subscription_gets_no_retained_message(t):
    t.publish("x", retain=True)
    assert_pending(member(t))


@case(v5="4.8.2 3.10.4-2")
def shared_subscription_ends_with_its_last_member(t):
    leaving, staying = member(t), member(t)
    assert leaving.unsubscribe(f"$share/g/{t.topic}/#") == [0]
    for payload in "ab":
        t.publish(payload)
    assert payloads(staying.messages(2)) == ["a", "b"] and leaving.drain() == []
    staying.disconnect()
    t.publish("unheard")
    assert_pending(member(t))


@case(v5="4.8.2-1 4.8.2-2")
def invalid_share_name(t):
    for name in ("", "+", "#", "a+b"):
        t.rejects_filter(f"$share/{name}/{t.topic}")


@case(v5="4.8.2-2")
def share_name_without_a_filter(t):
    t.rejects_filter(f"$share/{t.topic}")
    t.rejects_filter(f"$share/{t.topic}/")


@case(v5="3.8.3-4")
def no_local_on_a_shared_subscription(t):
    t.rejects(t.encode_subscribe(f"$share/g/{t.topic}", wire.NO_LOCAL))


@case(v5="4.8.2-3")
def each_member_has_its_own_qos(t):
    members = [member(t, qos) for qos in (0, 1, 2)]
    for _ in range(9):
        t.publish("x", 2)
    found = [(qos, message.qos) for qos, client in enumerate(members) for message in client.drain()]
    assert len(found) == 9 and all(granted == qos for granted, qos in found), found


def start_shared_delivery(t, qos):
    """Returns a member with an unacknowledged message, that message, and a second member."""
    first = member(t, qos, persistent=True)
    t.publish("x", qos)
    return first, first.message(acknowledge=False), member(t, qos)


@case(v5="4.8.2-4")
def shared_qos_2_message_returns_to_its_member(t):
    first, message, second = start_shared_delivery(t, 2)
    first.drop()
    assert_pending(second)
    again = t.resume(first).message()
    assert (again.id, again.payload, again.dup) == (message.id, b"x", True)


@case(v5="4.8.2-5")
def shared_qos_2_message_ends_with_its_member(t):
    first, _, second = start_shared_delivery(t, 2)
    first.disconnect(0, {"session_expiry": 0})
    assert_pending(second)


@case(v5="4.8.2-6")
def refused_shared_message_is_discarded(t):
    for qos, kind in ((1, wire.PUBACK), (2, wire.PUBREC)):
        first, message, second = start_shared_delivery(t, qos)
        first.send(wire.ack(kind, message.id, 0x80))
        assert first.disconnect(0, {"session_expiry": 0}) == []
        assert_pending(second)
        second.disconnect()

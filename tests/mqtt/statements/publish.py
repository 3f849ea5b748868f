"""PUBLISH: flags, retained messages and properties, section 3.3."""

import time

from mqtt import wire
from mqtt.statements.case import MALFORMED, PROTOCOL_ERROR, assert_pending, case, payloads

ALIAS_INVALID = 0x94


@case(v3="3.3.1-4", v5="3.3.1-4")
def qos_3(t):
    t.rejects(t.encode_publish(qos=3))


@case(v3="3.3.1-2", v5="3.3.1-2")
def dup_with_qos_0(t):
    t.rejects(t.encode_publish(dup=True))


@case(v3="3.3.1-3 4.3.2-1 4.3.3-1", v5="3.3.1-3 4.3.2-2 4.3.3-2")
def dup_is_not_forwarded(t):
    subscriber = t.subscriber()
    for qos in (1, 2):
        t.publish("x", qos, dup=True)
        message = subscriber.message()
        assert (message.qos, message.dup) == (qos, False)


@case(v3="3.3.3", v5="3.3.3")
def payload_is_any_bytes(t):
    subscriber = t.subscriber()
    for payload in (b"", bytes(range(256)), "\u2605\r\n\t\u2600".encode(), b"\xff" * 70000):
        t.publish(payload)
        assert subscriber.message().payload == payload


@case(v3="3.3.5-2")
def forbidden_publish_is_acknowledged_or_closes(t):
    subscriber = t.subscriber(filter=f"$SYS/{t.topic}")
    t.try_publish(f"$SYS/{t.topic}")
    assert_pending(subscriber)


@case(v3="3.3.1-5 3.3.1-6 3.3.1-8", v5="3.3.1-5 3.3.1-9")
def retained_message_keeps_its_qos(t):
    for qos in (0, 1, 2):
        t.publish(str(qos), qos, t.below(qos), retain=True)
    for granted in (0, 1, 2):
        subscriber = t.subscriber(granted)
        found = sorted((m.topic, m.qos, m.retain) for m in subscriber.messages(3))
        assert found == [(t.below(qos), min(qos, granted), True) for qos in (0, 1, 2)]
        assert_pending(subscriber)


@case(v3="3.3.1-5 3.3.1-7", v5="3.3.1-5")
def retained_message_is_replaced(t):
    for qos in (2, 1, 0):
        t.publish(str(qos), qos, retain=True)
        assert payloads(t.subscriber().drain()) == [str(qos)]


@case(v3="3.3.1-6", v5="3.3.1-9")
def retained_messages_match_the_filter(t):
    for levels in ("a", "a/b", "a/b/c", "x/b", "a/"):
        t.publish(levels, topic=t.below(levels), retain=True)
    for filter, expected in {"a/#": "a a/ a/b a/b/c", "+/b": "a/b x/b", "+": "a", "b": ""}.items():
        assert sorted(payloads(t.subscriber(filter=t.below(filter)).drain())) == expected.split()


@case(v3="3.3.1-10 3.3.1-11", v5="3.3.1-6 3.3.1-7")
def empty_payload_deletes_the_retained_message(t):
    subscriber = t.subscriber()
    t.publish("x", retain=True)
    t.publish("", retain=True)
    assert_pending(subscriber, "x", "")
    assert_pending(t.subscriber())


@case(v3="3.3.1-12", v5="3.3.1-8")
def other_messages_leave_the_retained_one(t):
    t.publish("retained", retain=True)
    t.publish("plain")
    t.publish("")
    t.publish("plain", topic=t.below("a"))
    assert payloads(t.subscriber().drain()) == ["retained"]


@case(v3="3.1.2-7", v5="4.1")
def retained_message_outlives_its_session(t):
    client = t.client(persistent=True)
    client.publish(t.topic, "x", 1, retain=True)
    t.client(client.client_id).disconnect()
    assert t.subscriber().message().payload == b"x"


@case(v3="3.3.1-9", v5="3.3.1-12")
def live_message_has_no_retain_flag(t):
    subscriber = t.subscriber()
    t.publish("x", retain=True)
    assert not subscriber.message().retain


@case(v5="3.3.1-13")
def retain_as_published(t):
    subscriber = t.subscriber(1 | wire.RETAIN_AS_PUBLISHED)
    for retain in (True, False):
        t.publish("x", retain=retain)
        assert subscriber.message().retain == retain


@case(v5="3.3.1-9 3.3.1-10 3.3.1-11")
def retain_handling(t):
    t.publish("x", retain=True)
    for option, counts in {
        0: [1, 1],
        wire.RETAINED_IF_NEW: [1, 0],
        wire.RETAINED_NEVER: [0, 0],
    }.items():
        client = t.client()
        for count in counts:
            client.subscribe(t.topic, 1 | option)
            assert len(client.drain()) == count, option


PROPERTIES = {
    "payload_format": 1,
    "content_type": "text/plain; charset=utf-8",
    "response_topic": "replies/\u00e4",
    "correlation_data": bytes(range(256)),
    "user": [("z", "1"), ("a", ""), ("z", "0"), ("", "\u4e2d"), ("z", "1"), ("TAGS", "a=b;c")],
}


@case(v5="3.3.2-4 3.3.2-15 3.3.2-16 3.3.2-17 3.3.2-18 3.3.2-20")
def properties_are_forwarded(t):
    live, absent = t.subscriber(), t.subscriber(persistent=True)
    absent.disconnect()
    t.publish("x", properties=PROPERTIES, retain=True)
    for subscriber in (live, t.resume(absent), t.subscriber()):
        assert subscriber.message().properties == PROPERTIES
    t.publish("x")
    assert live.message().properties == {}


@case(v3="3.3.2", v5="3.3.2")
def message_reaches_the_other_protocol_level(t):
    subscriber = t.subscriber(level=wire.V3 if t.is_v5 else wire.V5)
    t.publish("x", 2, properties=PROPERTIES)
    message = subscriber.message()
    assert (message.topic, message.payload, message.properties) == (t.topic, b"x", {})


@case(v5="3.3.2-14")
def response_topic_with_a_wildcard(t):
    for topic in ("a/#", "a/+"):
        packet = t.encode_publish(properties={"response_topic": topic})
        t.rejects(packet, MALFORMED, PROTOCOL_ERROR, 0x90)


@case(v5="3.3.4-6")
def publish_with_a_subscription_identifier(t):
    t.rejects(t.encode_publish(properties={"subscription_ids": [1]}))


@case(v5="3.3.2-5 3.3.2-6")
def queued_and_retained_messages_expire(t):
    absent = t.subscriber(persistent=True)
    absent.disconnect()
    for expiry in (1, 600):
        t.publish("x", topic=t.below(expiry), retain=True, properties={"message_expiry": expiry})
    time.sleep(3)
    for subscriber in (t.resume(absent), t.subscriber()):
        (message,) = subscriber.drain()
        assert message.topic == t.below(600) and 500 < message.properties["message_expiry"] <= 598


@case(v5="3.3.2-12")
def every_topic_alias_up_to_the_maximum(t):
    subscriber, client = t.subscriber(), t.client()
    aliases = range(1, client.connack.properties["topic_alias_maximum"] + 1)
    aliases = sorted({*aliases[:20], *aliases[-20:]})
    for alias in aliases:
        client.publish(t.below(alias), properties={"topic_alias": alias})
    for alias in aliases:
        client.publish("", properties={"topic_alias": alias})
    found = [message.topic for message in subscriber.messages(2 * len(aliases))]
    assert found and found == [t.below(alias) for alias in aliases] * 2


@case(v5="3.3.2.3.4")
def topic_alias_is_reassigned(t):
    subscriber, client = t.subscriber(), t.client()
    for topic in (t.below("a"), t.below("b"), ""):
        client.publish(topic, properties={"topic_alias": 1})
    assert [m.topic for m in subscriber.messages(3)] == [t.below(level) for level in "abb"]


@case(v5="3.3.2-8 3.3.2-9 3.2.2-17")
def topic_alias_out_of_range(t):
    for alias in (0, t.client().connack.properties["topic_alias_maximum"] + 1):
        packet = t.encode_publish(properties={"topic_alias": alias})
        t.rejects(packet, ALIAS_INVALID, PROTOCOL_ERROR)


@case(v5="3.3.2-7")
def topic_alias_ends_with_the_connection(t):
    client = t.client(persistent=True)
    client.publish(t.topic, "x", 1, properties={"topic_alias": 1})
    packet = t.encode_publish("", properties={"topic_alias": 1})
    t.rejects(packet, ALIAS_INVALID, PROTOCOL_ERROR, client=t.resume(client))


@case(v5="3.1.2-26 3.1.2-27 3.3.2-11")
def server_keeps_to_the_clients_alias_maximum(t):
    limits = {0: t.subscriber(), 2: t.subscriber(properties={"topic_alias_maximum": 2})}
    for number in range(8):
        t.publish("x", topic=t.below(number % 4), properties={"topic_alias": 5})
    for limit, subscriber in limits.items():
        aliases = {message.properties.get("topic_alias") for message in subscriber.messages(8)}
        assert aliases <= {None, *range(1, limit + 1)}, aliases


@case(v5="3.1.2-24 3.1.2-25")
def message_above_the_clients_maximum_is_dropped(t):
    """With a Receive Maximum of 1, a dropped message that stayed in flight would block the next."""
    limits = {"maximum_packet_size": 100, "receive_maximum": 1}
    small, other = t.subscriber(properties=limits, persistent=True), t.subscriber()
    fitting = 100 - len(wire.publish(t.level, t.topic, "", 1))
    for size in (fitting + 1, fitting):
        t.publish("x" * size)
    size = small.message().size
    assert size == 100, f"received {size} bytes"
    assert [message.size for message in other.messages(2)] == [101, 100]
    small.disconnect()
    assert_pending(t.resume(small))

"""Chapters 1 and 2: strings, integers, the fixed header, packet identifiers and properties."""

from mqtt import wire
from mqtt.statements.case import (
    MALFORMED,
    PING,
    PROTOCOL_ERROR,
    assert_pending,
    case,
    is_accepted,
    payloads,
)

# A stray continuation byte, a cut sequence, an overlong form, a surrogate, and beyond U+10FFFF.
NOT_UTF8 = [b"a\x80", b"a\xe2\x82", b"\xc0\xaf", b"\xed\xa0\x80", b"\xf4\x90\x80\x80"]
BAD_TOPIC = MALFORMED, PROTOCOL_ERROR, 0x90


def with_flags(packet, flags):
    return bytes([packet[0] & 0xF0 | flags]) + packet[1:]


@case(v3="1.5.3-1 3.3.2-1 4.8.0-1", v5="1.5.4-1 3.3.2-1 4.13.1-1 4.13.2-1 3.14.2-1 3.14.2-2")
def topic_must_be_utf8(t):
    for bad in NOT_UTF8:
        t.rejects(t.encode_publish(bad), *BAD_TOPIC)


@case(v3="3.8.3-1 3.10.3-1", v5="3.8.3-1 3.10.3-1")
def filter_must_be_utf8(t):
    for bad in NOT_UTF8:
        t.rejects(t.encode_subscribe(bad))
        t.rejects(wire.unsubscribe(t.level, 1, [bad]))


@case(v3="3.1.3-4", v5="3.1.3-4 3.1.3-8")
def client_id_must_be_utf8(t):
    for bad in [*NOT_UTF8, b"a\0b"]:
        t.rejects_connect(t.encode_connect(bad), MALFORMED, 0x85)


@case(v3="3.1.3-10", v5="3.1.3-11")
def will_topic_must_be_utf8(t):
    for bad in [*NOT_UTF8, b"a\0b"]:
        t.rejects_connect(t.encode_connect(will=wire.Will(bad)), *BAD_TOPIC)


@case(v3="3.1.3-11", v5="3.1.3-12")
def user_name_must_be_utf8(t):
    for bad in [*NOT_UTF8, b"a\0b"]:
        t.rejects_connect(t.encode_connect(user=bad), MALFORMED, 0x86)


@case(v5="1.5.7-1 3.3.2-13 3.3.2-19")
def properties_must_be_utf8(t):
    for bad in (b"\xed\xa0\x80", b"a\0"):
        t.rejects(t.encode_publish(properties={"user": [(bad, "value")]}))
        t.rejects(t.encode_publish(properties={"user": [("name", bad)]}))
        t.rejects(t.encode_publish(properties={"response_topic": bad}))
        t.rejects(t.encode_publish(properties={"content_type": bad}))


@case(v3="1.5.3-2 4.7.3-2", v5="1.5.4-2 4.7.3-2")
def topics_have_no_null_character(t):
    t.rejects(t.encode_publish(t.below("a\0b")), *BAD_TOPIC)
    t.rejects(t.encode_subscribe(t.below("a\0b")))


@case(v3="1.5.3-3", v5="1.5.4-3")
def byte_order_mark_is_kept(t):
    marked = "\ufeff" + t.topic
    with_mark, without = t.subscriber(filter=marked), t.subscriber()
    t.publish("x", topic=marked)
    assert with_mark.message().topic == marked
    assert_pending(without)


@case(v3="2.2.3", v5="1.5.5-1")
def remaining_length_at_each_size(t):
    subscriber = t.subscriber(0)
    overhead = len(wire.publish(t.level, t.topic)) - 2
    for length, length_bytes in ((127, 1), (128, 2), (16383, 2), (16384, 3)):
        t.publish(b"x" * (length - overhead), 0)
        assert subscriber.message().size == 1 + length_bytes + length


@case(v3="2.2.3", v5="1.5.5")
def remaining_length_has_at_most_four_bytes(t):
    t.rejects(b"\xc0\x80\x80\x80\x80\x00")


@case(v5="1.5.5-1")
def integers_must_be_in_shortest_form(t):
    t.rejects(wire.frame(wire.PUBLISH, wire.text(t.topic) + b"\x80\x00"))
    t.rejects(b"\xc0\x80\x00")


@case(v3="2.2.1", v5="2.1.2")
def reserved_packet_types(t):
    t.rejects(b"\x00\x00")
    t.rejects(b"\xf0\x00")


@case(v3="4.8.0-1", v5="4.13.1-1")
def packets_that_only_a_server_sends(t):
    empty = wire.encode_properties(t.level, None)
    t.rejects(wire.frame(wire.CONNACK, b"\0\0" + empty))
    t.rejects(wire.frame(wire.SUBACK, b"\0\1" + empty + b"\0"))
    t.rejects(wire.frame(wire.UNSUBACK, b"\0\1" + empty + b"\0" * t.is_v5))
    t.rejects(wire.frame(wire.PINGRESP))


@case(v3="2.2.2-1 2.2.2-2", v5="2.1.3-1")
def reserved_flags_of_connect(t):
    for flags in (1, 2, 4, 8):
        t.rejects_connect(with_flags(t.encode_connect(), flags))


@case(v3="2.2.2-1 2.2.2-2", v5="2.1.3-1")
def reserved_flags_of_ping_and_acknowledgements(t):
    for packet in (PING, *(wire.ack(kind, 1) for kind in (wire.PUBACK, wire.PUBREC, wire.PUBCOMP))):
        for flags in (1, 2, 8):
            t.rejects(with_flags(packet, flags))


@case(v3="3.6.1-1 3.8.1-1 3.10.1-1", v5="3.6.1-1 3.8.1-1 3.10.1-1")
def flags_of_pubrel_subscribe_and_unsubscribe(t):
    unsubscribe = wire.unsubscribe(t.level, 1, [t.topic])
    for packet in (wire.ack(wire.PUBREL, 1), t.encode_subscribe(), unsubscribe):
        for flags in (0, 3, 6, 10):
            t.rejects(with_flags(packet, flags))


@case(v3="3.14.1-1", v5="3.14.1-1")
def reserved_flags_of_disconnect(t):
    """The connection closes either way. Only the will shows that the packet did not count."""
    subscriber = t.subscriber()
    client = t.client(will=wire.Will(t.topic, "will"))
    t.rejects(with_flags(wire.disconnect(), 1), MALFORMED, client=client)
    assert_pending(subscriber, "will")


@case(v5="3.15.1-1")
def reserved_flags_of_auth(t):
    t.rejects(wire.frame(wire.AUTH, flags=1))


@case(v3="2.3.1-1", v5="2.2.1-3")
def packet_identifier_zero(t):
    t.rejects(t.encode_publish(qos=1, id=0))
    t.rejects(t.encode_publish(qos=2, id=0))
    t.rejects(t.encode_subscribe(id=0))
    t.rejects(wire.unsubscribe(t.level, 0, [t.topic]))


@case(v3="2.3.1-5 4.3.1-1 3.3.1-2", v5="2.2.1-2 2.2.2-1 4.3.1-1 3.3.1-2")
def qos_0_publish_byte_for_byte(t):
    subscriber = t.subscriber(0)
    t.publish("x", 1, dup=True)
    assert subscriber.read_bytes() == wire.publish(t.level, t.topic, "x")


@case(
    v3="2.3.1-6 2.3.1-7 3.3.4-1 3.8.4-1 3.8.4-2 3.10.4-4",
    v5="2.2.1-5 2.2.1-6 3.3.4-1 3.4.2-1 3.5.2-1 3.7.2-1 3.8.4-1 3.8.4-2 3.10.4-4 3.10.4-5",
)
def replies_carry_the_packet_identifier(t):
    client = t.client()
    for id in (1, 255, 256, 0x1234, 65535):
        for request, kind in (
            (t.encode_publish(qos=1, id=id), wire.PUBACK),
            (t.encode_publish(qos=2, id=id), wire.PUBREC),
            (wire.ack(wire.PUBREL, id), wire.PUBCOMP),
            (t.encode_subscribe(t.below("other"), id=id), wire.SUBACK),
            (wire.unsubscribe(t.level, id, [t.below("other")]), wire.UNSUBACK),
        ):
            client.send(request)
            reply = client.expect()
            assert (reply.kind, reply.id) == (kind, id) and is_accepted(reply), reply


@case(v3="4.8.0-1", v5="4.13.1-1")
def field_longer_than_its_packet(t):
    t.rejects(wire.frame(wire.PUBLISH, b"\0\x20short"))
    t.rejects(wire.frame(wire.PUBLISH, wire.text(t.topic) + b"\1", flags=2))
    t.rejects(wire.frame(wire.SUBSCRIBE, t.encode_subscribe()[2:-1]))
    t.rejects(wire.frame(wire.PUBACK, b"\1"))


@case(v3="3.12.1 4.8.0-1", v5="3.12.1 4.13.1-1")
def ping_with_a_body(t):
    t.rejects(wire.frame(wire.PINGREQ, b"\0"))


@case(v5="2.2.2.2")
def unknown_or_misplaced_property(t):
    t.rejects(t.encode_publish(properties=b"\x7f\0"))
    t.rejects(t.encode_publish(properties={"session_expiry": 1}))
    t.rejects(t.encode_subscribe(properties={"content_type": "text"}))
    t.rejects_connect(t.encode_connect(properties={"topic_alias": 1}))


@case(v5="3.1.2.11.2 3.3.2.3.6")
def repeated_property(t):
    t.rejects(t.encode_publish(properties={"correlation_data": ["a", "b"]}))
    t.rejects_connect(t.encode_connect(properties={"session_expiry": [1, 1]}))


@case(v3="4.2", v5="4.2-1")
def packets_are_independent_of_tcp_segments(t):
    client = t.raw()
    stream = t.encode_connect() + t.encode_subscribe() + wire.publish(t.level, t.topic, "x" * 200)
    for byte in stream:
        client.send(bytes([byte]))
    assert client.message().payload == b"x" * 200
    client.send(*(wire.publish(t.level, t.topic, str(n)) for n in range(50)))
    assert payloads(client.messages(50)) == [str(n) for n in range(50)]

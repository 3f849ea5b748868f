"""CONNECT, CONNACK, PINGREQ, DISCONNECT and AUTH: sections 3.1, 3.2, 3.12 to 3.15 and 4.12."""

import time

from mqtt import wire
from mqtt.statements.case import MALFORMED, PING, PROTOCOL_ERROR, assert_pending, case

WILL_FLAG, WILL_QOS_1, WILL_RETAIN, PASSWORD_FLAG, USER_FLAG = 4, 8, 32, 64, 128


@case(v3="3.1.0-1", v5="3.1.0-1 3.14.0-1")
def first_packet_must_be_connect(t):
    subscriber = t.subscriber()
    for packet in (PING, t.encode_publish(qos=1), t.encode_subscribe(), wire.disconnect()):
        t.rejects_connect(packet)
    assert_pending(subscriber)


@case(v3="3.1.0-2", v5="3.1.0-2 3.2.0-2")
def second_connect(t):
    t.rejects(t.encode_connect(), PROTOCOL_ERROR)


@case(v3="3.1.2-1 3.2.2-6", v5="3.1.2-1")
def wrong_protocol_name(t):
    for name in ("MQTX", "mqtt", "MQTTT", ""):
        t.rejects_connect(t.encode_connect(name=name), 0x84)


@case(v3="3.1.2-2 3.2.2-4 3.2.2-5", v5="3.1.2-2")
def unsupported_protocol_level(t):
    """The server cannot know which format such a client reads, so 5.0 allows both refusals."""
    client = t.raw()
    client.send(t.encode_connect().replace(b"MQTT" + bytes([t.level]), b"MQTT\6"))
    refusals = [b"\x20\2\0\1", *([b"\x20\3\0\x84\0", None] if t.is_v5 else [])]
    assert client.read_bytes() in refusals
    assert client.until_closed() == []


@case(v3="3.1.2-3 3.1.4-1", v5="3.1.2-3 3.1.4-1")
def reserved_connect_flag(t):
    t.rejects_connect(t.encode_connect(flip_flags=1))


@case(v3="3.1.2-9", v5="3.1.2-9")
def will_flag_without_a_will(t):
    t.rejects_connect(t.encode_connect(flip_flags=WILL_FLAG))


@case(v3="3.1.2-11", v5="3.1.4-1")
def will_without_the_will_flag(t):
    t.rejects_connect(t.encode_connect(will=wire.Will(t.topic), flip_flags=WILL_FLAG))


@case(v3="3.1.2-11 3.1.2-13", v5="3.1.2-11")
def will_qos_without_a_will(t):
    t.rejects_connect(t.encode_connect(flip_flags=WILL_QOS_1))


@case(v3="3.1.2-11 3.1.2-15", v5="3.1.2-13")
def will_retain_without_a_will(t):
    t.rejects_connect(t.encode_connect(flip_flags=WILL_RETAIN))


@case(v3="3.1.2-14", v5="3.1.2-12")
def will_qos_3(t):
    t.rejects_connect(t.encode_connect(will=wire.Will(t.topic, qos=3)))


@case(v3="3.1.2-18 3.1.2-19 3.1.2-20 3.1.2-21", v5="3.1.2-16 3.1.2-17 3.1.2-18 3.1.2-19")
def login_fields_must_match_their_flags(t):
    t.rejects_connect(t.encode_connect(user="u", flip_flags=USER_FLAG))
    t.rejects_connect(t.encode_connect(flip_flags=USER_FLAG))
    t.rejects_connect(t.encode_connect(user="u", password="p", flip_flags=PASSWORD_FLAG))
    t.rejects_connect(t.encode_connect(user="u", flip_flags=PASSWORD_FLAG))


@case(v3="3.1.2-22", v5="3.1.2.9")
def password_without_a_user_name(t):
    if t.is_v5:
        t.client(password="token").ping()
    else:
        t.rejects_connect(t.encode_connect(password="token"))


@case(v3="3.1.3-1 3.1.4-4", v5="3.1.3-1 3.1.4-5 3.2.2-1")
def connect_with_every_field(t):
    subscriber = t.subscriber()
    properties = {"session_expiry": 0, "receive_maximum": 9, "maximum_packet_size": 999}
    properties |= {"topic_alias_maximum": 0, "user": [("a", "1"), ("a", "2")]}
    properties |= {"request_problem_information": 1, "request_response_information": 1}
    will = wire.Will(t.topic, b"\0\xff", properties={"content_type": "bytes"})
    t.client(will=will, user="user", password=b"\0\xff", properties=properties).close()
    message = subscriber.message()
    assert (message.topic, message.payload) == (t.topic, b"\0\xff")


@case(v3="3.1.3-3", v5="3.1.3-3")
def connect_without_a_client_id(t):
    t.rejects_connect(wire.frame(wire.CONNECT, t.encode_connect("")[2:-2]))


@case(v3="3.1.3-5", v5="3.1.3-5")
def client_ids_that_every_server_allows(t):
    """The cases of both standards run at once, so their client ids must differ."""
    alphabet = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
    ids = [str(t.level), *(f"{t.level}{alphabet[at : at + 22]}" for at in (0, 20, 40))]
    for client in [t.client(client_id) for client_id in ids]:
        client.ping()


@case(v3="3.1.3-6 3.1.3-7", v5="3.1.3-6")
def empty_client_ids_are_distinct(t):
    first, second = t.subscriber(client_id=""), t.client("")
    t.publish("x")
    assert_pending(first, "x")
    assert_pending(second)


@case(v5="3.1.3-7 3.2.2-16")
def assigned_client_id_names_the_session(t):
    clients = [t.subscriber(client_id="", persistent=True, clean=True) for _ in range(2)]
    first, second = (client.connack.properties["assigned_client_id"] for client in clients)
    assert first and first != second
    clients[0].disconnect()
    t.publish("x")
    assert t.client(first, persistent=True).message().payload == b"x"


@case(v3="3.1.3-7 3.1.3-8 3.1.3-9 3.2.2-4 3.2.2-5")
def empty_client_id_needs_a_clean_session(t):
    client = t.raw()
    assert client.connect("", clean=False).reason == 2
    assert client.until_closed() == []


@case(v3="3.1.4-5 3.2.2-4 3.2.2-5", v5="3.1.4-2 3.2.2-6 3.2.2-7 3.2.2-8 3.14.0-1 4.13.2-1")
def wrong_login_is_refused(t):
    packets = t.encode_connect(clean=False, user="nobody", password="wrong") + t.encode_subscribe()
    (connack,) = t.answers_until_close(t.raw(t.locked), packets)
    assert connack.kind == wire.CONNACK and connack.reason in (4, 5, 0x86, 0x87), connack


@case(v3="3.1.4-5", v5="3.1.4-6")
def packets_after_a_refused_connect_are_ignored(t):
    subscriber = t.subscriber()
    unknown_method = t.encode_connect(properties={"auth_method": "unknown"})
    refused = unknown_method if t.is_v5 else t.encode_connect("", clean=False)
    (connack,) = t.answers_until_close(t.raw(), refused + t.encode_publish(qos=1))
    assert connack.reason and subscriber.drain() == []


@case(v3="3.2.0-1", v5="3.2.0-1")
def connack_comes_first(t):
    """A queued message and the replies to packets sent without waiting all follow it."""
    old = t.subscriber(persistent=True)
    old.disconnect()
    t.publish("queued")
    client = t.raw()
    client.send(t.encode_connect(old.client_id, clean=False), PING, t.encode_subscribe())
    first, *rest = (client.expect().kind for _ in range(4))
    assert first == wire.CONNACK and sorted(rest) == [wire.PUBLISH, wire.SUBACK, wire.PINGRESP]


@case(v5="3.1.2.11.3 3.1.2.11.4 3.1.2.11.6 3.1.2.11.7")
def invalid_connect_property_values(t):
    t.rejects_connect(t.encode_connect(properties={"receive_maximum": 0}))
    t.rejects_connect(t.encode_connect(properties={"maximum_packet_size": 0}))
    t.rejects_connect(t.encode_connect(properties={"request_problem_information": 2}))
    t.rejects_connect(t.encode_connect(properties={"request_response_information": 2}))


@case(v5="3.1.2-28 4.12.0-6")
def connack_has_nothing_unrequested(t):
    for properties in (None, {"request_response_information": 0}):
        given = t.client(properties=properties).connack.properties
        assert not given.keys() & {"response_information", "auth_method", "auth_data"}, given


@case(v5="3.2.2-9 3.2.2.3.5 3.2.2.3.11 3.2.2.3.12 3.2.2.3.13")
def connack_denies_no_feature_that_works(t):
    given = t.client().connack.properties
    assert "maximum_qos" not in given, given
    assert all(value == 1 for name, value in given.items() if name.endswith("_available")), given
    t.publish("x", 2)


def provoke_negative_replies(t, client):
    """Returns one reply of each kind, where possible one that a server might want to explain."""
    client.subscribe(t.below("in"), 2)
    t.publish("", 2, t.below("in"))
    client.send(wire.ack(wire.PUBREC, client.message(False).id))
    client.send(t.encode_publish("$SYS/x", 1, id=1), t.encode_publish("$SYS/x", 2, id=2))
    client.send(wire.ack(wire.PUBREL, 3), t.encode_subscribe(id=4))
    client.send(wire.unsubscribe(t.level, 5, [t.below("unknown")]))
    return [client.expect(kind) for kind in (*wire.ACKS, wire.SUBACK, wire.UNSUBACK)]


@case(v5="3.1.2-29")
def no_problem_information_if_unwanted(t):
    client = t.client(properties={"request_problem_information": 0})
    assert [reply.properties for reply in provoke_negative_replies(t, client)] == [{}] * 6


@case(
    v5="""3.2.2-19 3.2.2-20 3.4.2-2 3.4.2-3 3.5.2-2 3.5.2-3 3.6.2-2 3.6.2-3 3.7.2-2 3.7.2-3 3.9.2-1
    3.9.2-2 3.11.2-1 3.11.2-2 3.14.2-3 3.14.2-4"""
)
def replies_fit_a_small_maximum_packet_size(t):
    client = t.client(properties={"maximum_packet_size": 32})
    replies = [client.connack, *provoke_negative_replies(t, client)]
    replies += t.answers_until_close(client, t.encode_publish(qos=3))
    assert max(reply.size for reply in replies) <= 32, replies


@case(v5="3.2.2-15")
def packet_above_the_servers_maximum(t):
    client = t.client()
    limit = client.connack.properties["maximum_packet_size"]
    client.send(b"\x30" + wire.varint(limit + 1) + wire.text(t.topic))
    assert client.close_reason() == 0x95


@case(v3="3.12.4-1", v5="3.12.4-1")
def each_ping_is_answered(t):
    client = t.client()
    client.send(PING * 3)
    assert [client.expect().kind for _ in range(3)] == [wire.PINGRESP] * 3


@case(v3="3.1.2-24", v5="3.1.2-22 3.2.2-22")
def silent_client_is_closed(t):
    """A busy machine may be late, so the exact time is checked only from below."""
    subscriber, start = t.subscriber(), time.monotonic()
    client = t.client(keep_alive=2, will=wire.Will(t.topic, "will"))
    assert "server_keep_alive" not in client.connack.properties
    assert client.close_reason() in (None, 0x8D)
    assert time.monotonic() - start >= 2
    assert subscriber.message().payload == b"will"


@case(v3="3.1.2-24", v5="3.1.2-22")
def any_packet_keeps_a_connection_alive(t):
    pinging, publishing = t.client(keep_alive=4), t.client(keep_alive=4)
    for _ in range(14):
        time.sleep(0.5)
        pinging.ping()
        publishing.publish(t.topic)
    publishing.ping()


@case(v3="3.1.2.10 4.1.0-1 4.1.0-2", v5="3.1.2.10 4.1.0-1")
def idle_connection_keeps_its_session(t):
    client = t.subscriber(keep_alive=0, properties={"session_expiry": 1})
    time.sleep(3)
    t.publish("x")
    assert client.message().payload == b"x"


@case(v3="3.14.4-2", v5="3.14.4-1")
def packets_after_disconnect_are_ignored(t):
    subscriber = t.subscriber()
    assert t.answers_until_close(t.client(), wire.disconnect() + t.encode_publish(qos=1)) == []
    assert_pending(subscriber)


@case(v5="3.14.2-1")
def disconnect_with_an_undefined_reason(t):
    subscriber = t.subscriber()
    t.rejects(wire.disconnect(0x7F), client=t.client(will=wire.Will(t.topic, "will")))
    assert_pending(subscriber, "will")


@case(v5="4.12.0-1 4.12.0-4 3.2.2-7")
def unknown_authentication_method(t):
    t.rejects_connect(t.encode_connect(properties={"auth_method": "unknown"}), 0x8C, 0x87)


@case(v5="3.1.2.11.10")
def authentication_data_without_a_method(t):
    t.rejects_connect(t.encode_connect(properties={"auth_data": "x"}))


@case(v5="4.12.0-7 4.12.1-1")
def auth_without_a_method_in_connect(t):
    body = b"\x19" + wire.encode_properties(t.level, {"auth_method": "unknown"})
    t.rejects(wire.frame(wire.AUTH, body), MALFORMED, PROTOCOL_ERROR, 0x8C)

"""Sessions, takeover and wills: sections 3.1.2, 3.1.4, 3.2.2, 3.14 and 4.1."""

import time

from mqtt import wire
from mqtt.statements.case import PROTOCOL_ERROR, assert_pending, case, payloads


@case(v3="3.1.2-4 3.2.2-2 3.2.2-3", v5="3.1.2-5 3.1.2-6 3.1.2-23 3.2.2-3")
def session_is_created_and_resumed(t):
    first = t.subscriber(persistent=True)
    assert not first.connack.session_present
    first.disconnect()
    second = t.resume(first)
    assert second.connack.session_present
    t.publish("x")
    assert second.message().payload == b"x"


@case(v3="3.2.2-2", v5="3.2.2-3")
def session_without_subscriptions_is_present(t):
    client = t.client(persistent=True)
    client.drop()
    assert t.resume(client).connack.session_present


@case(v3="3.1.2-5 4.5.0-1", v5="3.1.2-23 4.5.0-1")
def messages_wait_for_an_absent_client(t):
    client = t.subscriber(persistent=True)
    client.drop()
    for qos in (1, 2):
        t.publish(str(qos), qos)
    found = [(m.payload, m.qos, m.dup) for m in t.resume(client).drain()]
    assert sorted(found) == [(b"1", 1, False), (b"2", 2, False)]


@case(v3="3.1.2-6 3.1.4-3 3.2.2-1", v5="3.1.2-4 3.1.4-4 3.2.2-2")
def clean_start_discards_the_session(t):
    old = t.subscriber(persistent=True)
    old.disconnect()
    t.publish("queued")
    new = t.client(old.client_id)
    t.publish("live")
    assert not new.connack.session_present and new.drain() == []


@case(v3="3.1.2-6", v5="4.1.0-2")
def clean_session_ends_with_its_connection(t):
    old = t.subscriber()
    old.disconnect()
    new = t.resume(old)
    t.publish("x")
    assert not new.connack.session_present and new.drain() == []


@case(v3="3.1.2-6")
def takeover_does_not_inherit_a_clean_session(t):
    new = t.resume(t.subscriber())
    t.publish("x")
    assert not new.connack.session_present and new.drain() == []


@case(v3="3.1.3-2", v5="3.1.3-2")
def client_ids_are_compared_exactly(t):
    lower = t.subscriber(persistent=True)
    for other in (lower.client_id.upper(), lower.client_id + "0", lower.client_id[:-1]):
        assert not t.client(other, persistent=True).connack.session_present
    lower.ping()


@case(v3="3.1.4-2", v5="3.1.4-3")
def takeover_closes_the_old_connection(t):
    old = t.subscriber(persistent=True)
    new = t.resume(old)
    assert old.close_reason() in (None, 0x8E)
    t.publish("x")
    assert new.connack.session_present and payloads(new.drain()) == ["x"]


@case(v5="3.1.4-3 3.14.4-1 3.14.4-2")
def takeover_is_announced(t):
    old = t.client()
    t.client(old.client_id)
    found = [(packet.kind, packet.reason) for packet in old.until_closed()]
    assert found == [(wire.DISCONNECT, 0x8E)], f"the old connection got {found}"


def will_of(t, delay):
    return wire.Will(t.topic, "will", 1, properties={"will_delay": delay})


@case(v5="4.1.0-2 3.1.2-8")
def session_expires_and_releases_its_will(t):
    watcher = t.subscriber()
    client = t.subscriber(properties={"session_expiry": 1}, will=will_of(t, 3600))
    client.drop()
    assert watcher.message().payload == b"will"
    again = t.resume(client)
    assert not again.connack.session_present and again.drain() == []


@case(v5="3.14.2.2.2 4.1.0-2")
def disconnect_changes_the_session_expiry(t):
    ended, extended = t.client(persistent=True), t.client(properties={"session_expiry": 1})
    ended.disconnect(0, {"session_expiry": 0})
    extended.disconnect(0, {"session_expiry": 3600})
    assert not t.resume(ended).connack.session_present
    time.sleep(3)
    assert t.resume(extended).connack.session_present


@case(v5="3.14.2.2.2")
def disconnect_cannot_add_a_session_expiry(t):
    client = t.client()
    client.send(wire.disconnect(0, {"session_expiry": 60}))
    assert client.close_reason() == PROTOCOL_ERROR
    assert not t.resume(client).connack.session_present


@case(v3="3.1.2-8 3.1.2-14 3.1.2-16", v5="3.1.2-7 3.1.2-8 3.1.2-12 3.1.2-14")
def will_is_published_with_its_qos(t):
    subscriber = t.subscriber()
    for qos in (0, 1, 2):
        t.client(will=wire.Will(t.topic, "will", qos)).close()
        message = subscriber.message()
        assert (message.payload, message.qos, message.retain) == (b"will", qos, False)
    assert_pending(t.subscriber())


@case(v3="3.1.2-17", v5="3.1.2-15")
def will_is_retained(t):
    subscriber = t.subscriber()
    t.client(will=wire.Will(t.topic, "will", 1, retain=True)).close()
    assert not subscriber.message().retain
    message = t.subscriber().message()
    assert (message.payload, message.retain) == (b"will", True)


@case(v3="3.1.2-8", v5="3.1.2-8")
def will_follows_a_protocol_error(t):
    subscriber = t.subscriber()
    t.rejects(t.encode_publish(qos=3), client=t.client(will=will_of(t, 0)))
    assert subscriber.message().payload == b"will"


@case(v3="3.1.2-8", v5="3.1.2-8 3.1.4")
def will_follows_a_takeover(t):
    subscriber = t.subscriber()
    t.client(t.client(will=will_of(t, 0)).client_id)
    assert_pending(subscriber, "will")


@case(v3="3.1.2-8", v5="3.1.2-8 3.1.4")
def will_follows_a_takeover_that_resumes(t):
    subscriber = t.subscriber()
    t.resume(t.client(persistent=True, will=will_of(t, 0)))
    assert_pending(subscriber, "will")


@case(v3="3.1.2-10 3.14.4-3", v5="3.1.2-10 3.14.4-3")
def disconnect_discards_the_will(t):
    subscriber, client = t.subscriber(), t.client(persistent=True, will=will_of(t, 0))
    client.disconnect()
    t.resume(client).drop()
    t.client(client.client_id).drop()
    assert_pending(subscriber)


@case(v3="3.1.2-10 3.1.2-12", v5="3.1.2-10")
def will_is_published_once(t):
    subscriber, client = t.subscriber(), t.client(persistent=True, will=will_of(t, 0))
    client.drop()
    assert subscriber.message().payload == b"will"
    t.resume(client).drop()
    t.client(client.client_id).drop()
    assert_pending(subscriber)


@case(v5="3.1.2-8 3.14.2.1")
def disconnect_with_will(t):
    subscriber = t.subscriber()
    t.client(will=will_of(t, 0)).disconnect(0x04)
    assert subscriber.message().payload == b"will"


@case(v5="3.1.2-8")
def disconnect_with_an_error_keeps_the_will(t):
    subscriber = t.subscriber()
    t.client(will=will_of(t, 0)).disconnect(0x80)
    assert_pending(subscriber, "will")


@case(v5="3.1.2-8 3.1.3.2.2")
def will_waits_for_its_delay(t):
    """A server may count in whole seconds."""
    subscriber, client = t.subscriber(), t.client(persistent=True, will=will_of(t, 3))
    start = time.monotonic()
    client.drop()
    assert subscriber.message().payload == b"will"
    assert time.monotonic() - start >= 2
    assert t.resume(client).connack.session_present


@case(v5="3.1.3-9")
def reconnect_cancels_a_delayed_will(t):
    subscriber, client = t.subscriber(), t.client(persistent=True, will=will_of(t, 5))
    client.drop()
    t.resume(client)
    later = wire.Will(t.topic, "later", properties={"will_delay": 6})
    t.client(persistent=True, will=later).drop()
    assert subscriber.message().payload == b"later"


@case(v5="3.1.2-8 3.1.3.2.2")
def end_of_the_session_ends_the_will_delay(t):
    subscriber = t.subscriber()
    t.client(will=will_of(t, 3600)).drop()
    assert_pending(subscriber, "will")


@case(v5="3.1.2-8 3.1.4")
def clean_start_ends_the_will_delay(t):
    subscriber = t.subscriber()
    t.client(t.client(persistent=True, will=will_of(t, 3600)).client_id)
    assert_pending(subscriber, "will")


@case(v5="3.1.3-10 3.1.3.2")
def will_keeps_its_properties(t):
    subscriber = t.subscriber()
    properties = {"payload_format": 1, "content_type": "text/plain", "response_topic": "a/b"}
    properties |= {"correlation_data": b"\0\1", "user": [("z", "1"), ("a", "2"), ("z", "0")]}
    own = {"will_delay": 0, "message_expiry": 600}
    t.client(will=wire.Will(t.topic, "will", properties=properties | own)).close()
    received = subscriber.message().properties
    assert 500 < received.pop("message_expiry") <= 600
    assert received == properties


@case(v3="4.7.1-1 4.7.3-1", v5="4.7.0-1 4.7.3-1")
def will_topic_must_be_a_topic_name(t):
    for topic in (t.below("#"), t.below("+/a"), ""):
        t.rejects_connect(t.encode_connect(will=wire.Will(topic)), 0x81, PROTOCOL_ERROR, 0x90)

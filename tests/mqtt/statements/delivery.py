"""QoS 1 and 2, redelivery, order and flow control: sections 4.3 to 4.6 and 4.9."""

import time

from mqtt import wire
from mqtt.statements.case import assert_pending, case, is_accepted, payloads


def exchange(client, packet, kind, id):
    client.send(packet)
    reply = client.reply(kind, id)
    assert is_accepted(reply), reply


@case(v3="2.3.1-2 2.3.1-4 4.3.2-1 4.3.3-1", v5="2.2.1-4 4.3.2-1 4.3.3-1")
def identifiers_in_flight_differ(t):
    subscriber = t.subscriber()
    for number in range(10):
        t.client().publish(t.topic, "x", 1 + number % 2)
    assert len({message.id for message in subscriber.messages(10, acknowledge=False)}) == 10


@case(v3="4.3.2-2", v5="4.3.2-4 4.3.2-5")
def qos_1_identifier_is_free_after_puback(t):
    subscriber, client = t.subscriber(), t.client()
    for dup in (False, True, False):
        exchange(client, t.encode_publish(qos=1, id=7, dup=dup), wire.PUBACK, 7)
    assert len(subscriber.drain()) == 3


@case(v3="4.3.3-2", v5="4.3.3-8 4.3.3-10 4.3.3-11")
def repeated_qos_2_publish_is_delivered_once(t):
    subscriber, client = t.subscriber(), t.client()
    for dup in (False, True, True):
        exchange(client, t.encode_publish(qos=2, id=7, dup=dup), wire.PUBREC, 7)
    exchange(client, wire.ack(wire.PUBREL, 7), wire.PUBCOMP, 7)
    assert len(subscriber.drain()) == 1


@case(v3="4.3.3-2", v5="4.3.3-10")
def qos_2_publish_is_delivered_once_across_a_reconnect(t):
    subscriber, client = t.subscriber(), t.client(persistent=True)
    for dup in (False, True):
        exchange(client, t.encode_publish(qos=2, id=7, dup=dup), wire.PUBREC, 7)
        client.drop()
        client = t.resume(client)
    exchange(client, wire.ack(wire.PUBREL, 7), wire.PUBCOMP, 7)
    assert len(subscriber.drain()) == 1


@case(v3="4.3.3-2", v5="4.3.3-12")
def qos_2_identifier_is_free_after_pubcomp(t):
    subscriber, client = t.subscriber(), t.client()
    for dup in (False, True, False):
        exchange(client, t.encode_publish(qos=2, id=7, dup=dup), wire.PUBREC, 7)
        exchange(client, wire.ack(wire.PUBREL, 7), wire.PUBCOMP, 7)
    assert len(subscriber.drain()) == 3


@case(v5="4.3.3-9")
def qos_2_identifier_is_free_after_a_refusal(t):
    subscriber, client = t.subscriber(), t.client()
    client.send(t.encode_publish(f"$SYS/{t.topic}", 2, id=7))
    assert client.reply(wire.PUBREC, 7).reason >= 0x80
    exchange(client, t.encode_publish(qos=2, id=7), wire.PUBREC, 7)
    exchange(client, wire.ack(wire.PUBREL, 7), wire.PUBCOMP, 7)
    assert len(subscriber.drain()) == 1


@case(v3="4.3.3-2", v5="4.3.3-11 3.7.2-1")
def unknown_pubrel_is_answered(t):
    client = t.client()
    client.send(wire.ack(wire.PUBREL, 9))
    client.reply(wire.PUBCOMP, 9)
    client.ping()


@case(v5="3.4.2.1 3.5.2.1 3.6.2.1 3.7.2.1")
def acknowledgements_in_their_long_forms(t):
    client = t.subscriber(persistent=True)
    for properties in (None, {}, {"reason_string": "fine", "user": [("a", "b")]}):
        t.publish("x", 1)
        client.send(wire.ack(wire.PUBACK, client.message(False).id, 0, properties))
        t.publish("x", 2)
        id = client.message(False).id
        exchange(client, wire.ack(wire.PUBREC, id, 0, properties), wire.PUBREL, id)
        client.send(wire.ack(wire.PUBCOMP, id, 0, properties))
        exchange(client, t.encode_publish(wire.unique(), 2, id=7), wire.PUBREC, 7)
        exchange(client, wire.ack(wire.PUBREL, 7, 0, properties), wire.PUBCOMP, 7)
    client.disconnect()
    assert_pending(t.resume(client))


@case(v3="4.4.0-1 3.3.1-1 2.3.1-3 4.3.2-1 4.3.3-1", v5="4.4.0-1 3.3.1-1 4.3.2-3 4.3.3-3")
def unacknowledged_publish_is_sent_again(t):
    client = t.subscriber(persistent=True)
    for qos in (1, 2):
        t.publish(str(qos), qos)
        first = client.message(acknowledge=False)
        for _ in range(2):
            client.drop()
            client = t.resume(client)
            again = client.message(acknowledge=False)
            assert (again.id, again.payload, again.dup) == (first.id, first.payload, True)
        client.acknowledge(again)
    client.disconnect()
    assert_pending(t.resume(client))


@case(v3="4.4.0-1 4.3.3-1", v5="4.4.0-1 4.3.3-4 4.3.3-5 4.3.3-6 3.6.2-1")
def unacknowledged_pubrel_is_sent_again(t):
    client = t.subscriber(persistent=True)
    t.publish("x", 2)
    id = client.message(acknowledge=False).id
    exchange(client, wire.ack(wire.PUBREC, id), wire.PUBREL, id)
    client.drop()
    client = t.resume(client)
    again = client.expect()
    assert (again.kind, again.id) == (wire.PUBREL, id), again
    client.send(wire.ack(wire.PUBCOMP, id))
    client.disconnect()
    client = t.resume(client)
    assert client.drain() == [] and client.kept == []


@case(v5="4.4.0-1")
def nothing_is_sent_again_on_an_open_connection(t):
    """A retry after more than five seconds would go unnoticed."""
    subscriber = t.subscriber()
    t.publish("x")
    subscriber.message(acknowledge=False)
    time.sleep(5)
    assert_pending(subscriber)


@case(v5="4.4.0-2 4.3.3-4")
def refused_message_is_not_sent_again(t):
    client = t.subscriber(persistent=True)
    for qos, kind in ((1, wire.PUBACK), (2, wire.PUBREC)):
        t.publish("x", qos)
        client.send(wire.ack(kind, client.message(acknowledge=False).id, 0x80))
    assert client.disconnect() == []
    client = t.resume(client)
    assert client.drain() == [] and client.kept == []


@case(v5="4.3.3-7")
def qos_2_message_does_not_expire_once_sent(t):
    client = t.subscriber(persistent=True)
    t.publish("x", 2, properties={"message_expiry": 4})
    client.message(acknowledge=False)
    client.drop()
    time.sleep(5.5)
    found = payloads(t.resume(client).drain())
    assert found == ["x"], f"redelivered {found}"


@case(v5="4.3.3-13")
def qos_2_exchange_continues_after_expiry(t):
    client = t.client()
    exchange(client, t.encode_publish(qos=2, properties={"message_expiry": 1}), wire.PUBREC, 1)
    time.sleep(2.5)
    exchange(client, wire.ack(wire.PUBREL, 1), wire.PUBCOMP, 1)


@case(v3="4.6.0-5 4.6.0-6", v5="4.6.0-5 4.6.0-6")
def messages_keep_their_order(t):
    subscriber, client, sent = t.subscriber(), t.client(), [str(number) for number in range(60)]
    for qos in (0, 1, 2):
        for payload in sent:
            client.publish(t.topic, payload, qos)
        assert payloads(subscriber.messages(len(sent))) == sent


@case(v3="4.6.0-2 4.6.0-3 4.6.0-6", v5="4.6.0-5")
def acknowledgements_keep_their_order(t):
    client, ids = t.client(), [9, 3, 7, 1, 8, 2]
    for qos, kind in ((1, wire.PUBACK), (2, wire.PUBREC)):
        client.send(*(t.encode_publish(t.below(id), qos, id=id) for id in ids))
        assert [client.expect(kind).id for _ in ids] == ids


@case(v3="4.6.0-1 4.6.0-4 4.6.0-6", v5="4.6.0-5 4.4.0-1")
def redelivery_keeps_the_order(t):
    client = t.subscriber(persistent=True)
    for payload in "abcd":
        t.publish(payload, 2)
    client.messages(4, acknowledge=False)
    client.drop()
    t.publish("e", 2)
    client = t.resume(client)
    messages = client.messages(5, acknowledge=False)
    assert payloads(messages) == list("abcde")
    client.send(*(wire.ack(wire.PUBREC, message.id) for message in messages))
    assert [client.expect(wire.PUBREL).id for _ in messages] == [m.id for m in messages]


def assert_stalled(t, client):
    """No marker can pass a full window. The SUBACK and PUBACK also show that replies still flow."""
    client.subscribe(wire.unique())
    client.publish(wire.unique(), "x", 1)
    client.ping()
    assert client.kept == [], f"beyond the Receive Maximum: {client.kept}"


@case(v5="3.3.4-9 3.3.4-10 4.9.0-1 4.9.0-2 4.9.0-3")
def receive_maximum_limits_qos_1(t):
    client = t.subscriber(properties={"receive_maximum": 2})
    for payload in "abcde":
        t.publish(payload)
    window = client.messages(2, acknowledge=False)
    for payload in "cde":
        assert_stalled(t, client)
        client.acknowledge(window.pop(0))
        window.append(client.message(acknowledge=False))
        assert window[-1].payload == payload.encode()


@case(v5="3.3.4-9 4.9.0-2")
def receive_maximum_counts_qos_2_until_pubcomp(t):
    client = t.subscriber(properties={"receive_maximum": 1})
    for payload in "abc":
        t.publish(payload, 2)
    for payload in "abc":
        message = client.message(acknowledge=False)
        assert message.payload == payload.encode()
        exchange(client, wire.ack(wire.PUBREC, message.id), wire.PUBREL, message.id)
        assert_stalled(t, client)
        client.send(wire.ack(wire.PUBCOMP, message.id))


@case(v5="3.3.4-9 4.9.0-1")
def receive_maximum_limits_redelivery(t):
    client = t.subscriber(persistent=True)
    for payload in "abc":
        t.publish(payload)
    client.messages(3, acknowledge=False)
    client.drop()
    client = t.resume(client, properties={"receive_maximum": 1})
    for payload in "abc":
        message = client.message(acknowledge=False)
        assert message.payload == payload.encode()
        assert_stalled(t, client)
        client.acknowledge(message)


@case(v5="3.3.4-7")
def client_exceeds_the_servers_receive_maximum(t):
    client = t.client()
    limit = client.connack.properties["receive_maximum"]
    client.send(*(t.encode_publish(qos=2, id=id) for id in range(1, limit + 1)))
    assert all(is_accepted(client.expect(wire.PUBREC)) for _ in range(limit))
    t.rejects(t.encode_publish(qos=2, id=limit + 1), 0x93, client=client)

"""The limits of docs/reference/mqtt.md at their defaults.

tests/mqtt/bad_input has their logs and metrics.
"""

import contextlib
import functools
import select
import socket

from limits.harness import MIB, PATIENCE_S, expect_boundary, names, now_ms, wait_for
from limits.ports import require_open_files, source_address
from mqtt import wire
from mqtt.observed import Server

from kit import skylark, suite

QUOTA, TOTAL = 0x97, 10_000_000
wire.TIMEOUT_S = PATIENCE_S


def mqtt_case(*settings, heavy=False):
    """A case that gets a Server, which must still serve afterwards."""

    def register(function):
        @functools.wraps(function)
        def case(binary, directory):
            server = Server(binary, directory, "flushDiskType=ASYNC_FLUSH", *settings)
            function(server)
            server.assert_serves()

        return (suite.heavy_case if heavy else suite.case)(case)

    return register


def publish_all(client, topics, payload=b"x", **fields):
    """Publishes with QoS 1, and returns the reason codes."""
    reasons = []
    for at in range(0, len(topics), 1000):
        part = list(enumerate(topics[at : at + 1000], 1))
        client.send(*(wire.publish(wire.V5, t, payload, 1, id=id, **fields) for id, t in part))
        reasons += [client.reply(wire.PUBACK, id).reason for id, _ in part]
    return reasons


def disconnection(server, *packets):
    """Returns the reason code as a text if the packets end a new connection."""
    with server.client() as client:
        with contextlib.suppress(ConnectionError):
            client.send(*packets, wire.unsubscribe(wire.V5, 65535, ["none"]))
        answer = client.expect(wire.UNSUBACK, wire.DISCONNECT)
        return answer.kind == wire.DISCONNECT and hex(answer.reason)


def restart(server):
    server.process.kill()
    server.process.start(PATIENCE_S)
    wait_for("the recovery", lambda: server.metric("mqtt_ready"))
    wait_for("the link", lambda: server.metric("proxy_mqtt_link_up"))
    server.bystander = server.subscriber("bystander")


@mqtt_case(heavy=True)
def mqtt_connections(server):
    require_open_files(100000)
    with contextlib.ExitStack() as held:
        for number in range(1, 100000):
            address = skylark.HOST, server.port
            peer = held.enter_context(socket.create_connection(address, 60, source_address(number)))
            peer.sendall(wire.connect(wire.V3, f"c{number}"))
            assert peer.recv(4) == wire.frame(wire.CONNACK, bytes(2))
        assert server.raw().until_closed() == []


@mqtt_case()
def mqtt_time_until_connect(server):
    begun_ms = now_ms()
    assert server.raw().until_closed() == [] and now_ms() - begun_ms >= 9900
    server.expect_log("reason=connect_timeout")


@mqtt_case()
def mqtt_packet(server):
    def attempt(size):
        packet = wire.publish(wire.V5, "t", bytes(size - 10), 1)
        assert len(packet) == size
        return disconnection(server, packet)

    listener = server.subscriber("t")
    expect_boundary(attempt, MIB, "0x95")
    assert [message.size for message in listener.drain()] == [MIB]


@mqtt_case()
def mqtt_properties(server):
    def attempt(size):
        properties = {"user": [("k", "v" * size)]}
        return disconnection(server, wire.publish(wire.V5, "t", "", 1, properties=properties))

    listener = server.subscriber("t")
    assert not attempt(12 << 10) and attempt(13 << 10) == "0x95"
    assert [m.properties["user"] for m in listener.drain()] == [[("k", "v" * (12 << 10))]]


@mqtt_case()
def mqtt_topic_aliases(server):
    def attempt(count):
        aliases = [{"topic_alias": number + 1} for number in range(count)]
        return disconnection(server, *(wire.publish(wire.V5, "t", properties=a) for a in aliases))

    expect_boundary(attempt, 64, "0x94")


@mqtt_case()
def mqtt_subscriptions(server):
    client, filters = server.client("c", persistent=True), names(100000)
    for at in range(0, len(filters), 10000):
        assert set(client.subscribe_all([(name, 1) for name in filters[at : at + 10000]])) == {1}
    assert client.subscribe_all([("more", 1)]) == [QUOTA]
    restart(server)
    server.bystander.publish(filters[-1], "x", 1)
    assert server.client("c", persistent=True).message().topic == filters[-1]


@mqtt_case(heavy=True)
def mqtt_session_state(server):
    client = server.client("c", persistent=True)
    for at in range(0, 70000, 100):
        if QUOTA in client.subscribe_all([(name, 1) for name in names(100, 4000, at)]):
            break
    assert 256 * MIB - 20000 < server.metric("mqtt_state_bytes") <= 256 * MIB
    client.unsubscribe(*names(1, 4000))
    subscriptions = server.metric("mqtt_subscriptions")
    restart(server)
    server.expect_metric("mqtt_subscriptions", subscriptions)


@mqtt_case()
def mqtt_messages_in_flight(server):
    def attempt(count):
        packets = (wire.publish(wire.V5, "u", "x", 2, id=id + 1) for id in range(count))
        return disconnection(server, *packets)

    client = server.subscriber("t")
    assert not any(publish_all(server.client(), ["t"] * 1025))
    first, *_ = client.messages(1024, acknowledge=False)
    server.expect_metric("mqtt_queued_messages", 1)
    client.acknowledge(first)
    client.message()
    expect_boundary(attempt, 1024, "0x93")


@mqtt_case()
def mqtt_queue(server):
    for client_id, name in ("own", "t"), ("shared", "$share/g/t"):
        server.subscriber(name, client_id=client_id, persistent=True).disconnect()
    assert not any(publish_all(server.client(), ["t"] * 100001))
    server.expect_metric("mqtt_dropped_messages_total", 2, reason="queue_full")
    restart(server)
    for client_id in "own", "shared":
        client = server.client(client_id, persistent=True)
        assert len(client.messages(100000) + client.drain()) == 100000


@mqtt_case(heavy=True)
def mqtt_all_queues(server):
    for name in ["t"] * 100 + ["late"]:
        server.subscriber(name, persistent=True).disconnect()
    assert not any(publish_all(server.client(), ["t"] * 100000 + ["late"] * 101))
    server.expect_metric("mqtt_dropped_messages_total", 1, reason="queue_full")
    restart(server)
    server.expect_metric("mqtt_queued_messages", TOTAL + 100)


@mqtt_case("mqttMaxInFlightMessages=50000", heavy=True)
def mqtt_all_messages_in_flight(server):
    owed = 50000 * len(wire.publish(wire.V5, "t", "x", 1))
    unread = {server.subscriber("t").socket: owed for _ in range(TOTAL // 50000)}
    assert not any(publish_all(server.client(), ["t"] * 50000))
    while any(unread.values()):
        readable = select.select(unread, [], [], PATIENCE_S)[0]
        assert readable
        for peer in readable:
            data = peer.recv(MIB)
            assert data
            unread[peer] -= len(data)
    late = server.subscriber("late")
    assert not any(publish_all(server.client(), ["late"] * 17))
    late.messages(16, acknowledge=False)
    server.expect_metric("mqtt_in_flight_messages", TOTAL + 16)
    server.expect_metric("mqtt_queued_messages", 1)


@mqtt_case()
def mqtt_retained_messages(server):
    topics = [f"r/{name}" for name in names(100001)]
    assert publish_all(server.client(), topics, retain=True) == [0] * 100000 + [QUOTA]
    restart(server)
    assert {m.topic for m in server.subscriber("r/#", 0).messages(100000)} == set(topics[:-1])


@mqtt_case()
def mqtt_retained_bytes(server):
    topics, payload = [f"r/{name}" for name in names(65)], bytes(MIB - 1024)
    assert publish_all(server.client(), topics, payload, retain=True) == [0] * 64 + [QUOTA]
    restart(server)
    assert all(message.payload == payload for message in server.subscriber("r/#").messages(64))

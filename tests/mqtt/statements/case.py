"""Registers conformance cases, and gives each run of one its own topics and clients."""

import dataclasses
import typing

from mqtt import wire

MALFORMED, PROTOCOL_ERROR = 0x81, 0x82
PING = wire.frame(wire.PINGREQ)
LEVEL_NAMES = {wire.V3: "v3", wire.V5: "v5"}


@dataclasses.dataclass
class Case:
    name: str
    level: int
    statements: list
    function: typing.Callable


cases = []


def case(v3=None, v5=None):
    """Runs the function for each standard that is given.

    The values list what it checks: "3.1.0-1" is the statement [MQTT-3.1.0-1], and "3.1.4" is a
    rule in that section that has no number.
    """

    def register(function):
        for level, statements in ((wire.V3, v3), (wire.V5, v5)):
            if statements:
                name = f"{LEVEL_NAMES[level]}.{function.__name__}"
                cases.append(Case(name, level, statements.split(), function))
        return function

    return register


def payloads(messages):
    return [message.payload.decode() for message in messages]


def assert_pending(client, *expected):
    """Exactly these payloads wait for the client."""
    found = payloads(client.drain())
    assert found == list(expected), f"received {found} instead of {list(expected)}"


def is_accepted(reply):
    """A server may say that a message had no subscribers."""
    return reply.reason in (0, 0x10)


class Run:
    """`topic` belongs to this run alone, with all topics below it.

    `locked` is a second server, which accepts no client without a valid login.
    """

    def __init__(self, server, locked, level):
        self.server, self.locked, self.level, self.is_v5 = server, locked, level, level == wire.V5
        self.topic, self.connections, self.publisher = wire.unique("t"), [], None

    def close(self):
        for connection in self.connections:
            connection.close()

    def keep(self, connection):
        self.connections.append(connection)
        return connection

    def below(self, levels):
        return f"{self.topic}/{levels}"

    def raw(self, server=None):
        return self.keep(wire.Connection((server or self.server).mqtt_port, self.level))

    def client(self, client_id=None, **fields):
        fields.setdefault("level", self.level)
        return self.keep(wire.Client(self.server.mqtt_port, client_id, **fields))

    def resume(self, client, **fields):
        return self.client(client.client_id, persistent=True, **fields)

    def subscriber(self, options=2, filter=None, **fields):
        """Returns a new client that has subscribed, by default to all topics of the run."""
        client = self.client(**fields)
        client.subscribe(filter or self.below("#"), options)
        return client

    def publish(self, payload, qos=1, topic=None, **fields):
        """Publishes from another client, and returns when the server has taken the message."""
        self.publisher = self.publisher or self.client()
        reply = self.publisher.publish(topic or self.topic, payload, qos, **fields)
        if reply:
            assert is_accepted(reply), reply
        else:
            self.publisher.ping()

    def try_publish(self, topic):
        """Returns the PUBACK, or None if the server closes the connection instead."""
        try:
            return self.client().publish(topic, "x", 1)
        except wire.Closed:
            return None

    def encode_connect(self, client_id=None, **fields):
        return wire.connect(self.level, wire.unique() if client_id is None else client_id, **fields)

    def encode_publish(self, topic=None, qos=0, **fields):
        return wire.publish(self.level, self.topic if topic is None else topic, "x", qos, **fields)

    def encode_subscribe(self, filter=None, options=0, id=1, properties=None):
        filter = self.topic if filter is None else filter
        return wire.subscribe(self.level, id, [(filter, options)], properties)

    def answers_until_close(self, connection, packet):
        """A server that wrongly goes on answers the PINGREQ, so no timeout has to pass."""
        connection.send(packet, PING)
        answers = []
        while answer := connection.read():
            assert answer.kind != wire.PINGRESP, f"still open after {packet[:60]!r}: {answers}"
            answers.append(answer)
        return answers

    def rejects(self, packet, *reasons, client=None):
        """The server must close. It may first send DISCONNECT, with one of the reason codes."""
        answers = self.answers_until_close(client or self.client(), packet)
        allowed = [[(wire.DISCONNECT, code)] for code in reasons or (MALFORMED, PROTOCOL_ERROR)]
        found = [(answer.kind, answer.reason) for answer in answers]
        assert not found or found in allowed, f"{answers} after {packet[:60]!r}"

    def rejects_connect(self, packet, *reasons):
        """The server must close. In 5.0 it may first send CONNACK, with one of the reason codes."""
        answers = self.answers_until_close(self.raw(), packet)
        allowed = [[(wire.CONNACK, code)] for code in reasons or (MALFORMED, PROTOCOL_ERROR)]
        found = [(answer.kind, answer.reason) for answer in answers]
        assert not found or (self.is_v5 and found in allowed), f"{answers} after {packet[:60]!r}"

    def rejects_filter(self, filter):
        """The server must close, or refuse the subscription in its SUBACK."""
        client = self.client()
        try:
            reasons = client.subscribe_all([(filter, 0)])
        except wire.Closed:
            assert client.close_reason() in (None, MALFORMED, PROTOCOL_ERROR, 0x8F)
        else:
            assert reasons in ([0x80], [0x8F]), f"{filter!r} was answered with {reasons}"

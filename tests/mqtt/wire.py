"""A blocking MQTT 3.1.1 and 5.0 client for tests, over TCP, TLS or WebSocket.

    from mqtt import brokers, wire

    server = brokers.start_skylark(binary, directory, "mqttMaxSessions=10")
    reader = wire.Client(server.mqtt_port, "reader", level=wire.V3, clean=False)
    reader.subscribe("a/#", 1)
    writer = wire.Client(server.mqtt_port)
    assert writer.publish("a/b", "hello", 1, properties={"user": [("k", "v")]}).reason == 0
    assert reader.message().payload == b"hello"
    assert reader.drain() == []

The client does nothing on its own: it sends no PINGREQ, and acknowledges only where a method says
so. A method that waits for one kind of packet keeps the others for later. The encoders and
constants of mqtt.packets are available here too.
"""

import base64
import os
import socket
import ssl
import struct
import uuid

from mqtt import packets
from mqtt.packets import *  # noqa: F403
from mqtt.packets import V3, V5

HOST = "127.0.0.1"
TIMEOUT_S = 30


class Closed(AssertionError):
    """The server closed the connection while a packet was awaited."""


def unique(prefix="c"):
    """Returns a name that is valid as a client id on every server, and as a topic level."""
    return prefix + uuid.uuid4().hex[:16]


def tls_context(certificate=None, key=None):
    """Returns a context that accepts every server certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if certificate:
        context.load_cert_chain(certificate, key)
    return context


def websocket_frame(data, opcode=2, final=True):
    size, mask = len(data), os.urandom(4)
    if size < 126:
        length = bytes([128 | size])
    else:
        length = struct.pack(">BH", 254, size) if size < 65536 else struct.pack(">BQ", 255, size)
    masked = int.from_bytes(data) ^ int.from_bytes((mask * (size // 4 + 1))[:size])
    return bytes([final << 7 | opcode]) + length + mask + masked.to_bytes(size)


class WebSocket:
    """Wraps a connected socket. `handshake` is the header of the server's HTTP response."""

    def __init__(self, stream, protocols="mqtt", path="/mqtt"):
        self.stream, self.input = stream, stream.makefile("rb")
        key = base64.b64encode(os.urandom(16)).decode()
        lines = [f"GET {path} HTTP/1.1", f"Host: {HOST}", "Upgrade: websocket"]
        lines += ["Connection: Upgrade", f"Sec-WebSocket-Key: {key}", "Sec-WebSocket-Version: 13"]
        lines += [f"Sec-WebSocket-Protocol: {protocols}", "", ""]
        stream.sendall("\r\n".join(lines).encode())
        self.handshake = ""
        while line := self.input.readline().strip():
            self.handshake += line.decode() + "\n"
        assert self.handshake.startswith("HTTP/1.1 101"), self.handshake

    def sendall(self, data):
        self.stream.sendall(websocket_frame(data))

    def recv(self, _):
        while len(head := self.input.read(2)) == 2:
            opcode, size = head[0] & 15, head[1]
            assert size < 128 and opcode != 1, "the server sent a masked frame or a text frame"
            if size >= 126:
                size = int.from_bytes(self.input.read(2 if size == 126 else 8))
            data = self.input.read(size)
            if opcode == 8:
                break
            if opcode in (0, 2) and data:
                return data
        return b""

    def close(self):
        self.input.close()
        self.stream.close()


class Connection:
    """A connection on which nothing has been sent. `tls` is True or an SSLContext."""

    def __init__(self, port, level=V5, *, host=HOST, tls=None, websocket=False):
        self.level, self.buffer, self.kept, self.last_id = level, bytearray(), [], 0
        self.socket = socket.create_connection((host, port), TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = (tls_context() if tls is True else tls).wrap_socket(self.socket)
        self.stream = self.socket
        if websocket:
            self.stream = WebSocket(self.socket, "mqtt" if websocket is True else websocket)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        """Closes the socket without DISCONNECT, so that the server publishes the will."""
        self.stream.close()

    def drop(self):
        """Like close(), but waits until the server has noticed. Plain TCP only."""
        self.socket.shutdown(socket.SHUT_WR)
        return self.until_closed()

    def send(self, *encoded):
        self.stream.sendall(b"".join(encoded))

    def next_id(self):
        self.last_id = self.last_id % 65535 + 1
        return self.last_id

    def read_bytes(self):
        """Returns the next packet from the socket undecoded, or None at the end of the stream."""
        while (size := packets.packet_size(self.buffer)) is None or len(self.buffer) < size:
            try:
                data = self.stream.recv(1 << 16)
            except (ConnectionError, ssl.SSLError):
                data = b""
            if not data:
                return None
            self.buffer += data
        data = bytes(self.buffer[:size])
        del self.buffer[:size]
        return data

    def read(self):
        data = self.read_bytes()
        return packets.decode(self.level, data) if data else None

    def expect(self, *kinds):
        """Returns the first packet of one of these kinds, or without kinds the first of any."""
        for index, packet in enumerate(self.kept):
            if not kinds or packet.kind in kinds:
                return self.kept.pop(index)
        while packet := self.read():
            if not kinds or packet.kind in kinds:
                return packet
            self.kept.append(packet)
        awaited = " or ".join(packets.NAMES[kind] for kind in kinds) or "a packet"
        raise Closed(f"closed instead of {awaited}, after {self.kept[-3:]}")

    def until_closed(self):
        """Waits until the server closes the connection. Returns the packets not yet taken."""
        rest, self.kept = [*self.kept, *iter(self.read, None)], []
        self.close()
        return rest

    def close_reason(self):
        """Waits for the close. Returns the reason code of a DISCONNECT or CONNACK, or None."""
        ends = [p for p in self.until_closed() if p.kind in (packets.DISCONNECT, packets.CONNACK)]
        return ends[-1].reason if ends else None

    def connect(self, client_id=None, **fields):
        """Sends CONNECT with the fields of packets.connect(), and returns CONNACK."""
        self.client_id = unique() if client_id is None else client_id
        self.send(packets.connect(self.level, self.client_id, **fields))
        self.connack = self.expect()
        assert self.connack.kind == packets.CONNACK, self.connack
        return self.connack

    def disconnect(self, reason=None, properties=None):
        """Sends DISCONNECT and waits for the close. Returns the packets not yet taken."""
        self.send(packets.disconnect(reason, properties))
        return self.until_closed()

    def reply(self, kind, id):
        packet = self.expect(kind)
        assert packet.id == id, f"{packet} does not answer packet {id}"
        return packet

    def ping(self):
        self.send(packets.frame(packets.PINGREQ))
        self.expect(packets.PINGRESP)

    def subscribe_all(self, subscriptions, properties=None):
        """Takes pairs of a filter and its options, and returns the reason codes."""
        id = self.next_id()
        self.send(packets.subscribe(self.level, id, subscriptions, properties))
        return self.reply(packets.SUBACK, id).reasons

    def subscribe(self, filter, options=0, properties=None):
        """Subscribes, which must succeed with the requested QoS."""
        reasons = self.subscribe_all([(filter, options)], properties)
        assert reasons == [options & 3], f"SUBACK for {filter!r:.80} has {reasons}"

    def unsubscribe(self, *filters):
        """Returns the reason codes; 3.1.1 has none."""
        id = self.next_id()
        self.send(packets.unsubscribe(self.level, id, filters))
        return self.reply(packets.UNSUBACK, id).reasons

    def publish(self, topic, payload=b"", qos=0, **fields):
        """Completes the exchange, and returns its PUBACK or PUBREC. QoS 0 only sends."""
        id = self.next_id()
        self.send(packets.publish(self.level, topic, payload, qos, id=id, **fields))
        if qos == 0:
            return None
        reply = self.reply(packets.PUBACK if qos == 1 else packets.PUBREC, id)
        if qos == 2 and reply.reason < 0x80:
            self.send(packets.ack(packets.PUBREL, id))
            assert self.reply(packets.PUBCOMP, id).reason == 0
        return reply

    def acknowledge(self, message):
        """Completes the exchange of a received PUBLISH."""
        if message.qos == 1:
            self.send(packets.ack(packets.PUBACK, message.id))
        elif message.qos == 2:
            self.send(packets.ack(packets.PUBREC, message.id))
            self.reply(packets.PUBREL, message.id)
            self.send(packets.ack(packets.PUBCOMP, message.id))

    def message(self, acknowledge=True):
        """Returns the next PUBLISH."""
        message = self.expect(packets.PUBLISH)
        if acknowledge:
            self.acknowledge(message)
        return message

    def messages(self, count, acknowledge=True):
        return [self.message(acknowledge) for _ in range(count)]

    def drain(self, acknowledge=True, under="marker"):
        """Returns all messages that the server has accepted for this client so far.

        The client sends itself a marker on a topic below `under`, and reads up to it. An empty
        result proves that nothing is pending. Another client's QoS 0 message counts as accepted
        once that client has had a later reply, such as that of ping().
        """
        marker, found = f"{under}/{unique()}", []
        self.subscribe(marker, 1)
        self.publish(marker, b"", 1)
        while (message := self.message(False)).topic != marker:
            found.append(message)
            if acknowledge:
                self.acknowledge(message)
        self.acknowledge(message)
        self.unsubscribe(marker)
        return found


class Client(Connection):
    """A connection whose CONNECT was accepted. `fields` are those of packets.connect().

    With `persistent` the client resumes its session, which outlives the connection at both levels.
    """

    def __init__(
        self,
        port,
        client_id=None,
        *,
        level=V5,
        host=HOST,
        tls=None,
        websocket=False,
        persistent=False,
        **fields,
    ):
        super().__init__(port, level, host=host, tls=tls, websocket=websocket)
        if persistent:
            fields.setdefault("clean", False)
            fields["properties"] = {"session_expiry": 3600, **(fields.get("properties") or {})}
        connack = self.connect(client_id, **fields)
        assert connack.reason == 0, connack


LEVELS = (V3, V5)

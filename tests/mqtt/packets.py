"""Encodes and decodes the packets of MQTT 3.1.1 and 5.0. Import it through mqtt.wire.

The encoders check nothing, so that tests can build invalid packets. The decoder reads what a
server sends, and fails on every deviation from the format that the standards prescribe.

Properties are dicts by the names in PROPERTIES. `user` is a list of pairs, and
`subscription_ids` a list of numbers. Texts may be given as bytes.
"""

import dataclasses
import struct

V3, V5 = 4, 5  # The protocol levels of 3.1.1 and 5.0.

NAMES = """RESERVED CONNECT CONNACK PUBLISH PUBACK PUBREC PUBREL PUBCOMP SUBSCRIBE SUBACK
    UNSUBSCRIBE UNSUBACK PINGREQ PINGRESP DISCONNECT AUTH""".split()
CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP, SUBSCRIBE = range(1, 9)
SUBACK, UNSUBSCRIBE, UNSUBACK, PINGREQ, PINGRESP, DISCONNECT, AUTH = range(9, 16)
ACKS = (PUBACK, PUBREC, PUBREL, PUBCOMP)
REPLIES = (CONNACK, *ACKS, SUBACK, UNSUBACK, DISCONNECT, AUTH)

# Subscription options, which are added to the QoS.
NO_LOCAL, RETAIN_AS_PUBLISHED, RETAINED_IF_NEW, RETAINED_NEVER = 4, 8, 16, 32

# Name: identifier, type, and the packets in which a server may send the property.
PROPERTIES = {
    "payload_format": (0x01, "byte", [PUBLISH]),
    "message_expiry": (0x02, "u32", [PUBLISH]),
    "content_type": (0x03, "text", [PUBLISH]),
    "response_topic": (0x08, "text", [PUBLISH]),
    "correlation_data": (0x09, "binary", [PUBLISH]),
    "subscription_ids": (0x0B, "varint", [PUBLISH]),
    "session_expiry": (0x11, "u32", [CONNACK]),
    "assigned_client_id": (0x12, "text", [CONNACK]),
    "server_keep_alive": (0x13, "u16", [CONNACK]),
    "auth_method": (0x15, "text", [CONNACK, AUTH]),
    "auth_data": (0x16, "binary", [CONNACK, AUTH]),
    "request_problem_information": (0x17, "byte", []),
    "will_delay": (0x18, "u32", []),
    "request_response_information": (0x19, "byte", []),
    "response_information": (0x1A, "text", [CONNACK]),
    "server_reference": (0x1C, "text", [CONNACK, DISCONNECT]),
    "reason_string": (0x1F, "text", REPLIES),
    "receive_maximum": (0x21, "u16", [CONNACK]),
    "topic_alias_maximum": (0x22, "u16", [CONNACK]),
    "topic_alias": (0x23, "u16", [PUBLISH]),
    "maximum_qos": (0x24, "byte", [CONNACK]),
    "retain_available": (0x25, "byte", [CONNACK]),
    "user": (0x26, "pair", [PUBLISH, *REPLIES]),
    "maximum_packet_size": (0x27, "u32", [CONNACK]),
    "wildcards_available": (0x28, "byte", [CONNACK]),
    "subscription_ids_available": (0x29, "byte", [CONNACK]),
    "shared_available": (0x2A, "byte", [CONNACK]),
}
PROPERTY_NAMES = {row[0]: name for name, row in PROPERTIES.items()}
REPEATABLE = ("user", "subscription_ids")

# The reason codes that a server may send, by protocol level and packet.
REASONS = {
    (V3, CONNACK): bytes(range(6)),
    (V3, SUBACK): bytes.fromhex("00 01 02 80"),
    (V5, CONNACK): bytes.fromhex("00 80 81 82 83 84 85 86 87 88 89 8a 8c 90 95 97 99 9a 9b 9c 9d")
    + b"\x9f",
    (V5, PUBACK): bytes.fromhex("00 10 80 83 87 90 91 97 99"),
    (V5, PUBREC): bytes.fromhex("00 10 80 83 87 90 91 97 99"),
    (V5, PUBREL): bytes.fromhex("00 92"),
    (V5, PUBCOMP): bytes.fromhex("00 92"),
    (V5, SUBACK): bytes.fromhex("00 01 02 80 83 87 8f 91 97 9e a1 a2"),
    (V5, UNSUBACK): bytes.fromhex("00 11 80 83 87 8f 91"),
    (V5, DISCONNECT): bytes.fromhex("00 80 81 82 83 87 89 8b 8c 8d 8e 8f 90")
    + bytes(range(0x93, 0xA3)),
    (V5, AUTH): bytes.fromhex("00 18"),
}


def as_bytes(value):
    return value.encode() if isinstance(value, str) else bytes(value)


def u16(number):
    return struct.pack(">H", number)


def varint(number):
    low, rest = number & 127, number >> 7
    return bytes([low | 128]) + varint(rest) if rest else bytes([low])


def text(value):
    """Encodes a string or binary data."""
    return u16(len(as_bytes(value))) + as_bytes(value)


ENCODERS = {
    "byte": lambda number: bytes([number]),
    "u16": u16,
    "u32": lambda number: struct.pack(">I", number),
    "varint": varint,
    "text": text,
    "binary": text,
    "pair": lambda pair: text(pair[0]) + text(pair[1]),
}


def encode_properties(level, properties):
    """Takes a dict, or encoded bytes. A list as a value repeats the property."""
    if level != V5:
        return b""
    if not isinstance(properties, bytes):
        parts = []
        for name, value in (properties or {}).items():
            identifier, kind, _ = PROPERTIES[name]
            values = value if isinstance(value, list) else [value]
            parts += [bytes([identifier]) + ENCODERS[kind](one) for one in values]
        properties = b"".join(parts)
    return varint(len(properties)) + properties


def frame(kind, body=b"", flags=None):
    if flags is None:
        flags = 2 if kind in (PUBREL, SUBSCRIBE, UNSUBSCRIBE) else 0
    return bytes([kind << 4 | flags]) + varint(len(body)) + body


@dataclasses.dataclass
class Will:
    topic: str | bytes
    payload: str | bytes = b""
    qos: int = 0
    retain: bool = False
    properties: dict | bytes | None = None


def connect(
    level,
    client_id,
    *,
    clean=True,
    keep_alive=0,
    will=None,
    user=None,
    password=None,
    properties=None,
    name="MQTT",
    flip_flags=0,
):
    """`flip_flags` inverts bits of the connect flags, and leaves the payload as it is."""
    flags, payload = clean << 1, text(client_id)
    if will:
        flags |= 4 | will.qos << 3 | will.retain << 5
        payload += encode_properties(level, will.properties) + text(will.topic) + text(will.payload)
    for bit, value in ((128, user), (64, password)):
        if value is not None:
            flags, payload = flags | bit, payload + text(value)
    header = text(name) + bytes([level, flags ^ flip_flags]) + u16(keep_alive)
    return frame(CONNECT, header + encode_properties(level, properties) + payload)


def publish(level, topic, payload=b"", qos=0, *, id=1, retain=False, dup=False, properties=None):
    header = text(topic) + (u16(id) if qos else b"") + encode_properties(level, properties)
    return frame(PUBLISH, header + as_bytes(payload), dup << 3 | qos << 1 | retain)


def ack(kind, id, reason=None, properties=None):
    """Encodes PUBACK, PUBREC, PUBREL or PUBCOMP."""
    return frame(kind, u16(id) + optional_reason(reason, properties))


def optional_reason(reason, properties):
    if properties is not None:
        return bytes([reason or 0]) + encode_properties(V5, properties)
    return b"" if reason is None else bytes([reason])


def subscribe(level, id, subscriptions, properties=None):
    """`subscriptions` are pairs of a filter and its options."""
    payload = b"".join(text(name) + bytes([options]) for name, options in subscriptions)
    return frame(SUBSCRIBE, u16(id) + encode_properties(level, properties) + payload)


def unsubscribe(level, id, filters, properties=None):
    payload = b"".join(text(name) for name in filters)
    return frame(UNSUBSCRIBE, u16(id) + encode_properties(level, properties) + payload)


def disconnect(reason=None, properties=None):
    return frame(DISCONNECT, optional_reason(reason, properties))


@dataclasses.dataclass
class Packet:
    kind: int
    size: int
    id: int = 0
    reason: int = 0
    reasons: list = dataclasses.field(default_factory=list)  # Of SUBACK and UNSUBACK.
    properties: dict = dataclasses.field(default_factory=dict)
    session_present: bool = False
    topic: str = ""
    payload: bytes = b""
    qos: int = 0
    retain: bool = False
    dup: bool = False

    def __repr__(self):
        shown = {name: value for name, value in vars(self).items() if value and name != "kind"}
        shown |= {"reason": hex(self.reason)} if self.reason else {}
        fields = " ".join(f"{name}={value!r:.200}" for name, value in shown.items())
        return f"<{NAMES[self.kind]} {fields}>"


class Reader:
    def __init__(self, data):
        self.data, self.at = data, 0

    def left(self):
        return len(self.data) - self.at

    def take(self, count):
        assert count <= self.left(), "a field is longer than its packet"
        self.at += count
        return bytes(self.data[self.at - count : self.at])

    def byte(self):
        return self.take(1)[0]

    def u16(self):
        return int.from_bytes(self.take(2), "big")

    def u32(self):
        return int.from_bytes(self.take(4), "big")

    def varint(self):
        number = 0
        for shift in (0, 7, 14, 21):
            byte = self.byte()
            number |= (byte & 127) << shift
            if byte < 128:
                assert byte or not shift, "an integer is not in its shortest form"
                return number
        raise AssertionError("an integer has more than four bytes")

    def binary(self):
        return self.take(self.u16())

    def text(self):
        value = self.binary().decode()
        assert "\0" not in value, "a string contains U+0000"
        return value

    def pair(self):
        return self.text(), self.text()

    def properties(self, kind):
        found, block = {}, Reader(self.take(self.varint()))
        while block.left():
            name = PROPERTY_NAMES[block.varint()]
            _, encoding, allowed_in = PROPERTIES[name]
            assert kind in allowed_in, f"{name} is not allowed in {NAMES[kind]}"
            assert name in REPEATABLE or name not in found, f"{name} is repeated"
            value = getattr(block, encoding)()
            found[name] = [*found.get(name, []), value] if name in REPEATABLE else value
        return found


def packet_size(data):
    """Returns the size of the packet that begins `data`, or None if its header is incomplete."""
    start = bytes(data[1:5])
    if len(start) < 4 and all(byte & 128 for byte in start):
        return None
    reader = Reader(start)
    return reader.varint() + reader.at + 1


def decode_publish(level, packet, flags, reader):
    packet.dup, packet.qos, packet.retain = bool(flags & 8), flags >> 1 & 3, bool(flags & 1)
    assert packet.qos < 3 and (packet.qos or not packet.dup), f"PUBLISH has the flags {flags}"
    packet.topic = reader.text()
    if packet.qos:
        packet.id = reader.u16()
        assert packet.id, "the packet identifier is 0"
    if level == V5:
        packet.properties = reader.properties(PUBLISH)
    assert packet.topic or "topic_alias" in packet.properties, "the topic is empty"
    assert "+" not in packet.topic and "#" not in packet.topic, "the topic has a wildcard"
    packet.payload = reader.take(reader.left())


def decode_connack(level, packet, reader):
    flags, packet.reason = reader.byte(), reader.byte()
    assert flags < 2, f"CONNACK has the acknowledge flags {flags}"
    assert not (flags and packet.reason), "a refusal has Session Present"
    packet.session_present = bool(flags)
    if level == V5:
        packet.properties = reader.properties(CONNACK)


def decode(level, data):
    """Decodes exactly one packet from a server."""
    reader = Reader(data)
    kind, flags = divmod(reader.byte(), 16)
    assert reader.varint() == reader.left()
    packet = Packet(kind, len(data))
    assert kind == PUBLISH or flags == 2 * (kind == PUBREL), f"{NAMES[kind]} has the flags {flags}"
    if kind == PUBLISH:
        decode_publish(level, packet, flags, reader)
    elif kind == CONNACK:
        decode_connack(level, packet, reader)
    elif kind in (SUBACK, UNSUBACK):
        packet.id = reader.u16()
        packet.properties = reader.properties(kind) if level == V5 else {}
        if level == V5 or kind == SUBACK:
            packet.reasons = list(reader.take(reader.left()))
    elif kind in ACKS or (level == V5 and kind in (DISCONNECT, AUTH)):
        packet.id = reader.u16() if kind in ACKS else 0
        if level == V5 and reader.left():
            packet.reason = reader.byte()
            packet.properties = reader.properties(kind) if reader.left() else {}
    else:
        assert kind == PINGRESP, f"a server must not send {NAMES[kind]}"
    assert not reader.left(), f"{packet} has {reader.left()} bytes too many"
    for reason in packet.reasons or [packet.reason]:
        assert reason in REASONS.get((level, kind), b"\0"), f"{packet} has an undefined reason code"
    return packet

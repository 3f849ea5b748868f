"""A gRPC client without packages: plain HTTP/2, protobuf by field numbers, and signatures."""

import ctypes
import hmac
import struct

from kit import remoting

SERVICE = "/apache.rocketmq.v2.MessagingService/"
OK, UNAUTHORIZED = 20000, 40100
GRPC_UNAUTHENTICATED = "16"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
DATE = "20260101T000000Z"


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def encode(message):
    """`message` maps field numbers to an int, a text, bytes, a message, or a list of those."""
    out = b""
    for number, values in message.items():
        for value in values if isinstance(values, list) else [values]:
            if isinstance(value, int):
                out += varint(number << 3) + varint(value)
                continue
            if isinstance(value, dict):
                value = encode(value)
            elif isinstance(value, str):
                value = value.encode()
            out += varint(number << 3 | 2) + varint(len(value)) + value
    return out


def take_varint(data):
    number = 0
    for index, byte in enumerate(data):
        number |= (byte & 127) << 7 * index
        if byte < 128:
            return number, data[index + 1 :]
    raise ValueError("truncated varint")


def decode_all(data: bytes) -> list[tuple[int, int | bytes]]:
    """Returns the number and value of each field, also of repeated ones."""
    fields = []
    while data:
        key, data = take_varint(data)
        value, data = take_varint(data)
        if key & 7 == 2:
            value, data = data[:value], data[value:]
        fields.append((key >> 3, value))
    return fields


def decode(data):
    """Returns the last value of each field: an int, or bytes."""
    return dict(decode_all(data))


class HeaderDecoder:
    """HPACK decoding by libnghttp2, which the server needs anyway."""

    class Header(ctypes.Structure):
        _fields_ = [
            ("name", ctypes.c_void_p),
            ("value", ctypes.c_void_p),
            ("name_size", ctypes.c_size_t),
            ("value_size", ctypes.c_size_t),
            ("flags", ctypes.c_uint8),
        ]

    FINAL, EMIT = 1, 2

    def __init__(self):
        self.library, self.state = ctypes.CDLL("libnghttp2.so.14"), ctypes.c_void_p()
        assert self.library.nghttp2_hd_inflate_new(ctypes.byref(self.state)) == 0

    def decode(self, block):
        headers, header, flags = {}, self.Header(), ctypes.c_int()
        while not flags.value & self.FINAL:
            outputs = ctypes.byref(header), ctypes.byref(flags)
            used = self.library.nghttp2_hd_inflate_hd2(
                self.state, *outputs, block, ctypes.c_size_t(len(block)), 1
            )
            assert used >= 0, "invalid HPACK"
            if flags.value & self.EMIT:
                name = ctypes.string_at(header.name, header.name_size).decode()
                headers[name] = ctypes.string_at(header.value, header.value_size).decode()
            block = block[used:]
        self.library.nghttp2_hd_inflate_end_headers(self.state)
        return headers


class Call:
    def __init__(self):
        self.data, self.headers, self.has_ended = b"", {}, False

    @property
    def messages(self):
        messages, data = [], self.data
        while len(data) >= 5 and len(data) >= (end := 5 + int.from_bytes(data[1:5], "big")):
            messages.append(decode(data[5:end]))
            data = data[end:]
        return messages

    @property
    def statuses(self):
        """The Status messages, which are field 1 of every response."""
        return [decode(message[1]) for message in self.messages if 1 in message]

    @property
    def code(self):
        """The first status code. A stream that gRPC ends as unauthenticated is UNAUTHORIZED."""
        if self.statuses:
            return self.statuses[0].get(1)
        return UNAUTHORIZED if self.headers.get("grpc-status") == GRPC_UNAUTHENTICATED else None

    def __repr__(self):
        return f"{self.code} {self.messages} {self.headers}"


def credentials(user):
    if user is None:
        return {}
    if user.password is None:
        return {"x-mq-authorization-ak": user.name}
    signature = hmac.new(user.password.encode(), DATE.encode(), "sha1").hexdigest()
    parts = f"Credential={user.name}, SignedHeaders=x-mq-date-time, Signature={signature}"
    return {"x-mq-date-time": DATE, "authorization": f"MQv2-HMAC-SHA1 {parts}"}


def header_text(text):
    size = len(text)
    return (bytes([size]) if size < 127 else b"\x7f" + varint(size - 127)) + text.encode()


class Channel:
    """One connection. It sends less than the initial flow-control window on each stream."""

    def __init__(self, port, connection=None):
        self.socket, self.port = connection or remoting.connect(port), port
        self.socket.settimeout(30)
        self.input, self.decoder = self.socket.makefile("rb"), HeaderDecoder()
        self.calls = {}
        self.id_suffix = ""
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.write(SETTINGS, 0, 0, b"")
        self.write(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30))

    def write(self, kind, flags, stream, payload):
        head = len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream)
        self.socket.sendall(head + payload)

    def begin(self, user, rpc, request):
        """Starts a call. Only the request stream of Telemetry stays open."""
        stream = 2 * len(self.calls) + 1
        headers = {
            ":method": "POST",
            ":scheme": "http",
            ":path": SERVICE + rpc,
            ":authority": f"127.0.0.1:{self.port}",
            "content-type": "application/grpc",
            "te": "trailers",
            "x-mq-client-id": f"{user.name if user else 'anonymous'}@{self.port}{self.id_suffix}",
            **credentials(user),
        }
        block = b"".join(b"\0" + header_text(k) + header_text(v) for k, v in headers.items())
        self.write(HEADERS, END_HEADERS, stream, block)
        body = encode(request)
        flags = 0 if rpc == "Telemetry" else END_STREAM
        self.write(DATA, flags, stream, struct.pack(">BI", 0, len(body)) + body)
        self.calls[stream] = Call()
        return self.calls[stream]

    def read_frame(self):
        head = self.input.read(9)
        if len(head) < 9:
            raise ConnectionError("the server closed the connection")
        kind, flags, stream = struct.unpack(">BBI", head[3:])
        payload = self.input.read(int.from_bytes(head[:3], "big"))
        if kind in (SETTINGS, PING) and not flags & ACK:
            self.write(kind, ACK, 0, payload if kind == PING else b"")
        elif kind == DATA:
            self.calls[stream].data += payload
        elif kind == HEADERS:
            self.calls[stream].headers |= self.decoder.decode(payload)
        if kind == RST_STREAM or kind in (DATA, HEADERS) and flags & END_STREAM:
            self.calls[stream].has_ended = True

    def finish(self, call):
        while not call.has_ended:
            self.read_frame()
        return call

    def call(self, user, rpc, request):
        """Returns the call when it has ended; Telemetry when it has its first response."""
        call = self.begin(user, rpc, request)
        while not call.has_ended and not (rpc == "Telemetry" and call.messages):
            self.read_frame()
        return call

    def close(self):
        self.input.close()
        self.socket.close()

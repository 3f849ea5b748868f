"""Chapter 6: MQTT over WebSocket."""

from kit import suite

from mqtt import wire
from mqtt.statements.case import PING, case, payloads

CONTINUATION, TEXT = 0, 1


def open_websocket(t, protocols="mqtt"):
    if not t.server.websocket_port:
        raise suite.Skip("this server was built without WebSocket")
    return t.keep(wire.Connection(t.server.websocket_port, t.level, websocket=protocols))


@case(v3="6.0.0-3 6.0.0-4", v5="6.0.0-3 6.0.0-4")
def websocket_subprotocol_is_mqtt(t):
    for offered in ("mqtt", "chat, mqtt"):
        client = open_websocket(t, offered)
        assert "\nsec-websocket-protocol: mqtt\n" in client.stream.handshake.lower()
        assert client.connect().reason == 0


@case(v3="6.0.0-1", v5="6.0.0-1")
def websocket_text_frame(t):
    """The packet in the frame is valid UTF-8, so only the frame's type is wrong."""
    client = open_websocket(t)
    client.connect()
    client.socket.sendall(
        wire.websocket_frame(t.encode_publish(), TEXT) + wire.websocket_frame(PING)
    )
    found = client.read()
    assert not found or found.kind == wire.DISCONNECT, f"still open: {found}"


@case(v3="6.0.0-1 6.0.0-2", v5="6.0.0-1 6.0.0-2")
def packets_are_independent_of_websocket_frames(t):
    client = open_websocket(t)
    for byte in t.encode_connect() + t.encode_subscribe():
        client.send(bytes([byte]))
    client.expect(wire.SUBACK)
    sent = ["a", "b" * 200, "c" * 70000, "d"]
    stream = b"".join(wire.publish(t.level, t.topic, payload) for payload in sent)
    client.socket.sendall(wire.websocket_frame(stream[:100], final=False))
    client.socket.sendall(wire.websocket_frame(stream[100:], CONTINUATION))
    assert payloads(client.messages(4)) == sent

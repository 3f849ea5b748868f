"""Eclipse Paho for Python over TCP, in the test's own process."""

import functools
import importlib
import queue
import socket
import sys

from kit.node import run

from mqtt import wire
from mqtt.libraries import Message, install


@functools.cache
def load():
    def create_venv(directory):
        run(sys.executable, "-m", "venv", directory)
        run(directory / "bin/pip", "install", "--quiet", "-r", directory / "requirements.txt")

    venv = install("paho", ["requirements.txt"], create_venv)
    sys.path += [str(path) for path in venv.glob("lib/python*/site-packages")]
    return importlib.import_module("paho.mqtt.client")


class Client:
    def __init__(self, server, level, client_id, *, persistent=False, will=None):
        self.paho, self.level = load(), level
        self.events, self.inbox = queue.Queue(), queue.Queue()
        self.client = client = self.paho.Client(
            self.paho.CallbackAPIVersion.VERSION2,
            client_id,
            clean_session=None if level == wire.V5 else not persistent,
            protocol=level,
            reconnect_on_failure=False,
        )
        client.on_connect = client.on_subscribe = lambda _, __, *values: self.events.put(values)
        client.on_message = lambda _, __, message: self.inbox.put(message)
        if will:
            client.will_set(will.topic, will.payload, will.qos, will.retain)
        options = {}
        if level == wire.V5 and persistent:
            expiry = self.properties(wire.CONNECT, SessionExpiryInterval=3600)
            options = {"clean_start": False, "properties": expiry}
        client.connect(wire.HOST, server.mqtt_port, **options)
        client.loop_start()
        flags, reason, _ = self.events.get(timeout=wire.TIMEOUT_S)
        assert not reason.is_failure, reason
        self.session_present = flags.session_present

    def properties(self, packet, **values):
        properties = self.paho.Properties(packet)
        for name, value in values.items():
            setattr(properties, name, value)
        return properties

    def subscribe(self, filter, qos):
        self.client.subscribe(filter, qos)
        _, reasons, _ = self.events.get(timeout=wire.TIMEOUT_S)
        assert [reason.value for reason in reasons] == [qos], reasons

    def publish(self, topic, payload, qos, retain=False, response_topic=None, correlation=None):
        values = {"ResponseTopic": response_topic} if response_topic else {}
        values |= {"CorrelationData": correlation.encode()} if correlation else {}
        properties = self.properties(wire.PUBLISH, **values) if values else None
        sent = self.client.publish(topic, payload, qos, retain, properties)
        sent.wait_for_publish(wire.TIMEOUT_S)
        assert sent.is_published()

    def message(self):
        message = self.inbox.get(timeout=wire.TIMEOUT_S)
        response_topic = getattr(message.properties, "ResponseTopic", None)
        correlation = getattr(message.properties, "CorrelationData", b"").decode() or None
        fields = message.topic, message.payload.decode(), message.qos, message.retain
        return Message(*fields, response_topic, correlation)

    def disconnect(self):
        self.client.disconnect()
        self.client.loop_stop()

    def abort(self):
        self.client.socket().shutdown(socket.SHUT_RDWR)
        self.client.loop_stop()

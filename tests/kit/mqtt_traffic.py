"""MQTT clients that keep their sessions as the standard demands, while servers are killed."""

import itertools
import threading
import time

from mqtt import wire

from kit import skylark


class Device(threading.Thread):
    """Runs during a `with` statement. It connects again, to the next gateway, after each loss."""

    def __init__(self, gateways):
        super().__init__(daemon=True)
        self.ports = itertools.cycle([gateway.mqtt_port for gateway in gateways])
        self.client_id, self.client = wire.unique(), None
        self.connections, self.failure, self.is_stopping = 0, None, False

    def __enter__(self):
        self.start()
        self.wait_for("a connection", lambda: self.connections)
        return self

    def __exit__(self, *_):
        self.is_stopping = True

    def wait_for(self, what, condition):
        skylark.wait_for(what, lambda: self.failure or condition(), 60)
        if self.failure:
            raise self.failure

    def serve_once(self):
        with wire.Connection(next(self.ports)) as client:
            connack = client.connect(
                self.client_id, clean=False, properties={"session_expiry": 600}
            )
            if connack.reason:
                return
            assert connack.session_present or not self.connections, "the session is lost"
            self.begin(client)
            self.connections += 1
            while (packet := client.expect()).kind != wire.DISCONNECT:
                self.handle(client, packet)

    def run(self):
        while not self.is_stopping:
            try:
                self.serve_once()
            except (OSError, wire.Closed):
                pass
            except AssertionError as error:
                self.failure = error
                return
            time.sleep(0.02)


class Publisher(Device):
    """Publishes the numbers from 0 on, with several in flight, until finish()."""

    WINDOW = 8

    def __init__(self, gateways, topic, qos):
        super().__init__(gateways)
        self.topic, self.qos, self.count, self.is_finishing = topic, qos, 0, False
        self.published, self.released = {}, []  # Numbers by packet id; packet ids.

    def send(self, client, id, dup):
        payload = b"%d" % self.published[id]
        client.send(wire.publish(wire.V5, self.topic, payload, self.qos, id=id, dup=dup))

    def fill(self, client):
        while not self.is_finishing and len(self.published) + len(self.released) < self.WINDOW:
            id = self.count % 65535 + 1
            self.published[id] = self.count
            self.count += 1
            self.send(client, id, False)

    def begin(self, client):
        for id in self.released:
            client.send(wire.ack(wire.PUBREL, id))
        for id in self.published:
            self.send(client, id, True)
        self.fill(client)

    def handle(self, client, packet):
        if packet.kind == wire.PUBCOMP:
            self.released.remove(packet.id)
        else:
            assert packet.reason < 0x80, packet
            if packet.kind == wire.PUBREC:
                self.released.append(packet.id)
            del self.published[packet.id]
            if packet.kind == wire.PUBREC:
                client.send(wire.ack(wire.PUBREL, packet.id))
        time.sleep(0.001)
        self.fill(client)

    def wait_for_progress(self, count=40):
        goal = self.count + count
        self.wait_for("acknowledgements", lambda: self.count >= goal)

    def finish(self):
        """Returns the number of messages, when all are acknowledged."""
        self.is_finishing = True
        self.wait_for("the last acknowledgement", lambda: not self.published and not self.released)
        return self.count


class Receiver(Device):
    """Subscribes once. `numbers` has what it has passed to its application, by topic."""

    def __init__(self, gateways, pattern):
        super().__init__(gateways)
        self.pattern, self.numbers, self.unreleased = pattern, {}, set()

    def begin(self, client):
        if not self.connections:
            client.subscribe(self.pattern, 2)

    def handle(self, client, packet):
        if packet.kind == wire.PUBREL:
            self.unreleased.discard(packet.id)
            client.send(wire.ack(wire.PUBCOMP, packet.id))
            return
        if packet.qos < 2 or packet.id not in self.unreleased:
            self.numbers.setdefault(packet.topic, []).append(int(packet.payload))
        if packet.qos == 2:
            self.unreleased.add(packet.id)
        client.send(wire.ack(wire.PUBREC if packet.qos == 2 else wire.PUBACK, packet.id))

    def wait_for_last(self, topic, number):
        """Returns all numbers of the topic."""
        self.wait_for(f"{number} on {topic}", lambda: number in self.numbers.get(topic, [])[-50:])
        return self.numbers[topic]

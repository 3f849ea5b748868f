"""`skylark bench mqtt` against a real server, and against a broker that mistreats messages."""

import contextlib
import json
import socket
import socketserver
import subprocess
import threading

from kit import skylark
from mqtt import brokers, packets

from cli.admin_commands import BINARY, call


def bench_mqtt(port, line, status=0, complaint=""):
    command = [BINARY, "bench", "mqtt", "-s", f"{skylark.HOST}:{port}", "--json", *line.split()]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == status and complaint in done.stderr, done
    return json.loads(done.stdout or "null")


def mqtt_counts(result):
    sent, delivered = result["sent"]["messages"], result["delivered"]["messages"]
    return sent, delivered, result["missing"], result["duplicates"]


def bench_mqtt_counts_what_the_broker_has_stored(folder):
    server = brokers.start_skylark(BINARY, folder, "flushDiskType=ASYNC_FLUSH")
    port, topic = server.mqtt_port, ["SkylarkBench", "-n", server.namesrv]
    skylark.wait_for("the topic", lambda: call("topic", "create", *topic)[0] == 0)
    for line, fan_out, connections in (
        ("--qos 0 --publishers 7 --subscribers 3 --idle 90 --subscriptions 601", 3, 102),
        ("--qos 1 --subscribers 6 --fan-out 2 --publishers 5 --window 1 --size 12", 2, 11),
        ("--qos 2 --persistent --protocol 3.1.1 --rate 2000", 1, 2),
        ("--qos 0 --subscribers 0", 0, 1),
    ):
        result = bench_mqtt(port, f"{line} --count 301 --server-pid {server.child.pid}")
        assert mqtt_counts(result) == (301, 301 * fan_out, 0, 0), (line, result)
        assert result["connections"] == connections and result["serverCpuSeconds"] > 0, result
    status = json.loads(call("topicStatus", "--json", "-t", *topic)[1])
    assert sum(queue["maxOffset"] for queue in status["queues"]) == 4 * 301, status
    bench_mqtt(port, "--size 2000000", 1, "the broker")
    assert server.stop()


@contextlib.contextmanager
def faulty_broker(mistreat):
    """Passes QoS 0 messages of MQTT 3.1.1 to one subscriber as mistreat(number, packet)."""
    subscribers, published = [], []

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError):
                while head := self.request.recv(2, socket.MSG_WAITALL):
                    self.answer(head + self.request.recv(head[1], socket.MSG_WAITALL))

        def answer(self, packet):
            if packet[0] >> 4 == packets.CONNECT:
                self.request.sendall(packets.frame(packets.CONNACK, b"\0\0"))
            elif packet[0] >> 4 == packets.SUBSCRIBE:
                subscribers.append(self.request)
                self.request.sendall(packets.frame(packets.SUBACK, packet[2:4] + b"\0"))
            elif packet[0] >> 4 == packets.PUBLISH:
                published.append(packet)
                subscribers[0].sendall(mistreat(len(published), packet))

    with socketserver.ThreadingTCPServer((skylark.HOST, 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


def bench_mqtt_reports_lost_repeated_and_altered_messages(folder):
    line = "--protocol 3.1.1 --qos 0 --count 20 --window 4"
    for mistreat, more, complaint, counts in (
        (lambda n, packet: packet * (n != 5), "", "1 deliveries are missing", (20, 19, 1, 0)),
        (lambda n, packet: packet * (1 + (n == 5)), "", "arrived twice", (20, 20, 0, 1)),
        (lambda _, packet: packet[:-1] + b"!", "", "altered PUBLISH", (4, 0, 4, 0)),
        (lambda _, packet: b"", "--patience 1", "for 1 s", (4, 0, 4, 0)),
    ):
        with faulty_broker(mistreat) as port:
            assert mqtt_counts(bench_mqtt(port, f"{line} {more}", 1, complaint)) == counts


def bench_mqtt_refuses_loads_that_it_cannot_run(folder):
    port = skylark.free_ports(1)[0]
    for line, complaint in (
        ("--protocol 3.1", "3.1.1 or 5"),
        ("--subscribers 5 --fan-out 2", "must divide"),
        ("--topic a/#", "wildcard"),
        ("--publishers 0 --count 1", "need a publisher"),
        ("--publishers 0 --subscribers 0", "no connections"),
        ("--publishers 100 --size 1000000", "1 GiB"),
        ("--batch 2", "skylark bench mqtt --help"),
    ):
        bench_mqtt(port, line, 2, complaint)
    bench_mqtt(port, "", 1, "cannot connect")

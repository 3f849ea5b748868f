"""A Skylark server with MQTT whose metrics, log and memory a test reads."""

import re
import urllib.request

from kit import proc, prometheus, skylark

from mqtt import brokers, wire

OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Server:
    """`bystander` is a client that must be served whatever the others do."""

    def __init__(self, binary, directory, *settings):
        self.metrics_port = skylark.free_ports(1)[0]
        exporter = "metricsExporterType=PROM", f"metricsPromExporterPort={self.metrics_port}"
        self.process = brokers.start_skylark(binary, directory, *exporter, *settings)
        self.process.ports.append(self.metrics_port)  # It opens after the MQTT port.
        self.port = self.process.mqtt_port
        self.bystander = self.subscriber("bystander")

    def raw(self, level=wire.V5, **options):
        return wire.Connection(self.port, level, **options)

    def client(self, client_id=None, **fields):
        return wire.Client(self.port, client_id, **fields)

    def subscriber(self, filter, qos=1, **fields):
        client = self.client(**fields)
        client.subscribe(filter, qos)
        return client

    def refusal(self, level=wire.V5, **fields):
        """Returns the reason code of a CONNACK after which the server closes."""
        connection = self.raw(level)
        reason = connection.connect(**fields).reason
        assert reason and connection.until_closed() == []
        return reason

    def assert_serves(self):
        self.bystander.publish("bystander", "served", 1)
        assert self.bystander.message().payload == b"served"

    def stop(self):
        self.assert_serves()
        assert self.process.stop(), self.log()[-2000:]

    def metric(self, name, **labels):
        url = f"http://{skylark.HOST}:{self.metrics_port}/metrics"
        with OPENER.open(url, timeout=wire.TIMEOUT_S) as response:
            return prometheus.Page(response.read().decode()).value(f"skylark_{name}", **labels)

    def expect_metric(self, name, value, **labels):
        try:
            skylark.wait_for(name, lambda: self.metric(name, **labels) == value, every=0.05)
        except TimeoutError:
            raise AssertionError(f"{name} {labels} is {self.metric(name, **labels)}") from None

    def log(self):
        return self.process.log.read_bytes().decode()

    def expect_log(self, pattern):
        skylark.wait_for(f"{pattern!r} in the log", lambda: re.search(pattern, self.log()))

    def memory_mib(self):
        """Leaves out the mapped commit log, which the kernel can reclaim."""
        return proc.resident_mib(self.process.child.pid, "RssAnon")

    def is_sanitized(self):
        """The sanitizer holds freed memory back, so bounds on memory say nothing then."""
        with open(f"/proc/{self.process.child.pid}/exe", "rb") as program:
            return b"__asan_init" in program.read()

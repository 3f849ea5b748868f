"""A greedy tenant beside the ledger's usual one.

It has a producer and a consumer on each protocol, each with its own user, so that the usage shows
which protocols are throttled. Its acknowledged messages are due like all others.
"""

import contextlib
import itertools
import threading
from collections.abc import Iterator

from ledger import clients
from ledger.cluster import GROUPS
from ledger.records import BODY_BYTES, Message, Reader
from ledger.schedule import Schedule
from ledger.workload import QUEUES

# So low that clients exceed them even on an overloaded machine.
BYTES_IN, BYTES_OUT = BODY_BYTES // 2, BODY_BYTES // 8
DEFAULT_MESSAGES = 10000
SENDERS_PER_PROTOCOL = 4
# Each consumer, and the kind of the producers of its topic.
FLOODS = {
    Reader("java", "push", "greedy-remoting", "flood-remoting"): "flood",
    Reader("java", "grpc_simple", "greedy-grpc", "flood-grpc"): "grpc_flood",
    Reader("http", "earliest", "greedy-http", "flood-http"): "plain",
    Reader("mqtt", "qos1", "greedy-mqtt", "flood-mqtt"): "flood-qos1",
}
PRODUCERS = {f"to-{reader.topic}" for reader in FLOODS}
CONSUMERS = {reader.group for reader in FLOODS}


class GreedyTenant:
    def __init__(self, steps: Schedule) -> None:
        self.steps, self.cluster, self.workload = steps, steps.cluster, steps.workload
        self.numbers, self.stopping = itertools.count(), threading.Event()
        self.senders: list[threading.Thread] = []

    @contextlib.contextmanager
    def flooding(self) -> Iterator[None]:
        self.cluster.change("quota", "set", "--default-user", "--messages-in", DEFAULT_MESSAGES)
        for reader in FLOODS:
            self.define(reader)
        self.workload.start_readers(FLOODS)
        try:
            for reader in FLOODS:
                self.start_flood(reader)
            self.check()
            yield
            for group in GROUPS:
                self.steps.restart(self.cluster.leader(group))
                self.cluster.wait_until_whole()
            self.check()
        finally:
            self.stopping.set()
        for user in PRODUCERS | CONSUMERS:
            self.cluster.change("quota", "delete", "--user", user)
        for sender in self.senders:
            sender.join()

    def define(self, reader: Reader) -> None:
        change, producer = self.cluster.change, f"to-{reader.topic}"
        change("topic", "create", reader.topic, "--queues", QUEUES)
        self.cluster.add_user(producer, {f"Topic:{reader.topic}": "Pub"})
        change("quota", "set", "--user", producer, "--bytes-in", BYTES_IN)
        change("quota", "set", "--user", reader.group, "--bytes-out", BYTES_OUT)

    def send(self, reader: Reader) -> bool:
        message = Message(f"{reader.topic}.{next(self.numbers)}", reader.topic)
        self.workload.ledger.record_attempt(message)
        self.workload.clients[reader.client].send(FLOODS[reader], message)
        message.acknowledged = True
        return True

    def start_flood(self, reader: Reader) -> None:
        def flood() -> None:
            while not self.stopping.is_set():
                try:
                    self.send(reader)
                except OSError:
                    self.stopping.wait(0.2)

        # The first send creates the producer that the threads share.
        self.cluster.wait_for(f"a send to {reader.topic}", lambda: self.send(reader))
        self.senders += [clients.spawn(flood) for _ in range(SENDERS_PER_PROTOCOL)]

    def throttled_users(self) -> set[str]:
        """Each leader counts from its own start."""
        rows = self.cluster.admin("quota", "usage")["usage"]
        return {r["name"] for r in rows if r["kind"] == "user" and r["throttledMs"] + r["refused"]}

    def check(self) -> None:
        """Only the greedy tenant is throttled, and the other sends and receives meanwhile."""

        def are_all_throttled() -> bool:
            free = (PRODUCERS | CONSUMERS) - self.throttled_users()
            assert not free, f"not throttled: {sorted(free)}"
            return True

        self.cluster.wait_for("throttling on every protocol", are_all_throttled)
        self.workload.wait_for_progress()
        assert not self.throttled_users() - PRODUCERS - CONSUMERS

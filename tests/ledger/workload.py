"""The topics, producers and consumers of the ledger test."""

import collections
import concurrent.futures
import contextlib
import itertools
import json
import threading
import time

from kit.cluster_client import UPDATE_OFFSET

from ledger import clients
from ledger.cluster import GROUPS
from ledger.records import DELAY_S, Ledger, Message, Reader

QUEUES, FIFO_QUEUES = 2, 4
# Producers slow down between the faults, which saves CPU time.
SEND_PAUSE_S, CALM_PAUSE_S = 0.2, 2
TOPICS = {"Orders": "NORMAL", "Invoices": "NORMAL", "meters": "NORMAL", "Steps": "FIFO"}
TOPICS |= {"Later": "DELAY", "Deals": "TRANSACTION", "Chats": "LITE", "Jobs": "PRIORITY"}
PLACES = dict.fromkeys(TOPICS, GROUPS) | {"Chats": GROUPS[1:]}
SENDERS = {
    "Orders": "java:plain java:batch java:grpc_plain go:plain http:plain",
    "Steps": "java:fifo java:grpc_fifo go:fifo http:fifo",
    "Later": "java:level java:timer java:grpc_timer go:level http:timer",
    "Deals": "java:transaction java:grpc_transaction",
    "Chats": "java:grpc_lite",
    "Jobs": "java:grpc_priority",
    "meters": "mqtt:qos1 mqtt:qos2 http:device",
}
FATES = {
    "Orders": ["poison", "flaky", *["plain"] * 15],
    "Steps": ["flaky", *["plain"] * 22],
    "Deals": ["plain", "rollback", "check"],
}
LETTERS = {"source": "Orders", "only_fate": "poison"}
# Each consumer that gives up messages, and the consumer of its dead letters.
DEAD_LETTERS = {
    Reader("java", "push", "billing", "Orders", fails="flaky,poison"): Reader(
        "http", "earliest", "repair", "%DLQ%billing", **LETTERS
    ),
    Reader("java", "grpc_push", "shipping", "Orders", fails="flaky,poison"): Reader(
        "http", "earliest", "shipping", "%DLQ%shipping", **LETTERS
    ),
}
READERS = [
    *DEAD_LETTERS,
    *DEAD_LETTERS.values(),
    Reader("java", "pull", "archive", "Orders"),
    Reader("go", "push", "stock", "Orders", fails="flaky"),
    Reader("http", "latest", "web", "Orders"),
    *(Reader("java", "push", "isolate-push", "Orders", tag, "flaky") for tag in "ab"),
    *(Reader("java", "grpc_simple", "isolate-pop", "Orders", tag, "flaky") for tag in "ab"),
    Reader("java", "grpc_simple", "invoices", "Invoices", "a", source="Orders"),
    Reader("java", "orderly", "steps-push", "Steps", fails="flaky", ordered=True),
    Reader("java", "grpc_push", "steps-grpc", "Steps", fails="flaky", ordered=True),
    Reader("http", "earliest", "steps-http", "Steps", ordered=True),
    Reader("java", "push", "later", "Later"),
    Reader("go", "push", "deals", "Deals"),
    Reader("java", "grpc_lite", "chats", "Chats", ordered=True),
    Reader("java", "grpc_simple", "jobs", "Jobs"),
    Reader("java", "push", "readings", "meters"),
    Reader("mqtt", "qos1", "display", "meters"),
]
# Two versions of an application in the default mode. Releases up to 0.4.0 skip their messages.
SHARING_READERS = [
    Reader("java", kind, f"share-{kind}", "Orders", tag, "flaky", other_tag=other)
    for kind in ("push", "grpc_simple")
    for tag, other in ("a*", "*a")
]
RETRY_POLICY = json.dumps({"type": "CUSTOMIZED", "customizedRetryPolicy": {"next": [1000] * 18}})


def queue_count(topic):
    return FIFO_QUEUES if TOPICS.get(topic) == "FIFO" else QUEUES


def create_group(cluster, reader, places):
    options = ["--groupRetryPolicy", RETRY_POLICY, "-o", str(reader.ordered).lower()]
    options += ["--retryMaxTimes", 2 if reader in DEAD_LETTERS else 100]
    if reader.group.startswith("isolate"):
        options += ["--consistency", "isolate"]
    if reader.kind == "grpc_lite":
        options += ["--attributes", f"+lite.bind.topic={reader.topic}"]
    cluster.change("group", "create", reader.group, *options)
    # The group has consumed the topic before, so that no message is older than the group.
    for group in places.get(reader.topic, ()):
        with cluster.client.connect(cluster.leader(group).address) as call:
            for queue_id in range(queue_count(reader.topic)):
                fields = {"consumerGroup": reader.group, "topic": reader.topic, "queueId": queue_id}
                call(UPDATE_OFFSET, fields | {"commitOffset": 0})


def define(cluster, readers, places):
    rights = collections.defaultdict(dict)
    for topic, kind in TOPICS.items():
        rights[f"to-{topic}"][f"Topic:{topic}"] = "Pub"
        queues = queue_count(topic)
        for group in places[topic]:
            options = "-r", queues, "-w", queues, "-a", f"+message.type={kind}"
            address = cluster.leader(group).address
            cluster.change("updateTopic", "-t", topic, "-b", address, *options)
    for reader in readers:
        if reader.client != "mqtt" and reader.group not in rights:
            create_group(cluster, reader, places)
        own = rights[reader.group]
        own[f"Topic:{reader.topic}"] = "Sub"
        if reader.client != "mqtt":
            own[f"Group:{reader.group}"] = "Sub,Get" if reader.client == "http" else "Sub"
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(cluster.add_user, rights, rights.values()))
    rule = "--topic Orders --tags a --target-topic Invoices"
    cluster.admin("rule", "create", "invoice", *rule.split())


class Workload:
    def __init__(self, cluster, programs):
        self.cluster, self.ledger, self.stopping = cluster, Ledger(), threading.Event()
        self.clients = {
            **{name: clients.Program(c, cluster, self.ledger) for name, c in programs.items()},
            "http": clients.Http(cluster, self.ledger),
            "mqtt": clients.Mqtt(cluster, self.ledger),
        }
        self.senders, self.acknowledged, self.errors = [], {}, {}
        self.is_busy = False

    @contextlib.contextmanager
    def full_rate(self):
        before, self.is_busy = self.is_busy, True
        if not before:
            time.sleep(3 * SEND_PAUSE_S)  # Messages are in flight when the block begins.
        yield
        self.is_busy = before

    def pace(self):
        """Waits until a producer's next send. Returns False if it must stop."""
        end = time.monotonic() + CALM_PAUSE_S
        while not self.stopping.wait(SEND_PAUSE_S):
            if self.is_busy or time.monotonic() >= end:
                return True
        return False

    def start_readers(self, readers):
        def start_reader(reader):
            client = self.clients[reader.client]
            self.cluster.wait_for(reader.name, lambda: client.start(reader) is None)

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(start_reader, readers))

    def start(self, readers):
        self.start_readers(readers)
        self.wait_for_classes()
        for topic, senders in SENDERS.items():
            for sender in senders.split():
                self.start_sender(topic, sender)
        self.wait_for_sends()

    def start_sender(self, topic, sender):
        self.acknowledged[sender] = 0
        self.senders.append(clients.spawn(self.send_all, topic, sender))

    def wait_for_classes(self):
        """A class is owed messages only once it exists. Probes, which are not due, show that."""
        numbers = itertools.count()
        classes = [reader for reader in READERS if reader.group.startswith("isolate")]

        def have_probes():
            for group, tag in itertools.product(GROUPS, "ab"):
                probe = Message(f"{group}.{next(numbers)}", "Orders", tag)
                self.ledger.record_attempt(probe)
                self.clients["http"].send("plain", probe, brokerName=group)
            received = map(self.ledger.received, classes)
            return all({probe.split(".")[0] for probe in got} == set(GROUPS) for got in received)

        self.cluster.wait_for("the subscription classes", have_probes)

    def send_all(self, topic, sender):
        """Repeats each message until it is acknowledged, as order per key demands."""
        client, kind = sender.split(":")
        fates, delay_s = FATES.get(topic, ["plain"]), DELAY_S if topic == "Later" else 0
        for number in itertools.count():
            key, fate = f"{client}-{kind}-{number % 3}", fates[number % len(fates)]
            if not self.pace():
                return
            message = Message(f"{sender}.{number}", topic, "ab"[number % 2], key, fate, delay_s)
            self.ledger.record_attempt(message)
            while not message.acknowledged:
                try:
                    self.clients[client].send(kind, message)
                    message.acknowledged, message.acknowledged_at = True, time.time()
                except OSError as error:
                    self.errors[sender] = str(error)[:300]
                    if self.stopping.wait(0.5):
                        return
            self.acknowledged[sender] += 1

    def wait_for_sends(self, count=3):
        """Every producer must make progress."""
        goals = {sender: sent + count for sender, sent in self.acknowledged.items()}

        def have_sent():
            late = [sender for sender, goal in goals.items() if self.acknowledged[sender] < goal]
            assert not late, {sender: self.errors.get(sender) for sender in late}
            return True

        with self.full_rate():
            self.cluster.wait_for("sends", have_sent)

    def wait_for_progress(self) -> None:
        """Every producer sends, and every consumer but those of dead letters gets a new message."""
        readers = [reader for reader in READERS if not reader.only_fate]
        before = {reader: len(self.ledger.received(reader)) for reader in readers}

        def have_received() -> bool:
            late = [r.name for r in readers if len(self.ledger.received(r)) == before[r]]
            assert not late, late
            return True

        self.wait_for_sends()
        self.cluster.wait_for("deliveries", have_received)

    def stop_sending(self):
        if not self.stopping.is_set():
            self.wait_for_sends()
        self.stopping.set()
        for sender in self.senders:
            sender.join()

    def close(self):
        self.stopping.set()
        for client in self.clients.values():
            client.close()

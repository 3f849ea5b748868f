"""The ledger: what was sent and what was delivered, kept outside the servers."""

import collections
import dataclasses
import math
import threading
import time

BODY_BYTES = 1000
DELAY_S = 3
TIMER_PRECISION_S = 1  # As in Java, a timer is rounded down to a whole second.
MAX_DELIVERIES_PER_DUE = 2
MAX_STORED_PER_SENT_BYTE = 10


@dataclasses.dataclass
class Message:
    """`fate` is plain, flaky (fails once), poison (fails until cured), check, rollback, or
    returned (its consumer sends it back to the topic once). `copies` counts deliberate sends.
    """

    id: str
    topic: str
    tag: str = "a"
    key: str = "-"
    fate: str = "plain"
    delay_s: int = 0
    copies: int = 1
    acknowledged: bool = False
    acknowledged_at: float = math.inf
    may_be_lost: bool = False
    created: float = dataclasses.field(default_factory=time.time)

    def body(self):
        return f"{self.id} {self.fate} ".ljust(BODY_BYTES, "x")


@dataclasses.dataclass(frozen=True)
class Reader:
    """A consumer. `source` is the topic that its messages were sent to, if it reads another."""

    client: str
    kind: str
    group: str
    topic: str
    tag: str = "*"
    fails: str = "-"  # The fates that it fails.
    source: str = ""
    only_fate: str = ""
    ordered: bool = False
    other_tag: str = ""  # Of a consumer in its group, which may get a message in its place.

    @property
    def name(self):
        return f"{self.group}/{self.topic}/{self.tag}"

    def may_get(self, message):
        subscribed = message.topic == (self.source or self.topic) and self.tag in ("*", message.tag)
        return subscribed and message.fate != "rollback"

    def must_get(self, message):
        wanted = self.only_fate in ("", message.fate)
        return message.acknowledged and not message.may_be_lost and wanted and self.may_get(message)


class Ledger:
    """Any thread may use it."""

    def __init__(self):
        self.lock = threading.Lock()
        self.messages, self.sent_bytes = {}, 0
        self.deliveries = collections.defaultdict(list)  # (body's id, time), by reader name
        self.announcements = collections.defaultdict(list)  # (count, time), by group and topic

    def record_attempt(self, message):
        with self.lock:
            self.messages[message.id] = message
            self.sent_bytes += BODY_BYTES

    def record_delivery(self, reader_name, body):
        with self.lock:
            message = self.messages.get(body.split(" ")[0])
            known = message and message.body() == body
            entry = message.id if known else f"corrupt {body[:40]!r}"
            self.deliveries[reader_name].append((entry, time.time()))

    def excuse_losses(self, point: float, lost_at: float) -> None:
        """A restore owes only what was acknowledged before its point."""
        with self.lock:
            for message in self.messages.values():
                message.may_be_lost = message.created < lost_at and message.acknowledged_at > point

    def record_announcement(self, result: dict) -> None:
        """Takes a command's result. It excuses as many earlier messages as it has counted."""
        for loss in result.get("losses", ()):
            if loss["kind"] in ("unconsumed", "skipped") and loss["messages"]:
                entry = loss["messages"], time.time()
                self.announcements[loss["group"], loss["name"]].append(entry)

    def received(self, reader):
        names = reader.name, dataclasses.replace(reader, tag=reader.other_tag).name
        with self.lock:
            return collections.Counter(e for name in names for e, _ in self.deliveries[name])

    def due(self, reader):
        with self.lock:
            return {m.id for m in self.messages.values() if reader.must_get(m)}

    def missing(self, reader):
        due, received = map(self.messages.get, self.due(reader)), self.received(reader)
        lost = sorted((m.created, m.id) for m in due if received[m.id] < m.copies)
        for count, when in self.announcements[reader.group, reader.topic]:
            lost[:count] = [entry for entry in lost[:count] if entry[0] > when]
        return {entry for _, entry in lost}

    def wrong_deliveries(self, reader):
        """A message may be repeated, so only its first delivery counts for the order."""
        seen, newest = set(), {}
        for entry, when in list(self.deliveries[reader.name]):
            message = self.messages.get(entry)
            if not message or not reader.may_get(message):
                yield f"got {entry}, which is not for it"
            elif when < message.created + message.delay_s - TIMER_PRECISION_S:
                yield f"got {entry} early"
            elif reader.ordered and entry not in seen:
                before = newest.get(message.key, message)
                if message.created < before.created:
                    yield f"got {entry} after {before.id}"
                newest[message.key] = message
            seen.add(entry)

    def findings(self, readers, stored_bytes):
        for reader in readers:
            due, missing, received = self.due(reader), self.missing(reader), self.received(reader)
            if not due:
                yield f"{reader.name}: nothing was due, so nothing was checked"
            if missing:
                yield f"{reader.name}: lacks {len(missing)} of {len(due)}: {sorted(missing)[:6]}"
            if received.total() > MAX_DELIVERIES_PER_DUE * len(received) + 100:
                yield f"{reader.name}: got {len(received)} messages {received.total()} times"
            for text in list(self.wrong_deliveries(reader))[:3]:
                yield f"{reader.name}: {text}"
        if stored_bytes > MAX_STORED_PER_SENT_BYTE * self.sent_bytes:
            yield f"{stored_bytes} bytes are stored for {self.sent_bytes} sent"

    def summary(self, readers, stored_bytes):
        due = sum(len(self.due(reader)) for reader in readers)
        repeats = sum(got.total() - len(got) for got in map(self.received, readers))
        return (
            f"{len(self.messages)} messages, {due} due deliveries, {repeats} repeats, "
            f"{stored_bytes / self.sent_bytes:.1f} bytes stored per byte sent"
        )

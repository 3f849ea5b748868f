"""The clients of tests/ledger, which send and consume from outside the cluster."""

import collections
import itertools
import threading
import time
from pathlib import Path

from ledger import clients
from ledger.records import Ledger, Message, Reader
from platforms.kube.release import Release
from platforms.kube.routes import RouteWatcher

SEND_PAUSE_S = 2
Commands = dict[str, list[str | Path]]


class OutsideProgram(clients.Program):
    def endpoints(self) -> list[str]:
        return self.cluster.endpoints


class Traffic:
    """`endpoints` are the proxy's for remoting and gRPC. `commands` start the clients."""

    def __init__(
        self, release: Release, commands: Commands, endpoints: list[str], ca: Path | None = None
    ) -> None:
        self.release, self.directory, self.endpoints = release, release.directory, endpoints
        self.ledger, self.stopping = Ledger(), threading.Event()
        self.programs = {name: OutsideProgram(c, self, self.ledger) for name, c in commands.items()}
        self.routes = RouteWatcher(release.namespace, ca)
        self.readers: set[Reader] = set()
        self.senders: dict[str, threading.Thread] = {}
        self.acknowledged: collections.Counter[str] = collections.Counter()
        self.reported = self.acknowledged.copy()
        self.failures = 0

    def note(self, text: str) -> None:
        with (self.directory / "client-errors.log").open("a") as log:
            print(time.strftime("%T"), text, file=log)

    def start_reader(self, reader: Reader) -> None:
        def has_started() -> bool:
            try:
                self.programs[reader.client].start(reader)
            except OSError as error:
                self.note(f"{reader.name}: {error}")
                return False
            return True

        self.release.wait(reader.name, has_started)
        self.readers.add(reader)

    def start(self, readers: list[Reader], senders: dict[str, str]) -> None:
        """`senders` has the topic of each CLIENT:KIND."""
        for reader in readers:
            self.start_reader(reader)
        for sender, topic in senders.items():
            self.senders[sender] = clients.spawn(self.send_all, sender, topic)
        self.wait_for_sends()

    def send_all(self, sender: str, topic: str) -> None:
        """Repeats each message until it is acknowledged, as order per key demands."""
        client, kind = sender.split(":")
        for number in itertools.count():
            message = Message(f"{sender}.{number}", topic, key=f"{client}-{number % 3}")
            while not message.acknowledged:
                if self.stopping.wait(SEND_PAUSE_S):
                    return
                self.ledger.record_attempt(message)
                try:
                    self.programs[client].send(kind, message)
                    message.acknowledged = True
                except OSError as error:
                    self.failures += 1
                    self.note(f"{message.id}: {error}")
            self.acknowledged[sender] += 1

    def wait_for_sends(self, count: int = 3) -> None:
        goals = collections.Counter({s: self.acknowledged[s] + count for s in self.senders})
        self.release.wait("sends of each producer", lambda: self.acknowledged >= goals)

    def wait_for_deliveries(self) -> None:
        """Waits until each consumer has all that was acknowledged before this call."""
        due = {reader: self.ledger.due(reader) for reader in self.readers}

        def lacking() -> dict[str, list[str]]:
            rest = {r.name: ids - self.ledger.received(r).keys() for r, ids in due.items()}
            return {name: sorted(ids)[:6] for name, ids in rest.items() if ids}

        try:
            self.release.wait("deliveries", lambda: not lacking())
        except TimeoutError:
            raise AssertionError(f"not delivered: {lacking()}") from None

    def check_step(self) -> None:
        """Each producer has sent during the step and sends after it, and all of that arrives."""
        during = self.acknowledged - self.reported
        assert during.keys() == self.senders.keys(), f"only these have sent: {during}"
        self.wait_for_sends()
        self.wait_for_deliveries()
        sends = f"{during.total()} sends acknowledged, {self.failures} failed"
        print(f"     {sends}; name servers: {self.routes.check()}", flush=True)
        self.reported, self.failures = self.acknowledged.copy(), 0

    def finish(self) -> None:
        """Stops the clients, and checks the ledger."""
        self.stopping.set()
        for thread in self.senders.values():
            thread.join()
        self.wait_for_deliveries()
        for program in self.programs.values():
            program.close()
        findings = [*self.ledger.findings(self.readers, stored_bytes=0), *self.routes.gaps]
        assert not findings, "\n".join(findings)
        received = [self.ledger.received(reader) for reader in self.readers]
        repeats = sum(got.total() - len(got) for got in received)
        deliveries = f"{sum(map(len, received))} deliveries, {repeats} repeats"
        print(f"     {self.acknowledged.total()} messages, {deliveries}", flush=True)

"""The admin's view of hosts from `cluster init`, and clients whose messages the ledger checks."""

import contextlib
import itertools
import json
import re
import threading
from pathlib import Path

from kit import hosts, skylark
from ledger import clients
from ledger.records import Ledger, Message, Reader

SENDERS, READER_KINDS = ("plain", "grpc_plain"), ("push", "grpc_simple")
MESSAGES_PER_PHASE = 40


class Site:
    def __init__(self, machines: dict[str, hosts.Host], directory: Path) -> None:
        self.machines, self.directory, self.desk = machines, directory, machines["admin"]
        self.printed = self.exports = ""

    def admin(self, words: str) -> dict:
        return json.loads(self.desk.run(f"{self.exports}skylark admin {words} --json"))

    def leader(self) -> dict:
        return next(row for row in self.admin("cluster status")["brokers"] if not row["brokerId"])

    def wait_for_no_findings(self, probes: int = 4) -> None:
        """A busy test machine can make a disk sync or a probe slow for a while."""
        command, report = f"{self.exports}skylark admin doctor --probe --json", {}

        def is_clean() -> bool:
            report.update(json.loads(self.desk.attempt(command).stdout or "{}"))
            return report.get("verdict") == "no_findings"

        with contextlib.suppress(TimeoutError):
            skylark.wait_for("doctor", is_clean, 60, every=3)
        rows = [row for row in report["checks"] if row["verdict"] != "fine"]
        assert report["verdict"] == "no_findings" and len(report["probes"]) == probes, (
            rows or report
        )


class Clients(clients.Program):
    def endpoints(self) -> list[str]:
        """As printed, with IP addresses for Java's gRPC SDK."""
        site = self.cluster
        grpc = re.search(r"gRPC endpoints: (\S+)", site.printed)[1]
        grpc = re.sub(r"mq\d", lambda name: site.machines[name[0]].address, grpc)
        return [re.search(r"name server address: (\S+)", site.printed)[1], grpc]


class Traffic:
    """Official Java clients of both protocols, which send and consume without a pause."""

    def __init__(self, site: Site, topic: str) -> None:
        self.topic = topic
        self.readers = [Reader("java", kind, f"{topic}-{kind}", topic) for kind in READER_KINDS]
        self.create_definitions(site)
        self.ledger, self.ending, self.errors = Ledger(), threading.Event(), {}
        self.acknowledged = dict.fromkeys(SENDERS, 0)
        self.program = Clients(clients.build_java(site.directory), site, self.ledger)
        for reader in self.readers:
            self.program.start(reader)
        self.threads = [clients.spawn(self.send, kind) for kind in SENDERS]

    def create_definitions(self, site: Site) -> None:
        site.admin(f"topic create {self.topic} --type NORMAL")
        rights = {f"to-{self.topic}": f"Topic:{self.topic} --actions Pub"}
        for reader in self.readers:
            site.admin(f"group create {reader.group}")
            rights[reader.group] = f"Topic:{self.topic},Group:{reader.group} --actions Sub"
        for user, right in rights.items():
            site.admin(f"user create {user} --password {user}-secret")
            site.admin(f"acl grant {user} --resources {right}")

    def send(self, kind: str) -> None:
        for number in itertools.takewhile(lambda _: not self.ending.wait(0.1), itertools.count()):
            message = Message(f"{kind}-{number}", self.topic)
            self.ledger.record_attempt(message)
            try:
                self.program.send(kind, message)
            except OSError as error:
                self.errors[kind] = error
                continue
            message.acknowledged = True
            self.acknowledged[kind] += 1

    def wait_for_sends(self) -> None:
        goals = {kind: count + MESSAGES_PER_PHASE for kind, count in self.acknowledged.items()}
        try:
            skylark.wait_for(
                "sends", lambda: all(self.acknowledged[k] >= goals[k] for k in goals), 180, 0.5
            )
        except TimeoutError:
            raise AssertionError((self.acknowledged, goals, self.errors)) from None

    def wait_for_deliveries(self) -> None:
        received = self.ledger.received
        skylark.wait_for("deliveries", lambda: all(map(received, self.readers)), 120, 0.5)

    def finish(self) -> None:
        self.ending.set()
        for thread in self.threads:
            thread.join()
        with contextlib.suppress(TimeoutError):
            skylark.wait_for(
                "all", lambda: not any(map(self.ledger.missing, self.readers)), 180, 0.5
            )
        self.program.close()
        findings = list(self.ledger.findings(self.readers, stored_bytes=0))
        assert not findings, findings
        print(f"     {len(self.ledger.messages)} sends; acknowledged: {self.acknowledged}")

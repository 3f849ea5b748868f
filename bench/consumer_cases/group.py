"""A consumer group with topics of its own: its members, and the messages sent and consumed."""

import itertools
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from bench.consumer_cases.clients import Client, Event, Host
from bench.figures.brokers import Server
from kit import remoting, servers, skylark  # type: ignore[import-not-found]
from kit.admin import Admin  # type: ignore[import-not-found]

QUEUES = 4
SYSTEM_BUSY = 2
PREPARE_S = 120

Member = Any  # kit.subscribers.Member
Kind = tuple[str, str]  # The topic and the tag of a message.


def holds_within(seconds: float, condition: Callable[[], object], every: float = 0.25) -> bool:
    try:
        skylark.wait_for("", condition, seconds, every)
    except TimeoutError:
        return False
    return True


class Site:
    """A server, and the processes of its consumers. Any thread may use it."""

    def __init__(self, binary: str, server: Server, commands: dict[str, list[object]]) -> None:
        self.server, self.commands = server, commands
        self.admin = Admin(binary, server.namesrv, timeout_ms=60_000)
        self.hosts: list[Host] = []
        self.shared_hosts = {language: self.start_host(language) for language in commands}
        self.numbers = itertools.count()
        self.creating = threading.Lock()

    def start_host(self, language: str) -> Host:
        endpoint = f"{skylark.HOST}:{self.server.processes[0].grpc_port}"
        host = Host(self.commands[language], self.server.namesrv, endpoint, self.server.directory)
        self.hosts.append(host)
        return host

    def create(self, group: str, topics: Sequence[str]) -> None:
        with self.creating, remoting.Caller(self.server.namesrv) as names:
            self.admin("group", "create", group)
            for topic in topics:
                self.admin("topic", "create", topic, "--queues", QUEUES)
            for topic in topics:
                skylark.wait_for(topic, lambda t=topic: servers.route(names, t), PREPARE_S)

    def close(self) -> None:
        for host in self.hosts:
            host.kill()


class Group:
    """Only the threads of its case use it."""

    def __init__(self, site: Site, client: Client, label: str, topics: int = 1) -> None:
        self.site, self.client = site, client
        self.name = f"{label}_{client.name}_{next(site.numbers)}"
        self.topics = [f"{self.name}_topic{number}" for number in range(topics)]
        self.members: list[Member] = []
        self.sent_s: dict[str, float] = {}  # By body.
        site.create(self.name, self.topics)

    def join(
        self,
        tags: str = "A",
        *,
        topics: Sequence[str] = (),
        work_ms: int = 0,
        is_simple: bool = False,
        has_own_process: bool = False,
    ) -> Member:
        """Returns when the consumer has started. It reads the first topic, unless `topics` says."""
        site, language = self.site, self.client.language
        host = site.start_host(language) if has_own_process else site.shared_hosts[language]
        kind = "simple" if is_simple else "push" if self.client.is_grpc else "remoting"
        names = ",".join(topics or self.topics[:1])
        member = host.start_consumer(kind, self.name, names, tags, work_ms)
        self.members.append(member)
        return member

    def send(
        self, count: int, per_second: float, kinds: Sequence[Kind] = (), prefix: str = "job"
    ) -> list[str]:
        """Sends `count` messages of each kind to the queues in turn, and returns their bodies.

        The default kind is the first topic with tag A.
        """
        bodies, start = [], time.monotonic()
        with remoting.Caller(self.site.server.address, timeout=PREPARE_S) as broker:
            for number in range(count):
                time.sleep(max(0, start + number / per_second - time.monotonic()))
                for topic, tag in kinds or [(self.topics[0], "A")]:
                    bodies.append(f"{prefix}-{tag}-{next(self.site.numbers)}")
                    self.sent_s[bodies[-1]] = time.monotonic()
                    store(broker, (topic, tag), number % QUEUES, bodies[-1])
        return bodies

    def events(self, name: str, members: Iterable[Member] = ()) -> list[Event]:
        """Returns those of the given members, or of all, from the earliest on."""
        found = [e for m in members or self.members for e in m.deliveries if e.name == name]
        return sorted(found, key=lambda event: event.time_s)

    def consumed_s(self) -> dict[str, float]:
        """Returns the time at which each body was first consumed."""
        return {event.body: event.time_s for event in reversed(self.events("consumed"))}

    def wait_for(self, bodies: Iterable[str], seconds: float) -> set[str]:
        """Returns those that are not consumed in time."""
        wanted = set(bodies)

        def are_consumed() -> bool:
            self.check_members()
            return wanted <= self.consumed_s().keys()

        holds_within(seconds, are_consumed)
        return wanted - self.consumed_s().keys()

    def check_members(self) -> None:
        """A consumer that has failed must not pass for a server that loses messages."""
        for member in self.members:
            if member.state.startswith("error"):
                raise RuntimeError(f"{self.name}: {member.state}")
            if member.state == "started" and member.host.child.poll() is not None:
                raise RuntimeError(f"{self.name}: its host ended: {member.host.log.read_text()}")

    def wait_until_all_work(self) -> None:
        """Sends probes until every member has consumed a new one, and every queue is read."""
        probes: set[str] = set()

        def all_work() -> bool:
            latest = self.send(QUEUES, 100, prefix="probe")
            probes.update(latest)
            is_read = not self.wait_for(latest, 2)
            got = ({event.body for event in self.events("consumed", [m])} for m in self.members)
            return is_read and all(bodies & probes for bodies in got)

        skylark.wait_for(f"all members of {self.name} consume", all_work, PREPARE_S, 0.5)

    def describe(self) -> Any:
        return self.site.admin("group", "describe", self.name)


def store(broker: Any, kind: Kind, queue: int, body: str) -> None:
    """Repeats the send, as a producer does, while the Java broker says that it is busy."""
    topic, tag = kind
    properties = remoting.encode_properties({"TAGS": tag, "UNIQ_KEY": body, "WAIT": "true"})
    fields = remoting.send_fields(topic, properties, e=queue, g=int(time.time() * 1000))

    def is_stored() -> bool:
        header, _ = broker.call(remoting.SEND_V2, fields, body.encode(), (0, SYSTEM_BUSY))
        return not header["code"]

    skylark.wait_for(f"a send to {topic}", is_stored, PREPARE_S, 0.1)

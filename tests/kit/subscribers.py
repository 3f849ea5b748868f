"""Starts and stops consumers of several client libraries, many in one process.

Each library has a host program with the arguments NAME_SERVER GRPC_ENDPOINT. It reads commands and
prints events, one per line, with tabs between the fields:

    start ID KIND GROUP TOPIC TAG|SQL92 EXPRESSION MARK FAILURES INVISIBLE_MS
    stop ID

    started ID, stopped ID, error ID TEXT
    consumed ID BODY RECONSUME_TIMES, failed ID BODY RECONSUME_TIMES
    queues ID COUNT     (Java push consumers only: the queues of TOPIC that it was allocated)

Each consumer has its own client id and connections. It fails a message whose body ends with the
character MARK until the message has been retried FAILURES times. With -1, a Java consumer hangs in
it. KINDS lists the kinds of each host: "assigned" and "pop" are push consumers with broker-side
assignment.
"""

import collections
import itertools
import os
import pathlib
import subprocess
import threading

from kit import java_client, libskylark, skylark
from kit.node import run

TESTS = pathlib.Path(__file__).resolve().parents[1]
SOURCES = TESTS / "interop/subscribers"
CLUSTER = TESTS / "reference/cluster"
REF_DIR = pathlib.Path(os.environ.setdefault("REF_DIR", str(TESTS.parent / "build/reference")))
QUICK_JVM = "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx1g"
PATIENCE_S = skylark.PATIENCE_S

KINDS = {
    "java": ["push", "orderly", "pull", "assigned", "pop", "grpc_push", "grpc_simple"],
    "go": ["push", "orderly"],
    "gosdk": ["grpc_push", "grpc_simple"],
    "c": ["push", "orderly", "pull", "pop", "simple", "grpc_push", "grpc_simple"],
}

Delivery = collections.namedtuple("Delivery", "body reconsume_times consumed")


def fetch_jars():
    """Returns the class path. The gRPC SDK comes first: both have classes of the protocol."""
    run(CLUSTER, "install")
    pom, sdk = TESTS / "interop/grpc/java/pom.xml", REF_DIR / "sdk"
    stamp = sdk / ".done"
    if not stamp.exists() or stamp.read_text() != pom.read_text():
        for jar in sdk.glob("*.jar"):
            jar.unlink()
        options = f"-DoutputDirectory={sdk.resolve()}", "-DincludeScope=runtime"
        run("mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", *options)
        stamp.write_text(pom.read_text())
    return f"{sdk}/*:{REF_DIR}/lib/*"


def build(library, binary, directory):
    """Builds the host program of a library and returns its command."""
    program = directory / f"subscribers-{library}"
    if library == "c":
        return [libskylark.compile_program(binary, SOURCES / "subscribers.c", program)]
    if library == "java":
        properties = [
            f"-Duser.home={directory}",
            "-Drocketmq.client.rebalance.waitInterval=3000",
            "-Dcom.rocketmq.remoting.client.connect.timeout=30000",
        ]
        return [
            "java",
            *QUICK_JVM,
            *properties,
            *java_client.program(SOURCES / "Subscribers.java", fetch_jars()),
        ]
    module = TESTS / "interop" / {"go": "remoting/go", "gosdk": "grpc/go"}[library]
    run("go", "build", "-buildvcs=false", "-o", program, "./subscribers", cwd=module)
    return [program]


class Member:
    """One consumer. The thread of its host appends to `deliveries`."""

    def __init__(self, host, identifier):
        self.host, self.id = host, identifier
        self.state, self.queues, self.deliveries = "starting", None, []

    def wait_until(self, state):
        def is_reached():
            assert not self.state.startswith("error"), f"{self.id}: {self.state}"
            assert self.host.child.poll() is None, self.host.log.read_text()[-2000:]
            return self.state == state

        skylark.wait_for(f"{self.id} is {state}", is_reached, PATIENCE_S, 0.05)

    def begin_stop(self):
        if self.state == "started":
            self.state = "stopping"
            self.host.write("stop", self.id)

    def stop(self):
        self.begin_stop()
        self.wait_until("stopped")


class Host:
    """A running host program. Any thread may use it."""

    numbers = itertools.count()

    def __init__(self, command, name_server, endpoint, directory):
        self.members, self.lock = {}, threading.Lock()
        self.log = directory / f"host-{next(self.numbers)}.log"
        with self.log.open("w") as log:
            self.child = subprocess.Popen(
                [*command, name_server, endpoint],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
                env={**os.environ, "HOME": str(directory), "user.home": str(directory)},
            )
        threading.Thread(target=self.read_events, daemon=True).start()

    def read_events(self):
        for line in self.child.stdout:
            event, identifier, *details = (line.rstrip("\n") + "\t").split("\t")
            member = self.members.get(identifier)
            if not member:
                continue  # A library has logged something.
            if event in ("consumed", "failed"):
                member.deliveries.append(Delivery(details[0], int(details[1]), event == "consumed"))
            elif event == "queues":
                member.queues = int(details[0])
            else:
                member.state = f"error: {details[0]}" if event == "error" else event

    def write(self, *fields):
        with self.lock:
            print(*fields, sep="\t", file=self.child.stdin, flush=True)

    def start(self, *fields):
        """Takes the fields of the command after ID. Returns before the consumer has started."""
        member = Member(self, f"member{next(self.numbers)}")
        self.members[member.id] = member
        self.write("start", member.id, *fields)
        return member

    def kill(self):
        self.child.kill()
        self.child.wait()

"""Starts the servers that sections compare, on free loopback ports."""

import dataclasses
import functools
import pathlib
import shutil
import tempfile
import time
from collections.abc import Sequence
from typing import Any

from bench.figures.run import BENCH, Run, output_of
from kit import java_broker, proc, remoting, servers, skylark  # type: ignore[import-not-found]

SKYLARK, JAVA, SINK = "Skylark", "Java", "Empty sink"
ASYNC_FLUSH, SYNC_FLUSH = "flushDiskType=ASYNC_FLUSH", "flushDiskType=SYNC_FLUSH"
JVM_OPTIONS = ["-Xms2g", "-Xmx2g", "-XX:+UseG1GC", "-XX:MaxDirectMemorySize=2g"]
# With its defaults, the Java broker refuses some sends under full load.
JAVA_SETTINGS = ["brokerFastFailureEnable=false", "osPageCacheBusyTimeOutMills=60000"]


@dataclasses.dataclass
class Server:
    """One side of a comparison. Leaving a `with` block kills it and deletes its data."""

    name: str
    address: str
    processes: list[Any]  # Each is a kit.skylark.Process whose CPU time and memory count.
    namesrv: str = ""
    is_jvm: bool = False
    uncounted: list[Any] = dataclasses.field(default_factory=list)
    directory: pathlib.Path | None = None

    @property
    def pids(self) -> list[int]:
        return [process.child.pid for process in self.processes]

    @property
    def port(self) -> int:
        return int(self.address.rpartition(":")[2])

    def cpu_seconds(self) -> float:
        return float(sum(proc.cpu_seconds(pid) for pid in self.pids))

    def resident_mib(self, key: str = "VmRSS") -> float:
        return float(sum(proc.resident_mib(pid, key) for pid in self.pids))

    def wait_until_idle(self) -> None:
        """Waits, at most 2 s, for 0.1 s in which the server uses less than a quarter of a core."""
        for _ in range(20):
            before = self.cpu_seconds()
            time.sleep(0.1)
            if self.cpu_seconds() - before < 0.025:
                return

    def __enter__(self) -> "Server":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.processes + self.uncounted:
            process.kill()
        if self.directory:
            shutil.rmtree(self.directory)


@functools.cache
def mqload_program() -> pathlib.Path:
    output_of("make", "-s", "-C", BENCH, "mqload")
    return BENCH / "mqload"


def new_directory(run: Run) -> pathlib.Path:
    return pathlib.Path(tempfile.mkdtemp(dir=run.directory))


def start_skylark(run: Run, *settings: str, name: str = SKYLARK) -> Server:
    """Starts `skylark server` with the broker "b". processes[0] has the other ports."""
    directory = new_directory(run)
    process = servers.start(run.binary, directory, "server", f"brokerIP1={skylark.HOST}", *settings)
    return Server(name, process.address, [process], process.namesrv, directory=directory)


def start_java(run: Run, *settings: str, name: str = JAVA) -> Server:
    """Starts the Java broker "b". Its name server is Skylark's, and is not counted."""
    java_broker.fetch_jars()
    directory = new_directory(run)
    names = servers.start(run.binary, directory, "namesrv")
    own = ["brokerName=b", f"namesrvAddr={names.namesrv}", *JAVA_SETTINGS, *settings]
    process = java_broker.start(directory / "java", directory / "store", own, JVM_OPTIONS)
    return Server(name, process.address, [process], names.namesrv, True, [names], directory)


def start_java_replicas(
    directory: pathlib.Path,
    namesrv: str,
    count: int,
    settings: Sequence[str] = (),
    options: Sequence[str] = (),
    env: dict[str, str] | None = None,
) -> list[Any]:
    """Starts the SYNC_MASTER "b" and its slaves, in that order. All must acknowledge."""
    common = [SYNC_FLUSH, *JAVA_SETTINGS, *settings, "brokerName=b", f"namesrvAddr={namesrv}"]
    common += [f"totalReplicas={count}", f"inSyncReplicas={count}"]
    # A cold JVM exceeds the default timeouts.
    common += ["syncFlushTimeout=60000", "slaveTimeout=60000"]
    replicas = []
    for number in range(count):
        home = directory / f"java-{number}"
        own = [*common, f"brokerId={number}", f"brokerRole={'SLAVE' if number else 'SYNC_MASTER'}"]
        replicas.append(
            java_broker.start(home, home / "store", own, [*JVM_OPTIONS, *options], env=env)
        )
    return replicas


def wait_for_send(server: Server, topic: str, **access: object) -> None:
    """Returns when all replicas have acknowledged a send."""
    send = remoting.SEND_V2, remoting.send_fields(topic), b"x"
    with remoting.Caller(server.address, timeout=90, **access) as caller:
        skylark.wait_for("a send", lambda: caller.call(*send)[0]["code"] == 0, 90, every=0.5)


def start_both(run: Run, *settings: str) -> list[Server]:
    """Returns Skylark and, if the run has Java, the Java broker."""
    return [start_skylark(run, *settings), *([start_java(run, *settings)] if run.has_java else [])]


def create_topic(server: Server, topic: str) -> None:
    """Creates 8 queues, and returns when the name server has them."""
    with remoting.Caller(server.address, timeout=60) as broker:
        header, _ = broker.call(remoting.CREATE_TOPIC, remoting.topic_fields(topic, 8))
    if header["code"]:
        raise RuntimeError(f"{server.name} did not create {topic}: {header}")
    with remoting.Caller(server.namesrv) as names:
        skylark.wait_for(f"a route to {topic}", lambda: servers.route(names, topic), 60)


def start_sink(run: Run, *options: object) -> Server:
    """Starts `mqload sink`, which stores nothing and answers at once."""
    port = skylark.free_ports(1)[0]
    address = f"{skylark.HOST}:{port}"
    command = [mqload_program(), "sink", "--addr", address, *options]
    return Server(SINK, address, [skylark.Process(command, [port], run.directory / "sink").start()])

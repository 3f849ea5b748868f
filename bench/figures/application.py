"""Drives the Java programs of client-load/, whose rounds Rounds.java describes."""

import contextlib
import dataclasses
import functools
import json
import subprocess
from collections.abc import Iterator, Sequence

from bench.figures import brokers, loads
from bench.figures.brokers import Server
from bench.figures.run import BENCH, Run, output_of
from kit import java_broker, java_server  # type: ignore[import-not-found]

TOPIC, RATE = "Application", 1000
LABEL = f"Official Java client, {RATE:,} a second"


@dataclasses.dataclass
class Client:
    process: subprocess.Popen[str]
    topic: str
    addresses: dict[str, str]  # By the server's name.

    def run_round(self, server: Server, *, count: int, rate: int) -> loads.Sample:
        latencies: loads.Sample = {}

        def work() -> int:
            assert self.process.stdin and self.process.stdout
            address = self.addresses[server.name]
            print(address, self.topic, count, rate, file=self.process.stdin, flush=True)
            line = next((line for line in self.process.stdout if line.startswith("{")), "")
            if not line:
                raise RuntimeError(f"the Java client failed on {server.name}")
            print(line, end="")
            latencies.update(json.loads(line))
            return count

        return loads.account(server, work) | latencies

    def load(self, count: int, rate: int = 0) -> loads.Load:
        """Rate 0 is full speed."""
        return functools.partial(self.run_round, count=count, rate=rate)


@contextlib.contextmanager
def start(run: Run, main: str, jars: str, **properties: object) -> Iterator[subprocess.Popen[str]]:
    home = brokers.new_directory(run)
    sources = [BENCH / f"client-load/{name}.java" for name in (main, "Rounds")]
    output_of("javac", "-proc:none", "-cp", jars, "-d", home, *sources)
    options = [f"-D{name}={value}" for name, value in (properties | {"user.home": home}).items()]
    command = ["java", "-Xms512m", "-Xmx512m", *options, "-cp", f"{home}:{jars}", main]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, cwd=home) as process:
        yield process


def remoting_jars() -> str:
    java_broker.fetch_jars()
    return f"{java_server.JARS}/*"


def compare(run: Run, servers: Sequence[Server]) -> loads.Comparison:
    with start(run, "Application", remoting_jars(), threads=16, groups=2) as process:
        client = Client(process, TOPIC, {server.name: server.namesrv for server in servers})
        for server in servers:
            brokers.create_topic(server, TOPIC)
            # At the measured rate, code would take minutes to become hot enough for the compiler.
            client.run_round(server, count=run.size(50_000, 100), rate=0)
        paced = client.load(run.size(3 * RATE, 300), RATE)
        return loads.compare(run, LABEL, servers, paced, limit_s=60, for_latency=True)

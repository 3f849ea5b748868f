"""The official clients, and the programs in hosts/ that run many of their consumers in a process.

Unlike the hosts of the tests, these leave every setting of a consumer at its default. A host takes
the arguments NAME_SERVER and GRPC_ENDPOINT. It reads commands and prints events, one per line, with
tabs between the fields:

    start ID remoting|push|simple GROUP TOPIC[,TOPIC] TAGS WORK_MS
    stop ID

    started ID, stopped ID, error ID TEXT
    began ID BODY, consumed ID BODY

A listener sleeps WORK_MS between `began` and `consumed`, unless the body starts with "probe".
"""

import dataclasses
import pathlib
import sys
import time
from typing import Any, NamedTuple

from bench.figures.run import ROOT
from kit import java_client, subscribers  # type: ignore[import-not-found]
from kit.node import run  # type: ignore[import-not-found]

HOSTS = pathlib.Path(__file__).resolve().parent / "hosts"
BUILD = ROOT / "build/bench/consumers"
PYTHON_REQUIREMENTS = ROOT / "tests/interop/grpc/python/requirements.txt"
START_ATTEMPTS = 10


@dataclasses.dataclass(frozen=True)
class Client:
    name: str
    title: str
    language: str
    is_grpc: bool


CLIENTS = [
    Client("java", "Java remoting", "java", is_grpc=False),
    Client("go", "Go remoting", "go", is_grpc=False),
    Client("java-grpc", "Java gRPC", "java", is_grpc=True),
    Client("go-grpc", "Go gRPC", "go", is_grpc=True),
    Client("python-grpc", "Python gRPC", "python", is_grpc=True),
]


def install_python_sdk() -> pathlib.Path:
    """Returns an interpreter that has it."""
    python = BUILD / "venv/bin/python"
    if not python.exists():
        run(sys.executable, "-m", "venv", BUILD / "venv")
    run(python, "-m", "pip", "install", "--quiet", "-r", PYTHON_REQUIREMENTS)
    return python


def build_host(language: str, home: pathlib.Path) -> list[object]:
    """Returns the host's command. A JVM writes its logs below `home`."""
    BUILD.mkdir(parents=True, exist_ok=True)
    if language == "java":
        program = java_client.program(HOSTS / "Consumers.java", subscribers.fetch_jars())
        return ["java", *subscribers.QUICK_JVM, f"-Duser.home={home}", *program]
    if language == "go":
        run("go", "build", "-buildvcs=false", "-o", BUILD / "go-host", ".", cwd=HOSTS / "go")
        return [BUILD / "go-host"]
    return [install_python_sdk(), HOSTS / "python_sdk.py"]


class Event(NamedTuple):
    name: str  # "began" or "consumed"
    body: str
    time_s: float  # monotonic


class Host(subscribers.Host):  # type: ignore[misc]
    """The `deliveries` of its members are Events."""

    def start_consumer(self, *fields: object) -> Any:
        """Returns the started Member. A cold JVM, as client or as server, can fail a start."""
        for _ in range(START_ATTEMPTS):
            member = self.start(*fields)
            try:
                member.wait_until("started")
            except AssertionError as error:
                sys.stderr.write(f"The start of {fields} failed: {error}\n")
            else:
                return member
        raise RuntimeError(f"{fields} did not start")

    def read_events(self) -> None:
        for line in self.child.stdout:
            name, identifier, detail, *_ = (line.rstrip("\n") + "\t\t").split("\t")
            member = self.members.get(identifier)
            if not member:
                continue  # A library has logged something.
            if name in ("began", "consumed"):
                member.deliveries.append(Event(name, detail, time.monotonic()))
            else:
                member.state = f"error: {detail}" if name == "error" else name

"""Makes calls to an object store through the program tests/kit/object_probe of the same build."""

import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from kit.s3_server import ACCESS_KEY

CALLS_MAX = 64


def put(key: str, body: bytes = b"x", if_absent: bool = False) -> bytes:
    return f"0 {if_absent:d} 0 {len(body)} /{key} /\n".encode() + body


def get(key: str, offset: int = 0, size: int = 0) -> bytes:
    return f"1 0 {offset} {size} /{key} /\n".encode()


def delete(key: str) -> bytes:
    return f"2 0 0 0 /{key} /\n".encode()


def listing(prefix: str, after: str = "", folders: bool = False) -> bytes:
    return f"3 {folders:d} 0 0 /{prefix} /{after}\n".encode()


class Answer(NamedTuple):
    outcome: str
    flag: bool  # existed, or has_more
    data: bytes

    @property
    def keys(self) -> list[str]:
        return self.data.decode().split("\0")[:-1]


class Handle:
    def __init__(self, child: subprocess.Popen) -> None:
        self.child = child

    def together(self, calls: list[bytes], then: str = "run") -> list[Answer]:
        self.child.stdin.write(b"".join(calls) + f"{then}\n".encode())
        self.child.stdin.flush()
        answers = []
        for _ in calls:
            outcome, flag, size = self.child.stdout.readline().decode().split()
            answers.append(Answer(outcome, flag == "1", self.child.stdout.read(int(size))))
        return answers

    def attempt(self, call: bytes) -> Answer:
        return self.together([call])[0]

    def ok(self, *calls: bytes) -> Answer:
        for at in range(0, len(calls), CALLS_MAX):
            for answer in self.together(list(calls[at : at + CALLS_MAX])):
                assert answer.outcome == "ok", answer
        return answer

    def fails(self, call: bytes, text: str = "") -> None:
        answer = self.attempt(call)
        assert answer.outcome == "NOT_AVAILABLE", answer
        assert text.encode() in answer.data, answer
        assert ACCESS_KEY.encode() not in answer.data, answer

    def all_fail(self, text: str) -> None:
        for call in get("a/b"), get("absent"), put("a/b"), delete("a/b"), listing("a/"):
            self.fails(call, text)


@contextlib.contextmanager
def opened(binary: Path, *settings: str, **variables: str) -> Iterator[Handle]:
    environment = {name: text for name, text in os.environ.items() if not name.startswith("AWS_")}
    environment |= {"HOME": "/nonexistent", **variables}
    command = ["timeout", "300", binary.parents[2] / "tests/kit/object_probe", *settings]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, env=environment) as child:
        yield Handle(child)
    assert child.returncode == 0

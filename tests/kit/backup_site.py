"""A single broker with a backup, and the commands that restore it."""

import json
import os
import subprocess
import time
from pathlib import Path

from kit import remoting, skylark
from kit.admin import Admin
from kit.node import Node, run
from kit.replica_group import NAME

BODIES = [b"%d " % i + b"secret" * 2000 for i in range(200)]
GROUP_QUEUE = {"consumerGroup": "G", "topic": "T", "queueId": 0}
QUERY_OFFSET, UPDATE_OFFSET = 14, 15


class Site:
    """The settings of a broker with a backup; by default it goes to a directory."""

    def __init__(self, binary: Path, directory: Path, bucket: list[str] | None = None) -> None:
        self.binary, self.directory, self.objects = binary, directory, directory / "objects"
        self.objects.mkdir()
        (directory / "key").write_text(os.urandom(32).hex())
        self.keys = [f"brokerName={NAME}", f"backupKeyFile={directory / 'key'}"]
        self.keys += bucket or [f"tieredStoreFilePath={self.objects}"]
        self.sizes = ["mappedFileSizeCommitLog=1048576"]

    def start(self, name: str, *more: str) -> Node:
        (self.directory / name).mkdir(exist_ok=True)
        return Node(self.binary, self.directory / name, [*self.keys, *self.sizes, *more])

    def store(self, name: str) -> Path:
        return self.directory / name / "data/store"

    def command(self, *words: object) -> list[str]:
        keys = [f"--set={key}" for key in self.keys]
        return [str(word) for word in (self.binary, "store", "restore", *keys, *words)]

    def restore(self, name: str, *words: object) -> list[dict]:
        text = run(*self.command(self.store(name), "--json", *words))
        run(self.binary, "store", "check", self.store(name))
        return [json.loads(line) for line in text.splitlines()]

    def refuses(self, text: str, *words: object) -> None:
        done = subprocess.run(self.command(*words), capture_output=True, text=True, timeout=60)
        assert done.returncode in (1, 2) and text in done.stderr, done


def status(admin: Admin) -> dict:
    return json.loads(admin.run("backup", "status", "--json").stdout)


def wait_for_point(admin: Admin) -> int:
    """Waits until all that was done so far is in the backup, and returns that time."""
    now_ms = time.time() * 1000
    skylark.wait_for("a point", lambda: status(admin).get("restorableUntil", 0) > now_ms, every=0.2)
    return admin("backup", "status")["restorableUntil"]


def fill(node: Node) -> None:
    for body in BODIES:
        node.send("T", body, {"KEYS": body.split()[0].decode()})
    node.admin("group", "create", "G")
    node.call(UPDATE_OFFSET, GROUP_QUEUE | {"commitOffset": 7})


def expect_filled(caller: remoting.Caller) -> None:
    assert remoting.read_queue(caller, "T", 0) == BODIES
    assert caller.call(QUERY_OFFSET, GROUP_QUEUE)[0]["extFields"]["offset"] == "7"


def restore_gaps(site: Site, name: str) -> list[bytes]:
    """Restores a backup that has lost its first message and a later one. Returns the others."""
    node, lost = site.start("lost"), []
    for _ in range(2):
        node.send("T", b"lost")
        wait_for_point(node.admin)
        lost.append(max(site.objects.glob("*/*/backup/*/log/*")))
        for body in BODIES[len(lost) - 1 :: 2]:
            node.send("T", body)
        wait_for_point(node.admin)
    node.process.kill()
    for path in lost:
        path.unlink()
    site.refuses("--skip-gaps", site.store(name))
    result = json.loads(run(*site.command(site.store(name), "--json", "--skip-gaps")))
    assert [site.objects / row["object"] for row in result["missingObjects"]] == lost
    rows = [list(row.values()) for row in result["missingMessages"]]
    assert rows == [["T", 0, 0, 0], ["T", 0, 101, 101]], rows
    return BODIES[::2] + BODIES[1::2]


def read_past_gaps(caller: remoting.Caller) -> list[bytes]:
    fields = GROUP_QUEUE | {"maxMsgNums": 32, "sysFlag": remoting.FLAG_SUBSCRIPTION}
    fields |= {"commitOffset": 0, "suspendTimeoutMillis": 0, "subscription": "*", "subVersion": 1}
    found: list[bytes] = []
    offset = "0"
    while True:
        header, body = caller.call(remoting.PULL, fields | {"queueOffset": offset})
        if header["code"] == remoting.NO_NEW_MESSAGE:
            return found
        found += [content for _, content in remoting.records(body)]
        offset = header["extFields"]["nextBeginOffset"]

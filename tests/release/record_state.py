"""Writes and checks a replica's store with an applied file, a deleted topic, an inherited message
and the marks of deduplication."""

import time
from pathlib import Path

from kit import skylark
from kit.definitions_file import actions
from kit.etcd_server import Etcd
from kit.node import Node

from release import bridge_state, contents

FILE = """topics:
  - {name: Orders, queues: 1, attributes: {reserve.time: forever}}
  - {name: Again, queues: 1}
  - {name: Deleted, queues: 1}
  - {name: Once, queues: 1, attributes: {dedup.window: 60}}
groups:
  - {name: split, consistency: isolate, attributes: {subscription.heir: oldest}}
  - {name: billing, attributes: {dlq.reserve.time: 14d}}
"""
STABLE, CANARY = "lane IS NULL", "lane = 'gray'"


def apply(node: Node) -> list[str]:
    return actions(node.admin("cluster", "apply", "--text", FILE, "--changes-of", "job"))


def receive(node: Node, sql: str) -> list[dict]:
    request = {"topic": "Orders", "sql": sql, "invisibleMs": 3600000}
    return bridge_state.post(node, "/api/v1/groups/split/receive", request)["messages"]


def wait_for_inherited(node: Node) -> None:
    found: list[dict] = []
    skylark.wait_for("a copy", lambda: found.extend(receive(node, STABLE)) or found, 120, 0.2)
    assert [message["body"] for message in found] == ["gray"], found
    assert "SKYLARK_INHERITED_FROM" in found[0]["properties"], found


def write(binary: Path, directory: Path) -> dict:
    settings = [*bridge_state.SETTINGS, "minInSyncReplicas=1", "enablePropertyFilter=true"]
    etcd = Etcd(directory)
    node = Node(binary, directory, [*settings, *etcd.broker_settings()], console=True)
    apply(node)
    node.send("Again", b"old", {"DELAY": "18"})
    for topic in "Again", "Deleted":
        node.admin("topic", "delete", topic, "--yes")
    node.admin("topic", "create", "Again", "--queues", 1)
    node.send("Again", b"new", {"DELAY": "18"})
    node.send("Once", b"first", {"DEDUP_ID": "k"})
    assert receive(node, STABLE) == receive(node, CANARY) == []
    node.send("Orders", b"gray", {"lane": "gray"})
    wait_for_inherited(node)
    time.sleep(15)  # Offsets and pops are saved at intervals.
    expected = {"settings": settings, "once": contents.read_queue(node, "Once")}
    contents.end_writers(node.process)
    return expected | {"etcd": contents.read_etcd(etcd)}


def check(binary: Path, fixture: Path, directory: Path, *, is_replica: bool) -> None:
    """A replica takes the tables from its log, and a single broker from their files."""
    expected = contents.unpack(fixture, directory)
    settings = expected["settings"]
    if is_replica:
        settings += contents.start_etcd(directory, expected["etcd"]).broker_settings()
    for pattern in ("appliedFiles*", "topicBreaks*") if is_replica else ("replica-identity",):
        for path in (directory / "data").rglob(pattern):
            path.unlink()
    node = Node(binary, directory, settings, console=True)
    assert apply(node) == ["skip topic Deleted on all"]
    skylark.wait_for("the delayed message", lambda: "new" in contents.bodies(node, "Again"))
    assert contents.bodies(node, "Again") == ["new"]
    wait_for_inherited(node)

    contents.expect_subset(expected["once"], contents.read_queue(node, "Once"), "Once")
    stored = expected["once"][0]["properties"]
    for body in b"a", b"b":
        node.send("Once", body, {key: stored[key] for key in ("DEDUP_ID", "SKYLARK_DEDUP_MARK")})
    assert contents.bodies(node, "Once") == ["first", "a", "b"]

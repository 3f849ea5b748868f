"""A replica with consumer groups in mode share, an excluded consumer and the rates of groups.

Each group has its own topic, and two consumers: "a" and "b" subscribe to the tag of their name.
Both also subscribe to the group's name as a tag, so that they share one set of offsets.
"""

import contextlib
import os
from pathlib import Path
from unittest import mock

from kit import remoting, skylark
from kit.cluster_client import NO_PERMISSION
from kit.etcd_server import Etcd
from kit.node import Node

from release import bridge_state, consumer_state, contents
from release.local_state import CENTURY_S

SETTINGS = [*bridge_state.SETTINGS, "minInSyncReplicas=1", "subscriptionConsistency=warn"]
UNLOCK_QUEUES = 42
GROUPS = "mixed", "orderly", "pulling", "ended"
TABLES = "subscriptionClasses subscriptionGroup consumerOffset quotas".split()
EXCLUDED_CLIENT = "one,two"  # The attribute's name has the comma as %2C.


def join(node: Node, group: str, tag: str) -> remoting.Caller:
    kind = "CONSUME_ACTIVELY" if (group, tag) == ("pulling", "b") else "CONSUME_PASSIVELY"
    return consumer_state.join(node, group, group.title(), f"{tag}||{group}", kind=kind)


def pull_fields(group: str, topic: str, offset: int) -> dict:
    fields = {"consumerGroup": group, "topic": topic, "queueId": 0, "queueOffset": offset}
    fields |= {"maxMsgNums": 32, "commitOffset": 0, "suspendTimeoutMillis": 0, "subVersion": 1}
    is_retry = topic.startswith("%RETRY%")
    return fields | {"sysFlag": remoting.FLAG_SUBSCRIPTION * is_retry, "subscription": "*"}


def consume(caller: remoting.Caller, group: str, topic: str) -> list[bytes]:
    """Reads from the committed offset to the end of the queue, and commits that."""
    queue = {"consumerGroup": group, "topic": topic, "queueId": 0}
    offset = int(caller.call(contents.QUERY_OFFSET, queue)[0]["extFields"].get("offset", 0))
    bodies: list[bytes] = []

    def has_reached_the_end() -> bool:
        nonlocal offset
        reply, data = caller.call(remoting.PULL, pull_fields(group, topic, offset))
        assert "nextBeginOffset" in reply.get("extFields", {}), reply
        bodies.extend(record.body for record in remoting.parse_records(data))
        offset = int(reply["extFields"]["nextBeginOffset"])
        return offset == int(reply["extFields"]["maxOffset"])

    skylark.wait_for(f"the end of {topic}", has_reached_the_end, 30, 0.1)
    caller.call(contents.UPDATE_OFFSET, queue | {"commitOffset": offset}, expect=(0,))
    return bodies


def pass_message_of_b(node: Node, caller: remoting.Caller, group: str, body: bytes) -> None:
    node.send(group.title(), body, {"TAGS": "b"})
    assert not consume(caller, group, group.title())


def end_subscription(node: Node) -> None:
    """The group passes one message of b as a copy in the retry topic, and one without a copy."""
    with join(node, "ended", "a") as caller:
        join(node, "ended", "b").close()
        pass_message_of_b(node, caller, "ended", b"copied")

        def has_ended() -> bool:
            consume(caller, "ended", "Ended")
            return "subscription.ended" in node.process.log.read_text()

        skylark.wait_for("the subscription's end", has_ended, 90, 1)
        pass_message_of_b(node, caller, "ended", b"missed")
        assert not consume(caller, "ended", "%RETRY%ended")


def limit_consumers(node: Node) -> None:
    node.admin("quota", "set", "--group", "mixed", "--messages-out", 2000)
    node.admin("quota", "set", "--default-group", "--bytes-out", 3000000)
    with consumer_state.join(node, "billing", "Mixed", EXCLUDED_CLIENT):
        node.admin("group", "exclude", "billing", EXCLUDED_CLIENT, "--force", "--yes")


def write(binary: Path, directory: Path) -> dict:
    etcd = Etcd(directory)
    settings = [*SETTINGS, *etcd.broker_settings(), "subscriptionClassGraceMillis=1000"]
    # An ended subscription is kept for at most a year, so its end lies in the future.
    with mock.patch.dict(os.environ, FAKETIME=f"+{CENTURY_S}"), contextlib.ExitStack() as members:
        node = Node(binary, directory, settings)
        for group in GROUPS:
            node.admin("topic", "create", group.title(), "--queues", 1)
            node.admin("group", "create", group, "--consistency", "share")
        end_subscription(node)
        limit_consumers(node)
        queue = {"topic": "Orderly", "brokerName": "fixture", "queueId": 0}
        lock = {"consumerGroup": "orderly", "clientId": "a||orderly", "mqSet": [queue]}
        node.call(consumer_state.LOCK_QUEUES, {}, lock)
        for group in "mixed", "orderly", "pulling":
            for tag in "ab":
                members.enter_context(join(node, group, tag))
        node.call(UNLOCK_QUEUES, {}, lock)  # Only the class now says that the group is orderly.
        quotas = node.admin("quota", "list")
        assert node.process.stop()  # It writes the files of all tables.
    return {"settings": SETTINGS, "etcd": contents.read_etcd(etcd), "quotas": quotas}


def check_variants(node: Node) -> None:
    """Consumer b has not returned. Its message is copied for it, if it can take a copy."""
    for group, copies in ("mixed", ["new"]), ("orderly", []), ("pulling", []):
        assert node.admin("group", "classes", group)["consistency"] == "share"
        with join(node, group, "a") as caller:
            pass_message_of_b(node, caller, group, b"new")
        retries = {"topic": f"%RETRY%{group}", "queueId": 0}
        assert int(node.call(remoting.MAX_OFFSET, retries)[0]["offset"]) == len(copies), group
    with join(node, "mixed", "b") as caller:
        assert consume(caller, "mixed", "%RETRY%mixed") == [b"new"]


def check_ended_subscription(node: Node) -> None:
    """Only SKYLARK_PASSED_ON tells the copy from a retry that another consumer has taken."""
    bodies: list[bytes] = []
    with join(node, "ended", "b") as caller:

        def has_both() -> bool:
            bodies.extend(consume(caller, "ended", "%RETRY%ended"))
            return len(bodies) >= 2

        skylark.wait_for("the missed messages", has_both, 30, 0.2)
    assert sorted(bodies) == [b"copied", b"missed"], bodies


def check(binary: Path, directory: Path, expected: dict, *, is_replica: bool) -> None:
    """A replica takes the tables from its log, and a single broker from their files."""
    settings = expected["settings"]
    if is_replica:
        settings += contents.start_etcd(directory, expected["etcd"]).broker_settings()
    for name in TABLES if is_replica else ["replica-identity"]:
        for path in (directory / "data").rglob(f"{name}*"):
            path.unlink()
    node = Node(binary, directory, settings)
    check_variants(node)
    check_ended_subscription(node)
    contents.expect_subset(expected["quotas"], node.admin("quota", "list"), "quotas")
    with consumer_state.join(node, "billing", "Mixed", EXCLUDED_CLIENT) as caller:
        caller.call(remoting.PULL, pull_fields("billing", "Mixed", 0), expect=(NO_PERMISSION,))

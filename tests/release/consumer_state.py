"""A replica with lite subscriptions, subscription classes, skipped messages and an ordered topic
amid a merge."""

import ctypes
import json
import time
from pathlib import Path

from kit import remoting, skylark
from kit.etcd_server import Etcd
from kit.node import Node

from release import bridge_state, contents, journal_state, record_state
from release.fixed_site import pull

HEARTBEAT, LOCK_QUEUES, GET_SUBSCRIPTION_CLASSES = 34, 41, 90041
SETTINGS = [*bridge_state.SETTINGS, "enableLmq=true", "enableMultiDispatch=true", "brokerZone=east"]
SETTINGS += ["minInSyncReplicas=1", "enablePropertyFilter=true", "cleanResourceInterval=200"]
FILE = """topics:
  - {name: Orders, queues: 1}
  - {name: Short, queues: 1}
  - {name: Chats, queues: 1, type: LITE}
  - {name: Fifo, queues: 2, type: FIFO}
groups:
  - {name: billing}
  - {name: chat, attributes: {lite.bind.topic: Chats}}
  - {name: neighbors, consistency: isolate}
  - {name: split, consistency: isolate, attributes: {subscription.heir: oldest}}
"""
TABLES = "liteSubscriptions subscriptionClasses unconsumedDeleted topicLayouts".split()


def java_hash(text: str) -> int:
    return ctypes.c_int32(sum(ord(c) * 31**i for i, c in enumerate(reversed(text)))).value


def join(
    node: Node,
    group: str,
    topic: str,
    expression: str,
    model: str = "CLUSTERING",
    kind: str = "CONSUME_PASSIVELY",
) -> remoting.Caller:
    """Connects a consumer, whose client id is its expression without spaces."""
    subscription = {"topic": topic, "subString": expression, "subVersion": 1}
    subscription["expressionType"] = "SQL92" if " " in expression else "TAG"
    if "||" in expression:
        tags = expression.split("||")
        subscription |= {"tagsSet": tags, "codeSet": [java_hash(tag) for tag in tags]}
    consumer = {"groupName": group, "consumeType": kind, "messageModel": model}
    consumer["subscriptionDataSet"] = [subscription]
    body = {"clientID": expression.replace(" ", ""), "consumerDataSet": [consumer]}
    caller = remoting.Caller(node.broker)
    caller.call(HEARTBEAT, {}, body, (0,))
    return caller


def commit(node: Node, topic: str, offset: int, queue_id: int = 0) -> None:
    fields = {"consumerGroup": "billing", "topic": topic, "queueId": queue_id}
    node.call(contents.UPDATE_OFFSET, fields | {"commitOffset": offset})


def drop_canary(node: Node) -> None:
    """The class is dropped with a delayed message, and then the group gives up its heir."""

    def gone() -> list[str]:
        reply = json.loads(node.call(GET_SUBSCRIPTION_CLASSES, {"consumerGroup": "split"})[1])
        return [row["id"] for row in reply["classes"] if row["gone"]]

    with join(node, "split", "Orders", record_state.CANARY):
        node.send("Orders", b"gray", {"lane": "gray", "DELAY": "18"})
    skylark.wait_for("the end of the grace time", gone, 90, 0.5)
    node.admin("group", "drop-class", "split", *gone(), "--yes")
    node.admin("group", "update", "split", "--attributes", "+subscription.heir=none", "--yes")


def skip_expired(node: Node) -> None:
    commit(node, "Short", 0)
    for body in b"one", b"two":
        node.send("Short", body)
    node.admin("topic", "update", "Short", "--attributes", "+reserve.time=0", "--yes")
    time.sleep(3)
    assert not pull(node.caller.call, "Short", 0)
    commit(node, "Short", 2)
    node.admin("topic", "update", "Short", "--attributes", "+reserve.time=forever")


def begin_merge(node: Node) -> None:
    node.send("Fifo", b"before", {"__SHARDINGKEY": "k"})
    commit(node, "Fifo", 1)
    node.admin("topic", "resize", "Fifo", "--queues", 3, "--route-poll", 3, "--yes")
    assert node.send("Fifo", b"merged", {"__SHARDINGKEY": "k"}, e=1)["queueId"] == "0"


def write(binary: Path, directory: Path) -> dict:
    etcd = Etcd(directory)
    settings = [*SETTINGS, *etcd.broker_settings(), "subscriptionClassGraceMillis=1000"]
    node = Node(binary, directory, settings)
    node.admin("cluster", "apply", "--text", FILE)
    journal_state.subscribe(node, "room-1")
    with (
        join(node, "neighbors", "Orders", "a"),
        join(node, "neighbors", "Orders", "b"),
        join(node, "split", "Orders", record_state.STABLE),
    ):
        drop_canary(node)
        skip_expired(node)
        begin_merge(node)
        assert node.process.stop()  # It writes the files of all tables.
    return {"settings": SETTINGS, "etcd": contents.read_etcd(etcd)}


def check_hosts(node: Node) -> None:
    """A request on the VIP channel may come from class b, which has had a member on this host."""
    fields = {"consumerGroup": "neighbors", "topic": "Orders", "queueId": 0}
    with join(node, "neighbors", "Orders", "a") as caller:
        caller.call(contents.QUERY_OFFSET, fields)
        caller.call(contents.UPDATE_OFFSET, fields | {"commitOffset": 1}, expect=(0,))
        own = caller.call(contents.QUERY_OFFSET, fields)[0]
        vip = remoting.call(node.process.broker_port - 2, contents.QUERY_OFFSET, fields)[0]
    assert [reply["extFields"]["offset"] for reply in (own, vip)] == ["1", "0"], (own, vip)


def check_merge(node: Node) -> None:
    """A message in the new queue waits until the group has consumed the merged one."""

    def pull_new_queue() -> list[bytes]:
        return [record.body for record in pull(node.caller.call, "Fifo", 0, queue_id=2)]

    skylark.wait_for("the merge's end", lambda: "merge_ended" in node.process.log.read_text())
    assert node.send("Fifo", b"after", {"__SHARDINGKEY": "k"}, e=2)["queueId"] == "2"
    queue = {"topic": "Fifo", "brokerName": "fixture", "queueId": 2}
    node.call(LOCK_QUEUES, {}, {"consumerGroup": "billing", "clientId": "c", "mqSet": [queue]})
    pull_new_queue()  # A barrier opens only a moment after the first pull.
    time.sleep(0.5)
    assert not pull_new_queue()
    commit(node, "Fifo", 2)
    skylark.wait_for("the later message", lambda: pull_new_queue() == [b"after"], every=0.1)


def check(binary: Path, directory: Path, expected: dict, *, is_replica: bool) -> None:
    """A replica takes the tables from its log, and a single broker from their files."""
    settings = expected["settings"]
    if is_replica:
        settings += contents.start_etcd(directory, expected["etcd"]).broker_settings()
    for name in TABLES if is_replica else ["replica-identity"]:
        for path in (directory / "data").rglob(f"{name}*"):
            path.unlink()
    node = Node(binary, directory, settings, console=True)
    fields = {"parentTopic": "Chats", "group": "chat", "clientId": "c", "maxCount": 10}
    assert b"room-1" in node.call(journal_state.LITE_CLIENT_INFO, fields)[1]
    findings = node.admin.run("why", "group", "billing", "--json").stdout
    assert "passed 2 messages of Short" in findings, findings
    if is_replica:  # A store that leaves its cluster ends the merge at once.
        check_merge(node)
    record_state.wait_for_inherited(node)
    check_hosts(node)

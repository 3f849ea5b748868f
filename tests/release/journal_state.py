"""Writes and checks a store whose newest ordered pop and lite subscription are in no table file."""

import json
from pathlib import Path

from kit.node import Node

from release import bridge_state, contents

CREATE_GROUP, LITE_CONTROL, LITE_CLIENT_INFO = 200, 200071, 200077
SETTINGS = [*bridge_state.SETTINGS, "enableLmq=true", "enableMultiDispatch=true"]
SETTINGS += ["flushDiskType=SYNC_FLUSH", "flushConsumerOffsetInterval=3600000"]


def post(node: Node, action: str, request: dict) -> dict:
    return bridge_state.post(node, f"/api/v1/groups/shipping/{action}", request)


def receive(node: Node) -> dict:
    request = {"topic": "Orders", "maxMessages": 1, "invisibleMs": 60000, "waitMs": 20000}
    (message,) = post(node, "receive", request)["messages"]
    return message


def subscribe(node: Node, lite_topic: str) -> None:
    change = {"clientId": "c", "group": "chat", "topic": "Chats", "action": "PARTIAL_ADD"}
    body = {"subscriptionSet": [change | {"liteTopicSet": [lite_topic]}]}
    node.call(LITE_CONTROL, {}, json.dumps(body).encode())


def write(binary: Path, directory: Path) -> dict:
    """The first change of each table writes its file, and the later ones only a record."""
    node = Node(binary, directory, SETTINGS, console=True)
    node.admin("topic", "create", "Orders", "--queues", 1, "--type", "FIFO")
    node.admin("topic", "create", "Chats", "--queues", 1, "--type", "LITE")
    for group in (
        {"groupName": "shipping", "consumeMessageOrderly": True},
        {"groupName": "chat", "attributes": {"+lite.bind.topic": "Chats"}},
    ):
        node.call(CREATE_GROUP, {}, json.dumps(group).encode())
    node.admin("group", "reset-offset", "shipping", "Orders", "--to", "beginning", "--yes")
    for body in b"first", b"second", b"third":
        node.send("Orders", body, {"__SHARDINGKEY": "k"})
    post(node, "acknowledge", {"handles": [receive(node)["handle"]]})
    assert receive(node)["body"] == "second"
    subscribe(node, "room-1")
    subscribe(node, "room-2")
    contents.end_writers(node.process)
    return {"settings": SETTINGS}


def check(binary: Path, fixture: Path, directory: Path) -> None:
    settings = contents.unpack(fixture, directory)["settings"]
    (snapshot,) = (directory / "data").rglob("liteSubscriptions")
    assert b"room-2" not in snapshot.read_bytes()
    node = Node(binary, directory, settings, console=True)
    fields = {"parentTopic": "Chats", "group": "chat", "clientId": "c", "maxCount": 10}
    subscriptions = node.call(LITE_CLIENT_INFO, fields)[1]
    assert b"room-1" in subscriptions and b"room-2" in subscriptions, subscriptions
    message = receive(node)
    assert (message["body"], message["deliveryAttempt"]) == ("second", 2), message

"""A broadcasting client that was away when a queue was added to its topic."""

import os
import time
from pathlib import Path
from unittest import mock

from kit import remoting
from kit.node import Node

from release.bridge_state import SETTINGS
from release.clock import START_S
from release.consumer_state import join
from release.local_state import CENTURY_S


def broadcast_pull(node: Node, queue_id: int, offset: int) -> int:
    """Returns the offset at which the broker tells the client to continue."""
    fields = {"consumerGroup": "caches", "topic": "Prices", "queueId": queue_id, "maxMsgNums": 1}
    fields |= {"queueOffset": offset, "sysFlag": 0, "commitOffset": 0, "subVersion": 1}
    with join(node, "caches", "Prices", "*", "BROADCASTING") as caller:
        caller.call(remoting.MAX_OFFSET, fields)  # The broker trusts an offset that was looked up.
        reply = caller.call(remoting.PULL, fields | {"suspendTimeoutMillis": 0})[0]
    return int(reply["extFields"]["nextBeginOffset"])


def write(binary: Path, directory: Path) -> dict:
    node = Node(binary, directory, SETTINGS)
    node.admin("topic", "create", "Prices", "--queues", 1)
    broadcast_pull(node, 0, 0)
    node.admin("topic", "resize", "Prices", "--queues", 2, "--yes")
    for body in b"one", b"two":
        node.send("Prices", body, e=1)
    assert node.process.stop()
    # A client is forgotten 30 days after its last pull, so that pull lies in the future.
    with mock.patch.dict(os.environ, FAKETIME=f"+{CENTURY_S}"):
        node = Node(binary, directory, SETTINGS)
    broadcast_pull(node, 0, 0)
    assert node.process.stop()
    table = (directory / "data/store/config/topicBreaks").read_text()
    assert f"broadcaster {START_S // 100}" in table, "the client expired before its last pull"
    return {"settings": SETTINGS}


def check(binary: Path, directory: Path, expected: dict) -> None:
    """The client starts at the new queue's end, and is sent back."""
    node = Node(binary, directory, expected["settings"])
    time.sleep(1.5)  # The broker has dropped its expired clients by then.
    assert broadcast_pull(node, 1, 2) < 2

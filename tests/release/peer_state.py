"""A subscription class that another broker has not learned.

A broker records that only under a Java name server, so the writer needs one.
"""

import os
import time
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from kit import java_server, servers
from kit.cluster_client import ClusterClient
from kit.node import Node

from release import contents
from release.bridge_state import SETTINGS
from release.consumer_state import join


def write(binary: Path, directory: Path) -> dict:
    with mock.patch.dict(os.environ, LD_PRELOAD=""):
        namesrv = java_server.start_namesrv(directory / "java").namesrv
    keys = *SETTINGS, f"namesrvAddr={namesrv}", "subscriptionClassGraceMillis=1000"
    store = f"storePathRootDir={directory}/data/store"
    broker = servers.start(binary, directory, "broker", *keys, store)
    servers.start(binary, directory, "broker", *keys, "brokerName=peer")
    client, node = ClusterClient(binary, namesrv), SimpleNamespace(broker=broker.address)
    client.wait_for_route("DefaultCluster", 2)
    client.create_topic("Orders", 1, brokers=2)
    client.admin("group", "create", "split", "--consistency", "isolate", "--heir", "oldest")
    with join(node, "split", "Orders", "a"):
        join(node, "split", "Orders", "b").close()
        time.sleep(15)  # Class b is gone, and the broker asks its peer.
        contents.end_writers(broker)
    return {"settings": SETTINGS}


def check(binary: Path, directory: Path, expected: dict) -> None:
    """The name server has never seen the peer."""
    node = Node(binary, directory, expected["settings"])
    servers.wait_for_output(node.process, "class.awaits_broker")
    assert 'broker="peer"' in node.process.log.read_text()

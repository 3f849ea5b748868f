"""A replica whose restore has skipped records of its state, so that it starts from its files.

These have an ordered topic after a merge, and a lite topic that one client has lost to another.
"""

import shutil
from pathlib import Path

from kit import servers, skylark
from kit.etcd_server import Etcd
from kit.node import run

from release import cluster_state, journal_state, restore_state
from release.fixed_site import PORTS, Site

SETTINGS = "enableLmq=true", "enableMultiDispatch=true", "minInSyncReplicas=1"
FILE = """topics:
  - {name: Chats, queues: 1, type: LITE}
  - {name: Fifo, queues: 2, type: FIFO}
groups:
  - {name: billing}
  - {name: chat, attributes: {lite.bind.topic: Chats, lite.sub.model: Exclusive}}
"""


def start(site: Site, etcd: Etcd) -> skylark.Process:
    return site.broker("a", *etcd.broker_settings(), *site.bucket_settings(), *SETTINGS)


def subscribe(site: Site, client_id: str, action: str, *lite_topics: str) -> None:
    change = {"clientId": client_id, "group": "chat", "topic": "Chats", "action": action}
    body = {"subscriptionSet": [change | {"liteTopicSet": lite_topics}]}
    with site.connect(PORTS["a"]) as call:
        call(journal_state.LITE_CONTROL, {}, body)


def count_open_cuts(site: Site) -> int:
    layout = cluster_state.query(site, PORTS["a"], cluster_state.GET_TOPIC_LAYOUT, topic="Fifo")
    return layout["openCuts"]


def merge(site: Site, leader: skylark.Process) -> None:
    """The group billing passes neither the cut of the change nor the one that ends the merge."""
    site.put("Fifo", b"before", {"__SHARDINGKEY": "k"})
    site.commit("billing", "Fifo", 0)
    site.admin("topic", "resize", "Fifo", "--queues", 3, "--route-poll", 3, "--yes")
    site.put("Fifo", b"merged", {"__SHARDINGKEY": "k"}, e=1)
    servers.wait_for_output(leader, "layout.merge_ended")


def write(binary: Path, directory: Path) -> dict:
    site = Site(binary, directory)
    leader = start(site, Etcd(directory))
    site.wait_for_route("a")
    site.wait_for_backup()
    site.admin("cluster", "apply", "--text", FILE)
    site.wait_for_backup()
    skipped = restore_state.log_objects(site)[-1]
    for client_id in "loser", "winner":
        subscribe(site, client_id, "PARTIAL_ADD", "room-1")
    merge(site, leader)
    site.wait_for_backup()
    leader.kill()
    shutil.rmtree(site.store("a"))
    with restore_state.unreadable(skipped):
        restore_state.restore(site, "a", "--skip-gaps").check_returncode()
    assert "A restore has skipped" in (site.store("a") / "config/useLocalState").read_text()
    assert '"ofMerge":true' in (site.store("a") / "config/topicLayouts.json").read_text()
    run(binary, "store", "take-over", site.store("a"))  # Unpacking makes it a copy.
    return {}


def check(binary: Path, directory: Path, expected: dict) -> None:
    """With any other text in `useLocalState`, the store would drop its copy of the definitions."""
    site = Site(binary, directory)
    leader = start(site, Etcd(directory))
    site.admin.retry("cluster", "repair", "--yes", every=0.5)
    site.wait_for_route("Fifo")
    assert "definitions.left" not in leader.log.read_text()
    assert count_open_cuts(site) == 1, count_open_cuts(site)
    subscribe(site, "loser", "COMPLETE_ADD", "room-1", "room-2")
    fields = {"parentTopic": "Chats", "group": "chat", "clientId": "loser", "maxCount": 10}
    with site.connect(PORTS["a"]) as call:
        subscriptions = call(journal_state.LITE_CLIENT_INFO, fields)[1]
    assert b"room-2" in subscriptions and b"room-1" not in subscriptions, subscriptions

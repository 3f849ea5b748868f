"""The backups of two groups, after a drain has moved the MQTT sessions and a retry from b to a.

The backup of a failed just before the hand-over, so only the move journal of b has these moves.
"""

import shutil
import time
from pathlib import Path

from kit import mqtt_site, skylark
from kit.etcd_server import Etcd

from release import contents
from release.cluster_state import DRAIN_BROKER_GROUP, start_group
from release.fixed_site import PORTS, Site, resume
from release.move_state import restore
from release.outbox_state import is_on_disk
from release.tier_state import CLEANING

RETRY, HAND_OVER = "retried-order", '"moved":true'
RUNTIME_INFO = 28


def start_groups(site: Site) -> None:
    etcd = Etcd(site.directory)
    for name in "ab":
        start_group(site, etcd, name)
        site.wait_for_route(name)


def write(binary: Path, directory: Path) -> dict:
    site = Site(binary, directory)
    start_groups(site)
    site.admin("group", "create", "billing")
    for topic in "Orders", "%RETRY%billing":
        site.create_topic(topic, 1, brokers=2)
    site.send("Orders", [RETRY], 0, "b")
    site.commit("billing", "Orders", 0, 0, "b")  # The lag keeps b fenced.
    (order,) = site.read("Orders")["b", 0]
    site.gateway("mqttBrokerName=b")
    reader = resume("reader", site.user)
    reader.subscribe("meter", 1)
    reader.disconnect()
    resume("writer", site.user).publish("meter", b"queued", 1)
    with site.connect(PORTS["a"]) as call:
        call(DRAIN_BROKER_GROUP, {"name": "b", "routePollMillis": 0})
    skylark.wait_for("the hand-over", lambda: is_on_disk(site, HAND_OVER), every=0.001)
    objects = site.data / "bucket/DefaultCluster/a/backup"
    objects.rename(directory / "away")
    objects.touch()
    with site.connect(PORTS["b"]) as call:
        call(contents.SEND_BACK, {"group": "billing", "offset": order.log_offset, "delayLevel": 18})
    skylark.wait_for("the retry's move", lambda: is_on_disk(site, RETRY), 15, 0.1)
    time.sleep(38)  # The next point of b waits 30 s for the backup of a.
    for process in list(skylark.started):
        process.kill()
    objects.unlink()
    (directory / "away").rename(objects)
    for name in "ab":
        shutil.rmtree(site.store(name))
        site.store(name).mkdir()
    return {}


def check(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    restore(site, "ab")
    assert not is_on_disk(site, HAND_OVER) and not is_on_disk(site, RETRY)
    start_groups(site)
    site.admin.retry("cluster", "repair", "--yes", every=0.5)
    skylark.wait_for("the hand-over", lambda: is_on_disk(site, HAND_OVER), every=0.1)
    site.gateway("mqttBrokerName=b")
    assert mqtt_site.payloads(resume("reader", site.user).drain()) == [b"queued"]
    skylark.wait_for("the retry", lambda: RETRY in site.bodies("%RETRY%billing"), every=0.1)


def check_hold(binary: Path, directory: Path, expected: dict) -> None:
    """The backup of a ends amid the move, so `copiesLogOffset` keeps a log file that is due."""
    site = Site(binary, directory)
    restore(site, "a")
    site.broker("a", *site.bucket_settings(), *CLEANING)
    site.wait_for_route("Orders")
    for _ in range(3):
        site.put("Orders", bytes(40000), {})
    with site.connect(PORTS["a"]) as call:
        skylark.wait_for("the hold", lambda: b"moving here" in call(RUNTIME_INFO, {})[1], every=0.1)

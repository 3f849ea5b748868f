"""Backups that lack the copies of two deleted rules, which the move journal of a replays as sends.

Group b has the queue of a static topic. Broker c does not share the cluster's definitions.
"""

import shutil
import time
from pathlib import Path

from kit import skylark

from release.drain_state import start_groups
from release.fixed_site import PORTS, Site
from release.move_state import restore
from release.waiting_state import expect_bodies

TARGETS = "Static", "Outside"


def write(binary: Path, directory: Path) -> dict:
    site = Site(binary, directory)
    a, c = (f"{skylark.HOST}:{PORTS[name]}" for name in "ac")
    start_groups(site)
    site.create_topic("Orders", 1, "-b", a)
    site.admin("updateStaticTopic", "-t", "Static", "-qn", 1, "-b", "b")
    site.broker("c", *site.bucket_settings())
    site.wait_for_route("c")
    site.create_topic("Outside", 1, "-b", c)
    for topic in TARGETS:
        site.admin("rule", "create", topic.lower(), "--topic", "Orders", "--target-topic", topic)
    site.wait_for_backup()
    backups = {name: site.data / f"bucket/DefaultCluster/{name}/backup" for name in "bc"}
    for name, objects in backups.items():
        objects.rename(directory / name)
        objects.touch()
    site.send("Orders", ["order"])
    for topic in TARGETS:
        expect_bodies(site, topic, "order")
        site.admin("rule", "delete", topic.lower(), "--yes")
    time.sleep(8)  # Group a writes a point without the rules.
    for process in list(skylark.started):
        process.kill()
    for name, objects in backups.items():
        objects.unlink()
        (directory / name).rename(objects)
    for name in "abc":
        shutil.rmtree(site.store(name))
        site.store(name).mkdir()
    return {}


def check(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    restore(site, "abc")
    logs = site.data.glob("[bc]/store/commitlog/0*")
    assert not any(b"KEYS\x01order" in path.read_bytes() for path in logs)
    start_groups(site)
    site.broker("c", *site.bucket_settings())
    site.admin.retry("cluster", "repair", "--yes", every=0.5)
    for topic in TARGETS:
        expect_bodies(site, topic, "order")

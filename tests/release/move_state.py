"""The backups of two groups. That of b lacks two copies that rules of group a have made.

One rule still exists, and repeats its copy. The other was deleted, so only the move journal has its
copy. The store of a was restored, and killed while its replay waited for b.
"""

import shutil
import time
from pathlib import Path

from kit import servers, skylark
from kit.etcd_server import Etcd
from kit.node import run

from release import contents
from release.cluster_state import start_group
from release.fixed_site import PORTS, Site

TARGETS = "Repeated", "Replayed"


def wait_for_copies(site: Site, body: str) -> None:
    for topic in TARGETS:
        skylark.wait_for(topic, lambda t=topic: body in site.bodies(t), 60, 0.2)


def restore(site: Site, names: str) -> None:
    for name in names:
        shutil.rmtree(site.store(name))
        site.restore(name, site.store(name))


def write(binary: Path, directory: Path) -> dict:
    site, etcd = Site(binary, directory), Etcd(directory)
    groups = []
    for name in "ab":
        groups.append(start_group(site, etcd, name))
        site.wait_for_route(name)
    site.create_topic("Orders", 1, "-b", f"{skylark.HOST}:{PORTS['a']}")
    for topic in TARGETS:
        site.create_topic(topic, 1, "-b", f"{skylark.HOST}:{PORTS['b']}")
        site.admin("rule", "create", topic.lower(), "--topic", "Orders", "--target-topic", topic)
    site.send("Orders", ["saved"])
    wait_for_copies(site, "saved")
    identity = site.store("a") / "config/backupIdentity"
    skylark.wait_for("the journal's offset", lambda: "move-journal" in identity.read_text(), 90, 1)
    site.wait_for_backup()
    objects = site.data / "bucket/DefaultCluster/b/backup"
    objects.rename(directory / "away")
    objects.touch()
    site.send("Orders", ["order"])
    wait_for_copies(site, "order")
    site.admin("rule", "delete", "replayed", "--yes")
    time.sleep(8)  # Group a saves the rule's offset, and writes a point.
    for group in groups:
        group.kill()
    objects.unlink()
    (directory / "away").rename(objects)
    shutil.copytree(site.data / "bucket", site.data / "bucket-at-loss")

    etcd.wipe()
    restore(site, "ab")
    leader = start_group(site, etcd, "a")
    servers.wait_for_output(leader, "backup.current")
    time.sleep(3)
    leader.kill()
    assert "moved-messages" in identity.read_text()
    run(binary, "store", "take-over", site.store("a"))  # Unpacking makes them copies.
    run(binary, "store", "take-over", site.store("b"))
    return {"etcd": contents.read_etcd(etcd)}


def check_groups(site: Site, etcd: Etcd) -> None:
    for name in "ba":
        start_group(site, etcd, name)
        site.wait_for_route(name)
    site.admin.retry("cluster", "repair", "--yes", every=0.5)
    wait_for_copies(site, "order")
    assert site.bodies("Replayed") == ["saved", "order"], site.bodies("Replayed")


def check_backup(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    shutil.rmtree(site.data / "bucket")
    (site.data / "bucket-at-loss").rename(site.data / "bucket")
    restore(site, "ab")
    check_groups(site, Etcd(directory))


def check_replay(binary: Path, directory: Path, expected: dict) -> None:
    check_groups(Site(binary, directory), contents.start_etcd(directory, expected["etcd"]))

"""The backup of a broker, and a failover group of copies: the leader b was restored from that
backup, and its follower c began empty."""

import shutil
from pathlib import Path

from kit import skylark
from kit.etcd_server import Etcd
from kit.node import run

from release import contents
from release.fixed_site import Site
from release.restore_state import options, start
from release.waiting_state import SETTINGS, expect_refusal, use_fixed_host_name


def start_replica(site: Site, etcd: Etcd, name: str) -> skylark.Process:
    """A copy must not use the original's name server."""
    keys = *site.bucket_settings(), *etcd.broker_settings(), *SETTINGS, "minInSyncReplicas=1"
    return site.broker(name, *keys, "brokerName=a", "namesrvAddr=")


def is_marked_follower(site: Site) -> bool:
    mark = site.store("c") / "copy"
    return mark.exists() and mark.read_text() == "follower\n"


def write(binary: Path, directory: Path) -> dict:
    site, etcd = Site(binary, directory), Etcd(directory)
    use_fixed_host_name()
    original = start(site, "a")
    site.create_topic("Orders", 1)
    site.send("Orders", ["order"])
    site.wait_for_backup()
    original.kill()
    shutil.rmtree(site.data / "a")
    run(binary, "store", "restore", site.store("b"), *options(site))
    leader = start_replica(site, etcd, "b")
    skylark.wait_for("the record", lambda: '"origin":"copy"' in str(contents.read_etcd(etcd)))
    follower = start_replica(site, etcd, "c")
    skylark.wait_for("the follower's mark", lambda: is_marked_follower(site))
    assert follower.stop()
    leader.kill()
    return {"etcd": contents.read_etcd(etcd)}


def check_record(binary: Path, directory: Path, expected: dict) -> None:
    """A copy from a backup of 0.3.0 lacks `cluster-addresses`, and joins only a group of copies."""
    site, etcd = Site(binary, directory), contents.start_etcd(directory, expected["etcd"])
    shutil.rmtree(site.store("c"))
    run(binary, "store", "restore", site.store("a"), *options(site))
    (site.store("a") / "cluster-addresses").unlink()
    start_replica(site, etcd, "b")
    start_replica(site, etcd, "a")
    skylark.wait_for("the new member", lambda: ":10911" in str(contents.read_etcd(etcd)), every=0.2)


def check_position(binary: Path, directory: Path, expected: dict) -> None:
    """The leader is down, so only the follower's log says that the group is a copy."""
    site, etcd = Site(binary, directory), contents.start_etcd(directory, expected["etcd"])
    (site.store("c") / "copy").unlink()
    start_replica(site, etcd, "c")
    skylark.wait_for("the follower's mark", lambda: is_marked_follower(site))


def check_mark(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    expect_refusal("has run as a copy", binary, "store", "rejoin", site.store("b"))
    run(binary, "store", "rejoin", site.store("c"))

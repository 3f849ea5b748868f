"""A leader that has deleted expired objects from a bucket that takes no new manifest."""

import shutil
from pathlib import Path

from kit import skylark
from kit.etcd_server import Etcd

from release import contents
from release.fixed_site import Site
from release.tier_state import CLEANING, push_out
from release.waiting_state import set_time


def start(site: Site, etcd: Etcd, *settings: str) -> skylark.Process:
    tier, _ = site.bucket_settings()  # A backup would pin the objects.
    group = *etcd.broker_settings(), "minInSyncReplicas=1"
    return site.broker("a", tier, *group, *settings, "cleanResourceInterval=20")


def write(binary: Path, directory: Path) -> dict:
    site, etcd = Site(binary, directory), Etcd(directory)
    broker = start(site, etcd, *CLEANING)
    site.wait_for_route("a")
    site.create_topic("Filler", 1, "--attributes", "+reserve.time=1")  # It gets its own objects.
    for topic in "Freed", "Kept":
        site.create_topic(topic, 1, "--attributes", "+reserve.time=forever")
        site.send(topic, ["old"])
        push_out(site, 8)
    uploads = site.data / "bucket/.skylark"
    shutil.rmtree(uploads.rename(site.data / "uploads"))  # An upload may be in progress.
    uploads.touch()  # Each PUT fails, while listings and deletions work.
    objects = list(site.data.glob("bucket/**/data-*"))
    set_time(site, "Freed", 0)
    skylark.wait_for("the expiry", (site.store("a") / "tier-freed").exists, 60)
    skylark.wait_for("a deletion", lambda: not all(map(Path.exists, objects)), 60)
    set_time(site, "Freed", "forever")
    broker.kill()
    uploads.unlink()
    uploads.mkdir()
    return {"etcd": contents.read_etcd(etcd)}


def check(binary: Path, directory: Path, expected: dict) -> None:
    """The manifest lists the freed message, and the topic's rule would keep it."""
    site = Site(binary, directory)
    start(site, contents.start_etcd(directory, expected["etcd"]))
    site.wait_for_route("Freed")
    skylark.wait_for("the expiry", lambda: site.min_offset("Freed") == 1, every=0.1)
    assert site.bodies("Kept") == ["old"]

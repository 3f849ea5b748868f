"""A broker whose history has left the disk for the tier, and its backup."""

import re
import shutil
from pathlib import Path

from kit import remoting, skylark

from release.fixed_site import PORTS, Site, check_ann

HISTORY = [f"m{number}" for number in range(30)]
CLEANING = ["fileReservedTime=0", "cleanResourceInterval=200"]
CLEANING += ["deleteWhen=" + ";".join(f"{hour:02}" for hour in range(24))]
FILE_SIZE = "mappedFileSizeCommitLog=16384"
DELETE_TOPIC = 215


def push_out(site: Site, fillers: int = 3) -> None:
    last = max(site.store("a").glob("commitlog/0*"))
    for _ in range(fillers):
        site.put("Filler", bytes(10000), {})
    skylark.wait_for("the upload", lambda: not last.exists(), 60, 0.2)


def write(binary: Path, directory: Path) -> dict:
    site = Site(binary, directory)
    site.broker("a", *site.bucket_settings(), FILE_SIZE, *CLEANING)
    site.wait_for_route("a")
    site.add_ann()
    for topic, hours in ("History", 876000), ("Deleted", 876000), ("Filler", 0):
        site.create_topic(topic, 1, "--attributes", f"+reserve.time={hours}")
    site.commit("billing", "Filler", 0)
    site.send("Deleted", ["gone"])
    for part in HISTORY[:10], HISTORY[10:20]:
        site.send("History", part)
        push_out(site)
    site.send("History", HISTORY[20:])
    site.commit("billing", "History", 7)
    marks = site.store("a") / "config/unconsumedDeleted"
    mark = "6 Filler@billing@0"  # all messages of both calls of push_out()
    skylark.wait_for("the loss", lambda: marks.exists() and mark in marks.read_text(), 60, 0.2)
    site.wait_for_backup()
    leave_deletion_note(site)
    return {}


def leave_deletion_note(site: Site) -> None:
    """The note lasts until `topics-deleted` is written, so the broker is killed before that."""
    obstacle = site.store("a") / "topics-deleted.tmp"
    obstacle.mkdir()
    with remoting.Channel(PORTS["a"]) as channel:
        channel.begin(site.user, DELETE_TOPIC, {"topic": "Deleted"})
        skylark.wait_for(
            "the deletion", lambda: not (site.store("a") / "consumequeue/Deleted").exists()
        )
        skylark.end_all()
    obstacle.rmdir()
    assert list(site.store("a").glob("tier-deletions/*/Deleted"))


def check_history(site: Site) -> None:
    assert not (site.store("a") / "commitlog" / ("0" * 20)).exists()
    site.broker("a", *site.bucket_settings(), FILE_SIZE)
    site.wait_for_route("History")
    assert site.bodies("History") == HISTORY
    assert "id-m3" in site.admin.text("message", "find", "History", "--key", "m3")
    assert site.committed("billing", "History") == 7
    check_ann()


def check(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    (site.store("a") / "take-over").touch()
    check_history(site)
    site.admin("updateTopic", "-c", "DefaultCluster", "-t", "Deleted", "-r", 1, "-w", 1)
    site.wait_for_route("Deleted")
    assert site.bodies("Deleted") == []
    # The old messages were all reported before, though a start may show some until it has cleaned.
    site.send("Filler", ["new"])
    site.admin("topic", "delete", "Filler", "--yes")
    line = r'retention.unconsumed_deleted group="billing" topic="Filler" messages=(\d+)'
    losses = re.findall(line, (directory / "a.log").read_text())
    assert losses == ["1"], losses


def check_backup(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    shutil.rmtree(site.store("a"))
    site.restore("a", site.store("a"))
    check_history(site)
    site.wait_for_backup()
    site.admin("backup", "verify")

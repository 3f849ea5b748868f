"""The backups of two groups, and the stores that were restored from them but have not started.

A rule of group a made two copies in b, and was deleted. Group b was restored to a point between the
copies, and a with `--repeat-from` that time. So only the second copy must be replayed.
"""

import re
import shutil
from pathlib import Path

from kit import skylark
from kit.etcd_server import Etcd
from kit.node import run

from release import clock
from release.cluster_state import start_group
from release.fixed_site import PORTS, Site

BODIES = ["saved", "repeated"]
CLOCK_MARGIN_MS = 5000  # `--repeat-from` chooses a point that is this much earlier.


def journal_offset(text: str) -> int:
    ranges = re.findall(r'\{[^{}]*"move-journal"[^{}]*\}', text)
    return int(re.findall(r'"from":(\d+)', ranges[0])[0]) if ranges else 0


def copy_and_back_up(site: Site, body: str) -> None:
    """Returns when group a has a point which says that the backup of b has the copy."""
    identity = site.store("a") / "config/backupIdentity"
    before = journal_offset(identity.read_text())
    site.send("Orders", [body])
    skylark.wait_for("the offset", lambda: journal_offset(identity.read_text()) > before, 120, 0.5)
    site.wait_for_backup()


def restore(site: Site, time_ms: int) -> None:
    for name, option in ("a", "--repeat-from"), ("b", "--time"):
        shutil.rmtree(site.store(name))
        site.restore(name, site.store(name), option, time_ms)


def write(binary: Path, directory: Path) -> dict:
    site, etcd = Site(binary, directory), Etcd(directory)
    groups = []
    for name, topic in ("a", "Orders"), ("b", "Copies"):
        groups.append(start_group(site, etcd, name))
        site.wait_for_route(name)
        site.create_topic(topic, 1, "-b", f"{skylark.HOST}:{PORTS[name]}")
    site.admin("rule", "create", "copy", "--topic", "Orders", "--target-topic", "Copies")
    site.wait_for_backup()
    copy_and_back_up(site, BODIES[0])
    time_ms = clock.now_ms() + CLOCK_MARGIN_MS
    skylark.wait_for("the chosen time", lambda: clock.now_ms() > time_ms, every=0.1)
    copy_and_back_up(site, BODIES[1])
    site.admin("rule", "delete", "copy", "--yes")
    site.wait_for_backup()
    for group in groups:
        group.kill()
    restore(site, time_ms)
    mark = dict(re.findall(r"^(\w+)=(.*)", (site.store("a") / "restored").read_text(), re.M))
    assert 0 < journal_offset(mark["earlierForwarders"]) < journal_offset(mark["forwarders"]), mark
    assert mark["repeatFrom"] == str(time_ms), mark
    for name in "ab":
        run(binary, "store", "take-over", site.store(name))  # Unpacking makes them copies.
    return {"time_ms": time_ms}


def check(binary: Path, directory: Path, expected: dict, *, restores: bool) -> None:
    """If this build restores, it reads the ranges in the points, and otherwise in the mark."""
    site, etcd = Site(binary, directory), Etcd(directory)
    if restores:
        restore(site, expected["time_ms"])
    for name in "ba":
        start_group(site, etcd, name)
        site.wait_for_route(name)
    site.admin.retry("cluster", "repair", "--yes", every=0.5)
    skylark.wait_for("the replay", lambda: BODIES[1] in site.bodies("Copies"), every=0.2)
    assert site.bodies("Copies") == BODIES, site.bodies("Copies")

"""Broker a knows of corrupt objects in its backup and its tier. Broker b has lost its first key,
and has begun the lineage that succeeds the unreadable one."""

import json
import os
import shutil
from pathlib import Path

from kit import servers, skylark
from kit.node import run

from release.fixed_site import PORTS, Site
from release.restore_state import log_objects, start
from release.tier_state import CLEANING
from release.waiting_state import SETTINGS

GET_BACKUP_STATUS, SEALED_BLOCK_BYTES = 90171, 65536 + 36
FILE_SIZE = "mappedFileSizeCommitLog=69632"


def flip_last_bit(path: Path) -> None:
    """An audit reads only the head of an object, so it does not see this."""
    data = path.read_bytes()
    path.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))


def write_lost_key(site: Site) -> None:
    lost = site.directory / "lost-key"
    lost.write_text("6b" * 32)
    broker = site.broker("b", *site.bucket_settings(), *SETTINGS, f"backupKeyFile={lost}")
    site.wait_for_route("b")
    site.create_topic("Orders", 1)
    site.send("Orders", ["before"])
    site.wait_for_backup()
    assert broker.stop()
    broker = site.broker("b", *site.bucket_settings(), *SETTINGS)
    servers.wait_for_output(broker, "backup.new_lineage", 120)
    site.send("Orders", ["after"])
    site.wait_for_backup()
    assert broker.stop()
    shutil.rmtree(site.data / "b")


def write_segments(site: Site) -> None:
    """The second has two blocks of data. The backup is off, to keep the fixture small."""
    broker = start(site, "a", FILE_SIZE, *CLEANING, "backupEnable=false")
    site.create_topic("History", 1, "--attributes", "+reserve.time=forever")
    site.put("History", bytes(4000), {})
    for size in 66000, 4000:  # Each begins a new log file.
        oldest = min(site.store("a").glob("commitlog/0*"))
        site.put("History", bytes(size), {})
        skylark.wait_for("the upload", lambda path=oldest: not path.exists(), 60, 0.2)
    assert broker.stop()


def write_corruption(site: Site) -> None:
    write_segments(site)
    broker = start(site, "a", FILE_SIZE)
    site.wait_for_backup()
    first, second = sorted(site.data.glob("bucket/*/a/tier/*/segments/*/data-0"))
    flip_last_bit(first)
    os.truncate(second, SEALED_BLOCK_BYTES)
    flip_last_bit(log_objects(site)[0])
    assert site.admin.run("backup", "verify").returncode
    assert broker.stop()
    identity = (site.store("a") / "config/backupIdentity").read_text().splitlines()
    lines = json.loads(identity[1])["corruption"].splitlines()
    assert sorted(line[0] for line in lines) == ["0", "b", "m"], lines
    run(site.binary, "store", "take-over", site.store("a"))  # Unpacking makes it a copy.


def write(binary: Path, directory: Path) -> dict:
    site = Site(binary, directory)
    write_corruption(site)
    site.admin.retry("cluster", "forget", "a", "--yes", every=0.5)
    write_lost_key(site)
    return {}


def check_corruption(binary: Path, directory: Path, expected: dict) -> None:
    """No verification runs, so only `backupIdentity` names the three objects."""
    site = Site(binary, directory)
    start(site, "a", FILE_SIZE)

    def read_status() -> dict:
        with site.connect(PORTS["a"]) as call:
            return json.loads(call(GET_BACKUP_STATUS, {})[1])

    skylark.wait_for("the first audit", lambda: read_status().get("checkedMs"), every=0.1)
    assert read_status()["damagedObjects"] == 3, read_status()


def check_successor(binary: Path, directory: Path, expected: dict) -> None:
    """Beside any other unreadable lineage, the restore would need `--lineage`."""
    site = Site(binary, directory)
    assert len(list(site.data.glob("bucket/*/b/backup/*"))) == 2
    site.restore("b", site.store("b"))
    site.broker("b", *site.bucket_settings(), *SETTINGS)
    site.wait_for_route("Orders")
    assert site.bodies("Orders") == ["before", "after"]

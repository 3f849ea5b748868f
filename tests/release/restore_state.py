"""The backup of a broker, and the stores that were meant to replace it.

`unattended` has restored itself but never served. The restore of `partial` failed at the last log
object, and that of `gaps` left an object out. `empty` has only the marker of `store start-empty`.
"""

import contextlib
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from kit import skylark
from kit.node import run

from release.fixed_site import STORE, Site
from release.waiting_state import SETTINGS, expect_refusal

BODIES = ["first", "second", "third"]
RESTORES = "backupRestoreIfEmpty=true"


def options(site: Site, *settings: str) -> list[str]:
    keys = "brokerName=a", *STORE, *site.bucket_settings(), *SETTINGS, *settings
    return [f"--set={key}" for key in keys]


def start(site: Site, name: str, *settings: str) -> skylark.Process:
    root = f"storePathRootDir={site.store(name)}"
    broker = site.broker("a", *site.bucket_settings(), *SETTINGS, root, *settings)
    site.wait_for_route("a")
    return broker


def restore(site: Site, name: str, *words: str) -> subprocess.CompletedProcess:
    """The checksum in `restore-incomplete` covers the store's path, so that path is relative."""
    command = [site.binary, "store", "restore", f"{name}/store", "--take-over", *words]
    command += options(site)
    return subprocess.run(command, cwd=site.data, capture_output=True, timeout=60, check=False)


def unattended_command(site: Site) -> list:
    own = options(site, RESTORES, f"bindAddress={skylark.HOST}")
    return [site.binary, "broker", "--data", site.data / "unattended", *own]


def log_objects(site: Site) -> list[Path]:
    return sorted(site.data.glob("bucket/*/a/backup/*/log/*"))


@contextlib.contextmanager
def unreadable(path: Path) -> Iterator[None]:
    saved = path.read_bytes()
    path.write_bytes(bytes(len(saved)))
    yield
    path.write_bytes(saved)


def write_unattended(site: Site) -> None:
    """Kills the broker between its restore and its start, which would remove `restored`."""
    broker = skylark.Process(unattended_command(site), [], site.directory / "unattended.log")
    mark, progress = (site.store("unattended") / n for n in ("restored", "restore-incomplete"))
    broker.start_unwatched()
    skylark.wait_for("the restore", lambda: mark.exists() and not progress.exists(), every=0.0001)
    broker.kill()
    assert "unattendedPoint=" in mark.read_text()


def write(binary: Path, directory: Path) -> dict:
    site = Site(binary, directory)
    broker = start(site, "a")
    site.create_topic("Orders", 1)
    for body in BODIES:  # Each gets its own log object.
        site.send("Orders", [body])
        site.wait_for_backup()
    broker.kill()
    shutil.rmtree(site.data / "a")
    with unreadable(log_objects(site)[-1]):
        assert restore(site, "partial").returncode
    assert (site.store("partial") / "restore-incomplete").stat().st_size
    with unreadable(log_objects(site)[-2]):
        restore(site, "gaps", "--skip-gaps").check_returncode()
    site.store("empty").mkdir(parents=True)
    run(binary, "store", "start-empty", site.store("empty"))
    write_unattended(site)
    for name in "unattended", "gaps":
        run(binary, "store", "take-over", site.store(name))  # Unpacking makes them copies.
    return {}


def check_unattended(binary: Path, directory: Path, expected: dict) -> None:
    """The store starts only while the backup ends at the point that it was restored from."""
    site = Site(binary, directory)
    bucket = site.data / "bucket"
    shutil.copytree(bucket, directory / "unchanged")
    restore(site, "a").check_returncode()
    rival = start(site, "a")
    site.send("Orders", ["later"])
    site.wait_for_backup()
    assert rival.stop()
    expect_refusal("the backup has changed", *unattended_command(site))
    shutil.rmtree(bucket)
    (directory / "unchanged").rename(bucket)
    start(site, "unattended", RESTORES)
    assert site.bodies("Orders") == BODIES, site.bodies("Orders")


def check_partial(binary: Path, directory: Path, expected: dict) -> None:
    """Only a restore that continues can do without the first object."""
    site = Site(binary, directory)
    with unreadable(log_objects(site)[0]):
        assert restore(site, "new").returncode
        done = restore(site, "partial")
        assert not done.returncode, done.stderr
    start(site, "partial")
    assert site.bodies("Orders") == BODIES, site.bodies("Orders")


def check_gaps(binary: Path, directory: Path, expected: dict) -> None:
    """The queues are rebuilt, so recovery must read past the record that fills the gap."""
    site = Site(binary, directory)
    store = site.store("gaps")
    assert b"rmq_sys_RESTORE_GAP" in min(store.glob("commitlog/0*")).read_bytes()
    shutil.rmtree(store / "consumequeue")
    start(site, "gaps")
    found = [(record.queue_offset, record.body) for record in site.read("Orders")["a", 0]]
    assert found == [(0, b"first"), (2, b"third")], found


def check_empty(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    expect_refusal("has a backup", binary, "broker", "--data", site.data / "new", *options(site))
    start(site, "empty")
    assert not site.route("Orders")

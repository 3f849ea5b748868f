"""A broker with waiting messages in the tier, a shortened rule, and an unfinished restore of a
topic; its backup; and two copies that were restored from that."""

import ctypes
import json
import shutil
import socket
import subprocess
import time
from pathlib import Path

from kit import skylark, suite
from kit.node import run

from release import clock, contents
from release.fixed_site import NAMESRV, PORTS, STORE, Site
from release.tier_state import CLEANING, FILE_SIZE, push_out

SETTINGS = FILE_SIZE, "backupReservedTime=876000"
RESTORE = "topic", "restore", "Orders", "--as", "Resumed"
RESTORE_WAITING = "topic", "restore", "Deals", "--as", "OnlyWaiting"
CLONE_NEWUTS = 0x04000000


def use_fixed_host_name() -> None:
    """`cluster-addresses` has the host's name. Only this process and its children get another."""
    if ctypes.CDLL(None).unshare(CLONE_NEWUTS):
        raise suite.Skip("only root may create a namespace for the host's name")
    socket.sethostname("localhost")


def set_time(site: Site, topic: str, hours: object) -> None:
    site.admin("topic", "update", topic, "--attributes", f"+reserve.time={hours}", "--yes")


def write_half(site: Site) -> dict:
    properties = {"TRAN_MSG": "true", "PGROUP": "P", "UNIQ_KEY": "DEAL"}
    reply = site.put("Deals", b"deal", properties, f=contents.HALF)
    commit = {"topic": "Deals", "producerGroup": "P", "commitOrRollback": contents.COMMIT}
    commit["commitLogOffset"] = int(reply["msgId"][-16:], 16)
    return commit | {"msgId": "DEAL", "tranStateTableOffset": reply["queueOffset"]}


def interrupt_restore(site: Site) -> None:
    """Kills the command in its last step, once the broker has stored the timer."""
    words = [site.binary, "admin", *RESTORE, "-n", NAMESRV]
    command = skylark.Process(words, [], site.directory / "restore.log", site.admin.env)

    def has_timer() -> bool:
        files = site.store("a").glob("commitlog/0*")
        return any(b"REAL_TOPIC\x01Resumed" in path.read_bytes() for path in files)

    command.start_unwatched()
    skylark.wait_for("the restored timer", has_timer, every=0.001)
    command.kill()
    with site.connect(PORTS["a"]) as call:
        topic = json.loads(call(contents.ALL_TOPICS, {})[1])["topicConfigTable"]["Resumed"]
    assert topic["attributes"]["restoring"].startswith("3/"), topic


def write(binary: Path, directory: Path) -> dict:
    site = Site(binary, directory)
    use_fixed_host_name()
    broker = site.broker("a", *site.bucket_settings(), *SETTINGS, *CLEANING)
    site.wait_for_route("a")
    site.create_topic("Filler", 1)
    for topic in "Orders", "Levels", "Deals", "Shortened":
        site.create_topic(topic, 1, "--attributes", "+reserve.time=forever")
    site.send("Orders", ["stored"])
    site.send("Orders", ["timer"], properties={"TIMER_DELAY_SEC": 7200})
    site.send("Levels", ["level"], properties={"DELAY": 18})
    site.send("Shortened", ["hidden"])
    commit = write_half(site)
    push_out(site)
    site.wait_for_backup()
    keys = [f"--set={key}" for key in ("brokerName=a", *site.bucket_settings())]
    for name in "bc":
        run(binary, "store", "restore", site.store(name), *keys)
    site.broker("b", *site.bucket_settings(), *SETTINGS, "brokerName=a", "namesrvAddr=").kill()
    run(binary, "store", "rejoin", site.store("c"))
    set_time(site, "Shortened", 1)
    site.admin(*RESTORE_WAITING)
    interrupt_restore(site)
    site.wait_for_backup()
    contents.end_writers(broker)
    run(binary, "store", "take-over", site.store("a"))  # Unpacking makes it a copy.
    return {"commit": commit}


def start(site: Site, *settings: str) -> None:
    assert not (site.store("a") / "commitlog" / ("0" * 20)).exists()
    site.broker("a", *site.bucket_settings(), *SETTINGS, *settings)
    site.wait_for_route("Orders")


def expect_bodies(site: Site, topic: str, *bodies: str) -> None:
    skylark.wait_for(str(bodies), lambda: len(site.bodies(topic)) >= len(bodies), every=0.1)
    assert site.bodies(topic) == list(bodies), site.bodies(topic)


def check_waiting(site: Site, expected: dict) -> None:
    expect_bodies(site, "Orders", "stored", "timer")
    expect_bodies(site, "Levels", "level")
    with site.connect(PORTS["a"]) as call:
        call(contents.END_TRANSACTION, expected["commit"])
    expect_bodies(site, "Deals", "deal")


def check(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    start(site)
    check_waiting(site, expected)
    site.wait_for_backup()
    site.admin.fails("has messages", *RESTORE_WAITING)
    assert site.admin(*RESTORE)["resumed"]
    time.sleep(1.5)  # A second copy of the timer would arrive by then.
    expect_bodies(site, "Resumed", "stored", "timer")


def check_backup(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    shutil.rmtree(site.store("a"))
    site.restore("a", site.store("a"))
    start(site)
    check_waiting(site, expected)


def check_undo(binary: Path, directory: Path, expected: dict) -> None:
    """Without `tier-retention`, the undo time would end after 180 rounds of cleaning."""
    site = Site(binary, directory)
    undo_hours = int(time.time() - clock.START_S) // 3600 + 24
    start(site, "cleanResourceInterval=10", f"fileReservedTime={undo_hours}")
    skylark.wait_for("the expiry", lambda: site.min_offset("Shortened") == 1, every=0.1)
    time.sleep(4)
    set_time(site, "Shortened", "forever")
    expect_bodies(site, "Shortened", "hidden")


def expect_refusal(reason: str, *command: object) -> None:
    done = subprocess.run(command, capture_output=True, text=True, timeout=20, check=False)
    assert done.returncode and reason in done.stderr, done.stderr


def check_copies(binary: Path, directory: Path, expected: dict) -> None:
    """Copy b has run by itself. Only c, which has the marker `rejoin`, may join the original."""
    site = Site(binary, directory)
    use_fixed_host_name()
    expect_refusal("has run as a copy", binary, "store", "rejoin", site.store("b"))
    slave = *SETTINGS, *site.bucket_settings(), "brokerName=a", "brokerRole=SLAVE", "brokerId=1"
    keys = [f"--set={key}" for key in (*STORE, *slave, f"namesrvAddr={NAMESRV}")]
    expect_refusal("the original's name server", binary, "broker", "--data", site.data / "b", *keys)
    site.broker("c", *slave)

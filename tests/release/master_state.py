"""Two masters with one name, and a slave of the first.

Master a was killed while it knew of b, which then took the routes over. The slave c had stopped
before, and its retention is paused.
"""

import os
from pathlib import Path
from unittest import mock

from kit import remoting, servers, skylark
from kit.node import run

from release.fixed_site import PORTS, Site
from release.local_state import CENTURY_S
from release.pair_state import QUEUE, SLAVE

BODIES = ["one", "two", "three"]
PULL_OFFSET_MOVED, FLAG_COMMIT = 21, 1


def read_breaks(site: Site, name: str) -> list[str]:
    path = site.store(name) / "config/topicBreaks"
    return path.read_text().splitlines() if path.exists() else []


def has_loss(site: Site, name: str) -> bool:
    lines = read_breaks(site, name)
    return any(line.startswith("loss ") and line.endswith(" Orders") for line in lines)


def start_master(site: Site, name: str, *settings: str) -> skylark.Process:
    master = site.broker(name, "brokerName=a", *settings)
    site.wait_for_route("a")
    return master


def fill(site: Site) -> None:
    site.create_topic("Orders", 1)
    site.admin("group", "create", "billing")
    site.send("Orders", BODIES)
    site.commit("billing", "Orders", 1)


def write_slave(site: Site) -> None:
    site.create_topic("Hourly", 1, "--attributes", "+reserve.time=1")
    site.send("Hourly", ["kept"])
    slave, store = site.broker("c", *SLAVE), site.store("c")
    topics = store / "config/topics.json"
    skylark.wait_for("the topic", lambda: topics.exists() and "Hourly" in topics.read_text())
    skylark.wait_for("the log", (store / "consumequeue/Hourly").exists)
    assert slave.stop()
    run(site.binary, "store", "pause-retention", store)


def write(binary: Path, directory: Path) -> dict:
    site = Site(binary, directory)
    for name in "ba":
        master = start_master(site, name)
        fill(site)
        assert master.stop()
        site.wait_for_route("a", 0)
    first = start_master(site, "a")
    write_slave(site)
    # A loss is forgotten after 30 days, so this one lies in the future.
    with mock.patch.dict(os.environ, FAKETIME=f"+{CENTURY_S}"):
        second = site.broker("b", "brokerName=a")
    skylark.wait_for("the conflict", lambda: "second-master" in read_breaks(site, "a"))
    first.kill()
    servers.wait_for_output(second, "broker.routes_taken", 90)
    assert second.stop()
    assert has_loss(site, "b") and "second-master" not in read_breaks(site, "b")
    return {}


def check_sent_back(binary: Path, directory: Path, name: str) -> None:
    """The offset of a push consumer may be from the other master, although this queue has it."""
    site = Site(binary, directory)
    start_master(site, name)
    fields = QUEUE | {"queueOffset": 2, "maxMsgNums": 1, "commitOffset": 1, "subVersion": 1}
    fields |= {"sysFlag": remoting.FLAG_SUBSCRIPTION | FLAG_COMMIT, "subscription": "*"}
    with site.connect(PORTS[name]) as call:
        reply, _ = call(remoting.PULL, fields | {"suspendTimeoutMillis": 0}, expect=None)
    assert (reply["code"], reply["extFields"]["nextBeginOffset"]) == (PULL_OFFSET_MOVED, "1"), reply


def check_promotion(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    assert not has_loss(site, "c")
    start_master(site, "c")
    assert has_loss(site, "c"), read_breaks(site, "c")


def check_pause(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    master = start_master(site, "c", "cleanResourceInterval=10")
    servers.wait_for_output(master, "retention.paused", 5)
    assert site.bodies("Hourly") == ["kept"]
    assert master.stop()
    run(binary, "store", "pause-retention", site.store("c"), "--undo")
    start_master(site, "c", "cleanResourceInterval=10")
    skylark.wait_for("the expiry", lambda: not site.bodies("Hourly"), every=0.1)

"""Two groups that were down while a topic was deleted and created again.

Group b had been cut off from etcd, and the clock of c had been an hour behind. So neither can tell
that its message belongs to the deleted topic, and both must keep it.
"""

import os
import signal
import time
from pathlib import Path
from unittest import mock

from kit import servers, skylark
from kit.etcd_server import Etcd

from release import contents
from release.fixed_site import Site


def start_group(site: Site, etcd: Etcd, name: str) -> skylark.Process:
    return site.broker(name, *etcd.broker_settings(), "minInSyncReplicas=1")


def write(binary: Path, directory: Path) -> dict:
    site, etcd = Site(binary, directory), Etcd(directory)
    groups = {}
    for name, lag_s in ("a", 0), ("b", 0), ("c", 3600):
        with mock.patch.dict(os.environ, FAKETIME=f"{int(os.environ['FAKETIME']) - lag_s:+}"):
            groups[name] = start_group(site, etcd, name)
        site.wait_for_route(name)
    site.create_topic("Orders", 1, brokers=3)
    time.sleep(2)
    groups["c"].kill()
    groups["c"] = start_group(site, etcd, "c")  # Its clock is right now, but the saved lag stays.
    site.wait_for_route("Orders", 3)
    for name in "bc":
        site.send("Orders", [name], 0, name)
    time.sleep(2)
    groups["c"].kill()
    skylark.freeze(etcd.members[0].child)
    time.sleep(8)
    groups["b"].kill()
    etcd.members[0].child.send_signal(signal.SIGCONT)
    site.admin.retry("topic", "delete", "Orders", "--yes", every=0.5)
    site.admin.retry("topic", "create", "Orders", "--queues", 1, every=0.5)
    groups["a"].kill()
    return {"etcd": contents.read_etcd(etcd)}


def check(binary: Path, directory: Path, expected: dict) -> None:
    site, etcd = Site(binary, directory), contents.start_etcd(directory, expected["etcd"])
    for name in "bc":
        servers.wait_for_output(start_group(site, etcd, name), "definitions.messages_kept")
    site.wait_for_route("Orders", 2)
    assert site.bodies("Orders") == ["b", "c"]

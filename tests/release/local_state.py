"""A store of `server --dev`, a store that has seen a step of the clock, and the directory of
`cluster init`."""

import os
import re
import time
from pathlib import Path
from unittest import mock

from kit import servers, skylark
from kit.dev_server import DevServer
from kit.node import Node, run

from release import bridge_state, clock, contents

SETTINGS = [*bridge_state.SETTINGS, "cleanResourceInterval=50"]
CENTURY_S = 100 * 365 * 86400


def start(binary: Path, directory: Path, *settings: str) -> Node:
    return Node(binary, directory, [*SETTINGS, *settings])


def start_dev(binary: Path, directory: Path) -> DevServer:
    keys = [f"--set={key}" for key in SETTINGS if "CommitLog" not in key]
    return DevServer(binary, directory, "--data", directory / "data/dev", *keys)


def write_clock_gap(binary: Path, directory: Path) -> None:
    """The step is longer than the fixture will ever be old."""
    shift = directory / "faketime"
    with mock.patch.dict(os.environ, FAKETIME_TIMESTAMP_FILE=str(shift), FAKETIME_NO_CACHE="1"):
        shift.write_text(os.environ.pop("FAKETIME"))
        node = start(binary, directory)
    node.admin("topic", "create", "Hourly", "--queues", 1, "--attributes", "+reserve.time=1")
    node.admin("topic", "create", "Plain", "--queues", 1)
    node.send("Hourly", b"kept")
    for _ in range(3):
        node.send("Plain", bytes(40000))
    (directory / "step").write_text(f"+{CENTURY_S}")
    (directory / "step").replace(shift)
    skylark.wait_for("the record", (directory / "data/store/clock-gap").exists)
    contents.end_writers(node.process)


def read_secrets(host: Path) -> list[str]:
    return re.findall(r"^(?:cluster_id|\w+_password)=.*", (host / "host.env").read_text(), re.M)


def write(binary: Path, directory: Path) -> dict:
    write_clock_gap(binary, directory)
    server = start_dev(binary, directory)
    server.send(b"dev")
    contents.end_writers(server.process)
    cluster = directory / "data/cluster"
    for words in "mq1 mq2 mq3", "--add mq4 --replace mq1":
        run(binary, "cluster", "init", *words.split(), "--out", cluster)
    return {"secrets": read_secrets(cluster / "mq2")}


def check_dev(binary: Path, directory: Path, expected: dict) -> None:
    """`--dev` refuses a store without its mark."""
    assert start_dev(binary, directory).client.bodies("T") == ["dev"]


def check_clock_gap(binary: Path, directory: Path, expected: dict) -> None:
    node = start(binary, directory)
    time.sleep(1)  # Several rounds of cleaning.
    assert contents.bodies(node, "Hourly") == ["kept"]


def check_retention_keys(binary: Path, directory: Path, expected: dict) -> None:
    """The default time is a reduction only in comparison with the keys of the last run."""
    (directory / "data/store/clock-gap").unlink()
    for path in directory.glob("data/store/commitlog/0*"):
        os.utime(path, (clock.START_S, clock.START_S))
    node = start(binary, directory, "fileReservedTime=72")
    servers.wait_for_output(node.process, 'retention.reduced topic="Plain"')


def check_init(binary: Path, directory: Path, expected: dict) -> None:
    cluster = directory / "data/cluster"
    run(binary, "cluster", "init", "--add", "mq5", "--out", cluster)
    assert set(read_secrets(cluster / "mq5")) >= set(expected["secrets"])
    text = (cluster / "mq5/host.env").read_text()
    hosts = dict(re.findall(r"^(hosts|retired)='(.*)'", text, re.M))
    assert sorted(hosts["hosts"].split()) == ["mq2", "mq3", "mq4", "mq5"], hosts
    assert hosts["retired"] == "mq1", hosts

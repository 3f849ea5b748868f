"""Runs classes of Apache RocketMQ 5.5, above all its broker."""

import os
import pathlib

from kit import servers, skylark
from kit.node import run

ROOT = pathlib.Path(__file__).resolve().parents[2]
CLUSTER = ROOT / "tests/reference/cluster"
MQADMIN = ROOT / "tests/kit/WarmMqadmin.java"
BROKER = "org.apache.rocketmq.broker.BrokerStartup"


def fetch_jars():
    """Call it before kit.isolation takes the network away."""
    os.environ.setdefault("REF_DIR", str(ROOT / "build/reference"))
    run(CLUSTER, "install")


def java(directory, *arguments):
    """Returns the command for a JVM that has the jars, and writes only to `directory`."""
    return [str(word) for word in (CLUSTER, "java", f"-Duser.home={directory}", *arguments)]


def start(directory, store, settings, options=("-Xmx512m",), main=BROKER):
    """Returns the process, with its `address`. The replication port is on all addresses."""
    (directory / "conf").mkdir(parents=True)
    port = skylark.free_ports(1, together=4)[0] + 2
    own = [f"bindAddress={skylark.HOST}", f"brokerIP2={skylark.HOST}", f"storePathRootDir={store}"]
    conf = skylark.broker_conf(directory, port, [*own, *settings])
    command = java(directory, *options, main, "-c", conf)
    process = skylark.Process(command, [], directory / "out", {"ROCKETMQ_HOME": str(directory)})
    process.address = f"{skylark.HOST}:{port}"
    process.start_unwatched()
    servers.wait_for_output(process, "boot success", seconds=180)
    return process

"""Runs classes of Apache RocketMQ 5.5, above all its broker."""

import os
import pathlib

from kit import java_server, skylark
from kit.node import run

ROOT = pathlib.Path(__file__).resolve().parents[2]
CLUSTER = ROOT / "tests/reference/cluster"
MQADMIN = ROOT / "tests/kit/WarmMqadmin.java"


def fetch_jars():
    """Call it before kit.isolation takes the network away."""
    os.environ.setdefault("REF_DIR", str(ROOT / "build/reference"))
    run(CLUSTER, "install")


def java(directory, *arguments):
    """Returns the command for a JVM that has the jars, and writes only to `directory`."""
    return [str(word) for word in (CLUSTER, "java", f"-Duser.home={directory}", *arguments)]


def start(directory, store, settings, options=("-Xmx512m",), main=java_server.BROKER, env=None):
    """Returns the process, with its `address`, once the name servers in `settings` know it.

    The replication port is on all addresses.
    """
    (directory / "conf").mkdir(parents=True)
    port = skylark.free_ports(1, together=4)[0] + 2
    own = [f"bindAddress={skylark.HOST}", f"brokerIP2={skylark.HOST}", f"storePathRootDir={store}"]
    conf = skylark.broker_conf(directory, port, [*own, *settings])
    process = java_server.JavaServer(directory, *options, main, "-c", conf)
    process.env |= env or {}
    process.start()
    process.address = f"{skylark.HOST}:{port}"
    for key, _, value in (setting.partition("=") for setting in settings):
        for namesrv in value.split(";") if key == "namesrvAddr" else ():
            java_server.wait_for_route(namesrv, port)
    return process

"""Gives a suite its own network, processes and mounts, so that it may use default ports.

Everything that the suite started ends with it, and `mqshutdown` sees no process of another test.
"""

import ctypes
import os
import subprocess
import sys

from kit import suite

MARK = "SKYLARK_TEST_ISOLATED"
UNSHARE = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
CLONE_NEWNET = 0x40000000
ADDRESS = "192.0.2.1"  # stands for the machine's outer address
JOB_ADDRESS = "192.0.2.213"  # for enter_network(), whose suites may take ADDRESS for a foreign one


def add_interfaces(address=ADDRESS):
    for words in (
        "link set lo up",
        "link add outer type veth peer name peer",
        f"address add {address}/24 dev outer",
        "link set outer up",
        "link set peer up",
    ):
        subprocess.run(["ip", *words.split()], check=True)


def can_add_interfaces():
    probe = "unshare --net ip link add outer type veth peer name peer"
    return subprocess.run(probe, shell=True, capture_output=True, check=False).returncode == 0


def enter_network():
    """Moves this process into a new network, if that is permitted. It must have only one thread."""
    if can_add_interfaces() and ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0:
        add_interfaces(JOB_ADDRESS)


def enter():
    """Runs this program again in new namespaces. Returns without them if they are not permitted."""
    if MARK in os.environ:
        add_interfaces()
    elif subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode == 0:
        # The shell is process 1, and collects the servers that scripts leave in the background.
        command = [*UNSHARE, "sh", "-c", '"$@"; exit $?', "sh", sys.executable, *sys.argv]
        os.execvpe(command[0], command, {**os.environ, MARK: "1"})


def require():
    if MARK not in os.environ:
        raise suite.Skip("only root may create network, process and mount namespaces")


def shell(script, **options):
    """Returns the output of a script that must succeed."""
    done = subprocess.run(
        ["bash", "-ec", script],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
        **options,
    )
    assert done.returncode == 0, f"{script}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout

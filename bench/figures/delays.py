"""Makes loopback and the disk as slow as a cloud's. It needs root, for a network namespace."""

import contextlib
import ctypes
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterator

from bench.figures.run import BENCH, Run, output_of
from kit import isolation, skylark, slow_disk  # type: ignore[import-not-found]

SYNC_MS, ROUND_TRIP_MS = 2, 1
DEVICE, TABLE = "slow", 100
RULE = f"priority 1 iif lo to {skylark.HOST} lookup {TABLE}"
SYNC_PROBE = """
import os, statistics, sys, time
file, times = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT), []
for _ in range(200):
    os.pwrite(file, bytes(1024), 0)
    start = time.monotonic()
    os.fdatasync(file)
    times.append(time.monotonic() - start)
print(statistics.median(times) * 1000)
"""


def ip(words: str) -> None:
    output_of("ip", *words.split())


def enter_private_network() -> None:
    """Moves this process, which must have one thread, into a new network."""
    if ctypes.CDLL(None, use_errno=True).unshare(isolation.CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "only root may create a network namespace")
    isolation.add_interfaces()


def enter_network() -> None:
    """Enters a private network that has a delaying device."""
    output_of("make", "-s", "-C", BENCH, "delay_packets")
    enter_private_network()
    command = [str(BENCH / "delay_packets"), DEVICE, str(ROUND_TRIP_MS * 1000 // 2)]
    # It stands for the network, which does not wait for the servers' cores.
    delayer = subprocess.Popen(command, stdout=subprocess.PIPE, preexec_fn=lambda: os.nice(-20))
    if not (delayer.stdout and delayer.stdout.readline()):
        raise RuntimeError("the packets cannot be delayed")
    for name in "route_localnet", "accept_local":
        pathlib.Path(f"/proc/sys/net/ipv4/conf/{DEVICE}/{name}").write_text("1")
    ip(f"link set {DEVICE} up mtu 65000 txqueuelen 10000")
    ip(f"route add {skylark.HOST} dev {DEVICE} src {skylark.HOST} table {TABLE}")
    ip("rule add priority 2 lookup local")
    ip("rule delete priority 0")


def disk_environment(run: Run) -> dict[str, str]:
    """Returns the variables that subject a server's syncs to applied()."""
    return dict(slow_disk.environment(run.directory / "syncs.slow", SYNC_MS))


@contextlib.contextmanager
def applied(run: Run) -> Iterator[None]:
    ip(f"rule add {RULE}")
    with slow_disk.switched_on(disk_environment(run)):
        yield
    ip(f"rule delete {RULE}")


def measure_sync_ms(run: Run) -> float:
    variables = [f"{name}={value}" for name, value in disk_environment(run).items()]
    probe = [sys.executable, "-c", SYNC_PROBE, run.directory / "probe"]
    return float(output_of("env", *variables, *probe))

"""Waits until the disk's syncs are steady. After large writes, a virtual disk stalls some."""

import os
import pathlib
import tempfile
import time

from bench.figures.run import Run

SECTOR_BYTES = 512
STALL_S, LIMIT_S = 0.02, 40.0
# How long no sync may stall. Stalls come seconds apart, so large writes need the longer time.
QUIET_S, LONG_QUIET_S, LARGE_BYTES = 0.5, 5.0, 256 << 20
UNSETTLED = f"Before some rounds, the disk had not settled within {LIMIT_S:.0f} s."


def bytes_written(directory: pathlib.Path) -> int:
    """Counts the whole block device. Returns 0 if the file system names none."""
    device = directory.stat().st_dev
    counters = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(counters.read_text().split()[6]) * SECTOR_BYTES if counters.exists() else 0


def wait_for_steady_syncs(directory: pathlib.Path, quiet_s: float, limit_s: float) -> bool:
    with tempfile.TemporaryFile(dir=directory) as probe:
        start = last_stall = time.monotonic()
        while (now := time.monotonic()) - last_stall < quiet_s:
            if now - start > limit_s:
                return False
            os.pwrite(probe.fileno(), bytes(4096), 0)
            os.fdatasync(probe.fileno())
            if time.monotonic() - now > STALL_S:
                last_stall = time.monotonic()
            time.sleep(0.005)
    return True


def settle(run: Run) -> None:
    """The page says so if the time limit came first."""
    start = time.monotonic()
    os.sync()
    is_large = bytes_written(run.directory) - run.settled_bytes > LARGE_BYTES
    quiet_s = run.size(LONG_QUIET_S if is_large else QUIET_S, 0.1)
    is_steady = wait_for_steady_syncs(run.directory, quiet_s, run.size(LIMIT_S, 1))
    if not is_steady and UNSETTLED not in run.notes:
        run.notes.append(UNSETTLED)
    run.settled_bytes = bytes_written(run.directory)
    print(f"waited {time.monotonic() - start:.1f} s for the disk; steady: {is_steady}", flush=True)

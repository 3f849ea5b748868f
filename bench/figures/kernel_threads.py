"""The CPU time of the kernel's own threads, which sync and write back for the measured server."""

import collections
import contextlib
import pathlib
import time

PF_KTHREAD = 0x00200000


def times() -> collections.Counter[str]:
    """Returns nanoseconds by process id. A container sees no such thread."""
    found: collections.Counter[str] = collections.Counter()
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            flags = int((process / "stat").read_text().rpartition(")")[2].split()[6])
            if flags & PF_KTHREAD:
                found[process.name] = int((process / "schedstat").read_text().split()[0])
    return found


class Meter:
    """Counts from its creation."""

    def __init__(self) -> None:
        self.before, self.start = times(), time.monotonic()

    def seconds(self) -> float:
        return (times() - self.before).total() / 1e9

    def cores(self) -> float:
        elapsed = time.monotonic() - self.start
        return self.seconds() / elapsed

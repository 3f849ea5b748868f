"""Delays the syncs of one Skylark or Java process, while it runs."""

import contextlib
import os
import pathlib
from collections.abc import Iterator

from kit import skylark
from kit.node import run

DELAY_MS = 300


def environment(switch: pathlib.Path, delay_ms: int = DELAY_MS) -> dict[str, str]:
    """Returns the variables that delay a process's syncs while the file `switch` exists."""
    library = switch.with_name("slow_disk.so")
    if not library.exists():
        source = pathlib.Path(__file__).with_suffix(".c")
        run("cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library, source)
    return {
        "LD_PRELOAD": str(library),
        "ASAN_OPTIONS": f"{os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0",
        "SLOW_DISK_FILE": str(switch),
        "SLOW_DISK_MS": str(delay_ms),
    }


def prepare(process: skylark.Process) -> None:
    """Call it before the process starts. It puts its files beside the log."""
    process.env = (process.env or {}) | environment(process.log.with_suffix(".slow"))


@contextlib.contextmanager
def switched_on(variables: dict[str, str]) -> Iterator[None]:
    """Delays each sync during the block. Fails if there was none."""
    switch = pathlib.Path(variables["SLOW_DISK_FILE"])
    switch.touch()
    try:
        yield
        assert switch.stat().st_size, f"no sync was delayed: {switch}"
    finally:
        switch.unlink()


def delay(process: skylark.Process) -> contextlib.AbstractContextManager[None]:
    return switched_on(process.env)

"""Fixtures are written in 2025, so that their short delays have expired at any later test."""

import os
import time
from pathlib import Path

START_S = 1735689600  # 2025-01-01


def turn_back() -> None:
    """Affects the processes that are started from now on. Needs Debian's faketime."""
    (library,) = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
    shift_s = START_S - int(time.time())
    os.environ.update(LD_PRELOAD=str(library), FAKETIME=f"{shift_s:+}", DONT_FAKE_MONOTONIC="1")


def now_ms() -> int:
    """Returns the time that those processes see."""
    return int((time.time() + int(os.environ.get("FAKETIME", 0))) * 1000)

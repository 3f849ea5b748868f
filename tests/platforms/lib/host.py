"""Commands, the cache and the namespaces of a platform test, on the machine that runs it."""

import contextlib
import ctypes
import fcntl
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from kit import skylark

ROOT = Path(__file__).resolve().parents[3]
CACHE = (ROOT / "build/platforms").resolve()
CLONE_NEWNS, CLONE_NEWPID, CLONE_NEWNET = 0x20000, 0x20000000, 0x40000000
PR_SET_PDEATHSIG = 1
is_isolated = False


def run(*command: str | Path, **options: Any) -> str:
    """Returns the standard output of a command that must succeed."""
    options.setdefault("input", "")
    done = subprocess.run(command, capture_output=True, text=True, errors="replace", **options)
    words = " ".join(map(str, command))
    assert done.returncode == 0, f"{words}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


def install(*parts: str) -> None:
    run(ROOT / "tools/install", *parts)


def native_build() -> Path:
    run("make", "-C", ROOT, "release")
    return ROOT / "build/release/src/app/skylark"


def cached(name: str, create: Callable[[Path], object]) -> Path:
    """Returns CACHE/name. If it is missing, `create` makes it at the path that it is given."""
    path, unfinished = CACHE / name, CACHE / f"{name}.new"
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{path}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not path.exists():
            print(f"making {path}", file=sys.stderr, flush=True)
            run("rm", "-rf", "--one-file-system", unfinished)
            create(unfinished)
            unfinished.rename(path)
    return path


@contextlib.contextmanager
def step(name: str) -> Iterator[None]:
    """Prints the line that tests/platforms/run counts. A failure is raised again."""
    try:
        yield
    except Exception:
        print(f"FAIL {Path(sys.argv[0]).name}.{name}", flush=True)
        raise
    print(f"ok   {Path(sys.argv[0]).name}.{name}", flush=True)


def passes(name: str, check: Callable[[], None]) -> bool:
    """Runs a step whose failure does not end the part."""
    try:
        with step(name):
            check()
    except Exception:
        traceback.print_exc()
        return False
    return True


@contextlib.contextmanager
def work_directory() -> Iterator[Path]:
    """Gives a temporary directory, which is kept after a failure."""
    directory = Path(tempfile.mkdtemp(prefix="skylark-platform-"))
    earlier = set(skylark.started)
    try:
        yield directory
    except BaseException:
        print(f"files are in {directory}", flush=True)
        raise
    for process in set(skylark.started) - earlier:
        process.kill()  # A server such as MinIO would keep creating files there.
    shutil.rmtree(directory)


def isolate() -> None:
    """Continues in new network, process and mount namespaces, which have no route out.

    Call it after the last download and before the first thread. Unlike kit.isolation, it does not
    start the program again. However the program ends, the kernel ends all that it started since.
    """
    global is_isolated
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWNET) != 0:
        sys.exit(f"cannot create namespaces (needs root): {os.strerror(ctypes.get_errno())}")
    sys.stdout.flush()
    if child := os.fork():
        os._exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) & 0xFF)
    libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    run("mount", "--make-rprivate", "/")
    run("mount", "-t", "proc", "proc", "/proc")
    run("ip", "link", "set", "lo", "up")
    is_isolated = True

"""Measures one section in a process group of its own, and saves its result.

A section is a module in sections/ with a TITLE and a generator `measure(run)`, which yields the
section's paragraphs and tables. What it prints goes to its log.
"""

import contextlib
import dataclasses
import errno
import importlib
import json
import multiprocessing
import os
import pathlib
import resource
import signal
import sys
import tempfile
import time

from bench.figures.run import BENCH, Run
from kit import skylark, unit_sandbox  # type: ignore[import-not-found]

# The order of the run and of the page. Sections that are not listed follow.
ORDER = """recommended cores everyday async_flush openmessaging message_types production cloud
    backlog security loop_delay peers queues grpc replication object_storage name_server
    definitions mqtt client_library features quotas""".split()
# Only ends a section that hangs. On slow cores, `peers` needs over 900 s.
TIMEOUT_S = 2400
SECCOMP_RET_ERRNO = 0x50000
# The calls for memory and I/O that a container's default filter refuses.
REFUSED_CALLS = """move_pages migrate_pages mbind get_mempolicy set_mempolicy
    userfaultfd io_uring_setup io_uring_enter io_uring_register""".split()


@dataclasses.dataclass
class Result:
    origin: dict[str, str]  # The commit, build, machine and form of the run.
    title: str = ""
    blocks: list[str] = dataclasses.field(default_factory=list)
    aside: str = ""
    seconds: float = 0
    is_complete: bool = False


@dataclasses.dataclass
class Text:
    """A section as the page has it, without its title."""

    body: str
    where: str  # The build, commit and machine, as words that follow "measured".


def title_of(name: str) -> str:
    return str(importlib.import_module(f"bench.figures.sections.{name}").TITLE)


def names() -> list[str]:
    found = {path.stem for path in (BENCH / "figures/sections").glob("*.py")}
    return [name for name in ORDER if name in found] + sorted(found - {*ORDER})


def load(out: pathlib.Path, name: str) -> Result | None:
    path = out / f"{name}.result.json"
    return Result(**json.loads(path.read_text())) if path.exists() else None


def save(out: pathlib.Path, name: str, result: Result) -> None:
    new = out / f"{name}.new"
    new.write_text(json.dumps(dataclasses.asdict(result), indent=1) + "\n")
    new.replace(out / f"{name}.result.json")


def prepare_process(name: str, run: Run) -> None:
    """Every server and generator of the section inherits these settings."""
    os.setpgid(0, 0)
    with (run.out / f"{name}.log").open("w") as log:
        for stream in sys.stdout, sys.stderr:
            os.dup2(log.fileno(), stream.fileno())
    os.environ["TMPDIR"] = tempfile.tempdir = str(run.directory)
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    rules = [(call,) for call in REFUSED_CALLS]
    unit_sandbox.load_filter(unit_sandbox.ALLOW, SECCOMP_RET_ERRNO | errno.EPERM, rules)


def print_server_logs() -> None:
    """They are deleted with the section's data."""
    for process in skylark.started:
        with contextlib.suppress(OSError):
            end = pathlib.Path(process.log).read_text(errors="replace")[-2000:]
            print(f"--- {process.log}, status {process.child.poll()}\n{end}", flush=True)


def measure_in_child(name: str, run: Run, result: Result) -> None:
    prepare_process(name, run)
    start = time.monotonic()
    module = importlib.import_module(f"bench.figures.sections.{name}")
    result.title = module.TITLE
    try:
        for block in module.measure(run):
            result.blocks.append(block)
            save(run.out, name, result)
        result.is_complete = True
    except BaseException:
        print_server_logs()
        raise
    finally:
        result.blocks += [" ".join(run.notes)] if run.notes else []
        result.aside, result.seconds = run.aside, time.monotonic() - start
        save(run.out, name, result)
        skylark.end_all()


def measure(name: str, run: Run, origin: dict[str, str]) -> Result:
    """Leaves no process behind, even if the section fails, hangs or is interrupted."""
    empty = Result(origin, title=name)
    save(run.out, name, empty)
    context = multiprocessing.get_context("fork")
    child = context.Process(target=measure_in_child, args=(name, run, empty))
    child.start()
    assert child.pid
    try:
        child.join(TIMEOUT_S)
        has_timed_out = child.is_alive()
    finally:
        child.kill()  # It may not have made its process group yet.
        with contextlib.suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGKILL)
        child.join()
    if has_timed_out:
        with (run.out / f"{name}.log").open("a") as log:
            print(f"The section was killed after its limit of {TIMEOUT_S} s.", file=log)
    return load(run.out, name) or empty

"""Runs the cases of a black-box suite and prints one line for each, as tests/run counts them.

    from kit import suite

    @suite.quick
    @suite.case
    def starts_without_options(binary, directory):
        assert ...

    suite.main()

Usage of a suite: SUITE BINARY [--quick] [--without=NAME] [PART_OF_A_NAME...]. Each case gets the
path of the server and an empty temporary directory, which is kept if the case fails. Processes that
a case started through kit.skylark are ended after it. It fails if a server ended unexpectedly (see
kit.exits). The working directory is not the checkout.
"""

import contextlib
import functools
import os
import pathlib
import shutil
import sys
import tempfile
import time
import traceback

from kit import exits, skylark

IS_QUICK = "--quick" in sys.argv
cases, quick_names = [], set()


class Skip(Exception):
    """Raised by a case that cannot run on this machine; the text says why."""


def case(function):
    cases.append(function)
    return function


def quick(function):
    """Marks a case for --quick, and so for `make test`. The others run in `make test-full`."""
    quick_names.add(function.__name__)
    return function


def heavy_case(function):
    """A case that needs minutes or gigabytes. It runs with HEAVY=1, and so in `make night`."""

    @functools.wraps(function)
    def if_wanted(binary, directory):
        if not os.environ.get("HEAVY"):
            raise Skip("it needs HEAVY=1")
        function(binary, directory)

    return case(if_wanted)


def is_selected(name):
    if f"--without={name}" in sys.argv:
        return False
    parts = [w for w in sys.argv[2:] if w != "--quick" and not w.startswith("--without=")]
    is_named = not parts or any(part in name for part in parts)
    return is_named and (not IS_QUICK or name in quick_names)


def run_case(function, binary):
    name = f"{pathlib.Path(sys.argv[0]).name}.{function.__name__}"
    directory = pathlib.Path(tempfile.mkdtemp(prefix="skylark-test-"))
    begun, failure = time.monotonic(), ""
    try:
        function(binary, directory)
        result = f"ok   {name} ({time.monotonic() - begun:.1f} s)"
    except Skip as reason:
        result = f"skip {name}: {reason}"
    except Exception:
        failure = traceback.format_exc()
    finally:
        skylark.end_all()
    if failure := exits.take_failures() + failure:
        print(f"FAIL {name} (files are in {directory})\n{failure}", flush=True)
        return False
    print(result, flush=True)
    shutil.rmtree(directory, ignore_errors=True)
    return True


@contextlib.contextmanager
def outside_the_checkout():
    """Changes to an empty directory, because a program without --data reads and writes ./data."""
    with tempfile.TemporaryDirectory(prefix="skylark-cwd-") as empty, contextlib.chdir(empty):
        os.chmod(empty, 0o755)  # Some cases run programs as another user.
        yield


def main():
    sys.argv[:2] = map(os.path.abspath, sys.argv[:2])
    binary = pathlib.Path(sys.argv[1]).resolve()
    with outside_the_checkout():
        results = [run_case(c, binary) for c in cases if is_selected(c.__name__)]
    sys.exit(0 if results and all(results) else 1)

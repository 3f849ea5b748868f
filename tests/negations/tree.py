"""Builds the C tests in a copy of the checkout, in which the chosen sites can be negated."""

import os
import re
import subprocess
import sys

from negations import sites
from runner import builds
from runner.job import ROOT

# The path is fixed, so that the next run compiles only what has changed.
TREE = ROOT / "build/negations"
BUILD = TREE / "build/check"
OUTPUTS = {"build", "data", ".git", "__pycache__", "node_modules", "target"}
# A negation may only cause a leak, which the sanitized tests notice. This needs no compiler flag.
FIND_LEAKS = "-DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=mold -fsanitize=leak"


def files_below(root):
    for directory, children, names in os.walk(root):
        children[:] = set(children) - OUTPUTS
        yield from (os.path.relpath(f"{directory}/{name}", root) for name in {*names} - OUTPUTS)


def copy_sources(chosen):
    paths = set(files_below(ROOT))
    for path in set(files_below(TREE)) - paths:
        (TREE / path).unlink()
    for path in paths:
        content, copy = (ROOT / path).read_bytes(), TREE / path
        if in_file := [site for site in chosen if site.path == path]:
            content = sites.rewrite(content.decode(), in_file).encode()
        if not copy.exists() or copy.read_bytes() != content:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(content)
            copy.chmod((ROOT / path).stat().st_mode)


def configure():
    os.environ["CCACHE_BASEDIR"] = str(TREE)
    builds.use_ccache()
    _, *options = builds.BUILDS["check"]
    command = ["cmake", "-S", TREE, "-B", BUILD, "-G", "Ninja", *options, FIND_LEAKS]
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True)


def programs_with_sites():
    """Every module with sites uses the store."""
    command = ["ninja", "-C", BUILD, "-t", "query", "src/store/libstore.a"]
    users = subprocess.check_output(command, text=True).partition("outputs:")[2]
    return {BUILD / path for path in users.split()}


def build(targets, chosen, workers):
    """Returns the sites that do not compile, such as those in constant expressions."""
    copy_sources(chosen)
    command = ["ninja", "-C", BUILD, "-k", "0", "-j", str(workers), "--quiet", *targets]
    ninja = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    errors = re.findall(r"(src/\S+\.c):(\d+):\d+: error", ninja.stdout)
    broken = {s for s in chosen for path, line in errors if s.path == path and int(line) in s.lines}
    if ninja.returncode and not broken:
        sys.exit(f"{ninja.stdout}FAIL negations: the build failed")
    return broken

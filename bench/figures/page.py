"""Writes the saved results into the performance page and the README."""

import hashlib
import os
import pathlib
import re
import shutil
import subprocess

from bench.figures import section
from bench.figures.run import ROOT

PAGE, README = ROOT / "docs/reference/performance.md", ROOT / "README.md"
BEGIN, END = "<!-- bench/all writes from here -->", "<!-- to here -->"
FULL = "full"


def describe_machine() -> str:
    cpus, system = pathlib.Path("/proc/cpuinfo").read_text(), os.uname()
    model = re.search(r"model name\s*: (.*)", cpus)
    cores = f"{len(os.sched_getaffinity(0))} {'virtual ' * ('hypervisor' in cpus)}cores"
    gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    linux = ".".join(system.release.split(".")[:2])
    return f"{cores} ({model[1] if model else system.machine}), {gib:.0f} GiB and Linux {linux}"


def describe_commit() -> str:
    def git(*words: str) -> str:
        done = subprocess.run(["git", *words], cwd=ROOT, capture_output=True, check=False)
        return done.stdout.decode().strip()

    changes = " with local changes" if git("status", "--porcelain", "src", "include") else ""
    return (git("rev-parse", "--short", "HEAD") or "unknown") + changes


def describe_build(binary: str) -> str:
    cache = pathlib.Path(binary).parents[2] / "CMakeCache.txt"
    settings = cache.read_text() if cache.exists() else ""
    if "SKYLARK_LTO:BOOL=ON" not in settings:
        return "a build without link-time optimization"
    is_profiled = re.search(r"^SKYLARK_PROFILE_USE:PATH=.", settings, re.MULTILINE)
    return f"the build of `make {'profiled' if is_profiled else 'release'}`"


def describe_origin(binary: str, is_full: bool) -> dict[str, str]:
    return {
        "commit": describe_commit(),
        "program": hashlib.sha256(pathlib.Path(binary).read_bytes()).hexdigest(),
        "build": describe_build(binary),
        "machine": describe_machine(),
        "form": FULL if is_full else "reduced",
    }


def where(result: section.Result) -> str:
    return "with {build} at commit {commit}, on {machine}".format(**result.origin)


def render(results: list[section.Result]) -> str:
    """A section says so if it has failed, or has another program or machine than the first."""
    first = results[0]
    blocks = [f"Unless a section says otherwise, `bench/all` measured it {where(first)}."]
    for result in results:
        blocks += [f"## {result.title}", *result.blocks]
        if any(result.origin[key] != first.origin[key] for key in ("program", "machine")):
            blocks.append(f"This section is from another run, {where(result)}.")
        if not result.is_complete:
            blocks.append("This section's benchmark failed, so figures are missing.")
    return "\n\n".join(blocks)


def render_headline(results: list[section.Result]) -> str:
    machine = f"The machine has {results[0].origin['machine']}."
    return "\n\n".join([*(result.headline for result in results if result.headline), machine])


def replace_figures(path: pathlib.Path, figures: str, begin: str = BEGIN) -> None:
    before, _, rest = path.read_text().partition(begin)
    _, end, after = rest.partition(END)
    if not end:
        raise SystemExit(f"{path} lacks the lines {begin} and {END}")
    path.write_text(f"{before}{begin}\n\n{figures}\n\n{END}{after}")


def write(out: pathlib.Path) -> str:
    """Changes the documentation only if each section has run in full. Returns what it did."""
    saved = {name: result for name in section.names() if (result := section.load(out, name))}
    lacking = [n for n in section.names() if n not in saved or saved[n].origin.get("form") != FULL]
    if lacking:
        return f"The documentation is unchanged: {out} has no full run of {' '.join(lacking)}."
    replace_figures(PAGE, render([*saved.values()]))
    replace_figures(README, render_headline([*saved.values()]))
    for name in saved:
        if (plot := out / f"{name}.svg").exists():
            shutil.copy(plot, PAGE.parent)
    return f"Wrote {PAGE} and {README}."

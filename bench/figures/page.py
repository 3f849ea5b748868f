"""Writes the saved results into the performance page and the README."""

import collections
import os
import pathlib
import re
import shutil
import subprocess

from bench.figures import headline, section
from bench.figures.run import ROOT

PAGE, README = ROOT / "docs/reference/performance.md", ROOT / "README.md"
BEGIN, END = "<!-- bench/all writes from here -->", "<!-- to here -->"
FULL = "full"
USUAL_RUN = "Unless a section says otherwise, `bench/all` measured it "
OTHER_RUN = "This section is from another run, "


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
    cache = pathlib.Path(binary).parent.parent.parent / "CMakeCache.txt"
    settings = cache.read_text() if cache.exists() else ""
    if "SKYLARK_LTO:BOOL=ON" not in settings:
        return "a build without link-time optimization"
    is_profiled = re.search(r"^SKYLARK_PROFILE_USE:PATH=.", settings, re.MULTILINE)
    return f"the build of `make {'profiled' if is_profiled else 'release'}`"


def describe_origin(binary: str, is_full: bool) -> dict[str, str]:
    return {
        "commit": describe_commit(),
        "build": describe_build(binary),
        "machine": describe_machine(),
        "form": FULL if is_full else "reduced",
    }


def where(result: section.Result) -> str:
    return "with {build} at commit {commit}, on {machine}".format(**result.origin)


def parse(page: str) -> dict[str, section.Text]:
    """Returns the sections that render() wrote, by their titles."""
    figures = page.partition(BEGIN)[2].partition(END)[0]
    lead, *parts = figures.split("\n## ")
    usual = lead.strip().removeprefix(USUAL_RUN)
    texts = {}
    for part in parts:
        title, _, rest = part.partition("\n")
        body, _, own = rest.partition(OTHER_RUN)
        texts[title] = section.Text(body.strip(), (own.strip() or usual).removesuffix("."))
    return texts


def render(texts: dict[str, section.Text]) -> str:
    """A section names its run, unless that is the run of most sections."""
    usual = collections.Counter(text.where for text in texts.values()).most_common(1)[0][0]
    blocks = [f"{USUAL_RUN}{usual}."]
    for title, text in texts.items():
        blocks += [f"## {title}", text.body]
        if text.where != usual:
            blocks.append(f"{OTHER_RUN}{text.where}.")
    return "\n\n".join(blocks)


def replace_figures(path: pathlib.Path, figures: str, begin: str = BEGIN) -> None:
    before, _, rest = path.read_text().partition(begin)
    _, end, after = rest.partition(END)
    if not end:
        raise SystemExit(f"{path} lacks the lines {begin} and {END}")
    path.write_text(f"{before}{begin}\n\n{figures}\n\n{END}{after}")


def write(out: pathlib.Path) -> str:
    """Replaces the sections that have a complete, full run in `out`. Returns what it did."""
    saved = {
        name: result
        for name in section.names()
        if (result := section.load(out, name))
        and result.is_complete
        and result.origin["form"] == FULL
    }
    if not saved:
        return f"The documentation is unchanged: {out} has no complete, full run of a section."
    texts = parse(PAGE.read_text())
    for name, result in saved.items():
        texts[result.title] = section.Text("\n\n".join(result.blocks), where(result))
        if (plot := out / f"{name}.svg").exists():
            shutil.copy(plot, PAGE.parent)
    titles = map(section.title_of, section.names())
    texts = {title: texts[title] for title in titles if title in texts} | texts
    replace_figures(PAGE, render(texts))
    replace_figures(README, headline.render(texts))
    return f"Wrote {' '.join(saved)} to {PAGE} and {README}."

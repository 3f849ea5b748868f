"""Counts the tests in a job's output, and judges its skips."""

import dataclasses
import fnmatch
import re

from runner.job import ROOT, Kind


@dataclasses.dataclass
class Result:
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    reason: str = ""  # the output that explains the failures

    def __add__(self, other):
        pairs = zip(dataclasses.astuple(self), dataclasses.astuple(other), strict=True)
        return Result(*(ours + theirs for ours, theirs in pairs))

    def __str__(self):
        return f"{self.passed} passed, {self.failed} failed, {self.skipped} skipped"


def read_list(name):
    lines = (ROOT / "tests" / name).read_text().splitlines()
    return [line for line in lines if line and not line.startswith("#")]


def total(pattern, text):
    return sum(map(int, re.findall(pattern, text, re.M)))


def count_lines(text):
    return len(re.findall(r"^ok   \S", text, re.M)), len(re.findall(r"^FAIL \S", text, re.M))


def count_mixed(text):
    """The clients of tests/interop/mixed are started as tests, but the suite judges them."""
    return count_lines(re.sub(r"^(ok  |FAIL) (MixedTest|TestMixed).*", "", text, flags=re.M))


def count_cmocka(text):
    return text.count("[       OK ] "), total(r"^\[  FAILED  \] (?:\w+: )?(\d+) test", text)


def count_sdks(text):
    passed = total(r"^\S+: (\d+) passed, \d+ failed$", text)
    return passed, total(r"^\S+: \d+ passed, (\d+) failed$", text)


FORMATS = {
    "lines": count_lines,
    "mixed": count_mixed,
    "cmocka": count_cmocka,
    "sdks": count_sdks,
    "status": count_cmocka,  # A program without cmocka's lines counts as one test.
}


def skips_in(text):
    """cmocka names a skipped test twice, and also prints their number."""
    cmocka = set(re.findall(r"^\[  SKIPPED \] (\S+)$", text, re.M))
    return re.findall(r"^skip (.*)", text, re.M) + sorted(cmocka)


def explain(text):
    failures = re.findall(r"^FAIL \S.*(?:\n(?!FAIL |ok   ).*){0,40}", text, re.M)
    rest = re.sub(r"\[ RUN      \] .*\n\[       OK \] .*\n", "", text).splitlines()
    last_seed = [line for line in rest[:-60] if line.startswith("seed ")][-1:]
    return "\n".join(failures or last_seed + rest[-60:]) + "\n"


def judge(job, status, text, allowed_skips):
    """A skip fails unless "JOB: SKIP" matches one of the patterns in `allowed_skips`."""
    if status is None:
        return Result(skipped=1)
    if not job.is_test:
        failed = int(status != 0 and job.kind is Kind.BUILD)
        return Result(failed=failed, reason=explain(text) if status else "")
    result = Result(*FORMATS[job.output](text))
    if status or result.failed:
        result.failed, result.reason = result.failed or 1, explain(text)
    elif job.output == "status":
        result.passed = result.passed or 1
    for skip in skips_in(text):
        if any(fnmatch.fnmatchcase(f"{job.name}: {skip}", one) for one in allowed_skips):
            result.skipped += 1
        else:
            result += Result(failed=1, reason=f"not in tests/allowed-skips.txt: skip {skip}\n")
    return Result(failed=1, reason="no test ran\n") if result == Result() else result

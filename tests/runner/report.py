"""Prints the progress of a run, its durations and its last line."""

import collections
import os
import time

from runner import results
from runner.results import Result

SHOWN_DURATIONS = 15


class Report:
    def __init__(self, logs):
        self.logs, self.begun = logs, time.monotonic()
        self.parts = collections.defaultdict(Result)
        self.durations, self.failures = [], {}

    def add_earlier(self, job, result):
        self.parts[job.part] += result
        if job.is_test:
            print(f"ok   {job.name}: {result}, in an earlier run")

    def add(self, ended, result):
        job = ended.job
        self.parts[job.part] += result
        if ended.status is None:
            print(f"skip {job.name}: its build failed")
            return
        self.durations.append((ended.cpu_s, ended.wall_s, job.cores, job.name))
        verdict = "FAIL" if result.failed else "warn" if ended.status else "ok  "
        counts = f"{result}, " if job.is_test else ""
        print(f"{verdict} {job.name}: {counts}{ended.wall_s:.0f} s, {ended.cpu_s:.0f} CPU s")
        for skip in results.skips_in(ended.text):
            print(f"  skip {skip}")
        if result.reason:
            log = os.path.relpath(self.logs / f"{job.name}.log")
            self.indent([*result.reason.splitlines(), f"exit status {ended.status}; see {log}"])
        if result.failed:
            self.failures[job.name] = result.reason

    @staticmethod
    def indent(lines, width=4200):
        for line in lines:
            print(f"  {line[:width]}")

    def print_durations(self):
        cpu_s, wall_s = sum(row[0] for row in self.durations), time.monotonic() - self.begun
        lines = ["  CPU s  wall s  cores  job", f"{cpu_s:7.0f} {wall_s:7.0f}         all"]
        for row in sorted(self.durations, reverse=True):
            lines.append("{:7.0f} {:7.0f} {:6.2f}  {}".format(*row))
        (self.logs / "times.txt").write_text("\n".join(lines) + "\n")
        print("", *lines[: 2 + SHOWN_DURATIONS], "", sep="\n")

    def finish(self):
        """Returns the exit status. Repeats the first failures: CI may keep only the last lines."""
        self.print_durations()
        for part, result in sorted(self.parts.items()):
            if result.passed or result.failed:
                print(f"{part}: {result.passed} passed, {result.failed} failed")
        for reason in list(self.failures.values())[:2]:
            lines = reason.splitlines()
            self.indent(lines[:1] + lines[1:][-12:], width=240)
        if self.failures:
            print("failed jobs:", *self.failures)
        result = sum(self.parts.values(), Result())
        print(result)
        return 1 if result.failed or not result.passed else 0

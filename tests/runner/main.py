"""Builds and runs the tests. The last line is 'N passed, N failed, N skipped'.

An area is the unit, flow and system tests of one subject, and a part is one kind of test. A job is
one command, such as unit/codec_test; its name may have wildcards after the first slash. Only the
programs that the chosen jobs need are built. tests/README.md has the details.
"""

import argparse
import contextlib
import fnmatch
import os
import pathlib
import shlex
import sys

from runner import builds, c_tests, fetches, parts, results, schedule, system_tests
from runner.areas import AREAS
from runner.bystander import Bystander
from runner.job import CORES, ROOT, Kind
from runner.plan import Plan
from runner.record import Record
from runner.report import Report

QUICK_JVM = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
SWITCHES = {
    "--full": "run the whole matrix, and fail on a skip that tests/allowed-skips.txt lacks",
    "--night": "like --full, with hours of new seeds, the heavy cases and more arrangements",
    "--resume": "leave out the jobs that have passed on the same commit with the same changes",
    "--list": "print the jobs instead of running them",
    "--no-build": "use the programs as they are",
    "--bystander": "run a server on the default ports and ./data meanwhile, as `make run` does",
}


def subject_of(name):
    first = name.partition("/")[0]
    return parts.ALIASES.get(first, first)


def parse_options():
    known = f"Areas: {' '.join(AREAS)}. Parts: {' '.join(sorted(parts.PARTS))}."
    parser = argparse.ArgumentParser("tests/run", description=__doc__, epilog=known)
    parser.add_argument("names", nargs="*", metavar="AREA|PART|JOB", help="default: all parts")
    for switch, text in SWITCHES.items():
        parser.add_argument(switch, action="store_true", help=text)
    parser.add_argument(
        "--build",
        metavar="DIR",
        type=lambda text: pathlib.Path(text).resolve(),
        help="a configured directory to use instead of build/plain and build/sanitized",
    )
    options = parser.parse_intermixed_args()
    for name in options.names:
        if subject_of(name) not in parts.PARTS.keys() | AREAS.keys():
            sys.exit(f"tests/run: {name} is no area, part or job. {known}")
    if options.build and not (options.build / "CTestTestfile.cmake").exists():
        sys.exit(f"tests/run: {options.build} is not a build directory with tests; run cmake first")
    try:
        options.patience_s = 60 * float(os.environ.get("PATIENCE") or 30)
    except ValueError:
        sys.exit("tests/run: PATIENCE must be a number of minutes")
    return options


def jobs_named(plan, name):
    subject = subject_of(name)
    jobs = list(parts.PARTS[subject](plan)) if subject in parts.PARTS else []
    if subject in AREAS:
        jobs += [*c_tests.of_area(plan, subject), *system_tests.system(plan, subject)]
    if "/" in name:
        jobs = [job for job in jobs if fnmatch.fnmatchcase(job.name, name)]
    if not jobs:
        sys.exit(f"tests/run: no job matches {name}; see --list, also with --full")
    return jobs


class Run:
    def __init__(self, options):
        self.options, self.plan = options, Plan(options)
        self.logs = (options.build or ROOT / "build") / "test-logs"
        self.logs.mkdir(parents=True, exist_ok=True)
        self.report = Report(self.logs)
        self.record = Record(ROOT, self.logs, (self.plan.is_full, options.no_build))
        self.allowed_skips = self.plan.pick(["*"], results.read_list("allowed-skips.txt"))
        if options.resume and not self.record.state:
            sys.exit("tests/run: --resume needs a git checkout")

    def start(self, jobs):
        return contextlib.closing(schedule.run(jobs, CORES, self.logs, self.options.patience_s))

    def register_c_tests(self, build):
        with self.start(self.plan.builds.configure(build)) as exits:
            for ended in exits:
                if ended.status:
                    self.judge(ended)
                    sys.exit(self.report.finish())
        directory = self.plan.builds.directories[build]
        if not (directory / "CTestTestfile.cmake").exists():
            sys.exit(f"tests/run: {directory} is not configured; leave out --no-build")

    def choose_tests(self):
        plan, names = self.plan, self.options.names
        tables = [] if names else plan.pick(parts.USUAL, parts.USUAL, parts.NIGHT)
        if parts.unit in tables or {"unit", "flow", *AREAS} & set(map(subject_of, names)):
            self.register_c_tests("sanitized")
        if "check" in map(subject_of, names):
            self.register_c_tests("check")
        jobs = [job for table in tables for job in table(plan)]
        jobs += [job for name in names for job in jobs_named(plan, name)]
        return {job.name: job for job in jobs}.values()

    def is_due(self, job):
        """Counts the earlier result of a job that need not run again."""
        may_reuse = job.inputs or (self.options.resume and job.is_test)
        earlier = may_reuse and self.record.find(job)
        if earlier:
            self.report.add_earlier(job, earlier)
        return not earlier

    def preparations_for(self, tests):
        known = {job.name: job for job in fetches.jobs(self.plan)}
        names = [name for job in tests for name in job.needs]
        for name in names:
            names += known[name].needs
        jobs = [job for job in known.values() if job.name in names]
        jobs += self.plan.builds.jobs_for(tests)
        return [job for job in jobs if not (self.options.no_build and job.kind is Kind.BUILD)]

    def judge(self, ended):
        result = results.judge(ended.job, ended.status, ended.text, self.allowed_skips)
        self.report.add(ended, result)
        if ended.status == 0 and not result.failed:
            self.record.add(ended.job, result)
        else:
            self.record.forget(ended.job)

    def print_jobs(self):
        tests = self.choose_tests()
        for job in [*self.preparations_for(tests), *tests]:
            variables = [f"{k}={v}" for k, v in job.env.items() if k != "TEST_LEAVE_OUT"]
            command = shlex.join(variables + job.command).replace(f"{ROOT}/", "")
            cost = f"{job.kind.name.lower()} {job.cores:4.2f} cores {job.seconds:5.0f} s"
            print(f"{job.name:42} {cost}  {command}")

    def run_jobs(self):
        for name, value in self.plan.seeds.items():
            print(f"To repeat these seeds, set {name}={value}")
        tests = list(filter(self.is_due, self.choose_tests()))
        jobs = [*filter(self.is_due, self.preparations_for(tests)), *tests]
        with self.start(jobs) as exits:
            for ended in self.with_bystander(jobs, exits) if self.options.bystander else exits:
                self.judge(ended)
        return self.report.finish()

    def with_bystander(self, jobs, exits):
        """The server starts as soon as it is built, and so before any job that needs the build."""
        bystander = Bystander(self.plan.server, self.logs)
        try:
            if not any(job.name == "build/plain" for job in jobs):
                bystander.start()
            for ended in exits:
                if ended.job.name == "build/plain" and ended.status == 0:
                    bystander.start()
                yield ended
            yield bystander.judge()
        finally:
            bystander.stop()


def main():
    sys.stdout.reconfigure(line_buffering=True)
    run = Run(parse_options())
    os.environ.setdefault("MAVEN_OPTS", QUICK_JVM)
    builds.use_ccache()
    if not run.plan.is_full:
        fetches.compile_go_quickly()
    try:
        return run.print_jobs() if run.options.list else run.run_jobs()
    except KeyboardInterrupt:
        print("tests/run: interrupted; add --resume to continue", file=sys.stderr)
        return 130
    except BrokenPipeError:  # The reader has seen enough, as in `--list | head`.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 141

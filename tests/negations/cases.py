"""Lists the C test cases of `make test`, and runs one of them with or without a negation."""

import argparse
import collections
import contextlib
import math
import os
import pathlib
import select
import signal
import subprocess
import tempfile

from negations import tree
from runner import c_tests
from runner.plan import Plan

MAX_BYTES = 4 << 30  # of the heap, and of a file
BASELINE_CPU_S = 300

Case = collections.namedtuple("Case", "name command env directory")
Outcome = collections.namedtuple("Outcome", "status cpu_s reached")


def find_jobs():
    options = argparse.Namespace(night=False, full=False, build=tree.BUILD, no_build=True)
    programs = tree.programs_with_sites()
    return [job for job in c_tests.unit(Plan(options)) if pathlib.Path(job.command[0]) in programs]


def cases_of(job):
    name, program, env = job.name.removeprefix("unit/"), job.command[0], os.environ | job.env

    def listed(argument):
        return subprocess.check_output([program, argument], env=env, text=True).splitlines()

    if name == "skylark_sim":  # The quick seeds include those that ctest runs.
        commands = [[program, *line.split()] for line in dict.fromkeys(listed("list"))]
    elif len(job.command) == 1:
        commands = [[program, case] for case in listed("--list")]
    else:
        commands = [job.command]
    return [Case(" ".join([name, *words[1:]]), words, job.env, job.directory) for words in commands]


def wait_and_kill_group(child, wall_s):
    """Returns the exit status and the CPU time."""
    descriptor = os.pidfd_open(child.pid)
    try:
        select.select([descriptor], [], [], wall_s)
    finally:
        os.close(descriptor)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGKILL)
    _, status, usage = os.wait4(child.pid, 0)
    child.returncode = os.waitstatus_to_exitcode(status)
    return child.returncode, usage.ru_utime + usage.ru_stime


def run(case, cpu_s=BASELINE_CPU_S, negated=""):
    """A negation can make a loop endless. The limit on wall time only ends a blocked program."""
    limits = f"--cpu={math.ceil(cpu_s)}:", f"--data={MAX_BYTES}", f"--fsize={MAX_BYTES}", "--core=0"
    with tempfile.TemporaryDirectory(prefix="skylark-negations-") as directory:
        reached = pathlib.Path(directory, "reached")
        reached.touch()
        env = {"NEGATED_SITE": negated, "REACHED_SITES": str(reached), "TMPDIR": directory}
        env["LSAN_OPTIONS"] = "symbolize=0:malloc_context_size=2"
        child = subprocess.Popen(
            ["prlimit", *limits, *case.command],
            cwd=case.directory,
            env=os.environ | case.env | env,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            process_group=0,
        )
        status, used_s = wait_and_kill_group(child, 20 * cpu_s)
        return Outcome(status, used_s, set(reached.read_text().split()))

"""Runs one job below a process that enforces its time limit and ends what it leaves behind.

The supervisor adopts orphans, so it also finds daemons, and its CPU time includes theirs. It starts
no session: Linux shares the CPU equally among sessions, whatever their nice values are.
"""

import collections
import contextlib
import ctypes
import math
import os
import pathlib
import shlex
import signal
import subprocess
import time
import traceback

from kit import isolation

PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
SIGNALS = {signal.SIGCHLD, signal.SIGTERM, signal.SIGINT, signal.SIGHUP}


def descendants():
    """Returns {pid: CPU seconds, with those of the children that it has collected}."""
    children = collections.defaultdict(dict)
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError), open(f"/proc/{pid}/stat", "rb") as file:
            fields = file.read().rpartition(b")")[2].split()
            ticks = sum(map(int, fields[11:15]))
            children[int(fields[1])][int(pid)] = ticks / os.sysconf("SC_CLK_TCK")
    found, parents = {}, [os.getpid()]
    for parent in parents:
        found |= children[parent]
        parents += children.pop(parent)
    return found


def end_descendants(log):
    while pids := descendants():
        for pid in pids:
            with contextlib.suppress(OSError):
                if command := pathlib.Path(f"/proc/{pid}/cmdline").read_text(errors="replace"):
                    print("  killed:", " ".join(command.replace("\0", " ").split())[:300], file=log)
                os.kill(pid, signal.SIGKILL)
        with contextlib.suppress(ChildProcessError):
            os.wait()


class Limit:
    """Limits a suite by wall time. Background work may wait long for a core, so its CPU time is
    limited, and so is the time in which it uses none."""

    def __init__(self, job, seconds):
        self.job, self.seconds = job, seconds or math.inf
        self.since, self.cpu_s = time.monotonic(), 0

    def violation(self):
        if self.job.is_background and (cpu_s := sum(descendants().values())) != self.cpu_s:
            self.since, self.cpu_s = time.monotonic(), cpu_s
        if self.cpu_s > self.seconds:
            return f"used more than {self.seconds:g} s of CPU"
        if time.monotonic() - self.since > self.seconds:
            what = "used no CPU for" if self.job.is_background else "did not end within"
            return f"{what} {self.seconds:g} s"
        return None


def wait_for_exit(child, limit):
    """Returns the exit status. Raises TimeoutError or InterruptedError if the job must be ended."""
    while True:
        received = signal.sigtimedwait(SIGNALS, min(10, limit.seconds / 4))
        if received and received.si_signo != signal.SIGCHLD:
            raise InterruptedError("was interrupted")
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            if ended[0] == child.pid:
                code = os.waitstatus_to_exitcode(ended[1])
                return code if code >= 0 else 128 - code
        if violation := limit.violation():
            raise TimeoutError(violation)


def supervise(job, log, limit_s):
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
    libc = ctypes.CDLL(None)
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    libc.prctl(PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)
    if job.is_background:
        os.nice(19)
    if job.offline:
        isolation.enter_network()
    # `nproc` prints this number, so scripts start no more workers than the job has cores.
    workers = {"OMP_NUM_THREADS": str(math.ceil(job.cores))}
    try:
        child = subprocess.Popen(
            job.command,
            cwd=job.directory,
            env=os.environ | workers | job.env,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS),
        )
        return wait_for_exit(child, Limit(job, limit_s))
    except OSError as error:
        print(f"\nFAIL {job.name}: {error}", file=log)
        return 1
    finally:
        end_descendants(log)


def start(job, log_path, limit_s):
    """Returns the id of a child process that exits with the job's status. A limit of 0 is none."""
    log_path.parent.mkdir(parents=True, exist_ok=True)
    variables = [f"{name}={shlex.quote(value)}" for name, value in job.env.items()]
    log_path.write_text(" ".join(["$", *variables, shlex.join(job.command)]) + "\n")
    if pid := os.fork():
        return pid
    status = 1
    try:
        with log_path.open("a", buffering=1) as log:
            status = supervise(job, log, limit_s)
    except Exception:
        traceback.print_exc()
    finally:
        os._exit(status)

"""The queue: decides which jobs run at the same time.

The cores are handed out twice: to suites, and at the lowest priority to background work.
"""

import collections
import os
import signal
import time

from runner import supervisor
from runner.job import Kind

# The status is None if the job did not run, because a build failed.
Exit = collections.namedtuple("Exit", "job status text wall_s cpu_s")


class Queue:
    """A job may need one that is not in the queue; that one has passed before."""

    def __init__(self, jobs, cores):
        self.cores, self.running = cores, []
        self.waiting = sorted(jobs, key=self.rank)

    @staticmethod
    def rank(job):
        # A job for several cores would otherwise wait until all narrow ones have ended.
        return job.kind.value, -max(job.cores, 1), -job.seconds

    def is_ready(self, job):
        return not any(
            other.name in job.needs or (job.kind is Kind.BATCH and other.kind is Kind.BUILD)
            for other in self.waiting + self.running
        )

    def fits(self, job):
        if any(
            Kind.ALONE in (job.kind, other.kind) or set(job.locks) & set(other.locks)
            for other in self.running
        ):
            return False
        used = sum(o.cores for o in self.running if o.is_background == job.is_background)
        return not used or round(used + job.cores, 3) <= self.cores

    def take(self):
        """Returns the jobs to start now. A short job may pass a longer one that does not fit."""
        before = len(self.running)
        for job in list(self.waiting):
            if self.fits(job) and self.is_ready(job):
                self.waiting.remove(job)
                self.running.append(job)
        if self.waiting and not self.running:
            raise ValueError(f"these jobs need each other: {[job.name for job in self.waiting]}")
        return self.running[before:]

    def finish(self, job, has_failed=False):
        """Returns the jobs that cannot run any more."""
        self.running.remove(job)
        lost = [job] if has_failed and job.kind is Kind.BUILD else []
        for cause in lost:
            lost += [other for other in self.waiting if cause.name in other.needs]
            self.waiting = [other for other in self.waiting if cause.name not in other.needs]
        return lost[1:]


def run(jobs, cores, logs, patience_s):
    """Yields an Exit for each job. Its limit is `patience_s`, or four times its usual duration."""
    queue, started = Queue(jobs, cores), {}
    try:
        while queue.waiting or queue.running:
            for job in queue.take():
                log = logs / f"{job.name}.log"
                usual_s = job.seconds * (job.cores if job.kind is Kind.BATCH else 1)
                pid = supervisor.start(job, log, patience_s and max(patience_s, 4 * usual_s))
                started[pid] = job, log, time.monotonic()
            pid, wait_status, usage = os.wait4(-1, 0)
            if pid not in started:  # As process 1 of a container, the runner inherits others.
                continue
            job, log, begun = started.pop(pid)
            status = os.waitstatus_to_exitcode(wait_status)
            text = log.read_text(errors="replace").partition("\n")[2]
            yield Exit(job, status, text, time.monotonic() - begun, usage.ru_utime + usage.ru_stime)
            for lost in queue.finish(job, has_failed=status != 0):
                yield Exit(lost, None, "", 0, 0)
    finally:
        for pid in started:
            os.kill(pid, signal.SIGTERM)
        for pid in started:
            os.waitpid(pid, 0)

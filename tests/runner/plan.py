"""The size of a run, and the constructors that the tables of jobs use."""

import os
import random

from runner import builds
from runner.job import Job, Kind


class Plan:
    def __init__(self, options):
        self.is_night, self.is_full = options.night, options.full or options.night
        self.quick = [] if self.is_full else ["--quick"]
        self.builds = builds.Builds(options.build, options.no_build)
        self.plain = self.builds.directories["plain"]
        self.sanitized = self.builds.directories["sanitized"]
        self.threads = self.builds.directories["threads"]
        self.server = self.plain / "src/app/skylark"
        self.programs = [self.pick("plain:programs", "plain:all")]
        first = self.amount("FIRST_SEED", 0, 0, random.randrange(10**6, 10**9))
        self.seeds = {"FIRST_SEED": first} if first else {}

    def pick(self, quick, full, night=None):
        if self.is_night and night is not None:
            return night
        return full if self.is_full else quick

    def amount(self, variable, quick, full, night=None):
        """A count of seeds, kills or seconds; the environment wins."""
        text = os.environ.get(variable)
        if text and not text.isdecimal():
            raise SystemExit(f"tests/run: {variable} must be a whole number, not {text!r}")
        return int(text or self.pick(quick, full, night))

    def at_night(self, variable):
        """The environment with a switch that is on at night, or if the caller has set it."""
        return {variable: 1} if self.is_night or os.environ.get(variable) else {}

    def suite(self, name, script, *arguments, **options):
        """A job for `tests/SCRIPT SERVER ARGUMENT...`."""
        options.setdefault("targets", ["plain:skylark", "plain:libskylark"])
        options["env"] = self.at_night("HEAVY") | options.get("env", {})
        return Job(name, [f"tests/{script}", self.server, *arguments], **options)


def batch(name, *command, cores=1, **options):
    return Job(name, command, Kind.BATCH, cores, **options)

"""Describes one command of a test run."""

import dataclasses
import enum
import os
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
CORES = len(os.sched_getaffinity(0))


class Kind(enum.Enum):
    """The queue starts the kinds in this order."""

    BUILD = 0  # Runs at low priority. If it fails, the jobs that need it do not run.
    FETCH = 1  # Downloads ahead. If it fails, the jobs that need it still try.
    SUITE = 2  # Has real clocks, so it gets its cores at normal priority.
    BATCH = 3  # Only computes. It gets the time that suites leave idle.
    ALONE = 4  # A suite that nothing may run beside.


@dataclasses.dataclass
class Job:
    name: str
    command: list
    kind: Kind = Kind.SUITE
    cores: float = 0.4  # the share that it reserves; a fraction if it mostly waits
    seconds: float = 20  # the usual duration; longer jobs start first
    needs: tuple = ()  # names of the jobs that must have ended
    targets: tuple = ()  # "BUILD:TARGET" for each program that it runs
    locks: tuple = ()  # jobs that share a lock never overlap
    env: dict = dataclasses.field(default_factory=dict)
    directory: pathlib.Path = ROOT
    offline: bool = False  # it downloads nothing, so it gets a network namespace
    output: str = "lines"  # how its tests are counted: a key of results.FORMATS
    inputs: tuple = ()  # globs of all that its result depends on; a pass holds until they change

    def __post_init__(self):
        self.command = [str(word) for word in self.command]
        self.env = {name: str(value) for name, value in self.env.items()}

    @property
    def part(self):
        return self.name.partition("/")[0]

    @property
    def is_test(self):
        return self.kind not in (Kind.BUILD, Kind.FETCH)

    @property
    def is_background(self):
        return self.kind in (Kind.BUILD, Kind.BATCH)

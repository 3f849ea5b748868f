"""A long run, in which memory, live allocations and open files must be level after the warm-up.

A restart would hide any leak, and a change of leader one in the leader's state. So the first group
keeps its leader, and gets only stalled and paused clients. The second changes its leader often.
Its last replica and the second name server are killed, and all other servers are measured.
"""

import itertools
import os
import threading
import time
from collections.abc import Iterator
from typing import NamedTuple

from kit import live_heap, proc, skylark

from ledger import clients
from ledger.cluster import GROUPS
from ledger.schedule import Schedule

WINDOWS = 6  # The first is the warm-up.
SAMPLE_EVERY_S, STEP_PAUSE_S = 5, 20
# Stalled consumers fill the tier's cache for about half of the time, so a median would jump
# between two levels. Both levels are checked.
PERCENTILES = 20, 80


class Usage(NamedTuple):
    memory_mib: float
    open_files: float
    allocations: float = 0
    allocated_mib: float = 0

    def __str__(self) -> str:
        return "{:.1f}/{:.0f}/{:.0f}/{:.2f}".format(*self)


MAX_GROWTH = Usage(memory_mib=1.1, open_files=1.1, allocations=1.02, allocated_mib=1.1)
NOISE = Usage(memory_mib=2, open_files=4, allocations=300, allocated_mib=0.5)
# Of a TLS connection. Their number varies as the leader moves, and has its own limit.
ALLOCATIONS_PER_FILE = 250


def measure(processes: list[skylark.Process]) -> Usage:
    pids = [process.child.pid for process in processes]
    blocks_by_size, allocated_bytes = live_heap.measure(processes)
    return Usage(
        sum(proc.resident_mib(pid, "RssAnon") for pid in pids),
        sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in pids),
        blocks_by_size.total(),
        allocated_bytes / 2**20,
    )


def percentile(values: tuple[float, ...], percent: int) -> float:
    return sorted(values)[(len(values) - 1) * percent // 100]


def windows(samples: list[Usage], percent: int) -> list[Usage]:
    bounds = [len(samples) * i // WINDOWS for i in range(WINDOWS + 1)]
    return [
        Usage(*(percentile(values, percent) for values in zip(*samples[start:end], strict=True)))
        for start, end in itertools.pairwise(bounds)
    ]


def without_new_connections(usage: Usage, first: Usage) -> Usage:
    added = max(0, usage.open_files - first.open_files)
    return usage._replace(allocations=usage.allocations - added * ALLOCATIONS_PER_FILE)


def growth(samples: list[Usage]) -> Iterator[str]:
    for percent in PERCENTILES:
        _, first, *later = windows(samples, percent)
        for i, name in enumerate(Usage._fields):
            highest = max(without_new_connections(window, first)[i] for window in later)
            if highest > first[i] * MAX_GROWTH[i] + NOISE[i]:
                yield f"{name} p{percent} grew from {first[i]:.1f} to {highest:.1f}"


class Soak:
    def __init__(self, steps: Schedule) -> None:
        self.steps, self.cluster = steps, steps.cluster
        self.changing = self.cluster.groups[GROUPS[1]]
        # The replicas count together, because the leader's share moves between them.
        self.watched = {
            GROUPS[0]: self.cluster.groups[GROUPS[0]],
            GROUPS[1]: self.changing[:-1],
            "name server": self.cluster.name_servers[:1],
            "proxy": [self.cluster.proxy],
            "console": [self.cluster.console],
        }
        self.samples: dict[str, list[Usage]] = {name: [] for name in self.watched}
        self.stopping = threading.Event()

    def run(self, minutes: int) -> None:
        end = time.monotonic() + minutes * 60
        sampler = clients.spawn(self.sample)
        steps = self.steps
        faults = [steps.stall_consumers, self.kill_leader, steps.pause_clients, self.freeze_leader]
        faults += [self.move_leader, self.kill_name_server, steps.freeze_etcd]
        try:
            for fault in itertools.cycle(faults):
                if time.monotonic() >= end:
                    break
                print(f"  {time.strftime('%X')} {fault.__name__}", flush=True)
                fault()
                self.cluster.wait_until_whole()
                steps.watch()
                time.sleep(STEP_PAUSE_S)
            assert sampler.is_alive(), "the measurement ended early"
        finally:
            self.stopping.set()
            sampler.join()
        print("  ledger,", "/".join(Usage._fields))
        for (name, samples), percent in itertools.product(self.samples.items(), PERCENTILES):
            print(f"  ledger, {name}, p{percent}:", *windows(samples, percent), flush=True)

    def findings(self) -> list[str]:
        return [f"{name}: {text}" for name, each in self.samples.items() for text in growth(each)]

    def sample(self) -> None:
        with (self.cluster.directory / "usage.log").open("w", buffering=1) as log:
            while not self.stopping.wait(SAMPLE_EVERY_S):
                for name, processes in self.watched.items():
                    usage, (blocks_by_size, _) = measure(processes), live_heap.measure(processes)
                    self.samples[name].append(usage)
                    print(time.strftime("%X"), name, usage, dict(blocks_by_size), file=log)

    def transfer_to(self, index: int) -> None:
        cluster, target = self.cluster, self.changing[index]

        def has_moved() -> bool:
            leader = cluster.leader(GROUPS[1])
            if leader is not target:
                target_id = cluster.status(target)["id"]
                cluster.admin("replica", "transfer", target_id, "--broker", leader.address)
            return leader is target

        cluster.wait_for("the transfer", has_moved)

    def move_leader(self) -> None:
        self.transfer_to(1 if self.cluster.leader(GROUPS[1]) is self.changing[0] else 0)

    def freeze_leader(self) -> None:
        self.steps.freeze(self.cluster.leader(GROUPS[1]))

    def kill_leader(self) -> None:
        self.transfer_to(-1)
        self.steps.restart(self.changing[-1])

    def kill_name_server(self) -> None:
        self.steps.restart(self.cluster.name_servers[1])

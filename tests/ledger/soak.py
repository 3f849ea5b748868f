"""A long run, in which memory, live allocations and open files must be level after the warm-up.

A restart would hide any leak, and a change of leader one in the leader's state. So the first group
keeps its leader, and gets only stalled and paused clients. The second changes its leader often.
Its last replica and the second name server are killed, and all other servers are measured.
"""

import itertools
import os
import time

from kit import live_heap, proc, skylark
from kit.backup_site import wait_for_point

from ledger import growth
from ledger.cluster import GROUPS
from ledger.growth import Pause, Usage
from ledger.schedule import Schedule

SAMPLES_PER_PAUSE, SAMPLE_EVERY_S = 10, 2


def measure(processes: list[skylark.Process]) -> Usage:
    pids = [process.child.pid for process in processes]
    blocks_by_size, allocated_bytes = live_heap.measure(processes)
    return Usage(
        sum(proc.resident_mib(pid, "RssAnon") for pid in pids),
        sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in pids),
        blocks_by_size.total(),
        allocated_bytes / 2**20,
    )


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
        self.pauses: dict[str, list[Pause]] = {name: [] for name in self.watched}

    def run(self, minutes: int) -> None:
        end = time.monotonic() + minutes * 60
        steps = self.steps
        faults = [steps.stall_consumers, self.kill_leader, steps.pause_clients, self.freeze_leader]
        faults += [self.move_leader, self.kill_name_server, steps.freeze_etcd]
        for fault in itertools.cycle(faults):
            if time.monotonic() >= end:
                break
            print(f"  {time.strftime('%X')} {fault.__name__}", flush=True)
            fault()
            self.settle()
            self.sample(fault.__name__)

    def findings(self) -> list[str]:
        print("  ledger,", "/".join(Usage._fields))
        for name, pauses in self.pauses.items():
            print(f"  ledger, {name}:", *growth.lower_levels(pauses), flush=True)
        return [
            f"{name}: {text}" for name, each in self.pauses.items() for text in growth.find(each)
        ]

    def settle(self) -> None:
        """Afterwards, a measured replica of each group leads, and has listed the tier."""
        cluster = self.cluster
        cluster.wait_until_whole()
        if cluster.leader(GROUPS[1]) is self.changing[-1]:
            self.transfer_to(1)
        self.steps.watch()
        cluster.wait_for("the backup's first check", lambda: wait_for_point(cluster.admin))

    def count_tier_entries(self, group: str) -> int:
        """Counts the segments and manifests in the bucket. Other servers than brokers have none."""
        directories = self.cluster.directory.glob(f"minio-*/data/*/*/{group}/tier/*/*")
        return sum(len(os.listdir(directory)) for directory in directories)

    def sample(self, fault: str) -> None:
        for name, pauses in self.pauses.items():
            pauses.append(Pause(fault, self.count_tier_entries(name), []))
        with (self.cluster.directory / "usage.log").open("a") as log:
            for _ in range(SAMPLES_PER_PAUSE):
                time.sleep(SAMPLE_EVERY_S)
                for name, processes in self.watched.items():
                    usage, (blocks_by_size, _) = measure(processes), live_heap.measure(processes)
                    pause = self.pauses[name][-1]
                    pause.samples.append(usage)
                    facts = name, fault, pause.tier_entries, usage, dict(blocks_by_size)
                    print(time.strftime("%X"), *facts, file=log)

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

"""Loses all disks and etcd under load, and restores them by docs/operate/lost-site.md."""

import pathlib
import shutil
import time

from kit import remoting, site_manual
from kit.backup_site import wait_for_point
from kit.s3_server import Minio

from ledger.cluster import LedgerCluster
from ledger.records import Reader
from ledger.schedule import Schedule
from ledger.workload import DEAD_LETTERS, READERS

LOG_FILE_BYTES, FILLER_BYTES = 4 << 20, 250000
# These first start after the restore, so each of their messages comes from the bucket.
LATE_GROUPS = "archive", "invoices", "steps-http", "later", "deals", "chats", "jobs", "readings"
LATE_READERS: list[Reader] = [r for r in READERS if r.group in LATE_GROUPS]
LATE_READERS += DEAD_LETTERS.values()


def start_bucket(directory: pathlib.Path) -> list[str]:
    """Returns the brokers' settings. Each closed log file moves to the tier at once."""
    hours = ";".join(f"{hour:02}" for hour in range(24))
    return [
        *Minio(directory).broker_settings(),
        site_manual.create_key(directory),
        f"mappedFileSizeCommitLog={LOG_FILE_BYTES}",
        f"deleteWhen={hours}",
        "fileReservedTime=0",
        "cleanResourceInterval=1000",
    ]


class Tier:
    """Pushes all earlier messages from the leaders' disks to the bucket."""

    def __init__(self, cluster: LedgerCluster) -> None:
        self.cluster = cluster
        self.tiered_until: dict[str, int] = {}

    def holds_the_filled_files(self) -> bool:
        return all(map(self.has_left_the_disk, self.tiered_until))

    def has_left_the_disk(self, group: str) -> bool:
        files = (self.cluster.leader(group).store / "commitlog").iterdir()
        return min(int(f.name) for f in files if f.name.isdigit()) >= self.tiered_until[group]

    def fill_log_files(self) -> None:
        cluster = self.cluster
        cluster.change("topic", "create", "Filler", "--queues", 1)
        for group in cluster.groups:
            leader = cluster.leader(group)
            self.tiered_until[group] = cluster.status(leader)["maxOffset"]
            with cluster.client.connect(leader.address) as call:
                for _ in range(3 * LOG_FILE_BYTES // FILLER_BYTES):
                    call(remoting.SEND_V2, remoting.send_fields("Filler", g=1), b"x" * FILLER_BYTES)
                    cluster.filler_bytes += FILLER_BYTES


class LostSite:
    def __init__(self, steps: Schedule) -> None:
        self.steps, self.cluster, self.workload = steps, steps.cluster, steps.workload
        self.tier = Tier(self.cluster)

    def run(self) -> None:
        self.steps.kill_leader()
        self.tier.fill_log_files()
        self.cluster.change("topic", "resize", "Steps", "--queues", 5, "--yes")
        self.cluster.wait_for("the tier", self.tier.holds_the_filled_files)
        self.workload.wait_for_sends()
        definitions = self.cluster.admin.text("cluster", "export")
        point = wait_for_point(self.cluster.admin)
        with self.workload.full_rate():
            self.lose_everything()
        self.workload.ledger.excuse_losses(point / 1000, time.time())
        self.restore()
        assert self.cluster.admin.text("cluster", "export") == definitions
        self.restart_applications()
        self.workload.wait_for_sends()
        self.steps.run(["kill_leader"])
        wait_for_point(self.cluster.admin)
        self.cluster.change("backup", "verify")

    def lose_everything(self) -> None:
        for process in self.cluster.processes:
            process.kill()
        for process in self.cluster.processes:
            if process.data.exists():
                shutil.rmtree(process.data)
        self.cluster.etcd.wipe()
        for name in "java", "go":
            self.workload.clients[name].close()

    def restore(self) -> None:
        cluster = self.cluster
        for process in cluster.name_servers:
            process.start_unwatched()
        replicas = [replica for group in cluster.groups.values() for replica in group]
        self.steps.random.shuffle(replicas)
        site_manual.restore_site(replicas, cluster.admin)
        cluster.wait_until_whole()
        assert self.tier.holds_the_filled_files()

    def restart_applications(self) -> None:
        for process in self.cluster.processes:
            if process.child.poll() is not None:
                process.start_unwatched()
        for name in "java", "go":
            self.workload.clients[name].launch()
        stopped = [r for r in READERS if r.client in ("java", "go") or r in LATE_READERS]
        self.workload.start_readers(stopped)

"""Adds the remaining features to the usual workload, and then changes the cluster under them.

Deduplication, a mirror, a static topic, the tier and the backup run all the time. A greedy tenant
floods the cluster while it gains two shards and resizes a topic. Then the first group is retired,
and new consumers read from the tier.
"""

import collections
import time

from kit import skylark
from kit.backup_site import wait_for_point
from kit.cluster import Server
from kit.cluster_client import READER
from kit.mirrors import Mirror

from ledger import tenants, workload
from ledger.lost_site import Tier
from ledger.records import Message, Reader
from ledger.resizing import ADDED, KEPT, Resizing
from ledger.schedule import Schedule

# These topics begin on the group that stays. Ids that move to another group may be stored twice.
SENDERS = {"Payments": "twice:named", "Imports": "source:plain", "Fixed": "java:static"}
OWN_READERS = [
    Reader("java", "grpc_simple", "payments", "Payments"),
    Reader("go", "orderly", "imports", "Imports", ordered=True),
    Reader("java", "orderly", "fixed-pull", "Fixed", ordered=True),
    Reader("http", "earliest", "fixed-pop", "Fixed", ordered=True),
]
# They start when their first messages are only in the bucket.
TIER_READERS = [
    Reader("java", "pull", "tier-pull", "Payments"),
    Reader("http", "earliest", "tier-pop", "Fixed", ordered=True),
]
LATE_READERS = [*OWN_READERS, *TIER_READERS, *tenants.FLOODS]
READERS = [*workload.READERS, *LATE_READERS]
READERS.append(Reader("go", "orderly", "steps-go", "Steps", ordered=True))


class RepeatingProducer:
    """Sends the previous message again before each new one, so that repeats cross the faults."""

    def __init__(self, client) -> None:
        self.client, self.previous = client, None

    def send(self, kind: str, message: Message) -> None:
        self.client.send(kind, self.previous or message)
        self.client.send(kind, message)
        self.previous = message

    def close(self) -> None:
        self.client.close()


class MirrorSource:
    """Another cluster, with a producer."""

    def __init__(self, binary, directory) -> None:
        self.server = Server(binary, directory, "mappedFileSizeCommitLog=16777216")
        self.server.create_topic("Imports", 1)

    def send(self, _kind: str, message: Message) -> None:
        ids = {"UNIQ_KEY": message.id, "KEYS": message.id}
        self.server.send(message.topic, [message.body()], properties=ids)

    def close(self) -> None:
        self.server.process.stop()


class Everything:
    def __init__(self, steps: Schedule) -> None:
        self.steps, self.cluster, self.workload = steps, steps.cluster, steps.workload

    def run(self) -> None:
        steps, resizing = self.steps, Resizing(self.steps, READERS)
        faults = steps.random.sample([steps.kill_leader, resizing.kill_etcd], 2)
        self.add_topics()
        with tenants.GreedyTenant(steps).flooding():
            resizing.grow()
            resizing.resize(8, faults[0])
        with self.workload.full_rate():
            self.map_static_topic("remappingStaticTopic", "-b", ",".join(ADDED))
        resizing.resize(3, faults[1])
        due = resizing.send_distant_timers()
        resizing.retire()
        steps.run(["kill_proxy", "kill_leader"])
        self.read_from_tier()
        self.workload.stop_sending()
        for topic in "Payments", "Imports":
            self.check_stored_once(topic)
        wait_for_point(self.cluster.admin)
        self.cluster.change("backup", "verify")
        time.sleep(max(0, due - time.time()))

    def map_static_topic(self, command: str, *options: object) -> None:
        skylark.remove_plans(self.cluster.admin.text(command, "-t", "Fixed", *options))

    def add_topics(self) -> None:
        cluster, clients = self.cluster, self.workload.clients
        place = "-b", cluster.leader(KEPT).address, "-r", workload.QUEUES, "-w", workload.QUEUES
        cluster.change("updateTopic", "-t", "Payments", *place, "-a", "+dedup.window=600")
        cluster.change("updateTopic", "-t", "Imports", *place)
        self.map_static_topic("updateStaticTopic", "-b", KEPT, "-qn", workload.QUEUES)
        clients["twice"] = RepeatingProducer(clients["java"])
        source = clients["source"] = MirrorSource(cluster.binary, cluster.directory)
        Mirror(cluster, "imports").create(source.server, "Imports", "--target-brokers", KEPT)
        for reader in *OWN_READERS, *TIER_READERS:
            workload.create_group(cluster, reader, {reader.topic: [KEPT]})
        self.workload.start_readers(OWN_READERS)
        for topic, sender in SENDERS.items():
            cluster.add_user(f"to-{topic}", {f"Topic:{topic}": "Pub"})
            self.workload.start_sender(topic, sender)

    def read_from_tier(self) -> None:
        """Files leave the disk only now, since history in the tier would block the drain."""
        print(f"  {time.strftime('%X')} read_from_tier", flush=True)
        self.cluster.change("broker", "config", "set", "fileReservedTime", 0, "--yes")
        # The window keeps its log files. No fault follows that could delay a repeat.
        self.cluster.change("topic", "update", "Payments", "--attributes", "+dedup.window=30")
        tier = Tier(self.cluster)
        tier.fill_log_files()
        self.cluster.wait_for("the tier", tier.holds_the_filled_files, skylark.PATIENCE_S)
        self.workload.start_readers(TIER_READERS)

    def check_stored_once(self, topic: str) -> None:
        """Consumers may get a message twice, so only the queues show a second copy."""
        self.cluster.change("group", "create", READER)
        bodies = self.cluster.wait_for(topic, lambda: self.cluster.client.bodies(topic))
        counts = collections.Counter(body.split()[0] for body in bodies)
        assert max(counts.values()) == 1, (topic, counts.most_common(5))

"""An operator who applies stale files, recreates topics, repeats commands and restarts servers.

Each slip has its own topic, so that the announcement of one loss cannot excuse another.
"""

import itertools
import json
import time

from ledger.cluster import GROUPS
from ledger.records import Message, Reader
from ledger.workload import QUEUES, create_group

SETTINGS = ["cleanResourceInterval=500"]
RUNNING = [
    Reader("java", "push", "scratch-push", "Scratch"),
    Reader("java", "pull", "scratch-pull", "Scratch"),
    Reader("go", "push", "scratch-go", "Scratch"),
    Reader("java", "grpc_simple", "scratch-pop", "Scratch"),
    Reader("java", "push", "doors", "Doors"),
]
# These start after all slips.
AWAY = [
    Reader("java", "push", f"{topic.lower()}-away", topic)
    for topic in ("Audit", "Journal", "Trimmed", "Regretted", "Dropped", "Skipped")
]
READERS = RUNNING + AWAY
PLACES = {reader.topic: GROUPS for reader in READERS} | {"Doors": GROUPS[:1]}
SLIPS = """apply_stale_file restart_with_stale_file forget_a_unit regret_a_limit recreate_topic
    delete_a_backlog skip_a_backlog reuse_messages""".split()


class CarelessOperator:
    def __init__(self, steps):
        self.steps, self.cluster, self.workload = steps, steps.cluster, steps.workload
        self.ledger, self.numbers = steps.workload.ledger, itertools.count()

    def run(self):
        self.prepare()
        random = self.steps.random
        for slip in random.sample(SLIPS, len(SLIPS)):
            fault = random.choice(["kill_leader", "kill_name_server", "let_time_pass"])
            print(f"  {time.strftime('%X')} {slip}", flush=True)
            getattr(self, slip)()
            self.steps.run([fault])
        self.workload.start_readers(AWAY)

    def prepare(self):
        for topic in PLACES:
            self.create(topic)
        for topic in "Orders", "Steps", "Later", "Deals", "Doors":
            self.command("topic", "update", topic, "--attributes", "+dedup.window=600")
        for reader in READERS:
            create_group(self.cluster, reader, PLACES)
        self.cluster.add_user("to-Doors", {"Topic:Doors": "Pub"})
        # The producers of kind "plain" sign as this user.
        resources = ",".join(f"Topic:{topic}" for topic in PLACES)
        rights = "--resources", resources, "--actions", "Pub", "--decision", "Allow"
        self.command("acl", "create", "to-Orders", *rights)
        self.workload.start_readers(RUNNING)

    def create(self, topic):
        where = "-c", "DefaultCluster"
        if PLACES[topic] != GROUPS:
            where = "-b", self.cluster.leader(PLACES[topic][0]).address
        options = "-r", QUEUES, "-w", QUEUES, "-a", "+message.type=NORMAL"
        self.command("updateTopic", "-t", topic, *where, *options)

    def command(self, *words):
        """Runs it twice. Only the first run must succeed, and only that may remove something."""
        self.ledger.record_announcement(self.cluster.change(*words))
        self.cluster.admin.run(*words)

    def send_one(self, kind, message):
        self.ledger.record_attempt(message)
        java = self.workload.clients["java"]
        self.cluster.wait_for(message.id, lambda: java.send(kind, message) is None)
        message.acknowledged = True

    def send(self, topic, count=20, kind="plain", fate="plain"):
        for number in itertools.islice(self.numbers, count):
            self.send_one(kind, Message(f"{topic}.{number}", topic, fate=fate))

    def write_file(self, topic):
        """A retention of 0 hours stands for a default that the messages have outlived."""
        path = self.cluster.directory / f"{topic}.yaml"
        item = {"name": topic, "type": "NORMAL", "queues": QUEUES}
        path.write_text(json.dumps({"topics": [item | {"attributes": {"reserve.time": 0}}]}))
        return path

    def apply_stale_file(self):
        """What a file omits must stay, so no announcement would excuse this loss."""
        path = self.write_file("Audit")
        self.command("cluster", "apply", path)
        self.command("topic", "update", "Audit", "--reserve-until-consumed", "true")
        self.send("Audit")
        self.cluster.change("cluster", "apply", path)

    def restart_with_stale_file(self):
        path, replicas = self.write_file("Journal"), self.cluster.groups[GROUPS[0]]
        self.command("cluster", "apply", path)
        for replica in replicas:
            replica.command += ["--set", f"definitionsFile={path}"]
        self.steps.restart(*replicas)
        self.cluster.wait_until_whole()
        self.cluster.wait_for("the file", lambda: self.cluster.admin.text("cluster", "diff", path))
        self.command("topic", "update", "Journal", "--reserve-time", "365d")
        self.send("Journal")
        self.steps.restart(*replicas)
        self.cluster.wait_until_whole()

    def forget_a_unit(self):
        self.send("Trimmed")
        self.command("topic", "update", "Trimmed", "--reserve-bytes", 5000)

    def regret_a_limit(self):
        """The bytes still exist, so all messages are due."""
        self.send("Regretted")
        self.cluster.change("topic", "update", "Regretted", "--reserve-bytes", 500)
        self.steps.let_time_pass()
        self.command("topic", "update", "Regretted", "--reserve-bytes", "none")

    def replace(self, topic, count):
        self.command("topic", "delete", topic, "--yes")
        self.create(topic)
        self.send(topic, count)

    def recreate_topic(self):
        """The consumers' old offsets lie first beyond the new queues' ends, then within them."""
        self.send("Scratch", 40)
        readers = [reader for reader in RUNNING if reader.topic == "Scratch"]
        self.cluster.wait_for("Scratch", lambda: not any(map(self.ledger.missing, readers)))
        for count in 8, 60:
            with self.workload.clients["go"].pause():
                self.replace("Scratch", count)
            self.steps.let_time_pass()

    def delete_a_backlog(self):
        self.send("Dropped")
        self.replace("Dropped", 8)

    def skip_a_backlog(self):
        self.send("Skipped")
        self.command("group", "reset-offset", "skipped-away", "Skipped", "--to", "end", "--yes")
        self.send("Skipped", 8)

    def reuse_messages(self):
        opened, closed = Message("open", "Doors", copies=2), Message("closed", "Doors")
        for message in opened, closed, opened:
            self.send_one("reused", message)
        self.send("Doors", 5, "named", "returned")

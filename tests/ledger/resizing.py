"""Grows the ledger test's cluster, resizes its FIFO topic, and retires its first group."""

import concurrent.futures
import contextlib
import copy
import json
import time

from ledger.cluster import GROUPS
from ledger.records import Message

GET_TOPIC_LAYOUT, GET_DRAIN_STATUS = 90131, 90141
RETIRED, KEPT = GROUPS
ADDED = "broker-c", "broker-c-shard1"
COMMAND_LIMIT_S, DISTANT_S = 300, 180


class Resizing:
    def __init__(self, schedule, readers):
        self.schedule, self.cluster, self.workload = (
            schedule,
            schedule.cluster,
            schedule.workload,
        )
        self.fifo_groups = [reader.group for reader in readers if reader.topic == "Steps"]
        self.admin = copy.copy(self.cluster.admin)
        self.admin.limit_s = COMMAND_LIMIT_S

    def ask(self, group, code, **fields):
        with self.cluster.client.connect(self.cluster.leader(group).address) as call:
            return json.loads(call(code, fields)[1])

    def kill_etcd(self):
        self.cluster.etcd.kill()
        self.schedule.let_time_pass()
        self.cluster.etcd.start()

    @contextlib.contextmanager
    def command(self, *words):
        """Runs beside the block, and must succeed in spite of its faults."""
        print(f"  {time.strftime('%X')}", *words, flush=True)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            done = pool.submit(self.admin, *words, "--yes")
            try:
                yield
            finally:
                done.result()
        self.cluster.wait_until_whole()

    def set_consuming(self, value):
        def update(group):
            self.cluster.change("group", "update", group, "--consumeEnable", value)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(update, self.fifo_groups))

    @contextlib.contextmanager
    def backlog(self):
        """Each key gets waiting messages on both sides of a change, so that some can overtake."""
        self.set_consuming("false")
        self.workload.wait_for_sends(12)
        yield
        self.workload.wait_for_sends(12)
        self.set_consuming("true")

    def grow(self):
        cluster = self.cluster
        cluster.start_shards(ADDED[0])
        cluster.wait_until_whole()
        self.schedule.restart(cluster.leader(ADDED[0]))
        cluster.wait_for("new traffic", lambda: all(self.has_messages(g, "Orders") for g in ADDED))
        assert set(cluster.client.route("Steps")) == set(GROUPS)

    def has_messages(self, group, topic):
        return self.ask(group, GET_TOPIC_LAYOUT, topic=topic)["hasMessages"]

    def wait_for_layout(self, queues):
        def is_reached():
            found = self.ask(KEPT, GET_TOPIC_LAYOUT, topic="Steps")["layout"]["queues"]
            return {group: count for group, count in found.items() if count} == queues

        self.cluster.wait_for(f"the layout {queues}", is_reached)

    def resize(self, queues, fault):
        options = "--queues", queues, "--brokers", ",".join(self.cluster.groups)
        with self.backlog(), self.command("topic", "resize", "Steps", *options):
            self.wait_for_layout(dict.fromkeys(self.cluster.groups, queues))
            fault()

    def send_distant_timers(self):
        """Returns when they are due, in seconds since 1970."""
        send = self.workload.clients["http"].send
        for number in range(10):
            message = Message(f"distant.{number}", "Later", delay_s=DISTANT_S)
            self.workload.ledger.record_attempt(message)
            self.cluster.wait_for(
                "a send", lambda m=message: not send("timer", m, brokerName=RETIRED)
            )
            message.acknowledged = True
        return time.time() + DISTANT_S

    def wait_for_state(self, *states):
        self.cluster.wait_for(
            states[0], lambda: self.ask(RETIRED, GET_DRAIN_STATUS)["state"] in states
        )

    def retire(self):
        """The MQTT subscriber is away until the group with its session is gone."""
        cluster = self.cluster
        cluster.change("topic", "delete", "Bulk", "--yes")
        with self.workload.clients["mqtt"].pause():
            blockers = self.ask(RETIRED, GET_DRAIN_STATUS)["blockers"]
            assert {"mqtt_sessions", "timers"} <= {row["kind"] for row in blockers}, blockers
            with contextlib.ExitStack() as drain, self.backlog():
                drain.enter_context(self.command("broker", "drain", RETIRED))
                self.wait_for_state("draining", "fenced")
                self.kill_etcd()
                self.schedule.restart(cluster.leader(KEPT))
                self.wait_for_state("fenced")
                self.schedule.restart(cluster.leader(RETIRED))
            cluster.switch_off(RETIRED)
            cluster.change("broker", "remove", RETIRED, "--yes")
        self.wait_for_layout(dict.fromkeys([KEPT, *ADDED], 3))
        assert RETIRED not in cluster.admin.text("cluster", "status")

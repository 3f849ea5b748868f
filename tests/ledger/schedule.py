"""The faults and operations of the ledger test. Each step leaves all servers running."""

import concurrent.futures
import contextlib
import json
import signal
import socket
import ssl
import time
import urllib.request

from kit import remoting, security, skylark, slow_disk
from kit.doctor import Doctor

from ledger.cluster import GROUPS
from ledger.definitions import Changes
from ledger.workload import QUEUES

BULK_QUEUES, STALLED_CONSUMERS = 64, 100
SHORT = "kill_leader freeze_leader add_queues stall_consumers pause_clients kill_group".split()
FULL = SHORT + "kill_follower kill_proxy kill_name_server freeze_etcd stall_former_leader".split()
FULL += ["revoke_right", "slow_disks", "renew_certificate"]


def fill_bulk_topic(cluster):
    """The messages that stalled consumers ask for: 256 KB in each queue."""
    address = cluster.leader(GROUPS[0]).address
    cluster.change("updateTopic", "-t", "Bulk", "-b", address, "-r", BULK_QUEUES, "-w", BULK_QUEUES)
    cluster.change("group", "create", "stalled")
    cluster.add_user("stalled", {"Topic:Bulk": "Sub", "Group:stalled": "Sub"})
    fields = {"a": "P", "b": "Bulk", "c": "TBW102", "d": 1, "f": 0, "g": 1, "h": 0, "i": ""}
    with cluster.client.connect(address) as call:
        for queue_id in range(BULK_QUEUES):
            call(remoting.SEND_V2, fields | {"e": queue_id}, b"x" * 256000)


def bulk_pulls():
    user = security.User("stalled", "stalled-secret")
    fields = {"consumerGroup": "stalled", "topic": "Bulk", "queueOffset": "0", "maxMsgNums": "32"}
    fields |= {"sysFlag": str(remoting.FLAG_SUBSCRIPTION), "commitOffset": "0", "subscription": "*"}
    fields |= {"suspendTimeoutMillis": "0", "subVersion": "1", "expressionType": "TAG"}
    return b"".join(
        remoting.frame(
            remoting.PULL, remoting.sign(user, fields | {"queueId": str(i)}, b""), opaque=i
        )
        for i in range(BULK_QUEUES)
    )


class Schedule:
    def __init__(self, cluster, workload, random):
        self.cluster, self.workload, self.random, self.queues = cluster, workload, random, QUEUES
        self.changes = []

    def run(self, steps):
        for step in self.random.sample(steps, len(steps)):
            print(f"  {time.strftime('%X')} {step}", flush=True)
            getattr(self, step)()
            self.cluster.wait_until_whole()
            self.watch()
        for group in GROUPS if self.changes else ():
            self.changes[-1].check(group)

    def any_group(self):
        return self.random.choice(list(self.cluster.groups))

    def let_time_pass(self):
        with self.workload.full_rate():
            time.sleep(self.random.uniform(2, 4))

    def watch(self):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for port in filter(None, (process.metrics_port for process in self.cluster.processes)):
            url = f"http://{skylark.HOST}:{port}/metrics"
            self.cluster.wait_for(url, lambda u=url: b"# TYPE" in opener.open(u, timeout=30).read())

        def has_report():
            done = self.cluster.admin.run("doctor", "--json")
            assert "healthy" in json.loads(done.stdout or "{}"), done
            return True

        self.cluster.wait_for("doctor", has_report)

    def restart(self, *processes, meanwhile=None):
        with self.workload.full_rate():
            for process in processes:
                process.kill()
            self.let_time_pass()
        if meanwhile:
            meanwhile()
        for process in processes:
            process.start_unwatched()

    def freeze(self, process):
        with self.workload.full_rate():
            skylark.freeze(process.child)
            self.let_time_pass()
            process.child.send_signal(signal.SIGCONT)

    def stop(self, process):
        """A leader hands over at once, and then forwards requests for half a minute."""
        with concurrent.futures.ThreadPoolExecutor(1) as pool, self.workload.full_rate():
            stopped = pool.submit(process.stop, 90)
            concurrent.futures.wait([stopped], timeout=5)
        assert stopped.result(), process.log.read_text()[-3000:]

    def upgrade(self, binary, is_managed=False):
        """As the manual says: one process at a time, and each group's leader last."""
        cluster = self.cluster
        cluster.admin.binary = binary
        leaders = [cluster.leader(group) for group in GROUPS]
        for process in sorted(cluster.processes, key=leaders.__contains__):
            print(f"  {time.strftime('%X')} upgrade {process.log.stem}", flush=True)
            if process is leaders[-1] and not is_managed:
                assert cluster.admin.run("cluster", "adopt", "--yes").returncode == 1
            self.stop(process)
            process.command[process.command.index(str(cluster.binary))] = str(binary)
            process.start_unwatched()
            cluster.wait_until_whole()
            self.workload.wait_for_sends()

    def kill_leader(self):
        self.restart(self.cluster.leader(self.any_group()))

    def freeze_leader(self):
        self.freeze(self.cluster.leader(self.any_group()))

    def kill_follower(self):
        group = self.any_group()
        leader = self.cluster.leader(group)
        self.restart(self.random.choice([r for r in self.cluster.groups[group] if r is not leader]))

    def slow_disks(self) -> None:
        """The follower needs 30 s to return, so the slow leader is that of the other group."""
        first, second = self.random.sample(GROUPS, 2)
        with self.workload.full_rate():
            self.slow_follower(first)
            self.slow_leader(second)

    def slow_follower(self, group: str) -> None:
        cluster, leader = self.cluster, self.cluster.leader(group)
        follower = self.random.choice([r for r in cluster.groups[group] if r is not leader])

        def is_left_out() -> bool:
            """Asks each replica, since a busy machine can cause an election."""
            statuses = [
                s for s in map(cluster.status, cluster.groups[group]) if s["role"] == "leader"
            ]
            rows = [r for s in statuses for r in s["replicas"] if r["address"] == follower.address]
            return any(row["slow"] and not row["inSync"] for row in rows)

        with slow_disk.delay(follower):
            cluster.wait_for("an in-sync set without the slow follower", is_left_out)
            self.workload.wait_for_sends()

    def slow_leader(self, group: str) -> None:
        cluster, leader = self.cluster, self.cluster.leader(group)
        with slow_disk.delay(leader):
            cluster.wait_for("a handover", lambda: cluster.status(leader)["role"] == "follower")
        self.workload.wait_for_sends()
        self.restart(leader)  # Otherwise it would not hand over again for an hour.

    def kill_group(self):
        """Definitions change meanwhile. The groups take turns."""
        group = GROUPS[len(self.changes) % len(GROUPS)]
        changes = Changes(self.cluster, len(self.changes))
        self.changes.append(changes)
        changes.prepare()
        self.restart(*self.cluster.groups[group], meanwhile=changes.make)
        changes.check(group)

    def kill_proxy(self):
        self.restart(self.cluster.proxy)

    def kill_name_server(self):
        self.restart(self.random.choice(self.cluster.name_servers))

    def freeze_etcd(self):
        self.freeze(self.cluster.etcd.members[0])

    def revoke_right(self):
        """`why` and `doctor` name what stops the Java producers, and a probe passes afterwards."""
        cluster, errors = self.cluster, self.workload.errors
        right = "to-Deals", "--resources", "Topic:Deals", "--actions", "Pub"
        doctor, reason = Doctor(cluster.admin, "--probe"), "User:to-Deals has no permission"

        def why():
            return " ".join(b["sentence"] for b in cluster.admin("why", "send", "Deals")["brokers"])

        def is_healthy():
            report = doctor.run()
            assert report["healthy"], [row for row in report["checks"] if row["verdict"] != "fine"]
            return len(report["probes"]) == 2 * len(cluster.groups)  # direct, and by the proxy

        cluster.wait_for("no alarm", lambda: why().startswith("a valid message would be accepted"))
        errors.pop("java:transaction", None)
        cluster.change("acl", "create", *right, "--decision", "Deny")
        cluster.wait_for("a refused producer", lambda: "java:transaction" in errors)
        cluster.wait_for("why send", lambda: reason in why())
        doctor.wait_for("refusals", reason)
        cluster.change("acl", "create", *right, "--decision", "Allow")
        self.workload.wait_for_sends()
        cluster.wait_for("a healthy probe", is_healthy)

    def renew_certificate(self):
        """Every broker and the proxy present the new one, while the clients go on."""
        cluster, certificates = self.cluster, self.cluster.certificates
        renewed = certificates.sign("renewed", [f"IP:{skylark.HOST}"])
        ports = [replica.broker_port for group in GROUPS for replica in cluster.groups[group]]
        with self.workload.full_rate():
            for new, old in zip(renewed, certificates.server, strict=True):
                new.replace(old)
            expected = certificates.server[0].read_text()
            for port in *ports, cluster.proxy.remoting_port, cluster.proxy.grpc_port:
                cluster.wait_for(
                    f"the new certificate on port {port}",
                    lambda p=port: ssl.get_server_certificate((skylark.HOST, p)) == expected,
                )
        self.workload.wait_for_sends()

    def pause_clients(self):
        clients = self.workload.clients
        program = clients[self.random.choice(["java", "go"])]
        with self.workload.full_rate(), clients["mqtt"].pause(), program.pause():
            self.let_time_pass()

    def add_queues(self):
        """The HTTP consumers are away until the new queues have messages."""
        self.queues += 1
        with self.workload.full_rate(), self.workload.clients["http"].pause():
            self.let_time_pass()
            self.cluster.change("topic", "update", "Orders", "--queues", self.queues)
            self.let_time_pass()
            self.let_time_pass()

    def stall_former_leader(self):
        """A follower copies the replies that it forwards, here into a heap that is fragmented."""
        cluster, leader = self.cluster, self.cluster.leader(GROUPS[0])
        self.stall_consumers()

        def has_moved():
            self.freeze(leader)
            return cluster.leader(GROUPS[0]) is not leader

        cluster.wait_for("another leader", has_moved)
        self.stall_consumers(leader)

    def stall_consumers(self, replica=None):
        """They ask for three times the memory limit, and read nothing."""
        port, pulls = (replica or self.cluster.leader(GROUPS[0])).broker_port, bulk_pulls()
        with contextlib.ExitStack() as connections:
            for _ in range(STALLED_CONSUMERS):
                plain = connections.enter_context(socket.socket())
                plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
                plain.settimeout(30)
                with contextlib.suppress(ConnectionError):  # The server may close the worst ones.
                    plain.connect((skylark.HOST, port))
                    secure = self.cluster.tls.wrap_socket(plain, server_hostname=skylark.HOST)
                    connections.enter_context(secure).sendall(pulls)
            self.let_time_pass()
            self.cluster.check_alive()

"""The servers of the ledger test, all with TLS, users and a memory limit."""

import functools
import json
import pathlib
import re
import ssl

from kit import exits, live_heap, security, servers, skylark, slow_disk
from kit.cluster import Cluster
from kit.cluster_client import ClusterClient
from kit.etcd_server import Certificates, Etcd
from kit.replica_group import GET_REPLICATION_STATUS

GROUPS = "broker-a", "broker-b"
MEMORY_BYTES = 512 << 20
SHARD_PORT_STEP = 4  # Both shards fit into one block of free ports.
BROKER_SETTINGS = """autoCreateTopicEnable=false autoCreateSubscriptionGroup=false
    enablePropertyFilter=true enableLmq=true enableMultiDispatch=true
    mappedFileSizeCommitLog=33554432 transactionCheckInterval=2000 transactionTimeOut=2000
    transactionCheckMax=1000 registerNameServerPeriod=10000""".split()
BROKER_SETTINGS.append("messageDelayLevel=3s" + " 1s" * 17)


@functools.cache
def is_sanitized(binary):
    return bool(re.search(rb"__[at]san_init", pathlib.Path(binary).read_bytes()))


class SecondShard:
    """A replica that shares its process with a replica of another group."""

    def __init__(self, process):
        self.process, self.store = process, process.data / "store-shard1"
        self.broker_port = process.broker_port + SHARD_PORT_STEP
        self.address = f"{skylark.HOST}:{self.broker_port}"

    def __getattr__(self, name):
        return getattr(self.process, name)


class LedgerCluster(Cluster):
    def __init__(self, binary, directory, settings=(), counts_allocations=False):
        self.counts_allocations = counts_allocations
        self.settings, self.filler_bytes = [*BROKER_SETTINGS, *settings], 0
        self.certificates = Certificates(directory / "tls")
        self.tls = ssl.create_default_context(cafile=self.certificates.ca)
        self.etcd = Etcd(directory, certificates=self.certificates, quick=False)
        access = {"user": security.ADMIN, "ca": self.certificates.ca}
        super().__init__(binary, directory, **access)
        self.views = [ClusterClient(binary, self.add_namesrv().namesrv, **access) for _ in range(2)]
        # Reading the system's certificates would take most of a command's time.
        self.admin.env["SSL_CERT_FILE"] = str(self.certificates.ca)
        self.groups, self.retired_bytes = {}, 0
        for name in GROUPS:
            self.start_group(name)
        self.wait_until_whole()
        self.mqtt_port, self.http_port = skylark.free_ports(2)
        mqtt = "mqttEnable=true", f"mqttListenPort={self.mqtt_port}"
        self.proxy = self.add("proxy", *mqtt)
        self.console = self.add("console", f"consoleListenPort={self.http_port}")

    def launch(self, role, settings):
        certificate, key = self.certificates.server
        common = [f"bindAddress={skylark.HOST}", "tls.server.mode=enforcing"]
        common += [f"tls.server.certPath={certificate}", f"tls.server.keyPath={key}"]
        common += ["tls.client.authServer=true", f"tls.client.trustCertPath={self.certificates.ca}"]
        metrics_port = None
        if role != "console":
            (metrics_port,) = skylark.free_ports(1)
            common += ["metricsExporterType=PROM", f"metricsPromExporterPort={metrics_port}"]
            common += [*security.SETTINGS, "tlsCertWatchIntervalMs=1000"]
        process = servers.prepare(self.binary, self.directory, role, [*common, *settings])
        if not is_sanitized(self.binary):  # Shadow memory would count against the limit.
            process.command[:0] = "prlimit", f"--data={MEMORY_BYTES}", "--core=0"
        process.metrics_port, process.store = metrics_port, process.data / "store"
        if role == "broker":
            slow_disk.prepare(process)
        if self.counts_allocations:
            live_heap.prepare(process)
        process.start_unwatched()
        return process

    def start_replica(self, group, settings):
        own = f"brokerName={group}", f"haListenPort={skylark.free_ports(1, together=8)[0]}"
        return self.add("broker", *own, *self.etcd.broker_settings(), *self.settings, *settings)

    def start_group(self, name, *settings):
        self.groups[name] = [self.start_replica(name, settings) for _ in range(3)]

    def start_shards(self, name):
        """Starts two groups in three processes."""
        self.start_group(name, "shards=2", f"shardPortStep={SHARD_PORT_STEP}")
        self.groups[f"{name}-shard1"] = [SecondShard(process) for process in self.groups[name]]

    def switch_off(self, group):
        self.retired_bytes += self.status(self.leader(group))["maxOffset"]
        for replica in self.groups.pop(group):
            self.processes.remove(replica)
            replica.kill()

    def wait_for(self, what, find, seconds=skylark.PATIENCE_S // 2):
        """Returns the first true result of `find`. Errors count as false until the time is over."""
        results = []

        def is_found():
            self.check_alive()
            try:
                results.append(find())
            except (OSError, AssertionError, KeyError) as error:
                results.append(error)
                return False
            return results[-1]

        try:
            skylark.wait_for(what, is_found, seconds, every=0.3)
        except TimeoutError as error:
            raise AssertionError(f"{error}; last result: {results[-1]!r}") from None
        return results[-1]

    def check_alive(self):
        """A data race does not end the case early, so that one run shows all of them."""
        if any(p.child.poll() not in (None, *p.child.expected) for p in self.processes):
            exits.check()

    def stop(self):
        """Stops all at once, so that no leader waits for a handover."""
        for process in self.processes:
            process.child.terminate()
        for process in self.processes:
            process.child.reap(skylark.PATIENCE_S)
        exits.check()

    def status(self, replica):
        with self.client.connect(replica.address) as call:
            return json.loads(call(GET_REPLICATION_STATUS, {})[1])

    def leader(self, group):
        """Waits until all replicas are in sync, and both name servers show their leader."""

        def find():
            (address, *others) = {view.master("DefaultCluster", group) for view in self.views}
            (leader,) = (replica for replica in self.groups[group] if replica.address == address)
            status = self.status(leader)
            rows = [r for r in status["replicas"] if r["connected"] or r["id"] == status["id"]]
            in_sync = sum(row["inSync"] for row in rows)
            assert not others and status["role"] == "leader" and in_sync == 3, status
            return leader

        return self.wait_for(f"{group} in sync", find)

    def wait_until_whole(self):
        for group in self.groups:
            self.leader(group)

    def stored_bytes(self):
        ends = (self.status(self.leader(group))["maxOffset"] for group in self.groups)
        return self.retired_bytes + sum(ends) - self.filler_bytes

    def change(self, *words):
        """Repeats a command that can be repeated, since a busy machine can cause an election."""
        return self.wait_for(f"admin {words}", lambda: self.admin(*words), seconds=60)

    def add_user(self, name, rights):
        """`rights` has the actions for each resource. The password is the name and "-secret"."""
        user = name, "--password", f"{name}-secret"

        def is_created():
            """A creation that failed during an election may have taken effect."""
            tries = (self.admin.run("user", verb, *user) for verb in ("create", "update"))
            return any(done.returncode == 0 for done in tries)

        self.wait_for(f"the user {name}", is_created)
        for resource, actions in rights.items():
            options = "--resources", resource, "--actions", actions, "--decision", "Allow"
            self.change("acl", "create", name, *options)

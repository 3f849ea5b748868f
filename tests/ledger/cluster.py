"""The servers of the ledger test, all with TLS, users and a memory limit."""

import json
import signal
import ssl

from kit import security, servers, skylark
from kit.cluster import Cluster
from kit.cluster_client import ClusterClient
from kit.etcd_server import Certificates, Etcd
from kit.replica_group import GET_REPLICATION_STATUS

GROUPS = "broker-a", "broker-b"
MEMORY_BYTES = 512 << 20
BROKER_SETTINGS = """autoCreateTopicEnable=false autoCreateSubscriptionGroup=false
    enablePropertyFilter=true enableLmq=true enableMultiDispatch=true
    mappedFileSizeCommitLog=33554432 transactionCheckInterval=2000 transactionTimeOut=2000
    transactionCheckMax=1000 registerNameServerPeriod=10000""".split()
BROKER_SETTINGS.append("messageDelayLevel=3s" + " 1s" * 17)


class LedgerCluster(Cluster):
    def __init__(self, binary, directory, settings=()):
        self.settings, self.filler_bytes = [*BROKER_SETTINGS, *settings], 0
        self.certificates = Certificates(directory / "tls")
        self.tls = ssl.create_default_context(cafile=self.certificates.ca)
        self.etcd = Etcd(directory, certificates=self.certificates)
        access = {"user": security.ADMIN, "ca": self.certificates.ca}
        super().__init__(binary, directory, **access)
        self.views = [ClusterClient(binary, self.add_namesrv().namesrv, **access) for _ in range(2)]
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
            common += security.SETTINGS
        process = servers.prepare(self.binary, self.directory, role, [*common, *settings])
        process.command[:0] = "prlimit", f"--data={MEMORY_BYTES}", "--core=0"
        process.metrics_port = metrics_port
        process.start_unwatched()
        return process

    def start_replica(self, group):
        own = f"brokerName={group}", f"haListenPort={skylark.free_ports(1)[0]}"
        return self.add("broker", *own, *self.etcd.broker_settings(), *self.settings)

    def start_group(self, name):
        self.groups[name] = [self.start_replica(name) for _ in range(3)]

    def switch_off(self, group):
        self.retired_bytes += self.status(self.leader(group))["maxOffset"]
        for replica in self.groups.pop(group):
            self.processes.remove(replica)
            replica.kill()

    def wait_for(self, what, find, seconds=120):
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
        for process in self.processes:
            status = process.child.poll()
            assert status in (None, -signal.SIGKILL), (
                f"{process.log.stem} ended with {status}: {process.log.read_text()[-600:]}"
            )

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
        self.admin("user", "create", name, "--password", f"{name}-secret")
        for resource, actions in rights.items():
            options = "--resources", resource, "--actions", actions, "--decision", "Allow"
            self.change("acl", "create", name, *options)

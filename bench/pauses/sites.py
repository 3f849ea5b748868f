"""The servers of bench/process-faults: three Skylark replicas, or three Java brokers."""

import json
import pathlib
from typing import Any

from kit import java_server, remoting, servers, skylark, slow_disk  # type: ignore[import-not-found]
from kit.cluster import Cluster  # type: ignore[import-not-found]
from kit.etcd_server import Etcd  # type: ignore[import-not-found]
from kit.replica_group import NAME, Group  # type: ignore[import-not-found]

NAMESRV_HOST = "192.0.2.2"  # A second address of the router, so that a cut can spare etcd.
GET_ALL_TOPIC_CONFIG, SYNC_STATE_DATA = 21, 1006
JVM = *java_server.QUICK_JVM, "-Xmx512m", "-XX:-UsePerfData"
JAVA_SETTINGS = """enableControllerMode=true brokerId=-1 brokerRole=SLAVE flushDiskType=SYNC_FLUSH
    allAckInSyncStateSet=true minInSyncReplicas=2 timerWheelEnable=false""".split()


class Site:
    """`leader` and `followers` are processes, in the roles that they had at the start."""

    cluster: Any
    leader: Any
    followers: list[Any]
    proxy: Any = None
    network: Any = None

    def address_for(self, library: str, path: str) -> str | None:
        if path == "direct":
            return str(self.cluster.namesrv)
        if not self.proxy:
            return None
        port = self.proxy.grpc_port if "gRPC" in library else self.proxy.remoting_port
        return f"{skylark.HOST}:{port}"

    def master(self, topic: str = "TBW102") -> str | None:
        """Asks the last name server, which no fault touches."""
        namesrv = self.cluster.name_servers[-1].namesrv
        header, body = remoting.call(namesrv, servers.ROUTE, {"topic": topic})
        groups = [] if header["code"] else remoting.parse_json(body)["brokerDatas"]
        return groups[0]["brokerAddrs"].get("0") if groups else None

    def has_new_leader(self) -> bool:
        return self.master() not in (None, self.leader.address)

    def note_roles(self, brokers: list[Any]) -> None:
        master = self.master()
        (self.leader,) = (broker for broker in brokers if broker.address == master)
        self.followers = [broker for broker in brokers if broker is not self.leader]


class SkylarkSite(Site):
    """Three zones, each with a replica, an etcd member and a name server; and one proxy."""

    def __init__(self, binary: str, directory: pathlib.Path, network: Any) -> None:
        network.ip(network.address, f"address replace {NAMESRV_HOST}/32 dev outer")
        etcd = Etcd(directory, 3, host=network.address, quick=False)
        etcd.move_leader(0)
        group = Group(binary, directory, etcd=etcd, network=network, name_hosts=[NAMESRV_HOST] * 3)
        self.cluster, self.network = group, network
        for index, replica in enumerate(group.replicas):
            replica.configure([*group.settings, f"brokerZone=zone-{index}"])
            replica.process.host, replica.process.address = replica.host, replica.address
            slow_disk.prepare(replica.process)
        group.start()
        self.proxy = group.add("proxy", f"remotingAccessAddr={skylark.HOST}")
        self.note_roles([replica.process for replica in group.replicas])


class JavaSite(Site):
    """The controller runs in the only name server."""

    def __init__(self, binary: str, directory: pathlib.Path) -> None:
        self.cluster = Cluster(binary, directory)
        self.controller = f"{skylark.HOST}:{skylark.free_ports(1)[0]}"
        keys = ["enableControllerInNamesrv=true", f"controllerDLegerPeers=n0-{self.controller}"]
        keys += ["controllerDLegerSelfId=n0", "controllerDLegerGroup=g"]
        names = self.cluster.use_namesrv(java_server.start_namesrv(directory / "namesrv", *keys))
        servers.wait_for_output(names, "ControllerManager boot success", skylark.PATIENCE_S)
        brokers = [self.start_broker(directory / f"broker-{index}") for index in range(3)]
        skylark.wait_for("three brokers in sync", self.is_in_sync, 120, 0.2)
        self.note_roles(brokers)

    def start_broker(self, home: pathlib.Path) -> Any:
        home.mkdir()
        port = skylark.free_ports(1, together=4)[0] + 2
        keys = [f"namesrvAddr={self.cluster.namesrv}", f"controllerAddr={self.controller}"]
        keys += [f"brokerName={NAME}", f"brokerIP2={skylark.HOST}", *JAVA_SETTINGS]
        conf = skylark.broker_conf(home, port, keys)
        logging = "-Drmq.logback.configurationFile=rmq.broker.logback.xml"  # Not those of all jars.
        broker = java_server.JavaServer(home, *JVM, logging, java_server.BROKER, "-c", conf)
        broker.address = f"{skylark.HOST}:{port}"
        slow_disk.prepare(broker)
        return broker.start()

    def is_in_sync(self) -> bool:
        header, body = remoting.call(self.controller, SYNC_STATE_DATA, body=[NAME])
        record = {} if header["code"] else json.loads(body)["replicasInfoTable"].get(NAME, {})
        return len(record.get("inSyncReplicas", [])) == 3 and bool(self.master())

    def wait_for_copies(self, topics: list[str]) -> None:
        """A Java slave fetches its master's topics only every few seconds."""

        def are_copied() -> bool:
            tables = [remoting.call(f.address, GET_ALL_TOPIC_CONFIG)[1] for f in self.followers]
            return all(f'"{topic}"'.encode() in table for topic in topics for table in tables)

        skylark.wait_for("the slaves' topics", are_copied, 60, 0.2)

"""The processes of a fixture that has addresses in its files.

They have the same ports when it is written and when it is opened, so they need kit.isolation.
"""

import json
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

from kit import isolation, mqtt_site, remoting, security, servers, skylark
from kit.cluster_client import ClusterClient
from kit.managed_cluster import INNER_USER
from kit.node import run
from mqtt import wire

from release import clock

NAMESRV, MQTT_PORT, FOR_EVER = f"{skylark.HOST}:9876", 1883, 0xFFFFFFFF
PORTS = {"a": 10911, "b": 10931, "c": 10951}
SECURITY = [*security.SETTINGS, f"innerClientAuthenticationCredentials={INNER_USER}"]
STORE = f"""mappedFileSizeCommitLog=65536 mappedFileSizeConsumeQueue=2000 maxHashSlotNum=100
    maxIndexNum=1000 mappedFileSizeTimerLog=4096 fileReservedTime=1000000
    cleanFileForciblyEnable=false diskSpaceWarningLevelRatio=100 autoCreateTopicEnable=false
    mqttMaxSessionExpirySeconds={FOR_EVER} mqttRecoveryGraceMillis=0""".split()
ANN = security.User("ann", "ann-secret")


class Site(ClusterClient):
    """Starts a name server. All that belongs to the fixture is below `data`."""

    def __init__(self, binary: Path, directory: Path, user: security.User = security.ADMIN) -> None:
        isolation.require()
        super().__init__(binary, NAMESRV, user=user)
        self.directory, self.data = directory, directory / "data"
        self.start("namesrv", "names", f"kvConfigPath={self.data}/names/kvConfig.json")

    def start(self, role: str, name: str, *settings: str) -> skylark.Process:
        command = [self.binary, role, "--data", self.data / name, "--set=bindAddress=127.0.0.1"]
        command += [f"--set={setting}" for setting in settings]
        process = skylark.Process(command, [], self.directory / f"{name}.log")
        process.log.write_text("")
        servers.wait_for_output(process.start(), "success")
        return process

    def broker(self, name: str, *settings: str) -> skylark.Process:
        own = f"brokerName={name}", f"listenPort={PORTS[name]}", f"haListenPort={PORTS[name] + 1}"
        own += f"namesrvAddr={NAMESRV}", f"storePathRootDir={self.store(name)}"
        return self.start("broker", name, *own, *STORE, *SECURITY, *settings)

    def gateway(self, *settings: str) -> None:
        self.start(
            "proxy", "proxy", f"namesrvAddr={NAMESRV}", "mqttEnable=true", *SECURITY, *settings
        )

    def store(self, name: str) -> Path:
        return self.data / name / "store"

    def bucket_settings(self) -> list[str]:
        (self.data / "bucket").mkdir(parents=True, exist_ok=True)
        (self.directory / "key").write_text("5a" * 32)
        return [f"tieredStoreFilePath={self.data}/bucket", f"backupKeyFile={self.directory}/key"]

    def wait_for_backup(self) -> None:
        def restorable_ms() -> int:
            status = json.loads(self.admin.run("backup", "status", "--json").stdout)
            return status.get("restorableUntil", 0)

        now_ms = clock.now_ms()
        skylark.wait_for("a point", lambda: restorable_ms() > now_ms, 60, 0.5)

    def restore(self, name: str, store: Path, *options: object) -> None:
        keys = [f"--set={key}" for key in (f"brokerName={name}", *self.bucket_settings())]
        run(self.binary, "store", "restore", store, "--take-over", *options, *keys)

    def put(self, topic: str, body: bytes, properties: dict, **fields: object) -> dict[str, str]:
        """Sends to broker a, and returns the fields of the reply."""
        text = remoting.encode_properties(properties)
        with self.connect(PORTS["a"]) as call:
            request = remoting.send_fields(topic, text, g=clock.now_ms(), **fields)
            return call(remoting.SEND_V2, request, body)[0]["extFields"]

    def add_ann(self) -> None:
        """Adds a user who has created the one topic that the quota allows."""
        self.admin("user", "create", ANN.name, "--password", ANN.password)
        rights = "--resources", "Topic:*,Group:*", "--actions", "Pub,Sub,Create"
        self.admin("acl", "create", ANN.name, *rights, "--decision", "Allow")
        self.admin("quota", "set", "--user", ANN.name, "--topics", 1)
        assert create_as_ann("Own")["code"] == 0


def create_as_ann(topic: str) -> dict:
    fields = remoting.topic_fields(topic)
    return remoting.call(PORTS["a"], remoting.CREATE_TOPIC, fields, user=ANN)[0]


def check_ann() -> None:
    """The refusal needs the password, the rights, the quota and the creator of the first topic."""
    reply = create_as_ann("Second")
    assert reply["code"] and "quota" in reply["remark"].lower(), reply


def pull(call: Callable, topic: str, offset: int, queue_id: int = 0) -> list[remoting.Record]:
    """Pulls as the group billing."""
    fields = {"consumerGroup": "billing", "topic": topic, "queueId": queue_id}
    fields |= {"maxMsgNums": 8, "subscription": "*", "subVersion": 1, "commitOffset": 0}
    fields |= {"sysFlag": remoting.FLAG_SUBSCRIPTION, "suspendTimeoutMillis": 0}
    fields["queueOffset"] = offset
    return list(remoting.parse_records(call(remoting.PULL, fields)[1]))


def resume(client_id: str, user: security.User = ANN) -> wire.Client:
    """Connects to a session that never expires, as soon as the gateway serves."""
    fields = {"user": user.name, "password": user.password, "clean": False}
    gateway = SimpleNamespace(mqtt_port=MQTT_PORT)
    return mqtt_site.connect(gateway, client_id, properties={"session_expiry": FOR_EVER}, **fields)

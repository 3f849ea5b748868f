"""Has the Java broker write stores with RocksDB, and checks a broker on a converted one."""

import json
import pathlib
import shutil
import signal
import subprocess
import time
from typing import Any

from kit import java_broker, remoting, servers, skylark

QUERY_KEY, QUERY_OFFSET, COMMIT_OFFSET, MIN_OFFSET, END_TRANSACTION = 12, 14, 15, 31, 37
CREATE_GROUP, ALL_GROUPS, DELETE_TOPIC, TOPIC_CONFIG, FORBID, RECALL = 200, 201, 215, 351, 353, 370
CREATE_USER, CREATE_ACL, GET_ACL, POP, ACK = 3001, 3006, 3009, 200050, 200051
PREPARED, COMMIT = 4, 8
TIMER_TOPIC, LIGHT = "rmq_sys_wheel_timer", "%LMQ%light"
SOON_MS, FAR_MS = 20_000, 50 * 365 * 86_400_000
JVM = ("-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
FIXTURE = java_broker.ROOT / "tests/fixtures/rocksdb/stores.tar.zst"
AUTH = "org.apache.rocketmq.auth"

COMMON = [
    "brokerName=b",
    "mappedFileSizeCommitLog=65536",
    "mappedFileSizeConsumeQueue=2000",
    "mappedFileSizeTimerLog=65536",
    "maxHashSlotNum=100",
    "maxIndexNum=1000",
    "enableLmq=true",
    "enableMultiDispatch=true",
    "recallMessageEnable=true",
    "flushConsumerOffsetInterval=200",
    "messageDelayLevel=20000d",
    "fileReservedTime=500000",
    "transactionCheckInterval=600000",
    f"authenticationMetadataProvider={AUTH}.authentication.provider."
    "LocalAuthenticationMetadataProvider",
    f"authorizationMetadataProvider={AUTH}.authorization.provider."
    "LocalAuthorizationMetadataProvider",
]
POPS = ["popConsumerKVServiceInit=true", "popConsumerKVServiceEnable=true"]
STATE = [
    *POPS,
    "timerRocksDBEnable=true",
    "indexRocksDBEnable=true",
    "indexFileWriteEnable=false",
    "transRocksDBEnable=true",
    "transWriteOriginTransHalfEnable=false",
]
LAYOUTS = {
    "v1": ["storeType=defaultRocksDB", *STATE],
    "v2": ["storeType=defaultRocksDB", "configManagerVersion=v2", *STATE],
    "single": [
        "storeType=defaultRocksDB",
        "useSingleRocksDBForAllConfigs=true",
        "useSeparateStorePathForRocksdbCQ=true",
        *POPS,
    ],
    "double": ["rocksdbCQDoubleWriteEnable=true", "combineCQUseRocksdbForLmq=true", *STATE],
}


def now_ms() -> int:
    return int(time.time() * 1000)


class Client(remoting.Caller):
    def ask(self, code: int, body: Any = b"", **fields: Any) -> dict[str, str]:
        return self.call(code, fields, body, expect=[0])[0].get("extFields", {})

    def create(self, topic: str, queues: int = 1) -> None:
        self.ask(remoting.CREATE_TOPIC, **remoting.topic_fields(topic, queues))

    def send(self, topic: str, body: str, queue: int = 0, **properties: Any) -> dict[str, str]:
        text = remoting.encode_properties({"UNIQ_KEY": f"{topic}-{body[:20]}"} | properties)
        flag = PREPARED if "TRAN_MSG" in properties else 0
        fields = remoting.send_fields(topic, text, e=queue, f=flag, g=now_ms())
        return self.ask(remoting.SEND_V2, body.encode(), **fields)

    def end(self, topic: str, queue: int = 0) -> int:
        return int(self.ask(remoting.MAX_OFFSET, topic=topic, queueId=queue)["offset"])

    def wait_for_end(self, topic: str, end: int, queue: int = 0) -> None:
        skylark.wait_for(f"{end} in {topic}", lambda: self.end(topic, queue) >= end, 60, 0.1)

    def bodies(self, topic: str, queue: int = 0) -> list[str]:
        return [body.decode() for body in remoting.read_queue(self, topic, queue)]

    def commit_offset(self, group: str, topic: str, offset: int) -> None:
        self.ask(COMMIT_OFFSET, consumerGroup=group, topic=topic, queueId=0, commitOffset=offset)

    def offset(self, group: str, topic: str) -> int:
        return int(self.ask(QUERY_OFFSET, consumerGroup=group, topic=topic, queueId=0)["offset"])

    def pop(self, group: str, count: int, invisible_ms: int, acks: tuple = ()) -> list[str]:
        """Pops from the topic Popped, and acknowledges the offsets in `acks`."""
        names = {"consumerGroup": group, "topic": "Popped"}
        fields = {"queueId": -1, "maxMsgNums": count, "invisibleTime": invisible_ms, "pollTime": 0}
        fields |= {"bornTime": now_ms() + 60_000, "initMode": 0}
        header, body = self.call(POP, names | fields, expect=[0, 19, 209, 210])
        for offset in acks:
            reply = header["extFields"]
            start = reply["startOffsetInfo"].split()[2]
            handle = f"{start} {reply['popTime']} {invisible_ms} 0 0 b 0 {offset}"
            self.ask(ACK, **names, queueId=0, offset=offset, extraInfo=handle)
        return [record.body.decode() for record in remoting.parse_records(body)]

    def commit(self, queue_offset: int, log_offset: int) -> None:
        fields = {"tranStateTableOffset": queue_offset, "commitLogOffset": log_offset}
        fields |= {"msgId": "Paid-paid", "topic": "Paid"}
        self.ask(END_TRANSACTION, producerGroup="P", commitOrRollback=COMMIT, **fields)
        self.wait_for_end("Paid", 1)


def write_definitions(client: Client) -> None:
    for topic in ("Expired", "Filler", "Popped", "Timed", "Paid"):
        client.create(topic)
    client.create("Orders", 3)
    client.create("Again", 2)
    for group in ("readers", "poppers", "stopped", "finished"):
        client.ask(CREATE_GROUP, {"groupName": group, "retryMaxTimes": 7})
    client.ask(FORBID, group="poppers", topic="Orders", readable="false")
    user = {"username": "carol", "password": "carol-pw", "userType": "Normal"}
    client.ask(CREATE_USER, user, username="carol")
    entry = {"resource": "Topic:Orders", "actions": ["Pub"], "decision": "Allow"}
    acl = {"subject": "User:carol", "policies": [{"entries": [entry]}]}
    client.ask(CREATE_ACL, acl, subject="User:carol")


def write_queues(client: Client) -> None:
    for i in range(7):
        client.send("Expired", f"e{i}", INNER_MULTI_DISPATCH="%LMQ%expired")
    for _ in range(2):  # The second one starts the second log file.
        client.send("Filler", "x" * 40_000)
    for i in range(10):
        client.send("Orders", f"o{i}", i % 2, KEYS=f"key{i}", INNER_MULTI_DISPATCH=LIGHT)
        client.send("Popped", f"p{i}")
        client.send("Again", f"old{i}", i % 2)
    client.wait_for_end("Again", 5, queue=1)
    client.ask(DELETE_TOPIC, topic="Again")
    client.create("Again", 2)
    client.send("Again", "new")
    client.bodies("Orders")  # The group has pulled more than it commits.
    client.commit_offset("readers", "Orders", 3)
    client.commit_offset("readers", "Expired", 6)
    client.commit_offset("%LMQ%readers", LIGHT, 4)


def write_timers(client: Client, roll_file: pathlib.Path | None) -> None:
    client.send("Timed", "level", DELAY=1)
    client.send("Timed", "far", TIMER_DELIVER_MS=now_ms() + FAR_MS)
    recalled = [client.send("Timed", "far-recalled", TIMER_DELIVER_MS=now_ms() + FAR_MS)]
    client.send("Timed", "delivered", TIMER_DELAY_MS=3000)
    client.wait_for_end("Timed", 1)
    if roll_file:
        roll_file.touch()
        client.wait_for_end(TIMER_TOPIC, 5)
    client.send("Timed", "waiting", TIMER_DELAY_MS=SOON_MS)
    recalled.append(client.send("Timed", "recalled", TIMER_DELAY_MS=SOON_MS - 2000))
    for sent in recalled:
        client.ask(RECALL, producerGroup="P", topic="Timed", recallHandle=sent["recallHandle"])
    client.send("Timed", "delivered last", TIMER_DELAY_MS=3000)
    client.wait_for_end("Timed", 2)


def write_pops(client: Client) -> None:
    assert len(client.pop("poppers", 5, SOON_MS, acks=(0, 2, 4))) == 5
    assert len(client.pop("poppers", 5, FAR_MS, acks=(5, 7, 8, 9))) == 5
    assert not client.pop("poppers", 5, SOON_MS)
    # These groups do not pop again, so Java leaves their offsets at 0.
    assert len(client.pop("stopped", 5, SOON_MS, acks=(0, 1, 2, 4))) == 5
    assert len(client.pop("finished", 5, SOON_MS, acks=(0, 1, 2, 3, 4))) == 5


def copy(source: pathlib.Path, target: pathlib.Path) -> pathlib.Path:
    subprocess.run(["cp", "-r", "--sparse=always", source, target], check=True)
    return target


def write(directory: pathlib.Path, layout: str) -> None:
    """Writes the stores LAYOUT-stopped, LAYOUT-killed, and LAYOUT-open with an open transaction.

    The last two are copies of a frozen broker's files, which are what a kill would leave.
    """
    home, store = directory / f"java-{layout}", directory / f"{layout}-stopped"
    main = java_broker.ROOT / "tests/kit/RollingBroker.java"
    settings = [*COMMON, *LAYOUTS[layout], f"timerMaxDelaySec={FAR_MS // 1000 + 60}"]
    java = java_broker.start(home, store, settings, JVM, main)
    saves_at = time.monotonic() + 11  # Java first saves offsets after ten seconds.

    def copy_frozen(name: str) -> None:
        skylark.freeze(java.child)
        copy(store, directory / f"{layout}-{name}")
        java.child.send_signal(signal.SIGCONT)

    with Client(java.address, timeout=60) as client:
        write_definitions(client)
        write_queues(client)
        half = client.send("Paid", "paid", TRAN_MSG="true", PGROUP="P")
        copy_frozen("open")
        if layout != "single":  # That one uses the classic half topic, where it can stay open.
            client.commit(int(half["queueOffset"]), int(half["msgId"][16:], 16))
        write_timers(client, None if layout == "single" else home / "roll")
        write_pops(client)
        time.sleep(max(2, saves_at - time.monotonic()))
        copy_frozen("killed")
    java.stop(120)
    assert not (store / "abort").exists(), java.log.read_text()
    for name in ("stopped", "killed"):  # As Java's cleaning does, which starts after a minute.
        (directory / f"{layout}-{name}/commitlog/{0:020}").unlink()


def pack(directory: pathlib.Path) -> None:
    names = [f"{layout}-{end}" for layout in LAYOUTS for end in ("stopped", "killed")]
    tar = [
        "tar",
        "-I",
        "zstd -15",
        "--sparse",
        "--hole-detection=raw",
        "--exclude=OPTIONS-*",
        "--exclude=LOG*",
    ]
    subprocess.run([*tar, "-cf", FIXTURE, "-C", directory, *names, "v2-open"], check=True)


def unpack(directory: pathlib.Path, name: str) -> pathlib.Path:
    shutil.rmtree(directory / name, ignore_errors=True)
    tar = ["tar", "--zstd", "--no-same-owner", "-xmf", FIXTURE]
    subprocess.run([*tar, "-C", directory, name], check=True)
    return directory / name


def command(binary: pathlib.Path, store: pathlib.Path, layout: str, *options: str) -> list:
    conf = store.with_suffix(".conf")
    conf.write_text("\n".join(COMMON + LAYOUTS[layout]))
    groups = ["--pop-group", "finished", "--pop-group", "stopped"]
    return [binary, "store", "convert", store, "-c", conf, *groups, *options]


def convert(binary: pathlib.Path, store: pathlib.Path, layout: str, *options: str) -> dict:
    words = command(binary, store, layout, "--json", *options)
    done = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done
    return json.loads(done.stdout)


def convert_until_rename(binary: pathlib.Path, store: pathlib.Path, layout: str, nth: int) -> bool:
    """Returns whether the conversion has reached its nth rename, and was killed there."""
    strace = ["strace", "-e", "trace=/^rename", "-e", f"inject=/^rename:signal=KILL:when={nth}"]
    words = [*strace, *command(binary, store, layout)]
    done = subprocess.run(words, capture_output=True, timeout=120, check=False)
    assert done.returncode in (0, -signal.SIGKILL), done
    return done.returncode != 0


def check_queues(client: Client, layout: str, was_killed: bool) -> None:
    assert client.bodies("Orders", 1) == ["o1", "o3", "o5", "o7", "o9"]
    assert client.end(LIGHT) == 10
    assert client.bodies("Again") == ["new"]
    assert client.ask(MIN_OFFSET, topic="Filler", queueId=0)["offset"] == "1"
    if not was_killed:  # Java's queue database has no write-ahead log.
        assert client.end("Again", 1) == 0
        assert client.end("%LMQ%expired") == 7
    end = 6 if was_killed and layout != "double" else 7
    assert client.send("Expired", "next")["queueOffset"] == str(end)
    query = {"topic": "Orders", "key": "key4", "maxNum": 8, "beginTimestamp": 0}
    _, found = client.call(QUERY_KEY, query | {"endTimestamp": now_ms()}, expect=[0])
    assert {record.body for record in remoting.parse_records(found)} == {b"o4"}


def check_definitions(client: Client, layout: str, was_killed: bool = False) -> None:
    topic = json.loads(client.call(TOPIC_CONFIG, {"topic": "Orders"})[1])
    assert topic["writeQueueNums"] == 3, topic
    groups = json.loads(client.call(ALL_GROUPS)[1])
    assert groups["subscriptionGroupTable"]["readers"]["retryMaxTimes"] == 7
    # v2 does not store this table, and v1 flushes it only with the next change of a group.
    if layout != "v2" and (layout, was_killed) != ("v1", True):
        assert groups["forbiddenTable"] == {"poppers": {"Orders": 4}}, groups["forbiddenTable"]
    assert b"Topic:Orders" in client.call(GET_ACL, {"subject": "User:carol"})[1]
    assert client.offset("readers", "Orders") == 3
    assert client.offset("%LMQ%readers", LIGHT) == 4


def check_pops(client: Client, layout: str) -> None:
    expected = {"poppers": [1, 3], "stopped": [3, *range(5, 10)], "finished": [*range(5, 10)]}
    if layout != "v2":  # Java does not store where the last pop ended.
        expected |= {"stopped": [*range(3, 10)], "finished": [*range(10)]}
    client.wait_for_end("%RETRY%poppers_Popped", 2)
    client.wait_for_end("%RETRY%stopped_Popped", 1)
    for group, offsets in expected.items():
        popped = sorted(client.pop(group, 32, 60_000))
        assert popped == [f"p{offset}" for offset in offsets], (group, popped)


def check(address: str, layout: str, was_killed: bool) -> None:
    """Checks a Skylark or Java broker that runs on a converted store."""
    with Client(address, timeout=60) as client:
        check_definitions(client, layout, was_killed)
        check_queues(client, layout, was_killed)
        assert client.bodies("Paid") == ["paid"]
        check_pops(client, layout)
        client.wait_for_end("Timed", 3)
        timed = client.bodies("Timed")
        assert timed == ["delivered", "delivered last", "waiting"], timed


def check_skylark(binary: pathlib.Path, store: pathlib.Path, layout: str, was_killed: bool) -> None:
    words = [binary, "store", "check", store, "-c", store.with_suffix(".conf")]
    words[-1].write_text("\n".join(COMMON))
    done = subprocess.run(words, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done
    broker = servers.start(binary, store.parent, "broker", *COMMON, f"storePathRootDir={store}")
    if layout == "single":  # Java stores a half message again for each check.
        dump = [binary, "store", "dump", store, "--json", "--topic", "RMQ_SYS_TRANS_HALF_TOPIC"]
        half = json.loads(subprocess.check_output(dump).splitlines()[-1])
        with Client(broker.address) as client:
            client.commit(half["queueOffset"], half["position"])
    check(broker.address, layout, was_killed)
    assert broker.stop() and " ERROR " not in broker.log.read_text(), broker.log.read_text()

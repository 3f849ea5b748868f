"""Reads the contents of a running broker, for the store fixtures of past releases."""

import hashlib
import json
import os
import pathlib
import struct
import time

from kit import remoting, skylark
from kit.etcd_server import Etcd
from kit.node import Node, run

COMMITTED = pathlib.Path(__file__).resolve().parents[1] / "fixtures/release"
FIXTURES = pathlib.Path(os.environ.get("RELEASE_FIXTURES", COMMITTED))
QUERY_MESSAGE, QUERY_OFFSET, UPDATE_OFFSET, SEND_BACK, END_TRANSACTION = 12, 14, 15, 36, 37
SEND_BATCH, POP, ACK = 320, 200050, 200051
PULL_NOT_FOUND, POP_NOT_FOUND = 19, 210
HALF, COMMIT, ROLLBACK = 4, 8, 12
GET_KV, ALL_TOPICS, ALL_GROUPS = 101, 21, 201
GROUP_KEY = "/skylark/DefaultCluster/fixture"


def expect_subset(expected, found, path):
    """Later versions may add members to an object, but not remove or change one."""
    if isinstance(expected, dict):
        for name, value in expected.items():
            assert name in found, f"{path}: {name} is missing"
            expect_subset(value, found[name], f"{path}.{name}")
    elif isinstance(expected, list):
        assert len(expected) == len(found), f"{path}: {len(found)} items, not {len(expected)}"
        for i, value in enumerate(expected):
            expect_subset(value, found[i], f"{path}[{i}]")
    else:
        assert expected == found, f"{path}: {found!r}, not {expected!r}"


def end_writers(*processes: skylark.Process) -> None:
    """Kills them, or with FIXTURE_END=stopped stops them cleanly."""
    for process in processes:
        if os.environ.get("FIXTURE_END") == "stopped":
            assert process.stop(), process.log
        else:
            process.kill()


def unpack(fixture: pathlib.Path, directory: pathlib.Path) -> dict:
    """Returns the contents of expected.json."""
    run("tar", "--zstd", "--no-same-owner", "-xf", fixture / "data.tar.zst", "-C", directory)
    return json.loads((fixture / "expected.json").read_text())


def read_etcd(etcd: Etcd) -> dict[str, str]:
    lines = etcd.control("get", "--prefix", "/").splitlines()
    return dict(zip(lines[::2], lines[1::2], strict=True))


def start_etcd(directory: pathlib.Path, values: dict[str, str]) -> Etcd:
    etcd = Etcd(directory)
    for key, value in values.items():
        etcd.control("put", key, value)
    return etcd


def open_fixture(binary, fixture, directory, settings=()):
    """Unpacks a fixture into `directory` and starts a server on it.

    A replica's store gets an etcd with its group's record, and "settings" then names that etcd.
    """
    expected = unpack(fixture, directory)
    if "group_record" in expected:
        expected["etcd"] = {GROUP_KEY: expected["group_record"]}
    if "etcd" in expected:
        expected["settings"] += start_etcd(directory, expected["etcd"]).broker_settings()
    return Node(binary, directory, [*expected["settings"], *settings]), expected


def parse_records(data):
    """Returns the stored records as dictionaries. All addresses in the fixtures are IPv4."""
    records = []
    while data:
        fields = struct.unpack_from(">iIiiiqqiq8sq8siqi", data)
        size, _, _, _, flag, offset, log_offset, sys_flag, born_ms, _, store_ms = fields[:11]
        body, rest = data[88 : 88 + fields[14]], data[88 + fields[14] : size]
        pairs = rest[rest[0] + 3 :].decode().split("\x02")
        is_text = len(body) < 80 and body.isascii() and body.decode().isprintable()
        records.append(
            {
                "body": body.decode() if is_text else hashlib.sha256(body).hexdigest(),
                "offset": offset,
                "log_offset": log_offset,
                "flags": [flag, sys_flag],
                "times": [born_ms, store_ms],
                "reconsumed": fields[12],
                "properties": dict(pair.split("\x01", 1) for pair in pairs if pair),
            }
        )
        data = data[size:]
    return records


def read_queue(node, topic, queue_id=0):
    fields = {"consumerGroup": "readers", "topic": topic, "queueId": queue_id, "maxMsgNums": 32}
    fields |= {"sysFlag": remoting.FLAG_SUBSCRIPTION, "subscription": "*", "subVersion": 1}
    fields |= {"commitOffset": 0, "suspendTimeoutMillis": 0, "queueOffset": 0}
    records = []
    while True:
        reply, data = node.call(remoting.PULL, fields, expect=(0, PULL_NOT_FOUND))
        if not data:
            return records
        records += parse_records(data)
        fields["queueOffset"] = reply["nextBeginOffset"]


def bodies(node, topic):
    return [record["body"] for record in read_queue(node, topic)]


def pop(node, group, topic, count, invisible_ms, order=False, now_ms=None):
    """Returns the popped records, each with the fields that acknowledge it under "ack"."""
    fields = {"consumerGroup": group, "topic": topic, "queueId": 0 if order else -1}
    fields |= {"maxMsgNums": count, "invisibleTime": invisible_ms, "pollTime": 0, "initMode": 0}
    fields |= {"bornTime": now_ms or int(time.time() * 1000), "order": str(order).lower()}
    reply, data = node.call(POP, fields, expect=(0, POP_NOT_FOUND))
    records = parse_records(data)
    for record in records:
        handle = "{} {popTime} {invisibleTime} {reviveQid} 0 fixture 0 {}".format(
            records[0]["offset"], record["offset"], **reply
        )
        record["ack"] = {"consumerGroup": group, "topic": topic, "queueId": 0}
        record["ack"] |= {"offset": record["offset"], "extraInfo": handle}
    return records


def find_by_key(node, topic, key):
    fields = {"topic": topic, "key": key, "maxNum": 32, "beginTimestamp": 0, "endTimestamp": 2**62}
    return sorted(record["body"] for record in parse_records(node.call(QUERY_MESSAGE, fields)[1]))


def committed_offset(node, group, topic, queue_id):
    fields = {"consumerGroup": group, "topic": topic, "queueId": queue_id}
    return int(node.call(QUERY_OFFSET, {**fields, "setZeroIfNotFound": "false"})[0]["offset"])


def read_metadata(node):
    """Returns topics, groups, accounts, changed keys and name server KV, by description."""
    topics = json.loads(node.call(ALL_TOPICS, {})[1])["topicConfigTable"]
    groups = json.loads(node.call(ALL_GROUPS, {})[1])["subscriptionGroupTable"]
    names = remoting.Caller(node.namesrv)
    value = names.call(GET_KV, {"namespace": "sites", "key": "east"})[0].get("extFields")
    listed = dict(line.split("=", 1) for line in names.call(319, {})[1].decode().splitlines())
    names.close()
    listed |= dict(line.split("=", 1) for line in node.call(26, {})[1].decode().splitlines())
    return {
        "topics": {name: topics[name] for name in topics if name[0] == "%" or name.istitle()},
        "groups": {name: groups[name] for name in groups if name.islower()},
        "users": node.admin("user", "list"),
        "acls": node.admin("acl", "list"),
        "kv": value,
        "changed": {key: listed[key] for key in ("popPollingSize", "orderMessageEnable")},
    }

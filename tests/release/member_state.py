"""The record of a shard whose other replicas should not lead: b has given up the leadership and
lacks the bucket, and c has no disk space. Only the stores of the leader a are kept."""

import json
import shutil
from pathlib import Path

from kit import skylark
from kit.etcd_server import Etcd

from release import contents
from release.fixed_site import PORTS, Site

GROUP_KEY = "/skylark/DefaultCluster/a"
FLAGS = {"b": {"declines", "lacksTier"}, "c": {"lacksSpace"}}


def start(site: Site, etcd: Etcd, name: str, *settings: str) -> skylark.Process:
    common = "brokerName=a", "shards=2", "minInSyncReplicas=1", *etcd.broker_settings()
    return site.broker(name, *common, *settings)


def read_record(etcd: Etcd) -> dict:
    return json.loads(contents.read_etcd(etcd).get(GROUP_KEY, "{}"))


def find_member(record: dict, name: str) -> dict:
    address = f"{skylark.HOST}:{PORTS[name]}"
    return next((row for row in record.get("members", []) if row["address"] == address), {})


def has_flags(record: dict) -> bool:
    return all(find_member(record, name).get(flag) for name in FLAGS for flag in FLAGS[name])


def write(binary: Path, directory: Path) -> dict:
    """The disk of `directory` must be more than a tenth full."""
    site, etcd = Site(binary, directory), Etcd(directory)
    followers = [start(site, etcd, "b")]
    site.wait_for_route("a")
    leader = start(site, etcd, "a", *site.bucket_settings())
    skylark.wait_for("a", lambda: find_member(read_record(etcd), "a").get("inSync"), every=0.2)
    leader_id = find_member(read_record(etcd), "a")["id"]
    old_leader = f"{skylark.HOST}:{PORTS['b']}"
    site.admin.retry("replica", "transfer", leader_id, "--broker", old_leader, every=0.5)
    full_disk = "diskSpaceWarningLevelRatio=10"
    followers.append(start(site, etcd, "c", *site.bucket_settings(), full_disk))
    skylark.wait_for("the flags", lambda: has_flags(read_record(etcd)), 90, 0.5)
    for replica in *followers, leader:
        replica.kill()
    for name in FLAGS:
        shutil.rmtree(site.data / name)
    return {"etcd": contents.read_etcd(etcd)}


def check(binary: Path, directory: Path, expected: dict) -> None:
    """Only a replica itself clears its flags, so the record of the next election still has them."""
    site, etcd = Site(binary, directory), contents.start_etcd(directory, expected["etcd"])
    epoch = read_record(etcd)["epoch"]
    start(site, etcd, "a", *site.bucket_settings())
    skylark.wait_for("an election", lambda: read_record(etcd)["epoch"] > epoch, every=0.2)
    assert has_flags(read_record(etcd)), read_record(etcd)

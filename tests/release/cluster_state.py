"""A managed cluster with its etcd and backup. Group a is active, b is fenced, and c is removed."""

import json
import shutil
from pathlib import Path

from kit import mqtt_site, security, servers, skylark
from kit.admin import credentials
from kit.etcd_server import Etcd

from release import contents
from release.fixed_site import PORTS, Site, check_ann, resume

ROTATED = security.User(security.ADMIN.name, "rotated-secret")
GET_MEMBERS, GET_TOPIC_LAYOUT, GET_DRAIN_STATUS, DRAIN_BROKER_GROUP = 90111, 90131, 90141, 90142
ATTRIBUTES = "+dedup.window=60,+reserve.bytes=1000000000,+reserve.until.consumed=true"
DEFINITIONS = """group create billing --retry-max-times 7; broker config set popPollingSize 777;
    quota set --topic Orders --messages-in 5000; webhook create shop --topic Orders;
    topic resize Fifo --queues 3 --route-poll 0 --yes; topic resize Orders --queues 1 --yes"""


def start_group(site: Site, etcd: Etcd, name: str) -> skylark.Process:
    keys = *etcd.broker_settings(), *site.bucket_settings(), "minInSyncReplicas=1"
    return site.broker(name, *keys, "replicaHandoverMillis=0")


def query(site: Site, address: object, code: int, **fields: str) -> dict:
    with site.connect(address) as call:
        return json.loads(call(code, fields)[1])


def export(site: Site) -> list[str]:
    return site.admin("cluster", "export")["yaml"].splitlines()


def describe(site: Site) -> dict:
    layout = query(site, PORTS["a"], GET_TOPIC_LAYOUT, topic="Fifo")
    return {
        "layout": {name: layout[name] for name in ("layout", "openCuts", "unfinishedGroups")},
        "drain": query(site, PORTS["b"], GET_DRAIN_STATUS)["state"],
        "bodies": {topic: site.bodies(topic) for topic in ("Orders", "Fifo")},
    }


def write_definitions(site: Site) -> None:
    site.add_ann()
    site.create_topic("Orders", 2, "--attributes", ATTRIBUTES, brokers=2)
    site.create_topic("Fifo", 1, "--type", "FIFO", brokers=2)
    site.create_topic("Timers", 1, brokers=2)
    for topic, queue_id, group in ("Orders", 1, "a"), ("Orders", 0, "b"), ("Fifo", 0, "a"):
        site.send(topic, [f"{topic}-{group}"], queue_id, group)
    for command in DEFINITIONS.split(";"):
        site.admin(*command.split())
    site.commit("billing", "Orders", 0, 1)
    site.commit("billing", "Fifo", 0)


def fence_b(site: Site) -> None:
    """Its timer and its MQTT sessions move to a. Its unconsumed message keeps it fenced."""
    site.send("Timers", ["moved"], 0, "b", properties={"TIMER_DELAY_SEC": 3600})
    reader = resume("reader")
    reader.subscribe("meter", 1)
    reader.disconnect()
    resume("writer").publish("meter", b"queued", 1)
    with site.connect(PORTS["a"]) as call:
        call(DRAIN_BROKER_GROUP, {"name": "b", "routePollMillis": 0})

    def blockers() -> set[str]:
        kinds = {row["kind"] for row in query(site, PORTS["b"], GET_DRAIN_STATUS)["blockers"]}
        return kinds - {"retention", "tiered_history"}  # A fixture's messages never expire.

    skylark.wait_for("the moves", lambda: blockers() == {"lag"}, 60, 0.5)


def write(binary: Path, directory: Path) -> dict:
    site, etcd = Site(binary, directory), Etcd(directory)
    for name in "abc":
        last = start_group(site, etcd, name)
        site.wait_for_route(name)
    site.admin("broker", "drain", "c", "--yes", "--route-poll", 0)
    site.admin("broker", "remove", "c", "--yes")
    last.kill()
    write_definitions(site)
    site.gateway("mqttBrokerName=b")
    fence_b(site)
    site.admin("user", "update", ROTATED.name, "--password", ROTATED.password)
    site.user, site.admin.env = ROTATED, credentials(ROTATED)
    skylark.wait_for("the proxy's file", (site.data / "proxy/proxy/innerUser.json").exists)
    expected = {"state": describe(site), "definitions": export(site)}
    site.wait_for_backup()
    for process in set(skylark.started) - set(etcd.members):
        process.kill()
    site.restore("a", site.data / "restored/a")
    return expected | {"etcd": contents.read_etcd(etcd)}


def check_state(site: Site, expected: dict) -> None:
    lines = iter(export(site))  # Later versions may add lines.
    for line in expected["definitions"]:
        assert line in lines, (line, export(site))
    contents.expect_subset(expected["state"], describe(site), "state")
    check_ann()
    site.gateway("mqttBrokerName=b")  # Its configured password has expired.
    assert mqtt_site.payloads(resume("reader").drain()) == [b"queued"]
    skylark.wait_for("the timer", lambda: site.read("Timers")["a", 0], every=0.1)
    assert site.bodies("Timers") == ["moved"]
    site.admin("group", "create", "later")


def start_groups(site: Site, etcd: Etcd) -> None:
    for name in "ab":
        start_group(site, etcd, name)
    site.wait_for_route("Orders", 2)


def check(binary: Path, directory: Path, expected: dict) -> None:
    site, etcd = Site(binary, directory, ROTATED), contents.start_etcd(directory, expected["etcd"])
    members = query(site, site.namesrv, GET_MEMBERS)["members"]
    assert sorted(row["name"] for row in members if row["kind"] == "broker") == ["a", "b"], members
    start_groups(site, etcd)
    check_state(site, expected)
    site.commit("billing", "Orders", 1, 1)
    skylark.wait_for(
        "the retired queue's end", lambda: site.route("Orders")["a"][1] == 1, every=0.2
    )
    servers.wait_for_output(start_group(site, etcd, "c"), "failover.group_removed")
    assert not site.route("c")


def check_restored(binary: Path, directory: Path, expected: dict) -> None:
    """etcd is lost. The release has restored group a, and this build restores b."""
    site = Site(binary, directory, ROTATED)
    for name in "ab":
        shutil.rmtree(site.store(name))
    (site.data / "restored/a").rename(site.store("a"))
    (site.store("a") / "take-over").touch()
    site.restore("b", site.store("b"))
    start_groups(site, Etcd(directory))
    site.admin.retry("cluster", "repair", "--yes", every=0.5)
    check_state(site, expected)

"""A stopped master with two shards, and its slave with an offset that the master lacks."""

from pathlib import Path

from kit import skylark

from release import contents
from release.fixed_site import PORTS, Site, check_ann, pull

MASTER = "shards=2", "brokerRole=ASYNC_MASTER", "totalReplicas=2"
SLAVE = "brokerName=a", "brokerRole=SLAVE", "brokerId=1", "haSyncMetadataInterval=200"
SLAVE += ("slaveReadEnable=true",)
QUEUE = {"consumerGroup": "billing", "topic": "Orders", "queueId": 0}


def write(binary: Path, directory: Path) -> dict:
    site = Site(binary, directory)
    master = site.broker("a", *MASTER)
    site.wait_for_route("DefaultCluster", 2)
    site.add_ann()
    site.create_topic("Orders", 1, brokers=2)
    site.admin("group", "create", "billing")
    site.admin("broker", "config", "set", "popPollingSize", 777)
    site.send("Orders", ["one", "two", "three"])
    site.commit("billing", "Orders", 1)
    slave = site.broker("b", *SLAVE)
    with site.connect(PORTS["b"]) as call:
        skylark.wait_for(
            "the copy", lambda: "'1'" in str(call(contents.QUERY_OFFSET, QUEUE, expect=None))
        )
        assert master.stop()
        pull(call, "Orders", 1)
        call(contents.UPDATE_OFFSET, QUEUE | {"commitOffset": 3})
    assert slave.stop()
    return {}


def check(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    site.broker("b", *SLAVE)
    setting = site.admin(
        "broker", "config", "get", "popPollingSize", "-b", f"127.0.0.1:{PORTS['b']}"
    )
    assert setting["config"][0]["value"] == "777", setting
    master = site.broker("a", *MASTER)
    site.wait_for_route("Orders", 2)
    assert "shard.definitions_changed" not in master.log.read_text()
    check_ann()
    assert site.bodies("Orders") == ["one", "two", "three"]
    skylark.wait_for(
        "the slave's offset", lambda: site.committed("billing", "Orders") == 3, every=0.1
    )

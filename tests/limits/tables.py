"""Tables that are larger than a frame: registrations, lists, and copies to other brokers."""

import json
import pathlib
import re
import shutil

from kit import java_server, pair, replica_group, servers, suite
from kit.remoting import topic_fields
from limits.bridges import define, start_source
from limits.harness import (
    COMMIT,
    CREATE_GROUP,
    CREATE_TOPIC,
    Client,
    PATIENCE_S,
    ROUTE,
    SET_CONFIG,
    names,
    scenario,
    wait_for,
)

QUERY_OFFSET, WIPE_WRITE_PERMISSION, GET_TOPIC = 14, 205, 351
ALL_TOPICS, ALL_GROUPS, DELETE_TOPIC, DELETE_ROUTE = 21, 201, 215, 216
LONG_NAMES = names(50000, 120)


def permissions(name_server, topics):
    """Returns those of about 100 of the topics; None stands for a missing route."""
    found = set()
    for topic in [*topics[:: len(topics) // 100], topics[-1]]:
        reply = name_server.ask(ROUTE, {"topic": topic, "acceptStandardJsonOnly": "true"})
        found.add(None if reply.code else json.loads(reply.body)["queueDatas"][0]["perm"])
    return found


def wait_for_routes(name_server, topics, permission=6):
    wait_for("the routes", lambda: permissions(name_server, topics) == {permission})


def check_registration(site, name_server):
    site.create_topics(LONG_NAMES)
    for permission in 4, 6:
        site.must(SET_CONFIG, body=b"brokerPermission=%d" % permission)
        wait_for_routes(name_server, LONG_NAMES, permission)


@suite.quick
@scenario("deleteTopicWithBrokerRegistration=true")
def many_topics_keep_their_routes(site):
    check_registration(site, site.names)
    site.restart()
    wait_for_routes(site.names, LONG_NAMES)
    assert {row["topic"] for row in site.admin("topic", "list")["topics"]} >= set(LONG_NAMES)
    site.must(DELETE_TOPIC, {"topic": LONG_NAMES[0]})
    wait_for("the end of its route", lambda: site.names.ask(ROUTE, {"topic": LONG_NAMES[0]}).code)
    assert permissions(site.names, LONG_NAMES[1:]) == {6}


@scenario("registerNameServerPeriod=10000", "enableSingleTopicRegister=true")
def a_registration_in_parts_leaves_a_wiped_permission(site):
    site.create_topics(LONG_NAMES)
    wait_for_routes(site.names, LONG_NAMES)
    site.names.must(WIPE_WRITE_PERMISSION, {"brokerName": "b"})
    site.names.must(DELETE_ROUTE, {"topic": LONG_NAMES[-1]})
    wait_for("the next round", lambda: not site.names.ask(ROUTE, {"topic": LONG_NAMES[-1]}).code)
    assert permissions(site.names, LONG_NAMES[:-1]) == {4}


@suite.case
def a_java_name_server_takes_a_registration_in_parts(binary, directory):
    if not shutil.which("java") or not list(pathlib.Path(pair.REF_DIR).glob("lib/*namesrv*")):
        raise suite.Skip("Java or the jars of Apache RocketMQ are missing")
    names = java_server.start_namesrv(directory, "deleteTopicWithBrokerRegistration=true")
    settings = f"namesrvAddr={names.namesrv}", "enableSingleTopicRegister=true"
    broker = servers.start(binary, directory, "broker", *settings)
    check_registration(Client(broker.broker_port), Client(names.namesrv_port))


def own_count(site, code, table):
    return len(json.loads(site.must(code, {"topicSeq": 0, "groupSeq": 0}).body)[table])


def fill_topics(site, length):
    topics = names(500000 - own_count(site, ALL_TOPICS, "topicConfigTable"), length)
    site.create_topics(topics)
    assert site.ask(CREATE_TOPIC, topic_fields("more")).code == 29
    return topics


def fill_groups(site, length):
    groups = names(200000 - own_count(site, ALL_GROUPS, "subscriptionGroupTable"), length)
    site.create_groups(groups)
    assert "200000" in site.ask(CREATE_GROUP, body={"groupName": "more"}).remark
    for at in range(0, len(groups), 20000):
        assert site.join("c", {"T": "*"}, groups[at : at + 20000]).code == 0
    return groups


def check_full_broker(site, length):
    topics, groups = fill_topics(site, length), fill_groups(site, min(length, 120))
    site.restart()
    wait_for_routes(site.names, topics + [f"%RETRY%{group}" for group in groups])
    assert site.send(topic=topics[-1]).code == 0
    assert {row["topic"] for row in site.admin("topic", "list")["topics"]} >= set(topics)
    assert {row["group"] for row in site.admin("group", "list")["groups"]} >= set(groups)
    checks = json.loads(site.admin.run("doctor", "--json").stdout)["checks"]
    verdicts = {row["check"]: row["verdict"] for row in checks}
    assert "not checked" not in verdicts and verdicts["routes"] == "fine", checks
    assert any("only 20000 of" in row["finding"] for row in checks), checks
    assert verdicts["topic count"] == verdicts["group count"] == "look"


@scenario()
def most_topics_and_groups(site):
    check_full_broker(site, 21)


@scenario(heavy=True)
def full_broker_with_the_longest_names(site):
    check_full_broker(site, 127)


def fill_tables(broker):
    """Makes the topics, groups and offsets exceed a frame each. Returns the last queue."""
    groups = names(70000, 120)
    broker.create_topics(LONG_NAMES)
    broker.create_groups(groups)
    broker.fill(1, LONG_NAMES[-1])
    queues = [{"topic": LONG_NAMES[-1], "queueId": 0, "consumerGroup": group} for group in groups]
    broker.must_all(COMMIT, [(queue | {"commitOffset": 1}, b"") for queue in queues])
    return queues[-1]


def wait_for_tables(broker, queue):
    wait_for("the offset", lambda: broker.ask(QUERY_OFFSET, queue).fields.get("offset") == "1")
    wait_for("the topic", lambda: not broker.ask(GET_TOPIC, queue).code)


@suite.case
def a_slave_copies_large_tables(binary, directory):
    namesrv = pair.start_namesrv(binary, directory)
    master = pair.Broker(binary, directory, namesrv).start(["brokerRole=ASYNC_MASTER"])
    queue = fill_tables(Client(master.port))
    wait_for_tables(Client(pair.Broker(binary, directory, namesrv).start(pair.SLAVE).port), queue)


@scenario()
def a_mirror_reads_large_tables(site):
    source, spec = start_source(site)
    queue = fill_tables(source)
    assert not define(
        site, "mirror", spec | {"topics": [queue["topic"]], "groups": [queue["consumerGroup"]]}, "m"
    )
    wait_for("the message", lambda: site.count(queue["topic"]))
    wait_for(
        "a round without errors", lambda: site.admin("mirror", "status", "m")["state"] == "running"
    )


def check_takeover(binary, directory, topics, groups, settings=()):
    """Returns the size of the metadata files that the successor has loaded."""
    group = replica_group.Group(binary, directory, settings)
    leader = group.start()
    epoch, client = leader.status()["epoch"], Client(leader.process.broker_port)
    client.create_groups(groups)
    client.create_topics(topics)
    assert group.wait_until_in_sync(seconds=PATIENCE_S).status(PATIENCE_S)["epoch"] == epoch
    leader.kill()
    successor = group.wait_until_in_sync(group.others(leader), PATIENCE_S, 0.5)
    client = Client(successor.process.broker_port)
    client.must(GET_TOPIC, {"topic": topics[-1]})
    wait_for("a change", lambda: not client.ask(CREATE_GROUP, body={"groupName": "G"}).code)
    assert client.send(topic=topics[-1]).code == 0
    wait_for_routes(Client(group.names.namesrv_port), topics)
    assert successor.status(PATIENCE_S)["epoch"] == epoch + 1
    return int(re.findall(r"state.restored source=log bytes=(\d+)", successor.log())[-1])


@suite.case
def a_follower_takes_over_a_large_table(binary, directory):
    check_takeover(binary, directory, LONG_NAMES, names(5000))


@suite.heavy_case
def a_follower_takes_over_the_largest_state(binary, directory):
    advised = ["replicaSilenceMillis=10000", "slaveTimeout=20000"]  # See docs/reference/limits.md.
    assert check_takeover(binary, directory, names(499900, 127), names(140000), advised) > 256 << 20

"""Every route answers, shows a command that does the same, and reads without changing."""

import itertools
import json
import re

from kit import replica_group, skylark, suite
from kit.managed_cluster import ManagedCluster

from api_cases import examples, messaging, operating, site
from api_cases.client import Client, quote

# Members that differ between two runs of a command, or that only the API adds.
VOLATILE = re.compile(
    r"command|page|.*[cC]ursor|time|timestamp|.*T[Pp][Ss]|tps|lagMs|hours|history|.*[dD]iskRatio|"
    r"sendLatencyP99Ms|finding|facts|sentence|timer(Read|Offset)Behind|pageCacheLockTimeMills"
)
GET_GROUP_CONFIG = 352
MISSING = {"Orders": "NoTopic", "billing": "nogroup", "alice": "nouser", "broker-a": "nobroker"}
MISSING |= {"old-site": "nomirror", "red-orders": "norule", "pushes": "nowebhook"}


def without_volatile(value):
    if isinstance(value, list):
        return [without_volatile(element) for element in value]
    if isinstance(value, dict):
        return {k: without_volatile(v) for k, v in value.items() if not VOLATILE.fullmatch(k)}
    return value


def change(cluster, method, target, body, status):
    """Returns the answer after the change is complete and visible."""
    answer = cluster.api.expect(
        status, method, target.format_map(cluster.names), cluster.filled(body)
    )
    if status == 202:
        operation = cluster.api.wait_for_operation(answer)
        assert operation["state"] == "done", operation
    if (method, target) == ("POST", "/topics"):
        cluster.wait_for_topic(body["topic"])
    return answer


def with_missing_names(cluster, target):
    """Yields the target with each combination of its names replaced by ones that do not exist."""
    pairs = MISSING | {"{message}": site.unique_key()}
    present = [name for name in pairs if name in target]
    for count in range(len(present) + 1):
        for chosen in itertools.combinations(present, count):
            changed = target
            for name in chosen:
                changed = changed.replace(name, pairs[name])
            yield changed.format_map(cluster.names)


def expect_reads_to_change_nothing(cluster, api):
    """Returns the status of each request that named something missing."""
    before, statuses = cluster.state(), {}
    for example in examples.READS:
        for number, target in enumerate(with_missing_names(cluster, example)):
            status = api.call("GET", target).status
            cluster.expect_state(before, f"GET {target}")
            if number:
                statuses[target] = status
    described = {o["operationId"] for method, _, o in cluster.api.operations() if method == "GET"}
    tried = {cluster.api.find_operation("GET", t)["operationId"] for t in examples.READS}
    tried |= operating.READS
    assert described - tried == {"getOpenApi", "getOperation"}, described - tried
    return statuses


@suite.quick
@suite.case
def every_route_answers_as_documented(binary, directory):
    cluster = site.start_filled(binary, directory)
    api = cluster.api
    for target in examples.READS:
        api.expect(200, "GET", target.format_map(cluster.names))
    for example in [*examples.TRIALS, *examples.CHANGES]:
        change(cluster, *example)
    (operation,) = api.get("/operations")["operations"]
    assert (operation["done"], operation["total"], operation["group"]) == (3, 3, "billing")
    path = f"/operations/{operation['id']}"
    assert api.expect(200, "POST", f"{path}/cancel")["operation"]["state"] == "done"
    api.expect(200, "DELETE", path)
    api.expect(404, "GET", path)
    api.expect(200, "POST", "/session", {"username": "anyone", "password": "anything"})
    api.expect(200, "DELETE", "/session")
    messaging.call_each_route(cluster)
    operating.call_each_route(cluster)
    untried = {operation["operationId"] for *_, operation in api.operations()} - api.succeeded
    untried -= {"startDrain", "cancelDrain", "removeBrokerGroup"}  # See the next case.
    assert untried == {"getOpenApi", "transferLeadership", "replaceReplicas"}, untried
    cluster.stop()


@suite.case
def drains_and_removes_a_broker_group(binary, directory):
    cluster = ManagedCluster(binary, directory).start("a", "b")
    cluster.client.create_topic("Orders", 1, "--type", "FIFO", brokers=2)
    cluster.client.send("Orders", ["one"])
    api = Client(site.start_console(binary, directory, cluster.namesrv).console_port)
    group, drain = "/broker-groups/a", "/broker-groups/a/drain"
    api.expect(404, "POST", "/broker-groups/nobroker/drain", {})
    for path, body in (drain, {}), ("/topics/Orders/resize", {"queues": 2}):
        assert "allowPause" in api.expect(409, "POST", path, body)["error"]["message"]
    assert api.expect(200, "POST", drain, {"allowPause": True})["state"] == "draining"
    api.expect(200, "DELETE", drain)
    assert api.get(drain)["state"] == "active"
    api.expect(200, "POST", drain, {"routePoll": 0})
    skylark.wait_for("the fence", lambda: api.get(drain)["state"] == "fenced")
    api.expect(409, "DELETE", group)
    api.expect(200, "DELETE", f"{group}?giveUp=1")
    api.expect(404, "GET", drain)


@suite.case
def transfers_the_leadership_of_a_failover_group(binary, directory):
    group = replica_group.Group(binary, directory)
    leader = group.start()
    api = Client(site.start_console(binary, directory, group.namesrv).console_port)
    replicas = api.get("/replicas")["replicas"]
    chosen = next(row for row in replicas if row["brokerAddr"] != leader.address)
    path = f"/replicas/{quote(chosen['brokerName'])}/transfer"
    api.expect(404, "POST", "/replicas/nobroker/transfer", {})
    api.expect(409, "POST", path, {"id": 99})
    assert api.expect(200, "POST", path, {"id": chosen["id"]})["leaderId"] == chosen["id"]
    assert group.wait_for_successor(leader).address == chosen["brokerAddr"]
    names = {"old": leader.address, "with": chosen["brokerAddr"], "routePoll": 0}
    started = api.expect(202, "POST", path.replace("/transfer", "/replace"), names)
    assert api.wait_for_operation(started)["state"] == "done"
    assert not api.get("/can-stop", address=chosen["brokerAddr"])["canStop"]


@suite.quick
@suite.case
def no_get_changes_anything(binary, directory):
    cluster = site.start_filled(binary, directory)
    for target, status in expect_reads_to_change_nothing(cluster, cluster.api).items():
        is_in_path = any(name in target.split("?")[0] for name in MISSING.values())
        may_be_empty = not is_in_path or target.startswith("/dead-letters/")
        assert status == 404 or (status == 200 and may_be_empty), (target, status)
    before = cluster.state()
    cluster.request(GET_GROUP_CONFIG, {"group": "nogroup"})
    assert cluster.state() != before, "the comparison misses a group that a read has created"
    cluster.stop()


@suite.case
def shown_commands_read_the_same(binary, directory):
    cluster = site.start_filled(binary, directory)
    for example in examples.READS:
        shown = cluster.api.expect(200, "GET", example.format_map(cluster.names))
        if isinstance(shown, bytes) or "command" not in shown:
            continue
        printed = json.loads(cluster.run_shown(shown["command"]))
        assert without_volatile(printed) == without_volatile(shown), (printed, shown)
    cluster.stop()


def summarize(cluster):
    """The state of a site, without its addresses, ids and times."""
    state = cluster.state()
    topics = json.loads(state["topics"])["topicConfigTable"]
    groups = json.loads(state["groups"])["subscriptionGroupTable"]
    if group := groups.get("fresh"):
        for key in group["attributes"]:
            if key.startswith("excluded."):
                group["attributes"][key] = "the time of the command"
    return {
        "topic": topics.get("Fresh"),
        "group": group,
        "offsets": sorted(state["offsets"]),
        "users": state["users"],
        "permissions": state["permissions"],
        "bridges": [
            (d["kind"], d["name"], d["paused"], d["spec"] | {"namesrv": None})
            for d in json.loads(state["bridges"])["bridges"]
        ],
        "sessions": [row["clientId"] for row in cluster.api.get("/mqtt/sessions")["sessions"]],
        "key": re.findall(rb"fileReservedTime=.*", state["config"]),
        "classes": len(cluster.api.get("/groups/split/classes")["classes"]),
        "messages": sorted(
            (row["preview"], row["tags"] or "", row["keys"] or "")
            for row in cluster.api.get("/topics/Orders/messages")["messages"]
        ),
    }


@suite.case
def shown_commands_change_the_same(binary, directory):
    (directory / "second").mkdir()
    first = site.start_filled(binary, directory)
    second = site.start_filled(binary, directory / "second")
    (second.directory / "FILE").write_text("bob-secret\n")
    for example in examples.CHANGES:
        command = change(first, *example)["command"].replace(first.namesrv, second.namesrv)
        for name, value in first.names.items():
            command = command.replace(value, second.names[name])
        second.run_shown(command)
        if example[:2] == ("POST", "/topics"):
            second.wait_for_topic("Fresh")
        assert summarize(first) == summarize(second), (command, summarize(first), summarize(second))


def status_on_java(target, usual):
    """The broker has its default of no store for users, and finds no waiting message by msgId."""
    if "{delayed}" in target or "{half}" in target or "/exclusions?" in target:
        return 404
    lacking = r"/(users|permissions|audit|timers/|transactions|groups/\w+/classes"
    lacking += r"|why/(?!group|queue)|mirrors|rules|webhooks|mqtt)"
    is_lacking = re.match(lacking, target)
    return (
        501
        if is_lacking or re.search(r"/(dismiss|history|resize|drain|exclusions)\b", target)
        else usual
    )


@suite.case
def serves_a_java_cluster(binary, directory):
    cluster = site.start_java(binary, directory).fill()
    cluster.names["class"] = "0" * 16
    for target in examples.READS:
        cluster.api.expect(status_on_java(target, 200), "GET", target.format_map(cluster.names))
    overview = cluster.api.get("/overview", history="true")
    assert (overview["lag"], overview["sendLatencyP99Ms"], overview["history"]) == (2, None, [])
    config = cluster.api.get(f"/brokers/{cluster.broker}/config", q="fileReservedTime")["config"]
    assert [(row["value"], row["live"]) for row in config] == [("72", None)], config
    expect_reads_to_change_nothing(cluster, cluster.api)
    for method, target, body, status in examples.CHANGES:
        expected = 501 if target.startswith("/quotas") else status_on_java(target, status)
        change(cluster, method, target, body, expected)
    cluster.stop()

"""Writes and checks a store with a mirror, a rule, a webhook and two subscription classes."""

import json
import re
import time
import urllib.request

from kit import skylark
from kit.node import Node

from release import contents

SETTINGS = """brokerName=fixture mappedFileSizeCommitLog=65536 mappedFileSizeConsumeQueue=2000
    maxHashSlotNum=100 maxIndexNum=1000 fileReservedTime=1000000 cleanFileForciblyEnable=false
    mappedFileSizeTimerLog=4096 flushConsumerOffsetInterval=1000""".split()
FIELDS = "name createdMs paused topic tag tags targetTopic maxAttempts topics maxRate"
DEFINITIONS = """topic create Orders --queues 1; topic create Copies --queues 1;
    group create split --consistency isolate;
    rule create copy --topic Orders --tags a --target-topic Copies --max-attempts 5;
    mirror create old --source-namesrv 127.0.0.1:1 --topics Old* --max-rate 7 --paused"""


def post(node, path, body):
    headers = {"Content-Type": "application/json"}
    request = urllib.request.Request(
        node.process.console + path, json.dumps(body).encode(), headers
    )
    with urllib.request.urlopen(request, timeout=60) as response:
        return json.load(response)


def consume(node, tag):
    request = {"topic": "Orders", "tags": tag, "maxMessages": 32}
    messages = post(node, "/api/v1/groups/split/receive", request)["messages"]
    for message in messages:
        post(node, "/api/v1/groups/split/acknowledge", {"handles": [message["handle"]]})
    return [message["body"] for message in messages]


def send(node, *bodies):
    for body in bodies:
        node.send("Orders", body.encode(), {"TAGS": body[0], "UNIQ_KEY": body})


def definitions(node):
    names = {"rule": "copy", "mirror": "old", "webhook": "shop"}
    statuses = [node.admin(kind, "status", name) for kind, name in names.items()]
    return [{name: s[name] for name in FIELDS.split() if name in s} for s in statuses]


def write(binary, directory):
    # No class may be gone at the kill, or it would expire before the fixture is opened.
    settings = [*SETTINGS, "subscriptionClassGraceMillis=600000"]
    node = Node(binary, directory, settings, console=True)
    for command in DEFINITIONS.split(";"):
        node.admin(*command.split())
    created = json.dumps(node.admin("webhook", "create", "shop", "--topic", "Orders", "--tag", "a"))
    assert consume(node, "a") == consume(node, "b") == []
    send(node, "a1", "b1")
    assert consume(node, "a") == ["a1"]
    skylark.wait_for("the copy", lambda: contents.bodies(node, "Copies") == ["a1"])
    node.admin("rule", "pause", "copy")
    send(node, "a2", "b2")
    time.sleep(15)  # Offsets and acknowledgements are saved at intervals.
    expected = {"settings": settings, "definitions": definitions(node)}
    contents.end_writers(node.process)
    return expected | {"webhook": re.search(r'/api/v1/topics/[^"]*', created)[0]}


def check(binary, fixture, directory):
    """Returns the expected definitions and those found."""
    expected = contents.unpack(fixture, directory)
    node = Node(binary, directory, expected["settings"], console=True)
    found = definitions(node)
    assert (consume(node, "a"), consume(node, "b")) == (["a2"], ["b1", "b2"])
    post(node, expected["webhook"], 3)
    node.admin("rule", "resume", "copy")
    skylark.wait_for("the copies", lambda: len(contents.bodies(node, "Copies")) >= 3)
    assert sorted(contents.bodies(node, "Copies")) == ["3", "a1", "a2"]
    return expected["definitions"], found

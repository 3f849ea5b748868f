"""Leaves every kind of MQTT state in a server, and checks it: for the fixture of format version 3.

Each part is written twice: before the last checkpoint, and after it.
"""

from kit import servers, skylark
from kit.node import Node
from mqtt import brokers, wire

from release import contents

FOR_EVER = 0xFFFFFFFF
PROPERTIES = {"content_type": "text/plain", "user": [("unit", "°C"), ("unit", "K")]}
SETTINGS = [
    "brokerName=fixture",
    "bindAddress=127.0.0.1",
    "mappedFileSizeCommitLog=65536",
    "mappedFileSizeConsumeQueue=2000",
    "maxHashSlotNum=100",
    "maxIndexNum=1000",
    "fileReservedTime=1000000",
    "cleanFileForciblyEnable=false",
    f"mqttMaxSessionExpirySeconds={FOR_EVER}",
    "mqttRecoveryGraceMillis=0",
]


def resume(port, client_id):
    return wire.Client(port, client_id, clean=False, properties={"session_expiry": FOR_EVER})


def write_part(node, port, part):
    """Returns the packet ids in flight, and the connections that must be open at the kill."""
    reader, writer, member = (resume(port, f"{part}-{n}") for n in ("reader", "writer", "member"))
    reader.subscribe(f"dev/{part}/+", 2, {"subscription_ids": 7})
    member.subscribe(f"$share/group/shared/{part}", 1)
    member.disconnect()
    watcher = resume(port, f"{part}-watcher")
    watcher.subscribe(f"will/{part}", 1)
    watcher.disconnect()

    for name, qos in ("released", 2), ("sent1", 1), ("sent2", 2):
        writer.publish(f"dev/{part}/{name}", name, qos)
    ids = [message.id for message in reader.messages(3, acknowledge=False)]
    reader.send(wire.ack(wire.PUBREC, ids[0]))
    reader.reply(wire.PUBREL, ids[0])
    reader.disconnect()

    writer.publish(f"dev/{part}/queued", "queued", 1, properties=PROPERTIES)
    node.send("dev", b"produced", {"originMqttTopic": f"dev/{part}/produced"})
    writer.publish(f"shared/{part}", "shared", 1)
    writer.publish(f"retained/{part}", "retained", 1, retain=True, properties=PROPERTIES)
    writer.send(wire.publish(wire.V5, f"dev/{part}/unreleased", "unreleased", 2, id=77))
    writer.reply(wire.PUBREC, 77)
    mortal = wire.Client(port, f"{part}-mortal", will=wire.Will(f"will/{part}", "will", 1))
    return ids, [writer, mortal]


def count_markers(directory):
    entries = (
        directory / "data/store/consumequeue/rmq_sys_skylark_mqtt/1" / ("0" * 20)
    ).read_bytes()
    return sum(any(entries[at : at + 20]) for at in range(0, len(entries), 20))


def write(binary, directory):
    """Kills the server. Returns the contents of expected.json."""
    port, mqtt = brokers.mqtt_settings()
    node = Node(binary, directory, [*SETTINGS, *mqtt])
    servers.create_topic(node.caller, "dev")
    old_ids, old_clients = write_part(node, port, "checkpoint")
    for _ in range(2):
        node.send("Filler", b"x" * 40000)  # The second one begins a file, and so a checkpoint.
    skylark.wait_for("the checkpoint", lambda: count_markers(directory) == 2)
    new_ids, new_clients = write_part(node, port, "journal")
    expected = {"settings": SETTINGS, "ids": {"checkpoint": old_ids, "journal": new_ids}}
    expected["records"] = contents.read_queue(node, "dev", 0)
    contents.end_writers(node.process)
    for client in old_clients + new_clients:
        client.close()
    return expected


def describe(messages):
    return [(message.payload.decode(), message.qos, message.dup) for message in messages]


def check_part(port, part, ids):
    writer = resume(port, f"{part}-writer")
    writer.send(wire.publish(wire.V5, f"dev/{part}/unreleased", "unreleased", 2, id=77, dup=True))
    writer.reply(wire.PUBREC, 77)
    writer.send(wire.ack(wire.PUBREL, 77))
    assert writer.reply(wire.PUBCOMP, 77).reason == 0
    writer.subscribe(f"retained/{part}", 1)
    (retained,) = writer.drain()
    assert retained.payload == b"retained" and retained.properties == PROPERTIES, retained
    writer.publish(f"dev/{part}/new", "new", 1)

    reader = resume(port, f"{part}-reader")
    reader.reply(wire.PUBREL, ids[0])
    found = reader.drain()
    resent = [("sent1", 1, True), ("sent2", 2, True)]
    queued = [("queued", 1), ("produced", 2), ("unreleased", 2), ("new", 1)]
    assert describe(found) == resent + [(*message, False) for message in queued], found
    assert [message.id for message in found[:2]] == ids[1:], found
    assert found[2].properties == PROPERTIES | {"subscription_ids": [7]}, found[2]

    assert describe(resume(port, f"{part}-member").drain()) == [("shared", 1, False)]
    assert resume(port, f"{part}-watcher").message().payload == b"will"


def check(binary, fixture, directory):
    """Returns the records of the topic `dev` that the fixture had, and those that it has."""
    port, mqtt = brokers.mqtt_settings()
    node, expected = contents.open_fixture(binary, fixture, directory, mqtt)
    records = contents.read_queue(node, "dev", 0)
    for part, ids in expected["ids"].items():
        check_part(port, part, ids)
    assert "mqtt.session_broker_recorded" not in node.process.log.read_text()
    return expected["records"], records

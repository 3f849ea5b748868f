"""A session broker with messages of its MQTT outbox and feed that only the tier has.

Broker b has the topic `far`. It has fed one message to a, and was down for a later publish.
"""

from pathlib import Path

from kit import mqtt_site, skylark
from kit.node import run

from release import contents
from release.fixed_site import PORTS, Site, resume
from release.tier_state import CLEANING, FILE_SIZE, push_out
from release.waiting_state import expect_bodies

FED, PUBLISHED = "from-a-producer", "from-a-device"


def start(site: Site, *settings: str) -> tuple[skylark.Process, skylark.Process]:
    tier, _ = site.bucket_settings()
    brokers = site.broker("a", tier, FILE_SIZE, *settings), site.broker("b")
    for name in "ab":
        site.wait_for_route(name)
    return brokers


def is_on_disk(site: Site, body: str) -> bool:
    return any(body.encode() in path.read_bytes() for path in site.store("a").glob("commitlog/0*"))


def write(binary: Path, directory: Path) -> dict:
    site = Site(binary, directory)
    a, b = start(site, *CLEANING, "tieredStoreFileReservedTime=876000")
    for topic, name in ("Filler", "a"), ("far", "b"):
        site.create_topic(topic, 1, "-b", f"{skylark.HOST}:{PORTS[name]}")
    site.gateway("mqttBrokerName=a")
    writer, reader = resume("writer", site.user), resume("reader", site.user)
    writer.publish("far/1", "first", 1)
    expect_bodies(site, "far", "first")
    reader.subscribe("far/#", 1)
    reader.disconnect()
    site.send("far", [FED], properties={"originMqttTopic": "far/1"})
    skylark.wait_for("the feed", lambda: is_on_disk(site, FED), every=0.1)
    assert b.stop()  # It saves the feed's position, and will not repeat the message.
    writer.publish("far/1", PUBLISHED, 1)
    push_out(site, 6)
    contents.end_writers(a)
    run(binary, "store", "take-over", site.store("a"))  # Unpacking makes it a copy.
    return {}


def check(binary: Path, directory: Path, expected: dict) -> None:
    site = Site(binary, directory)
    assert not is_on_disk(site, FED) and not is_on_disk(site, PUBLISHED)
    start(site, "tieredStoreFileReservedTime=876000")
    site.gateway("mqttBrokerName=a")
    queued = mqtt_site.payloads(resume("reader", site.user).messages(2))
    assert queued == [FED.encode(), PUBLISHED.encode()], queued
    skylark.wait_for("the outbox", lambda: PUBLISHED in site.bodies("far"), every=0.1)

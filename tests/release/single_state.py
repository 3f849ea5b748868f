"""A single broker with quotas, paged MQTT queues, marked dead letters, and owned transactions."""

import time
from pathlib import Path

from kit import mqtt_site, remoting, security, skylark

from release import clock, contents
from release.fixed_site import ANN, PORTS, Site, check_ann, pull, resume

SETTINGS = "mqttMaxQueuedMessages=128", "recallMessageEnable=true", "timerRollWindowSlot=2"
BACKLOG = mqtt_site.numbered("reading", 0, 600)
BOB = security.User("bob", "bob-secret")
QUOTA_EXCEEDED = 0x97


def start(binary: Path, directory: Path) -> Site:
    site = Site(binary, directory)
    site.broker("a", *SETTINGS)
    site.wait_for_route("a")
    site.gateway()
    return site


def write_letters(site: Site) -> None:
    site.admin("group", "create", "billing")
    site.send("Own", ["resent", "dismissed", "pending"])
    with site.connect(PORTS["a"]) as call:
        for record in pull(call, "Own", 0):
            fields = {"group": "billing", "offset": record.log_offset, "delayLevel": -1}
            popped = {"popTime": clock.now_ms()} if record.body == b"resent" else {}
            call(contents.SEND_BACK, fields | popped)
    site.wait_for_route("%DLQ%billing")
    site.admin("dlq", "resend", "billing", "id-resent", "--only-group")
    site.admin("dlq", "dismiss", "billing", "id-dismissed", "--yes")


def write_timers(site: Site) -> None:
    """Only the order in the rolled copies says that the recall came between the two."""
    properties = {"UNIQ_KEY": "SAME", "TIMER_DELIVER_MS": clock.now_ms() + 600_000}
    site.create_topic("Timers", 1)
    handle = site.put("Timers", b"recalled", properties)["recallHandle"]
    site.admin("timer", "cancel", "Timers", handle)
    site.put("Timers", b"sent again", properties)


def write_half(site: Site) -> dict:
    site.create_topic("Deals", 1, "--attributes", "+transaction.owner.only=true")
    site.add_user(BOB, [("Topic:Deals", ["Pub"])])
    text = remoting.encode_properties({"TRAN_MSG": "true", "PGROUP": "P", "UNIQ_KEY": "DEAL"})
    fields = remoting.send_fields("Deals", text, f=contents.HALF, g=clock.now_ms())
    reply = remoting.call(PORTS["a"], remoting.SEND_V2, fields, b"deal", user=ANN)[0]["extFields"]
    commit = {"topic": "Deals", "producerGroup": "P", "commitOrRollback": contents.COMMIT}
    commit["commitLogOffset"] = int(reply["msgId"][-16:], 16)
    return commit | {"msgId": "DEAL", "tranStateTableOffset": reply["queueOffset"]}


def write(binary: Path, directory: Path) -> dict:
    site = start(binary, directory)
    site.add_ann()
    site.wait_for_route("Own")
    write_letters(site)
    write_timers(site)
    commit = write_half(site)
    site.admin("quota", "set", "--user", ANN.name, "--messages-out", 1, "--retained-bytes", 1500)
    reader, writer = resume("reader"), resume("writer")
    assert writer.publish("kept/1", b"k" * 1000, 1, retain=True).reason < 0x80
    reader.subscribe("meter", 1)
    for payload in BACKLOG:  # They fill several log files, and each of those begins a checkpoint.
        writer.publish("meter", payload, 1)
    time.sleep(8)  # The timers roll, and the reader gets into the first page.
    assert any(b"TIMER_ROLL_TIMES" in f.read_bytes() for f in site.store("a").glob("commitlog/0*"))
    expected = {"commit": commit, "quotas": site.admin("quota", "list")}
    contents.end_writers(*skylark.started)
    return expected


def check(binary: Path, directory: Path, expected: dict) -> None:
    site = start(binary, directory)
    contents.expect_subset(expected["quotas"], site.admin("quota", "list"), "quotas")
    check_ann()
    site.admin("quota", "set", "--user", ANN.name, "--messages-out", "unlimited")
    reader = resume("reader")
    assert mqtt_site.payloads(reader.messages(len(BACKLOG))) == BACKLOG and not reader.drain()
    assert reader.publish("kept/2", b"k" * 1000, 1, retain=True).reason == QUOTA_EXCEEDED

    letters = site.admin("dlq", "show", "billing")["deadLetters"]
    assert [letter["state"] for letter in letters] == ["resent", "dismissed", "pending"], letters
    site.admin("dlq", "resend", "billing", "--all", "--only-group")
    assert site.bodies("%RETRY%billing") == ["pending"]
    with remoting.Caller(PORTS["a"], site.user) as caller:
        assert remoting.read_queue(caller, "%RETRY%billing_Own", 0) == [b"resent"]
    skylark.wait_for("the timer", lambda: site.bodies("Timers"), every=0.1)
    assert site.bodies("Timers") == ["sent again"]
    for user, code in (BOB, security.NO_PERMISSION), (ANN, 0):
        remoting.call(
            PORTS["a"], contents.END_TRANSACTION, expected["commit"], b"", (code,), user=user
        )
    assert site.bodies("Deals") == ["deal"]

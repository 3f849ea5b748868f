"""Commands that look at messages and groups."""

import json
import subprocess
import zlib

from kit import libskylark
from kit.remoting import send_fields, topic_fields
from limits.harness import (
    COMMIT,
    COMPRESSED,
    CREATE_GROUP,
    CREATE_TOPIC,
    KIB,
    MIB,
    QUEUE,
    ROUTE,
    SEND,
    SEND_BACK,
    boundary,
    expect_boundary,
    names,
    scenario,
    wait_for,
)


@scenario()
def browse_rows(site):
    site.fill(20001)
    assert len(site.admin("message", "browse", "T", "--limit", 500)["messages"]) == 500
    assert "500" in site.admin_refusal("message", "browse", "T", "--limit", 501)


@boundary(4096, "4096")
def browse_queues(site, count):
    site.must(CREATE_TOPIC, topic_fields("T", count))
    site.send(e=count - 1)
    return site.admin_refusal("message", "browse", "T")


@boundary(32 * MIB, "3")
def inflated_message_body(site, size):
    sent, path = site.send(zlib.compress(bytes(size)), f=COMPRESSED), site.directory / str(size)
    refused = site.admin_refusal("message", "body", "T", sent.fields["msgId"], "--output", path)
    assert refused or path.stat().st_size == size
    return refused


@boundary(64, "incomplete")
def story_groups(site, count):
    sent = site.send(properties=f"UNIQ_KEY\1K{count}")
    site.must_all(
        COMMIT, [(QUEUE | {"consumerGroup": g, "commitOffset": 0}, b"") for g in names(count)]
    )
    return (
        not site.admin("message", "story", "T", sent.fields["msgId"])["complete"] and "incomplete"
    )


@scenario()
def timer_rows(site):
    def is_full():
        page = site.admin("timer", "show", "--limit", 500)
        return len(page["messages"]) == 500 and page["more"]

    site.must_all(SEND, [(send_fields(properties="TIMER_DELAY_SEC\x013600"), b"x")] * 501)
    wait_for("a full page", is_full)
    assert "500" in site.admin_refusal("timer", "show", "--limit", 501)


def send_dead_letters(site, count, body=b"x", **fields):
    offset = int(site.send(body, **fields).fields["msgId"][-16:], 16)
    site.must_all(SEND_BACK, [({"group": "G", "offset": offset, "delayLevel": -1}, b"")] * count)
    wait_for("the route", lambda: not site.names.ask(ROUTE, {"topic": "%DLQ%G"}).code)


def make_dead_letters(site, count, body=b"x"):
    send_dead_letters(site, count, body)
    return site.admin("dlq", "show", "G")


@scenario()
def dead_letter_rows_and_ids(site):
    page = make_dead_letters(site, 10001)
    ids = [letter["offsetId"] for letter in page["deadLetters"]]
    assert len(ids) == page["nextOffset"] == 10000
    resend = "dlq", "resend", "G", "--yes"
    expect_boundary(lambda n: site.admin_refusal(*resend, *ids[:n]), 1000, "000")
    expect_boundary(lambda n: site.admin_refusal(*resend, ids[-1], "--rate", n), 100000, "--rate")
    assert site.count("T") == 1002


@scenario()
def dead_letter_bytes(site):
    page = make_dead_letters(site, 600, b"x" * 64 * KIB)
    assert 512 <= len(page["deadLetters"]) == page["nextOffset"] < 600, page.get("nextOffset")


@scenario()
def dead_letter_export(site):
    make_dead_letters(site, 50001)
    expect_boundary(lambda count: export_refusal(site, count), 50000, "export")


@boundary(256, "256")
def granted_resources(site, count):
    site.admin("user", "create", f"u{count}", "--password", "a-secret")
    topics = ",".join(f"Topic:t{n}" for n in range(count))
    return site.admin_refusal("acl", "grant", f"u{count}", "--resources", topics, "--actions=Pub")


@boundary(64, "64")
def scale_topics(site, count):
    site.create_topics(names(count))
    site.must_all(COMMIT, [(QUEUE | {"topic": t, "commitOffset": 0}, b"") for t in names(count)])
    return site.admin_refusal("group", "scale", "G", "--seconds", 0)


@boundary(4096, "4096")
def scale_consumers(site, count):
    site.must(COMMIT, QUEUE | {"commitOffset": 0})
    return site.admin_refusal("group", "scale", "G", "--seconds", 0, "--consumers", count)


@boundary(4096, "4096", heavy=True)
def scale_connected_consumers(site, count):
    """No consumer answers the command's questions."""
    group = f"G{count}"
    site.must(CREATE_GROUP, body={"groupName": group, "notifyConsumerIdsChangedEnable": False})
    for name in names(count):
        assert site.connect_to(site.process.broker_port).join(name, {"T": "*"}, [group]).code == 0
    return site.admin_refusal("group", "scale", group, "--seconds", 0)


def add_queues(site, topic, groups, queues):
    site.must(CREATE_TOPIC, topic_fields(topic, 512))
    site.fill(1, topic)
    commit = QUEUE | {"topic": topic, "commitOffset": 1}
    site.must_all(COMMIT, [(commit | {"consumerGroup": group}, b"") for group in groups])
    options = "--seconds", 0, "--consumers", queues, "--apply", "queues", "--yes"
    refused = site.admin_refusal("group", "scale", groups[0], *options)
    assert refused or site.send(topic=topic, e=queues - 1).fields["queueId"] == str(queues - 1)
    return refused


@boundary(1024, "1024")
def scale_queues(site, count):
    return add_queues(site, f"T{count}", [f"G{count}"], count)


@boundary(65536 // 512, "too many groups", heavy=True)
def scale_start_offsets(site, groups):
    return add_queues(site, f"T{groups}", names(groups, start=1000 * groups), 1024)


@boundary(63, "incomplete")
def story_copies(site, count):
    """With 64 copies the broker cannot tell whether there are more."""
    site.fill(count, properties=b"UNIQ_KEY\1%032d\2" % count)
    return not site.admin("message", "story", "T", f"{count:032}")["complete"] and "incomplete"


@scenario()
def browse_seconds(site):
    for _ in range(21):
        site.fill(1000)
    search = "message", "browse", "T", "--contains", "absent"
    assert site.admin(*search)["remaining"] == 1000
    assert site.admin(*search, "--seconds", 3600)["scanned"] == 21000
    assert "3600" in site.admin_refusal(*search, "--seconds", 3601)


@boundary(4096, "--contains")
def searched_text(site, size):
    return site.admin_refusal("message", "browse", "T", "--contains", "x" * size)


@boundary(32 * MIB, "unreadable")
def searched_body(site, size):
    site.send(zlib.compress(b"x" * size), f=COMPRESSED)
    page = site.admin("message", "browse", "T", "--contains", "x", "--limit", 1)
    return page["unreadable"] and "unreadable"


@boundary(66, "at most 66")
def edited_properties(site, count):
    changes = [f"--property=p{n}=v" for n in range(count)]
    return site.admin_refusal("message", "resend", "T", site.send().fields["msgId"], *changes)


@scenario(heavy=True)
def browse_bytes(site):
    for _ in range(40):
        site.fill(100, properties=b"k\1".ljust(32000, b"v"))
    page = site.admin("message", "browse", "T", "--from", "beginning", "--sql", "absent = 1")
    assert page["more"] and 63 * MIB <= page["scanned"] * 32000 < 80 * MIB, page


def export_refusal(site, count):
    """Exports the last `count` dead letters, which only the HTTP API may refuse."""
    path, offset = site.directory / f"letters{count}", site.count("%DLQ%G") - count
    site.admin("dlq", "export", "G", "--output", path, "--offset", offset)
    lines = path.read_bytes().splitlines()
    assert [json.loads(line)["queueOffset"] for line in lines] == [*range(offset, offset + count)]
    answer = site.web.api("GET", f"/dead-letters/G/export?offset={offset}")
    assert answer.status != 200 or answer.body.splitlines() == lines
    return answer.status != 200 and answer.body.decode()


@scenario()
def exported_bytes(site):
    send_dead_letters(site, 40, b"x" * MIB)
    assert not export_refusal(site, 32) and "export" in export_refusal(site, 40)
    printed = site.admin.run("dlq", "export", "G", "--format", "csv", "--limit", 39)
    assert not printed.returncode and len(printed.stdout.splitlines()) == 1 + 39


@scenario()
def exported_text(site):
    send_dead_letters(site, 65, zlib.compress(b"x" * MIB), f=COMPRESSED)
    expect_boundary(lambda count: export_refusal(site, count), 64, "export")


@boundary(64 * MIB, "compressed", heavy=True)
def library_inflated_body(site, size):
    source = libskylark.INCLUDE.parent / "examples/c/receive.c"
    program = libskylark.compile_program(site.binary, source, site.directory / "receive")
    body = zlib.compress(b"x" * size, 1)
    site.send(body, f=COMPRESSED)
    done = subprocess.run(
        [program, site.namesrv, "T", "1"], capture_output=True, check=True, timeout=60
    )
    if done.stdout == b"x" * size + b"\n":
        return None
    assert done.stdout == body.split(b"\0")[0] + b"\n"
    return "compressed"

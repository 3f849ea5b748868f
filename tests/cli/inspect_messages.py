"""The commands that show messages, against a real server. Run by tests/cli/run."""

import contextlib
import sys

from kit import inspection, security, skylark

__all__ = ["admin_inspects_messages", "admin_shows_a_reader_only_the_permitted_messages"]


@contextlib.contextmanager
def running(folder, settings=(), user=None):
    process = skylark.server(sys.argv[1], folder, [*inspection.SETTINGS, *settings]).start()
    site = inspection.Site(sys.argv[1], process.namesrv, process.broker)
    site.user = user
    site.wait_for_route("TBW102")
    yield site
    site.connection.close()
    assert process.stop()


def admin_inspects_messages(folder):
    with running(folder) as site:
        for check in inspection.CHECKS:
            check(site)
        audit = site.json("audit", "list")
        assert not audit["enabled"] and not audit["entries"], audit


def admin_shows_a_reader_only_the_permitted_messages(folder):
    with running(folder, security.SETTINGS, security.ADMIN) as site:
        for topic in "Open", "Secret":
            site.create(topic)
            site.send(topic, f"{topic}-later", TIMER_DELAY_SEC=3600)
        secret, sent = site.send("Secret", "S"), site.send("Open", "M")
        for group in "mine", "other":
            site.subscribe(group, "Open")
            site.send_back(group, "Open", sent, 2)
            for _ in range(2):
                site.send_back(group, "Open", sent, -1)
        site.wait_for_route("%DLQ%other")
        skylark.wait_for("timers", lambda: len(site.json("timer", "show")["messages"]) == 4)
        rights = [(name, ["Get"]) for name in ("Topic:Open", "Group:mine", "Cluster:*")]
        site.user = site.connection.add_user("reader", rights)

        assert site.ids("Open") == ["M"] and site.run("message", "body", "Open", "M").stdout == b"x"
        story = site.json("message", "story", "Open", "M")
        assert {event["group"] for event in story["events"]} == {None, "mine"}, story
        assert not story["complete"]
        assert len(site.json("dlq", "show", "mine")["deadLetters"]) == 2
        topics = {row["topic"] for row in site.json("timer", "show")["messages"]}
        assert topics == {"Open", "%RETRY%mine"}, topics
        for line in (
            "message browse Secret",
            "message browse Secret --key S",
            "message story Secret S",
            "message story Open M --group other",
            f"message body Open {secret['msgId']}",
            f"message story Open {secret['msgId']}",
            "message resend Open M",
            "dlq show other",
            "dlq resend mine M",
            "timer show --topic Secret",
            "timer cancel Open Open-later",
        ):
            site.refuses("reader", *line.split())
        refused = site.run("dlq", "resend", "mine", "--all", "--yes")
        assert refused.stderr.count(b"at offset") == 1 and b"continue" in refused.stdout, refused
        site.refuses("reader", "audit", "list")

        site.user = security.ADMIN
        entries = site.json("audit", "list", "--limit", 1000)["entries"]
        told = [(entry["event"], entry["user"], entry["request"]) for entry in entries]
        assert told[0] == ("audit.refused", "reader", "GET_AUDIT_ENTRIES"), told
        assert ("audit.change", security.ADMIN.name, "AUTH_CREATE_USER") in told, told
        assert "-secret" not in str(entries)

"""The console's port, and messages over HTTP."""

import hashlib
import select
import zlib

from kit import console_visitor, security, skylark
from limits.harness import (
    COMMIT,
    COMPRESSED,
    KIB,
    MIB,
    QUEUE,
    boundary,
    compact,
    names,
    now_ms,
    scenario,
)
from limits.ports import head_refusal
from limits.tools import send_dead_letters

PUT_BRIDGE = 90081


def post(site, path, body, kind="application/json"):
    answer = site.web.api("POST", path, body, Content_Type=kind)
    return answer.status > 299 and f"{answer.status} {answer.body}"


def begin_post(site, path, body, kind="application/json", source="127.0.0.1"):
    connection = site.web.connect()
    site.cleanup.callback(connection.close)
    connection.source_address = source, 0
    connection.request("POST", f"/api/v1{path}", body, {"Content-Type": kind})
    return connection


def receive(site):
    site.must(COMMIT, QUEUE | {"commitOffset": site.count("T") - 1})
    return site.web.api("POST", "/groups/G/receive", {"topic": "T"}).json["messages"]


@boundary(32 * KIB, "431")
def console_request_head(site, size):
    return head_refusal(site.web.port, "/", size)


@boundary(512 * KIB, "413")
def console_request_body(site, size):
    return post(site, "/topics", '{"topic":"New"}'.ljust(size))


@boundary(16 * KIB, "413", *security.SETTINGS)
def console_login_body(site, size):
    login = {"username": site.user.name, "password": site.user.password}
    return post(site, "/session", compact(login).ljust(size))


@scenario(f"maxMessageSize={16 * MIB}")
def console_message_body(site):
    assert not publish_and_receive(site, 16 * MIB - 5 * KIB)
    for size in 16 * MIB - 2 * KIB, 16 * MIB, 16 * MIB + 1:
        refused = publish_and_receive(site, size)
        assert refused[:3] in ("409", "413"), refused


def publish_and_receive(site, size):
    refused = post(site, "/topics/T/messages", b"x" * size, "text/plain")
    assert refused or len(receive(site)[0]["body"]) == size
    return refused


@boundary(1000, "400")
def http_events(site, count):
    events = [{"specversion": "1.0", "id": n, "source": "s", "type": "t"} for n in names(count)]
    refused = post(
        site, "/topics/T/messages", compact(events), "application/cloudevents-batch+json"
    )
    assert site.count("T") == 1000, refused
    return refused


@boundary(31, "32000")
def http_properties(site, thousands):
    """Names and the message id take a part of the last 1,000 bytes."""
    query = "&".join(f"property=p{n:02}={'v' * 996}" for n in range(thousands))
    return post(site, "/topics/T/messages?" + query, b"x", "text/plain")


def add_webhook(site, number, topic="T"):
    token = f"skw_{number:048}"
    spec = {"topic": topic, "tokenHash": hashlib.sha256(token.encode()).hexdigest()}
    site.must(PUT_BRIDGE, {"kind": "webhook", "name": f"w{number}", "action": "create"}, spec)
    return f"/topics/{topic}/webhook?token={token}"


@boundary(MIB, "413")
def webhook_body(site, size):
    return post(site, add_webhook(site, size), bytes(size), "text/plain")


@boundary(32, "400")
def http_receive_messages(site, count):
    site.must(COMMIT, QUEUE | {"commitOffset": 0})
    site.fill(40)
    answer = site.web.api("POST", "/groups/G/receive", {"topic": "T", "maxMessages": count})
    return len(answer.json.get("messages", [])) != count and str(answer.status)


@scenario()
def http_receive_bytes(site):
    site.must(COMMIT, QUEUE | {"commitOffset": 0})
    for _ in range(9):
        site.send(zlib.compress(b"x" * MIB), f=COMPRESSED)
    request = {"topic": "T", "maxMessages": 32, "waitMs": 20000}
    for count in 8, 1:
        assert len(site.web.api("POST", "/groups/G/receive", request).json["messages"]) == count


@scenario(f"memoryBudgetBytes={64 * MIB}", heavy=True)
def http_receives_at_once(site):
    """The budget allows 1,024 more connections."""
    poll, poller = compact({"topic": "T", "waitMs": 30000}), select.poll()
    assert not post(site, "/groups/G/receive", compact({"topic": "T"}))
    calls = [begin_post(site, "/groups/G/receive", poll) for _ in range(128 + 1024 + 72)]
    for call in calls:
        poller.register(call.sock, select.POLLIN)
    skylark.wait_for("the refusals", lambda: len(poller.poll(0)) >= 72)
    assert site.web.api("GET", "/topics").status == 200
    ready = dict(poller.poll(0))
    assert [c.getresponse().status for c in calls if c.sock.fileno() in ready] == [429] * 72


@boundary(16 * MIB, "16")
def http_inflated_body(site, size):
    site.send(zlib.compress(b"x" * size), f=COMPRESSED)
    [message] = receive(site)
    return message["body"] != "x" * size and message["bodyError"]


@scenario(*security.SETTINGS, heavy=True)
def console_logins_of_all_addresses(site):
    """The allowance grows by one in 2 s."""
    statuses, begun_ms = [], now_ms()
    for number in range(50):
        login = compact({"username": site.user.name, "password": f"mistyped{number}"})
        call = begin_post(site, "/session", login, source=f"127.0.1.{1 + number}")
        statuses.append(call.getresponse().status)
    assert statuses[:30] == [401] * 30 and 429 in statuses, statuses
    assert statuses.count(401) <= 31 + (now_ms() - begun_ms) // 2000, statuses


@scenario(*security.SETTINGS)
def background_operations(site):
    def call(user, method, path, body=None):
        return site.web.api(method, path, body, Authorization=console_visitor.basic(user))

    def resend(user):
        return call(user, "POST", "/dead-letters/G/resend", {"all": True, "again": True, "rate": 1})

    def run_and_cancel():
        started = [(user, resend(user).json["operation"]["id"]) for user in users * 4]
        assert resend(site.user).status == 429
        for user, number in started:
            assert call(user, "POST", f"/operations/{number}/cancel").status == 200

    def count_kept():
        return sum(len(call(user, "GET", "/operations").json["operations"]) for user in users)

    send_dead_letters(site, 500)
    rights = [(f"{kind}:*", ["All"]) for kind in ("Topic", "Group", "Cluster")]
    users = [site.add_user(name, rights) for name in names(4)]
    for _ in range(4):
        run_and_cancel()
    assert count_kept() == 64
    assert resend(site.user).status == 202 and count_kept() == 63
    for _ in range(70):
        number = resend(site.user).json["operation"]["id"]
        assert call(site.user, "POST", f"/operations/{number}/cancel").status == 200
    assert count_kept() == 16

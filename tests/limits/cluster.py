"""Limits that only many brokers, slow ones or a change of master reach."""

import json
import time

from kit import security, servers, skylark
from kit.remoting import topic_fields
from limits.bridges import ALL_OFFSETS, define
from limits.console import add_webhook, begin_post
from limits.harness import (
    COMMIT,
    CREATE_TOPIC,
    HEARTBEAT,
    KIB,
    MAX_OFFSET,
    MIB,
    POP,
    PULL,
    QUEUE,
    ROUTE,
    Site,
    boundary,
    names,
    now_ms,
    refusal,
    scenario,
    wait_for,
)
from limits.mock_broker import MockBroker, Request
from security import grpc_calls

UNREGISTER, NOTIFICATION = 104, 200054
MESSAGE_ILLEGAL, SERVICE_NOT_AVAILABLE, POLLING_TIMEOUT = 13, 14, 210


def start_name_server(site):
    port = servers.start(site.binary, site.directory, "namesrv").namesrv_port
    return site.connect_to(port), f"{skylark.HOST}:{port}"


def start_proxy(site, namesrv, *settings):
    return servers.start(site.binary, site.directory, "proxy", f"namesrvAddr={namesrv}", *settings)


@scenario(heavy=True)
def routes_held_for_an_election(site):
    master = MockBroker(site).register(site.names, "m", epoch=1)
    MockBroker(site).register(site.names, "m", broker_id=1, epoch=1)
    begun_ms = now_ms()
    site.names.must(UNREGISTER, master.identity)
    *held, last = [site.names.begin(None, ROUTE, {"topic": "M"}) for _ in range(10001)]
    assert site.names.finish(last).code == 0 and not site.names.replies
    assert site.names.finish(held[0]).code == 0 and now_ms() - begun_ms >= 1900
    assert {site.names.finish(begun).code for begun in held[1:]} == {0}


# --- The proxy ---


@scenario()
def relayed_brokers(site):
    name_server, address = start_name_server(site)
    brokers = [MockBroker(site, Request.answer).register(name_server, n) for n in names(256)]
    proxy = start_proxy(site, address)
    servers.wait_for_output(proxy, "proxy.too_many_brokers")
    client = site.connect_to(proxy.remoting_port)
    assert [client.ask(MAX_OFFSET, QUEUE | {"bname": n}).code for n in names(256)].count(0) == 255
    assert client.join("c", {"M": "*"}).code == 0
    wait_for("the heartbeats", lambda: sum(bool(b.received(HEARTBEAT)) for b in brokers) == 255)


class MovingGroup:
    """A master and its successor behind a proxy. The master answers everything but pulls."""

    def __init__(self, site):
        self.names, address = start_name_server(site)
        self.master = MockBroker(site, lambda r: r.code == PULL or r.answer())
        self.master.register(self.names, "m", epoch=1)
        self.successor = MockBroker(site, lambda r: r.answer(remark="successor"))
        self.successor.register(self.names, "m", broker_id=1, epoch=1)
        self.port = start_proxy(site, address, f"memoryBudgetBytes={4096 * MIB}").remoting_port
        self.probe = site.connect_to(self.port)
        wait_for("the master", lambda: not self.probe.ask(MAX_OFFSET, QUEUE).code)

    def move(self):
        self.successor.register(self.names, "m", epoch=2)
        wait_for("the move", lambda: self.probe.ask(MAX_OFFSET, QUEUE).remark == "successor")

    def hold_pulls(self, client, count):
        pulls = [client.begin(None, PULL, QUEUE) for _ in range(count)]
        wait_for("the pulls", lambda: len(self.master.received(PULL)) == count)
        return pulls


@boundary(4096, "closed")
def former_master_open_requests(site, count):
    group = MovingGroup(site)
    client = site.connect_to(group.port)
    pulls = group.hold_pulls(client, count)
    group.move()
    try:
        assert {client.finish(pull).code for pull in pulls} == {SERVICE_NOT_AVAILABLE}
    except ConnectionError:
        return "closed"
    return refusal(client.ask(MAX_OFFSET, QUEUE))


@scenario(heavy=True)
def former_master_deadline(site):
    group = MovingGroup(site)
    pulls = group.hold_pulls(group.probe, 3)
    group.move()
    moved_ms = now_ms()
    first, second, _ = group.master.received(PULL)
    first.answer()
    time.sleep(57)
    second.answer()
    assert [group.probe.finish(pull).code for pull in pulls] == [0, 0, SERVICE_NOT_AVAILABLE]
    assert 59000 <= now_ms() - moved_ms < 65000


@scenario(heavy=True)
def kept_heartbeats(site):
    group = MovingGroup(site)
    *kept, last = [site.connect_to(group.port) for _ in range(257)]
    for client in *kept, last:
        client.must(HEARTBEAT, body=b'{"clientID":"c"}'.ljust(MIB - KIB))
    group.move()
    assert {client.must(MAX_OFFSET, QUEUE).remark for client in kept} == {"successor"}
    assert len(group.successor.received(HEARTBEAT)) == 256 and not last.socket.recv(1)


@scenario(heavy=True)
def calls_before_the_users(site):
    """The proxy has no broker, so a call either waits 3 s or is refused at once."""

    def begin(size):
        return channel.begin(security.ADMIN, "QueryRoute", {15: bytes(size - 4)})

    login = json.dumps({"accessKey": security.ADMIN.name, "secretKey": security.ADMIN.password})
    settings = *security.SETTINGS[:2], f"innerClientAuthenticationCredentials={login}"
    proxy = start_proxy(
        site, start_name_server(site)[1], *settings, "grpcMaxConcurrentCallsPerConnection=2000"
    )
    channel, begun_ms = LargeCalls(proxy.grpc_port), now_ms()
    too_large = begin(64 * KIB + 1)
    *held, last = [begin(64 * KIB) for _ in range(1025)]
    assert channel.finish(too_large).code == channel.finish(last).code == 50001, last
    assert not any(call.has_ended for call in held)
    assert channel.finish(held[0]).code == 50001 and now_ms() - begun_ms >= 2900
    assert {channel.finish(call).code for call in held} == {50001}


class LargeCalls(grpc_calls.Channel):
    """Splits requests into frames. It relies on the large windows that the proxy announces."""

    def __init__(self, port):
        super().__init__(port)
        self.read_frame()

    def write(self, kind, flags, stream, payload):
        while len(payload) > 16 * KIB:
            super().write(kind, 0, stream, payload[: 16 * KIB])
            payload = payload[16 * KIB :]
        super().write(kind, flags, stream, payload)


# --- The console ---


@scenario(*security.SETTINGS, heavy=True)
def user_confirmation_time(site):
    assert site.web.log_in(site.user).status == 200
    MockBroker(site).register(site.names, "silent")

    def is_delayed():
        begun_ms = now_ms()
        assert site.web.api("GET", "/operations").status == 200
        assert now_ms() - begun_ms < 3000
        return now_ms() - begun_ms >= 1900

    wait_for("a call that waits for the silent broker", is_delayed)


def publish_until_full(site, source, path, count, body, reason):
    """The source's broker gets the messages only after one more call was refused."""
    held, stored = [], source.count("M")
    broker = MockBroker(site, lambda r: held.append(r) if body in r.body else r.forward(source))
    broker.register(site.names, "source")
    calls = [begin_post(site, path, body, "text/plain") for _ in range(count)]
    wait_for("the sends", lambda: len(held) >= count)
    answer = site.web.api("POST", path, b"x", Content_Type="text/plain")
    assert answer.status == 429 and reason in answer.body, answer
    for request in held:
        request.forward(source)
    assert all(call.getresponse().status < 300 for call in calls)
    assert source.count("M") == stored + count


@scenario(heavy=True)
def http_calls_at_once(site):
    publish_until_full(site, start_backlog(site), "/topics/M/messages", 192, b"held", b"many calls")


@scenario(heavy=True)
def http_bytes_at_once(site):
    publish_until_full(site, start_backlog(site), "/topics/M/messages", 16, b"held" * MIB, b"bytes")


@scenario(heavy=True)
def webhook_calls_at_once(site):
    source = start_backlog(site)
    publish_until_full(site, source, add_webhook(source, 1, "M"), 48, b"held", b"webhook calls")


@scenario(f"memoryBudgetBytes={64 * MIB}", heavy=True)
def http_waits(site):
    """192 filters on 33 brokers would be 6,336 waits. The budget allows 1,024 more connections."""

    def respond(request):
        if request.code == POP:
            request.answer(POLLING_TIMEOUT)
        elif request.code != NOTIFICATION:
            request.forward(site)

    brokers = [MockBroker(site, respond).register(site.names, name) for name in names(33)]
    polls = [json.dumps({"topic": "M", "waitMs": 8000, "tags": tag}) for tag in names(192)]
    for call in [begin_post(site, "/groups/G/receive", poll) for poll in polls]:
        answer = json.load(call.getresponse())
        assert answer.get("messages") == [], answer
    waits = sum(len(broker.received(NOTIFICATION)) for broker in brokers)
    assert waits == 4096 + 2 * 1024, waits


# --- Rules, mirrors and tools ---


@scenario()
def dead_letter_reason(site):
    MockBroker(site, lambda r: r.answer(MESSAGE_ILLEGAL, "r" * 600)).register(site.names, "m")
    site.fill(1)
    assert not define(site, "rule", {"topic": "T", "targetTopic": "M", "from": "earliest"}, "r")
    topic = "%DLQ%skylark-rule-r"
    wait_for(
        "the letter", lambda: site.count(topic) and not site.names.ask(ROUTE, {"topic": topic}).code
    )
    reason = site.admin("dlq", "show", "skylark-rule-r")["deadLetters"][0]["reason"]
    assert len(reason) == 512 and reason.endswith("rrr"), reason


def start_backlog(site, queues=1):
    source = Site(site.binary, site.directory, ["brokerName=source"])
    source.must(CREATE_TOPIC, topic_fields("M", queues))
    for queue in range(queues):
        assert source.send(topic="M", e=queue).code == 0
    return source


def mirror_from(site, brokers, queues=1):
    name_server, address = start_name_server(site)
    for name, broker in zip(names(len(brokers)), brokers, strict=True):
        broker.register(name_server, name, queues=queues)
    spec = {"namesrv": address, "topics": ["M"], "groups": ["G"], "targetBrokers": ["b"]}
    assert not define(site, "mirror", spec, "m")
    return name_server


def mirror_status(site):
    return json.loads(site.admin.run("mirror", "status", "m", "--json").stdout)


def is_long_poll(request):
    return request.code == PULL and int(request.fields["sysFlag"]) & 2


@scenario(heavy=True)
def mirror_pulls(site):
    source = start_backlog(site, 40)
    broker = MockBroker(site, lambda r: r.code == PULL or r.forward(source))
    mirror_from(site, [broker], 40)
    wait_for("the pulls", lambda: len(broker.received(PULL)) >= 32)
    time.sleep(1)
    held = broker.received(PULL)
    assert len(held) == 32, len(held)
    broker.respond = lambda r: is_long_poll(r) or r.forward(source)
    for request in held:
        request.forward(source)
    wait_for("the copies", lambda: mirror_status(site)["copied"] == 40)
    for field, most in ("maxMsgNums", 1024), ("maxMsgBytes", MIB):
        assert max(int(r.fields[field]) for r in broker.received(PULL)) == most


@scenario(heavy=True)
def mirror_sources(site):
    source = start_backlog(site)
    brokers = [MockBroker(site, lambda r: is_long_poll(r) or r.forward(source)) for _ in range(256)]
    name_server = mirror_from(site, brokers)
    wait_for("a copy from each", lambda: site.count("M") == 256)
    MockBroker(site).register(name_server, "more")
    wait_for("the limit", lambda: "more than 256" in str(mirror_status(site)))


@scenario(heavy=True)
def mirror_table_bytes(site):
    def respond(request):
        if not is_long_poll(request):
            request.forward(source, 512 * MIB if request.code == ALL_OFFSETS else 0)

    source = start_backlog(site)
    source.must(COMMIT, QUEUE | {"topic": "M", "commitOffset": 0})
    mirror_from(site, [MockBroker(site, respond)])
    wait_for("the offset", lambda: b"M@G" in site.must(ALL_OFFSETS).body)


@boundary(512 * MIB, "limit of 512 MiB", heavy=True)
def reply_in_parts(site, size):
    broker = MockBroker(site, lambda r: r.forward(site, size))
    done = site.admin.run("brokerStatus", "-b", broker.address, "--json")
    assert done.returncode or "commitLog" in done.stdout
    return done.returncode and done.stderr + done.stdout


@scenario(heavy=True)
def browse_time(site):
    def respond(request):
        time.sleep(0.2)
        request.forward(source)

    source = start_backlog(site)
    for _ in range(10):
        source.fill(1000, "M", bytes(4000))
    MockBroker(site, respond).register(site.names, "m")
    begun_ms = now_ms()
    page = site.admin("message", "browse", "M", "--from", "beginning", "--sql", "absent = 1")
    assert page["more"] and 0 < page["scanned"] < 10000 and 2000 <= now_ms() - begun_ms < 4000, page

"""The kinds of cases, and the server that each of them gets."""

import contextlib
import functools
import json
import os
import struct
import time

from kit import console_visitor, remoting, security, servers, skylark, suite
from kit.admin import Admin
from kit.remoting import send_fields, topic_fields

KIB, MIB = 1 << 10, 1 << 20
PULL, COMMIT, CREATE_TOPIC, CREATE_TOPICS, SET_CONFIG, MAX_OFFSET = 11, 15, 17, 18, 25, 30
HEARTBEAT, SEND_BACK, ROUTE, CREATE_GROUP, CREATE_GROUPS = 34, 36, 105, 200, 225
SEND, SEND_BATCH, POP = 310, 320, 200050
QUEUE = {"consumerGroup": "G", "topic": "T", "queueId": 0}
COMPRESSED = 0x301  # The sysFlag of a zlib body.
PATIENCE_S = 300


def now_ms():
    return int(time.time() * 1000)


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def names(count, length=0, start=0):
    return [f"n{number:07}".ljust(length, "x") for number in range(start, start + count)]


def refusal(reply):
    return reply.code and f"code {reply.code}: {reply.remark}"


def wait_for(what, condition):
    skylark.wait_for(what, condition, float(os.environ.get("WAIT_S", PATIENCE_S)), 0.1)


def pull_fields(**more):
    usual = {"queueOffset": 0, "maxMsgNums": 32, "sysFlag": 4, "commitOffset": 0, "subVersion": 0}
    return QUEUE | usual | {"suspendTimeoutMillis": 600000, "subscription": "*"} | more


def pop_fields(**more):
    usual = {"maxMsgNums": 32, "invisibleTime": 60000, "pollTime": 0, "initMode": 0}
    return QUEUE | usual | {"bornTime": now_ms()} | more


class Client(security.Connection):
    def __init__(self, port, user=None):
        super().__init__(port)
        self.user = user
        self.socket.settimeout(PATIENCE_S)

    def ask(self, code, fields=None, body=b""):
        return self.call(self.user, code, fields, body)

    def must(self, code, fields=None, body=b""):
        reply = self.ask(code, fields, body)
        assert reply.code == 0, (code, reply.code, reply.remark[:300])
        return reply

    def must_all(self, code, requests):
        """`requests` is a list of pairs of fields and body; 200 are in flight."""
        for at in range(0, len(requests), 200):
            for begun in [self.begin(self.user, code, *one) for one in requests[at : at + 200]]:
                reply = self.finish(begun)
                assert reply.code == 0, (at, reply)

    def create_topics(self, topics):
        for at in range(0, len(topics), 50000):
            sizes = {"readQueueNums": 1, "writeQueueNums": 1, "perm": 6}
            rows = [sizes | {"topicName": name} for name in topics[at : at + 50000]]
            self.must(CREATE_TOPICS, body={"topicConfigList": rows})

    def create_groups(self, groups):
        for at in range(0, len(groups), 50000):
            rows = [{"groupName": name} for name in groups[at : at + 50000]]
            self.must(CREATE_GROUPS, body={"groupConfigList": rows})

    def send(self, body=b"x", topic="T", properties="", **more):
        return self.ask(SEND, send_fields(topic, properties, **more), body)

    def fill(self, count, topic="T", body=b"x", properties=b""):
        """Stores equal messages as one batch."""
        head = struct.pack(">5i", 22 + len(body) + len(properties), 0, 0, 0, len(body))
        entry = head + body + struct.pack(">H", len(properties)) + properties
        return self.must(SEND_BATCH, send_fields(topic, m="true"), entry * count)

    def count(self, topic):
        return int(self.must(MAX_OFFSET, {"topic": topic, "queueId": 0}).fields["offset"])

    def join(self, client_id, subscriptions, groups=("G",)):
        """Sends a push consumer's heartbeat. `subscriptions` maps topics to tags."""
        rows = [
            {"topic": t, "subString": tags, "subVersion": 1} for t, tags in subscriptions.items()
        ]
        kind = {"consumeType": "CONSUME_PASSIVELY", "messageModel": "CLUSTERING"}
        consumers = [kind | {"groupName": group, "subscriptionDataSet": rows} for group in groups]
        return self.ask(HEARTBEAT, body={"clientID": client_id, "consumerDataSet": consumers})


class Site(Client):
    """A `skylark server` with the topic T and the group G, and a connection to its broker."""

    def __init__(self, binary, directory, settings=()):
        self.binary, self.directory = binary, directory
        self.cleanup = contextlib.ExitStack()
        usual = ["flushDiskType=ASYNC_FLUSH", "mappedFileSizeCommitLog=134217728"]
        self.process = servers.start(binary, directory, "server", *usual, *settings)
        self.namesrv = self.process.namesrv
        self.connect(security.ADMIN if security.SETTINGS[0] in settings else None)
        self.must(CREATE_TOPIC, topic_fields("T"))
        self.must(CREATE_GROUP, body={"groupName": "G"})

    def connect(self, user):
        super().__init__(self.process.broker_port, user)
        self.names = Client(self.process.namesrv_port, user)
        self.web = console_visitor.Visitor(self.process)

    def connect_to(self, port):
        return self.cleanup.enter_context(contextlib.closing(Client(port)))

    def restart(self):
        self.close()
        self.names.close()
        assert self.process.stop(PATIENCE_S), self.log()[-1000:]
        self.process.log.unlink()
        self.process.start_unwatched()
        servers.wait_for_output(self.process, "startup successfully", PATIENCE_S)
        self.connect(self.user)

    def log(self):
        return self.process.log.read_text(errors="replace")

    @property
    def admin(self):
        return Admin(self.binary, self.namesrv, timeout_ms=PATIENCE_S * 1000)

    def admin_refusal(self, *words):
        done = self.admin.run(*words, "--json")
        return done.returncode and done.stderr + done.stdout

    def start_refusal(self, *settings, arguments=()):
        """Starts another server, and returns its output if it ends."""
        settings = [f"bindAddress={skylark.HOST}", *settings]
        process = servers.prepare(self.binary, self.directory, "server", settings)
        process.command += arguments
        process.start_unwatched()
        output = process.log.read_text
        wait_for("the start", lambda: process.child.poll() or "startup successfully" in output())
        return process.child.poll() and process.child.wait() and output()


def count_records(reply):
    return len(list(remoting.records(reply.body)))


def scenario(*settings, heavy=False):
    """A case that gets a Site with these settings."""

    def register(function):
        @functools.wraps(function)
        def case(binary, directory):
            site = Site(binary, directory, settings)
            with site.cleanup:
                function(site)
            assert site.process.child.poll() is None, site.log()[-1000:]

        (suite.heavy_case if heavy else suite.case)(case)
        return function

    return register


def expect_boundary(attempt, limit, text):
    """attempt(n) returns the text of a refusal, or something false."""
    refused = attempt(limit)
    assert not refused, f"{limit} is refused: {refused[:400]}"
    refused = attempt(limit + 1)
    assert refused, f"{limit + 1} is accepted"
    assert text in refused, f"{limit + 1} is refused without {text!r}: {refused[:400]}"


def boundary(limit, text, *settings, heavy=False):
    """A case for expect_boundary(), whose function gets a Site and the size to try."""

    def register(attempt):
        @functools.wraps(attempt)
        def function(site):
            expect_boundary(functools.partial(attempt, site), limit, text)

        scenario(*settings, heavy=heavy)(function)
        return attempt

    return register

"""A cluster with a console, filled so that every route has something to show."""

import json
import os
import pathlib
import re
import socket
import subprocess
import time

from kit import java_broker, java_server, peers, security, skylark
from kit.admin import credentials
from mqtt import brokers, wire

from api_cases import examples
from api_cases.client import Client

SEND, UPDATE_OFFSET, RUNTIME_INFO, TOPIC_LIST = 310, 15, 28, 206
STATE_REQUESTS = {"topics": 21, "config": 26, "offsets": 43, "groups": 201, "modes": 402}
STATE_REQUESTS |= {"bridges": 90083}
ACCOUNT_REQUESTS = {"users": 3005, "permissions": 3010}
SETTINGS = [
    "brokerName=broker-a",
    "recallMessageEnable=true",
    "transactionCheckInterval=3600000",
    "channelExpiredTimeout=3600000",
]
JAVA_SETTINGS = [
    "mappedFileSizeCommitLog=16777216",
    "brokerFastFailureEnable=false",
    "osPageCacheBusyTimeOutMills=60000",
]
JAVA_OPTIONS = "-Xmx512m", "-XX:TieredStopAtLevel=1"


def start_server(binary, directory, secure=False, mqtt=False):
    """`skylark server`. With `secure`, the site's requests are those of its Super user."""
    settings = [*SETTINGS, f"auditLogFile={directory}/audit.log", "bindAddress=127.0.0.1"]
    settings += security.SETTINGS if secure else []
    mqtt_port, mqtt_settings = brokers.mqtt_settings()
    settings += mqtt_settings if mqtt else []
    process = skylark.server(binary, directory, settings, console=True).start()
    process.mqtt_port = mqtt_port if mqtt else None
    user = security.ADMIN if secure else None
    return Site(binary, directory, process, process.namesrv, process.broker, user)


def start_filled(binary, directory, secure=False):
    """A server on which each route has something to show."""
    return start_server(binary, directory, secure, mqtt=True).fill().fill_skylark().fill_mqtt()


def start_console(binary, directory, namesrv):
    (port,) = skylark.free_ports(1)
    command = [binary, "console", "-n", namesrv, "--set", f"consoleListenPort={port}"]
    process = skylark.Process(command, [port], directory / "console.log").start()
    process.console_port = port
    return process


def start_java(binary, directory):
    """`skylark console` in front of the name server and the broker of Apache RocketMQ."""
    java_broker.fetch_jars()
    namesrv = java_server.start_namesrv(directory / "namesrv").namesrv
    settings = [*SETTINGS, *JAVA_SETTINGS, f"namesrvAddr={namesrv}"]
    broker = java_broker.start(directory / "broker", directory / "store", settings, JAVA_OPTIONS)
    console = start_console(binary, directory, namesrv)
    return Site(binary, directory, console, namesrv, broker.address, None)


def port_of(address):
    return int(address.rsplit(":", 1)[1])


def unique_key():
    """A msgId as clients make it. Brokers find it by the time in it: ms since the month began."""
    month = time.mktime((*time.localtime()[:2], 1, 0, 0, 0, 0, 0, -1))
    return f"7F000001{os.urandom(6).hex()}{int((time.time() - month) * 1000):08x}0001".upper()


class Site:
    """`names` has what fill() created, for the placeholders of api_cases.examples."""

    def __init__(self, binary, directory, process, namesrv, broker, user):
        self.binary, self.directory, self.process = binary, directory, process
        self.namesrv, self.broker, self.user = namesrv, broker, user
        self.connection = security.Connection(port_of(broker))
        self.api = Client(process.console_port, user)
        self.members = []
        self.names = {"broker": broker}
        self.wait_for_topic("TBW102")

    def stop(self):
        """A sanitized server that leaked or crashed does not end cleanly."""
        assert self.process.stop(), self.process.log.read_text()[-3000:]

    def client(self, user):
        return Client(self.api.port, user)

    def wait_for_topic(self, topic):
        skylark.wait_for(topic, lambda: self.api.send("GET", f"/topics/{topic}").status == 200)

    def create_topic(self, topic, queues=1):
        self.api.expect(201, "POST", "/topics", {"topic": topic, "queues": queues})
        self.wait_for_topic(topic.replace("%", "%25"))

    def request(self, code, fields=None, body=b""):
        reply = self.connection.call(self.user, code, fields, body)
        assert reply.code == 0, (code, reply)
        return reply

    def send(self, topic, body, sys_flag=0, **properties):
        """Sends to queue 0 by the remoting protocol, and returns the msgId."""
        properties["UNIQ_KEY"] = unique_key()
        text = "".join(f"{name}\x01{value}\x02" for name, value in properties.items())
        fields = {"a": "shop", "b": topic, "c": "TBW102", "d": 1, "e": 0, "f": sys_flag, "h": 0}
        self.request(SEND, fields | {"g": int(time.time() * 1000), "i": text}, body)
        return properties["UNIQ_KEY"]

    def send_dead_letter(self, body):
        return self.send("%DLQ%billing", body, RETRY_TOPIC="Orders", ORIGIN_MESSAGE_ID=unique_key())

    def join(self, group, client_id, topic="Orders"):
        """Connects a consumer. Its heartbeat is not signed."""
        self.members.append(peers.Member(port_of(self.broker), group, client_id, topic))
        return self.members[-1]

    def fill(self):
        self.create_topic("Orders", 2)
        self.create_topic("%DLQ%billing")
        self.api.expect(201, "POST", "/groups", {"group": "billing"})
        ids = [self.send("Orders", b"order %d" % n, TAGS="red", KEYS=f"key{n}") for n in range(3)]
        position = {"consumerGroup": "billing", "topic": "Orders", "queueId": 0}
        self.request(UPDATE_OFFSET, position | {"commitOffset": 1})
        due = int(time.time() + 3600) * 1000
        self.names |= {
            "message": ids[0],
            "delayed": self.send("Orders", b"later", TIMER_DELIVER_MS=due),
            "half": self.send("Orders", b"half", sys_flag=4, TRAN_MSG="true", PGROUP="shop"),
            "letter": [self.send_dead_letter(b"dead %d" % n) for n in range(3)][0],
        }
        if not self.user:
            self.join("billing", "127.0.0.1@1")
            self.wait_for_topic("%25RETRY%25billing")
        letter = f"/topics/%25DLQ%25billing/messages/{self.names['letter']}"
        skylark.wait_for("the index", lambda: self.api.send("GET", letter).status == 200)
        return self

    def fill_skylark(self):
        """Adds what a Java broker lacks, or has only when it is configured for it."""
        self.api.expect(201, "POST", "/users", {"username": "alice", "password": "alice-secret"})
        entry = {"resources": "Topic:Orders", "actions": "Pub", "decision": "Allow"}
        self.api.expect(201, "POST", "/permissions", {"subject": "alice", **entry})
        self.api.expect(
            201, "POST", "/mirrors", self.filled({"name": "old-site", **examples.MIRROR})
        )
        self.api.expect(201, "POST", "/rules", {"name": "red-orders", **examples.RULE})
        self.api.expect(201, "POST", "/webhooks", {"name": "pushes", **examples.WEBHOOK})
        skylark.wait_for("the timer", lambda: self.api.get("/timers/messages")["messages"])
        self.names["class"] = "0" * 16 if self.user else self.leave_empty_class()
        return self

    def fill_mqtt(self):
        """Leaves two sessions without a connection, and a retained message."""
        login = {"user": self.user.name, "password": self.user.password} if self.user else {}
        for client_id in "../a b", "meter":
            client = wire.Client(self.process.mqtt_port, client_id, persistent=True, **login)
            client.publish("rooms/1", "warm", 1, retain=True)
            client.subscribe("rooms/+/set", 1)
            client.disconnect()
        # The answer to a kick comes when all earlier changes are in the log.
        self.api.expect(200, "POST", "/mqtt/kick", {"clientId": "meter"})
        self.wait_for_topic("MQTT_DEFAULT")
        return self

    def filled(self, body):
        """Returns the body of an example, with this site's name server as a mirror's source."""
        return (
            body | {"namesrv": self.namesrv}
            if isinstance(body, dict) and "namesrv" in body
            else body
        )

    def leave_empty_class(self):
        self.api.expect(201, "POST", "/groups", {"group": "split", "consistency": "isolate"})
        self.join("split", "127.0.0.1@2")
        self.join("split", "127.0.0.1@3", "TBW102").connection.shutdown(socket.SHUT_RDWR)

        def find_empty():
            classes = self.api.get("/groups/split/classes")["classes"]
            return [row["classId"] for row in classes if row["emptySeconds"] is not None]

        skylark.wait_for("a class without members", find_empty)
        self.wait_for_topic("%25RETRY%25split")
        return find_empty()[0]

    def state(self):
        """All that an operator or a client can change, read without the console."""
        requests = STATE_REQUESTS | ACCOUNT_REQUESTS
        state = {n: self.connection.call(self.user, code).body for n, code in requests.items()}
        # Java brokers keep the positions of their own system groups among the offsets.
        state["offsets"] = re.findall(
            rb'"([^"]+@(?!CID_RMQ_SYS)[^"]+)":\s*(\{.*?\})', state["offsets"], re.S
        )
        state["log end"] = json.loads(self.request(RUNTIME_INFO).body)["table"][
            "commitLogMaxOffset"
        ]
        names = security.Connection(port_of(self.namesrv))
        state["routes"] = sorted(json.loads(names.call(self.user, TOPIC_LIST).body)["topicList"])
        names.close()
        return state

    def expect_state(self, before, what):
        for name, value in self.state().items():
            assert value == before[name], f"{what} changed the {name}:\n{before[name]}\n{value}"

    def run_shown(self, command, shell="sh"):
        """Runs a shown command with --json and --yes. Returns its standard output."""
        assert command.startswith("skylark admin "), command
        line = re.sub(r"^(skylark admin(?: [a-z][a-z-]*(?= ))+)", r"\1 --json --yes", command)
        env = {"PATH": f"{pathlib.Path(self.binary).parent}:{os.environ['PATH']}"}
        env["HOME"] = str(self.directory)
        env |= credentials(self.user)
        done = subprocess.run(
            [shell, "-c", line], capture_output=True, env=env, cwd=self.directory, timeout=60
        )
        # Status 1 with a document means that the command has a finding.
        assert done.returncode in (0, 1) and done.stdout, (line, done.stderr)
        return done.stdout

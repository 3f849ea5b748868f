"""The client libraries behind one interface: send(), start(), pause() and cure().

A producer signs as the user "to-TOPIC", and a consumer as the user with its group's name.
"""

import base64
import contextlib
import fcntl
import http.client
import json
import os
import queue
import select
import shutil
import signal
import subprocess
import threading
import time
import urllib.parse

from kit import java_client, skylark, subscribers
from kit.node import run
from mqtt.libraries import paho


def spawn(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


class Program:
    """Runs the Java or Go clients. Commands and events are lines with tabs between the fields:

    send ID KIND TOPIC TAG KEY BODY           answered by: done ID, or error ID TEXT
    start NAME KIND GROUP TOPIC TAG FAILS     likewise; and for each message: consumed NAME BODY
    cure ID                                   poison messages no longer fail
    """

    def __init__(self, command, cluster, ledger):
        self.ledger, self.lock, self.answers = ledger, threading.Lock(), {}
        self.log = cluster.directory / f"{os.path.basename(command[0])}.log"
        self.command, self.cluster = command, cluster
        self.launch()

    def endpoints(self) -> list[str]:
        """Returns the name servers and the gRPC endpoint."""
        return [self.cluster.namesrv, f"{skylark.HOST}:{self.cluster.proxy.grpc_port}"]

    def launch(self) -> None:
        cluster = self.cluster
        with self.log.open("a") as log:
            self.child = subprocess.Popen(
                [*self.command, *self.endpoints()],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
                env={**os.environ, "HOME": str(cluster.directory)},
            )
        spawn(self.read_events)

    def read_events(self):
        for line in self.child.stdout:
            event, name, text, *_ = *line.rstrip("\n").split("\t"), "", ""
            if event == "consumed":
                self.ledger.record_delivery(name, text)
            elif name in self.answers:
                self.answers.pop(name).put((event, text))
        for answer in list(self.answers.values()):
            answer.put(("error", "the program has ended"))

    def call(self, verb, name, *fields):
        answer = self.answers[name] = queue.Queue()
        with self.lock:
            print(verb, name, *fields, sep="\t", file=self.child.stdin, flush=True)
        try:
            event, text = answer.get(timeout=120)
        except queue.Empty:
            event, text = "error", f"no answer: {self.log.read_text()[-500:]}"
        if event != "done":
            raise OSError(text)

    def send(self, kind, message):
        self.call("send", message.id, kind, message.topic, message.tag, message.key, message.body())

    def start(self, reader):
        subscription = reader.group, reader.topic, reader.tag
        self.call("start", reader.name, reader.kind, *subscription, reader.fails)

    def cure(self):
        self.call("cure", "all")

    @contextlib.contextmanager
    def pause(self):
        skylark.freeze(self.child)
        yield
        self.child.send_signal(signal.SIGCONT)

    def close(self):
        self.child.kill()
        self.child.wait()


def build_java(directory):
    source = subscribers.TESTS / "ledger/Clients.java"
    properties = f"""user.home={directory} tls.enable=true rocketmq.log.level=WARN
        rocketmq.client.rebalance.waitInterval=3000 rocketmq.client.rebalance.lockInterval=3000"""
    options = [*subscribers.QUICK_JVM, *(f"-D{word}" for word in properties.split())]
    return ["java", *options, *java_client.program(source, subscribers.fetch_jars())]


def build_go(directory):
    module = subscribers.TESTS / "interop/remoting/go"
    kept = subscribers.TESTS.parent / "build/ledger-go"  # Go links it only after a change.
    with (module / "ledger/main.go").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        run("go", "build", "-buildvcs=false", "-o", kept, "./ledger", cwd=module)
        shutil.copy(kept, directory / "go")
    return [directory / "go"]


class Http:
    def __init__(self, cluster, ledger):
        self.cluster, self.ledger, self.paused, self.closed = cluster, ledger, False, False
        self.idle = {}  # A connection by thread, since handshakes would take most of the CPU time.

    def post(self, user, path, body):
        login = base64.b64encode(f"{user}:{user}-secret".encode()).decode()
        is_text = isinstance(body, str)
        headers = {"Authorization": f"Basic {login}"}
        headers["Content-Type"] = "text/plain" if is_text else "application/json"
        connection = self.idle.pop(threading.get_ident(), None)
        if not connection or not connection.sock or select.select([connection.sock], [], [], 0)[0]:
            connection = http.client.HTTPSConnection(
                skylark.HOST, self.cluster.http_port, timeout=30, context=self.cluster.tls
            )
        connection.request("POST", f"/api/v1{path}", body if is_text else json.dumps(body), headers)
        response = connection.getresponse()
        reply = response.read()
        self.idle[threading.get_ident()] = connection
        if response.status != 200:
            raise OSError(f"{response.status} {reply}")
        return json.loads(reply)

    def send(self, kind, message, **query):
        query |= {
            "plain": {},
            "fifo": {"messageGroup": message.key},
            "timer": {"delayMs": message.delay_s * 1000},
            "device": {"property": f"originMqttTopic={message.topic}/command"},
        }[kind]
        text = urllib.parse.urlencode(query | {"tag": message.tag})
        self.post(f"to-{message.topic}", f"/topics/{message.topic}/messages?{text}", message.body())

    def receive(self, reader):
        path = f"/groups/{reader.group}"
        request = {"topic": reader.topic, "tags": reader.tag, "from": reader.kind}
        request |= {"maxMessages": 32, "waitMs": 1000, "invisibleMs": 10000}
        messages = self.post(reader.group, f"{path}/receive", request)["messages"]
        for message in messages:
            self.ledger.record_delivery(reader.name, message["body"])
        if messages:
            handles = [message["handle"] for message in messages]
            self.post(reader.group, f"{path}/acknowledge", {"handles": handles})

    def start(self, reader):
        def consume():
            while not self.closed:
                time.sleep(0.1)
                with contextlib.suppress(OSError):
                    if not self.paused:
                        self.receive(reader)

        spawn(consume)

    @contextlib.contextmanager
    def pause(self):
        self.paused = True
        yield
        self.paused = False

    def close(self):
        self.closed = True


class Mqtt:
    """Paho with persistent sessions. It subscribes only once, so a lost session shows."""

    def __init__(self, cluster, ledger):
        self.cluster, self.ledger, self.publishers, self.subscribers = cluster, ledger, {}, []

    def connect(self, user, client_id):
        library = paho.load()
        client = library.Client(library.CallbackAPIVersion.VERSION2, client_id, clean_session=False)
        client.tls_set_context(self.cluster.tls)
        client.username_pw_set(user, f"{user}-secret")
        client.reconnect_delay_set(1, 1)
        client.connect_async(skylark.HOST, self.cluster.mqtt_port, keepalive=20)
        client.loop_start()
        self.cluster.wait_for(f"the MQTT connection of {client_id}", client.is_connected)
        return client

    def send(self, kind, message):
        if kind not in self.publishers:
            self.publishers[kind] = self.connect(f"to-{message.topic}", kind)
        client, qos = self.publishers[kind], int(kind.partition("qos")[2])
        skylark.wait_for("the MQTT connection", client.is_connected, every=0.2)
        sent = client.publish(f"{message.topic}/{kind}", message.body(), qos)
        try:
            skylark.wait_for("the acknowledgement", sent.is_published)
        except RuntimeError as error:
            raise OSError(error) from None

    def start(self, reader):
        client, granted = self.connect(reader.group, reader.group), threading.Event()
        client.on_subscribe = lambda *_: granted.set()
        client.on_message = lambda _, __, message: self.ledger.record_delivery(
            reader.name, message.payload.decode()
        )
        self.subscribers.append(client)
        self.cluster.wait_for(
            "SUBACK", lambda: client.subscribe(f"{reader.topic}/#", 1) and granted.wait(5)
        )

    @contextlib.contextmanager
    def pause(self):
        for client in self.subscribers:
            client.disconnect()
            client.loop_stop()
        yield
        for client in self.subscribers:
            client.connect_async(skylark.HOST, self.cluster.mqtt_port, keepalive=20)
            client.loop_start()

    def close(self):
        for client in [*self.publishers.values(), *self.subscribers]:
            client.disconnect()

"""MQTT.js over WebSocket. One Node.js process, mqttjs.mjs, holds all clients."""

import functools
import json
import select
import subprocess

from kit.node import run

from mqtt import wire
from mqtt.libraries import HERE, Message, install


@functools.cache
def driver():
    """The process ends with its standard input."""

    def install_packages(directory):
        run("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", cwd=directory)

    packages = install("mqttjs", ["package.json", "package-lock.json"], install_packages)
    command = ["node", HERE / "mqttjs.mjs", packages]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def call(*request):
    process = driver()
    print(json.dumps(request), file=process.stdin, flush=True)
    if not select.select([process.stdout], [], [], wire.TIMEOUT_S)[0]:
        process.kill()
        driver.cache_clear()
        raise TimeoutError(request)
    reply = json.loads(process.stdout.readline())
    assert "error" not in reply, (request, reply)
    return reply.get("result")


class Client:
    def __init__(self, server, level, client_id, *, persistent=False, will=None):
        self.id = client_id
        options = {"protocolVersion": level, "clean": not persistent}
        if level == wire.V5 and persistent:
            options["properties"] = {"sessionExpiryInterval": 3600}
        if will:
            options["will"] = {"topic": will.topic, "payload": will.payload, "qos": will.qos}
        url = f"ws://{wire.HOST}:{server.websocket_port}/mqtt"
        self.session_present = call("connect", self.id, url, options)

    def subscribe(self, filter, qos):
        assert call("subscribe", self.id, filter, qos) == qos

    def publish(self, topic, payload, qos, retain=False, response_topic=None, correlation=None):
        call("publish", self.id, topic, payload, qos, retain, response_topic, correlation)

    def message(self):
        return Message(*call("message", self.id))

    def disconnect(self):
        call("disconnect", self.id)

    def abort(self):
        call("abort", self.id)

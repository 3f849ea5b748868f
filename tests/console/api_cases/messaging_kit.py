"""What the cases of publishing, receiving and webhooks share."""

import base64
import hashlib
import http.client
import json
import secrets
import urllib.parse

from kit import security, skylark

from api_cases import site
from api_cases.client import PREFIX

PUT_BRIDGE, DELETE_BRIDGE, GET_BRIDGES = 90081, 90082, 90083
CREATE_GROUP, ROUTE = 200, 105


def start(binary, directory, queues=2, secure=False):
    cluster = site.start_server(binary, directory, secure)
    cluster.create_topic("Orders", queues)
    return cluster


def add_broker(cluster, name, *settings):
    """Starts another broker, and returns its process when the name server lists it."""
    port = skylark.free_ports(1, together=4)[0] + 2
    own = [f"brokerName={name}", f"listenPort={port}", f"namesrvAddr={cluster.namesrv}"]
    own += [f"brokerIP1={skylark.HOST}", f"bindAddress={skylark.HOST}", "haListenPort=0"]
    command = [cluster.binary, "broker", "--data", cluster.directory / name]
    command += [word for setting in [*own, *settings] for word in ("--set", setting)]
    process = skylark.Process(command, [port], cluster.directory / f"{name}.log").start()
    process.port = port
    skylark.wait_for(name, lambda: name in str(cluster.api.get("/brokers")))
    return process


def wait_for_brokers(cluster, topic, count):
    names = security.Connection(site.port_of(cluster.namesrv))

    def count_brokers():
        return names.call(None, ROUTE, {"topic": topic}).body.count(b"writeQueueNums")

    skylark.wait_for(topic, lambda: count_brokers() == count)
    names.close()


def set_group(cluster, group, **settings):
    cluster.request(CREATE_GROUP, body={"groupName": group, **settings})


def publish(api, body, topic="Orders", headers=None, **options):
    """Returns the rows of `sent`."""
    target = f"/topics/{topic}/messages?{urllib.parse.urlencode(options, doseq=True)}"
    return api.expect(200, "POST", target, body, headers)["sent"]


def receive(api, group="billing", topic="Orders", **options):
    body = {"topic": topic, "maxMessages": 32, **options}
    return api.expect(200, "POST", f"/groups/{group}/receive", body)["messages"]


def acknowledge(api, messages, group="billing"):
    body = {"handles": [message["handle"] for message in messages]}
    done = api.expect(200, "POST", f"/groups/{group}/acknowledge", body)
    assert done["acknowledged"] == len(messages)


def change(api, message, invisible_ms, group="billing"):
    """Returns the message with its new handle."""
    body = {"handle": message["handle"], "invisibleMs": invisible_ms}
    return message | api.expect(200, "POST", f"/groups/{group}/change-invisible-time", body)


def drain(api, group="billing", topic="Orders", **options):
    """Receives and acknowledges until a receive that does not wait is empty."""
    found = []
    while messages := receive(api, group, topic, **options):
        acknowledge(api, messages, group)
        found += messages
    return found


def body_of(message):
    if message["body"] is not None:
        assert message["bodyBase64"] is None
        return message["body"].encode()
    return base64.b64decode(message["bodyBase64"])


def begin(api, target, body):
    """Sends a POST without waiting. Returns the connection, for getresponse() or close()."""
    connection = http.client.HTTPConnection(skylark.HOST, api.port, timeout=60)
    headers = {"Content-Type": "application/json"}
    if api.user:
        headers["Authorization"] = "Basic " + base64.b64encode(":".join(api.user).encode()).decode()
    connection.request("POST", PREFIX + target, json.dumps(body), headers)
    return connection


def finish(connection):
    """Returns the status and the document."""
    response = connection.getresponse()
    return response.status, json.loads(response.read())


def put_webhook(cluster, name, user=None, **spec):
    """Returns the broker's reply and the webhook's target."""
    token = "skw_" + secrets.token_hex(24)
    spec = {"topic": "Orders", "tokenHash": hashlib.sha256(token.encode()).hexdigest(), **spec}
    fields = {"kind": "webhook", "name": name, "action": "create"}
    reply = cluster.connection.call(user or cluster.user, PUT_BRIDGE, fields, spec)
    return reply, f"/topics/{spec['topic']}/webhook?token={token}"


def add_webhook(cluster, name, user=None, **spec):
    reply, target = put_webhook(cluster, name, user, **spec)
    assert reply.code == 0, reply
    return target

"""Publishing, receiving and acknowledging over HTTP."""

import base64
import concurrent.futures
import email.utils
import gzip
import http.client
import json
import os
import select
import socket
import subprocess
import time
import zlib

from kit import replica_group, security, servers, skylark, suite

from api_cases import site
from api_cases.client import PREFIX, Client
from api_cases.messaging_kit import (
    acknowledge,
    add_broker,
    add_webhook,
    begin,
    body_of,
    change,
    drain,
    finish,
    publish,
    receive,
    set_group,
    start,
    wait_for_brokers,
)

RECEIVE, ACKNOWLEDGE = "/groups/billing/receive", "/groups/billing/acknowledge"
CHANGE, PUBLISH = "/groups/billing/change-invisible-time", "/topics/Orders/messages"
STRUCTURED = {"Content-Type": "application/cloudevents+json; charset=utf-8"}
BATCH = {"Content-Type": "application/cloudevents-batch+json"}
COMPRESSED_BY_ZLIB = 0x301


def event(event_id, **more):
    return {"specversion": "1.0", "id": event_id, "source": "/shop", "type": "paid", **more}


def call_each_route(cluster):
    cluster.api.expect(200, "POST", add_webhook(cluster, "each"), b"x")
    (message,) = receive(cluster.api, "each", maxMessages=1)
    acknowledge(cluster.api, [change(cluster.api, message, 5000, "each")], "each")


def check_round_trip(cluster):
    api, text = cluster.api, 'gr\u00fc\u00df \U0001f600 "quoted"\n'.encode()
    headers = {"Content-Type": "text/plain"}
    (sent,) = publish(api, text, headers=headers, tag="red", keys="a b", property="note=x=y")
    (message,) = receive(api)
    assert (message["msgId"], message["body"]) == (sent["msgId"], text.decode())
    assert (message["tag"], message["keys"], message["deliveryAttempt"]) == ("red", "a b", 1)
    assert message["properties"] == {"note": "x=y", "datacontenttype": "text/plain"}, message
    assert receive(api) == []
    change(api, message, 0)
    (again,) = receive(api, waitMs=30000)
    assert (again["msgId"], again["topic"], again["deliveryAttempt"]) == (
        sent["msgId"],
        "Orders",
        2,
    )
    acknowledge(api, [change(api, again, 60000)])
    binary = bytes(range(256))
    publish(api, binary)
    cluster.send("Orders", zlib.compress(b"inflated"), COMPRESSED_BY_ZLIB)
    cluster.send("Orders", b"not zlib", COMPRESSED_BY_ZLIB)
    found = []
    while len(found) < 3:
        found += receive(api, waitMs=30000)
    bodies = {body_of(message): "bodyError" in message for message in found}
    assert bodies == {binary: False, b"inflated": False, b"not zlib": True}, found
    acknowledge(api, found)


def check_cloudevents(cluster):
    api = cluster.api
    headers = {f"ce-{name}": value for name, value in event("binary", colour="red").items()}
    publish(api, b"<a/>", headers=headers | {"Content-Type": "text/xml"}, tag="t", keys="more")
    publish(api, b"", headers=headers | {"ce-id": "empty"})
    publish(api, event("one", data={"n": 1}), headers=STRUCTURED)
    rows = publish(api, [event(f"b{n}", data=n) for n in range(3)], headers=BATCH)
    assert [row["eventId"] for row in rows] == ["b0", "b1", "b2"], rows
    assert [row["queueOffset"] - rows[0]["queueOffset"] for row in rows] == [0, 1, 2], rows
    assert publish(api, [], headers=BATCH) == []
    for wrong in [event("ok"), event("")], [event("ok"), 5], b"[{":
        error = api.expect(400, "POST", PUBLISH, wrong, BATCH)["error"]
        assert "character" in error["message"], error
    api.expect(400, "POST", PUBLISH, b"x", {"ce-id": "1"})
    api.expect(415, "POST", PUBLISH, b"x", {"Content-Type": "application/cloudevents+avro"})
    found = {}
    while len(found) < 6:
        found |= {m["properties"]["id"]: m for m in receive(api, waitMs=30000)}
    acknowledge(api, list(found.values()))
    bodies = {name: message["body"] for name, message in found.items()}
    assert json.loads(bodies.pop("one")) == {"n": 1}
    assert bodies == {"binary": "<a/>", "empty": "", "b0": "0", "b1": "1", "b2": "2"}, bodies
    assert [found[row["eventId"]]["msgId"] for row in rows] == [row["msgId"] for row in rows]
    first = found["binary"]
    assert (first["tag"], first["keys"], found["one"]["keys"]) == ("t", "binary more", "one")
    assert json.loads(first["properties"]["USEREXT_KEY"]) == {"colour": "red"}
    assert first["properties"]["datacontenttype"] == "text/xml"
    assert receive(api) == []


def check_filters(cluster):
    """The tags Aa and BB have the same hash, which is all that a broker compares."""
    cluster.create_topic("Tagged")
    events = [event(str(n), data=n) for n in range(1000)]
    for _ in range(3):
        publish(cluster.api, events, "Tagged", BATCH, tag="other")
    for tag in "BB", "Aa":
        publish(cluster.api, tag.encode(), "Tagged", tag=tag)
    found = receive(cluster.api, "tags", "Tagged", tags="Aa || red", waitMs=30000)
    assert [message["body"] for message in found] == ["Aa"], found
    both = {"topic": "Tagged", "tags": "a", "sql": "a = 1"}
    cluster.api.expect(409, "POST", RECEIVE, both)


def check_dead_letters(cluster):
    api = cluster.api
    cluster.create_topic("Poison")
    set_group(cluster, "picky", retryMaxTimes=1)
    (sent,) = publish(api, b"poison", "Poison")
    for attempt in 1, 2:
        (message,) = receive(api, "picky", "Poison", waitMs=30000, invisibleMs=1000)
        assert message["deliveryAttempt"] == attempt

    def find_letters():
        assert receive(api, "picky", "Poison", waitMs=200) == []
        return api.send("GET", "/dead-letters/picky").body.get("deadLetters")

    skylark.wait_for("the dead letter", find_letters, seconds=60)
    assert [letter["msgId"] for letter in find_letters()] == [sent["msgId"]]


def check_order(cluster):
    api = cluster.api
    cluster.create_topic("Fifo", 4)
    set_group(cluster, "fifo", consumeMessageOrderly=True)
    places = {publish(api, b"%d" % n, "Fifo", messageGroup="g")[0]["queueId"] for n in range(3)}
    assert len(places) == 1, places
    for number in range(3):
        (message,) = receive(api, "fifo", "Fifo", maxMessages=1, waitMs=30000)
        assert (message["body"], message["messageGroup"]) == (str(number), "g")
        assert receive(api, "fifo", "Fifo") == [], "a message overtook one that is out"
        acknowledge(api, [change(api, message, 60000, "fifo")], "fifo")


@suite.quick
@suite.case
def publishes_receives_and_acknowledges(binary, directory):
    cluster = start(binary, directory)
    check_round_trip(cluster)
    check_cloudevents(cluster)
    check_filters(cluster)
    check_order(cluster)
    cluster.stop()


@suite.case
def publishes_and_receives_on_a_java_cluster(binary, directory):
    cluster = site.start_java(binary, directory)
    cluster.create_topic("Orders", 2)
    for check in check_round_trip, check_cloudevents, check_filters, check_order:
        check(cluster)
    check_dead_letters(cluster)
    cluster.api.expect(501, "POST", "/topics/Orders/webhook?token=any", b"x")
    cluster.stop()


@suite.quick
@suite.case
def takes_gzip_bodies_and_absolute_targets(binary, directory):
    cluster = start(binary, directory, queues=1)
    api, zipped = cluster.api, {"Content-Encoding": "gzip"}
    for target in PUBLISH, add_webhook(cluster, "zipped"):
        api.expect(200, "POST", target, gzip.compress(b"two ") + gzip.compress(b"members"), zipped)
        api.expect(400, "POST", target, gzip.compress(b"cut")[:-1] + b"x", zipped)
        api.expect(413, "POST", target, gzip.compress(bytes(1 << 20)) * 17, zipped)
        api.expect(415, "POST", target, b"x", {"Content-Encoding": "br"})
    assert [message["body"] for message in drain(api)] == ["two members"] * 2
    connection = http.client.HTTPConnection(skylark.HOST, api.port)
    for host, status in ("localhost", 200), ("unlisted.test", 403):
        connection.request("GET", f"http://{host}{PREFIX}/topics?q=O", None, {"Host": "localhost"})
        reply = connection.getresponse()
        assert reply.read() and reply.status == status
        date = email.utils.parsedate_to_datetime(reply.headers["Date"])
        assert abs(date.timestamp() - time.time()) < 600
    cluster.stop()


@suite.case
def a_message_past_its_retries_becomes_one_dead_letter(binary, directory):
    cluster = start(binary, directory)
    check_dead_letters(cluster)
    cluster.stop()


@suite.case
def delays_sql_filters_and_the_start_of_a_new_group(binary, directory):
    cluster = start(binary, directory)
    api = cluster.api
    for number in range(3):
        publish(api, b"%d" % number, property=f"n={number}")
    assert [message["body"] for message in drain(api, "sql", sql="n > 1")] == ["2"]
    for sql in "n >", "(" * 70 + "n > 1" + ")" * 70:
        refusal = api.expect(409, "POST", "/groups/unborn/receive", {"topic": "Orders", "sql": sql})
        assert refusal["error"]["message"].startswith("sql: "), refusal
    api.expect(404, "GET", "/groups/unborn")
    api.expect(404, "POST", RECEIVE, {"topic": "NoTopic"})
    assert len(drain(api)) == 3
    begun = time.time()
    publish(api, [event("a", data=1), event("b", data=2)], headers=BATCH, delayMs=2000)
    assert receive(api) == []
    assert receive(api, waitMs=30000) and time.time() - begun > 1
    cluster.stop()


@suite.case
def handles_are_checked_and_name_no_address(binary, directory):
    cluster = start(binary, directory, queues=1)
    api = cluster.api
    for body in b"a", b"b":
        publish(api, body)
    first, second = receive(api)
    api.expect(409, "POST", "/groups/other/acknowledge", {"handles": [first["handle"]]})
    plain = base64.urlsafe_b64decode(first["handle"] + "==")
    with socket.create_server((skylark.HOST, 0)) as stranger:
        address = f"{skylark.HOST}:{stranger.getsockname()[1]}".encode()
        forged = base64.urlsafe_b64encode(plain.replace(b"broker-a", address)).decode()
        api.expect(503, "POST", ACKNOWLEDGE, {"handles": [forged]})
        assert not select.select([stranger], [], [], 0)[0]
    late = change(api, second, 0)
    error = api.expect(
        409, "POST", ACKNOWLEDGE, {"handles": [first["handle"], late["handle"], "x"]}
    )
    assert error["error"]["code"] == "HANDLE_EXPIRED", error
    assert "number 2, 3 of 3" in error["error"]["message"], error
    api.expect(409, "POST", CHANGE, {"handle": first["handle"], "invisibleMs": 0})
    assert [message["body"] for message in receive(api, waitMs=30000)] == ["b"]
    cluster.stop()


@suite.case
def a_message_group_has_the_queue_that_grpc_gives_it(binary, directory):
    cluster = site.start_server(binary, directory)
    add_broker(cluster, "broker-0")
    cluster.api.expect(201, "POST", "/topics", {"topic": "Fifo", "queues": 4, "type": "FIFO"})
    wait_for_brokers(cluster, "Fifo", 2)
    url, places = f"http://{skylark.HOST}:{cluster.process.grpc_port}", set()
    for number in range(12):
        group = f"order-{number}"
        servers.grpc_send(url, "Fifo", b"grpc", message_group=group)
        (row,) = publish(cluster.api, b"http", "Fifo", messageGroup=group)
        place = {"brokerName": row["brokerName"], "queue": row["queueId"]}
        before = cluster.api.get("/topics/Fifo/messages", **place, offset=row["queueOffset"] - 1)
        assert [message["preview"] for message in before["messages"]] == ["grpc", "http"]
        places.add(tuple(place.values()))
    assert len(places) > 4, places
    cluster.stop()


@suite.case
def goes_on_while_one_of_two_brokers_is_down(binary, directory):
    cluster = site.start_server(binary, directory)
    api, other = cluster.api, add_broker(cluster, "broker-b")
    api.expect(201, "POST", "/topics", {"topic": "Orders", "queues": 2})
    wait_for_brokers(cluster, "Orders", 2)
    for name in "broker-a", "broker-b", "broker-b", "broker-a":
        publish(api, b"at once", brokerName=name)
        acknowledge(api, receive(api))
        waiting = begin(api, RECEIVE, {"topic": "Orders", "waitMs": 30000})
        assert receive(api, waitMs=100) == []
        begun = time.monotonic()
        publish(api, b"awaited", brokerName=name)
        acknowledge(api, finish(waiting)[1]["messages"])
        assert time.monotonic() - begun < 3, "only the end of a watch found the message"
    skylark.freeze(other.child)
    rows = [publish(api, b"frozen")[0] for _ in range(6)]
    assert {row["brokerName"] for row in rows} == {"broker-a"}
    assert {message["msgId"] for message in drain(api)} == {row["msgId"] for row in rows}
    empty = api.expect(200, "POST", RECEIVE, {"topic": "Orders"})
    assert [failure["brokerName"] for failure in empty["failures"]] == ["broker-b"], empty
    other.kill()
    assert {publish(api, b"killed")[0]["brokerName"] for _ in range(6)} == {"broker-a"}
    assert len(drain(api)) == 6
    cluster.stop()


@suite.case
def a_static_topic_keeps_a_message_group_in_order_across_a_move(binary, directory):
    cluster = site.start_server(binary, directory)
    api = cluster.api
    add_broker(cluster, "broker-b")

    def place_on(command, broker, *more):
        words = binary, "admin", command, "-t", "Moving", "-b", broker, "-n", cluster.namesrv
        done = subprocess.run([*words, *more], capture_output=True, text=True, check=True)
        skylark.remove_plans(done.stdout + done.stderr)

    place_on("updateStaticTopic", "broker-a", "-qn", "4")
    wait_for_brokers(cluster, "Moving", 2)
    target = add_webhook(cluster, "moving", topic="Moving")
    rows = publish(api, b"before", "Moving", messageGroup="g")
    place_on("remappingStaticTopic", "broker-b")
    rows += publish(api, b"after", "Moving", messageGroup="g")
    assert [row["brokerName"] for row in rows] == ["broker-a", "broker-b"], rows
    assert rows[0]["queueId"] == rows[1]["queueId"], rows
    set_group(cluster, "billing", consumeMessageOrderly=True)
    for body in "before", "after":
        messages = receive(api, topic="Moving", waitMs=30000)
        assert [message["body"] for message in messages] == [body], messages
        acknowledge(api, messages)
    api.expect(403, "POST", target, b"broker-b lacks the definition")
    created = api.expect(201, "POST", "/webhooks", {"name": "all", "topic": "Moving"})
    api.expect(200, "POST", created["path"].removeprefix(PREFIX), b"hooked")
    assert [m["body"] for m in receive(api, topic="Moving", waitMs=30000)] == ["hooked"]
    cluster.stop()


@suite.case
def follows_a_failover(binary, directory):
    group = replica_group.Group(binary, directory)
    leader = group.start()
    api = Client(site.start_console(binary, directory, group.namesrv).console_port)
    skylark.wait_for("the route", lambda: api.send("POST", PUBLISH, b"0").status == 200)
    held = receive(api, invisibleMs=120000)
    leader.kill()
    group.wait_for_successor(leader)
    publish(api, b"1", messageGroup="g")
    acknowledge(api, held)
    assert [message["body"] for message in drain(api)] == ["1"]


@suite.case
def what_was_answered_survives_a_kill(binary, directory):
    cluster = start(binary, directory)
    api = cluster.api
    sent = {publish(api, b"%d" % n)[0]["msgId"] for n in range(40)}
    out = receive(api, maxMessages=20, invisibleMs=3000)
    acknowledge(api, out[:10])
    sent.add(publish(api, b"last")[0]["msgId"])
    cluster.process.kill()
    cluster.process.start()
    cluster.wait_for_topic("Orders")
    expected, found = sent - {message["msgId"] for message in out[:10]}, []
    while len(found) < len(expected):
        found += receive(api, waitMs=30000, invisibleMs=600000)
    found += receive(api, waitMs=2000)
    assert sorted(message["msgId"] for message in found) == sorted(expected)
    cluster.stop()


@suite.case
def a_send_that_no_replica_confirms_is_an_error(binary, directory):
    cluster = site.start_server(binary, directory)
    add_broker(cluster, "lonely", "brokerRole=SYNC_MASTER", "totalReplicas=2", "inSyncReplicas=2")
    cluster.api.expect(201, "POST", "/topics", {"topic": "Orders", "queues": 1})
    wait_for_brokers(cluster, "Orders", 2)
    cluster.api.expect(504, "POST", f"{PUBLISH}?brokerName=lonely", b"x")
    cluster.stop()


@suite.case
def respects_changes_of_a_topic(binary, directory):
    cluster = start(binary, directory)
    api = cluster.api
    publish(api, b"x")
    api.expect(200, "PATCH", "/topics/Orders", {"perm": "R"})
    skylark.wait_for("the refusal", lambda: api.call("POST", PUBLISH, b"x").status == 409, 5)
    api.expect(200, "PATCH", "/topics/Orders", {"perm": "RW"})
    skylark.wait_for("a send", lambda: api.call("POST", PUBLISH, b"x").status == 200, 5)
    api.expect(200, "DELETE", "/topics/Orders")
    api.expect(404, "POST", PUBLISH, b"x")
    assert b'"Orders"' not in cluster.state()["topics"], "a send has created the topic again"
    cluster.stop()


@suite.case
def large_messages_are_spread_over_several_answers(binary, directory):
    cluster = start(binary, directory, queues=1)
    for number in range(6):
        cluster.send("Orders", zlib.compress(b"%d" % number * (5 << 20)), COMPRESSED_BY_ZLIB)
    found = []
    while len(found) < 6:
        messages = receive(cluster.api, waitMs=30000)
        assert 1 <= len(messages) <= 2
        found += [(m["body"][0], len(m["body"]), m["deliveryAttempt"]) for m in messages]
    assert sorted(found) == [(str(number), 5 << 20, 1) for number in range(6)], found
    cluster.stop()


@suite.case
def waiting_receives_leave_room_for_pages_and_end_with_their_client(binary, directory):
    cluster = start(binary, directory)
    api, poll = cluster.api, {"topic": "Orders", "waitMs": 30000}
    waiting = [begin(api, RECEIVE, poll) for _ in range(300)]

    def answered():
        return select.select([connection.sock for connection in waiting], [], [], 0)[0]

    assert receive(api, waitMs=100) == []
    assert api.get("/topics")["topics"] and not answered()
    for connection in waiting:
        connection.close()
    skylark.wait_for(
        "a place", lambda: api.call("POST", RECEIVE, {"topic": "Orders"}).status == 200
    )
    publish(api, b"for a client that is there")
    assert [message["deliveryAttempt"] for message in receive(api, waitMs=30000)] == [1]
    last = begin(api, RECEIVE, poll)
    assert receive(api, waitMs=100) == []
    cluster.stop()
    last.close()


@suite.case
def competing_consumers_get_each_message_once_while_others_hang_up(binary, directory):
    cluster = site.start_server(binary, directory)
    api, other = cluster.api, add_broker(cluster, "broker-b")
    api.expect(201, "POST", "/topics", {"topic": "Orders", "queues": 4})
    wait_for_brokers(cluster, "Orders", 2)
    count, found, end = 400, [], time.monotonic() + 90
    poll = {"topic": "Orders", "waitMs": 500, "maxMessages": 3}

    def consume():
        while len(found) < count and time.monotonic() < end:
            if messages := receive(api, **poll):
                acknowledge(api, messages)
                found.extend(message["msgId"] for message in messages)

    def produce(number):
        begin(api, RECEIVE, poll | {"invisibleMs": 3000}).close()
        return publish(api, b"%d" % number)[0]["msgId"]

    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        consumers = [pool.submit(consume) for _ in range(8)]
        sent = list(pool.map(produce, range(count)))
        for consumer in consumers:
            consumer.result()
    assert sorted(found) == sorted(sent)
    skylark.freeze(other.child)
    unanswered = [begin(api, f"{PUBLISH}?brokerName=broker-b", "x"), begin(api, RECEIVE, poll)]
    publish(api, b"the calls before this one are under way", brokerName="broker-a")
    cluster.stop()
    for connection in unanswered:
        connection.close()


@suite.case
def a_half_close_ends_only_a_waiting_receive(binary, directory):
    cluster = start(binary, directory)
    for target, body, answer in [
        (RECEIVE, {"topic": "Orders", "waitMs": 30000}, b""),
        (PUBLISH, "text", b"HTTP/1.1 200"),
    ]:
        connection = begin(cluster.api, target, body)
        connection.sock.shutdown(socket.SHUT_WR)
        assert connection.sock.makefile("rb").read()[:12] == answer
    cluster.stop()


@suite.quick
@suite.case
def publishers_and_consumers_have_the_rights_of_their_users(binary, directory):
    cluster = start(binary, directory, secure=True)
    add_user = cluster.connection.add_user
    producer = cluster.client(add_user("producer", [("Topic:Orders", ["Pub"])]))
    rights = [("Topic:Orders", ["Sub"]), ("Group:billing", ["Sub"])]
    consumer = cluster.client(add_user("consumer", rights))
    publish(producer, os.urandom(100))
    consumer.expect(403, "POST", PUBLISH, b"x")
    producer.expect(403, "POST", RECEIVE, {"topic": "Orders"})
    consumer.expect(403, "POST", "/groups/other/receive", {"topic": "Orders"})
    (message,) = receive(consumer)
    producer.expect(403, "POST", ACKNOWLEDGE, {"handles": [message["handle"]]})
    acknowledge(consumer, [change(consumer, message, 5000)])
    publish(producer, b"a recent login proves only its own password")
    for password in "producer-secre", "producer-secrets":
        cluster.client(security.User("producer", password)).expect(401, "POST", PUBLISH, b"x")
    cluster.api.expect(200, "PATCH", "/users/producer", {"password": "another"})
    producer.expect(401, "POST", PUBLISH, b"x")
    assert len(drain(consumer)) == 1
    waiting = begin(consumer, RECEIVE, {"topic": "Orders", "waitMs": 30000})
    assert receive(consumer, waitMs=100) == []
    cluster.api.expect(200, "PATCH", "/users/consumer", {"userStatus": "disable"})
    publish(cluster.api, b"not for a disabled user")
    assert finish(waiting)[0] == 401
    cluster.stop()


@suite.case
def a_fifo_group_finds_its_tag_behind_many_other_messages(binary, directory):
    cluster = start(binary, directory, queues=1)
    set_group(cluster, "billing", consumeMessageOrderly=True)
    event = {"specversion": "1.0", "id": "1", "source": "test", "type": "other", "data": "x"}
    batch = json.dumps([event] * 100).encode()
    headers = {"Content-Type": "application/cloudevents-batch+json"}
    for body in "first", "second":
        for _ in range(90):
            publish(cluster.api, batch, headers=headers, tag="other", messageGroup="a")
        publish(cluster.api, body.encode(), tag="paid", messageGroup="b")
        assert [message["body"] for message in drain(cluster.api, tags="paid")] == [body]

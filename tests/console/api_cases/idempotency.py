"""Idempotency-Key, and the producers that `doctor` names as not covered by deduplication."""

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from kit import skylark, suite
from kit.admin import Operator
from kit.cluster import Cluster, Server

from api_cases.client import Client
from api_cases.messaging_kit import add_webhook, drain, publish, start, wait_for_brokers

WINDOW = "--attributes", "+dedup.window=600"
BATCH = {"Content-Type": "application/cloudevents-batch+json"}
TARGET, KEYS = "/topics/Once/messages", 16


def key(text: str) -> dict[str, str]:
    return {"Idempotency-Key": text}


def events(count: int) -> bytes:
    event = {"specversion": "1.0", "source": "/shop", "type": "paid", "data": 1}
    return json.dumps([event | {"id": str(number)} for number in range(count)]).encode()


def as_duplicates(rows: list[Any]) -> list[Any]:
    assert all(row["idempotency"] == "new" for row in rows), rows
    return [row | {"idempotency": "duplicate"} for row in rows]


@suite.quick
@suite.case
def an_idempotency_key_counts_only_on_a_topic_with_a_window(binary: Path, directory: Path) -> None:
    cluster = start(binary, directory, secure=True)
    api, admin = cluster.api, Operator(binary, cluster.namesrv, cluster.user)
    admin("topic", "create", "Once", "--queues", 1, *WINDOW)
    wait_for_brokers(cluster, "Once", 1)
    sent = publish(api, b"first", "Once", key("k" * 255))
    assert publish(api, b"other", "Once", key(f'"{"k" * 255}"')) == as_duplicates(sent)
    batch = publish(api, events(3), "Once", BATCH | key("b"))
    assert publish(api, events(3), "Once", BATCH | key("b")) == as_duplicates(batch)
    sent += publish(api, b"between", "Once")
    longer = publish(api, events(4), "Once", BATCH | key("b"))
    assert [row["idempotency"] for row in longer] == ["duplicate"] * 3 + ["new"]
    assert longer[:3] == as_duplicates(batch)
    assert longer[3]["queueOffset"] == sent[-1]["queueOffset"] + 1
    assert publish(api, events(4), "Once", BATCH | key("b"))[3:] == as_duplicates(longer[3:])
    sent += longer
    for name in "shop", "bank":
        hook = add_webhook(cluster, name, topic="Once")
        first, second = (api.expect(200, "POST", hook, b"x", key("b")) for _ in range(2))
        assert [second] == as_duplicates([first])
        sent.append(first)
    malformed = [key("k" * 256), key(""), key("b 1"), key("é"), key("a") | {"idempotency-key": "b"}]
    for fields in malformed:
        api.expect(400, "POST", TARGET, b"x", fields)
        api.expect(403, "POST", hook + "0", b"x", fields)
        sent.append(api.expect(200, "POST", hook, b"x", fields))
        assert sent[-1]["idempotency"] == "ignored"
    api.expect(400, "POST", TARGET + "?property=DEDUP_ID%3Dx", b"x", key("y"))
    api.expect(400, "POST", TARGET + "?property=DEDUP_ID%3Dx", events(2), BATCH)
    assert sorted(m["msgId"] for m in drain(api, topic="Once")) == sorted(r["msgId"] for r in sent)

    for fields in [key("a"), key("a"), *malformed]:
        assert publish(api, b"x", headers=fields)[0]["idempotency"] == "ignored"
    assert "idempotency" not in publish(api, b"x")[0]
    assert [message["properties"] for message in drain(api)] == [{}] * 8
    assert [verdict for verdict, _ in admin.findings("deduplication")] == ["fine"]


@suite.case
def a_received_message_can_be_published_again(binary: Path, directory: Path) -> None:
    cluster = start(binary, directory)
    api = cluster.api
    Operator(binary, cluster.namesrv)("topic", "create", "Once", "--queues", 1, *WINDOW)
    wait_for_brokers(cluster, "Once", 1)
    publish(api, b"whole", "Once", key("k"))
    (received,) = drain(api, topic="Once")
    query = urlencode([("property", "=".join(pair)) for pair in received["properties"].items()])
    for _ in range(3):
        api.expect(200, "POST", f"{TARGET}?{query}", b"part")
    resend = api.expect(200, "POST", TARGET + "?property=DEDUP_ID%3Dk", b"other")
    assert resend["sent"][0]["idempotency"] == "duplicate"
    assert len(drain(api, topic="Once")) == 3


def send_keys(api: Client) -> list[Any]:
    """Returns each key's row, or the status of its failure."""

    def send(number: int) -> Any:
        answer = api.send("POST", TARGET, b"x", key(f"order-{number}"))
        return answer.body["sent"][0] if answer.status == 200 else answer.status

    with ThreadPoolExecutor(KEYS) as pool:
        return list(pool.map(send, range(KEYS)))


@suite.case
def an_idempotency_key_keeps_its_shard_through_a_kill(binary: Path, directory: Path) -> None:
    port = skylark.free_ports(1, together=10)[0]
    ports = f"consoleListenPort={port + 9}", f"broker.listenPort={port + 2}", "shardPortStep=4"
    server = Server(binary, directory, "shards=2", *ports)
    server.create_topic("Once", 2, *WINDOW, brokers=2)
    first = send_keys(Client(port + 9))
    assert len({row["brokerName"] for row in first}) == 2
    server.kill_and_restart()
    assert send_keys(Client(port + 9)) == as_duplicates(first)
    ((verdict, finding),) = Operator(binary, server.namesrv).findings("deduplication")
    assert verdict == "look" and "on 2 broker groups; not covered" in finding, finding


@suite.case
def an_idempotency_key_awaits_its_group_until_that_is_forgotten(
    binary: Path, directory: Path
) -> None:
    cluster, port = Cluster(binary, directory), skylark.free_ports(1)[0]
    names = cluster.add_namesrv()
    _, broker = (cluster.add("broker", f"brokerName={name}") for name in "ab")
    cluster.add("console", f"consoleListenPort={port}")
    cluster.client.create_topic("Once", 2, *WINDOW, brokers=2)
    api, admin = Client(port), Operator(binary, cluster.namesrv)
    first = send_keys(api)
    expected = [row if row["brokerName"] == "a" else 503 for row in as_duplicates(first)]
    assert 503 in expected

    admin("topic", "update", "Once", "-b", broker.address, "--attributes", "+dedup.window=0")
    assert "b does not deduplicate" in admin.findings("deduplication")[0][1]
    assert {row["idempotency"] for row in send_keys(api) if row["brokerName"] == "b"} == {"ignored"}
    admin("topic", "update", "Once", "-b", broker.address, *WINDOW)

    broker.kill()
    assert send_keys(api) == expected
    assert names.stop()
    names.ports = [names.namesrv_port]
    names.start()
    cluster.client.wait_for_route("Once")
    assert send_keys(api) == expected
    admin("cluster", "forget", "b")
    assert {row["brokerName"] for row in send_keys(api)} == {"a"}


@suite.case
def an_idempotency_key_keeps_its_logical_queue(binary: Path, directory: Path) -> None:
    cluster, port = Cluster(binary, directory), skylark.free_ports(1)[0]
    cluster.add_namesrv()
    for name in "ab":
        cluster.add("broker", f"brokerName={name}")
    cluster.add("console", f"consoleListenPort={port}")
    cluster.admin.text("updateStaticTopic", "-t", "Once", "-qn", 6, "-c", "DefaultCluster")
    cluster.client.wait_for_route("Once", 2)
    cluster.admin("topic", "update", "Once", *WINDOW)
    first = send_keys(Client(port))
    assert len({row["brokerName"] for row in first}) == 2
    assert send_keys(Client(port)) == as_duplicates(first)

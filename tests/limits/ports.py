"""Connections, frames and files."""

import contextlib
import json
import resource
import socket
import struct
import urllib.request
import zlib

from kit import remoting, skylark, suite
from kit.remoting import send_fields
from limits.harness import (
    Client,
    KIB,
    MAX_OFFSET,
    MIB,
    POP,
    PULL,
    ROUTE,
    SEND,
    SET_CONFIG,
    Site,
    boundary,
    expect_boundary,
    names,
    now_ms,
    pop_fields,
    pull_fields,
    refusal,
    scenario,
    wait_for,
)

[METRICS_PORT] = skylark.free_ports(1)
METRICS = "metricsExporterType=PROM", f"metricsPromExporterPort={METRICS_PORT}"
PROBE = remoting.frame(MAX_OFFSET, {"topic": "T", "queueId": "0"})
GET_CONFIG, REGISTER = 26, 103


def exchange(connection, data):
    """Returns the start of the answer, which is empty if the server closes the connection."""
    with contextlib.suppress(ConnectionError):
        connection.sendall(data)
        return connection.recv(4096)
    return b""


def closure(port, data):
    with remoting.connect(port) as connection:
        return not exchange(connection, data) and "closed"


def head_refusal(port, path, size):
    head = f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nA: ".ljust(size - 4, "a") + "\r\n\r\n"
    with remoting.connect(port) as connection:
        answer = exchange(connection, head.encode())
    return not answer.startswith(b"HTTP/1.1 200") and repr(answer)


def require_open_files(count):
    if resource.getrlimit(resource.RLIMIT_NOFILE)[0] < count + 1024:
        raise suite.Skip(f"the limit on open files does not allow {count} connections")


def source_address(number):
    """One address has too few ports."""
    return f"127.0.1.{1 + number // 1000}", 0


def fill_connections(site, count):
    require_open_files(count)
    site = Site(site.binary, site.directory, [f"maxConnections={count}"])
    address = skylark.HOST, site.process.broker_port
    with contextlib.ExitStack() as held:
        for number in range(2, count):  # The Site has two.
            source = source_address(number)
            connection = held.enter_context(socket.create_connection(address, 60, source))
            assert exchange(connection, PROBE), number
        assert closure(address[1], PROBE) and site.send().code == 0
        wait_for("the log line", lambda: "conn.too_many" in site.log())


@scenario()
def connections_of_a_small_machine(site):
    fill_connections(site, 16384)


@scenario(heavy=True)
def connections_of_a_large_machine(site):
    fill_connections(site, 100000)


@boundary(4096, "closed")
def proxy_protocol_header(site, size):
    addresses = socket.inet_aton(skylark.HOST) * 2 + b"\0\1\0\2"
    padding = struct.pack(">BH", 4, size - 31) + bytes(size - 31)
    header = b"\r\n\r\n\0\r\nQUIT\n\x21\x11" + struct.pack(">H", size - 16) + addresses + padding
    return closure(site.process.remoting_port, header + remoting.frame(ROUTE, {"topic": "T"}))


@boundary(32, "closed")
def nesting_in_a_header(site, depth):
    header = b'{"x":' + b"[" * depth + b"]" * depth + b"," + PROBE[9:]
    return closure(
        site.process.broker_port, struct.pack(">II", len(header) + 4, len(header)) + header
    )


@boundary(128 * MIB, "134217728")
def compressed_registration(site, size):
    tail = struct.pack(">II2sI", 0, 2, b"[]", 0)
    version = b'{"counter":1}'.ljust(size - 4 - len(tail))
    body = zlib.compress(struct.pack(">I", len(version)) + version + tail, 1)
    fields = {"brokerName": "other", "clusterName": "c", "brokerId": 1, "compressed": "true"}
    fields |= {"brokerAddr": site.namesrv, "haServerAddr": site.namesrv}
    return refusal(site.names.ask(REGISTER, fields, body))


@boundary(8 * KIB, "431", *METRICS)
def metrics_request_head(_site, size):
    return head_refusal(METRICS_PORT, "/metrics", size)


@scenario(*METRICS, "mappedFileSizeConsumeQueue=4000", heavy=True)
def metrics_series(site):
    topics = names(50002)
    site.create_topics(topics)
    site.must_all(SEND, [(send_fields(topic), b"x") for topic in topics])
    with urllib.request.urlopen(f"http://{skylark.HOST}:{METRICS_PORT}/metrics") as page:
        series = [line for line in page if line.startswith(b"rocketmq_messages_in_total{")]
    assert len(series) == 50001, len(series)
    assert sum(float(line.split()[1]) for line in series) == len(topics)


@boundary(MIB, "large.conf")
def configuration_file(site, size):
    path = site.directory / "large.conf"
    path.write_text("#".ljust(size - 1) + "\n")
    return site.start_refusal(arguments=["--config", str(path)])


@boundary(64 * KIB, "code 29")
def configuration_change(site, size):
    return refusal(site.ask(SET_CONFIG, body=b"fileReservedTime=9\n#".ljust(size)))


@boundary(128, "128")
def delay_levels(site, count):
    return site.start_refusal("messageDelayLevel=" + " ".join(["1s"] * count))


@boundary(32, "32")
def commit_log_directories(site, count):
    paths = names(count)  # They are relative, because their total length is limited too.
    with contextlib.chdir(site.directory):
        return site.start_refusal("storePathCommitLog=" + ",".join(paths))


@boundary(64, "edgeLoops")
def proxy_loops(site, count):
    return site.start_refusal(f"edgeLoops={count}")


@boundary(1024, "1024")
def allowed_hosts(site, count):
    return site.start_refusal("ruleAllowedHosts=" + ",".join(f"{n}.test" for n in names(count)))


@boundary(1024 * MIB, "topics.json", heavy=True)
def metadata_file(site, size):
    path = site.directory / f"{size}/config/topics.json"
    path.parent.mkdir(parents=True)
    path.write_bytes(b'{"topicConfigTable":{}}'.ljust(size))
    return site.start_refusal(f"storePathRootDir={path.parent.parent}")


@scenario(heavy=True)
def unfinished_frame_deadline(site):
    with socket.create_connection((skylark.HOST, site.process.broker_port), 100) as connection:
        begun_ms = now_ms()
        assert not exchange(connection, PROBE[:-1]) and now_ms() - begun_ms >= 59000


@scenario()
def unsent_replies(site):
    """A send behind 60 MiB of unread replies is served; one behind 128 MiB waits for the reader."""
    site.send(bytes(4 * MIB))
    reader = Client(site.process.broker_port)
    for pulls in 15, 17:
        for _ in range(pulls):
            reader.begin(None, PULL, pull_fields())
        last = reader.begin(None, SEND, send_fields(), b"x")
    wait_for("the first send", lambda: site.count("T") > 1)
    assert site.count("T") == 2 and reader.finish(last).code == 0


@scenario()
def changed_keys(site):
    """The comment at the top of the saved file counts too."""

    def change(*lines):
        return refusal(site.ask(SET_CONFIG, body=b"\n".join(lines)))

    def controllers(size):
        return b"controllerAddr=".ljust(size, b";")

    name = b"configName=".ljust(64 * KIB, b"n")
    assert not change(name) and not change(controllers(100))
    [saved] = site.process.data.rglob("config/changed.conf")
    most = 100 + 128 * KIB - saved.stat().st_size
    expect_boundary(lambda size: change(controllers(size)), most, "131072")
    assert "131072" in change(b"fileReservedTime=9")
    site.restart()
    assert {name, controllers(most)} <= set(site.must(GET_CONFIG).body.splitlines())
    assert not change(controllers(most)) and not change(controllers(most - 1))
    assert not change(b"fileReservedTime=9", controllers(most - 100))


@scenario("brokerClusterName=" + "c" * 108, "brokerName=" + "b" * 255, "regionId=" + "r" * 255)
def names_in_messages(site):
    for key, limit in ("brokerClusterName", 108), ("brokerName", 255), ("regionId", 255):
        assert f"the limit is {limit}" in site.start_refusal(f"{key}={'x' * (limit + 1)}")
    for value in b"r" * 256, b"r" * 65000, b"r\2TAGS\1t":
        assert "regionId" in refusal(site.ask(SET_CONFIG, body=b"regionId=" + value))
    assert site.send().code == 0
    for _ in range(2):
        popped = site.must(POP, pop_fields(queueId=-1, invisibleTime=100, pollTime=30000))
        assert b"r" * 255 in popped.body and b"c" * 108 in popped.body
        site.restart()


@scenario()
def listed_connections(site):
    def listed(**fields):
        return json.loads(remoting.call(site.process.broker_port, 90205, fields, expect=(0,))[1])

    if resource.getrlimit(resource.RLIMIT_NOFILE)[0] < 6000:
        raise suite.Skip("the limit of open files is too low")
    for _ in range(5001):
        last = site.cleanup.enter_context(remoting.connect(site.process.broker_port))
        assert exchange(last, PROBE)
    answer = listed()
    assert len(answer["connections"]) == 5000 and answer["omitted"] > 0, answer["omitted"]
    assert len(listed(search=f":{last.getsockname()[1]}")["connections"]) == 1
    assert site.web.api("GET", "/connections").json["page"]["total"] == 5000

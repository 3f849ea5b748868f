"""Each type of message beside Java, from the send to the consumer's acknowledgement."""

import contextlib
import functools
import itertools
import json
import pathlib
from collections.abc import Iterator, Sequence
from typing import Any

from bench.figures import brokers, loads, tables
from bench.figures.brokers import SYNC_FLUSH, JAVA, SKYLARK, Server
from bench.figures.run import BENCH, Run, output_of
from kit import java_broker, java_server, remoting, servers, skylark  # type: ignore[import-not-found]

TITLE = "Message types"
METHOD = """\
Both brokers have `SYNC_FLUSH`. The figures are messages sent per server CPU second, with
all work until the last one is acknowledged. Producers
keep 16 sends in flight on each of 4 connections, to 8 queues. Meanwhile each group long-polls for
up to 32 messages. A lost, repeated, corrupt, early or unwanted delivery fails the run, and so does
a FIFO message out of order. Java runs broker and proxy in one process. Only FIFO uses gRPC."""

# Each row's label, and the most seconds that Java warms up. Later rows reuse compiled code.
# A round of timers or retries takes twice as long as its sends.
# Transactions come last, because Java goes on reading their half messages in the background.
ROWS = {
    "sql": ("SQL92 that matches 1 %", 120),
    "groups": ("One topic with 100 groups (100 deliveries a message)", 90),
    "timer": ("Timers of 1 s", 50),
    "retry": ("Retries: each message is sent back once, for 1 s", 50),
    "fifo": ("FIFO over gRPC: 64 message groups, one acknowledgement a call", 150),
    "transaction": ("Transactions, of which 1 % are rolled back", 30),
}
QUEUES = 8
CREATE_GROUP = 200
FIFO_GROUP = "fifo"

fifo_topics = (f"fifo-{number}" for number in itertools.count())


def configure_java_proxy(
    home: pathlib.Path, mode: str, namesrv: str, grpc_port: int, **more: object
) -> None:
    """The proxy also takes the next port."""
    proxy = {"proxyMode": mode, "grpcServerPort": grpc_port, "remotingListenPort": grpc_port + 1}
    proxy |= {"namesrvAddr": namesrv, "localServeAddr": skylark.HOST}
    proxy |= {"rocketMQClusterName": "DefaultCluster"}
    (home / "conf").mkdir(exist_ok=True)
    (home / "conf/rmq-proxy.json").write_text(json.dumps(proxy | more))


def start_java_proxy(
    run: Run, namesrv: str, options: Sequence[str] = (), **settings: object
) -> Any:
    """Returns the process, with its `grpc_port`. The next port is for remoting clients."""
    port, home = skylark.free_ports(1, together=2)[0], brokers.new_directory(run)
    proxy = java_server.JavaServer(home, *brokers.JVM_OPTIONS, *options, java_server.PROXY)
    configure_java_proxy(home, "cluster", namesrv, port, **settings)
    proxy.grpc_port = port
    proxy.start_unwatched()
    servers.wait_for_output(proxy, "startup successfully", seconds=180)
    return proxy


def start_java_with_proxy(run: Run, *own: str) -> Server:
    """Its name server is Skylark's, and is not counted. The proxy listens on all addresses."""
    java_broker.fetch_jars()
    directory = brokers.new_directory(run)
    names = servers.start(run.binary, directory, "namesrv")
    port = skylark.free_ports(1, together=6)[0] + 2
    settings = [*own, "brokerName=b"]
    settings += [f"namesrvAddr={names.namesrv}", f"storePathRootDir={directory}/store"]
    settings += [f"bindAddress={skylark.HOST}", f"brokerIP2={skylark.HOST}"]
    configure_java_proxy(directory, "local", names.namesrv, port + 2)
    conf = skylark.broker_conf(directory, port, settings)
    main = "org.apache.rocketmq.proxy.ProxyStartup"
    command = java_broker.java(directory, *brokers.JVM_OPTIONS, main, "-bc", conf)
    process = skylark.Process(command, [], directory / "out", {"ROCKETMQ_HOME": str(directory)})
    process.grpc_port = port + 2
    process.start_unwatched()
    servers.wait_for_output(process, "startup successfully", seconds=180)
    # The broker in a proxy first registers some seconds later. It has a topic of its own name.
    with remoting.Caller(names.namesrv) as caller:
        skylark.wait_for("the broker's registration", lambda: servers.route(caller, "b"), 90)
    address = f"{skylark.HOST}:{port}"
    return Server(JAVA, address, [process], names.namesrv, True, [names], directory)


def create_topic(server: Server, topic: str, **more: str) -> None:
    fields = remoting.topic_fields(topic, QUEUES, **more)
    remoting.call(server.address, remoting.CREATE_TOPIC, fields, expect=[0])
    with remoting.Caller(server.namesrv) as names:
        skylark.wait_for(f"the route of {topic}", lambda: servers.route(names, topic))


def prepare(server: Server) -> None:
    for kind in ROWS.keys() - {"fifo"} | {"plain"}:
        create_topic(server, kind)
    group = {"groupName": FIFO_GROUP, "consumeMessageOrderly": True}
    remoting.call(server.address, CREATE_GROUP, body=group, expect=[0])


def prepare_round(kind: str, server: Server) -> list[object]:
    """Returns the generator's command."""
    if kind != "fifo":
        return [BENCH / "typeload/typeload", kind, "--addr", server.address, "--topic", kind]
    # On a used topic, the last round's waiting receives could take messages and block a queue.
    topic = next(fifo_topics)
    create_topic(server, topic, attributes="+message.type=FIFO")
    endpoint = f"{skylark.HOST}:{server.processes[0].grpc_port}"
    options = ["--json", "--addr", endpoint, "--topic", topic, "--group", FIFO_GROUP]
    return [BENCH / "grpcload/grpcload", kind, *options]


def run_round(kind: str, seconds: float, server: Server, rate: int = 0) -> loads.Sample:
    command = [*prepare_round(kind, server), "--seconds", seconds, "--rate", rate]
    # A paced sender of typeload has its own connection, because it waits for its next turn.
    conns, window = (16, 1) if rate and kind != "fifo" else (4, 16)
    command += ["--conns", conns, "--window", window]
    counts: dict[str, float] = {}

    def generate() -> float:
        counts.update(json.loads(output_of(*command)))
        return counts["msgs"]

    sample = loads.account(server, generate)
    return counts | sample | {"per_pull": counts["deliveries"] / counts["pulls"]}


def measure_row(run: Run, kind: str, sides: list[Server]) -> list[tables.Cell]:
    label, limit_s = ROWS[kind]
    load = functools.partial(run_round, kind, run.size(2, 0.2))
    found = loads.compare(run, label, sides, load, limit_s)
    per_pull = (tables.cell_text(found.median(side.name, "per_pull")) for side in sides)
    return [label, *found.cells(), found.ratio(figure="msgs_per_s"), ", ".join(per_pull)]


def measure(run: Run) -> Iterator[str]:
    output_of(BENCH / "build")
    yield METHOD
    with contextlib.ExitStack() as stack:
        sides = [stack.enter_context(brokers.start_skylark(run, SYNC_FLUSH))]
        if run.has_java:
            settings = *brokers.JAVA_SETTINGS, SYNC_FLUSH, "enablePropertyFilter=true"
            sides.append(stack.enter_context(start_java_with_proxy(run, *settings)))
        for server in sides:
            prepare(server)
        rows = [measure_row(run, kind, sides) for kind in ROWS]
    more = ["Times Java's rate", f"Messages a pull: {SKYLARK}, {JAVA}"]
    yield tables.table(["Load", *tables.BESIDE_JAVA, *more], rows)

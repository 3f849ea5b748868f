"""Three replicas whose disks and network are as slow as a cloud's, beside Java with the same."""

import functools
from collections.abc import Iterator

from bench.figures import brokers, delays, loads, tables
from bench.figures.brokers import JAVA, SKYLARK, Server
from bench.figures.run import BENCH, Run, output_of
from bench.figures.sections import message_types
from kit import etcd_server, java_broker, servers  # type: ignore[import-not-found]
from kit.replica_group import Group  # type: ignore[import-not-found]

TITLE = "Cloud disks and networks"
REPLICAS, SENDERS, RATE = 3, 64, 500
KINDS = {"plain": "Plain", "fifo": "FIFO over gRPC", "transaction": "Transactional"}
# A FIFO consumer acknowledges one message of a queue at a time, which limits its rate.
FIFO_RATE = 200
# Four JVMs compile on the same cores.
WARM_UP_LIMITS_S = {"plain": 230, "fifo": 230, "transaction": 60}
METHOD = f"""\
Three replicas with `SYNC_FLUSH` acknowledge each send. Each sync takes {delays.SYNC_MS} ms longer,
and each round trip {delays.ROUND_TRIP_MS} ms, also those of clients and of the separate proxy.
Skylark is a failover group with its defaults. Java is a `SYNC_MASTER` with two slaves, which
acknowledge before they sync. The loads are those of [message types](#message-types): the rate is
that of {SENDERS} synchronous senders, and the latencies are at {RATE} messages a second, or
{FIFO_RATE} for FIFO."""

Row = list[tables.Cell]


def start_skylark(run: Run) -> Server:
    directory = brokers.new_directory(run)
    etcd = etcd_server.Etcd(directory, quick=False)
    group = Group(run.binary, directory, size=REPLICAS, etcd=etcd)
    for replica in group.replicas:
        replica.process.env = delays.disk_environment(run)
        replica.start()
    leader = group.wait_until_in_sync(every=0.2)
    replicas = [replica.process for replica in (leader, *group.others(leader))]
    processes = [group.add("proxy"), *replicas]
    uncounted = [group.names, *etcd.members]
    return Server(SKYLARK, leader.address, processes, group.namesrv, False, uncounted, directory)


def start_java(run: Run) -> Server:
    directory = brokers.new_directory(run)
    names = servers.start(run.binary, directory, "namesrv")
    replicas = brokers.start_java_replicas(
        directory, names.namesrv, REPLICAS, env=delays.disk_environment(run)
    )
    proxy = message_types.start_java_proxy(run, names.namesrv)
    return Server(
        JAVA, replicas[0].address, [proxy, *replicas], names.namesrv, True, [names], directory
    )


def percentiles(found: loads.Comparison, name: str, kind: str) -> str:
    medians = (found.median(name, f"{kind}_{rank}_us") for rank in ("p50", "p99", "p999"))
    return ", ".join(tables.number(us / 1000, 2) for us in medians if us is not None)


def measure_kind(run: Run, kind: str, sides: list[Server]) -> tuple[Row, list[Row]]:
    label = KINDS[kind]
    full = functools.partial(message_types.run_round, kind, run.size(1.5, 0.2))
    if kind == "fifo":  # Its consumers need several times as long as its senders.
        full = functools.partial(message_types.run_round, kind, run.size(0.5, 0.1))
    rates = loads.compare(run, label, sides, full, WARM_UP_LIMITS_S[kind])
    rate = FIFO_RATE if kind == "fifo" else RATE
    paced = functools.partial(message_types.run_round, kind, run.size(5, 0.2), rate=rate)
    latencies = loads.alternate(run, sides, paced, for_latency=True)
    per_second = [rates.median(name, "msgs_per_s") for name in (SKYLARK, JAVA)]
    return [label, *per_second, rates.ratio(figure="msgs_per_s"), rates.ratio()], [
        [f"{label}, {end}", *(percentiles(latencies, name, figure) for name in (SKYLARK, JAVA))]
        for figure, end in loads.LATENCY_ENDS.items()
    ]


def measure_lone_send(run: Run, sides: list[Server]) -> str:
    lone = loads.sends(run, topic="plain", conns=1, window=1)
    with brokers.start_sink(run) as sink:
        found = loads.alternate(run, [sink, *sides], lone, for_latency=True)
    p50_ms = {name: (found.median(name, "ack_p50_us") or 0) / 1000 for name in found}
    sync_ms, round_trip_ms = delays.measure_sync_ms(run), p50_ms.pop(sink.name)
    floor_ms = sync_ms + 2 * round_trip_ms
    results = [
        f"{ms:.1f} ms with {name} ({ms / floor_ms:.2f} times)" for name, ms in p50_ms.items()
    ]
    return (
        f"A lone send needs one sync of {sync_ms:.1f} ms, and two round trips of "
        f"{round_trip_ms:.1f} ms: to the leader, and to its followers. That is {floor_ms:.1f} ms. "
        f"Its p50 is {', and '.join(results)}."
    )


def measure(run: Run) -> Iterator[str]:
    output_of(BENCH / "build")
    if run.has_java:
        java_broker.fetch_jars()
    etcd_server.program("etcd")
    delays.enter_network()
    sides = [start_skylark(run), *([start_java(run)] if run.has_java else [])]
    for server in sides:
        message_types.prepare(server)
        brokers.wait_for_send(server, "groups")
    yield METHOD
    with delays.applied(run):
        results = {kind: measure_kind(run, kind, sides) for kind in KINDS}
        lone_send = measure_lone_send(run, sides)
    columns = ["Messages a second", *tables.BESIDE_JAVA, "The same per CPU second"]
    yield tables.table(columns, [rate for rate, _ in results.values()])
    rows = [row for _, latencies in results.values() for row in latencies]
    yield tables.table(["Latency in ms: p50, p99, p99.9", SKYLARK, JAVA], rows)
    yield lone_send

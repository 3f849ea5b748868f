"""The gRPC endpoint: rates, latencies, receives that wrongly come back empty, and idle clients."""

import json
from collections.abc import Iterator

from bench.figures import brokers, disk, kernel_threads, loads, tables
from bench.figures.brokers import SKYLARK, Server
from bench.figures.run import BENCH, Run, output_of
from kit import servers, skylark  # type: ignore[import-not-found]

TITLE = "gRPC"
METHOD = """\
The generator is `grpcload`, and CPU time is that of broker and proxy together. In each trial of a
delivery, a receive waits, and a message goes to any queue of three brokers with `SYNC_FLUSH`."""
POLL_S = 20  # An idle client of grpcload repeats its receive after this time.

Rows = Iterator[list[tables.Cell]]


def grpcload(server: Server, mode: str, topic: str, **options: object) -> loads.Sample:
    address = f"{skylark.HOST}:{server.processes[0].grpc_port}"
    options |= {"addr": address, "topic": topic, "pid": server.pids[0]}
    words = [f"--{name}={value}" for name, value in options.items()]
    kernel = kernel_threads.Meter()
    output = output_of(BENCH / "grpcload/grpcload", mode, "--json", *words)
    return loads.with_kernel_threads(json.loads(output.splitlines()[-1]), kernel.cores())


def measure_rates(run: Run, server: Server) -> Rows:
    count = run.size(30_000, 5000)
    timing = {"seconds": run.size(1.5, 0.5), "warmup": 0.2}

    def compare(mode: str, topic: str, **options: object) -> loads.Comparison:
        def load(side: Server) -> loads.Sample:
            return grpcload(side, mode, topic, **options)

        return loads.compare(run, mode, [server], load, for_latency="rate" in options)

    for topic in "Sends", "Backlog":
        brokers.create_topic(server, topic)
    sends = compare("send", "Sends", **timing)
    yield ["Sends per CPU second, 2 × 32 in flight", sends.median(SKYLARK)]
    paced = compare("send", "Sends", rate=2000, **timing)
    yield ["Send 2,000 a second: p50, p99", paced.latency(SKYLARK, "ack")]
    # A new group starts at the end of a topic, so it must receive before the backlog is sent.
    grpcload(server, "empty", "Backlog", trials=1)
    loads.mqload(server, "produce", topic="Backlog", count=count * (run.rounds + 2))
    receives = compare("receive", "Backlog", window=8, count=count)
    yield ["Received and acknowledged per CPU second, 32 a call", receives.median(SKYLARK)]


def measure_deliveries(run: Run, server: Server) -> Rows:
    def start(name: str, command: str, *settings: str) -> Server:
        names = f"namesrvAddr={server.namesrv}"
        process = servers.start(run.binary, run.directory, command, names, *settings)
        server.uncounted.append(process)
        return Server(name, process.address, [process], server.namesrv)

    others = [start(n, "broker", f"brokerName={n}", f"brokerIP1={skylark.HOST}") for n in "cd"]
    for broker in server, *others:
        brokers.create_topic(broker, "Waiting")
    setups = {
        "Delivery": (server, 0, 500),
        "Delivery through a separate proxy": (start("proxy", "proxy"), 0, 500),
        "Delivery after 999 messages of another tag": (server, 999, 100),
    }
    empty = total = 0.0
    for label, (proxy, noise, trials) in setups.items():
        disk.settle(run)
        # In the group that has subscribed to all tags, the others would be kept for that consumer.
        shape = {"pause": 4, "noise": noise, "group": "Filtering" if noise else "Waiting"}
        sample = grpcload(proxy, "empty", "Waiting", trials=run.size(trials, 5), **shape)
        if sample["queues"] != 3 * 8:
            raise RuntimeError("the route lacks a broker")
        empty, total = empty + sample["false_empty"], total + sample["trials"]
        latency = loads.Comparison({SKYLARK: [sample]}).latency(SKYLARK, "delivery")
        yield [f"{label}: p50, p99", latency]
    yield ["Empty receives while a message was available", f"{empty:.0f} in {total:,.0f} trials"]


def measure_idle_clients(run: Run, server: Server) -> Rows:
    clients = run.size(10_000, 100)
    brokers.create_topic(server, "Idle")
    sample = grpcload(server, "hold", "Idle", clients=clients, seconds=run.size(POLL_S, 1))
    cores, mib = tables.percent(sample["server_cores"]), sample["server_rss_kb"] / 1024
    label = f"{clients:,} idle clients, each with a telemetry stream and a waiting receive"
    yield [label, f"{cores} of a core, {mib:.0f} MiB resident"]


def measure(run: Run) -> Iterator[str]:
    output_of(BENCH / "build")
    with brokers.start_skylark(run, brokers.ASYNC_FLUSH) as server:
        rows = list(measure_rates(run, server))
    for part in measure_deliveries, measure_idle_clients:
        with brokers.start_skylark(run) as server:
            rows += part(run, server)
    yield METHOD
    yield tables.table(["Figure", "Result"], rows)

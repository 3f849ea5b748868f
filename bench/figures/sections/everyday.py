"""The loads that most applications have, beside the Java broker and the empty sink."""

import os
from collections.abc import Iterator

from bench.figures import application, brokers, disk, loads, tables
from bench.figures.brokers import JAVA, SINK, SKYLARK, Server
from bench.figures.run import Run

TITLE = "Sending and consuming"
PIPELINED, PACED = "Send, 512 in flight", "Send 2,000 a second"
MANY_CONNECTIONS = "Send, 256 connections with one in flight each"
CONSUME = "Consume from memory, 32 a pull"
QUEUES, BACKLOG, PASSES = 8, 200_000, 3
BODY_BYTES = 1024
METHOD = f"""\
Both brokers have `SYNC_FLUSH`, which is Skylark's default.
With the official client, 16 threads send synchronously, with keys, and two push consumer groups
receive each message, which counts once. Its warm-up starts with 50,000 messages at full speed.
The other loads come from `mqload`, on 8 connections unless stated.
A round of consuming reads {BACKLOG:,} messages {PASSES} times, with one pull in flight per
queue. The empty sink answers at once and stores nothing, so it shows the cost of the sockets.
Disk bytes are all that the block device writes, including the file system's journal. Each sync
writes whole pages or more."""

Results = dict[str, loads.Comparison]
Row = list[tables.Cell]


def compare_consuming(run: Run, both: list[Server]) -> loads.Comparison:
    def consume(server: Server) -> loads.Sample:
        # The first pass is not counted, because a host can take idle pages out of the cache.
        passes = [loads.mqload(server, "consume", topic="Backlog") for _ in range(1 + PASSES)][1:]
        cpu_seconds = sum(one["msgs"] / one[loads.PER_CPU] for one in passes)
        return {loads.PER_CPU: sum(one["msgs"] for one in passes) / cpu_seconds}

    count = run.size(BACKLOG, 4096)
    for server in both:
        loads.mqload(server, "produce", topic="Backlog", count=count)
        server.wait_until_idle()
    with brokers.start_sink(run, "--count", count // QUEUES) as sink:
        return loads.compare(run, CONSUME, [sink, *both], consume)


def compare_sends(run: Run, both: list[Server], *labels: str) -> Results:
    def send_paced(server: Server) -> loads.Sample:
        before = disk.bytes_written(run.directory)
        sample = loads.mqload(server, "produce", rate=2000, seconds=run.size(2, 0.5), warmup=0)
        os.sync()
        written = disk.bytes_written(run.directory) - before
        return sample | {"disk": written / (sample["msgs"] * BODY_BYTES)}

    sends = {
        PIPELINED: (loads.sends(run, seconds=2, lead_s=1), 90),
        MANY_CONNECTIONS: (loads.sends(run, conns=256, window=1), 40),
        PACED: (send_paced, 40),
    }
    with brokers.start_sink(run) as sink:
        return {
            label: loads.compare(
                run, label, [sink, *both], *sends[label], for_latency=label != MANY_CONNECTIONS
            )
            for label in labels
        }


def compare_small_sends(run: Run, both: list[Server]) -> Results:
    sends = {
        "Send 64 B, 512 in flight": loads.sends(run, 1, size=64),
        "Send batches of 32 × 100 B, 64 in flight": loads.sends(
            run, 1, size=100, batch=32, window=8
        ),
    }
    return {label: loads.compare(run, label, both, load, 25) for label, load in sends.items()}


def latency_row(label: str, comparison: loads.Comparison, kind: str) -> Row:
    return [label, *(comparison.latency(name, kind) for name in (SKYLARK, JAVA))]


def disk_row(paced: loads.Comparison) -> Row:
    cells = (paced.median(name, "disk") or None for name in (SKYLARK, JAVA))
    return ["Disk bytes per payload byte, at 2,000 sends a second", *cells]


def cost_table(results: Results) -> str:
    return tables.table(
        ["Messages per CPU second", *tables.BESIDE_JAVA, "Share of the empty sink"],
        [[label, *one.cells(), one.ratio(SKYLARK, SINK)] for label, one in results.items()],
    )


def memory_row(label: str, both: list[Server], key: str) -> Row:
    cells = {server.name: f"{server.resident_mib(key):,.0f} MiB" for server in both}
    return [label, cells[SKYLARK], cells.get(JAVA)]


def measure(run: Run) -> Iterator[str]:
    both = brokers.start_both(run, brokers.SYNC_FLUSH)
    memory = [memory_row("Resident memory after the start", both, "VmRSS")]
    loads.prime(both)
    results = compare_sends(run, both, PIPELINED, MANY_CONNECTIONS, PACED)
    results[CONSUME] = compare_consuming(run, both)
    client = application.compare(run, both)
    results = {application.LABEL: client} | results | compare_small_sends(run, both)
    memory.append(memory_row("Memory after all loads, without mapped files", both, "RssAnon"))
    yield METHOD
    yield cost_table(results)
    latencies = [
        latency_row("Official client, until the send returns", client, "ack"),
        latency_row("Official client, until delivery", client, "e2e"),
        latency_row(PACED, results[PACED], "ack"),
        latency_row(PIPELINED, results[PIPELINED], "ack"),
        disk_row(results[PACED]),
    ]
    yield tables.table(["Latency (p50, p99), disk and memory", SKYLARK, JAVA], latencies + memory)

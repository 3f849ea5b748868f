"""The RocketMQ driver of the OpenMessaging Benchmark, with and without its batching.

The benchmark is cloned to build/bench/openmessaging, unless a clone is already there.
"""

import dataclasses
import re
from collections.abc import Iterator, Sequence

from bench.figures import application, brokers, loads, tables
from bench.figures.brokers import JAVA, SKYLARK, SYNC_FLUSH, Server
from bench.figures.run import ROOT, Run, output_of

TITLE = "OpenMessaging benchmark"
REPOSITORY = "https://github.com/openmessaging/benchmark"
COMMIT = "85599891321cafa2fb7065a63f009b4bb5374288"
CLONE = ROOT / "build/bench/openmessaging"
DRIVER = CLONE / "driver-rocketmq"
RATE, QUEUES, ROUND_S, WARM_UP_LIMIT_S = 5000, 16, 5, 75
OTHER = "Other build"
LOADS = {"Without batching": False, "With batching": True}
METHOD = f"""\
The benchmark's RocketMQ driver (commit {COMMIT[:7]}, remoting client 5.1.4) sends asynchronously to
one broker without TLS. Both brokers have `SYNC_FLUSH`. The workload is `1-topic-16-partitions-1kb`,
with one producer and one consumer group, at {RATE:,} messages a second instead of 50,000.
"With batching" is the driver's shipped configuration; the other rows turn off `autoBatch` and
`batchCQ`. The benchmark's framework counts in whole minutes, and delivery in whole milliseconds.
So `bench/all` calls the driver itself, in rounds of {ROUND_S} s, by the usual [method](#method)."""


def build_driver() -> str:
    """Returns the class path."""
    listing = DRIVER / f"target/classpath-{COMMIT}.txt"
    if not listing.exists():
        if not CLONE.exists():
            output_of("git", "clone", "--quiet", REPOSITORY, CLONE)
        output_of("git", "checkout", "--quiet", COMMIT, cwd=CLONE)
        checks = "spotless.check", "checkstyle", "license", "spotbugs", "jacoco", "enforcer"
        options = [f"-Dmdep.outputFile=target/{listing.name}", *(f"-D{c}.skip" for c in checks)]
        goals = "compile", "dependency:build-classpath"
        output_of("mvn", "-q", "-B", "-pl", DRIVER.name, "-am", *goals, *options, cwd=CLONE)
    return f"{DRIVER}/target/classes:{listing.read_text().strip()}"


def write_settings(run: Run, server: Server, is_batching: bool) -> str:
    """Returns the path of the shipped settings, changed for this server."""
    text = (DRIVER / "rocketmq.yaml").read_text()
    text = re.sub(r"(?m)^namesrvAddr:.*", f"namesrvAddr: {server.namesrv}", text)
    if not is_batching:
        text = re.sub(r"(?m)^(autoBatch|batchCQ):.*", r"\1: false", text)
    path = brokers.new_directory(run) / "driver.yaml"
    path.write_text(text)
    return str(path)


def table_of(results: dict[str, loads.Comparison], names: Sequence[str]) -> str:
    """Each name but the last gets a column with its ratio to Java."""
    rows: list[list[tables.Cell]] = []
    for label, found in results.items():
        per_cpu = (found.median(name) for name in names)
        costs = [1e6 / messages if messages else None for messages in per_cpu]
        rows.append([f"{label}: broker CPU, µs a message", *costs])
        ratios = (found.ratio(name) for name in names[:-1])
        rows.append(["Messages per CPU second, times Java", *ratios, None])
        for kind, title in ("ack", "Publish"), ("e2e", "End-to-end"):
            rows.append([f"{title} latency: p50, p99", *(found.latency(n, kind) for n in names)])
    return tables.table(["", *names], rows)


def measure(run: Run) -> Iterator[str]:
    jars = build_driver()
    # Java is warmed first, which also warms the client.
    sides = brokers.start_both(run, SYNC_FLUSH)[::-1]
    if run.other_binary:
        other = dataclasses.replace(run, binary=run.other_binary)
        sides.append(brokers.start_skylark(other, SYNC_FLUSH, name=OTHER))
    loads.prime(sides)
    results = {}
    with application.start(run, "OpenMessaging", jars, threads=1, groups=1, queues=QUEUES) as java:
        for label, is_batching in LOADS.items():
            settings = {side.name: write_settings(run, side, is_batching) for side in sides}
            client = application.Client(java, label.replace(" ", "-"), settings)
            for side in sides:  # At the full rate, cold code would exceed the send timeout.
                client.run_round(side, count=run.size(2000, 200), rate=1000)
            load = client.load(run.size(ROUND_S * RATE, 1000), RATE)
            results[label] = loads.compare(
                run, label, sides, load, WARM_UP_LIMIT_S, for_latency=True
            )
    yield METHOD
    yield table_of(results, [SKYLARK, JAVA])
    if run.other_binary:
        run.aside = table_of(results, [SKYLARK, OTHER, JAVA])

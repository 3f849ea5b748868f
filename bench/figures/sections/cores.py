"""The CPU time of each thread of the recommended setup, and the rate that more cores allow."""

import collections
import json
import os
import pathlib
import re
from collections.abc import Callable, Iterator

from bench.figures import delays, init_cluster, kernel_threads, loads, secured, tables
from bench.figures.brokers import Server
from bench.figures.run import BENCH, Run, output_of
from kit import etcd_server  # type: ignore[import-not-found]

TITLE = "More cores"
CORES, HOSTS = (4, 8, 16), 3
LOOPS = int(os.environ.get("CONNECTION_LOOPS", "2"))  # The default of a host with four cores.
WITHOUT, WITH = "without", "with"
BROKER_PORT, QUEUES = 10911, 8
BURST = f"burstCacheBytes={32 << 20}"
METHOD = f"""\
Two clusters of `skylark cluster init` take turns at full load: one without connection loops, and
one with {LOOPS}. The generators are `mqload` and `grpcload`, with one topic of {QUEUES} queues
unless stated. The figures are µs of CPU time per message, from `/proc/PID/task/*/schedstat`.
Both have `burstCacheBytes` at 32 MiB, so that the log reuses its pages after a short lead-in, as it
does under sustained load."""
MODEL = """\
The ceilings are **a model**, because this machine has too few cores to show them. With one shard,
the limit is the busiest thread, or all cores of the leader's host. With enough shards, it is all
cores of the three hosts; that is an upper bound, because shards share fewer syncs. Both assume that
the disk and the network keep up. To check the first, run `bench/all BINARY cores` on a machine with
16 cores or more: the measured rate should then approach it."""


class Site:
    """A cluster with a user, topics and groups."""

    def __init__(self, run: Run, name: str, network: int, loops: int) -> None:
        hosts = [f"192.0.2.{network + i}" for i in (1, 2, 3)]
        cluster = init_cluster.Cluster(run, hosts, f"edgeLoops={loops + 1}", BURST)
        password = run.directory / "password"
        password.write_text(secured.USER.password)
        cluster.admin("user", "create", secured.USER.name, "--passwordFile", password)
        rights = "--resources", "Topic:Orders*,Group:Billing*", "--actions", "All"
        cluster.admin("acl", "grant", secured.USER.name, *rights)
        status = cluster.admin("replica", "status")
        self.leader = re.findall(r"([\d.]+):\d+ +leader", status)[0]
        self.follower = cluster.follower()
        self.cluster = cluster
        self.server = Server(name, f"{self.leader}:{BROKER_PORT}", cluster.processes)

    def mqload(self, address: str, mode: str, **options: object) -> loads.Sample:
        access = secured.options_of(secured.USER, self.cluster.files / "_admin/ca.crt")
        return loads.mqload(self.server, mode, addr=address, broker="broker-a", **access, **options)

    def grpcload(self, mode: str, **options: object) -> loads.Sample:
        options |= secured.options_of(secured.USER)
        options |= {"addr": f"{self.leader}:{init_cluster.GRPC_PORT}", "tls": "true"}
        words = [f"--{name}={value}" for name, value in options.items()]
        output = output_of(BENCH / "grpcload/grpcload", mode, "--json", *words)
        sample: loads.Sample = json.loads(output.splitlines()[-1])
        return sample


Load = Callable[[Site], loads.Sample]


def thread_times(pid: int) -> collections.Counter[str]:
    """Returns each thread's nanoseconds on a processor, by its id."""
    files = pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")
    return collections.Counter({f.parent.name: int(f.read_text().split()[0]) for f in files})


def account(site: Site, load: Load) -> loads.Sample:
    load(site)
    before = {pid: thread_times(pid) for pid in site.server.pids}
    kernel = kernel_threads.Meter()
    sample = load(site)
    used = [thread_times(pid) - earlier for pid, earlier in before.items()]
    per_message = 1e-3 / sample["msgs"]
    return {
        "thread": max(max(threads.values(), default=0) for threads in used) * per_message,
        "process": max(threads.total() for threads in used) * per_message,
        "all": (sum(threads.total() for threads in used) + 1e9 * kernel.seconds()) * per_message,
        "msgs_per_s": sample["msgs_per_s"],
    }


def loads_of(run: Run) -> dict[str, Load]:
    seconds = run.size(1.2, 0.3)
    threads = 1 + len(os.sched_getaffinity(0)) // 8

    def at_proxy(host: str) -> str:
        return f"{host}:{init_cluster.REMOTING_PORT}"

    def send(site: Site, address: str) -> loads.Sample:
        shape = {"topic": "OrdersSent", "create": "auto", "threads": threads}
        return site.mqload(address, "produce", seconds=seconds, warmup=0, **shape)

    def pull(site: Site, address: str, **shape: object) -> loads.Sample:
        return site.mqload(address, "mixed", seconds=seconds, group="Billing", **shape)

    def over_grpc(site: Site) -> loads.Sample:
        names = {"topic": "OrdersGrpc", "group": "BillingGrpc"}
        sent = site.grpcload("send", seconds=seconds, warmup=0, conns=4, window=64, **names)
        received = site.grpcload("receive", conns=4, window=4, count=sent["msgs"], **names)
        rate = 1 / (1 / sent["msgs_per_s"] + 1 / received["msgs_per_s"])
        return {"msgs": sent["msgs"], "msgs_per_s": rate}

    one = {"topic": "OrdersOne", "topics": 1, "queues": QUEUES}
    many = {"topic": "Orders", "topics": 1000, "queues": 4, "groups": 20}
    return {
        "Send to the leader's broker port": lambda site: send(site, site.server.address),
        "Send through the leader's proxy": lambda site: send(site, at_proxy(site.leader)),
        "Send through a follower's proxy": lambda site: send(site, at_proxy(site.follower)),
        "Send and pull, broker port": lambda site: pull(site, site.server.address, **one),
        "The same with 4,000 queues": lambda site: pull(site, site.server.address, **many),
        "Send, receive and acknowledge over gRPC": over_grpc,
    }


def define(site: Site) -> None:
    admin = site.cluster.admin
    for topic in "OrdersSent", "OrdersGrpc":
        admin("topic", "create", topic, "--type", "NORMAL")
    admin("group", "create", "BillingGrpc")
    site.mqload(site.server.address, "topics", topic="OrdersOne", topics=1, queues=QUEUES)
    site.mqload(site.server.address, "topics", topic="Orders", topics=1000, queues=4)
    # A new group starts at the end of a topic.
    site.grpcload("empty", topic="OrdersGrpc", group="BillingGrpc", trials=1)
    # A reserve, so that the last receives of a round do not wait for more.
    site.mqload(site.server.address, "produce", topic="OrdersGrpc", create="auto", count=10_000)


def compare(run: Run, sites: list[Site], load: Load) -> loads.Comparison:
    by_name = {site.server.name: site for site in sites}
    servers = [site.server for site in sites]
    return loads.alternate(run, servers, lambda server: account(by_name[server.name], load))


def measure(run: Run) -> Iterator[str]:
    output_of(BENCH / "build")
    etcd_server.program("etcd")
    delays.enter_private_network()
    sites = [Site(run, WITHOUT, 10, 0), Site(run, WITH, 20, LOOPS)]
    for site in sites:
        define(site)
    results = {label: compare(run, sites, load) for label, load in loads_of(run).items()}
    yield METHOD
    rows: list[list[tables.Cell]] = [
        [
            label,
            *(found.median(name, "thread") for name in (WITHOUT, WITH)),
            *(found.ratio(WITH, WITHOUT, figure) for figure in ("thread", "all")),
        ]
        for label, found in results.items()
    ]
    yield tables.table(["Busiest thread", "Without", "With", "Ratio", "All servers: ratio"], rows)
    yield MODEL
    rows = [
        [label, found.median(WITH, "msgs_per_s"), *ceilings(found)]
        for label, found in results.items()
    ]
    cores = [f"{kind}: 4; 8; 16 cores a host" for kind in ("One shard", "Shards")]
    yield tables.table(["Messages a second", "Measured here", *cores], rows)


def ceilings(found: loads.Comparison) -> list[str]:
    keys = "thread", "process", "all"
    thread, process, servers = (found.median(WITH, key) or 0 for key in keys)
    one_shard = [1e6 / max(thread, process / cores) for cores in CORES]
    shards = [1e6 * HOSTS * cores / servers for cores in CORES]
    return ["; ".join(tables.number(rate, 2) for rate in rates) for rates in (one_shard, shards)]

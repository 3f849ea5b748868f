"""The latency of a paced load, alone and beside a consumer that reads a backlog from the disk."""

import json
import signal
import subprocess
from collections.abc import Iterator

from bench.figures import brokers, delays, disk, loads, tables
from bench.figures.brokers import Server
from bench.figures.run import Run
from bench.figures.sections import cloud
from bench.figures.sections.cloud import RATE
from kit import etcd_server  # type: ignore[import-not-found]

TITLE = "Beside a reader of a backlog"
BACKLOG, ROUNDS, TOPIC = 1_000_000, 5, "Paced"


def measure_beside(server: Server, group: str) -> loads.Sample:
    """The paced load lasts as long as the other group reads."""
    options = ["--addr", server.address, "--topic", TOPIC, "--rate", RATE, "--seconds", 120]
    command = [str(word) for word in (brokers.mqload_program(), "e2e", "--json", *options)]
    with subprocess.Popen([*command, "--warmup", "0"], stdout=subprocess.PIPE) as paced:
        reader = loads.mqload(server, "consume", topic="Backlog", group=group, check="len")
        paced.send_signal(signal.SIGUSR1)
        sample: loads.Sample = json.loads(paced.communicate()[0].splitlines()[-1])
    print(sample)
    if paced.returncode:
        raise RuntimeError("the paced load has failed")
    if reader["server_read_mb"] < reader["msgs"] / 2000:
        raise RuntimeError("less than half of the backlog came from the disk")
    return sample | {"read_per_s": reader["msgs_per_s"], "disk_mb": reader["server_read_mb"]}


def measure_rounds(run: Run, server: Server) -> loads.Comparison:
    def paced(seconds: float) -> loads.Sample:
        return loads.mqload(server, "e2e", topic=TOPIC, rate=RATE, seconds=seconds, warmup=0)

    found = loads.Comparison(alone=[], beside=[])
    for number in range(run.size(ROUNDS, 1)):
        loads.mqload(server, "evict", match="commitlog")
        with delays.applied(run):
            paced(run.size(1, 0.3))  # Eviction also takes the pages that this load needs.
            disk.settle(run)
            found["alone"].append(paced(run.size(5, 0.3)))
            disk.settle(run)
            found["beside"].append(measure_beside(server, f"Backlog{number}"))
    return found


def measure(run: Run) -> Iterator[str]:
    etcd_server.program("etcd")
    delays.enter_network()
    server = cloud.start_skylark(run)
    count = run.size(BACKLOG, 64_000)
    loads.mqload(server, "produce", topic="Backlog", count=count, batch=32, window=4)
    disk.settle(run)
    found = measure_rounds(run, server)
    read_per_s, disk_mb = (found.median("beside", key) or 0 for key in ("read_per_s", "disk_mb"))
    yield (
        "Skylark's failover group has the [delays of a cloud](#cloud-disks-and-networks), but its "
        f"disk reads are not delayed. `mqload` sends and receives {RATE} messages a second on the "
        "leader: first alone, and then while another consumer group reads a backlog there. That "
        f"group gets {tables.number(read_per_s)} messages a second, for which the broker reads "
        f"{tables.number(disk_mb)} MB from the disk. It shares the cores with the servers."
    )
    rows: list[list[tables.Cell]] = []
    for kind, end in loads.LATENCY_ENDS.items():
        key = f"{kind}_p99_us"
        p99_ms = ((found.median(name, key) or 0) / 1000 for name in found)
        pairs = list(zip(found["alone"], found["beside"], strict=True))
        doubled = sum(beside[key] > 2 * alone[key] for alone, beside in pairs)
        ratio = found.ratio("beside", "alone", key)
        rows.append([end.capitalize(), *p99_ms, ratio, f"{doubled} of {len(pairs)}"])
    header = ["p99 in ms", "Alone", "Beside it", "Ratio", "Rounds in which it more than doubled"]
    yield tables.table(header, rows)

"""Runs one load on several servers in turn, and accounts for their CPU time."""

import json
import os
import statistics
import time
from collections.abc import Callable, Sequence

from bench.figures import brokers, disk, kernel_threads, tables, warmup
from bench.figures.brokers import JAVA, SKYLARK, Server
from bench.figures.run import Run, output_of

PER_CPU = "msgs_per_cpu_s"
LATENCY_ENDS = {"ack": "until the send returns", "e2e": "until delivery"}

Sample = dict[str, float]  # One round's figures, which include PER_CPU.
Load = Callable[[Server], Sample]


def mqload(server: Server, mode: str, **options: object) -> Sample:
    """Each keyword is an option of mqload. Fails if the server answers with an error."""
    options = {"addr": server.address, "pid": ",".join(map(str, server.pids))} | options
    words = [word for name, value in options.items() for word in (f"--{name}", value)]
    program, kernel = brokers.mqload_program(), kernel_threads.Meter()
    output = output_of(program, mode, "--json", *words)
    return with_kernel_threads(json.loads(output.splitlines()[-1]), kernel.cores())


def with_kernel_threads(sample: Sample, cores: float) -> Sample:
    """A generator counts only the server's processes. `cores` is the mean over its whole run."""
    if sample.get(PER_CPU) and sample.get("server_cores"):
        sample[PER_CPU] /= 1 + cores / sample["server_cores"]
    return sample


def sends(run: Run, seconds: float = 1.5, lead_s: float = 0.3, **options: object) -> Load:
    """Returns a load of `mqload produce`: by default 1 KB, with 8 x 64 in flight.

    The first `lead_s` are not measured. Full-speed sends of 1 KB need a second to reach their
    sustained cost, because only then does the log reuse its pages (decision 12).
    """
    timing = {"seconds": run.size(seconds, 0.4), "warmup": run.size(lead_s, 0.3)}
    return lambda server: mqload(server, "produce", **timing, **options)


def prime(servers: Sequence[Server]) -> None:
    """A new JVM loads classes for so long that a short timed load could get no answer at all."""
    for server in servers:
        brokers.create_topic(server, "Prime")
        mqload(server, "produce", topic="Prime", count=2000, window=4)


def account(server: Server, work: Callable[[], float]) -> Sample:
    """For generators that do not read the server's CPU time. `work` returns its message count."""
    kernel = kernel_threads.Meter()
    cpu_before, start = server.cpu_seconds(), time.monotonic()
    count = work()
    cpu, seconds = server.cpu_seconds() - cpu_before, time.monotonic() - start
    sample = {PER_CPU: count / cpu, "msgs_per_s": count / seconds, "server_cores": cpu / seconds}
    sample["kernel_cores"] = kernel.seconds() / seconds
    with_kernel_threads(sample, sample["kernel_cores"])
    print(server.name, count, sample, flush=True)
    return sample


def warm(run: Run, label: str, server: Server, load: Load, limit_s: float = warmup.LIMIT_S) -> None:
    """Runs the load once, or on a JVM until it is steady. The page says so if it never was."""
    if not server.is_jvm:
        load(server)
        return
    result = warmup.until_steady(server.pids, lambda: load(server)[PER_CPU], run.size(limit_s, 0))
    if not result.is_steady:
        run.notes.append(
            f'{server.name} was not steady after {result.seconds:.0f} s of "{label}"; '
            f"compiling took {tables.percent(result.compiler_share)} of its CPU time."
        )


class Comparison(dict[str, list[Sample]]):
    """The rounds of each server, by its name. A server that did not run gives empty cells."""

    def median(self, name: str, figure: str = PER_CPU) -> float | None:
        return statistics.median(sample[figure] for sample in self[name]) if name in self else None

    def ratio(self, name: str = SKYLARK, base: str = JAVA, figure: str = PER_CPU) -> str:
        """Returns the median of the rounds' ratios, with their range."""
        if name not in self or base not in self:
            return ""
        pairs = zip(self[name], self[base], strict=True)
        return tables.spread([ours[figure] / theirs[figure] for ours, theirs in pairs])

    def latency(self, name: str, kind: str) -> str:
        """Returns p50 and p99. `kind` is the prefix of the generator's figures, such as "ack"."""
        medians = (self.median(name, f"{kind}_{rank}_us") for rank in ("p50", "p99"))
        return ", ".join(f"{tables.number(us / 1000, 2)} ms" for us in medians if us is not None)

    def cells(self) -> list[tables.Cell]:
        """Returns the cells for the columns tables.BESIDE_JAVA."""
        return [self.median(SKYLARK), self.median(JAVA), self.ratio()]


def alternate(
    run: Run, servers: Sequence[Server], load: Load, *, for_latency: bool = False
) -> Comparison:
    """The servers take turns, because a machine's speed drifts.

    With `for_latency`, the disk settles before each round.
    """
    comparison = Comparison({server.name: [] for server in servers})
    for _ in range(run.rounds):
        for server in servers:
            if for_latency:
                disk.settle(run)
            else:
                os.sync()
            comparison[server.name].append(load(server))
            server.wait_until_idle()
    return comparison


def compare(
    run: Run,
    label: str,
    servers: Sequence[Server],
    load: Load,
    limit_s: float = warmup.LIMIT_S,
    *,
    for_latency: bool = False,
) -> Comparison:
    """Warms each server on the load, and measures them in turn."""
    print(f"# {label}", flush=True)
    for server in servers:
        warm(run, label, server, load, limit_s)
        server.wait_until_idle()
    return alternate(run, servers, load, for_latency=for_latency)

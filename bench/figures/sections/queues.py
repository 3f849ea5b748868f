"""A short form of bench/queues."""

from collections.abc import Iterator
from typing import Any

from bench.figures import brokers, loads, tables
from bench.figures.run import Run, import_script

TITLE = "Many queues"
BASE = 8
PARTS = {"async": "Send", "pull": "Pull from memory", "pop": "Pop from memory, and acknowledge"}
FULL = "--sizes 1024,16000 --seconds 1.5 --messages 400000 --per-queue 52 --backlog 32"
TINY = "--sizes 16,64 --seconds 0 --messages 2000 --per-queue 52 --backlog 32"
METHOD = """\
Messages per CPU second as a share of those with 8 queues, from two rounds of `bench/queues`. All
queues are active, and the open-file limit is 1,024. For the reads, `burstCacheBytes=0` keeps the
messages in memory. A queue's memory is the growth of anonymous memory beyond that with 8 queues.
It is measured without the key index, whose buffers vary by more than 1,024 queues take."""


def pairs(results: Any, part: str, queues: int, figure: str) -> list[tuple[float, float]]:
    """Returns each round's figure with that many queues and with 8."""
    rounds = zip(results[part, queues], results[part, BASE], strict=True)
    return [(many[figure], few[figure]) for many, few in rounds]


def column(results: Any, queues: int) -> list[str]:
    shares = [[a / b for a, b in pairs(results, part, queues, loads.PER_CPU)] for part in PARTS]
    memory = [
        [(a - b) / (queues - BASE) for a, b in pairs(results, "memory", queues, figure)]
        for figure in ("active_kib", "idle_kib")
    ]
    return [tables.spread(values) for values in shares + memory]


def run_rounds(run: Run, *words: str) -> Any:
    script = import_script("queues", run.binary, *words, *run.size(FULL, TINY).split())
    benchmark = script.Benchmark(script.parse_options(), brokers.new_directory(run))
    for number in range(run.size(2, 1)):
        benchmark.run_round(number)
    return benchmark.results


def measure(run: Run) -> Iterator[str]:
    brokers.mqload_program()
    results = run_rounds(run, "--parts", ",".join(PARTS))
    without_index = run_rounds(run, "--parts", "memory", "--set", "messageIndexEnable=false")
    results.update({key: rounds for key, rounds in without_index.items() if key[0] == "memory"})
    sizes = sorted({queues for _, queues in results} - {BASE})
    labels = [*PARTS.values(), "KiB per active queue", "KiB per idle queue"]
    yield METHOD
    yield tables.table(
        ["Load", *(f"{queues:,} queues" for queues in sizes)],
        zip(labels, *(column(results, queues) for queues in sizes), strict=True),
    )

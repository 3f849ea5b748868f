"""bench/quotas, bench/dedup and bench/http-waits."""

import shutil
from collections.abc import Iterator

from bench.figures import brokers, tables
from bench.figures.run import BENCH, Run, import_script, output_of
from kit import skylark  # type: ignore[import-not-found]

TITLE = "Quotas and deduplication"


def quotas(run: Run) -> Iterator[str]:
    arguments = run.size([], ["--rounds", "1", "--seconds", "0.3"])
    script = import_script("quotas", run.binary, *arguments)
    options, directory = script.parse_options(), run.directory / "quotas"
    directory.mkdir()
    figures = script.measure_all(script.Bench(options, directory))
    skylark.end_all()
    shutil.rmtree(directory)
    yield (
        f"In `bench/quotas`, the quota is {options.quota:,} messages of {options.size} B a second. "
        "The load generators run on the same machine.\nA refused send is still decoded and "
        "authenticated. Ranges in parentheses are quartiles."
    )
    rows = [(figure.name, figure.result()) for figure in figures]
    yield tables.table(["Figure", "Result"], rows)


def dedup(run: Run) -> Iterator[str]:
    entries, rounds = run.size((3_000_000, 24), (32_000, 2))
    yield (
        f"`bench/dedup` starts with {entries:,} remembered messages. Deduplication costs a cache "
        "miss, the key, and a second checksum of the body."
    )
    output = output_of(BENCH / "dedup", run.binary, "--entries", entries, "--rounds", rounds)
    header, _, *rows = ([label, cells[0]] for label, cells in tables.parse(output).items())
    yield tables.table(header, rows)


def http_waits(run: Run) -> str:
    count = run.size(10_000, 200)
    common, own = import_script("http-waits").measure_both(run.binary, count)
    return (
        f"In `bench/http-waits`, each of {count:,} waiting HTTP receives takes {common / 1024:.1f} "
        f"KiB without TLS, or {own / 1024:.1f} KiB if each has its own subscription class."
    )


def measure(run: Run) -> Iterator[str]:
    brokers.mqload_program()
    yield from quotas(run)
    yield from dedup(run)
    yield http_waits(run)

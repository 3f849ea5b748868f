"""The sends of everyday.py, when both brokers acknowledge before they sync."""

from collections.abc import Iterator

from bench.figures import application, brokers, loads, tables
from bench.figures.brokers import JAVA, SKYLARK
from bench.figures.run import Run
from bench.figures.sections import everyday
from bench.figures.sections.everyday import PACED, PIPELINED

TITLE = "Asynchronous flush"


def measure(run: Run) -> Iterator[str]:
    both = brokers.start_both(run, brokers.ASYNC_FLUSH)
    loads.prime(both)
    sends = everyday.compare_sends(run, both, PIPELINED, PACED)
    client = application.compare(run, both)
    yield "Both brokers have `ASYNC_FLUSH`, which is Java's default. The loads are those above."
    yield everyday.cost_table({application.LABEL: client} | sends)
    rows = [
        everyday.latency_row("Official client, until delivery", client, "e2e"),
        everyday.latency_row(PACED, sends[PACED], "ack"),
        everyday.disk_row(sends[PACED]),
    ]
    yield tables.table(["Latency (p50, p99) and disk", SKYLARK, JAVA], rows)

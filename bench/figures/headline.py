"""Takes the README's figures from the sections of the performance page."""

from bench.figures import application, tables
from bench.figures.section import Text
from bench.figures.sections import async_flush, everyday, recommended

CLUSTER, SINGLE = "Three replicas, TLS, users, proxy", "One server without TLS"
REMOTING, GRPC = recommended.REMOTING.label, recommended.GRPC.label
DELIVERY = "Its latency from send to delivery: p50, p99"
# For each section, the README's labels, and the rows of the page that they show.
ROWS = {
    recommended.TITLE: {
        f"**{CLUSTER}**: Java remoting client, {recommended.PACED}": (
            f"{REMOTING}, {recommended.PACED}"
        ),
        DELIVERY: f"{REMOTING}, {recommended.PACED}, until delivery",
        "The same client at full speed": f"{REMOTING}, full speed",
        f"The same cluster: Java gRPC SDK, {recommended.PACED}": f"{GRPC}, {recommended.PACED}",
        "The same SDK at full speed": f"{GRPC}, full speed",
    },
    everyday.TITLE: {
        f"**{SINGLE}**: Java remoting client, {application.RATE:,} a second to two groups": (
            application.LABEL
        ),
        DELIVERY: "Official client, until delivery",
        f"{SINGLE}: send, 512 in flight": everyday.PIPELINED,
        f"{SINGLE}: consume from memory, 32 a pull": everyday.CONSUME,
    },
}
SETUPS = {recommended.TITLE: "The three replicas were", everyday.TITLE: "The one server was"}


def first_row(text: Text, label: str) -> list[str]:
    """Returns the cells for tables.BESIDE_JAVA, from the first table that has the label."""
    found = (tables.parse(block) for block in text.body.split("\n\n"))
    cells = next(rows[label] for rows in found if label in rows)
    return [*cells, ""][: len(tables.BESIDE_JAVA)]


def describe_runs(runs: dict[str, str]) -> str:
    if len(distinct := {*runs.values()}) == 1:
        return f"These figures were measured {distinct.pop()}."
    return "\n".join(f"{SETUPS[title]} measured {where}." for title, where in runs.items())


def render(texts: dict[str, Text]) -> str:
    titles = [title for title in ROWS if title in texts]
    rows = [
        [label, *first_row(texts[title], source)]
        for title in titles
        for label, source in ROWS[title].items()
    ]
    blocks = [tables.table(["Messages per CPU second of all servers", *tables.BESIDE_JAVA], rows)]
    if async_flush.TITLE in texts:
        rate, _, ratio = first_row(texts[async_flush.TITLE], everyday.PIPELINED)
        blocks.append(
            f"With `ASYNC_FLUSH` on both, one server takes {rate} sends per CPU second "
            f"with 512 in flight, which is {ratio} times Java."
        )
    return "\n\n".join([*blocks, describe_runs({title: texts[title].where for title in titles})])

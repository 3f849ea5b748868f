"""The cases. Each is a generator: it prepares its group, yields, measures, and yields its Result.

All cases prepare before any measures, so no process starts while a delay is measured.
"""

import concurrent.futures
import dataclasses
import math
import time
from collections.abc import Callable, Iterator, Sequence

from bench.consumer_cases.clients import Client
from bench.consumer_cases.group import PREPARE_S, QUEUES, Group, Member, Site, holds_within
from bench.figures import tables
from kit import skylark  # type: ignore[import-not-found]

RATE = 8  # Messages a second, of each kind.
STEP_S = 8  # Between the replacements of a deployment.
DEPLOYMENT_S = QUEUES * STEP_S
REBALANCE_S = 25  # Remoting clients rebalance every 20 s at the latest.
LOSS_S = 100  # A message counts as lost if it has not come this long after the last send.
STALL_S = 160  # Java's longest waits that end take about 135 s.
HANG_MS = 3_600_000
JOBS, JOB_MS = 600, 5000
JOBS_S = 240  # One consumer with the default of 20 threads needs 150 s.


@dataclasses.dataclass(frozen=True)
class Result:
    text: str
    harm: tuple[float, ...]  # The worst client of a case has the greatest.


Steps = Iterator[Result | None]


def seconds(value: float, is_lower_bound: bool = False) -> str:
    if is_lower_bound:
        return f"over {math.floor(value)} s"
    if value < 1:
        return f"{value * 1000:.0f} ms"
    return f"{tables.number(value, 2 if value < 100 else 3)} s"


def delay(group: Group, bodies: Sequence[str], share: float = 1) -> Result:
    """Returns a percentile of the delays. A message that still waits has a lower bound."""
    consumed_s, now = group.consumed_s(), time.monotonic()
    delays = sorted((consumed_s.get(b, now) - group.sent_s[b], b not in consumed_s) for b in bodies)
    lowest = delays[: math.ceil(share * len(delays))]
    value = lowest[-1][0]
    return Result(seconds(value, any(waits for _, waits in lowest)), (value,))


def start_old_version(site: Site, client: Client, label: str) -> Group:
    group = Group(site, client, label)
    for _ in range(QUEUES):
        group.join("A")
    group.wait_until_all_work()
    return group


def deploy(group: Group, tags: Sequence[str]) -> list[str]:
    """Replaces the members, and returns what was sent from the start of the first new one."""

    def replace(old: Member) -> None:
        group.join("A || B")
        old.begin_stop()

    first, *others = group.members
    replace(first)
    kinds = [(group.topics[0], tag) for tag in tags]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        sending = pool.submit(group.send, DEPLOYMENT_S * RATE, RATE, kinds)
        start = time.monotonic()
        for step, old in enumerate(others, 1):
            time.sleep(max(0, start + step * STEP_S - time.monotonic()))
            replace(old)
        return sending.result()


def added_tag(site: Site, client: Client) -> Steps:
    group = start_old_version(site, client, "added")
    yield None
    bodies = deploy(group, ["A", "B"])
    missing = group.wait_for(bodies, LOSS_S)
    of_b = [body for body in bodies if "-B-" in body]
    lost = len(missing.intersection(of_b))
    text = f"{lost} of {len(of_b)} B lost"
    if len(missing) > lost:
        text += f", and {len(missing) - lost} A"
    longest = delay(group, bodies)
    if not missing:
        text += f"; longest wait {longest.text}"
    yield Result(text, (len(missing), *longest.harm))


def unused_tag(site: Site, client: Client) -> Steps:
    group = start_old_version(site, client, "unused")
    yield None
    bodies = deploy(group, ["A"])
    bodies += group.send(100, RATE)
    lost = len(group.wait_for(bodies, LOSS_S))
    # Remoting clients commit their offsets every 5 s.
    holds_within(REBALANCE_S, lambda: group.describe()["lag"] == 0, every=5)
    lag = group.describe()["lag"]
    counted = set(bodies)
    deliveries = sum(event.body in counted for event in group.events("consumed"))
    repeats = deliveries - (len(bodies) - lost)
    text = f"{repeats} repeats in {len(bodies)}, lag {lag}" + (f", {lost} lost" if lost else "")
    yield Result(text, (lost, repeats, lag))


def two_subscriptions(group: Group, second: tuple[str, str]) -> Steps:
    group.join("A")
    group.wait_until_all_work()
    yield None
    topic, tag = second
    group.join(tag, topics=[topic])
    time.sleep(REBALANCE_S)
    bodies = group.send(100, RATE, [(group.topics[0], "A"), second])
    missing = len(group.wait_for(bodies, LOSS_S))
    yield Result(f"{len(bodies) - missing} of {len(bodies)} arrive", (missing,))


def two_tags(site: Site, client: Client) -> Steps:
    group = Group(site, client, "tags")
    return two_subscriptions(group, (group.topics[0], "B"))


def two_topics(site: Site, client: Client) -> Steps:
    group = Group(site, client, "topics", topics=2)
    return two_subscriptions(group, (group.topics[1], "A"))


def add_healthy_members(group: Group) -> None:
    for _ in range(QUEUES - 1):
        group.join()
    group.wait_until_all_work()


def frozen_process(site: Site, client: Client) -> Steps:
    group = Group(site, client, "frozen")
    victim = group.join(has_own_process=True)
    add_healthy_members(group)
    yield None
    skylark.freeze(victim.host.child)
    bodies = group.send(10 * RATE, RATE)
    group.wait_for(bodies, STALL_S)
    yield delay(group, bodies)


def hung_listener(site: Site, client: Client) -> Steps:
    group = Group(site, client, "hung")
    group.join(work_ms=HANG_MS)
    skylark.wait_for(f"a member of {group.name}", lambda: group.describe()["members"], PREPARE_S, 1)
    (hung,) = group.describe()["members"]
    add_healthy_members(group)
    yield None
    bodies = group.send(25 * RATE, RATE)
    backlog = group.wait_for(bodies, 5)
    if not backlog:
        raise RuntimeError(f"{group.name}: the listener that hangs got no message")
    start, remedy = time.monotonic(), ""
    if not site.server.is_jvm:
        site.admin("group", "exclude", group.name, hung["clientId"])
        remedy = " after `group exclude`"
    if waiting := len(group.wait_for(backlog, LOSS_S)):
        text = f"{waiting} of {len(bodies)} still wait after {LOSS_S} s"
        yield Result(text, (waiting, LOSS_S))
    else:
        taken_s = max(map(group.consumed_s().__getitem__, backlog)) - start
        yield Result(seconds(taken_s) + remedy, (0, taken_s))


def joining_consumers(site: Site, client: Client) -> Steps:
    groups = alone, joined = [Group(site, client, label) for label in ("alone", "joined")]
    for group in groups:
        group.join(work_ms=JOB_MS)
        group.wait_until_all_work()
    yield None
    with concurrent.futures.ThreadPoolExecutor() as pool:
        backlogs = list(pool.map(lambda group: group.send(JOBS, JOBS), groups))
    time.sleep(2)
    start = time.monotonic()
    for _ in range(2):
        joined.join(work_ms=JOB_MS)
    for group, jobs in zip(groups, backlogs, strict=True):
        if group.wait_for(jobs, start + JOBS_S - time.monotonic()):
            raise RuntimeError(f"{group.name} has not finished after {JOBS_S} s")
    one_s, three_s = (max(group.consumed_s().values()) - start for group in (alone, joined))
    yield Result(f"{one_s / three_s:.1f} times as fast", (three_s / one_s,))


def killed_consumer(site: Site, client: Client) -> Steps:
    group = Group(site, client, "killed")
    victim = group.join(work_ms=HANG_MS, has_own_process=True)
    group.wait_until_all_work()
    yield None
    held = set(group.send(5, RATE))

    def holds_all() -> bool:
        return held <= {event.body for event in group.events("began")}

    skylark.wait_for(f"the consumer of {group.name} holds its messages", holds_all, PREPARE_S, 0.25)
    group.join()
    if group.wait_for(held, 5) != held:
        raise RuntimeError(f"{group.name}: a held message was delivered again before the kill")
    victim.state, start = "killed", time.monotonic()
    victim.host.kill()
    waits = bool(group.wait_for(held, STALL_S))
    taken_s = STALL_S if waits else max(map(group.consumed_s().__getitem__, held)) - start
    yield Result(seconds(taken_s, waits), (taken_s,))


def quiet_topic(site: Site, client: Client) -> Steps:
    group = Group(site, client, "quiet", topics=2)
    group.join(topics=group.topics, is_simple=True)
    if group.wait_for(group.send(QUEUES, RATE, prefix="probe"), PREPARE_S) == set(group.sent_s):
        raise RuntimeError(f"the consumer of {group.name} receives nothing")
    yield None
    # The other cases start consumers and send in the same processes until then.
    time.sleep(DEPLOYMENT_S + REBALANCE_S)
    bodies = group.send(200, 5)
    group.wait_for(bodies, 60)
    median, p99 = delay(group, bodies, 0.5), delay(group, bodies, 0.99)
    yield Result(f"median {median.text}, p99 {p99.text}", p99.harm)


@dataclasses.dataclass(frozen=True)
class Case:
    row: int
    steps: Callable[[Site, Client], Steps]
    label: str = ""  # Tells the cases of one row apart.
    needs_grpc: bool = False


ROWS = {
    1: "A rolling deployment adds tag B to tag A",
    2: "The same, while only A is sent",
    3: "Two members subscribe differently",
    4: "Wait behind a stuck consumer",
    5: "Two gRPC push consumers join one that has a backlog",
    6: "Wait for the messages of a killed gRPC push consumer",
    7: "Delay of a `SimpleConsumer` with a busy and a quiet topic",
}
CASES = [
    Case(1, added_tag),
    Case(2, unused_tag),
    Case(3, two_tags, "two tags"),
    Case(3, two_topics, "two topics"),
    Case(4, frozen_process, "frozen process"),
    Case(4, hung_listener, "hung listener"),
    Case(5, joining_consumers, needs_grpc=True),
    Case(6, killed_consumer, needs_grpc=True),
    Case(7, quiet_topic, needs_grpc=True),
]

"""The faults of bench/process-faults. Each returns when the servers have reacted to it."""

import contextlib
import math
import time
from collections.abc import Callable
from typing import Any

from kit import skylark, slow_disk, slow_link  # type: ignore[import-not-found]

from bench.pauses.clients import Client
from bench.pauses.sites import NAMESRV_HOST, Site

REACTION_S = 50
LINK_DELAY_S = 0.3


class Round:
    """The results are seconds since the fault: None if not measured, and infinity for never."""

    def __init__(self, site: Site, clients: list[Client]) -> None:
        self.site, self.clients, self.start = site, clients, time.monotonic()
        self.new_leader_s: float | None = None
        self.fast_s: float | None = None

    def watch(self, is_over: Callable[[], bool], seconds: float = REACTION_S) -> None:
        """Waits at most that long, and notes when the route gets a new leader."""

        def poll() -> bool:
            if self.new_leader_s is None and self.site.has_new_leader():
                self.new_leader_s = time.monotonic() - self.start
            return is_over()

        deadline = time.monotonic() + seconds
        while not poll() and time.monotonic() < deadline:
            time.sleep(0.05)

    def wait_for_new_leader(self) -> None:
        self.watch(lambda: self.new_leader_s is not None)
        assert self.new_leader_s is not None, f"no new leader within {REACTION_S} s"

    def slow_down(self, delay: contextlib.AbstractContextManager[None]) -> None:
        def fast_since() -> float:
            return max(self.start, *(client.fast_since() for client in self.clients))

        with delay:
            self.watch(lambda: fast_since() < math.inf)
            self.fast_s = fast_since() - self.start

    def slow_disk(self, broker: Any) -> None:
        self.slow_down(slow_disk.delay(broker))

    def slow_link(self, broker: Any) -> None:
        self.slow_down(slow_link.delay(self.site.network, broker.host, LINK_DELAY_S))

    def kill(self) -> None:
        self.site.leader.kill()
        self.wait_for_new_leader()

    def kill_and_start(self) -> None:
        self.site.leader.kill()
        self.watch(lambda: False, seconds=1)
        self.site.leader.start_unwatched()
        self.site.cluster.wait_until_in_sync()

    def freeze(self, *others: Any) -> None:
        for process in self.site.leader, *others:
            skylark.freeze(process.child)
        self.wait_for_new_leader()

    def cut(self, *hosts: str) -> None:
        for host in hosts:
            self.site.network.cut(self.site.leader.host, host)
        self.wait_for_new_leader()

    def lose_zone(self) -> None:
        """The zone has etcd's leader, and the first address of each list."""
        network, cluster = self.site.network, self.site.cluster
        network.cut(network.address, self.site.leader.host)
        self.freeze(cluster.etcd.members[0], cluster.name_servers[0])

    def restart(self, process: Any) -> None:
        process.child.terminate()
        self.watch(lambda: process.child.poll() is not None)
        process.child.reap(1)
        process.start_unwatched()
        self.site.cluster.etcd.start()  # Waits for a member that is starting.
        self.site.cluster.wait_until_in_sync()


FAULTS: dict[str, Callable[[Round], None]] = {
    "kill": Round.kill,
    "kill-and-start": Round.kill_and_start,
    "freeze": Round.freeze,
    "slow-disk-follower": lambda r: r.slow_disk(r.site.followers[0]),
    "slow-disk-leader": lambda r: r.slow_disk(r.site.leader),
    "slow-link-follower": lambda r: r.slow_link(r.site.followers[0]),
    "slow-link-leader": lambda r: r.slow_link(r.site.leader),
    "cut-to-followers": lambda r: r.cut(*(follower.host for follower in r.site.followers)),
    "cut-to-namesrv": lambda r: r.cut(NAMESRV_HOST),
    "lost-zone": Round.lose_zone,
    "restart-leader": lambda r: r.restart(r.site.leader),
    "restart-follower": lambda r: r.restart(r.site.followers[0]),
    "restart-proxy": lambda r: r.restart(r.site.proxy),
    "restart-namesrv": lambda r: r.restart(r.site.cluster.name_servers[0]),
    "restart-etcd": lambda r: r.restart(r.site.cluster.etcd.members[0]),
}
FAULTS |= {
    f"java-{name}": FAULTS[name]
    for name in ("kill", "freeze", "slow-disk-follower", "slow-disk-leader")
}

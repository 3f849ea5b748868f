"""Asks each name server for a route every second, by the name and the DNS that pods use."""

import collections
import threading
import time
from pathlib import Path

from kit import remoting, security, servers
from ledger.clients import spawn
from platforms.kube.cluster import resolve

TOPIC, USER = "Orders", security.User("to-Orders", "to-Orders-secret")
ROUTE, LEADERLESS, SLOW, AWAY = "route", "route without a leader", "slow", "away"


class RouteWatcher:
    """A client believes the first name server that answers, so every answer must have the route.

    Not all of them may be away at once. A slow one is asked again.
    """

    def __init__(self, namespace: str, ca: Path | None) -> None:
        self.names = [f"mq-namesrv-{i}.mq-namesrv.{namespace}.svc.cluster.local" for i in range(2)]
        self.ca, self.stopping = ca, threading.Event()
        self.callers: dict[str, remoting.Caller] = {}
        self.latest = dict.fromkeys(self.names, SLOW)
        self.counts: collections.Counter[str] = collections.Counter()
        self.gaps: list[str] = []
        self.threads = [spawn(self.watch, name) for name in self.names]

    def ask(self, name: str) -> str:
        caller = self.callers.pop(name, None)
        try:
            caller = caller or remoting.Caller(f"{resolve(name)}:9876", USER, ca=self.ca)
            header, body = caller.call(servers.ROUTE, {"topic": TOPIC})
        except TimeoutError:
            # A timeout does not show that a name server is back.
            return AWAY if self.latest[name] == AWAY else SLOW
        except OSError:
            return AWAY
        self.callers[name] = caller
        if header["code"]:
            return f"code {header['code']}: {header.get('remark')}"
        route = remoting.parse_json(body)
        if not route["queueDatas"] or not route["brokerDatas"]:
            return "an empty route"
        return ROUTE if any("0" in b["brokerAddrs"] for b in route["brokerDatas"]) else LEADERLESS

    def watch(self, name: str) -> None:
        while not self.stopping.wait(1):
            answer = self.latest[name] = self.ask(name)
            self.counts[answer] += 1
            if answer not in (ROUTE, LEADERLESS, SLOW, AWAY) or set(self.latest.values()) == {AWAY}:
                self.gaps.append(f"{time.strftime('%T')} {list(self.latest.values())}")

    def check(self) -> dict[str, int]:
        """Returns the answers since the last check."""
        counts, self.counts = self.counts, collections.Counter()
        assert all(thread.is_alive() for thread in self.threads), "the watcher has failed"
        assert not self.gaps, f"no route, {len(self.gaps)} times: {self.gaps[:5]}"
        assert counts[ROUTE], counts
        return dict(counts)

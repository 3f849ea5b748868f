"""Decides whether the usage of servers has grown during the long run of soak.py.

Two levels are compared after the warm-up, and a burst moves neither:

- The lower level is the 20th percentile of each window. A steady leak raises it.
- The level after a fault is the lowest value in its pause. It can be higher, as when stalled
  consumers have filled the tier's cache. So it is compared only with the same fault's, and has
  grown if it is too high in all of the last rounds.
"""

import itertools
import math
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

WINDOWS = 6  # The first is the warm-up.


class Usage(NamedTuple):
    memory_mib: float
    open_files: float
    allocations: float = 0
    allocated_mib: float = 0

    def __str__(self) -> str:
        return "{:.1f}/{:.0f}/{:.0f}/{:.2f}".format(*self)


class Pause(NamedTuple):
    fault: str
    tier_entries: int  # The segments and manifests of these servers in the bucket.
    samples: list[Usage]


MAX_GROWTH = Usage(memory_mib=1.1, open_files=1.1, allocations=1.02, allocated_mib=1.1)
NOISE = Usage(memory_mib=2, open_files=4, allocations=300, allocated_mib=0.5)
# Of a TLS connection. Their number varies as the leader moves, and has its own limit.
ALLOCATIONS_PER_FILE = 250
# The entry and its key in a leader's tier_inventory, which frees them when the object is gone.
ALLOCATIONS_PER_TIER_ENTRY = 2


def combine(samples: Sequence[Usage], choose: Callable[[Sequence[float]], float]) -> Usage:
    return Usage(*map(choose, zip(*samples, strict=True)))


def percentile_20(values: Sequence[float]) -> float:
    return sorted(values)[(len(values) - 1) // 5]


def without_tier(pause: Pause) -> list[Usage]:
    listed = pause.tier_entries * ALLOCATIONS_PER_TIER_ENTRY
    return [usage._replace(allocations=usage.allocations - listed) for usage in pause.samples]


def without_new_connections(usage: Usage, first: Usage) -> Usage:
    added = max(0, usage.open_files - first.open_files)
    return usage._replace(allocations=usage.allocations - added * ALLOCATIONS_PER_FILE)


def lower_levels(pauses: list[Pause]) -> list[Usage]:
    """A window has whole rounds of faults, so that each fault has the same share in all of them."""
    faults = len({pause.fault for pause in pauses})
    rounds = len(pauses) // faults
    assert rounds >= WINDOWS, f"the run had only {rounds} rounds of faults"
    bounds = [faults * (rounds * i // WINDOWS) for i in range(WINDOWS + 1)]
    return [
        combine([u for pause in pauses[start:end] for u in without_tier(pause)], percentile_20)
        for start, end in itertools.pairwise(bounds)
    ]


def compare(first: Usage, last: Usage, level: str) -> Iterator[str]:
    for i, name in enumerate(Usage._fields):
        if last[i] > first[i] * MAX_GROWTH[i] + NOISE[i]:
            yield f"{name} grew from {first[i]:.1f} to {last[i]:.1f}, {level}"


def find(pauses: list[Pause]) -> Iterator[str]:
    _, first, *later = lower_levels(pauses)
    highest = combine([without_new_connections(level, first) for level in later], max)
    yield from compare(first, highest, "at its lower level")
    warm = pauses[len(pauses) // WINDOWS :]
    for fault in dict.fromkeys(pause.fault for pause in warm):
        levels = [combine(without_tier(pause), min) for pause in warm if pause.fault == fault]
        third = math.ceil(len(levels) / 3)
        first = combine(levels[:third], max)
        last = combine([without_new_connections(level, first) for level in levels[-third:]], min)
        yield from compare(first, last, f"after {fault}")

"""Counts what a running process has allocated and not freed. It does not work with sanitizers.

Resident memory cannot show a slow leak, since it includes what the allocator keeps for reuse.
"""

import collections
import pathlib
import struct

from kit import skylark
from kit.node import run

SIZE_STEP = 8


def prepare(process: skylark.Process) -> None:
    """Call it before the process starts. It puts its files beside the log."""
    library, source = process.log.with_name("live_heap.so"), pathlib.Path(__file__)
    if not library.exists():
        run("cc", "-O1", "-shared", "-fPIC", "-o", library, source.with_suffix(".c"))
    earlier = process.env or {}
    process.env = earlier | {
        "LD_PRELOAD": f"{library} {earlier.get('LD_PRELOAD', '')}",
        "LIVE_HEAP_FILE": str(process.log.with_suffix(".heap")),
    }


def measure(processes: list[skylark.Process]) -> tuple[collections.Counter[int], int]:
    """Returns the number of blocks of each size, and the bytes of all."""
    blocks_by_size, total_bytes = collections.Counter[int](), 0
    for process in processes:
        rows = struct.iter_unpack("qq", process.log.with_suffix(".heap").read_bytes())
        for index, (blocks, size) in enumerate(rows):
            blocks_by_size[index * SIZE_STEP] += blocks
            total_bytes += size
    return +blocks_by_size, total_bytes

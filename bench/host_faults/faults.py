"""The faults of bench/recovery. Each lasts for a `with` block."""

import contextlib
import pathlib
from collections.abc import Callable, Iterator
from typing import Any

from kit import network  # type: ignore[import-not-found]
from platforms.lib import host  # type: ignore[import-not-found]

from bench.host_faults.site import Site


@contextlib.contextmanager
def lose_power(site: Site) -> Iterator[None]:
    site.victim.kill()
    yield
    site.victim.boot()


@contextlib.contextmanager
def freeze(site: Site) -> Iterator[None]:
    """All processes stop, but the kernel still acknowledges packets."""
    switch = site.victim.directory / "cgroup/cgroup.freeze"
    switch.write_text("1")
    try:
        yield
    finally:
        switch.write_text("0")


@contextlib.contextmanager
def unplug(site: Site) -> Iterator[None]:
    host.run("ip", "link", "set", "dev", site.victim.name, "down")
    yield
    host.run("ip", "link", "set", "dev", site.victim.name, "up")


@contextlib.contextmanager
def break_links(victim: Any, peers: list[Any]) -> Iterator[None]:
    """Packets vanish in both directions. The clients still reach all hosts."""
    pairs = [pair for peer in peers for pair in ((victim, peer), (peer, victim))]
    for source, target in pairs:
        source.run(f"ip neighbour replace {target.address} lladdr {network.NO_MACHINE} dev eth0")
    yield
    for source, target in pairs:
        source.run(f"ip neighbour delete {target.address} dev eth0")


@contextlib.contextmanager
def mount_image(image: pathlib.Path, target: pathlib.Path, size: str) -> Iterator[None]:
    host.run("mke2fs", "-q", "-t", "ext4", "-E", "assume_storage_prezeroed=1", image, size)
    target.mkdir()
    host.run("mount", "-o", "loop", image, target)
    try:
        yield
    finally:
        host.run("umount", "--lazy", target)


@contextlib.contextmanager
def disk_that_can_hang(directory: pathlib.Path, name: str) -> Iterator[None]:
    """Puts the files of a host that has not started on an image, inside another file system."""
    with (
        mount_image(directory / "outer.img", directory / "outer", "40G"),
        mount_image(directory / "outer/disk.img", directory / name, "32G"),
    ):
        yield


@contextlib.contextmanager
def hang_disk(site: Site) -> Iterator[None]:
    """The host's only disk completes no write."""
    host.run("fsfreeze", "--freeze", site.directory / "outer")
    try:
        yield
    finally:
        host.run("fsfreeze", "--unfreeze", site.directory / "outer")


FAULTS: dict[str, Callable[[Site], contextlib.AbstractContextManager[None]]] = {
    "power": lose_power,
    "freeze": freeze,
    "unplug": unplug,
    "cut": lambda site: break_links(site.victim, site.others),
    "one-link": lambda site: break_links(site.victim, site.others[:1]),
    "hung-disk": hang_disk,
}

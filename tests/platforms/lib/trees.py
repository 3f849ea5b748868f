"""Cached directory trees of Debian. Tests share them, so change only a copy."""

import hashlib
import os
from pathlib import Path

from platforms.lib import host

SUITES = {12: "bookworm", 13: "trixie"}
APT_MIRRORS = host.run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian")
MIRROR = os.environ.get("DEBIAN_MIRROR", APT_MIRRORS).partition("\n")[0].rstrip("/")
assert MIRROR, "run apt-get update, or set DEBIAN_MIRROR"
BOOT_PACKAGES = "systemd-sysv dbus kmod iproute2 busybox tiny-initramfs linux-image-cloud-amd64"
UNSHARE = "unshare", "--mount", "--pid", "--fork", "--kill-child"
ENVIRONMENT = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/root",
    "DEBIAN_FRONTEND": "noninteractive",
    **{name: os.environ[name] for name in ("http_proxy", "no_proxy") if name in os.environ},
}
# policy-rc.d keeps packages from starting their services outside a guest.
INSTALL = """
printf '#!/bin/sh\\nexit 101\\n' > /usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
apt-get -qq -o Acquire::Languages=none update
apt-get -qq --no-install-recommends -o DPkg::Options::=--force-unsafe-io install {packages}
rm -f /usr/sbin/policy-rc.d /var/cache/apt/archives/*.deb
"""


def chroot(tree: Path, script: str) -> str:
    """Runs a shell script in the tree without emulation, and returns its standard output."""
    command = *UNSHARE, f"--mount-proc={tree}/proc", "chroot", tree, "sh", "-ec", script
    return host.run(*command, env=ENVIRONMENT)


def copy(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    host.run("cp", "-aHT", "--reflink=auto", source, target)


def minbase(version: int) -> Path:
    def create(tree: Path) -> None:
        command = "debootstrap", "--variant=minbase", SUITES[version], tree, MIRROR
        host.run(*UNSHARE, "--mount-proc", *command)
        for package in tree.glob("var/cache/apt/archives/*.deb"):
            package.unlink()

    return host.cached(f"trees/debian-{version}", create)


def derive(
    base: Path,
    name: str,
    packages: str = "",
    files: dict[str, Path] | None = None,
    script: str = "",
) -> Path:
    """Returns a copy of `base` with the packages and files added, in which the script has run.

    `files` maps paths in the tree to regular files. Any change of the input gives a new tree.
    """
    files = files or {}
    digest = hashlib.sha256(repr((base.name, packages, list(files), script)).encode())
    for source in files.values():
        digest.update(source.read_bytes())

    def create(tree: Path) -> None:
        copy(base, tree)
        if packages:
            chroot(tree, INSTALL.format(packages=packages))
        for target, source in files.items():
            copy(source, tree / target.lstrip("/"))
        chroot(tree, script)

    return host.cached(f"trees/{name}-{digest.hexdigest()[:12]}", create)


def bootable(version: int) -> Path:
    """Returns a tree with a kernel and systemd. A guest needs it, or one derived from it."""
    return derive(minbase(version), f"bootable-{version}", BOOT_PACKAGES)

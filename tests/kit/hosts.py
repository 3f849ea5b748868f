#!/usr/bin/env python3
"""Debian hosts with systemd and ssh, as namespaces on a bridge that has no route out. Needs root.

From a shell, this starts the hosts admin, mq1, mq2 and mq3 until COMMAND or the program ends:

    tests/kit/hosts.py DIR [--package FILE.deb | --tarball FILE] [-- COMMAND...]
    DIR/on admin ssh mq1 systemctl status
    DIR/kill mq1

The hosts share this machine's kernel and page cache, so a kill loses no unsynced writes.
"""

import argparse
import contextlib
import os
import shlex
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

if __name__ == "__main__":
    sys.path[0] = str(Path(__file__).resolve().parents[1])
from kit import skylark
from platforms.lib import host, trees

NAMES = "admin", "mq1", "mq2", "mq3"
NETWORK, BRIDGE = "10.77.0", "hosts"
PATH = trees.ENVIRONMENT["PATH"]
PACKAGES = (
    "openssh-server openssh-client sudo adduser procps ca-certificates curl tzdata "
    "libuv1 libnghttp2-14 libmimalloc2.0 libwslay1 libyaml-0-2 libisal2 libdeflate0"
)
# These are only downloaded, so that `apt-get install` works on a host.
PREPARE = """
apt-get -qq --no-install-recommends --download-only install etcd-server etcd-client \
    haproxy keepalived
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" > /root/.ssh/known_hosts
echo 'KexAlgorithms curve25519-sha256' > /root/.ssh/config
systemctl mask getty.target timers.target systemd-binfmt.service systemd-sysctl.service \
    proc-sys-fs-binfmt_misc.automount systemd-modules-load.service e2scrub_reap.service
: > /etc/machine-id
: > /etc/resolv.conf
"""
# A host gets no disk devices, and sees the kernel's settings read-only.
BOOT = """
read -r network_is_ready
ip link set lo up; ip address add "$2/24" dev eth0; ip link set eth0 up
mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root
cd root
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir dev/pts; ln -s pts/ptmx dev/ptmx
mount -t devpts -o newinstance,ptmxmode=666,gid=5 devpts dev/pts
pivot_root . mnt; umount --lazy /mnt; mount --make-rshared /
exec env -i container=test setpriv --bounding-set -sys_module,-sys_time,-sys_rawio /sbin/init
"""
ON = f"""#!/bin/sh -e
group=$(dirname "$0")/$1/cgroup; shift
read -r init < "$group/init.scope/cgroup.procs"
exec nsenter --all --target "$init" env -i -C /root HOME=/root PATH={PATH} "$@"
"""
# The link goes first, so that peers get silence, and no reset of their connections.
KILL = """#!/bin/sh -e
"$(dirname "$0")/on" "$1" ip link delete eth0
echo 1 > "$(dirname "$0")/$1/cgroup/cgroup.kill"
"""


def tree() -> Path:
    """Returns the root that all hosts start from. Call it before host.isolate()."""
    return trees.derive(trees.bootable(12), "hosts", PACKAGES, script=PREPARE)


def new_cgroup() -> Path:
    mount = host.run("findmnt", "-nft", "cgroup2", "-o", "TARGET").strip()
    own = Path("/proc/self/cgroup").read_text().rpartition("0::")[2].strip()
    group = Path(tempfile.mkdtemp(prefix="skylark-host-", dir=mount + own))
    group.chmod(0o755)
    return group


class Host:
    def __init__(self, base: Path, directory: Path, number: int) -> None:
        self.base, self.directory, self.name = base, directory, directory.name
        self.address, self.mac = f"{NETWORK}.{number}", f"02:00:00:00:00:{number:02x}"
        self.process = None
        for path in "upper/etc", "work", "root":
            (directory / path).mkdir(parents=True)
        (directory / "upper/etc/hostname").write_text(f"{self.name}\n")

    def boot(self) -> None:
        """Starts the host, after a kill with the files that it had. Returns when ssh works."""
        (self.directory / "cgroup").symlink_to(new_cgroup())
        enter = 'echo 0 > cgroup/cgroup.procs; exec unshare -mnpuiC --kill-child sh -ec "$@"'
        self.process = subprocess.Popen(
            ["sh", "-ec", enter, "sh", f"echo{BOOT}", "boot", self.base, self.address],
            cwd=self.directory,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            start_new_session=True,
        )
        assert self.process.stdout.readline(), "cannot create the namespaces"
        peer = f"peer name eth0 address {self.mac} netns {self.process.pid}"
        host.run(*f"ip link add name {self.name} up master {BRIDGE} type veth {peer}".split())
        os.write(self.process.stdin.fileno(), b"\n")

        def is_up() -> bool:
            assert self.process.poll() is None, f"{self.name} has ended"
            return self.attempt("systemctl is-active multi-user.target").returncode == 0

        skylark.wait_for(f"{self.name} boots", is_up, 120, every=0.5)

    def command(self, script: str) -> list[str | Path]:
        return [self.directory.parent / "on", self.name, "bash", "-ec", script]

    def run(self, script: str, timeout: float = 300) -> str:
        """Runs a script that must succeed, as root in /root, and returns its standard output."""
        return host.run(*self.command(script), timeout=timeout)

    def attempt(self, script: str, timeout: float = 300) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            self.command(script), input="", capture_output=True, text=True, timeout=timeout
        )

    def path(self, name: str) -> Path:
        """Returns where the test finds a file of the running host. Use no absolute links."""
        init = (self.directory / "cgroup/init.scope/cgroup.procs").read_text().split()[0]
        return Path(f"/proc/{init}/root{name}")

    def copy(self, source: Path, target: str) -> None:
        trees.copy(source, self.path(target))

    def install(self, file: Path) -> None:
        """Installs a package, or unpacks a tarball into /opt/skylark and links its launcher."""
        self.copy(file, f"/root/{file.name}")
        name = shlex.quote(file.name)
        if file.suffix == ".deb":
            self.run(f"dpkg --force-unsafe-io --install {name}")
        else:
            self.run(f"mkdir /opt/skylark; tar -xf {name} -C /opt/skylark --strip-components 1")
            self.run("ln -s /opt/skylark/bin/skylark /usr/local/bin")

    def kill(self) -> None:
        """Unplugs the host, and kills all its processes."""
        if not self.process:
            return
        group = (self.directory / "cgroup").readlink()
        subprocess.run(["ip", "link", "delete", "dev", self.name], capture_output=True)
        (group / "cgroup.kill").write_text("1")
        self.process.communicate()
        events = group / "cgroup.events"
        skylark.wait_for(f"{self.name} ends", lambda: "populated 0" in events.read_text(), 120)
        for path, _, _ in os.walk(group, topdown=False):
            os.rmdir(path)
        (self.directory / "cgroup").unlink()
        self.process = None

    def save_journal(self) -> None:
        (self.directory / "journal.txt").write_text(self.attempt("journalctl").stdout)


@contextlib.contextmanager
def started(base: Path, directory: Path, names: Sequence[str] = NAMES) -> Iterator[dict[str, Host]]:
    """Gives running hosts. They and the caller reach each other by name."""
    assert host.is_isolated, "call host.isolate() first"
    hosts = {name: Host(base, directory / name, 10 + at) for at, name in enumerate(names)}
    table = f"127.0.0.1 localhost\n{NETWORK}.1 {os.uname().nodename}\n"
    table += "".join(f"{one.address} {name}\n" for name, one in hosts.items())
    for name, text in ("on", ON), ("kill", KILL), ("hosts", table):
        (directory / name).write_text(text)
        (directory / name).chmod(0o755)
    with contextlib.ExitStack() as stack:
        host.run("mount", "--bind", directory / "hosts", "/etc/hosts")
        stack.callback(host.run, "umount", "--lazy", "/etc/hosts")
        host.run(*f"ip link add {BRIDGE} up address 02:00:00:00:00:01 type bridge".split())
        stack.callback(host.run, "ip", "link", "delete", BRIDGE)
        host.run("ip", "address", "add", f"{NETWORK}.1/24", "dev", BRIDGE)
        for one in hosts.values():
            (one.directory / "upper/etc/hosts").write_text(table)
            stack.callback(one.kill)
            stack.callback(one.save_journal)
            one.boot()
        yield hosts


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("directory", type=Path)
    parser.add_argument("--package", "--tarball", type=Path, dest="file")
    parser.add_argument("--names", default=",".join(NAMES))
    parser.add_argument("command", nargs="*", default=["sleep", "infinity"])
    options = parser.parse_intermixed_args()
    base = tree()
    options.directory.mkdir()
    host.isolate()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with started(base, options.directory.resolve(), options.names.split(",")) as hosts:
        for one in hosts.values() if options.file else ():
            one.install(options.file)
        print(f"The hosts are up. Try: {options.directory}/on {next(iter(hosts))} bash", flush=True)
        return subprocess.call(options.command)


if __name__ == "__main__":
    sys.exit(main())

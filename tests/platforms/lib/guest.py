"""A Debian machine under qemu's software emulation, connected only to the test's namespace."""

import contextlib
import hashlib
import shlex
import socket
import subprocess
from pathlib import Path

from kit.skylark import wait_for
from platforms.lib import host

HERE = Path(__file__).resolve().parent
HOST_ADDRESS, ADDRESS, AGENT_PORT = "192.0.2.1", "192.0.2.2", 7000  # as in agent.service
TAP = "guest0"
SEPARATOR, END = b"\0agent\0", b"\0agent-end\0"
KERNEL_OPTIONS = [
    "root=/dev/nvme0n1 rootwait rw console=ttyS0 loglevel=5 systemd.hostname=guest",
    # These save time under emulation.
    "mitigations=off nokaslr norandmaps cryptomgr.notests init_on_alloc=0 audit=0",
    # A busy host stalls the guest, which must not take that for a fault.
    "no_timer_check nowatchdog nvme_core.io_timeout=600 systemd.default_timeout_start_sec=900",
    "SYSTEMD_GENERATOR_PATH=/nonexistent",
]
MASKED_UNITS = "getty.target timers.target e2scrub_reap.service ldconfig.service"
# Commands of debugfs, which edits a disk without mounting it.
DISK_EDITS = """
cd /usr/local/sbin
write agent agent
cd /etc/systemd/system
write agent.service agent.service
symlink multi-user.target.wants/agent.service ../agent.service
rm /etc/resolv.conf
""" + "".join(f"symlink {unit} /dev/null\n" for unit in MASKED_UNITS.split())


def disk(tree: Path) -> Path:
    """Returns a cached, sparse disk with the tree and the agent."""

    def create(image: Path) -> None:
        options = "-q", "-t", "ext4", "-E", "assume_storage_prezeroed=1"
        host.run("mke2fs", *options, "-d", tree, image, "32G")
        host.run("debugfs", "-w", "-f", "-", image, input=DISK_EDITS, cwd=HERE)

    recipe = DISK_EDITS + (HERE / "agent").read_text() + (HERE / "agent.service").read_text()
    digest = hashlib.sha256(recipe.encode()).hexdigest()[:8]
    return host.cached(f"disks/{tree.name}-{digest}", create)


class Guest:
    """Runs for the length of a `with` block, one at a time. Its writes are then discarded.

    With `slow_clock`, the guest's time follows its instructions while it computes. Its timeouts
    then do not depend on the load of the host, but its clock falls behind.
    """

    def __init__(
        self, tree: Path, directory: Path, memory_mib: int = 2048, slow_clock: bool = False
    ) -> None:
        self.console_log = directory / "console.log"
        self.command = [
            *("env", "GLIBC_TUNABLES=glibc.malloc.hugetlb=1"),  # for qemu's large hash table
            *("qemu-system-x86_64", "-accel", "tcg", "-nodefaults", "-display", "none"),
            *("-cpu", "Westmere,+rdrand", "-m", str(memory_mib), "-serial", "stdio"),
            *("-kernel", max(tree.glob("boot/vmlinuz-*")), "-append", " ".join(KERNEL_OPTIONS)),
            *("-drive", f"id=disk,if=none,format=raw,snapshot=on,file={disk(tree)}"),
            *("-device", "nvme,drive=disk,serial=1"),
            *("-netdev", f"tap,id=net,ifname={TAP},script=no,downscript=no"),
            *("-device", "virtio-net-pci,netdev=net,romfile="),
            *(("-icount", "shift=1,sleep=on") if slow_clock else ()),
        ]

    def __enter__(self) -> "Guest":
        assert host.is_isolated, "call host.isolate() first"
        host.run("ip", "tuntap", "add", TAP, "mode", "tap")
        host.run("ip", "address", "add", f"{HOST_ADDRESS}/24", "dev", TAP)
        host.run("ip", "link", "set", TAP, "up")
        with open(self.console_log, "ab") as log:
            self.qemu = subprocess.Popen(
                self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
        try:
            self.wait_for_boot()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, failure: object = None, *_: object) -> None:
        if failure:
            with contextlib.suppress(OSError):
                journal = self.attempt("journalctl --lines 3000", seconds=60).stdout
                self.console_log.with_name("journal.log").write_bytes(journal)
        self.qemu.kill()
        self.qemu.wait()
        host.run("ip", "link", "delete", TAP)

    def attempt(
        self, script: str, data: bytes = b"", seconds: float = 900
    ) -> subprocess.CompletedProcess[bytes]:
        """Runs a script with `sh -e` as root, with `data` as its input."""
        line = script.replace("\\", "\\\\").replace("\n", "\\n") + "\n"
        reply = bytearray()
        with socket.create_connection((ADDRESS, AGENT_PORT), seconds) as connection:
            connection.sendall(line.encode() + data)
            connection.shutdown(socket.SHUT_WR)
            while not reply.endswith(END):
                if not (received := connection.recv(1 << 20)):
                    raise ConnectionError(f"the guest closed the connection during: {script}")
                reply += received
        output, errors, status = bytes(reply).removesuffix(END).rsplit(SEPARATOR, 2)
        return subprocess.CompletedProcess(script, int(status), output, errors)

    def run(self, script: str, data: bytes = b"", seconds: float = 900) -> str:
        """Returns the standard output of a script that must succeed."""
        done = self.attempt(script, data, seconds)
        output, errors = done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")
        assert done.returncode == 0, f"{script}\n{output[-3000:]}{errors[-3000:]}"
        return output

    def succeeds(self, script: str) -> bool:
        return self.attempt(script).returncode == 0

    def write(self, path: str, content: str | bytes, mode: int = 0o644) -> None:
        data = content.encode() if isinstance(content, str) else content
        file, parent = shlex.quote(path), shlex.quote(str(Path(path).parent))
        self.run(f"mkdir -p {parent}; cat > {file}; chmod {mode:o} {file}", data)

    def copy(self, source: Path, path: str) -> None:
        self.write(path, source.read_bytes(), source.stat().st_mode & 0o777)

    def reboot(self) -> None:
        previous_id = self.boot_id()
        self.run("systemd-run --on-active=1 --timer-property=AccuracySec=1 systemctl reboot")
        self.wait_for_boot(previous_id)

    def boot_id(self) -> str:
        return self.run("cat /proc/sys/kernel/random/boot_id", seconds=20)

    def wait_for_boot(self, previous_id: str = "") -> None:
        def has_booted() -> bool:
            console = self.console_log.read_text(errors="replace")
            is_stuck = "Kernel panic" in console or "Freezing execution" in console
            assert self.qemu.poll() is None and not is_stuck, console[-3000:]
            try:
                return self.boot_id() != previous_id
            except (OSError, AssertionError):  # A shutdown can kill the command.
                return False

        wait_for(f"the guest boots (see {self.console_log})", has_booted, 900, every=1)

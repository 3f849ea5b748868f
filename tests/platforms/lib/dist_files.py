"""Checks of the files of `make dist` that need no chroot. They share one work directory."""

import json
import os
import re
import shlex
from collections.abc import Callable
from pathlib import Path

from kit import container, control_plane, remoting, skylark
from kit.node import Node
from platforms.lib import host

# Each is in src/core/load-fragment-gperf.gperf.m4 of systemd's tag v219, in this section.
SYSTEMD_219 = {
    "Unit": "Description Documentation Wants After RequiresMountsFor",
    "Service": """Type ExecStart ExecReload User Group TimeoutStartSec TimeoutStopSec WatchdogSec
        StartLimitInterval Restart RestartSec LimitNOFILE NoNewPrivileges CapabilityBoundingSet
        ProtectSystem ProtectHome PrivateTmp PrivateDevices""",
    "Install": "WantedBy",
}


def only(directory: Path, pattern: str) -> Path:
    (path,) = directory.glob(pattern)
    return path


def unpack(dist: Path, home: Path, architecture: str = "amd64") -> None:
    home.mkdir(parents=True)
    archive = only(dist, f"*-linux-{architecture}.tar.gz")
    host.run("tar", "-xf", archive, "--strip-components=1", "-C", home)


def every_file_has_its_checksum(dist: Path, _directory: Path) -> None:
    checked = re.findall("(.*): OK", host.run("sha256sum", "--check", "SHA256SUMS", cwd=dist))
    assert len(checked) == 9 and {*checked, "SHA256SUMS"} == set(os.listdir(dist)), checked


def the_bundled_libraries_are_listed(dist: Path, _directory: Path) -> None:
    _, *lines = only(dist, "*-libraries.txt").read_text().splitlines()
    listed = {(file, name) for file, _origin, name, _version in map(str.split, lines)}
    for pattern, names in {
        "skylark_*.deb": ["libjs-chart.js"],
        "*.tar.gz": ["libjs-chart.js", "libc6", "go.etcd.io/etcd/server/v3", "go"],
        "*.tar": ["libjs-chart.js", "libc6", "busybox"],
    }.items():
        wanted = {(path.name, name) for path in dist.glob(pattern) for name in names}
        assert wanted and wanted <= listed, wanted - listed


def helm_reads_the_chart(dist: Path, _directory: Path) -> None:
    helm, chart = control_plane.program("helm"), only(dist, "*.tgz")
    version = chart.stem.removeprefix("skylark-")
    assert f"version: {version}" in host.run(helm, "show", "chart", chart).splitlines()
    render = helm, "template", "--set", "image=skylark", "mq"
    assert host.run(*render, chart) == host.run(*render, host.ROOT / "deploy/helm/skylark")


def check_licences(home: Path, system: str) -> None:
    """`system` is the root whose packages the libraries come from."""
    licences = home / "share/doc/skylark/licences"
    patterns = [f"*/lib/*-linux-gnu*/{path.name}" for path in home.glob("lib/*/*.so*")]
    found = host.run("dpkg-query", f"--admindir={system}/var/lib/dpkg", "-S", *patterns)
    owners = {line.split(":")[0] for line in found.splitlines()}
    assert "libc6" in owners
    for program in "etcd", "etcdctl":
        modules = re.findall(rb"\n(?:mod|dep)\t(\S+)\tv", (home / "libexec" / program).read_bytes())
        assert modules and all(os.listdir(licences / "etcd" / name.decode()) for name in modules)
    for package in owners | {"libjs-chart.js", "tzdata", "ca-certificates"}:
        assert f"\n{package} " in (licences / "PACKAGES").read_text(), package
        text = (licences / f"{package}.copyright").read_text()
        for name in re.findall(r"common-licenses/[\w.-]*\w", text):
            assert (licences / name).exists(), (package, name)
    for path in home.rglob("*"):
        assert path.exists() and path.resolve().is_relative_to(home), path


def everything_has_its_licence(dist: Path, directory: Path) -> None:
    systems = {"amd64": "", "arm64": host.run(host.ROOT / "tools/arm64-sysroot").strip()}
    for architecture, system in systems.items():
        unpack(dist, directory / f"unpacked-{architecture}", architecture)
        check_licences(directory / f"unpacked-{architecture}", system)
    for package in dist.glob("*.deb"):
        assert f"doc/{package.name.split('_')[0]}/copyright" in host.run("dpkg", "-c", package)


def programs_link_with_the_library(dist: Path, directory: Path) -> None:
    """Leaves send-static and send-shared. -fno-lto stands for a compiler other than ours."""
    for package in dist.glob("libskylark*.deb"):
        host.run("dpkg", "-x", package, directory)
    archive = only(directory, "usr/**/libskylark.a")
    names = host.run("nm", "--defined-only", "--extern-only", "--just-symbols", archive).split()
    assert not [name for name in names if not name.startswith("sky_")], names
    others = "-luv -lssl -lcrypto -lnghttp2 -ldeflate -lisal -llz4 -lzstd -lm".split()
    compiler = "cc", "-fno-lto", f"-I{directory}/usr/include", host.ROOT / "examples/c/send.c"
    host.run(*compiler, archive, *others, "-o", directory / "send-static")
    host.run(*compiler, archive.with_suffix(".so"), "-o", directory / "send-shared")


def the_units_suit_old_and_new_systemd(dist: Path, directory: Path) -> None:
    unpack(dist, directory / "opt/skylark")
    units = directory / "opt/skylark/lib/systemd/system"
    for unit in units.iterdir():
        for section in unit.read_text().split("\n[")[1:]:
            known = SYSTEMD_219[section.partition("]")[0]].split()
            assert set(re.findall(r"(?m)^(\w+)=", section)) <= set(known), section
    command = "skylark %i -c /etc/skylark/%i.conf --data /var/lib/skylark/%i\n"
    assert command in (units / "skylark@.service").read_text()
    script = f"mount --bind {directory}/opt /opt; systemd-analyze verify {units}/* 2>&1"
    assert "skylark" not in (output := host.run("unshare", "--mount", "sh", "-ec", script)), output


def write_script(path: Path, *command: str | Path) -> Path:
    path.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, command))} "$@"\n')
    path.chmod(0o755)
    return path


def keeps_messages_after_a_kill(binary: Path, directory: Path) -> None:
    """The setting makes the server load libcurl."""
    directory.mkdir(exist_ok=True)
    settings, bodies = ["ruleAllowedHosts=localhost"], [b"body-%d" % i for i in range(100)]
    node = Node(binary, directory, settings)
    for body in bodies:
        node.send("T", body, {"KEYS": body.decode()})
    node.process.kill()
    node = Node(binary, directory, settings)
    assert remoting.read_queue(node.caller, "T", 0) == bodies
    query = {"topic": "T", "key": "body-77", "maxNum": 1, "beginTimestamp": 0}
    query["endTimestamp"] = 1 << 62
    skylark.wait_for("the key", lambda: b"body-77" in node.caller.call(12, query)[1], every=0.1)
    node.send("T", b"later", {"TIMER_DELAY_MS": "500"})
    skylark.wait_for(
        "the timer", lambda: b"later" in remoting.read_queue(node.caller, "T", 0), every=0.2
    )


def start_etcd(etcd: list[str], data: Path) -> skylark.Process:
    """Uses etcd's default ports, in the network namespace of the test."""
    assert host.is_isolated
    server = skylark.Process([*etcd, f"--data-dir={data}"], [], data.with_suffix(".log"))
    server.start_unwatched()
    skylark.wait_for("etcd", lambda: "ready to serve" in server.log.read_text(), 120, every=0.2)
    return server


def etcd_restores_a_snapshot(command_of: Callable[[str], list[str]], directory: Path) -> None:
    etcdctl = [*command_of("etcdctl"), "--dial-timeout=60s", "--command-timeout=60s"]
    snapshot, restored = directory / "etcd.snapshot", directory / "etcd-restored"
    server = start_etcd(command_of("etcd"), directory / "etcd")
    host.run(*etcdctl, "put", "key", "saved")
    host.run(*etcdctl, "snapshot", "save", snapshot)
    host.run(*etcdctl, "put", "key", "later")
    server.kill()
    host.run(*command_of("etcdutl"), "snapshot", "restore", snapshot, f"--data-dir={restored}")
    server = start_etcd(command_of("etcd"), restored)
    assert host.run(*etcdctl, "get", "key") == "key\nsaved\n"
    server.kill()


def the_arm64_tarball_runs_under_qemu(dist: Path, directory: Path) -> None:
    """The kernel cannot start the arm64 loader, so a script in its place starts the emulator."""
    home = directory / "arm64"
    unpack(dist, home, "arm64")
    loader = home / "libexec/loader/skylark"
    write_script(loader, "qemu-aarch64", loader.rename(home / "loader"))
    keeps_messages_after_a_kill(home / "bin/skylark", home / "run")
    etcd_restores_a_snapshot(lambda name: ["qemu-aarch64", f"{home}/libexec/{name}"], home)


def load_image(dist: Path, architecture: str, name: str, directory: Path) -> tuple[Path, dict]:
    """Returns the root and the configuration, as buildah reads them from the archive."""
    archive, tool = only(dist, f"*-image-{architecture}.tar"), container.buildah(directory)
    version = only(dist, "*.tgz").stem.removeprefix("skylark-")
    box = host.run(*tool.split(), "from", f"docker-archive:{archive}:{name}:{version}").strip()
    image = json.loads(host.run(*tool.split(), "inspect", box))["OCIv1"]
    assert image["architecture"] == architecture
    return Path(host.run(*tool.split(), "mount", box).strip()), image["config"]


def the_images_equal_those_of_the_containerfile(dist: Path, directory: Path) -> None:
    def files(root: Path) -> set[str]:
        listing = "-mindepth", "1", "-printf", "%P %M %U:%G %l\n"
        return set(host.run("find", root, *listing).splitlines())

    for name, target in ("skylark", None), ("skylark-rocketmq", "rocketmq"):
        root, config = load_image(dist, "amd64", name, directory / "loaded")
        built = container.Image(root / "usr/bin/skylark", directory / name, target)
        built.config.pop("Labels", None)  # buildah's own version
        assert config == built.config, (config, built.config)
        assert not (differences := files(root) ^ files(built.root)), differences
        built.root = root
        box = container.Container(built, directory)
        box.start()
        remoting.call(10911, remoting.SEND_V2, remoting.send_fields(), b"hello", expect=(0,))
        assert box.stop()


def the_arm64_image_runs_under_qemu(dist: Path, directory: Path) -> None:
    root, _ = load_image(dist, "arm64", "skylark", directory / "arm64-image")
    emulator = "qemu-aarch64", "-L", root
    for tool in "bash", "curl", "jq", "nohup":
        assert tool in host.run(*emulator, root / "usr/bin" / tool, "--version")
    assert host.run(*emulator, root / "usr/bin/echo", "BusyBox") == "BusyBox\n"
    server = write_script(directory / "emulated", *emulator, root / "usr/bin/skylark")
    keeps_messages_after_a_kill(server, directory / "arm64-image/run")


CHECKS = (
    every_file_has_its_checksum,
    the_bundled_libraries_are_listed,
    helm_reads_the_chart,
    everything_has_its_licence,
    programs_link_with_the_library,
    the_units_suit_old_and_new_systemd,
    the_images_equal_those_of_the_containerfile,
    the_arm64_tarball_runs_under_qemu,
    the_arm64_image_runs_under_qemu,
)

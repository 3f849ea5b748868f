"""Runs the three hosts of `cluster init` on addresses of one network namespace. It needs root.

Servers and etcd get the generated files. There is no systemd and no balancer, and etcd asks for a
certificate but for no password.
"""

import pathlib
import re
import subprocess
from collections.abc import Sequence
from typing import Any

from bench.figures import brokers, delays
from bench.figures.run import Run, output_of
from kit import etcd_server, skylark  # type: ignore[import-not-found]

HOSTS = "192.0.2.11", "192.0.2.12", "192.0.2.13"
REMOTING_PORT, GRPC_PORT = 8080, 8081


class Cluster:
    """A started cluster. The process must have a network of its own."""

    def __init__(self, run: Run, hosts: Sequence[str] = HOSTS, *settings: str) -> None:
        self.hosts, self.settings = hosts, settings
        self.binary, self.directory = run.binary, brokers.new_directory(run)
        self.files = self.directory / "files"
        output_of(run.binary, "cluster", "init", *self.hosts, "--out", self.files)
        for host in self.hosts:
            delays.ip(f"address add {host}/32 dev lo")
        self.processes = [start(host) for start in (self.etcd, self.server) for host in self.hosts]
        for process in self.processes:
            process.start_unwatched()
        skylark.wait_for("three replicas in sync", self.is_in_sync, 90, every=0.5)

    def read(self, host: str, name: str) -> str:
        """Returns a generated file, with this run's paths and addresses."""
        text = (self.files / host / name).read_text().replace("0.0.0.0", host)
        text = text.replace("/etc/skylark/cluster", str(self.files / host))
        return text.replace("/var/lib/", f"{self.directory}/{host}-")

    def etcd(self, host: str) -> Any:
        unit = self.read(host, "skylark-etcd.service").replace("\\\n", "")
        options = re.findall(r"^ExecStart=\S+(.*)", unit, re.MULTILINE)[0]
        members = ",".join(f"{one}=https://{one}:2480" for one in self.hosts)
        env = dict(re.findall(r"^Environment=(\w+)=(.*)", unit, re.MULTILINE))
        env |= {"ETCD_INITIAL_CLUSTER": members, "ETCD_UNSUPPORTED_ARCH": "arm64"}
        command = [etcd_server.program("etcd"), *options.replace("etcd.key", "host.key").split()]
        return skylark.Process(command, [], self.directory / f"{host}-etcd.log", env)

    def server(self, host: str) -> Any:
        login = (self.files / "_admin/credentials.yml").read_text()
        password = re.findall(r"secretKey: (.*)", login)[0]
        settings = re.sub(r"(?m)^etcd(User|Password)=.*\n", "", self.read(host, "skylark.conf"))
        settings += "brokerName=broker-a\n"
        settings += f'initAuthenticationUser={{"username":"cluster-admin","password":{password}}}\n'
        settings += "".join(f"{line}\n" for line in self.settings)
        conf: pathlib.Path = self.directory / f"{host}.conf"
        conf.write_text(settings)
        command = [self.binary, "server", "-c", conf, "--data", self.directory / host]
        return skylark.Process(command, [], self.directory / f"{host}.log")

    def admin(self, *words: object) -> str:
        profile = f"SKYLARK_PROFILES={self.files}/_admin/profiles", "SKYLARK_PROFILE=admin"
        return output_of("env", *profile, self.binary, "admin", *words)

    def is_in_sync(self) -> bool:
        try:
            status = self.admin("replica", "status")
        except subprocess.CalledProcessError:
            return False
        return bool(re.search(r"allInSync +true", status)) and all(h in status for h in self.hosts)

    def follower(self) -> str:
        return str(re.findall(r"([\d.]+):\d+ +follower", self.admin("replica", "status"))[0])

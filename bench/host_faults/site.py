"""Three hosts with systemd, installed by `cluster init`. The clients run beside them."""

import contextlib
import json
import os
import pathlib
import socket
from collections.abc import Iterator
from typing import Any

from kit import hosts, skylark  # type: ignore[import-not-found]
from platforms.lib import host, trees  # type: ignore[import-not-found]

NAMES = "mq1", "mq2", "mq3"
SHARED_ADDRESS = f"{hosts.NETWORK}.100"
SHARED_NAME = "mq.example"
USER, PASSWORD = "application", "application-secret"
ETCDCTL = "/etc/skylark/cluster/etcdctl"


def tree() -> pathlib.Path:
    """Returns the hosts' root, with Debian's etcd, HAProxy and keepalived."""
    packages = "etcd-server etcd-client haproxy keepalived"
    script = "systemctl disable etcd haproxy"
    return pathlib.Path(trees.derive(hosts.tree(), "recovery", packages, script=script))


class Site:
    """Each fault hits `victim`."""

    def __init__(self, binary: str, machines: dict[str, Any], has_shared_address: bool) -> None:
        self.binary, self.has_shared_address = binary, has_shared_address
        self.machines = [machines[name] for name in NAMES]
        self.victim, *self.others = self.machines
        self.directory = self.victim.directory.parent
        self.files = self.directory / "cluster"

    def install(self) -> None:
        shared = ["--address", SHARED_NAME, "--address", SHARED_ADDRESS] * self.has_shared_address
        host.run(self.binary, "cluster", "init", *NAMES, "--out", self.files, *shared)
        entry = f"{SHARED_ADDRESS} {SHARED_NAME}\n"
        with open("/etc/hosts", "a") as table:
            table.write(entry)
        for machine in self.machines:
            machine.copy(pathlib.Path(self.binary), "/usr/bin/skylark")
            machine.copy(self.files / machine.name, "/root/files")
            machine.run(f"printf '{entry}' >> /etc/hosts")
            machine.run("sh files/install" + " --balancer" * self.has_shared_address)
        self.admin("user", "create", USER, "--password", PASSWORD)
        self.admin("acl", "grant", USER, "--resources", "Topic:*,Group:*", "--actions", "Pub,Sub")

    def admin(self, *words: str) -> Any:
        profile = {"SKYLARK_PROFILES": f"{self.files}/_admin/profiles", "SKYLARK_PROFILE": "admin"}
        return json.loads(
            host.run(self.binary, "admin", *words, "--json", env=os.environ | profile)
        )

    def client_variables(self) -> dict[str, str]:
        authority = f"{self.files}/_admin/ca.crt"
        variables = {"ACCESS_KEY": USER, "SECRET_KEY": PASSWORD, "NO_PROXY": "*", "no_proxy": "*"}
        return variables | dict.fromkeys(
            ("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", "NODE_EXTRA_CA_CERTS"), authority
        )

    def address_for(self, library: str) -> str:
        port = 8081 if "gRPC" in library else 8080
        if self.has_shared_address:
            return f"{SHARED_ADDRESS if library == 'Go' else SHARED_NAME}:{port}"
        if library in ("Python gRPC", "Node.js gRPC"):  # They cannot use a list.
            return f"{self.victim.name}:{port}"
        return ";".join(f"{machine.address}:{port}" for machine in self.machines)

    def wait_until_whole(self) -> None:
        def can_spare_each() -> bool:
            with contextlib.suppress(AssertionError):
                return all(self.admin("cluster", "can-stop", name)["canStop"] for name in NAMES)
            return False

        skylark.wait_for("a cluster that can spare any host", can_spare_each, 120, 1)

    def move_leaders(self, machine: Any) -> None:
        """Gives the host the leading broker, and etcd's leader."""
        replicas = self.admin("replica", "status")["replicas"]
        [replica] = (r for r in replicas if r["brokerAddr"].startswith(f"{machine.name}:"))
        if replica["role"] != "leader":
            self.admin("replica", "transfer", str(replica["id"]))
        listing = f"{ETCDCTL} member list"  # After a cut, a member needs a moment.
        skylark.wait_for("etcd", lambda: machine.attempt(listing).stdout, 60, 0.5)
        members = machine.run(listing).splitlines()
        [member] = (line.split(",")[0] for line in members if f" {machine.name}," in line)
        for asked in self.machines:  # Only the leader accepts this.
            asked.attempt(f"{ETCDCTL} move-leader {member}")
        self.wait_until_whole()

    def holders(self) -> list[Any]:
        return [m for m in self.machines if f" {SHARED_ADDRESS}/" in m.run("ip -4 address")]

    def move_shared_address(self, holder: Any) -> None:
        if self.holders() == [holder]:
            return
        others = [machine for machine in self.machines if machine is not holder]
        for machine in others:
            machine.run("systemctl stop skylark-keepalived")
        skylark.wait_for("the shared address", lambda: self.holders() == [holder], 30, 0.3)
        for machine in others:
            machine.run("systemctl start skylark-keepalived")

    def set_weight(self, machines: list[Any], weight: int) -> None:
        [holder] = self.holders()
        for service in "remoting", "grpc":
            for other in machines:
                with socket.socket(socket.AF_UNIX) as haproxy:
                    haproxy.connect(str(holder.path("/run/skylark-haproxy/admin.sock")))
                    haproxy.sendall(f"set weight {service}/{other.name} {weight}\n".encode())
                    assert not haproxy.recv(200).strip()

    @contextlib.contextmanager
    def steer_clients(self, target: Any) -> Iterator[None]:
        """Clients that connect during the block get the proxy of that host."""
        others = [machine for machine in self.machines if machine is not target]
        if self.has_shared_address:
            self.set_weight(others, 0)
            yield
            self.set_weight(others, 1)
            return
        for other in others:
            host.run("ip", "route", "add", "unreachable", other.address)
        yield
        for other in others:
            host.run("ip", "route", "delete", "unreachable", other.address)

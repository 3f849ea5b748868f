"""Hosts in network namespaces, routed through the namespace of kit.isolation, and partitions."""

import pathlib

from kit import isolation
from kit.node import run

NO_MACHINE = "02:00:00:00:00:01"


class Network:
    """The test itself is the router, and has `address`."""

    def __init__(self):
        isolation.require()
        self.address, self.names, self.cuts = isolation.ADDRESS, {}, []
        # The mount is private to the test, so the namespaces and their names end with it.
        pathlib.Path("/run/netns").mkdir(exist_ok=True)
        run("mount", "-t", "tmpfs", "tmpfs", "/run/netns")
        pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        self.add_sink(self.address, "outer")

    def ip(self, host, words):
        run("ip", *(["-n", self.names[host]] if host in self.names else []), *words.split())

    @staticmethod
    def sink_of(host):
        return host.rsplit(".", 1)[0] + ".254"

    def add_sink(self, host, device):
        """Adds a gateway that does not exist, so that what is routed to it vanishes silently."""
        self.ip(host, f"neighbour add {self.sink_of(host)} lladdr {NO_MACHINE} dev {device}")

    def add_host(self):
        """Returns the address of a new host, and the words that run a command on it."""
        number = len(self.names) + 1
        name, router, host = f"host{number}", f"198.18.{number}.1", f"198.18.{number}.2"
        self.names[host] = name
        self.ip(self.address, f"netns add {name}")
        self.ip(self.address, f"link add {name} type veth peer name eth0 netns {name}")
        self.ip(self.address, f"address add {router}/24 dev {name}")
        self.ip(self.address, f"link set {name} up")
        self.ip(host, f"address add {host}/24 dev eth0")
        self.ip(host, "link set lo up")
        self.ip(host, "link set eth0 up")
        self.ip(host, f"route add default via {router}")
        self.add_sink(host, "eth0")
        # The router has an address on each link, and would answer from that one.
        self.ip(self.address, f"route replace 198.18.{number}.0/24 dev {name} src {self.address}")
        return host, ["ip", "netns", "exec", name]

    def cut(self, source, destination):
        """Drops what one host sends to another. From the router, that is all that it forwards."""
        self.ip(source, f"route add {destination}/32 via {self.sink_of(source)}")
        self.cuts.append((source, destination))

    def heal(self):
        while self.cuts:
            source, destination = self.cuts.pop()
            self.ip(source, f"route delete {destination}/32")

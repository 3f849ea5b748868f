"""A Kubernetes cluster with one node.

The guest runs the kubelet, containerd and kube-proxy. The control plane and CoreDNS run beside the
test, without emulation.
"""

import contextlib
import json
import re
import subprocess
from pathlib import Path
from typing import Any

from kit import control_plane, image_archives
from kit.skylark import wait_for
from platforms.lib import guest, host, trees

HERE = Path(__file__).resolve().parent
NODE, POD_NETWORK, VOLUMES = "guest", "10.244.0.0/24", 40
PAUSE_IMAGE = "localhost/pause:test"  # as in containerd.toml
PATIENCE_S = 900
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "tlsCertFile": "/etc/kubernetes/pki/kubelet.pem",
    "tlsPrivateKeyFile": "/etc/kubernetes/pki/kubelet.key",
    "clusterDNS": [guest.HOST_ADDRESS],
    "clusterDomain": "cluster.local",
    "resolvConf": "",
    "runtimeRequestTimeout": "10m",
    # These save time under emulation.
    "localStorageCapacityIsolation": False,
    "cgroupsPerQOS": False,
    "enforceNodeAllocatable": [],
    "imageGCHighThresholdPercent": 100,
    "syncFrequency": "5m",
    "evictionHard": {},
    "volumeStatsAggPeriod": "1h",
    "containerLogMonitorInterval": "1h",
    "nodeStatusUpdateFrequency": "1m",
    "nodeLeaseDurationSeconds": 600,
}
ADDRESSES = {"type": "host-local", "subnet": POD_NETWORK, "routes": [{"dst": "0.0.0.0/0"}]}
CNI = {"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp", "ipam": ADDRESSES}]}
START_NODE = f"""
modprobe -a overlay veth nf_conntrack nf_tables
echo 1 > /proc/sys/net/ipv4/ip_forward
ip route add unreachable {POD_NETWORK}
mkdir -p $(seq -f /volumes/%g {VOLUMES})
# Each switch between processes empties the emulator's caches, so make switches rare.
mountpoint -q /sys/kernel/debug || mount -t debugfs debugfs /sys/kernel/debug
echo NO_WAKEUP_PREEMPTION > /sys/kernel/debug/sched/features
echo 10000000 > /sys/kernel/debug/sched/base_slice_ns
systemctl set-property --runtime system.slice CPUWeight=40
start() {{
    systemd-run -u "test-$1" -E GOGC=800 -E GODEBUG=asyncpreemptoff=1 -p TimerSlackNSec=20ms \
        -p "StandardOutput=append:/var/log/$1.log" "$@"
}}
start containerd
until [ -S /run/containerd/containerd.sock ]; do sleep 1; done
start kubelet --config=/etc/kubernetes/kubelet.json --kubeconfig=/etc/kubernetes/kubeconfig \
    --node-ip={guest.ADDRESS} --housekeeping-interval=1h
start kube-proxy --kubeconfig=/etc/kubernetes/kubeconfig --proxy-mode=nftables \
    --nodeport-addresses={guest.ADDRESS}/32 --cluster-cidr={POD_NETWORK} --iptables-sync-period=1h
# Hard links keep the logs of deleted pods.
start sh -c 'while sleep 30; do cp -aln /var/log/pods/. /var/log/all-pods; done'
"""
# As with kubeadm, answers are cached for 30 s, also those that a name does not exist.
COREFILE = """cluster.local in-addr.arpa {{
    bind {address}
    errors
    kubernetes {{
        kubeconfig {kubeconfig} test
        ttl 30
    }}
    cache 30
}}
"""


def node_tree() -> Path:
    files = {f"/usr/local/bin/{n}": control_plane.program(n) for n in ("kubelet", "kube-proxy")}
    packages = "containerd crun containernetworking-plugins iptables nftables"
    script = "systemctl disable containerd"
    return trees.derive(trees.bootable(13), "kubernetes", packages, files, script)


def is_ready(pod_or_node: dict[str, Any]) -> bool:
    conditions = {c["type"]: c["status"] for c in pod_or_node["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod_or_node["metadata"]


def resolve(name: str) -> str:
    """Returns the address that a pod would get for the name."""
    command = "busybox", "nslookup", "-type=a", name, guest.HOST_ADDRESS
    output = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    if found := re.search(r"Name:.*\nAddress: (\S+)", output):
        return found[1]
    raise (OSError if "NXDOMAIN" in output else TimeoutError)(f"{name} has no address")


class Cluster:
    def __init__(self, machine: guest.Guest, directory: Path) -> None:
        self.machine, self.directory = machine, directory
        self.api = control_plane.ControlPlane(directory, guest.HOST_ADDRESS)

    def start(self, images: list[Path]) -> None:
        for network in POD_NETWORK, control_plane.SERVICE_NETWORK:
            host.run("ip", "route", "add", network, "via", guest.ADDRESS)
        self.api.start_controllers()
        self.api.kubectl("create", "--validate=false", "-f", HERE / "slow-probes.yaml")
        self.start_dns()
        self.start_node()
        self.create_volumes()
        for archive in image_archives.pause(PAUSE_IMAGE, self.directory / "pause.tar"), *images:
            self.import_image(archive)

        def has_node() -> bool:
            return any(map(is_ready, self.api.call("GET", "/api/v1/nodes")["items"]))

        wait_for("a ready node", has_node, PATIENCE_S, 2)

    def start_dns(self) -> None:
        file = self.directory / "Corefile"
        file.write_text(COREFILE.format(address=guest.HOST_ADDRESS, kubeconfig=self.api.kubeconfig))
        self.api.launch("coredns", f"-conf={file}")

    def start_node(self) -> None:
        identity = self.api.certificates.sign("kubelet", [f"IP:{guest.ADDRESS}"])
        for file in self.api.kubeconfig, self.api.ca, *identity:
            self.machine.copy(file, f"/etc/kubernetes/{file.relative_to(self.api.directory)}")
        self.machine.copy(HERE / "containerd.toml", "/etc/containerd/config.toml")
        self.machine.write("/etc/kubernetes/kubelet.json", json.dumps(KUBELET))
        self.machine.write("/etc/cni/net.d/pods.conflist", json.dumps(CNI))
        self.machine.run(START_NODE)

    def create_volumes(self) -> None:
        """Unlike hostPath volumes, local ones get the pod's fsGroup. Each serves one claim."""
        here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}
        for number in range(1, VOLUMES + 1):
            spec = {
                "capacity": {"storage": "100Gi"},
                "accessModes": ["ReadWriteOnce"],
                "local": {"path": f"/volumes/{number}"},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [here]}]}},
            }
            volume = {"metadata": {"name": f"volume-{number}"}, "spec": spec}
            self.api.call("POST", "/api/v1/persistentvolumes", volume)

    def import_image(self, archive: Path) -> None:
        self.machine.run("ctr -n k8s.io images import -", archive.read_bytes())

    def save_logs(self) -> None:
        with contextlib.suppress(OSError, AssertionError):
            objects = self.api.kubectl("get", "-A", "-o", "wide", "all,pvc,pdb,events")
            (self.directory / "objects.txt").write_text(objects)
        with contextlib.suppress(OSError):
            logs = self.machine.attempt("cd /var/log; tar -c all-pods *.log", seconds=120).stdout
            (self.directory / "node-logs.tar").write_bytes(logs)

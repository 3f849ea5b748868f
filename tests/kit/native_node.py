"""Stands in for a kubelet, and runs the pods of a real control plane as processes of this machine.

A pod gets its image's files, its volumes and variables, a new address and a name in /etc/hosts.
Only readiness probes run, and Services have no address. The test needs kit.isolation.
"""

import base64
import contextlib
import http.client
import itertools
import json
import os
import re
import shlex
import signal
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from kit import container, control_plane, isolation, skylark
from kit.node import run

GATEWAY = "198.18.0.1"
CONTROLLERS = "statefulset,disruption,job,garbagecollector,serviceaccount,root-ca-cert-publisher"
Json = dict[str, Any]
# The link of a dead pod lasts as long as its sockets, also into the next case.
LINK_NUMBERS = itertools.count()


class Pod:
    def __init__(self, manifest: Json, number: int) -> None:
        self.metadata, self.spec = manifest["metadata"], manifest["spec"]
        self.name, self.container = self.metadata["name"], self.spec["containers"][0]
        self.number, self.address = (
            number,
            f"198.18.{1 + number // 250}.{1 + number % 250}",
        )
        self.child: subprocess.Popen[bytes] | None = None
        self.started = self.kill_at = 0.0
        self.is_ready, self.since = False, time.gmtime()
        self.reported: Json = {}

    def read_field(self, path: str) -> str:
        if path == "metadata.name":
            return str(self.name)
        assert path.startswith("metadata.labels['"), path
        return str(self.metadata["labels"].get(path.split("'")[1], ""))

    def runs(self) -> bool:
        return self.child is not None and self.child.poll() is None

    def kill(self) -> None:
        if self.child and self.runs():
            os.killpg(self.child.pid, signal.SIGKILL)
            self.child.wait()

    def passes_probe(self) -> bool:
        probe = self.container.get("readinessProbe")
        if not probe or time.monotonic() < self.started + probe.get("initialDelaySeconds", 0):
            return not probe
        connection = http.client.HTTPConnection(self.address, probe["httpGet"]["port"], timeout=1)
        with (
            contextlib.suppress(OSError, http.client.HTTPException),
            contextlib.closing(connection),
        ):
            connection.request("GET", probe["httpGet"]["path"])
            return connection.getresponse().status == 200
        return False

    def read_status(self) -> Json:
        if (self.runs() and self.passes_probe()) != self.is_ready:
            self.is_ready, self.since = not self.is_ready, time.gmtime()
        phase = "Running" if self.child else "Pending"
        if self.child and not self.runs() and self.spec["restartPolicy"] == "Never":
            phase = "Failed" if self.child.returncode else "Succeeded"
        since = time.strftime("%FT%TZ", self.since)
        ready = {
            "type": "Ready",
            "status": str(self.is_ready),
            "lastTransitionTime": since,
        }
        state = {
            "name": self.container["name"],
            "state": {"running": {}} if self.runs() else {},
        }
        return {"phase": phase, "conditions": [ready], "containerStatuses": [state]}


class NativeNode:
    """`images` maps names to trees. A pod with another image never starts, nor does one in `down`.

    `on_stop` is called before a deleted pod gets SIGTERM.
    """

    def __init__(
        self,
        plane: control_plane.ControlPlane,
        images: dict[str, Path],
        controllers: str = CONTROLLERS,
    ) -> None:
        self.plane, self.images, self.directory = (
            plane,
            images,
            plane.directory.parent / "node",
        )
        self.api = f"/api/v1/namespaces/{plane.namespace}"
        self.pods: dict[str, Pod] = {}
        self.down: set[str] = set()
        self.on_stop: Callable[[Pod], None] = lambda _: None
        self.numbers, self.ended = itertools.count(), threading.Event()
        self.directory.mkdir()
        self.hosts = self.directory / "hosts"
        self.hosts.write_text("127.0.0.1 localhost\n")
        isolation.require()
        isolation.shell(f"""
            ip link add pods address 02:00:00:00:00:01 type bridge
            ip address add {GATEWAY}/16 dev pods
            ip link set pods up
            mount --bind {self.hosts} /etc/hosts""")
        plane.launch(
            "kube-controller-manager",
            *(
                f"--kubeconfig={plane.kubeconfig}",
                "--leader-elect=false",
                "--secure-port=0",
            ),
            *(f"--root-ca-file={plane.ca}", f"--controllers={controllers}"),
        )
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def close(self) -> None:
        self.ended.set()
        self.thread.join()
        for pod in self.pods.values():
            pod.kill()
        isolation.shell("umount /etc/hosts; ip link delete pods")

    def log(self, name: str) -> Path:
        """All pods of a name, or of a Job, share one log."""
        return self.directory / f"{name}.log"

    def work(self) -> None:
        while not self.ended.wait(0.4):
            listed = self.plane.call("GET", f"{self.api}/pods")["items"]
            uids = {manifest["metadata"]["uid"] for manifest in listed}
            for pod in [p for p in self.pods.values() if p.metadata["uid"] not in uids]:
                self.pods.pop(pod.name).kill()
                # As in a cluster's DNS. If etcd dials an old address, the late timeout can make it
                # take a connected peer for lost, and refuse all changes of its members.
                self.set_address(pod, "#")
            for manifest in listed:
                if manifest["metadata"]["name"] not in self.pods:
                    self.admit(Pod(manifest, next(self.numbers)))
            for manifest in listed:
                self.reconcile(self.pods[manifest["metadata"]["name"]], manifest["metadata"])

    def admit(self, pod: Pod) -> None:
        self.pods[pod.name] = pod
        binding = {"metadata": {"name": pod.name}, "target": {"name": "native"}}
        self.plane.request("POST", f"{self.api}/pods/{pod.name}/binding", binding)
        self.set_address(pod, pod.address)

    def set_address(self, pod: Pod, address: str) -> None:
        """Writes the pod's line in /etc/hosts. The address "#" turns it into a comment."""
        if "subdomain" not in pod.spec:
            return
        # Readers must never find the file empty, so a line is replaced by one of equal length.
        name = f" {pod.name}.{pod.spec['subdomain']}.{self.plane.namespace}.svc.cluster.local\n"
        with self.hosts.open("r+") as hosts:
            if (position := hosts.read().find(name)) >= 0:
                hosts.seek(position - 15)
            hosts.write(f"{address:15}{name}")

    def reconcile(self, pod: Pod, metadata: Json) -> None:
        path, now = f"{self.api}/pods/{pod.name}", time.monotonic()
        may_start = pod.spec["restartPolicy"] != "Never" or not pod.child
        if "deletionTimestamp" in metadata and not pod.kill_at:
            pod.kill_at = now + metadata["deletionGracePeriodSeconds"]
            self.on_stop(pod)
            if pod.child:
                pod.child.terminate()
        if pod.name in self.down or 0 < pod.kill_at < now:
            pod.kill()
        elif may_start and not pod.kill_at and not pod.runs() and now > pod.started + 3:
            with contextlib.suppress(KeyError):  # The image or an object is missing.
                self.start(pod)
        identity = {"uid": metadata["uid"]}
        if (status := pod.read_status()) != pod.reported:
            self.plane.request("PATCH", f"{path}/status", {"metadata": identity, "status": status})
            pod.reported = status
        if pod.kill_at and not pod.runs():
            self.plane.request("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": identity})

    def read_entries(self, kind: str, reference: Json) -> dict[str, str]:
        path = f"{self.api}/{kind.lower()}s/{reference.get('secretName') or reference['name']}"
        status, reply = self.plane.request("GET", path)
        if status != 200 and reference.get("optional"):
            return {}
        entries = json.loads(reply)["data"]
        if kind == "secret":
            entries = {key: base64.b64decode(text).decode() for key, text in entries.items()}
        return {
            item["path"]: entries[item["key"]] for item in reference.get("items", [])
        } or entries

    def environment(self, pod: Pod) -> dict[str, str]:
        env = {
            "PATH": container.DEFAULT_PATH,
            "KUBERNETES_SERVICE_HOST": self.plane.host,
        }
        env["KUBERNETES_SERVICE_PORT"] = str(control_plane.PORT)
        for item in pod.container.get("env", []):
            kind, source = next(iter(item.get("valueFrom", {"": {}}).items()))
            if not kind.endswith("KeyRef"):
                value = expand(item.get("value", ""), env)
                env[item["name"]] = pod.read_field(source["fieldPath"]) if kind else value
                continue
            entries = self.read_entries(kind.removesuffix("KeyRef"), source)
            if source["key"] in entries or not source.get("optional"):
                env[item["name"]] = entries[source["key"]]
        return env

    def prepare_volume(self, pod: Pod, volume: Json) -> Path:
        claim = volume.get("persistentVolumeClaim", {}).get("claimName")
        directory = self.directory / (claim or f"volumes/{pod.number}-{volume['name']}")
        directory.mkdir(parents=True, exist_ok=True)
        directory.chmod(0o777)
        for source in volume.get("projected", {}).get("sources", [volume]):
            if "serviceAccountToken" in source:
                path = f"{self.api}/serviceaccounts/{pod.spec['serviceAccountName']}/token"
                reply = json.loads(self.plane.request("POST", path, {"spec": {}})[1])
                (directory / "token").write_text(reply["spec"] and reply["status"]["token"])
            for kind in source.keys() & {"configMap", "secret"}:
                for name, text in self.read_entries(kind, source[kind]).items():
                    (directory / name).write_text(text)
        return directory

    def start(self, pod: Pod) -> None:
        root, env = self.images[pod.container["image"]], self.environment(pod)
        volumes = {v["name"]: self.prepare_volume(pod, v) for v in pod.spec["volumes"]}
        mounts = {
            mount["mountPath"]: volumes[mount["name"]] / mount.get("subPath", "")
            for mount in pod.container["volumeMounts"]
        }
        mounts |= {
            path: Path(path) for path in ("/proc", "/etc/hosts", "/dev/null", "/dev/urandom")
        }
        link = f"pod{next(LINK_NUMBERS)}"
        mac = f"02:00:00:01:{pod.number // 256:02x}:{pod.number % 256:02x}"
        script = [
            f"ip link add eth0 address {mac} type veth peer name {link} netns {os.getpid()}",
            f"nsenter --net --target {os.getpid()} ip link set {link} master pods up",
            f"ip address add {pod.address}/16 dev eth0; ip link set eth0 up; ip link set lo up",
            f"ip route add default via {GATEWAY}",
        ]
        for path, source in mounts.items():
            target = root / path[1:]
            (target if source.is_dir() else target.parent).mkdir(parents=True, exist_ok=True)
            target.touch()
            script.append(f"mount --bind {source} {target}")
        words = shlex.join(expand(word, env) for word in pod.container["command"])
        user = pod.spec["securityContext"]["runAsUser"]
        script.append(f"exec chroot --userspec={user}:{user} {root} {words}")
        with self.log(pod.metadata["labels"].get("job-name", pod.name)).open("ab") as log:
            command = [
                "setsid",
                "unshare",
                "--net",
                "--mount",
                "sh",
                "-ec",
                "\n".join(script),
            ]
            pod.child = subprocess.Popen(command, env=env, stdout=log, stderr=log)
        pod.started = time.monotonic()

    def execute(self, pod: Pod, *words: str) -> str:
        """Like `kubectl exec`."""
        assert pod.child
        enter = "nsenter", f"--target={pod.child.pid}", "--net", "--mount", "--root"
        return run(*enter, *words, env=self.environment(pod))

    def wait_until_ready(self, count: int) -> None:
        """Waits for that many pods of StatefulSets, all of them ready."""

        def readiness() -> list[bool]:
            return [p.is_ready for p in list(self.pods.values()) if "subdomain" in p.spec]

        skylark.wait_for(f"{count} ready pods", lambda: readiness() == [True] * count, 120, 0.2)


def expand(text: str, env: dict[str, str]) -> str:
    return re.sub(r"\$\((\w+)\)", lambda match: env.get(match[1], match[0]), text)

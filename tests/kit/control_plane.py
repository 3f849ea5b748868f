"""A real Kubernetes control plane without nodes: RBAC, service accounts and Pod Security work.

It uses fixed ports, so the test needs a network namespace of its own, as from kit.isolation.
"""

import contextlib
import functools
import http.client
import json
import os
import pathlib
import secrets
import shutil
import ssl
import subprocess
from typing import Any

from kit import skylark, suite
from kit.etcd_server import Certificates, Etcd
from kit.node import run

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = ROOT / "build/platforms/kubernetes/bin"
PORT = 6443
SERVICE_NETWORK, API_SERVICE_ADDRESS = "10.96.0.0/16", "10.96.0.1"
API_NAMES = "kubernetes.default.svc", "kubernetes.default.svc.cluster.local"


@functools.cache
def program(name: str) -> pathlib.Path:
    """Returns the path of helm or a program of Kubernetes, and installs it if it is missing."""
    search = f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}"
    if not shutil.which(name, path=search):
        subprocess.run([ROOT / "tools/install", "kubernetes"], check=True)
    if path := shutil.which(name, path=search):
        return pathlib.Path(path)
    raise suite.Skip("installing Kubernetes needs micromamba, mamba or conda")


class ControlPlane:
    """Starts etcd and the API server at `host`, which must not be a loopback address.

    Its methods act as the cluster's administrator, and kubectl and helm work in `namespace`.
    """

    def __init__(self, directory: pathlib.Path, host: str, namespace: str = "default") -> None:
        self.directory, self.host, self.namespace = directory / "control-plane", host, namespace
        self.directory.mkdir()
        self.url, self.token = f"https://{host}:{PORT}", secrets.token_hex(16)
        self.certificates = Certificates(self.directory / "pki", host)
        self.ca, self.kubeconfig = self.certificates.ca, self.directory / "kubeconfig"
        self.tls = ssl.create_default_context(cafile=self.ca)
        self.write_kubeconfig()
        self.start_api_server()

    def write_kubeconfig(self) -> None:
        cluster = {"server": self.url, "certificate-authority": "pki/ca.pem"}
        context = {"cluster": "test", "user": "admin", "namespace": self.namespace}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": context}],
            "current-context": "test",
        }
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps(config))

    def environment(self) -> dict[str, str]:
        own = {"KUBECONFIG": str(self.kubeconfig), "HOME": str(self.directory)}
        return os.environ | own | {"no_proxy": "*", "NO_PROXY": "*"}

    def launch(self, name: str, *options: str) -> skylark.Process:
        log = self.directory / f"{name}.log"
        process = skylark.Process([program(name), *options], [], log, self.environment())
        process.start_unwatched()
        return process

    def start_api_server(self) -> None:
        names = [f"IP:{self.host}", f"IP:{API_SERVICE_ADDRESS}", *(f"DNS:{n}" for n in API_NAMES)]
        certificate, key = self.certificates.sign("apiserver", names)
        tokens = self.directory / "tokens.csv"
        tokens.write_text(f"{self.token},admin,admin,system:masters\n")
        server = self.launch(
            "kube-apiserver",
            f"--etcd-servers=http://{Etcd(self.directory, quick=False).endpoints}",
            f"--bind-address={self.host}",
            f"--advertise-address={self.host}",
            f"--secure-port={PORT}",
            f"--tls-cert-file={certificate}",
            f"--tls-private-key-file={key}",
            f"--token-auth-file={tokens}",
            "--authorization-mode=RBAC",
            f"--service-account-issuer=https://{API_NAMES[1]}",
            f"--service-account-key-file={certificate}",
            f"--service-account-signing-key-file={key}",
            f"--service-cluster-ip-range={SERVICE_NETWORK}",
            "--kubelet-preferred-address-types=InternalIP",
            "--enable-priority-and-fairness=false",
            "--feature-gates=MutatingAdmissionPolicy=true",
            "--runtime-config=admissionregistration.k8s.io/v1beta1=true",
        )

        def is_ready() -> bool:
            assert server.child.poll() is None, server.log.read_text()[-2000:]
            with contextlib.suppress(OSError):
                return self.request("GET", "/readyz")[0] == 200
            return False

        skylark.wait_for("the API server", is_ready, 180, 0.5)

    def start_controllers(self) -> None:
        """Starts the scheduler, and the controllers that create the pods of workloads."""
        common = f"--kubeconfig={self.kubeconfig}", "--leader-elect=false", "--secure-port=0"
        self.launch("kube-scheduler", *common)
        self.launch(
            "kube-controller-manager",
            *common,
            f"--root-ca-file={self.ca}",
            f"--flex-volume-plugin-dir={self.directory}/plugins",
            "--node-monitor-grace-period=1h",  # An emulated node reports late.
            "--pvclaimbinder-sync-period=5s",
        )

    def request(self, method: str, path: str, body: Any = None) -> tuple[int, bytes]:
        """The body of a PATCH is a JSON merge patch."""
        kind = "merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": f"application/{kind}"}
        connection = http.client.HTTPSConnection(self.host, PORT, timeout=120, context=self.tls)
        with contextlib.closing(connection):
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read()

    def call(self, method: str, path: str, body: Any = None) -> Any:
        """Returns the JSON reply to a request that must succeed. It costs far less than kubectl."""
        status, reply = self.request(method, path, body)
        assert status < 300, (method, path, status, reply[:2000])
        return json.loads(reply)

    def create_namespace(self, name: str) -> None:
        """Creates a namespace that enforces the Pod Security level `restricted`."""
        labels = {f"pod-security.kubernetes.io/{m}": "restricted" for m in ("enforce", "warn")}
        self.call("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})

    def service_account_token(self, name: str) -> str:
        path = f"/api/v1/namespaces/{self.namespace}/serviceaccounts/{name}/token"
        return self.call("POST", path, {"spec": {}})["status"]["token"]

    def kubectl(self, *words: object, stdin: str = "") -> str:
        return run(program("kubectl"), *words, input=stdin, env=self.environment())

    def helm(self, *words: object) -> str:
        return run(program("helm"), *words, env=self.environment())

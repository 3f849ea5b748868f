"""The directory of `cluster init` with shards, a shared address, a backup and an added broker
group, and what the scripts store for that group and for the balancer. See host_state.py."""

import shutil
from pathlib import Path

from kit import isolation
from kit.etcd_server import Certificates, Etcd
from kit.node import run

from release import contents, host_state

ADDRESS = "192.0.2.100"
BUCKET = {
    "objectStoreEndpoint": "https://127.0.0.1:9000",
    "objectStoreBucket": "fixture",
    "objectStoreRegion": "east",
    "objectStoreAccessKey": "no-access",
    "objectStoreSecretKey": "no-secret",
}
PRELUDE = f"""
. "$here/added-group.sh"
. "$here/balancer.sh"
floating={ADDRESS} units=$work is_first=false
"""
WRITE = f"""
mkdir "$etc" "$store"
mark_as_ours "$store"
for host in $replicas; do enter_added_group; done
address_of() {{ echo {isolation.ADDRESS}; }}
install_units() {{ :; }}
start_with() {{ :; }}
start_keepalived() {{ :; }}
balanced=' mq1={isolation.ADDRESS}'
start_balancer
rm "$etc/balancer-probe"
"""


def run_functions(directory: Path, etcd: Etcd, script: str) -> str:
    return host_state.run_functions(directory, etcd, PRELUDE + script, "mq4")


def write(binary: Path, directory: Path) -> dict:
    data, etcd, keys = directory / "data", Etcd(directory), directory / "bucket.conf"
    keys.write_text("".join(f"{key}={value}\n" for key, value in BUCKET.items()))
    options = f"""mq1 mq2 mq3 --shards 2 --address {ADDRESS} --backup-credentials {keys}
        --backup-endpoint {BUCKET["objectStoreEndpoint"]} --backup-bucket fixture
        --backup-region east --backup-ca {Certificates(directory / "tls").ca}"""
    host_state.init(binary, directory, options)
    host_state.init(binary, directory, "--add-group mq4 mq5 mq6 --group second")
    shutil.copytree(directory / "cluster/_admin", data / "_admin")
    shutil.copy(directory / "cluster/mq4/host.env", data)
    run_functions(directory, etcd, WRITE)
    return {"etcd": contents.read_etcd(etcd)}


def regenerate(binary: Path, directory: Path, *options: str) -> Path:
    """Returns the cluster's directory, whose hosts' files this build has made from `_admin`."""
    cluster = directory / "cluster"
    shutil.copytree(directory / "data/_admin", cluster / "_admin")
    run(binary, "cluster", "init", *options, "--out", cluster)
    return cluster


def check_directory(binary: Path, directory: Path) -> None:
    cluster = regenerate(binary, directory, "--add", "mq7", "--group", "second")
    settings = (cluster / "mq1/skylark.conf").read_text()
    wanted = BUCKET | {"shards": "2", "remotingAccessAddr": ADDRESS}
    assert set(settings.splitlines()) >= {f"{key}={value}" for key, value in wanted.items()}
    assert "subscriptionConsistency" not in settings
    variables = (cluster / "mq7/host.env").read_text().splitlines()
    assert set(variables) >= {"added_group='second'", "replicas='mq4 mq5 mq6 mq7'"}, variables
    for name in "backup.key", "backup-ca.crt":
        assert (cluster / "mq7" / name).read_text() == (
            directory / "data/_admin" / name
        ).read_text()


def check_scripts(binary: Path, directory: Path, expected: dict) -> None:
    """The scripts are those of this build. Each call fails unless it finds what was stored."""
    etcd = contents.start_etcd(directory, expected["etcd"] | {contents.GROUP_KEY: '{"epoch":1}'})
    regenerate(binary, directory)
    for script in (
        'is_ours "$store"',
        "servers_may_start",
        "find_peer() { peer=; } && was_requested",  # by the host's file
        'rm "$etc/floating-address" && was_requested',  # by etcd
    ):
        run_functions(directory, etcd, script)

"""What the scripts of `cluster init` store on a host that brings its single server, and in etcd.

The scripts as a whole need systemd and several hosts. So their own functions run here, with the
directories below `data`, a real server, and a real etcd without TLS and logins.
"""

import re
import shlex
import shutil
from pathlib import Path

from kit import isolation, remoting
from kit.etcd_server import Etcd
from kit.node import Node, run

from release import bridge_state, contents

PUT_KV = 100
PRELUDE = """set -eu
. "$here/host.env"
. ./host.env
. "$here/common.sh"
etc=$PWD/etc conf=$PWD/skylark.conf data=$PWD etcd_data=$PWD/etcd peer=mq2 set_aside=false
for part in etcd.sh settings.sh checks.sh old-data.sh; do . "$here/$part"; done
"""
WRITE = """
mkdir "$etc" "$etcd_data"
check_old_data
describe_group > "$etc/group.conf"
mark_as_ours "$etcd_data"
mark_as_ours "$store"
publish_settings
enter_etcd() { :; }
systemctl() { :; }
start_etcd
admin() { answer=$("$skylark" admin "$@" -n "$namesrv"); }
admin_can_log_in() { :; }
create_admin
rm -r "$etc"
"""


def init(binary: Path, directory: Path, words: str = "mq1 mq2 mq3 --take-in mq1") -> None:
    run(binary, "cluster", "init", *words.split(), "--out", directory / "cluster")


def run_functions(
    directory: Path, etcd: Etcd, script: str, host: str = "mq1", **variables: object
) -> str:
    """`install` and `join` cannot be sourced, so their functions are cut out."""
    here = directory / "cluster" / host
    variables |= {"here": here, "work": directory}
    lines = [f"{name}={shlex.quote(str(value))}" for name, value in variables.items()]
    lines += [f"cd {shlex.quote(str(directory / 'data'))}", PRELUDE]
    programs = (here / "install").read_text() + (here / "join").read_text()
    lines += re.findall(r"^\w+\(\) \{\n.*?^\}|^names=\S+", programs, re.M | re.S)
    lines += [f'etcd_as() {{ shift && {shlex.join(etcd.control_command())} "$@"; }}']
    return run("sh", "-s", input="\n".join([*lines, f"{{ {script}\n}} < /dev/null"]))


def write(binary: Path, directory: Path) -> dict:
    data, etcd = directory / "data", Etcd(directory)
    node = Node(binary, directory, bridge_state.SETTINGS)
    node.admin("topic", "create", "Orders", "--queues", 1)
    node.send("Orders", b"order")
    remoting.call(node.namesrv, PUT_KV, {"namespace": "sites", "key": "east", "value": "mq1"})
    (data / "skylark.conf").write_text("\n".join(bridge_state.SETTINGS) + "\n")
    init(binary, directory)
    init(binary, directory, "--add mq4")
    shutil.copy(directory / "cluster/mq1/host.env", data)
    run_functions(directory, etcd, WRITE, skylark=binary, namesrv=node.namesrv)
    contents.end_writers(node.process)
    keys = etcd.control("get", "--prefix", "/skylark-init/", "--keys-only").split()
    return {"etcd": {key: etcd.control("get", key, "--print-value-only")[:-1] for key in keys}}


def check(binary: Path, directory: Path, expected: dict) -> None:
    """The scripts are those of this build. The host has lost /etc, but not its data disks."""
    isolation.require()  # The scripts give their files to root.
    data, etcd = directory / "data", contents.start_etcd(directory, expected["etcd"])
    etcd.control("put", contents.GROUP_KEY, '{"epoch":1}')
    init(binary, directory)
    for name in "etc", "etcd/member/wal":
        (data / name).mkdir(parents=True)

    def call(script: str) -> str:
        return run_functions(directory, etcd, script)

    call("check_installed_cluster")  # It refuses a foreign etcd directory,
    call("check_old_data")  # and this a foreign store.
    call("check_revision")
    assert "older than the cluster" in call("(revision=$((revision - 1)) check_revision) 2>&1 || :")
    call("admin() { fail 'cluster-admin is created again'; } && create_admin")
    call("fetch_settings")
    assert set((data / "etc/group.fetched").read_text().split()) >= set(bridge_state.SETTINGS)
    names = (data / "etc/names.fetched").read_text()
    assert names.strip() == (data / "namesrv/kvConfig.json").read_text().strip(), names

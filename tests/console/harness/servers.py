"""Runs servers with a console until standard input ends.

    servers.py BINARY DIRECTORY open|secure|failover|managed [SETTING...]

Prints their addresses as one line of JSON. The exit status is 1 if `skylark server` or
`skylark console` did not stop cleanly, or if any server ended unexpectedly.
"""

import json
import pathlib
import signal
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2]))
from kit import replica_group, security, servers, skylark
from kit.managed_cluster import ManagedCluster


def start_server(binary, directory, port, settings):
    shard_port = skylark.free_ports(1, together=8)[0] + 2 if "shards=2" in settings else None
    if shard_port:  # The usual block of ports has no room for a second broker.
        settings = [*settings, f"broker.listenPort={shard_port}", "shardPortStep=4"]
        # A store that is not new keeps its own definitions, so the shards can differ.
        tables = directory / f"store-{shard_port}-shard1/config"
        tables.mkdir(parents=True)
        (tables / "topics.json").write_text('{"topicConfigTable":{}}')
        settings.append(f"storePathRootDir={directory}/store-{shard_port}")
    mqtt_port = skylark.free_ports(1)[0]
    settings = [*settings, f"mqttListenPort={mqtt_port}"]
    process = servers.start(binary, directory, "server", f"consoleListenPort={port}", *settings)
    ports = {
        "namesrv": process.namesrv_port,
        "broker": shard_port or process.broker_port,
        "grpc": process.grpc_port,
    }
    addresses = {name: f"{skylark.HOST}:{number}" for name, number in ports.items()}
    return process, addresses | {"mqttPort": mqtt_port}


def start_console(binary, directory, port, namesrv):
    command = [binary, "console", "-n", namesrv, "--set", f"consoleListenPort={port}"]
    return skylark.Process(command, [port], directory / "console.log").start()


def pid_to_kill(replica):
    replica.process.child.expected.add(-signal.SIGKILL)
    return replica.process.child.pid


def start_two_groups(binary, directory, port, settings):
    cluster = ManagedCluster(binary, directory, "autoCreateTopicEnable=true", *settings)
    cluster.start("a", "b")
    process = start_console(binary, directory, port, cluster.namesrv)
    pids = {name: pid_to_kill(cluster.leader(name)) for name in "ab"}
    broker = cluster.leader("a").address
    return process, {"namesrv": cluster.namesrv, "broker": broker, "leaderPids": pids}


def start_failover_group(binary, directory, port, settings):
    group = replica_group.Group(binary, directory, settings)
    leader = group.start()
    process = start_console(binary, directory, port, group.namesrv)
    pids = {replica.address: pid_to_kill(replica) for replica in group.replicas}
    return process, {"namesrv": group.namesrv, "broker": leader.address, "replicaPids": pids}


def main(binary, directory, kind, *settings):
    (port,) = skylark.free_ports(1)
    start = {"failover": start_failover_group, "managed": start_two_groups}.get(kind, start_server)
    settings = [*(security.SETTINGS if kind == "secure" else []), *settings]
    try:
        process, addresses = start(binary, pathlib.Path(directory), port, settings)
        skylark.wait_for("the console's port", lambda: skylark.answers(port))
        user = security.ADMIN._asdict() if kind == "secure" else None
        facts = {"url": f"http://{skylark.HOST}:{port}", "superUser": user}
        print(json.dumps(addresses | facts), flush=True)
        sys.stdin.read()
        return 0 if process.stop() else 1
    finally:
        skylark.end_all()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))

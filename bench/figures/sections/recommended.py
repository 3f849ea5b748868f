"""The cluster of `cluster init` under the official Java clients, beside Java's nearest setup."""

import json
from collections.abc import Iterator
from typing import NamedTuple

from bench.figures import application, brokers, delays, init_cluster, loads, secured, tables
from bench.figures.brokers import JAVA, SKYLARK, Server
from bench.figures.run import Run
from bench.figures.sections import message_types, production
from kit import etcd_server, remoting, security, skylark, subscribers  # type: ignore[import-not-found]

TITLE = "The recommended setup"
SENDERS, RATE, PACED_S, QUEUES = 64, 500, 4, 8
# Five JVMs compile on the same cores.
WARM_UP_LIMIT_S, PACED_WARM_UP_LIMIT_S = 200, 35
METHOD = f"""\
Skylark has the three servers and three etcd members of `skylark cluster init`, with the generated
settings: `SYNC_FLUSH`, TLS and users. All share one machine, without a balancer or a backup.
Clients use a follower's proxy, which passes each request on to the leader.

Java is a `SYNC_MASTER` with two slaves and a proxy, with `SYNC_FLUSH`, TLS and ACLs. It does less:
it has no failover, replicates in plaintext, and its slaves acknowledge before they sync. It has
one proxy and one name server, which is Skylark's. On both sides, all server processes count.
Java's proxy gets a larger write buffer, because by default it drops replies at full speed.

With each official Java client, {SENDERS} threads send synchronously, with keys, and one push
consumer receives. A message counts once it is acknowledged and consumed. Clients and servers share
the cores, so the full speed is that of this machine, and not of three hosts."""


class Protocol(NamedTuple):
    label: str
    main: str  # The class in client-load/, and the name of its topic.
    full_count: int  # Messages in a round at full speed.


REMOTING = Protocol("Remoting client", "Application", 12_000)
GRPC = Protocol("gRPC SDK", "GrpcApplication", 4000)
TOPICS = REMOTING.main, GRPC.main
GROUPS = [f"{topic}0" for topic in TOPICS]
RESOURCES = [*(f"Topic:{topic}" for topic in TOPICS), *(f"Group:{group}" for group in GROUPS)]
PACED = f"{RATE} a second"
JAVA_PROXY_REFUSAL = 1  # SYSTEM_ERROR, where its broker answers NO_PERMISSION.
# Java's proxy drops replies while a connection has more bytes to write than the high water mark,
# by default 64 KiB. A pull then waits for its timeout of 30 s, and the JVMs' idle CPU would count.
JAVA_PROXY_BUFFER = [
    f"com.rocketmq.remoting.write.buffer.high.water.mark={16 << 20}",
    f"com.rocketmq.remoting.write.buffer.low.water.mark={8 << 20}",
]


class Side(NamedTuple):
    server: Server
    proxy: dict[Protocol, str]


def start_skylark(run: Run) -> Side:
    cluster = init_cluster.Cluster(run)
    for topic, group in zip(TOPICS, GROUPS, strict=True):
        cluster.admin("topic", "create", topic, "--type", "NORMAL")
        cluster.admin("group", "create", group)
    password = run.directory / "password"
    password.write_text(secured.USER.password)
    cluster.admin("user", "create", secured.USER.name, "--passwordFile", password)
    rights = "--resources", ",".join(RESOURCES), "--actions", "Pub,Sub"
    cluster.admin("acl", "grant", secured.USER.name, *rights)
    host = cluster.follower()
    ports = {REMOTING: init_cluster.REMOTING_PORT, GRPC: init_cluster.GRPC_PORT}
    proxy = {protocol: f"{host}:{port}" for protocol, port in ports.items()}
    secured.check_refusals(proxy[REMOTING], cluster.files / "_admin/ca.crt", TOPICS[0])
    return Side(Server(SKYLARK, proxy[REMOTING], cluster.processes), proxy)


def define_on_java(master: Server, certificates: etcd_server.Certificates) -> None:
    with security.Connection(master.address, certificates.ca) as connection:
        for topic, group in zip(TOPICS, GROUPS, strict=True):
            fields = remoting.topic_fields(topic, QUEUES, attributes="+message.type=NORMAL")
            connection.administer(remoting.CREATE_TOPIC, fields)
            connection.administer(message_types.CREATE_GROUP, {}, {"groupName": group})
        connection.administer(remoting.CREATE_TOPIC, remoting.topic_fields("Probe"))
        connection.add_user(secured.USER.name, [(name, ["Pub", "Sub"]) for name in RESOURCES])
    brokers.wait_for_send(master, "Probe", user=security.ADMIN, ca=certificates.ca)


def start_java(run: Run) -> Side:
    """The proxy is a process of its own, because inside the broker's it serves only gRPC."""
    certificates = etcd_server.Certificates(run.directory / "certificates")
    server = production.start_java(run, certificates)
    define_on_java(server, certificates)
    settings: dict[str, object] = {
        "tlsTestModeEnable": False,
        "tlsCertPath": str(certificates.server[0]),
        "tlsKeyPath": str(certificates.server[1]),
        "remotingAccessAddr": skylark.HOST,
        "enableAclRpcHookForClusterMode": True,
        "innerClientAuthenticationCredentials": json.dumps(production.INNER_USER),
    }
    for step in "authentication", "authorization":
        provider = f"org.apache.rocketmq.proxy.auth.Proxy{step.title()}MetadataProvider"
        settings |= {f"{step}Enabled": True, f"{step}MetadataProvider": provider}
    # With its defaults, a cold proxy refuses requests that have waited for 3 s.
    queues = "Send", "Pull", "Heartbeat", "UpdateOffset", "TopicRoute", "Default"
    settings |= {f"remotingWaitTimeMillsIn{name}Queue": 60_000 for name in queues}
    options = [f"-D{line}" for line in (*production.tls_settings(certificates), *JAVA_PROXY_BUFFER)]
    process = message_types.start_java_proxy(run, server.namesrv, options, **settings)
    server.processes.append(process)
    ports = {GRPC: process.grpc_port, REMOTING: process.grpc_port + 1}
    proxy = {protocol: f"{skylark.HOST}:{port}" for protocol, port in ports.items()}
    secured.check_refusals(proxy[REMOTING], certificates.ca, TOPICS[0], code=JAVA_PROXY_REFUSAL)
    return Side(server, proxy)


def compare(
    run: Run, protocol: Protocol, jars: str, sides: list[Side]
) -> dict[str, loads.Comparison]:
    both = [side.server for side in sides]
    login = {"user": secured.USER.name, "password": secured.USER.password}
    with application.start(run, protocol.main, jars, threads=SENDERS, groups=1, **login) as process:
        addresses = {side.server.name: side.proxy[protocol] for side in sides}
        client = application.Client(process, protocol.main, addresses)
        for server in both:
            client.run_round(server, count=SENDERS, rate=0)
        full_label, paced_label = f"{protocol.label}, full speed", f"{protocol.label}, {PACED}"
        # Full speed comes first: at the fixed rate, code would take minutes to become hot.
        load = client.load(run.size(protocol.full_count, 300))
        full = loads.compare(run, full_label, both, load, WARM_UP_LIMIT_S, for_latency=True)
        load = client.load(run.size(PACED_S * RATE, 200), RATE)
        paced = loads.compare(run, paced_label, both, load, PACED_WARM_UP_LIMIT_S, for_latency=True)
    return {paced_label: paced, full_label: full}


def measure(run: Run) -> Iterator[str]:
    jars = {REMOTING: application.remoting_jars(), GRPC: subscribers.fetch_jars()}
    etcd_server.program("etcd")
    delays.enter_private_network()
    # Java is warmed first, which also warms the client.
    sides = [*([start_java(run)] if run.has_java else []), start_skylark(run)]
    results: dict[str, loads.Comparison] = {}
    for protocol in REMOTING, GRPC:
        results |= compare(run, protocol, jars[protocol], sides)
    yield METHOD
    rows: list[list[tables.Cell]] = []
    for label, found in results.items():
        rates = (tables.cell_text(found.median(name, "msgs_per_s")) for name in (SKYLARK, JAVA))
        rows.append([label, *found.cells(), "; ".join(rates)])
    header = ["Messages per CPU second", *tables.BESIDE_JAVA, f"A second: {SKYLARK}; {JAVA}"]
    yield tables.table(header, rows)
    rows = [
        [f"{label}, {end}", *(found.latency(name, kind) for name in (SKYLARK, JAVA))]
        for label, found in results.items()
        for kind, end in loads.LATENCY_ENDS.items()
    ]
    yield tables.table(["Latency (p50, p99)", SKYLARK, JAVA], rows)

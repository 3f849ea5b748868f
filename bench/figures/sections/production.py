"""Three replicas with TLS, ACLs and SYNC_FLUSH, under producers and consumers of many topics."""

import json
from collections.abc import Iterator

from bench.figures import brokers, loads, secured, tables
from bench.figures.brokers import JAVA, SKYLARK, Server
from bench.figures.run import Run
from kit import java_broker, security, servers  # type: ignore[import-not-found]
from kit.etcd_server import Certificates, Etcd  # type: ignore[import-not-found]
from kit.replica_group import Group  # type: ignore[import-not-found]

TITLE = "Production settings"
REPLICAS = 3
WARM_UP_LIMIT_S = 240
SETTINGS = [brokers.SYNC_FLUSH, *security.SETTINGS]
INNER_USER = {"accessKey": security.ADMIN.name, "secretKey": security.ADMIN.password}
JAVA_SETTINGS = [
    *(
        f"{step}MetadataProvider=org.apache.rocketmq.auth.{step}.provider"
        f".Local{step.title()}MetadataProvider"
        for step in ("authentication", "authorization")
    ),
    f"innerClientAuthenticationCredentials={json.dumps(INNER_USER)}",
]


def tls_settings(certificates: Certificates) -> list[str]:
    certificate, key = certificates.server
    files = [f"tls.server.certPath={certificate}", f"tls.server.keyPath={key}"]
    return ["tls.server.mode=enforcing", "tls.enable=true", "tls.test.mode.enable=false", *files]


def start_group(run: Run, certificates: Certificates, *more: str) -> Group:
    directory = brokers.new_directory(run)
    etcd = Etcd(directory, REPLICAS, certificates=certificates, quick=False)
    settings = [*SETTINGS, *tls_settings(certificates), f"minInSyncReplicas={REPLICAS}", *more]
    group = Group(run.binary, directory, settings, size=REPLICAS, etcd=etcd)
    for replica in group.replicas:
        replica.access = {"user": security.ADMIN, "ca": certificates.ca}
        replica.start()
    return group


def start_skylark(run: Run, certificates: Certificates, *more: str) -> Server:
    group = start_group(run, certificates, *more)
    leader = group.wait_until_in_sync(every=0.2)
    replicas = [replica.process for replica in (leader, *group.others(leader))]
    return Server(SKYLARK, leader.address, [*replicas, group.names, *group.etcd.members])


def start_java(run: Run, certificates: Certificates) -> Server:
    java_broker.fetch_jars()
    directory = brokers.new_directory(run)
    names = servers.start(run.binary, directory, "namesrv")
    settings = [*security.SETTINGS, *JAVA_SETTINGS]
    options = [f"-D{line}" for line in tls_settings(certificates)]
    replicas = brokers.start_java_replicas(directory, names.namesrv, REPLICAS, settings, options)
    return Server(JAVA, replicas[0].address, [*replicas, names], names.namesrv, is_jvm=True)


def prepare(server: Server, certificates: Certificates) -> Server:
    secured.create_topics(server, certificates.ca)
    secured.add_user(server, certificates.ca)
    # The load's topics must stay empty: a leader sends a new group back from any other offset.
    probe, access = f"{secured.TOPIC}Probe", secured.options_of(security.ADMIN, certificates.ca)
    loads.mqload(server, "topics", topic=probe, topics=1, queues=1, **access)
    brokers.wait_for_send(server, f"{probe}-000000", user=secured.USER, ca=certificates.ca)
    return server


def measure(run: Run) -> Iterator[str]:
    certificates = Certificates(run.directory / "certificates")
    starts = [*([start_java] if run.has_java else []), start_skylark]
    sides = [prepare(start(run, certificates), certificates) for start in starts]

    def load(server: Server) -> loads.Sample:
        sample = secured.send_and_consume(server, run.size(3, 0.2), certificates.ca)
        return sample | {"e2e_p99_ms": sample["e2e_p99_us"] / 1000}

    result = loads.compare(run, TITLE, sides, load, WARM_UP_LIMIT_S, for_latency=True)
    yield (
        "Three replicas with `SYNC_FLUSH`, TLS and ACLs must all acknowledge each send. "
        f"Producers keep 512 sends in flight to {secured.TOPICS:,} topics of {secured.QUEUES} "
        f"queues. {secured.GROUPS} consumer groups share the topics, keep a long poll on each "
        "queue, and commit offsets. A message counts once it is acknowledged and consumed."
    )
    yield (
        "Skylark is a failover group, whose three etcd members count too. Java is a `SYNC_MASTER` "
        "with two slaves, and does less: it has no failover, replicates in plaintext, and its "
        "slaves acknowledge before they sync. Each side has a Skylark name server, which counts."
    )
    figures = {
        "Messages per CPU second of all processes": loads.PER_CPU,
        "Messages per second": "msgs_per_s",
        "From send to consumer at that rate: p99, ms (lower is better)": "e2e_p99_ms",
        "Messages per pull": "msgs_per_pull",
    }
    rows = [
        [label, result.median(SKYLARK, key), result.median(JAVA, key), result.ratio(figure=key)]
        for label, key in figures.items()
    ]
    yield tables.table(["", *tables.BESIDE_JAVA], rows)

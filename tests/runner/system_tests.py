"""Makes a job of every executable in tests/system/AREA."""

import os

from runner.fetches import CLIENTS, JARS, JARS_4, PROMTOOL, RELEASES, SDKS
from runner.job import ROOT

# Cores and seconds of the whole suite, where they are far from the usual ones.
USUAL_COST = 0.35, 40
COSTS = {
    "cluster/etcd_trouble": (0.3, 70),
    "cluster/java_routes": (0.7, 150),
    "cluster/moves": (0.25, 80),
    "cluster/stock_tools": (0.6, 200),
    "consuming/absent_consumers": (0.6, 200),
    "consuming/light_queues": (0.6, 100),
    "consuming/scaling": (0.7, 30),
    "mqtt/mqtt_cluster": (0.3, 150),
    "mqtt/mqtt_store": (0.3, 150),
    "operations/console_java": (1, 20),
    "operations/memory": (0.8, 250),
    "packaging/chart_cluster": (0.6, 500),
    "packaging/debian": (0.5, 30),
    "packaging/helm_rollout": (0.6, 250),
    "packaging/image": (0.5, 250),
    "packaging/release_interface": (0.5, 100),
    "replication/failover": (0.5, 150),
    "security/tls": (0.6, 60),
    "sending/compression": (0.8, 25),
    "storage/empty_store": (0.1, 160),
    "storage/full_bucket": (0.1, 200),
    "storage/lost_site": (0.2, 330),
    "storage/object_store": (0.3, 160),
    "storage/small_disk": (1, 40),
    "storage/tier": (0.4, 260),
    "store/java_store": (1, 170),
}
# These keep the machine's network. Those that download the same thing do not overlap.
DOWNLOADS = {
    "bridges/rule_http": "standardwebhooks",
    "cluster/java_routes": "jars-4",
    "cluster/proxy_queries": "jars-4",
    "mqtt/mqtt_drain": "paho",
    "operations/alerts_live": "prometheus",
    "operations/otlp": "otlp-receiver",
    "packaging/chart": "kubernetes",
    "packaging/chart_cluster": "kubernetes",
    "packaging/helm_rollout": "kubernetes",
    "security/etcd_access": "etcd-current",
    "sending/rate_quotas": "go-clients",
    "storage/object_store": "seaweedfs",
    "storage/tier": "seaweedfs",
}
# A suite whose source has one of these words needs these jobs.
QUICK_NEEDS = {"promtool": PROMTOOL}
FULL_NEEDS = {"build_release": RELEASES, "java_4": JARS_4, "subscribers": CLIENTS, "sdks": SDKS}
TARGETS = "plain:skylark", "plain:libskylark", "plain:etcd_probe", "plain:object_probe"


def job_of(plan, name, source):
    cores, seconds = COSTS.get(name, USUAL_COST)
    words = QUICK_NEEDS | plan.pick({}, FULL_NEEDS)
    return plan.suite(
        f"system/{name}",
        f"system/{name}",
        *plan.quick,
        cores=cores,
        seconds=plan.pick(min(seconds / 6, 30), seconds),
        needs=[*JARS, *(need for word in words if word in source for need in words[word])],
        targets=["plain:programs"] if name.startswith("packaging/") else TARGETS,
        locks=[DOWNLOADS[name]] if name in DOWNLOADS else [],
        env={
            "LIGHT_QUEUES": plan.amount("LIGHT_QUEUES", 0, 50000),
            "DISK_MB": plan.amount("DISK_MB", 0, 300, 1000),
        },
        offline=name not in DOWNLOADS and "isolation.enter()" not in source,
    )


def system(plan, area="*"):
    for path in sorted(ROOT.glob(f"tests/system/{area}/*")):
        if path.is_file() and os.access(path, os.X_OK):
            source = path.read_text()
            if plan.is_full or "@suite.quick" in source:
                yield job_of(plan, f"{path.parent.name}/{path.name}", source)

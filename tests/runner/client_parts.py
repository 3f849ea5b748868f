"""The jobs of the parts that run official clients and Java servers."""

from runner.fetches import CLIENTS, JARS_4, SDKS
from runner.job import Job

SECURE = {"SECURE": 1}
CLIENT_SECONDS = {"java": 310, "java4": 210, "admin": 75, "go": 50, "go-short": 10}
SDK_SECONDS = {"raw+python": 270, "go": 270, "rust": 370}
# The suites of tests/interop that only the full run has, with their cores and seconds.
JAVA_SUITES = {
    "both_ways_compaction": (0.6, 70),
    "both_ways_delay": (0.3, 100),
    "both_ways_pop": (0.3, 140),
    "both_ways_transactions": (0.5, 70),
    "controller_group": (0.6, 500),
    "convert": (0.6, 90),
    "dedup_reuse": (0.7, 20),
    "definitions_file": (1, 30),
    "failover_mqadmin": (0.5, 130),
    "inspection": (1, 20),
    "java_cluster": (0.9, 80),
    "lag": (0.6, 100),
    "migration": (0.9, 300),
    "mqadmin": (0.7, 90),
    "mqadmin_cluster": (0.8, 30),
    "mqadmin_output": (0.5, 150),
    "replicated_pair": (0.6, 160),
    "static_topics": (0.7, 130),
    "subscriptions": (0.5, 40),
    "version_4": (0.9, 300),
}


def with_clients(plan, name, script, *arguments, needs=CLIENTS, **options):
    return plan.suite(
        name, f"interop/{script}", *arguments, needs=needs, targets=plan.programs, **options
    )


def remoting_client(plan, part, client, **options):
    """The runs of one client share a build directory."""
    options |= {"cores": 0.25, "seconds": CLIENT_SECONDS[client], "locks": [f"client-{client}"]}
    return with_clients(plan, f"{part}/{client}", "run", client, **options)


def sdk(plan, part, arrangement, **options):
    """The runs of one SDK share a build directory, except those in Python and Go."""
    mode, language = arrangement.split(":")
    is_heavy = mode.startswith("java") or language in ("rust", "cpp")
    options.setdefault("seconds", SDK_SECONDS.get(language, 160))
    options["locks"] = [f"sdk-{language}"] if language in ("java", "node", "rust", "cpp") else []
    options |= {"cores": 0.8 if is_heavy else 0.25, "needs": SDKS, "output": "sdks"}
    return with_clients(plan, f"{part}/{arrangement}", "sdks", arrangement, **options)


def behaviour(plan, part, server, *pattern, **options):
    command = ["tests/client/behaviour/run", plan.plain, server, *pattern]
    return Job(f"{part}/behaviour-{server}", command, targets=plan.programs, **options)


def interop(plan):
    for client in "admin", "java", "java4", "go":
        yield remoting_client(plan, "interop", client)
    yield with_clients(plan, "interop/h2spec", "h2spec", cores=0.2, needs=())
    load_s = plan.amount("MIXED", 25, 40, 3600)
    cost = {"cores": 0.6, "seconds": load_s + 50}
    yield with_clients(plan, "interop/mixed", "mixed", load_s, output="mixed", **cost)
    if plan.is_full:
        yield with_clients(plan, "interop/exchange", "exchange", cores=0.7, locks=["maven"])
        yield with_clients(plan, "interop/rolling", "rolling", cores=0.6, seconds=200)
        yield with_clients(plan, "interop/cloudevents", "cloudevents")


def sdks(plan):
    arrangements = ["server:raw+python", "server:node", "server:go", "server:java"]
    if plan.is_full:
        arrangements += ["java-broker:raw", "proxy:raw"]
        arrangements += ["java-proxy:raw", "loops:raw+python"] if plan.is_night else ["loops:raw"]
        arrangements += ["server:rust", "server:cpp", "proxy:cpp"]
    return [sdk(plan, "sdks", arrangement) for arrangement in arrangements]


def java(plan):
    thorough = plan.at_night("THOROUGH")
    common = {"env": plan.pick({"SHORT": 1}, {}) | thorough}
    common["needs"] = CLIENTS + plan.pick((), JARS_4)

    def suite(script, cores, seconds, *arguments, suffix=""):
        cost = {"cores": cores, "seconds": seconds}
        return with_clients(plan, f"java/{script}{suffix}", script, *arguments, **cost, **common)

    yield suite("both_ways", 0.7, plan.pick(40, 120))
    yield suite("classes", 0.6, plan.pick(15, 300), *plan.quick)
    groups = ["tests/client/groups", plan.plain]
    yield Job("java/groups", groups, seconds=45, needs=CLIENTS, targets=plan.programs, env=thorough)
    if plan.is_full:
        yield from (suite(script, *cost) for script, cost in JAVA_SUITES.items())
        yield suite("both_ways", 0.7, 120, "queueJournalThreshold=1", suffix="-journal")
        yield suite("mapped_ports", 0.8, 90)
        failovers = plan.amount("FAILOVERS", 0, 8, 200)
        yield suite("failovers", 0.7, 8 * failovers, failovers)
        yield suite("lost_replies", 0.8, 10 * failovers, failovers)
    for server in ["java", "java-cluster"] if thorough else plan.pick([], ["java"]):
        yield behaviour(plan, "java", server, cores=1.2, seconds=60, needs=CLIENTS, env=thorough)
    if plan.is_full and not thorough:
        yield behaviour(plan, "java", "java-cluster", "example_", seconds=60, needs=CLIENTS)


def security(plan):
    servers = plan.pick(["one_server"], [])
    yield plan.suite("security/matrix", "security/matrix", *servers, offline=True)
    for client in plan.pick(
        ["go-short"], ["java", "admin", "go"], ["java", "java4", "admin", "go"]
    ):
        yield remoting_client(plan, "security", client, env=SECURE)
    if not plan.is_full:
        short = {"SHORT": 1, "PYTEST_ARGS": "-n 0 -k message_carries"}
        yield sdk(plan, "security", "server:python", env=SECURE | short, seconds=20)
        return
    for language in "python", "raw", "node", "java", *plan.pick([], [], ["go", "rust"]):
        yield sdk(plan, "security", f"server:{language}", env=SECURE)
    yield sdk(plan, "security", "proxy:go", env=SECURE)
    example = ("fetch/python-example",)
    yield plan.suite("security/operation", "security/operation", needs=example, offline=True)
    yield behaviour(plan, "security", "skylark-secure", cores=0.7)

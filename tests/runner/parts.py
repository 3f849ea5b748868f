"""The jobs of each part. plan.pick() and plan.amount() take the quick, full and nightly values."""

import re

from runner.c_tests import check, flow, unit
from runner.builds import COMPILER_ENV
from runner.client_parts import interop, java, sdks, security
from runner.fetches import CLIENTS, GO, JARS, PROMTOOL, RELEASES
from runner.job import CORES, ROOT, Job, Kind
from runner.plan import batch
from runner.system_tests import system

# Each model's share of SEEDS, for each kind of run that it has.
MODELS = {
    "tests/client/client_sim": 0.2,
    "tests/flow/class_model": 1,
    "tests/flow/dedup_model": 0.1,
    "tests/flow/pop_model": 0.2,
    "tests/flow/retry_model": 0.5,
    "tests/flow/transaction_model": 0.25,
    "tests/flow/waiting_model": 0.2,
}


def lint(plan):
    env = COMPILER_ENV | {"ANALYZER_NODES": plan.amount("ANALYZER_NODES", 0, 10000, 225000)}
    yield batch("lint/sources", "tools/lint", cores=CORES, seconds=800, env=env, needs=GO)
    inputs = ["tests/lint/run", "tools/lint*", "tools/lint-web/*", "tools/ruff.toml", ".clang-*"]
    command = "tests/lint/run", "tools/lint"
    yield batch("lint/can-fail", *command, seconds=35, inputs=plan.pick(inputs, []))


def modules(plan):
    yield batch("modules/includes", "tools/check-rooms", "--no-compile", output="status")
    headers = ["tools/check-rooms", "src/**/*.h", "src/**/*.def", "include/**/*", "tests/kit/*.h"]
    options = {"seconds": 50, "output": "status", "inputs": plan.pick(headers, [])}
    yield batch("modules/headers", "tools/check-rooms", **options)
    yield batch("modules/can-fail", "tests/lint/modules", "tools/check-rooms", seconds=2)


def runner(plan):
    yield Job("runner/selftest", ["tests/runner/selftest", "tests/run"], seconds=5)


def cli(plan):
    options = {"cores": 0.3, "seconds": 180, "needs": PROMTOOL, "offline": True}
    yield plan.suite("cli/run", "cli/run", env={"QUICK": 1}, **options)


def queues(plan):
    """The start after the kill has 30 seconds, which is too little beside other jobs."""
    options = {"kind": Kind.ALONE, "seconds": 600, "env": {"QUICK": ""}, "offline": True}
    yield plan.suite("queues/restart", "cli/run", "holds_a_hundred_thousand_queues", **options)


def limits(plan):
    """A new leader must load its tables before the others elect again, so that case runs alone."""
    takeover = "a_follower_takes_over_a_large_table"
    options = {"cores": 0.5, "seconds": plan.pick(10, 600, 3600), "needs": JARS, "offline": True}
    yield plan.suite("limits/run", "limits/run", *plan.quick, f"--without={takeover}", **options)
    if plan.is_full:
        options |= {"kind": Kind.ALONE, "seconds": 30}
        yield plan.suite("limits/takeover", "limits/run", takeover, **options)


def mqtt(plan):
    yield plan.suite("mqtt/conformance", "mqtt/conformance", offline=True)
    yield plan.suite("mqtt/clients", "mqtt/clients", cores=0.3, seconds=35, locks=["paho"])
    options = {"cores": 0.25, "seconds": plan.pick(30, 70), "offline": True}
    yield plan.suite("mqtt/bad_input", "mqtt/bad_input", *plan.quick, **options)


def console(plan):
    """Beside other suites, the Java broker of `api` can miss the console's timeout of 2 s."""
    for script, cores, full_s in ("run", 0.8, 700), ("api_schema", 0.8, 200), ("api", 1.2, 200):
        options = {"cores": plan.pick(0.5, cores), "seconds": plan.pick(45, full_s)}
        name = f"console/{script}"
        yield plan.suite(name, name, *plan.quick, needs=JARS + GO, **options)


def model(plan, part, program, seeds, *arguments):
    target = program.rpartition("/")[2]
    options = {"seconds": seeds / 3, "targets": [f"plain:{target}"], "output": "cmocka"}
    env = {"SEEDS": seeds} | plan.seeds
    return batch(f"{part}/{target}", plan.plain / program, *arguments, env=env, **options)


def simulation(plan, script, program, seeds):
    target = program.rpartition("/")[2]
    options = {"cores": CORES if seeds > 1000 else 1, "seconds": seeds / 2, "env": plan.seeds}
    command = script, plan.plain / program, seeds
    return batch(f"sim/{target}", *command, targets=[f"plain:{target}"], **options)


def sim(plan):
    seeds = plan.amount("SEEDS", 20, 200, 50000)
    for program, share in MODELS.items():
        yield model(plan, "sim", program, max(1, int(seeds * share)))
    yield simulation(plan, "tests/sim/run", "tests/sim/cluster_sim", seeds)
    jobs = plan.pick(1, min(CORES, 64))
    command = plan.plain / "tests/sim/skylark_sim", plan.pick("quick", "full", "night")
    options = {"seconds": plan.pick(45, 720, 14400) / jobs, "targets": ["plain:skylark_sim"]}
    yield batch("sim/skylark_sim", *command, "--jobs", jobs, cores=jobs, **options)


def crash(plan):
    cuts = plan.amount("CUTS", 40, 400, 200000)
    yield model(plan, "crash", "src/store/store_test", cuts, "model.*")
    kills = plan.amount("CRASHES", 20, 100, 2000)
    for half, count in enumerate([kills - kills // 2, kills // 2], 1):
        options = {"cores": 0.6, "seconds": 1.5 * count, "offline": True}
        yield plan.suite(f"crash/kills.{half}", "crash/run", count, **options)


def library_soak(plan, name, *cases, **options):
    command = ["tests/client/soak", plan.plain, plan.sanitized, plan.threads, *cases]
    targets = ["plain:skylark", "plain:client_library", "plain:client_cycles"]
    targets += ["plain:client_scarce", "sanitized:client_scarce", "threads:client_library"]
    return Job(name, command, cores=plan.pick(1, 1.5), targets=targets, **options)


def library(plan):
    cases = plan.pick(["eachAllocationFailsOnce", "threadSanitizerFindsNothing"], [])
    yield library_soak(plan, "library/soak", *cases, seconds=plan.pick(10, 120))
    if plan.is_full:
        yield Job(
            "library/applications",
            ["tests/client/applications/run", plan.server],
            env={"LIBRARY_BUILDS": f"{plan.sanitized}:{plan.threads}:{plan.plain}"},
            targets=[
                "plain:skylark",
                *(f"{b}:libskylark" for b in ("sanitized", "threads", "plain")),
            ],
            needs=JARS,
            cores=1.2,
            seconds=120,
        )


def fuzz(plan):
    """libFuzzer measures wall time, so it would try fewer inputs as a batch job."""
    each_s = plan.amount("FUZZ_SECONDS", 0, 1, 600)
    yield Job(
        "fuzz/targets",
        ["tests/fuzz/run", each_s],
        cores=plan.pick(1, 1, CORES),
        seconds=100 + 110 * each_s if each_s else 30,
        needs=plan.pick([], [], ["build/fuzz"]),
        targets=[] if plan.is_night else ["sanitized:fuzz_targets"],
        env=({} if plan.is_night else {"FUZZ_BUILT": plan.sanitized}) | plan.seeds,
    )


def ledger(plan):
    """A case with load needs more than one core, so the full run makes a job of each."""
    options = {"cores": 1.1, "env": {"ROUNDS": plan.amount("ROUNDS", 0, 1, 2)}}
    options |= {"seconds": plan.pick(140, 200), "needs": CLIENTS + plan.pick((), RELEASES)}
    if not plan.is_full:
        yield plan.suite("ledger/run", "ledger/run", "--quick", **options)
        return
    source = (ROOT / "tests/ledger/run").read_text()
    for case in re.findall(r"^@suite\.case\n(?:@.*\n)*def (\w+)", source, re.M):
        yield plan.suite(f"ledger/{case}", "ledger/run", case, **options)
    for build in "sanitized", "threads":
        yield from under_sanitizer(plan, build)


def under_sanitizer(plan, build):
    server = plan.builds.directories[build] / "src/app/skylark"
    options = {"targets": [f"{build}:skylark"], "needs": CLIENTS}
    for area, name in ("cluster", "shards"), ("cluster", "edge_loops"), ("storage", "tier"):
        command = [f"tests/system/{area}/{name}", server, "--quick"]
        yield Job(f"ledger/{build}-{name}", command, **options)
    # The other cases of the ledger have no connection loops on a small machine.
    env = {"STEPS": "kill_leader freeze_leader renew_certificate stall_consumers", "EDGE_LOOPS": 5}
    options |= {"kind": Kind.ALONE, "seconds": 180, "env": env}
    case = "everything_runs_at_once" if plan.is_night else "every_due_delivery_happens"
    yield Job(f"ledger/{build}-run", ["tests/ledger/run", server, case], **options)


def readme(plan):
    yield batch("readme/doc-paths", "tools/check-doc-paths", seconds=2)
    yield batch("readme/invariants", "tools/check-invariants", seconds=1)
    options = {"cores": 0.7, "seconds": plan.pick(40, 250), "targets": plan.programs}
    yield Job("readme/package", ["tests/package/run", plan.plain, *plan.quick], **options)
    yield plan.suite("readme/library", "package/library", *plan.quick, **options)
    options |= {"needs": CLIENTS, "locks": ["maven"], "cores": plan.pick(0.4, 0.7)}
    yield plan.suite("readme/snippets", "interop/readme", *plan.quick, **options)
    yield plan.suite("readme/manual", "manual/run", *plan.quick, **options)
    yield plan.suite("readme/transcripts", "manual/transcripts", *plan.quick, **options)


def soak(plan):
    minutes = plan.amount("SOAK_MINUTES", 60, 60)
    options = {"kind": Kind.ALONE, "seconds": 60 * minutes, "needs": CLIENTS}
    env = {"SOAK_MINUTES": minutes}
    yield plan.suite("soak/ledger", "ledger/run", "stay_level", env=env, **options)
    yield plan.suite("soak/light_queues", "system/consuming/light_queues", **options)
    yield library_soak(plan, "soak/library", "eachAllocationFailsOnceOverGrpc", env={"THOROUGH": 1})
    command = plan.plain / "tests/client/client_flow_test", "grpc.*"
    options = {"seconds": 1000, "targets": ["plain:client_flow_test"], "output": "cmocka"}
    yield batch("soak/grpc", *command, env={"GRPC_SEEDS": 20000}, **options)


def negations(plan):
    count = plan.amount("NEGATIONS", 20, 20)
    options = {"cores": CORES, "seconds": 1000 + 50 * count, "env": plan.seeds}
    yield batch("negations/run", "tests/negations/run", "--count", count, **options)


# The parts of a run that names none.
USUAL = [lint, modules, runner, unit, cli, readme, security, system, console, mqtt, limits]
USUAL += [sim, crash, library, fuzz, interop, sdks, java, ledger]
NIGHT = [*USUAL, queues, soak, negations]

PARTS = {part.__name__: part for part in [*NIGHT, flow, check]}
ALIASES = {"swap": "system", "rooms": "modules"}

"""Makes jobs of the tests that CMake has registered in a build."""

import collections
import dataclasses
import math
import pathlib
import re
import shlex

from runner import areas, results
from runner.job import Job, Kind

CASES_PER_JOB = 100
# These programs use no real clock.
SIMULATED = re.compile(
    r"flow_test|_model|_sim($|_)|^simulation"
    r"|^(failover_state|failover_applications|store|store_tools)_test"
)
FULL_ONLY = re.compile(r"(?<!^grpc_flow_test)_evicted$")
SECONDS = {
    "flow_test": 90,
    "store_test": 80,
    "failover_flow_test": 45,
    "store_tools_test": 45,
    "client_library": 35,
    "grpc_flow_test": 35,
    "grpc_test": 30,
    "client_behaviour": 25,
    "mirror_flow_test": 25,
}
# The queue has its own time limits, so it ignores TIMEOUT.
KNOWN_PROPERTIES = {"ENVIRONMENT", "TIMEOUT", "_BACKTRACE_TRIPLES"}

Test = collections.namedtuple("Test", "name command directory properties")


def registered(directory):
    """Reads CMake's files, because ctest does not list a command until it has been built."""
    tests = {}
    text = re.sub(r"\[=+\[|\]=+\]", '"', (directory / "CTestTestfile.cmake").read_text())
    for function, arguments in re.findall(r"^(\w+)\((.*)\)$", text, re.M):
        name, *words = shlex.split(arguments)
        if function == "subdirs":
            yield from registered(directory / name)
        elif function == "add_test":
            tests[name] = Test(name, words, directory, {})
        else:
            tests[name].properties.update(zip(words[1::2], words[2::2], strict=True))
    yield from tests.values()


def left_out(plan):
    return plan.pick(results.read_list("slow-cases.txt"), [])


def job_of(plan, test, build="sanitized"):
    if unknown := test.properties.keys() - KNOWN_PROPERTIES:
        raise SystemExit(f"tests/run: {test.name} has unsupported properties: {sorted(unknown)}")
    pairs = filter(None, test.properties.get("ENVIRONMENT", "").split(";"))
    env = plan.pick({"FEW_SEEDS": 1}, {}) | {"TEST_LEAVE_OUT": " ".join(left_out(plan))}
    program = pathlib.Path(test.command[0])
    is_built = program.resolve().is_relative_to(plan.builds.directories[build].resolve())
    is_simulated = SIMULATED.search(test.name)
    return Job(
        f"unit/{test.name}",
        test.command,
        Kind.BATCH if is_simulated else Kind.SUITE,
        cores=1 if is_simulated else 0.7,
        seconds=SECONDS.get(test.name.removesuffix("_evicted"), 5) * plan.pick(1, 4),
        targets=[f"{build}:{program.name if is_built else 'all'}"],
        env=env | dict(pair.split("=", 1) for pair in pairs),
        directory=test.directory,
        output="status",
    )


def unit(plan):
    tests = registered(plan.sanitized)
    return [job_of(plan, t) for t in tests if plan.is_full or not FULL_ONLY.search(t.name)]


def flow(plan):
    return [job for job in unit(plan) if job.kind is Kind.BATCH]


def check(plan):
    """The broker's unit and flow tests, always without the slow cases and the repeated runs."""
    env = {"FEW_SEEDS": 1, "TEST_LEAVE_OUT": " ".join(results.read_list("slow-cases.txt"))}
    for directory in "src/broker", "tests/flow":
        for test in registered(plan.builds.directories["check"] / directory):
            if pathlib.Path(test.command[0]).name == test.name:
                job = job_of(plan, test, "check")
                yield dataclasses.replace(job, name=f"check/{test.name}", env=job.env | env)


def of_area(plan, area):
    """Programs that a script starts, and repeated runs, are left to the part `unit`."""
    programs, slow = areas.c_programs(plan.sanitized, area), left_out(plan)
    for test in registered(plan.sanitized):
        cases = programs.get(test.name)
        if not cases or pathlib.Path(test.command[0]).name != test.name:
            continue
        job = job_of(plan, test)
        wanted = [name for name, owner in cases.items() if owner == area and name not in slow]
        count = math.ceil(len(wanted) / CASES_PER_JOB)
        for first in range(count):
            others = {"TEST_LEAVE_OUT": " ".join(sorted(cases.keys() - wanted[first::count]))}
            name = f"{area}/{test.name}.{first + 1}"
            yield dataclasses.replace(job, name=name, env=job.env | others)

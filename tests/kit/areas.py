"""Finds the tests of an area, for `tests/run AREA`."""

import collections
import json
import math
import os
import pathlib
import re
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]
CASES_PER_COMMAND = 100

# An area has tests/flow/AREA, tests/system/AREA, and the C tests below these directories. The
# innermost directory decides, so a new module's tests are in `base` until it is listed.
AREAS = {
    "base": "src tests",
    "bridges": "src/broker/mirrors src/broker/rules src/event src/http_target",
    "client": "src/client tests/client",
    "cluster": "src/cluster src/definitions src/namesrv src/server tests/flow/definitions",
    "consuming": "src/allocate src/filter src/broker/filters src/broker/hold src/broker/locks "
    "src/broker/members src/broker/pop",
    "grpc": "src/grpc src/proxy",
    "mqtt": "src/mqtt src/mqtt_gateway src/broker/mqtt src/codec/mqtt tests/sim/mqtt",
    "operations": "src/admin src/console src/http src/loadgen src/telemetry src/broker/metrics "
    "src/broker/stats",
    "packaging": "",
    "replication": "src/etcd src/failover src/replication src/broker/replicated tests/sim",
    "security": "src/account_sync src/auth",
    "sending": "src/broker src/timer",
    "storage": "src/backup src/broker/backup src/object_store src/store/tier",
    "store": "src/meta src/store src/store_tools src/broker/disk",
}
OWNERS = {
    ROOT / directory: area
    for area, directories in AREAS.items()
    for directory in [f"tests/flow/{area}", *directories.split()]
}


def system_suites(area, quick):
    """`area` may be "*". With `quick`, suites without a quick case are left out."""
    files = sorted(ROOT.glob(f"tests/system/{area}/*"))
    suites = [path for path in files if path.is_file() and os.access(path, os.X_OK)]
    return [path for path in suites if not quick or "@suite.quick" in path.read_text()]


def c_programs(build, area):
    """Returns {target: {case: its area}} for the test programs that have a case of `area`."""
    programs = collections.defaultdict(dict)
    for entry in json.loads((build / "compile_commands.json").read_text()):
        source = pathlib.Path(entry["file"])
        if owner := next(filter(None, map(OWNERS.get, source.parents)), None):
            target = re.search(r"CMakeFiles/([^/]+)\.dir/", entry["command"])[1]
            for name in re.findall(r"\nTEST\(\s*(\w+),\s+(\w+)", source.read_text()):
                programs[target][".".join(name)] = owner
    return {target: cases for target, cases in programs.items() if area in cases.values()}


def c_commands(build, area, programs, left_out):
    """Yields built programs, each with the variables that make it run some of the area's cases.

    Programs that ctest starts through a script, and its repeated runs, are left to the part `unit`.
    """
    listing = subprocess.check_output(["ctest", "--show-only=json-v1"], cwd=build)
    for test in json.loads(listing)["tests"]:
        cases = programs.get(test["name"])
        if not cases or pathlib.Path(test["command"][0]).name != test["name"]:
            continue
        properties = {row["name"]: row["value"] for row in test["properties"]}
        variables = dict(pair.split("=", 1) for pair in properties.get("ENVIRONMENT", []))
        wanted = [name for name, owner in cases.items() if owner == area and name not in left_out]
        count = math.ceil(len(wanted) / CASES_PER_COMMAND)
        for first in range(count):
            others = cases.keys() - wanted[first::count]
            yield test["command"], variables | {"TEST_LEAVE_OUT": " ".join(others)}

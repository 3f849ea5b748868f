"""Assigns the C tests to areas, for `tests/run AREA`."""

import collections
import json
import pathlib
import re

from runner.job import ROOT

# An area has tests/flow/AREA, tests/system/AREA, and the C tests below these directories. The
# innermost directory decides, so a new module's tests are in `base` until it is listed.
AREAS = {
    "base": "src tests",
    "bridges": "src/broker/mirrors src/broker/rules src/event src/http_target",
    "client": "src/client tests/client",
    "cluster": "src/cluster_client src/definitions src/namesrv src/server tests/flow/definitions "
    "tests/flow/drain tests/flow/layout",
    "consuming": "src/allocate src/filter src/broker/filters src/broker/hold src/broker/locks "
    "src/broker/members src/broker/pop",
    "grpc": "src/grpc src/proxy",
    "mqtt": "src/mqtt src/mqtt_gateway src/broker/mqtt src/codec/mqtt tests/sim/mqtt",
    "operations": "src/admin src/console src/http src/loadgen src/telemetry src/broker/metrics "
    "src/broker/stats",
    "packaging": "",
    "replication": "src/etcd src/failover src/replication src/broker/replicated tests/sim",
    "security": "src/account_sync src/auth src/refusals",
    "sending": "src/broker src/timer",
    "storage": "src/backup src/broker/backup src/object_store src/store/tier",
    "store": "src/meta src/store src/store_tools src/broker/disk",
}
OWNERS = {
    ROOT / directory: area
    for area, directories in AREAS.items()
    for directory in [f"tests/flow/{area}", *directories.split()]
}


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

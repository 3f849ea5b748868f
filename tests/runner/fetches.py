"""The jobs that download or compile what several suites share.

Each suite can also fetch for itself, but not in a network namespace, and two Maven processes must
not download the same file at once. Jobs that may download with Maven hold the lock "maven".
"""

import os
import re
import shutil
import subprocess
import sys

from runner.job import CORES, ROOT, Job, Kind

JARS = ("fetch/jars",)
JARS_4 = ("fetch/jars-4",)
JAVA_CLIENTS = "fetch/java-client", "fetch/java-client-4"
JAVA_SDK = "fetch/java-sdk", "fetch/sdk-jars"
GO = "fetch/go-remoting", "fetch/go-grpc"
CLIENTS = *JARS, *JAVA_CLIENTS, *JAVA_SDK, *GO
SDKS = *CLIENTS, "fetch/python-sdk"
PROMTOOL = ("fetch/promtool",)
COMMITS = "ad6a7d8", "d0b0f997", "51853131"
RELEASES = tuple(f"build/release-{commit}" for commit in COMMITS)


def compile_go_quickly():
    """Compiling the Go SDK takes longer than its tests. GOFLAGS may have quotes from Go 1.21 on."""
    if shutil.which("go"):
        done = subprocess.run(["go", "env", "GOVERSION", "GOFLAGS"], capture_output=True, text=True)
        found = re.match(r"go1\.(\d+).*\n(.*)", done.stdout)
        if found and int(found[1]) >= 21:
            os.environ["GOFLAGS"] = f"{found[2]} '-gcflags=all=-N -l -dwarf=false'".strip()


def fetch(name, *command, **options):
    return Job(f"fetch/{name}", command, Kind.FETCH, 0.6, **options)


def python(statements):
    return sys.executable, "-c", f"import sys; sys.path.insert(0, 'tests'); {statements}"


def maven_tests(name, protocol, *options):
    """No test has this tag, so Maven only fetches and compiles all that a test run needs."""
    pom = f"tests/interop/{protocol}/java/pom.xml"
    command = "mvn", "-q", "-B", "-f", pom, "test", "-Dgroups=fetch-only", *options
    return fetch(name, *command, locks=["maven"], inputs=[pom])


def jobs(plan):
    maven = {"locks": ["maven"]}
    reference = {"REF_DIR": os.environ.get("REF_DIR") or ROOT / "build/reference"}
    yield fetch("jars", "tests/reference/cluster", "install", env=reference, **maven)
    yield fetch("jars-4", *python("from kit import java_4; java_4.fetch_all_releases()"), **maven)
    sdk_jars = python("from kit import subscribers; subscribers.fetch_jars()")
    yield fetch("sdk-jars", *sdk_jars, **maven)
    out = f"-DbuildDir={ROOT}/tests/interop/remoting/java/target"
    yield maven_tests("java-client", "remoting", f"{out}/java", "-Drocketmq.version=5.5.1")
    yield maven_tests("java-client-4", "remoting", f"{out}/java4", "-Drocketmq.version=4.9.8")
    yield maven_tests("java-sdk", "grpc", f"-Dbuild.out={ROOT}/build/sdks/java")
    yield fetch("python-sdk", "tests/interop/sdks", plan.server, "prepare", needs=JARS)
    yield fetch("python-example", "examples/how-to/run", "install")
    yield fetch("promtool", "tools/promtool", "--version")
    for protocol in "remoting", "grpc":
        module = ROOT / "tests/interop" / protocol / "go"
        command = "go", "list", "-buildvcs=false", "-export", "-deps", "./..."
        yield fetch(f"go-{protocol}", *command, directory=module, locks=["go"])
    for name, commit in zip(RELEASES, COMMITS, strict=True):
        command = python(f"from release import binary; binary.build_release('{commit}')")
        yield Job(name, command, Kind.BUILD, CORES, 150)
    yield Job("build/fuzz", ["tests/fuzz/run", "build"], Kind.BUILD, CORES, 500)

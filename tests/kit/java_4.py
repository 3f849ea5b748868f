"""Fetches the jars of Apache RocketMQ 4.9."""

import fcntl
import pathlib
import shutil

from kit import isolation

ROOT = pathlib.Path(__file__).resolve().parents[2]
JARS = ROOT / "build/reference-4/lib"


def fetch_jars():
    """Call it before kit.isolation takes the network away. Suites may call it at the same time."""
    pom, done = ROOT / "tests/reference/pom-4.xml", JARS / ".done"
    with pom.open("rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not done.exists() or done.read_bytes() != pom.read_bytes():
            shutil.rmtree(JARS, ignore_errors=True)
            goal = f"dependency:copy-dependencies -DoutputDirectory={JARS} -DincludeScope=runtime"
            isolation.shell(f"mvn -q -B -f {pom} {goal}")
            shutil.copy(pom, done)

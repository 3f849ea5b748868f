"""Compiles the Java programs of tests, together with the client factory TestClients.java."""

import fcntl
import hashlib
import pathlib

from kit.java_server import JARS, QUICK_JVM, ROOT
from kit.node import run

FACTORY = pathlib.Path(__file__).with_name("TestClients.java")


def program(source, jars=f"{JARS}/*"):
    """Returns the class path option and the main class, for a `java` command.

    The classes are kept in build/, since compiling takes longer than many tests.
    """
    key = hashlib.sha256(source.read_bytes() + FACTORY.read_bytes() + jars.encode()).hexdigest()
    classes = ROOT / "build/java-clients" / f"{source.stem}-{key[:16]}"
    with source.open("rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (classes / ".done").exists():
            options = *(f"-J{option}" for option in QUICK_JVM), "-proc:none", "-encoding", "UTF-8"
            run("javac", *options, "-cp", jars, "-d", classes, source, FACTORY)
            (classes / ".done").touch()
    return ["-cp", f"{classes}:{jars}", source.stem]

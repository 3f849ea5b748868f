"""Controls tests/interop/scaling/SlowGroup.java: slow official Java consumers and a producer."""

import json
import os
import pathlib
import subprocess

from kit import java_client, skylark
from kit.node import run

TESTS = pathlib.Path(__file__).resolve().parent.parent
CLUSTER = TESTS / "reference/cluster"
TOPIC, GROUP = "Jobs", "workers"


class SlowGroup:
    """A context manager. With `hurried`, clients read routes and rebalance each second."""

    def __init__(self, namesrv, directory, *, client_rebalance, work_ms, hurried):
        os.environ.setdefault("REF_DIR", str(TESTS.parent / "build/reference"))
        run(CLUSTER, "install")
        command = [CLUSTER, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m"]
        command += [f"-Duser.home={directory}"]
        command += ["-Drocketmq.client.rebalance.waitInterval=1000"] if hurried else []
        command += [
            *java_client.program(TESTS / "interop/scaling/SlowGroup.java"),
            namesrv,
            TOPIC,
            GROUP,
        ]
        command += [client_rebalance, work_ms, 1000 if hurried else 30000]
        self.log = directory / "java.log"
        with self.log.open("w") as log:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
            self.child = subprocess.Popen([str(word) for word in command], text=True, **pipes)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.child.kill()
        self.child.communicate()

    def ask(self, command="state"):
        """Runs a command, and returns the state after it."""
        print(command, file=self.child.stdin, flush=True)
        for line in self.child.stdout:
            if line.startswith('{"sent"'):
                return json.loads(line)
        raise RuntimeError(f"the Java program ended:\n{self.log.read_text()[-2000:]}")

    def wait_for(self, what, condition):
        """Returns the first state that fulfils the condition."""
        states = []

        def is_fulfilled():
            states[:] = [self.ask()]
            return condition(states[0])

        try:
            skylark.wait_for(what, is_fulfilled, skylark.PATIENCE_S, every=0.1)
        except TimeoutError as error:
            raise TimeoutError(f"{error}; the last state was {states[0]}") from None
        return states[0]

    def wait_for_balance(self, queues):
        """Waits until each queue is pulled by one consumer, evenly. Returns their queues."""

        def is_balanced(state):
            held = [queue for own in state["queues"] for queue in own]
            sizes = [len(own) for own in state["queues"]]
            return len(held) == len(set(held)) == queues and max(sizes) - min(sizes) <= 1

        return [set(own) for own in self.wait_for("a balanced allocation", is_balanced)["queues"]]

    def wait_until_working(self, count):
        """Waits until `count` consumers have each received a message since this call."""
        before = self.ask()["received"]

        def are_working(state):
            pairs = zip(state["received"], before, strict=True)
            return sum(now > then for now, then in pairs) >= count

        self.wait_for(f"a message for {count} consumers", are_working)

"""A server that runs beside the tests as after `make run`: on the default ports, with ./data.

A test that depends on either fails then. The server must also survive the run, without new topics.
"""

import pathlib
import shutil
import subprocess
import time

from runner.job import ROOT, Job
from runner.schedule import Exit

DATA = ROOT / "data"
START_S = 60


class Bystander:
    def __init__(self, binary: pathlib.Path, logs: pathlib.Path) -> None:
        self.binary, self.log = binary, logs / "bystander/server.log"
        self.child: subprocess.Popen | None = None
        self.topics: str | None = None
        self.owns_data = not DATA.exists()

    def list_topics(self) -> str | None:
        command = [self.binary, "admin", "topic", "list", "-n", "127.0.0.1:9876"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        return None if done.returncode else done.stdout

    def start(self) -> None:
        """Returns when the server answers, or has failed."""
        if not self.binary.exists():
            return
        command = [self.binary, "server", "--data", "./data", "--set", "bindAddress=127.0.0.1"]
        self.log.parent.mkdir(exist_ok=True)
        with self.log.open("w") as log:
            self.child = subprocess.Popen(command, cwd=ROOT, stdout=log, stderr=log)
        deadline = time.monotonic() + START_S
        while self.child.poll() is None and time.monotonic() < deadline:
            if "process.ready" in self.log.read_text(errors="replace"):
                self.topics = self.list_topics()
                return
            time.sleep(0.1)

    def judge(self) -> Exit:
        """Returns its fate as the result of a job."""
        if self.topics is None:
            line = "FAIL bystander: the server did not start; are the default ports free?"
        elif (topics := self.list_topics()) != self.topics:
            line = f"FAIL bystander: a test has stopped or used the server; its topics:\n{topics}"
        else:
            line = "ok   bystander"
        return Exit(Job("bystander/server", []), 0, line, 0, 0)

    def stop(self) -> None:
        if self.child:
            self.child.terminate()
            self.child.wait()
        if self.child and self.owns_data:
            shutil.rmtree(DATA, ignore_errors=True)

"""`skylark admin` as a function."""

import json
import os
import subprocess
import time

from kit import exits, skylark


def credentials(user):
    """Returns the variables that make the tools sign as `user`, who may be None."""
    return {"SKYLARK_ACCESS_KEY": user[0], "SKYLARK_SECRET_KEY": user[1]} if user else {}


class Admin:
    """Runs `skylark admin` on one cluster. A call must succeed, and returns the JSON output.

    Every command gets `options` and the variables of `env`. `timeout_ms` None keeps the default.
    """

    def __init__(self, binary, namesrv, user=None, *, options=(), timeout_ms=20000):
        self.binary, self.namesrv, self.env = binary, namesrv, credentials(user)
        self.options = list(options)
        self.timeout = ["--timeout", timeout_ms] if timeout_ms else []
        self.limit_s = max(60, 5 * (timeout_ms or 0) / 1000)

    def run(self, *words, text=True):
        """Returns the completed process, whatever its status."""
        names = ["-n", self.namesrv] if self.namesrv else []
        timeout = [] if "--timeout" in words else self.timeout
        done = subprocess.run(
            [str(word) for word in (self.binary, "admin", *words, *names, *self.options, *timeout)],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=text,
            timeout=self.limit_s,
            env=os.environ | self.env,
        )
        exits.record_report(f"admin {words}", os.fsdecode(done.stderr))
        return done

    def text(self, *words):
        """Returns the output of a command that must succeed."""
        done = self.run(*words)
        assert done.returncode == 0, (words, done.stdout[-2000:], done.stderr[-2000:])
        return done.stdout

    def __call__(self, *words):
        return json.loads(self.text(*words, "--json"))

    def fails(self, text, *words):
        done = self.run(*words)
        assert done.returncode and text in done.stderr, (words, done.stdout, done.stderr)

    def retry(self, *words, seconds=30, every=0.01):
        """Repeats a command until it succeeds, and returns its output."""
        deadline = time.monotonic() + seconds
        while (done := self.run(*words)).returncode:
            if time.monotonic() > deadline:
                raise TimeoutError(f"not within {seconds} s: {words}: {done.stderr}")
            time.sleep(every)
        return done.stdout


class Operator(Admin):
    """Confirms every prompt, and keeps all that the commands printed."""

    def __init__(self, binary, namesrv, user=None):
        super().__init__(binary, namesrv, user, options=["--yes"], timeout_ms=15000)
        self.printed = ""

    def run(self, *words):
        done = super().run(*words)
        self.printed += done.stdout + done.stderr
        return done

    def wait_for_masters(self, count):
        def is_listed():
            done = self.run("cluster", "status", "--json")
            rows = json.loads(done.stdout)["brokers"] if done.returncode == 0 else []
            return sum(row["brokerId"] == 0 for row in rows) == count

        skylark.wait_for(f"{count} masters", is_listed, 60, 0.05)
        return self

    def create_topics(self, topics=("Orders", "Copies")):
        for topic in topics:
            self("topic", "create", topic, "--queues", 1)
            self.retry("topicRoute", "-t", topic)
        return self

    def findings(self, check):
        checks = json.loads(self.run("doctor", "--json").stdout)["checks"]
        return [(row["verdict"], row["finding"]) for row in checks if row["check"] == check]

"""`skylark admin` as a function."""

import json
import os
import subprocess

from kit import skylark


class Admin:
    """Runs `skylark admin`, and keeps all that it printed."""

    def __init__(self, binary, namesrv, user=None):
        self.binary, self.namesrv, self.printed = binary, namesrv, ""
        self.env = dict(os.environ)
        if user:
            self.env |= {"SKYLARK_ACCESS_KEY": user.name, "SKYLARK_SECRET_KEY": user.password}

    def run(self, *words):
        command = [self.binary, "admin", *map(str, words), "-n", self.namesrv]
        command += ["--yes", "--timeout", "15000"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=90, env=self.env)
        self.printed += done.stdout + done.stderr
        return done

    def __call__(self, *words):
        done = self.run(*words, "--json")
        assert done.returncode == 0, (words, done.stdout, done.stderr)
        return json.loads(done.stdout)

    def fails(self, text, *words):
        done = self.run(*words)
        assert done.returncode and text in done.stderr, (words, done.stdout, done.stderr)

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
            skylark.wait_for(topic, lambda t=topic: not self.run("topicRoute", "-t", t).returncode)
        return self

    def findings(self, check):
        checks = json.loads(self.run("doctor", "--json").stdout)["checks"]
        return [(row["verdict"], row["finding"]) for row in checks if row["check"] == check]

"""One `skylark server` with helpers for admin commands and raw requests."""

import json
import subprocess

from crash import load
from kit import skylark


def run(*command, **options):
    """Runs a command that must succeed, and returns its standard output."""
    words = [str(word) for word in command]
    done = subprocess.run(words, capture_output=True, text=True, timeout=300, **options)
    assert done.returncode == 0, f"{words}: {done.returncode}\n{done.stdout}{done.stderr}"[-4000:]
    return done.stdout


class Node:
    """Starts the server in `directory` and waits until the name server knows the broker.

    A follower registers no topics, so it is started with `waits=False`.
    """

    def __init__(self, binary, directory, settings=(), *, waits=True, console=False):
        self.binary = binary
        self.process = skylark.server(binary, directory, settings, console).start()
        self.namesrv, self.broker = self.process.namesrv, self.process.broker
        self.caller = load.Caller(self.process.broker_port)
        if waits:
            self.wait_for_route()

    def wait_for_route(self):
        names = load.Caller(int(self.namesrv.split(":")[1]))
        get_route = 105, {"topic": "TBW102"}
        skylark.wait_for("the broker's registration", lambda: not names.call(*get_route)[0]["code"])
        names.close()

    def admin(self, *words):
        """Runs an admin command and returns its JSON output."""
        options = "-n", self.namesrv, "--json", "--timeout", "60000"
        return json.loads(run(self.binary, "admin", *words, *options))

    def call(self, code, fields, body=b"", expect=(0,)):
        """Sends a request to the broker and returns the fields and the body of the response."""
        header, reply = self.caller.call(code, {k: str(v) for k, v in fields.items()}, body)
        assert header["code"] in expect, (code, fields, header)
        return header.get("extFields") or {}, reply

    def send(self, topic, body, properties=None, code=load.SEND_V2, **fields):
        """Sends to queue 0. `fields` are those of SEND_MESSAGE_V2, such as f for the sysFlag."""
        text = "".join(f"{name}\x01{value}\x02" for name, value in (properties or {}).items())
        usual = {"a": "P", "b": topic, "c": "TBW102", "d": 1, "e": 0, "f": 0, "g": 0, "h": 0}
        return self.call(code, {**usual, "i": text, **fields}, body)[0]

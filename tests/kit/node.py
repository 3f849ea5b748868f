"""One `skylark server` with helpers for admin commands and raw requests."""

import subprocess

from kit import remoting, skylark
from kit.admin import Admin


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
        self.process = skylark.server(binary, directory, settings, console)
        if not waits:
            self.process.boot_line = ""
        self.process.start()
        self.namesrv, self.broker = self.process.namesrv, self.process.broker
        self.caller = remoting.Caller(self.process.broker_port)
        if waits:
            self.wait_for_route()

    def wait_for_route(self):
        names = remoting.Caller(self.namesrv)
        get_route = 105, {"topic": "TBW102"}
        skylark.wait_for("the broker's registration", lambda: not names.call(*get_route)[0]["code"])
        names.close()

    @property
    def admin(self):
        return Admin(self.binary, self.namesrv, timeout_ms=60000)

    def call(self, code, fields, body=b"", expect=(0,)):
        """Sends a request to the broker and returns the fields and the body of the response."""
        header, reply = self.caller.call(code, fields, body, expect)
        return header.get("extFields") or {}, reply

    def send(self, topic, body, properties=None, code=remoting.SEND_V2, **fields):
        """Sends to queue 0. `fields` are those of SEND_MESSAGE_V2, such as f for the sysFlag."""
        text = remoting.encode_properties(properties or {})
        return self.call(code, remoting.send_fields(topic, text, **fields), body)[0]

"""Starts `skylark server --dev --free-ports`, and finds it as a user's script would."""

import itertools
import re
import time

from kit import files, node, remoting, skylark
from kit.cluster_client import ClusterClient

POP = 200050
numbers = itertools.count()


class DevServer:
    """Its temporary data is below `directory`."""

    def __init__(self, binary, directory, *options):
        command = [binary, "server", "--dev", "--free-ports", *options]
        self.binary, self.log = binary, directory / f"dev-{next(numbers)}.log"
        self.process = skylark.Process(command, [], self.log, {"TMPDIR": str(directory)})
        self.process.boot_line = "READY NAMESRV_ADDR="
        self.process.start()
        [line] = re.findall(r"^READY (.*)", self.log.read_text(), re.M)
        self.addresses = dict(pair.split("=") for pair in line.split())
        self.namesrv = self.addresses["NAMESRV_ADDR"]
        self.client = ClusterClient(binary, self.namesrv)
        self.broker = self.client.master("TBW102")

    def admin(self, words):
        options = "-n", self.namesrv, "--timeout", "30000"
        return node.run(self.binary, "admin", *words.split(), *options)

    def send(self, body, **properties):
        fields = remoting.send_fields("T", remoting.encode_properties(properties))
        remoting.call(self.broker, remoting.SEND_V2, fields, body, [0])

    def pop(self, invisible_ms=600_000):
        """Returns the reply's fields, and the records that group G gets from topic T."""
        fields = {"consumerGroup": "G", "topic": "T", "queueId": -1, "maxMsgNums": 32}
        fields |= {"invisibleTime": invisible_ms, "pollTime": 0, "initMode": 0}
        fields["bornTime"] = int(time.time() * 1000) + 60_000
        header, body = remoting.call(self.broker, POP, fields, b"", [0, 19, 209, 210])
        return header.get("extFields"), list(remoting.parse_records(body))

    def use_briefly(self):
        """Sends a message with a key and a delayed one, and pops both."""
        self.send(b"now", KEYS="key")
        self.send(b"later", TIMER_DELAY_MS=1500)
        skylark.wait_for("the timer", lambda: len(self.client.bodies("T")) == 2, every=0.1)
        assert [record.body for record in self.pop()[1]] == [b"now", b"later"]


def disk_bytes(directory):
    return sum(status.st_blocks * 512 for status in files.statuses(directory))

"""A name server and the brokers of one brokerName, for tests of master and slave.

A broker is Skylark or Apache RocketMQ, and can be restarted with other keys on the same store.
"""

import json
import os
import pathlib
import re
import shutil
import time

from kit import java_server, remoting, servers, skylark

TESTS = pathlib.Path(__file__).resolve().parent.parent
REF_DIR = os.environ.get("REF_DIR") or str(TESTS.parent / "build/reference")
QUERY_OFFSET, UPDATE_OFFSET, RUNTIME_INFO, END_TRANSACTION = 14, 15, 28, 37
CREATE_GROUP, HA_STATUS, POP, ACK = 200, 907, 200050, 200051
FLUSH_DISK_TIMEOUT, FLUSH_SLAVE_TIMEOUT = 10, 12
SYNC_MASTER = ["brokerRole=SYNC_MASTER", "brokerId=0", "inSyncReplicas=2"]
SLAVE = ["brokerRole=SLAVE", "brokerId=1", "slaveReadEnable=true"]
COMMON = [
    "brokerName=broker-a",
    "bindAddress=127.0.0.1",
    "brokerIP1=127.0.0.1",
    "brokerIP2=127.0.0.1",
    "mappedFileSizeCommitLog=1048576",
    "transactionCheckInterval=3600000",
    "brokerFastFailureEnable=false",
    "osPageCacheBusyTimeOutMills=60000",
]


def start_namesrv(binary, directory):
    """Returns the address of a new name server."""
    return servers.start(binary, directory, "namesrv").namesrv


class Broker:
    """One machine of the pair. `binary` None stands for the Apache RocketMQ in `ref_dir`."""

    def __init__(self, binary, directory, namesrv, keys=(), ref_dir=REF_DIR):
        self.binary, self.namesrv, self.keys = binary, namesrv, list(keys)
        self.port = skylark.free_ports(1, together=4)[0] + 2
        self.address = f"127.0.0.1:{self.port}"
        self.home = directory / f"broker-{self.port}"
        (self.home / "conf").mkdir(parents=True)
        self.ref_dir, self.process = str(ref_dir), None
        self.user = None  # The kit.security.User who signs the requests of call().

    def start(self, keys, until="boot success"):
        conf = self.home / "broker.conf"
        own = [f"listenPort={self.port}", f"storePathRootDir={self.home}/store"]
        log = self.home / f"run-{len(list(self.home.glob('run-*')))}.log"
        arguments = "-c", conf, "-n", self.namesrv
        if self.binary:
            own.append("haSyncMetadataInterval=200")
            env = {"ROCKETMQ_HOME": str(self.home)}
            self.process = skylark.Process([self.binary, "broker", *arguments], [], log, env)
        else:
            own.append(f"haListenPort={self.port + 1}")
            java = "-Xmx512m", "-XX:TieredStopAtLevel=1", java_server.BROKER, *arguments
            jars = f"{self.ref_dir}/lib"
            self.process = java_server.JavaServer(self.home, *java, log=log, jars=jars)
        conf.write_text("\n".join([*COMMON, *own, *self.keys, *keys, ""]))
        self.process.start_unwatched()
        servers.wait_for_output(self.process, until, skylark.PATIENCE_S)
        return self

    def stop(self):
        self.process.stop(120)

    def wipe(self):
        shutil.rmtree(self.home / "store")

    def call(self, code, fields=None, body=b"", expect=(0,)):
        return remoting.call(self.port, code, fields, body, expect, user=self.user, timeout=60)

    def send(self, topic, body, properties=None, sys_flag=0, expect=(0,)):
        properties = {"UNIQ_KEY": os.urandom(16).hex().upper(), **(properties or {})}
        text = remoting.encode_properties(properties)
        fields = remoting.send_fields(topic, text, f=sys_flag, g=now_ms())
        return self.call(remoting.SEND_V2, fields, body, expect)[0]

    def bodies(self, topic):
        """Returns the bodies of queue 0; none while the broker does not know the topic."""
        found = []
        while True:
            fields = {"consumerGroup": "readers", "topic": topic, "queueId": 0, "maxMsgNums": 32}
            fields |= {"queueOffset": len(found), "sysFlag": 4, "subscription": "*"}
            fields |= {"commitOffset": 0, "suspendTimeoutMillis": 0, "subVersion": 1}
            header, records = self.call(remoting.PULL, fields, expect=(0, 17, 19, 20))
            if header["code"]:
                return found
            found += [body for _, body in remoting.records(records)]

    def offset(self, group, topic):
        fields = {"consumerGroup": group, "topic": topic, "queueId": 0}
        header, _ = self.call(QUERY_OFFSET, {**fields, "setZeroIfNotFound": "false"}, expect=None)
        return None if header["code"] else int(header["extFields"]["offset"])

    def commit(self, group, topic, offset):
        fields = {"consumerGroup": group, "topic": topic, "queueId": 0, "commitOffset": offset}
        self.call(UPDATE_OFFSET, fields)

    def log_end(self):
        return int(json.loads(self.call(RUNTIME_INFO)[1])["table"]["commitLogMaxOffset"])

    def ha_status(self):
        return json.loads(self.call(HA_STATUS)[1])

    def pop(self, group, topic, invisible_ms):
        """Returns the fields that acknowledge each popped message, by its body."""
        fields = {"consumerGroup": group, "topic": topic, "queueId": 0, "maxMsgNums": 8}
        fields |= {"invisibleTime": invisible_ms, "pollTime": 0, "bornTime": now_ms()}
        header, records = self.call(POP, {**fields, "initMode": 0}, expect=(0, 209, 210))
        if header["code"]:
            return {}
        reply = header["extFields"]
        start = re.search(r"\d+$", reply["startOffsetInfo"])[0]
        handle = f"{start} {reply['popTime']} {invisible_ms} {reply['reviveQid']} 0 broker-a 0"
        ack = {"consumerGroup": group, "topic": topic, "queueId": 0}
        return {
            body: {**ack, "offset": offset, "extraInfo": f"{handle} {offset}"}
            for offset, body in remoting.records(records)
        }


def now_ms():
    return int(time.time() * 1000)


def wait_for(what, condition, seconds=120):
    skylark.wait_for(what, condition, seconds, every=0.1)


def wait_for_slave(master):
    """Waits until a slave has reported the whole log."""

    def has_reported():
        return any(c["diff"] == 0 for c in master.ha_status().get("haConnectionInfo", []))

    wait_for("a slave with the whole log", has_reported)


class OpenWork:
    """Work of every kind that one master begins and another must finish.

    What is delayed comes due after `delay_s` seconds, which is also delay level `level`.
    """

    def __init__(self, master, name, level, delay_s):
        self.topic, self.group, self.delay_s = name, f"{name}-group", delay_s
        self.popped_topic = f"{name}-popped"
        master.call(CREATE_GROUP, body=json.dumps({"groupName": self.group}).encode())
        master.send(self.topic, b"level-done", {"DELAY": 1})
        master.send(self.topic, b"timer-done", {"TIMER_DELAY_SEC": 1})
        wait_for("the first delayed messages", lambda: len(master.bodies(self.topic)) == 2)
        half = master.send(self.topic, b"half", {"TRAN_MSG": "true", "PGROUP": "P"}, sys_flag=4)
        self.half = half["extFields"]
        master.send(self.popped_topic, b"acknowledged")
        master.send(self.popped_topic, b"returns")
        wait_for("messages to pop", lambda: len(master.bodies(self.popped_topic)) == 2)
        popped = master.pop(self.group, self.popped_topic, delay_s * 1000)
        master.call(ACK, popped[b"acknowledged"])
        master.send(self.topic, b"level-open", {"DELAY": level})
        master.send(self.topic, b"timer-open", {"TIMER_DELAY_SEC": delay_s})
        master.commit(self.group, self.topic, 2)

    def wait_for_copy(self, slave):
        wait_for("the offset on the slave", lambda: slave.offset(self.group, self.topic) == 2, 180)

    def finish(self, master):
        """Checks that nothing is lost. Returns the messages that were delivered twice."""
        assert master.offset(self.group, self.topic) == 2
        end = {"producerGroup": "P", "commitOrRollback": 8, "msgId": self.half["transactionId"]}
        end["tranStateTableOffset"] = self.half["queueOffset"]
        master.call(END_TRANSACTION, {**end, "commitLogOffset": int(self.half["msgId"][-16:], 16)})
        expected = {b"level-done", b"timer-done", b"half", b"level-open", b"timer-open"}
        limit_s = self.delay_s + 120
        wait_for("all messages", lambda: set(master.bodies(self.topic)) == expected, limit_s)
        retry_topic = f"%RETRY%{self.group}_{self.popped_topic}"
        wait_for("the popped message", lambda: master.bodies(retry_topic), limit_s)
        assert set(master.bodies(retry_topic)) == {b"returns"}
        bodies = master.bodies(self.topic)
        return {body for body in bodies if bodies.count(body) > 1}

"""The host of the Python gRPC SDK. See ../clients.py."""

import os
import sys
import threading
import time
import traceback
from typing import Any

import rocketmq  # type: ignore[import-not-found]

AWAIT_S, INVISIBLE_S = 20, 30

running: dict[str, Any] = {}


def report(*fields: str) -> None:
    os.write(sys.stdout.fileno(), ("\t".join(fields) + "\n").encode())


class Listener(rocketmq.MessageListener):  # type: ignore[misc]
    def __init__(self, member: str, work_ms: int) -> None:
        self.member, self.work_ms = member, work_ms

    def consume(self, message: Any) -> Any:
        body = message.body.decode()
        report("began", self.member, body)
        if not body.startswith("probe"):
            time.sleep(self.work_ms / 1000)
        report("consumed", self.member, body)
        return rocketmq.ConsumeResult.SUCCESS


def receive_forever(consumer: Any, listener: Listener) -> None:
    while True:
        try:
            for message in consumer.receive(16, INVISIBLE_S) or []:
                listener.consume(message)
                consumer.ack(message)
        except Exception:
            traceback.print_exc()


def start(member: str, kind: str, group: str, topics: str, tags: str, work_ms: str) -> None:
    config = rocketmq.ClientConfiguration(sys.argv[2], rocketmq.Credentials())
    filters = {topic: rocketmq.FilterExpression(tags) for topic in topics.split(",")}
    listener = Listener(member, int(work_ms))
    if kind == "push":
        running[member] = rocketmq.PushConsumer(config, group, listener, filters)
        running[member].startup()
    else:
        consumer = rocketmq.SimpleConsumer(config, group, filters, AWAIT_S)
        consumer.startup()
        threading.Thread(target=receive_forever, args=(consumer, listener)).start()


def obey(command: str, member: str, *fields: str) -> None:
    try:
        if command == "start":
            start(member, *fields)
        else:
            running.pop(member).shutdown()
        report("started" if command == "start" else "stopped", member)
    except Exception as error:
        traceback.print_exc()
        report("error", member, repr(error))


if __name__ == "__main__":
    for line in sys.stdin:
        threading.Thread(target=obey, args=line.rstrip("\n").split("\t")).start()
    os._exit(0)

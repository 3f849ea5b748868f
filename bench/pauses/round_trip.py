"""A client of bench/recovery; clients.py describes its output: round_trip.py ENDPOINT TOPIC."""

import os
import sys
import time
from typing import Any

import rocketmq  # type: ignore[import-not-found]


def report(event: str, text: object) -> None:
    os.write(sys.stdout.fileno(), f"{event} {text}\n".encode())


class Listener(rocketmq.MessageListener):  # type: ignore[misc]
    def consume(self, message: Any) -> Any:
        report("got", message.body.decode())
        return rocketmq.ConsumeResult.SUCCESS


def main(endpoint: str, topic: str) -> None:
    user = rocketmq.Credentials(os.environ["ACCESS_KEY"], os.environ["SECRET_KEY"])
    config = rocketmq.ClientConfiguration(endpoint, user)
    filters = {topic: rocketmq.FilterExpression()}
    rocketmq.PushConsumer(config, topic, Listener(), filters, tls_enable=True).startup()
    producer = rocketmq.Producer(config, (topic,), tls_enable=True)
    producer.startup()
    number = 0
    while True:
        report("try", number)
        message = rocketmq.Message()
        message.topic, message.body = topic, str(number).encode()
        try:
            producer.send(message)
            report("sent", number)
            number += 1
        except Exception as error:
            report("failed", f"{number}: {error!r}")
        time.sleep(0.1)


if __name__ == "__main__":
    main(*sys.argv[1:])

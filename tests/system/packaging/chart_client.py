"""Sends and receives one message by TLS with the official Python SDK: ENDPOINT USER PASSWORD"""

import sys

import rocketmq  # type: ignore[import-not-found]

configuration = rocketmq.ClientConfiguration(sys.argv[1], rocketmq.Credentials(*sys.argv[2:]))
subscription = {"Orders": rocketmq.FilterExpression()}
producer = rocketmq.Producer(configuration, ("Orders",), tls_enable=True)
consumer = rocketmq.SimpleConsumer(configuration, "billing", subscription, 5, tls_enable=True)
consumer.startup()
producer.startup()
try:
    message = rocketmq.Message()
    message.topic, message.body = "Orders", b"order 1"
    producer.send(message)
    received = next(filter(None, (consumer.receive(1, 30) for _ in range(10))))[0]
    consumer.ack(received)
    print(received.body.decode())
finally:
    producer.shutdown()
    consumer.shutdown()

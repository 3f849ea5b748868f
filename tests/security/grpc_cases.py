"""For each RPC, a valid request and the rights that it needs. Numbers are protobuf fields."""

import grpc_calls
from deployment import BROKER
from grpc_calls import OK, decode
from kit.security import ADMIN
from remoting_cases import CONSUME, CONSUME_LITE, Case, group, now_ms, topic

PRODUCER, SIMPLE_CONSUMER = 1, 3
NORMAL, DELAY, TRANSACTION = 1, 3, 4
ORDERS, BILLING = {2: "Orders"}, {2: "billing"}
ALL = {1: 1, 2: "*"}
HOUR = {1: 3600}
GROUP_SETTINGS = {2: {1: SIMPLE_CONSUMER, 6: {1: BILLING}}}


def queue(name="Orders"):
    return {1: {2: name}, 2: 0, 4: {1: BROKER}}


def message(name="Orders", kind=NORMAL, properties=None):
    return {1: {2: name}, 3: {3: "0123456789", 6: kind} | (properties or {}), 4: b"confidential"}


def consumer_settings(name="Orders"):
    return {2: {1: SIMPLE_CONSUMER, 6: {1: BILLING, 2: {1: {2: name}, 2: ALL}}}}


def receive_request(name="Orders", seconds=5):
    return {1: BILLING, 2: queue(name), 3: ALL, 4: 1, 5: HOUR, 7: {1: seconds}}


def send(channel, one):
    """Returns the SendResultEntry."""
    call = channel.call(ADMIN, "SendMessage", {1: one})
    assert call.code == OK, call
    return decode(call.messages[0][2])


def receive(channel):
    """Returns the receipt handle of a new message."""
    send(channel, message())
    call = channel.call(ADMIN, "ReceiveMessage", receive_request())
    [received] = [decode(response[2]) for response in call.messages if 2 in response]
    return decode(received[3])[12]


def producer_cases(channel):
    half = send(channel, message("Payments", TRANSACTION))
    timer = send(channel, message("Reminders", DELAY, {11: {1: now_ms() // 1000 + 3600}}))
    end = {1: {2: "Payments"}, 2: half[2], 3: half[3], 4: 1, 5: 1}
    publishing = {2: {1: PRODUCER, 5: {1: [ORDERS, {2: "Decoy"}]}}}
    yield Case("Telemetry", [topic("Pub"), topic("Pub", "Decoy")], body=publishing)
    yield Case("SendMessage", [topic("Pub")], body={1: message()})
    yield Case("EndTransaction", [topic("Pub", "Payments")], body=end)
    yield Case(
        "RecallMessage", [topic("Pub", "Reminders")], body={1: {2: "Reminders"}, 2: timer[5]}
    )


def consumer_cases(channel, endpoints):
    assert channel.call(ADMIN, "Telemetry", consumer_settings()).code == OK
    acked, changed, forwarded = (receive(channel) for _ in range(3))
    send(channel, message())
    both, place = {1: BILLING, 2: ORDERS}, {1: BILLING, 2: queue()}
    lite = {1: 0, 2: {2: "Chats"}, 3: {2: "chatters"}, 4: "room"}
    yield Case("Telemetry", CONSUME, body=consumer_settings())
    yield Case("Heartbeat", [group("Sub")], body={1: BILLING, 2: SIMPLE_CONSUMER})
    yield Case("QueryAssignment", CONSUME, body={1: ORDERS, 2: BILLING, 3: endpoints})
    yield Case("ReceiveMessage", CONSUME, body=receive_request())
    yield Case("AckMessage", CONSUME, body=both | {3: {1: "0123456789", 2: acked}})
    yield Case("ChangeInvisibleDuration", CONSUME, body=both | {3: changed, 4: HOUR})
    yield Case(
        "ForwardMessageToDeadLetterQueue", CONSUME, body=both | {3: forwarded, 4: "0123456789"}
    )
    yield Case("PullMessage", CONSUME, body=place | {3: 0, 4: 1, 5: ALL, 6: {1: 5}})
    yield Case("UpdateOffset", [group("Sub|Update"), topic("Sub|Update")], body=place | {3: 1})
    yield Case("GetOffset", [group("Sub|Get"), topic("Sub|Get")], body=place)
    yield Case("QueryOffset", [topic("Sub|Get")], body={1: queue(), 2: 1})
    yield Case("SyncLiteSubscription", CONSUME_LITE, body=lite)
    yield Case("NotifyClientTermination", [group("Sub")], body={1: BILLING})


def build(channel: grpc_calls.Channel):
    """Stores the records that the cases refer to. With the rights, they succeed in this order."""
    endpoints = {1: 1, 2: {1: "127.0.0.1", 2: channel.port}}
    route = Case("QueryRoute", [topic("Pub|Sub")], body={1: ORDERS, 2: endpoints})
    cases = [route, *producer_cases(channel), *consumer_cases(channel, endpoints)]
    return [case._replace(answers=(OK,)) for case in cases]

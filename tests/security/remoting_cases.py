"""For each request code, a valid request and the rights that it needs.

The rights come from ACL 2.0 of Apache RocketMQ and from docs/operate/security.md. They are
deliberately not read from src/catalog/requests.def, which these cases check.
"""

import struct
import time
from typing import NamedTuple

from deployment import BROKER, CLUSTER, HOUR_MS, send_fields, topic_fields
from kit.security import ADMIN

SUPER = "only a super user"
OPEN = "no signature"


def topic(actions, name="Orders"):
    """A need is a resource and its actions, of which any one is enough."""
    return f"Topic:{name}", tuple(actions.split("|"))


def group(actions, name="billing"):
    return f"Group:{name}", tuple(actions.split("|"))


READ_CLUSTER = [(f"Cluster:{CLUSTER}", ("Get",))]
CHANGE_CLUSTER = [(f"Cluster:{CLUSTER}", ("Update",))]
CONSUME = [group("Sub"), topic("Sub")]
CONSUME_LITE = [group("Sub", "chatters"), topic("Sub", "Chats")]
CONSUME_OR_READ = [group("Sub|Get"), topic("Sub|Get")]
READ_BOTH = [group("Get"), topic("Get")]
CHANGE_BOTH = [group("Update"), topic("Update")]


class Case(NamedTuple):
    code: int
    needs: list | str
    fields: dict = {}
    body: object = b""
    answers: tuple = (0,)  # The response codes with the right.


T, G = {"topic": "Orders"}, {"consumerGroup": "billing"}
QUEUE = T | {"queueId": 0}
NAMED = T | {"group": "billing"}
SUBSCRIPTION = T | {"subString": "*", "expressionType": "TAG", "subVersion": 1}
PULL = {"queueOffset": 0, "maxMsgNums": 1, "sysFlag": 4, "commitOffset": 0, "subVersion": 1}
PULL |= G | QUEUE | {"suspendTimeoutMillis": 0, "subscription": "*", "expressionType": "TAG"}
REPLY_TOPIC = f"{CLUSTER}_REPLY_TOPIC"
PREPARED, COMMIT = 4, 8
NOT_FOUND, INVALID = 22, 29


def now_ms():
    return int(time.time() * 1000)


def pop_fields(poll_ms=0):
    times = {"bornTime": now_ms(), "invisibleTime": HOUR_MS, "pollTime": poll_ms}
    return G | QUEUE | times | {"maxMsgNums": 1, "initMode": 0}


def long_names(fields):
    names = "producerGroup topic defaultTopic defaultTopicQueueNums queueId sysFlag bornTimestamp"
    short = dict(zip("abcdefghi", [*names.split(), "flag", "properties"], strict=True))
    return {short[key]: value for key, value in fields.items() if key in short}


def producer_cases(deployment):
    send, publish = send_fields("Orders"), [topic("Pub")]
    reply = send_fields(REPLY_TOPIC, {"REPLY_TO_CLIENT": "absent", "CORRELATION_ID": "1"})
    batch = struct.pack(">5i", 23, 0, 0, 0, 1) + b"x\0\0"
    light = send_fields("Orders", {"INNER_MULTI_DISPATCH": "%LMQ%light"})
    timer = deployment.send("Reminders", {"TIMER_DELIVER_MS": now_ms() + HOUR_MS})
    recall = {"topic": "Reminders", "recallHandle": timer["recallHandle"]}
    yield Case(10, publish, long_names(send), b"x")
    yield Case(310, publish, send, b"x")
    yield Case(310, publish, send | {"topic": "Decoy"}, b"x")
    yield Case(310, [group("Sub")], send_fields("%RETRY%billing") | {"a": "shipping"}, b"x")
    yield Case(310, [*publish, topic("Pub", "%LMQ%light")], light, b"x")
    yield Case(320, publish, send | {"m": "true"}, batch)
    yield Case(324, [topic("Pub", REPLY_TOPIC)], long_names(reply), b"x", (1,))
    yield Case(325, [topic("Pub", REPLY_TOPIC)], reply, b"x", (1,))
    yield Case(370, [topic("Pub", "Reminders")], recall)
    # The answer to a transaction check names the half topic, and older clients name none.
    for named in {"topic": "Payments"}, {"topic": "RMQ_SYS_TRANS_HALF_TOPIC"}, {}:
        half = deployment.send("Payments", {"TRAN_MSG": "true", "PGROUP": "producers"}, PREPARED)
        end = {"producerGroup": "producers", "commitOrRollback": COMMIT, "msgId": half["msgId"]}
        end |= {"commitLogOffset": half["logOffset"], "tranStateTableOffset": half["queueOffset"]}
        yield Case(37, [topic("Pub", "Payments")], end | named)
    resume = {"topic": "Payments", "msgId": half["msgId"]}
    yield Case(323, [topic("Update", "Payments")], resume, answers=(0, 1))


def consumer_cases(record):
    consumer = {"groupName": "billing", "consumeType": "CONSUME_PASSIVELY"}
    consumer |= {"messageModel": "CLUSTERING", "subscriptionDataSet": [SUBSCRIPTION]}
    lock = G | {"clientId": "c", "mqSet": [QUEUE | {"brokerName": BROKER}]}
    send_back = {"group": "billing", "offset": record["logOffset"], "delayLevel": 18}
    member = G | T | {"clientId": "c"}
    yield Case(34, CONSUME, {}, {"clientID": "c", "consumerDataSet": [consumer]})
    yield Case(38, [group("Sub|Get")], G)
    yield Case(203, [group("Sub|Get")], G)
    yield Case(345, READ_BOTH, NAMED)
    yield Case(90051, CONSUME_OR_READ, member)
    yield Case(400, CONSUME, {}, member | {"messageModel": "CLUSTERING", "strategyName": "AVG"})
    yield Case(46, CONSUME, {}, NAMED | {"clientId": "c", "subscriptionData": SUBSCRIPTION})
    yield Case(11, CONSUME, PULL)
    tool = PULL | {"consumerGroup": "TOOLS_CONSUMER"}
    yield Case(11, [topic("Sub")], tool)
    yield Case(11, [group("Sub", "TOOLS_CONSUMER"), topic("Sub")], tool | {"sysFlag": 5})
    yield Case(361, CONSUME, PULL)
    retry = PULL | {"topic": "%RETRY%billing", "consumerGroup": "shipping"}
    yield Case(11, [group("Sub"), group("Sub", "shipping")], retry, answers=(0, 19))
    yield Case(15, [group("Sub|Update"), topic("Sub|Update")], G | QUEUE | {"commitOffset": 1})
    yield Case(14, CONSUME_OR_READ, G | QUEUE)
    yield Case(29, [topic("Sub|Get")], QUEUE | {"timestamp": 1})
    yield Case(30, [topic("Pub|Sub|Get")], QUEUE)  # A Java producer probes brokers with it.
    yield Case(31, [topic("Sub|Get")], QUEUE)
    yield Case(36, CONSUME, send_back)
    yield Case(36, CONSUME, send_back | {"originTopic": "Decoy"})
    yield Case(41, CONSUME, {}, lock)
    yield Case(42, CONSUME, {}, lock)
    yield Case(35, [group("Sub")], G | {"clientID": "c"})


def pop_one(deployment):
    """Returns the fields of an acknowledgement, and the same as an entry of a batch."""
    deployment.send("Orders")
    popped = deployment.broker.administer(200050, pop_fields()).fields
    offset, times = int(popped["startOffsetInfo"].split()[2]), [popped["popTime"], HOUR_MS]
    handle = " ".join(map(str, [offset, *times, popped["reviveQid"], 0, BROKER, 0, offset]))
    ack = G | QUEUE | {"extraInfo": handle, "offset": offset}
    entry = {"c": "billing", "t": "Orders", "r": "0", "so": offset, "q": 0, "b": "AQ=="}
    entry |= {"rq": int(popped["reviveQid"]), "pt": int(popped["popTime"]), "it": HOUR_MS}
    return ack, entry


def pop_cases(deployment):
    (changed, _), (ack, _), (_, entry) = (pop_one(deployment) for _ in range(3))
    deployment.send("Orders")
    two = {"brokerName": BROKER, "acks": [entry, entry | {"t": "Decoy"}]}
    lite = {"clientId": "c", "group": "chatters", "topic": "Chats"}
    change = lite | {"action": "PARTIAL_ADD", "liteTopicSet": ["room"], "version": 1}
    pop_lite = pop_fields() | lite | {"consumerGroup": "chatters", "maxMsgNum": 1}
    yield Case(200050, CONSUME, pop_fields())
    yield Case(200052, CONSUME, G | QUEUE | {"maxMsgNums": 1}, answers=(0, 19))
    yield Case(200054, CONSUME, pop_fields())
    yield Case(200055, READ_BOTH, G | QUEUE)
    yield Case(200053, CONSUME, changed | {"invisibleTime": HOUR_MS})
    yield Case(200051, CONSUME, ack)
    yield Case(90420, CONSUME, ack)
    yield Case(200151, [*CONSUME, topic("Sub", "Decoy")], {}, two)
    yield Case(200071, CONSUME_LITE, {}, {"subscriptionSet": [change]})
    yield Case(200070, CONSUME_LITE, pop_lite, answers=(0, 210))
    yield Case(200074, READ_CLUSTER)
    yield Case(200075, READ_CLUSTER, {"topic": "Chats"})
    yield Case(200076, READ_CLUSTER, {"parentTopic": "Chats", "liteTopic": "room"})
    yield Case(200077, READ_CLUSTER, lite | {"parentTopic": "Chats"})
    yield Case(200078, READ_CLUSTER, {"group": "chatters", "topK": 1})
    yield Case(200079, [group("Update", "chatters")], {"group": "chatters"})


def query_cases(record):
    query = T | {"key": "key", "maxNum": 1, "beginTimestamp": 0, "endTimestamp": 1 << 60}
    view, absent = {"offset": record["logOffset"]}, G | {"clientId": "absent"}
    directly = absent | {"msgId": record["msgId"], "brokerName": BROKER}
    yield Case(12, [topic("Sub|Get")], query)
    yield Case(32, [topic("Sub|Get")], QUEUE)
    yield Case(33, [topic("Get")], view | T)
    yield Case(33, [topic("Get")], view)
    yield Case(33, [topic("Get"), topic("Get", "Decoy")], view | {"topic": "Decoy"})
    yield Case(202, [topic("Sub|Get")], T)
    yield Case(300, [topic("Get")], T)
    yield Case(90040, [topic("Get")], T)
    yield Case(90139, [topic("Get")], T | {"layoutVersion": "0", "classId": "0", "filterId": "0"})
    yield Case(351, [topic("Get|Create")], T)
    yield Case(90310, [topic("Get|Create|Delete")], T, {"deletesTopic": True})
    yield Case(90311, [group("Get|Delete", "absent")], {"groupName": "absent"}, {"settings": ""})
    yield Case(
        90312, [(f"Cluster:{CLUSTER}", ("Get", "Update"))], {}, {"settings": "fileReservedTime=1"}
    )
    yield Case(90131, [topic("Get|Create")], T)
    yield Case(90132, [topic("Create")], T, {"queues": {}}, answers=(29,))
    yield Case(90133, SUPER, {}, {"topic": "None"}, answers=(29,))
    yield Case(354, [topic("Get")], T)
    yield Case(343, [group("Get")], {"group": "billing"})
    yield Case(352, [group("Sub|Get|Create")], {"group": "billing"})
    yield Case(307, [group("Get")], absent, answers=(1,))
    yield Case(309, CONSUME, directly | T, answers=(1,))
    yield Case(208, CONSUME_OR_READ, G | T)
    yield Case(
        208, [*CONSUME_OR_READ, topic("Sub|Get", "Decoy")], G | {"topicList": "Orders;Decoy"}
    )
    yield Case(223, READ_BOTH, NAMED, answers=(1,))
    yield Case(303, READ_BOTH, NAMED)
    yield Case(308, READ_BOTH, T | {"compareGroup": "billing"})
    yield Case(321, READ_BOTH, G | QUEUE | {"index": 0, "count": 1})
    for code in 21, 305:
        yield Case(code, [topic("List", "*")])
    for code in 43, 201, 402, 90087:
        yield Case(code, [group("List", "*")])
    for code in 26, 28, 45, 60, 61, 328, 907, 2003, 90086:
        yield Case(code, READ_CLUSTER)
    yield Case(204, READ_CLUSTER, {"producerGroup": "absent"}, answers=(1,))
    yield Case(315, READ_CLUSTER, {"statsName": "TOPIC_PUT_NUMS", "statsKey": "Orders"})
    yield Case(317, READ_CLUSTER, {"isOrder": "false"})
    yield Case(355, READ_CLUSTER, {"configType": "topics"})


def change_cases():
    sizes = {"readQueueNums": 1, "writeQueueNums": 1, "perm": 6}
    topics = {"topicConfigList": [sizes | {"topicName": name} for name in ("New", "Newer")]}
    groups = {"groupConfigList": [{"groupName": name} for name in ("new", "newer")]}
    mapping = {"topic": "Static", "bname": BROKER, "epoch": 1, "totalQueues": 1, "hostedQueues": {}}
    clone = T | {"srcGroup": "billing", "destGroup": "shipping", "offline": "true"}
    yield Case(17, [topic("Create", "New")], topic_fields("New"))
    yield Case(18, [topic("Create", "New"), topic("Create", "Newer")], {}, topics)
    yield Case(
        513, [topic("Create", "Static")], topic_fields("Static") | {"force": "true"}, mapping
    )
    yield Case(215, [topic("Delete", "Obsolete")], {"topic": "Obsolete"})
    yield Case(200, [group("Create", "new")], {}, {"groupName": "new"})
    yield Case(225, [group("Create", "new"), group("Create", "newer")], {}, groups)
    yield Case(207, [group("Delete", "obsolete")], {"groupName": "obsolete"})
    old = ["old", "older"]
    yield Case(5002, [topic("Delete", name) for name in old], {}, {"topicList": old})
    yield Case(5003, [group("Delete", name) for name in old], {}, {"groupNameList": old})
    yield Case(314, [group("Update", "shipping"), topic("Update"), group("Get")], clone)
    yield Case(222, CHANGE_BOTH, NAMED | {"timestamp": -1, "isForce": "true"})
    yield Case(353, CHANGE_BOTH, NAMED | {"readable": "true"})
    yield Case(401, CHANGE_BOTH, {}, G | T | {"mode": "PULL", "popShareQueueNum": 1})
    yield Case(25, CHANGE_CLUSTER, {}, b"fileReservedTime=50\n")
    for code in 306, 316, 329, 200056:
        yield Case(code, CHANGE_CLUSTER)
    yield Case(2001, CHANGE_CLUSTER, {}, b"billing=1000000\n")
    yield Case(2002, CHANGE_CLUSTER, {}, b"billing")
    yield Case(2004, CHANGE_CLUSTER, {"READ_AHEAD_MODE": 1})
    yield Case(5001, CHANGE_CLUSTER, {"E_T": "F"})


def replication_cases():
    """The broker has no replicas, so most of these end with an error of their handler."""
    replica = {"brokerName": BROKER, "clusterName": CLUSTER, "invokeTime": 1}
    yield Case(906, CHANGE_CLUSTER)
    yield Case(908, CHANGE_CLUSTER, {"masterFlushOffset": 0})
    yield Case(1002, CHANGE_CLUSTER, replica | {"brokerId": 1, "designateElect": "true"}, b"", (3,))
    yield Case(1005, READ_CLUSTER, answers=(3,))
    yield Case(1006, READ_CLUSTER, {}, [BROKER], (3,))
    yield Case(1007, READ_CLUSTER, answers=(1,))
    yield Case(1011, CHANGE_CLUSTER, replica | {"isCleanLivingBroker": "false"}, answers=(3,))
    yield Case(90101, [])
    yield Case(90102, SUPER, answers=(0, 1))
    yield Case(90103, CHANGE_CLUSTER, answers=(0, 1))
    yield Case(90061, READ_CLUSTER)
    yield Case(90430, READ_CLUSTER, answers=(1,))
    yield Case(90114, CHANGE_CLUSTER, {"name": "retired"})
    yield Case(90141, READ_CLUSTER)
    yield Case(90142, CHANGE_CLUSTER, {"name": "retired", "routePollMillis": 0}, answers=(1,))
    yield Case(90143, CHANGE_CLUSTER, {"name": "retired", "giveUp": 0}, answers=(1,))
    yield Case(90115, SUPER, {}, {"brokerNames": ["retired"]})
    yield Case(90062, CHANGE_CLUSTER, {"action": "elect", "replicaId": 1}, answers=(1,))


def account_cases(deployment):
    for name in "leaver", "newcomer":
        deployment.broker.call(ADMIN, 3003, {"username": name})
    deployment.broker.add_user("leaver", [topic("Get")])
    user, subject = {"username": "leaver"}, {"subject": "User:leaver"}
    newcomer = {"username": "newcomer"}
    entry = {"resource": "Topic:Decoy", "actions": ["All"], "decision": "Allow"}
    acl = subject | {"policies": [{"policyType": "Custom", "entries": [entry]}]}
    yield Case(3001, SUPER, newcomer, newcomer | {"password": "newcomer-secret"})
    yield Case(3002, SUPER, user, user | {"password": "another-secret"})
    yield Case(90122, SUPER, user | {"keepOldMillis": 0}, {"password": "a-third-secret"})
    yield Case(90121, SUPER)
    yield Case(3004, SUPER, user)
    yield Case(3005, SUPER)
    yield Case(3006, SUPER, subject, acl)
    yield Case(3007, SUPER, subject, acl)
    yield Case(90360, SUPER, subject, acl)
    yield Case(3009, SUPER, subject)
    yield Case(3010, SUPER)
    yield Case(90073, SUPER, subject | {"resource": "Topic:Orders", "action": "Pub"})
    yield Case(3008, SUPER, subject)
    yield Case(3003, SUPER, user)
    yield Case(90063, SUPER, {}, bytes(36))
    yield Case(90072, SUPER, {}, {"waitMillis": 0})


def skylark_cases():
    yield Case(90001, [topic("Get", "Payments")], {"topic": "Payments"})
    yield Case(90011, CONSUME_OR_READ, G | QUEUE)
    yield Case(90012, CONSUME_OR_READ, G | T | {"uniqKey": "7F00000100000000"})
    yield Case(90013, [topic("Pub|Sub|Get")], T)
    yield Case(90014, [group("Sub|Get")], G)
    yield Case(90015, READ_CLUSTER)
    yield Case(90205, [])  # tests/system/operations/connections checks whose they reach.
    yield Case(90410, [])  # The flow tests check whose refusals a user sees.
    yield Case(90206, CHANGE_CLUSTER, {"id": "0", "address": "a"}, answers=(NOT_FOUND,))
    yield Case(90207, SUPER, {"name": "proxy"})
    yield Case(90208, READ_CLUSTER)
    yield Case(90021, SUPER, {}, {"consumers": []})
    yield Case(90041, [group("Sub|Get")], G)
    yield Case(90042, [group("Update")], G | {"classId": "absent"}, answers=(22,))
    yield Case(90043, [group("List", "*")])
    yield Case(90044, READ_CLUSTER, {"history": "true"})
    yield Case(90045, [topic("List", "*")], {"messages": "true"})
    yield Case(90046, [group("List", "*")], {"ages": "true", "diff": "true"})
    yield Case(90047, [group("Sub|Get")], G)
    yield Case(90215, [topic("Sub|Get")], T)
    yield Case(90216, [group("Sub|Get")], G)
    yield Case(90048, [group("List", "*")])
    browse, story = {"begin": 0, "end": 1, "maxNum": 1, "bodyBytes": 1}, T | {"uniqKey": "7F00"}
    yield Case(90052, [topic("Sub|Get")], QUEUE | browse)
    yield Case(90052, [topic("Sub|Get")], T | browse | {"key": "key"})
    yield Case(90052, [group("Sub|Get")], browse | {"topic": "%RETRY%billing"})
    delayed = "SCHEDULE_TOPIC_XXXX"
    yield Case(90052, [topic("Sub|Get", delayed), *CHANGE_CLUSTER], browse | {"topic": delayed})
    yield Case(90056, [topic("Sub|Get")], QUEUE, answers=(17,))
    settle = {"action": "dismiss", "offsets": "none", "queueId": 0}
    yield Case(90057, [group("Sub|Update")], G | settle, answers=(17, 29))
    yield Case(90053, CONSUME_OR_READ, G | story)
    yield Case(90053, [topic("Sub|Get")], story)
    yield Case(90054, [topic("Get", "Reminders")], {"topic": "Reminders", "maxNum": 1})
    yield Case(90054, READ_CLUSTER, {"maxNum": 1})
    yield Case(90055, SUPER, {"maxNum": 1})
    trial = {"spec": {"topic": "Orders", "targetTopic": "Payments"}, "message": {"body": "x"}}
    yield Case(90084, READ_CLUSTER, {}, trial)


def bridge_cases():
    """Each user can repeat a dry run. Owners' rights are in tests/flow/bridges/bridges_flow.c."""
    dry_run = {"action": "create", "name": "tried", "dryRun": "true"}
    webhook, rule = dry_run | {"kind": "webhook"}, dry_run | {"kind": "rule"}
    routing = [topic("Sub"), topic("Pub", "Copies"), group("Create", "skylark-rule-tried")]
    yield Case(90081, [topic("Pub")], webhook, T | {"tokenHash": "0" * 64})
    yield Case(90081, routing, rule, T | {"targetTopic": "Copies"})
    yield Case(90081, SUPER, rule, T | {"url": "http://127.0.0.1/"}, (INVALID,))
    yield Case(90081, SUPER, dry_run | {"kind": "mirror"}, {}, (INVALID,))
    yield Case(90082, SUPER, {"kind": "mirror", "name": "absent"}, answers=(NOT_FOUND,))
    yield Case(90085, OPEN, T, answers=(1,))  # The handler misses the token.
    yield Case(90083, READ_CLUSTER)
    yield Case(90083, SUPER, {"asFile": "true"})


def mqtt_cases():
    """This broker serves no MQTT, and none of these requests changes that."""
    unavailable = 14
    yield Case(90091, SUPER, answers=(1, INVALID))
    yield Case(90092, SUPER, answers=(1, unavailable, INVALID))
    yield Case(90093, SUPER, {}, {})
    yield Case(90094, SUPER, answers=(1, unavailable, INVALID))
    yield Case(90151, SUPER)
    yield Case(90350, SUPER)
    yield Case(90351, SUPER, answers=(1,))  # The handler misses the address.
    yield Case(90152, SUPER)
    yield Case(90155, SUPER)
    yield Case(90156, SUPER, answers=(1, INVALID))
    yield Case(90171, READ_CLUSTER)
    yield Case(90172, CHANGE_CLUSTER)
    yield Case(90173, SUPER, {}, {"topic": "Absent", "target": "Absent"}, answers=(1,))
    yield Case(90174, SUPER, {}, {"topic": "Absent", "target": "Absent"})
    yield Case(90180, [])
    yield Case(90185, CHANGE_CLUSTER, {}, {"subject": "user/absent", "limits": {"topics": 1}})
    yield Case(90186, CHANGE_CLUSTER, {}, {"subject": "user/absent"})
    yield Case(90187, [])
    yield Case(90188, SUPER)
    yield Case(90320, SUPER)
    yield Case(90321, SUPER, answers=(1,))  # An empty record is outdated.
    yield Case(90340, SUPER)
    load = dict.fromkeys(["connections", "waiting", "refusedConnections", "refusedWaiting"], 0)
    yield Case(90190, SUPER, load | {"subject": "User:absent"})
    yield Case(90095, READ_CLUSTER)
    yield Case(90096, CHANGE_CLUSTER, {"clientId": "absent"}, answers=(unavailable,))


def namesrv_cases(spare_address):
    """The registered broker is a slave of another cluster, so that nobody connects to it."""
    spare = {"clusterName": "Spare", "brokerName": "spare", "brokerId": 1}
    spare |= {"brokerAddr": spare_address, "haServerAddr": spare_address}
    version = {"counter": 1, "stateVersion": 0, "timestamp": 1}
    table = {"topicConfigSerializeWrapper": {"dataVersion": version, "topicConfigTable": {}}}
    queues = {"brokerName": BROKER, "perm": 6, "readQueueNums": 1, "writeQueueNums": 1}
    yield Case(105, OPEN, T)
    yield Case(106, OPEN)
    yield Case(101, READ_CLUSTER, {"namespace": "N", "key": "old"})
    yield Case(219, READ_CLUSTER, {"namespace": "N"})
    yield Case(224, READ_CLUSTER, {"cluster": CLUSTER})
    yield Case(901, READ_CLUSTER, {"clusterName": CLUSTER, "brokerName": BROKER})
    for code in 206, 304, 311, 312, 313, 319, 90111:
        yield Case(code, READ_CLUSTER)
    yield Case(100, CHANGE_CLUSTER, {"namespace": "N", "key": "new", "value": "2"})
    yield Case(102, CHANGE_CLUSTER, {"namespace": "N", "key": "old"})
    yield Case(103, SUPER, spare, table)
    yield Case(322, SUPER, spare, version)  # It renews a registration.
    yield Case(904, SUPER, spare)
    yield Case(104, SUPER, spare)
    yield Case(90411, [])
    yield Case(90112, SUPER, {}, {"members": []})
    yield Case(90113, CHANGE_CLUSTER, {"name": spare["brokerName"]})
    yield Case(205, CHANGE_CLUSTER, {"brokerName": BROKER})
    yield Case(327, CHANGE_CLUSTER, {"brokerName": BROKER})
    yield Case(217, CHANGE_CLUSTER, {"topic": "Routed"}, {"queueDatas": [queues]})
    yield Case(216, [topic("Delete", "Obsolete")], {"topic": "Obsolete"})
    yield Case(318, CHANGE_CLUSTER, {}, b"orderMessageEnable=true\n")


def build(deployment, spare_address):
    """Stores the records that the cases refer to. With the rights, they succeed in this order."""
    deployment.create_resources()
    record = deployment.send("Orders")
    return [
        *producer_cases(deployment),
        *consumer_cases(record),
        *pop_cases(deployment),
        *query_cases(record),
        *skylark_cases(),
        *change_cases(),
        *replication_cases(),
        *account_cases(deployment),
        *bridge_cases(),
        *mqtt_cases(),
        *namesrv_cases(spare_address),
        Case(90071, SUPER, {"source": "127.0.0.1:1"}),
    ]


# The proxy's remoting port judges these itself.
AT_PROXY = {
    105: Case(105, [topic("Pub|Sub|Get")], T),
    25: Case(25, CHANGE_CLUSTER, {}, b"maxMessageSize=1000000\n"),
}

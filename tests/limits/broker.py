"""Messages, filters, and what a broker keeps of its clients."""

import hashlib

from kit import remoting, security, servers, suite
from kit.remoting import send_fields, topic_fields
from limits.harness import (
    COMMIT,
    CREATE_GROUP,
    CREATE_TOPIC,
    Client,
    MIB,
    POP,
    PULL,
    QUEUE,
    ROUTE,
    SEND,
    SEND_BACK,
    Site,
    boundary,
    compact,
    count_records,
    expect_boundary,
    names,
    pop_fields,
    pull_fields,
    refusal,
    scenario,
    wait_for,
)

LOCK, CHECK_FILTER, CREATE_STATIC_TOPIC, SET_COLD_LIMITS, SUBSCRIBE_LITE = 41, 46, 513, 2001, 200071
SUBSCRIPTION_NOT_EXIST, POLLING_TIMEOUT = 24, 210
LIGHT_QUEUES = "enableLmq=true", "enableMultiDispatch=true"


@suite.quick
@scenario("messageDelayLevel=1s")
def properties_leave_no_message_stuck(site):
    """A message that is sent back is retried, or becomes a dead letter if it has no room."""
    sizes = [*range(32400, 32767, 9), 32767]
    texts = [b"k\1".ljust(size - 1, b"v") + b"\2" for size in sizes]
    for text in texts:
        offset = int(site.fill(1, properties=text).fields["msgId"][-16:], 16)
        site.must(SEND_BACK, {"group": "G", "offset": offset, "delayLevel": 0})
        site.must(SEND_BACK, {"group": "H", "offset": offset, "delayLevel": -1})
    wait_for("the retries", lambda: site.count("%RETRY%G") + site.count("%DLQ%G") == len(sizes))
    assert site.count("%RETRY%G")
    for at, text in enumerate(texts):
        assert text in site.must(PULL, pull_fields(topic="%DLQ%H", queueOffset=at)).body


@scenario()
def full_properties_are_popped_again(site):
    text = b"k\1".ljust(32766, b"v") + b"\2"
    site.fill(1, properties=text)
    for _ in range(3):
        assert (
            text in site.must(POP, pop_fields(queueId=-1, invisibleTime=100, pollTime=30000)).body
        )


@scenario("messageDelayLevel=1s")
def the_largest_body_is_retried(site):
    offset = int(site.send(bytes(4 * MIB)).fields["msgId"][-16:], 16)
    for level in 1, -1:
        site.must(SEND_BACK, {"group": "G", "offset": offset, "delayLevel": level})
    wait_for("both copies", lambda: site.count("%RETRY%G") and site.count("%DLQ%G"))


@scenario("messageDelayLevel=1s")
def the_longest_names_work_together(site):
    topic, group = "t" * 127, "g" * 120
    offset = int(site.send(topic=topic).fields["msgId"][-16:], 16)
    pop = {"topic": topic, "consumerGroup": group, "invisibleTime": 100, "pollTime": 30000}
    for level in 1, -1:
        assert count_records(site.must(POP, pop_fields(queueId=-1, **pop))) == 1
        site.must(SEND_BACK, {"group": group, "offset": offset, "delayLevel": level})
    copies = f"%RETRY%{group}", f"%DLQ%{group}", f"%RETRY%{group}_{topic}"
    wait_for("the copies", lambda: all(map(site.count, copies)))
    site.restart()
    assert all(map(site.count, copies))


def send_to_light_queues(site, queues):
    return refusal(site.send(properties="INNER_MULTI_DISPATCH\1%LMQ%" + ",%LMQ%".join(queues)))


@boundary(256, "code 13", *LIGHT_QUEUES)
def light_queues_of_a_message(site, count):
    return send_to_light_queues(site, names(count))


@scenario(*LIGHT_QUEUES, "enableLmqQuota=true")
def light_queues_of_a_broker(site):
    for start in range(0, 20000, 250):
        assert not send_to_light_queues(site, names(250, start=start))
    assert "code 2017" in send_to_light_queues(site, ["more"])


@boundary(259200, "code 13")
def timer_delay(site, seconds):
    return refusal(site.send(properties=f"TIMER_DELAY_SEC\1{seconds}"))


def check_filter(site, expression):
    subscription = {"topic": "T", "subString": expression, "expressionType": "SQL92"}
    body = {"clientId": "c", "group": "G", "subscriptionData": subscription}
    return refusal(site.ask(CHECK_FILTER, body=body))


@boundary(64, "deep")
def filter_nesting(site, depth):
    return check_filter(site, "(" * depth + "a=1" + ")" * depth)


@boundary(2048, "too many")
def filter_parts(site, count):
    """A comparison has three parts, a chain of ORs one, and so has NOT."""
    return check_filter(site, "NOT " * (count - 2047) + " OR ".join(["(a=1)"] * 682))


@boundary(255, "255")
def retry_topic_name(site, length):
    return refusal(site.ask(CREATE_TOPIC, topic_fields("%RETRY%".ljust(length, "g"))))


@boundary(1023, "code 29")
def commit_for_a_missing_queue(site, queue):
    return refusal(site.ask(COMMIT, QUEUE | {"queueId": queue, "commitOffset": 0}))


@boundary(120, "120")
def group_name(site, length):
    return refusal(site.ask(CREATE_GROUP, body={"groupName": "g" * length}))


@scenario()
def the_last_queue_is_usable(site):
    site.must(CREATE_TOPIC, topic_fields("T", 65536))
    assert site.send(e=65535).fields["queueId"] == "65535"
    assert count_records(site.must(POP, pop_fields(queueId=-1))) == 1
    assert len(site.admin("group", "describe", "G")["queues"]) == 65536


def map_topic(site, queues, segments):
    name = f"S{queues}-{segments}"

    def segment(queue, number):
        place = {"bname": "b", "queueId": queue * segments + number, "gen": number}
        return place | {"logicOffset": number, "startOffset": 0, "endOffset": -1}

    hosted = {queue: [segment(queue, n) for n in range(segments)] for queue in range(queues)}
    body = {"topic": name, "bname": "b", "epoch": 1, "totalQueues": queues, "hostedQueues": hosted}
    fields = topic_fields(name, min(queues * segments, 65536), force="true")
    return refusal(site.ask(CREATE_STATIC_TOPIC, fields, body))


@scenario()
def static_topic_queues(site):
    expect_boundary(lambda count: map_topic(site, count, 1), 65536, "65537 queues")
    assert not map_topic(site, 65535, 1) and not map_topic(site, 65534, 1)
    site.restart()
    wait_for("the route", lambda: b":65535" in site.names.ask(ROUTE, {"topic": "S65536-1"}).body)


@boundary(256, "256")
def static_topic_segments(site, count):
    return map_topic(site, 1, count)


def fill_classes(site, count):
    site.admin("group", "update", "G", "--consistency", "isolate")
    clients = {name: Client(site.process.broker_port) for name in names(count + 1)}
    codes = [client.join(name, {"T": name}).code for name, client in clients.items()]
    wait_for(f"the refusal after {codes}", lambda: "class.refused" in site.log())
    assert len(site.admin("group", "classes", "G")["classes"]) == count


@scenario()
def subscription_classes(site):
    fill_classes(site, 16)
    fill_classes(Site(site.binary, site.directory, ["maxSubscriptionClasses=24"]), 24)
    assert "24" in site.start_refusal("maxSubscriptionClasses=25")


def create_lite_group(site):
    site.must(CREATE_TOPIC, topic_fields("L", attributes="+message.type=LITE"))
    site.must(CREATE_GROUP, body={"groupName": "lite", "attributes": {"+lite.bind.topic": "L"}})


@scenario(*LIGHT_QUEUES)
def lite_subscriptions(site):
    def subscribe(topics):
        change = {"action": "PARTIAL_ADD", "clientId": topics[0], "group": "lite", "topic": "L"}
        return site.ask(
            SUBSCRIBE_LITE, body={"subscriptionSet": [change | {"liteTopicSet": topics}]}
        )

    create_lite_group(site)
    for start in range(0, 100000, 1000):
        assert subscribe(names(1000, start=start)).code == 0
    assert subscribe(["more"]).code == 2018


@scenario(heavy=True)
def queue_locks_survive_a_restart(site):
    def lock(client, topic, count=50000):
        queues = [{"topic": topic, "brokerName": "b", "queueId": n} for n in range(count)]
        body = {"clientId": client, "consumerGroup": "G", "mqSet": queues}
        return site.must(LOCK, body=body).body.count(b"queueId")

    given = {topic: lock("c", topic) for topic in names(32)}
    assert sum(given.values()) > 128 * MIB // 100 and "lock.table_full" in site.log()
    site.restart()
    assert "lock.not_kept" not in site.log()


@scenario()
def cold_read_limits(site):
    for start in range(0, 10000, 1000):
        site.must(SET_COLD_LIMITS, body="".join(f"{g}=9\n" for g in names(1000, 0, start)).encode())
    assert site.ask(SET_COLD_LIMITS, body=b"more=9\n").code == 29


def add_user(site, name, password):
    body = {"username": name, "password": password, "userType": "Super"}
    refused = refusal(site.ask(security.CREATE_USER, {"username": name}, body))
    return refused or refusal(site.call(security.User(name, password), SEND, send_fields(), b"x"))


@boundary(255, "255", *security.SETTINGS)
def user_name(site, length):
    return add_user(site, "u" * length, "password")


@boundary(1024, "1024", *security.SETTINGS)
def password(site, length):
    return add_user(site, f"u{length}", "p" * length)


def add_acl(site, name, entries):
    subject = {"subject": f"User:{site.add_user(name).name}"}
    entries = [
        {"resource": "Topic:T", "actions": ["Pub"], "decision": "Allow"} | e for e in entries
    ]
    body = subject | {"policies": [{"policyType": "Custom", "entries": entries}]}
    return refusal(site.ask(security.CREATE_ACL, subject, body))


@boundary(64, "64", *security.SETTINGS)
def acl_actions(site, count):
    return add_acl(site, f"u{count}", [{"actions": ["Pub"] * count}])


@scenario(*security.SETTINGS)
def acl_size(site):
    sources = [f"127.0.0.{n}" for n in range(256)]
    entries = [{"resource": f"Topic:{name}", "sourceIps": sources} for name in names(2000)]
    fitting = 4 * MIB // len(compact(entries[0] | {"actions": ["Pub"], "decision": "Allow"}) + ",")
    expect_boundary(lambda count: add_acl(site, f"u{count}", entries[:count]), fitting, "4")


@scenario(*security.SETTINGS)
def failed_logins(site):
    client, wrong = Client(site.process.broker_port), security.User(site.user.name, "mistyped")
    remarks = [client.call(wrong, SEND, send_fields(), b"x").remark for _ in range(90)]
    assert remarks[0] == remarks[59] and len(set(remarks)) > 1, set(remarks)
    assert site.send().code == 0


def proxy_pop(client, group="G", tag="a", introduces=True):
    """The fields of a pop that a proxy sends for a gRPC consumer."""
    text = f"1:T3:TAG{len(tag)}:{tag}"
    own = {
        "expType": "TAG",
        "exp": tag,
        "skylarkClientId": client,
        "skylarkSubscriptionId": hashlib.md5(text.encode()).hexdigest()[:16],
    }
    return pop_fields(consumerGroup=group, bornTime=0, skylarkSubscription=text * introduces, **own)


def introduce(site, clients, group):
    pops = [site.begin(None, POP, proxy_pop(client, group)) for client in clients]
    assert {site.finish(pop).code for pop in pops} == {POLLING_TIMEOUT}


@scenario(heavy=True)
def kept_subscribers(site):
    """Frames are encoded once: all must arrive before the first consumer expires in 60 s."""
    frames = [
        remoting.frame(POP, {k: str(v) for k, v in proxy_pop(c, "GROUP---").items()})
        for c in names(200)
    ]
    pops = b"".join(frames)
    replies = site.cleanup.enter_context(site.socket.makefile("rb"))
    site.create_groups(names(1000))
    for group in names(1000):
        site.socket.sendall(pops.replace(b"GROUP---", group.encode()))
        for _ in frames:
            assert b'"code":210' in replies.read(int.from_bytes(replies.read(4), "big"))
    introduce(site, ["more"], group)
    for client, code in (names(200)[-1], POLLING_TIMEOUT), ("more", SUBSCRIPTION_NOT_EXIST):
        reply = site.ask(POP, proxy_pop(client, group, introduces=False))
        assert reply.code == code, reply


@scenario()
def compared_subscribers(site):
    """One of 1,024 differs. Its place in the broker's table is random, so several groups try."""
    for group in names(8):
        introduce(site, names(1023), group)
        reply = site.ask(POP, proxy_pop(f"odd-{group}", group, "b"))
        assert reply.code == POLLING_TIMEOUT, reply
        introduce(site, ["new"], group)
        servers.wait_for_output(site.process, f'other_client="odd-{group}"')

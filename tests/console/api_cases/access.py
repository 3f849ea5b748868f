"""The API of a cluster with authentication, and background operations."""

import json

from kit import security, skylark, suite

from api_cases import examples, site
from api_cases.routes import change, expect_reads_to_change_nothing

EVERYTHING = "Topic:*", "Group:*", "Cluster:*"
FOR_SUPER_USERS = "/users", "/permissions", "/audit"
FOR_ALL_USERS = "/doctor", "/replicas", "/operations", "/session"  # Two report the refusal.
FILTERED_LISTS = ["/overview", "/topics", "/groups", "/dead-letters", "/timers", "/transactions"]
FILTERED_LISTS += ["/clients", "/mirrors", "/rules", "/webhooks", "/mqtt", "/mqtt/clients"]
FILTERED_LISTS += ["/mqtt/sessions", "/mqtt/retained", "/why/mqtt", "/quotas", "/quota-usage"]


def start_secure(binary, directory):
    return site.start_filled(binary, directory, secure=True)


def add_user(cluster, name, *actions):
    rights = [(resource, actions) for resource in EVERYTHING if actions]
    return cluster.client(cluster.connection.add_user(name, rights))


def changes_without_consumers():
    return [example for example in examples.CHANGES if "{class}" not in example[1]]


@suite.case
def every_route_needs_a_login(binary, directory):
    cluster = start_secure(binary, directory)
    before, anonymous = cluster.state(), cluster.client(None)
    assert anonymous.openapi["security"] == [{"basic": []}]
    for method, path, operation in anonymous.operations():
        if operation.get("security") != []:
            anonymous.expect(401, method, path.replace("{", "").replace("}", ""))
    cluster.client(security.User(security.ADMIN.name, "wrong")).expect(401, "GET", "/operations")
    cluster.expect_state(before, "a visitor without a login")
    for target in examples.READS:
        cluster.api.expect(200, "GET", target.format_map(cluster.names))
    for example in changes_without_consumers():
        assert "secret" not in json.dumps(change(cluster, *example)), example
    entries = cluster.api.get("/audit", q="Fresh")["entries"]
    assert entries and {entry["user"] for entry in entries} == {security.ADMIN.name}, entries
    config = cluster.api.get(f"/brokers/{cluster.broker}/config", format="csv")
    assert security.ADMIN.password.encode() not in config
    cluster.stop()


@suite.case
def secrets_of_bridges_are_in_no_answer_or_shown_command(binary, directory):
    cluster = start_secure(binary, directory)
    login = {"accessKey": "reader", "secretKey": "planted"}
    draft = {"topic": "Orders", "url": f"http://{cluster.namesrv}/", "body": "{}"}
    draft |= {"secret": "whsec_" + "planted0" * 4, "secretHeaders": '{"A": "planted"}'}
    answers = [
        cluster.api.expect(200, "PATCH", "/mirrors/old-site", login),
        cluster.api.expect(409, "PATCH", "/mirrors/old-site", {"namesrv": cluster.broker}),
        cluster.api.call("POST", "/rule-tests", draft).body,
        cluster.api.get("/mirrors/old-site"),
        cluster.api.get("/audit"),
    ]
    assert answers[3]["secretKey"] == "***" and "planted" not in json.dumps(answers), answers
    assert "--source-secret-key-file FILE" in answers[0]["command"]
    cluster.stop()


@suite.quick
@suite.case
def get_and_list_read_everything_and_change_nothing(binary, directory):
    cluster = start_secure(binary, directory)
    reader = add_user(cluster, "reader", "Get", "List")
    assert reader.get("/session")["readOnly"]
    for target in examples.READS:
        status = 403 if target.startswith(FOR_SUPER_USERS) else 200
        body = reader.expect(status, "GET", target.format_map(cluster.names))
        assert isinstance(body, bytes) or not body.get("failures"), (target, body)
    assert "log in as a Super user" in reader.expect(403, "GET", "/users")["error"]["hint"]
    for method, target, body, status in changes_without_consumers():
        before = cluster.state()
        answer = reader.call(method, target.format_map(cluster.names), cluster.filled(body))
        if answer.status == 202:  # The refusal came later than the answer.
            assert reader.wait_for_operation(answer.body)["error"]["code"] == "FORBIDDEN"
        else:
            assert answer.status == 403, (method, target, answer)
        cluster.expect_state(before, f"the reader's {method} {target}")
        change(cluster, method, target, body, status)
    cluster.stop()


@suite.case
def no_get_changes_anything_for_a_user_who_may_not_list(binary, directory):
    cluster = start_secure(binary, directory)
    expect_reads_to_change_nothing(cluster, add_user(cluster, "getter", "Get", "Create", "Sub"))
    cluster.stop()


@suite.case
def a_user_without_rights_sees_no_message_and_no_setting(binary, directory):
    cluster = start_secure(binary, directory)
    stranger = add_user(cluster, "stranger")
    for target in examples.READS:
        answer = stranger.call("GET", target.format_map(cluster.names))
        path = target.partition("?")[0]
        if path in FILTERED_LISTS:
            assert answer.status == 200, (target, answer)
            for name in "Orders", "billing", "old-site", "red-orders", "pushes", "meter", "rooms/1":
                assert name in target or name not in str(answer.body), (target, answer)
        else:
            refusal = 404 if path == "/mqtt/session" else 403
            assert answer.status == (200 if target in FOR_ALL_USERS else refusal), (target, answer)
        for private in "order 0", "order 1", "dead 1", "fileReservedTime":
            assert private not in str(answer.body), (target, answer)
    cluster.stop()


@suite.case
def operations_belong_to_their_user_and_can_be_cancelled(binary, directory):
    cluster = start_secure(binary, directory)
    for number in range(200):
        cluster.send_dead_letter(b"more %d" % number)
    owner, slowly = add_user(cluster, "owner", "All"), {"all": True, "again": True, "rate": 1}
    resend = "POST", "/dead-letters/billing/resend"
    started = [owner.expect(202, *resend, slowly)["operation"]["id"] for _ in range(4)]
    owner.expect(429, *resend, slowly)
    path = f"/operations/{started[0]}"
    skylark.wait_for("progress", lambda: owner.get(path)["operation"]["done"])
    assert cluster.api.get("/operations")["operations"] == []
    cluster.api.expect(404, "GET", path)
    cluster.api.expect(404, "POST", f"{path}/cancel")
    cluster.api.expect(404, "DELETE", path)
    cluster.api.expect(202, *resend, slowly)
    running = owner.get("/operations")["operations"]
    assert [(o["id"], o["state"], o["total"]) for o in running] == [
        (operation_id, "running", 203) for operation_id in started
    ], running
    for operation_id in started[:3]:
        ended = owner.expect(200, "POST", f"/operations/{operation_id}/cancel")["operation"]
        assert ended["state"] == "cancelled" and ended["done"] < 203, ended
    chosen = owner.wait_for_operation(
        owner.expect(202, *resend, {"ids": [cluster.names["letter"]]})
    )
    assert (chosen["state"], chosen["done"], chosen["result"]["sent"]) == ("done", 1, 1), chosen
    cluster.stop()  # Two operations are still running.

"""Connections, running info, resources, and the export and import of definitions."""

import json

from kit import suite

from api_cases import site

PREVIEW, APPLY = "/definitions/preview", "/definitions/apply"
ONE_TOPIC = "topics:\n  - name: Imported\n"
# The answers of these vary, or need a consumer, so they are not in examples.READS.
READS = {"listConnections", "getConsumerRunningInfo", "listBrokerResources", "exportDefinitions"}


def call_each_read(cluster):
    """Returns the connection of the group's consumer."""
    api, before = cluster.api, cluster.state()
    (row,) = api.get("/connections", search="127.0.0.1@1")["connections"]
    assert api.get("/groups/billing/consumer", clientId=row["clientId"])["properties"]
    api.expect(404, "GET", "/groups/billing/consumer?clientId=nobody")
    api.expect(409, "GET", "/groups/nogroup/consumer?clientId=nobody")
    assert api.get("/broker-resources")["brokers"][0]["memoryBytes"] > 0
    assert "name: Orders" in api.get("/definitions")["yaml"]
    assert api.expect(200, "POST", PREVIEW, {"text": ONE_TOPIC})["changes"]
    cluster.expect_state(before, "reading")
    return row


def call_each_route(cluster):
    row = call_each_read(cluster)
    for status in 200, 404:
        cluster.api.expect(status, "DELETE", f"/connections/{row['id']}")
    cluster.api.expect(200, "POST", APPLY, {"text": ONE_TOPIC})
    cluster.wait_for_topic("Imported")


@suite.case
def an_import_does_only_what_its_preview_showed(binary, directory):
    cluster = site.start_server(binary, directory)
    request = {"text": ONE_TOPIC, "prune": True}
    preview = cluster.api.expect(200, "POST", PREVIEW, request)
    cluster.create_topic("Newer")
    before = cluster.state()
    refusal = cluster.api.expect(409, "POST", APPLY, request | {"plan": preview["plan"]})
    assert "previewed" in refusal["error"]["message"], refusal
    cluster.expect_state(before, "an outdated plan")
    preview = cluster.api.expect(200, "POST", PREVIEW, request)
    (directory / "FILE").write_text(ONE_TOPIC)
    assert json.loads(cluster.run_shown(preview["command"]))["changes"] == preview["changes"]
    cluster.api.expect(200, "POST", APPLY, request | {"plan": preview["plan"]})
    assert [row["topic"] for row in cluster.api.get("/topics")["topics"]] == ["Imported"]
    cluster.stop()


@suite.case
def an_import_reads_no_file_shows_no_secret_and_needs_rights(binary, directory):
    cluster = site.start_server(binary, directory, secure=True)
    tenant = cluster.client(cluster.connection.add_user("tenant", [("Topic:Own", ["All"])]))
    before = cluster.state()
    (directory / "password").write_text("planted")
    for value, reason in (
        (f"{{file: {directory}/password}}", "cannot be read here"),
        ("{env: PATH}", "cannot be read here"),
        ("planted", "does not belong"),
    ):
        text = f"users:\n  - name: new\n    password: {value}\n"
        answer = json.dumps(cluster.api.expect(409, "POST", APPLY, {"text": text}))
        assert reason in answer and "planted" not in answer, answer
    cluster.api.expect(413, "POST", PREVIEW, {"text": "#" * (512 << 10)})
    for path in PREVIEW, APPLY:
        tenant.expect(403, "POST", path, {"text": ONE_TOPIC})
    for path in "/definitions", "/broker-resources", "/groups/other/consumer?clientId=c":
        tenant.expect(403, "GET", path)
    assert cluster.user.password not in cluster.api.get("/definitions")["yaml"]
    cluster.expect_state(before, "a refused import")
    cluster.stop()

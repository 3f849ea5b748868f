// Mirrors, rules and webhooks. A rule adds a group, so these tests do not use the shared clusters.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import * as checks from "./harness/checks.mjs";
import { addUsers, HOSTILE, READER } from "./harness/scenario.mjs";
import { test } from "./harness/suite.mjs";
import { checkPages } from "./harness/tour.mjs";
import { waitFor, waitForEqual } from "./harness/wait.mjs";

const LOOPBACK = ["ruleAllowedHosts=127.0.0.1"];

/** Starts an endpoint that records its calls. */
async function startEndpoint(status) {
  const calls = [];
  const server = http.createServer(async (request, response) => {
    calls.push({ headers: request.headers, body: (await request.toArray()).join("") });
    response.writeHead(status).end();
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return { calls, url: `http://127.0.0.1:${server.address().port}/orders` };
}

async function startCluster(t, kind, ...topics) {
  const cluster = await t.emptyCluster(kind, LOOPBACK);
  for (const topic of topics) await cluster.createTopic(topic);
  return cluster;
}

async function startSource(t, kind) {
  const source = await startCluster(t, kind, "Legacy");
  await source.admin("group", "create", "old-billing");
  await source.admin("message", "send", "Legacy", "first");
  await source.admin(
    "group",
    "reset-offset",
    "old-billing",
    "Legacy",
    "--to",
    "beginning",
    "--yes",
  );
  return source;
}

function statusWhen(cluster, kind, name, condition) {
  return waitFor(`a status of ${name}`, async () =>
    condition(await cluster.admin(kind, "status", name)),
  );
}

const open = (tab, summary) => tab.page.locator("dialog summary", { hasText: summary }).click();
const fact = (tab, label) =>
  tab.page.locator("main dl > div").filter({ has: tab.page.locator(`dt:text-is("${label}")`) });

async function confirm(tab, label, name) {
  await tab.button(label).click();
  if (name) await tab.field(`Type ${name} to confirm`).fill(name);
  await tab.button(label).click();
  await tab.page.locator("dialog[open]").waitFor({ state: "detached" });
}

/** Returns the value in the dialog that shows it once, and checks that it is gone afterwards. */
async function takeIssued(tab) {
  await tab.sees("It is not shown again");
  const value = await tab.page.locator("dialog[open] code").innerText();
  await tab.button("I have copied it").click();
  await tab.settle();
  assert.ok(!(await tab.page.content()).includes(value.slice(-20)));
  return value;
}

test("creates_tests_changes_pauses_and_deletes_a_rule", async (t) => {
  const cluster = await startCluster(t, "open", "Orders", "Invoices");
  const stored = () => cluster.admin("rule", "status", "paid");
  const tab = await t.tab(cluster);
  await tab.goto("/rules");
  await tab.button("Create rule").click();
  await tab.field("Name").fill("paid");
  await tab.field("Source topic").fill("Orders");
  await tab.field("Filter").selectOption("By a JSON pattern");
  await tab.field("Pattern").fill('{"data":{"region":"eu"}}');
  await tab.field("Transform").selectOption("Fill in a template");
  await tab.field("Template").fill('{"invoice":${$.data.id}}');
  await tab.field("Target topic").fill("Invoices");
  await tab.button("Create rule").click();
  await tab.sees(/pattern: .*\d/);
  await tab.field("Pattern").fill('{"data":{"region":["eu"]}}');
  await open(tab, "Test with a sample message");
  await tab.field("Sample body").fill('{"region":"eu","id":7}');
  await tab.button("Run test").click();
  await tab.sees('{"invoice":7}');
  assert.deepEqual((await cluster.admin("rule", "list")).rules, []);
  await tab.button("Create rule").click();
  await tab.sees("Created paid");

  await tab.button("Test").click();
  for (const [body, verdict] of [
    ['{"region":"us"}', "would be filtered out"],
    ['{"region":"eu"}', "would become a dead letter"],
    [JSON.stringify({ region: "eu", id: HOSTILE }), "would be delivered"],
  ]) {
    await tab.field("Sample body").fill(body);
    await tab.button("Run test").click();
    await tab.sees(verdict);
  }
  assert.deepEqual(await checks.failingCommands(tab), []);
  await tab.button("Close").click();

  await confirm(tab, "Pause");
  assert.equal((await stored()).state, "paused");
  await cluster.admin("message", "send", "Orders", '{"region":"eu","id":8}');
  await confirm(tab, "Resume");
  await fact(tab, "Delivered").getByText("1", { exact: true }).waitFor();

  await tab.button("Edit").click();
  await tab.button("Save").click();
  await tab.sees("Nothing was changed.");
  await tab.field("Filter").selectOption("By tags");
  await tab.field("Tags").fill("paid");
  await tab.field("Transform").selectOption("Leave the body as it is");
  await tab.button("Save").click();
  await tab.sees("Saved paid");
  const { tags, pattern, template, targetTopic } = await stored();
  assert.deepEqual(
    [tags, pattern, template, targetTopic],
    ["paid", undefined, undefined, "Invoices"],
  );

  await confirm(tab, "Delete", "paid");
  await tab.sees("No rules");
  assert.deepEqual((await cluster.admin("rule", "list")).rules, []);
});

test("shows_a_signing_secret_once_and_keeps_secrets_over_an_edit", async (t) => {
  const cluster = await startCluster(t, "secure", "Orders");
  const endpoint = await startEndpoint(204);
  async function nextCall(secret) {
    await cluster.admin("message", "send", "Orders", "hello");
    await waitFor("a call", () => endpoint.calls.length);
    const { headers, body } = endpoint.calls.pop();
    const mac = createHmac("sha256", Buffer.from(secret.replace("whsec_", ""), "base64"));
    mac.update(`${headers["webhook-id"]}.${headers["webhook-timestamp"]}.${body}`);
    assert.equal(headers["webhook-signature"], `v1,${mac.digest("base64")}`);
    return headers;
  }
  const tab = await t.tab(cluster);
  await tab.goto("/rules");
  await tab.button("Create rule").click();
  await tab.field("Name").fill("notify");
  await tab.field("Source topic").fill("Orders");
  await tab.field("Target").selectOption("An HTTP endpoint");
  await tab.field("URL").fill(endpoint.url);
  await open(tab, "Headers and secrets");
  await tab.field("Secret headers").fill('{"Authorization":"Bearer opensesame"}');
  await tab.button("Create rule").click();
  const first = await takeIssued(tab);
  assert.ok(!(await tab.page.content()).includes("opensesame"));
  assert.equal((await nextCall(first)).authorization, "Bearer opensesame");

  await tab.button("Edit").click();
  await tab.field("Replace the signing secret").check();
  await tab.button("Save").click();
  const second = await takeIssued(tab);
  assert.notEqual(second, first);
  assert.equal((await nextCall(second)).authorization, "Bearer opensesame");

  await tab.button("Edit").click();
  await open(tab, "Headers and secrets");
  await tab.field("Remove: Secret headers").check();
  await tab.button("Save").click();
  await fact(tab, "Secret headers").waitFor({ state: "detached" });
  assert.equal((await nextCall(second)).authorization, undefined);
});

test("creates_renews_and_revokes_a_webhook", async (t) => {
  const cluster = await startCluster(t, "secure", "Pushes");
  const accepts = async (url) => (await fetch(url, { method: "POST", body: "push" })).ok;
  const tab = await t.tab(cluster);
  await tab.goto("/webhooks");
  await tab.button("Create webhook").click();
  await tab.field("Name").fill("git");
  await tab.field("Topic").fill("Pushes");
  await tab.button("Create webhook").click();
  const first = await takeIssued(tab);
  assert.ok(await accepts(first));
  await fact(tab, "Accepted calls").getByText("1", { exact: true }).waitFor();

  await tab.button("Edit").click();
  await tab.field("Replace the token").check();
  await tab.button("Save").click();
  const second = await takeIssued(tab);
  assert.deepEqual([await accepts(first), await accepts(second)], [false, true]);
  await confirm(tab, "Revoke", "git");
  await tab.sees("No webhooks");
  assert.ok(!(await accepts(second)));
});

test("creates_changes_pauses_and_deletes_a_mirror", async (t) => {
  const [source, cluster] = [await startSource(t, "secure"), await startCluster(t, "open")];
  const tab = await t.tab(cluster);
  await tab.goto("/mirrors");
  await tab.button("Create mirror").click();
  await tab.field("Name").fill("old");
  await tab.field("Source name servers").fill(source.namesrv);
  await tab.field("Topics").fill("Leg*");
  await tab.button("Create mirror").click();
  await tab.sees("Created old");
  await tab.sees("It is not safe to cut over yet");

  await tab.button("Edit").click();
  await open(tab, "Credentials and TLS");
  await tab.field("User at the source").fill(source.superUser.name);
  await tab.field("Password at the source").fill(source.superUser.password);
  await tab.button("Save").click();
  await fact(tab, "Copied").getByText("1", { exact: true }).waitFor();
  await tab.row("Legacy").first().waitFor();
  await tab.row("old-billing").waitFor();
  assert.ok(!(await tab.page.content()).includes(source.superUser.password));

  await confirm(tab, "Pause");
  await tab.goto("/mirrors");
  await tab.row("old").getByText("Paused", { exact: true }).waitFor();
  await tab.goto("/mirrors/old");
  await confirm(tab, "Delete", "old");
  await waitForEqual(async () => (await cluster.admin("mirror", "list")).mirrors, []);
});

/** Returns a cluster with each kind of definition, and the names of their pages. */
async function startScenario(t) {
  const source = await startSource(t, "open");
  const cluster = await startCluster(t, "secure", "Orders", "Invoices");
  const broken = await startEndpoint(503);
  const rule = (name, ...options) =>
    cluster.admin("rule", "create", name, "--topic", "Orders", ...options);
  await addUsers(cluster);
  await cluster.admin(
    "mirror",
    "create",
    "old",
    "--source-namesrv",
    source.namesrv,
    "--topics",
    "Leg*",
  );
  await rule(
    "paid",
    "--target-topic",
    "Invoices",
    "--template",
    HOSTILE,
    "--template-type",
    "text",
  );
  await rule("notify", "--url", broken.url, "--secret-headers", '{"Authorization":"x"}');
  await rule("big", "--target-topic", "Invoices", "--sql", "amount > 100", "--paused");
  await cluster.admin("webhook", "create", "git", "--topic", "Orders", "--tag", HOSTILE);
  for (let i = 0; i < 6; i++) await cluster.admin("message", "send", "Orders", "{}");
  await statusWhen(cluster, "rule", "notify", ({ reason }) => reason);
  await statusWhen(cluster, "mirror", "old", ({ groupStatus }) => groupStatus.length);
  cluster.ids = {};
  cluster.morePages = {
    mirror: "/mirrors/old",
    "rule-failing": "/rules/notify",
    "rule-hostile": "/rules/paid",
    "rule-paused": "/rules/big",
    webhook: "/webhooks/git",
  };
  return { cluster, names: ["mirrors", "rules", "webhooks", ...Object.keys(cluster.morePages)] };
}

test("pass_the_checks_of_every_page", async (t) => {
  const { accessibilityFindings, alerts, placeholders, sidewaysScrolling } = checks;
  const { cluster, names } = await startScenario(t);
  async function tour(options, own, onlyPages = []) {
    const tab = await t.tab(cluster, options);
    const methods = new Set();
    tab.page.on("request", (request) => {
      if (!request.url().includes("dryRun=true")) methods.add(request.method());
    });
    const dialogs = [alerts, placeholders, ...own];
    const count = await checkPages(tab, { names, pages: [...dialogs, ...onlyPages], dialogs });
    assert.deepEqual([...methods], ["GET"]);
    await tab.close();
    return count;
  }
  const light = [accessibilityFindings, sidewaysScrolling, checks.keyboardObstacles];
  assert.ok((await tour({}, light, [checks.failingCommands])) >= 13);
  await tour({ theme: "dark", locale: "zh-CN" }, [accessibilityFindings, checks.untranslated]);
  await tour({ width: 360 }, [sidewaysScrolling]);
  assert.equal(await tour({ user: READER }, [checks.changingButtons]), 0);
});

test("repairs_a_definition_that_one_broker_lacks", async (t) => {
  const cluster = await t.emptyCluster("open", ["shards=2"]);
  const queues = async () => (await cluster.admin("topic", "describe", "TBW102")).queues;
  await waitFor(
    "both shards",
    async () => new Set((await queues()).map((queue) => queue.brokerName)).size === 2,
  );
  await cluster.createTopic("Pushes");
  await cluster.admin("webhook", "create", "git", "--topic", "Pushes", "-b", cluster.broker);
  const tab = await t.tab(cluster);
  await tab.goto("/webhooks/git");
  await tab.sees("missing on");
  await confirm(tab, "Repair");
  await tab.button("Repair").waitFor({ state: "detached" });
  assert.equal((await cluster.admin("webhook", "status", "git")).outOfSync, null);
});

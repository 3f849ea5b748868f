// Connections, running info, quotas, resources and definitions, for an operator and for a tenant.
import assert from "node:assert/strict";
import fs from "node:fs";
import * as checks from "./harness/checks.mjs";
import { GrpcClient, RemotingClient } from "./harness/clients.mjs";
import { test } from "./harness/suite.mjs";
import { waitFor, waitForEqual } from "./harness/wait.mjs";

const { accessibilityFindings, alerts, placeholders, sidewaysScrolling, untranslated } = checks;
const TENANT = { name: "alpha", password: "alpha-secret" };

/** Also leaves a screenshot in the directory SCREENSHOTS, if that is set. */
async function expectSound(tab, name, ...more) {
  await tab.settle();
  const { SCREENSHOTS } = process.env;
  if (SCREENSHOTS) await tab.page.screenshot({ path: `${SCREENSHOTS}/${name}.png` });
  for (const check of [alerts, placeholders, accessibilityFindings, sidewaysScrolling, ...more]) {
    assert.deepEqual(await check(tab), [], `${name}: ${check.name}`);
  }
}

/** The tenant has one topic, one group, and a client of each protocol; so has the Super user. */
async function withTenant(t, run) {
  const cluster = await t.emptyCluster("secure");
  for (const topic of ["alpha", "beta"]) {
    await cluster.createTopic(topic, 2);
    await cluster.admin("group", "create", `${topic}-g`);
  }
  await cluster.admin("user", "create", TENANT.name, "--password", TENANT.password);
  const entry = "--resources Topic:alpha,Group:alpha-g --actions Pub,Sub,Get,List,Update";
  await cluster.admin("acl", "create", TENANT.name, ...entry.split(" "), "--decision", "Allow");
  const env = {
    ...cluster.env,
    SKYLARK_ACCESS_KEY: TENANT.name,
    SKYLARK_SECRET_KEY: TENANT.password,
  };
  const grpc = new GrpcClient(cluster.grpcEndpoint, cluster.directory, env);
  const remoting = new RemotingClient(cluster.namesrv, cluster.directory, env);
  try {
    await Promise.all([
      remoting.join("alpha-g", "alpha", "alpha-1"),
      grpc.send("alpha", "stall"),
      cluster.remoting.join("beta-g", "beta", "beta-1"),
      cluster.grpc.send("beta", "hello"),
    ]);
    await run(cluster, remoting);
  } finally {
    grpc.stop();
    remoting.stop();
  }
}

test("a_tenant_sees_and_closes_only_its_own_connections", (t) =>
  withTenant(t, async (cluster) => {
    const list = async (...words) =>
      (await cluster.admin("connection", "list", ...words)).connections;
    const operator = await t.tab(cluster);
    await operator.goto("/connections");
    await operator.row("beta-1").waitFor();
    await expectSound(operator, "connections");
    const phone = await t.tab(cluster, {
      user: TENANT,
      width: 360,
      theme: "dark",
      locale: "zh-CN",
    });
    await phone.goto("/connections");
    await expectSound(phone, "connections-tenant-phone", untranslated);

    const tab = await t.tab(cluster, { user: TENANT });
    await tab.goto("/connections");
    assert.equal(await tab.row(cluster.superUser.name).count(), 0);
    for (const search of ["grpc", "alpha-1"]) {
      const [{ id, address }] = await list("--user", "alpha", "--search", search);
      await tab.button(`Disconnect ${address}`).click();
      await expectSound(tab, "connections-tenant-close");
      await tab.button("Disconnect").click();
      await tab.sees(`The connection from ${address} is closed.`);
      assert.ok((await list()).every((row) => row.id !== id));
    }
    await operator.goto("/audit");
    assert.equal(await operator.row("CLOSE_CONNECTION").filter({ hasText: "alpha" }).count(), 2);
  }));

/** A young Go consumer sends empty answers for some seconds. */
function clickUntil(tab, label, wanted) {
  return waitFor(String(wanted), async () => {
    await tab.button(label).click();
    await tab.settle();
    return wanted.count();
  });
}

test("a_tenant_opens_running_info_from_its_group_and_from_why", (t) =>
  withTenant(t, async (cluster) => {
    const [{ clientId }] = (await cluster.admin("group", "describe", "alpha-g")).members;
    const tab = await t.tab(cluster, { user: TENANT, height: 1000 });
    await tab.goto("/groups/alpha-g");
    await tab.button(`Running info ${clientId}`).click();
    await clickUntil(tab, "Refresh", tab.row(/^alphabroker-a · [01]1/));
    await expectSound(tab, "running-info");
    await tab.page.keyboard.press("Escape");
    await tab.button("Why? alpha-g").first().click();
    await expectSound(tab, "running-info-in-why");
    await tab.button("Running info").click();
    assert.equal(await tab.field("Consumer").inputValue(), clientId);
    await clickUntil(tab, "Show threads", tab.page.getByText(/goroutine \d+/));
    await expectSound(tab, "running-info-threads");

    const phone = await t.tab(cluster, { width: 360, theme: "dark", locale: "zh-CN" });
    await phone.goto("/groups/alpha-g");
    await phone.button(/^运行信息/).click();
    await expectSound(phone, "running-info-phone", untranslated);
  }));

async function addQuota(tab, kind, values) {
  await tab.button("Add quota").click();
  await tab.field("Applies to").selectOption(kind);
  for (const [label, value] of Object.entries(values)) await tab.field(label).fill(value);
  await tab.button("Save").click();
  await tab.page.locator("dialog").waitFor({ state: "detached" });
}

test("an_operator_edits_quotas_and_a_tenant_sees_that_it_is_throttled", (t) =>
  withTenant(t, async (cluster, producer) => {
    const stored = async () =>
      (await cluster.admin("quota", "list", "--user", "alpha")).quotas.map((q) => [
        q.bytesIn,
        q.connections,
        q.topics,
      ]);
    const operator = await t.tab(cluster, { height: 1200 });
    await operator.goto("/quotas");
    await addQuota(operator, "user", { Name: "alpha", "Bytes in per second": "2K", Topics: "5" });
    await addQuota(operator, "topic", { Name: "beta", "Messages in per second": "500" });
    await addQuota(operator, "default-user", { Connections: "100", Groups: "10" });
    assert.deepEqual(await stored(), [[2048, null, 5]]);
    await operator.goto("/quotas");
    await operator.button("Edit quota: User alpha").click();
    assert.equal(await operator.field("Bytes in per second").inputValue(), "2K");
    await operator.field("Topics").fill("");
    await operator.field("Connections").fill("unlimited");
    await expectSound(operator, "quotas-edit");
    await operator.button("Save").click();
    await waitForEqual(stored, [[2048, -1, null]]);

    const tab = await t.tab(cluster, { user: TENANT, height: 1000 });
    const phone = await t.tab(cluster, {
      width: 360,
      height: 1400,
      theme: "dark",
      locale: "zh-CN",
    });
    await cluster.grpc.send("beta", "hello");
    await waitFor("throttling", async () => {
      await producer.send("alpha", "x".repeat(3000)).catch(() => "A refusal counts too.");
      await tab.goto("/quotas");
      return tab.row(/ThrottledBytes in.*of 2 KiB\/s/).count();
    });
    for (const other of [operator, phone]) await other.goto("/quotas");
    await expectSound(operator, "quotas");
    await expectSound(tab, "quotas-tenant", checks.changingButtons);
    await expectSound(phone, "quotas-phone", untranslated);
    assert.equal(await tab.row(/beta|administrator/).count(), 0);
    assert.ok(await operator.row("beta").count());

    await operator.button("Delete quota: User alpha").click();
    await operator.button("Delete").click();
    await waitForEqual(stored, []);
  }));

test("exports_definitions_and_imports_them_after_a_preview", async (t) => {
  const cluster = await t.emptyCluster("secure");
  const topics = async () => (await cluster.admin("topic", "list")).topics.map((row) => row.topic);
  await cluster.createTopic("Old");
  const tab = await t.tab(cluster, { height: 1000 });
  await tab.goto("/definitions");
  const [download] = await Promise.all([
    tab.page.waitForEvent("download"),
    tab.button("Download").click(),
  ]);
  const yaml = fs.readFileSync(await download.path(), "utf8");
  assert.equal(yaml, (await cluster.admin("cluster", "export")).yaml);
  await tab.page.locator("input[type=file]").setInputFiles(await download.path());
  await waitForEqual(() => tab.field("Definitions in YAML").inputValue(), yaml);
  await expectSound(tab, "definitions");
  await tab.button("Preview").click();
  await tab.sees("The cluster already matches the file.");
  await tab.page.keyboard.press("Escape");

  await tab.field("Definitions in YAML").fill(yaml.replace("name: Old", "name: New"));
  await tab.field(/^Delete what/).check();
  await tab.button("Preview").click();
  await tab.row(/^Delete.*Old/).waitFor();
  await expectSound(tab, "definitions-preview");
  await tab.button("Apply").click();
  await tab.settle();
  assert.deepEqual(await topics(), ["Old"]);
  await tab.page.setViewportSize({ width: 360, height: 800 });
  await tab.field("Delete them").check();
  await expectSound(tab, "definitions-preview-phone");
  await tab.button("Apply").click();
  await tab.sees("The definitions are imported.");
  assert.deepEqual(await topics(), ["New"]);
});

test("asks_before_an_import_takes_something_away", async (t) => {
  const cluster = await t.emptyCluster("secure");
  await cluster.admin("group", "create", "g", "--consumeMessageOrderly", "true");
  const tab = await t.tab(cluster, { height: 1000 });
  await tab.goto("/definitions");
  const text = "{groups: [{name: g}], topics: [{name: T, attributes: {reserve.time: -1}}]}";
  await tab.field("Definitions in YAML").fill(text);
  await tab.button("Preview").click();
  await tab.sees(/group g loses its FIFO order/);
  await tab.sees(/write forever/);
  await tab.button("Apply").click();
  await tab.settle();
  assert.match((await cluster.admin("cluster", "export")).yaml, /Orderly: true/);
  await tab.field("Change anyway").check();
  await tab.button("Apply").click();
  await tab.sees("The definitions are imported.");
});

test("shows_memory_and_io_beside_name_servers_and_proxies", async (t) => {
  const tab = await t.tab(await t.emptyCluster(), { height: 1100 });
  await tab.goto("/brokers");
  const figures = await tab.page.getByRole("table", { name: "Memory and I/O" }).innerText();
  assert.match(figures, /broker-a.* MiB\s+of [\d.]+ [MGT]iB.*%.*B\/s/s);
  for (const kind of ["Name server", "Proxy"]) await tab.row(kind).waitFor();
  await expectSound(tab, "broker-resources");
});

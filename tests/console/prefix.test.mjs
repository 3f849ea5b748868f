// The console below a path prefix, behind nginx.
import assert from "node:assert/strict";
import { alerts } from "./harness/checks.mjs";
import { startNginx } from "./harness/nginx.mjs";
import { test } from "./harness/suite.mjs";

const PREFIX = "/tools/mq";

async function logInAtDeepLink(tab, { name, password }) {
  await tab.goto(`${PREFIX}/messages?topic=Orders`);
  assert.equal(new URL(tab.page.url()).pathname, `${PREFIX}/login`);
  await tab.page.locator("[name=username]").fill(name);
  await tab.field("Password").fill(password);
  await tab.button("Log in").click();
  await tab.sees("This topic has no messages");
  const [cookie] = await tab.page.context().cookies();
  assert.equal(cookie.path, `${PREFIX}/api/v1`);
}

async function callNewWebhook(tab, base) {
  await tab.goto(`${PREFIX}/webhooks`);
  await tab.button("Create webhook").first().click();
  await tab.field("Name").fill("pushes");
  await tab.field("Topic").fill("Orders");
  await tab.button("Create webhook").click();
  const url = await tab.page.locator("dialog code", { hasText: "token=" }).innerText();
  assert.ok(url.startsWith(`${base}/api/v1/`), url);
  assert.ok((await fetch(url, { method: "POST", body: "pushed" })).ok);
}

async function visitEveryPage(tab, base) {
  await tab.goto(PREFIX);
  for (const link of await tab.page.locator(".sidebar nav a").all()) {
    await link.click();
    await tab.settle();
    assert.equal(tab.page.url(), await link.evaluate(({ href }) => href));
    assert.equal(await link.getAttribute("aria-current"), "page");
    assert.deepEqual(await alerts(tab), []);
    const urls = await tab.page
      .locator("a[href^='/']")
      .evaluateAll((all) => all.map((a) => a.href));
    for (const url of urls) assert.equal(url.lastIndexOf(PREFIX), base.indexOf(PREFIX), url);
  }
}

for (const [manner, slash] of [
  ["passes_it_on", ""],
  ["removes_it", "/"],
]) {
  test(`works_behind_a_proxy_that_${manner}`, async (t) => {
    const cluster = await t.emptyCluster("secure", [`consolePathPrefix=${PREFIX}${slash}`]);
    await cluster.createTopic("Orders");
    await cluster.createTopic("%DLQ%billing");
    const origin = await startNginx(cluster, PREFIX, cluster.url + slash);
    const base = origin + PREFIX;
    const tab = await t.tab({ url: origin });
    tab.page.on("request", (request) => {
      if (!/^data:/.test(request.url()) && !request.url().startsWith(base))
        tab.faults.push(`outside the prefix: ${request.url()}`);
    });
    await logInAtDeepLink(tab, cluster.superUser);
    await callNewWebhook(tab, base);
    await visitEveryPage(tab, base);

    await tab.goto(`${PREFIX}/topics/Orders`);
    await tab.row("pushed").getByRole("link").click();
    await tab.page.reload();
    const download = await tab.page.getByRole("link", { name: "Download" }).getAttribute("href");
    assert.equal(await (await tab.page.request.get(download)).text(), "pushed");
    const { servers } = await (await fetch(`${base}/api/v1/openapi.json`)).json();
    assert.ok((await tab.page.request.get(`${servers[0].url}/topics/%25DLQ%25billing`)).ok());

    await tab.page.getByRole("button", { name: "Log out" }).click();
    await tab.page.waitForURL(`${base}/login`);
    assert.deepEqual(await tab.page.context().cookies(), []);
  });
}

// A page of another origin cannot use the console, even in a browser that is logged in.
import assert from "node:assert/strict";
import { OTHER_NAME } from "./harness/browser.mjs";
import { servePages } from "./harness/other_site.mjs";
import { quickTest, test } from "./harness/suite.mjs";

/** Runs in the other origin's page. Returns the bodies that it could read. */
async function sendRequests(api) {
  const create = { method: "POST", body: '{"topic":"Forged"}' };
  const json = { headers: { "Content-Type": "application/json" } };
  const requests = [
    ["/topics", { ...create, mode: "no-cors" }],
    ["/topics", { ...create, ...json }],
    ["/topics/Target/messages", { method: "POST", body: "forged", mode: "no-cors" }],
    ["/topics/Target", { method: "PATCH", body: '{"queues":9}', ...json }],
    ["/topics/Target", { method: "DELETE" }],
    ["/topics", {}],
  ];
  const bodies = [];
  for (const [path, options] of requests) {
    const response = await fetch(api + path, { credentials: "include", ...options }).catch(
      () => null,
    );
    if (response && response.type !== "opaque") bodies.push(await response.text());
  }
  return bodies;
}

async function isRefused(t, cluster) {
  await cluster.createTopic("Target");
  const tab = await t.tab(cluster);
  const api = `${cluster.url}/api/v1`;
  const site = await servePages({
    "/": `<form method="post" enctype="text/plain" action="${api}/topics/Target/messages">
      <input name="forged" value="yes"><button>Send</button></form>`,
    "/frame": `<iframe src="${cluster.url}/topics"></iframe>`,
  });
  const messageCounts = async () =>
    (await cluster.admin("topic", "describe", "Target")).queues.map((queue) => queue.maxOffset);

  // Another port of the same host is the same site, so even a SameSite cookie is sent from it.
  for (const origin of [site.url, site.url.replace("127.0.0.1", "localhost")]) {
    const page = await tab.page.context().newPage();
    await page.goto(`${origin}/frame`);
    assert.ok(!page.frames()[1].url().startsWith(cluster.url), "the console is shown in a frame");
    await page.goto(origin);
    assert.deepEqual(await page.evaluate(sendRequests, api), []);
    const [response] = await Promise.all([page.waitForResponse(`${api}/**`), page.click("button")]);
    assert.equal(response.status(), 403);
    await page.close();
  }
  assert.deepEqual(await messageCounts(), [0]);
  assert.equal(await cluster.tryAdmin("topic", "describe", "Forged"), null);

  // The same request works from the console's own origin.
  await tab.goto("/topics");
  const send = (url) => fetch(url, { method: "POST", body: "own" }).then((answer) => answer.ok);
  assert.ok(await tab.page.evaluate(send, `${api}/topics/Target/messages`));
  assert.deepEqual(await messageCounts(), [1]);
}

quickTest("changes_nothing_without_authentication", async (t) => isRefused(t, await t.cluster()));

test("changes_nothing_for_a_logged_in_user", async (t) => isRefused(t, await t.cluster("secure")));

test("a_foreign_host_name_gets_neither_pages_nor_data", async (t) => {
  const cluster = await t.cluster();
  const page = await t.browser.newPage();
  for (const path of ["/", "/assets/app.js", "/api/v1/session", "/api/v1/topics"]) {
    const own = await page.goto(cluster.url + path);
    const foreign = await page.goto(cluster.url.replace("127.0.0.1", OTHER_NAME) + path);
    assert.deepEqual([own.status(), foreign.status()], [200, 403], path);
    assert.match(await foreign.text(), /consoleAllowedHosts/);
  }
  await page.close();
});

// Under such a name a page is not a secure context: no clipboard API and no Sec-Fetch-Site.
test("an_allowed_host_name_works", async (t) => {
  const cluster = await t.emptyCluster("secure", [`consoleAllowedHosts=${OTHER_NAME}`]);
  await cluster.createTopic("Named");
  const tab = await t.tab({ url: cluster.url.replace("127.0.0.1", OTHER_NAME) });
  await tab.goto("/topics");
  await tab.field("User name").fill(cluster.superUser.name);
  await tab.field("Password").fill(cluster.superUser.password);
  await tab.page.keyboard.press("Enter");
  await tab.row("Named").waitFor();
  assert.equal(await tab.page.evaluate(() => isSecureContext), false);
  await tab.button("Copy command").click();
  await tab.sees("Copied");
});

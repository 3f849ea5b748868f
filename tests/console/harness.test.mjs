// The guards and checks of the harness can fail: each is shown a page or command that is wrong.
import assert from "node:assert/strict";
import * as checks from "./harness/checks.mjs";
import { servePages } from "./harness/other_site.mjs";
import { HOSTILE } from "./harness/scenario.mjs";
import { quickTest, test } from "./harness/suite.mjs";
import { waitFor } from "./harness/wait.mjs";

quickTest("a_tab_records_each_kind_of_fault", async (t) => {
  const other = await servePages({});
  const wrongPages = {
    "page error": "<script>missing()</script>",
    "CSP violation": `<meta http-equiv="Content-Security-Policy" content="script-src 'none'">
      <script>1</script>`,
    "another origin": `<img src="${other.url}/pixel">`,
    "injected markup": `<p>${HOSTILE}</p>`,
    "native dialog": "<script>confirm()</script>",
  };
  const pages = {};
  const tab = await t.tab(await servePages(pages));
  for (const [fault, html] of Object.entries(wrongPages)) {
    pages["/"] = html;
    await tab.page.goto("/");
    await waitFor(fault, () => tab.faults.some((text) => text.includes(fault)));
  }
  await tab.close();
  tab.faults.length = 0;
});

test("the_browser_reaches_only_the_allowed_loopback_names", async (t) => {
  const site = await servePages({ "/": "<h1>Reached</h1>" });
  const page = await t.browser.newPage();
  await page.goto(site.url.replace("127.0.0.1", "localhost"));
  // Without the rule, Chromium itself resolves this name to loopback, and reaches the same server.
  await assert.rejects(page.goto(site.url.replace("127.0.0.1", "a.localhost")), /NOT_RESOLVED/);
  await page.close();
});

test("the_checks_find_what_is_wrong", async (t) => {
  const wrong = ["Lag -1", "NaN %", "undefined", "null", "[object Object]", "(-1)"];
  const right = ["parcel-1", "-12", "-1.5", "-1,200", "-1h", "nullable"];
  const lines = [...wrong, ...right].map((text) => `<div>${text}</div>`).join("");
  const html = `<h1>Wrong</h1>${lines}<button></button><p role="alert" style="width:500px">No</p>`;
  const tab = await t.tab(await servePages({ "/": html }), { width: 390 });
  await tab.goto("/");
  assert.deepEqual(await checks.placeholders(tab), wrong);
  assert.deepEqual(await checks.alerts(tab), ["No"]);
  assert.match((await checks.accessibilityFindings(tab)).join(), /button-name/);
  assert.match((await checks.sidewaysScrolling(tab)).join(), /^html is 508 px wide/);
});

test("the_shell_check_notices_other_effects", async (t) => {
  const cluster = await t.cluster();
  const list = "skylark admin topic list";
  assert.equal((await checks.runInShell(cluster, list)).status, 0);
  assert.equal((await checks.runInShell(cluster, `${list} --no-such-option`)).status, 2);
  for (const more of ['"$(>injected)"', "; other", `; ${list}`, "'"]) {
    await assert.rejects(checks.runInShell(cluster, `${list} ${more}`), /more or less/);
  }
});

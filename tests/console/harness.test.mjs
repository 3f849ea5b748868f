// The guards and checks of the harness can fail: each is shown a page or command that is wrong.
import assert from "node:assert/strict";
import * as checks from "./harness/checks.mjs";
import { servePages } from "./harness/other_site.mjs";
import { HOSTILE } from "./harness/scenario.mjs";
import { quickTest, test } from "./harness/suite.mjs";
import { checkPages } from "./harness/tour.mjs";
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

test("the_checks_of_controls_find_what_is_wrong", async (t) => {
  const html = `<meta charset="utf-8"><main><h1>Wrong</h1><button>Delete topic</button>
    <button tabindex="-1">跳过</button><button style="outline:none">隐藏</button>
    <span style="cursor:pointer">点击</span></main>`;
  const tab = await t.tab(await servePages({ "/": html }));
  await tab.goto("/");
  assert.deepEqual(await checks.changingButtons(tab), ["Delete topic"]);
  assert.deepEqual(await checks.untranslated(tab), ["Delete topic", "lang=null"]);
  assert.deepEqual(await checks.failingCommands(tab), ["no command is shown"]);
  assert.deepEqual(
    (await checks.keyboardObstacles(tab)).map((text) => text.replace(/<.*?>/g, "")),
    ["跳过 is skipped", "隐藏 hides its focus", "点击 is not a control"],
  );
});

test("the_tour_finds_faults_planted_in_the_console", async (t) => {
  const tab = await t.tab(await t.cluster(), { theme: "dark" });
  const change = (url, edit) =>
    tab.page.route(url, async (route) => {
      const response = await route.fetch();
      await route.fulfill({ response, body: edit(await response.text()) });
    });
  await change("**/assets/app.css", (css) => `${css} dialog h2 { color: #333 !important }`);
  await change("**/api/v1/groups?*", (json) =>
    json.replace("group list", "group lost").replace('"billing"', '"-1"'),
  );
  const pages = [checks.placeholders, checks.failingCommands];
  const options = { names: ["groups"], pages, dialogs: [checks.accessibilityFindings] };
  await assert.rejects(
    checkPages(tab, options),
    /placeholders: -1[^]*group lost.*status 2[^]*dialog of.*color-contrast/,
  );
  await tab.page.unrouteAll({ behavior: "ignoreErrors" });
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

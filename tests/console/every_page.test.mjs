// What must hold on every page.
import assert from "node:assert/strict";
import { gzipSync } from "node:zlib";
import * as checks from "./harness/checks.mjs";
import { HOSTILE, pagesOf, populate, READER } from "./harness/scenario.mjs";
import { heavyTest, quickTest, test } from "./harness/suite.mjs";
import { checkPages } from "./harness/tour.mjs";

const { accessibilityFindings, alerts, changingButtons, failingCommands } = checks;
const { keyboardObstacles, placeholders, sidewaysScrolling, untranslated } = checks;

/** Fewer dialogs than this mean that the tour has missed buttons. */
const MIN_DIALOGS = 15;

quickTest("main_pages_show_the_scenario", async (t) => {
  const tab = await t.tab(await t.cluster());
  const names = ["overview", "group-classes", "messages-hostile", "message-hostile", "clients"];
  await checkPages(tab, { names, pages: [alerts, placeholders, failingCommands] });
  assert.deepEqual(await accessibilityFindings(tab), []);
});

test("passes_axe_in_the_light_theme_and_suits_the_keyboard", async (t) => {
  const tab = await t.tab(await t.cluster("secure"));
  const all = [alerts, placeholders, accessibilityFindings, sidewaysScrolling, keyboardObstacles];
  assert.ok((await checkPages(tab, { pages: all, dialogs: all })) >= MIN_DIALOGS);
});

heavyTest("passes_axe_in_the_dark_theme_and_in_chinese", async (t) => {
  const tab = await t.tab(await t.cluster(), { theme: "dark", locale: "zh-CN" });
  const all = [alerts, placeholders, accessibilityFindings, untranslated];
  await checkPages(tab, { pages: all, dialogs: all });
});

test("fits_a_phone", async (t) => {
  const tab = await t.tab(await t.cluster("secure"), { width: 360 });
  await checkPages(tab, { pages: [sidewaysScrolling], dialogs: [sidewaysScrolling] });
});

test("offers_the_read_only_user_no_change", async (t) => {
  const cluster = await t.cluster("secure");
  const tab = await t.tab(cluster, { user: READER });
  const all = [changingButtons, placeholders, alerts];
  await checkPages(tab, { pages: all, dialogs: all });
  const superTab = await t.tab(cluster);
  await superTab.goto("/topics/Orders");
  assert.notDeepEqual(await changingButtons(superTab), []);
});

test("shows_commands_that_work_and_no_button_changes_anything_unasked", async (t) => {
  const cluster = await t.cluster("secure");
  const state = async () => {
    const { topics } = await cluster.admin("topic", "list", "--all");
    const { groups } = await cluster.admin("group", "list", "--all");
    const { queues } = await cluster.admin("group", "describe", "billing");
    const { queues: unused } = await cluster.admin("group", "describe", "archive");
    return {
      topics: topics.map(({ topic }) => topic).sort(),
      groups: groups.map(({ group }) => group).sort(),
      offsets: queues.map((queue) => [queue.brokerOffset, queue.consumerOffset]),
      unused,
    };
  };
  const before = await state();
  assert.ok(before.offsets.some(([stored, consumed]) => stored > consumed));
  const tab = await t.tab(cluster);
  const methods = new Set();
  tab.page.on("request", (request) => {
    if (!request.url().includes("dryRun=true")) methods.add(request.method());
  });
  const failingIfShown = async () =>
    (await checks.shownCommands(tab)).length ? failingCommands(tab) : [];
  await checkPages(tab, { pages: [failingCommands], dialogs: [failingIfShown] });
  assert.deepEqual([...methods], ["GET"]);
  assert.deepEqual(await state(), before);
});

test("keeps_markup_in_every_text_field_as_text", async (t) => {
  const cluster = await t.emptyCluster("secure");
  await populate(cluster);
  const tab = await t.tab(cluster);
  const typed = new Set();
  const answers = [];
  tab.page.on("response", (response) => {
    if (response.url().includes("/api/")) answers.push(response.json().catch(() => ({})));
  });

  /** The tab's guards notice markup that is parsed. */
  async function submitMarkup({ page }) {
    const scope = page.locator("dialog[open], main:not(body:has(dialog[open]) *)").last();
    await scope.locator("form details").evaluateAll((all) => all.map((one) => (one.open = true)));
    const kinds = "textarea, input:is(:not([type]), [type=text], [type=search], [type=password])";
    const fields = await scope.locator(`:is(${kinds}):enabled:not([readonly]):visible`).all();
    if (!fields.length) return [];
    for (const field of fields) {
      typed.add(await field.evaluate((input) => `${document.title} ${input.name}`));
      await field.fill(HOSTILE);
    }
    await scope.locator("form").evaluateAll((all) => all.map((form) => form.requestSubmit()));
    await tab.settle();
    const consent = page.getByRole("button", { name: "Change anyway" });
    if (await consent.count()) await consent.click().then(() => tab.settle());
    return placeholders(tab);
  }
  await checkPages(tab, { dialogs: [submitMarkup] });
  await checkPages(tab, { pages: [submitMarkup] });
  assert.ok(typed.size >= 30, `only ${typed.size} fields`);

  // Each command for these requests gives the markup to `skylark`, and does nothing else.
  const commands = new Set((await Promise.all(answers)).map(({ command }) => command));
  const withMarkup = [...commands].filter((command) => command?.includes("data-injected"));
  assert.ok(withMarkup.length >= 3, withMarkup.join("\n"));
  for (const command of withMarkup) {
    const { words } = await checks.runInShell(cluster, command);
    assert.ok(words.join(" ").includes(HOSTILE), command);
  }
});

test("explains_an_empty_cluster", async (t) => {
  const cluster = await t.emptyCluster();
  cluster.ids = {};
  const lists = Object.entries(pagesOf(cluster)).filter(([, url]) => /^\/[\w-]*$/.test(url));
  const names = lists.map(([name]) => name);
  await checkPages(await t.tab(cluster), { names, pages: [alerts, placeholders] });
});

quickTest("all_assets_are_under_500_kb_compressed", async (t) => {
  const cluster = await t.cluster();
  const tab = await t.tab(cluster);
  const responses = [];
  tab.page.on("response", (response) => responses.push(response));
  await tab.goto("/");
  const assets = responses.filter((response) => !response.url().includes("/api/"));
  assert.ok(assets.some((response) => response.url().includes("/assets/app.js")));
  let [compressed, transferred] = [0, 0];
  for (const response of assets) {
    compressed += gzipSync(await response.body()).length;
    transferred += (await response.request().sizes()).responseBodySize;
  }
  assert.ok(Math.max(compressed, transferred) < 500_000, `${compressed}, ${transferred} bytes`);
});

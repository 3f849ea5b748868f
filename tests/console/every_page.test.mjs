// What must hold on every page.
import assert from "node:assert/strict";
import { gzipSync } from "node:zlib";
import * as checks from "./harness/checks.mjs";
import { pagesOf, READER } from "./harness/scenario.mjs";
import { quickTest, test } from "./harness/suite.mjs";

const { accessibilityFindings, alerts, placeholders, sidewaysScrolling } = checks;

/** Visits the pages, and fails at the end with the findings of all of them. */
async function checkPages(tab, wanted, names = Object.keys(pagesOf(tab.cluster))) {
  const findings = [];
  for (const name of names) {
    await tab.goto(pagesOf(tab.cluster)[name]);
    for (const check of wanted) {
      findings.push(...(await check(tab)).map((text) => `${name}, ${check.name}: ${text}`));
    }
  }
  assert.ok(!findings.length, `\n${findings.join("\n")}`);
}

async function failingCommands(tab) {
  const commands = await checks.shownCommands(tab);
  const findings = commands.length ? [] : ["the page shows no command"];
  for (const command of commands) {
    // `top` would run until it is interrupted.
    const once = / top\b/.test(command) && !command.includes("--rounds") ? " --rounds 1" : "";
    const { status, output } = await checks.runInShell(tab.cluster, command + once);
    const isDiagnosis = / (doctor|replica status)\b/.test(command) && status === 1;
    if (status !== 0 && !isDiagnosis) findings.push(`${command}: status ${status}: ${output}`);
  }
  return findings;
}

async function changingButtons({ page }) {
  const name = /^(create|new|add|edit|delete|send|resend|reset|drop|cancel|resume|transfer|grant)/i;
  return page.getByRole("main").getByRole("button", { name }).allInnerTexts();
}

/** Headings, buttons, labels and navigation without a Chinese character, other than names. */
async function untranslated({ page }) {
  const parts = page.locator("nav a, main button, main label, main th, main h2");
  const texts = await parts.filter({ visible: true }).allInnerTexts();
  const isEnglish = (text) => /\b[A-Z][a-z]{2,}\b/.test(text) && !/\p{Script=Han}/u.test(text);
  const language = await page.locator("html").getAttribute("lang");
  return [...texts.filter(isEnglish), ...(language.startsWith("zh") ? [] : [`lang=${language}`])];
}

quickTest("main_pages_show_the_scenario", async (t) => {
  const tab = await t.tab(await t.cluster());
  const names = ["overview", "group-classes", "messages-hostile", "message-hostile", "clients"];
  await checkPages(tab, [alerts, placeholders, failingCommands], names);
  assert.deepEqual(await accessibilityFindings(tab), []);
});

test("shows_no_error_or_placeholder_and_passes_axe_in_the_light_theme", async (t) => {
  const tab = await t.tab(await t.cluster("secure"));
  await checkPages(tab, [alerts, placeholders, accessibilityFindings, sidewaysScrolling]);
});

test("passes_axe_in_the_dark_theme", async (t) => {
  const tab = await t.tab(await t.cluster(), { theme: "dark" });
  await checkPages(tab, [alerts, placeholders, accessibilityFindings]);
});

test("fits_a_phone", async (t) => {
  await checkPages(await t.tab(await t.cluster("secure"), { width: 390 }), [sidewaysScrolling]);
});

test("is_translated_into_chinese", async (t) => {
  const tab = await t.tab(await t.cluster("secure"), { locale: "zh-CN" });
  await checkPages(tab, [untranslated, placeholders, alerts]);
});

test("offers_the_read_only_user_no_change", async (t) => {
  const cluster = await t.cluster("secure");
  await checkPages(await t.tab(cluster, { user: READER }), [changingButtons, placeholders, alerts]);
  const superTab = await t.tab(cluster);
  await superTab.goto("/topics/Orders");
  assert.notDeepEqual(await changingButtons(superTab), []);
});

test("shows_commands_that_work_and_looking_changes_nothing", async (t) => {
  const cluster = await t.cluster("secure");
  const state = async () => {
    const { topics } = await cluster.admin("topic", "list", "--all");
    const { groups } = await cluster.admin("group", "list", "--all");
    const { queues } = await cluster.admin("group", "describe", "billing");
    const { queues: unused } = await cluster.admin("group", "describe", "archive");
    return {
      topics: topics.map(({ topic }) => topic).sort(),
      groups: groups.map(({ group }) => group).sort(),
      offsets: queues.map((queue) => [queue.brokerOffset, queue.consumerOffset, queue.inflight]),
      unused,
    };
  };
  const before = await state();
  assert.ok(before.offsets.some(([stored, consumed]) => stored > consumed));
  const tab = await t.tab(cluster);
  const methods = new Set();
  tab.page.on("request", (request) => methods.add(request.method()));
  await checkPages(tab, [failingCommands]);
  assert.deepEqual([...methods], ["GET"]);
  assert.deepEqual(await state(), before);
});

test("explains_an_empty_cluster", async (t) => {
  const cluster = await t.emptyCluster();
  cluster.ids = {};
  const lists = Object.entries(pagesOf(cluster)).filter(([, url]) => /^\/[\w-]*$/.test(url));
  const names = lists.map(([name]) => name);
  await checkPages(await t.tab(cluster), [alerts, placeholders, accessibilityFindings], names);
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

// What all pages share: navigation, themes, languages, the keyboard, loading and errors.
import assert from "node:assert/strict";
import { accessibilityFindings, alerts, shownCommands } from "./harness/checks.mjs";
import { HOSTILE } from "./harness/scenario.mjs";
import { test } from "./harness/suite.mjs";
import { waitFor, waitForEqual } from "./harness/wait.mjs";

const heading = (tab) => tab.page.locator("h1").innerText();
const navigation = (tab) => tab.page.getByRole("navigation", { name: "Main" });

function isDark({ page }) {
  return page.evaluate(() => {
    const [red] = getComputedStyle(document.body).color.match(/\d+/);
    return red > 128;
  });
}

/** Presses Tab until the control has the focus, which must be visible. */
async function tabTo({ page }, control) {
  await control.waitFor();
  for (let presses = 0; presses < 100; presses++) {
    if (await control.evaluate((element) => element === document.activeElement)) {
      const { outlineStyle, boxShadow } = await control.evaluate((element) => {
        const style = getComputedStyle(element);
        return { outlineStyle: style.outlineStyle, boxShadow: style.boxShadow };
      });
      assert.ok(outlineStyle !== "none" || boxShadow !== "none", `${control} hides its focus`);
      return;
    }
    await page.keyboard.press("Tab");
  }
  assert.fail(`the Tab key does not reach ${control}`);
}

test("each_link_has_its_own_url_and_title_and_back_works", async (t) => {
  const tab = await t.tab(await t.cluster());
  await tab.goto("/");
  const visited = [];
  for (const link of await navigation(tab).getByRole("link").all()) {
    await link.click();
    await tab.settle();
    assert.equal(await link.getAttribute("aria-current"), "page");
    assert.ok((await tab.page.title()).includes(await heading(tab)));
    visited.push(await heading(tab));
  }
  assert.equal(new Set(visited).size, 17);
  for (const title of visited.slice(0, -1).reverse()) {
    await tab.page.goBack();
    await waitForEqual(() => heading(tab), title);
  }
});

test("the_theme_follows_the_system_until_the_user_chooses", async (t) => {
  const tab = await t.tab(await t.cluster(), { theme: "dark" });
  await tab.goto("/");
  assert.ok(await isDark(tab));
  await tab.page.emulateMedia({ colorScheme: "light" });
  await waitForEqual(() => isDark(tab), false);
  await tab.page.getByLabel("Theme").selectOption("Dark");
  await waitForEqual(() => isDark(tab), true);
  await tab.goto("/topics");
  assert.ok(await isDark(tab));
});

test("the_chosen_language_stays", async (t) => {
  const tab = await t.tab(await t.cluster());
  await tab.goto("/topics");
  await tab.page.getByLabel("Language").selectOption("中文");
  await tab.page.getByRole("heading", { name: "主题", level: 1 }).waitFor();
  await tab.goto("/groups");
  assert.equal(await heading(tab), "消费组");
  await tab.page.getByLabel("语言").selectOption("English");
  await tab.page.getByRole("link", { name: "Dead letters" }).waitFor();
});

test("a_phone_reaches_the_pages_through_the_menu", async (t) => {
  const tab = await t.tab(await t.cluster(), { width: 390 });
  await tab.goto("/");
  assert.ok(await navigation(tab).isHidden());
  await tab.page.getByRole("button", { name: "Menu" }).click();
  assert.deepEqual(await accessibilityFindings(tab), []);
  await navigation(tab).getByRole("link", { name: "Groups" }).click();
  await tab.row("billing").waitFor();
  assert.ok(await navigation(tab).isHidden());
});

test("the_keyboard_alone_creates_finds_and_deletes_a_topic", async (t) => {
  const tab = await t.tab(await t.cluster());
  const { cluster, page } = tab;
  const activate = async (control) => {
    await tabTo(tab, control);
    await page.keyboard.press("Enter");
  };
  const focused = () => page.locator(":focus");
  await tab.goto("/");
  await page.keyboard.press("Tab");
  assert.equal(await focused().innerText(), "Skip to content");
  await activate(navigation(tab).getByRole("link", { name: "Topics" }));

  await activate(tab.button("Create topic"));
  await page.keyboard.press("Escape");
  await waitForEqual(() => focused().allInnerTexts(), ["Create topic"]);
  await page.keyboard.press("Enter");
  await page.keyboard.type("Typed\n");
  await page.getByRole("heading", { name: "Typed", level: 1 }).waitFor();
  assert.ok(await cluster.tryAdmin("topic", "describe", "Typed"));

  await activate(navigation(tab).getByRole("link", { name: "Topics" }));
  await tab.row("Orders").waitFor();
  await page.keyboard.type("/typed");
  await tab.row("Orders").waitFor({ state: "detached" });
  await activate(tab.row("Typed").getByRole("link", { name: "Typed", exact: true }));
  await activate(tab.button("Delete"));
  await page.keyboard.type("Typed\n");
  await waitForEqual(() => cluster.tryAdmin("topic", "describe", "Typed"), null);
});

test("the_command_can_be_copied", async (t) => {
  const tab = await t.tab(await t.cluster());
  await tab.page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await tab.goto("/topics/Orders");
  await tab.button("Copy command").first().click();
  const [command] = await shownCommands(tab);
  assert.match(command, /^skylark admin topic describe Orders/);
  await waitForEqual(() => tab.page.evaluate(() => navigator.clipboard.readText()), command);
});

test("wrong_addresses_are_explained_and_create_nothing", async (t) => {
  const tab = await t.tab(await t.cluster());
  await tab.goto("/no-such-page");
  assert.equal(await heading(tab), "Page not found");
  for (const base of ["/topics", "/groups", "/brokers", "/messages/Orders"]) {
    for (const name of ["Missing", encodeURIComponent(HOSTILE)]) {
      await tab.goto(`${base}/${name}`);
      assert.notDeepEqual(await alerts(tab), [], `${base}/${name}`);
    }
  }
  const { groups } = await tab.cluster.admin("group", "list");
  assert.ok(!groups.some(({ group }) => group === "Missing"));
  assert.equal(await tab.cluster.tryAdmin("topic", "describe", "Missing"), null);
});

test("loading_and_failing_are_shown_and_can_be_retried", async (t) => {
  const tab = await t.tab(await t.cluster());
  const held = [];
  await tab.page.route("**/api/v1/topics?*", (route) => held.push(route));
  await tab.page.goto("/topics");
  await tab.sees("Loading…");
  await (await waitFor("the request", () => held[0])).abort();
  await tab.sees("The console's server does not answer");
  assert.deepEqual(await accessibilityFindings(tab), []);
  await tab.button("Try again").click();
  await (await waitFor("the second request", () => held[1])).continue();
  await tab.row("Orders").waitFor();
  assert.deepEqual(await alerts(tab), []);
});

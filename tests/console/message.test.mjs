// One message's page: the views of its body, the download, sending again, and its story.
import assert from "node:assert/strict";
import fs from "node:fs";
import { BINARY_BODY, HOSTILE, LARGE_BODY } from "./harness/scenario.mjs";
import { test } from "./harness/suite.mjs";
import { waitForEqual } from "./harness/wait.mjs";

const MAX_ELEMENTS = 5000;
const MAX_TASK_MS = 2000;

const view = (tab, name) => tab.page.getByRole("group", { name, exact: true });
const choose = (tab, name) => tab.page.getByRole("tab", { name }).click();
const events = (tab, name) =>
  tab.page.getByRole("list", { name, exact: true }).locator("strong").allInnerTexts();

async function download({ page }) {
  const link = page.getByRole("link", { name: "Download" });
  const [file] = await Promise.all([page.waitForEvent("download"), link.click()]);
  return fs.readFileSync(await file.path());
}

async function openNew(t, topic, body, options) {
  const cluster = await t.cluster();
  await cluster.createTopic(topic);
  const id = await cluster.remoting.send(topic, body, options);
  const tab = await t.tab(cluster);
  await tab.goto(`/messages/${topic}/${id}`);
  return tab;
}

function longestTaskMs() {
  const observer = new PerformanceObserver(() => {});
  observer.observe({ type: "longtask", buffered: true });
  return Math.max(0, ...observer.takeRecords().map((task) => task.duration));
}

/**
 * Draws the page again, and returns a check that no task has blocked it since. A busy machine
 * stretches a task, so it counts for at most the CPU time of the page's thread.
 */
async function watchTasks(tab) {
  const url = tab.page.url();
  await tab.goto("/topics");
  const session = await tab.page.context().newCDPSession(tab.page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  await tab.follow(url);
  return async () => {
    const { metrics } = await session.send("Performance.getMetrics");
    const cpuMs = 1000 * metrics.find(({ name }) => name === "TaskDuration").value;
    const wallMs = await tab.page.evaluate(longestTaskMs);
    assert.ok(cpuMs > 0 && Math.min(cpuMs, wallMs) < MAX_TASK_MS, `${cpuMs}, ${wallMs} ms`);
  };
}

test("json_keeps_its_digits_order_and_duplicates", async (t) => {
  const body = String.raw` {"id":9007199254740993, "2":1.10,"id":[-1e400,{ },"\u4e2d\"]\\"],"n":null}`;
  const tab = await openNew(t, "Json", body);
  const lines = async () => (await view(tab, "JSON").innerText()).split("\n").join("|");
  const list = String.raw`[|-1e400|{}|"中\"]\\"|]`;
  assert.equal(await lines(), `{|"id": 9007199254740993|"2": 1.10|"id": ${list}|"n": null|}`);
  await view(tab, "JSON").locator("summary").nth(1).press("Enter");
  assert.match(await lines(), /"id": \[ … \]\|"n"/);
  await choose(tab, "Text");
  await tab.goto(tab.page.url());
  assert.equal(await view(tab, "Text").innerText(), body);
});

test("a_binary_body_opens_as_hex_and_downloads_unchanged", async (t) => {
  const cluster = await t.cluster();
  const tab = await t.tab(cluster);
  await tab.goto(`/messages/Uploads/${cluster.ids.binary}`);
  const rows = (await view(tab, "Hex").innerText()).split("\n");
  assert.equal(
    rows.map((row) => row.slice(10, 57).replaceAll(" ", "")).join(""),
    BINARY_BODY.toString("hex"),
  );
  assert.deepEqual(await download(tab), BINARY_BODY);
  await choose(tab, "Text");
  await tab.sees("not plain UTF-8 text");
});

test("a_4_mib_body_is_shown_in_parts_to_its_end", async (t) => {
  const cluster = await t.cluster();
  const tab = await t.tab(cluster);
  await tab.goto(`/messages/Uploads/${cluster.ids.large}`);
  const checkTasks = await watchTasks(tab);
  const items = () => view(tab, "JSON").getByText('"A-100"').count();
  assert.equal(await items(), 100);
  await tab.button("Show more").click();
  assert.equal(await items(), 200);
  for (const [name, end] of Object.entries({ Text: 'end of body!"]', Hex: "21 22 5d" })) {
    await choose(tab, name);
    await tab.field("Part").fill(await tab.field("Part").getAttribute("max"));
    await tab.field("Part").press("Enter");
    await tab.sees(end);
    assert.ok((await tab.page.locator("*").count()) < MAX_ELEMENTS);
  }
  await checkTasks();
  assert.ok((await download(tab)).equals(Buffer.from(LARGE_BODY)));
});

test("deep_json_and_a_huge_string_do_not_block_the_page", async (t) => {
  const depth = 1_000_000;
  const body = `["${"x".repeat(depth)}",${"[".repeat(depth)}${"]".repeat(depth)}]`;
  const tab = await openNew(t, "Deep", body);
  const checkTasks = await watchTasks(tab);
  await tab.sees("more characters in the text view");
  assert.ok((await tab.page.locator("*").count()) < MAX_ELEMENTS);
  await checkTasks();
});

test("text_parts_split_no_character", async (t) => {
  const body = "消息".repeat(8000);
  const tab = await openNew(t, "Chinese", body);
  const first = await view(tab, "Text").innerText();
  await tab.button("Next part").click();
  assert.equal(first + (await view(tab, "Text").innerText()), body);
});

test("sends_a_copy_after_asking", async (t) => {
  const options = { tag: HOSTILE, keys: [HOSTILE], properties: { [HOSTILE]: HOSTILE } };
  const tab = await openNew(t, "Again", HOSTILE, options);
  const properties = tab.page.getByRole("region", { name: "Properties" });
  assert.equal(await properties.getByRole("term").filter({ hasText: HOSTILE }).count(), 1);
  const stored = async () => {
    const { messages } = await tab.cluster.admin("message", "browse", "Again");
    return messages.map((message) => [message.preview, message.tags]);
  };
  const copy = [HOSTILE, HOSTILE];
  await tab.button("Send again").click();
  await tab.button("Cancel").click();
  assert.deepEqual(await stored(), [copy]);
  await tab.button("Send again").click();
  await tab.button("Send again").click();
  await tab.sees("Sent again as");
  assert.deepEqual(await stored(), [copy, copy]);

  await tab.cluster.admin("topic", "update", "Again", "--perm", "R");
  await tab.button("Send again").click();
  await tab.button("Send again").click();
  await tab.button("Why? Again").click();
  await tab.sees("is not writable");
  assert.deepEqual(await stored(), [copy, copy]);
});

test("tells_each_kind_of_story", async (t) => {
  const cluster = await t.cluster();
  const { ids } = cluster;
  const tab = await t.tab(cluster);
  const stories = [
    [`Orders/${ids.filtered}`, "Story in big-orders", ["Filtered out"]],
    [`Orders/${ids.order}`, "Story in big-orders", ["Consumed"]],
    [`Emails/${ids.deadLetter}`, "Story in mailer", ["Retried", "Dead-lettered"]],
    [`Reminders/${ids.due}`, "Story", ["Sent", "Delayed", "Due"]],
    [`Reminders/${ids.delayed}`, "Story", ["Sent", "Delayed"]],
    [`Payments/${ids.committed}`, "Story", ["Half message", "Committed"]],
    [`Payments/${ids.rolledBack}`, "Story", ["Half message", "Rolled back"]],
  ];
  for (const [message, list, wanted] of stories) {
    await tab.goto(`/messages/${message}`);
    const told = await events(tab, list);
    assert.deepEqual(
      told.filter((event) => wanted.includes(event)),
      wanted,
      `${message}: ${told}`,
    );
  }
  await tab.goto(`/messages/Orders/${"0".repeat(34)}`);
  await tab.sees("Not found");
});

test("names_the_clause_and_narrows_the_story_to_a_group", async (t) => {
  const cluster = await t.cluster();
  const tab = await t.tab(cluster);
  await tab.goto(`/messages/Orders/${cluster.ids.filtered}?group=billing`);
  const groups = () => tab.page.locator(".story-group h3").allInnerTexts();
  assert.deepEqual(await groups(), ["billing"]);
  await tab.field("Only this group").fill(HOSTILE);
  await tab.button("Show").click();
  await tab.page.getByRole("alert").waitFor();
  await tab.field("Only this group").fill("big-orders");
  await tab.button("Show").click();
  await waitForEqual(groups, ["big-orders"]);
  assert.match(await view(tab, "big-orders").innerText(), /amount > 100/);
  await view(tab, "big-orders").getByRole("button", { name: "Why?" }).click();
  await tab.page.getByRole("dialog").getByText("amount > 100").first().waitFor();
});

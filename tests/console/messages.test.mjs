// The message browser: searches, filters, pages and the live tail.
import assert from "node:assert/strict";
import { shownCommands, sidewaysScrolling } from "./harness/checks.mjs";
import { HOSTILE, range } from "./harness/scenario.mjs";
import { execute } from "./harness/setup.mjs";
import { quickTest, test } from "./harness/suite.mjs";
import { waitFor, waitForEqual } from "./harness/wait.mjs";

const bodies = (tab) => tab.page.locator("tbody .fill").allInnerTexts();
const ids = (tab) => tab.page.locator("tbody .message-id").allInnerTexts();

async function search(tab, mode, fields) {
  await tab.field("Find by").selectOption(mode);
  for (const [label, value] of Object.entries(fields)) await tab.field(label).fill(String(value));
  await tab.button("Search").click();
  await tab.settle();
}

async function turnPage(tab, name) {
  await tab.button(name).click();
  await tab.settle();
}

quickTest("finds_messages_by_key_id_tag_and_sql", async (t) => {
  const cluster = await t.cluster();
  const { orders } = cluster.ids;
  const tab = await t.tab(cluster);
  await tab.goto("/messages");
  await tab.row("Orders").getByRole("link").click();
  await search(tab, "key", { Keys: "order-1007" });
  assert.deepEqual(await ids(tab), [orders[7]]);
  await search(tab, "id", { "Message ID": orders[8] });
  assert.deepEqual(await ids(tab), [orders[8]]);

  await search(tab, "newest", { "SQL92 filter": "amount > 100 AND region = 'eu'" });
  const wanted = [9, 39, 69, 99].map((number) => orders[number]).sort();
  assert.deepEqual((await ids(tab)).sort(), wanted);
  await tab.goto(tab.page.url());
  assert.deepEqual((await ids(tab)).sort(), wanted);

  await search(tab, "newest", { "SQL92 filter": "", "Tag filter": "paid" });
  const paid = await ids(tab);
  assert.equal(paid.filter((id) => orders.indexOf(id) % 2 === 1).length, 50);
  assert.match((await shownCommands(tab))[0], /message browse Orders .*--tags paid/);
});

test("pages_through_every_message_once_in_both_directions", async (t) => {
  const cluster = await t.cluster();
  const tab = await t.tab(cluster);
  for (const start of ["", "&from=1000"]) {
    await tab.goto(`/messages?topic=Orders${start}`);
    const pages = [await ids(tab)];
    while (await tab.button("Next page").isEnabled()) {
      await turnPage(tab, "Next page");
      pages.push(await ids(tab));
    }
    assert.deepEqual(pages.flat().sort(), [...cluster.ids.orders].sort());
    await turnPage(tab, "Previous page");
    assert.deepEqual(await ids(tab), pages.at(-2));
  }
});

test("finds_messages_by_offset_and_time", async (t) => {
  const cluster = await t.cluster();
  await cluster.createTopic("Positions");
  for (const body of ["a", "b", "c"]) await cluster.remoting.send("Positions", body);
  const tab = await t.tab(cluster);
  await tab.goto("/messages?topic=Positions");
  assert.deepEqual(await bodies(tab), ["c", "b", "a"]);
  await search(tab, "offset", { Queue: 0, Offset: 1 });
  assert.deepEqual(await bodies(tab), ["b", "c"]);

  const minutes = (count) => new Date(Date.now() + count * 60_000).toISOString().slice(0, 16);
  await search(tab, "time", { From: minutes(-10), To: minutes(10) });
  assert.deepEqual(await bodies(tab), ["a", "b", "c"]);
  await search(tab, "time", { From: minutes(-10), To: minutes(-5) });
  await tab.sees("No message matches");
  await search(tab, "time", { From: minutes(5), To: minutes(-5) });
  await tab.sees("The end of the time range is before its start.");
});

test("explains_bad_input_and_keeps_markup_as_text", async (t) => {
  const cluster = await t.cluster();
  const tab = await t.tab(cluster);
  await tab.goto("/messages?topic=Uploads");
  await search(tab, "key", { Keys: HOSTILE });
  assert.deepEqual(await ids(tab), [cluster.ids.hostile]);
  await search(tab, "newest", { "Tag filter": HOSTILE });
  assert.deepEqual(await ids(tab), [cluster.ids.hostile]);
  await tab.button(`Show body of ${cluster.ids.hostile}`).click();
  const body = tab.page.getByRole("group", { name: "Text", exact: true });
  assert.ok((await body.innerText()).endsWith(`</script>\n${HOSTILE}`));

  const refused = [
    ["newest", { "Tag filter": "", "SQL92 filter": HOSTILE }],
    ["offset", { "SQL92 filter": "", Offset: 0, "Broker name": HOSTILE }],
    ["id", { "Message ID": HOSTILE, Topic: HOSTILE }],
  ];
  for (const [mode, fields] of refused) {
    await search(tab, mode, fields);
    assert.equal(await tab.page.getByRole("alert").count(), 1, mode);
  }
});

test("long_words_and_bidirectional_controls_leave_the_layout_alone", async (t) => {
  const cluster = await t.cluster();
  await cluster.createTopic("Awkward");
  const word = `\u202e${"W".repeat(3000)}`;
  const options = { tag: word, keys: [word], properties: { [word]: word } };
  const id = await cluster.remoting.send("Awkward", word, options);
  for (const width of [390, 1280]) {
    const tab = await t.tab(cluster, { width });
    for (const url of ["/messages?topic=Awkward", `/messages/Awkward/${id}`]) {
      await tab.goto(url);
      await tab.sees("⟨U+202E⟩WWW");
      assert.ok(!(await tab.page.locator("main").innerText()).includes("\u202e"));
      assert.deepEqual(await sidewaysScrolling(tab), []);
    }
  }
});

test("the_live_tail_filters_pauses_and_keeps_200_rows", async (t) => {
  const cluster = await t.cluster();
  await cluster.createTopic("Tail");
  const send = (body, tag = "wanted") => cluster.remoting.send("Tail", body, { tag });
  const tab = await t.tab(cluster);
  await tab.goto("/messages?topic=Tail");
  await tab.sees("This topic has no messages");
  await tab.field("Tag filter").fill("wanted");
  await tab.button("Live tail").click();
  await tab.sees("Waiting for messages");
  await send("one");
  await send("hidden", "other");
  await send("two");
  await waitForEqual(() => bodies(tab), ["two", "one"]);

  await tab.page.clock.install();
  await tab.button("Pause").click();
  await tab.sees("Paused");
  await send("three");
  for (let second = 0; second < 3; second++) {
    await tab.page.clock.runFor(1000);
    await tab.settle();
  }
  assert.deepEqual(await bodies(tab), ["two", "one"]);
  await tab.button("Continue").click();
  await waitForEqual(() => bodies(tab), ["three", "two", "one"]);

  for (const number of range(250)) await send(`burst ${number}`);
  await waitFor("the last message", async () => (await bodies(tab))[0] === "burst 249");
  const newest = range(200).map((number) => `burst ${249 - number}`);
  assert.deepEqual(await bodies(tab), newest);
  await tab.sees("253 new");
  await tab.button("Clear").click();
  assert.deepEqual(await bodies(tab), []);
  await tab.page.getByRole("link", { name: "Stop" }).click();
  await tab.sees("50 on this page");
});

test("skips_ahead_in_the_tail_and_searches_on_in_a_long_topic", async (t) => {
  const cluster = await t.cluster();
  await cluster.createTopic("Long");
  await cluster.remoting.send("Long", "needle", { tag: "rare" });
  const tab = await t.tab(cluster);
  await tab.goto("/messages?topic=Long&live=true");
  await tab.button("Pause").click();
  // One request scans at most 20,000 messages.
  const flood = ["bench", "produce", "--topic", "Long", "--count", "21000", "--size", "24"];
  await execute(cluster.binary, [...flood, "-n", cluster.namesrv], { env: cluster.env });
  await cluster.remoting.send("Long", "newest");
  await tab.button("Continue").click();
  await tab.button("Skip to newest").click();
  await waitForEqual(async () => (await bodies(tab))[0], "newest");

  await search(tab, "newest", { "Tag filter": "rare" });
  await tab.button("Keep searching").click();
  await waitForEqual(() => bodies(tab), ["needle"]);
});

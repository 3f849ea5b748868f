// Delayed messages and open transactions.
import assert from "node:assert/strict";
import { HOSTILE } from "./harness/scenario.mjs";
import { test } from "./harness/suite.mjs";
import { waitFor, waitForEqual } from "./harness/wait.mjs";

const HOUR_MS = 3600_000;

test("cancels_one_delayed_message_after_asking", async (t) => {
  const cluster = await t.cluster();
  await cluster.createTopic("Later", 1, "--type", "DELAY");
  const send = (options) => cluster.grpc.send("Later", "Wake up", { delayMs: HOUR_MS, ...options });
  const [doomed, kept] = [await send({ tag: HOSTILE, keys: [HOSTILE] }), await send()];
  const waiting = async () =>
    (await cluster.admin("timer", "show", "--topic", "Later")).messages.map(({ msgId }) => msgId);
  await waitForEqual(async () => (await waiting()).length, 2);
  const tab = await t.tab(cluster);
  await tab.goto("/delayed?tab=topics");
  await tab.row("Later").getByRole("link").click();
  await waitForEqual(() => tab.row("").count(), 2);
  await tab.row(HOSTILE).getByRole("button", { name: "Cancel delivery" }).click();
  assert.equal((await waiting()).length, 2);
  await tab.button("Cancel delivery").click();
  await tab.sees("The delivery is cancelled.");
  await waitForEqual(() => tab.row("").count(), 1);
  assert.deepEqual(await waiting(), [kept]);
  await tab.button(`Show body of ${kept}`).click();
  await tab.sees("Wake up");

  await tab.field("Topic").fill(HOSTILE);
  await tab.button("Show").click();
  await tab.page.getByRole("alert").waitFor();
  await tab.goto(`/messages/Later/${doomed}`);
  await tab.sees("This message is not in its topic");
  assert.equal(await tab.button("Send again").count(), 0);
  await tab.page
    .getByRole("list", { name: "Story" })
    .getByText("Cancelled", { exact: true })
    .waitFor();
});

test("says_why_a_delayed_message_cannot_be_cancelled", async (t) => {
  const cluster = await t.emptyCluster("open", ["recallMessageEnable=false"]);
  await cluster.createTopic("Later", 1, "--type", "DELAY");
  await cluster.grpc.send("Later", "x", { delayMs: HOUR_MS });
  await waitForEqual(async () => (await cluster.admin("timer", "show")).messages.length, 1);
  const tab = await t.tab(cluster);
  await tab.goto("/delayed");
  await tab.sees("recallMessageEnable=true");
  assert.equal(await tab.button(/^Cancel delivery/).count(), 0);
});

test("resumes_exhausted_and_open_transactions", async (t) => {
  const settings = [
    "transactionTimeOut=100",
    "transactionCheckInterval=100",
    "transactionCheckMax=1",
  ];
  const cluster = await t.emptyCluster("open", settings);
  const configure = (key, value) => cluster.admin("broker", "config", "set", key, value);
  const open = async () => (await cluster.admin("transaction", "list")).transactions;
  const tab = await t.tab(cluster);
  await tab.goto("/transactions");
  await tab.page.getByRole("link", { name: "Out of checks" }).click();
  await tab.sees("No transaction has run out of checks");

  await cluster.createTopic("Undecided", 1, "--type", "TRANSACTION");
  const id = await cluster.grpc.send("Undecided", HOSTILE, { transaction: "open" });
  const exhausted = () => cluster.tryAdmin("message", "browse", "TRANS_CHECK_MAX_TIME_TOPIC");
  await waitFor("the last check", async () => (await exhausted())?.messages.length);
  await configure("transactionCheckInterval", HOUR_MS);
  await configure("transactionCheckMax", 1000);
  assert.deepEqual(await open(), []);
  await tab.button("Search").click();
  await tab.page.getByRole("link", { name: id }).click();
  await tab.button("Resume checks").click();
  await tab.button("Resume checks").click();
  await tab.sees("The transaction checks start again.");
  const before = await waitFor("the open transaction", async () => (await open())[0]);
  assert.equal(before.uniqKey, id);

  await tab.goto("/transactions");
  await tab.button(`Why? ${id}`).click();
  await tab.page
    .getByRole("dialog")
    .getByText(/half message|transaction/)
    .first()
    .waitFor();
  await tab.page.keyboard.press("Escape");
  await tab.button(`Resume checks ${id}`).click();
  await tab.button("Resume checks").click();
  await tab.sees("The transaction checks start again.");
  const isRenewed = (row) => row.commitLogOffset > before.commitLogOffset;
  await waitForEqual(async () => (await open()).map(isRenewed), [true]);
});

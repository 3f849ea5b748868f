// Logging in and out, and what the brokers then allow.
import assert from "node:assert/strict";
import { accessibilityFindings, alerts, sidewaysScrolling } from "./harness/checks.mjs";
import { servePages } from "./harness/other_site.mjs";
import { HOSTILE, READER } from "./harness/scenario.mjs";
import { quickTest, test } from "./harness/suite.mjs";

async function submitLogin(tab, { name, password }) {
  await tab.field("User name").fill(name);
  await tab.field("Password").fill(password);
  await tab.page.keyboard.press("Enter");
}

const logOutButton = (tab) => tab.page.getByRole("button", { name: "Log out" });

quickTest("leads_to_the_wanted_page_and_logout_ends_the_session", async (t) => {
  const cluster = await t.emptyCluster("secure");
  await cluster.createTopic("Secret");
  const tab = await t.tab(cluster, { user: null });
  await tab.goto("/topics?q=Sec");
  assert.equal(new URL(tab.page.url()).pathname, "/login");

  await submitLogin(tab, { name: cluster.superUser.name, password: "wrong" });
  await tab.sees("The user name or the password is wrong");
  assert.deepEqual(await tab.page.context().cookies(), []);

  await submitLogin(tab, cluster.superUser);
  await tab.row("Secret").waitFor();
  assert.equal(tab.page.url(), `${cluster.url}/topics?q=Sec`);
  const [cookie] = await tab.page.context().cookies();
  assert.deepEqual([cookie.httpOnly, cookie.sameSite], [true, "Strict"]);
  const stored = await tab.page.evaluate(() => JSON.stringify([localStorage, sessionStorage]));
  assert.ok(!(stored + cookie.value).includes(cluster.superUser.password));

  const headers = { Cookie: `${cookie.name}=${cookie.value}` };
  const statusWithCookie = async () =>
    (await fetch(`${cluster.url}/api/v1/topics`, { headers })).status;
  assert.equal(await statusWithCookie(), 200);
  await logOutButton(tab).click();
  await tab.field("Password").waitFor();
  assert.equal(await statusWithCookie(), 401);
});

test("is_accessible_and_keeps_markup_as_text", async (t) => {
  const cluster = await t.cluster("secure");
  for (const theme of ["light", "dark"]) {
    const tab = await t.tab(cluster, { user: null, theme, width: 390 });
    await tab.goto(`/login?next=${encodeURIComponent(HOSTILE)}`);
    await submitLogin(tab, { name: HOSTILE, password: HOSTILE });
    await tab.page.getByRole("alert").waitFor();
    assert.deepEqual(await accessibilityFindings(tab), []);
    assert.deepEqual(await sidewaysScrolling(tab), []);
  }
});

test("never_leads_to_another_origin", async (t) => {
  const { url } = await servePages({});
  const tab = await t.tab(await t.cluster("secure"));
  const host = new URL(url).host;
  for (const next of [url, `//${host}`, `/\\${host}`, `@${host}`, "javascript:alert(1)"]) {
    await tab.goto(`/login?next=${encodeURIComponent(next)}`);
    assert.equal(tab.page.url(), `${tab.cluster.url}/`);
  }
});

test("is_not_asked_for_without_authentication", async (t) => {
  const tab = await t.tab(await t.cluster());
  await tab.goto("/login");
  await tab.sees("Authentication is off");
  assert.equal(await logOutButton(tab).count(), 0);
});

test("is_asked_for_again_when_the_user_is_disabled", async (t) => {
  const cluster = await t.cluster("secure");
  const user = { name: "temporary", password: "temporary-secret" };
  await cluster.admin("user", "create", user.name, "--password", user.password, "--userType=Super");
  const tab = await t.tab(cluster, { user });
  // This page does not poll, so the click makes the first request that is refused.
  await tab.goto("/no-such-page");
  await cluster.admin("user", "update", user.name, "--userStatus", "disable");
  await tab.page.getByRole("link", { name: "Groups" }).click();
  await tab.field("Password").waitFor();
  assert.equal(new URL(tab.page.url()).searchParams.get("next"), "/groups");
});

test("the_read_only_user_cannot_change_anything_past_the_pages", async (t) => {
  const cluster = await t.cluster("secure");
  const tab = await t.tab(cluster, { user: READER });
  await tab.goto("/topics");
  await tab.sees("Read-only");
  await tab.row("Orders").waitFor();
  const changes = [
    ["POST", "/topics", { topic: "Refused" }],
    ["PATCH", "/topics/Orders", { queues: 9 }],
    ["DELETE", "/topics/Orders"],
    ["POST", "/topics/Orders/messages", {}],
    ["DELETE", "/groups/billing"],
    ["POST", "/groups/billing/offsets/Orders/reset", { to: "end" }],
    ["PATCH", `/users/${READER.name}`, { userType: "Super" }],
  ];
  for (const [method, path, data] of changes) {
    const response = await tab.page.request.fetch(`/api/v1${path}`, { method, data });
    assert.equal(response.status(), 403, `${method} ${path}: ${await response.text()}`);
  }
  assert.equal((await cluster.admin("group", "describe", "billing")).lag, 100);
});

test("a_refusal_names_the_missing_right", async (t) => {
  const user = { name: "shop", password: "shop-secret" };
  const tab = await t.tab(await t.cluster("secure"), { user });
  await tab.goto("/topics/Orders");
  assert.match((await alerts(tab)).join(), /Permission denied/);
  await tab.page.getByRole("alert").getByRole("button", { name: "Why?" }).first().click();
  assert.match(
    await tab.page.getByRole("dialog").innerText(),
    /shop has no permission to access Topic:Orders[^]*What to do/,
  );
});

// Users, permissions, "May this user…?" and the audit log.
import assert from "node:assert/strict";
import { HOSTILE, READER } from "./harness/scenario.mjs";
import { test } from "./harness/suite.mjs";
import { waitForEqual } from "./harness/wait.mjs";

async function logsIn(cluster, username, password) {
  const response = await fetch(`${cluster.url}/api/v1/session`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ username, password }),
  });
  return response.ok;
}

async function verdict(tab, action, resource) {
  await tab.field("Action").selectOption(action);
  await tab.field("Resource").fill(resource);
  await tab.button("Check").click();
  await tab.settle();
  return tab.page.locator(".view .notice-title").innerText();
}

test("creates_changes_and_deletes_a_user", async (t) => {
  const cluster = await t.cluster("secure");
  const name = `u${HOSTILE}`;
  const stored = async () => {
    const { users } = await cluster.admin("user", "list");
    return users.filter((user) => user.username === name).map((u) => [u.userType, u.userStatus]);
  };
  // In a lower window, each click would wait for the toasts that cover the last row.
  const tab = await t.tab(cluster, { height: 1400 });
  await tab.goto("/users");
  await tab.button("Create user").click();
  await tab.field("User name").fill(name);
  await tab.field("Password").fill(`secret${HOSTILE}`);
  await tab.button("Create user").click();
  await tab.row(name).waitFor();
  assert.deepEqual(await stored(), [["Normal", "enable"]]);
  assert.ok(await logsIn(cluster, name, `secret${HOSTILE}`));
  assert.ok(!(await tab.page.locator("body").innerText()).includes("secret="));

  await tab.button(`Edit ${name}`).click();
  await tab.field("New password").fill("another-secret");
  await tab.field("Type").selectOption("Super");
  await tab.button("Save").click();
  await tab.row(name).getByText("Super").waitFor();
  assert.ok(await logsIn(cluster, name, "another-secret"));

  await tab.button(`Edit ${name}`).click();
  await tab.field("Status").selectOption("disable");
  await tab.button("Save").click();
  await tab.button("Change anyway").click();
  await tab.row(name).getByText("Disabled").waitFor();
  await tab.button(`Delete ${name}`).click();
  assert.deepEqual(await stored(), [["Super", "disable"]]);
  await tab.button("Delete").click();
  await waitForEqual(() => tab.row(name).count(), 0);
  await waitForEqual(stored, []);
});

test("adds_changes_and_deletes_a_permission", async (t) => {
  const cluster = await t.cluster("secure");
  await cluster.admin("user", "create", "clerk", "--password", "clerk-secret");
  const stored = async () => {
    const { permissions } = await cluster.admin("acl", "list", "--subject", "clerk");
    return permissions.map((p) => [p.resource, p.actions, p.decision, p.sourceIps].join(" "));
  };
  const tab = await t.tab(cluster);
  await tab.goto("/users");
  await tab.page.getByRole("link", { name: "Permissions of clerk" }).click();
  await tab.button("Add permission").click();
  await tab.field("User").fill("clerk");
  await tab.field("Resources").fill(`Topic:Orders,Group:${HOSTILE}`);
  await tab.field("Source addresses").fill(HOSTILE);
  await tab.button("Save").click();
  await tab.sees("Choose at least one action.");
  await tab.field("Pub").check();
  await tab.field("Sub").check();
  await tab.button("Save").click();
  await tab.page
    .getByRole("alert")
    .getByText(/conflicts|not valid/)
    .first()
    .waitFor();
  await tab.field("Source addresses").fill("10.0.0.0/8");
  await tab.button("Save").click();
  await tab.row(HOSTILE).getByText("only from 10.0.0.0/8").waitFor();
  const group = `Group:${HOSTILE} Pub,Sub Allow 10.0.0.0/8`;
  assert.deepEqual(await stored(), [group, "Topic:Orders Pub,Sub Allow 10.0.0.0/8"]);

  await tab.button("Add permission").click();
  await tab.field("User").fill("clerk");
  await tab.field("Resources").fill("Topic:Orders");
  await tab.field("Source addresses").fill("10.0.0.0/8");
  await tab.field("Get").check();
  await tab.button("Save").click();
  await tab.row("Topic:Orders").getByText("Get").waitFor();
  assert.deepEqual(await stored(), [group, "Topic:Orders Pub,Sub,Get Allow 10.0.0.0/8"]);

  await tab.button("Edit Topic:Orders of clerk").click();
  await tab.field("Sub").uncheck();
  await tab.field("Get").uncheck();
  await tab.field("Decision").selectOption("Deny");
  await tab.button("Save").click();
  await tab.button("Change anyway").click();
  await tab.row("Deny").waitFor();
  await tab.button(`Delete Group:${HOSTILE} of clerk`).click();
  assert.deepEqual(await stored(), [group, "Topic:Orders Pub Deny 10.0.0.0/8"]);
  await tab.button("Delete").click();
  await waitForEqual(stored, ["Topic:Orders Pub Deny 10.0.0.0/8"]);
});

test("says_whether_a_user_may", async (t) => {
  const cluster = await t.cluster("secure");
  const tab = await t.tab(cluster);
  await tab.goto("/users?tab=check");
  await tab.field("User").fill("shop");
  assert.equal(await verdict(tab, "Delete", "Topic:Orders"), "Denied");
  assert.equal(await verdict(tab, "Pub", `Topic:${HOSTILE}`), "Denied");
  assert.equal(await verdict(tab, "Pub", "Topic:Orders"), "Allowed");
  await tab.goto(tab.page.url());
  await tab.row("Topic:Orders Pub,Sub").waitFor();
  await tab.field("Source address").fill(HOSTILE);
  await verdict(tab, "Pub", "Topic:Orders");
  await tab.page.getByRole("alert").waitFor();

  const own = await t.tab(cluster, { user: READER });
  await own.goto("/users");
  assert.equal(await verdict(own, "Get", "Topic:Orders"), "Allowed");
  assert.equal(await verdict(own, "Pub", "Topic:Orders"), "Denied");
});

test("says_whether_a_device_may", async (t) => {
  const cluster = await t.cluster("secure");
  const filter = `Topic:meters/\${clientId}/#`;
  const entry = ["shop", "--resources", filter];
  await cluster.admin("acl", "create", ...entry, "--actions", "Pub", "--decision", "Allow");
  const tab = await t.tab(cluster);
  await tab.goto("/users?tab=check");
  await tab.field("User").fill("shop");
  await tab.field("MQTT topic").fill("meters/m1/power");
  await tab.field("MQTT client id").fill("m2");
  assert.equal(await verdict(tab, "Pub", "Topic:meters"), "Denied");
  await tab.field("MQTT client id").fill("m1");
  assert.equal(await verdict(tab, "Pub", "Topic:meters"), "Allowed");
  await tab.row(filter).waitFor();
  const query = new URLSearchParams({ subject: "shop", resources: filter });
  assert.equal((await tab.page.request.delete(`/api/v1/permissions?${query}`)).status(), 200);
  assert.equal(await verdict(tab, "Pub", "Topic:meters"), "Denied");
});

test("the_audit_log_has_changes_and_explains_refusals", async (t) => {
  const cluster = await t.cluster("secure");
  await cluster.createTopic("Audited");
  const reader = await t.tab(cluster, { user: READER });
  assert.equal((await reader.page.request.delete("/api/v1/topics/Audited")).status(), 403);
  assert.ok(!(await logsIn(cluster, `nobody${HOSTILE}`, "wrong")));
  await reader.goto("/audit");
  await reader.sees("Only a super user can read the audit log");

  const tab = await t.tab(cluster);
  await tab.goto("/audit");
  await tab.row(`nobody${HOSTILE}`).first().getByRole("button", { name: "Show details" }).click();
  await tab.sees("not verified");
  await tab.goto("/audit?q=Topic%3AAudited");
  assert.match(await tab.row("UPDATE_AND_CREATE_TOPIC").innerText(), /Change[^]*SUCCESS/);
  await tab.row("Refused").first().getByRole("button", { name: "Why?" }).click();
  await tab.page.getByRole("link", { name: "Check this user's rights" }).click();
  assert.equal(await tab.field("User").inputValue(), READER.name);
  assert.equal(await tab.field("Resource").inputValue(), "Topic:Audited");
});

// The MQTT pages, with clients on a cluster of their own.
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import * as checks from "./harness/checks.mjs";
import { addUsers, HOSTILE, range, READER } from "./harness/scenario.mjs";
import { test } from "./harness/suite.mjs";
import { checkPages } from "./harness/tour.mjs";
import { waitFor, waitForEqual } from "./harness/wait.mjs";

const HOSTILE_TOPIC = `rooms/${HOSTILE}`;

function withLength(value) {
  const bytes = Buffer.from(value);
  return Buffer.concat([Buffer.from([bytes.length >> 8, bytes.length & 255]), bytes]);
}

/** A packet of less than 16 KiB. */
function packet(first, ...parts) {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const size = body.length < 128 ? [body.length] : [128 | (body.length & 127), body.length >> 7];
  return Buffer.concat([Buffer.from([first, ...size]), body]);
}

/** An MQTT 3.1.1 client with a stored session, which never acknowledges a message. */
async function connect(cluster, id, ...filters) {
  const socket = net.connect(cluster.mqttPort, "127.0.0.1").unref();
  const closed = new Promise((resolve) => socket.on("close", resolve).on("error", resolve));
  async function ask(...parts) {
    socket.write(packet(...parts));
    return (await once(socket, "data"))[0];
  }
  const { name, password } = cluster.superUser ?? {};
  const login = name ? [name, password].map(withLength) : [];
  const flags = [4, name ? 0xc0 : 0, 0, 0];
  const connack = await ask(0x10, withLength("MQTT"), flags, withLength(id), ...login);
  assert.deepEqual([connack[0], connack[3]], [0x20, 0]);
  for (const filter of filters) await ask(0x82, [0, 1], withLength(filter), [1]);
  const retain = (topic, payload) => ask(0x33, withLength(topic), [0, 1], payload);
  return { retain, closed, disconnect: () => socket.end(packet(0xe0)) };
}

async function startScenario(t, kind) {
  const cluster = await t.emptyCluster(kind, ["mqttEnable=true", "mqttMaxQueuedMessages=2"]);
  const sleeper = await connect(cluster, "display-3", "meters/+/power", "$share/g/jobs");
  sleeper.disconnect();
  await sleeper.closed;
  const hostile = await connect(cluster, HOSTILE, `${HOSTILE_TOPIC}/#`);
  const meter = await connect(cluster, "meter-7");
  for (const n of range(4)) await meter.retain(`meters/${n}/power`, `${230 + n} W`);
  await meter.retain("firmware", Buffer.from([255, 0, 1]));
  await hostile.retain(`${HOSTILE_TOPIC}!`, HOSTILE);
  return { cluster, meter };
}

const sessionIds = async (cluster) =>
  (await cluster.admin("mqtt", "sessions")).sessions.map(({ clientId }) => clientId);

test("lists_explains_and_disconnects_clients", async (t) => {
  const { cluster, meter } = await startScenario(t, "open");
  for (const n of range(50)) await meter.retain(`zones/${String(n).padStart(2, "0")}`, "on");
  const tab = await t.tab(cluster);
  const search = tab.page.getByRole("searchbox");
  const chooseTab = (name) => tab.page.getByRole("tab", { name }).click();
  await tab.goto("/mqtt");
  await tab.row(HOSTILE).waitFor();
  await search.fill("meter");
  await tab.row(HOSTILE).waitFor({ state: "detached" });
  await tab.button("Disconnect meter-7").click();
  await tab.page.locator("dialog").getByRole("button", { name: "Disconnect" }).click();
  await tab.sees("Disconnected meter-7");
  await meter.closed;
  assert.ok((await sessionIds(cluster)).includes("meter-7"));

  await search.fill("=1");
  await tab.row(HOSTILE).getByRole("button").click();
  const preview = tab.page.waitForResponse((r) => r.request().postData()?.includes("dryRun"));
  await tab.field("Also discard its session").check();
  assert.equal((await (await preview).json()).discarded, false);
  await tab.page.locator("dialog").getByRole("button", { name: "Disconnect" }).click();
  await tab.sees("Discarded the session of");
  assert.deepEqual(await sessionIds(cluster), ["display-3", "meter-7"]);

  await chooseTab("Retained");
  await tab.row("firmware").getByText("/wAB").waitFor();
  await tab.row(HOSTILE_TOPIC).waitFor();
  await tab.button("Next page").click();
  await tab.row("zones/49").waitFor();
  await tab.button("Previous page").click();
  await tab.row("firmware").waitFor();
  await search.fill("meters/+/power");
  await waitForEqual(() => tab.page.locator("tbody tr").count(), 4);

  await tab.button("Why?").click();
  await tab.field("Client ID").fill("display-3");
  await tab.field("MQTT topic").fill("Meters/7/power");
  await tab.button("Explain").click();
  await tab.sees('its filter "meters/+/power" differs in upper and lower case');
  await tab.field("Why no messages of this MQTT topic?").fill("meters/7/power");
  await tab.button("Explain").click();
  await tab.sees("is not connected; its session has 2 queued messages");
  await tab.row("The queue was full").waitFor();
  await tab.button("Discard display-3").click();
  await tab.sees("the MQTT session loses 2 queued or unacknowledged messages");
  await tab.page.locator("dialog").getByRole("button", { name: "Discard" }).click();
  await tab.sees("has no session");
  await waitFor(
    "the session's end",
    async () => !(await sessionIds(cluster)).includes("display-3"),
  );
});

test("pass_the_checks_of_every_page", async (t) => {
  const { accessibilityFindings, alerts, placeholders, sidewaysScrolling } = checks;
  const { cluster } = await startScenario(t, "secure");
  await addUsers(cluster);
  cluster.ids = {};
  cluster.morePages = {
    offline: "/mqtt/session?clientId=display-3&topic=meters%2F7%2Fpower",
    hostile: `/mqtt/session?clientId=${encodeURIComponent(HOSTILE)}`,
    absent: "/mqtt/session?clientId=nobody",
  };
  const names = ["mqtt", ...Object.keys(cluster.morePages)];
  const visits = [
    [{}, [accessibilityFindings, sidewaysScrolling, checks.keyboardObstacles]],
    [{ theme: "dark", locale: "zh-CN" }, [accessibilityFindings, checks.untranslated]],
    [{ width: 360 }, [sidewaysScrolling]],
    [{ user: READER }, [checks.changingButtons]],
  ];
  for (const [options, own] of visits) {
    const tab = await t.tab(cluster, options);
    const dialogs = [alerts, placeholders, ...own];
    const pages = options === visits[0][0] ? [...dialogs, checks.failingCommands] : dialogs;
    const count = await checkPages(tab, { names, pages, dialogs });
    assert.ok(options.user ? count === 1 : count > 1, `${count} dialogs`);
    await tab.close();
  }
});

// Writes the README's picture: the overview of a server that `skylark bench` keeps busy.
// Arguments: BINARY FILE MINUTES. tools/console-screenshots calls it.
import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { launchBrowser, Tab } from "./browser.mjs";
import { Cluster } from "./cluster.mjs";
import { createGroupAtStart } from "./scenario.mjs";
import { execute, prepare } from "./setup.mjs";

const MAX_BYTES = 200_000;
const STEP_S = 10;
/** Topic, consumer group, and messages per second. */
const STEADY_LOADS = [
  ["Orders", "billing", 2400],
  ["Payments", "ledger", 1100],
  ["Shipments", "tracking", 600],
  ["Emails", "mailer", 150],
];

const [binary, file, minutes] = process.argv.slice(2);
const steps = Math.ceil((Number(minutes) * 60) / STEP_S);

function bench(cluster, mode, topic, seconds, ...options) {
  const words = ["bench", mode, "--quiet", "--topic", topic, "--seconds", seconds, ...options];
  return execute(cluster.binary, [...words, "--size", 128].map(String), { env: cluster.env });
}

/** Sends clicks in waves. Their consumer runs only now and then, so that it has a lag. */
async function sendClicks(cluster, step) {
  const rate = Math.round(3000 + 1500 * Math.sin(step / 4) + 500 * Math.sin(step * 0.9));
  const isConsumed = step % 12 < 9 && step < steps - 2;
  await Promise.all([
    bench(cluster, "produce", "Clicks", STEP_S, "--rate", rate),
    isConsumed && bench(cluster, "consume", "Clicks", STEP_S, "--group", "analytics"),
  ]);
}

/** Makes Inter the system font, if it is installed (fonts-inter). Debian's default is very wide. */
function preferInter(directory) {
  const alias = (family) =>
    `<alias binding="strong"><family>${family}</family><prefer><family>Inter</family></prefer></alias>`;
  const rules = ["system-ui", "sans-serif", "sans"].map(alias).join("");
  const system = "<include>/etc/fonts/fonts.conf</include>";
  process.env.FONTCONFIG_FILE = path.join(directory, "fonts.conf");
  fs.writeFileSync(process.env.FONTCONFIG_FILE, `<fontconfig>${rules}${system}</fontconfig>`);
}

async function photograph(cluster) {
  preferInter(cluster.directory);
  const browser = await launchBrowser();
  const tab = await Tab.open(browser, cluster, { width: 1360, height: 1054 });
  await tab.goto("/?minutes=5");
  const picture = await tab.page.screenshot();
  const text = await tab.page.locator("body").innerText();
  await browser.close();
  assert.deepEqual(tab.faults, []);
  assert.ok(!text.includes(cluster.directory), "the page shows the data directory");
  assert.ok(!text.split(/[^\w.-]+/).includes(os.hostname()), "the page shows the host name");
  assert.ok(picture.length <= MAX_BYTES, `the picture has ${picture.length} bytes`);
  fs.writeFileSync(file, picture);
  console.log(`${file}: ${picture.length} bytes`);
}

await prepare();
const cluster = await Cluster.start(binary, "open");
try {
  for (const [topic, group] of [...STEADY_LOADS, ["Clicks", "analytics"]]) {
    await cluster.createTopic(topic, 8);
    await createGroupAtStart(cluster, group, topic);
  }
  const steady = STEADY_LOADS.map(([topic, group, rate]) =>
    bench(cluster, "e2e", topic, (steps + 3) * STEP_S, "--group", group, "--rate", rate),
  );
  for (let step = 0; step < steps; step++) await sendClicks(cluster, step);
  await Promise.all([photograph(cluster), sendClicks(cluster, steps), ...steady]);
} finally {
  await cluster.stop();
}

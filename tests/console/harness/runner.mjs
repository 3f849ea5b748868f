// Runs the files tests/console/*.test.mjs, and prints one line for each test, as tests/run counts
// them. Screenshots of a failed test's tabs go to build/console-tests/failures.
import fs from "node:fs";
import path from "node:path";
import { launchBrowser, Tab } from "./browser.mjs";
import { Cluster } from "./cluster.mjs";
import { populate } from "./scenario.mjs";
import { findChromium, HERE, prepare, WORK } from "./setup.mjs";
import { tests } from "./suite.mjs";
import { addTeams } from "./tenant.mjs";

const FAILURES = path.join(WORK, "failures");
const [binary, ...options] = process.argv.slice(2);
const isQuick = options.includes("--quick");
const wanted = options.filter((option) => option !== "--quick");

const sharedClusters = [];
const shared = new Map();

/** Returns a problem for each server that did not stop cleanly, as after a sanitizer's report. */
async function stopClusters(clusters) {
  const areClean = await Promise.all(clusters.map((cluster) => cluster.stop()));
  return clusters
    .filter((_, index) => !areClean[index])
    .map(({ directory }) => `the server did not stop cleanly; its files are in ${directory}`);
}

async function startShared(kind) {
  const cluster = await Cluster.start(binary, kind === "teams" ? "secure" : kind);
  sharedClusters.push(cluster);
  if (kind === "teams") await addTeams(cluster);
  else if (kind !== "failover") await populate(cluster);
  return cluster;
}

/** The parameter of each test. */
class Context {
  tabs = [];
  clusters = [];
  isQuick = isQuick;

  constructor(browser) {
    this.browser = browser;
  }

  /**
   * Returns a cluster that all tests share: "open" or "secure", each with the scenario,
   * "failover": three replicas on etcd with the topic Orders, behind `skylark console`, or
   * "teams" (tenant.mjs).
   */
  cluster(kind = "open") {
    if (!shared.has(kind)) shared.set(kind, startShared(kind));
    return shared.get(kind);
  }

  /** Starts a cluster without the scenario for this test alone. */
  async emptyCluster(kind = "open", settings = []) {
    const cluster = await Cluster.start(binary, kind, settings);
    this.clusters.push(cluster);
    return cluster;
  }

  /** Takes the options of Tab.open(). It logs in as the Super user, unless `user` is given. */
  async tab(cluster, tabOptions = {}) {
    const tab = await Tab.open(this.browser, cluster, { user: cluster.superUser, ...tabOptions });
    this.tabs.push(tab);
    return tab;
  }
}

async function loadTests() {
  const all = [];
  for (const file of fs.readdirSync(HERE).sort()) {
    if (!file.endsWith(".test.mjs")) continue;
    await import(path.join(HERE, file));
    const prefix = `console.${path.basename(file, ".test.mjs")}.`;
    all.push(...tests.splice(0).map((test) => ({ ...test, name: prefix + test.name })));
  }
  const isWanted = ({ name }) => !wanted.length || wanted.some((part) => name.includes(part));
  return all.filter((test) => isWanted(test) && (test.isQuick || !isQuick));
}

async function runTest(browser, { name, run, isHeavy }) {
  if (isHeavy && !process.env.HEAVY) {
    console.log(`skip ${name}: it needs HEAVY=1`);
    return true;
  }
  const context = new Context(browser);
  const begun = Date.now();
  const problems = [];
  await run(context).catch((error) => problems.push(error.stack ?? String(error)));
  for (const [index, tab] of context.tabs.entries()) {
    if ((problems.length || tab.faults.length) && !tab.page.isClosed()) {
      const file = path.join(FAILURES, `${name}-${index}.png`);
      await tab.page.screenshot({ path: file }).catch((error) => problems.push(error.message));
    }
    await tab.close();
    problems.push(...tab.faults);
  }
  problems.push(...(await stopClusters(context.clusters)));
  const seconds = ((Date.now() - begun) / 1000).toFixed(1);
  console.log(`${problems.length ? "FAIL" : "ok  "} ${name} (${seconds} s)`);
  for (const problem of problems) console.log(problem.replace(/^/gm, "  "));
  return !problems.length;
}

async function main() {
  if (!binary) throw new Error("usage: tests/console/run BINARY [--quick] [PART_OF_A_NAME...]");
  const chosen = await loadTests();
  if (!chosen.length) throw new Error("no test has such a name");
  if (!findChromium()) {
    console.log("skip console: no Chromium on this machine; install one, or set CHROMIUM");
    return true;
  }
  await prepare();
  fs.rmSync(FAILURES, { recursive: true, force: true });
  const browser = await launchBrowser();
  let passed = true;
  for (const test of chosen) passed = (await runTest(browser, test)) && passed;
  await browser.close();
  const problems = await stopClusters(sharedClusters);
  for (const problem of problems) console.log(`FAIL console.shared_servers: ${problem}`);
  return passed && !problems.length;
}

process.exit((await main()) ? 0 : 1);

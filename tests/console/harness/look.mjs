import { once } from "node:events";
import path from "node:path";
import { parseArgs } from "node:util";
import { launchBrowser, Tab } from "./browser.mjs";
import { alerts, placeholders, sidewaysScrolling } from "./checks.mjs";
import { Cluster } from "./cluster.mjs";
import { pagesOf, populate, READER } from "./scenario.mjs";
import { prepare } from "./setup.mjs";

const USAGE = `usage: tests/console/look BINARY DIRECTORY [options] [PAGE...]

Starts a server with the scenario of the browser tests, and writes a screenshot of each page.
A PAGE is a name from pagesOf() in harness/scenario.mjs, or a URL such as /topics?q=Ord or
/messages/Orders/{order}, where {order} is a message id of the scenario. Default: all pages.

  --theme light|dark|both   Default: light.
  --width PIXELS            Default: 1280.
  --locale LOCALE           Such as zh-CN. Default: en-US.
  --user super|reader|none  Turn authentication on, and log in as this user.
  --click NAME              Click this button before the screenshot. Repeatable.
  --serve                   Take no screenshots: print the console's address, and run until Ctrl-C.`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    theme: { type: "string", default: "light" },
    width: { type: "string", default: "1280" },
    locale: { type: "string", default: "en-US" },
    user: { type: "string" },
    click: { type: "string", multiple: true, default: [] },
    serve: { type: "boolean" },
  },
});
const [binary, directory, ...wanted] = positionals;

async function photograph(tab, page, theme) {
  const { cluster } = tab;
  await tab.goto(pagesOf(cluster)[page] ?? page.replace(/{(\w+)}/g, (_, id) => cluster.ids[id]));
  for (const name of values.click) {
    await tab.button(name).first().click();
    await tab.settle();
  }
  const name = [page, ...values.click, theme].join("-").replace(/\W+/g, "-").replace(/^-/, "");
  const file = path.join(directory, `${name}.png`);
  await tab.page.screenshot({ path: file, fullPage: !values.click.length });
  console.log(file);
  for (const check of [alerts, placeholders, sidewaysScrolling]) {
    for (const finding of await check(tab)) console.log(`  ${check.name}: ${finding}`);
  }
}

async function photographAll(cluster) {
  const browser = await launchBrowser();
  const user = { super: cluster.superUser, reader: READER }[values.user];
  for (const theme of values.theme === "both" ? ["light", "dark"] : [values.theme]) {
    const options = { theme, user, locale: values.locale, width: Number(values.width) };
    const tab = await Tab.open(browser, cluster, options);
    for (const page of wanted.length ? wanted : Object.keys(pagesOf(cluster))) {
      await photograph(tab, page, theme).catch((error) => tab.faults.push(error.message));
      for (const fault of tab.faults.splice(0)) {
        console.log(`  fault: ${fault}`);
        process.exitCode = 1;
      }
    }
  }
  await browser.close();
}

if (!directory && !(binary && values.serve)) {
  console.error(USAGE);
  process.exit(2);
}
await prepare();
const cluster = await Cluster.start(binary, values.user ? "secure" : "open");
try {
  await populate(cluster);
  if (values.serve) {
    console.log(cluster.url, cluster.env, cluster.ids);
    await once(process, "SIGINT");
  } else {
    await photographAll(cluster);
  }
} finally {
  await cluster.stop();
}

// Visits every page, each of its tabs, and the dialog behind each kind of button.
import assert from "node:assert/strict";
import { pagesOf } from "./scenario.mjs";

/** Clicks a button of a kind that is not in `known`, and returns its kind. Runs in the page. */
function clickNextButton(known) {
  const section = location.pathname.split("/")[1];
  const skipped = "[role=tab], th *, .copy *, .pager *, [type=submit], [aria-expanded], :disabled";
  for (const button of document.querySelectorAll("main button")) {
    if (button.matches(skipped) || !button.checkVisibility()) continue;
    // The name of a row's button ends with the row's subject, so an icon's first word must do.
    const label = button.innerText.trim() || button.ariaLabel.split(" ")[0];
    const kind = `${section}: ${label} ${(button.ariaLabel ?? "").split(" ").length}`;
    if (known.includes(kind)) continue;
    // The click is in the same task, so that no poll can replace the button in between.
    button.click();
    return kind;
  }
  return null;
}

class Tour {
  findings = [];
  dialogCount = 0;
  #clicked = [];

  constructor(tab, options) {
    this.tab = tab;
    this.options = options;
  }

  async #check(place, checks = []) {
    for (const check of checks) {
      const found = await check(this.tab);
      this.findings.push(...found.map((text) => `${place}, ${check.name}: ${text}`));
    }
  }

  async #visitDialogs(place) {
    const { tab } = this;
    const url = tab.page.url();
    for (let kind; (kind = await tab.page.evaluate(clickNextButton, this.#clicked));) {
      this.#clicked.push(kind);
      await tab.settle();
      if (await tab.page.locator("dialog[open]").count()) {
        this.dialogCount++;
        await this.#check(`${place}, dialog of "${kind}"`, this.options.dialogs);
        await tab.page.keyboard.press("Escape");
        await tab.page.locator("dialog[open]").waitFor({ state: "detached" });
      }
      await tab.page.locator(".toast").evaluateAll((all) => all.forEach((one) => one.remove()));
      if (tab.page.url() !== url) await tab.goto(url);
    }
  }

  async #visitView(place) {
    await this.#check(place, this.options.pages);
    if (this.options.dialogs) await this.#visitDialogs(place);
  }

  async visit(name) {
    const { tab } = this;
    await tab.follow(pagesOf(tab.cluster)[name]);
    await this.#visitView(name);
    const others = tab.page.getByRole("tab", { selected: false });
    for (const label of await others.allInnerTexts()) {
      await tab.page.getByRole("tab", { name: label, exact: true }).click();
      await tab.settle();
      await this.#visitView(`${name}, tab "${label}"`);
    }
  }
}

/**
 * Fails at the end, with all findings. Options: `pages` and `dialogs`, the checks (checks.mjs) to
 * run there, and `names`, the pages to visit. Without `dialogs` no button is clicked. Returns the
 * number of dialogs.
 */
export async function checkPages(tab, options) {
  const tour = new Tour(tab, options);
  for (const name of options.names ?? Object.keys(pagesOf(tab.cluster))) await tour.visit(name);
  assert.ok(!tour.findings.length, `\n${tour.findings.join("\n")}`);
  return tour.dialogCount;
}

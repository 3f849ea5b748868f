// Starts Chromium, and opens tabs that record everything a page must never do.
import { findChromium, requirePackage } from "./setup.mjs";
import { PATIENCE_MS, waitFor } from "./wait.mjs";

/** A name that the browser resolves to 127.0.0.1, and that the console does not know by default. */
export const OTHER_NAME = "console.test";

/**
 * Chromium logs each 4xx and 5xx answer, which a page may expect and explain, and that it applies
 * the opener policy only to HTTPS and loopback.
 */
const HARMLESS_LOG = /^(Failed to load resource|The Cross-Origin-Opener-Policy header has been ig)/;

export function launchBrowser() {
  return requirePackage("playwright-core").chromium.launch({
    executablePath: findChromium(),
    args: [
      "--disable-gpu",
      "--no-proxy-server",
      // The rule also covers literal addresses, so the browser can reach only loopback.
      `--host-resolver-rules=MAP ${OTHER_NAME} 127.0.0.1, MAP * ~NOTFOUND, ` +
        "EXCLUDE 127.0.0.1, EXCLUDE localhost",
    ],
  });
}

/** Runs in each document before its own scripts. */
function watchDocument() {
  document.addEventListener("securitypolicyviolation", (event) => {
    window.reportFault(`CSP violation: ${event.violatedDirective} ${event.blockedURI}`);
  });
  new MutationObserver((changes) => {
    const added = changes.flatMap((change) => [...change.addedNodes]);
    const isInjected = (node) =>
      node.matches?.("[data-injected]") || node.querySelector?.("[data-injected]");
    if (added.some(isInjected)) window.reportFault("injected markup made an element");
  }).observe(document, { childList: true, subtree: true });
}

/** A page with its own cookies and storage. `page` is Playwright's. */
export class Tab {
  /** Page errors, CSP violations, foreign requests, injected elements and native dialogs. */
  faults = [];
  #requests = new Set();

  /** Options: theme ("light" or "dark"), locale, width, height, scale, and a user to log in as. */
  static async open(browser, cluster, options = {}) {
    const { theme = "light", locale = "en-US", width = 1280, height = 800, scale = 1 } = options;
    const context = await browser.newContext({
      baseURL: cluster.url,
      colorScheme: theme,
      locale,
      timezoneId: "UTC",
      viewport: { width, height },
      deviceScaleFactor: scale,
      reducedMotion: "reduce",
    });
    context.setDefaultTimeout(PATIENCE_MS);
    const tab = new Tab();
    await context.exposeFunction("reportFault", (text) => tab.#record(text));
    await context.addInitScript(watchDocument);
    tab.cluster = cluster;
    tab.page = await context.newPage();
    tab.#watch();
    if (options.user) await tab.#logIn(options.user);
    return tab;
  }

  #record(text) {
    this.faults.push(`${this.page.url()}: ${text}`);
  }

  #watch() {
    const { page } = this;
    page.on("pageerror", (error) => this.#record(`page error: ${error.stack}`));
    page.on("crash", () => this.#record("the page crashed"));
    page.on("dialog", (dialog) => {
      this.#record(`native dialog: ${dialog.message()}`);
      return dialog.dismiss();
    });
    page.on("console", (message) => {
      if (message.type() === "error" && !HARMLESS_LOG.test(message.text())) {
        this.#record(`console error: ${message.text()}`);
      }
    });
    page.on("request", (request) => {
      const { origin, protocol } = new URL(request.url());
      if (protocol !== "data:" && origin !== this.cluster.url) {
        this.#record(`request to another origin: ${request.url()}`);
      }
      this.#requests.add(request);
    });
    page.on("requestfinished", (request) => this.#requests.delete(request));
    page.on("requestfailed", (request) => this.#requests.delete(request));
    // Requests of the previous document end without an event.
    page.on("response", (response) => {
      if (response.request().isNavigationRequest()) this.#requests.clear();
    });
  }

  async #logIn({ name, password }) {
    const data = { username: name, password };
    const response = await this.page.request.post("/api/v1/session", { data });
    if (!response.ok()) throw new Error(`login as ${name}: ${await response.text()}`);
  }

  /** Waits until the page has its heading, nothing is loading, and no request is under way. */
  async settle() {
    const isDrawn = () =>
      Boolean(document.querySelector("h1")) && !document.querySelector('[aria-busy="true"]');
    await waitFor(
      `${this.page.url()} has loaded`,
      async () => (await this.page.evaluate(isDrawn)) && this.#requests.size === 0,
    );
  }

  /** Loads a URL of the console, and waits with settle(). */
  async goto(url) {
    await this.page.goto(url);
    await this.settle();
  }

  /** Like goto(), but through the console's router if it is loaded, which is faster. */
  async follow(url) {
    if (!this.page.url().startsWith(this.cluster.url)) return this.goto(url);
    await this.page.evaluate((target) => {
      history.pushState(null, "", target);
      dispatchEvent(new PopStateEvent("popstate"));
    }, url);
    await this.settle();
  }

  /** The open dialog, else the page's main part. */
  get #scope() {
    return this.page.locator("dialog[open], main:not(body:has(dialog[open]) *)").last();
  }

  /** The button with exactly this name (or a RegExp), in the open dialog if there is one. */
  button(name) {
    return this.#scope.getByRole("button", { name, exact: true });
  }

  /** The control with exactly this label (or a RegExp), in the open dialog if there is one. */
  field(label) {
    return this.#scope.getByLabel(label, { exact: true });
  }

  /** The table rows that contain this text, in the open dialog if there is one. */
  row(text) {
    return this.#scope.locator("tbody tr").filter({ hasText: text });
  }

  /** Waits until the text (or a RegExp) is visible anywhere on the page. */
  sees(text) {
    return this.page.getByText(text).filter({ visible: true }).first().waitFor();
  }

  close() {
    return this.page.context().close();
  }
}

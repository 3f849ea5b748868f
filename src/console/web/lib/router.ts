// Maps URLs to pages with the History API. Ordinary links to the console's own paths are followed
// without loading the document again.

import { h, replace } from "./dom";
import { currentPath, withoutPrefix, withPrefix } from "./prefix";

/** One visit of a page. */
export interface Page {
  readonly root: HTMLElement;
  /** Aborts when the user leaves. Pass it to every request that only reads. */
  readonly signal: AbortSignal;
  /** Holds the `skylark admin` command in the page's header. */
  readonly commandSlot: HTMLElement;
  /** Returns the decoded path parameter that the route calls `:name`. */
  param(name: string): string;
  query(name: string): string | null;
  /** Changes the URL's query in place, without rendering. Null or "" removes a parameter. */
  setQuery(changes: Record<string, string | number | null>): void;
}

export interface Route {
  /** Such as "/topics/:topic". */
  path: string;
  render: (page: Page) => void;
}

interface RouterOptions {
  outlet: HTMLElement;
  routes: readonly Route[];
  notFound: Route["render"];
}

let router: RouterOptions;
let visit = new AbortController();

function matchPath(pattern: string): Map<string, string> | null {
  const wanted = pattern.split("/").filter(Boolean);
  const given = currentPath().split("/").filter(Boolean);
  if (wanted.length !== given.length) return null;
  const params = new Map<string, string>();
  for (const [i, part] of wanted.entries()) {
    if (part.startsWith(":")) {
      try {
        params.set(part.slice(1), decodeURIComponent(given[i] ?? ""));
      } catch {
        return null;
      }
    } else if (part !== given[i]) {
      return null;
    }
  }
  return params;
}

function createPage(params: Map<string, string> | null, signal: AbortSignal): Page {
  const query = new URLSearchParams(location.search);
  return {
    root: h("div", { class: "page" }),
    signal,
    commandSlot: h("div", { class: "command-slot" }),
    param: (name) => params?.get(name) ?? "",
    query: (name) => query.get(name),
    setQuery(changes) {
      if (signal.aborted) return;
      for (const [name, value] of Object.entries(changes)) {
        if (value === null || value === "") query.delete(name);
        else query.set(name, String(value));
      }
      const search = query.toString();
      history.replaceState(null, "", location.pathname + (search && `?${search}`));
    },
  };
}

function renderPage(): void {
  visit.abort();
  visit = new AbortController();
  dispatchEvent(new Event("pagechange"));
  const route = router.routes.find((candidate) => matchPath(candidate.path));
  const page = createPage(route ? matchPath(route.path) : null, visit.signal);
  replace(router.outlet, page.root);
  (route?.render ?? router.notFound)(page);
  const heading = page.root.querySelector("h1")?.textContent;
  document.title = heading ? `${heading} · Skylark` : "Skylark";
}

/** Renders the current URL again, and moves the focus to the page's heading. */
export function reloadPage(): void {
  renderPage();
  router.outlet.querySelector("h1")?.focus({ preventScroll: true });
}

export function navigate(url: string): void {
  if (url !== currentPath() + location.search) history.pushState(null, "", withPrefix(url));
  reloadPage();
  scrollTo(0, 0);
}

function followLink(event: MouseEvent): void {
  const modified = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;
  if (event.defaultPrevented || event.button !== 0 || modified) return;
  const link = event.target instanceof Element ? event.target.closest("a") : null;
  if (link?.origin !== location.origin || link.target || link.hasAttribute("download")) return;
  const target = withoutPrefix(link.pathname);
  if (link.protocol !== location.protocol || target.startsWith("/api/")) return;
  event.preventDefault();
  navigate(target + link.search);
}

/** Shows the first page. The window gets a "pagechange" event before each page is rendered. */
export function startRouter(options: RouterOptions): void {
  router = options;
  document.addEventListener("click", followLink);
  addEventListener("popstate", reloadPage);
  renderPage();
}

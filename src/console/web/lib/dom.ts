// Builds DOM nodes. A string always becomes a text node or an attribute value, never markup.

import { withPrefix } from "./prefix";

export type Child = Node | string | number | false | null | undefined | readonly Child[];

type Handlers = {
  [K in keyof HTMLElementEventMap as `on${K}`]?: (event: HTMLElementEventMap[K]) => void;
};
type Value = string | number | boolean | null | undefined;

/** HTML attributes by their own names, and listeners as `onclick`. */
export type Attributes = Handlers & Record<string, Value | ((event: never) => void)>;

function nodesOf(child: Child): (Node | string)[] {
  if (child === null || child === undefined || child === false) return [];
  if (child instanceof Node) return [child];
  return typeof child === "object" ? child.flatMap(nodesOf) : [String(child)];
}

/** Creates an element. Null and false leave an attribute out, except that ARIA keeps "false". */
export function h<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  attributes: Attributes | null = null,
  ...children: Child[]
): HTMLElementTagNameMap[K] {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === null || value === undefined) continue;
    if (typeof value === "function") {
      element.addEventListener(name.slice(2), value as EventListener);
    } else if (typeof value === "string" && (name === "href" || name === "src")) {
      element.setAttribute(name, withPrefix(value));
    } else if (typeof value !== "boolean" || name.startsWith("aria-")) {
      element.setAttribute(name, String(value));
    } else {
      element.toggleAttribute(name, value);
    }
  }
  element.append(...nodesOf(children));
  return element;
}

export function replace(parent: Element, ...children: Child[]): void {
  parent.replaceChildren(...nodesOf(children));
}

const FOCUSABLE = "a[href], button, input, select, textarea, summary, [tabindex]";

function nameOf(element: Element): string {
  return element.tagName + (element.getAttribute("aria-label") ?? element.textContent);
}

/** Like replace(), but carries the focus and the tables' scroll positions over to the new nodes. */
export function rerender(parent: Element, ...children: Child[]): void {
  const focusables = () => [...parent.querySelectorAll<HTMLElement>(FOCUSABLE)];
  const scrollers = () => [...parent.querySelectorAll(".table-scroll")];
  const focused = document.activeElement;
  const index = focusables().findIndex((element) => element === focused);
  const positions = scrollers().map((scroller) => scroller.scrollLeft);
  replace(parent, children);
  scrollers().forEach((scroller, i) => (scroller.scrollLeft = positions[i] ?? 0));
  if (!focused || index < 0) return;
  const now = focusables();
  // Position alone does not count: Enter must never act on a row that moved under the focus.
  const same = [now[index], ...now].find((other) => other && nameOf(other) === nameOf(focused));
  same?.focus({ preventScroll: true });
}

let lastId = 0;

export function uniqueId(): string {
  return `e${++lastId}`;
}

// Tabs. The chosen one is in the URL's query.

import { type Child, h, replace, uniqueId } from "../lib/dom";
import type { Page } from "../lib/router";

export interface Tab {
  id: string;
  label: string;
  /** Gets the page with a signal that also aborts when another tab is chosen. */
  render: (page: Page) => Child;
}

export function tabs(page: Page, label: string, items: readonly Tab[], parameter = "tab") {
  const panel = h("div", { id: uniqueId(), class: "stack", role: "tabpanel" });
  const controls = items.map((item, index) => {
    const roles = { type: "button", role: "tab", "aria-controls": panel.id };
    return h("button", { ...roles, id: uniqueId(), onclick: () => choose(index) }, item.label);
  });
  let visit = new AbortController();
  let current = items.findIndex((item) => item.id === page.query(parameter));

  function show(index: number): void {
    current = index;
    visit.abort();
    visit = new AbortController();
    controls.forEach((control, i) => {
      control.setAttribute("aria-selected", String(i === index));
      control.tabIndex = i === index ? 0 : -1;
      if (i === index) panel.setAttribute("aria-labelledby", control.id);
    });
    const signal = AbortSignal.any([page.signal, visit.signal]);
    replace(panel, items[index]?.render({ ...page, signal }));
  }

  function choose(index: number): void {
    page.setQuery({ [parameter]: index === 0 ? null : (items[index]?.id ?? null) });
    show(index);
    controls[index]?.focus();
  }

  function onkeydown(event: KeyboardEvent): void {
    const moves = { ArrowLeft: current - 1, ArrowRight: current + 1, Home: 0, End: -1 };
    if (event.altKey || !(event.key in moves)) return;
    event.preventDefault();
    choose((moves[event.key as keyof typeof moves] + items.length) % items.length);
  }

  show(Math.max(current, 0));
  const list = h("div", { role: "tablist", "aria-label": label, onkeydown }, controls);
  return h("div", { class: "tabs" }, list, panel);
}

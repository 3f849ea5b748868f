// A button in a table row that opens a panel below the row.

import { type Child, h } from "../lib/dom";
import type { Page } from "../lib/router";
import { button } from "./button";

/** `render` gets the page with a signal that also aborts when the panel closes. */
export function expander(page: Page, label: string, render: (page: Page) => Child): HTMLElement {
  let close: (() => void) | null = null;

  function open(row: HTMLTableRowElement): () => void {
    const lifetime = new AbortController();
    const signal = AbortSignal.any([page.signal, lifetime.signal]);
    const content = h("div", { class: "stack" }, render({ ...page, signal }));
    const colspan = [...row.cells].filter((cell) => cell.offsetParent).length;
    const panel = h("tr", { class: "expansion" }, h("td", { colspan }, content));
    row.after(panel);
    return () => {
      lifetime.abort();
      panel.remove();
    };
  }

  function toggle(): void {
    const row = control.closest("tr");
    close?.();
    close = close || !row ? null : open(row);
    control.setAttribute("aria-expanded", String(close !== null));
  }

  const look = { kind: "quiet", icon: "right", iconOnly: true, small: true } as const;
  const control = button(label, toggle, look);
  control.classList.add("expander");
  control.setAttribute("aria-expanded", "false");
  return control;
}

// Paging for lists whose length is unknown, where each page says where the next one starts.

import { common } from "../lib/common.texts";
import { type Child, h } from "../lib/dom";
import type { Page } from "../lib/router";
import { button } from "./button";

/** The query parameters that say where a page starts. All are null for the first page. */
type Position = Record<string, string | number | null>;

/** A button that stays focusable while there is no step to take. */
export function stepButton(label: string, arrow: "left" | "right", step: (() => void) | null) {
  const control = button(label, () => step?.(), { icon: arrow, iconOnly: true, small: true });
  control.setAttribute("aria-disabled", String(step === null));
  return control;
}

/** Keeps the position in the URL. After a reload, the step back leads to the first page. */
export class Stepper {
  private readonly earlier: Position[] = [];

  constructor(
    private readonly page: Page,
    private readonly names: readonly string[],
    private readonly refresh: () => void,
  ) {}

  private position(valueOf: (name: string) => string | null): Position {
    return Object.fromEntries(this.names.map((name) => [name, valueOf(name)]));
  }

  get isAtStart(): boolean {
    return this.names.every((name) => this.page.query(name) === null);
  }

  forward(next: Position): void {
    this.earlier.push(this.position((name) => this.page.query(name)));
    this.page.setQuery(next);
    this.refresh();
  }

  back(): void {
    this.page.setQuery(this.earlier.pop() ?? this.position(() => null));
    this.refresh();
  }

  render(label: string, summary: Child, next: Position | null, extra?: Child): HTMLElement {
    return h(
      "nav",
      { class: "pager", "aria-label": common.pagesOf(label) },
      h("span", null, summary),
      extra,
      stepButton(common.previous, "left", this.isAtStart ? null : () => this.back()),
      stepButton(common.next, "right", next && (() => this.forward(next))),
    );
  }
}

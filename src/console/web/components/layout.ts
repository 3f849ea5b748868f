// The parts that a page is laid out with.

import { common } from "../lib/common.texts";
import { type Child, h, replace } from "../lib/dom";
import type { Maybe } from "../lib/format";
import type { Page } from "../lib/router";
import { commandLine } from "./copy";
import { icon } from "./icon";
import { link, type Tone, unknown } from "./values";

interface HeaderOptions {
  /** Also the title of the browser tab. */
  title: string;
  description?: Child;
  parent?: { label: string; href: string };
  actions?: Child;
}

export function pageHeader(page: Page, options: HeaderOptions): HTMLElement {
  const { title, description, parent, actions } = options;
  const crumbs = { class: "breadcrumb", "aria-label": common.breadcrumb };
  return h(
    "header",
    { class: "page-header" },
    h(
      "div",
      { class: "page-title" },
      parent && h("nav", crumbs, icon("left"), link(parent.href, parent.label)),
      h("h1", { tabindex: -1 }, title),
      description ? h("p", { class: "muted" }, description) : null,
    ),
    row(actions),
    page.commandSlot,
  );
}

/** Puts the command into the page's header. load() and pagedTable() call it themselves. */
export function showCommand(page: Page, command: Maybe<string>): void {
  if (!command || page.commandSlot.querySelector("code")?.textContent === command) return;
  replace(page.commandSlot, commandLine(command));
}

/** Items side by side, which wrap on a narrow screen. */
export function row(...items: Child[]): HTMLElement {
  return h("div", { class: "row" }, items);
}

/** Items below each other. */
export function stack(...items: Child[]): HTMLElement {
  return h("div", { class: "stack" }, items);
}

/** Two columns, or one on a narrow screen. */
export function columns(...items: Child[]): HTMLElement {
  return h("div", { class: "columns" }, items);
}

interface CardOptions {
  title?: string;
  description?: Child;
  actions?: Child;
}

/** A box, which is a named region if it has a title. Tables reach its edges. */
export function card(options: CardOptions, ...content: Child[]): HTMLElement {
  const { title, description, actions } = options;
  const subtitle = description ? h("p", { class: "muted" }, description) : null;
  return h(
    "section",
    { class: "card", "aria-label": title },
    title && h("header", null, h("div", null, h("h2", null, title), subtitle), row(actions)),
    h("div", { class: "card-body" }, content),
  );
}

export type Fact = readonly [label: string, value: Child];

/** Names with their values. A null value is unknown; a false entry is left out. */
export function facts(entries: readonly (Fact | false)[]): HTMLElement {
  const pair = ([label, value]: Fact) =>
    h("div", null, h("dt", null, label), h("dd", null, value ?? unknown()));
  return h("dl", { class: "facts" }, entries.filter((entry) => entry !== false).map(pair));
}

export interface Stat {
  label: string;
  value: Child;
  note?: Child;
  tone?: Tone;
}

/** A strip of headline figures. */
export function stats(entries: readonly Stat[]): HTMLElement {
  const tile = ({ label, value, note, tone }: Stat) =>
    h(
      "div",
      null,
      h("dt", null, label),
      h("dd", { class: `stat-value ${tone ?? ""}` }, value ?? unknown()),
      note ? h("dd", { class: "stat-note" }, note) : null,
    );
  return h("dl", { class: "stats" }, entries.map(tile));
}

export function progressBar(label: string, value: number, max: number): HTMLElement {
  return h("progress", { "aria-label": label, value, max: Math.max(max, 1) });
}

/** A figure with a bar beside it, for a numeric column whose largest value is `max`. */
export function share(figure: Child, value: Maybe<number>, max: number): HTMLElement {
  const bar = h("progress", { "aria-hidden": true, value: value ?? 0, max: max || 1 });
  return h("span", { class: "share" }, h("span", null, figure), bar);
}

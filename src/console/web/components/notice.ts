// Notices, and the states of a view that has nothing to show.

import type { Answer } from "../lib/api";
import { common } from "../lib/common.texts";
import { type Child, h } from "../lib/dom";
import { icon, type IconName } from "./icon";
import { row } from "./layout";
import type { Tone } from "./values";

export function notice(tone: Exclude<Tone, "neutral">, title: Child, ...content: Child[]) {
  return h(
    "div",
    { class: `notice ${tone}`, role: tone === "error" ? "alert" : null },
    icon(tone),
    h("div", null, h("p", { class: "notice-title" }, title), content),
  );
}

/** Lists the brokers that failed, if any did. */
export function failuresNotice(answer: Answer): Child {
  const lines = (answer.failures ?? []).map(({ brokerName, brokerAddr, error }) =>
    h("p", null, h("code", null, brokerName ?? brokerAddr), " ", error),
  );
  // A broker that leaves out what the user may not see has not failed.
  const isWithheld = answer.failures?.every(({ error }) => error.includes("lacks the right Get"));
  if (lines.length > 0 && isWithheld) return notice("info", common.withheld, lines);
  return lines.length > 0 && notice("warning", common.partial, lines);
}

export interface EmptyOptions {
  title: string;
  /** Says what to do. */
  hint: Child;
  icon?: IconName;
  action?: Child;
}

export function emptyState(options: EmptyOptions): HTMLElement {
  return h(
    "div",
    { class: "empty" },
    icon(options.icon ?? "inbox"),
    h("p", { class: "empty-title" }, options.title),
    h("p", { class: "muted" }, options.hint),
    row(options.action),
  );
}

export function loadingState(): HTMLElement {
  return h("div", { class: "loading", role: "status" }, common.loading);
}

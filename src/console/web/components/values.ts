// Values as they appear in tables and fact lists. An unknown value is marked as such.

import { common } from "../lib/common.texts";
import { type Child, h } from "../lib/dom";
import * as format from "../lib/format";
import type { Maybe } from "../lib/format";
import { mayOpen } from "../lib/rights";
import { path } from "../lib/url";

export type Tone = "neutral" | "info" | "ok" | "warning" | "error";

export function muted(...content: Child[]): HTMLElement {
  return h("span", { class: "muted" }, content);
}

export function unknown(): HTMLElement {
  return h("span", { class: "unknown" }, common.unknown);
}

/** Null is unknown; the empty string is known to be empty, and shows as a dash. */
export function text(value: Maybe<string>): Child {
  return value === "" ? muted("–") : (value ?? unknown());
}

/** For ids, addresses and expressions. */
export function mono(value: Maybe<string>): Child {
  return value ? h("code", null, value) : text(value);
}

function marked(toText: (value: number) => string): (value: Maybe<number>) => Child {
  return (value) =>
    format.isKnown(value) ? h("span", { class: "nowrap" }, toText(value)) : unknown();
}

export const number = marked(format.formatNumber);
export const rate = marked(format.formatRate);
export const bytes = marked(format.formatBytes);
export const byteRate = marked((value) => format.formatBytes(Math.round(value)) + common.perSecond);
export const percent = marked(format.formatPercent);
export const duration = marked(format.formatDuration);

export function flag(value: Maybe<boolean>): Child {
  if (value === null || value === undefined) return unknown();
  return value ? common.yes : common.no;
}

/** Local time, with the age as its tooltip. */
export function time(ms: Maybe<number>, withMilliseconds = false): Child {
  if (!format.isKnown(ms) || ms === 0) return unknown();
  const shown = format.formatTime(ms, withMilliseconds);
  return h("time", { datetime: shown, title: format.formatAge(ms) }, shown);
}

/** "3 min ago" or "in 3 min", with the local time as its tooltip. */
export function age(ms: Maybe<number>): Child {
  if (!format.isKnown(ms) || ms === 0) return unknown();
  const exact = format.formatTime(ms);
  return h("time", { datetime: exact, title: exact }, format.formatAge(ms));
}

export function badge(label: string, tone: Tone = "neutral"): HTMLElement {
  return h("span", { class: `badge ${tone}` }, label);
}

/** Only the content remains if the user may not open the page. */
export function link(href: string, ...content: Child[]): HTMLElement {
  return mayOpen(href) ? h("a", { href }, content) : h("span", null, content);
}

/** A longer name may break anywhere, so that it does not push other columns out of sight. */
const UNBROKEN_NAME_LENGTH = 20;

function nameLink(href: string, name: string): HTMLElement {
  const element = link(href, name);
  if (name.length > UNBROKEN_NAME_LENGTH) element.className = "long-name";
  return element;
}

export function topicLink(topic: string): HTMLElement {
  return nameLink(path`/topics/${topic}`, topic);
}

export function groupLink(group: string): HTMLElement {
  return nameLink(path`/groups/${group}`, group);
}

export function messageLink(topic: string, id: string): HTMLElement {
  return link(path`/messages/${topic}/${id}`, mono(id));
}

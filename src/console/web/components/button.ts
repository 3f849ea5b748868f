// Buttons, and links that look like them.

import { type Attributes, h } from "../lib/dom";
import { mayOpen } from "../lib/rights";
import { icon, type IconName } from "./icon";

export interface ButtonOptions {
  kind?: "primary" | "danger" | "quiet";
  icon?: IconName;
  small?: boolean;
  /** Shows only the icon. The label becomes the accessible name and the tooltip. */
  iconOnly?: boolean;
  /** An accessible name that tells a row's button from the others. It starts with the label. */
  name?: string;
}

function attributesOf(label: string, options: ButtonOptions): Attributes {
  const classes = [options.kind, options.small && "small", options.iconOnly && "icon-only"];
  return {
    class: ["button", ...classes].filter(Boolean).join(" "),
    "aria-label": options.name ?? (options.iconOnly ? label : null),
    title: options.iconOnly ? label : null,
  };
}

function contentOf(label: string, options: ButtonOptions) {
  return [options.icon && icon(options.icon), !options.iconOnly && label];
}

export function button(label: string, onclick: () => void, options: ButtonOptions = {}) {
  const attributes = { type: "button", onclick, ...attributesOf(label, options) };
  return h("button", attributes, contentOf(label, options));
}

export function submitButton(label: string, options: ButtonOptions = { kind: "primary" }) {
  const attributes = { type: "submit", ...attributesOf(label, options) };
  return h("button", attributes, contentOf(label, options));
}

export function linkButton(label: string, href: string, options: ButtonOptions = {}) {
  const attributes = { href, hidden: !mayOpen(href), ...attributesOf(label, options) };
  return h("a", attributes, contentOf(label, options));
}

// Shows text that a client wrote, so that it can neither reorder nor stretch its surroundings.

import { type Child, h } from "../lib/dom";
import type { Maybe } from "../lib/format";
import { text } from "./values";

// Control characters except tab and line breaks, and the bidirectional formatting characters.
const INVISIBLE = /(?![\t\n\r])[\p{Cc}\p{Bidi_Control}]/gu;
const CONTROL_PICTURES = 0x2400;
const EXCERPT_LENGTH = 512;
/** A longer text gives way when the table is short of room. */
const RIGID_LENGTH = 14;

/** Replaces each invisible character with a visible one, such as ␀ or ⟨U+202E⟩. */
export function printable(value: string): string {
  return value.replace(INVISIBLE, (character) => {
    const code = character.charCodeAt(0);
    if (code < 0x20) return String.fromCharCode(CONTROL_PICTURES + code);
    return `⟨U+${code.toString(16).toUpperCase().padStart(4, "0")}⟩`;
  });
}

/** One line for a table cell, with the rest in its tooltip. Null means that there is none. */
export function excerpt(value: Maybe<string>, tag: "span" | "code" = "span"): Child {
  if (!value) return text("");
  const shown = printable(value.slice(0, EXCERPT_LENGTH));
  const classes = shown.length > RIGID_LENGTH ? "excerpt long" : "excerpt";
  return h(tag, { class: classes, title: shown }, shown);
}

/** The whole text, broken into lines anywhere. Null means that there is none. */
export function verbatim(value: Maybe<string>, tag: "span" | "code" = "span"): Child {
  return value ? h(tag, { class: "verbatim" }, printable(value)) : text("");
}

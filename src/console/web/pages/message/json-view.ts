// A JSON document as a tree that folds. Only what is unfolded gets nodes, a batch at a time.

import { button } from "../../components/button";
import { printable } from "../../components/excerpt";
import { muted } from "../../components/values";
import { type Child, h } from "../../lib/dom";
import { formatNumber } from "../../lib/format";
import { hasChildren, type JsonValue, nextChild } from "./json-source";
import { t } from "./texts";

const BATCH_CHILDREN = 100;
const UNFOLDED_LINES = 400;
/** Each unfolded level scans its part of the source again. */
const UNFOLDED_DEPTH = 6;
const MAX_DEPTH = 64;
const MAX_TOKEN_LENGTH = 2000;

/** The lines that one action of the user may still unfold. */
interface Budget {
  lines: number;
}

function token(kind: string, raw: string): Child {
  const excess = raw.length - MAX_TOKEN_LENGTH;
  // Writing a string again turns its \u escapes into readable characters.
  const shown = raw.startsWith('"') && excess <= 0 ? JSON.stringify(JSON.parse(raw)) : raw;
  return [
    h("bdi", { class: `json-${kind}`, dir: "ltr" }, printable(shown.slice(0, MAX_TOKEN_LENGTH))),
    excess > 0 && muted(t.moreCharacters(formatNumber(excess))),
  ];
}

function leaf(raw: string): Child {
  if (/^[[{]/.test(raw)) return raw.slice(0, 1) + raw.slice(-1);
  if (raw.startsWith('"')) return token("string", raw);
  return token(/^[tfn]/.test(raw) ? "literal" : "number", raw);
}

function childList(source: string, parent: JsonValue, depth: number, budget: Budget): HTMLElement {
  const list = h("div", { class: "json-children", tabindex: -1 });
  let next = nextChild(source, parent, null);

  function showMore(): void {
    list.focus({ preventScroll: true });
    more.remove();
    addBatch({ lines: UNFOLDED_LINES });
  }

  function addBatch(available: Budget): void {
    const batch = [];
    for (; next && batch.length < BATCH_CHILDREN; next = nextChild(source, parent, next)) {
      batch.push(next);
    }
    available.lines -= batch.length;
    list.append(...batch.map((child) => valueNode(source, child, depth + 1, available)));
    if (next) list.append(more);
  }

  const more = button(t.showMore, showMore, { small: true });
  addBatch(budget);
  return list;
}

function valueNode(source: string, value: JsonValue, depth: number, budget: Budget): HTMLElement {
  const name = value.name !== null && [token("name", value.name), ": "];
  if (!hasChildren(source, value)) {
    return h("div", null, name, leaf(source.slice(value.start, value.end)));
  }
  const [opening, closing] = [source[value.start], source[value.end - 1]];
  if (depth >= MAX_DEPTH) return h("div", null, name, opening, muted(t.tooDeep), closing);
  const folded = h("span", { class: "json-folded" }, " … ", closing);
  const details = h("details", null, h("summary", null, name, opening, folded));
  function fill(available: Budget): void {
    if (details.childElementCount > 1) return;
    details.append(childList(source, value, depth, available), h("div", null, closing));
  }
  details.addEventListener("toggle", () => fill({ lines: UNFOLDED_LINES }));
  details.open = depth < UNFOLDED_DEPTH && budget.lines > 0;
  if (details.open) fill(budget);
  return details;
}

export function jsonTree(source: string, root: JsonValue): HTMLElement {
  return h("div", { class: "json" }, valueNode(source, root, 0, { lines: UNFOLDED_LINES }));
}

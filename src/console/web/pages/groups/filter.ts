// Shows a subscription's filter, and marks where it differs from those of other members.

import { printable } from "../../components/excerpt";
import { badge, muted, unknown } from "../../components/values";
import { type Child, h } from "../../lib/dom";
import type { Subscription } from "./group";
import { t } from "./texts";

const MAX_SHOWN_LENGTH = 4096;
const TAG_SEPARATOR = /(\s*\|\|\s*)/;
const SQL_SEPARATOR = /(\s+|[(),]|[<>=]+)/;

function isSql({ expressionType }: Subscription): boolean {
  return expressionType === "SQL92";
}

/** The pieces join to the expression again. */
function piecesOf(subscription: Subscription): string[] {
  const whole = (subscription.subExpression ?? "").trim();
  const shown = whole.length > MAX_SHOWN_LENGTH ? `${whole.slice(0, MAX_SHOWN_LENGTH)}…` : whole;
  return shown.split(isSql(subscription) ? SQL_SEPARATOR : TAG_SEPARATOR).filter(Boolean);
}

/** Tags are a set. In SQL the order counts, so all between the common start and end differs. */
function differenceTest(own: Subscription, other?: Subscription): (index: number) => boolean {
  if (!other || isSql(own) !== isSql(other)) return () => true;
  const [mine, theirs] = [piecesOf(own), piecesOf(other)];
  if (!isSql(own)) {
    const tags = new Set(theirs);
    return (index) => !tags.has(mine[index] ?? "");
  }
  const first = mine.findIndex((piece, i) => piece !== theirs[i]);
  const last = mine.findLastIndex((piece, i) => piece !== theirs[i + theirs.length - mine.length]);
  return (index) => first >= 0 && index >= first && index <= last;
}

/** `others` has the same topic's subscription of each other class, or undefined if it has none. */
export function filterOf(
  own: Subscription,
  others: readonly (Subscription | undefined)[] = [],
): Child {
  if (own.subExpression === null) return unknown();
  const tests = others.map((other) => differenceTest(own, other));
  const differs = (index: number) => tests.some((test) => test(index));
  const pieces = piecesOf(own);
  if (["", "*"].includes(pieces.join(""))) {
    return differs(0) ? h("mark", null, t.everything) : muted(t.everything);
  }
  const shown = pieces.map((piece, index) => {
    const isSeparator = /^\s*(\|\|)?\s*$/.test(piece);
    return !isSeparator && differs(index) ? h("mark", null, printable(piece)) : printable(piece);
  });
  return [isSql(own) && badge("SQL92"), h("code", null, shown)];
}

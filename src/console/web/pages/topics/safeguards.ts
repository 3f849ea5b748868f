// A topic's deduplication window, and who may end its transactions: their facts and form fields.

import { checkField, numberField } from "../../components/fields";
import type { Values } from "../../components/form";
import type { Fact } from "../../components/layout";
import { duration, flag, muted, number } from "../../components/values";
import type { Child } from "../../lib/dom";
import { t } from "./texts";
import type { Topic } from "./topic";

const WINDOW = "dedup.window";
const OWNER_ONLY = "transaction.owner.only";
const MAX_WINDOW_S = 3600;

export const SAFEGUARD_ATTRIBUTES = [WINDOW, OWNER_ONLY];

/** `topic` is null for a new one, here and below. */
function safeguardsOf(topic: Topic | null) {
  const fields = new Map<string, unknown>(Object.entries(topic ?? {}));
  return { seconds: Number(fields.get(WINDOW)) || 0, ownerOnly: fields.get(OWNER_ONLY) === "true" };
}

export function safeguardFacts(topic: Topic): (Fact | false)[] {
  const { seconds, ownerOnly } = safeguardsOf(topic);
  return [
    [t.dedup, seconds ? duration(seconds * 1000) : muted(t.off)],
    seconds > 0 && [t.duplicates, number(topic.duplicates ?? null)],
    (ownerOnly || topic.type === "TRANSACTION") && [t.ownedTransactions, flag(ownerOnly)],
  ];
}

export function safeguardFields(topic: Topic | null): Child {
  const { seconds, ownerOnly } = safeguardsOf(topic);
  const range = { max: MAX_WINDOW_S, value: seconds || null, attributes: { placeholder: t.off } };
  return [
    numberField({ name: WINDOW, label: t.dedupWindow, hint: t.dedupHint, ...range }),
    checkField({ name: OWNER_ONLY, label: t.ownerOnly, checked: ownerOnly }),
  ];
}

/** Returns what the user has changed, as "+name=value" or "-name". */
export function safeguardChanges(topic: Topic | null, values: Values): string[] {
  const { seconds, ownerOnly } = safeguardsOf(topic);
  const change = (name: string, before: number | boolean, after: number | boolean) =>
    before === after ? [] : [after ? `+${name}=${String(after)}` : `-${name}`];
  return [
    ...change(WINDOW, seconds, values.number(WINDOW) ?? 0),
    ...change(OWNER_ONLY, ownerOnly, values.checked(OWNER_ONLY)),
  ];
}

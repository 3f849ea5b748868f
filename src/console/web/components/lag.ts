// A group's lag, which looks the same wherever it is shown.

import { common } from "../lib/common.texts";
import { type Child, h } from "../lib/dom";
import { isKnown } from "../lib/format";
import type { Column } from "./table";
import { duration, number, text, type Tone } from "./values";
import { type Question, whyButton } from "./why";

/** A backlog whose oldest message has waited this long is highlighted. */
const OLD_BACKLOG_MS = 60_000;

export interface Lag {
  lag: number | null;
  /** The age of the oldest message that is not consumed. */
  lagMs: number | null;
}

export function lagTone({ lagMs }: Lag): Tone | undefined {
  return (lagMs ?? 0) >= OLD_BACKLOG_MS ? "warning" : undefined;
}

export function lagAge({ lag, lagMs }: Lag): Child {
  return lag === 0 ? text("") : duration(lagMs);
}

/** The sum is unknown if a part is, or if there is no part. */
export function totalLag(parts: readonly Lag[]): Lag {
  function fold(key: keyof Lag, add: (a: number, b: number) => number): number | null {
    const values = parts.map((part) => part[key]);
    return values.length > 0 && values.every(isKnown) ? values.reduce((a, b) => add(a, b)) : null;
  }
  return { lag: fold("lag", (a, b) => a + b), lagMs: fold("lagMs", Math.max) };
}

/** The lag in messages and in age, and a "Why?" button in each row that lags. */
export function lagColumns<Row extends Lag>(ask: (row: Row) => Question): Column<Row>[] {
  const toned = (row: Row, value: Child) =>
    h("span", { class: ["toned", lagTone(row)].join(" ") }, value);
  const why = (row: Row) => (row.lag ? whyButton(ask(row)) : null);
  return [
    { label: common.lag, key: "lag", numeric: true, cell: (row) => toned(row, number(row.lag)) },
    { label: common.lagAge, key: "lagMs", numeric: true, cell: (row) => toned(row, lagAge(row)) },
    { label: common.actions, actions: true, cell: why },
  ];
}

// The subjects and limits of quotas, and how their figures are shown.

import { printable } from "../../components/excerpt";
import { byteRate, bytes, number, rate } from "../../components/values";
import type { RowOf } from "../../lib/api";
import { t } from "./texts";

export const KINDS = [
  "user",
  "topic",
  "group",
  "default-user",
  "default-topic",
  "default-group",
] as const;
export const RATES = ["messagesIn", "bytesIn", "messagesOut", "bytesOut"] as const;
/** Only users have these. */
export const HOLDINGS = ["connections", "waiting", "topics", "groups", "retainedBytes"] as const;
export const LIMITS = [...RATES, ...HOLDINGS];
export const UNLIMITED = -1;

export type Kind = (typeof KINDS)[number];
export type Limit = (typeof LIMITS)[number];

export interface Quota extends RowOf<"quota list", "quotas"> {
  kind: Kind;
}

export const FIGURES: Record<Limit, typeof number> = {
  messagesIn: rate,
  bytesIn: byteRate,
  messagesOut: rate,
  bytesOut: byteRate,
  connections: number,
  waiting: number,
  topics: number,
  groups: number,
  retainedBytes: bytes,
};

export function subjectOf({ kind, name }: Quota): string {
  return name ? `${t[kind]} ${printable(name)}` : t[kind];
}

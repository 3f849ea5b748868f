// A topic as the API describes it, and the parts that its list and its page share.

import { badge, type Tone, unknown } from "../../components/values";
import { type Child, h } from "../../lib/dom";
import { t } from "./texts";

export interface Queue {
  brokerName: string | null;
  queueId: number;
  minOffset: number;
  maxOffset: number;
  lastUpdateTimestamp: number | null;
}

export interface Placement {
  brokerName: string | null;
  clusterName: string | null;
  readQueueNums: number;
  writeQueueNums: number;
  perm: string;
}

/** The topic's attributes are further fields. */
export interface Topic {
  topic: string;
  type: string;
  /** Such as "RW-". */
  perm: string;
  order: boolean;
  topicPutTps: number | null;
  consumerGroups: string[];
  route?: Placement[];
  queues: Queue[];
}

export const TYPES = ["NORMAL", "FIFO", "DELAY", "TRANSACTION"] as const;
export const ACCESSES = ["RW", "R", "W"] as const;

const TYPE_TONES: Record<string, Tone> = { FIFO: "info", DELAY: "warning", TRANSACTION: "ok" };

export function typeBadge(type: string | null): Child {
  if (type === null) return unknown();
  const known = TYPES.find((name) => name === type);
  return badge(known ? t[known] : type, TYPE_TONES[type]);
}

/** Returns undefined for a topic that allows neither reading nor writing. */
export function accessOf(perm: string): (typeof ACCESSES)[number] | undefined {
  return ACCESSES.find((access) => perm.includes(access));
}

export function accessLabel(perm: string | null): Child {
  if (perm === null) return unknown();
  const access = accessOf(perm) ?? "closed";
  return access === "RW" ? h("span", { class: "nowrap" }, t.RW) : badge(t[access], "warning");
}

export function countMessages(queues: readonly Queue[]): number {
  return queues.reduce((sum, queue) => sum + queue.maxOffset - queue.minOffset, 0);
}

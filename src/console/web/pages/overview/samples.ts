// The figures of the cluster, and their last hour. Skylark brokers keep that history; for Java
// brokers it consists of what this document has seen.

import type { Lag } from "../../components/lag";
import { type Answer, api } from "../../lib/api";

export interface Figures {
  inTps: number | null;
  outTps: number | null;
  lag: number | null;
  sendLatencyP99Ms: number | null;
  diskRatio: number | null;
}

export type Sample = Figures & { time: number };
export type BrokerRow = Figures & { brokerName: string | null; brokerAddr: string };
export type TopicRow = Pick<Figures, "inTps" | "outTps"> & { topic: string };
export type GroupRow = Lag & { group: string; consumers: number | null; tps: number | null };

export interface Overview extends Sample, Lag {
  topicCount: number | null;
  groupCount: number | null;
  brokers: BrokerRow[];
  topics: TopicRow[];
  groups: GroupRow[];
  history: Sample[];
}

export const HISTORY_MS = 3_600_000;
/** Samples further apart are not joined by a line. */
export const GAP_MS = 30_000;

let samples: Sample[] = [];

function remember(answer: Overview): void {
  const { time, inTps, outTps, lag, sendLatencyP99Ms, diskRatio, history } = answer;
  const earlier = history.length > 0 ? history : samples;
  samples = earlier.filter((sample) => sample.time >= time - HISTORY_MS && sample.time < time);
  samples.push({ time, inTps, outTps, lag, sendLatencyP99Ms, diskRatio });
}

/** Returns a function that asks for the brokers' history only at first and after a gap. */
export function overviewFetcher(): (signal: AbortSignal) => Promise<Overview & Answer> {
  let lastFetched = 0;
  let command: Answer["command"];
  return async (signal) => {
    const query = { history: Date.now() - lastFetched > GAP_MS || null };
    type Round = Omit<Overview, "history"> & Partial<Overview>;
    const answer = { history: [], ...(await api.get<Round>("/overview", { query, signal })) };
    lastFetched = Date.now();
    command ??= answer.command;
    remember(answer);
    return { ...answer, command, history: samples };
  };
}

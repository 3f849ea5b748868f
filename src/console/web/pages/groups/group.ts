// A consumer group as the API describes it.

import type { Result, RowOf } from "../../lib/api";

export interface Member extends RowOf<"group describe", "members"> {
  kind: "remoting" | "grpc" | null;
}

export type Subscription = RowOf<"group describe", "subscriptions">;

export interface GroupQueue extends RowOf<"group describe", "queues"> {
  mode: "pull" | "pop" | null;
}

/**
 * The settings are texts, such as "true", "16" or a JSON object.
 * They are missing if the user may not list the groups of a Java broker.
 */
export interface Group extends Result<
  "group describe",
  | "groupName"
  | "consumeMessageOrderly"
  | "consumeBroadcastEnable"
  | "retryMaxTimes"
  | "retryQueueNums"
> {
  lag: number | null;
  lagMs: number | null;
  members?: Member[];
  queues?: GroupQueue[];
}

/** What the forms change, by the names and types of the API's requests. */
export interface Settings {
  consumeEnable: boolean;
  consumeMessageOrderly: boolean;
  consumeBroadcastEnable: boolean;
  retryMaxTimes: number;
  retryQueueNums: number;
  consistency: string;
  allocation: string;
  groupRetryPolicy?: string;
  attributes?: string;
}

export const CONSISTENCY_ATTRIBUTE = "subscription.consistency";
export const ALLOCATION_ATTRIBUTE = "allocation.strategy";
export const CONSISTENCIES = ["default", "share", "warn", "reject", "isolate"] as const;

export function attributesOf(group: Group): Record<string, string> {
  return (JSON.parse(group.attributes ?? "null") as Record<string, string> | null) ?? {};
}

export function settingsOf(group: Group): Settings {
  const attributes = attributesOf(group);
  return {
    consumeEnable: group.consumeEnable === "true",
    consumeMessageOrderly: group.consumeMessageOrderly === "true",
    consumeBroadcastEnable: group.consumeBroadcastEnable === "true",
    retryMaxTimes: Number(group.retryMaxTimes),
    retryQueueNums: Number(group.retryQueueNums),
    consistency: attributes[CONSISTENCY_ATTRIBUTE] ?? "default",
    allocation: attributes[ALLOCATION_ATTRIBUTE] ?? "client",
  };
}

/** The topics in which the group has offsets or subscriptions, without its retry topics. */
export function topicsOf({ queues = [], subscriptions = [] }: Group): string[] {
  const names = new Set([...queues, ...subscriptions].map(({ topic }) => topic));
  return [...names].filter((topic) => !isRetryTopic(topic)).sort();
}

export function isRetryTopic(topic: string): boolean {
  return topic.startsWith("%RETRY%");
}

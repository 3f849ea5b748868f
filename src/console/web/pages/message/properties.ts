// A message's properties: the application's own, then those that clients and brokers set.

import { printable, verbatim } from "../../components/excerpt";
import { disclosure } from "../../components/fields";
import { card, facts } from "../../components/layout";
import { muted } from "../../components/values";
import type { RowOf } from "../../lib/api";
import { formatNumber } from "../../lib/format";
import { t } from "./texts";

export type Property = RowOf<"message show", "properties">;

const SYSTEM_PREFIXES = ["__", "TIMER_", "TRANSACTION_", "INNER_", "DLQ_", "POP_", "SKYLARK_"];
const SYSTEM_NAMES = new Set(
  `1ST_POP_TIME BORN_TIMESTAMP CLUSTER CONSUME_START_TIME DELAY KEYS MAX_OFFSET MAX_RECONSUME_TIMES
   MIN_OFFSET MSG_REGION ORIGIN_MESSAGE_ID PGROUP REAL_QID REAL_TOPIC RECONSUME_TIME RETRY_TOPIC
   TAGS TRACE_ON TRAN_MSG UNIQ_KEY WAIT DEDUP_ID ORIGIN_GROUP TRAN_OWNER SKYLARK_DEDUP_MARK`.split(
    /\s+/,
  ),
);

export function isSystem({ name }: Property): boolean {
  return SYSTEM_NAMES.has(name) || SYSTEM_PREFIXES.some((prefix) => name.startsWith(prefix));
}

function list(properties: Property[]): HTMLElement {
  return facts(properties.map(({ name, value }) => [printable(name), verbatim(value)]));
}

export function propertiesCard(properties: Property[]): HTMLElement {
  const own = properties.filter((property) => !isSystem(property));
  const system = properties.filter(isSystem);
  const element = card(
    { title: t.properties },
    own.length > 0 ? list(own) : muted(t.noProperties),
    system.length > 0 && disclosure(t.systemProperties(formatNumber(system.length)), list(system)),
  );
  element.classList.add("properties");
  return element;
}

// One answer of `message browse`, and the columns that show its messages.

import { excerpt } from "../../components/excerpt";
import type { Column } from "../../components/table";
import { badge, bytes, time } from "../../components/values";
import { type Answer, api, type Result, type RowOf } from "../../lib/api";
import { h } from "../../lib/dom";
import type { Page } from "../../lib/router";
import { path, type Query } from "../../lib/url";
import * as preview from "../message/preview";
import { t as names } from "../message/texts";
import { t } from "./texts";

/** `preview` is null for a binary body. */
export type Row = RowOf<
  "message browse",
  "messages",
  "msgId" | "offsetId" | "brokerName" | "storeTimestamp" | "bodySize"
>;

/** `cursor` continues towards newer messages. `more` says whether there are any now. */
export interface Batch extends Required<Result<"message browse", "more">>, Answer {
  messages: Row[];
}

/** These go with each request, also with a cursor. */
export const FILTERS = ["queue", "brokerName", "tags", "sql", "contains", "ignoreCase"];

export function fetchBatch(topic: string, query: Query, signal: AbortSignal): Promise<Batch> {
  return api.get<Batch>(path`/topics/${topic}/messages`, { query, signal });
}

/** Returns the named parameters of the page's URL, which the API knows by the same names. */
export function parameters(page: Page, ...wanted: string[]): Query {
  return Object.fromEntries(wanted.map((name) => [name, page.query(name)]));
}

export function messageColumns(page: Page, topic: string, onOpen?: () => void): Column<Row>[] {
  const position = (row: Row) =>
    h("span", { class: "nowrap", title: row.brokerName }, `${row.queueId} / ${row.queueOffset}`);
  const body = (row: Row) =>
    preview.filling(row.preview === null ? badge(t.binary) : excerpt(row.preview, "code"));
  const id = (row: Row) => preview.idLink(preview.messageUrl(topic, row.offsetId), row.msgId);
  return [
    preview.expanderColumn<Row>(page, (row) => [topic, row.offsetId], onOpen),
    { label: names.id, cell: id },
    { label: names.stored, optional: true, cell: (row) => time(row.storeTimestamp, true) },
    { label: t.position, optional: true, cell: position },
    ...preview.labelColumns,
    { label: names.body, cell: body },
    { label: names.size, numeric: true, optional: true, cell: (row) => bytes(row.bodySize) },
  ];
}

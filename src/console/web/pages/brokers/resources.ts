// Each broker's memory, processor use and I/O.

import { card } from "../../components/layout";
import { load } from "../../components/load";
import { type Column, table, tableState } from "../../components/table";
import { byteRate, bytes, percent, text } from "../../components/values";
import { api, ApiError, type Result, type RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, h } from "../../lib/dom";
import type { Page } from "../../lib/router";
import { t } from "./resources.texts";

const REFRESH_MS = 10_000;
const MAX_PAGE_SIZE = 1000;

type Resources = Result<"broker resources">;
type Broker = RowOf<"broker resources", "brokers">;

function bytesOf(used: number | null, limit: number | null): Child {
  return [bytes(used), limit !== null && h("div", { class: "hint" }, t.of, bytes(limit))];
}

function rateColumn(label: string, key: Extract<keyof Broker, `${string}Rate`>): Column<Broker> {
  return { label, key, numeric: true, cell: (row) => byteRate(row[key]) };
}

const columns: Column<Broker>[] = [
  {
    label: common.broker,
    key: "brokerName",
    cell: (row) => [text(row.brokerName), h("div", { class: "hint" }, row.brokerAddr)],
  },
  {
    label: t.memory,
    key: "memoryBytes",
    numeric: true,
    cell: (row) => bytesOf(row.memoryBytes, row.memoryLimitBytes),
  },
  {
    label: t.budget,
    key: "budgetUsedBytes",
    numeric: true,
    cell: (row) => bytesOf(row.budgetUsedBytes, row.budgetBytes),
  },
  { label: "CPU", key: "cpus", numeric: true, cell: (row) => percent(row.cpus) },
  rateColumn(t.diskRead, "diskReadRate"),
  rateColumn(t.diskWrite, "diskWriteRate"),
  rateColumn(t.stored, "inRate"),
  rateColumn(t.delivered, "outRate"),
];

/** Java brokers have no such figures, and their cluster gets no card. */
function ifUnsupported(error: unknown): Resources {
  if (error instanceof ApiError && error.status === 501) return { brokers: [] };
  throw error;
}

export function resourcesView(page: Page): HTMLElement {
  const state = tableState();
  const query = { pageSize: MAX_PAGE_SIZE };
  const view = load<Resources>(page, {
    secondary: true,
    everyMs: REFRESH_MS,
    fetch: (signal) =>
      api.get<Resources>("/broker-resources", { query, signal }).catch(ifUnsupported),
    render: ({ brokers: rows }) =>
      rows.length > 0 &&
      card(
        { title: t.title, description: t.description },
        table({ label: t.title, rows, columns, state }),
      ),
  });
  view.element.classList.add("optional-view");
  return view.element;
}

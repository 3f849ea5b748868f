// Tables of rows that the page already has. paged-table.ts adds the server's paging to these parts.

import { common } from "../lib/common.texts";
import { type Child, h, rerender } from "../lib/dom";
import { formatNumber } from "../lib/format";
import { button } from "./button";
import { icon } from "./icon";
import { type EmptyOptions, emptyState } from "./notice";
import { flag, number, text, unknown } from "./values";

export interface Column<Row> {
  label: string;
  /** The field that the column sorts by, and shows unless `cell` is given. */
  key?: keyof Row & string;
  cell?: (row: Row) => Child;
  /** Aligns right, and sorts the largest first. */
  numeric?: boolean;
  /** Holds buttons or a check box: as narrow as possible, with a label for screen readers only. */
  actions?: boolean;
  /** Is left out at a phone's width. */
  optional?: boolean;
}

/** `sort` is a column's key, with "-" before it for descending order. Pages count from 1. */
export interface TableState {
  sort: string | null;
  page: number;
}

const LOCAL_PAGE_SIZE = 100;

function classOf<Row>(column: Column<Row>): string {
  const classes = ["numeric", "actions", "optional"] as const;
  return classes.filter((name) => column[name]).join(" ");
}

function cellOf<Row>(column: Column<Row>, row: Row): Child {
  if (column.cell) return column.cell(row);
  const value: unknown = column.key && row[column.key];
  if (typeof value === "number") return number(value);
  if (typeof value === "boolean") return flag(value);
  return typeof value === "string" ? text(value) : unknown();
}

function headerOf<Row>(column: Column<Row>, sort: string | null, onSort: (sort: string) => void) {
  const { key, label } = column;
  const attributes = { scope: "col", class: classOf(column) };
  if (column.actions) return h("th", attributes, h("span", { class: "visually-hidden" }, label));
  if (!key) return h("th", attributes, label);
  const order = sort === key ? "ascending" : sort === `-${key}` ? "descending" : null;
  const descendNext = order ? order === "ascending" : column.numeric;
  const onclick = () => onSort(descendNext ? `-${key}` : key);
  const arrow = order && icon(order === "ascending" ? "up" : "down");
  const control = h("button", { type: "button", onclick }, label, arrow);
  return h("th", { ...attributes, "aria-sort": order }, control);
}

export interface GridOptions<Row> {
  /** The table's accessible name. */
  label: string;
  columns: readonly Column<Row>[];
  rows: readonly Row[];
}

export function grid<Row>(
  { label, columns, rows }: GridOptions<Row>,
  sort: string | null,
  onSort: (sort: string) => void,
): HTMLElement {
  const headers = columns.map((column) => headerOf(column, sort, onSort));
  const cells = (row: Row) =>
    columns.map((column) => h("td", { class: classOf(column) }, cellOf(column, row)));
  const lines = rows.map((row) => h("tr", null, cells(row)));
  return h(
    "div",
    { class: "table-scroll", tabindex: 0, role: "group", "aria-label": common.tableOf(label) },
    h(
      "table",
      { "aria-label": label },
      h("thead", null, h("tr", null, headers)),
      h("tbody", null, lines),
    ),
  );
}

export interface Paging {
  number: number;
  size: number;
  total: number;
}

export function pager(label: string, paging: Paging, turn: (page: number) => void, extra?: Child) {
  const { number: page, size, total } = paging;
  const last = Math.min(page * size, total);
  const first = (page - 1) * size + 1;
  const step = (name: string, arrow: "left" | "right", target: number, possible: boolean) => {
    const look = { icon: arrow, iconOnly: true, small: true };
    const control = button(name, () => (possible ? turn(target) : undefined), look);
    control.setAttribute("aria-disabled", String(!possible));
    return control;
  };
  return h(
    "nav",
    { class: "pager", "aria-label": common.pagesOf(label) },
    h("span", null, common.range(formatNumber(first), formatNumber(last), formatNumber(total))),
    extra,
    step(common.previous, "left", page - 1, page > 1),
    step(common.next, "right", page + 1, last < total),
  );
}

const collator = new Intl.Collator("en", { numeric: true });

/** Unknown values come last in both directions. */
function sortRows<Row>(rows: readonly Row[], sort: string | null): readonly Row[] {
  if (!sort) return rows;
  const direction = sort.startsWith("-") ? -1 : 1;
  const key = sort.replace(/^-/, "") as keyof Row;
  return [...rows].sort((left, right) => {
    const [a, b] = [left[key] ?? null, right[key] ?? null];
    if (a === null || b === null) return Number(a === null) - Number(b === null);
    if (typeof a === "number" && typeof b === "number") return direction * (a - b);
    return direction * collator.compare(String(a), String(b));
  });
}

export function tableState(sort: string | null = null): TableState {
  return { sort, page: 1 };
}

interface TableOptions<Row> extends GridOptions<Row> {
  empty?: EmptyOptions;
  /** Keeps the order and the page when a polling view builds the table again. */
  state?: TableState;
}

/** Sorts in the browser, and shows 100 rows at a time. */
export function table<Row>(options: TableOptions<Row>): HTMLElement {
  if (options.rows.length === 0 && options.empty) return emptyState(options.empty);
  const state = options.state ?? tableState();
  const element = h("div", { class: "table" });
  const [size, total] = [LOCAL_PAGE_SIZE, options.rows.length];
  function show(sort: string | null, wantedPage: number): void {
    const page = Math.max(1, Math.min(wantedPage, Math.ceil(total / size)));
    Object.assign(state, { sort, page });
    const rows = sortRows(options.rows, sort).slice((page - 1) * size, page * size);
    rerender(
      element,
      grid({ ...options, rows }, sort, (next) => show(next, 1)),
      total > size && pager(options.label, { number: page, size, total }, (to) => show(sort, to)),
    );
  }
  show(state.sort, state.page);
  return element;
}
